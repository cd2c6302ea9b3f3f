"""How the trainer sets up CUDA and NCCL on the test device. `train` runs this under `on`."""

from __future__ import annotations

import os
import socket
import subprocess
import sysconfig
from pathlib import Path

from trainer import Case, Run, lines

STANDIN = Path(os.environ["STANDIN_KERNELS"]).parent
SMALL = ["small.toml", "--set=model=mlp", "--set=data=idx"]


def fault(name: str) -> dict[str, str]:
    return {"STANDIN_FAULT": name, "LD_PRELOAD": f"{STANDIN}/faults.so:{STANDIN}/libcuda.so.1"}


def doctor(*words: str, **variables: str) -> tuple[int, str]:
    done = subprocess.run(["parajoule", "doctor", *words], env=os.environ | variables, text=True,
                          capture_output=True, check=False)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


class Setup(Case):
    def test_two_nodes_share_variables_and_interface_and_get_a_warning(self) -> None:
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            port = str(free.getsockname()[1])
        common = os.environ | {"WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port,
                               "PARAJOULE_SECRET": os.urandom(16).hex(), "STANDIN": os.getcwd(),
                               "STANDIN_TRACE": "1"}
        ranks = [subprocess.Popen(["parajoule", "train", *SMALL, "--set=ranks_per_node=1"],
                                  env=common | own, text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT)
                 for own in ({"RANK": "0", "NCCL_ALGO": "Ring"}, {"RANK": "1"})]
        for rank in ranks:
            self.addCleanup(rank.kill)
        said = [rank.communicate(timeout=300)[0] for rank in ranks]
        self.assertEqual([rank.returncode for rank in ranks], [0, 0], said)
        self.assertEqual(["is not encrypted" in each for each in said], [True, False])
        first, second = (file.read_text() for file in Path().glob("*.trace"))
        for trace in (first, second):
            self.assertIn(" NCCL_ALGO=Ring\n", trace)
            self.assertIn(" NCCL_SOCKET_IFNAME==lo\n", trace)

    def test_only_an_old_nccl_gets_blocking_communicators(self) -> None:
        usual = Run("mlp").ends()
        blocking = Run("mlp", "name=blocking", NCCL_ALGO="Ring", **fault("old_nccl")).ends()
        for run, mode in ((usual, "nonblocking"), (blocking, "blocking")):
            self.assertEqual({line[2] for line in lines(run.traces()[0], "communicator")}, {mode})
        self.assertEqual(blocking.setting("rank.1.NCCL_ALGO"), "Ring")
        self.assertNotIn("encrypted", blocking.said)
        self.assertEqual(blocking.losses(), usual.losses())
        self.assertIn(["variable", "0", "NCCL_SOCKET_IFNAME==lo"],
                      lines(blocking.traces()[0], "variable"))

    def test_a_gpu_that_libtorch_has_no_kernels_for(self) -> None:
        why = "stand-in: CUDA has failed: no kernel image .* a PyTorch that supports this GPU"
        self.assertRegex(doctor(**fault("no_kernels"))[1], why)
        status, said = doctor(*SMALL, **fault("no_kernels"))
        self.assertNotEqual(status, 0)
        self.assertRegex(said, why)
        self.assertRegex(Run("mlp", ranks=1, **fault("no_kernels")).ends(3).said, why)
        run = Run("mlp", "device=auto", ranks=1, **fault("no_kernels")).ends()
        self.assertEqual(run.setting("device_used"), "cpu")
        self.assertRegex(run.said, why)

    def test_the_wheels_libraries_are_preloaded_despite_another_cuda(self) -> None:
        (runtime,) = Path(sysconfig.get_path("purelib")).glob("nvidia/*/lib/libcudart.so.*")
        for name in ("nvJitLink", "cublasLt", "nvrtc"):
            Path(f"lib{name}.so{runtime.suffix}").touch()
        _, said = doctor(LD_DEBUG="files", LD_DEBUG_OUTPUT="loaded",
                         LD_LIBRARY_PATH=f"{os.getcwd()}:{os.environ['LD_LIBRARY_PATH']}")
        self.assertIn("4 x stand-in", said)
        self.assertTrue(any("parajoule-train" in text and "/libnvrtc-builtins.so" in text
                            for text in map(Path.read_text, Path().glob("loaded.*"))))

    def test_wheels_with_a_folder_for_each_package(self) -> None:
        """A damaged library shows that it was found."""
        (runtime,) = Path(sysconfig.get_path("purelib")).glob("nvidia/*/lib/libcudart.so.*")
        link = Path("cuda_runtime/lib", runtime.name).absolute()
        builtins = Path(f"cuda_nvrtc/lib/libnvrtc-builtins.so{runtime.suffix}.0")
        for file in (link, builtins):
            file.parent.mkdir(parents=True)
        link.symlink_to(runtime)
        builtins.touch()
        run = Run("mlp", ranks=1, LD_PRELOAD=f"{STANDIN}/libcuda.so.1:{link}")
        self.assertRegex(run.ends(3).said, f"cannot load CUDA: .*{builtins}")
