"""Compression in PyTorch programs, with the types and magnitudes that traces do not have."""

import copy
import unittest
import warnings
from unittest import mock

import ranks
import torch
import torch.distributed as dist
from parajoule.torch import Method
from torch import nn

COMPRESSIONS = ("half", "topk", "one_bit", "powersgd", "four_bits")


def applied(compression, gradients, **options):
    """What the optimizer is given for each of this rank's gradients."""
    model = nn.Linear(70, 30, bias=False).to(gradients[0])
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.0),
                    compression=compression, **options)
    seen = []
    method.before_update(lambda: (seen.append(model.weight.grad.clone()), model.weight.grad.zero_()))
    for gradient in gradients:
        model.zero_grad()
        model.weight.backward(gradient.clone())
        method.step()
    method.finish()
    return seen


def drawn(seed):
    return torch.rand(30, 70, generator=torch.Generator().manual_seed(seed)) * 2 - 1


def after_extremes(rank, shared):
    first, last = drawn(rank), drawn(rank + 2)
    for name in COMPRESSIONS[:-1]:  # four bits end at 2^127, and round much more
        spoilt = first / rank
        seen = applied(name, [0 * first, first, spoilt, 3e38 * first, last], shared_memory=shared)
        assert not seen[0].any() and not seen[2].isfinite().all(), name
        torch.testing.assert_close(seen[3] / 3e38, (drawn(0) + drawn(1)) / 2, atol=2e-3, rtol=0)
        torch.testing.assert_close(seen[4], applied(name, [first, last])[1], atol=2e-3, rtol=0)


def in_bfloat16(rank):
    gradients = [drawn(rank + step).bfloat16() for step in (0, 2, 4)]
    for name in COMPRESSIONS:
        wide = applied(name, [each.float() for each in gradients])[-1]
        torch.testing.assert_close(applied(name, gradients)[-1].float(), wide, atol=0.01, rtol=0)


def sent_as_bfloat16(_):
    seen, = applied("half", [drawn(0)], shared_memory=False, type=torch.bfloat16)
    return torch.equal(seen, drawn(0).bfloat16().float())


def beyond_float16(_):
    """Half of the elements wait for a step, and have then grown to 80,000."""
    gradient = torch.full((30, 70), 4e4, dtype=torch.float16)
    seen = applied("topk", [gradient] * 2 + [0 * gradient] * 3, density=0.5)
    torch.testing.assert_close(sum(each.float() for each in seen), 2 * gradient.float(),
                               atol=100, rtol=0)


def clipped_norm(_):
    return float(applied("topk", [1e29 * drawn(0)], clip_norm=1)[0].norm())


def without_elements(_):
    for name in COMPRESSIONS:
        model = nn.ParameterList([nn.Parameter(torch.ones(0))])
        method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.1),
                        compression=name)
        model[0].sum().backward()
        method.step()
        method.finish()


def is_refused(rank, name, change):
    model = nn.Linear(2, 2)
    method = Method(name, model, torch.optim.SGD(model.parameters(), 0.1), period=2)
    changes = {"load": lambda: model.load_state_dict(nn.Linear(2, 2).state_dict()),
               "freeze": lambda: model.bias.requires_grad_(False),
               "save": method.checkpoint,
               "resume": lambda: method.load_state_dict(method.state_dict())}
    for _ in range(4):
        model.zero_grad(set_to_none=True)
        model(torch.ones(2) + rank).sum().backward()
        try:
            method.step()
        except RuntimeError as error:
            return "outer momentum" in str(error)
        changes[change]()
    method.finish()
    return False


def all_refusals(rank):
    return {name: [is_refused(rank, name, change) for change in ("load", "freeze", "save", "resume")]
            for name in ("diloco", "noloco", "local_sgd")}


def rows_without_gradient(rank, compression, frozen=False):
    """Whether the padding row and an unused row have moved, and the warnings about that."""
    model = nn.Sequential(nn.Embedding(9, 8, padding_idx=0), nn.Linear(8, 1))
    model[0].requires_grad_(not frozen)
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.1),
                        compression=compression)
    before = model[0].weight.clone()
    for _ in range(3):
        model.zero_grad()
        model(torch.tensor([0, 1 + rank, 3])).square().sum().backward()
        method.step()
    method.finish()
    moved = (model[0].weight != before).any(1)[[0, 8]].tolist()
    return moved, sum("the rows of 0 that get no gradient" in str(each.message) for each in seen)


def all_rows_without_gradient(rank):
    torch.manual_seed(0)
    return {"frozen": rows_without_gradient(rank, "one_bit", frozen=True),
            **{name: rows_without_gradient(rank, name) for name in COMPRESSIONS}}


def all_reduced(rank):
    with mock.patch.object(dist, "all_reduce", wraps=dist.all_reduce) as spy:
        applied("half", [drawn(rank)] * 2, shared_memory=False)
    return [str(call.args[0].dtype) for call in spy.call_args_list if call.args[0].numel() == 2100]


def with_another_method(_, compression):
    model = nn.Linear(2, 2)
    Method("local_sgd", model, torch.optim.SGD(model.parameters(), 0.1),
           compression=compression).finish()


def trained(rank, name, compression, stop):
    """A convolution, normalisation, and parameters with no dimension and with no element."""
    def made():
        torch.manual_seed(0)
        model = nn.Sequential(nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8), nn.Flatten(), nn.Linear(32, 9))
        model.gain, model.nothing = nn.Parameter(torch.ones(())), nn.Parameter(torch.ones(0, 3))
        period = {"period": 2} if name == "diloco" else {}
        return model, Method(name, model, torch.optim.AdamW(model.parameters()), shared_memory=False,
                             compression=compression, **period)

    model, method = made()
    for step in range(6):
        if step == stop:
            state = method.state_dict()
            method.finish()
            model, method = made()
            method.load_state_dict(state)
        torch.manual_seed(10 * step + rank)
        model.zero_grad()
        (model.gain * model(torch.randn(4, 3, 4, 4))).square().mean().backward()
        method.step()
    method.finish()
    return nn.utils.parameters_to_vector(model.parameters()).tolist()


def in_memory_format(rank, order):
    """The weights within averaged(), and at the end of a run that has resumed from a state."""
    torch.manual_seed(0)
    model = nn.Sequential(nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8)).double().to(memory_format=order)
    method = Method("synchronous", model, torch.optim.SGD(model.parameters(), 0.1, momentum=0.5),
                    compression="topk", density=0.5)
    seen = []
    for step in range(4):
        torch.manual_seed(10 * step + rank)
        model.zero_grad()
        model(torch.randn(4, 3, 4, 4).double()).sin().mean().backward()
        method.step()
        if step == 0:
            state = copy.deepcopy(method.state_dict())
        if step == 1:
            with method.averaged():
                seen += [each.clone() for each in model.state_dict().values()]
            method.load_state_dict(state)
    method.finish()
    return torch.cat([each.flatten() for each in [*seen, *model.state_dict().values()]])


def in_both_memory_formats(rank):
    torch.testing.assert_close(in_memory_format(rank, torch.channels_last),
                               in_memory_format(rank, torch.contiguous_format))


def resumed_and_not(rank):
    return [[trained(rank, name, compression, stop) for name in ("synchronous", "diloco")
             for compression in COMPRESSIONS] for stop in (3, None)]


class Compression(unittest.TestCase):
    def test_extreme_gradients_keep_their_mean_and_leave_no_trace(self):
        for shared in (False, True):
            ranks.values(2, after_extremes, shared)

    def test_a_bfloat16_model_has_float32_residuals(self):
        ranks.values(2, in_bfloat16)

    def test_what_float16_cannot_hold_is_applied_later(self):
        ranks.values(2, beyond_float16)

    def test_a_gradient_too_large_to_compress_is_still_clipped(self):
        self.assertAlmostEqual(ranks.values(1, clipped_norm)[0], 1, places=5)

    def test_a_model_may_have_no_elements(self):
        ranks.values(2, without_elements)

    def test_a_change_that_outer_momentum_would_spoil_is_refused(self):
        self.assertEqual(ranks.values(2, all_refusals)[0],
                         {"diloco": [1, 0, 0, 0], "noloco": [1, 0, 0, 0], "local_sgd": [0] * 4})

    def test_rows_of_an_embedding_without_a_gradient_stay_or_that_is_said(self):
        stay = dict.fromkeys(("frozen", *COMPRESSIONS), ([False, False], 0))
        self.assertEqual(ranks.values(2, all_rows_without_gradient)[0],
                         {**stay, "one_bit": ([True, True], 1)})

    def test_half_takes_a_dtype(self):
        self.assertEqual(ranks.values(2, sent_as_bfloat16), [True] * 2)

    def test_half_is_one_all_reduce_of_16_bits(self):
        self.assertEqual(ranks.values(2, all_reduced)[0], ["torch.float16"] * 2)

    def test_other_methods_say_why_they_do_not_compress(self):
        ranks.values(1, with_another_method, None)
        self.assertIn("works with synchronous, diloco and streaming_diloco",
                      ranks.run(1, with_another_method, "topk")[0].error)

    def test_weights_outside_the_vector_train_like_those_in_it(self):
        ranks.values(2, in_both_memory_formats)

    def test_resumes_bit_for_bit_with_equal_weights_on_all_ranks(self):
        found = ranks.values(3, resumed_and_not)
        self.assertTrue(found == [[found[0][1]] * 2] * 3)


if __name__ == "__main__":
    unittest.main()
