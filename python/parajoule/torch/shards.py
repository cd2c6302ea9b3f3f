"""This rank's part of a parameter that FSDP2 or tensor parallelism has made a DTensor."""

from __future__ import annotations

from typing import Any

import torch


def is_distributed(tensor: Any) -> bool:
    return hasattr(tensor, "_local_tensor")


def local(tensor: torch.Tensor) -> torch.Tensor:
    """The tensor that holds this rank's values: a DTensor's shard, or a plain tensor itself."""
    return getattr(tensor, "_local_tensor", tensor)


def whole(tensor: Any) -> Any:
    """All values of a DTensor. All ranks of its mesh call it together."""
    return tensor.detach().full_tensor() if is_distributed(tensor) else tensor


def cut(values: torch.Tensor, like: Any) -> torch.Tensor:
    """This rank's part of `values`, which have the whole shape of `like`. It asks no other rank."""
    if not is_distributed(like) or values.shape != like.shape:
        return values
    from torch.distributed.tensor import distribute_tensor
    own = distribute_tensor(values, like.device_mesh, like.placements, src_data_rank=None)
    return local(own).to("cpu", copy=True)


def parted(tensor: Any, like: Any) -> Any:
    """A plain tensor for `joined`: the shard of one that is cut as `like` is, else all values."""
    alike = is_distributed(tensor) and (tensor.shape, place(tensor)) == (like.shape, place(like))
    return local(tensor) if alike else whole(tensor)


def joined(shard: torch.Tensor, like: Any) -> Any:
    """The reverse of `parted`, for an optimizer's state of the parameter `like`. Counters are plain
    tensors there."""
    if not is_distributed(like) or (shard.dim() == 0 and like.dim() > 0):
        return shard
    from torch.distributed.tensor import DTensor, Replicate
    mesh, shard = like.device_mesh, shard.to(local(like).device)
    if shard.shape != local(like).shape:
        return DTensor.from_local(shard, mesh, [Replicate()] * mesh.ndim)
    return DTensor.from_local(shard, mesh, like.placements, shape=like.shape, stride=like.stride())


def place(tensor: Any) -> tuple[tuple[str, int, int], ...]:
    """Which part this rank has: for each mesh dimension that cuts the tensor, the placement, this
    rank's coordinate and the number of parts."""
    if not is_distributed(tensor):
        return ()
    mesh = tensor.device_mesh
    return tuple((str(placement), at, size) for placement, at, size
                 in zip(tensor.placements, mesh.get_coordinate(), mesh.shape)
                 if not placement.is_replicate())


def fsdp_modules(module: torch.nn.Module) -> list[Any]:
    return [each for each in module.modules() if hasattr(each, "_get_fsdp_state")]


def reshard(modules: list[Any]) -> None:
    """After a forward pass without a backward pass, an FSDP module may keep its gathered weights,
    and would ignore changes to the shards."""
    for each in modules:
        each.reshard()


def tell_fsdp_of_moves(modules: list[Any]) -> None:
    """FSDP2 all-gathers from references of its own, which must follow a shard that has moved. It
    gives a shard that needs padding new memory."""
    for each in modules:
        state = each._get_fsdp_state()
        groups = getattr(state, "_fsdp_param_groups", None)  # older versions have at most one
        for group in filter(None, [state._fsdp_param_group] if groups is None else groups):
            with torch.no_grad():
                for parameter in group.fsdp_params:
                    parameter.reset_sharded_param()
