# SPDX-License-Identifier: MIT OR Apache-2.0
"""The strict mode of the SQL extensions and of `Store.sql`, compared with `varve sql --strict`."""

import contextlib
import json
import os
import pathlib
import random
import runpy
import shutil
import sqlite3
import struct
import unittest
import warnings

import varve
from query_support import ENGINES, VARVE, archive, commit, did, run, scratch, sql

LIBRARY = pathlib.Path(VARVE).parents[1] / "lib/varve/libduckdb.so"
if LIBRARY.exists():  # in a build tree, only the program finds it
    os.environ.setdefault("VARVE_DUCKDB", str(LIBRARY))
DUCKDB = runpy.run_path(str(pathlib.Path(__file__).parents[1] / "handing_on/duckdb.py"))
ROWS = 1000
TABLES = ("log", "state", "posts", "posts_log")


def indexed_archive() -> pathlib.Path:
    """Two blocks, whose payloads are large enough for a scan to stop before them."""
    noise = random.Random(1).randbytes
    posts = [commit(n % 50, n, text=noise(300).hex()) for n in range(ROWS)]
    path = archive(posts, ROWS // 2, 1 << 30)
    run("index", path)
    return path


def flipped(offset: int) -> pathlib.Path:
    """A copy of INTACT with a flipped bit. The segment keeps its time, and so its index."""
    path = shutil.copytree(INTACT, scratch() / "archive")
    segment = min(path.glob("*.jss"))
    data, before = bytearray(segment.read_bytes()), segment.stat()
    data[offset] ^= 1
    segment.write_bytes(data)
    os.utime(segment, ns=(before.st_atime_ns, before.st_mtime_ns))
    return path


def torn_before_a_record() -> pathlib.Path:
    """Two segments of one record each. The first has a torn tail."""
    path = archive([commit(0, 0)], seal=False)
    segment = min(path.glob("*.jss"))
    active = segment.read_bytes()
    run("seal", path)
    run("append", path, text=json.dumps(commit(0, 1)) + "\n")
    segment.write_bytes(active + b"\1\2\3")
    return path


INTACT = indexed_archive()
SEGMENT = min(INTACT.glob("*.jss")).read_bytes()
BAD_PAYLOAD = flipped(256 + struct.unpack_from("<Q", SEGMENT, 256)[0] * 9 // 10)
BAD_FOOTER = flipped(struct.unpack_from("<Q", SEGMENT, 82)[0] - 1)  # the last block's bloom filter
TORN = torn_before_a_record()


class Program(unittest.TestCase):
    def test_strict_meets_the_damage_that_the_default_skips(self) -> None:
        for table in TABLES:
            count = f"select count(*) from {table}"
            self.assertEqual(sql(BAD_PAYLOAD, "sqlite", count), [(ROWS,)])
            run("sql", "--strict", BAD_PAYLOAD, count, code=2)
        run("sql", "--strict", TORN, "select count(*) from log", code=1)


class StoreSql(unittest.TestCase):
    def test_strict_meets_damage_in_skipped_payloads(self) -> None:
        store, count = varve.open(BAD_PAYLOAD), "select count(did) from log"
        for engine in ENGINES:
            with self.subTest(engine):
                result = store.sql(count, engine=engine)
                self.assertEqual((result.rows, result.findings), ([(ROWS,)], []))
                self.assertRaises(varve.Error, store.sql, count, engine=engine, strict=True)

    def test_a_strict_statement_or_export_that_ends_at_a_torn_tail_warns(self) -> None:
        store, count = varve.open(TORN), "select count(did) from log"
        with self.assertWarnsRegex(UserWarning, "torn tail"):
            self.assertEqual(store.sql(count, strict=True).rows, [(1,)])
        with self.assertWarnsRegex(UserWarning, "torn tail"):
            store.scan(strict=True).export(scratch() / "rows.csv")
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.assertEqual(store.sql(count).rows, [(2,)])
            self.assertEqual(len(list(store.scan(strict=True))), 2)
            self.assertEqual(varve.open(INTACT).sql(count, strict=True).rows, [(ROWS,)])


class Extension:
    """The tests of both extensions. `count` raises `Error` if its statement fails."""

    def path_of(self, engine: str) -> str:
        try:
            return varve.extension_path(engine)
        except FileNotFoundError:
            self.skipTest("the extension was not built")

    def test_strict_gives_all_rows_of_an_intact_archive(self) -> None:
        for table in TABLES:
            self.assertEqual(self.count(INTACT, table, "strict"), ROWS, table)

    def test_only_strict_meets_damage_in_skipped_payloads(self) -> None:
        for table in TABLES:
            with self.subTest(table):
                self.assertEqual(self.count(BAD_PAYLOAD, table), ROWS)
                with self.assertRaisesRegex(self.Error, "at byte 256: .*cannot be decompressed"):
                    self.count(BAD_PAYLOAD, table, "strict")

    def test_only_strict_meets_damage_in_the_skipped_part_of_a_footer(self) -> None:
        self.assertEqual(self.count(BAD_FOOTER, "posts", account=did(0)), ROWS // 50)
        with self.assertRaisesRegex(self.Error, "seg_0000000000.jss"):
            self.count(BAD_FOOTER, "posts", "strict", account=did(0))

    def test_a_strict_scan_that_ends_at_a_torn_tail_gives_no_answer(self) -> None:
        for table in TABLES:
            with self.subTest(table):
                self.assertEqual(self.count(TORN, table), 2)
                with self.assertRaisesRegex(self.Error, "incomplete frame.*strict"):
                    self.count(TORN, table, "strict")

    def test_strict_cannot_skip_damage(self) -> None:
        with self.assertRaisesRegex(self.Error, "skip.damage.*strict"):
            self.count(INTACT, "log", "skip damage", "strict")


@unittest.skipUnless(hasattr(sqlite3.Connection, "load_extension"), "needs another Python")
class SqliteExtension(Extension, unittest.TestCase):
    Error = sqlite3.Error

    def count(self, path: pathlib.Path, table: str, *modes: str, account: str = "") -> int:
        arguments = ", ".join(f"'{word}'" for word in (path, table, *modes))
        where = f"where did = '{account}'" if account else ""
        with contextlib.closing(sqlite3.connect(":memory:")) as database:
            database.enable_load_extension(True)
            database.load_extension(self.path_of("sqlite"))
            database.execute(f"create virtual table t using varve({arguments})")
            return database.execute(f"select count(*) from t {where}").fetchone()[0]


@unittest.skipUnless(LIBRARY.exists(), "DuckDB's library is absent")
class DuckdbExtension(Extension, unittest.TestCase):
    Error = RuntimeError

    def setUp(self) -> None:
        self.database = DUCKDB["Database"](str(LIBRARY))
        self.database.ask(f"LOAD '{self.path_of('duckdb')}'")

    def count(self, path: pathlib.Path, table: str, *modes: str, account: str = "") -> int:
        named = "".join(f", {mode.replace(' ', '_')} := true" for mode in modes)
        named += f", filters := ['did={account}']" if account else ""
        call = f"varve_table('{path}', '{table}'{named})"
        return int(self.database.ask(f"SELECT count(*) FROM {call}")[0][0])

    def test_false_and_null_mean_the_default(self) -> None:
        for value in ("false", "NULL"):
            count = f"SELECT count(*) FROM varve_log('{BAD_PAYLOAD}', strict := {value})"
            self.assertEqual(self.database.ask(count), [[str(ROWS)]])


if __name__ == "__main__":
    unittest.main()
