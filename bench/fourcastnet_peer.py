#!/usr/bin/env python3
"""Trains the FourCastNet of examples/torch_models.py: what `fourcastnet.py` compares with.

    fourcastnet_peer.py SIZES BATCH STEPS SETTLING FOLDER [CHECKPOINT]

SIZES: arguments of the net as JSON. FOLDER holds the states. With a checkpoint of ours it begins
with those weights and takes the first batch again and again, else pairs at random. Prints one line
of JSON.
"""

import json
import pathlib
import sys
import time

import numpy
import torch

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "examples"))
from read_checkpoint import weights
from torch_models import FourCastNet


def relative_l2(forecast, truth):
    return ((forecast - truth).flatten(1).norm(dim=1) / truth.flatten(1).norm(dim=1)).mean()


def main(sizes, batch_size, steps, settling, folder, checkpoint=None):
    torch.set_num_threads(1)
    torch.manual_seed(0)
    net = FourCastNet((sizes["channels"], sizes["height"], sizes["width"]), sizes["channels"],
                      patch=sizes["patch"], width=sizes["embedding"], depth=sizes["depth"])
    states = numpy.fromfile(pathlib.Path(folder) / "states", numpy.float32)
    states = torch.from_numpy(states).view(-1, sizes["channels"], sizes["height"], sizes["width"])
    if checkpoint:
        net.load_state_dict({name: torch.from_numpy(array)
                             for name, array in weights(checkpoint).items()})
    optimizer = torch.optim.Adam(net.parameters(), lr=5e-4)
    losses = []
    for step in range(steps):
        if step == settling:
            begin, begin_cpu = time.perf_counter(), time.process_time()
        chosen = torch.arange(batch_size) if checkpoint else torch.randint(len(states) - 1, (batch_size,))
        optimizer.zero_grad(set_to_none=True)
        loss = relative_l2(net(states[chosen]), states[chosen + 1])
        loss.backward()
        optimizer.step()
        losses.append(loss.item())
    print(json.dumps({"parameters": sum(parameter.numel() for parameter in net.parameters()),
                      "seconds": time.perf_counter() - begin,
                      "cpu_seconds": time.process_time() - begin_cpu, "losses": losses,
                      "torch": torch.__version__.split("a")[0].split("+")[0]}))


if __name__ == "__main__":
    main(json.loads(sys.argv[1]), *map(int, sys.argv[2:5]), *sys.argv[5:])
