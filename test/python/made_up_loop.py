"""A program for `Course` whose clock and stacks are made up.

A stack is written as "main:20 check:3". The loop has the lines 5 to 39 of `main`, and those from 30
to 35 are a loop of their own.
"""

from __future__ import annotations

import recording
from parajoule.phases import sites
from parajoule.phases import table as kinds
from parajoule.phases.course import Course
from parajoule.phases.stacks import Sample
from parajoule.phases.steps import Input, Pass
from parajoule.phases.table import Frame

WAIT, FORWARD, BACKWARD, UPDATE, SPARE = 0.3, 0.1, 0.2, 0.06, 0.01  # seconds


def stack_of(text):
    """A frame with a third part, as "get:3:queue.py", is a library's."""
    frames = [word.split(":") for word in text.split()]
    return tuple(Frame(*file or ["train.py"], name, int(line), bool(file)) for name, line, *file in frames)


class Loop:
    def __init__(self, has_optimizer=True):
        self.now, self.text = 1000.0, ""
        self.course = Course(self.now, self._write, has_optimizer=lambda: has_optimizer)
        self.course.table.add_loops("train.py", {(5, 39), (30, 35)})

    def _write(self, lines):
        self.text += lines

    def place(self, kind, stack, **facts):
        mark = self.course.table.mark(kind, stack_of(stack))
        vars(mark).update(facts)
        return mark

    def passes(self, seconds):
        self.now += seconds

    def mark(self, call, about=None):
        call(self.course, self.now, about)

    def run(self, stack, seconds):
        """The program spends time outside all marks, where it is sampled."""
        self.passes(seconds)
        self.mark(Course.sample, Sample(self.now, seconds, stack_of(stack)))

    def take(self, way, samples=64, seconds=WAIT, stack="main:10"):
        self.mark(Course.take, (way, self.place(kinds.LOADER, stack)))
        self.passes(seconds)
        self.mark(Course.taken, samples)

    def call(self, rows=64, tokens=0, seconds=0.0, stack="main:11", model=1, kind=kinds.CALL,
             is_trained=True, **facts):
        mark = self.place(kind, stack, is_trained=is_trained, **facts)
        self.mark(Course.call, Input(model, rows, tokens, mark=mark))
        self.passes(seconds)
        self.mark(Course.leave, kind)

    def infer(self, stack, seconds=FORWARD, **facts):
        self.mark(Course.infer, self.place(kinds.CALL_WITHOUT_GRADIENTS, stack, **facts))
        self.passes(seconds)
        self.mark(Course.leave, kinds.CALL_WITHOUT_GRADIENTS)

    def begin_backward(self, stack="main:12"):
        self.mark(Course.backward, self.place(kinds.BACKWARD, stack, follows_graph=True))

    def backward(self, stack="main:12"):
        self.begin_backward(stack)
        self.passes(BACKWARD)
        self.mark(Course.passed)

    def compute(self):
        self.passes(FORWARD)
        self.backward()

    def begin_update(self, optimizer=1):
        self.mark(Course.update, self.place(kinds.UPDATE, f"main:{13 + optimizer}"))

    def update(self, optimizer=1):
        self.begin_update(optimizer)
        self.passes(UPDATE)
        self.mark(Course.updated, optimizer)
        self.passes(SPARE)

    def lasting(self, kind, seconds, stack=None):
        self.mark(Course.enter, (kind, stack and self.place(kind, stack)))
        self.passes(seconds)
        self.mark(Course.leave, kind)

    def step(self, rows=64, tokens=0):
        self.call(rows, tokens)
        self.compute()
        self.update()

    def train(self, steps, way=None):
        way = way or Pass()
        for _ in range(steps):
            self.take(way)
            self.step()
        self.take(way, None, 0)

    def evaluate(self, batches, way=None, ends=True):
        way = way or Pass()
        for _ in range(batches):
            self.take(way, stack="main:20 check:2")
            self.infer("main:20 check:3")
        if ends:
            self.take(way, None, 0, stack="main:20 check:2")

    def told(self):
        """Ends the program, and returns the time of each phase."""
        self.course.finish(self.now)
        lines, last = recording.lines_in(self.text), 0.0
        for begin, end, _ in lines["P"]:
            assert float(begin) >= last - 2e-6, f"the phase at {begin} overlaps the one before"
            last = float(end)
        return dict(recording.seconds_in(lines))

    def facts(self, key):
        facts = sites.facts_of(self.course.table, self.course.timeline.naming())
        return [value for name, value in facts.items() if name.startswith(key)]

    def column(self, number):
        """Of the lines of the steps."""
        return [words[number - 1] for words in recording.lines_in(self.text)["S"]]

    def samples(self):
        return [None if word == "?" else int(word) for word in self.column(2)]

    def said(self):
        return [line[2:] for line in self.text.splitlines() if line[0] in "UW"]
