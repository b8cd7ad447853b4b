# SPDX-License-Identifier: MIT OR Apache-2.0
"""No reading option is ignored in silence: it changes the output, is refused, or warns.

The options come from the help and the tables from the store, so a new one fails this test until it
is listed. Every option meets every reader on one table, but only every third meets those that start
DuckDB. With VARVE_TEST_FULL=1 each meets every table, and every reader on each kind of table. With
VARVE_QUERY_SEEDS set, all three are crossed.
"""

import collections
import contextlib
import functools
import itertools
import json
import os
import pathlib
import re
import runpy
import sqlite3
import subprocess
import sys
import unittest
import warnings
from collections.abc import Callable
from typing import Any

import varve
from query_support import ENGINES, FULL, START, VARVE, archive, commit, did, marker, run, scratch
from table_model import COLLECTIONS

TESTS = pathlib.Path(__file__).resolve().parents[1]
PRINT_SCAN = os.environ.get("VARVE_PRINT_SCAN")
# For each option a value that must change every table; None for a flag.
ANY_FORMAT: dict[str, object] = {
    "limit": 1,
    "reverse": None,
    "seq": "10..",
    "since": 4 * 10**15,
    "until": START + 10**7,
}
SELECTING = ANY_FORMAT | {
    "active-only": None,
    "collection": "org.example.other",
    "include-hidden": None,
    "did": did(0),
    "kind": "update",
    "partition": "0/97",
}
FORMAT_OPTIONS: dict[str, dict[str, object]] = {
    "arena": {
        "id": "2",
        "from": "2",
        "number": "1",
        "numbers": None,
        "generation": "gen-1",
    },
    "kladde": {"id": "2", "world": "older", "full": None},
    "tay": {
        "type": "started",
        "job": "1" * 32,
        "state": "completed",
        "queue": "q2",
        "schedules": None,
    },
}
SETTINGS = "active-only include-hidden from numbers generation world full schedules".split()
SHAPING = {
    "columns": "seq",
    "int64": "string",
    "payload": "hex",
    "spreadsheet": None,
    "verbatim": None,
    "bom": None,
    "row-group": 1,
    "batch": 1,
    "apply-deletes": None,
    "create": None,
    "key": "seq",
    "url": "unused",
}
VALUES = SELECTING | SHAPING | dict(collections.ChainMap(*FORMAT_OPTIONS.values()))
# These choose the reader, the table, resources or the order of a state, or matter only for damage
# or gaps.
OTHERS = """to output force resume face table source-table partition-by engine csv json plan lexicon
allow-read strict partial unordered scratch-dir threads max-memory max-findings format progress
color help help-all ca-file api-key-file passphrase-file key-file dialect payload-budget
directory-entries event-depth event-nodes event-bytes retained-jobs retained-bytes
retained-nodes allow-gap duckdb-memory param hidden-dir""".split()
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
BY_DUCKDB = ("duckdb", "parquet", "dataset")
TOLD = object()  # the outcome of an option that was refused or warned of


def store_of(name: str) -> pathlib.Path:
    """Three records, of which FORMAT_OPTIONS selects some."""
    path = scratch() / name
    run("init", "--format", name, path)
    for n in (1, 2, 3):
        if name == "tay":
            run("job", "add", path, "--worker", "mail", "--queue", f"q{n}")
        elif name == "arena":
            atom = {"id": str(n), "vector": {"dim": 4096, "indices": [n]}}
            edge = {"sourceId": str(4 - n), "relationType": "r", "targetId": "t"}
            mutations = [{"Atom": atom}, {"Relation": edge | {"validFrom": 0, "validTo": 0}}]
            run("append", path, text=json.dumps({"payload": {"mutations": mutations}}))
    if name == "kladde":  # `append` would leave no journal
        path.unlink()
        subprocess.run(
            [
                sys.executable,
                "-B",
                TESTS / "oracle/make_kladde.py",
                "--out",
                path,
                "--journal",
                "9",
            ],
            check=True,
            capture_output=True,
        )
    return path


def words_of(option: str) -> list[str]:
    value = VALUES.get(option)
    return [f"--{option}" + ("" if value is None else f"={value}")] if option else []


def outcome_of(done: subprocess.CompletedProcess[str], option: str) -> object:
    if option and (done.returncode == 64 or option in done.stderr):
        return TOLD
    if done.returncode != 0:
        raise AssertionError(done.stderr)
    return done.stdout


def program(option: str, *words: object) -> object:
    return outcome_of(run(*words, *words_of(option), code=None), option)


def exported(form: str, store: pathlib.Path, table: str, option: str) -> object:
    path = scratch() / "out"
    target = ["--partition-by", "did"] if form == "dataset" else ["--to", form]
    if program(option, "export", store, "--table", table, *target, "-o", path) is TOLD:
        return TOLD
    if form == "dataset":
        return sorted(file.read_bytes() for file in path.rglob("*.parquet"))
    if form == "sqlite":
        with contextlib.closing(sqlite3.connect(path)) as database:
            return list(database.iterdump())
    return path.read_bytes()


def loaded(server: Any, store: pathlib.Path, table: str, option: str) -> object:
    done = server.load(VARVE, store, "--source-table", table, "--key=seq", *words_of(option))
    return TOLD if outcome_of(done, option) is TOLD else [body for _, body in server.taken]


def queried(engine: str, store: pathlib.Path, table: str, option: str) -> object:
    return program(option, "sql", store, "--engine", engine, "--csv", f"select * from {table}")


def scanned_in_c(printer: str, store: pathlib.Path, table: str, option: str) -> object:
    sort = "member" if option in ANY_FORMAT else "setting" if option in SETTINGS else "filter"
    given = [sort, option, str(VALUES[option] or 1)] if option else []
    command = [printer, str(store), table, *given]
    return outcome_of(subprocess.run(command, capture_output=True, text=True, check=False), option)


def scanned(
    read: Callable[[varve.Scan], object], store: pathlib.Path, table: str, option: str
) -> object:
    value: Any = (10, None) if option == "seq" else VALUES.get(option) or True
    keywords = {option.replace("-", "_"): value} if option else {}
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        try:
            return read(varve.open(store).table(table, **keywords))
        except (varve.Error, UserWarning) as told:
            if option and (getattr(told, "exit_code", 0) == 64 or option in str(told)):
                return TOLD
            raise


def in_parts(scan: varve.Scan) -> object:
    return list(itertools.chain(*scan.partitions(2)))


class Options(unittest.TestCase):
    def expect_effects(
        self, read: Any, form: object, tables: list[str], options: Any, store: pathlib.Path = STORE
    ) -> None:
        reader = functools.partial(read, form, store)
        if os.environ.get("VARVE_QUERY_SEEDS"):
            tables = [t for t in varve.open(store).tables() if form != "dataset" or "log" in t]
        for turn, table in enumerate(tables):
            plain = reader(table, "")
            self.assertEqual(reader(table, ""), plain, "any option would seem to have an effect")
            step = len(tables) * (3 if form in BY_DUCKDB else 1)
            for option in options if FULL else sorted(options)[turn::step]:
                if option in ("spreadsheet", "verbatim") and form == "csv" and "posts" not in table:
                    continue  # only a post has a formula
                is_live = table == "state" or table in COLLECTIONS
                if option == ("active-only" if is_live else "include-hidden"):
                    continue  # the table's default; see test_hidden.py
                with self.subTest(option, form=form, table=table, store=store.name):
                    outcome = reader(table, option)
                    self.assertNotEqual(outcome, plain)
                    if option in ("did", "active-only", "include-hidden") and table != "segments":
                        self.assertIsNot(outcome, TOLD)

    def test_every_option_is_listed_or_refused(self) -> None:
        for verb, *rest in (("export", "--to", "csv"), ("sql", "select 1"), ("state",)):
            offered = re.findall(
                r"(?m)^ {2,6}(?:-\w, )?--([\w-]+)( [A-Z])?", run(verb, "--help-all").stdout
            )
            self.assertGreater(len(offered), 10)
            for option, value in offered:
                self.assertIn(option, {*VALUES, *OTHERS})
                if option not in {*SELECTING, *SHAPING, *OTHERS}:  # another format's, or needs more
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

    def test_clickhouse(self) -> None:
        server = runpy.run_path(str(TESTS / "handing_on/clickhouse_fake.py"))["Server"]()
        self.addCleanup(server.http.server_close)
        self.addCleanup(server.http.shutdown)
        self.expect_effects(loaded, server, KINDS, SELECTING)
        self.expect_effects(loaded, server, ["log"], SHAPING.keys() - {"url", "key", "allow-gap"})

    @unittest.skipUnless(PRINT_SCAN, "VARVE_PRINT_SCAN does not name the C program")
    def test_c(self) -> None:
        self.expect_effects(scanned_in_c, PRINT_SCAN, KINDS, SELECTING)

    def test_the_other_formats(self) -> None:
        readers: list[tuple[Any, object]] = [
            (scanned, list),
            (exported, "csv"),
            (queried, "sqlite"),
        ]
        readers += [(scanned_in_c, PRINT_SCAN)] if PRINT_SCAN else []
        if os.environ.get("VARVE_QUERY_SEEDS"):
            readers += [(exported, form) for form in ("jsonl", "sqlite", "arrow")]
            readers += [(exported, "parquet"), (queried, "duckdb")] if "duckdb" in ENGINES else []
        for name, options in FORMAT_OPTIONS.items():
            store = store_of(name)
            for read, form in readers:
                self.expect_effects(read, form, ["log", "state"], ANY_FORMAT | options, store)

    def test_an_ignored_option_is_refused_only_if_the_rows_would_be_wrong(self) -> None:
        stores = {name: varve.open(store_of(name)) for name in FORMAT_OPTIONS}
        stores["jss"] = varve.open(STORE)
        for name, face, option, value in (
            ("kladde", "log", "dialect", "a"),
            ("kladde", "state", "world", "newer"),
            ("kladde", "state", "full", True),
            ("arena", "state", "numbers", True),
            ("tay", "log", "schedules", True),
            ("tay", "state", "event-depth", 64),
            ("jss", "state", "as", "v1"),
        ):
            with self.subTest(option), self.assertWarnsRegex(UserWarning, option):
                rows = list(stores[name].scan(face, **{option: value}))
                self.assertEqual(rows, list(stores[name].scan(face)))
        stores["older"] = varve.open(store_of("kladde"), world="older")
        for name, option, value in (
            ("kladde", "dialect", "b"),
            ("kladde", "world", "older"),
            ("older", "world", "newer"),
            ("arena", "from", 2),
            ("tay", "schedules", True),
        ):
            with self.subTest(option), self.assertRaisesRegex(varve.Error, option):
                list(stores[name].state(**{option: value}))

    def test_the_jobs_of_tay_can_be_reversed(self) -> None:
        jobs = varve.open(store_of("tay"))
        self.assertEqual(list(jobs.state(reverse=True)), list(jobs.state())[::-1])

    def test_sql(self) -> None:
        for engine in ENGINES:
            tables = [*KINDS, "records", "segments"] if engine == "sqlite" else ["log", "posts"]
            self.expect_effects(queried, engine, tables, [*SELECTING, "int64"])


if __name__ == "__main__":
    unittest.main()
