"""Parajoule's models as PyTorch modules; load_checkpoint.py fills them with trained weights.

    model = build("resnet20", (3, 32, 32), 10, width=8)

Options are those of `parajoule models NAME`. Weights have the names that they have in checkpoints.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

# Blocks of each stage (arXiv:1512.03385, table 1 and section 4.2).
STAGES = {"resnet18": (2, 2, 2, 2), "resnet34": (3, 4, 6, 3), "resnet50": (3, 4, 6, 3),
          "resnet101": (3, 4, 23, 3), "resnet152": (3, 8, 36, 3),
          **{f"resnet{6 * n + 2}": (n, n, n) for n in (3, 5, 7, 9, 18)}}
BOTTLENECKS = ("resnet50", "resnet101", "resnet152")
# Convolutions of each stage (arXiv:1409.1556, table 1).
VGG = {"vgg11": (1, 1, 2, 2, 2), "vgg16": (2, 2, 3, 3, 3), "vgg19": (2, 2, 4, 4, 4)}


def build(name: str, shape: Sequence[int], outputs: int, **options: Any) -> nn.Module:
    """For samples of `shape` (channels, height, width), with so many classes, fields or tokens."""
    if name == "mlp":
        return Mlp(shape[0] * shape[1] * shape[2], outputs, **options)
    if name == "snn":
        return Snn(shape[0] * shape[1] * shape[2], outputs, **options)
    if name == "fourcastnet":
        return FourCastNet(shape, outputs, **options)
    if name == "gpt2":
        options["vocabulary"] = options.get("vocabulary") or outputs
        options.setdefault("context", shape[2])
        return Gpt2(**options)
    if name in VGG:
        return Vgg(VGG[name], shape, outputs, **options)
    if name not in STAGES:
        known = ", ".join(["mlp", "snn", "fourcastnet", "gpt2", *VGG, *STAGES])
        raise ValueError(f"unknown model {name}; choose {known}")
    if len(STAGES[name]) == 3:
        options = {"width": 16, "groups": 8, "stem": "cifar", "shortcut": "identity", **options}
    return ResNet(STAGES[name], shape[0], outputs, bottleneck=name in BOTTLENECKS, **options)


class Mlp(nn.Sequential):
    def __init__(self, inputs: int, classes: int, hidden: Sequence[int] = (1024, 1024)) -> None:
        super().__init__(nn.Flatten())
        for number, sizes in enumerate(zip((inputs, *hidden), (*hidden, classes)), 1):
            self.add_module(f"layer{number}", nn.Linear(*sizes))
            if number <= len(hidden):
                self.add_module(f"relu{number}", nn.ReLU())


class Spiking(nn.Linear):
    """Leaky integrate-and-fire neurons; spikes are (samples, time steps, neurons)."""

    def __init__(self, sizes: tuple[int, int], *, synapse_decay: float = 0.5,
                 membrane_decay: float = 0.8, threshold: float = 1, surrogate_slope: float = 5,
                 reset_gradient: bool = False) -> None:
        super().__init__(*sizes)
        self.synapse_decay, self.membrane_decay = synapse_decay, membrane_decay
        self.threshold, self.slope, self.reset_gradient = threshold, surrogate_slope, reset_gradient

    def forward(self, x: Tensor) -> Tensor:
        current = membrane = reset = x.new_zeros(())
        spikes = []
        for arriving in super().forward(x).unbind(1):
            current = self.synapse_decay * current + arriving
            membrane = self.membrane_decay * membrane + current - self.threshold * reset
            excess = membrane - self.threshold
            smooth = excess / (1 + self.slope * excess.abs())
            spikes.append((excess > 0) + (smooth - smooth.detach()))
            reset = spikes[-1] if self.reset_gradient else spikes[-1].detach()
        return torch.stack(spikes, 1)


class Snn(nn.Module):
    def __init__(self, inputs: int, classes: int, hidden: Sequence[int] = (128, 128),
                 time_steps: int = 8, **neuron: Any) -> None:
        super().__init__()
        self.time_steps = time_steps
        for number, sizes in enumerate(zip((inputs, *hidden), hidden), 1):
            self.add_module(f"layer{number}", Spiking(sizes, **neuron))
        self.add_module(f"layer{len(hidden) + 1}", nn.Linear(hidden[-1], classes))

    def forward(self, x: Tensor) -> Tensor:
        times = torch.arange(self.time_steps + 1).to(x)[:, None]
        x = ((x.flatten(1) / 2).clamp(-1, 1)[:, None] * times).round().diff(dim=1)
        *hidden, last = self.children()
        for layer in hidden:
            x = layer(x)
        return last(x.mean(1))


def convolution(inputs: int, outputs: int, kernel: int, stride: int = 1) -> nn.Module:
    return nn.Conv2d(inputs, outputs, kernel, stride, kernel // 2, bias=False)


class ZeroPadding(nn.Module):
    """Every second pixel, and more channels of zeros: shortcut A of the paper."""

    def __init__(self, more: int) -> None:
        super().__init__()
        self.more = more

    def forward(self, x: Tensor) -> Tensor:
        return F.pad(x[:, :, ::2, ::2], (0, 0, 0, 0, 0, self.more))


class Residual(nn.Module):
    def __init__(self, inputs: int, width: int, stride: int, *, bottleneck: bool,
                 norm: Callable[[int], nn.Module], shortcut: str) -> None:
        super().__init__()
        self.bottleneck = bottleneck
        self.outputs = outputs = 4 * width if bottleneck else width
        layers = ([(inputs, width, 1, 1), (width, width, 3, stride), (width, outputs, 1, 1)]
                  if bottleneck else [(inputs, width, 3, stride), (width, width, 3, 1)])
        for number, layer in enumerate(layers, 1):
            self.add_module(f"conv{number}", convolution(*layer))
            self.add_module(f"bn{number}", norm(layer[1]))
        self.downsample: nn.Module
        if stride == 1 and inputs == outputs:
            self.downsample = nn.Identity()
        elif shortcut == "identity":
            self.downsample = ZeroPadding(outputs - inputs)
        else:
            self.downsample = nn.Sequential(convolution(inputs, outputs, 1, stride), norm(outputs))

    def forward(self, x: Tensor) -> Tensor:
        y = self.bn2(self.conv2(F.relu(self.bn1(self.conv1(x)), inplace=True)))
        if self.bottleneck:
            y = self.bn3(self.conv3(F.relu(y, inplace=True)))
        return F.relu(y + self.downsample(x), inplace=True)


class ResNet(nn.Sequential):
    def __init__(self, stages: Sequence[int], channels: int, classes: int, *,
                 bottleneck: bool = False, width: int = 64, norm: str = "batch", groups: int = 32,
                 stem: str = "imagenet", shortcut: str = "projection") -> None:
        super().__init__()
        normalise = nn.BatchNorm2d if norm == "batch" else partial(nn.GroupNorm, groups)
        block = partial(Residual, bottleneck=bottleneck, norm=normalise, shortcut=shortcut)
        self.conv1 = convolution(channels, width, *((7, 2) if stem == "imagenet" else (3, 1)))
        self.bn1 = normalise(width)
        self.relu = nn.ReLU(inplace=True)
        if stem == "imagenet":
            self.maxpool = nn.MaxPool2d(3, 2, 1)
        inputs = width
        for stage, count in enumerate(stages):
            blocks = []
            for number in range(count):
                blocks.append(block(inputs, width << stage, 2 if stage > 0 and number == 0 else 1))
                inputs = blocks[-1].outputs
            self.add_module(f"layer{stage + 1}", nn.Sequential(*blocks))
        self.avgpool = nn.AdaptiveAvgPool2d(1)
        self.flatten = nn.Flatten()
        self.fc = nn.Linear(inputs, classes)


class Filter(nn.Module):
    """Mixes tokens by their frequencies, each sent through a complex perceptron whose matrices are
    block-diagonal in the channels (arXiv:2111.13587)."""

    def __init__(self, width: int, *, blocks: int = 8, hidden_factor: int = 1,
                 sparsity: float = 0.01, fraction: float = 1, modes: str = "published",
                 filter_skip: bool = True) -> None:
        super().__init__()
        self.blocks, self.sparsity, self.skip = blocks, sparsity, filter_skip
        self.fraction, self.modes = fraction, modes
        size = width // blocks
        self.w1 = nn.Parameter(0.02 * torch.randn(2, blocks, size, size * hidden_factor))
        self.b1 = nn.Parameter(0.02 * torch.randn(2, blocks, size * hidden_factor))
        self.w2 = nn.Parameter(0.02 * torch.randn(2, blocks, size * hidden_factor, size))
        self.b2 = nn.Parameter(0.02 * torch.randn(2, blocks, size))

    @staticmethod
    def linear(real: Tensor, imaginary: Tensor, w: Tensor, b: Tensor) -> tuple[Tensor, Tensor]:
        times = partial(torch.einsum, "byxki,kio->byxko")
        return (times(real, w[0]) - times(imaginary, w[1]) + b[0],
                times(imaginary, w[0]) + times(real, w[1]) + b[1])

    def kept(self, height: int, width: int) -> tuple[list[bool], int]:
        """Which rows of the spectrum pass, and how many of its columns."""
        half = height // 2 + 1
        count = int(half * self.fraction)
        if self.modes == "published":
            return [half - count <= row < half + count for row in range(height)], count
        return ([min(row, height - row) < count for row in range(height)],
                int((width // 2 + 1) * self.fraction))

    def forward(self, x: Tensor) -> Tensor:
        batch, height, width, depth = x.shape
        rows, columns = self.kept(height, width)
        z = torch.fft.rfft2(x, dim=(1, 2), norm="ortho")
        passing = z[:, :, :columns].reshape(batch, height, -1, self.blocks, depth // self.blocks)
        real, imaginary = self.linear(passing.real, passing.imag, self.w1, self.b1)
        real, imaginary = self.linear(F.relu(real), F.relu(imaginary), self.w2, self.b2)
        y = F.softshrink(torch.stack((real, imaginary), -1), self.sparsity)
        y = y.reshape(batch, height, -1, depth, 2)
        if not all(rows):
            y = y * y.new_tensor(rows).view(-1, 1, 1, 1)
        y = torch.view_as_complex(F.pad(y, (0, 0, 0, 0, 0, z.shape[2] - y.shape[2])))
        y = torch.fft.irfft2(y, s=(height, width), dim=(1, 2), norm="ortho")
        return y + x if self.skip else y


class FourierBlock(nn.Module):
    def __init__(self, width: int, *, mlp_ratio: int = 4, **filter_options: Any) -> None:
        super().__init__()
        self.norm1 = nn.LayerNorm(width, eps=1e-6)
        self.filter = Filter(width, **filter_options)
        self.norm2 = nn.LayerNorm(width, eps=1e-6)
        hidden = mlp_ratio * width
        self.mlp = nn.Sequential(OrderedDict(
            fc1=nn.Linear(width, hidden), gelu=nn.GELU(), fc2=nn.Linear(hidden, width)))

    def forward(self, x: Tensor) -> Tensor:
        x = x + self.filter(self.norm1(x))
        return x + self.mlp(self.norm2(x))


class Positions(nn.Module):
    def __init__(self, tokens: int, width: int) -> None:
        super().__init__()
        self.weight = nn.Parameter(nn.init.trunc_normal_(torch.empty(1, tokens, width), std=0.02))

    def forward(self, x: Tensor) -> Tensor:
        return x + self.weight.view(1, *x.shape[1:])


class FourCastNet(nn.Module):
    """Normalised fields to those of the next time step (arXiv:2202.11214)."""

    def __init__(self, shape: Sequence[int], fields: int, *, patch: int = 8, width: int = 768,
                 depth: int = 12, final_norm: str = "unused", target: str = "direct",
                 **block_options: Any) -> None:
        super().__init__()
        self.patch, self.final_norm, self.target = patch, final_norm, target
        self.patch_embed = nn.Sequential(OrderedDict(proj=nn.Conv2d(shape[0], width, patch, patch)))
        self.pos_embed = Positions((shape[1] // patch) * (shape[2] // patch), width)
        self.blocks = nn.Sequential(*(FourierBlock(width, **block_options) for _ in range(depth)))
        self.norm = nn.LayerNorm(width, eps=1e-6)
        self.head = nn.Linear(width, fields * patch * patch, bias=False)
        for module in self.modules():
            if isinstance(module, nn.Linear):
                nn.init.trunc_normal_(module.weight, std=0.02)
                if module.bias is not None:
                    nn.init.zeros_(module.bias)

    def forward(self, fields: Tensor) -> Tensor:
        x = self.blocks(self.pos_embed(self.patch_embed(fields).permute(0, 2, 3, 1)))
        x = self.head(self.norm(x) if self.final_norm == "applied" else x)
        x = x.view(*x.shape[:3], self.patch, self.patch, -1).permute(0, 5, 1, 3, 2, 4)
        x = x.reshape(len(x), -1, *fields.shape[2:])
        return fields + x if self.target == "tendency" else x


class Vgg(nn.Sequential):
    def __init__(self, stages: Sequence[int], shape: Sequence[int], classes: int, *,
                 width: int = 64, hidden: int = 4096, dropout: float = 0.5) -> None:
        super().__init__()
        channels, down, across = shape
        layers: list[nn.Module] = []
        for count, factor in zip(stages, (1, 2, 4, 8, 8)):
            for _ in range(count):
                layers += [nn.Conv2d(channels, factor * width, 3, padding=1), nn.ReLU(inplace=True)]
                channels = factor * width
            layers.append(nn.MaxPool2d((min(down, 2), min(across, 2))))
            down, across = max(down // 2, 1), max(across // 2, 1)
        self.features = nn.Sequential(*layers)
        self.flatten = nn.Flatten()
        self.classifier = nn.Sequential()
        for inputs in (channels * down * across, hidden):
            self.classifier += nn.Sequential(nn.Linear(inputs, hidden), nn.ReLU(inplace=True),
                                             nn.Dropout(dropout))
        self.classifier.append(nn.Linear(hidden, classes))


class Attention(nn.Module):
    def __init__(self, width: int, heads: int, dropout: float) -> None:
        super().__init__()
        self.heads, self.dropout = heads, dropout
        self.c_attn = nn.Linear(width, 3 * width)
        self.c_proj = nn.Linear(width, width)

    def forward(self, x: Tensor) -> Tensor:
        q, k, v = (part.unflatten(2, (self.heads, -1)).transpose(1, 2)
                   for part in self.c_attn(x).chunk(3, 2))
        dropout = self.dropout if self.training else 0.0
        if hasattr(F, "scaled_dot_product_attention"):  # PyTorch 2
            y = F.scaled_dot_product_attention(q, k, v, dropout_p=dropout, is_causal=True)
        else:
            later = x.new_full((x.shape[1], x.shape[1]), -torch.inf).triu(1)
            y = F.dropout((q @ k.mT / q.shape[3]**0.5 + later).softmax(3), dropout) @ v
        return self.c_proj(y.transpose(1, 2).flatten(2))


class DecoderBlock(nn.Module):
    def __init__(self, width: int, heads: int, dropout: float) -> None:
        super().__init__()
        self.ln_1 = nn.LayerNorm(width)
        self.attn = Attention(width, heads, dropout)
        self.ln_2 = nn.LayerNorm(width)
        self.mlp = nn.Sequential(OrderedDict(c_fc=nn.Linear(width, 4 * width), gelu=nn.GELU("tanh"),
                                             c_proj=nn.Linear(4 * width, width)))
        self.drop = nn.Dropout(dropout)

    def forward(self, x: Tensor) -> Tensor:
        x = x + self.drop(self.attn(self.ln_1(x)))
        return x + self.drop(self.mlp(self.ln_2(x)))


class Gpt2(nn.Module):
    """Tokens (batch, up to `context`), int64, to the logits of each next token."""

    def __init__(self, *, layers: int = 12, width: int = 768, heads: int = 12, context: int = 1024,
                 vocabulary: int = 50257, dropout: float = 0.1) -> None:
        super().__init__()
        self.wte = nn.Embedding(vocabulary, width)
        self.wpe = nn.Embedding(context, width)
        self.drop = nn.Dropout(dropout)
        self.h = nn.Sequential(*(DecoderBlock(width, heads, dropout) for _ in range(layers)))
        self.ln_f = nn.LayerNorm(width)
        deviations = {"wpe": 0.01, "c_proj": 0.02 / (2 * layers)**0.5}
        for name, values in self.named_parameters():
            if values.dim() == 2:
                nn.init.normal_(values, std=deviations.get(name.split(".")[-2], 0.02))
            elif name.endswith("bias"):
                nn.init.zeros_(values)

    def forward(self, tokens: Tensor) -> Tensor:
        x = self.wte(tokens) + self.wpe(torch.arange(tokens.shape[1], device=tokens.device))
        return F.linear(self.ln_f(self.h(self.drop(x))), self.wte.weight)

    def transformers_state(self) -> dict[str, Tensor]:
        """The weights for Transformers' GPT2LMHeadModel, whose matrices are (inputs, outputs)."""
        state = {f"transformer.{name}": values.t() if ".c_" in name else values
                 for name, values in self.state_dict().items()}
        return {**state, "lm_head.weight": state["transformer.wte.weight"]}
