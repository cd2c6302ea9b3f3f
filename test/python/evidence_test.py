"""The evidence by which `measure --torch` names time: callers, gradients, inputs and samples.

    evidence_test.py [CLASS...]     Graphs and Compiled need PyTorch 2.1, Scripts TorchScript

The programs are real, and compared with what they have slept.
"""

import contextlib
import functools
import gc
import os
import pickle
import sys
import threading
import time
import unittest
import warnings
import weakref
from unittest import mock

from marks_test import NAP, Slow, loader, recorded, train  # isort: skip

import torch
from parajoule.phases import compilation, conditions, course, marks, stacks
from parajoule.phases.guard import Guard
from parajoule.phases.table import Table
from torch import nn
from torch.utils.data import DataLoader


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


def with_rollouts(learns_from_them):
    """Returns the times of a learner that plays before every fourth step."""
    def play(model):
        states = torch.randn(8, 4)
        with torch.no_grad():
            for state in states:
                model(state)
        return states if learns_from_them else torch.randn(8, 4)

    def batches(model):
        for _ in range(3):
            yield from play(model).flip(0).split(2)

    model = Slow(4, 1)
    return recorded(lambda: train(batches(model), model)).times


class Names(unittest.TestCase):
    def check(self, work, phase, other):
        times = between_steps(work).times
        self.assertGreaterEqual(times[phase], 6 * NAP)
        self.assertNotIn(other, times)

    def test_calls_without_evidence_are_inference_whatever_the_training_is_called(self):
        def train_and_evaluate():
            self.check(call_twice, "inference", "evaluation")

        train_and_evaluate()

    def test_calls_whose_inputs_return_are_inference(self):
        for learns, phase, other in ((True, "inference", "evaluation"), (False, "evaluation", "inference")):
            times = with_rollouts(learns)
            self.assertGreaterEqual(times[phase], 24 * NAP)
            self.assertNotIn(other, times)

    def test_a_decorated_evaluation_is_one_even_if_the_training_gets_its_inputs(self):
        def evaluate(model, inputs):
            model(inputs)

        def program(decorated):
            model = Slow(4, 1)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for inputs in torch.randn(3, 8, 4):
                decorated(model, inputs)
                model(inputs).sum().backward()
                optimizer.step()

        for decorator in (torch.no_grad(), torch.inference_mode()):
            times = recorded(functools.partial(program, decorator(evaluate))).times
            self.assertGreaterEqual(times["evaluation"], 2 * NAP)
            self.assertNotIn("inference", times)

    def test_a_prompt_returns_within_a_longer_row(self):
        def batches(model):
            for _ in range(3):
                prompts = torch.randint(1, 99, (4, 6))
                with torch.no_grad():
                    time.sleep(NAP)
                    model(nn.functional.pad(prompts, (3, 0)))
                yield from torch.cat([prompts, prompts * 0 + 5], 1).split(1)

        model = nn.Embedding(99, 2)
        self.assertNotIn("evaluation", recorded(lambda: train(batches(model), model)).times)

    def test_calls_without_no_grad_that_get_no_gradient(self):
        def eval_policy(model):
            model.eval()(torch.ones(1, 4))
            model.train()

        self.assertGreaterEqual(between_steps(eval_policy).times["evaluation"], 3 * NAP)

    def test_pickling_a_tensor_is_no_checkpoint(self):
        self.assertNotIn("checkpoint", between_steps(pickle.dumps).times)

    def test_the_loops_of_a_function_are_known(self):
        source = ("def main(items):\n    for item in items:\n        with item:\n            pass\n"
                  "    with items:\n        done = 0\n    while done < 3:\n        done += 1\n"
                  "        print(done)\n    return done\n")
        code = compile(source, "main.py", "exec").co_consts[0]
        self.assertEqual([(first, last >= end) for (first, last), end in
                          zip(sorted(stacks._Function(code, []).loops()), (4, 9))], [(2, True), (7, True)])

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

    def test_our_own_work_is_no_function_that_a_line_has_called(self):
        def innermost(stack):
            return stack[-1].function.rpartition(".")[2]

        def look():
            return stacks.Stacks(Table()).sample(threading.get_ident()).stack

        self.assertEqual(innermost(look()), "look")
        self.assertEqual(innermost(Guard().call(look)), self._testMethodName)

    def test_a_reentrant_checkpoint_is_a_forward_pass(self):
        def loss(model, x):
            return torch.utils.checkpoint.checkpoint(model, x.requires_grad_(),
                                                     use_reentrant=True).sum()

        times = recorded(lambda: train(loader(), Slow(4, 1), loss)).times
        self.assertGreaterEqual(times["forward"], 4 * NAP)
        self.assertNotIn("inference", times)

    def test_a_stack_begins_at_the_line_of_the_loop(self):
        def program():
            source = ("def get_batch():\n    while not is_sampled(): time.sleep(0.01)\n"
                      "def main():\n    for x in loader():\n        loss = model(x).sum()\n"
                      "        get_batch()\n        loss.backward()\n        optimizer.step()\n")
            model, tick, ticks = nn.Linear(4, 1), marks._recorder.ticker._tick, []
            marks._recorder.ticker._tick = lambda: (tick(), ticks.append(1))
            names = {"model": model, "optimizer": torch.optim.SGD(model.parameters(), 0.1),
                     "time": time, "loader": loader,
                     "is_sampled": lambda: (not marks._recorder.trains
                                            or len(ticks) > 1 and not ticks.clear())}
            exec(compile(source, "a b:%é\n.py", "exec"), names)  # noqa: S102 - our own text
            names["main"]()

        file = "a%20b%3A%25%C3%A9%0A.py"
        self.assertIn(["data_wait", f"{file}:6:main", f"{file}:2:get_batch"],
                      [fact.split()[1:] for fact in recorded(program).facts.values()])

    def test_no_frame_of_another_thread_is_read_without_pythons_lock(self):
        def program():
            sys._is_gil_enabled, sys._current_frames = lambda: False, mock.Mock()
            train(loader(8))
            return marks._recorder.stacks.sample(threading.get_ident()).stack, sys._current_frames.called

        told = recorded(program)
        self.assertEqual((told.result, told.said), (((), False), [stacks.NO_SAMPLES]))
        self.assertEqual(told.samples, [4, 4])


class Graphs(unittest.TestCase):
    """PyTorch numbers the nodes of its graphs."""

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

    def test_a_learner_acts_without_no_grad(self):
        told = between_steps(lambda model: model(torch.randn(1, 4)), steps=4)
        self.assertGreaterEqual(told.times["inference"], 4 * NAP)
        self.assertEqual(told.samples, [4] * 4)

    def test_a_function_before_the_model_is_forward_only_if_it_gets_a_gradient(self):
        def forward_seconds(points):
            def loss(model, x):
                time.sleep(2 * NAP)
                return model(points * x).sum()

            return recorded(lambda: train([torch.ones(4, 4)] * 9, loss=loss)).times["forward"]

        self.assertGreaterEqual(forward_seconds(torch.ones(4, requires_grad=True)), 14 * NAP)
        self.assertLess(forward_seconds(torch.ones(4)), 9 * NAP)


class Passes(unittest.TestCase):
    def test_a_pass_that_begins_at_the_engine(self):
        def program():
            model = Slow(4, 1)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for x in loader():
                loss = model(x).mean()
                loss.register_hook(lambda _: time.sleep(NAP))
                torch.autograd.Variable._execution_engine.run_backward(
                    tensors=(loss,), grad_tensors=(torch.ones_like(loss),), keep_graph=False,
                    create_graph=False, inputs=(), allow_unreachable=True, accumulate_grad=True)
                optimizer.step()

        told = recorded(program)
        self.assertEqual(told.samples, [4] * 5)
        self.assertGreaterEqual(told.times["backward"], 5 * NAP)

    def test_recomputation_is_a_part_of_the_backward_pass(self):
        class Model(nn.Sequential):
            def forward(self, x):
                return torch.utils.checkpoint.checkpoint(self[1], self[0](x), use_reentrant=reentrant)

        for reentrant in (False, True):
            told = recorded(lambda: train(loader(), Model(nn.Linear(4, 4), Slow(4, 1))))
            self.assertGreaterEqual(float(told.facts["recomputation_seconds"]), 5 * NAP - 0.001)
            self.assertGreaterEqual(told.times["backward"], 5 * NAP)
            self.assertEqual(told.facts["module.0"].split()[1:], ["Slow"])

    def test_a_layer_without_gradients_counts_with_its_own_layers(self):
        class Spectrogram(nn.Sequential):
            pass

        model = nn.Sequential(Spectrogram(Slow(4, 4), Slow(4, 4)).requires_grad_(False), Slow(4, 1))
        facts = recorded(lambda: train(loader(), model)).facts
        self.assertCountEqual([facts[f"module.{place}"].split()[1:] for place in (0, 1)],
                              [["Spectrogram", "without_gradients"], ["Slow"]])

    def test_an_optimizer_that_is_pickled_by_value_takes_nothing_of_ours(self):
        class Own(torch.optim.Optimizer):
            def step(self):
                pass

        def program():
            Own([torch.ones(1)], {})
            return Own.step.parajoule.__reduce__()[1][0].__code__.co_filename

        self.assertEqual(recorded(lambda: (train(loader()), program())[1]).result, __file__)

    def test_trainings_with_a_long_set_up_between_them_get_a_warning(self):
        def program(makes_new_weights):
            models = [nn.Linear(4, 1), nn.Linear(4, 1)]
            for model in models if makes_new_weights else models[:1] * 2:
                marks._recorder._updated -= 2
                train(loader(), model)
                gc.collect()

        self.assertEqual(recorded(lambda: program(True)).said, [conditions.TRAININGS])
        self.assertEqual(recorded(lambda: program(False)).said, [])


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

    def test_threads_that_begin_at_once_do_not_end_the_recording(self):
        def program():
            sys.setswitchinterval(1e-6)
            start = threading.Barrier(3)
            texts = [torch.ones(2, 5, dtype=torch.long)] * 4
            for thread in [self.in_thread(lambda: (start.wait(), train(texts, nn.Embedding(2, 2))))
                           for _ in range(3)]:
                thread.join()
            return marks._recorder.guard.works

        for _ in range(10):
            self.assertTrue(recorded(program).result)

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
            if threading.get_ident() != threading.main_thread().ident:  # the observer's own samples
                return {}
            child = os.fork()
            if child == 0:
                os._exit(gc.isenabled())
            statuses.append(os.WEXITSTATUS(os.waitpid(child, 0)[1]))
            return {}

        statuses = []
        with mock.patch.object(sys, "_current_frames", fork):
            stacks.Stacks(Table()).sample(0)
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

    def test_the_start_of_further_workers_is_a_part_of_a_restart(self):
        def program():
            warnings.simplefilter("ignore")  # The machine may have fewer cores than workers.
            os.register_at_fork(after_in_parent=lambda: time.sleep(NAP))
            batches = DataLoader(torch.ones(8, 4), 4, num_workers=4, multiprocessing_context="fork")
            train(batch for _ in range(2) for batch in batches)

        facts = recorded(program).facts
        self.assertGreaterEqual(float(facts["loader_restart_seconds"]), 3 * NAP)  # of the 4 slept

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
