"""`data prepare text` and `generate` with a tokenizer.

own_tokens.py PROGRAM StandIn|Library|Newest. The last two need `tokenizers`, and download some."""

import json
import os
import subprocess
import sys
import tempfile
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
    from_str = staticmethod(lambda text: Tokenizer(json.loads(text)))
    no_truncation = no_padding = get_vocab = lambda self: self
    token_to_id = dict.get
    def encode(self, text, add_special_tokens):
        return types.SimpleNamespace(ids=[self.get(word, 0) for word in text.split()])
    def decode(self, ids, skip_special_tokens):
        return " ".join(list(self)[i] for i in ids)
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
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

    def expect_tokens(self, name, tokens):
        numpy.testing.assert_array_equal(numpy.load(self.folder / name), tokens)


class StandIn(Case):
    PREPARE = "data prepare text out --set path=in --tokenizer model"

    def setUp(self):
        super().setUp()
        self.write("lib/tokenizers.py", STAND_IN)
        self.write("model/tokenizer.json", json.dumps({"?": 0, "süß": 1, "sour": 2, "END": 3}))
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
        numbers = self.command("generate e.toml --tokens 5 --prompt 1").split()
        self.assertEqual(self.command("generate e.toml --tokens 5 --prompt süß").split(),
                         [("?", "süß", "sour", "END")[int(number)] for number in numbers])

    def test_a_failure_is_named_and_leaves_nothing(self):
        self.write("in/0.txt", "süß", "cp1252")
        self.assertIn("in/0.txt: is not UTF-8", self.command(self.PREPARE, 2))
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


if __name__ == "__main__":
    unittest.main()
