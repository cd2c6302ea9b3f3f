"""What a model's embedding tables say about the integers that it gets."""

from __future__ import annotations

import inspect
import re
import sys
from collections import Counter
from typing import Any

from .guard import tolerated
from .identity import forgetting_reference
from .layers import is_attention

_NOT_FOR_WORDS = re.compile(r"(^|_)(pos|position\w*|type|segment|seg|relative|wpe)(_|$)")
_GRAPH_LIBRARIES = ("torch_geometric.", "dgl.")
_known: dict[int, tuple[Any, Tables]] = {}  # by the model's id, with a weak reference to it


def is_table(layer: Any) -> bool:
    return "num_embeddings" in vars(layer)


class Tables:
    """It keeps no module alive. Without a model, it has what is assumed of an unknown one."""

    def __init__(self, model: Any = None) -> None:
        self.exist = model is None
        # A vector of integers is a sequence to a model that has attention, or predicts its input's
        # vocabulary. To a recommender, each integer is a sample.
        self.read_sequences = False
        self.read_graphs = False
        self.feed_decoder = False  # Only the source counts for an encoder with a decoder.
        self.feature_counts: set[int] = set()  # columns of a matrix that each have their own table
        self.not_for_words: set[int] = set()  # ids of the tables of positions and types
        self.padding_index: int | None = None
        self.mask_place: int | None = None  # of `attention_mask`, among the model's arguments
        if model is not None:
            with tolerated:  # A module that is not initialised is the program's matter.
                self._examine(model)
                self.mask_place = _mask_place(model)

    def _examine(self, model: Any) -> None:
        nn = sys.modules["torch"].nn
        layers = list(nn.Module.modules(model))
        siblings: Counter[tuple[int, bool]] = Counter()
        for parent in layers:
            for name, child in parent._modules.items():
                if child is None or not is_table(child):
                    continue
                if _NOT_FOR_WORDS.search(name):
                    self.not_for_words.add(id(child))
                else:
                    siblings[id(parent), isinstance(parent, (nn.ModuleList, nn.ModuleDict))] += 1
        words = [each for each in layers if is_table(each) and id(each) not in self.not_for_words]
        vocabularies = {each.num_embeddings for each in layers if hasattr(each, "num_embeddings")}
        self.exist = bool(vocabularies)
        self.read_sequences = any(
            is_attention(each) or getattr(each, "out_features", None) in vocabularies
            for each in layers)
        self.read_graphs = any(base.__module__.startswith(_GRAPH_LIBRARIES)
                               for kind in set(map(type, layers)) for base in kind.__mro__)
        self.feed_decoder = any("encoder" in each._modules and "decoder" in each._modules
                                for each in layers)
        self.feature_counts = {count for (_, is_list), count in siblings.items()
                               if count > 1 and (is_list or not self.read_sequences)}
        indices = {getattr(each, "padding_idx", None) for each in words}
        self.padding_index = indices.pop() if len(indices) == 1 else None


def _mask_place(model: Any) -> int | None:
    """The wrappers of torch.compile and of data parallelism hand their arguments on."""
    while len(model._modules) == 1 and not {"module", "_orig_mod"}.isdisjoint(model._modules):
        model, = model._modules.values()
    code = inspect.unwrap(type(model).forward).__code__
    names = code.co_varnames[1:code.co_argcount]
    return names.index("attention_mask") if "attention_mask" in names else None


_OF_UNKNOWN_MODEL = Tables()


def tables_of(model: Any) -> Tables:
    """Each model is examined once."""
    if model is None:
        return _OF_UNKNOWN_MODEL
    key = id(model)
    if key not in _known:
        _known[key] = forgetting_reference(model, _known), Tables(model)
    return _known[key][1]
