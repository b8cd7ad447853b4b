#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Write the stores that tests read where the shared fixtures are absent.

  stand_ins.py DIRECTORY        replaces DIRECTORY/fixtures

A stand-in has the name and the shape of a fixture, such as its numbers of blocks and rows or its
kind of damage, but invented contents. It says nothing about compatibility with an engine.
"""

import random
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import stand_ins_jss
import stand_ins_tay
from arena_format import pack_frame
from arena_sample import World
from arena_state import encode
from arena_store import ARENA
from hurt import hurt
from kladde_format import PAGE
from kladde_reader import Kladde
from kladde_state import encode_record
from kladde_writer import Writer
from make_arena import SCHEMA, manifest
from make_kladde import Source
from read_kladde import describe
from read_tay import compact

Files = Iterator[tuple[str, bytes]]


def arena_segment(*payloads: bytes) -> bytes:
    """Ends at a header of zeros, as logs did before there were end markers."""
    return b"".join(pack_frame(payload, seq) for seq, payload in enumerate(payloads)) + bytes(16)


def arena_files() -> Files:
    segment, world = f"{ARENA}/seg_0.bin", World(1)
    plain = [b"first layer", b"second", b"silt and clay " * 40, b"a dry summer"]
    yield f"a-plain-zero-end/{segment}", arena_segment(*plain, world.random.randbytes(256))

    def vector(name: str) -> dict[str, object]:
        return {"Vector": {"id": name, "vector": world.vec()}}

    world.vectors, document = ["v1"], world.document()
    for chunk in document["Document"]["chunks"]:
        chunk["embedding"] = None
    transactions = [
        [vector("v1")],
        [vector("v2"), world.relation_type(), world.relation()],
        [document],
        [{"Delete": {"id": "v1"}}],
        [world.remove_relation()],
        [world.triplet(), world.rule()],
        [vector("v2")],
        [world.delete_document()],
    ]
    yield f"b-txn2-format2/{segment}", arena_segment(*map(encode, transactions))
    yield f"b-txn2-format2/{ARENA}/format.json", manifest(2).encode()
    yield "b-txn2-format2/store.json", compact(SCHEMA | {"embedding_space": None}).encode()
    shorter = arena_segment(b"layer", b"thinner")[:-16]
    stale = arena_segment(b"layer", plain[2], b"old deposit")[len(shorter) :]
    yield f"c-stale-after-overwrite/{segment}", shorter + stale
    yield f"d-stale-resurrected/{segment}", arena_segment(b"layer", b"as thick", b"old deposit")


def kladde_file(flushes: int, unfolded: int, ids: int = 7, dialect: str = "a") -> Writer:
    rng = random.Random(flushes)
    writer, source = Writer(rng, dialect), Source(rng, ids, 600)
    writer.transact(
        [encode_record("write", n + 1, 0, rng.randbytes(40 if n % 9 else 700)) for n in range(ids)]
    )
    for flush in range(flushes):
        writer.flush()
        for _ in range(unfolded if flush == flushes - 1 else 6):
            writer.transact([source.record(writer.state)])
    return writer


def kladde_files() -> Files:
    every_record, torn = kladde_file(1, 0), kladde_file(1, 2)
    for record in (
        ("write", 1, 3, b"a varve is one year"),
        ("resize", 2, 90),
        ("splice", 1, 5, 2, b"of sediment"),
        ("copy", 1, 0, 9, 3, 4),
        ("move", 3, 2, 5, 4, 0),
        ("free", 5),
        *(("write", n, 0, b"layer") for n in range(6, 10)),
    ):
        every_record.transact([encode_record(*record)])
    torn.transact([encode_record("write", 1, 0, b"never finished")], cut=9)
    holed = kladde_file(1, 1)
    holed.transact([encode_record("write", 1, 0, b"clay" * (PAGE // 2))])
    holed.pages[holed.journal.pages[1]][:] = bytes(PAGE)
    writers = {
        "01-empty": Writer(random.Random(0)),
        "02-flushed": kladde_file(1, 0),
        "04-journal-all-records": every_record,
        "06-many-epochs": kladde_file(60, 10),
        "07-reuse": kladde_file(7, 0, ids=100),
        "09-table-leaves": kladde_file(3, 1, ids=120),
        "13-torn-tail": torn,
        "15-journal-hole": holed,
        "16-runs": kladde_file(4, 25),
        "dialect-b/06-many-epochs": kladde_file(60, 10, dialect="b"),
        "dialect-b/16-runs": kladde_file(4, 25, dialect="b"),
    }
    for name, writer in writers.items():
        yield f"{name}.kladde", writer.image()
        yield f"{name}.json", compact(describe(Kladde(writer.image(), writer.dialect))).encode()
    image = writers["09-table-leaves"].image()
    store = Kladde(image, "a")
    for name, damage in {
        "b02-short": ["cut 100"],
        "b05-both-headers-bad": ["flip 30.0", f"flip {PAGE + 30}.0"],
        "b13-data-page-bit": [f"flip {store.data_pages[0] * PAGE + 30}.0"],
        "b16-leaf-bit": [f"flip {store.table_pages[-1] * PAGE + 30}.0"],
    }.items():
        yield f"edge/{name}.kladde", hurt(image, damage)
    yield "edge/g05-garbage-page.kladde", image + random.Random(0).randbytes(PAGE)


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    root = Path(sys.argv[1], "fixtures")
    shutil.rmtree(root, ignore_errors=True)
    for folder, files in (
        ("arena", arena_files()),
        ("kladde", kladde_files()),
        ("jss", stand_ins_jss.files()),
        ("tay/stores", stand_ins_tay.files()),
    ):
        for name, content in files:
            path = root / folder / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
    for store in list(root.glob("tay/stores/*/*")):
        store.with_suffix(".json").write_bytes(stand_ins_tay.manifest(store))


if __name__ == "__main__":
    main()
