"""Imports more and more Slurm jobs in a terminal, until an import shows its progress."""

import contextlib
import fcntl
import os
import pathlib
import pty
import re
import struct
import subprocess
import termios


def shown_in_terminal(jobs: int) -> str:
    """What `parajoule import` writes to its standard error."""
    rows = (f"{job + 1}|2025-03-01T10:00:00|60|1|1|6000\n" for job in range(jobs))
    pathlib.Path("many.txt").write_text(
        "JobID|Start|ElapsedRaw|NNodes|AllocNodes|ConsumedEnergyRaw\n" + "".join(rows))
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, 80, 0, 0))
    shown = b""
    with subprocess.Popen(["parajoule", "import", "--records", f"many{jobs}", "many.txt"],
                          stdout=subprocess.DEVNULL, stderr=theirs) as process:
        os.close(theirs)
        with contextlib.suppress(OSError):  # how Linux says that the other end is closed
            while more := os.read(ours, 4096):
                shown += more
    os.close(ours)
    assert process.returncode == 0, shown
    return shown.decode()


def main() -> None:
    """Prints what holds of the progress line."""
    for jobs in (200, 2000, 20000):
        shown = shown_in_terminal(jobs)
        if percents := [int(n) for n in re.findall(rf"importing: (\d+) % of {jobs} runs", shown)]:
            print("counts up:", percents == sorted(percents) and percents[-1] <= 100)
            print("erased at the end:", " left\r\033[K" in shown[shown.rindex(f"of {jobs} runs"):])
            return
    print("no progress line")


if __name__ == "__main__":
    main()
