"""Judges what the observer says of a program by what that program has counted and timed itself.

The truth has `seconds` by timer, whose name lists the fair phases: "forward|other#augmentation".
`avoidable` has the timer and the places of the largest avoidable cost, and `wrong_advice` the places
whose work the training needs. Both are model-labelled, from the timers and the program's source.
"""

from __future__ import annotations

import os

POINTS = 0.05  # of the loop


def phases_of(timer):
    return timer.partition("#")[0].replace("recomputation", "backward").split("|")


def wrong_counts(truth, counts):
    """A count may be unknown, and the truth may have several fair ones."""
    return [f"{count} {name}, not {truth[name]}" for name, count in counts.items()
            if count and truth[name] and count not in truth[name]]


def wrong_phases(truth, seconds):
    timers, loop, wrong = truth["seconds"], sum(truth["seconds"].values()), []
    for phase in sorted({*seconds, *(phase for timer in timers for phase in phases_of(timer))}):
        least = sum(time for timer, time in timers.items() if phases_of(timer) == [phase]) / loop
        most = sum(time for timer, time in timers.items() if phase in phases_of(timer)) / loop
        share = seconds.get(phase, 0) / sum(seconds.values())
        if not least - POINTS <= share <= most + POINTS:
            wrong.append(f"{phase} {share:.0%}, not {least:.0%} to {most:.0%}")
    return wrong


def lies_in(frames, places):
    """`frames` has files and lines, and a place is "train.py:210-214"."""
    ranges = [(name, [*map(int, lines.split("-"))]) for name, _, lines in
              (place.partition(":") for place in places)]
    return any(os.path.basename(file) == os.path.basename(name) and lines[0] <= line <= lines[-1]
               for file, line in frames for name, lines in ranges)


def unnamed_cost(truth, stacks, recomputation):
    """`stacks` has the share, the phase and the frames of each. The lines of the cost, or its own
    phase, must have at least half of its share, and not much more than twice that."""
    cost = truth["avoidable"]
    if not cost:
        return []
    true = sum(time for timer, time in truth["seconds"].items()
               if cost["timer"] in (timer, timer.rpartition("#")[2])) / sum(truth["seconds"].values())
    shares = [sum(share for share, _, frames in stacks if lies_in(frames, cost["places"])),
              sum(share for share, phase, _ in stacks if phase == cost["timer"]),
              recomputation if cost["timer"] == "recomputation" else 0]
    if true < POINTS or any(true / 2 <= share <= 2 * true + POINTS for share in shares):
        return []
    return [f"{cost['what']} has {max(shares):.0%}, not {true:.0%}"]
