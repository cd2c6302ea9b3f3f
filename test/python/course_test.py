"""The steps, samples and phases that follow from the marks of a training, by made-up clocks."""

from __future__ import annotations

import unittest

from made_up_loop import BACKWARD, FORWARD, SPARE, UPDATE, WAIT, Loop
from parajoule.phases import course, steps
from parajoule.phases import table as kinds
from parajoule.phases.course import Course
from parajoule.phases.graphs import Graph
from parajoule.phases.spans import TOGETHER
from parajoule.phases.steps import Input, Pass


class CourseTest(unittest.TestCase):
    def setUp(self) -> None:
        self.loop = Loop()

    def check(self, **phases: float) -> None:
        found = self.loop.told()
        self.assertEqual(set(found), set(phases))
        for phase, seconds in phases.items():
            self.assertAlmostEqual(found[phase], seconds, 4, phase)

    def check_training(self, steps: int, **more: float) -> None:
        self.check(data_wait=WAIT * steps, forward=FORWARD * steps, backward=BACKWARD * steps,
                   update=UPDATE * steps, **more)

    def test_a_plain_loop(self) -> None:
        self.loop.passes(5)  # to begin with
        self.loop.train(3)
        self.loop.train(2)
        self.check_training(5)
        self.assertEqual(self.loop.samples(), [64] * 5)

    def test_a_layer_or_a_sample_may_take_no_time(self) -> None:
        """The marks of threads can overtake each other."""
        mark, way = self.loop.place(kinds.CALL, "main:11", is_trained=True), Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.mark(Course.call, Input(1, 64, 0, mark=mark))
            self.loop.passes(FORWARD)
            self.loop.mark(Course.enter_layer)
            self.loop.mark(Course.leave_layer, ("Linear", True, mark))
            self.loop.mark(Course.leave, kinds.CALL)
            self.loop.passes(1e-9)
            self.loop.run("main:13", 0)
            self.loop.backward()
            self.loop.update()
        self.check_training(3)
        self.assertEqual(self.loop.facts("module"), [])

    def test_short_phases_keep_their_time(self) -> None:
        way = Pass()
        for _ in range(1000):
            self.loop.take(way, 8, 0.003)
            self.loop.passes(0.002)
            self.loop.begin_backward()
            self.loop.passes(0.004)
            self.loop.mark(Course.passed)
            self.loop.begin_update()
            self.loop.passes(0.001)
            self.loop.mark(Course.updated, 1)
        self.check(data_wait=3, forward=2, backward=4, update=1)
        self.assertLess(self.loop.text.count("P"), 200)
        self.assertEqual(self.loop.samples(), [8] * 1000)

    def test_an_evaluation_has_no_backward_pass(self) -> None:
        for _ in range(2):
            self.loop.train(2)
            self.loop.evaluate(3)
        self.check_training(4, evaluation=2 * 3 * (WAIT + FORWARD))

    def test_an_evaluation_that_is_broken_off(self) -> None:
        self.loop.train(2)
        self.loop.evaluate(3, ends=False)
        self.loop.train(2)
        self.check_training(4, evaluation=3 * (WAIT + FORWARD))

    def test_batches_that_are_taken_one_ahead(self) -> None:
        way = Pass()
        self.loop.take(way)
        for left in (2, 1, 0):
            self.loop.take(way, 64 if left else None, WAIT if left else 0)
            self.loop.compute()
            self.loop.update()
        self.check_training(3)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_all_batches_of_a_step_are_taken_first(self) -> None:
        for skipped in (0, 7):  # by a training that is resumed
            loop, way = Loop(), Pass()
            for batches in ([64] * (skipped + 4), [64, 64, None]):
                for samples in batches:
                    loop.take(way, samples)
                for _ in range(3):
                    loop.compute()
                loop.update()
            loop.told()
            self.assertEqual(loop.samples(), [3 * 64] * 2)

    def test_an_evaluation_that_is_left_after_its_only_batch(self) -> None:
        self.loop.train(2)
        self.loop.evaluate(1, Pass(gradients=False), ends=False)
        self.loop.train(2)
        self.check_training(4, evaluation=WAIT + FORWARD)
        self.assertEqual(self.loop.samples(), [64] * 4)

    def test_such_an_evaluation_between_batches_that_were_taken_together(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.take(way)
            self.loop.compute()
            self.loop.take(Pass(gradients=False), 7)
            self.loop.compute()
            self.loop.update()
        self.loop.told()
        self.assertEqual(self.loop.samples(), [2 * 64] * 3)

    def test_such_an_evaluation_in_a_training_without_a_loader(self) -> None:
        self.loop.step(16)
        self.loop.take(Pass(gradients=False), 7, stack="main:20")
        self.loop.infer("main:21")
        for _ in range(3):
            self.loop.step(16)
        self.check_computing(4, evaluation=WAIT + FORWARD)
        self.assertEqual((self.loop.samples(), self.loop.said()), ([16] * 4, []))

    def test_two_loaders_side_by_side(self) -> None:
        ways = Pass(), Pass()
        for _ in range(3):
            for way in ways:
                self.loop.take(way, 32, WAIT / 2)
            self.loop.compute()
            self.loop.update()
        self.check_training(3)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_several_passes_and_optimizers_for_a_step(self) -> None:
        way = Pass()
        for _ in range(3):
            for _ in range(2):
                self.loop.take(way, 32, WAIT / 2)
                self.loop.compute()
            self.loop.update(1)
            self.loop.update(2)
        self.check(data_wait=3 * WAIT, forward=6 * FORWARD, backward=6 * BACKWARD,
                   update=6 * UPDATE + 3 * SPARE)  # with the time between the two optimizers
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_an_optimizer_that_was_replaced_may_return(self) -> None:
        for optimizer, rows in (1, 8), (2, 6), (1, 5), (2, 3):
            for _ in range(2):
                self.loop.call(rows, 0)
                self.loop.backward()
                self.loop.update(optimizer)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [8, 8, 6, 6, 5, 5, 3, 3])

    def test_a_step_whose_batches_are_of_two_epochs(self) -> None:
        for number in range(12):
            if number % 4 == 0:
                way = Pass()
            self.loop.take(way)
            self.loop.compute()
            if number % 3 == 2:
                self.loop.update()
            if number % 4 == 3:
                self.loop.take(way, None, 0)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [3 * 64] * 4)

    def test_logging_between_accumulated_batches_is_no_update(self) -> None:
        self.loop.train(1)
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.compute()
            self.loop.passes(7)
            self.loop.take(way)
            self.loop.compute()
            self.loop.update()
        self.check(data_wait=7 * WAIT, forward=7 * FORWARD, backward=7 * BACKWARD,
                   update=4 * UPDATE)

    def test_an_evaluation_that_is_read_ahead(self) -> None:
        self.loop.train(2)
        way = Pass()
        self.loop.take(way, stack="main:30 ahead:1")
        for samples in (64, 64, None):
            self.loop.take(way, samples, stack="main:30 ahead:3")
            self.loop.infer("main:31")
        self.loop.train(2)
        self.check_training(4, evaluation=4 * WAIT + 3 * FORWARD)

    def test_without_a_loader_each_update_ends_a_step(self) -> None:
        for _ in range(4):
            self.loop.compute()
            self.loop.update()
        found = self.loop.told()
        self.assertAlmostEqual(found["forward"], 3 * (SPARE + FORWARD), 4)  # the first: start-up
        self.assertEqual(self.loop.samples(), [None] * 4)
        self.assertCountEqual(self.loop.said(), [course.NO_MODEL, steps.NO_INPUT])

    def test_a_closure_has_its_passes_within_the_step(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.begin_update()
            self.loop.compute()
            self.loop.passes(UPDATE)
            self.loop.mark(Course.updated, 1)
        self.check_training(3)

    def test_where_updates_are_not_seen_each_pass_is_a_step(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.compute()
            self.loop.passes(UPDATE)
        self.loop.take(way, None, 0.0001)
        self.assertAlmostEqual(self.loop.told()["update"], 3 * UPDATE)
        self.assertEqual(self.loop.samples(), [64] * 3)

    def test_what_follows_the_last_gradient_waits_for_other_ranks(self) -> None:
        way = Pass()
        for _ in range(3):
            self.loop.take(way)
            self.loop.passes(FORWARD)
            self.loop.begin_backward()
            self.loop.passes(BACKWARD)
            self.loop.mark(Course.computed)
            self.loop.passes(0.5)
            self.loop.mark(Course.passed)
            self.loop.update()
        self.check_training(3, exposed_communication=1.5)
        self.assertEqual(self.loop.column(3), ["0.500000"] * 3)

    def test_a_checkpoint_ends_an_evaluation(self) -> None:
        self.loop.train(2)
        self.loop.evaluate(3)
        self.loop.lasting(kinds.SAVE, 2, "main:20 check:9")
        self.loop.train(2)
        self.check_training(4, evaluation=3 * (WAIT + FORWARD), checkpoint=2)

    def test_a_step_that_fails_does_not_spoil_the_next(self) -> None:
        self.loop.train(2)
        self.loop.begin_update()  # and no end
        self.loop.train(2)
        self.loop.train(3)
        self.assertAlmostEqual(self.loop.told()["forward"], 7 * FORWARD)
        self.assertEqual(self.loop.samples(), [64] * 7)

    def check_computing(self, steps: int, **more: float) -> None:
        self.check(forward=FORWARD * steps, backward=BACKWARD * steps, update=UPDATE * steps,
                   **more)

    def test_loading_without_a_loader_is_no_forward_pass(self) -> None:
        for _ in range(4):
            self.loop.passes(WAIT)
            self.loop.step(16, 128)
        self.check_computing(4)
        self.assertEqual((self.loop.samples(), self.loop.column(4)), ([16] * 4, ["128"] * 4))
        self.assertEqual(self.loop.said(), [])

    def test_accumulation_without_a_loader(self) -> None:
        for _ in range(3):
            self.loop.call(16, 32)
            self.loop.compute()
            self.loop.passes(WAIT)
            self.loop.step(8, 16)
        self.check(forward=6 * FORWARD, backward=6 * BACKWARD, update=3 * UPDATE)
        self.assertEqual((self.loop.samples(), self.loop.column(4)), ([24] * 3, ["48"] * 3))

    def test_passes_are_soon_written_as_steps_if_no_optimizer_was_made(self) -> None:
        for has_optimizer, least, most in ((False, 15, 20), (True, 0, 0)):
            loop = Loop(has_optimizer)
            for _ in range(20):
                loop.call()
                loop.begin_backward()
                loop.passes(0.5)
                loop.mark(Course.passed)
            self.assertTrue(least <= len(loop.samples()) <= most, loop.samples())

    def test_a_long_loop_without_an_optimizer_is_written_as_it_goes(self) -> None:
        for _ in range(course.ACCUMULATED + 100):
            self.loop.passes(0.02)
            self.loop.call()
            self.loop.begin_backward()
            self.loop.passes(0.001)
            self.loop.mark(Course.passed)
        self.assertGreater(len(self.loop.samples()), course.ACCUMULATED)
        self.loop.told()
        last = [line for line in self.loop.text.splitlines() if line[0] == "P"][-1]
        self.assertAlmostEqual(float(last.split()[2]), self.loop.now, delta=TOGETHER)

    def test_a_trial_call_trains_nothing(self) -> None:
        for _ in range(2):
            self.loop.call(1, 5)
            self.loop.step(16, 80)
            self.loop.step(16, 80)
        self.loop.told()
        self.assertEqual((self.loop.samples(), self.loop.column(4)), ([16] * 4, ["80"] * 4))

    def test_nor_do_calls_that_get_no_gradient(self) -> None:
        for _ in range(4):
            self.loop.step(16, 80)
            for _ in range(2):
                self.loop.call(7, 35, FORWARD, "main:20", is_trained=False)
        self.loop.told()
        self.assertEqual((self.loop.samples(), self.loop.column(4)), ([16] * 4, ["80"] * 4))

    def test_the_tokens_of_repeated_calls_add_up(self) -> None:
        for _ in range(3):
            self.loop.call(16, 80)
            self.loop.step(16, 80)
        self.loop.told()
        self.assertEqual(sum(map(int, self.loop.column(4))), 6 * 80)

    def test_batches_that_are_skipped_or_taken_far_ahead(self) -> None:
        way = Pass()
        for taken in (4, 1, 2, 0, 0):
            for _ in range(taken):
                self.loop.take(way)
            self.loop.step()
        self.loop.told()
        self.assertEqual((self.loop.samples(), self.loop.said()), ([64] * 5, []))

    def test_cached_batches_whose_rows_are_no_samples(self) -> None:
        way = Pass()
        for cached in (False, False, True):
            if not cached:
                self.loop.take(way)
            self.loop.step(1000)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [64, 64, None])
        self.assertEqual(self.loop.said(), [steps.OTHER_ROWS, steps.NO_FIT])

    def test_waits_within_a_forward_pass(self) -> None:
        for _ in range(3):
            self.loop.call()
            self.loop.passes(FORWARD)
            self.loop.lasting(kinds.WAIT, 0.5, "main:11 gather:1")
            self.loop.backward()
            self.loop.update()
        self.check_computing(3, exposed_communication=1.5)
        self.assertEqual(self.loop.column(3), ["0.500000"] * 3)

    def microbatch(self, seconds: float) -> None:
        mark = self.loop.place(kinds.CALL, "main:11", is_trained=True)
        self.loop.mark(Course.microbatch, (0, 1, Input(1, 8, 0, mark=mark)))
        self.loop.passes(seconds)
        self.loop.mark(Course.leave, kinds.CALL)

    def test_microbatches_of_a_pipeline_are_no_update(self) -> None:
        for _ in range(2):
            for _ in range(3):
                self.microbatch(FORWARD)
                self.loop.backward()
            self.loop.update()
        self.check(forward=6 * FORWARD, backward=6 * BACKWARD, update=2 * UPDATE)
        self.assertEqual(self.loop.samples(), [24] * 2)

    def test_a_stage_waits_for_its_replicas(self) -> None:
        self.microbatch(0)
        self.loop.begin_backward()
        self.loop.begin_backward("main:12 inner:1")
        self.loop.passes(BACKWARD)
        self.loop.mark(Course.computed)
        self.loop.passes(WAIT)
        self.loop.mark(Course.passed)
        self.loop.mark(Course.passed)
        self.loop.update()
        self.check(backward=BACKWARD, exposed_communication=WAIT, update=UPDATE)

    def test_an_evaluation_without_a_loader_ends_with_the_next_epoch(self) -> None:
        for _ in range(2):
            way = Pass()
            self.loop.take(way)
            self.loop.step()
            self.loop.take(way, None, 0)
            for _ in range(3):
                self.loop.infer("main:20 validate:3")
        self.check(data_wait=2 * WAIT, forward=2 * FORWARD, backward=2 * BACKWARD,
                   update=2 * UPDATE, evaluation=6 * FORWARD)

    def test_a_short_checkpoint_stays_between_its_steps(self) -> None:
        self.loop.step()
        begin = self.loop.now
        self.loop.lasting(kinds.SAVE, 0.002, "main:20")
        self.loop.step()
        self.loop.told()
        self.assertIn(f"P {begin:.6f} {begin + 0.002:.6f} checkpoint", self.loop.text)

    def test_each_replay_repeats_what_was_captured(self) -> None:
        for has_update in (False, True):
            loop = self.loop = Loop()
            loop.step(4, 64)
            graph = Graph()
            loop.mark = lambda call, about=None, graph=graph: graph.note(call, about)
            loop.call(4, 64)
            loop.begin_backward()
            loop.mark(Course.passed)
            if has_update:
                loop.begin_update()
                loop.mark(Course.updated, 1)
            del loop.mark
            for _ in range(9):
                self.replay(graph)
                if not has_update:
                    loop.update()
            self.check(forward=FORWARD, backward=BACKWARD, graph_replay=18,
                       update=UPDATE * (1 if has_update else 10))
            self.assertEqual((loop.samples(), loop.column(4), loop.said()), ([4] * 10, ["64"] * 10, []))

    def replay(self, graph: Graph) -> None:
        self.loop.mark(Course.replay, (graph, self.loop.place(kinds.REPLAY, "main:13")))
        self.loop.passes(2)
        self.loop.mark(Course.replayed, graph)

    def test_a_graph_of_unknown_content_leaves_the_samples_unknown(self) -> None:
        self.loop.step()
        self.replay(Graph())
        self.loop.update()
        self.check(forward=FORWARD, backward=BACKWARD, graph_replay=2, update=2 * UPDATE)
        self.assertEqual(self.loop.samples(), [64, None])
        self.assertIn(course.REPLAYED, self.loop.said())

    def test_a_learner_that_acts_with_gradients_trains_on_its_other_input(self) -> None:
        for _ in range(3):
            self.loop.call(1, stack="main:8", model=2, is_trained=False)
            self.loop.step(256)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [256] * 3)

    def test_a_pass_without_an_optimizer_is_a_step_before_its_checkpoint(self) -> None:
        self.loop.call()
        self.loop.compute()
        self.loop.lasting(kinds.SAVE, 1, "main:20")
        self.loop.told()
        self.assertEqual(self.loop.samples(), [64])
        self.assertAlmostEqual(float(self.loop.column(1)[0]), self.loop.now - 1)

    def test_a_loop_that_prefetches_and_evaluates_on_a_part_of_its_loader(self) -> None:
        way = Pass()
        self.loop.take(way, stack="main:2")
        for _ in range(3):
            self.loop.evaluate(2, Pass(gradients=False), ends=False)
            self.loop.call(tokens=640, seconds=FORWARD)
            self.loop.take(way, seconds=0.5)
            self.loop.backward()
            self.loop.update()
        self.check_computing(3, data_wait=1.5, evaluation=6 * (WAIT + FORWARD))
        self.assertEqual((self.loop.samples(), self.loop.column(4)), ([64] * 3, ["640"] * 3))

    def test_a_loader_of_noise_adds_no_samples(self) -> None:
        signals, noises = Pass(), Pass()
        for _ in range(3):
            self.loop.take(signals, 8)
            self.loop.take(noises, 4, stack="main:9")
            self.loop.step(16)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [8] * 3)

    def test_the_time_between_the_calls_of_a_closure_belongs_to_the_update(self) -> None:
        self.loop.begin_update()
        for _ in range(3):
            self.loop.call()
            self.loop.compute()
            self.loop.passes(UPDATE)
        self.loop.mark(Course.updated, 1)
        self.check_computing(3)

    def test_who_trains_nothing_writes_nothing(self) -> None:
        self.loop.evaluate(1000)
        self.assertEqual(self.loop.told(), {})
        self.assertEqual(self.loop.text, "")


class SkippedBatches(unittest.TestCase):
    def test_batches_without_a_backward_pass_of_their_own_get_a_warning(self) -> None:
        for takes, said in ((1, []), (2, [steps.MAY_SKIP])):
            loop, way = Loop(), Pass()
            for _ in range(4):
                for call in range(2):
                    if call < takes:
                        loop.take(way)
                    loop.call()
                loop.compute()
                loop.update()
            loop.told()
            self.assertEqual(loop.said(), said)

    def test_so_do_backward_passes_without_a_batch_of_their_own(self) -> None:
        for takes, said in ((2, []), (1, [steps.MAY_REPEAT])):
            loop, way = Loop(), Pass()
            for _ in range(4):
                for number in range(2):
                    if number < takes:
                        loop.take(way)
                    loop.compute()
                loop.update()
            loop.told()
            self.assertEqual(loop.said(), said)


if __name__ == "__main__":
    unittest.main()
