"""The samples, tokens and padding that `measure --torch` and the energy logs count.

    counting_test.py [CLASS...]     Torch2 needs PyTorch 2.1
"""

from __future__ import annotations

import math
import random
import sys
import types
import unittest
import weakref
from unittest import mock

from marks_test import NAP, Case, Slow, recorded, train  # the recorder comes before PyTorch

# isort: split
import torch
import torch.utils.checkpoint
from parajoule.phases import copies, identity, marks, padding, steps
from parajoule.phases.counting import BatchCounter
from torch import nn
from torch.utils.data import DataLoader, default_collate


def text(*shape):
    return torch.ones(*shape, dtype=torch.long)


def mask(lengths, width):
    return (torch.arange(width) < torch.tensor(lengths)[:, None]).long()


class Model(nn.ModuleDict):
    """Its forward pass is a function of the model and the arguments."""

    def __init__(self, function, **layers):
        super().__init__(layers or {"words": nn.Embedding(9, 2)})
        self.function = function

    def forward(self, *arguments, **named):
        return self.function(self, *arguments, **named)


def unpacked(model, batch):
    return (model(**batch) if isinstance(batch, dict) else model(*batch)).sum()


def features():
    tables = nn.ModuleList(nn.Embedding(9, 2) for _ in range(3))
    return Model(lambda model, x: sum(table(x[:, i]) for i, table in enumerate(model.tables)),
                 tables=tables)


MOLECULES = DataLoader([text(5 + i, 3) for i in range(10)], 4, collate_fn=torch.cat)


class Tokens(Case):
    def check_tokens(self, model, batch, tokens):
        told = recorded(lambda: train([batch] * 3, model, unpacked))
        self.assertEqual((told.samples, told.tokens, told.said), ([4] * 3, [tokens] * 3, []))

    def test_all_texts_of_a_loss_module_count(self):
        model = Model(lambda model, texts: sum(model.words(x["input_ids"]).sum() for x in texts))
        pairs = DataLoader([[{"input_ids": text(n)} for n in (8, 72)]] * 40, 4)
        self.check(lambda: train(pairs, model), [4] * 10, 3200)

    def test_texts_without_names_count_if_they_reach_a_table_of_words(self):
        model = Model(lambda model, a, b, _: model.query(a).sum() + model.passage(b).sum(),
                      query=nn.Embedding(9, 2), passage=nn.Embedding(9, 2))
        self.check_tokens(model, (text(4, 3), text(4, 7), text(4, 50)), 40)

    def test_positions_types_and_a_second_table_add_nothing(self):
        def forward(model, ids, places, kinds):
            return model.wpe(places) + model.words(ids) + model.kinds(kinds) + model.extra(ids)

        model = Model(forward, kinds=nn.Embedding(2, 2),
                      **{name: nn.Embedding(9, 2) for name in ("wpe", "words", "extra")})
        self.check_tokens(model, [text(4, 5) for _ in range(3)], 20)

    def test_recomputation_adds_nothing(self):
        for is_reentrant in (True, False):
            def forward(model, *texts, is_reentrant=is_reentrant):
                return sum(torch.utils.checkpoint.checkpoint(
                    lambda scale, ids: (scale * model.words(ids)).sum(),
                    torch.ones(1, requires_grad=True), each, use_reentrant=is_reentrant)
                    for each in texts)

            self.check_tokens(Model(forward), (text(4, 3), text(4, 7)), 40)

    def test_distillation_counts_what_the_student_reads(self):
        def without_gradients(model, short, long):
            with torch.no_grad():
                target = model.other(short).sum()
            return model.words(long) - target

        def joined(model, batch):
            return model.words(torch.cat([batch["prompt_ids"], batch["completion_ids"]], 1))

        texts, words = (text(4, 2), text(4, 10)), nn.Embedding(9, 2)
        self.check_tokens(Model(without_gradients, words=words, other=nn.Embedding(5, 2)),
                          texts, 40)
        self.check_tokens(Model(lambda model, a, b: model.other(a).sum() - model.words(b),
                                words=words, other=nn.Embedding(9, 2).requires_grad_(False)),
                          texts, 40)
        self.check_tokens(Model(joined), [dict(zip(("prompt_ids", "completion_ids"), texts))], 48)

    def test_only_the_source_counts_beside_a_decoder(self):
        model = Model(lambda model, a, b: model.encoder(a).sum() + model.decoder(b),
                      encoder=nn.Embedding(9, 2), decoder=nn.Embedding(9, 2))
        self.check_tokens(model, (text(4, 3), text(4, 7)), 12)

    def test_columns_with_tables_of_their_own_are_no_tokens(self):
        self.check(lambda: train(MOLECULES, features()), [4, 4, 2], 0, [steps.OTHER_ROWS])
        model = Model(lambda model, x: model.users(x[:, 0]) * model.items_(x[:, 2]),
                      users=nn.Embedding(9, 2), items_=nn.Embedding(5, 2))
        self.check_tokens(model, [text(4, 3)], 0)

    def test_columns_that_share_a_table_are_tokens(self):
        model = Model(lambda model, x: sum(model.words(x[:, i]) for i in range(3)))
        self.check_tokens(model, [text(4, 3)], 12)

    def test_the_flops_of_a_token_do_not_grow_with_the_texts(self):
        def program():
            model = Model(lambda model, *xs: sum(model.head(model.words(x)).sum() for x in xs),
                          words=nn.Embedding(9, 2), head=nn.Linear(2, 9))
            train([(text(4, 3), text(4, 7))] * 2, model, unpacked)
            marks._recorder.finish()
            return marks._recorder.facts["flops"], marks._recorder.facts["views"]

        self.assertEqual(recorded(program).result, (6 * 18, 2))


class Frozen(Case):
    def test_a_frozen_encoder_infers(self):
        encoder = Slow(4, 4).requires_grad_(False)
        told = self.check(lambda: train([torch.ones(8, 4)] * 3,
                                        loss=lambda model, x: model(encoder(x)[:6]).sum()), [6] * 3)
        self.assertGreaterEqual(told.times["inference"], 2 * NAP)  # The first is in the start.

    def test_a_head_is_trained_on_the_tokens_of_its_frozen_encoder_which_can_be_freed(self):
        def program(width):
            encoder = nn.Embedding(9, 4).requires_grad_(False)
            train([text(2, 5)] * 3, nn.Linear(width, 1),
                  lambda model, x: model(encoder(x).mean(1)[:, :width]).sum())
            encoder(text(2, 5))
            encoder = weakref.ref(encoder)
            return encoder() is None

        self.assertTrue(self.check(lambda: program(4), [2] * 3, 30).result)
        self.check(lambda: program(3), [2] * 3, 0)

    def test_a_frozen_model_whose_input_is_trained_is_the_model(self):
        prompt, frozen = nn.ParameterList([torch.ones(6, 4)]), nn.Linear(4, 1).requires_grad_(False)
        told = self.check(lambda: train(range(3), prompt, lambda *_: frozen(prompt[0]).sum()),
                          [6] * 3)
        self.assertNotIn("inference", told.times)
        hiding = Model(lambda model, x: model.frozen(x * prompt[0]), frozen=frozen)
        self.check(lambda: train([torch.ones(6, 4)] * 3, prompt, lambda _, x: hiding(x).sum()),
                   [6] * 3)

    def test_a_model_may_be_frozen_later_or_get_an_adapter(self):
        def program():
            model = nn.Sequential(nn.Linear(4, 4))
            train([torch.ones(8, 4)] * 2, model)
            model.requires_grad_(False)
            train([torch.ones(8, 4)] * 2, loss=lambda student, x: student(model(x)[:6]).sum())
            train([torch.ones(5, 4)] * 2, model.append(nn.Linear(4, 1)))

        self.check(program, [8, 8, 6, 6, 5, 5])

    def test_a_new_optimizer_at_the_address_of_a_freed_one_is_another_optimizer(self):
        addresses, numbers = set(), set()
        for _ in range(100):
            optimizer = torch.optim.SGD([torch.ones(1, requires_grad=True)], 0.1)
            addresses.add(id(optimizer))
            numbers.update(identity.serial_number(optimizer) for _ in range(2))
            del optimizer
        self.assertLess(len(addresses), 100)
        self.assertEqual(len(numbers), 100)

    def test_freeing_a_known_object_runs_no_python_code_that_could_swallow_an_interrupt(self):
        model, known, calls = nn.Linear(1, 1), {}, []
        known[id(model)] = identity.forgetting_reference(model, known)
        sys.setprofile(lambda frame, event, _: event == "call" and calls.append(frame.f_code))
        del model
        sys.setprofile(None)
        self.assertEqual((known, calls), ({}, []))

    def test_networks_that_are_frozen_in_turn_remain_models(self):
        def program():
            generator, critic = nn.Linear(2, 4), nn.Linear(4, 1)
            optimizers = {net: torch.optim.SGD(net.parameters(), 0.1)
                          for net in (critic, generator)}
            for trained in [critic, generator] * 5:
                for net in optimizers:
                    net.requires_grad_(net is trained)
                loss = critic(generator(torch.ones(4, 2))).sum()
                (loss - critic(torch.ones(4, 4)).sum() if trained is critic else loss).backward()
                optimizers[trained].step()

        self.check(program, [4] * 5)


class Masked(nn.Embedding):
    def forward(self, input_ids, attention_mask=None):
        return super().forward(input_ids)


class Padding(Case):
    def facts(self, batches, padding_index=None):
        def program():
            train(batches, Masked(9, 2, padding_index), unpacked)
            return [marks._recorder.facts.get(key) for key in ("padding", "padded_length")]

        return recorded(program).result

    def test_a_mask_shows_it_by_name_or_place(self):
        named = {"input_ids": text(2, 100), "attention_mask": mask([10, 30], 100)}
        self.assertEqual(self.facts([named] * 3), ["0.800", "fixed"])
        longest = [(text(2, n), mask([n, 2], n)) for n in (4, 12)]
        self.assertEqual(self.facts(longest), ["0.375", "varies"])
        self.assertEqual(self.facts(longest[:1] * 3), ["0.250", "varies"])
        self.assertEqual(self.facts([(text(2, n), mask([2, 2], n)) for n in (8, 12)]),
                         ["0.800", "varies"])

    def test_the_padding_index_shows_it_only_at_the_ends_of_sequences(self):
        ids = mask([2, 4, 3, 3], 10)
        for batch in (ids, ids.flip(1), ids.t()):
            self.assertEqual(self.facts([[batch]] * 2, 0), ["0.700", "fixed"])
        for batch, index in ((ids[:, :7], None), (ids, 5), (torch.cat([ids, ids], 1), 0)):
            self.assertEqual(self.facts([[batch]] * 2, index), [None, None])

    def test_without_a_mask_or_an_index_a_token_that_fills_the_end_shows_it(self):
        self.assertEqual(self.facts([[mask([2, 4, 3, 3], 10)]] * 2), ["0.700", "fixed"])

    def test_a_share_of_only_some_batches_is_withdrawn(self):
        self.assertEqual(self.facts([(text(2, 4), mask([1, 1], 4)), (text(2, 4), mask([1, 0], 4))]),
                         ["?", "?"])

    def test_an_evaluation_with_gradients_adds_neither_tokens_nor_padding(self):
        def program():
            model = nn.Sequential(Masked(9, 2, 0))

            def batches():
                for _ in range(4):
                    yield from [mask([2, 4], 10)] * 3
                    model.eval()(mask([20, 20], 20))
                    model.train()

            train(batches(), model[0])
            return marks._recorder.facts["padding"]

        told = recorded(program)
        self.assertEqual((told.result, told.tokens), ("0.700", [20] * 12))
        self.assertNotIn("Sequential", str([told.facts.get(f"module.{place}") for place in range(6)]))

    def test_an_additive_mask_is_not_read(self):
        self.assertEqual(self.facts([(text(2, 4), 1e9 * (mask([1, 1], 4) - 1))]), [None, None])

    def test_a_mask_that_marks_the_padding_is_not_read(self):
        self.assertEqual(self.facts([(text(2, 4), 1 - mask([4, 3], 4))]), [None, None])

    def test_few_batches_of_a_long_job_give_the_share_in_any_order(self):
        count, masks = 30_000, [mask([length], 10) for length in range(11)]
        for length_of in (lambda i: 1 + 10 * i // count, lambda i: 1 + i % 2 * 9):
            estimate, state, drawn = padding.Padding(), random.getstate(), 0
            for i in range(count):
                weight = estimate.next_weight()
                if weight:
                    estimate.add(weight, [(masks[0], masks[length_of(i)])], None)
                    estimate.share()
                    drawn += 1
            self.assertAlmostEqual(estimate.share(), 0.45, delta=0.02)
            self.assertLess(drawn, count / 4)
            self.assertEqual(random.getstate(), state)

    def test_a_gpu_is_neither_awaited_nor_touched_during_a_capture(self):
        estimate, texts, event = padding.Padding(), [(text(1, 4), mask([1], 4))], mock.Mock()
        with mock.patch.object(padding, "copy_of", lambda tensor: copies.Copy(tensor, event)), \
                mock.patch.object(torch.cuda, "is_current_stream_capturing") as is_capturing:
            estimate.add(1, texts, None)
            self.assertIsNone(estimate.share())
            self.assertEqual(event.mock_calls, [])
            is_capturing.return_value = event.query.return_value = False
            self.assertIsNone(estimate.share())
            event.query.return_value = True
            self.assertEqual(estimate.share(), 0.75)
            is_capturing.return_value = True
            estimate.add(1, [(types.SimpleNamespace(is_cuda=True, numel=lambda: 0), None)], 0)
            self.assertIsNone(estimate.share())


class Batches(unittest.TestCase):
    def counted(self, batches, model=None):
        """Returns the samples, the tokens, and those without padding."""
        counter = BatchCounter()
        totals = map(sum, zip(*(counter.count(batch, batches, model) for batch in batches)))
        return tuple(None if math.isnan(total) else round(total) for total in totals)

    def test_shapes_count_without_a_loader(self):
        ids, images = text(3, 5), torch.zeros(2, 3, 8, 8)
        for batch, wanted in (({"pixels": images, "input_ids": ids}, (3, 15)),
                              ([images, ids], (2, None)), ((torch.tensor(1), [ids]), (3, 15)),
                              ([torch.ones(6, 4), torch.ones(6, 1)], (6, None)),
                              ([text(6), text(6)], (6, None)), ([ids, text(3, 5)], (3, 15)),
                              ({"input_ids": ids[:1], "position_ids": ids[:1]}, (None, 5)),
                              (([*images], ids), (None, None)), (ids[:0], (0, 0)),
                              ("text", (None, None)), ({}, (None, None))):
            self.assertEqual(self.counted([batch])[:2], wanted, batch)

    def test_names_show_the_texts(self):
        for names, tokens in ((("label", "query_input_ids", "passage_input_ids"), 20),
                              (("prompt_ids", "completion_ids", "old_ids"), 12),
                              (("teacher_input_ids", "student_input_ids", "token_type_ids"), 8),
                              (("prompt_input_ids", "input_ids", "decoder_input_ids"), 8),
                              (("prompt_input_ids", "chosen_input_ids", "label"), None)):
            batch = {name: text(2, 2 * place) for place, name in enumerate(names, 1)}
            self.assertEqual(self.counted([batch]), (2, tokens, None), names)

    def test_each_text_has_its_mask(self):
        batch = {"prompt_ids": text(2, 3), "prompt_mask": mask([3, 1], 3),
                 "completion_ids": text(2, 7), "completion_mask": mask([2, 7], 7)}
        self.assertEqual(self.counted([batch] * 3), (6, 60, 39))

    def test_the_items_of_a_list_are_samples_if_the_loader_agrees(self):
        images = [torch.ones(3, 2, 2 + i) for i in range(11)]
        for size in (1, 2, 3, 4):
            for rows, collate in (([(each, {}) for each in images], lambda rows: tuple(zip(*rows))),
                                  ([{"image": each} for each in images], list), (images, list),
                                  ([(each, 1) for each in images], list),
                                  ([([torch.ones(5)] * 2, 1)] * 11, None)):
                self.assertEqual(self.counted(DataLoader(rows, size, collate_fn=collate))[0], 11)

    def test_both_answers_of_a_preference_are_one_sample(self):
        pairs = DataLoader([{"input_ids": text(4)}] * 10, 4,
                           collate_fn=lambda rows: default_collate(2 * rows))
        self.assertEqual(self.counted(pairs), (10, 80, None))

    def test_rows_that_fit_no_batch_size_are_unknown(self):
        self.assertEqual(self.counted(MOLECULES, features()), (None, None, None))
        columns = DataLoader(text(10, 8), 4, collate_fn=lambda rows: torch.stack(rows, 1))
        self.assertEqual(self.counted(columns), (None, 80, None))

    def test_a_sampler_may_mean_something_else_by_its_batch_size(self):
        class Growing(torch.utils.data.BatchSampler):
            def __iter__(self):
                return iter([[0, 1], [2, 3, 4, 5, 6]])

        loader = DataLoader(text(7, 3), batch_sampler=Growing(range(7), 2, False))
        self.assertEqual(self.counted(loader), (7, 21, None))


class Torch2(Case):
    def test_a_compiled_model_has_its_tokens_and_padding_in_one_graph(self):
        def program(is_whole):
            graphs, model = [], Masked(9, 2)
            compiled = torch.compile(fullgraph=is_whole,
                                     backend=lambda graph, _: graphs.append(graph) or graph)
            batches = [(text(2, 4), mask([1, 1], 4))] * 3
            if is_whole:
                train(batches, compiled(model), unpacked)
            else:  # The model is called by Python, while the compiler looks at each new frame.
                call = torch._dynamo.disable(unpacked, recursive=False)
                model.forward = compiled(model.forward)
                train(batches, model, compiled(lambda model, batch: call(model, batch)))
            return len(graphs), marks._recorder.facts["padding"]

        for is_whole in (True, False):
            told = self.check(lambda is_whole=is_whole: program(is_whole), [2] * 3, 24)
            self.assertEqual(told.result, (1, "0.750"))


if __name__ == "__main__":
    unittest.main()
