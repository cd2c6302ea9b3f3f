"""Tests that need another PyTorch than the one that runs them say which stage they are left to."""

import torch


def can_test(supported: bool, what: str, stage: str = "pytorch") -> bool:
    """Returns `supported`. If that is false, it prints that `what` is left to `stage`."""
    if not supported:
        print(f"left to the stage {stage}: {what}", flush=True)
    return supported


def since(version: str, what: str) -> bool:
    """As `can_test`, for what PyTorch has from this version on."""
    return can_test(torch.__version__ >= version, what)
