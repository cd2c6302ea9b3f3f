"""A recording: the observer's marks of one process, and what the program has counted and timed.

It is compressed JSON. Frames and marks are listed once, each mark with its facts. An event has the
microseconds since the one before, a function of `Course`, and what it is about. Models, optimizers
and ways through loaders are numbered in the order of their appearance.
"""

from __future__ import annotations

import collections
import json
import lzma
import pathlib
import sys

FACTS = ("callee", "is_trained", "is_differentiated", "follows_graph", "inputs", "returned",
         "repeats")


def tee(recorder):
    """Returns the list to which the recorder's marks go from now on."""
    events, passed = [], recorder._passed
    foreign = sys.modules[type(recorder).__module__].IN_BACKGROUND

    def passing(*arguments):
        for at, thread, function, about in passed(*arguments):
            if thread in (recorder.thread, 0) or function in foreign:
                events.append((at, function if thread in (recorder.thread, 0) else foreign[function],
                               about))
            yield at, thread, function, about

    recorder._passed = passing
    return events


def write(file, events, table, truth):
    frames, stacks, marks, others = {}, {}, {}, {}

    def number(known, key):
        return known.setdefault(key, len(known))

    def shorten(name):
        """An absolute path would name the machine's folders."""
        return "/".join(name.split("/")[-2:]) if name.startswith("/") else name

    def stack_number(stack):
        return number(stacks, tuple(number(frames, frame) for frame in stack))

    def plain(about, function):
        kind = type(about).__name__
        if kind == "Mark":
            return {"mark": number(marks, about)}
        if kind == "Pass":
            return {"way": [number(others, about), about.gradients, about.workers,
                            about.is_persistent, number(others, about.dataset)]}
        if kind == "Input":
            return {"input": [number(others, about.model), about.rows, about.tokens, about.packed,
                              number(marks, about.mark), about.texts, about.is_empty]}
        if kind == "Graph":
            return {"graph": plain(about.mark, function)}
        if kind == "Sample":
            return {"sample": [round(1e6 * about.seconds), stack_number(about.stack)]}
        if kind == "tuple":
            return [plain(each, function) for each in about]
        return number(others, about) if function == "updated" else about

    moments = [round(1e6 * at) for at, _, _ in events]
    rows = [[later - earlier, function.__name__, plain(about, function.__name__)]
            for earlier, later, (_, function, about) in zip(moments[:1] + moments, moments, events)]
    listed = [[mark.kind, stack_number(mark.stack), [getattr(mark, fact) for fact in FACTS]]
              for mark in marks]
    content = {"truth": truth, "has_environments": table.has_environments,
               "loops": {shorten(name): sorted(loops) for name, loops in table.loops.items()},
               "frames": [[shorten(frame.file), *frame[1:]] for frame in frames],
               "stacks": [*stacks], "marks": listed, "events": rows}
    pathlib.Path(file).write_bytes(lzma.compress(json.dumps(content, separators=",:").encode()))


def replay(file, is_slow=False):
    """Returns the truth, the course and its text. `is_slow`: all that is finished is written after
    each mark, as where steps take long."""
    from parajoule.phases.course import Course
    from parajoule.phases.graphs import Graph
    from parajoule.phases.spans import TOGETHER
    from parajoule.phases.stacks import Sample
    from parajoule.phases.steps import Input, Pass
    from parajoule.phases.table import LOADER, Frame

    content, texts, ways, now = json.loads(lzma.decompress(file.read_bytes())), [], {}, 1.0
    course = Course(now - content["events"][0][2].get("sample", [0])[0] / 1e6
                    if content["events"][0][1] == "sample" else now, texts.append)
    frames = [Frame(*frame) for frame in content["frames"]]
    stacks = [tuple(frames[place] for place in stack) for stack in content["stacks"]]
    marks = [course.table.mark(kind, stacks[stack], place)
             for place, (kind, stack, _) in enumerate(content["marks"])]
    for mark, (kind, _, facts) in zip(marks, content["marks"]):
        vars(mark).update(zip(FACTS, facts if kind != LOADER else ()))
    course.table.has_environments = content["has_environments"]
    for name, loops in content["loops"].items():
        course.table.add_loops(name, set(map(tuple, loops)))

    def real(about):
        if type(about) is list:
            return tuple(map(real, about))
        (kind, value), = about.items() if type(about) is dict else [("", about)]
        if kind == "way":
            way = ways.setdefault(value[0], Pass(*value[1:4]))
            way.dataset = value[4]
            return way
        if kind == "input":
            given = Input(*value[:4], marks[value[4]])
            given.texts, given.is_empty = value[5:]
            return given
        if kind == "sample":
            return Sample(now, value[0] / 1e6, stacks[value[1]])
        return marks[value] if kind == "mark" else Graph(real(value)) if kind == "graph" else value

    for microseconds, name, about in content["events"]:
        now += microseconds / 1e6
        if course.preparing and name not in ("prepare", "prepared"):
            course.preparing[-1].note(getattr(Course, name), real(about))
        else:
            getattr(course, name)(now, real(about))
        if is_slow:
            course.catch_up(now + 2 * TOGETHER)
    course.finish(now)
    return content["truth"], course, "".join(texts)


def lines_in(text):
    """Returns the words of a rank's lines by their kind, without the phases that were taken back."""
    lines = collections.defaultdict(list)
    for kind, *words in map(str.split, text.splitlines()):
        if kind == "X":
            lines["P"] = [each for each in lines["P"] if float(each[0]) < float(words[0])]
        else:
            lines[kind].append(words)
    return lines


def seconds_in(lines):
    """Returns the time of each phase that has lines."""
    seconds = collections.Counter()
    for begin, end, phase in lines["P"]:
        seconds[phase] += float(end) - float(begin)
    return seconds
