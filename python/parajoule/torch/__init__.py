"""Parajoule's training methods for a PyTorch model, on the ranks of torch.distributed.

    from parajoule.torch import Method

    method = Method(name, model, optimizer, **options)          # after init_process_group
    for x, y in loader:
        optimizer.zero_grad()
        loss_fn(model(x), y).backward()
        method.step()                                           # in place of optimizer.step()
    method.finish()

`python3 -m parajoule.torch` lists the methods, `parajoule methods NAME` their options, and
docs/pytorch.md is the manual. This module needs PyTorch 1.13 or later, and libparajoule_method.so.
It loads that library from the path in the environment variable PARAJOULE_METHOD_LIBRARY. If the
variable is not set, it searches the same folders as for libparajoule_meter.so.

`profile(model, batch)` measures a model for `parajoule simulate`: docs/profiles.md.
"""

from parajoule.torch.method import Method
from parajoule.torch.profiling import profile
from parajoule.torch.sampler import Sampler

__all__ = ["Method", "Sampler", "profile"]
