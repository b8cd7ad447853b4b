# SPDX-License-Identifier: MIT OR Apache-2.0
"""Builds a side index as docs/spec/jss-index.md describes it, from the lines of `varve cat`."""

import ctypes
import itertools
import pathlib
import struct
from collections.abc import Iterator

XXHASH = ctypes.CDLL("libxxhash.so.0")
XXHASH.XXH3_64bits.restype = ctypes.c_uint64
ZSTD = ctypes.CDLL("libzstd.so.1")
ZSTD.ZSTD_createDCtx.restype = ctypes.c_void_p
ZSTD_BLOCK_BYTES = 128 << 10
# By collection: a key's number, and the paths of which the first with a text counts.
REFERENCES = {
    "app.bsky.feed.like": [(6, ["subject.uri"])],
    "app.bsky.feed.repost": [(7, ["subject.uri"])],
    "app.bsky.graph.follow": [(8, ["subject"])],
    "app.bsky.graph.block": [(9, ["subject"])],
    "app.bsky.feed.post": [(4, ["reply.root.uri"]), (10, ["reply.parent.uri"]),
                           (11, ["embed.record.uri", "embed.record.record.uri"])],
}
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


def text_at(value: object, path: str) -> str | None:
    for name in path.split("."):
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, str) else None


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
    for number, paths in REFERENCES.get(row["collection"], []):
        texts = [text for path in paths if (text := text_at(row.get("record"), path)) is not None]
        if texts:
            yield number, texts[0]


def zstd_blocks(frame: bytes, body_bytes: int) -> list[tuple[int, int]]:
    """Where each zstd block ends, in the frame and in the body, according to libzstd."""
    context, body = ctypes.c_void_p(ZSTD.ZSTD_createDCtx()), ctypes.create_string_buffer(body_bytes)
    ZSTD.ZSTD_decompressBegin(context)
    ends, read, made = [], 0, 0
    while wanted := ZSTD.ZSTD_nextSrcSizeToDecompress(context):
        more = ZSTD.ZSTD_decompressContinue(context, ctypes.byref(body, made),
                                            ctypes.c_size_t(body_bytes - made),
                                            frame[read:read + wanted], ctypes.c_size_t(wanted))
        read, made = read + wanted, made + more
        if more:
            ends.append((read, made))
    ZSTD.ZSTD_freeDCtx(context)
    return ends


def prefixes(frame: bytes, body_bytes: int, rows: list[dict]) -> Iterator[bytes]:
    ends = zstd_blocks(frame, body_bytes)
    if len(ends) == -(-body_bytes // ZSTD_BLOCK_BYTES):
        ends = [(read, n * ZSTD_BLOCK_BYTES) for n, (read, _) in enumerate(ends, 1)]
    needed = 4 + 34 * len(rows)
    for columns in (["collection"], ["did"], ["rkey", "rev"]):
        needed += sum(len(row[column].encode()) for row in rows for column in columns)
        yield frame[:next((read for read, made in ends[:-1] if made >= needed), 0)]


def annex_of(data: bytes, rows: list[dict]) -> bytes:
    (blocks,) = struct.unpack_from("<I", data, 14)
    footer, _, blooms = struct.unpack_from("<3Q", data, 58)
    (bloom_bytes,) = struct.unpack_from("<I", data, blooms + 4)
    annex = struct.pack("<BQ", 1, xxh3(data[footer:footer + 52 * blocks]))
    for block, group in itertools.groupby(rows, lambda row: row["at"]["block"]):
        own = list(group)
        offset, frame_bytes, body_bytes = struct.unpack_from("<QII", data, footer + 52 * block)
        annex += struct.pack("<I", crc32c(data[blooms + 8 + block * bloom_bytes:][:bloom_bytes]))
        for prefix in prefixes(data[offset + 8:][:frame_bytes], body_bytes, own):
            annex += struct.pack("<II", len(prefix), crc32c(prefix))
        accounts = [row.get("record") or {} for row in own if row["kind"] == "account"]
        annex += bytes([any(one.get("active") is False and one.get("status") == "deleted"
                            for one in accounts)])
    return annex


def statuses_of(rows: list[dict]) -> bytes:
    hides = {}
    for row in sorted(rows, key=lambda row: row["seq"]):
        body = row.get("record") or {}
        if row["kind"] == "account" and isinstance(body.get("active"), bool):
            harmless = body.get("status") in ("deleted", "desynchronized", "throttled")
            hides[row["did"].encode()] = not body["active"] and not harmless
    entries, previous = b"", b""
    for did in sorted(hides):
        shared = max(n for n in range(min(len(did), 127) + 1) if previous.startswith(did[:n]))
        entries += bytes([shared]) + leb128(2 * len(did[shared:]) + hides[did]) + did[shared:]
        previous = did
    return struct.pack("<BI", 1, len(entries)) + entries


def index_of(segment: pathlib.Path, rows: list[dict], with_profiles: bool = True,
             with_annex: bool = True, with_statuses: bool = True) -> bytes:
    """Without the statuses it is the index of release 0.9, without the annex that of 0.7, and
    without profiles that of 0.5."""
    data = segment.read_bytes()
    blocks, events, _, min_seq = struct.unpack_from("<IIIQ", data, 14)
    hash_bits, block_bits = events.bit_length() + 10, (max(blocks, 1) - 1).bit_length()
    values = {1 << hash_bits + block_bits} if with_profiles and blocks else set()
    last_key = 4 if not with_profiles else 11 if with_annex else 5
    annex = annex_of(data, rows) if last_key > 5 and blocks else b""
    if annex and with_statuses:
        annex = annex.ljust(9 + 29 * blocks, b"\0") + statuses_of(rows)
    parts = [b"\0" + annex[at:at + 1023].ljust(1023, b"\0") for at in range(0, len(annex), 1023)]
    values |= {page << block_bits for page in range(len(parts))}
    for row in rows:
        for number, text in keys(row):
            if number > last_key:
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
            pages.append(parts.pop(0) if parts else b"")
    pages[:-1] = [page.ljust(1024, b"\0") for page in pages[:-1]]
    directory = b"".join(struct.pack("<QI", first, crc32c(page))
                         for first, page in zip(firsts, pages, strict=True))
    (footer,) = struct.unpack_from("<Q", data, 58)
    ends = [sum(struct.unpack_from("<QI", data, footer + 52 * at)) + 8 for at in range(blocks)]
    header = struct.pack("<4sHHIQQQq", b"jssx", 1, 0, len(pages), xxh3(data[:256]), len(data),
                         xxh3(b"".join(data[end - 4:end] for end in ends)),
                         segment.stat().st_mtime_ns)
    return header + struct.pack("<Q", xxh3(header + directory)) + b"".join(pages) + directory
