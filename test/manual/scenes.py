"""What the readers of the guides have: their files, GPUs, a second host, and ImageNet."""

import json
import os
import shutil
import socket
import subprocess
import sys
import types
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test"), str(ROOT / "test/measure")]

LLAMA = {"model_type": "llama", "num_hidden_layers": 32, "hidden_size": 4096,
         "intermediate_size": 14336, "num_attention_heads": 32, "num_key_value_heads": 8,
         "vocab_size": 128256, "max_position_embeddings": 131072}
# The code around a Python block that uses this name.
PROGRAMS = {
    "loader": """
import torch
model, loss_fn = torch.nn.Linear(4, 1), torch.nn.MSELoss()
optimizer = torch.optim.SGD(model.parameters(), 0.05)
loader = [(torch.ones(2, 4), torch.ones(2, 1))] * 40
{}
assert loss_fn(model(x), y) < 1e-6
""",
    "trainer": """
from transformers import GPT2Config, GPT2LMHeadModel, Trainer, TrainingArguments
trainer = Trainer(GPT2LMHeadModel(GPT2Config(n_layer=1, n_embd=12)),
                  TrainingArguments("out", use_cpu=True, report_to=[]),
                  train_dataset=[dict(input_ids=[1, 2], labels=[1, 2])] * 200)
{}
assert "co2_grams" in str(trainer.state.log_history)
"""}
# two_hosts.sh starts this on each host, through mpirun, of which the command must see nothing.
ON_A_HOST = """
export NODE=$OMPI_COMM_WORLD_RANK FIRST=10.99.0.1
export GLOO_SOCKET_IFNAME=$(ls /sys/class/net | grep ^pj)
unset ${!OMPI_*} ${!PMIX_*}
echo 00000000-0000-0000-0000-00000000000$NODE >boot_id.$NODE
mount --bind boot_id.$NODE /proc/sys/kernel/random/boot_id
printf '%s\n' '127.0.0.1 localhost' {,::ffff:}10.99.0.{'1 first','2 second'} >hosts.$NODE
mount --bind hosts.$NODE /etc/hosts
mount -t tmpfs none /dev/shm
bash -c "$0" >output.$NODE 2>&1 || { cat output.$NODE; exit 1; }
[ $NODE = 1 ] || cat output.0
"""


def write_program(name, text):
    Path("bin", name).write_text(f"#!/bin/sh\n{text}\n")
    Path("bin", name).chmod(0o755)


class Scene:
    """Fills the current folder, and runs commands in it."""

    def __init__(self, build):
        self.nodes = 0
        for folder in ("bin", "Llama-3.1-8B"):
            Path(folder).mkdir()
        Path("Llama-3.1-8B/config.json").write_text(json.dumps(LLAMA))
        shutil.copytree(ROOT / "examples", "examples")
        for name in ("train.py", "pilots.csv", "imagenet_study.toml"):
            shutil.copy(ROOT / "examples" / name, name)
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        os.environ.pop("PARAJOULE_RECORDS", None)
        os.environ.update(
            PATH=f"{Path.cwd()}/bin:{build}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
            PYTHONPATH=f"{ROOT}/python", OMP_NUM_THREADS="1", PET_MASTER_PORT=str(port),
            XDG_CACHE_HOME=f"{Path.cwd()}/cache",
            PARAJOULE_LIBRARY=f"{build}/lib/libparajoule_meter.so",
            PARAJOULE_METHOD_LIBRARY=f"{build}/lib/libparajoule_method.so",
            NVML_STUB=f"{build}/src/metering/meter/libnvml_stub.so")

    def run(self, command):
        words, environment = ["bash", "-ec", command], {}
        if "--save-energy" in command:
            environment = self.simulate_gpus(as_root="sudo" not in command)
        if "$NODE" in command:
            words = [ROOT / "bench/two_hosts.sh", "--rate", "100mbit",
                     "unshare", "--mount", "bash", "-ec", ON_A_HOST, command]
        if " sweep " in command:
            self.prepare_study(shrink="--dry-run" not in command)
        done = subprocess.run(words, env=os.environ | environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
        assert done.returncode == 0 and "has stopped" not in done.stdout, done.stdout
        return done.stdout

    def run_python(self, block):
        program = next((text for name, text in PROGRAMS.items() if name in block), "{}")
        subprocess.run([sys.executable, "-c", program.format(block)], timeout=900, check=True)

    def simulate_gpus(self, as_root):
        import saving

        self.nodes += 1
        node = saving.Node(types.SimpleNamespace(folder=Path.cwd()), f"node{self.nodes}", window=2)
        Path("job.py").write_text(f"import sys\nsys.path.append({str(ROOT / 'test/measure')!r})\n"
                                  f"import saving_job\nsaving_job.train({900 if as_root else 80})\n")
        if not as_root:
            write_program("sudo", f'exec "{node.without_root().folder}/set" "$@"')
        return node.environment

    def prepare_study(self, shrink):
        """The dry run takes the real study. What trains is a tiny one, on CPUs and without Slurm."""
        import published_study as study

        shutil.rmtree("imagenet", ignore_errors=True)
        shutil.copytree(ROOT / "published", "published", dirs_exist_ok=True)
        study.write_images(16 if shrink else 256)
        write_program("srun", "echo pmix")
        if shrink:
            keys = study.shrunken(study.RESNET, study.SMALL | {"device": "cpu", "precision": "float32"})
            study.write_study(f"examples/{study.RESNET}",
                              {key: keys[key] for key in keys if not key.startswith("slurm.")})
