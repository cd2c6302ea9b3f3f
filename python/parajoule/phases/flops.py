"""The FLOPs of a language model and the peak of its device, for the model FLOPs utilisation."""

from __future__ import annotations

import contextlib
import re
from typing import Any, Collection

from .layers import is_attention, mesh_of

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


def peak_of(device: str) -> float | None:
    return next((peak for name, peak in PEAKS.items()
                 if re.fullmatch(f"(NVIDIA |AMD )?({name})", device) and "MIG" not in device), None)


class Uses:
    """How often one call of a model applies each layer: a shared one several times, an expert to a
    part of the tokens. Compiled code shows no calls, and its layers are taken to be applied once."""

    def __init__(self) -> None:
        self._vectors: dict[int, list[int]] = {}  # of each call, by layer
        self._tokens = 0  # the vectors that the first layer got
        self._routed: set[Any] = set()  # the kinds of the layers that got fewer

    def note(self, layer: Any, arguments: Any) -> None:
        with contextlib.suppress(Exception):  # the input may be anything
            if _matrices(layer) and arguments[0].is_floating_point():
                vectors = arguments[0].shape[:-1].numel()
                self._vectors.setdefault(id(layer), []).append(vectors)
                self._tokens = self._tokens or vectors
                if vectors < self._tokens:
                    self._routed.add((type(layer), *_matrices(layer)))

    def of(self, layer: Any, in_parts: bool) -> float:
        """`in_parts`: the tokens may be gathered only within the layer."""
        calls = self._vectors.get(id(layer), [])
        if in_parts or not self._tokens:
            return len(calls) or 1
        is_expert = (type(layer), *_matrices(layer)) in self._routed  # which may get no token
        return sum(calls) / self._tokens if calls or is_expert else 1


def _is_table(layer: Any) -> bool:
    return hasattr(layer, "num_embeddings") or "Embed" in type(layer).__name__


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


def _projection(layer: Any) -> Any:
    """The last projection of an innermost attention layer, whose input has the width of all heads."""
    if not is_attention(layer) or any(_projection(each) is not None for each in layer.children()):
        return None
    return next((each for child in reversed([*layer.children()]) for each in child.modules()
                 if _matrices(each)), None)


def _is_countable(layers: list[Any], sends: bool) -> bool:
    """Shapes do not give the work of convolutions, of fused or compiled experts, of attention to a
    second sequence, or of an output layer that is no module."""
    shapes = [shape for layer in layers for shape, _ in _matrices(layer)]
    tables = [each.shape for layer in layers if _is_table(layer)
              for each in layer._parameters.values() if each is not None and each.dim() == 2]
    if tables and shapes and not sends:
        vocabularies, widths = map(set, zip(*tables))
        if shapes[-1][0] in widths and vocabularies.isdisjoint(shape[0] for shape in shapes):
            return False
    return all(len(shape) == 2 for shape in shapes) and not any(
        re.search("expert|cross_?att", " ".join(layer._modules))
        or getattr(vars(layer).get("config"), "is_encoder_decoder", False) for layer in layers)


def flops_of(layers: list[tuple[Any, Uses]], summing: Collection[tuple[int, ...]],
             sends: bool) -> tuple[float, float] | None:
    """This rank's FLOPs for training on a token: in matrices, and in attention for each token of
    the context. `summing`: its groups of tensor parallelism. `sends`: a later stage follows."""
    if not _is_countable([layer for layer, _ in layers], sends):
        return None
    matrices = attention = 0.0
    backward = False  # gradients flow from the first trained layer on
    meshes: dict[int, Any] = {}  # a parameter of each
    for layer, uses in layers:
        own = [each for each in layer._parameters.values() if each is not None]
        meshes.update((id(getattr(each, "device_mesh", None)), each) for each in own)
        backward = backward or any(each.requires_grad for each in own)
        for (rows, columns), trained in _matrices(layer):
            factor = 6 if trained else 4 if backward else 2
            matrices += factor * rows * columns * uses.of(layer, bool(summing))
        last = _projection(layer)
        if last is not None:
            factor = 12 if backward or any(each.requires_grad for each in layer.parameters()) else 4
            attention += factor * _matrices(last)[0][0][1] * uses.of(last, bool(summing))
    # A DTensor has its whole shape on each rank, while a shard that was cut by hand has its own.
    spanned = {rank for each in meshes.values() for rank in mesh_of(each)}
    parts = max((len(group) for group in summing if spanned.issuperset(group)), default=1)
    return matrices / parts, attention / parts
