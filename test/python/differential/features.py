"""The features of a program, which of them go together, and how a seed draws them."""

from __future__ import annotations

import random
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import torch
from parajoule.torch import library

MODEL = (
    "tied_parameter", "tied_memory", "frozen", "frozen_later", "unused", "unused_on_a_rank",
    "unused_in_some_steps", "sparse_embedding", "infinite_buffer", "integer_buffer",
    "resized_buffer", "unsaved_buffer", "data_buffer", "batchnorm", "ema_copy", "recurrent",
    "checkpointed", "checkpointed_reentrant", "mixed_types", "float32", "channels_last",
    "large_layer", "empty_parameter", "scalar_parameter")
OPTIMIZER = (
    "momentum", "adamw", "adagrad", "sparse_adam", "rebinding", "foreach", "fused", "lookahead",
    "two_optimizers", "partial_optimizer", "two_groups", "step_schedule", "cosine_schedule",
    "rates_differ")
WRAPPER = (
    "no_wrapper", "inner_module", "find_unused_parameters", "static_graph",
    "gradient_as_bucket_view", "no_broadcast_buffers", "ignored_parameters", "join",
    "communication_hook")
LOOP = (
    "closure", "accumulation", "no_sync", "zero_in_place", "zero_after_step", "kept_gradients",
    "clip", "clip_by_hand", "before_update", "scaler", "take_over", "evaluation", "clamped",
    "loaded", "loaded_last", "resumed", "restarted", "loaded_in_averaged", "samples")
# The program uses its gradients between backward() and the step.
BETWEEN = ("logged_norm", "surgery", "sharpness", "overflow_guard", "own_scaler", "kept_view")
ALL = (*MODEL, *OPTIMIZER, *WRAPPER, *LOOP, *BETWEEN, "gloo", "three_ranks")

# A program with one of these may get an error with these words instead of DDP's weights.
MAY_BE_REFUSED = {"communication_hook": "communication hook"}
# The other methods may also say that they cannot follow these.
MAY_BE_REFUSED_BY_OTHERS = {
    **dict.fromkeys(("loaded", "clamped", "kept_view", "sharpness"), "between two steps"),
    **dict.fromkeys(("clip_by_hand", "surgery"), "method.clip()"),
    "rates_differ": "learning rate", "ignored_parameters": "a server updates the weights"}
# These are the program's mistakes. The warning does not excuse other weights than DDP's.
MAY_WARN = {"rates_differ": "learning rate", "restarted": "does not know of an earlier decay"}

# With these, DDP adds in another order or divides at another point, so the last bits may differ.
_ROUNDED = ("three_ranks", "sparse_embedding", "accumulation")
_CHANGING = ("clip_by_hand", "surgery", "sharpness", "overflow_guard", "own_scaler")

_NEEDS = {"frozen_later": "find_unused_parameters", "unused": "find_unused_parameters",
          "unused_on_a_rank": "find_unused_parameters",
          "unused_in_some_steps": "find_unused_parameters", "sparse_adam": "sparse_embedding"}
_ONE_OF = [("momentum", "adamw", "adagrad", "rebinding"), ("foreach", "fused", "rebinding"),
           ("step_schedule", "cosine_schedule"), ("accumulation", "no_sync"),
           ("clip", "clip_by_hand"), ("resumed", "restarted"), ("float32", "mixed_types"),
           ("scaler", "own_scaler", "overflow_guard"), ("surgery", "sharpness", "kept_gradients")]
_LISTS = ("two_optimizers", "sparse_adam")
_EXCLUDES = {
    # PyTorch rejects these.
    "static_graph": ("unused_in_some_steps", "frozen_later", "no_sync"),
    "gradient_as_bucket_view": ("kept_view",),
    "checkpointed_reentrant": ("find_unused_parameters",),
    "sparse_embedding": ("clip", "clip_by_hand", *BETWEEN),  # 1.13 leaves a sparse gradient unclipped
    # These make no sense together, or leave DDP's own ranks with unequal models.
    "no_wrapper": ("inner_module", "no_broadcast_buffers", "ignored_parameters", "join",
                   "communication_hook"),
    "ignored_parameters": ("clip", "clip_by_hand", "overflow_guard"),
    "scaler": ("kept_gradients", "surgery", "sharpness"),
    "own_scaler": ("kept_gradients", "surgery", "sharpness", "closure", "resumed", "clip",
                   "before_update", *_LISTS),
    "overflow_guard": ("kept_gradients", "closure", "sharpness"),
    "closure": ("surgery", "sharpness"),
    "rates_differ": ("restarted", "join"),  # DDP's ranks are apart, and these choose among them.
    # The step is told too late how to weight the gradients; ddp_test.py has that refusal.
    "samples": (*_CHANGING, "logged_norm", "take_over", "data_buffer"),
    "take_over": _LISTS,
    "restarted": ("data_buffer",),
    # The bound for rounding is one for float64.
    "float32": _ROUNDED, "mixed_types": _ROUNDED}

_SGD_ONLY = {"coarse_sparse": (), "hierarchical_parallel_sgd": ("momentum",)}
_NOT_SGD = ("adamw", "adagrad", "rebinding", "lookahead", *_LISTS)
_SERVERS = ("bsp", "asp", "ssp", "dssp", "backup_workers")  # which update the weights


class Program(NamedTuple):
    seed: int  # of its weights and data
    features: frozenset[str]
    method: str  # that it runs with, besides DDP and `synchronous`

    @property
    def ranks(self) -> int:
        return 3 if "three_ranks" in self.features else 2

    @property
    def is_exact(self) -> bool:
        return self.features.isdisjoint(_ROUNDED)

    def has(self, *features: str) -> bool:
        """Whether it has any of them."""
        assert set(features) <= set(ALL), features
        return not self.features.isdisjoint(features)

    def without(self, feature: str) -> Program:
        """The features that need this one go too."""
        return self._replace(features=frozenset(
            each for each in self.features if feature not in (each, _NEEDS.get(each))))


def available() -> list[str]:
    """The features that this version of PyTorch has."""
    has_fused = hasattr(torch, "_fused_adagrad_")  # fused optimizers run on CPUs from 2.4 on
    return [feature for feature in ALL if feature != "fused" or has_fused]


def methods(features: AbstractSet[str] = frozenset()) -> list[str]:
    """The methods besides `synchronous` that docs/pytorch.md promises for such a program."""
    if features & {"overflow_guard", "own_scaler"}:  # Single ranks would skip a step.
        return []
    refused = {"synchronous", "lsgd"}
    refused.update(name for name, more in _SGD_ONLY.items() if features & {*_NOT_SGD, *more})
    if features & {"scaler", "before_update"}:
        refused.update(_SERVERS)
    return [name for name in library.names() if name not in refused]


def _go_together(features: set[str]) -> bool:
    if "sparse_embedding" in features and "sparse_adam" not in features and (
            features & {"adamw", "fused"}):
        return False  # they take no sparse gradients
    if "scaler" in features and not hasattr(torch.amp, "GradScaler") and (
            features & {"two_optimizers", "sparse_embedding", "clip_by_hand"}):
        return False  # the stand-in of scaler.py serves one optimizer with dense gradients
    if {"scaler", "clip_by_hand"} <= features and features & {"closure", "take_over"}:
        return False  # A program that calls scaler.unscale_() takes the plain step.
    if {"accumulation", "closure", "data_buffer"} <= features:
        return False  # `passes` acts as no_sync(), without which DDP broadcasts between the passes.
    return (all(len(features.intersection(group)) <= 1 for group in _ONE_OF)
            and all(features.isdisjoint(_EXCLUDES.get(each, ())) for each in features))


def drawn(seed: int) -> Program:
    """The first feature and the method go round with the seed, so few seeds reach them all."""
    chance = random.Random(seed)
    weights = [0 if each in MAY_BE_REFUSED else 6 if each == "gloo" else
               2 if each in ("closure", "momentum", "adamw", "no_wrapper", "three_ranks",
                             "clip_by_hand") else 1
               for each in ALL]
    method = methods()[seed % len(methods())]
    features: set[str] = set()
    for feature in [ALL[seed % len(ALL)], *chance.choices(ALL, weights, k=chance.randint(2, 16))]:
        more = features | {feature, _NEEDS.get(feature, feature)}
        if feature in available() and _go_together(more) and method in (methods(more) or [method]):
            features = more
    method = method if methods(features) else "synchronous"
    return Program(seed, frozenset(features), method)
