# SPDX-License-Identifier: MIT OR Apache-2.0
"""The jss files of stand_ins.py."""

import functools
import struct
from collections.abc import Callable, Iterator

import dagcbor
import jss_oracle
import zstandard
from hurt import hurt
from jss_lines import dump, fixture_line
from jss_oracle import (HEADER, HEADER_BYTES, BlockInfo, Header, Row, active_file, checksum_of,
                        encode_body, frame_bytes, pack_header, segment_name)
from jss_sample import FOLLOW, LIKE, POST, PROFILE, START, Account, World
from zstd_frame import EMPTY_FRAME

Blocks = list[list[Row]]
Files = Iterator[tuple[str, bytes]]
DIDS = ["did:plc:" + letter * 24 for letter in "abc"]
RKEY = "3mptbyplj5d2a"


def compress(body: bytes) -> bytes:
    """As Varve does it, with a content size in every frame, since tests compare whole files."""
    return zstandard.ZstdCompressor(3, write_checksum=True).compress(body) if body else EMPTY_FRAME


sealed_file = functools.partial(jss_oracle.sealed_file, compressor=compress)
make_block = functools.partial(jss_oracle.make_block, compressor=compress)


def in_blocks(rows: list[Row], size: int) -> Blocks:
    return [rows[at : at + size] for at in range(0, len(rows), size)]


def packed(blocks: Blocks) -> list[BlockInfo]:
    return [make_block(rows) for rows in blocks]


def all_kinds() -> Blocks:
    world = World(1)
    a, b, c = world.accounts = [Account(did, "") for did in DIDS]

    def marker(kind: int, account: Account, **fields: object) -> Row:
        payload = world._marker(account, **fields)
        return world.event(kind, account, rev=fields.get("rev", ""), payload=payload)

    rows = [
        world.write(a, POST, RKEY),
        world.write(b, LIKE, RKEY),
        world.write(a, POST, RKEY, kind=2)._replace(indexed_at=START - 1),
        world.event(3, b, LIKE, RKEY, world.tid()),
        marker(4, a, handle="anna.example.net"),
        marker(5, b, active=False, status="deactivated"),
        marker(6, c, rev=world.tid(), blocks=b"\1"),
        world.write(c, PROFILE, kind=7),
        world.write(c, FOLLOW, kind=7),
        marker(5, b, active=False, status="deleted"),
        marker(6, a, rev=world.tid(), blocks=b"\2"),
        world.write(a, POST),
    ]
    rows[7:9] = [row._replace(rev=rows[6].rev) for row in rows[7:9]]  # a resync has one revision
    return [rows[:4], rows[4:9], rows[9:]]


def posts(count: int, first_seq: int = 1) -> list[Row]:
    world = World(count, start_seq=first_seq, start_us=START + first_seq * 10**6)
    return [world.write(Account(DIDS[n % 2], ""), POST) for n in range(count)]


def compacted(blocks: Blocks, keep: Callable[[Row], bool]) -> tuple[Blocks, bytes]:
    """A compaction leaves the bounds of the segment and its blocks as they were."""
    kept = [list(filter(keep, rows)) for rows in blocks]
    new = [make_block(rows, old.bounds) for rows, old in zip(kept, packed(blocks), strict=True)]
    return kept, sealed_file(new, make_block([row for rows in blocks for row in rows]).bounds)


def segments() -> dict[str, tuple[Blocks, bytes]]:
    *created, last = posts(16)
    deletion = dagcbor.encode({"did": DIDS[1], "active": False, "status": "deleted"})
    last = last._replace(kind=5, collection=b"", rkey=b"", rev=b"", payload=deletion)
    kinds, before = all_kinds(), in_blocks([*created, last], 4)
    post = {"$type": POST, "createdAt": "2026-07-04T12:00:00.000Z", "langs": ["en"], "text": "x"}
    names = (DIDS[0], POST, RKEY, "3mptbypluud22")
    one = Row(1, START, 0, 1, *(name.encode() for name in names), dagcbor.encode(post))
    sparse = [
        Row(3, -1, 0, 5, b"", b"", b"", b"", b""),
        one._replace(seq=4, kind=3, collection=b"", payload=b""),
        one._replace(seq=7, collection=b"c" * 255, rkey=b"k" * 255, rev=b"r" * 255),
        one._replace(seq=9, did=b"d" * 65535),
    ]
    sealed = {
        "all_kinds": kinds,
        "one_event": [[one]],
        "sparse_strings": [sparse],
        "zero_blocks": [],
        "before_rewrite": before,
        "golden_seal": [posts(2)],
        "golden_corpus_segment": in_blocks(posts(23), 8),
        "legacy_fixed4096_blooms": in_blocks(posts(12), 6),
    }
    out = {name: (blocks, sealed_file(packed(blocks))) for name, blocks in sealed.items()}
    out["zero_blocks_no_frame"] = [], resealed(sealed_file([])[: -len(EMPTY_FRAME)])
    out["compacted_empty_blocks"] = compacted(before, lambda row: not 2 < row.seq < 14)
    out["compacted_all_empty"] = compacted(before, lambda row: False)
    out["after_rewrite_by_upstream"] = compacted(before, lambda r: r.did != last.did or r == last)
    out["after_rewrite_emptied_by_upstream"] = compacted(before, lambda row: row == last)
    out["active_empty"] = [], active_file([])
    active, frame = active_file(packed(kinds)), frame_bytes(make_block(posts(2, 13)))
    for name, tail in {
        "active": b"",
        "active_torn_prefix": frame[:5],
        "active_torn_body": frame[:40],
        "active_huge_prefix": struct.pack("<Q", 1 << 62) + frame[8:20],
        "active_zero_tail": bytes(4096),
        "active_zero_frame": frame[:8] + bytes(len(frame) - 8),
        "active_torn_footer": out["all_kinds"][1][len(active) :],
    }.items():
        out[name] = kinds, active + tail
    return out


def resealed(file: bytes, **changes: int) -> bytes:
    """Changes header fields, and makes the metadata checksum match again."""
    old = Header(*HEADER.unpack_from(file))
    new = old._replace(**changes)
    checksum = checksum_of(pack_header(new), file[old.footer_off :])
    return pack_header(new._replace(checksum=checksum)) + file[HEADER_BYTES:]


def damaged() -> dict[str, bytes]:
    rows = all_kinds()
    blocks = packed(rows)
    file = sealed_file(blocks)
    header, second = Header(*HEADER.unpack_from(file)), len(active_file(blocks[:1]))
    body = bytearray(encode_body(rows[1]))
    body[4 + 24 * len(rows[1])] = 8  # the kinds follow three columns of 64 bits
    blocks[1].frame = compress(body)

    def flipped(offset: int) -> bytes:
        return hurt(file, [f"flip {offset}.0"])

    return {
        "empty_file": b"",
        "short_header": file[:100],
        "bad_magic": flipped(0),
        "checksum_flipped": flipped(4),
        "length_prefix_differs": flipped(second),
        "block_bit_flipped": flipped(second + 100),
        "block_crc_flipped": flipped(len(active_file(packed(rows[:2]))) - 1),
        "index_entry_flipped": flipped(header.footer_off + 20),
        "segment_bloom_crc": resealed(flipped(header.block_bloom_off - 1)),
        "block_bloom_crc": resealed(flipped(header.coll_off - 1)),
        "collection_frame_crc": resealed(flipped(len(file) - 1)),
        "version_2": resealed(file, version=2),
        "event_count_wrong": resealed(file, event_count=13),
        "unique_dids_wrong": resealed(file, unique_did_count=4),
        "footer_offset_huge": resealed(file, footer_off=1 << 63),
        "kind_8": sealed_file(blocks),
    }


def files() -> Files:
    for name, (blocks, content) in segments().items():
        yield f"{name}.jss", content
        lines = (fixture_line(r, b, i) for b, rows in enumerate(blocks) for i, r in enumerate(rows))
        yield f"{name}.events.jsonl", "".join(dump(line) + "\n" for line in lines).encode()
    for name, content in damaged().items():
        yield f"invalid/{name}.jss", content
    world = World(2, accounts=60, words=4)
    for number, count in enumerate((600, 560, 600, 600, 240)):
        blocks = in_blocks([world.next() for _ in range(count)], 40)
        yield f"plan/{segment_name(number)}", sealed_file(packed(blocks))
    _, last = compacted(in_blocks(posts(24, 3001), 4), lambda row: not 3004 < row.seq <= 3012)
    yield f"plan/{segment_name(5)}", last
