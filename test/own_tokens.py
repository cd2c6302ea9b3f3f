"""`data prepare text`, `generate` and `export` with a tokenizer.

own_tokens.py PROGRAM StandIn|Library|Newest|Exported. All but the first need `tokenizers`, and download
some. The last also needs Transformers."""

import json
import os
import pty
import random
import re
import shutil
import subprocess
import sys
import tempfile
import termios
import unittest
from pathlib import Path

import numpy

PROGRAM = sys.argv.pop(1)
EXPERIMENT = """version = 1
model = "gpt2"
data = "tokens"
threads = 1
steps = 1
global_batch_size = 2
tokens.path = "out"
gpt2 = {layers = 1, width = 8, heads = 1, context = 4, vocabulary = %d}
"""
# Each word is a token, so a word that is cut in two gives wrong ones.
STAND_IN = """import json, types
class Tokenizer(dict):
    from_str = staticmethod(lambda text: Tokenizer(json.loads(text)["model"]["vocab"]))
    no_truncation = no_padding = get_vocab = lambda self: self
    token_to_id = dict.get
    def encode(self, text, add_special_tokens):
        return types.SimpleNamespace(ids=[self.get(word, 0) for word in text.split()])
    def encode_batch(self, texts, add_special_tokens):
        return [self.encode(text, add_special_tokens) for text in texts]
    def decode(self, ids, skip_special_tokens):
        return " ".join(list(self)[i] for i in ids)
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        self.variables = {**os.environ, "PYTHONPATH": str(self.folder / "lib"),
                          "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}

    def write(self, name, text, encoding="utf-8"):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_bytes(text.encode(encoding))

    def command(self, words, status=0):
        done = subprocess.run([PROGRAM, *words.split()], cwd=self.folder, env=self.variables,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stderr if status else done.stdout

    def read(self, name):
        return json.loads((self.folder / name).read_bytes())

    def expect_tokens(self, name, tokens):
        numpy.testing.assert_array_equal(numpy.load(self.folder / name), tokens)


class StandIn(Case):
    PREPARE = "data prepare text out --set path=in --tokenizer model"

    def setUp(self):
        super().setUp()
        self.write("lib/tokenizers.py", STAND_IN)
        self.write("model/tokenizer.json", json.dumps({
            "post_processor": {"type": "BertProcessing", "sep": ['"}, \\', 3]},
            "model": {"vocab": {"?": 0, "süß": 1, "sour": 2, "END": 3}}}))
        self.write("model/tokenizer_config.json", '{"eos_token": {"content": "END"}}')
        self.write("in/a.txt", "süß sour\n" * 40000)

    def test_text_goes_in_and_comes_out(self):
        self.write("in/b.jsonl", '{"a\\"": [NaN, -Infinity], "text": "sour"}\n{"text": ""}\n{"text": "s\\u00fcß"}')
        self.write("in/v.txt", "sour " * 9)
        self.command(self.PREPARE + " --set validation=in/v.txt")
        self.expect_tokens("out/train.npy", [1, 2] * 40000 + [3, 2, 3, 1])
        self.expect_tokens("out/val.npy", [2] * 9)
        self.assertTrue((self.folder / "out/tokenizer_config.json").exists())
        self.write("e.toml", EXPERIMENT % 4)
        self.command("train e.toml --set tokens.validation=out/val.npy")
        numbers = self.command("generate e.toml --tokens 5 --prompt 1 --tokenizer none").split()
        self.assertEqual(self.command("generate e.toml --tokens 5 --prompt süß").split(),
                         [("?", "süß", "sour", "END")[int(number)] for number in numbers])
        made = json.loads(self.command("generate e.toml --tokens 1 --prompt 2 --json"))
        self.assertEqual(made["tokens"][0], 0, "a number is text, which this tokenizer does not know")

    def test_the_export_ends_a_text_as_the_training_did(self):
        self.write("model/tokenizer_config.json",
                   '{"tokenizer_class": "BertTokenizer", "pad_token": "?", "mask_token": "[MASK]"}')
        self.write("model/config.json", '{"eos_token_id": 2}')
        self.write("in/a.txt", "süß " * 50)
        self.write("in/b.txt", "?")
        self.command(self.PREPARE)
        self.expect_tokens("out/train.npy", [1] * 50 + [2, 0])
        self.write("e.toml", EXPERIMENT % 4)
        self.command("train e.toml")
        self.command("export e.toml made")
        for name in ("made/config.json", "made/generation_config.json"):
            self.assertEqual([self.read(name)[f"{kind}_token_id"] for kind in ("bos", "eos", "pad")], [2, 2, 0])
        self.assertEqual(self.read("made/tokenizer.json"), {**self.read("model/tokenizer.json"), "post_processor": None})
        config = self.read("made/tokenizer_config.json")
        self.assertEqual([config.get(key) for key in ("tokenizer_class", "eos_token", "mask_token", "model_max_length")],
                         ["PreTrainedTokenizerFast", "sour", None, 4])

    def test_the_export_has_the_tokenizer_of_the_training_whatever_became_of_it(self):
        self.command(self.PREPARE)
        self.write("e.toml", EXPERIMENT % 4)
        # A start that ends before its first checkpoint does not settle the tokenizer.
        self.write("out/tokenizer.json", '{"model": {"vocab": {"early": 0}}}')
        self.variables["PARAJOULE_FAULT"] = "step=0 kind=nan"
        self.command("train e.toml", 6)
        del self.variables["PARAJOULE_FAULT"]
        shutil.copy(self.folder / "model/tokenizer.json", self.folder / "out")
        self.command("train e.toml")
        self.assertEqual(len(list((self.folder / "checkpoints").iterdir())), 1)
        shutil.rmtree(self.folder / "out")
        self.write("model/tokenizer.json", '{"model": {"vocab": {"?": 0, "</s>": 1}}}')
        self.assertIn("lacks the eos_token of tokenizer_config.json, so </s> ends", self.command(self.PREPARE))
        self.command("export e.toml made")
        self.assertEqual(self.read("made/tokenizer.json")["model"]["vocab"]["END"], 3)
        self.assertEqual(self.read("made/config.json")["eos_token_id"], 3)

    def test_bad_documents_are_counted_and_long_ones_stay_whole(self):
        """The blanks leave overlaps without tokens, and the long word is cut twice."""
        words = random.Random(0).choices(["süß", "sour", "?"], k=200000)
        words[50000] += " " * 150000
        words[90000] = "sour" * 40000
        self.write("in/a.txt", " ".join(words))
        self.write("in/b.txt", "süß", "cp1252")
        (self.folder / "in/c.txt").write_bytes(b"\xed\xa0\xbd")
        self.write("in/d.jsonl", '{"text": "sour \\ud83d"}\n{"text": null}\n{"text": "süß"}')
        said = self.command(self.PREPARE)
        self.assertRegex(said, "skipped 1 bad document of 3; .*d.jsonl: line 2")
        self.assertRegex(said, "skipped 2 bad files of 4; .*b.txt: is not UTF-8")
        self.expect_tokens("out/train.npy", [{"süß": 1, "sour": 2}.get(word.strip(), 0) for word in words] + [3, 2, 0, 3, 1])

    def test_a_terminal_shows_the_progress(self):
        self.write("lib/tokenizers.py", STAND_IN + "import time; time.sleep(0.6)")
        screen, terminal = pty.openpty()
        termios.tcsetwinsize(terminal, (24, 80))
        with open(screen, "rb", buffering=0) as shown, open(terminal, "wb") as errors:
            subprocess.run([PROGRAM, *self.PREPARE.split()], cwd=self.folder, env=self.variables,
                           stdout=errors, stderr=errors, check=True)
            self.assertRegex(shown.read(4096).decode(), r"tokenizing: \d+ % of 440 kB, .* left\r\x1b\[Kout/train.npy")

    def test_a_failure_is_named_and_leaves_nothing(self):
        self.write("in/0.txt", "süß" * 2000, "cp1252")
        self.assertIn("in/0.txt: is not UTF-8", self.command(self.PREPARE, 2))
        (self.folder / "in/0.txt").unlink()
        self.write("empty.jsonl", '{"text": ""}\n' * 99)
        self.assertIn("all texts are empty", self.command(self.PREPARE.replace("=in", "=empty.jsonl"), 2))
        self.write("lib/tokenizers.py", "raise ModuleNotFoundError")
        self.assertIn("pip install tokenizers", self.command(self.PREPARE, 3))
        self.assertFalse((self.folder / "out").exists())


class Library(Case):
    def test_the_tokens_are_those_of_the_whole_text(self):
        from huggingface_hub import hf_hub_download
        from tokenizers import Tokenizer
        prose = Path(__file__).parent.parent.joinpath("LICENSE").read_text()
        text = (prose + "Grüße 🙂\r\n") * 15 + "日本語の文章。🙂" * 20000 + "1234567" * 20000 + prose
        self.write("in/a.txt", text)
        self.write("in/b.jsonl", json.dumps({"text": prose}))
        for folder, name, end in (("out", "openai-community/gpt2", 50256),
                                  ("unigram", "FacebookAI/xlm-roberta-base", 2),
                                  ("wordpiece", "google-bert/bert-base-uncased", 102)):
            tokenizer = Tokenizer.from_file(hf_hub_download(name, "tokenizer.json"))
            self.command(f"data prepare text {folder} --set path=in --tokenizer {name}")
            first, second = tokenizer.encode_batch([text.replace("\r", ""), prose], add_special_tokens=False)
            self.expect_tokens(f"{folder}/train.npy", [*first.ids, end, *second.ids])
        self.write("e.toml", EXPERIMENT % 50257)
        self.command("train e.toml --set data_fraction=0.001")
        made = json.loads(self.command("generate e.toml --tokens 5 --prompt Grüße --json"))
        tokenizer = Tokenizer.from_file(str(self.folder / "out/tokenizer.json"))
        self.assertEqual(made["tokens"][:-5], tokenizer.encode("Grüße").ids)
        self.assertEqual(made["text"], tokenizer.decode(made["tokens"], skip_special_tokens=False))


class Newest(Library):
    """Transformers holds `tokenizers` back, but a user's `pip install tokenizers` does not."""

    def setUp(self):
        super().setUp()
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target",
                        self.folder / "lib", "tokenizers"], check=True)


class Exported(Case):
    """Transformers loads what `export` wrote."""

    LINES = (*Path(__file__).parent.parent.joinpath("LICENSE").read_text().split("\n\n"),
             "Grüße, 日本語 🙂 1000000", " two  blanks\tand a line\n")

    def expect_training_in_transformers(self, name, end):
        import transformers
        self.write("in.jsonl", "".join(json.dumps({"text": line}) + "\n" for line in self.LINES))
        said = self.command(f"data prepare text out --set path=in.jsonl --tokenizer {name}")
        vocabulary = int(re.search(r"vocabulary of (\d+)", said)[1])
        self.write("e.toml", EXPERIMENT % vocabulary)
        self.command("train e.toml --set data_fraction=0.1")
        self.command("export e.toml made")
        tokenizer = transformers.AutoTokenizer.from_pretrained(self.folder / "made")
        self.expect_tokens("out/train.npy", [i for ids in tokenizer(list(self.LINES)).input_ids for i in [end, *ids]][1:])
        model = transformers.AutoModelForCausalLM.from_pretrained(self.folder / "made")
        self.assertEqual([tokenizer.eos_token_id, model.config.eos_token_id, model.generation_config.eos_token_id], [end] * 3)
        self.assertEqual(len(tokenizer), vocabulary)
        ours = json.loads(self.command("generate e.toml --tokens 1 --prompt a --json --logits"))
        theirs = model(**tokenizer("a", return_tensors="pt")).logits[0, -1]
        numpy.testing.assert_allclose(theirs.detach(), ours["logits"][0], atol=1e-5)
        for folder in ("out", "made", "checkpoints"):
            shutil.rmtree(self.folder / folder)

    def expect_own(self, tokenizer, trainer, end):
        tokenizer.train_from_iterator(self.LINES[:-2], trainer)
        tokenizer.enable_padding()
        tokenizer.enable_truncation(8)
        tokenizer.save(str(self.folder / "tokenizer.json"))
        self.expect_training_in_transformers("tokenizer.json", tokenizer.token_to_id(end))

    def test_byte_level_bpe(self):
        from tokenizers import Tokenizer, models, pre_tokenizers, trainers
        own = Tokenizer(models.BPE())
        own.pre_tokenizer = pre_tokenizers.ByteLevel(add_prefix_space=True)
        self.expect_own(own, trainers.BpeTrainer(special_tokens=["<|endoftext|>"], show_progress=False,
                                                 initial_alphabet=pre_tokenizers.ByteLevel.alphabet()), "<|endoftext|>")

    def test_wordpiece(self):
        from tokenizers import Tokenizer, models, normalizers, pre_tokenizers, processors, trainers
        own = Tokenizer(models.WordPiece(unk_token="[UNK]"))
        own.normalizer, own.pre_tokenizer = normalizers.BertNormalizer(), pre_tokenizers.BertPreTokenizer()
        own.post_processor = processors.BertProcessing(("[SEP]", 2), ("[CLS]", 1))
        self.expect_own(own, trainers.WordPieceTrainer(special_tokens=["[UNK]", "[CLS]", "[SEP]"], show_progress=False), "[SEP]")

    def test_unigram(self):
        from tokenizers import Tokenizer, models, pre_tokenizers, processors, trainers
        own = Tokenizer(models.Unigram())
        own.pre_tokenizer = pre_tokenizers.Metaspace()
        own.post_processor = processors.TemplateProcessing(single="$A </s>", special_tokens=[("</s>", 1)])
        self.expect_own(own, trainers.UnigramTrainer(special_tokens=["<unk>", "</s>"], unk_token="<unk>", show_progress=False), "</s>")

    def test_bpe_with_byte_fallback(self):
        from tokenizers import Tokenizer, models, pre_tokenizers, trainers
        own = Tokenizer(models.BPE(unk_token="<unk>", byte_fallback=True))
        own.pre_tokenizer = pre_tokenizers.Metaspace(prepend_scheme="first", split=False)
        self.write("tokenizer_config.json", json.dumps({"tokenizer_class": "LlamaTokenizer", "add_bos_token": True,
                                                        "bos_token": "<s>", "pad_token": "<missing>"}))
        self.write("config.json", '{"eos_token_id": 2}')
        names = ["<unk>", "<s>", "<stop>", "</s>", *(f"<0x{byte:02X}>" for byte in range(256))]
        self.expect_own(own, trainers.BpeTrainer(vocab_size=900, special_tokens=names, show_progress=False), "<stop>")

    def test_pretrained_tokenizers(self):
        from huggingface_hub import hf_hub_download
        for name, end in (("openai-community/gpt2", 50256), ("FacebookAI/roberta-base", 2),
                          ("google-bert/bert-base-uncased", 102), ("google-t5/t5-small", 1)):
            with self.subTest(name):
                for file in ("tokenizer.json", "tokenizer_config.json", "config.json"):
                    hf_hub_download(name, file)
                self.expect_training_in_transformers(name, end)


if __name__ == "__main__":
    unittest.main()
