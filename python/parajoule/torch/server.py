"""A parameter server, as a thread in the process of a rank that trains."""

from __future__ import annotations

import queue
import threading
from typing import Any

import torch

from parajoule.torch import entries, library
from parajoule.torch.model import Model
from parajoule.torch.replica import Vectors
from parajoule.torch.server_optimizer import ParameterStates, ServerOptimizer
from parajoule.torch.update import Updates


class Server:
    """Serves from `begin` on, and takes part in the tasks for which the ranks meet. Its weights
    lie on the host, wherever the model is."""

    def __init__(self, running: library.Running, model: Model, optimizer: Any,
                 updates: Updates) -> None:
        self._running = running.server()
        self._run(library.MAKE)
        self._model, self._original, self._updates = model, optimizer, updates
        self._vectors = Vectors(model, self._running, torch.device("cpu"))
        self._weights = self._vectors.parts(self._running.vector(library.WEIGHTS))
        self._optimizer: ServerOptimizer | None = None  # from `begin` on, if it updates
        self._trains = [True] * len(model.parameters)
        self._saved: dict[str, Any] = {}
        self._loaded: tuple[dict[str, Any], ServerOptimizer | None] | None = None
        self._tasks: queue.SimpleQueue[int] = queue.SimpleQueue()
        self._failures: queue.SimpleQueue[str] = queue.SimpleQueue()  # "" after a task that is done
        self._thread = threading.Thread(target=self._work, daemon=True, name="parajoule server")

    def begin(self, updates: bool) -> None:
        """With the weights and the optimizer as they are now."""
        self._take(self._model.parameters)
        if updates:
            self._optimizer = self._new_optimizer()
        self._thread.start()

    def note_frozen(self) -> None:
        """Called in each step of this rank; between steps a GAN freezes and thaws parameters."""
        self._trains = [p.requires_grad for p in self._model.parameters]

    def optimizer_state(self) -> ParameterStates:
        """While the ranks meet."""
        return self._optimizer.parameter_states() if self._optimizer else {}

    def announce(self, task: int) -> None:
        """Before this rank runs it."""
        self._tasks.put(task)

    def wait(self) -> None:
        """Until it has done what was announced."""
        failure = self._failures.get()
        if failure:
            raise RuntimeError(f"the server of this rank failed: {failure}")

    def stop(self, why: str) -> None:
        self._running.fail(why)
        if self._thread.is_alive() and self._thread is not threading.current_thread():
            self._thread.join()

    def state_dict(self) -> dict[str, Any]:
        """As it was at the last SAVE."""
        saved, self._saved = self._saved, {}
        return saved

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """For the next LOAD."""
        shapes = [tensor.shape for tensor in state["weights"]]
        if shapes != [part.shape for part in self._weights] or entries.damaged(state["entries"]):
            raise ValueError("it is damaged")
        optimizer = None
        if self._optimizer is not None:
            optimizer = self._new_optimizer()
            optimizer.load_state_dict(state["optimizer"])
        self._loaded = state, optimizer

    def _new_optimizer(self) -> ServerOptimizer:
        return ServerOptimizer(self._original, self._model.parameters, self._weights)

    def _take(self, weights: list[Any]) -> None:
        for part, values in zip(self._weights, weights):
            part.copy_(values.detach())

    # In its own thread.

    def _work(self) -> None:
        task = None
        try:
            while task != library.FINISH:
                self._run(library.SERVE)
                task = self._tasks.get()
                self._meet(task)
                self._failures.put("")
        except Exception as error:  # noqa: BLE001 - all ranks throw it where they wait
            why = " ".join(f"{type(error).__name__}: {error}".split())
            self._running.fail(f"failed: {why}")
            self._failures.put(why)

    def _meet(self, task: int) -> None:
        if task == library.LOAD:
            assert self._loaded is not None, "a state is given before it is loaded"
            (state, self._optimizer), self._loaded = self._loaded, None
            self._take(state["weights"])
            entries.put(self._running, state["entries"])
        self._run(task)
        if task == library.SAVE:
            self._saved = {"entries": entries.saved(self._running),
                           "weights": [part.clone() for part in self._weights],
                           "optimizer": self._optimizer.state_dict() if self._optimizer else {}}

    def _run(self, task: int) -> None:
        request = self._running.begin(task)
        while request.kind != library.OVER:
            if request.kind == library.FAILED:
                raise RuntimeError(request.text.decode("utf-8", "replace"))
            if request.kind == library.UPDATE:
                self._update(request)
            request = self._running.answer(0)

    def _update(self, request: library.Request) -> None:
        assert self._optimizer is not None, "a server that updates has an optimizer"
        ends = self._vectors.ends
        gradients = [gradient if trains and request.begin <= begin and end <= request.end
                     and _has_values(gradient) else None for gradient, trains, begin, end
                     in zip(self._vectors.parts(request.gradients), self._trains, ends, ends[1:])]
        self._optimizer.step(gradients, request.number, self._updates.longest)


def _has_values(gradient: torch.Tensor) -> bool:
    """A rank sends zeros for a parameter that took no part in its loss. The first element mostly
    tells, without a pass over all."""
    return gradient.numel() > 0 and bool(gradient.view(-1)[0] or gradient.any())
