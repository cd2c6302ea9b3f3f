"""The counter of samples and tokens, for `measure --torch` and `parajoule.logs`.

A `Batch` finds the texts in what a loader gives or a model gets, by names, shapes and the model's
tables. No value is read, so no GPU is waited for. Two witnesses correct it: the loader, for the
samples, and where the calls of layers are seen, the model's `Lookups`, for the tokens.
"""

from __future__ import annotations

import functools
import math
import re
import sys
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Iterator, NamedTuple

from .guard import tolerated
from .padding import Padding
from .tables import is_table, tables_of

DEPTH = 4  # of lists and dictionaries in which tensors are looked for
LONG_LIST = 16  # items; a longer list that begins with a number or a string has no tensors
UNKNOWN = (math.nan, math.nan, math.nan)  # samples, tokens, and tokens without padding
_PARTS = ("prompt_ids", "completion_ids")  # of one sequence, in TRL's trainers that generate
_NO_TEXT = re.compile(r"(^|_)(decoder|labels?|masks?|positions?|type|segment|teacher|ref)(_|$)")
_NUMBERS = frozenset([int])


class Entry(NamedTuple):
    """A tensor of a batch."""
    tensor: Any
    name: str
    holder: Any  # the innermost dictionary around it, or None
    lists: tuple[Any, ...]  # around it, from the outermost
    is_no_text: bool  # by its name, or by that of something around it

    def mask(self) -> Any:
        if self.holder is None:
            return None
        if self.name in _PARTS:
            return self.holder.get(self.name.replace("_ids", "_mask"))
        if "input_ids" in self.name:
            return self.holder.get(self.name.replace("input_ids", "attention_mask"))
        return self.holder.get("attention_mask")


_NOTHING = Entry(None, "", None, (), False)


@functools.lru_cache(maxsize=1024)
def _is_no_text(name: str) -> bool:
    return bool(_NO_TEXT.search(name))


@functools.lru_cache(maxsize=1024)
def _rank_of(name: Any) -> int:
    """Returns 0 for `input_ids`, 1 for the other names of texts, and 2 for the rest."""
    if type(name) is not str or _is_no_text(name):
        return 2
    return 0 if name == "input_ids" else 1 if "input_ids" in name or name in _PARTS else 2


def entries_in(value: Any, depth: int = DEPTH, name: str = "", holder: Any = None,
               lists: tuple[Any, ...] = (), is_no_text: bool = False) -> Iterator[Entry]:
    """Yields the tensors that have a dimension. A dictionary's texts come first."""
    if isinstance(value, sys.modules["torch"].Tensor):
        if value.dim() > 0:
            yield Entry(value, name, holder, lists, is_no_text)
    elif depth and isinstance(value, (tuple, list)):
        if len(value) <= LONG_LIST or not isinstance(value[0], (int, float, str)):
            for each in value:
                yield from entries_in(each, depth - 1, name, holder, (*lists, value), is_no_text)
    elif depth and isinstance(value, (dict, Mapping)):  # The first test is much faster.
        items = _stored_items(value)
        for key in sorted(items, key=_rank_of):
            name = key if type(key) is str else ""
            yield from entries_in(items[key], depth - 1, name, items, lists,
                                  is_no_text or _is_no_text(name))


def _stored_items(mapping: Any) -> Any:
    """It calls no method of the program, which might load or augment an item as it is read."""
    if type(mapping) in (dict, MappingProxyType):
        return mapping
    stores = [mapping] if isinstance(mapping, dict) else [
        each for each in getattr(mapping, "__dict__", {}).values() if isinstance(each, dict)]
    return {key: value for each in stores for key, value in dict.items(each)}


def holds_indices(tensor: Any) -> bool:
    torch = sys.modules["torch"]
    return tensor.dtype in (torch.int64, torch.int32)


def are_alike(items: Any, tensor: Any) -> bool:
    """Whether all items have the tensor's type and number of dimensions."""
    is_tensor = sys.modules["torch"].is_tensor
    return all(is_tensor(each) and each.dim() == tensor.dim() and each.dtype == tensor.dtype
               for each in items)


def may_be_sample(tensor: Any) -> bool:
    """Whether a tensor in a list may be one sample, as in object detection, and not a batch."""
    return tensor.dim() == 1 or tensor.dim() < 4 and not holds_indices(tensor)


def is_ready_batch(item: Any) -> bool:
    """Whether a loader's single item may be a whole batch: its inputs and targets have more rows.
    Two rows of a named text may be the answers of a preference."""
    with tolerated:  # Containers may throw.
        entries = [*entries_in(item)]
        tensors = [each.tensor for each in entries]
        return len(tensors) > 1 and tensors[0].dim() in (2, 4, 5) and (
            len(tensors[0]) == len(tensors[-1]) > (1 if _rank_of(entries[0].name) == 2 else 2))
    return False


class Batch:
    """`first` is the first text, or else the first tensor. `shape` is empty if there is none."""

    __slots__ = ("candidates", "first", "may_be_text", "shape", "texts")

    def __init__(self, value: Any, model: Any) -> None:
        self.first = _NOTHING
        self.shape: tuple[int, ...] = ()
        self.candidates: list[Entry] = []  # the first tensor, and others that may be texts like it
        self.texts: list[Entry] = []  # the candidates whose elements are tokens
        self.may_be_text = False  # `Lookups` may correct the texts.
        tensor: Any = value[0] if type(value) is tuple and value else None
        if type(tensor) is sys.modules["torch"].Tensor and tensor.is_floating_point() and (
                not tensor.is_nested):  # The usual input needs no search.
            shape = tuple(tensor.shape)
            if shape and _NUMBERS.issuperset(map(type, shape)):
                self.first, self.shape = Entry(tensor, "", None, (value,), False), shape
                return
        with tolerated:  # Nested tensors have no shape, and containers may throw.
            entries = entries_in(value)
            first = next(entries, None)
            shape = () if first is None else tuple(first.tensor.shape)
            # Sizes are symbols or tensors while a model is exported, and must not be evaluated.
            if first is not None and _NUMBERS.issuperset(map(type, shape)):
                self.first, self.shape = first, shape
                if len(shape) <= 3 and holds_indices(first.tensor):
                    self._find_texts(entries, model)

    def is_named(self) -> bool:
        return _rank_of(self.first.name) < 2

    def tokens(self) -> int:
        return sum(each.tensor.numel() for each in self.texts)

    def sequences(self) -> int:
        """Returns the number of sequences that a row stands for."""
        return 1 if self.first.name in _PARTS else max(1, len(self.texts))

    def masked_texts(self, mask: Any = None) -> list[tuple[Any, Any]]:
        """Returns each text with its attention mask or None. `mask` is that of a single text."""
        if mask is not None and len(self.texts) == 1:
            return [(self.texts[0].tensor, mask)]
        return [(each.tensor, each.mask()) for each in self.texts]

    def _find_texts(self, others: Iterator[Entry], model: Any) -> None:
        tables, first, shape = tables_of(model), self.first, self.shape
        found = {id(first.tensor): first}
        for each in () if tables.feed_decoder and first.name not in _PARTS else others:
            tensor = each.tensor
            if not each.is_no_text and tensor.dim() == len(shape) and holds_indices(tensor):
                found.setdefault(id(tensor), each)
        self.candidates = [*found.values()]
        if self.is_named():
            texts = [each for each in self.candidates if _rank_of(each.name) == 0
                     or _rank_of(each.name) == 1 and "input_ids" not in each.holder]
            names = {each.name for each in texts}
            # Answers may include their prompt, or each get a copy of it.
            if names == set(_PARTS) or not any(name.startswith("prompt") for name in names):
                self.texts, self.may_be_text = texts, True
        elif not tables.read_graphs and (tables.read_sequences, True, tables.exist)[len(shape) - 1]:
            self.may_be_text = True
            if len(shape) != 2 or shape[1] not in tables.feature_counts:
                self.texts = [first]


class Lookups:
    """Watches one call of a model for the inputs that reach its tables. Each input counts once, so
    neither recomputation nor a second table for the same text adds tokens."""

    def __init__(self, batch: Batch, model: Any) -> None:
        self._batch, self._not_for_words = batch, tables_of(model).not_for_words
        self._addresses = [_address_of(each.tensor) for each in batch.candidates]
        # Each has the candidate's place, the vocabulary, and whether gradients are enabled and the
        # table is trained.
        self._seen: set[tuple[int, int, bool, bool]] = set()
        self._columns: dict[int, set[int]] = {}  # of the first candidate, by table
        self._reads_rows = False  # A table gets several of its columns at once.

    def note(self, layer: Any, arguments: Any) -> None:
        if not is_table(layer) or not arguments or id(layer) in self._not_for_words:
            return
        address = _address_of(arguments[0])
        if not address:
            return
        if address in self._addresses:
            is_trained = any(each is not None and each.requires_grad
                             for each in layer._parameters.values())
            self._seen.add((self._addresses.index(address), layer.num_embeddings,
                            sys.modules["torch"].is_grad_enabled(), is_trained))
        first, shape = self._batch.first.tensor, self._batch.shape
        self._reads_rows |= address == self._addresses[0] and arguments[0].numel() > shape[0]
        if len(shape) == 2 and self._addresses[0] and arguments[0].numel() == shape[0]:
            column_bytes = max(1, first.stride(1) * first.element_size())
            column = (address - self._addresses[0]) // column_bytes
            if 0 <= column < shape[1]:
                self._columns.setdefault(id(layer), set()).add(column)

    def places(self) -> list[int]:
        """Returns those of the texts among the candidates. A text that no table is seen to get
        stays one: the model may be compiled, or may have copied it."""
        if len(set(map(frozenset, self._columns.values()))) > 1:
            return []  # Columns with tables of their own are features.
        batch = self._batch
        if not (batch.texts or self._reads_rows):
            return []
        assumed = {place for place, each in enumerate(batch.candidates)
                   if any(each is text for text in batch.texts)} or {0}
        # A teacher within the model runs without gradients, or is a frozen twin of the student.
        active = [each for each in self._seen if each[2]] or [*self._seen]
        trained = {vocabulary for _, vocabulary, _, is_trained in active if is_trained}
        read = sorted((place, vocabulary) for place, vocabulary, _, is_trained in active
                      if is_trained or vocabulary not in trained)
        unseen = assumed - {each[0] for each in self._seen}
        if not read or unseen == assumed:
            return sorted(assumed)
        # Tables of another size than the first text's hold something else than its words.
        words = {vocabulary for place, vocabulary in read if place == read[0][0]}
        return sorted(unseen | {place for place, vocabulary in read
                                if vocabulary in words or place in assumed})


def _address_of(tensor: Any) -> int:
    """Returns 0 if the tensor has no memory of its own."""
    if type(tensor) is sys.modules["torch"].Tensor:
        with tolerated:
            return int(tensor.data_ptr())
    return 0


def batch_size_of(loader: Any) -> int | None:
    """Returns the samples of this rank's full batches, if PyTorch's own sampler makes them."""
    sampler = getattr(loader, "batch_sampler", None)
    # Accelerate wraps loaders and samplers, and may divide each batch among the ranks.
    parts = loader.state.num_processes if getattr(loader, "split_batches", False) else 1
    while hasattr(sampler, "batch_sampler"):
        wrapper: Any = sampler
        parts = wrapper.num_processes if getattr(wrapper, "split_batches", False) else parts
        sampler = wrapper.batch_sampler
    plain = sys.modules["torch"].utils.data.BatchSampler
    if sampler is None or getattr(type(sampler), "__iter__", None) is not plain.__iter__:
        return None
    return sampler.batch_size // parts or None


class BatchCounter:
    """Counts the batches of one training where the calls of its model are not seen."""

    def __init__(self) -> None:
        self._padding = Padding()
        self._tokens = self._unpadded = 0.0
        self._form: tuple[int, int] | None = None  # the batch size, and the number of sizes
        # The sizes that have shown a full batch: the place of each, and its value per sample.
        self._witnesses: list[tuple[int, int]] = []

    def count(self, value: Any, loader: Any, model: Any) -> tuple[float, float, float]:
        """Returns the samples, the tokens, and the growth of the estimate of all tokens without
        padding. What is not known is NaN."""
        batch = Batch(value, model)
        if value is None or batch.shape[:1] == (0,):
            return 0, 0, 0
        if not batch.shape:
            return UNKNOWN
        samples = self._samples(batch, batch_size_of(loader))
        if not batch.texts or len(batch.shape) == 1 and not batch.is_named():
            return samples, math.nan, math.nan  # A vector may be labels, which no table reads.
        tokens, weight = batch.tokens(), self._padding.next_weight()
        if weight:
            self._padding.add(weight, batch.masked_texts(), tables_of(model).padding_index)
        self._tokens += tokens
        share, before = self._padding.share(), self._unpadded
        if share is None:
            return samples, tokens, 0 if self._padding.is_awaited() else math.nan
        self._unpadded = self._tokens * (1 - share)
        return samples, tokens, self._unpadded - before

    def _samples(self, batch: Batch, size: int | None) -> float:
        """Of the sizes that have fitted the loader's, the smallest shows a short batch."""
        first, rows = batch.first, batch.shape[0]
        holder = first.holder or ()
        if batch.texts and (len(batch.shape) == 1 and batch.is_named() or rows == 1 and (
                "position_ids" in holder and "attention_mask" not in holder)):
            return math.nan  # Only values tell packed samples apart.
        lists = [each for each in first.lists if _are_of_one_kind(each, first.tensor)]
        # The outermost list of tensors usually is the pair of inputs and targets.
        is_pair = len(first.lists) == 1 and first.holder is None
        rows_are_doubtful = bool(lists) and not is_pair and may_be_sample(first.tensor)
        if size is None:
            return math.nan if rows_are_doubtful else rows
        sizes = [rows, *(len(each) if any(each is alike for alike in lists) else 0
                         for each in first.lists)]
        if self._form != (size, len(sizes)):
            witnesses = [(place, 1) for place, each in enumerate(sizes) if each == size]
            may_be_sequence = batch.shape[1:2] == (size,) and not batch.is_named()
            if rows > size and rows % size == 0 and not (rows_are_doubtful or may_be_sequence):
                witnesses.append((0, rows // size))  # such as both answers of a preference
            if not witnesses:
                return rows if rows < size and not rows_are_doubtful else math.nan
            self._form, self._witnesses = (size, len(sizes)), witnesses
        return min((sizes[place] // views for place, views in self._witnesses
                    if sizes[place] % views == 0 and 0 < sizes[place] <= views * size),
                   default=math.nan)


def _are_of_one_kind(items: Any, tensor: Any) -> bool:
    """Whether the items of a list that contains the tensor may be the samples."""
    if items[0] is tensor:
        return are_alike(items, tensor)
    if isinstance(items[0], Mapping):
        return all(isinstance(each, Mapping) for each in items)
    # In a list of samples, each has several parts. In a pair of lists, the first is of one kind.
    are_lists = all(isinstance(each, (tuple, list)) for each in items)
    return are_lists and not are_alike(items[0], tensor)
