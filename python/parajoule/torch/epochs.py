"""Where the training stands, for methods that go by epochs."""

from __future__ import annotations

from typing import Any

import torch

from parajoule.torch import library
from parajoule.torch.ranks import Ranks


class Epochs:
    """Counts the epochs if the program says how long they are, and forms their mean loss."""

    def __init__(self, steps_per_epoch: int | None, epochs: int | None) -> None:
        self._steps, self._epochs = steps_per_epoch, epochs
        # The sum of this epoch's losses on this rank stays on their device until the epoch ends.
        self._sum: Any = 0.0
        self._samples = 0.0
        self._last_loss = 0.0

    @property
    def given(self) -> dict[str, int | None]:
        return {"steps_per_epoch": self._steps, "epochs": self._epochs}

    def refusal(self) -> str | None:
        """Why a method cannot go by these, in one line; None if it can."""
        if self._epochs is not None and self._steps is None:
            return (f"epochs is {self._epochs}, but steps_per_epoch is not known; give both, such "
                    "as steps_per_epoch=len(loader)")
        return None

    @property
    def known(self) -> bool:
        """Also where the training ends, which some methods look at."""
        return self._steps is not None and self._epochs is not None

    def state(self) -> Any:
        return {"losses": [float(self._sum), self._samples], "last_loss": self._last_loss}

    def load(self, state: Any) -> None:
        (self._sum, self._samples), self._last_loss = state["losses"], state["last_loss"]

    def fill(self, progress: library.Progress, ranks: Ranks) -> None:
        """Of the step `progress.step`. All ranks call it together where an epoch begins."""
        if self._steps is None:
            return
        progress.epoch, place = divmod(progress.step, self._steps)
        if place == 0 and progress.step > 0:
            mean = torch.tensor([float(self._sum), self._samples], dtype=torch.float64,
                                device="cpu")
            ranks.sum(mean)
            self._last_loss = float(mean[0] / mean[1]) if mean[1] else 0.0
            self._sum, self._samples = 0.0, 0.0
        progress.epochs = self._epochs or 0
        progress.last_of_epoch = place == self._steps - 1
        progress.loss = self._last_loss

    def add(self, loss: Any, samples: int) -> None:
        """The mean over these samples."""
        if self._steps is None or samples == 0:
            return
        if loss is None:
            raise ValueError("steps_per_epoch is given, so the method may go by the loss of an "
                             "epoch: call method.step(loss=loss), or return it from the closure")
        value = loss.detach() if isinstance(loss, torch.Tensor) else loss  # else PyTorch warns
        on_device = isinstance(value, torch.Tensor) and value.device.type != "cpu"
        value = value.reshape(()).double() if on_device else float(value)
        self._sum = self._sum + value * samples
        self._samples += samples
