# SPDX-License-Identifier: MIT OR Apache-2.0
"""Generated archives and runs of the program, for the tests of queries. VARVE names the program."""

import json
import os
import pathlib
import random
import runpy
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

runpy.run_path(str(pathlib.Path(__file__).resolve().parents[1] / "in_memory.py"))

Row = dict[str, Any]
VARVE = os.environ["VARVE"]
SMALL = bool(os.environ.get("VARVE_TEST_SMALL"))
FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0" or "VARVE_QUERY_SEEDS" in os.environ
START = 1783123200 * 10**6  # 2026-07-04
POST, LIKE = "app.bsky.feed.post", "app.bsky.feed.like"
_SCRATCH = tempfile.TemporaryDirectory()


def thinned[T](items: Sequence[T], step: int) -> Sequence[T]:
    """All items with VARVE_TEST_FULL=1, and otherwise the first of every `step`."""
    return items if FULL else items[::step]


def for_engine[T](engine: str, items: Sequence[T]) -> Sequence[T]:
    """DuckDB takes longer to start than most statements take, so it gets fewer of them."""
    return thinned(items, 3) if engine == "duckdb" else items


def scratch() -> pathlib.Path:
    return pathlib.Path(tempfile.mkdtemp(dir=_SCRATCH.name))


def run(*words: object, code: int | None = 0, text: str = "") -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        [VARVE, *map(str, words)], input=text, capture_output=True, errors="replace", check=False
    )
    if code not in (None, done.returncode):
        raise AssertionError(f"{words}: exit {done.returncode}: {done.stderr}")
    return done


def printed(*words: object) -> list[Row]:
    return [json.loads(line) for line in run(*words).stdout.splitlines()]


def sql(path: pathlib.Path, engine: str, *words: object) -> list[tuple[Any, ...]]:
    rows = printed("sql", "--json", "--engine", engine, path, *words)
    return [tuple(row.values()) for row in rows]


def bytes_read(process: object = "self") -> int:
    return int(pathlib.Path(f"/proc/{process}/io").read_text(encoding="ascii").split()[1])


def did(account: int) -> str:
    return f"did:web:u{account}.example.org"


def uri(account: int, key: int) -> str:
    return f"at://{did(account)}/{POST}/k{key}"


def commit(
    account: int, key: int, collection: str = POST, kind: str = "create", **fields: Any
) -> Row:
    row = {
        "kind": kind,
        "did": did(account),
        "collection": collection,
        "rkey": f"k{key}",
        "rev": "r",
    }
    return row if kind == "delete" else {**row, "record": {"$type": collection, **fields}}


def marker(account: int, kind: str, **fields: Any) -> Row:
    return {"kind": kind, "did": did(account), "record": {"did": did(account), **fields}}


def archive(
    events: list[Row], block_rows: int = 20, segment_bytes: int = 4000, seal: bool = True
) -> pathlib.Path:
    """By default the events are a second apart."""
    path = scratch() / "archive"
    run("init", "--format", "jss", path)
    lines = (json.dumps({"witnessed_at": START + n * 10**6} | e) for n, e in enumerate(events))
    run(
        "append",
        path,
        "--block-rows",
        block_rows,
        "--rotation-bytes",
        segment_bytes,
        text="\n".join(lines) + "\n",
    )
    if seal:
        run("seal", path)
    return path


def turbulent_events(chance: random.Random, count: int) -> list[Row]:
    """Paths are written again and deleted, accounts resync and end, and times jump both ways."""
    events = []
    for n in range(count):
        account, key, roll = chance.randrange(12), chance.randrange(15), chance.random()
        kind = chance.choice(["create"] * 4 + ["update", "delete", "create_resync"])
        other = {"uri": uri(chance.randrange(12), chance.randrange(15))}
        if roll < 0.006:
            event = marker(account, "sync")
        elif roll < 0.02:
            status = chance.choice(["deleted", "takendown", "throttled"])
            event = marker(account, "account", active=False, status=status)
        elif roll < 0.5:
            event = commit(account, key, LIKE, kind, subject=other)
        else:
            event = commit(account, key, POST, kind, text=f"t{n % 7}", reply={"parent": other})
        second = chance.randrange(count) if chance.random() < 0.05 else n
        events.append(event | {"witnessed_at": START + second * 10**6})
    return events


_NO_DUCKDB = run("sql", "--engine", "duckdb", scratch(), "select 1", code=None).stderr
ENGINES = ["sqlite"] if "VARVE_DUCKDB" in _NO_DUCKDB else ["sqlite", "duckdb"]
if "duckdb" not in ENGINES:
    print("DuckDB's library is absent, so its engine is not tested")
