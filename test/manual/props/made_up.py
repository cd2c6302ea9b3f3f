"""Writes the data that pages ask their reader for: made_up.py FUNCTION ARGUMENT..."""

import datetime
import gzip
import shutil
import sys
from pathlib import Path

import numpy

ROOT = Path(__file__).resolve().parents[3]
random = numpy.random.default_rng(list(" ".join(sys.argv[1:]).encode()))


def new_file(name):
    file = Path(name)
    file.parent.mkdir(parents=True, exist_ok=True)
    return file


def first_images(source, target):
    for split, count in (("train", 128), ("t10k", 32)):
        for name, header, size in ((f"{split}-images-idx3-ubyte.gz", 16, 784), (f"{split}-labels-idx1-ubyte.gz", 8, 1)):
            with gzip.open(Path(source, name)) as whole:
                data = whole.read(header + count * size)
            new_file(f"{target}/{name}").write_bytes(gzip.compress(data[:4] + count.to_bytes(4, "big") + data[8:]))


def photo(name):
    from PIL import Image
    Image.fromarray(random.integers(256, size=(40, 48, 3), dtype="uint8")).save(new_file(name), "JPEG")


def photos(folder):
    for split in ("train", "val"):
        for number in range(4):
            photo(f"{folder}/{split}/{('cat', 'dog')[number % 2]}/{number}.jpg")


def imagenet(folder):
    """The archives and the devkit, as they are downloaded."""
    from scipy.io import savemat
    classes = ["n01440764", "n01443537"]
    for number, name in enumerate(classes, 1):
        photo(f".images/{name}/{name}_1.JPEG")
        photo(f".images/val/ILSVRC2012_val_{number:08}.JPEG")
        shutil.make_archive(f".images/train/{name}", "tar", f".images/{name}")
    for split in ("train", "val"):
        shutil.make_archive(f"{folder}/ILSVRC2012_img_{split}", "tar", f".images/{split}")
    devkit = f"{folder}/ILSVRC2012_devkit_t12/data"
    new_file(f"{devkit}/ILSVRC2012_validation_ground_truth.txt").write_text("1\n2\n")
    synsets = numpy.array([[(float(number), name)] for number, name in enumerate(classes, 1)],
                          dtype=[("ILSVRC2012_ID", "O"), ("WNID", "O")])
    savemat(f"{devkit}/meta.mat", {"synsets": synsets}, do_compression=True)


def weather(name, year, states, variables):
    from scipy.io import netcdf_file
    with netcdf_file(new_file(name), "w") as file:
        for axis, unit, values in (("time", f"hours since {year}-01-01", 6 * numpy.arange(int(states))),
                                   ("lat", "degrees_north", range(8)), ("lon", "degrees_east", range(8))):
            file.createDimension(axis, len(values))
            coordinate = file.createVariable(axis, "f", (axis,))
            coordinate[:], coordinate.units = values, unit
        for variable in variables.split():
            file.createVariable(variable, "f", ("time", "lat", "lon"))[:] = random.normal(size=(int(states), 8, 8))


def cached_model(name):
    """Returns the folder in which `hf download` would leave the model's files."""
    model, commit = Path.home() / ".cache/huggingface/hub" / f"models--{name.replace('/', '--')}", "1" * 40
    new_file(model / "refs/main").write_text(commit)
    return new_file(model / "snapshots" / commit / "config.json").parent


def tokenizer():
    from tokenizers import ByteLevelBPETokenizer
    learnt = ByteLevelBPETokenizer()
    learnt.train(str(ROOT / "LICENSE"), vocab_size=300, special_tokens=["<|endoftext|>"], show_progress=False)
    learnt.save(str(cached_model("openai-community/gpt2") / "tokenizer.json"))


def pretrained():
    from transformers import GPT2Config, GPT2LMHeadModel
    tokenizer()
    config = GPT2Config(vocab_size=300, n_embd=12, n_head=3, n_layer=2, bos_token_id=0, eos_token_id=0)
    GPT2LMHeadModel(config).save_pretrained(cached_model("openai-community/gpt2"))
    shutil.copytree(ROOT / "test/pretrained/timm", cached_model("timm/resnet50.a1_in1k"), dirs_exist_ok=True)


def tokens(name):
    random.integers(256, size=2000, dtype="uint16").tofile(name)


def rapl(folder):
    zone = Path(folder)
    zone.mkdir(parents=True)
    for name, text in {"name": "package-0", "max_energy_range_uj": "262143328850", "energy_uj": "1000"}.items():
        (zone / name).write_text(f"{text}\n")
    (zone / "energy_uj").chmod(0o400)


def table(name, titles, row, seconds, rows):
    """Its times have that distance, and begin three rows before now. `row` formats `time` and `number`."""
    now, distance = datetime.datetime.now(datetime.UTC).replace(microsecond=0), datetime.timedelta(seconds=int(seconds))
    lines = [row.format(time=now + (number - 3) * distance, number=number) for number in range(int(rows))]
    Path(name).write_text("".join(f"{line}\n" for line in [titles, *lines]))


globals()[sys.argv[1]](*sys.argv[2:])
