"""Lets Transformers, timm and torchvision write the tiny models of this folder, with random weights.

make.py, with the Python of `.ci/python-torch newest`. expected.json gets what these libraries compute."""

import json
from pathlib import Path

import timm
import torch
import torchvision
import transformers
from PIL import Image
from safetensors.torch import save_file
from timm.models._hub import save_for_hf
from torch import nn

HERE = Path(__file__).parent
MEAN, STD = [0.3, 0.5, 0.6], [0.2, 0.4, 0.3]


def shaken(model):
    """No two tensors stay equal, so a mistaken name changes the output."""
    for values in model.parameters():
        values.add_(0.2 * torch.randn_like(values))
    for _ in range(20 * any(isinstance(layer, nn.BatchNorm2d) for layer in model.modules())):
        model(torch.randn(8, 3, 32, 32))  # The running statistics keep the signal alive in all layers.
    return model.eval()


def narrowed(model):
    """Neither timm nor torchvision has an argument for the width of all layers."""
    for name, layer in list(model.named_modules()):
        if isinstance(layer, nn.Conv2d):
            model.set_submodule(name, nn.Conv2d(layer.in_channels // 32 or 3, layer.out_channels // 32,
                                                layer.kernel_size, layer.stride, layer.padding, bias=False))
        elif isinstance(layer, nn.BatchNorm2d):
            model.set_submodule(name, nn.BatchNorm2d(layer.num_features // 32))
    model.fc = nn.Linear(16, 3)
    return shaken(model)


@torch.no_grad()
def main():
    torch.manual_seed(0)
    expected = {}
    config = transformers.GPT2Config(vocab_size=256, n_positions=16, n_embd=12, n_layer=2, n_head=3,
                                     bos_token_id=10, eos_token_id=10, resid_pdrop=0, embd_pdrop=0, attn_pdrop=0)
    model = shaken(transformers.GPT2LMHeadModel(config)).bfloat16()
    model.save_pretrained(HERE / "gpt2", max_shard_size=8000)
    (HERE / "gpt2/generation_config.json").unlink()
    text = torch.tensor(list((HERE / "text.txt").read_bytes()))
    for context in (16, 8):
        windows = text.unfold(0, context + 1, context)
        logits = model.float()(windows[:, :-1]).logits
        expected[f"gpt2 {context}"] = nn.functional.cross_entropy(logits.mT, windows[:, 1:]).item()

    pixels = torch.randint(256, (40, 40, 3), dtype=torch.uint8)
    image = Image.fromarray(pixels.numpy())
    image.save(HERE / "image.png")
    processor = transformers.ConvNextImageProcessor(size={"shortest_edge": 32}, crop_pct=0.8,
                                                    image_mean=MEAN, image_std=STD)
    processor.save_pretrained(HERE / "resnet")
    x = processor(image, return_tensors="pt").pixel_values
    model = shaken(transformers.ResNetForImageClassification(transformers.ResNetConfig(
        embedding_size=2, hidden_sizes=[8, 16, 32, 64], id2label=dict(enumerate("abc"))))).half()
    model.save_pretrained(HERE / "resnet")
    expected["resnet"] = model.float()(x).logits[0].log_softmax(0).tolist()

    model = narrowed(timm.create_model("resnet18", num_classes=3))
    save_for_hf(model, HERE / "timm", {"label_names": list("abc")}, safe_serialization=True,
                data_config={"input_size": (3, 32, 32), "crop_pct": 0.8, "mean": MEAN, "std": STD})
    expected["timm"] = model(x)[0].log_softmax(0).tolist()

    model = narrowed(torchvision.models.resnet18()).half()
    save_file(nn.DataParallel(model).state_dict(), HERE / "torchvision.safetensors")
    expected["torchvision.safetensors"] = model.float()(x)[0].log_softmax(0).tolist()
    (HERE / "expected.json").write_text(json.dumps(expected, indent=1) + "\n")


if __name__ == "__main__":
    main()
