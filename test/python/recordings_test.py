"""The observer on the recorded marks of real programs, against what these have counted and timed.

    recordings_test.py FOLDER     It needs no PyTorch. record.py makes the recordings.
"""

import pathlib
import sys
import unittest
from urllib.parse import unquote

import judging
import recording
from parajoule.phases import sites

FOLDER = pathlib.Path(sys.argv.pop(1))
# What is known to be wrong. A recording that is mended leaves this list.
MISSED = {
    # Its timers do not set the broadcast of each batch apart.
    "megatron": ["data_wait 3%, not 8% to 8%", "exposed_communication 26%, not 17% to 17%"],
    # The model gets points, and nothing shows how many of them belong to one ray.
    "nerf": ["614400 samples, not [38400]"],
    # Its timers call it forward where the generator's result is detached.
    "stargan": ["forward 24%, not 53% to 56%", "inference 30%, not 0% to 0%"],
    # PyTorch's wrapper of each parameter's optimizer, within the backward pass, lies outside our mark.
    "torchtune": ["backward 66%, not 60% to 60%", "update 8%, not 14% to 14%"],
    # No update follows its last two batches, and it copies the model for a checkpoint in the loop.
    "yolov5": ["272 samples, not [288]", "checkpoint 9%, not 18% to 18%", "other 15%, not 1% to 4%"]}


def faults_of(file, is_slow=False):
    truth, course, text = recording.replay(file, is_slow)
    lines, facts = recording.lines_in(text), sites.facts_of(course.table, course.timeline.naming())
    seconds, loop = recording.seconds_in(lines), float(lines["P"][-1][1]) - float(lines["P"][0][0])
    seconds["other"] += loop - sum(seconds.values())
    counts = {"steps": len(lines["S"])}
    for name, place in (("samples", 1), ("tokens", 3)):
        words = [step[place] for step in lines["S"]]
        counts[name] = 0 if "?" in words else truth.get("ranks", 1) * sum(map(int, words))
    told = {key: [value.split() for name, value in facts.items() if name.startswith(key)]
            for key in ("stack.", "site.")}
    stacks = [(float(time) / loop, phase, frames) for time, phase, *frames in told["stack."]
              if phase not in ("start", "end")]
    advised = {(phase, frame) for phase, frame, _, evidence in told["site."] if evidence == "monitors"}
    wrong = [f"advice to {each['what']}" for each in truth["wrong_advice"] if judging.POINTS < sum(
        share for share, phase, frames in stacks if (phase, frames[0]) in advised
        and phase in each.get("causes", [phase]) and judging.lies_in(places_of(frames[:1]), each["places"]))]
    return (judging.wrong_counts(truth, counts) + judging.wrong_phases(truth, seconds) + wrong
            + judging.unnamed_cost(truth, [(*rest, places_of(frames)) for *rest, frames in stacks],
                                   float(facts.get("recomputation_seconds", 0)) / loop))


def places_of(frames):
    return [(unquote(file), int(line)) for file, line, _ in (each.split(":") for each in frames)]


class Recordings(unittest.TestCase):
    def test_counts_phases_costs_and_advice_are_the_programs_own(self):
        files = sorted(FOLDER.glob("*/*.json.xz"))
        self.assertTrue(files)
        for file in files:
            name = file.name.partition(".")[0]
            for is_slow in (False, True) if file.parent.name == "libraries" else (False,):
                with self.subTest(name, is_slow=is_slow):
                    self.assertEqual(faults_of(file, is_slow), MISSED.get(name, []))


if __name__ == "__main__":
    unittest.main()
