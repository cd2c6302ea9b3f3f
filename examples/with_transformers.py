#!/usr/bin/env python3
"""The Trainer of Transformers trains a model by a method of Parajoule.

    pip install transformers accelerate
    torchrun --nproc-per-node 2 examples/with_transformers.py
"""

import torch
from parajoule.torch.transformers import attach
from transformers import GPT2Config, GPT2LMHeadModel, Trainer, TrainingArguments

LENGTH, WORDS = 12, 16


def sentences(count: int, seed: int) -> list[dict[str, torch.Tensor]]:
    """Each goes up by one from a word anywhere."""
    first = torch.randint(WORDS, (count, 1), generator=torch.Generator().manual_seed(seed))
    words = (first + torch.arange(LENGTH)) % WORDS
    return [{"input_ids": sentence, "labels": sentence} for sentence in words]


def main() -> None:
    torch.manual_seed(1)
    model = GPT2LMHeadModel(GPT2Config(vocab_size=WORDS, n_positions=LENGTH, n_embd=32, n_layer=2,
                                       n_head=2, bos_token_id=0, eos_token_id=0))
    arguments = TrainingArguments(
        "checkpoints/transformers", use_cpu=True, per_device_train_batch_size=16, max_steps=60,
        learning_rate=0.01, save_strategy="no", report_to="none", disable_tqdm=True,
        logging_strategy="no")
    trainer = Trainer(model, arguments, train_dataset=sentences(2000, seed=1),
                      eval_dataset=sentences(64, seed=2))
    attach(trainer, "local_sgd", period=8)
    trainer.train()
    loss = trainer.evaluate()["eval_loss"]
    if trainer.is_world_process_zero():
        print(f"loss {loss:.3f} per word")


if __name__ == "__main__":
    main()
