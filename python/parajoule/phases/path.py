"""The site of each stack.

The stacks of the updates, the backward passes and the calls that got gradients form the training's
*path*. Any other stack belongs to the *site* at which it leaves that path: a line, or a loop that
does not contain the training.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

from .table import FORWARD, MOST_MARKS, MOST_ROWS, Frame, Mark, Stack, Table


class Site:
    def __init__(self, depth: int, is_inside_loop: bool, is_last: bool, part: str) -> None:
        self.depth = depth  # the frames that its stacks share with the path
        self.is_inside_loop = is_inside_loop  # Its line lies in a loop that contains the training.
        self.is_last = is_last  # Its line lies below all lines of the training in its function.
        self.part = part  # the phase that its function leads to, if that is the only one
        self.recurs = False  # It ran between two updates.
        self.marks: set[Mark] = set()  # that do not train
        self.runs = 0  # of the gaps in which it was sampled


class Path:
    def __init__(self, table: Table, training: set[Mark]) -> None:
        self._loops = table.loops
        self._root: dict[Frame, Any] = {}
        self._parts: dict[int, str] = {}  # by the id of a node of the path
        for mark in training:
            node, phase = self._root, mark.phase()
            for frame in mark.stack:
                node = node.setdefault(frame, {})
                self._parts[id(node)] = phase if self._parts.get(id(node), phase) == phase else ""
        lines = Counter(frame[:2] for frame in {frame for mark in training for frame in mark.stack})
        self._forks = {function for function, count in lines.items() if count > 1}
        self.sites: dict[Any, Site] = {}
        self._sites_of_stacks: dict[Stack, Site] = {}

    def site(self, stack: Stack) -> Site:
        if stack not in self._sites_of_stacks:
            if len(self._sites_of_stacks) > MOST_MARKS + MOST_ROWS:
                self._sites_of_stacks.clear()
            self._sites_of_stacks[stack] = self._find_site(stack)
        return self._sites_of_stacks[stack]

    def line_of(self, stack: Stack) -> int:
        """Returns the place of the frame by which people know a stack's site. That is the user's
        last one, unless a library runs the loop. It is never one of PyTorch."""
        depth = self.site(stack).depth
        users = next((place for place in range(depth, -1, -1) if not stack[place].is_library), depth)
        depth = users if stack[users][:2] in self._forks else depth
        while depth and stack[depth].is_library and stack[depth].file.startswith("torch/"):
            depth -= 1
        return depth

    def _find_site(self, stack: Stack) -> Site:
        node, depth = self._root, 0
        while depth < len(stack) - 1 and stack[depth] in node:
            node, depth = node[stack[depth]], depth + 1
        if not stack:
            return self.sites.setdefault((), Site(0, False, False, ""))
        frame = stack[depth]
        key: tuple[int, Any] = id(node), frame
        lines = [each.line for each in node if each[:2] == frame[:2]]
        part = self._parts.get(id(node), "")
        if not lines and depth:  # The line above calls this function as well as the training.
            part = part if part == FORWARD else ""  # A loss may share the line of its backward pass.
            depth -= 1
            frame, key, lines = stack[depth], (id(node), frame[:2]), [stack[depth].line]
        loops = sorted(loop for loop in self._loops.get(frame.file, ())
                       if loop[0] <= frame.line <= loop[1])
        own = [loop for loop in loops if not any(loop[0] <= line <= loop[1] for line in lines)]
        return self.sites.setdefault((id(node), own[0]) if own else key, Site(
            depth, len(own) < len(loops), all(line < frame.line for line in lines), part))
