"""One forward and backward pass, with readings of a clock or counter between its parts."""

from __future__ import annotations

import collections
import contextlib
import inspect
from typing import Any, Callable, Iterable, Iterator, Mapping, NamedTuple

import torch


class Mark(NamedTuple):
    """A mark is the beginning of a module's call."""

    module: torch.nn.Module
    earlier_calls: int


def tensors_in(value: Any) -> Iterator[torch.Tensor]:
    if isinstance(value, torch.Tensor):
        yield value
    elif isinstance(value, (tuple, list, Mapping)):
        for each in value.values() if isinstance(value, Mapping) else value:
            yield from tensors_in(each)


def _needs_target(loss: Any) -> bool:
    try:
        inspect.signature(getattr(loss, "forward", loss)).bind(None)
    except ValueError:  # Built-in functions, such as torch.mean, have no signature.
        return False
    except TypeError:
        return True
    return False


class Step:
    """A step is the model with its batch and its loss."""

    def __init__(self, model: torch.nn.Module, device: torch.device, batch: Any, loss: Any) -> None:
        self.model, self.device, self._batch, self._loss = model, device, batch, loss
        self.trained = [p for p in model.parameters() if p.requires_grad]
        self.size = next((len(each) for each in tensors_in(batch) if each.dim()), 0)
        self._has_target = loss is not None and _needs_target(loss)
        self._takes_mean = False
        if not self.size:
            raise ValueError("the batch has no tensor with samples; give a tensor, or a tuple or "
                             'mapping of tensors (from a tokenizer: return_tensors="pt")')
        if self._has_target and not (isinstance(batch, (tuple, list)) and len(batch) > 1):
            raise ValueError("the loss needs a target; give the batch as (input, target)")

    def description(self) -> str:
        shapes = ", ".join(str(list(each.shape)) for each in tensors_in(self._batch))
        return f"a batch of {shapes}" + (", the output's mean as loss" if self._takes_mean else "")

    def samples(self, count: int) -> Any:
        """The first samples are copied to the device, since a model may write to its input."""
        def part(value: Any) -> Any:
            if isinstance(value, torch.Tensor):
                rows = value[:count] if value.shape[:1] == (self.size,) else value
                return rows.detach().to(self.device, copy=True)
            if isinstance(value, Mapping):
                return {key: part(each) for key, each in value.items()}
            if isinstance(value, (tuple, list)):
                return getattr(value, "_make", type(value))(map(part, value))
            return value
        return part(self._batch)

    def forward(self, batch: Any) -> tuple[torch.Tensor, Any]:
        """The result is the loss and the logits, which a training loop holds too."""
        targets = []
        if self._has_target:
            targets, batch = batch[-1:], batch[0] if len(batch) == 2 else batch[:-1]
        if isinstance(batch, dict):
            output = self.model(**batch)
        else:
            output = self.model(*batch) if isinstance(batch, (tuple, list)) else self.model(batch)
        if self._loss is not None:
            loss = self._loss(output, *targets)
        elif isinstance(output, torch.Tensor):
            loss, self._takes_mean = output, output.numel() > 1
        elif isinstance(output, Mapping):
            loss = output.get("loss")
        else:
            loss = getattr(output, "loss", None)
        if not isinstance(loss, torch.Tensor):
            raise TypeError(f"the model's {type(output).__name__} gives no loss; put `labels` in "
                            "the batch, or pass loss=, a function from the output to a tensor")
        if not loss.requires_grad:
            raise ValueError("the loss has no gradient; do not detach it, and give gradient "
                             "checkpointing use_reentrant=False")
        return loss.mean().float(), getattr(output, "logits", output)


class Pass:
    """A pass has a part from its start, and one from each mark that it reaches.

    Autograd runs a device's nodes in the reverse order of their creation. So a node that is made at
    a mark runs just when the backward pass is back there. Unlike a module's backward hooks, it
    touches none of the model's tensors, and works with operations in place.
    """

    def __init__(self, step: Step, read: Callable[[], Any]) -> None:
        self._step, self._read = step, read
        self._anchor = torch.zeros((), device=step.device, requires_grad=True)
        self._nodes: list[torch.Tensor] = []
        self.reached: list[Mark] = []
        # Each list has the readings before, between and after the parts, in the order of time.
        self.forwards: list[Any] = []
        self.backwards: list[Any] = []

    def reach(self, mark: Mark) -> None:
        self.reached.append(mark)
        self.forwards.append(self._read())
        with torch.enable_grad():
            self._nodes.append(self._anchor.view(()))
        self._nodes[-1].register_hook(lambda _: self.backwards.append(self._read()))

    def forward(self, batch: Any) -> tuple[torch.Tensor, Any]:
        torch.clear_autocast_cache()  # Each step of a training casts the weights anew.
        self.forwards.append(self._read())
        result = self._step.forward(batch)
        self.forwards.append(self._read())
        return result

    def backward(self, loss: torch.Tensor) -> None:
        kind = self._step.device.type
        with torch.autocast("cpu" if kind == "meta" else kind, enabled=False):
            total = torch.stack([loss.to(self._step.device), *self._nodes]).sum()
            self._nodes.clear()
            self.backwards.append(self._read())
            torch.autograd.grad(total, [self._anchor, *self._step.trained], allow_unused=True)
            self.backwards.append(self._read())


@contextlib.contextmanager
def watching(modules: Iterable[torch.nn.Module], enter: Callable[[Mark], None],
             leave: Callable[[Any], None] | None = None) -> Iterator[None]:
    """The modules report each call to `enter`, and its output to `leave`."""
    calls: dict[torch.nn.Module, int] = collections.Counter()

    def before(module: torch.nn.Module, _: Any) -> None:
        enter(Mark(module, calls[module]))
        calls[module] += 1

    with contextlib.ExitStack() as hooks:
        for module in modules:
            hook = hooks.enter_context(module.register_forward_pre_hook(before))
            # Other hooks, such as that of weight_norm, belong to the call.
            module._forward_pre_hooks.move_to_end(hook.id, last=False)
            if leave:
                hooks.enter_context(module.register_forward_hook(lambda *told: leave(told[2])))
        yield
