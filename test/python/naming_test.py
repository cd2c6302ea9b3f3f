"""Each rule by which rows get their phases, and the bounds of the table, by made-up clocks."""

import random
import unittest
from unittest import mock

import recording
from made_up_loop import BACKWARD, FORWARD, SPARE, UPDATE, Loop, stack_of
from parajoule.phases import table as kinds
from parajoule.phases import timeline
from parajoule.phases.course import Course
from parajoule.phases.graphs import Graph
from parajoule.phases.stacks import Sample
from parajoule.phases.steps import Pass

STEPS = 12
FEEDS = {"inputs": 64, "returned": 30}


class Case(unittest.TestCase):
    def check(self, work, every=4, **phases):
        """`work` gets the loop after every so many steps. `phases` are the seconds of one run."""
        loop = self.loop = Loop()
        for step in range(STEPS):
            loop.step()
            if step % every == 0:
                work(loop)
        loop.step()
        wanted = {"forward": FORWARD, "backward": BACKWARD, "update": UPDATE}
        wanted = {phase: (STEPS + 1) * wanted.get(phase, 0) + STEPS // every * phases.get(phase, 0)
                  for phase in {*wanted, *phases}}
        told = loop.told()
        for phase in {*told, *wanted} - {"other"}:
            self.assertAlmostEqual(told.get(phase, 0), wanted.get(phase, 0), msg=phase,
                                   delta=STEPS * SPARE + 1e-4)

    def evidence(self, phase):
        return {fact.split()[3] for fact in self.loop.facts("site.") if fact.startswith(phase)}


def series(function, **facts):
    def work(loop):
        loop.infer(f"main:20 {function}:3", 1, **facts)
        loop.run(f"main:20 {function}:4", 1)
        loop.infer(f"main:20 {function}:3", 1, **facts)

    return work


class Calls(Case):
    def test_rare_calls_are_an_evaluation_without_proof(self):
        self.check(series("play"), evaluation=3)
        self.assertEqual(self.evidence("evaluation"), {"unproven"})

    def test_calls_in_most_steps_are_inference(self):
        self.check(series("teach"), every=1, inference=3)

    def test_what_follows_a_series_of_calls_belongs_only_to_an_evaluation(self):
        for name, phases in (("rollout", {"inference": 3}), ("evaluate", {"evaluation": 8})):
            self.check(lambda loop, name=name: (series(name)(loop), loop.run(f"main:20 {name}:9", 5)),
                       every=1, **phases)

    def test_a_name_shows_an_evaluation_even_in_every_step(self):
        for name in ("validate", "run_test", "EvalCallback.on_step"):
            self.check(series(name, **FEEDS), every=1, evaluation=3)
            self.assertEqual(self.evidence("evaluation"), {"monitors"})

    def test_a_decorator_hides_no_name(self):
        for decorators in ("no_grad:9:torch/utils/_contextlib.py", "wrapper:2 wrapped_fn:4:lightning/rank.py"):
            self.check(series(f"{decorators} validate", **FEEDS), evaluation=3)
            for function, phases in (("evaluate", {"evaluation": 2}), ("get_batch", {"data_wait": 2}), ("log", {})):
                self.check(lambda loop, stack=f"main:20 {decorators} {function}:3": loop.run(stack, 2), **phases)
            self.assertEqual(self.evidence("other train.py:20"), {"monitors"})

    def test_calls_whose_inputs_return_feed_the_training(self):
        self.check(series("play", **FEEDS), inference=3)

    def test_a_few_inputs_return_by_chance_and_a_training_set_is_evaluated_again(self):
        self.check(series("play", inputs=64, returned=5), evaluation=3)
        self.check(series("score", repeats=True, **FEEDS), evaluation=3)

    def test_a_learner_must_collect_somewhere(self):
        def learn(loop):
            loop.course.table.has_environments = True
            series("evaluate", **FEEDS)(loop)

        self.check(learn, inference=3)

    def test_the_same_input_after_each_update_is_an_evaluation_and_before_it_a_target(self):
        for line, phase in ((20, "evaluation"), (7, "inference")):
            self.check(lambda loop, line=line: loop.call(
                seconds=1, stack=f"main:{line}", kind=kinds.CALL_IN_EVAL_MODE, is_trained=False,
                repeats=True), every=1, **{phase: 1})

    def test_a_loop_without_the_training_is_one_site(self):
        def collect(loop):
            loop.infer("main:31", 1, **FEEDS)
            loop.run("main:32 step:7:gym/core.py", 2)
            loop.infer("main:33", 1)

        self.check(collect, inference=4)

    def test_a_test_may_use_gradients(self):
        def attack(loop):
            loop.call(seconds=1, stack="main:20 test_attack:3")
            loop.backward("main:20 test_attack:4")
            loop.course._inputs.clear()

        self.check(attack, evaluation=1 + BACKWARD)

    def test_an_evaluation_without_calls_is_known_by_its_name_or_its_loader(self):
        self.check(lambda loop: loop.run("main:20 evaluate:3", 2), evaluation=2)

        def compiled(loop):
            way = Pass()
            for samples in (8, 8, None):
                loop.take(way, samples, 0.5, "main:30")
                loop.run("main:31", 0.5)

        self.check(compiled, evaluation=3)

    def test_logging_beside_an_evaluation_is_none(self):
        def hook(loop):
            loop.run("main:20 maybe_log_evaluate:2 log:1", 0.5)
            if loop.course.table.steps == 5:
                loop.infer("main:20 maybe_log_evaluate:3", 12)
                loop.step()

        loop = Loop()
        for _ in range(STEPS):
            loop.step()
            hook(loop)
        self.assertAlmostEqual(loop.told()["evaluation"], 12.5, 1)

    def test_compilation_within_an_evaluation_stays_compilation(self):
        def compile_first(loop):
            loop.mark(Course.infer, loop.place(kinds.CALL_WITHOUT_GRADIENTS, "main:20 test:1"))
            loop.mark(Course.prepare, Graph())
            loop.passes(30)
            loop.mark(Course.prepared)
            loop.passes(1)
            loop.mark(Course.leave, kinds.CALL_WITHOUT_GRADIENTS)

        self.check(compile_first, compilation=30, evaluation=1)


class Gaps(Case):
    def test_saving_is_known_by_its_file_or_its_function(self):
        def gather_and_save(loop):
            loop.run("main:20 save:1 state_dict:8", 1)
            loop.lasting(kinds.WAIT, 1, "main:20 save:2")
            loop.lasting(kinds.SAVE, 2, "main:20 save:3")

        self.check(gather_and_save, checkpoint=4)
        self.check(lambda loop: loop.run("main:20 save_file:1:safetensors/torch.py", 2), checkpoint=2)
        self.check(lambda loop: loop.run("main:20 save_picture:1", 2))

    def test_a_method_gathers_its_checkpoint_on_every_rank(self):
        self.check(lambda loop: loop.run("main:20 gathered:1:parajoule/torch/checkpoint.py", 2),
                   checkpoint=2)
        self.check(lambda loop: loop.run("main:20 gathered:1:checkpoint.py", 2))

    def test_iterators_and_queues_are_loaders(self):
        for stack in ("Augmenter.__next__:3", "get_batch:3", "fetch:3 Queue.get:9:queue.py"):
            self.check(lambda loop, stack=stack: loop.run(f"main:9 {stack}", 1), every=1, data_wait=1)
            self.assertEqual(self.evidence("data_wait"), {"own_loader"})

    def test_a_gap_is_forward_if_it_has_a_part_in_the_graph(self):
        def render(follows_graph):
            def work(loop):
                loop.run("main:9 render:3", 1)
                loop.place(kinds.CALL, "main:11", follows_graph=follows_graph)

            return work

        loop = Loop()
        for _ in range(STEPS):
            render(True)(loop)
            loop.step()
        self.assertAlmostEqual(loop.told()["forward"], STEPS * (1 + FORWARD), delta=0.2)
        self.check(render(False), every=1)
        self.assertEqual(self.loop.facts("stack.")[0].split()[1:],
                         ["other", "train.py:9:main", "train.py:3:render"])
        self.assertEqual(self.evidence("other"), {"-"})

    def test_a_function_that_leads_to_one_phase_belongs_to_it(self):
        loop = self.loop = Loop()
        for _ in range(STEPS):
            loop.run("main:11 predict:2 augment:7", 3)
            loop.call(seconds=FORWARD, stack="main:11 predict:3")
            loop.backward("main:12 Engine.backward:2")
            loop.run("main:12 Engine.backward:3", 2)
            loop.update()
        told = loop.told()
        self.assertAlmostEqual(told["forward"], STEPS * (3 + FORWARD), delta=3.2)
        self.assertAlmostEqual(told["backward"], STEPS * (2 + BACKWARD))
        self.assertIn("preprocesses", self.evidence("forward"))

    def test_logging_within_a_step_is_neither_forward_nor_update(self):
        loop = Loop()
        for _ in range(STEPS):
            loop.call(seconds=FORWARD)
            loop.run("main:12 log_prob:3", 1)
            loop.backward()
            loop.run("main:13 add_scalar:3:tensorboard/writer.py", 2)
            loop.update()
        told = loop.told()
        self.assertAlmostEqual(told["forward"], STEPS * (1 + FORWARD))
        self.assertAlmostEqual(told["update"], STEPS * UPDATE)
        self.assertIn("other train.py:13:main 12 monitors", loop.facts("site."))

    def test_a_line_is_not_to_blame_while_the_gpu_is_behind(self):
        def wait(loop):
            loop.passes(0.5)
            loop.mark(Course.sample, Sample(loop.now - 0.6, 0.5, stack_of("main:20")))

        self.check(wait)
        self.assertFalse([fact for fact in self.loop.facts("stack.") if ":20:" in fact])

    def test_the_start_and_the_end_lie_outside_the_loop(self):
        loop, way = Loop(), Pass()
        loop.take(way, stack="main:2")
        loop.run("main:3 build:1", 50)
        loop.infer("main:4 validate:1", 5)
        begin = loop.now
        loop.train(3, way)
        loop.evaluate(1)  # It lies in the loop, though no step follows.
        end = loop.now
        loop.run("main:41 export:1", 40)
        loop.lasting(kinds.SAVE, 3, "main:42")
        loop.told()
        phases = recording.lines_in(loop.text)["P"]
        self.assertEqual((phases[0][0], phases[-1][1]), (f"{begin:.6f}", f"{end:.6f}"))
        self.assertTrue(loop.course.timeline.ends_saved)
        self.assertEqual([fact.split()[1:3] for fact in loop.facts("stack.")[:2]],
                         [["start", "train.py:3:main"], ["end", "train.py:41:main"]])

    def test_each_site_says_how_often_it_ran(self):
        self.check(lambda loop: (series("validate")(loop), loop.run("main:22 plot:1", 9)), evaluation=3)
        self.assertLessEqual({"other train.py:22:main 3 monitors", "backward train.py:12:main 13 -",
                              "evaluation train.py:20:main 3 monitors"}, {*self.loop.facts("site.")})

    def test_a_rare_line_counts_once_however_many_collectives_it_calls(self):
        def gather(loop):
            for seconds in (0.001, 0.01, 0.1, 0.2) * 5:
                loop.lasting(kinds.WAIT, seconds, "main:20 gather:2")
                loop.run("main:20 gather:3", seconds)

        self.check(gather, exposed_communication=1.555)
        self.assertLessEqual({"exposed_communication train.py:20:main 3 -", "other train.py:20:main 0 -"},
                             {*self.loop.facts("site.")})

    def test_samples_cannot_tell_that_a_short_line_is_rare(self):
        self.check(lambda loop: loop.run("main:20 get_batch:1", 0.05), data_wait=0.05)
        self.assertIn("data_wait train.py:20:main 0 own_loader", self.loop.facts("site."))


class Shares(Case):
    def test_the_line_that_follows_a_mark_gets_its_share_of_a_gap(self):
        loop, chance = Loop(), random.Random(0)
        interval = due = 0.05
        for _ in range(1000):
            loop.step()
            for stack, seconds in (("main:20 log:1", 0.015), ("main:21 augment:1", 0.085)):
                while due < seconds:
                    loop.passes(due)
                    loop.mark(Course.sample, Sample(loop.now, interval, stack_of(stack)))
                    seconds -= due
                    interval = due = chance.uniform(0.025, 0.075)
                loop.passes(seconds)
                due -= seconds
        loop.told()
        time, = (float(each.split()[0]) for each in loop.facts("stack.") if each.endswith(":log"))
        self.assertAlmostEqual(time, 15, delta=3)


class LongJobs(Case):
    def test_a_phase_is_written_again_when_its_name_changes(self):
        loop = Loop()
        loop.step()
        loop.infer("main:20 score:1", 5)
        loop.step()
        loop.course.publish(loop.now)
        loop.infer("main:20 score:1", 5)
        loop.step()
        self.assertAlmostEqual(recording.seconds_in(recording.lines_in(loop.text))["inference"], 10)
        for _ in range(9):
            loop.step()
        self.assertEqual([round(loop.told().get(each, 0)) for each in ("inference", "evaluation")],
                         [0, 10])

    def test_a_month_of_new_marks_and_stacks_keeps_the_heaviest_within_bounds(self):
        for module, name in ((kinds, "MOST_MARKS"), (kinds, "MOST_SPANS"), (kinds, "MOST_ROWS"),
                             (timeline, "MOST_KEPT")):
            patch = mock.patch.object(module, name, 40)
            patch.start()
            self.addCleanup(patch.stop)
        loop = Loop()
        for number in range(400):
            loop.step()
            loop.run("main:20 plot:1", 6000)
            loop.run(f"main:21 generated_{number}:1", 0.05)
            loop.lasting(kinds.WAIT, 0.05, f"main:22 generated_{number}:1")
        table = loop.course.table
        self.assertLessEqual(max(len(table.marks), len(table.spans)), 50)
        self.assertLessEqual(len(table.rows()) + len(loop.course.timeline._rows), 200)
        self.assertAlmostEqual(loop.told()["backward"], 400 * BACKWARD, 3)
        self.assertEqual(loop.facts("stack.")[0], "2400004.000 other train.py:20:main train.py:1:plot")

    def test_a_process_that_only_infers_keeps_little(self):
        with mock.patch.object(timeline, "MOST_KEPT", 40):
            loop = Loop()
            for _ in range(1000):
                loop.infer("main:20")
                loop.course.catch_up(loop.now)
        self.assertLessEqual(len(loop.course.timeline._rows), 50)


if __name__ == "__main__":
    unittest.main()
