"""Which calls of models, and which gaps before them, a backward pass reaches.

Autograd numbers its nodes in the order in which a thread makes them. So a walk of the graph from
the loss shows which stretches of the program have a part in it, without a hook that would change
that graph. Only the first runs of a mark are looked for, and ever fewer later ones.
"""

from __future__ import annotations

from typing import Any

from .table import BACKWARD, CALL, Mark

FIRST_RUNS = 4
MOST_WALKS = 8  # for one stretch; a pipeline's backward pass comes some microbatches later
MOST_STRETCHES = 256


class Gradients:
    def __init__(self, torch: Any) -> None:
        self._counter = getattr(torch._C._autograd, "_get_sequence_nr", None)
        self._last = 0  # the number of the next node, at the last `cut`
        self._calls: list[Mark] = []  # the last ones, where there are no numbers
        self._runs: dict[tuple[Mark, bool], int] = {}
        self._stretches: list[list[Any]] = []  # two numbers, a mark, whether a call, and the walks

    def cut(self, mark: Mark | None = None, is_call: bool = False) -> None:
        """A stretch ends: the call of that mark, or the gap before it. PyTorch before 2.1 does not
        tell the numbers, so there a model in training mode counts as reached, or else the last."""
        if self._counter is None:
            if mark is not None and is_call:
                mark.is_trained |= mark.kind == CALL
                self._calls = [*self._calls[-FIRST_RUNS:], mark]
            return
        begin, self._last = self._last, self._counter()
        if mark is None or begin >= self._last or (
                mark.is_trained if is_call else mark.follows_graph):
            return
        runs = self._runs[mark, is_call] = self._runs.get((mark, is_call), 0) + 1
        if runs <= FIRST_RUNS or runs & (runs - 1) == 0:
            del self._stretches[:-MOST_STRETCHES]
            self._stretches.append([begin, self._last, mark, is_call, 0])

    def walk(self, mark: Mark, roots: Any) -> None:
        """The pass of that mark begins at these tensors."""
        self.cut(mark)
        accumulates = mark.kind == BACKWARD  # and is not one of autograd.grad
        if self._counter is None:
            calls, self._calls, mark.follows_graph = self._calls, [], True
            if calls and not any(each.is_trained for each in calls):
                calls[-1].is_trained = True
        stretches = self._stretches.copy()
        if not stretches:
            return
        numbers = _numbers_in(roots, min(stretch[0] for stretch in stretches))
        for stretch in stretches:
            begin, end, reached, is_call, _ = stretch
            stretch[4] += 1
            if not numbers.isdisjoint(range(begin, end)):
                stretch[4] += MOST_WALKS * (accumulates or not is_call)
                fact = "follows_graph" if not is_call else (
                    "is_trained" if accumulates else "is_differentiated")
                setattr(reached, fact, True)
        self._stretches = [stretch for stretch in stretches if stretch[4] < MOST_WALKS]


def _numbers_in(roots: Any, least: int) -> set[int]:
    """A node's inputs are older than itself."""
    nodes = [getattr(root, "grad_fn", None) or getattr(root, "node", None) for root in roots]
    seen: dict[Any, int] = {}
    while nodes:
        node = nodes.pop()
        if node is not None and node not in seen:
            seen[node] = node._sequence_nr()
            if seen[node] >= least:
                nodes += [following for following, _ in node.next_functions]
    return set(seen.values())
