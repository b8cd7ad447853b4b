# SPDX-License-Identifier: MIT OR Apache-2.0
"""Every reader, without options, on stores that lack records. Its answer is complete, or it fails
and names the option that gives the rest, or docs/reference/formats.md lists it as an exception."""

import base64
import contextlib
import csv
import io
import json
import os
import pathlib
import re
import runpy
import shutil
import sqlite3
import subprocess
import unittest
import warnings

import varve
from query_support import (
    ENGINES,
    START,
    VARVE,
    archive,
    commit,
    did,
    printed,
    run,
    scratch,
    sql,
    uri,
)

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIBRARY = pathlib.Path(VARVE).parents[1] / "lib/varve/libduckdb.so"
if LIBRARY.exists():  # in a build tree, only the program finds it
    os.environ.setdefault("VARVE_DUCKDB", str(LIBRARY))
DUCKDB = runpy.run_path(str(ROOT / "tests/handing_on/duckdb.py"))
ADVICE = r"partial|allow.gap|skip.damage"


def copy_of(path):
    return (shutil.copytree if path.is_dir() else shutil.copy)(path, scratch() / path.name)


def flipped(path, marker):
    """A copy with a flipped bit in the first occurrence of these bytes."""
    path = pathlib.Path(copy_of(path))
    files = sorted(one for one in path.rglob("*") if one.is_file()) or [path]
    for file in files:
        with file.open("r+b") as stream:
            if (at := stream.read(1 << 20).find(marker)) >= 0:
                stream.seek(at)
                stream.write(bytes([marker[0] ^ 1]))
                return path
    raise AssertionError(f"{path} lacks {marker}")


def segments(path):
    return sorted(path.glob("*.jss"))


def with_source_gap(path):
    """The recorder's server lacked some events between the 30th and the 31st."""
    path = copy_of(path)
    gap = {"first": None, "last": None, "since_us": START + 29 * 10**6}
    gap |= {"until_us": START + 30 * 10**6, "cause": "too old", "source": "wss://example.org"}
    (path / "varve-gaps.jsonl").write_text(json.dumps(gap) + "\n")
    return path


def accepted(path):
    path = copy_of(path)
    run("gaps", path, "--accept", run("gaps", path).stdout.split()[0])
    return path


def three_records(kind, line):
    path = scratch() / "store"
    run("init", *kind, path)
    for word in ("first", "second", "third"):
        line(path, word)
    return path


ARCHIVE = archive([commit(n % 3, n, text=f"post {n}") for n in range(60)], 10, 1)
MIDDLE = segments(ARCHIVE)[2]  # the rows 21 to 30
BAD_BLOCK = flipped(ARCHIVE, MIDDLE.read_bytes()[300:332])
NO_SEGMENT = copy_of(ARCHIVE)
(NO_SEGMENT / MIDDLE.name).unlink()
OWN_GAP = copy_of(NO_SEGMENT)
run("repair", OWN_GAP, "--yes", code=1)
SOURCE_GAP = with_source_gap(ARCHIVE)
LOST_START = copy_of(ARCHIVE)
segments(LOST_START)[0].unlink()
(LOST_START / "varve-gaps.jsonl").write_text('{"first":1,"last":10,"origin":"lost_start"}\n')
LOG = three_records(
    ["--as", "log"], lambda at, word: run("append", "--lines", at, text=word + "\n")
)
QUEUE = three_records(["--format", "tay"], lambda at, word: run("job", "add", at, "--worker", word))
HEAP = scratch() / "heap.kladde"
run("init", "--format", "kladde", HEAP)
with varve.writer(HEAP) as writer:
    for number, word in enumerate([b"first", b"second", b"third"], 1):
        text = base64.b64encode(word * 3000).decode().rstrip("=")  # in pages of its own
        writer.append({"op": "write", "id": number, "offset": 0, "bytes": {"$bytes": text}})
        writer.sync()

ARCHIVE_TABLES = ("log", "state", "posts", "posts_log")
# The store, the intact one whose answer is complete, and the tables. Nobody has a source's rows.
INCOMPLETE = {
    "a corrupt block": (BAD_BLOCK, ARCHIVE, ARCHIVE_TABLES),
    "a missing segment": (NO_SEGMENT, ARCHIVE, ("log", "posts")),
    "a repair's gap": (OWN_GAP, ARCHIVE, ARCHIVE_TABLES),
    "a gap before the first segment": (LOST_START, ARCHIVE, ("log", "posts")),
    "a source's gap": (SOURCE_GAP, None, ("log", "posts")),
    "a log": (flipped(LOG, b"second"), LOG, ("log",)),
    "a queue": (flipped(QUEUE, b"second"), QUEUE, ("log", "state")),
    "a document": (flipped(HEAP, b"second"), HEAP, ("log", "state")),
}


class Failed(Exception):
    pass


def output_of(*words):
    done = run(*words, code=None)
    if done.returncode != 0:
        raise Failed(done.stderr)
    return done.stdout


def written(ending, write):
    """The file that `write` makes. A failure must leave none."""
    path = scratch() / f"rows.{ending}"
    try:
        write(path)
    except Failed, varve.Error:
        assert not path.exists(), "a failed read has left a finished file"
        raise
    return path.read_text()


def choice(table):
    return ["--face", table] if table in ("log", "state") else ["--table", table]


def by_sql(engine, counted):
    def read(path, table):
        statement = f"select count({counted}) n from {table}"
        return json.loads(output_of("sql", "--json", "--engine", engine, path, statement))["n"]

    return read


def by_sql_file(path, table):
    statement = f"select count(line) from {table}"
    return int(written("csv", lambda to: output_of("sql", path, statement, "-o", to)).split()[-1])


def by_export(*options):
    def read(path, table):
        words = ("export", path, *choice(table), *options, "-o")
        return len(written("jsonl", lambda to: output_of(*words, to)).splitlines())

    return read


def by_dataset(path, table):
    keys = {"jss": "did", "arena": "raw_len", "kladde": "op", "tay": "schema"}
    name = varve.open(path).format
    if table == "state" and name != "jss":
        return None
    report = varve.open(path).table(table).export(scratch() / "lake", partition_by=keys[name])
    return report["rows"]


def by_state(path, table):
    return len(output_of("state", path).splitlines()) if table == "state" else None


def by_follow(path, table):
    if table not in ("log", "posts"):
        return None
    chosen = [] if table == "log" else choice(table)
    return len(output_of("follow", path, *chosen, "--idle-exit", "0s").splitlines())


def by_python_follow(path, table):
    if table == "state":
        return None
    return sum(map(len, varve.open(path).follow(table, idle_exit=0)))


def by_c(path, table):
    words = [os.environ["VARVE_PRINT_SCAN"], path, table]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failed(done.stderr)
    return len(done.stdout.splitlines())


def by_sqlite(path, table, *modes):
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.enable_load_extension(True)
        database.load_extension(varve.extension_path("sqlite"))
        arguments = ", ".join(f"'{word}'" for word in (path, table, *modes))
        database.execute(f"create virtual table t using varve({arguments})")
        return database.execute("select count(line) from t").fetchone()[0]


def by_duckdb(path, table, named=""):
    database = DUCKDB["Database"](str(LIBRARY))
    database.ask(f"LOAD '{varve.extension_path('duckdb')}'")
    return len(database.ask(f"SELECT * FROM varve_table('{path}', '{table}'{named})"))


def has_extension(engine):
    try:
        return bool(varve.extension_path(engine))
    except FileNotFoundError:
        return False


# Each returns the number of rows of a table, or None if it cannot read that table.
READERS = {
    "sql": by_sql("sqlite", "line"),
    "sql, a bare count": by_sql("sqlite", "*"),
    "sql -o": by_sql_file,
    "export": by_export(),
    "export --resume": by_export("--resume"),
    "state": by_state,
    "follow": by_follow,
    "Python's rows": lambda path, table: len(list(varve.open(path).table(table))),
    "Python's count": lambda path, table: varve.open(path).table(table).count(),
    "Python's partitions": lambda path, table: sum(
        len(list(part)) for part in varve.open(path).table(table).partitions()
    ),
    "Python's sql": lambda path, table: len(varve.open(path).sql(f"select line from {table}")),
    "Python's export": lambda path, table: len(
        written("jsonl", varve.open(path).table(table).export).splitlines()
    ),
    "Python's follow": by_python_follow,
    "C": by_c,
}
if "duckdb" in ENGINES:
    READERS |= {"sql on DuckDB": by_sql("duckdb", "*"), "a dataset": by_dataset}
if has_extension("sqlite") and hasattr(sqlite3.Connection, "load_extension"):
    READERS["SQLite's extension"] = by_sqlite
if has_extension("duckdb") and LIBRARY.exists():
    READERS["DuckDB's extension"] = by_duckdb
with contextlib.suppress(ImportError):
    import pyarrow

    READERS["Arrow"] = lambda path, table: len(pyarrow.table(varve.open(path).table(table)))
FAILURES = (Failed, varve.Error, sqlite3.Error, RuntimeError, OSError)


class EveryReader(unittest.TestCase):
    def setUp(self):
        self.enterContext(warnings.catch_warnings(action="ignore"))

    def test_an_answer_is_complete_or_fails_with_advice(self):
        for fault, (path, intact, tables) in INCOMPLETE.items():
            for table in tables:
                complete = intact and len(list(varve.open(intact).table(table)))
                for name, read in READERS.items():
                    with self.subTest(fault=fault, table=table, reader=name):
                        try:
                            rows = read(path, table)
                        except FAILURES as error:
                            self.assertRegex(str(error), "allow.gap" if "gap" in fault else ADVICE)
                            self.assertNotRegex(
                                str(error), r"varve repair \S*\.jss|state --partial"
                            )
                            if name.startswith("Python"):
                                self.assertNotRegex(str(error), "--partial|--allow-gap")
                            if "gap" in fault:
                                self.assertNotIn("varve repair", str(error))
                        else:
                            self.assertIn(rows, (None, complete))

    def test_an_accepted_gap_fails_none(self):
        for path, rows in ((accepted(OWN_GAP), 50), (accepted(SOURCE_GAP), 60)):
            for name, read in READERS.items():
                with self.subTest(rows=rows, reader=name):
                    self.assertIn(read(path, "posts"), (None, rows))

    def test_each_command_that_reads_is_tested_or_an_exception(self):
        page = (ROOT / "docs/reference/formats.md").read_text()
        section = page.partition("## Incomplete answers")[2].partition("\n## ")[0]
        rows = re.findall(
            r"^\| (.*?) \| \w.* \|$", section.partition("| exception |")[2], re.MULTILINE
        )
        exceptions = set(re.findall(r"`(\w+)`", " ".join(rows)))
        listing = run("--help-all").stdout.partition("\nFormats\n")[0]
        commands = set(re.findall(r"^  (\w+)  +[a-z]", listing, re.MULTILINE))
        others = "append backup compact completions convert help index init job man record recover"
        others += " repair restore salvage seal torture varve"
        self.assertIn("cat", commands)
        self.assertEqual(commands - exceptions - set(others.split()) - set(READERS), {"get"})

    def test_job_list_fails_on_a_damaged_queue(self):
        self.assertEqual(run("job", "list", INCOMPLETE["a queue"][0], code=2).stdout, "")

    def test_live_records_are_unknown_if_the_recorder_drops_deletes_or_statuses(self):
        path, commits = scratch() / "creates", scratch() / "commits"
        serve = [VARVE, "serve", ARCHIVE, "--listen", "127.0.0.1:0"]
        with subprocess.Popen(serve, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as server:
            try:
                url = next(
                    filter(None, (re.search(rb"http://[\d.:]+", one) for one in server.stdout))
                )
                for to, kind in (path, "create"), (commits, "commit"):
                    run("record", url[0].decode(), to, "--kind", kind, "--from", 1, "--limit", 60)
            finally:
                server.terminate()
        for name, read in READERS.items():
            if "follow" not in name and name != "state":
                with self.subTest(name):
                    self.assertRaisesRegex(FAILURES, "posts_log", read, path, "posts")
                    self.assertEqual(read(path, "posts_log"), 60)
        run("state", path, code=64)
        self.assertEqual(len(printed("state", "--partial", path)), 60)
        for words in ["select did from posts"], ["select did from log", "--active-only"]:
            self.assertIn("account events", run("sql", commits, *words, code=64).stderr)
        self.assertEqual(len(printed("state", "--include-hidden", commits)), 60)

    def test_cat_prints_the_intact_rows(self):
        self.assertEqual(len(run("cat", BAD_BLOCK, code=2).stdout.splitlines()), 50)
        self.assertIn("records 21 to 30 are missing", run("cat", OWN_GAP).stderr)

    def test_get_fails_where_a_later_version_may_be_lost(self):
        for path in (BAD_BLOCK, OWN_GAP, SOURCE_GAP):
            file = scratch() / "post"
            run("get", path, uri(0, 0), "-o", file, code=2)
            self.assertFalse(file.exists())
            self.assertRaises(varve.Error, varve.open(path).get, uri(0, 0))
            self.assertEqual(printed("get", path, 55)[0]["seq"], 55)
        self.assertIn("records 21 to 30", run("get", OWN_GAP, 25, code=2).stderr)
        self.assertEqual(printed("get", "--allow-gap", OWN_GAP, uri(0, 0))[0]["current"]["seq"], 1)
        self.assertTrue(varve.open(OWN_GAP).get(uri(0, 0), allow_gap=True)["current"])


class TheRest(unittest.TestCase):
    def test_the_advised_option_gives_the_part_that_exists(self):
        for table in ARCHIVE_TABLES:
            count = f"select count(line) from {table}"
            self.assertEqual(sql(OWN_GAP, "sqlite", "--allow-gap", count), [(50,)])
            self.assertIn("50", run("sql", "--partial", BAD_BLOCK, count, code=2).stdout)
            self.assertEqual(by_export("--allow-gap")(OWN_GAP, table), 50)
            self.assertEqual(len(list(varve.open(OWN_GAP).table(table, allow_gap=True))), 50)
            with self.assertWarns(varve.DamageWarning):
                self.assertEqual(len(list(varve.open(BAD_BLOCK).table(table, partial=True))), 50)
            if "SQLite's extension" in READERS:
                self.assertEqual(by_sqlite(OWN_GAP, table, "allow gap"), 50)
                self.assertEqual(by_sqlite(BAD_BLOCK, table, "skip damage"), 50)
            if "DuckDB's extension" in READERS:
                self.assertEqual(by_duckdb(OWN_GAP, table, ", allow_gap := true"), 50)
        run("sql", "--allow-gap", BAD_BLOCK, "select count(line) from log", code=2)

    def test_a_gap_fails_only_an_answer_that_depends_on_it(self):
        for path in (OWN_GAP, SOURCE_GAP):
            for engine in ENGINES:
                for statement, seqs in {
                    "posts order by seq desc limit 2": [60, 59],
                    "log order by seq desc limit 2": [60, 59],
                    "posts where seq > 58 order by seq": [59, 60],
                    "log order by seq limit 2": [1, 2],
                }.items():
                    with self.subTest(statement, engine=engine, path=path):
                        rows = sql(path, engine, f"select seq from {statement}")
                        self.assertEqual([seq for (seq,) in rows], seqs)
                # The gap may have deleted the first posts, or have had some of the newest 45.
                for statement in ("order by seq limit 2", "order by seq desc limit 45"):
                    run(
                        "sql",
                        "--engine",
                        engine,
                        path,
                        f"select seq from posts {statement}",
                        code=2,
                    )
            since = f"{START + 25 * 10**6}"
            run("export", path, "--table", "posts", "--since", since, "--to", "jsonl", code=2)

    def test_no_cursor_passes_the_fault(self):
        for fault, (path, intact, _) in INCOMPLETE.items():
            if intact not in (ARCHIVE, LOG):
                continue
            with self.subTest(fault):
                place = scratch() / "place"
                words = ("--cursor-file", place, "--idle-exit", "0s")
                before = run("follow", path, *words, code=2).stdout
                self.assertEqual(run("follow", path, *words, code=2).stdout, "")
                self.assertEqual(
                    before + run("follow", intact, *words).stdout, run("cat", intact).stdout
                )

    def test_follow_stops_at_a_sources_gap_and_passes_it_once(self):
        words = ("follow", SOURCE_GAP, "--cursor-file", scratch() / "place", "--idle-exit", "0s")
        self.assertEqual(len(run(*words, code=2).stdout.splitlines()), 30)
        self.assertEqual(len(run(*words, "--allow-gap", "--limit", 1).stdout.splitlines()), 1)
        self.assertEqual(len(run(*words).stdout.splitlines()), 29)

    def test_damage_behind_the_cursor_stops_no_follower(self):
        for fault in ("a corrupt block", "a log"):
            path, intact, _ = INCOMPLETE[fault]
            words = ("--cursor-file", scratch() / "place", "--idle-exit", "0s")
            run("follow", intact, *words)
            self.assertNotIn("--allow-gap", run("follow", path, *words, code=None).stderr)

    def test_a_resumed_export_is_complete_after_a_repair(self):
        file = scratch() / "rows.jsonl"
        path = copy_of(BAD_BLOCK)
        run("export", path, "--resume", "-o", file, code=2)
        shutil.copy(MIDDLE, path / MIDDLE.name)
        run("export", path, "--resume", "-o", file)
        self.assertEqual(file.read_text(), run("cat", ARCHIVE).stdout)

    @unittest.skipUnless("duckdb" in ENGINES, "needs DuckDB's library")
    def test_a_dataset_remembers_apply_deletes(self):
        path, lake = copy_of(ARCHIVE), scratch() / "lake"
        words = ("export", path, "--partition-by", "day", "-o", lake)
        run(*words, "--apply-deletes")
        run("append", path, text=json.dumps(commit(0, 0, kind="delete")) + "\n")
        self.assertIn("removed 1 deleted row", run(*words).stderr)
        self.assertIn("removed 1 deleted row", run(*words, "--force").stderr)

    def test_unix_seconds_are_refused_with_the_right_number(self):
        seconds = START // 10**6 + 58
        said = run("cat", ARCHIVE, "--since", seconds, code=64).stderr
        for advised in re.search(r"write (\w+) or (\w+)", said).groups():
            self.assertEqual(len(printed("cat", ARCHIVE, "--since", advised)), 2)
        self.assertRaisesRegex(ValueError, "for seconds", varve.open(ARCHIVE).log, since=seconds)
        run("sql", ARCHIVE, f"select varve_time({seconds})", code=64)

    def test_the_most_liked_recipe_counts_each_account_once(self):
        page = (ROOT / "docs/guide/query.md").read_text().partition("### The most liked posts")[2]
        likes = [(1, 0), (1, 0), (1, 0), (1, 1), (2, 1)]
        events = [commit(0, key, text=f"post {key}") for key in (0, 1)]
        for key, (account, post) in enumerate(likes):
            events.append(commit(account, key, "app.bsky.feed.like", subject={"uri": uri(0, post)}))
        statement = re.search(r'"(select .*)"', page)[1]
        self.assertEqual(
            sql(archive(events), ENGINES[-1], statement), [(2, "post 1"), (1, "post 0")]
        )


class Csv(unittest.TestCase):
    FORMULAS = ("=1+1", " =1+1", "+SUM(1)", "-1+cmd|' /C calc'!A0", "@SUM(1)", '=HYPERLINK("x")')
    TEXTS = ("nice;=1+1;", "two\t=1+1\tparts", "a\n=1+1", 'a";=1+1;"', "-5", "+1.5e3", "@ada hi")

    @classmethod
    def setUpClass(cls):
        texts = cls.FORMULAS + cls.TEXTS
        cls.path = archive([commit(0, key, text=text) for key, text in enumerate(texts)])
        cls.writers = [
            ("sql", cls.path, "--csv", "select did, text from posts"),
            ("export", cls.path, "--to", "csv", "--table", "posts", "--columns", "did,text"),
        ]

    def texts(self, done):
        return tuple(row["text"] for row in csv.DictReader(io.StringIO(done.stdout)))

    def test_only_formulas_change_and_they_are_counted(self):
        for words in self.writers:
            done = run(*words)
            self.assertEqual(
                self.texts(done), tuple(f"'{one}" for one in self.FORMULAS) + self.TEXTS
            )
            self.assertIn("6 cells have an apostrophe", done.stderr)
            done = run(*words, "--verbatim")
            self.assertEqual((self.texts(done), done.stderr), (self.FORMULAS + self.TEXTS, ""))
            self.assertIn("'@ada hi", self.texts(run(*words, "--spreadsheet")))
            run(*words, "--spreadsheet", "--verbatim", code=64)
        self.assertIn("2 cells have", run(*self.writers[1], "--limit", 2).stderr)

    @unittest.skipUnless(shutil.which("soffice"), "needs LibreOffice Calc")
    def test_libreoffice_computes_no_formula(self):
        folder = scratch()
        for name, words in zip(("sql", "export"), self.writers, strict=True):
            run(*words, "-o", folder / f"{name}.csv")
        # This file shows that Calc does compute an unguarded formula, also after each separator.
        (folder / "bare.csv").write_text("=1+1\nnice;=1+1\ntwo\t=1+1\n")
        # Without a dialog, Calc splits only at commas. These are the dialog's default separators.
        convert = ["soffice", "--headless", f"-env:UserInstallation={(folder / 'user').as_uri()}"]
        convert += ["--infilter=CSV:44/59/9,34,76", "--convert-to", "fods", "--outdir", folder]
        subprocess.run([*convert, *folder.glob("*.csv")], check=True, capture_output=True)
        sheets = {one.stem: one.read_text() for one in folder.glob("*.fods")}
        formulas = {name: sheet.count("table:formula=") for name, sheet in sheets.items()}
        self.assertEqual(formulas, {"bare": 3, "sql": 0, "export": 0})
        self.assertIn(did(0), sheets["export"])


if __name__ == "__main__":
    unittest.main()
