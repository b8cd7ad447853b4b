# SPDX-License-Identifier: MIT OR Apache-2.0
"""Every way into a log knows its records by the numbers that the appends returned."""

import csv
import json
import random
import sqlite3
import unittest
import warnings

import varve
from query_support import ENGINES, bytes_read, printed, run, scratch, sql

FIRST, END = 120, 303
RELEASED_COLUMNS = "frame seq raw_len comp_len payload at.segment at.offset at.global".split()


def text_of(number):
    return f"invoice {number} für Zoë"


def short_log(path, segment_bytes):
    return varve.NumberedLog(varve._varve.NumberedLog(bytes(path), segment_bytes))


def make_outbox():
    path = scratch() / "outbox"
    with short_log(path, segment_bytes=4096) as log:
        for first in range(0, END, 3):  # a batch stays in one segment
            log.append_batch([text_of(n).encode() for n in range(first, first + 3)])
        log.drop_before(FIRST)
    return path


OUTBOX = make_outbox()


def shown(rows):
    return [(row["number"], row["payload"]) for row in rows]


def expected(numbers):
    return [(n, text_of(n)) for n in numbers]


class Program(unittest.TestCase):
    def test_get(self):
        done = run("get", OUTBOX, "--number", 120, "-o", "-")
        self.assertEqual((done.stdout, done.stderr), (text_of(120), ""))
        self.assertIn("was dropped", run("get", OUTBOX, "--number", 119, code=64).stderr)
        self.assertIn("not found", run("get", OUTBOX, "--number", END, code=64).stderr)
        self.assertIn("either KEY", run("get", OUTBOX, 1, "--number", 120, code=64).stderr)
        by_key = run("get", OUTBOX, 120, "-o", "-")
        self.assertEqual((by_key.stdout, by_key.stderr), (text_of(120), ""))

    def test_a_range_warns_if_its_start_was_dropped(self):
        self.assertIn("number-dropped", run("cat", OUTBOX, "--number", "119..").stderr)
        for numbers in ("120..", "..121"):
            self.assertEqual(run("cat", OUTBOX, "--number", numbers).stderr, "")
        self.assertEqual(run("sql", OUTBOX, "select 1 from log where number < 122").stderr, "")

    def test_text_can_be_appended_again(self):
        lines = run("cat", OUTBOX, "--number", "300..", "--payload", "text").stdout
        self.assertEqual(shown(map(json.loads, lines.splitlines())), expected(range(300, END)))
        copy = scratch() / "copy"
        run("init", "--format", "arena", "--bare", copy)
        run("append", copy, text=lines)
        self.assertEqual(varve.open(copy).get_bytes(number=2), text_of(302).encode())

    def test_only_a_log_is_printed_with_numbers_by_default(self):
        for words in ["cat"], ["cat", "--numbers"], ["follow", "--idle-exit=0"]:
            self.assertEqual(shown(printed(*words, OUTBOX, "--payload", "text")),
                             expected(range(FIRST, END)))
        self.assertNotIn("number", printed("export", OUTBOX, "--to", "jsonl")[0])
        run("init", "--format", "arena", warm := scratch() / "warm")
        run("append", warm, text='{"payload":{"mutations":[{"Delete":{"id":"v"}}]}}')
        self.assertNotIn("number", printed("cat", warm)[0])
        self.assertEqual(printed("cat", "--numbers", warm)[0]["number"], 0)

    def test_exports_have_the_number_only_on_request(self):
        def table(*options):
            output = run("export", OUTBOX, "--to", "csv", *options).stdout
            return list(csv.reader(output.splitlines()))

        self.assertEqual(table()[0], RELEASED_COLUMNS)
        self.assertEqual(table("--numbers")[0], ["number", *RELEASED_COLUMNS])
        self.assertEqual(
            table("--columns", "frame,number", "--number", 130),
            [["frame", "number"], ["10", "130"]],
        )
        lines = printed("export", OUTBOX, "--to", "jsonl", "--numbers", "--payload", "text")
        self.assertEqual(shown(lines), expected(range(FIRST, END)))

    def test_a_backup_has_the_same_numbers(self):
        backup = scratch() / "backup"
        varve.backup(OUTBOX, backup)
        self.assertEqual(run("get", backup, "--number", 299, "-o", "-").stdout, text_of(299))


class Sql(unittest.TestCase):
    CONDITIONS = {
        "number = 200": [200],
        "number in (302, 5, 121, -1)": [121, 302],
        "number > 300": [301, 302],
        "number < 122": [120, 121],
        "number between 118 and 120.5": [120],
        "number = 125 or number = 290": [125, 290],
        "number < 0": [],
        "number is null": [],
    }

    def test_conditions(self):
        for engine in ENGINES:
            for condition, numbers in self.CONDITIONS.items():
                with self.subTest(condition, engine=engine):
                    statement = f"select number, frame from log where {condition} order by 1"
                    rows = sql(OUTBOX, engine, statement)
                    self.assertEqual(rows, [(n, n - FIRST) for n in numbers])

    def test_an_order_by_number(self):
        last = END - 1
        answers = {
            "select number from log order by number desc limit 3 offset 1": [last - 1, last - 2,
                                                                             last - 3],
            "select frame from log order by number limit 2": [0, 1],
            "select number from log where frame % 100 = 0 order by 1 desc limit 5": [220, 120],
            "select number from log where number < 200 order by number desc limit 2": [199, 198],
            "select number from log order by number desc": range(last, FIRST - 1, -1),
            "select max(number) from log": [last],
            "select min(number) from log": [FIRST],
        }
        for engine in ENGINES:
            for statement, values in answers.items():
                with self.subTest(statement, engine=engine):
                    self.assertEqual(sql(OUTBOX, engine, statement), [(n,) for n in values])

    def test_released_statements_keep_their_meaning(self):
        for engine in ENGINES:
            with self.subTest(engine):
                row = printed("sql", "--json", "--engine", engine, OUTBOX, "select * from log")[0]
                self.assertEqual(list(row), [*RELEASED_COLUMNS, "mutations"])
                joined = "select number from log, (select 7 as number) as t where frame = 0"
                self.assertEqual(sql(OUTBOX, engine, joined), [(7,)])
                aliased = "select frame as number from log where number = 130"
                self.assertEqual(sql(OUTBOX, engine, aliased), [(130,)])
                warning = run("sql", "--engine", engine, OUTBOX, aliased).stderr
                self.assertIn("log.number", warning)

    def test_the_argument_of_the_table_is_still_an_id(self):
        store = scratch() / "warm"
        run("init", "--format", "arena", store)
        for name in ("v0", "v1"):
            atom = {"Atom": {"id": name, "vector": {"dim": 4096, "indices": [1]}}}
            run("append", store, text=json.dumps({"payload": {"mutations": [atom]}}))
        self.assertEqual(sql(store, "sqlite", "select frame from log('v1')"), [(1,)])
        statement = "select number, id, line ->> 'frame' from log('v1') where number > 0"
        self.assertEqual(sql(store, "sqlite", statement), [(1, "v1", 1)])

    @unittest.skipUnless(hasattr(sqlite3.Connection, "load_extension"), "needs another Python")
    def test_sqlite_extension(self):
        database = sqlite3.connect(":memory:")
        self.addCleanup(database.close)
        database.enable_load_extension(True)
        database.load_extension(varve.extension_path("sqlite"))
        database.execute(f"create virtual table plain using varve('{OUTBOX}')")
        database.execute(f"create virtual table log using varve('{OUTBOX}', 'log with number')")
        stars = [database.execute(f"select * from {name}").fetchall() for name in ("log", "plain")]
        self.assertEqual(*stars)
        statement = "select number, cast(log.payload as text) from log join plain using (frame) "
        rows = database.execute(statement + "where number >= 301").fetchall()
        self.assertEqual(rows, expected([301, 302]))


class Python(unittest.TestCase):
    def test_get(self):
        store = varve.open(OUTBOX)
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.assertEqual(shown([store.get(number=120, payload="text")]), expected([120]))
            self.assertEqual(store.get_bytes(120), text_of(120).encode())
        with self.assertRaisesRegex(varve.Error, "dropped"):
            store.get(number=0)

    def test_scans(self):
        store = varve.open(OUTBOX)
        for selection, numbers in (
            (130, [130]),
            (range(120, 122), [120, 121]),
            ((None, 121), [120, 121]),
            (range(130, 130), []),
            (range(130, 160, 20), [130, 150]),
            ((301, None), [301, 302]),
            ([290, 125], [125, 290]),
        ):
            with self.subTest(selection):
                scan = store.log(number=selection, payload="text")
                self.assertEqual(shown(scan), expected(numbers))
                self.assertEqual(scan.count(), len(numbers))
        with self.assertWarnsRegex(UserWarning, "first record is now 120"):
            self.assertEqual(list(store.log(number=0)), [])
        self.assertEqual(list(store.log(columns=["number"], limit=1)), [{"number": FIRST}])
        with self.assertRaisesRegex(varve.Error, "only to the log"):
            list(store.state(number=1))

    def test_a_lookup_reads_no_more_of_a_longer_log(self):
        def costs(records):
            path = scratch() / "log"
            chance = random.Random(1)
            with short_log(path, segment_bytes=200_000) as log:
                for first in range(0, records, 20):
                    log.append_batch([chance.randbytes(5000)
                                      for _ in range(min(20, records - first))])
            store, n = varve.open(path), records // 2 + 3
            lookups = [lambda: [store.get(number=n)], lambda: list(store.log(number=n))]
            for engine in ENGINES:
                store.sql("select 1", engine=engine)  # loads the engine
                for condition in (f"= {n}", f">= {records - 1}"):
                    statement = f"select frame from log where number {condition}"
                    lookups.append(lambda s=statement, e=engine: list(store.sql(s, engine=e)))
                for statement in ("select payload from log order by number desc limit 1",
                                  "select max(number) from log"):
                    lookups.append(lambda s=statement, e=engine: list(store.sql(s, engine=e)))
            for lookup in lookups:
                before = bytes_read()
                self.assertEqual(len(lookup()), 1)
                yield bytes_read() - before

        small = list(costs(203))
        for index, large in enumerate(costs(2003)):
            self.assertLess(large, 2 * small[index], index)

    def test_info_reads_no_more_of_a_longer_log(self):
        path = scratch() / "log"
        batch = [random.Random(1).randbytes(1000)] * 1000
        costs = []
        with short_log(path, segment_bytes=2 << 20) as log, varve.Consumer(path, "c") as consumer:
            for batches in (18, 36):
                while log.numbers().stop < batches * 1000:
                    log.append_batch(batch)
                consumer.read_batch(5)
                consumer.commit()
                log.drop_consumed()
                before = bytes_read()
                info = varve.open(path).info()
                costs.append(bytes_read() - before)
                lag = len(log.numbers())
                self.assertEqual((info["records"], info["detail"]["consumers"]["c"]["lag"]),
                                 (lag, lag))
        self.assertLess(costs[1], 1.2 * costs[0])

    def test_numbered_records_yields_none_that_a_truncation_has_removed(self):
        path = scratch() / "log"
        with varve.open_log(path) as log, varve.LogReader(path) as reader:
            log.append_batch([b"old"] * 100)
            records = reader.numbered_records()
            first = [next(records) for _ in range(50)][0]
            self.assertEqual((type(first), type(first.position), first.number, first.payload),
                             (varve.NumberedRecord, varve.Position, 0, b"old"))
            self.assertEqual(hash(first), hash(tuple(first)))
            log.truncate_from(50)
            log.append(b"new")
            self.assertEqual([record.payload for record in records], [b"new"])


if __name__ == "__main__":
    unittest.main()
