"""The child process of tokenizer.cpp: TOKENIZER encode|decode|FILE.npy.

For a file, the input is a series of lines `KIND BYTES`, each followed by so many bytes: the name of
a `file`, a `part` of a text file, or the `end` of a document. The output is the result or the error."""

import array
import codecs
import io
import json
import signal
import sys
from pathlib import Path
from typing import Any, BinaryIO, NoReturn

WINDOW = 1 << 17  # characters that are encoded at once
MARGIN = 256  # tokens beside a cut, which it may change
HEADER = 128  # bytes


def fail(message: str, status: int = 2) -> NoReturn:
    print(message, end="")
    sys.exit(status)


def end_of_text(tokenizer: Any, folder: Path) -> int:
    tokens: list[Any] = []
    for name in ("tokenizer_config.json", "special_tokens_map.json", "config.json"):
        config = json.loads((folder / name).read_bytes()) if (folder / name).exists() else {}
        token = config.get("eos_token") or config.get("eos_token_id")
        tokens += token if isinstance(token, list) else [token]
    for token in [*tokens, "<|endoftext|>", "<|end_of_text|>", "</s>", "<eos>", "[SEP]"]:
        token = token.get("content") if isinstance(token, dict) else token
        number = tokenizer.token_to_id(token) if isinstance(token, str) else token
        if number is not None:
            return int(number)
    fail("the tokenizer has no end-of-text token to put between documents; name one as "
         f'"eos_token" in {folder / "tokenizer_config.json"}')


class Writer:
    """Encodes a long document in windows that overlap, and joins them where their tokens agree."""

    def __init__(self, tokenizer: Any, folder: Path, file: BinaryIO) -> None:
        self.tokenizer, self.folder, self.file = tokenizer, folder, file
        self.vocabulary = max(tokenizer.get_vocab().values()) + 1
        self.width = 2 if self.vocabulary <= 1 << 16 else 4
        self.text, self.limit, self.documents = "", WINDOW, 0
        self.written: list[int] = []  # the first tokens of `text`, which an earlier window covered
        self.separator: list[int] = []
        file.seek(HEADER)

    def encode(self, text: str) -> "list[int]":
        return list(self.tokenizer.encode(text, add_special_tokens=False).ids)

    def write(self, ids: "list[int]") -> None:
        if ids[:len(self.written)] != self.written:
            fail("this tokenizer cannot encode so long a document in parts; split the document")
        self.file.write(array.array("H" if self.width == 2 else "I", ids[len(self.written):]))

    def add(self, text: str) -> None:
        if not self.text:
            if self.documents == 1:
                self.separator = [end_of_text(self.tokenizer, self.folder)]
            self.write(self.separator)
            self.documents += 1
        self.text += text
        if len(self.text) < self.limit:
            return
        self.limit = 2 * len(self.text)
        window, rest = self.encode(self.text), 3 * MARGIN
        while rest < len(self.text) // 2 and len(window) >= len(self.written) + MARGIN:
            ids = self.encode(self.text[-rest:])
            if len(ids) >= 3 * MARGIN and ids[-2 * MARGIN:] == window[-2 * MARGIN:]:
                self.write(window[:-MARGIN])
                self.text, self.written, self.limit = self.text[-rest:], ids[:-MARGIN], WINDOW
                return
            rest += rest // 2 + 1

    def end_document(self) -> None:
        self.write(self.encode(self.text))
        self.text, self.written, self.limit = "", [], WINDOW

    def finish(self) -> str:
        count = (self.file.tell() - HEADER) // self.width
        if count == 0:
            fail("there are no tokens, because all texts are empty")
        header = str({"descr": f"<u{self.width}", "fortran_order": False, "shape": (count,)})
        self.file.seek(0)
        self.file.write(b"\x93NUMPY\1\0%c\0%b\n" % (HEADER - 10, header.encode().ljust(HEADER - 11)))
        return (f"{count} tokens in {self.documents} document{'s' * (self.documents != 1)}, "
                f"with a vocabulary of {self.vocabulary}")


def prepare(writer: Writer) -> str:
    decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder("utf-8")(), translate=True)
    name = ""
    for line in sys.stdin.buffer:
        kind, size = line.split()
        content = sys.stdin.buffer.read(int(size))
        if kind == b"file":
            name = content.decode(errors="replace")
            continue
        try:
            text = (decoder.decode(content) if kind == b"part"
                    else decoder.decode(b"", final=True) + content.decode())
        except UnicodeDecodeError:
            fail(f"{name}: is not UTF-8; convert it, such as with `iconv -f CP1252 -t UTF-8`")
        for at in range(0, len(text), WINDOW):
            writer.add(text[at:at + WINDOW])
        if kind == b"end":
            writer.end_document()
    return writer.finish()


def run(path: str, action: str) -> str:
    from tokenizers import Tokenizer
    tokenizer = Tokenizer.from_str(Path(path).read_text("utf-8-sig"))
    if hasattr(tokenizer, "compile"):  # version 1 and later
        tokenizer.truncation = tokenizer.padding = None
        tokenizer = tokenizer.compile()
    else:
        tokenizer.no_truncation()
        tokenizer.no_padding()
    if action == "encode":
        try:
            text = sys.stdin.buffer.read().decode()
        except UnicodeDecodeError:
            fail("--prompt: is not UTF-8")
        return " ".join(map(str, tokenizer.encode(text, add_special_tokens=False).ids))
    if action == "decode":
        ids = [int(word) for word in sys.stdin.read().split()]
        return str(tokenizer.decode(ids, skip_special_tokens=False))
    with open(action, "wb") as file:
        return prepare(Writer(tokenizer, Path(path).parent, file))


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    try:
        print(run(*sys.argv[1:]), end="")
    except ImportError:
        fail(f"{sys.executable} lacks the package tokenizers; run `python3 -m pip install "
             "tokenizers`, or activate an environment that has it", 3)
    except (AttributeError, TypeError) as error:
        fail(f"{sys.argv[1]}: the tokenizer cannot be used: {error}; if its files are sound, run "
             "`python3 -m pip install 'tokenizers<2'`")
    except OSError as error:
        fail(f"{error.filename or sys.argv[2]}: {error.strerror}", 3)
    except Exception as error:  # noqa: BLE001 (the library raises no narrower class)
        fail(f"{sys.argv[1]}: the tokenizer cannot be used: {error}")
