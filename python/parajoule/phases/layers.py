"""What a model's layers say: whether it reads tokens, its FLOPs, and which library divides it."""

from __future__ import annotations

import re
import sys
from typing import Any, Iterable

ATTENTION = re.compile(r"attention|attn|context_parallel", re.IGNORECASE)

# The data sheets' dense 16-bit FLOP/s, by the device's name in PyTorch.
PEAKS = {r"A100[- ](SXM4-\d+GB|PCIE-40GB|80GB PCIe)": 312e12,
         r"H100( 80GB HBM3)?|H200|GH200 \d+G.*": 989e12,
         r"H[12]00 NVL": 835e12,
         r"H100 PCIe": 756e12,
         r"B200": 2250e12,
         r"GB200": 2500e12,
         r"L40S": 362e12,
         r"GeForce RTX 4090": 165.2e12,
         r"Instinct MI300X": 1307e12}

# The modules that a library puts among the classes of layers or the callers of the optimizer.
# The first that is found names the program's library.
LIBRARIES = (("replicate", "torch.distributed._composable.replicate"),
             ("fsdp2", "torch.distributed.fsdp._fully_shard"),
             ("fsdp2", "torch.distributed._composable.fsdp"),
             ("fsdp", "torch.distributed.fsdp"),
             ("deepspeed", "deepspeed.runtime"),
             ("transformers", "transformers.trainer"),
             ("lightning", "lightning.pytorch.loops"),
             ("lightning", "pytorch_lightning.loops"),
             ("ddp", "torch.nn.parallel.distributed"))


def peak_of(device: str) -> float | None:
    return next((peak for name, peak in PEAKS.items()
                 if re.fullmatch(f"(NVIDIA |AMD )?({name})", device) and "MIG" not in device), None)


def library_of(layers: list[Any]) -> str | None:
    modules = {base.__module__ for kind in set(map(type, layers)) for base in kind.__mro__}
    frame: Any = sys._getframe()
    while frame is not None:
        modules.add(str(frame.f_globals.get("__name__")))
        frame = frame.f_back
    return next((name for name, prefix in LIBRARIES
                 if any(module.startswith(prefix) for module in modules)), None)


def shard_of(tensor: Any) -> Any:
    return getattr(tensor, "_local_tensor", tensor)


def mesh_of(tensor: Any) -> tuple[int, ...]:
    """The ranks of a DTensor; none of any other."""
    mesh = getattr(tensor, "device_mesh", None)
    return () if mesh is None else tuple(sorted(mesh.mesh.flatten().tolist()))


def _is_table(layer: Any) -> bool:
    return hasattr(layer, "num_embeddings") or "Embed" in type(layer).__name__


def _is_attention(layer: Any) -> bool:
    return bool(ATTENTION.search(type(layer).__name__))


def reads_tokens(model: Any) -> bool:
    """Whether a vector of integers is a sequence to it: it has attention, or predicts its input's
    vocabulary. To a recommender, each integer is a sample."""
    layers = list(model.modules())
    vocabularies = {layer.num_embeddings for layer in layers if hasattr(layer, "num_embeddings")}
    return any(_is_attention(layer) or getattr(layer, "out_features", None) in vocabularies
               for layer in layers)


def _matrices(layer: Any) -> list[tuple[tuple[int, ...], bool]]:
    """The shapes of a layer's own matrices, and whether each is trained."""
    weight = layer._parameters.get("weight", vars(layer).get("weight"))
    if weight is not None and hasattr(layer, "in_features") and hasattr(layer, "out_features"):
        flat = weight.dim() != 2 or not weight.is_floating_point()  # by FSDP1, ZeRO or quantisation
        shape = (layer.out_features, layer.in_features) if flat else tuple(weight.shape)
        return [(shape, weight.requires_grad)]
    shapes = [(tuple(getattr(each, "ds_shape", each.shape)), each.requires_grad)
              for each in layer._parameters.values() if each is not None and not _is_table(layer)]
    return [(shape, trained) for shape, trained in shapes if sum(size > 1 for size in shape) > 1]


def _attention_width(layer: Any) -> int:
    """The input width of the last projection of an innermost attention layer; 0 of other layers."""
    if not _is_attention(layer) or any(map(_attention_width, layer.children())):
        return 0
    firsts = [next((shape for each in child.modules() for shape, _ in _matrices(each)), None)
              for child in layer.children()]
    return next((shape[1] for shape in reversed(firsts) if shape), 0)


def flops_of(layers: list[Any], summing: Iterable[tuple[int, ...]]) -> tuple[float, float] | None:
    """This rank's FLOPs for training on a token: in matrices, and in attention for each token of
    the context. `summing`: its groups of tensor parallelism. None unless each matrix seems to be
    applied once to each token, which experts, convolutions and a second sequence are not."""
    matrices = attention = 0
    backward = False  # gradients flow from the first trained layer on
    meshes: dict[int, Any] = {}  # a parameter of each
    for layer in layers:
        own = [each for each in layer._parameters.values() if each is not None]
        meshes.update((id(getattr(each, "device_mesh", None)), each) for each in own)
        backward = backward or any(each.requires_grad for each in own)
        if any(re.search("expert|cross_?att", name) for name in layer._modules) or getattr(
                vars(layer).get("config"), "is_encoder_decoder", False):
            return None
        for shape, trained in _matrices(layer):
            if len(shape) > 2:
                return None
            matrices += (6 if trained else 4 if backward else 2) * shape[0] * shape[1]
        width = _attention_width(layer)
        if width:
            learns = backward or any(each.requires_grad for each in layer.parameters())
            attention += (12 if learns else 4) * width
    # A DTensor has its whole shape on each rank, while a shard that was cut by hand has its own.
    spanned = {rank for each in meshes.values() for rank in mesh_of(each)}
    parts = max((len(group) for group in summing if spanned.issuperset(group)), default=1)
    return matrices / parts, attention / parts
