#!/usr/bin/env python3
"""DiLoCo's outer rate and momentum when a pretrained model is fine-tuned for a short time.

    PYTHONPATH=python torchrun --nproc-per-node 2 bench/outer_rate.py

Each rank trains LoRA of rank 8 in distilgpt2 with AdamW, on its own pieces of Debian's fortunes.
The table has the loss on held-out pieces, for each inner rate. All runs of a seed have the same
start and batches. An outer rate of 1 without momentum is local_sgd. Needs Transformers and PEFT.
"""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from parajoule.torch import Method
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

MODEL, LENGTH, HELD_OUT = "distilbert/distilgpt2", 48, 64
OUTER = [(0.7, 0.9), (0.4, 0.9), (0.7, 0.5), (1.0, 0.5), (1.0, 0.0)]


def pieces() -> torch.Tensor:
    files = sorted(each for each in Path("/usr/share/games/fortunes").iterdir() if not each.suffix)
    text = "".join(each.read_text(errors="replace")[:20_000] for each in files if each.is_file())
    tokens = torch.tensor(AutoTokenizer.from_pretrained(MODEL)(text, verbose=False)["input_ids"])
    rows = tokens[:len(tokens) // LENGTH * LENGTH].view(-1, LENGTH)
    return rows[torch.randperm(len(rows), generator=torch.Generator().manual_seed(0))]


def adapted(seed: int) -> Any:
    torch.manual_seed(seed)
    config = LoraConfig(r=8, lora_alpha=16, target_modules="all-linear", fan_in_fan_out=True)
    return get_peft_model(AutoModelForCausalLM.from_pretrained(MODEL), config).eval()


@torch.no_grad()
def held_out_loss(model: Any, rows: torch.Tensor) -> float:
    own = rows[:HELD_OUT][dist.get_rank()::dist.get_world_size()]
    loss = model(input_ids=own, labels=own).loss
    dist.all_reduce(loss)
    return float(loss / dist.get_world_size())


def fine_tuned(rows: torch.Tensor, rate: float, outer: tuple[float, float],
               options: argparse.Namespace) -> float:
    model = adapted(options.seed)
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], rate)
    method = Method("diloco", model, optimizer, period=options.period, outer_rate=outer[0],
                    outer_momentum=outer[1])
    chance = torch.Generator().manual_seed(1000 * options.seed + dist.get_rank())
    for _ in range(options.steps):
        x = rows[torch.randint(HELD_OUT, len(rows), (2,), generator=chance)]
        optimizer.zero_grad()
        model(input_ids=x, labels=x).loss.backward()
        method.step()
    method.finish()
    return float(held_out_loss(model, rows))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rates", type=float, nargs="+", default=[2e-4, 2e-3])
    parser.add_argument("--steps", type=int, default=80)
    parser.add_argument("--period", type=int, default=10)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    dist.init_process_group("gloo")
    rows = pieces()
    say = print if dist.get_rank() == 0 else lambda *_, **__: None
    say(f"before training: {held_out_loss(adapted(options.seed), rows):.3f}")
    say("outer_rate  outer_momentum", *(f"{rate:>8g}" for rate in options.rates))
    for outer in OUTER:
        losses = [fine_tuned(rows, rate, outer, options) for rate in options.rates]
        say(f"{outer[0]:>10}  {outer[1]:>14}", *(f"{loss:8.3f}" for loss in losses), flush=True)
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
