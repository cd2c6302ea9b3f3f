#!/usr/bin/env python3
"""Plans a run by pilot runs of its own, runs it, and compares it with its prediction.

    test/plan.py BIN EXPERIMENT

What the times are is the machine's business: only what must hold on any machine is checked.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any


def run(*words: str, status: int = 0) -> str:
    """What a command prints on standard output; it must end with this status."""
    done = subprocess.run(["parajoule", *words], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False)
    if done.returncode != status:
        sys.exit(f"{' '.join(words)}: status {done.returncode} instead of {status}\n{done.stdout}{done.stderr}")
    return done.stdout


def check(holds: bool, claim: str, shown: object) -> None:
    """Ends the test unless the claim holds."""
    if not holds:
        sys.exit(f"{claim}: {shown}")


def planned(experiment: str, *more: str) -> Any:
    """The answer as JSON."""
    text = run("plan", experiment, "--json", *more)
    return json.loads(text[text.index("{"):])


def check_target(experiment: str) -> None:
    """Pilot runs stop at an easier loss, and the written run at the target."""
    text = Path(experiment).read_text().replace("steps = 50", "")
    Path("target.toml").write_text("data_fraction = 0.2\n" + text.replace("epochs = 1", "epochs = 9"))
    pilots = ["target.toml", "--target-loss=0.62", "--batches=16,128"]
    target = planned(*pilots, "--run-pilots", "--pilot-target=0.72")["target"]
    check(0.62 < target["predicted_to"] <= 0.72, "ends where the pilot runs did", target)
    small, large = (each["samples"] for each in target["methods"][0]["reached"])
    check(small < large, "at one learning rate, the larger batch needs more samples", target)
    run("plan", *pilots, "--write=1", status=7)

    answer = planned(*pilots, "--run-pilots", "--write=1")
    check(answer["target"]["compared_at"] == 0.62, "further pilot runs reach the target", answer)
    written = Path("plans/target/run-1/experiment.toml").read_text()
    check("target_loss = 0.62" in written and "epochs = 9" in written, "writes the target", written)
    run("train", "plans/target/run-1/experiment.toml", "--set=records=reached")
    check(len(json.loads(run("validate", "reached", "--json"))["runs"]) == 1, "can be validated", written)


def main() -> None:
    """Runs in an empty folder."""
    bin_folder, experiment = (str(Path(word).resolve()) for word in sys.argv[1:3])
    os.environ["PATH"] = f"{bin_folder}:{os.environ['PATH']}"
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        # More than any pilot run takes.
        Path("mlp.toml").write_text("settling_steps = 100000\n" + Path(experiment).read_text())
        experiment = "mlp.toml"
        pilots = ["--run-pilots", "--pilot-time=1s", "--batches=64,256"]
        text = run("plan", experiment, *pilots)
        check("the pilot runs took" in text, "says what the pilot runs cost", text)
        check("* " in text, "marks the run to take", text)

        answer = planned(experiment, "--samples=120000")
        batches = {choice["local_batch_size"] for choice in answer["choices"]}
        check(batches == {64, 160, 256}, "predicts what was measured and what lies between", batches)
        check(len(answer["pilots"]) == 2, "rests on the two pilot runs", answer["pilots"])
        check(answer["label"] == "simulated", "labels its numbers", answer["label"])

        repeated = planned(experiment, *pilots, "--pilot-repeats=2")["pilots"]
        check(len(repeated) == 4 and set(answer["pilots"]) < set(repeated),
              "repeats add to the pilot runs that are there", repeated)

        run("plan", experiment, "--nodes=2", "--batches=64", status=7)
        run("plan", experiment, "--batches=1024", status=7)
        for method in ("asp", "backup_workers", "bsp", "dssp", "easgd", "lsgd", "ssp", "local_sgd"):
            Path("pilots.csv").write_text(f"method,local_batch_size,step_seconds,node_watts\n{method},8,1,99\n")
            run("plan", "--pilots=pilots.csv", "--samples=800", status=0 if method == "local_sgd" else 7)
        run("plan", experiment, "--set=x", status=2)

        check_target(experiment)

        run("plan", experiment, "--write=1")
        written = "plans/mlp/run-1/experiment.toml"
        run("train", written, "--set=records=done")
        found = json.loads(run("validate", "done", "--json"))
        check(len(found["runs"]) == 1, "the record keeps its prediction", found)
        kept = found["runs"][0]
        check(kept["seconds"] > 0 and kept["predicted_seconds"]["value"] > 0, "both are told", kept)

        run("train", written, "--set=records=changed", "--set=steps=2")
        run("validate", "changed", status=7)

        text = Path(written).read_text()
        for records, line, status in (("seeded", "seed = 77", 0), ("edited", "data_fraction = 0.5", 7)):
            Path(written).write_text(f"{line}\n{text}")
            run("train", written, f"--set=records={records}")
            run("validate", records, status=status)


if __name__ == "__main__":
    main()
