# SPDX-License-Identifier: MIT OR Apache-2.0
"""Builds a side index as docs/spec/jss-index.md describes it, from the lines of `varve cat`."""

import ctypes
import pathlib
import struct
from collections.abc import Iterator

XXHASH = ctypes.CDLL("libxxhash.so.0")
XXHASH.XXH3_64bits.restype = ctypes.c_uint64
DIGITS = "234567abcdefghijklmnopqrstuvwxyz"


def xxh3(data: bytes) -> int:
    return XXHASH.XXH3_64bits(data, ctypes.c_size_t(len(data)))


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def leb128(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + leb128(number >> 7)


def is_punctual(row: dict) -> bool:
    key = row["rkey"]
    if row["kind"] != "create" or len(key) != 13 or not set(key) <= set(DIGITS):
        return False
    number = sum(DIGITS.index(digit) << 5 * at for at, digit in enumerate(reversed(key)))
    return -2_000_000 <= row["witnessed_at"] - (number % 2**64 >> 10) <= 10_000_000


def keys(row: dict) -> Iterator[tuple[int, str]]:
    if row["kind"] in ("identity", "account", "sync"):
        yield 2, row["did"]
        return
    if not is_punctual(row):
        yield 1, f"at://{row['did']}/{row['collection']}/{row['rkey']}"
    if row["collection"] == "app.bsky.actor.profile":
        yield 5, row["did"]
    if row["collection"] == "app.bsky.feed.post":
        yield 3, row["did"]
        if reply := (row.get("record") or {}).get("reply"):
            yield 4, reply["root"]["uri"]


def index_of(segment: pathlib.Path, rows: list[dict], with_profiles: bool = True) -> bytes:
    """Without profiles, it is the index that release 0.5 writes."""
    data = segment.read_bytes()
    blocks, events, _, min_seq = struct.unpack_from("<IIIQ", data, 14)
    hash_bits, block_bits = events.bit_length() + 10, (max(blocks, 1) - 1).bit_length()
    values = {1 << hash_bits + block_bits} if with_profiles and blocks else set()
    for row in rows:
        for number, text in keys(row):
            if number == 5 and not with_profiles:
                continue
            mixed = (xxh3(text.encode()) + number ^ min_seq) * 0x9E3779B97F4A7C15 % 2**64
            values.add(mixed >> 64 - hash_bits << block_bits | row["at"]["block"])
    firsts, pages, last = [], [], 0
    for value in sorted(values):
        step, last = leb128(value - last), value
        if pages and len(pages[-1] + step) <= 1024:
            pages[-1] += step
        else:
            firsts.append(value)
            pages.append(b"")
    pages[:-1] = [page.ljust(1024, b"\0") for page in pages[:-1]]
    directory = b"".join(struct.pack("<QI", first, crc32c(page))
                         for first, page in zip(firsts, pages, strict=True))
    (footer,) = struct.unpack_from("<Q", data, 58)
    ends = [sum(struct.unpack_from("<QI", data, footer + 52 * at)) + 8 for at in range(blocks)]
    header = struct.pack("<4sHHIQQQq", b"jssx", 1, 0, len(pages), xxh3(data[:256]), len(data),
                         xxh3(b"".join(data[end - 4:end] for end in ends)),
                         segment.stat().st_mtime_ns)
    return header + struct.pack("<Q", xxh3(header + directory)) + b"".join(pages) + directory
