# SPDX-License-Identifier: MIT OR Apache-2.0
"""No reading option is ignored in silence: it changes the output, is refused, or warns.

The options come from the help and the tables from the store, so a new one fails this test until it
is listed. Every option meets every table, and every reader on each kind of table. With
VARVE_QUERY_SEEDS set, all three are crossed.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import re
import sqlite3
import unittest
import warnings
from collections.abc import Callable
from typing import Any

import varve
from query_support import ENGINES, SMALL, START, archive, commit, did, marker, run, scratch
from table_model import COLLECTIONS

# For each option a value that must change every table, on the command line and in Python.
SELECTING: dict[str, tuple[object, Any]] = {
    "active-only": (None, True),
    "collection": ("org.example.other", "org.example.other"),
    "did": (did(0), did(0)),
    "kind": ("update", "update"),
    "limit": (1, 1),
    "partition": ("0/97", "0/97"),
    "reverse": (None, True),
    "seq": ("10..", (10, None)),
    "since": (START + 10**7, START + 10**7),
    "until": (START + 10**7, START + 10**7),
}
SHAPING = {
    "columns": "seq",
    "int64": "string",
    "payload": "hex",
    "spreadsheet": None,
    "row-group": 1,
    "batch": 1,
    "allow-gap": None,
    "apply-deletes": None,
    "null-partitions": None,
    "create": None,
    "key": "seq",
    "url": "unused",
}
# These choose the reader, the table or resources, or matter only for damage.
OTHERS = """to output force resume face table source-table partition-by engine csv json plan lexicon
allow-read strict partial unordered scratch-dir threads max-memory max-findings format progress
color help ca-file api-key-file""".split()
EVENTS = [
    event
    for n in range(3)
    for event in [
        *(commit(n, 0, collection, text="=1") for collection in COLLECTIONS.values()),
        marker(n, "account", active=n != 1, status="takendown"),
    ]
]
STORE = archive(EVENTS, block_rows=4)
KINDS = ["log", "state", "posts", "posts_log", "accounts"]
TOLD = object()  # the outcome of an option that was refused or warned of


def words_of(option: str) -> list[str]:
    value = SELECTING[option][0] if option in SELECTING else SHAPING.get(option)
    return [f"--{option}" + ("" if value is None else f"={value}")] if option else []


def program(option: str, *words: object) -> object:
    done = run(*words, *words_of(option), code=None)
    if option and option in done.stderr and done.returncode in (0, 64):
        return TOLD
    if done.returncode != 0:
        raise AssertionError(done.stderr)
    return done.stdout


def exported(form: str, table: str, option: str) -> object:
    path = scratch() / "out"
    target = ["--partition-by", "did"] if form == "dataset" else ["--to", form]
    if program(option, "export", STORE, "--table", table, *target, "-o", path) is TOLD:
        return TOLD
    if form == "dataset":
        return sorted(file.read_bytes() for file in path.rglob("*.parquet"))
    if form == "sqlite":
        with contextlib.closing(sqlite3.connect(path)) as database:
            return list(database.iterdump())
    return path.read_bytes()


def queried(engine: str, table: str, option: str) -> object:
    return program(option, "sql", STORE, "--engine", engine, "--csv", f"select * from {table}")


def scanned(read: Callable[[varve.Scan], object], table: str, option: str) -> object:
    keywords = {option.replace("-", "_"): SELECTING[option][1]} if option else {}
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        try:
            return read(varve.open(STORE).table(table, **keywords))
        except (varve.Error, UserWarning) as told:
            if option and option in str(told):
                return TOLD
            raise


def in_parts(scan: varve.Scan) -> object:
    return list(itertools.chain(*scan.partitions(2)))


class Options(unittest.TestCase):
    def expect_effects(self, read: Any, form: object, tables: list[str], options: Any) -> None:
        reader = functools.partial(read, form)
        if os.environ.get("VARVE_QUERY_SEEDS"):
            tables = [t for t in varve.open(STORE).tables() if form != "dataset" or "log" in t]
        for table in tables[: 1 if SMALL else None]:
            plain = reader(table, "")
            self.assertEqual(reader(table, ""), plain, "any option would seem to have an effect")
            for option in options:
                if option == "spreadsheet" and form == "csv" and "posts" not in table:
                    continue  # only a post has a formula
                with self.subTest(option, form=form, table=table):
                    outcome = reader(table, option)
                    self.assertNotEqual(outcome, plain)
                    if option in ("did", "active-only") and table != "segments":
                        self.assertIsNot(outcome, TOLD)

    def test_every_option_is_listed_or_refused(self) -> None:
        for verb, *rest in (("export", "--to", "csv"), ("sql", "select 1"), ("state",)):
            offered = re.findall(
                r"(?m)^ {2,6}(?:-\w, )?--([\w-]+)( [A-Z])?", run(verb, "--help").stdout
            )
            self.assertGreater(len(offered), 10)
            for option, value in offered:
                if option not in {*SELECTING, *SHAPING, *OTHERS}:  # it is another format's
                    with self.subTest(option, verb=verb):
                        run(verb, STORE, *rest, f"--{option}{'=1' if value else ''}", code=64)

    def test_python(self) -> None:
        for read in (list, in_parts):
            self.expect_effects(scanned, read, varve.open(STORE).tables(), SELECTING)

    def test_exports(self) -> None:
        for form in ("jsonl", "csv", "sqlite", "arrow", "feather"):
            self.expect_effects(exported, form, KINDS, [*SELECTING, *SHAPING])
        if "duckdb" in ENGINES:
            self.expect_effects(exported, "parquet", ["posts"], SELECTING)
            self.expect_effects(exported, "dataset", ["posts_log"], SELECTING)

    def test_sql(self) -> None:
        for engine in ENGINES:
            tables = [*KINDS, "records", "segments"] if engine == "sqlite" else ["log", "posts"]
            self.expect_effects(queried, engine, tables, [*SELECTING, "int64"])


if __name__ == "__main__":
    unittest.main()
