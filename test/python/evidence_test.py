"""The evidence by which `measure --torch` names time: callers, modes, graphs, samples and facts.

    evidence_test.py [CLASS...]     Compiled needs PyTorch 2.1, and Scripts one with TorchScript

MadeUp has clocks of its own. The other programs are real, and compared with what they have slept.
"""

import contextlib
import gc
import os
import sys
import threading
import time
import types
import unittest
import weakref
from unittest import mock

from marks_test import NAP, Slow, loader, recorded, train  # isort: skip

import torch
from course_test import BACKWARD, FORWARD, UPDATE, Loop
from parajoule.phases import compilation, course, marks, stacks
from parajoule.phases.course import Course
from parajoule.phases.graphs import Graph
from parajoule.phases.guard import Guard
from parajoule.phases.purposes import ROLLOUT
from parajoule.phases.stacks import Sample
from parajoule.phases.steps import Input, Pass
from torch import nn
from torch.utils.data import DataLoader

LINE = ("train.py:7:main",)


class MadeUp(unittest.TestCase):
    def setUp(self):
        self.loop = Loop()

    def check(self, steps, **phases):
        phases = {"forward": steps * FORWARD, "backward": steps * BACKWARD, "update": steps * UPDATE,
                  **phases}
        self.assertEqual({name: round(time, 4) for name, time in self.loop.told().items()},
                         {name: round(time, 4) for name, time in phases.items()})

    def infer(self, calls, purpose=course.INFERENCE, between=0.0):
        for call in range(calls):
            self.loop.passes(between if call else 0)
            self.loop.lasting(Course.infer, Course.inferred, 1, purpose)

    def sample(self, seconds, rests=False, ago=0.0):
        since = self.loop.now
        self.loop.passes(seconds)
        at = self.loop.now - ago
        self.loop.mark(Course.sample, Sample(at, seconds, LINE, since if rests else at))

    def test_a_rollout_includes_its_environment(self):
        self.loop.step()
        self.infer(5, ROLLOUT, between=2)
        self.loop.passes(2)
        self.loop.step()
        self.check(2, inference=5 + 5 * 2)

    def test_what_lies_between_two_teachers_is_no_inference(self):
        self.loop.step()
        self.infer(2, between=3)
        self.loop.step()
        self.check(2, inference=2)

    def test_an_evaluation_within_a_rollout(self):
        self.loop.step()
        for calls, purpose in ((3, ROLLOUT), (4, course.EVALUATION), (2, ROLLOUT),
                               (1, course.EVALUATION), (2, ROLLOUT)):
            self.infer(calls, purpose)
        self.loop.step()
        self.check(2, inference=8, evaluation=4)

    def test_a_mode_that_changes_in_every_step_shows_no_evaluation(self):
        for _ in range(10):
            self.loop.mark(Course.evaluate)
            self.infer(3)
            self.loop.mark(Course.train)
            self.loop.step()
        self.check(10, inference=8 * 3, evaluation=3)

    def test_a_pause_ends_an_evaluation(self):
        self.loop.step()
        self.loop.mark(Course.evaluate)
        self.infer(2)
        self.sample(5)  # the metrics
        self.sample(100, rests=True)
        self.loop.mark(Course.train)
        self.loop.step()
        self.check(2, evaluation=2 + 5)

    def test_compilation_within_an_evaluation_stays_compilation(self):
        self.loop.step()
        self.loop.mark(Course.evaluate)
        self.loop.mark(Course.infer, course.INFERENCE)
        self.loop.lasting(Course.prepare, Course.prepared, 30, Graph())
        self.loop.passes(1)
        self.loop.mark(Course.inferred)
        self.loop.mark(Course.train)
        self.check(1, compilation=30, evaluation=1)

    def test_each_replay_repeats_what_was_captured(self):
        passes = [(Course.call, Input(1, 4, 64)), (Course.backward, None), (Course.passed, None)]
        for update in ([], [(Course.update, 1), (Course.updated, 1)]):
            self.loop, graph = Loop(), Graph()
            for mark, about in passes + update:
                graph.note(mark, about)
            self.loop.step(4, 64)
            for _ in range(9):
                self.loop.lasting(Course.replay, Course.replayed, 2, graph)
                if not update:
                    self.loop.update()
            self.check(1, graph_replay=18, update=UPDATE * (1 if update else 10))
            self.assertEqual((self.loop.samples(), self.loop.column(4), self.loop.said()),
                             ([4] * 10, ["64"] * 10, []))

    def test_a_graph_of_unknown_content_leaves_the_samples_unknown(self):
        self.loop.step()
        self.loop.lasting(Course.replay, Course.replayed, 2, Graph())
        self.loop.update()
        self.check(1, graph_replay=2, update=2 * UPDATE)
        self.assertEqual(self.loop.samples(), [64, None])
        self.assertIn(course.REPLAYED, self.loop.said())

    def test_a_sample_gets_the_phase_that_its_time_turns_out_to_have(self):
        self.loop.step()
        self.sample(0.5)
        self.loop.call()
        self.sample(7)
        self.loop.compute()
        self.loop.update()
        way = Pass()
        self.loop.take(way)
        self.sample(3)
        self.loop.take(way, None)
        self.assertEqual([*self.loop.course.stacks.facts().values()],
                         ["3.000 evaluation train.py:7:main", "0.500 other train.py:7:main"])

    def test_loading_between_the_forward_and_the_backward_pass_is_neither(self):
        self.loop.step()
        for step in range(10):
            self.loop.call()
            self.loop.passes(FORWARD)
            self.loop.mark(Course.called)
            self.loop.passes(0.02)
            if step % 2 == 0:
                self.loop.mark(Course.sample, Sample(self.loop.now, 0.08, LINE, 0, course.OTHER))
            self.loop.passes(0.02)
            self.loop.lasting(Course.backward, Course.passed, BACKWARD)
            self.loop.update()
        self.check(11)
        self.assertEqual(self.loop.course.stacks.facts(), {"stack.0": "0.400 other train.py:7:main"})

    def test_a_learner_that_acts_with_gradients_trains_on_its_larger_input(self):
        for _ in range(3):
            self.loop.mark(Course.call, Input(2, 1, 0))
            self.infer(1, ROLLOUT)
            self.loop.step(256)
        self.loop.told()
        self.assertEqual(self.loop.samples(), [256] * 3)

    def test_a_pass_without_an_optimizer_is_a_step_before_its_checkpoint(self):
        self.loop.call()
        self.loop.compute()
        self.loop.lasting(Course.enter, Course.leave, 1, "checkpoint")
        self.loop.told()
        self.assertEqual(self.loop.samples(), [64])
        self.assertAlmostEqual(float(self.loop.column(1)[0]), self.loop.now - 1)

    def test_a_loop_that_prefetches_and_evaluates_on_a_part_of_its_loader(self):
        way = Pass()
        self.loop.take(way)
        for _ in range(3):
            self.loop.mark(Course.evaluate)
            validation = Pass(gradients=False)
            for _ in range(2):
                self.loop.take(validation, seconds=0)
                self.infer(1)
            self.loop.mark(Course.train)
            self.loop.call(tokens=640)
            self.loop.passes(FORWARD)
            self.loop.take(way, seconds=0.5)
            self.loop.lasting(Course.backward, Course.passed, BACKWARD)
            self.loop.update()
        self.check(3, data_wait=1.5, evaluation=4)
        self.assertEqual((self.loop.samples(), self.loop.column(4)), ([64] * 3, ["640"] * 3))

    def test_batches_that_a_teacher_labels_for_the_next_steps_are_no_evaluation(self):
        for _ in range(3):
            self.loop.mark(Course.evaluate)
            way = Pass(gradients=False)
            for _ in range(4):
                self.loop.take(way)
                self.infer(1)
            self.loop.mark(Course.train)
            for _ in range(4):
                self.loop.step()
        self.assertNotIn("evaluation", self.loop.told())

    def test_the_time_between_the_calls_of_a_closure_belongs_to_the_update(self):
        self.loop.mark(Course.update, 1)
        for _ in range(3):
            self.loop.call()
            self.loop.compute()
            self.loop.passes(UPDATE)
        self.loop.mark(Course.updated, 1)
        self.check(3)

    def test_a_line_is_not_to_blame_while_the_gpu_is_behind(self):
        self.loop.step()
        self.sample(0.5, ago=0.6)
        self.loop.step()
        self.assertEqual(self.loop.course.stacks.facts(), {})

    def test_a_month_of_new_stacks_keeps_the_heaviest_within_a_bound(self):
        times = stacks.StackTimes()
        for number in range(5 * stacks.MOST_STACKS):
            for stack in (LINE, (f"generated.py:{number}:f",)):
                times.add(Sample(0, 0.05, stack, 0), "other")
            times.name("other", is_held=False)
        self.assertLessEqual(len(times._times), stacks.MOST_STACKS)
        self.assertEqual(len(times.facts()), stacks.TOLD_STACKS)
        self.assertEqual(times.facts()["stack.0"], "500.000 other train.py:7:main")


def between_steps(work, steps=3):
    """Records a training of a slow model, which does `work` with it after each step."""
    def batches(model):
        for _ in range(steps):
            yield torch.ones(4, 4)
            work(model)

    model = Slow(4, 1)
    return recorded(lambda: train(batches(model), model))


@torch.no_grad()
def call_twice(model):
    model(torch.ones(9, 4))
    model(torch.ones(9, 4))


def between_modes(model):
    model.eval()
    call_twice(model)
    model.train()


class Names(unittest.TestCase):
    def check(self, work, phase, other):
        times = between_steps(work).times
        self.assertGreaterEqual(times[phase], 6 * NAP)
        self.assertNotIn(other, times)

    def test_calls_without_evidence_are_inference_whatever_the_training_is_called(self):
        def train_and_evaluate():
            self.check(call_twice, "inference", "evaluation")

        train_and_evaluate()

    def test_a_rollout_in_the_mode_for_evaluation(self):
        def collect_rollouts(model):
            between_modes(model)

        self.check(collect_rollouts, "inference", "evaluation")

    def test_a_learner_that_only_evaluates_collects_its_data_so(self):
        def evaluate(model):
            between_modes(model)

        self.check(evaluate, "evaluation", "inference")
        sys.modules["gymnasium"] = types.ModuleType("gymnasium")
        self.addCleanup(sys.modules.pop, "gymnasium")
        self.check(evaluate, "inference", "evaluation")

    def test_a_learner_acts_and_evaluates_without_no_grad(self):
        def act(model):
            model(torch.ones(4))
            model(torch.ones(1, 4))

        def eval_policy(model):
            act(model)

        self.assertNotIn("inference", between_steps(act).times)
        sys.modules["gymnasium"] = types.ModuleType("gymnasium")
        self.addCleanup(sys.modules.pop, "gymnasium")
        times = between_steps(lambda model: (act(model), eval_policy(model)), steps=4).times
        self.assertGreaterEqual(min(times["inference"], times["evaluation"]), 6 * NAP)
        for sizes in ([1, 1, 1], [4, 4, 1]):
            batches = [torch.ones(size, 4) for size in sizes]
            self.assertNotIn("inference", recorded(lambda: train(batches, Slow(4, 1))).times)  # noqa: B023

    def test_only_a_call_after_the_update_validates_a_whole_graph_without_no_grad(self):
        def told_of(role):
            def program():
                for _ in range(8):
                    targets = model.eval()(features) if role == "targets" else 0
                    descend(model.train()(features) - targets)
                    outputs = None if role == "targets" else model.eval()(features)
                    if role == "training":
                        descend(outputs)
                assert not weakref.getweakrefcount(features), "PyTorch could not swap it"

            return recorded(program)

        def descend(outputs):
            outputs.sum().backward()
            optimizer.step()

        model, features = Slow(4, 1), torch.ones(4, 4)
        optimizer = torch.optim.SGD(model.parameters(), 0.1)
        self.assertGreaterEqual(told_of("validation").times["evaluation"], 7 * NAP)
        self.assertGreaterEqual(told_of("targets").times["forward"], 13 * NAP)
        self.assertEqual(told_of("training").samples, [4] * 16)

    def test_an_encoder_with_a_head_validates_a_whole_graph_too(self):
        def program():
            both, features = nn.ModuleList([Slow(4, 4), nn.Linear(4, 1)]), torch.ones(4, 4)
            optimizer = torch.optim.SGD(both.parameters(), 0.1)
            for _ in range(8):
                both.train()[1](both[0](features)).sum().backward()
                optimizer.step()
                both.eval()[1](both[0](features))

        told = recorded(program)
        self.assertGreaterEqual(told.times["evaluation"], 7 * NAP)
        self.assertEqual(told.samples, [4] * 8)

    def test_an_evaluation_without_no_grad_may_end_the_program(self):
        def program(calls):
            model = Slow(4, 1)
            train([torch.ones(4, 4)] * 3, model)
            model.eval()
            for _ in range(calls):
                model(torch.ones(9, 4))

        self.assertGreaterEqual(recorded(lambda: program(5)).times["evaluation"], 5 * NAP)
        self.assertNotIn("evaluation", recorded(lambda: program(0)).times)

    def test_our_own_work_is_no_function_that_a_line_has_called(self):
        def innermost(stack):
            return stack[-1].rpartition(":")[2]

        def look():
            return stacks.Sampler({}).sample(threading.get_ident()).stack

        self.assertEqual(innermost(look()), "look")
        self.assertEqual(innermost(Guard().call(look)), self._testMethodName)

    def test_a_reentrant_checkpoint_is_a_forward_pass(self):
        def loss(model, x):
            return torch.utils.checkpoint.checkpoint(model, x.requires_grad_(),
                                                     use_reentrant=True).sum()

        times = recorded(lambda: train(loader(), Slow(4, 1), loss)).times
        self.assertGreaterEqual(times["forward"], 4 * NAP)
        self.assertNotIn("inference", times)

    def test_saving_that_needs_more_than_torch_save_is_a_checkpoint(self):
        keras = types.ModuleType("keras.src.saving.saving_api")
        keras.save_model = keras.save_weights = lambda _: time.sleep(2 * NAP)
        ultralytics = types.ModuleType("ultralytics.engine.trainer")
        ultralytics.BaseTrainer = type("BaseTrainer", (), {"save_model": keras.save_model})
        for module in (keras, ultralytics):
            marks.ATTACH[module.__name__](module)
        for save in (keras.save_model, keras.save_weights, ultralytics.BaseTrainer.save_model):
            self.check(save, "checkpoint", "evaluation")

    def test_a_stack_begins_at_the_line_of_the_loop(self):
        def program():
            source = ("def get_batch():\n    while not is_sampled(): time.sleep(0.01)\n"
                      "def main():\n    for x in loader():\n        loss = model(x).sum()\n"
                      "        get_batch()\n        loss.backward()\n        optimizer.step()\n")
            model, tick, ticks = nn.Linear(4, 1), marks._recorder._ticker._tick, []
            marks._recorder._ticker._tick = lambda: (tick(), ticks.append(1))
            names = {"model": model, "optimizer": torch.optim.SGD(model.parameters(), 0.1),
                     "time": time, "loader": loader,
                     "is_sampled": lambda: (not marks._recorder.trains
                                            or len(ticks) > 1 and not ticks.clear())}
            exec(compile(source, "a b:%é\n.py", "exec"), names)  # noqa: S102 - our own text
            names["main"]()

        file = "a%20b%3A%25%C3%A9%0A.py"
        self.assertEqual(recorded(program).facts["stack.0"].split()[1:],
                         ["other", f"{file}:6:main", f"{file}:2:get_batch"])

    def test_no_frame_of_another_thread_is_read_without_pythons_lock(self):
        def program():
            sys._is_gil_enabled, sys._current_frames = lambda: False, mock.Mock()
            train(loader(8))
            return marks._recorder._sampler.sample(threading.get_ident()).stack, sys._current_frames.called

        told = recorded(program)
        self.assertEqual((told.result, told.said), (((), False), [stacks.NO_SAMPLES]))
        self.assertEqual(told.samples, [4, 4])


class Threads(unittest.TestCase):
    @staticmethod
    def in_thread(function):
        thread = threading.Thread(target=function)
        thread.start()
        return thread

    def test_trials_after_each_other_all_count(self):
        def program():
            ended = threading.Event()
            for _ in range(3):
                self.in_thread(lambda: train(loader())).join()
                self.in_thread(ended.wait)  # so that the next trial gets another identifier
            ended.set()

        told = recorded(program)
        self.assertEqual((told.samples, told.said), ([4] * 15, []))

    def test_the_first_batches_of_each_thread_count(self):
        def accumulated(model, parts):
            model(parts[0]).sum().backward()
            return model(parts[1]).sum()

        def program():
            for _ in range(3):
                self.in_thread(lambda: train(zip(*[iter(loader(7))] * 2), loss=accumulated)).join()

        told = recorded(program)
        self.assertEqual((told.samples, told.said), ([7] * 3, []))

    def test_a_thread_that_only_replays_a_graph_trains_too(self):
        class Captured:
            capture_begin = capture_end = replay = lambda self: None

        def capturing(graph):
            yield torch.ones(4, 4)
            graph.capture_begin()
            yield torch.ones(4, 4)
            graph.capture_end()

        def program(is_alone):
            compilation.attach_graphs(Captured, marks._recorder, set())
            graph, ended = Captured(), threading.Event()
            if is_alone:
                self.in_thread(lambda: train(capturing(graph))).join()
            else:
                train(capturing(graph))
            self.in_thread(ended.wait)  # so that the next thread gets another identifier
            self.in_thread(lambda: [graph.replay() for _ in range(3)]).join()
            ended.set()

        told = recorded(lambda: program(is_alone=True))
        self.assertEqual((told.samples, told.said), ([4] * 4, []))
        self.assertEqual(recorded(lambda: program(is_alone=False)).said, [course.THREADS])

    def test_trials_at_once_get_a_warning_and_no_samples(self):
        def program():
            train(loader())
            self.in_thread(lambda: train(loader())).join()

        told = recorded(program)
        self.assertEqual(told.said, [course.THREADS])
        self.assertIn(None, told.samples)


class Forks(unittest.TestCase):
    def test_a_child_that_is_forked_during_a_sample_collects_its_garbage(self):
        def fork():
            child = os.fork()
            if child == 0:
                os._exit(gc.isenabled())
            statuses.append(os.WEXITSTATUS(os.waitpid(child, 0)[1]))
            return {}

        statuses = []
        with mock.patch.object(sys, "_current_frames", fork):
            stacks.Sampler({}).sample(0)
        self.assertEqual(statuses, [1])

    def test_a_thread_of_a_child_is_not_within_the_model_of_one_of_its_parent(self):
        model, within = nn.Linear(4, 1), threading.Barrier(2)
        model.forward = lambda: (within.wait(), within.wait())
        thread = Threads.in_thread(model)
        within.wait()
        try:
            # The child has threads of its own by now, so the identifier is looked up.
            told = recorded(lambda: (train(loader()), thread.ident in marks._models.inside)[1])
        finally:
            within.wait()
        self.assertFalse(told.result)


def with_a_worker(samples, **options):
    return DataLoader(samples, 4, num_workers=1, multiprocessing_context="fork", **options)


class Facts(unittest.TestCase):
    def test_settings(self):
        def program():
            torch.set_num_threads(3)
            train(loader(4))
            with torch.autograd.set_detect_anomaly(True):
                train(loader(12))

        facts = recorded(program).facts
        self.assertEqual([facts[key] for key in ("threads", "device", "passes", "anomaly_passes")],
                         ["3", "cpu", "4", "3"])
        self.assertGreater(float(facts["cores"]), 0)

    def test_workers_that_start_again(self):
        def program(is_persistent):
            batches = DataLoader(torch.ones(8, 4), 4, num_workers=1, multiprocessing_context="fork",
                                 worker_init_fn=lambda _: time.sleep(NAP),
                                 persistent_workers=is_persistent)
            train(batch for _ in range(3) for batch in batches)

        facts = recorded(lambda: program(False)).facts
        self.assertEqual([facts[f"loader_{key}"] for key in ("workers", "restarts", "batches")],
                         ["1", "2", "6"])
        self.assertGreaterEqual(float(facts["loader_restart_seconds"]), 2 * NAP)
        self.assertNotIn("evaluation_restarts", facts)
        self.assertEqual(recorded(lambda: program(True)).facts["loader_restarts"], "0")

    def test_a_persistent_loader_that_is_made_for_each_epoch_starts_again(self):
        facts = recorded(lambda: train(batch for _ in range(3) for batch in with_a_worker(
            torch.ones(8, 4), persistent_workers=True))).facts
        self.assertEqual((facts["loader_restarts"], facts["loader_is_persistent"]), ("2", "1"))

    def test_loading_the_first_batch_is_no_part_of_a_restart(self):
        def program():
            batches = with_a_worker(torch.ones(4, 4),
                                    collate_fn=lambda rows: time.sleep(5 * NAP) or torch.stack(rows))
            train(batch for _ in range(3) for batch in batches)

        told = recorded(program)
        self.assertLessEqual(float(told.facts["loader_restart_seconds"]),
                             told.times["data_wait"] - 3 * 4 * NAP)

    def test_only_the_evaluations_of_one_data_set_start_their_workers_again(self):
        def program(before, during):
            model = nn.Linear(4, 1)
            for batches in before:
                list(batches)
            for batches in during:
                train(loader(8), model)
                with torch.no_grad():
                    for batch in batches:
                        model(batch)

        one, other = (with_a_worker(torch.ones(8, 4), worker_init_fn=lambda _: time.sleep(NAP))
                      for _ in range(2))
        facts = recorded(lambda: program([], [one] * 3)).facts
        self.assertEqual((facts["evaluation_restarts"], facts["loader_restarts"]), ("2", "0"))
        self.assertGreaterEqual(float(facts["evaluation_restart_seconds"]), NAP)
        self.assertNotIn("evaluation_restarts", recorded(lambda: program([one] * 3, [one, other])).facts)
        kept = with_a_worker(torch.ones(8, 4), persistent_workers=True)
        self.assertNotIn("evaluation_restarts", recorded(lambda: program([], [kept] * 3)).facts)

    def test_of_two_loaders_the_settings_are_those_of_the_slow_one(self):
        def program():
            slow = DataLoader(torch.ones(40, 4), 4,
                              collate_fn=lambda rows: time.sleep(5 * NAP) or torch.stack(rows))
            train(one + other for one, other in zip(slow, with_a_worker(torch.ones(40, 4))))

        self.assertEqual(recorded(program).facts["loader_workers"], "0")

    def test_all_reduces_that_no_update_follows(self):
        def program(uses_no_sync):
            model = nn.parallel.DistributedDataParallel(nn.Linear(4, 1))
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for number in range(1, 101):
                with model.no_sync() if uses_no_sync and number % 4 else contextlib.nullcontext():
                    model(torch.ones(2, 4)).sum().backward()
                if number % 4 == 0:
                    optimizer.step()

        for uses_no_sync, share in ((False, 0.75), (True, 0)):
            told = recorded(lambda: program(uses_no_sync), 2)[0]  # noqa: B023 - it is called at once
            self.assertAlmostEqual(float(told.facts["needless_all_reduces"]), share, delta=0.02)
            self.assertEqual("no_sync" in told.facts, uses_no_sync)

    def test_the_memory_has_few_points_however_long_the_training(self):
        def program():
            kept = []
            train(kept.append(torch.ones(1 << 16)) or torch.ones(4, 4) for _ in range(200))

        steps_between, *points = map(int, recorded(program).facts["host_memory"].split())
        self.assertEqual((steps_between, len(points)), (16, 12))
        self.assertGreater(points[-1] - points[5], 6 * 16 * (1 << 18) / 2)


class Scripts(unittest.TestCase):
    def test_scripted_models_and_layers_are_observed_too(self):
        def program():
            layer = torch.jit.trace(nn.Linear(4, 1), torch.ones(4, 4))
            for model in (nn.Sequential(layer), layer):
                train(loader(8), model)

        for told in recorded(program, 2):
            self.assertEqual((told.samples, told.said), ([4] * 4, []))


class Compiled(unittest.TestCase):
    def test_each_compilation_is_seen_with_the_argument_that_has_changed(self):
        class Model(nn.Linear):
            def forward(self, features, scale):
                return super().forward(features) * scale

        def backend(graph, _inputs):
            time.sleep(5 * NAP)
            return graph.forward

        def program():
            model = torch.compile(Model(4, 1), backend=backend, dynamic=False)
            train((torch.ones(rows, 4) for rows in range(2, 8)), model,
                  lambda model, x: model(x, 2).sum())

        told = recorded(program)
        self.assertEqual(told.samples, [*range(2, 8)])
        self.assertGreaterEqual(told.times["compilation"], 30 * NAP)
        self.assertLess(told.times["forward"], told.times["compilation"])
        self.assertEqual([told.facts[key] for key in ("compilations", "changing_argument")],
                         ["6", "6 shapes features"])
        self.assertGreaterEqual(float(told.facts["recompilation_seconds"]), 25 * NAP)


if __name__ == "__main__":
    unittest.main()
