"""Pretrained weights in and out, from the command line.

fine_tuning.py PROGRAM Tiny      with the files of pretrained/, which the libraries wrote
fine_tuning.py PROGRAM Wrapped   with files that the libraries write now
fine_tuning.py PROGRAM Hub...    with the libraries themselves, and models that they download"""

import json
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import numpy

PROGRAM = sys.argv.pop(1)
ROOT = Path(__file__).resolve().parent.parent
TINY = ROOT / "test/pretrained"
EXPECTED = json.loads((TINY / "expected.json").read_text())
METHODS = {"synchronous": "", "zero": "zero.stage=3", "pipeline": ""}


def tensors_in(folder):
    tensors = {}
    for file in folder.glob("*.safetensors"):
        data = file.read_bytes()
        begin = 8 + int.from_bytes(data[:8], "little")
        for name, row in json.loads(data[8:begin]).items():
            if name != "__metadata__":
                kind = {"F32": "f4", "F16": "f2", "BF16": "u2", "I64": "i8"}[row["dtype"]]
                values = numpy.frombuffer(data[begin:][slice(*row["data_offsets"])], kind).reshape(row["shape"])
                tensors[name] = ((values.astype("u4") << 16).view("f4") if kind == "u2" else values).tolist()
    return tensors


def rename_tensors(file, rename):
    data = file.read_bytes()
    begin = 8 + int.from_bytes(data[:8], "little")
    header = json.dumps({rename(name): row for name, row in json.loads(data[8:begin]).items()
                         if name != "__metadata__"}).encode()
    file.write_bytes(len(header).to_bytes(8, "little") + header + data[begin:])


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def experiment(self, text):
        (self.folder / "e.toml").write_text("version = 1\nthreads = 1\n" + text)

    def command(self, words, settings="", status=0, **options):
        done = subprocess.run([PROGRAM, *words.split(), *(f"--set={s}" for s in settings.split())],
                              cwd=self.folder, capture_output=True, text=True, check=False, **options)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout if "--json" in words else done.stdout + done.stderr

    def metric(self, name, words, settings=""):
        return json.loads(self.command(f"evaluate --json {words}", settings))["metrics"][name]["value"]

    def predicted(self, words, settings=""):
        """The names of all classes, and the logarithms of their probabilities."""
        (image,) = json.loads(self.command(f"predict e.toml --json --top 1000 {words}", settings))["images"]
        classes = sorted(image["classes"], key=lambda one: one["index"])
        return [one["name"] for one in classes], numpy.log([one["probability"] for one in classes])


class Tiny(Case):
    def setUp(self):
        super().setUp()
        shutil.copytree(TINY, self.folder, dirs_exist_ok=True)
        (self.folder / "train.txt").write_text("one two three four " * 20)
        self.experiment('start_from = "gpt2"\ndata = "text"\nsteps = 1\nglobal_batch_size = 4\nlearning_rate = 0\n'
                        'text = {path = "train.txt", validation = "text.txt"}\n')

    def test_gpt2_comes_out_of_each_method_as_it_went_in(self):
        for method, options in METHODS.items():
            said = self.command("train e.toml --ranks 2", f"name={method} method={method} {options}")
            self.assertAlmostEqual(float(re.search(r"result .*loss (\d+\.\d+)", said)[1]), EXPECTED["gpt2 16"], 2)
            self.command(f"export e.toml {method} --from {method}")
            self.assertTrue(tensors_in(self.folder / method) == tensors_in(TINY / "gpt2"), method)
        ours, theirs = (json.loads((self.folder / name / "config.json").read_text()) for name in ("zero", "gpt2"))
        self.assertEqual(ours, {key: theirs[key] for key in ours})
        self.assertAlmostEqual(self.metric("loss", "e.toml --from ./zero"), EXPECTED["gpt2 16"], delta=1e-5)
        self.assertIn("zero: is not empty", self.command("export e.toml zero --from zero", status=2))

    def test_a_cached_model_with_a_shorter_context(self):
        shutil.copytree(TINY / "gpt2", self.folder / "hub/models--us--tiny/snapshots/0a")
        shutil.copytree(TINY / "resnet", self.folder / "hub/models--us--tiny/snapshots/00")
        (self.folder / "hub/models--us--tiny/refs").mkdir()
        (self.folder / "hub/models--us--tiny/refs/main").write_text("0a")
        said = self.command("train e.toml", "start_from=us/tiny gpt2.context=8",
                            env={**os.environ, "HF_HUB_CACHE": str(self.folder / "hub")})
        self.assertIn("the context is cut to the first 8 of 16 positions", said)
        self.assertAlmostEqual(self.metric("loss", "e.toml", "gpt2.context=8"), EXPECTED["gpt2 8"], delta=1e-5)
        self.assertIn("hf download us/tiny", self.command("train e.toml", "start_from=us/tiny", 2))

    def test_the_weights_of_another_revision_are_not_taken_for_those_of_main(self):
        repository = self.folder / "hub/models--us--tiny"
        shutil.copytree(TINY / "gpt2", repository / "snapshots/00")
        shutil.copytree(TINY / "gpt2", repository / "snapshots/0a", ignore=shutil.ignore_patterns("*.safetensors"))
        (repository / "refs").mkdir()
        (repository / "refs/main").write_text("0a")
        said = self.command("train e.toml", "start_from=us/tiny", 2,
                            env={**os.environ, "HF_HUB_CACHE": str(self.folder / "hub")})
        self.assertRegex(said, "snapshots/0a.*safetensors")

    def test_resnets_give_the_logits_of_their_libraries(self):
        self.experiment("")
        bare = ("model=resnet18 resnet18.width=2 data=images images.size=32 images.resize=40 "
                "images.mean=[0.3,0.5,0.6] images.deviation=[0.2,0.4,0.3]")
        for model, settings, classes in (("resnet", "", "abc"), ("timm", "resnet18.width=2", "abc"),
                                         ("torchvision.safetensors", bare, "012")):
            names, logits = self.predicted(f"image.png --from {model}", settings)
            self.assertEqual(names, list(classes))
            numpy.testing.assert_allclose(logits, EXPECTED[model], atol=1e-5, rtol=1e-5)

    def add_class(self, label):
        from PIL import Image
        for shade, name in enumerate(("train/{}/0.png", "train/{}/1.png", "val/{}/2.png")):
            file = self.folder / "set" / name.format(label)
            file.parent.mkdir(parents=True, exist_ok=True)
            Image.new("RGB", (40, 40), (80 * label, 30 * shade, 9)).save(file)

    def test_other_classes_get_a_new_last_layer(self):
        self.experiment('name = "first"\nstart_from = "resnet"\nfreeze = ["*", "!fc"]\nsteps = 1\n'
                        'global_batch_size = 4\nimages.folder = "set"\n')
        self.add_class(0)
        self.add_class(1)
        self.assertIn('must be trained; add "!fc"', self.command("train e.toml", "freeze=fc", 2))
        self.assertIn("fc, is new: the data have 2 classes, and the weights 3",
                      self.command("train e.toml --ranks 2", "method=zero zero.stage=3"))
        self.command("export e.toml out")
        ours, theirs = tensors_in(self.folder / "out"), tensors_in(TINY / "resnet")
        self.assertEqual({name for name in ours | theirs if ours[name] != theirs[name] and "tracked" not in name},
                         {"classifier.1.weight", "classifier.1.bias"})
        numpy.testing.assert_allclose(self.predicted("image.png --from out")[1], self.predicted("image.png")[1],
                                      atol=1e-4)
        self.add_class(2)
        said = self.command("train e.toml", "name=second start_from=first images.resize=36")
        self.assertIn("fc, is new: the data have 3 classes, and the weights 2", said)
        self.assertEqual(re.findall(r"\nwarning +(.*trained with.*)", said),
                         ["images.resize = 36: those weights were trained with 40"])

    def test_classes_are_matched_by_name(self):
        self.experiment('images.folder = "set"\n')
        for label in range(3):
            self.add_class(label)
        file = self.folder / "resnet/config.json"
        file.write_text(json.dumps({**json.loads(file.read_text()), "id2label": dict(enumerate("201"))}))
        images = json.loads(self.command("predict e.toml set/val --json --from resnet"))["images"]
        right = [one["probability"] for image in images for one in image["classes"]
                 if one["name"] == Path(image["file"]).parent.name]
        self.assertAlmostEqual(self.metric("loss", "e.toml --from resnet"), -numpy.log(right).mean(), delta=1e-4)

    def test_classes_without_names_are_in_the_order_of_their_library(self):
        self.experiment('images.folder = "set"\nresnet18.width = 2\n')
        for label in range(3):
            self.add_class(label)
        file = self.folder / "timm/config.json"
        file.write_text(json.dumps({**json.loads(file.read_text()), "label_names": None}))
        loss = self.metric("loss", "e.toml --from timm")
        for part in ("train", "val"):
            for label in range(3):
                (self.folder / f"set/{part}/{label}").rename(self.folder / f"set/{part}/{label + 8}")
        self.assertAlmostEqual(self.metric("loss", "e.toml --from timm"), loss, delta=1e-5)
        self.assertIn('"10" is its class 2',
                      self.command("train e.toml", "start_from=timm steps=1 global_batch_size=4"))

    def test_a_normalisation_is_not_guessed(self):
        self.experiment('images.folder = "set"\nsteps = 1\nglobal_batch_size = 4\n')
        self.add_class(0)
        self.add_class(1)
        (self.folder / "resnet/preprocessor_config.json").unlink()
        for words, settings in (("predict e.toml image.png --from resnet", ""),
                                ("train e.toml", "start_from=resnet images.mean=[0,0,0]")):
            self.assertIn("set images.mean and images.deviation", self.command(words, settings, 2))

    def test_tokens_of_another_vocabulary_are_refused(self):
        self.experiment('tokens.path = "t.npy"\nsteps = 1\nglobal_batch_size = 4\n')
        numpy.save(self.folder / "t.npy", numpy.arange(900) % 99)

        def tokenize_with(folder, vocabulary):
            (folder / "tokenizer.json").write_text(json.dumps({"model": {"vocab": vocabulary}}))

        tokenize_with(self.folder / "gpt2", {"a": 0, "b": 1})
        tokenize_with(self.folder, {"a": 0, "b": 1, "added": 2})
        self.command("train e.toml", "name=first start_from=gpt2")
        tokenize_with(self.folder, [["a", -1.5], ["c", -2.5]])
        for words, settings in (("evaluate e.toml --from gpt2", ""), ("train e.toml", "start_from=gpt2"),
                                ("train e.toml", "start_from=first")):
            self.assertIn("not the model's own: token 1 is 'c'", self.command(words, settings, 2))

    def test_a_checkpoint_brings_its_preprocessing_and_a_run_keeps_it(self):
        self.experiment('model = "resnet18"\nresnet18.width = 2\ndata = "images"\nimages.folder = "set"\n'
                        'steps = 2\nglobal_batch_size = 2\ncheckpoint_every_steps = 1\n')
        self.add_class(0)
        self.add_class(1)
        self.command("train e.toml", "name=first start_from=timm images.size=16 images.mean=[0.1,0.2,0.3]")
        shutil.copy(max(self.folder.glob("checkpoints/*/*.ckpt")), self.folder / "copy.ckpt")

        def preprocessing(settings):
            shown = self.command("train e.toml --settings", settings)
            return [json.loads(re.search(rf"images.{name} = (.*)#", shown)[1]) for name in ("size", "resize", "mean")]

        self.assertEqual(preprocessing("start_from=first"), [16, 20, [0.1, 0.2, 0.3]])
        self.assertEqual(preprocessing("start_from=copy.ckpt images.size=32 images.mean=[0,0,0]"),
                         [32, 40, [0, 0, 0]])
        self.command("train e.toml", "start_from=copy.ckpt", 6,
                     env={**os.environ, "PARAJOULE_FAULT": "step=1 kind=nan"})
        (self.folder / "copy.ckpt").unlink()
        self.assertIn("resumed after step 1", self.command("train e.toml", "start_from=copy.ckpt"))

    def test_the_names_of_wrappers_are_dropped_at_any_depth(self):
        self.command("export e.toml whole --from gpt2")
        file = self.folder / "whole/model.safetensors"
        rename_tensors(file, lambda name: "net._orig_mod." + name.replace(".h.0.", ".h.0._orig_mod.module."))
        self.command("export e.toml out --from whole")
        self.assertTrue(tensors_in(self.folder / "out") == tensors_in(TINY / "gpt2"))
        rename_tensors(file, lambda name: name.replace("wte", "tokens"))
        self.assertIn("wte.weight is missing; tokens.weight is left over",
                      self.command("generate e.toml --from whole --prompt a", status=2))

    def test_added_tokens_train_as_the_message_says(self):
        before = numpy.array(tensors_in(TINY / "gpt2")["transformer.wte.weight"])
        numpy.save(self.folder / "t.npy", numpy.arange(900) % 4 + len(before) - 2)
        data = "data=tokens tokens.path=t.npy"
        self.assertIn("raise gpt2.vocabulary", self.command("train e.toml", data, 2))
        data += f" gpt2.vocabulary={len(before) + 2}"
        self.assertIn('add "!wte"', self.command("train e.toml", data + " freeze=wte", 2))
        said = self.command("train e.toml", data + " learning_rate=1e-12")
        self.assertIn(f"the vocabulary grows from {len(before)} to {len(before) + 2} tokens", said)
        self.command("export e.toml out", data)
        numpy.testing.assert_allclose(tensors_in(self.folder / "out")["transformer.wte.weight"],
                                      [*before, before.mean(0), before.mean(0)], atol=1e-7)

    def test_a_run_resumes_and_is_exported_without_its_pretrained_model(self):
        numpy.save(self.folder / "t.npy", numpy.arange(900) % 99)
        (self.folder / "gpt2/tokenizer.json").write_text('{"model": {"vocab": {"a": 0}}}')
        (self.folder / "gpt2/generation_config.json").write_text('{"top_k": 7}')
        settings = ("data=tokens tokens.path=t.npy method=zero freeze=wte,h.0 steps=3 learning_rate=0.1 "
                    "checkpoint_every_steps=1")
        self.command("train e.toml --ranks 2", settings, 6,
                     env={**os.environ, "PARAJOULE_FAULT": "rank=0 step=2 kind=nan"})
        (self.folder / "gpt2/generation_config.json").write_text('{"top_k": 8}')
        self.command("export e.toml changed", settings)
        self.assertEqual(json.loads((self.folder / "changed/generation_config.json").read_text())["top_k"], 7)
        (self.folder / "gpt2/generation_config.json").unlink()
        (self.folder / "gpt2/config.json").unlink()
        self.assertIn("resumed after step 2", self.command(
            "train e.toml", settings, 6, env={**os.environ, "PARAJOULE_FAULT": "step=2 kind=nan"}))
        shutil.rmtree(self.folder / "gpt2")
        self.assertIn("the run is unfinished", self.command("export e.toml early", settings))
        self.assertIn("no weights found for 'gpt2'", self.command("train e.toml --fresh", settings, 2))
        self.assertIn("resumed after step 2", self.command("train e.toml", settings))
        (run,) = (self.folder / "checkpoints").iterdir()
        run.rename(self.folder / "moved")
        self.assertIs(json.loads(self.command("export e.toml out --from moved --json", settings))["finished"], True)
        ours, theirs = tensors_in(self.folder / "out"), tensors_in(TINY / "gpt2")
        for name, values in theirs.items():
            self.assertEqual(ours[name] == values, ".wte." in name or ".h.0." in name, name)
        self.assertEqual(json.loads((self.folder / "out/generation_config.json").read_text())["top_k"], 7)
        self.assertTrue((self.folder / "out/tokenizer.json").exists())

    def test_an_adapter_is_refused(self):
        (self.folder / "gpt2/config.json").rename(self.folder / "gpt2/adapter_config.json")
        self.assertIn("merge_and_unload()", self.command("train e.toml", status=2))

    def test_tensors_that_do_not_fit_are_named(self):
        for setting, message in (("layers=3", "h.2.ln_1.weight is missing (and 11 more)"),
                                 ("layers=1", "h.1.attn.c_attn.bias is left over (and 11 more)"),
                                 ("context=17", "wpe.weight has the shape [16, 12], but the model needs [17, 12]")):
            self.assertIn(message, self.command("train e.toml", f"gpt2.{setting}", 2))
        self.assertIn("write ./gpt2", self.command("train e.toml", "name=gpt2", 2))
        self.assertFalse((self.folder / "checkpoints").exists())

    def test_a_nan_is_named_and_not_exported(self):
        file = self.folder / "gpt2/model-00002-of-00002.safetensors"
        file.write_bytes(file.read_bytes()[:-4] + b"\xff" * 4)
        self.assertRegex(self.command("export e.toml out --from gpt2", status=2), r"\.(weight|bias) is not finite")
        self.assertFalse((self.folder / "out").exists())

    def test_a_header_of_a_terabyte_takes_no_memory(self):
        (self.folder / "gpt2/model.safetensors").write_bytes((1 << 40).to_bytes(8, "little") + b'{"a":1}')
        said = self.command("train e.toml", status=2,
                            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (1 << 31, 1 << 31)))
        self.assertIn("claims a header of 1099511627776", said)


class Wrapped(Case):
    def setUp(self):
        import transformers
        super().setUp()
        self.experiment('start_from = "m"\nsteps = 1\nglobal_batch_size = 4\nlearning_rate = 0\ntokens.path = "t.npy"\n')
        self.model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
            n_layer=2, n_embd=8, n_head=2, vocab_size=64, n_positions=8, bos_token_id=0, eos_token_id=0))
        self.model.save_pretrained(self.folder / "m")

    def test_compiled_and_wrapped_modules(self):
        import copy

        import safetensors.torch
        import torch
        from torch.distributed.algorithms._checkpoint.checkpoint_wrapper import checkpoint_wrapper
        expected = tensors_in(self.folder / "m")

        def blocks(model, wrap):
            model.transformer.h = torch.nn.ModuleList(map(wrap, model.transformer.h))
            return model

        for number, wrap in enumerate((
                lambda model: torch.nn.ModuleDict({"model": torch.compile(model)}),
                lambda model: torch.compile(torch.nn.ModuleDict({"gpt": torch.nn.DataParallel(model)})),
                lambda model: blocks(model, torch.compile),
                lambda model: blocks(model, lambda block: checkpoint_wrapper(torch.compile(block))))):
            safetensors.torch.save_model(wrap(copy.deepcopy(self.model)), self.folder / "m/model.safetensors")
            self.command(f"export e.toml out{number} --from m")
            self.assertTrue(tensors_in(self.folder / f"out{number}") == expected, number)

    def test_added_tokens_begin_as_in_transformers(self):
        import transformers
        numpy.save(self.folder / "t.npy", numpy.arange(900) % 67)
        self.command("train e.toml --ranks 2", "gpt2.vocabulary=67 method=zero")
        self.command("export e.toml out", "gpt2.vocabulary=67")
        ours = transformers.AutoModelForCausalLM.from_pretrained(self.folder / "out").lm_head.weight
        numpy.testing.assert_allclose(ours.detach(), self.model.resize_token_embeddings(67).weight.detach(), atol=1e-5)


class HubText(Case):
    def loss_in_transformers(self, name):
        import torch
        import transformers
        tokens = transformers.AutoTokenizer.from_pretrained(name)((self.folder / "held.txt").read_text()).input_ids
        windows = torch.tensor(tokens).unfold(0, 65, 64)
        model, report = transformers.AutoModelForCausalLM.from_pretrained(name, output_loading_info=True)
        self.assertFalse(any(report.values()), report)
        with torch.no_grad():
            inputs, targets = windows[:, :-1], windows[:, 1:].contiguous()
            return model(inputs, labels=inputs, shift_labels=targets).loss.item()

    def test_gpt2_is_tuned_and_loaded_by_transformers(self):
        name, text = "openai-community/gpt2", (ROOT / "docs/design.md").read_text()
        (self.folder / "book.txt").write_text(text[1200:])
        (self.folder / "held.txt").write_text(text[:1200])
        before = self.loss_in_transformers(name)
        self.command(f"data prepare text book --tokenizer {name}", "path=book.txt validation=held.txt",
                     env={**os.environ, "PATH": str(Path(sys.executable).parent)})
        shutil.copy(ROOT / "examples/finetune_gpt2.toml", self.folder / "e.toml")
        short = "gpt2.context=64 steps=3 tokens.validation=book/val.npy"
        self.assertAlmostEqual(self.metric("loss", f"e.toml --from {name}", short), before, delta=1e-4)
        for method, options in METHODS.items():
            self.command("train e.toml --ranks 2", f"{short} method={method} {options}")
            self.command(f"export e.toml {method}", short)
            ours, theirs = self.metric("loss", "e.toml", short), self.loss_in_transformers(self.folder / method)
            print(f"{method}: from {before:.6f} to {ours:.6f}; Transformers {theirs:.6f}")
            self.assertAlmostEqual(ours, theirs, delta=1e-4)
            self.assertLess(ours, before - 0.01)
            shutil.rmtree(self.folder / "checkpoints")
        import transformers
        generator = transformers.pipeline("text-generation", model=str(self.folder / "zero"))
        self.assertEqual(len(generator.tokenizer(text, truncation=True).input_ids), 64)
        (made,) = generator(text[:100], do_sample=False, return_tensors=True)
        self.assertEqual(len(made["generated_token_ids"]), 64)


class HubImages(Case):
    def setUp(self):
        """The two classes are parts of two photographs; no pixel is in both sets."""
        from PIL import Image
        from sklearn.datasets import load_sample_image
        super().setUp()
        for name in ("china", "flower"):
            self.photo = Image.fromarray(load_sample_image(name + ".jpg"))
            for i in range(20):
                file = self.folder / "photos" / ("train" if i % 3 else "val") / name / f"{i}.jpg"
                file.parent.mkdir(parents=True, exist_ok=True)
                x, y = i % 5 * 128, i // 5 * 106
                self.photo.crop((x, y, x + 128, y + 106)).save(file)
        shutil.copy(ROOT / "examples/finetune_resnet.toml", self.folder / "e.toml")

    def compare(self, library, name, side, words):
        """An image of this `side` is only cropped, so the libraries' bicubic resizing plays no part."""
        import timm
        import transformers
        image = self.photo.resize((side, side))
        image.save(self.folder / "photo.png")
        if library == "timm":
            model = timm.create_model(("local-dir:" if Path(name).is_dir() else "hf-hub:") + name, pretrained=True)
            logits = model.eval()(timm.data.create_transform(**timm.data.resolve_model_data_config(model))(image)[None])
        else:
            inputs = transformers.AutoImageProcessor.from_pretrained(name)(image, return_tensors="pt")
            logits = transformers.AutoModelForImageClassification.from_pretrained(name)(**inputs).logits
        error = abs(self.predicted(f"photo.png {words}")[1] - logits[0].log_softmax(0).detach().numpy()).max()
        print(f"{name} in {library}: logits differ by {error:.1e}")
        self.assertLess(error, 1e-4)

    def test_resnets_are_tuned_and_loaded_by_their_libraries(self):
        for library, name, side in (("timm", "timm/resnet50.a1_in1k", 235),
                                    ("transformers", "microsoft/resnet-50", 256)):
            self.compare(library, name, side, f"--from {name}")
            start = f"--set=start_from={name}"
            self.command(f"train e.toml {start}", "global_batch_size=4")
            self.assertLess(self.metric("top1_error", f"e.toml {start}"), 15)
            self.assertIn(library + ".", self.command(f"export e.toml {library} {start}"))
            self.compare(library, str(self.folder / library), side, start)

    def test_a_pickle_is_converted_as_the_message_says(self):
        import torch
        import torchvision
        self.experiment('model = "vgg11"\ndata = "images"\nimages.mean = [0.485, 0.456, 0.406]\n'
                        'images.deviation = [0.229, 0.224, 0.225]\n')
        torch.save(torchvision.models.vgg11(num_classes=5).state_dict(), self.folder / "it's.pth")
        command = self.command("export e.toml out --from it's.pth", status=2).split("convert it: python")[1]
        subprocess.run(["sh", "-c", sys.executable + command], cwd=self.folder, check=True)
        self.command("export e.toml out --from it's.safetensors")
        for source in ("it's.safetensors", "out"):
            self.compare("timm", str(self.folder / "out"), 256, f"--from {source}")


if __name__ == "__main__":
    unittest.main()
