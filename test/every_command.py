"""One whole, small run of each command that `parajoule --help` lists: every_command.py PROGRAM

`./check` always runs this, to show that the programs work on this system. The Python needs PyTorch."""

import contextlib
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

PROGRAM = Path(sys.argv[1]).resolve()
ROOT = Path(__file__).resolve().parents[1]
STORM = os.environ.get("SHARE", "/usr/share") + "/ncarg/data/cdf"
JOB = """import time, torch
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
for _ in range(40):
    model(torch.ones(8, 4)).sum().backward()
    optimizer.step()
    time.sleep(0.02)
"""
commands_run = set()


def run(line, expected):
    words = shlex.split(line)
    done = subprocess.run([PROGRAM, *words], capture_output=True, text=True, check=False)
    said = done.stdout + done.stderr
    assert done.returncode == 0, f"parajoule {line} exited with {done.returncode}:\n{said}"
    assert re.search(expected, said), f"parajoule {line} did not print '{expected}':\n{said}"
    commands_run.add(words[0])
    return done.stdout


def look_up():
    for command, entry in (("methods", "diloco"), ("allreduce", "ring"), ("compressions", "topk"),
                           ("optimizers", "adamw"), ("models", "resnet50"), ("sensors", "(?i)rapl"),
                           ("doctor", "two ranks")):
        run(command, entry)
    run("pipelines 1f1b --ranks 4 --microbatches 8", "idle for 27 %")  # 3 of 8 + 3
    Path("problem.json").write_text(run("trace --example", "{"))
    run("trace problem.json --method synchronous --steps 1 --ranks 4", r"\[0\.175")


def predict_and_measure():
    Path("job.py").write_text(JOB)
    job = f"-- '{sys.executable}' job.py"
    run(f"measure --torch {job}", "40 steps")
    run("plan --pilots records --samples 320 --nodes 1 --write 1", "predict")
    run(f"measure --torch --prediction plans/run-1.prediction {job}", "40 steps")
    run("validate", "predicted")
    run("runs show last", "320 samples")
    run("report last -o page", "page")
    assert "<svg" in Path("page/index.html").read_text()
    run("import own/test/records/perun_0.9.1.hdf5", "perun's HDF5, 1 run")
    run("calibrate --seconds 1 --write here.toml", "here.toml")
    run("simulate own/examples/mlp.toml --machine here.toml --ranks 2", "simulated")


def serve():
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    metrics = b""
    with subprocess.Popen([PROGRAM, "serve", "--listen", address]) as server:
        while b"joules" not in metrics and server.poll() is None:
            time.sleep(0.05)
            with contextlib.suppress(urllib.error.URLError):
                metrics = client.open(f"http://{address}/metrics").read()
        server.send_signal(signal.SIGTERM)
    assert b"joules" in metrics, metrics
    commands_run.add("serve")


def images():
    run("train own/examples/mlp.toml --ranks 2", "validation loss")
    trained, = json.loads(run("runs list --newest 1 --json --provenance", "mlp"))["runs"]
    assert trained["folder"] == str(Path.cwd()) and trained["user"], trained
    metrics = json.loads(run("evaluate own/examples/mlp.toml --json", "loss"))
    assert metrics["metrics"]["top1_error"]["value"] < 40, metrics  # Guessing gives 90 %.
    run("predict own/examples/mlp.toml own/docs/run-page.png", "run-page.png.*%")


def text():
    Path("book.txt").write_text("abc" * 2000)
    Path("text.toml").write_text("""model = "gpt2"
        data = "text"
        text.path = "book.txt"
        gpt2 = {layers = 1, width = 32, heads = 2, context = 8, dropout = 0.0}
        optimizer = "adamw"
        schedule = "constant"
        learning_rate = 0.005
        global_batch_size = 8
        epochs = 2""")
    run("train text.toml", "validation loss")
    run("generate text.toml --prompt ab --tokens 4 --temperature 0", "abcabc")
    run("export text.toml exported", "exported")
    assert json.loads(Path("exported/config.json").read_text())["n_embd"] == 32
    Path("study.toml").write_text('experiment = "text.toml"\nrepeats = 1\n')
    run("sweep study.toml", "all runs are done")


def weather():
    run(f"data prepare weather ready --set 'files={STORM}/Tstorm.cdf' --set multiple=4 "
        "--set 'time_unit=hours since 1996-01-05'", "ready")
    Path("weather.toml").write_text("""model = "fourcastnet"
        data = "weather"
        weather.folder = "ready"
        fourcastnet = {patch = 4, width = 8, depth = 1, blocks = 2}
        steps = 3
        local_batch_size = 4""")
    run("train weather.toml", "validation")
    run("forecast weather.toml --steps 2", "persistence")


for scene in (look_up, predict_and_measure, serve, images, text, weather):
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        Path("own").symlink_to(ROOT)
        scene()
        os.chdir(ROOT)
listed = set(re.findall(r"^  ([a-z]+)  ", subprocess.check_output([PROGRAM, "--help"], text=True), re.MULTILINE))
assert listed == commands_run, f"--help and this test differ in {sorted(listed ^ commands_run)}"
