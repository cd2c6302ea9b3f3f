"""The phase of each row of a `Table`. It is a pure function, which needs neither PyTorch nor clock.

The stacks of the updates, the backward passes and the calls that got gradients form the training's
path. Any other stack belongs to the site at which it leaves that path: a line, or a loop that does
not contain the training. The first of these rules that holds names the time:

1. A site belongs to the start or the end, unless it runs between two updates or lies in the same
   loop as the training.
2. Backward passes, updates, replays and compilation are what they are. A pass within a function
   that is named as in rule 5 is a part of that evaluation, and so is a rare `autograd.grad` among
   an evaluation's calls.
3. A call of a model that gets a gradient is forward.
4. `torch.save` is a checkpoint, and so is a function with a name such as `save_checkpoint`, or a
   `save...` beside that call. The gathering of a `Method`'s checkpoint is one too.
5. Other calls are an evaluation if the site's function has a word such as `eval`, `validate` or
   `test` in its name. Unless their inputs return in training, a deeper function with such a name is
   enough, or a `DataLoader` that never trains.
6. So are calls after the update and after `eval()` that always get the same input, as with a whole
   graph.
7. They are inference if they run in most steps, or if their inputs return in the training's batches
   and are not just its data set. A reinforcement learner without other inference collects its data
   with them.
8. The remaining calls are an evaluation without proof, which gets no advice.
9. The rest of an evaluation's site is evaluation, and the time between the calls of an inference is
   inference. A rare site without calls is an evaluation if it has such a name or such a loader.
10. Waits are waiting. A `DataLoader`, a generator, a `__next__`, a queue and a function such as
    `get_batch` are data wait.
11. Logging, and whatever is rare and long, lies between steps.
12. Time in a function that leads only to forward passes, only to backward passes or only to updates
    belongs to these. `zero_grad` is update.
13. Time after a call that gets a gradient is forward, and so is time that adds to autograd's graph.
14. The time from a backward pass to the update is update.
15. The rest lies between steps.

The function that a site calls is found behind its decorators.

A new rule must mend two of the programs in test/python/recordings, and break none.
"""

from __future__ import annotations

import functools
import re

from . import table as kinds
from .path import Path, Site
from .table import (
    BACKWARD,
    CALLS,
    FORWARD,
    LOADER,
    SAVE,
    STEPS,
    UPDATE,
    WAIT,
    Frame,
    Mark,
    Row,
    Stack,
)

INFERENCE, EVALUATION, OTHER = "inference", "evaluation", "other"
LEAST_RETURNED = 0.2  # of the inputs; the openings of a game return by chance
_EVALUATES = r"eval|evaluat(e|ion|or)|val|valid|validat(e|ion|or)|test"
_SAVES = (r"save_(checkpoint|ckpt|file|model|pretrained|state|weights)|state_dict_saver"
          r"|parajoule_torch_checkpoint_py_gathered")
_LOGS = (r"log(?!_(prob|softmax|lik))|logg(er|ing)|print|report|[a-z]*plot[a-z]*|visuali[sz]e|tqdm"
         r"|wandb|mlflow|tensorboard")
_LOADS = r"(get|next|load|fetch|read|sample)_(\w+_)?batch|_next_"
_WRAPS = re.compile(r"wrap|decorate|^(inner|_fn|_use_grad)$")


@functools.lru_cache(maxsize=8192)
def _says(words: str, name: str) -> bool:
    """Whether a name such as `EvalCallback.on_step` has one of the words."""
    plain = re.sub(r"(?<=[a-z])(?=[A-Z])|\W", "_", name).lower()
    return bool(re.search(f"(^|_)({words})(_|$)", plain))


@functools.lru_cache(maxsize=8192)
def is_decorator(frame: Frame) -> bool:
    """Newer versions of PyTorch name a wrapper after its decorator, such as `no_grad`."""
    return frame.file == "torch/utils/_contextlib.py" or bool(_WRAPS.search(frame.function))


def _callee(called: Stack) -> Stack:
    """Returns the frames up to the first one that belongs to no decorator."""
    last = next((place for place, frame in enumerate(called) if not is_decorator(frame)), len(called))
    return called[:last + 1]


class Naming:
    def __init__(self, table: kinds.Table) -> None:
        self._table = table
        marks = [mark for mark in table.marks.copy().values() if mark.runs]
        updates = [mark for mark in marks if mark.kind in STEPS]
        passes = [mark for mark in marks if mark.kind == BACKWARD]
        self._has_optimizer = bool(updates)
        # The names of these functions say nothing: `train_and_evaluate` does both.
        self._trainers = {frame[:2] for mark in updates or passes for frame in mark.stack}
        # A test may attack or adapt a model with gradients, without training it.
        self._tests = {frame[:2] for mark in passes if not self.is_usual(mark.steps)
                       for frame in mark.stack if self._is_named((frame,))}
        self._training = set(filter(self._trains, marks))
        self._datasets = {each for mark in marks if mark.is_trained for each in mark.datasets}
        self.path = Path(table, self._training)
        self.site = self.path.site
        self._describe_sites(set(marks) - self._training)
        self._purposes: dict[Mark | None, str] = {
            mark: self._purpose_of_call(mark) for mark in marks
            if mark.kind in CALLS and mark not in self._training}
        if table.has_environments and INFERENCE not in self._purposes.values():  # It must act.
            for mark in filter(None, self._purposes):
                if self._feeds(self.site(mark.stack)) or not self._is_named(mark.stack):
                    self._purposes[mark] = INFERENCE

    def _describe_sites(self, marks: set[Mark]) -> None:
        for mark in marks:
            self.site(mark.stack).marks.add(mark)
        for span in self._table.spans.values():
            stacks = [span.within.stack] if span.within else filter(None, span.rows)
            for site in set(map(self.site, stacks)):
                site.recurs |= 0 < span.step < self._table.steps
                site.runs += 0 if span.within else span.runs
        # Around a loop whose pauses recur, a further one may repeat the whole training.
        self._loop_depth = min(
            (site.depth for site in self.path.sites.values() if site.recurs and site.marks
             and not self.is_usual(max(mark.steps for mark in site.marks))), default=0)
        self._marks_in_loop = self._training | {
            mark for site in self.path.sites.values() for mark in site.marks
            if site.recurs or self._would_recur(site) and (mark.last_step > 0 or mark.is_trained)}

    def mark_of(self, row: Row) -> Mark | None:
        """Returns None in a gap. An optimizer's closure has gaps too, up to its backward pass."""
        mark, before, after = row.span.within, row.span.before, row.span.after
        if mark and mark.kind in STEPS and before and after and (
                before.kind != BACKWARD and after.kind != UPDATE):
            return None
        return mark

    def stack_of(self, row: Row) -> Stack:
        mark = self.mark_of(row)
        return row.stack or (mark.stack if mark else ())

    def is_in_loop(self, row: Row) -> bool:
        """Whether the row belongs to neither the start nor the end (rule 1)."""
        mark, site, span = self.mark_of(row), self.site(self.stack_of(row)), row.span
        if mark is not None:
            return mark in self._marks_in_loop
        return self._marks_in_loop.issuperset((span.before, span.after)) or (
            site.is_inside_loop and site.recurs or span.step > 0 and self._would_recur(site))

    def phase(self, row: Row) -> str:
        """The first rule that holds wins."""
        mark, stack = self.mark_of(row), self.stack_of(row)
        before, after, site = row.span.before, row.span.after, self.site(stack)
        if mark and (mark.kind == kinds.COMPILATION or mark in self._training):  # rules 2 and 3
            return mark.phase()
        if self._saves(row, mark, stack):  # rule 4
            return SAVE
        purpose = self._purposes.get(mark) or self._purpose_around(row, mark, stack)
        if purpose:  # rules 5 to 9
            return purpose
        if mark:  # rules 2 and 10
            return mark.phase()
        called = tuple(frame for frame in stack[site.depth + 1:] if not frame.file.startswith("tqdm/"))
        if any(frame.is_generator or _says(_LOADS, frame.function) for frame in _callee(called)) or any(
                frame.is_library and _says("queues?_py_.*get", frame.file + "/" + frame.function)
                for frame in called):  # rule 10
            return LOADER
        is_rare = not self.is_usual(max(site.runs, row.span.runs))
        if stack and (is_rare and row.span.is_long and row.span.step or self.logs(stack)):
            return OTHER  # rule 11
        if any(frame.function.endswith("zero_grad") for frame in called):  # rule 12
            return UPDATE
        if site.part in (FORWARD, BACKWARD, UPDATE):  # rule 12
            return site.part
        if self.is_in_graph(row):  # rule 13
            return FORWARD
        if before in self._training and (after and after.kind in STEPS if self._has_optimizer
                                         else not row.span.follows_loader):  # rule 14
            return UPDATE
        return OTHER

    def is_in_graph(self, row: Row) -> bool:
        """Whether a gap follows a call that trains, or adds to the graph of a backward pass."""
        before, after = row.span.before, row.span.after
        return bool(before and before in self._training and before.kind in CALLS
                    or after and after.follows_graph and row.span.follows_loader)

    def logs(self, stack: Stack) -> bool:
        """Whether the site calls a function or a library that is named after logging."""
        called = stack[self.site(stack).depth + 1:]
        return any(_says(_LOGS, frame.function) for frame in _callee(called)) or any(
            frame.is_library and _says(_LOGS, frame.file) for frame in called)

    def only_monitors(self, stack: Stack) -> bool:
        """Whether there is evidence that the training needs nothing of an evaluation."""
        site = self.site(stack)
        return self._reads_other_batches(site) or any(
            map(self._is_named, [stack, *(mark.stack for mark in site.marks)]))

    def _feeds(self, site: Site) -> bool:
        """Whether the inputs of its calls return in training, and are not just its data set."""
        return any(mark.returned >= max(3, LEAST_RETURNED * mark.inputs) and not mark.repeats
                   for mark in site.marks) and not any(
                       mark.datasets & self._datasets for mark in site.marks)

    def _would_recur(self, site: Site) -> bool:
        return site.is_inside_loop and site.depth >= self._loop_depth

    def is_usual(self, steps: int) -> bool:
        """Whether so many steps are most of them."""
        return 2 * steps > self._table.steps

    def _is_named(self, stack: Stack) -> bool:
        return any(_says(_EVALUATES, frame.function) for frame in stack
                   if frame[:2] not in self._trainers)

    def _reads_other_batches(self, site: Site) -> bool:
        return any(mark.kind == LOADER and not mark.is_trained for mark in site.marks)

    def _trains(self, mark: Mark) -> bool:
        if mark.kind == kinds.CALL_WITHOUT_GRADIENTS:  # A reentrant checkpoint gets them later.
            return any(frame.function.endswith("forward") and "checkpoint" in frame.file
                       for frame in mark.stack) and not self._is_named(mark.stack)
        if mark.kind == kinds.GRADIENT or mark.is_differentiated and not mark.is_trained:
            return self.is_usual(mark.steps)
        if mark.kind in CALLS and mark.is_trained or mark.kind == BACKWARD:
            return self._tests.isdisjoint(frame[:2] for frame in mark.stack)
        return mark.kind in (*STEPS, kinds.REPLAY)

    def _purpose_of_call(self, mark: Mark) -> str:
        site = self.site(mark.stack)
        to_callee = mark.stack[:site.depth + 1] + _callee(mark.stack[site.depth + 1:])
        if self._is_named(to_callee) or not self._feeds(site) and (
                self._is_named(mark.stack) or self._reads_other_batches(site)):
            return EVALUATION  # rule 5
        if mark.kind == kinds.CALL_IN_EVAL_MODE and site.is_last and any(
                each.repeats for each in site.marks):
            return EVALUATION  # rule 6
        if self._feeds(site) or self.is_usual(mark.steps) or mark.last_step == 0:
            return INFERENCE  # rule 7
        return EVALUATION  # rule 8

    def _purpose_around(self, row: Row, mark: Mark | None, stack: Stack) -> str | None:
        """Rule 9. An evaluation whose model is compiled or no module has no calls."""
        site, neighbours = self.site(stack), [row.span.before, row.span.after]
        purposes = [self._purposes.get(each) for each in neighbours]
        if purposes == [EVALUATION] * 2:
            return EVALUATION
        if mark and mark.is_trained:  # a batch of the training
            return None
        sites = [self.site(each.stack) if each and each in self._purposes else None
                 for each in neighbours]
        if (EVALUATION, site) in zip(purposes, sites):
            return EVALUATION
        # What precedes or follows a series of calls may be anything, such as a collection of garbage.
        is_within = sites[0] is sites[1] is not None and (site is sites[0] or not stack)
        if not mark and (is_within or any(each and each.runs < 2 * each.steps and site is of_call
                                          for each, of_call in zip(neighbours, sites))):
            return INFERENCE
        of_site = [self._purposes[each] for each in site.marks if each in self._purposes]
        if of_site:
            return EVALUATION if mark and EVALUATION in of_site else None
        callee = stack if mark else _callee(stack[site.depth + 1:])
        if (self._is_named(callee) and not self.logs(stack) or self._reads_other_batches(site)) and (
                not self.is_usual(max([each.steps for each in site.marks] or [site.runs]))):
            return EVALUATION
        return None

    def _saves(self, row: Row, mark: Mark | None, stack: Stack) -> bool:
        """A function that calls `torch.save` usually gathers the state too."""
        if mark and mark.kind != WAIT:
            return mark.kind == SAVE
        is_beside_save = any(each and each.kind == SAVE for each in (row.span.before, row.span.after))
        is_beside_save = is_beside_save and not self.logs(stack)
        return any(_says(_SAVES, f"{frame.file} {frame.function}") or is_beside_save and _says(
            "save|checkpoint|ckpt", frame.function) and not _says(_EVALUATES, frame.function)
                   for frame in stack[self.site(stack).depth + 1:])
