"""The data flow of one pass: when each module runs, and each tensor is made and read.

Time is counted in ticks: one passes whenever a module with parameters is entered or left.
"""

from __future__ import annotations

import collections
from dataclasses import dataclass, field
from typing import Any, Callable

import torch
from torch.multiprocessing.reductions import StorageWeakRef
from torch.utils._python_dispatch import TorchDispatchMode

from parajoule.torch.profiling import flops, shapes
from parajoule.torch.profiling.step import Mark, Pass, Step, tensors_in, watching


@dataclass(eq=False)
class Call:
    mark: Mark
    name: str
    parent: Call | None
    begin: int
    end: int = 0
    shape: torch.Size | None = None  # of the output


@dataclass(eq=False)
class Value:
    """A value is the memory of a tensor and its views."""

    memory: StorageWeakRef
    size: int
    made: int
    constant: bool = False  # It follows from parameters and buffers alone, as autocast's copies do.
    weights: set[torch.Tensor] = field(default_factory=set)  # A constant follows from these.
    learned: bool = False  # It depends on samples and parameters, unlike a mask or a rotary table.
    reads: list[tuple[int, torch.Size]] = field(default_factory=list)


class Flow(TorchDispatchMode):
    def __init__(self, step: Step, before_write: Callable[[torch.Tensor], None]) -> None:
        super().__init__()
        self.step, self._before_write = step, before_write
        self.calls: list[Call] = []
        self.values: dict[int, Value] = {}
        self.uses: dict[torch.Tensor, list[int]] = {p: [] for p in step.model.parameters()}
        # These four are for the whole batch, by tick.
        self.forward_flops: dict[int, int] = collections.Counter()
        self.backward_flops: dict[int, int] = collections.Counter()
        self.kept_bytes: dict[int, int] = collections.Counter()
        self.operators: dict[int, int] = collections.Counter()
        self.tick = 0
        self._names = {module: name for name, module in step.model.named_modules()
                       if name and next(module.parameters(), None) is not None}
        self._open: list[Call] = []
        self._in_forward = True
        self._formulas = flops.known_formulas()
        self._flops: dict[str, int] = collections.Counter()  # by precision
        self._pass = Pass(step, lambda: sum(self._flops.values()))

    def observe(self) -> None:
        for tensor in _dense([*self.uses, *self.step.model.buffers()]):
            self._value(tensor).constant = True
        for parameter in _dense(list(self.uses)):
            self._value(parameter).weights.add(parameter)
        batch = self.step.samples(self.step.size)
        with self:
            with watching(self._names, self._enter, self._leave):
                loss, _logits = self._pass.forward(batch)
            self._in_forward = False
            _refuse_reentrant(loss)
            for value in self.values.values():
                if not value.constant and not value.memory.expired():
                    self.kept_bytes[value.made] += value.size
            self._pass.backward(loss)
        counts = self._pass.backwards[::-1]
        for tick, after, before in zip([0, *(c.begin for c in self.calls)], counts, counts[1:]):
            self.backward_flops[tick] = after - before
        if self.precision() not in ("float32", "tf32", "bfloat16", "float16"):
            raise ValueError(f"the model computes in {self.precision()}, which cannot be "
                             "simulated; convert it to float32, bfloat16 or float16")

    def precision(self) -> str:
        """The precision of a model is that of most of its operations."""
        return max(self._flops, key=self._flops.__getitem__,
                   default=flops.precision("", self.step.trained[0]))

    def _enter(self, mark: Mark) -> None:
        self.tick += 1
        parent = self._open[-1] if self._open else None
        self.calls.append(Call(mark, self._names[mark.module], parent, self.tick))
        self._open.append(self.calls[-1])
        self._pass.reach(mark)

    def _leave(self, output: Any) -> None:
        self.tick += 1
        call = self._open.pop()
        call.end, call.shape = self.tick, next((each.shape for each in tensors_in(output)), None)

    def _value(self, tensor: torch.Tensor, constant: bool = False) -> Value:
        storage = getattr(tensor, "untyped_storage", tensor.storage)()
        # The weak reference frees the memory, but keeps its key from being used again.
        memory = StorageWeakRef(storage)
        return self.values.setdefault(memory.cdata,
                                      Value(memory, storage.nbytes(), self.tick, constant))

    def __torch_dispatch__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs, name = kwargs or {}, func.overloadpacket.__name__
        inputs = _dense([args, kwargs])
        for written in _dense([args[:1] if name.endswith("_") else (), kwargs.get("out")]):
            for parameter in self._value(written).weights:
                self._before_write(parameter)
        if name in ("_local_scalar_dense", "is_nonzero", "item") and not shapes.has_values(args[0]):
            return shapes.assumed_value(args[0])
        with shapes.explaining(func, inputs):
            result = func(*args, **kwargs)
        count = flops.count(name, args, result)
        if count is None and func.overloadpacket in self._formulas:
            count = self._formulas[func.overloadpacket](*args, **kwargs, out_val=result)
        if count:
            self._flops[flops.precision(name, inputs[0])] += count
        if self._in_forward:
            self.forward_flops[self.tick] += count or 0
            memory = {_key(tensor) for tensor in inputs}
            writes = name.endswith("_") or any(_key(each) not in memory for each in _dense(result))
            self.operators[self.tick] += writes
            reads_only_shape = name.startswith("new_") or name.endswith("_like")
            self._follow([] if reads_only_shape else inputs, _dense(result))
        return result

    def _follow(self, inputs: list[torch.Tensor], outputs: list[torch.Tensor]) -> None:
        read = [self._value(tensor) for tensor in inputs]
        weights: set[torch.Tensor] = set()
        for tensor, value in zip(inputs, read):
            weights |= {tensor} if tensor in self.uses else value.weights
            # A custom kernel writes its result unseen.
            value.learned |= not value.constant and tensor.grad_fn is not None
            if tensor.is_floating_point() or tensor.is_complex():
                value.reads.append((self.tick, tensor.shape))
        for parameter in weights:
            self.uses[parameter].append(self.tick)
        constant = bool(read) and all(value.constant for value in read)
        for tensor in outputs:
            value = self._value(tensor, constant)
            if value.constant and constant:
                value.weights = weights
            elif not value.constant:
                value.learned |= bool(weights) or any(each.learned for each in read)


def _key(tensor: torch.Tensor) -> int:
    """Views have the key of their base."""
    return int(getattr(tensor, "untyped_storage", tensor.storage)()._cdata)


def _dense(value: Any) -> list[torch.Tensor]:
    return [each for each in tensors_in(value) if each.layout == torch.strided]


def _refuse_reentrant(loss: torch.Tensor) -> None:
    seen, nodes = set(), {loss.grad_fn}
    while nodes:
        if any(type(node).__name__ == "CheckpointFunctionBackward" for node in nodes):
            raise ValueError("reentrant gradient checkpointing hides the layers' backward passes; "
                             "give it use_reentrant=False")
        seen |= nodes
        nodes = {each for node in nodes if node for each, _ in node.next_functions} - seen
