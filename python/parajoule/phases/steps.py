"""The samples and tokens of each step: those that the model was trained on.

There are two witnesses. A model's input is there whatever the batches come from, but its rows need
not be samples: they may be two views of each, or the nodes of graphs. A DataLoader knows what a
sample is, but not when it is used, or how often. So the input counts, unless the loader contradicts
it in most steps. What neither can tell is written as unknown, with the reason.
"""

from __future__ import annotations

from collections import deque
from typing import Any

from .table import CALL, Mark

NO_INPUT = "samples are unknown: in some step, neither a model's input nor a DataLoader shows them"
SEVERAL_CALLS = "samples are unknown: the model is called several times for one backward pass"
NO_FIT = "samples are unknown: the model's input does not fit the DataLoader's batches"
OTHER_ROWS = "samples are those of the DataLoader: the model's input has another number of rows"
MAY_SKIP = ("samples are those of the DataLoader: several batches lead to one backward pass, and "
            "those that the program skips count too")
MAY_REPEAT = ("samples are those of the DataLoader: a batch leads to several backward passes, and "
              "counts once")
PACKED = "samples are unknown: the model gets one vector of packed tokens"
INTEGERS = ("samples are unknown: the model gets a vector of integers (if these are tokens, give "
            "--tokens-per-step)")
_NOWHERE = Mark(CALL, ())


class Pass:
    """One way through a data loader. Whether it trains shows with its first backward pass."""

    __slots__ = ("ahead", "backward", "batches", "dataset", "early", "first_fetch", "first_load",
                 "gradients", "has_inferred", "idle", "is_persistent", "marks", "over",
                 "serves_module", "start", "starts_workers", "trains", "workers")

    def __init__(self, gradients: bool = True, workers: int | None = None,
                 is_persistent: bool = False) -> None:
        self.gradients = gradients  # were enabled where it began
        self.workers, self.is_persistent = workers, is_persistent  # the loader's settings
        self.dataset = 0  # its serial number
        self.starts_workers = False
        self.first_load = 0.0  # seconds that such a worker took for its first batch
        self.first_fetch: Any = None  # memory in which it notes them
        self.start = 0.0  # seconds that were waited for the workers to start and to end
        self.early = 0  # batches before the first backward pass, until the first step
        self.backward = 0  # passes of the first step
        self.serves_module = False  # A module reads it, as an augmenter does its noise.
        self.trains = False
        self.over = False
        self.has_inferred = False  # A model was called without gradients between two batches.
        self.marks: set[Mark] = set()  # at which it was read before it trained
        self.idle = False  # It trains, but steps skip it until its next batch.
        self.ahead = 0  # batches that are taken before they are needed
        self.batches: deque[int] = deque()  # their samples, until a step has used them

    def may_lead_to(self, given: Input) -> bool:
        """Whether a call with gradients may get the last batch, or several views of it."""
        size = self.batches[-1] if self.batches else 0
        return self.gradients or not size or given.rows % size == 0

    def train(self, in_flight: int = 1) -> None:
        """`in_flight`: the microbatches that have passed forward, which are not ahead."""
        if not self.trains:
            self.trains = True
            for mark in self.marks:
                mark.is_trained = True
            self.early = max(0, len(self.batches) - in_flight + 1)
            self.ahead = int(self.early > 1)

    def used(self) -> int:
        """Samples of the step that ends now."""
        if self.early:
            # Transformers takes all batches of a step first. Those for which no pass has come
            # were skipped by a training that is resumed.
            for _ in range(min(self.early - 2, len(self.batches) - self.backward - 1)):
                self.batches.popleft()
            self.early = 0
            if len(self.batches) == self.backward:  # each had its pass
                self.ahead = 0
        left = 0 if self.over or len(self.batches) == 1 else self.ahead
        samples = 0
        while len(self.batches) > left:
            samples += self.batches.popleft()
        return samples


class Input:
    """What a model was called with. A size is 0 if it is not known."""

    __slots__ = ("is_empty", "mark", "model", "packed", "rows", "texts", "tokens")

    def __init__(self, model: int, rows: int, tokens: int, packed: bool = False,
                 mark: Mark = _NOWHERE) -> None:
        self.model, self.rows, self.tokens, self.mark = model, rows, tokens, mark
        self.packed = packed  # several samples may lie in one row
        self.is_empty = False  # It is known to have no rows.
        self.texts = 1  # that a row stands for, such as a query and its passage


def summed(passes: list[list[Input]]) -> list[list[Input]]:
    """Adds up the passes of each model, for a program that goes on for days without an update."""
    sums: dict[tuple[Any, ...], list[Input]] = {}
    for calls in passes:
        totals = sums.setdefault(tuple((each.model, each.mark) for each in calls),
                                 [Input(each.model, 0, 0, each.packed, each.mark) for each in calls])
        for total, each in zip(totals, calls):
            total.rows += each.rows
            total.tokens += each.tokens
    return [*sums.values()]


def calls_of_pass(calls: list[Input]) -> list[Input]:
    """Returns what `Step.passes` keeps of the calls before a backward pass. Those that got no
    gradient are left out, apart from one that has made the batch, as a GAN's generator does."""
    trained = [each for each in calls if each.mark.is_trained] or [
        each for each in calls if each.mark.is_differentiated] or [
        each for each in calls if each.mark.kind == CALL]  # The training's own may be compiled.
    if not trained:
        return []
    place = calls.index(trained[0])
    before = calls[place - 1]
    if place and before.rows == trained[0].rows and before.model != trained[0].model and (
            before.mark.kind == CALL and 2 * before.mark.steps >= trained[0].mark.steps):
        return [before]
    *earlier, last = [each for each in trained if each.model == trained[0].model]
    if not earlier:
        return [last]
    return [Input(last.model, sum(each.rows for each in earlier),
                  sum(each.tokens for each in earlier), mark=last.mark), last]


class Step:
    """What is known of a step when it ends."""

    __slots__ = ("batches", "end", "loaded", "most_loaded", "passes", "waited")

    def __init__(self, end: float, waited: float, loaded: int, passes: list[list[Input]]) -> None:
        self.end = end
        self.waited = waited  # seconds, for other ranks
        self.loaded = loaded  # samples, by the loaders of the training thread
        self.most_loaded = 0  # of these, by one loader
        self.batches = 0  # that held them; 0: not known
        # For each backward pass, the last call of the first model. If that model was called several
        # times, one input with the sums of the earlier calls precedes it.
        self.passes = passes

    def include(self, earlier: list[Step]) -> None:
        self.waited += sum(each.waited for each in earlier)
        self.loaded += sum(each.loaded for each in earlier)
        self.passes[:0] = [calls for each in earlier for calls in each.passes]


class Steps:
    """Appends lines for `parajoule measure`:

        S <end> <samples> <waited> <tokens>     a step; samples ?: not known
        U <text>                                why the samples are in doubt
        W <text>                                where the marks do not fit the program
    """

    def __init__(self, lines: list[str]) -> None:
        self.sizes: set[int] = set()  # of the loaders' batches
        self.in_background = False  # another thread reads a loader
        self.as_loaded = False  # some step counted the whole batch of a loader
        self.views: int | None = None  # the rows of each sample, if it has several
        self.is_incomplete = False  # Some steps are not seen, so the sum of the samples is unknown.
        self.ranks = 1  # of the program
        self.stage: int | None = None  # of a pipeline: the first one on this rank
        self._lines = lines
        self._said: set[str] = set()
        self._agreement = 0  # steps in which input and loader agreed, less those in which not
        self._with_passes = 0  # steps with a backward pass, less those without
        self._surplus: int | None = None  # tokens of the last step's repeated calls; None: none

    def write(self, step: Step) -> None:
        samples, tokens = (0, 0) if self.stage else self._count(step)
        if self.is_incomplete:
            samples, tokens = None, 0
        self.as_loaded = self.as_loaded or samples == step.loaded > 0
        if tokens and samples and (samples == step.loaded or any(
                each.texts > 1 for each in step.passes[0])):
            rows = sum(each.rows * each.texts for calls in step.passes for each in calls
                       if each.tokens)
            self.views = rows // samples if rows >= 2 * samples else self.views
        self._lines.append(
            f"S {step.end:.6f} {'?' if samples is None else samples} {step.waited:.6f} {tokens}\n")

    def warn(self, text: str) -> None:
        self._say(text, "W")

    def _count(self, step: Step) -> tuple[int | None, int]:
        self._with_passes += 1 if step.passes else -1
        if not step.passes and self._with_passes >= 0:
            return step.loaded, 0  # such as the step of a rank for which no samples were left
        passes = [calls for calls in step.passes if calls]
        if not passes:
            if step.loaded and len(step.passes) > step.batches > 0:
                self._say(MAY_REPEAT)
            return self._by_loader(step, NO_INPUT), 0
        model = passes[0][0].model
        rows = tokens = surplus = every = 0
        repeated = False
        for calls in passes:
            last = calls[-1]
            every += last.rows
            if last.model == model:  # not a GAN's other network
                rows += last.rows
                tokens += last.tokens
                if len(calls) > 1:
                    repeated = True
                    surplus += calls[0].tokens
        # Extra calls in a single step were trials. In every step, they are part of the training.
        before, self._surplus = self._surplus, surplus if repeated else None
        if repeated and before is not None:
            self._surplus = 0
            if step.loaded > every > 0:
                self._say(MAY_SKIP)
            return self._by_loader(step, SEVERAL_CALLS), tokens + surplus + before
        packed = passes[0][-1].packed
        if not rows and all(calls[-1].is_empty for calls in passes):
            return 0, 0
        if not rows:
            why = NO_INPUT if not packed else PACKED if tokens else INTEGERS
            return self._by_loader(step, why), tokens
        if step.most_loaded and rows % step.loaded and not rows % step.most_loaded:
            step.loaded = step.most_loaded  # The others load something else, such as noise.
        if step.loaded and step.loaded in (rows, every):
            self._agreement += 1
            return step.loaded, tokens
        if step.loaded > rows and rows * self.ranks % step.loaded == 0 and not packed:
            return rows, tokens  # each rank loads the batch of several, and takes its own part
        return self._by_input(step, rows, passes[0][-1].rows), tokens

    def _by_input(self, step: Step, rows: int, first: int) -> int | None:
        if step.batches == 1 and 0 < step.loaded < rows and rows % step.loaded == 0 and (
                self.sizes.isdisjoint((first, rows))):  # Each sample has several views.
            self._agreement = min(self._agreement, 0)
        if step.loaded or self.in_background and self.sizes:
            # A loader may be ahead of the model, and batches may be skipped.
            is_batch = first in self.sizes or rows in self.sizes
            self._agreement += 1 if is_batch and (rows < step.loaded or not step.loaded) else -1
        if self._agreement >= 0:
            return rows
        if step.loaded:
            self._say(OTHER_ROWS)
        return self._by_loader(step, NO_FIT)

    def _by_loader(self, step: Step, otherwise: str) -> int | None:
        if not step.loaded:
            self._say(otherwise)
        return step.loaded or None

    def _say(self, text: str, kind: str = "U") -> None:
        if text not in self._said:
            self._said.add(text)
            self._lines.append(f"{kind} {text}\n")
