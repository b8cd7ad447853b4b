# SPDX-License-Identifier: MIT OR Apache-2.0
"""SQL, salvage and restore from Python, compared with the program that VARVE names."""

import os
import pathlib
import signal
import sqlite3
import subprocess
import sys
import unittest
import warnings

import varve
from archives import ARCHIVE, EVENTS, ROOT, ArchiveTest
from query_support import ENGINES, VARVE, printed

LIBRARY = pathlib.Path(VARVE).parents[1] / "lib/varve/libduckdb.so"
if LIBRARY.exists():  # in a build tree, only the program finds it
    os.environ.setdefault("VARVE_DUCKDB", str(LIBRARY))
STORE = varve.open(ARCHIVE)


def contents(path: pathlib.Path | str) -> dict[pathlib.Path, bytes]:
    files = filter(pathlib.Path.is_file, pathlib.Path(path).rglob("*"))
    return {file.relative_to(path): file.read_bytes() for file in files}


class CommandTest(ArchiveTest):
    def setUp(self) -> None:
        super().setUp()
        warnings.simplefilter("error", UserWarning)

    def generated(self, format: str, *options: str) -> pathlib.Path:
        writer, path = ROOT / f"tests/oracle/make_{format}.py", self.scratch / format
        subprocess.check_output([sys.executable, "-B", writer, "--out", path, *options])
        return path


class Sql(CommandTest):
    def test_the_rows_are_those_of_the_program(self) -> None:
        for path, statement in (
            (ARCHIVE, "select did, text, created_at, did from posts order by seq limit 50"),
            (self.generated("tay"), "select state, avg(attempt) from state group by 1 order by 1"),
            (self.generated("arena"), "select frame, raw_len from log order by 1"),
            (self.generated("kladde"), "select id, size from state order by 1"),
        ):
            for engine in ENGINES:
                result = varve.open(path).sql(statement, engine=engine)
                expected = printed("sql", "--json", "--engine", engine, path, statement)
                self.assertEqual(list(result), expected)
                self.assertGreater(len(result), 1)

    def test_values_keep_their_types(self) -> None:
        result = STORE.sql("select null, 1 << 62, 0.5, 'ü', '', x'00ff', cast(x'ff' as text)")
        self.assertEqual(result.rows, [(None, 1 << 62, 0.5, "ü", "", b"\0\xff", b"\xff")])
        empty = STORE.sql('select 1 as a, 2 as a, 3 as "a:2" where 0')
        self.assertEqual((empty.columns, empty.rows), (["a", "a:3", "a:2"], []))

    def test_a_result_of_several_batches_is_complete(self) -> None:
        result = STORE.sql(f"select {', '.join(['seq, did'] * 25)} from log")
        self.assertEqual(result.rows, [(row["seq"], row["did"]) * 25 for row in STORE.log()])

    def test_a_statement_sees_what_was_written_before_it(self) -> None:
        store = varve.open(self.copy())
        self.assertEqual(store.sql("select count(*) from log").rows, [(EVENTS,)])
        with varve.writer(store.path) as writer:
            writer.append({"kind": "sync", "did": "did:plc:a"})
        self.assertEqual(store.sql("select count(*) from log").rows, [(EVENTS + 1,)])
        store.close()
        self.assertRaisesRegex(varve.Error, "closed", store.sql, "select 1")

    def test_damage_is_reported(self) -> None:
        statement = "select count(distinct seq) from log"
        for store in (varve.open(self.damaged()), varve.open(self.holed())):
            for engine in ENGINES:
                with self.assertWarns(varve.DamageWarning):
                    result = store.sql(statement, engine=engine, partial=True)
                self.assertLess(result.rows[0][0], EVENTS)
                self.assertTrue(result.findings)
                self.assertRaises(varve.Error, store.sql, statement, engine=engine)

    def test_mistakes_are_refused(self) -> None:
        for engine in ENGINES:
            for statement in ("", "select nothing from log", "delete from log"):
                self.assertRaises(varve.Error, STORE.sql, statement, engine=engine)
        self.assertRaisesRegex(ValueError, "null", STORE.sql, "select 1\0 where 0")
        self.assertRaisesRegex(ValueError, "engine", STORE.sql, "select 1", engine="other")
        self.assertRaisesRegex(ValueError, "duckdb", STORE.sql, "select 1", allow_read=".")
        self.assertRaisesRegex(TypeError, "WHERE", STORE.sql, "select 1", did=[])
        self.assertRaisesRegex(varve.Error, "seconds", STORE.sql, "select varve_time(1783166400)")

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_duckdb_reads_only_the_files_that_are_allowed(self) -> None:
        file = self.scratch / "wanted.csv"
        file.write_text("n\n7\n")
        statement = f"select n from '{file}'"
        self.assertRaises(varve.Error, STORE.sql, statement, engine="duckdb")
        self.assertEqual(STORE.sql(statement, engine="duckdb", allow_read=file).rows, [(7,)])

    def test_ctrl_c_ends_an_endless_statement(self) -> None:
        old = signal.signal(signal.SIGALRM, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGALRM, old)
        endless = "with recursive n(i) as (select 1 union all select i from n) select sum(i) from n"
        for statement in (endless, endless + " cross join log"):
            with self.assertRaises(KeyboardInterrupt):
                signal.setitimer(signal.ITIMER_REAL, 0.2)
                STORE.sql(statement)

    @unittest.skipUnless(hasattr(sqlite3.Connection, "load_extension"), "needs another Python")
    def test_the_sqlite_extension_loads_from_its_path(self) -> None:
        database = sqlite3.connect(":memory:")
        self.addCleanup(database.close)
        database.enable_load_extension(True)
        database.load_extension(varve.extension_path("sqlite"))
        database.execute(f"create virtual table log using varve('{ARCHIVE}')")
        self.assertEqual(database.execute("select count(*) from log").fetchall(), [(EVENTS,)])


class Salvage(CommandTest):
    def test_replace_keeps_the_original(self) -> None:
        path = self.damaged()
        before, store = contents(path), varve.open(path)
        self.assertFalse(store.verify())
        report = store.salvage(replace=True, max_loss="50%")
        self.assertEqual(contents(report["detail"]["original"]), before)
        self.assertTrue(store.verify())
        self.assertEqual(len(list(store.log(allow_gap=True))), EVENTS - 128)
        self.assertNotIn("original", store.salvage(replace=True)["detail"])

    def test_a_copy_fills_the_damage(self) -> None:
        path = self.damaged()
        for copies in (ARCHIVE, [pathlib.Path(ARCHIVE), ARCHIVE]):
            report = varve.salvage(path, fill_from=copies, skip_unreadable=True)
            self.assertEqual([one["records"] for one in report["detail"]["fill"]["filled"]], [128])
        self.assertRaisesRegex(varve.Error, "fill-from", varve.salvage, path, fill_unproven=True)
        store = varve.open(path)
        report = store.salvage(replace=True, fill_from=ARCHIVE, max_loss=0)
        self.assertTrue(report["detail"]["fill"]["complete"])
        self.assertEqual(list(store.log()), list(STORE.log()))

    def test_a_refusal_or_a_dry_run_writes_nothing(self) -> None:
        path, new = self.damaged(), self.scratch / "new"
        before = contents(self.scratch)
        for how in ({"target": new}, {"replace": True}):
            for limit, code in ((0, 2), ("1K", 2), ("0.1%", 2), (-1, 64), (0.5, 64), ("", 64)):
                with self.assertRaises(varve.Error) as caught:
                    varve.salvage(path, max_loss=limit, **how)
                self.assertEqual(caught.exception.exit_code, code, limit)
            self.assertEqual(varve.salvage(path, dry_run=True, **how), varve.salvage(path))
        self.assertRaises(ValueError, varve.salvage, path, new, replace=True)
        self.assertEqual(contents(self.scratch), before)

    def test_the_wrong_dialect_is_named(self) -> None:
        path = self.generated("kladde", "--dialect", "b")
        self.assertWarnsRegex(UserWarning, "dialect b", varve.salvage, path)
        self.assertRaisesRegex(varve.Error, "dialect b", varve.salvage, path, replace=True)


class Restore(CommandTest):
    def test_every_format_comes_back(self) -> None:
        for path in (self.copy(), *map(self.generated, ("arena", "kladde", "tay"))):
            backup, new = path.with_suffix(".backup"), path.with_suffix(".new")
            varve.backup(path, backup)
            planned = printed("restore", backup, "-o", new, "--dry-run", "--json")
            self.assertEqual([varve.restore(backup, new, dry_run=True)], planned)
            self.assertFalse(new.exists())
            varve.restore(backup, new)
            self.assertEqual(list(varve.open(new).log()), list(varve.open(path).log()))

    def test_a_store_is_replaced_only_on_request_and_by_an_intact_backup(self) -> None:
        path, backup = self.damaged(), self.scratch / "backup"
        varve.backup(ARCHIVE, backup)
        before = contents(path)
        self.assertRaises(varve.Error, varve.restore, backup, path)
        report = varve.repair(path, restore=backup, yes=True)
        self.assertEqual(contents(report["original"]), before)
        with varve.writer(path):
            self.assertRaises(varve.Error, varve.repair, path, restore=backup, yes=True)
        segment = min(backup.rglob("*.jss"))
        segment.write_bytes(segment.read_bytes()[:-4] + b"rust")
        self.assertRaises(varve.Error, varve.repair, path, restore=backup, yes=True)
        self.assertEqual(list(varve.open(path).log()), list(STORE.log()))


if __name__ == "__main__":
    unittest.main()
