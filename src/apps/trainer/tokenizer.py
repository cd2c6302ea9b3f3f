"""The child process of tokenizer.cpp: TOKENIZER encode|decode|FILE.npy.

For a file, the input is a series of lines `KIND BYTES`, each followed by so many bytes: first the
name of the `separator`, then a `part` of a text file or the `end` of a document. The output is the
result or the error."""

import codecs
import functools
import io
import os
import signal
import struct
import sys
from array import array
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple, NoReturn

PIECE = 1 << 16  # characters; a longer document is cut into such pieces
OVERLAP = 1 << 11  # characters before a cut that are encoded with the piece after it
MARGIN = 32  # the fewest tokens beside a cut that it is assumed to change
BATCH = 4 * PIECE  # characters for each core
DOCUMENT = 100  # characters that take as much memory as an empty document
HEADER = 128  # bytes


class Piece(NamedTuple):
    overlap: str  # empty at the beginning of a document
    text: str


def fail(message: str, status: int = 2) -> NoReturn:
    print(message, end="")
    sys.exit(status)


def messages() -> "Iterator[tuple[bytes, bytes]]":
    for line in sys.stdin.buffer:
        kind, size = line.split()
        yield kind, sys.stdin.buffer.read(int(size))


def pieces_of(stream: "Iterator[tuple[bytes, bytes]]") -> "Iterator[Piece]":
    decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder("utf-8")(), translate=True)
    overlap = text = ""
    for kind, content in stream:
        ends = kind == b"end"
        text += decoder.decode(b"", True) + content.decode() if ends else decoder.decode(content)
        ready = len(text) if ends else len(text) // PIECE * PIECE
        for at in range(0, ready, PIECE):
            piece = Piece(overlap, text[at:at + PIECE])
            yield piece
            overlap = piece.text[-OVERLAP:]
        overlap, text = "" if ends else overlap, text[ready:]


def batches_of(pieces: "Iterator[Piece]") -> "Iterator[list[Piece]]":
    batch: list[Piece] = []
    size, most = 0, BATCH * len(os.sched_getaffinity(0))
    for piece in pieces:
        batch.append(piece)
        size += len(piece.text) + DOCUMENT
        if size >= most:
            yield batch
            batch, size = [], 0
    yield batch


def encode_ahead(tokenizer: Any, batch: "list[Piece]") -> "dict[str, Any]":
    """The encodings, by their texts, that Writer needs if each overlap is long enough."""
    texts = [piece.overlap + piece.text for piece in batch]
    texts += [piece.overlap for piece in batch if piece.overlap]
    encode = getattr(tokenizer, "encode_batch_fast", tokenizer.encode_batch)  # without offsets
    return dict(zip(texts, encode(texts, add_special_tokens=False)))


def packed_ids(encoding: Any, code: str) -> bytes:
    """The library encodes faster than Python packs its lists. From version 1 on, NumPy can take the
    tokens without a list, but the library does not install it."""
    if hasattr(encoding, "ids_dlpack") and (numpy := numpy_with_dlpack()):
        return bytes(numpy.from_dlpack(encoding.ids_dlpack).astype("<" + code).data)
    ids = encoding.ids
    return struct.pack(f"<{len(ids)}{code}", *ids)


@functools.lru_cache(None)
def numpy_with_dlpack() -> Any:
    try:
        import numpy
    except ImportError:
        return None
    return numpy if hasattr(numpy, "from_dlpack") else None


class Writer:
    """Joins the windows of a long document, which overlap, where their tokens agree."""

    def __init__(self, tokenizer: Any, path: Path, separator: str, file: BinaryIO) -> None:
        self.tokenizer, self.path, self.file = tokenizer, path, file
        self.separator = tokenizer.token_to_id(separator) if separator else None
        self.vocabulary = max(tokenizer.get_vocab().values()) + 1
        self.code, self.width = ("H", 2) if self.vocabulary <= 1 << 16 else ("I", 4)
        self.documents = 0
        self.encoded: dict[str, Any] = {}
        self.window = self.waiting = ""  # the latter follows the former, and is not yet encoded
        self.ids = array(self.code)  # those of the window
        self.written = 0  # how many of them an earlier window has covered
        file.seek(HEADER)

    def encode(self, text: str) -> "array[int]":
        encoding = self.encoded.get(text)
        if encoding is None:
            encoding = self.tokenizer.encode(text, add_special_tokens=False)
        return array(self.code, packed_ids(encoding, self.code))

    def add(self, batch: "list[Piece]", encoded: "Future[dict[str, Any]]") -> None:
        self.encoded = encoded.result()
        for piece in batch:
            if not piece.overlap:
                self.begin_document(piece.text)
                continue
            self.waiting += piece.text
            # A window that cannot be left is encoded anew, so it has to grow geometrically.
            if 4 * len(self.waiting) >= len(self.window):
                self.advance()

    def begin_document(self, text: str) -> None:
        if self.documents > 0:
            if self.separator is None:
                fail("the tokenizer has no end-of-text token to put between documents; name one as "
                     f'"eos_token" in {self.path.with_name("tokenizer_config.json")}')
            self.end_document([self.separator])
        self.documents += 1
        self.window, self.ids, self.written = text, self.encode(text), 0

    def advance(self) -> None:
        """Moves the window over the waiting text. The first third of the overlap's tokens may
        depend on the text before it, and the last third on the text after it."""
        text, self.waiting, size = self.waiting, "", OVERLAP
        while size < len(self.window) // 2:
            overlap = self.window[-size:]
            shared = self.encode(overlap)
            margin = len(shared) // 3
            if (margin >= MARGIN and len(self.ids) - margin >= self.written
                    and shared[-2 * margin:] == self.ids[-2 * margin:]):
                ids = self.encode(overlap + text)
                if ids[:len(shared) - margin] == shared[:-margin]:
                    self.file.write(self.ids[self.written:-margin])
                    self.window, self.ids, self.written = overlap + text, ids, len(shared) - margin
                    return
            size += size // 2 + 1
        ids = self.encode(self.window + text)
        if ids[:self.written] != self.ids[:self.written]:
            fail("this tokenizer cannot encode so long a document in parts; split the document")
        self.window, self.ids = self.window + text, ids

    def end_document(self, separator: "list[int]") -> None:
        if self.waiting:
            self.advance()
        self.file.write(self.ids[self.written:] + array(self.code, separator))

    def finish(self) -> str:
        self.end_document([])
        count = (self.file.tell() - HEADER) // self.width
        if count == 0:
            fail("there are no tokens, because all texts are empty")
        header = str({"descr": f"<u{self.width}", "fortran_order": False, "shape": (count,)})
        self.file.seek(0)
        self.file.write(b"\x93NUMPY\1\0%c\0%b\n" % (HEADER - 10, header.encode().ljust(HEADER - 11)))
        return (f"{count} tokens in {self.documents} document{'s' * (self.documents != 1)}, "
                f"with a vocabulary of {self.vocabulary}")


def prepare(tokenizer: Any, path: Path, file: BinaryIO) -> str:
    """The library divides each batch among all cores. Two batches are under way at once, so that
    none idles at the end of one, or while this thread reads and writes."""
    stream = messages()
    writer = Writer(tokenizer, path, next(stream)[1].decode(), file)
    under_way: deque[tuple[list[Piece], Future[dict[str, Any]]]] = deque()
    with ThreadPoolExecutor(2) as threads:
        for batch in batches_of(pieces_of(stream)):
            under_way.append((batch, threads.submit(encode_ahead, tokenizer, batch)))
            if len(under_way) > 2:
                writer.add(*under_way.popleft())
        while under_way:
            writer.add(*under_way.popleft())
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
        return prepare(tokenizer, Path(path), file)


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
