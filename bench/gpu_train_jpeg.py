"""JPEGs of ImageNet's usual size, 500 x 375 pixels in about 110 kB, without an image library.

They are baseline files (ITU-T T.81) of random coefficients, with colours at full resolution.
"""

from __future__ import annotations

import math
import os
import random
import struct
from pathlib import Path

WIDTH, HEIGHT = 500, 375
# The n-th symbol has the code of n ones and a zero. Its high four bits count the zeros before a
# coefficient, and its low ones that coefficient's bits. Symbol 0 ends a block.
SYMBOLS = bytes([0x01, 0x02, 0x03, 0x11, 0x04, 0x00])


def segment(marker: int, content: bytes) -> bytes:
    return struct.pack(">BBH", 0xFF, marker, len(content) + 2) + content


def block(chance: random.Random) -> str:
    """The bits of 8 x 8 values with the same mean as the block before."""
    numbers = chance.choices(range(5), [8, 6, 4, 3, 2], k=chance.randint(12, 31))
    return "0" + "".join("1" * n + "0" + "".join(chance.choices("01", k=SYMBOLS[n] % 16))
                         for n in [*numbers, 5])


def jpeg(chance: random.Random, blocks: list[str]) -> bytes:
    bits = "".join(chance.choices(blocks, k=3 * math.ceil(WIDTH / 8) * math.ceil(HEIGHT / 8)))
    bits += "1" * (-len(bits) % 8)
    return b"".join([
        b"\xff\xd8", segment(0xDB, bytes([0] + [8] * 64)),
        segment(0xC0, struct.pack(">BHHB", 8, HEIGHT, WIDTH, 3)
                + bytes([1, 0x11, 0, 2, 0x11, 0, 3, 0x11, 0])),
        segment(0xC4, bytes([0x00, 1] + [0] * 15 + [0])),
        segment(0xC4, bytes([0x10] + [1] * 6 + [0] * 10) + SYMBOLS),
        segment(0xDA, bytes([3, 1, 0, 2, 0, 3, 0, 0, 63, 0])),
        int(bits, 2).to_bytes(len(bits) // 8, "big").replace(b"\xff", b"\xff\0"), b"\xff\xd9"])


def write_images(folder: Path, samples: int, classes: int) -> None:
    """Writes train/ and val/. Their files are hard links to a few, so they do not fill a disk."""
    chance = random.Random(0)
    blocks = [block(chance) for _ in range(2000)]
    for part, count in (("train", samples), ("val", classes)):
        originals = [folder / f"{part}{number}.jpg" for number in range(min(count, 61))]
        for file in originals:
            file.write_bytes(jpeg(chance, blocks))
        for label in range(classes):
            (folder / f"{part}/{label}").mkdir(parents=True)
        for number in range(count):
            os.link(originals[number % len(originals)],
                    folder / f"{part}/{number % classes}/{number}.jpg")
