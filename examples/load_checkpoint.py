"""A checkpoint as a PyTorch model, with its class names and preprocessing (docs/checkpoint.md).

    trained = load(FILE)
    scores = trained.model(trained.preprocess(PIL.Image.open("cat.jpg"))[None])
    print(trained.names[scores.argmax()])

Needs read_checkpoint.py and torch_models.py beside it, PyTorch, numpy and, for images, Pillow.
"""

from __future__ import annotations

import json
import os
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import numpy
import torch
from read_checkpoint import entries, weights
from torch_models import build

with suppress(ImportError):  # who has an image to preprocess has Pillow
    from PIL import Image, ImageOps

# Options of models that do not change what trained weights compute.
TRAINING_ONLY = ("zero_gamma", "classifier_deviation", "memory_order")


@dataclass
class Trained:
    model: torch.nn.Module  # in evaluation mode
    shape: tuple[int, ...]  # channels, height, width
    names: list[str]  # of the classes or the weather variables; the numbers of the tokens
    mean: torch.Tensor  # (channels, 1, 1)
    deviation: torch.Tensor
    resize: int | None = None  # these three as the options of `images`
    orientation: str = "exif"
    background: str = "black"

    def preprocess(self, image: Image.Image) -> torch.Tensor:
        """The model's input (channels, height, width), as `parajoule predict` prepares it."""
        if self.orientation == "exif":
            image = ImageOps.exif_transpose(image)
        if image.mode.startswith("I"):  # Pillow would clip 16 bits, not scale them
            image = Image.fromarray((numpy.asarray(image) / 257).round().astype("uint8"))
        if self.background != "none":
            behind = Image.new("RGBA", image.size, self.background)
            image = Image.alpha_composite(behind, image.convert("RGBA"))
        image = self.fit(image.convert("L" if self.shape[0] == 1 else "RGB"))
        pixels = torch.from_numpy(numpy.atleast_3d(numpy.array(image))).permute(2, 0, 1)
        return (pixels.to(self.mean.dtype) / 255 - self.mean) / self.deviation

    def fit(self, image: Image.Image) -> Image.Image:
        _, height, width = self.shape
        if self.resize is None:
            across = max(1, min(image.height * width // height, image.width))
            down = max(1, min(image.width * height // width, image.height))
            left, top = (image.width - across) // 2, (image.height - down) // 2
            centre = image.crop((left, top, left + across, top + down))
            return centre.resize((width, height), Image.BILINEAR)
        across, down = (side * self.resize // min(image.size) for side in image.size)
        left, top = round((across - width) / 2), round((down - height) / 2)
        resized = image.resize((across, down), Image.BILINEAR)
        return resized.crop((left, top, left + width, top + height))


def value_of(written: bytes) -> Any:
    """Numbers, flags and lists are written as in JSON, words without quotes."""
    try:
        return json.loads(written)
    except ValueError:
        return written.decode()


def below(found: dict[str, bytes], prefix: str) -> dict[str, bytes]:
    return {name[len(prefix):]: data for name, data in found.items() if name.startswith(prefix)}


def load(path: str | os.PathLike[str]) -> Trained:
    """Raises ValueError if the file is damaged, or does not describe its samples."""
    learnt = below({name: data for name, (_, _, data) in entries(path).items()}, "learnt.")
    if "shape" not in learnt:
        raise ValueError(f"{path}: was written by a version that did not store the shape of the "
                         "samples; load read_checkpoint.weights() into torch_models.build()")
    shape = tuple(numpy.frombuffer(learnt["shape"], "<i8").tolist())
    images = below(learnt, "images.")
    if images:
        names = images["classes"].decode(errors="replace").split("\0")[:-1]
        moments = [value_of(images[key]) for key in ("mean", "deviation")]
    elif "vocabulary" in learnt:
        names = [str(token) for token in range(int.from_bytes(learnt["vocabulary"], "little"))]
        moments = [0, 1]
    else:
        names = learnt["settings.variables"].decode().split(", ")
        moments = [numpy.frombuffer(learnt[key], "<f8").tolist() for key in ("means", "deviations")]
    name = learnt["settings.model"].decode()
    options = {key: value_of(text) for key, text in below(learnt, f"settings.{name}.").items()
               if key not in TRAINING_ONLY}
    state = {key: torch.from_numpy(array) for key, array in weights(path).items()}
    dtype = next(iter(state.values())).dtype
    model = build(name, shape, len(names), **options).to(dtype)
    model.load_state_dict(state)
    mean, deviation = (torch.tensor(numbers, dtype=dtype).expand(shape[0]).reshape(-1, 1, 1)
                       for numbers in moments)
    return Trained(model.eval(), shape, names, mean, deviation,
                   **{key: value_of(images[key]) for key in ("resize", "orientation", "background")
                      if key in images})
