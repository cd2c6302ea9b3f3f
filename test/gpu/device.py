"""The test device itself, with PyTorch as its user. `train` runs this under `on`."""

from __future__ import annotations

import copy
import ctypes
import unittest

import torch
from torch_models import build


def use_streams(mode: str) -> None:
    ctypes.CDLL(None).standin_streams(mode.encode())


def gradient(model: torch.nn.Module, x: torch.Tensor) -> torch.Tensor:
    model.zero_grad()
    model(x).float().sin().mean().backward()
    return torch.cat([p.grad.flatten() for p in model.parameters() if p.grad is not None]).cpu()


class Device(unittest.TestCase):
    def test_models_have_the_gradients_of_the_cpu(self) -> None:
        use_streams("late")
        torch.manual_seed(0)
        images, tokens = torch.randn(6, 3, 8, 8), torch.randint(5, (2, 8))
        for name, x, options in [
                ("resnet20", images.to(memory_format=torch.channels_last), {"width": 4}),
                ("fourcastnet", images, {"patch": 2, "width": 8, "depth": 1, "blocks": 2}),
                ("gpt2", tokens, {"layers": 1, "width": 16, "heads": 2, "dropout": 0})]:
            model = build(name, (3, 8, 8), 5, **options)
            wanted = gradient(model, x)
            for cudnn, half in [(True, False), (False, False), (True, True)]:
                with (self.subTest(name, cudnn=cudnn, half=half), torch.backends.cudnn.flags(cudnn),
                      torch.autocast("cuda", enabled=half)):
                    error = gradient(copy.deepcopy(model).cuda(), x.cuda()) - wanted
                    self.assertLess(error.norm() / wanted.norm(), 0.2 if half else 1e-4)

    def test_a_missing_wait_shows_if_the_writer_is_late(self) -> None:
        for mode, value in {"late": 0, "early": 1, "compute_late": 0, "compute_early": 1}.items():
            x = torch.zeros(1, device="cuda")
            use_streams(mode)
            x += 1
            with torch.cuda.stream(torch.cuda.Stream()):
                self.assertEqual(x.item(), value, mode)
                torch.cuda.current_stream().wait_stream(torch.cuda.default_stream())
                self.assertEqual(x.item(), 1, mode)

    def test_memory_that_is_freed_too_early_shows(self) -> None:
        use_streams("compute_early")
        x = torch.ones(3 << 20, device="cuda")
        with torch.cuda.stream(torch.cuda.Stream()):
            largest = x.max()
        del x
        torch.full((3 << 20,), 7.0, device="cuda")
        torch.cuda.synchronize()
        self.assertEqual(largest.item(), 7)


if __name__ == "__main__":
    unittest.main()
