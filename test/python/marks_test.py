"""What the recorder of `measure --torch` writes of real PyTorch programs.

    marks_test.py [CLASS...]     Torch2 needs PyTorch 2.1, Newest the newest

Each program runs in forked ranks. Times are compared only with what a program has slept, which a
busy machine cannot make shorter.
"""

from __future__ import annotations

import _thread
import collections
import contextlib
import copy
import itertools
import math
import os
import pathlib
import pickle
import queue
import sys
import tempfile
import threading
import time
import types
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from parajoule import phases

FOLDER = tempfile.TemporaryDirectory()
os.environ["PARAJOULE_REGIONS"] = FOLDER.name
phases.begin()

import ranks
import recording
import stages
import torch
import torch.distributed as dist
import torch.fx
import torch.utils.checkpoint
from parajoule.phases import course, marks, steps, updates
from parajoule.phases.table import WAIT
from torch import nn
from torch.utils.data import DataLoader

NAP = 0.02  # seconds


def recorded(program, count=1):
    """What is written of each rank; of the only one if there is no other."""

    def body(rank):
        result = program()
        marks._recorder.finish()
        told = types.SimpleNamespace(result=result, samples=[], tokens=[], said=[], stage=None,
                                     times=collections.Counter(), facts={})
        file, = pathlib.Path(FOLDER.name).glob(f"{os.getpid()}-*")
        for begin, end, phase in recording.lines_in(file.read_text())["P"]:
            told.times[phase] += float(end) - float(begin) + 2e-6
        for kind, *words in map(str.split, file.read_text().splitlines()):
            if kind in "PX":
                continue
            if kind == "S":
                told.samples.append(None if words[1] == "?" else int(words[1]))
                told.tokens.append(int(words[3]))
            elif kind == "R":
                told.stage = words[3]
            elif kind == "F":
                told.facts[words[0]] = " ".join(words[1:])
            else:
                told.said.append(" ".join(words))
        return told

    told = ranks.values(count, body)
    return told if count > 1 else told[0]


def train(batches, model=None, loss=lambda model, x: model(x).sum()):
    model = nn.Linear(4, 1) if model is None else model
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    for x in batches:
        loss(model, x).backward()
        optimizer.step()
        optimizer.zero_grad()


def loader(samples=20):
    return DataLoader(torch.ones(samples, 4), 4)


def slowly(batches):
    for batch in batches:
        time.sleep(NAP)
        yield batch


def in_thread(batches):
    ready = queue.Queue(1)
    threading.Thread(target=lambda: [*map(ready.put, batches), ready.put(None)]).start()
    return iter(ready.get, None)


class Slow(nn.Linear):
    def forward(self, x):
        time.sleep(NAP)
        return super().forward(x)


class Case(unittest.TestCase):
    def check(self, program, samples, tokens=0, said=()):
        told = recorded(program)
        self.assertEqual((told.samples, sum(told.tokens), told.said), (samples, tokens, [*said]))
        return told


class Loops(Case):
    def test_the_replicas_of_data_parallel_count_as_one_model(self):
        def program():
            shared = nn.Linear(8, 8)
            model = nn.DataParallel(nn.Sequential(nn.Embedding(9, 8), shared, shared, nn.Linear(8, 9)))
            # Only the transfers to the GPUs are replaced.
            model.device_ids, model.src_device_obj, model.dim, model.output_device = (
                [0, 1], torch.device("cpu"), 1, 0)
            model.scatter = lambda inputs, *_: (inputs[0].chunk(2, 1), None)
            model.gather = lambda outputs, _: torch.cat(outputs, 1)
            model.parallel_apply = lambda replicas, parts, _: [
                *ThreadPoolExecutor(2).map(lambda replica, part: replica(part), replicas, parts)]
            sys.modules["torch.nn.parallel.replicate"]._broadcast_coalesced_reshape = (
                lambda tensors, devices, detach: [[1 * each for each in tensors] for _ in devices])
            train(torch.ones(3, 5, 7, dtype=torch.long), model)
            return marks._recorder.facts["flops"]

        told = recorded(program)
        self.assertEqual((told.samples, told.tokens), ([7] * 3, [35] * 3))
        self.assertEqual(told.result, 6 * (2 * 64 + 72))

    def test_without_a_loader(self):
        told = self.check(lambda: train(slowly([torch.ones(16, 4)] * 5), Slow(4, 1)), [16] * 5)
        self.assertGreaterEqual(told.times["forward"], 5 * NAP)

    def test_a_loader_whose_item_is_a_ready_batch(self):
        batches = DataLoader([(torch.ones(16, 4), torch.ones(16))] * 3, collate_fn=lambda items: items[0])
        self.check(lambda: train(x for x, _ in batches), [16] * 3)

    def test_without_an_optimizer(self):
        def program():
            model = nn.Linear(4, 1)
            for _ in range(5):
                model(torch.ones(16, 4)).sum().backward()

        self.check(program, [16] * 5, said=[updates.NO_OPTIMIZER])

    def test_without_a_model(self):
        def program():
            weights = nn.ParameterList([torch.ones(4)])
            train([torch.ones(2, 4)] * 3, weights, lambda model, x: (x @ model[0]).sum())

        told = recorded(program)
        self.assertEqual(told.samples, [None] * 3)
        self.assertCountEqual(told.said, [course.NO_MODEL, steps.NO_INPUT])

    def test_cached_batches(self):
        self.check(lambda: train(itertools.islice(itertools.cycle(loader()), 20)), [4] * 20)

    def test_an_endless_loader_that_is_read_ahead(self):
        def epoch(stream):
            ready = next(stream)
            for _ in range(3):
                ready, given = next(stream), ready
                yield given
            yield ready

        def program():
            stream = iter(DataLoader(torch.ones(8, 4), batch_sampler=itertools.repeat(range(8))))
            train(x for _ in range(3) for x in epoch(stream))

        self.check(program, [8] * 12)

    def test_all_microbatches_of_a_step_are_loaded_first(self):
        def accumulated(model, parts):
            model(parts[0]).sum().backward()
            return model(parts[1]).sum()

        self.check(lambda: train(zip(*[iter(loader(24))] * 2), loss=accumulated), [8] * 3)

    def test_the_last_batch_of_an_iterable(self):
        class Stream(torch.utils.data.IterableDataset):
            def __iter__(self):
                return iter(torch.ones(10, 4))

        self.check(lambda: train(DataLoader(Stream(), 4)), [4, 4, 2])

    def test_a_loader_in_a_thread(self):
        def collate(batch):
            time.sleep(3 * NAP)
            return torch.stack(batch)

        batches = DataLoader(torch.ones(24, 4), 4, collate_fn=collate)
        told = self.check(lambda: train(in_thread(batches)), [4] * 6)
        self.assertIn("data_wait", told.times)

    def test_a_loader_that_hands_its_iterator_to_a_thread(self):
        class Prefetching(DataLoader):
            def __iter__(self):
                return in_thread(super().__iter__())

        batches = Prefetching(torch.ones(20, 4), 4)
        self.check(lambda: train(x for _ in range(2) for x in batches), [4] * 10)

    def test_training_in_a_thread(self):
        def program():
            thread = threading.Thread(target=train, args=(loader(),))
            thread.start()
            thread.join()

        self.check(program, [4] * 5)

    def test_a_process_that_ends_without_cleaning_up(self):
        def body(rank):
            child = os.fork()
            if child == 0:
                try:
                    train(loader())
                finally:
                    os._exit(3)
            status = os.WEXITSTATUS(os.waitpid(child, 0)[1])
            files = pathlib.Path(FOLDER.name).glob(f"{child}-*")
            return status, sum(file.read_text().count("\nS ") for file in files)

        self.assertEqual(ranks.values(1, body), [(3, 5)])
        self.assertIs(pickle.loads(pickle.dumps(os._exit)), os._exit)

    def test_tokens_by_name_and_in_a_dictionary(self):
        class Language(nn.Embedding):
            def forward(self, batch=None, **named):
                return super().forward((batch or named)["input_ids"])

        batch = {"weights": torch.ones(7), "input_ids": torch.zeros(3, 5, dtype=torch.long)}
        for loss in (lambda model, x: model(**x).sum(), lambda model, x: model(x).sum()):
            self.check(lambda loss=loss: train([batch] * 2, Language(2, 2), loss), [3, 3], 30)

    def test_the_sequence_may_come_first(self):
        class Transposed(nn.Module):
            def forward(self, x):
                return x.transpose(0, 1)

        text = [torch.zeros(7, 3, dtype=torch.long)] * 2
        for between, samples in ((nn.Identity(), 3), (Transposed(), 7)):
            model = nn.Sequential(nn.Embedding(2, 2), between, nn.GRU(2, 2))
            self.check(lambda model=model: train(text, model, lambda model, x: model(x)[0].sum()),
                       [samples] * 2, 42)

    def test_transforms_teachers_and_recomputed_layers_do_not_count(self):
        def program():
            teacher, student = nn.Linear(4, 1), nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 1))

            def loss(model, x):
                nn.ReLU()(torch.ones(3, 9, 9))
                with torch.no_grad():
                    target = teacher(torch.cat([x, x]))[:6]
                hidden = torch.utils.checkpoint.checkpoint(model[1], model[0](x),
                                                           use_reentrant=True)
                return nn.MSELoss()(hidden, target)

            train([torch.ones(6, 4)] * 3, student, loss)

        self.check(program, [6] * 3)

    def test_two_views_of_a_sample(self):
        def joined(model, x):
            return model(torch.cat([x, x])).sum()

        def apart(model, x):
            return (model(x) + model(x)).sum()

        self.check(lambda: train(loader(), loss=joined), [4] * 5, said=[steps.OTHER_ROWS])
        self.check(lambda: train(loader(), loss=apart), [4] * 5)
        self.check(lambda: train([torch.ones(4, 4)] * 3, loss=apart), [4, None, None],
                   said=[steps.SEVERAL_CALLS])

    def test_two_views_that_begin_late(self):
        def program():
            steps_so_far = itertools.count()
            train(loader(80), loss=lambda model, x: model(x.repeat(1 + next(steps_so_far) // 15, 1)).sum())

        self.check(program, [4] * 20, said=[steps.OTHER_ROWS])

    def test_a_late_change_of_the_input_s_size(self):
        sizes = [4] * 300 + [2, 2, 7, 4]
        self.check(lambda: train(torch.ones(size, 4) for size in sizes), sizes)

    def test_a_batch_that_fails_to_load_leaves_the_sizes_of_the_next_ones(self):
        def collate(rows):
            if len(rows) == 3:
                raise OSError("a damaged file")
            return [*rows]

        def batches():
            indices = [range(size) for size in (2, 3, 4, 5)]
            iterator = iter(DataLoader(torch.ones(9, 4), batch_sampler=indices, collate_fn=collate))
            for _ in indices:
                with contextlib.suppress(OSError):
                    yield next(iterator)

        weight = torch.ones(4, requires_grad=True)
        told = recorded(lambda: train(batches(), loss=lambda _, x: (x[0] * weight).sum()))
        self.assertEqual(told.samples, [2, 4, 5])

    def test_a_batch_that_loads_its_items_when_they_are_read_is_not_read(self):
        class Lazy(collections.UserDict):
            def __getitem__(self, key):
                reads.append(key)
                return super().__getitem__(key)

        class Model(nn.Linear):
            def forward(self, batch):
                return super().forward(batch["x"])

        reads = []
        told = self.check(lambda: train([Lazy(x=torch.ones(3, 4))] * 2, Model(4, 1)) or reads, [3] * 2)
        self.assertEqual(told.result, ["x"] * 2)

    def test_a_model_may_recurse_as_deeply_as_without_the_observer(self):
        class Tree(nn.Linear):
            def forward(self, x, depth):
                return self(x, depth - 1) if depth else super().forward(x)

        depth = 850 // (4 if hasattr(nn.Module, "_wrapped_call_impl") else 3)
        self.check(lambda: train(loader(), Tree(4, 1), lambda model, x: model(x, depth).sum()), [4] * 5)

    def test_saving_without_a_frame_of_python_above_it_as_at_exit(self):
        def program():
            train(loader())
            file = pathlib.Path(FOLDER.name, f"saved by {os.getpid()}")
            _thread.start_new_thread(torch.save, (1, str(file)))
            deadline = time.monotonic() + 30
            while not file.exists() and time.monotonic() < deadline:
                time.sleep(0.001)
            return file.exists()

        self.assertTrue(self.check(program, [4] * 5).result)

    def test_an_interrupt_in_the_work_on_the_marks_loses_no_later_step(self):
        def program():
            marks._recorder.due = math.inf
            train(loader())
            interrupt = mock.patch.object(course.Timeline, "begin", side_effect=KeyboardInterrupt)
            with interrupt, self.assertRaises(KeyboardInterrupt):
                marks._recorder.hand_on()
            train(loader())

        self.assertEqual(len(recorded(program).samples), 10)

    def test_a_gan(self):
        def program(batches):
            generator, critic = nn.Linear(2, 4), nn.Linear(4, 1)
            first, second = (torch.optim.SGD(net.parameters(), 0.1) for net in (critic, generator))
            for x in batches:
                critic(x).sum().backward()
                fake = generator(torch.ones(4, 2))
                critic(fake.detach()).sum().backward()
                first.step()
                critic(fake).sum().backward()
                second.step()

        self.check(lambda: program(loader()), [4] * 5)
        self.check(lambda: program([torch.ones(4, 4)] * 5), [4] * 5)

    def test_a_dry_run_on_meta_does_not_count(self):
        def program():
            nn.Linear(4, 1, device="meta")(torch.ones(9, 4, device="meta")).sum().backward()
            train([torch.ones(6, 4)] * 2)

        self.check(program, [6] * 2)

    def test_groups_of_parameters_that_are_updated_in_turn_are_one_step(self):
        def program():
            model = nn.Linear(4, 1)
            optimizer = torch.optim.SGD([{"params": [each]} for each in model.parameters()], 0.1)
            groups = optimizer.param_groups
            for _ in range(3):
                model(torch.ones(6, 4)).sum().backward()
                for group in groups:
                    optimizer.param_groups = [group]
                    optimizer.step()

        self.check(program, [6] * 3)

    def test_one_training_after_another(self):
        self.check(lambda: [train([torch.ones(rows, 4)] * 3) for rows in (2, 5, 7)],
                   [2] * 3 + [5] * 3 + [7] * 3)

    def test_a_list_of_images_has_no_rows_and_images_of_integers_no_tokens(self):
        class Images(nn.Linear):
            def forward(self, images):
                return super().forward(torch.stack([*images]).float())

        images = torch.ones(2, 5, 3, 4, 4)
        self.check(lambda: train(map(list, images), Images(4, 1)), [None] * 2, said=[steps.NO_INPUT])
        self.check(lambda: train(images.long(), Images(4, 1)), [5] * 2)

    def test_a_line_search_uses_its_samples_once(self):
        def program():
            model = nn.Linear(4, 1)
            optimizer = torch.optim.LBFGS(model.parameters(), 0.01, max_iter=3)

            def closure():
                loss = model(torch.ones(6, 4)).square().sum()
                loss.backward()
                return loss

            for _ in range(2):
                optimizer.step(closure)

        self.check(program, [6] * 2)

    def test_a_closure_may_accumulate_several_passes(self):
        def program(batches):
            model = nn.Linear(4, 1)
            optimizer = torch.optim.LBFGS(model.parameters(), 0.01, max_iter=3)

            def closure():
                optimizer.zero_grad()
                for batch in batches:
                    loss = model(batch).square().sum()
                    loss.backward()
                return loss

            for _ in range(3):
                optimizer.step(closure)

        self.check(lambda: program(loader(18)), [18] * 3)
        self.check(lambda: program(torch.ones(18, 4).split(4)), [18] * 3)

    def test_a_batch_that_is_emptied_has_no_samples(self):
        sizes = iter([4, 0, 4, 0, 4])
        self.check(lambda: train(DataLoader(torch.ones(20, 4), 4, collate_fn=lambda rows: torch.stack(
            rows)[:next(sizes)])), [4, 0, 4, 0, 4])

    def test_gradients_by_autograd_grad(self):
        def program():
            model = nn.Linear(4, 1, bias=False)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for x in loader():
                model.weight.grad, = torch.autograd.grad(model(x).sum(), model.weight)
                optimizer.step()

        self.assertIn("backward", self.check(program, [4] * 5).times)

    def test_an_evaluation_without_a_loader_or_eval_is_known_by_its_name(self):
        @torch.no_grad()
        def validate(model):
            model(torch.ones(9, 4))
            model(torch.ones(9, 4))

        def batches(model):
            for _ in range(3):
                yield torch.ones(4, 4)
                validate(model)

        model = Slow(4, 1)
        told = self.check(lambda: train(batches(model), model), [4] * 3)
        self.assertGreaterEqual(told.times["evaluation"], 6 * NAP)

    def test_a_scaler_that_skips_steps(self):
        def program():
            model = nn.Linear(4, 1)
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            # Without a GPU, only newer scalers work, so this one is told what it has found.
            scaler = torch.cuda.amp.GradScaler(enabled=False)
            scaler._enabled, scaler._scale, scaler._growth_tracker = True, 1, 1
            scaler.unscale_ = lambda _: None
            for step, x in enumerate(loader()):
                model(x).sum().backward()
                scaler._per_optimizer_states = {id(optimizer): {
                    "stage": None, "found_inf_per_device": {"cpu": torch.tensor(step % 2)}}}
                scaler.step(optimizer)

        self.check(program, [4] * 5)

    def test_models_can_be_copied_traced_and_pickled(self):
        def program():
            model = nn.Sequential(nn.Linear(4, 1))
            # The newest PyTorch has no TorchScript.
            if stages.can_test(hasattr(torch.jit, "trace"), "a traced model", stage="tests"):
                torch.jit.trace(model, torch.ones(2, 4))
            torch.fx.symbolic_trace(model)
            train(loader(), copy.deepcopy(model))
            return pickle.dumps(model)

        self.assertNotIn(b"parajoule", self.check(program, [4] * 5).result)

    def test_the_last_step_and_checkpoint_are_written_while_the_program_sleeps(self):
        def program():
            train(loader())
            torch.save({}, os.devnull)
            for _ in range(1000):
                time.sleep(NAP)
                for file in pathlib.Path(FOLDER.name).glob(f"{os.getpid()}-*"):
                    if file.read_text().count("\nS ") == 5 and "ends_saved 1" in file.read_text():
                        return threading.active_count()
            return None

        self.assertEqual(self.check(program, [4] * 5).result, 1)

    def test_waiting_for_buffers_is_no_forward_pass(self):
        def program():
            model = nn.parallel.DistributedDataParallel(nn.BatchNorm1d(4))
            train(loader(), model)
            marks._recorder.hand_on()
            marks._recorder.due = float("inf")
            model(torch.ones(4, 4))
            return WAIT in [each for each in marks._recorder._marks if type(each) is str]

        self.assertEqual([told.result for told in recorded(program, 2)], [True, True])


class Torch2(Case):
    def test_a_compiled_model_stays_one_graph(self):
        class Layer(nn.Linear):
            def __call__(self, x):  # as the layers of Transformers do
                return super().__call__(x)

        class Model(nn.Sequential):
            def forward(self, x):
                return self[1](self[0](x))

        def program():
            graphs = []
            last = nn.Linear if torch.__version__.startswith("2.1.") else Layer
            model = torch.compile(Model(nn.Linear(4, 4), last(4, 1)), fullgraph=True,
                                  backend=lambda graph, _: graphs.append(graph) or graph)
            train([torch.ones(6, 4)] * 3, model)
            return len(graphs)

        self.assertEqual(self.check(program, [6] * 3).result, 1)

    def test_a_model_within_a_compiled_function_is_counted_by_its_loader(self):
        loss = torch.compile(lambda model, x: model(x).sum(), backend="aot_eager", fullgraph=True)
        self.check(lambda: train(loader(), loss=loss), [4] * 5)


class Newest(Case):
    def test_compiled_function_transforms(self):
        def program():
            gradient = torch.compile(torch.func.grad(lambda x: x.sin().sum()), backend="aot_eager",
                                     fullgraph=True)
            train(map(gradient, loader()))

        self.check(program, [4] * 5)

    def test_a_collective_is_marked_before_its_wait(self):
        """NCCL puts it on the program's stream at once. This PyTorch is built for CUDA."""

        class Group(dist.ProcessGroup):
            def getBackendName(self):
                return "own"

        def program():
            train(loader())
            marks._recorder.hand_on()
            work = dist.all_reduce(torch.ones(1), async_op=True)
            marked = course.Course.enter in marks._recorder._marks
            work.wait()
            with self.assertRaisesRegex(RuntimeError, "(?i)backend"):
                Group(0, 1).allreduce([torch.ones(1)])  # and no endless recursion
            return marked

        self.assertTrue(recorded(program).result)

    def test_a_distributed_checkpoint(self):
        class Lazy:
            def __reduce__(self):
                time.sleep(NAP)
                return int, ()

        def batches():
            from torch.distributed import checkpoint
            with tempfile.TemporaryDirectory() as folder:
                for x in loader():
                    yield x
                    checkpoint.save({"x": x, "lazy": Lazy()}, checkpoint_id=folder)

        told = self.check(lambda: train(batches()), [4] * 5)
        self.assertGreaterEqual(told.times["checkpoint"], 5 * NAP)
        self.assertNotIn(WAIT, told.times)

    def test_all_of_a_framework_s_saving_is_a_checkpoint(self):
        def batches():
            import accelerate
            accelerator = accelerate.Accelerator(cpu=True)
            accelerator.register_save_state_pre_hook(lambda *_: time.sleep(5 * NAP))
            yield from loader()
            with tempfile.TemporaryDirectory() as folder:
                accelerator.save_state(folder)

        told = self.check(lambda: train(batches()), [4] * 5)
        self.assertGreaterEqual(told.times["checkpoint"], 5 * NAP)

    def test_the_forward_pass_of_fsdp(self):
        from torch.distributed.fsdp import fully_shard

        def program():
            model = nn.Sequential(Slow(4, 4), Slow(4, 4))
            for part in (*model, model):
                fully_shard(part)
            train([torch.ones(4, 4)] * 5, model)

        for told in recorded(program, 2):
            self.assertEqual(told.samples, [4] * 5)
            self.assertGreaterEqual(told.times["forward"], 10 * NAP)


if __name__ == "__main__":
    unittest.main()
