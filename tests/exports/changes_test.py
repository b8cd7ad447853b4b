# SPDX-License-Identifier: MIT OR Apache-2.0
"""The change feed in `follow --table` and Python, and datasets that outlive their archive."""

import itertools
import json
import os
import random
import shutil
import subprocess
import unittest

import varve
from changing import SEEDS, ChangingArchive, bytes_read, status
from query_support import (
    ENGINES,
    FULL,
    LIKE,
    VARVE,
    commit,
    marker,
    printed,
    run,
    sql,
    thinned,
    uri,
)


class Feed(ChangingArchive):
    def follow(self, *more):
        place = "--cursor-file", self.home / "place"
        return printed("follow", self.feed, "--table", "posts", "--idle-exit", 0, *place, *more)

    def test_every_kind_of_change_arrives_in_one_order(self):
        self.append(
            commit(0, 0),
            commit(0, 0, LIKE, "update"),
            commit(0, 0, "a.b.c"),
            commit(0, 0, kind="delete"),
            marker(0, "identity", handle="a.test"),
            status(0, "takendown"),
            status(0, "deleted"),
            marker(1, "sync"),
        )
        rows = self.follow("--table", "likes", "--columns", "posts.record")
        kinds = "create update delete identity status status account sync".split()
        self.assertEqual([row["kind"] for row in rows], kinds)
        self.assertEqual([row["$table"] for row in rows[:3]], ["posts", "likes", "posts"])
        self.assertEqual(["record" in row for row in rows[:2]], [True, False])
        self.assertEqual(rows[0]["cid"], printed("cat", self.feed)[0]["cid"])
        self.assertEqual((rows[3]["handle"], rows[4]["hidden"]), ("a.test", True))
        store = varve.open(self.feed)
        batches = store.follow(["posts", "likes"], columns=["posts.record"], idle_exit=0)
        self.assertEqual([row for batch in batches for row in batch], rows)

    def test_an_older_recording_has_restated_records_also_after_a_restart(self):
        resync = [marker(0, "sync"), commit(0, 0), commit(0, 1)]
        self.append(*(row | {"rev": "s", "witnessed_at": 10**15} for row in resync), commit(0, 2))
        kinds = [row["kind"] for row in self.follow("--limit", 2) + self.follow()]
        self.assertEqual(kinds, ["sync", "create_resync", "create_resync", "create"])

    def test_a_limit_does_not_cut_a_return(self):
        self.append(status(0, "takendown"), commit(0, 0), commit(0, 1), status(0))
        rows = self.follow("--active-only", "--limit", 3) + self.follow("--active-only")
        self.assertEqual([row["uri"] for row in rows if "uri" in row], [uri(0, 0), uri(0, 1)])

    def test_returns_cost_no_pass_while_the_records_fit_and_one_otherwise(self):
        for accounts, seal in thinned([(40, False), (160, False), (160, True)], 2):
            self.setUp()
            chance, events = random.Random(1), []
            for account in range(accounts):
                texts = (chance.randbytes(2000).hex() for _ in range(20))
                records = ({"record": {"text": text}} for text in texts)
                events += [commit(account, n) | record for n, record in enumerate(records)]
                if account % 10 == 9:
                    events += [status(account - 9, "deactivated"), status(account - 9)]
            self.append(*events, seal=seal)
            size = sum(file.stat().st_size for file in self.feed.glob("*.jss"))
            # An unsealed segment has no index, so looking ahead also reads its earlier blocks.
            for memory, most in ("1GiB", 1.2), ("8MiB", 2.3 if seal else 3.1):
                before = bytes_read()
                words = "--active-only", "--idle-exit", 0, "--threads", 1, "--max-memory", memory
                with (self.home / "rows").open("w+") as rows:
                    command = VARVE, "follow", self.feed, "--table", "posts", *words
                    subprocess.run(list(map(str, command)), stdout=rows, check=True)
                    self.assertLess(bytes_read() - before, most * size + 200_000, (seal, memory))
                    rows.seek(0)
                    self.assertEqual(rows.read().count("create_resync"), 2 * accounts)

    def test_a_return_restates_the_live_records_wherever_a_run_starts(self):
        for seed, memory in itertools.product(SEEDS, ("1GiB", "4MiB")):
            self.setUp()
            chance, table = random.Random(seed), {}
            for turn in range(6):
                self.append(*(commit(9, n, text="x" * 8000) for n in range(40 * turn)))
                self.churn(chance, seal=turn % 2 == 0)
                for row in self.follow("--active-only", "--max-memory", memory, "--threads", 1):
                    if row["kind"] in ("account", "sync"):
                        table = {k: v for k, v in table.items() if row["did"] not in k}
                    elif row["kind"] == "delete":
                        table.pop(row["uri"], None)
                    elif "uri" in row:
                        table[row["uri"]] = row["text"]
                self.assertEqual(sorted(table.items()), self.model(active_only=True))

    def test_returns_are_the_same_when_their_records_exceed_the_memory(self):
        sizes = {0: 2, 1: 300, 2: 3, 3: 40, 4: 40}
        text = {"record": {"text": "x" * 8000}}
        self.append(*(status(account, "takendown") for account in sizes))
        for account, size in sizes.items():
            for first in range(0, size, 50):
                self.append(*(commit(account, n) | text for n in range(first, size)[:50]))
        self.append(*map(status, sizes), status(2, "takendown"), commit(2, 3), status(2))
        options = "follow", self.feed, "--table", "posts", "--active-only", "--idle-exit", 0
        rows = printed(*options, "--max-memory", "4MiB", "--threads", 1)
        wanted = [uri(a, n) for a, size in [*sizes.items(), (2, 4)] for n in range(size)]
        self.assertEqual([row["uri"] for row in rows if "uri" in row], wanted)
        self.assertEqual(rows, printed(*options))

    def test_a_cursor_stays_valid_when_columns_are_named(self):
        store = varve.open(self.feed)
        self.append(commit(0, 0))
        cursor = list(store.follow("posts", idle_exit=0))[-1].cursor
        self.append(commit(0, 1), marker(0, "sync"))
        rows = next(store.follow("posts", cursor=cursor, columns=["cid"], idle_exit=0)).rows
        self.assertEqual([row["cid"] for row in rows], [printed("cat", self.feed)[1]["cid"], None])

    def test_cid_changes_no_statement_that_worked_without_it(self):
        self.append(commit(0, 0))
        cid = printed("cat", self.feed)[0]["cid"]
        for engine in ENGINES:
            for source in ("posts", "log join posts using (seq)"):
                found = sql(self.feed, engine, f"select cid, images from {source}")
                self.assertEqual(found, [(cid, None)])

    @unittest.skipUnless(os.environ.get("VARVE_SQLITE"), "the extension is not built")
    def test_the_sqlite_extension_has_cid_only_on_request(self):
        self.append(commit(0, 0))
        script = f""".load {os.environ["VARVE_SQLITE"]}
            create virtual table l using varve('{self.feed}', 'log');
            create virtual table p using varve('{self.feed}', 'posts');
            create virtual table c using varve('{self.feed}', 'posts with cid');
            select cid from l join p using (seq) where images is null; select cid from c;"""
        found = subprocess.check_output(["sqlite3", "-bail"], input=script, text=True)
        self.assertEqual(found.split(), [printed("cat", self.feed)[0]["cid"]] * 2)

    def test_active_only_follows_takedowns_and_returns(self):
        for seed in SEEDS:
            self.setUp()
            chance, posts, cursor, store = random.Random(seed), {}, None, varve.open(self.feed)
            for _ in range(8):
                self.churn(chance)
                for batch in store.follow("posts", cursor=cursor, idle_exit=0, active_only=True):
                    for row in batch:
                        if row["kind"] in ("sync", "account"):
                            posts = {k: v for k, v in posts.items() if row["did"] not in k}
                        elif row["kind"] == "delete":
                            posts.pop(row["uri"], None)
                        else:
                            posts[row["uri"]] = row["text"]
                    cursor = batch.cursor
                self.assertEqual(sorted(posts.items()), self.model(active_only=True), seed)


@unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
class Dataset(ChangingArchive):
    def export(self, *more, table="posts", code=0):
        options = "--table", table, "--partition-by", "day", "--apply-deletes"
        return run("export", self.feed, *options, "-o", self.home / "lake", *more, code=code).stderr

    def rows(self, columns="uri, text"):
        query = f"select {columns} from read_parquet('{self.home}/lake/*/*.parquet') order by 1"
        return sql(self.feed, "duckdb", "--allow-read", self.home / "lake", query)

    def test_it_follows_takedowns_and_returns_beyond_retention(self):
        for seed in SEEDS:
            self.setUp()
            chance = random.Random(seed)
            for night in range(6) if FULL else (0, 1, 4):
                self.churn(chance, seal=True)
                columns = "uri,seq,text" + (",langs,cid" if night > 3 else "")
                self.export("--columns", columns, "--active-only" if night else "--include-hidden")
                self.assertEqual(self.rows(), self.model(active_only=night > 0), (seed, night))
                if night:
                    self.expire()

    def test_an_interrupted_move_is_completed_in_either_direction(self):
        for later in ([], [status(0)]):
            self.setUp()
            self.append(commit(0, 0), commit(1, 0))
            self.export("--active-only")
            files = [*self.home.glob("lake/*/*.parquet"), *self.home.glob("lake.hidden/*/accounts")]
            before = {file: file.read_bytes() for file in files}
            self.append(status(0, "takendown"))
            self.assertIn("hid 1 row", self.export("--active-only"))
            for file, content in before.items():
                file.write_bytes(content)
            for events in (later, [status(0)]):
                self.append(*events)
                self.export("--active-only")
                self.assertEqual(self.rows(), self.model(active_only=True))

    def test_a_log_keeps_the_deletes_and_markers_of_a_hidden_account(self):
        self.append(commit(0, 0), commit(0, 9, kind="delete"), marker(0, "identity"))
        for events, wanted in (
            ([], [1, 2, 3]),
            ([status(0, "takendown"), commit(0, 1)], [2, 3, 4]),
            ([status(0)], [1, 2, 3, 4, 5, 6]),
        ):
            self.append(*events)
            self.export("--active-only", table="log")
            self.assertEqual([seq for (seq,) in self.rows("seq")], wanted)

    def test_hidden_rows_belong_to_one_dataset(self):
        self.append(status(0, "takendown"), seal=True)
        self.append(commit(0, 0), commit(1, 0))
        self.export("--active-only")
        self.expire()
        self.export("--active-only", "--force")
        self.assertEqual(len(list(self.home.glob("lake.hidden/*/*/*.parquet"))), 1)
        shutil.rmtree(self.home / "lake.hidden")
        self.assertIn("put it back", self.export("--active-only", code=66))

    def test_the_place_of_hidden_rows_is_named_and_can_be_chosen(self):
        self.append(commit(0, 0), commit(1, 0), status(0, "takendown"))
        self.assertIn(f"{self.home}/lake.hidden", self.export("--active-only"))
        elsewhere = "--active-only", "--hidden-dir", self.home / "private"
        self.assertIn("--hidden-dir", self.export(*elsewhere, code=66))
        (self.home / "lake.hidden").rename(self.home / "private")
        self.append(status(0))
        self.assertIn(f"{self.home}/private", self.export(*elsewhere))
        self.assertEqual(self.rows(), self.model(active_only=True))
        self.assertFalse((self.home / "lake.hidden").exists())
        self.export("--active-only", "--hidden-dir", self.home / "lake/inside", code=64)
        self.export("--include-hidden", "--hidden-dir", self.home / "private", code=64)

    def nightly(self, *more):
        options = "--table", "posts", "--partition-by", "day", "-o", self.home / "lake"
        return run("export", self.feed, *options, *more).stderr

    def test_a_new_dataset_of_a_live_table_needs_no_option(self):
        self.append(commit(0, 0), commit(1, 0), commit(2, 0), status(0, "takendown"))
        for events in ([], [status(0), status(1, "deactivated"), commit(2, 0, kind="delete")]):
            self.append(*events)
            self.assertNotIn("warning", self.nightly())
            self.assertEqual(self.rows(), self.model(active_only=True))

    def test_a_dataset_with_hidden_accounts_keeps_them_until_it_is_told(self):
        self.append(commit(0, 0), commit(1, 0), status(0, "takendown"))
        self.assertNotIn("warning", self.nightly("--include-hidden"))
        self.append(commit(0, 1))
        self.assertIn("--active-only", self.nightly())
        self.assertEqual(self.rows(), self.model())
        self.nightly("--active-only")
        self.assertNotIn("warning", self.nightly())
        self.assertEqual(self.rows(), self.model(active_only=True))

    def test_deletions_that_expired_before_any_run_applied_them_are_reported(self):
        self.append(commit(0, 0), seal=True)
        self.assertNotIn("warning", self.export(table="log"))
        self.append(commit(0, 0, kind="delete"), seal=True)
        self.append(commit(0, 1))
        # As after a run that was killed between its new rows and its deletions.
        (place,) = (self.home / "lake").glob("_varve.deletes.*")
        aside = place.rename(self.home / place.name)
        run("export", self.feed, "--table", "log", "--partition-by", "day", "-o", place.parent)
        aside.rename(place)
        self.expire()
        self.expire()
        self.assertIn("from seq 2 to 2 were removed", self.export(table="log"))
        self.assertNotIn("warning", self.export(table="log"))

    def test_a_recorders_gap_may_hide_deletions(self):
        self.append(commit(0, 0), commit(0, 1) | {"seq": 9})
        (self.feed / "varve-gaps.jsonl").write_text('{"first":2,"last":8,"source":"x"}\n')
        self.assertIn("--allow-gap", self.export(code=2))
        for more in (["--allow-gap"], []):
            self.assertIn("may still contain deleted records", self.export(*more))

    def test_it_gains_the_new_property_of_a_lexicon(self):
        def export(names, code=0):
            record = {"properties": {name: {"type": "integer"} for name in names}}
            lexicon = {"id": "a.b.review", "defs": {"main": {"type": "record", "record": record}}}
            (self.home / "l.json").write_text(json.dumps(lexicon))
            return self.export("--lexicon", self.home / "l.json", table="review", code=code)

        for key in range(3):
            self.append(commit(0, key, "a.b.review", a=key, b=key), seal=True)
        export("b")
        self.expire()
        self.assertIn("null in 1 row", export("ab"))
        self.assertEqual(self.rows("b, a"), [(0, None), (1, 1), (2, 2)])
        self.assertIn("no longer supply 1 of the dataset's 3 rows", export("a", code=64))


if __name__ == "__main__":
    unittest.main()
