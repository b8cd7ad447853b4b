# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve export --partition-by`, as pyarrow, Polars, pandas, Dask and DuckDB read it."""

import collections
import datetime
import json
import os
import pathlib
import random
import shutil
import subprocess

import dask.dataframe
import duckdb
import pandas
import polars
import pyarrow.parquet
import varve
from archives import ARCHIVE, EVENTS, ArchiveTest
from polars.testing import assert_frame_equal

ROWS = list(varve.open(ARCHIVE).log())
EARLIER = pathlib.Path(__file__).resolve().parents[2] / "earlier/feed"


def day(row):
    return datetime.date(1970, 1, 1) + datetime.timedelta(microseconds=row["witnessed_at"])


def rows_of(frame):
    return frame.astype(object).where(frame.notna(), None).itertuples(index=False)


def surviving(rows):
    """The rows that no deletion of their record or account follows, nor a sync that ended it."""
    ended, synced, newest = {}, {}, {}
    for row in ROWS:
        uri = f"at://{row['did']}/{row['collection']}/{row['rkey']}"
        if row["kind"] == "delete":
            ended[uri] = row["seq"]
        elif row["kind"] == "sync":
            synced[row["did"]] = row["seq"]
        elif row["collection"]:
            newest[uri] = row
        elif row["kind"] == "account" and row["record"].get("status") == "deleted":
            ended[row["did"]] = row["seq"]
    for uri, row in newest.items():
        if row["seq"] < synced.get(row["did"], 0):
            ended[uri] = max(ended.get(uri, 0), row["seq"] + 1)
    keys = (
        (row["did"], row.get("uri") or f"at://{row['did']}/{row['collection']}/{row['rkey']}")
        for row in rows
    )
    return [
        row["seq"]
        for row, own in zip(rows, keys, strict=True)
        if all(ended.get(key, 0) <= row["seq"] for key in own)
    ]


class Dataset(ArchiveTest):
    def setUp(self):
        super().setUp()
        self.lake = self.scratch / "lake"

    def export(self, store, *options, by="day,collection", code=0):
        command = ["varve", "export", store, "--partition-by", by, "-o", f"{self.lake}/", *options]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def column(self, name="seq"):
        return sorted(polars.scan_parquet(self.lake).select(name).collect()[name])

    def test_every_reader_finds_the_rows_of_cat(self):
        self.export(ARCHIVE, "--batch", "1000", "--row-group", "50")
        wanted = [
            (r["seq"], str(day(r)), r["collection"] or "_none", r.get("record")) for r in ROWS
        ]
        names = ["seq", "day", "collection", "record"]
        files = f"read_parquet('{self.lake}/**/*.parquet')"
        self.assertEqual(
            duckdb.sql(f"SELECT typeof(record) FROM {files} LIMIT 1").fetchall(), [("JSON",)]
        )
        self.assertEqual(polars.scan_parquet(self.lake).collect_schema()["record"], polars.String)
        table = pyarrow.parquet.read_table(self.lake).select(names)
        for rows in (
            duckdb.sql(f"SELECT {', '.join(names)} FROM {files}").fetchall(),
            polars.scan_parquet(self.lake).select(names).collect().rows(),
            [row.values() for row in table.to_pylist()],
            rows_of(pandas.read_parquet(self.lake)[names]),
            rows_of(dask.dataframe.read_parquet(self.lake)[names].compute()),
        ):
            found = [(s, str(d), c, r and json.loads(r)) for s, d, c, r in rows]
            self.assertEqual(sorted(found, key=lambda row: row[0]), wanted)

    def test_a_later_run_adds_only_new_rows_even_after_a_compaction(self):
        store = self.copy()
        self.assertIn("added 1,000 rows", self.export(store, "--seq", "..1000"))
        self.assertIn("added 2,000 rows", self.export(store))
        varve.compact(store)
        self.assertIn("added 0 rows", self.export(store))
        with varve.writer(store) as writer:
            writer.append({"kind": "sync", "did": "did:plc:new"})
        self.assertIn("added 1 row ", self.export(store))
        self.assertEqual(self.column()[:-1], list(range(1, EVENTS + 1)))

    def test_deletes_rewrite_only_the_files_concerned(self):
        likes = list(varve.open(ARCHIVE).table("likes_log"))
        for rows, by, options in (
            (ROWS, "day,collection", ["--batch", "1000"]),
            (likes, "day", ["--table", "likes_log"]),
        ):
            with self.subTest(by):
                shutil.rmtree(self.lake, ignore_errors=True)  # it would keep --apply-deletes
                self.export(ARCHIVE, *options, by=by)
                before = polars.scan_parquet(self.lake, include_file_paths="file").collect()
                kept = polars.col("seq").is_in(surviving(rows))
                inodes = {str(file): file.stat().st_ino for file in self.lake.rglob("*.parquet")}
                said = self.export(ARCHIVE, "--apply-deletes", *options, by=by)
                concerned = set(before.filter(~kept)["file"])
                self.assertRegex(said, rf"removed [1-9].* from {len(concerned)} file")
                after = polars.scan_parquet(self.lake, include_file_paths="file").collect()
                assert_frame_equal(after.sort("seq"), before.filter(kept).sort("seq"))
                for file in inodes.keys() - concerned:
                    self.assertEqual(os.stat(file).st_ino, inodes[file])
                self.assertEqual(len(pandas.read_parquet(self.lake)), after.height)
                for file in self.lake.rglob("*.parquet"):
                    schema = pyarrow.parquet.read_schema(file)
                    self.assertEqual([field.name for field in schema if not field.nullable], [])
                self.assertIn("removed 0", self.export(ARCHIVE, "--apply-deletes", *options, by=by))
        self.export(ARCHIVE, "--force", "--apply-deletes", "--columns", "seq,did", code=64)

    def test_until_moves_forward_although_times_do_not_ascend(self):
        store = self.scratch / "store"
        varve.create(store, "jss")
        with varve.writer(store) as writer:
            for second in (10, 90, 20, 40, 15, 60, 70):
                writer.append({"kind": "sync", "did": "did:plc:a", "witnessed_at": second * 10**6})
        for until, wanted in ((5, []), (30, [1, 3, 5]), (65, [1, 3, 4, 5, 6])):
            self.export(store, "--until", f"@{until}")
            self.assertEqual(self.column() if any(self.lake.glob("*=*")) else [], wanted)
        self.assertIn("only move forward", self.export(store, "--until", "@30", code=64))
        self.export(store)
        self.assertEqual(self.column(), list(range(1, 8)))
        self.assertIn("without --until", self.export(store, "--until", "@99", code=64))

    def continue_earlier_dataset(self):
        store = self.scratch / "store"
        varve.create(store, "jss")
        subprocess.run(["varve", "append", store], input=(EARLIER / "events.jsonl").read_bytes(),
                       capture_output=True, check=True)
        self.export(store, "--columns", "seq,kind,collection", by="collection")
        self.assertEqual(self.column(), list(range(1, 14)))

    def test_until_moves_on_a_dataset_of_the_first_release(self):
        shutil.copytree(EARLIER / "dataset", self.lake)
        next(self.lake.glob("_varve.until.*")).unlink()
        last = json.loads((EARLIER / "events.jsonl").read_text().splitlines()[5])
        marker = next(self.lake.glob("_varve.[0-9]*"))
        start = marker.name.split(".")[:4]  # that release had the last row instead of a cursor
        marker.rename(self.lake / ".".join([*start, f"{last['seq']}.{last['witnessed_at']}.0"]))
        self.continue_earlier_dataset()

    def append(self, store, *events):
        if not store.exists():
            varve.create(store, "jss")
        with varve.writer(store) as writer:
            for event in events:
                writer.append({"did": "did:plc:a", "rev": "r"} | event)

    def test_a_record_that_is_not_sent_again_after_a_sync_is_removed(self):
        store = self.scratch / "store"
        post = {"kind": "create", "collection": "app.bsky.feed.post", "record": {}}
        self.append(store, {"kind": "identity"}, post | {"rkey": "1"}, post | {"rkey": "2"})
        self.append(store, {"kind": "sync"}, post | {"kind": "create_resync", "rkey": "1"})
        for table, wanted in (("log", [1, 2, 4, 5]), ("posts_log", [2, 5])):
            self.export(store, "--force", "--apply-deletes", "--table", table, by="day")
            self.assertEqual(self.column(), wanted)

    def test_nightly_runs_keep_live_records_current(self):
        store, chance = self.scratch / "store", random.Random(59)
        kinds = ["create", "update", "create_resync", "delete", "sync"]
        for night in range(4):
            events = []
            for kind in chance.choices(kinds, [30, 10, 5, 10, 1], k=80):
                event = {"kind": kind, "did": f"did:plc:{chance.randrange(5)}"}
                if kind != "sync":
                    event |= {"collection": "app.bsky.feed.post", "rkey": str(chance.randrange(15))}
                events.append(event | ({} if kind in ("sync", "delete") else {"record": {}}))
            self.append(store, *events)
            for table in ("posts", "state"):
                self.lake = self.scratch / table
                # The second dataset begins as a plain export.
                keeps = ["--apply-deletes"] if night or table == "posts" else []
                self.export(store, "--table", table, *keeps, by="did")
                live = sorted(row["seq"] for row in varve.open(store).table(table))
                self.assertEqual(self.column(), live)
            if night % 2:
                varve.compact(store)

    def test_active_only_covers_earlier_runs_with_apply_deletes(self):
        self.export(ARCHIVE, "--active-only", "--seq", "..10")
        self.assertIn("only to the rows that this run adds", self.export(ARCHIVE, "--active-only"))
        self.assertIn("do not come back", self.export(ARCHIVE, "--active-only", "--apply-deletes"))

    def test_every_reader_opens_a_dataset_that_hid_rows_and_gained_columns(self):
        store, options = self.copy(), ["--table", "posts", "--apply-deletes", "--active-only"]
        self.export(store, *options, "--columns", "uri,seq,did", by="day")
        takedown = {"kind": "account", "record": {"active": False, "status": "takendown"}}
        self.append(store, takedown | {"did": self.column("did")[0]})
        self.append(store, {"kind": "create", "collection": "app.bsky.feed.post", "rkey": "1",
                            "record": {}})
        names = ["uri", "langs", "seq", "did", "record", "created_at", "cid"]
        self.export(store, *options, "--columns", ",".join(names), by="day")
        wanted = polars.DataFrame(varve.open(store).table("posts", columns=names, active_only=True))
        found = polars.scan_parquet(self.lake).select(wanted.columns).sort("seq").collect()
        self.assertEqual(found.rows(), wanted.rows())
        self.assertCountEqual(pandas.read_parquet(self.lake)["cid"], wanted["cid"])

    def test_deletions_also_reach_the_rows_that_a_later_run_adds(self):
        store = self.scratch / "store"
        post = {"kind": "create", "collection": "app.bsky.feed.post"}
        events = [(90, "late"), (10, "kept"), (11, "-late"), (95, "next"), (96, "-next")]
        for second, key in events:
            body = {"kind": "delete"} if key[0] == "-" else {"record": {}}
            body |= {"rkey": key.lstrip("-"), "witnessed_at": second * 10**6}
            self.append(store, post | body)
        self.export(store, "--apply-deletes", "--until", "@20")
        self.export(store, "--until", "@99")
        self.export(store, "--apply-deletes")
        self.assertEqual(self.column(), [2, 3, 5])
        self.append(store, {"kind": "sync"})
        self.export(store, "--apply-deletes")
        self.assertEqual(self.column(), [3, 5, 6])

    def test_a_run_reads_no_old_block_and_of_old_files_at_most_their_keys(self):
        def read():
            return int(pathlib.Path("/proc/self/io").read_text().split()[1])

        store, chance = self.scratch / "store", random.Random(1)
        post = {"kind": "create", "collection": "app.bsky.feed.post"}
        costs = collections.defaultdict(list)
        for count in (10, 100):
            texts = (chance.randbytes(20_000).hex() for _ in range(count))
            self.append(store, *(post | {"rkey": t[:9], "record": {"text": t}} for t in texts))
            varve.seal(store)
            for news in ("posts", "deletion", "nothing"):
                if news != "nothing":
                    self.append(store, post | {"rkey": "1", "record": {}})
                    self.append(store, post | {"kind": "delete", "rkey": "1"})
                for table in ("posts", "posts_log"):
                    self.lake, before = self.scratch / table, read()
                    self.export(store, "--table", table, "--apply-deletes", by="day")
                    costs[news, table].append(read() - before)
        for table in ("posts", "posts_log"):
            for news, most in (("deletion", 200_000), ("nothing", 20_000)):  # of 2 MB more
                small, large = costs[news, table]
                self.assertLess(large - small, most, (news, table))

    def test_what_retention_costs_a_dataset_is_said(self):
        store, live = self.copy(), ["--table", "posts", "--apply-deletes"]
        self.assertNotIn("warning", self.export(store, *live, "--seq", "..100", by="day"))
        (store / "seg_0000000000.jss").unlink()
        self.export(store, *live, by="day", code=66)
        for more in (["--allow-gap"], []):
            self.assertIn("may still contain deleted", self.export(store, *live, *more, by="day"))
        self.assertIn("will lack any rows", self.export(store, *live, "--force", by="day"))

    def test_a_rebuild_keeps_foreign_files(self):
        self.export(ARCHIVE, "--seq", "..10")
        (self.lake / "_SUCCESS").touch(0o640)
        self.export(ARCHIVE, "--seq", "..5", "--force")
        self.assertEqual((self.lake / "_SUCCESS").stat().st_mode & 0o777, 0o640)
        self.assertEqual(self.column(), [1, 2, 3, 4, 5])
        (self.lake / "link").symlink_to("_SUCCESS")
        self.export(ARCHIVE, "--force", code=73)

    def test_a_changed_lexicon_is_refused(self):
        store, lexicon = self.scratch / "store", self.scratch / "order.json"
        order = {"kind": "create", "collection": "org.example.order", "rkey": "1", "record": {}}
        for kind, code in (("integer", 0), ("integer", 0), ("string", 64)):
            main = {"type": "record", "record": {"properties": {"stars": {"type": kind}}}}
            lexicon.write_text(json.dumps({"id": order["collection"], "defs": {"main": main}}))
            self.append(store, order)
            self.export(store, "--lexicon", lexicon, "--table", "order_log", by="did", code=code)
        self.assertEqual(self.column(), [1, 2])

    def test_a_dataset_with_null_partitions_continues_as_it_is(self):
        shutil.copytree(EARLIER / "dataset", self.lake)
        self.continue_earlier_dataset()
        self.assertEqual(polars.scan_parquet(self.lake).collect()["collection"].null_count(), 2)

    def test_a_killed_run_is_completed_without_duplicates(self):
        command = ["varve", "export", ARCHIVE, "--partition-by", "day,collection", "--batch", "1"]
        with subprocess.Popen([*command, "-o", self.lake]) as run:
            while run.poll() is None and not any(self.lake.glob("*/*/part-00000002.parquet")):
                pass
            run.kill()
        self.export(ARCHIVE)
        self.assertEqual(self.column(), list(range(1, EVENTS + 1)))

    def test_other_options_or_another_store_need_force(self):
        self.export(ARCHIVE, "--seq", "..1")
        other = self.scratch / "other.jss"
        varve.create(other, "jss")
        self.assertIn("does not continue", self.export(other, code=64))
        with varve.writer(other) as writer:
            writer.append({"kind": "sync", "did": "did:plc:other"})
        self.assertIn("does not continue", self.export(other, code=64))
        self.assertIn("other filters", self.export(ARCHIVE, by="kind", code=64))
        self.export(other, "--force", by="kind")
        self.assertEqual(self.column("did"), ["did:plc:other"])

    def test_a_gap_is_reported_until_the_dataset_is_rebuilt(self):
        self.export(self.damaged(), "--allow-gap", code=2)
        self.assertIn("may lack rows", self.export(ARCHIVE, code=2))
        self.export(ARCHIVE, "--force")
        self.assertEqual(len(self.column()), EVENTS)

    def test_a_run_waits_before_a_corrupt_block(self):
        self.assertIn("stopped before the damage", self.export(self.damaged(), code=2))
        self.export(ARCHIVE)
        self.assertEqual(self.column(), list(range(1, EVENTS + 1)))

    def test_removed_rows_stop_a_run_until_the_gap_is_allowed(self):
        store = self.copy()
        varve.open(store).log(seq=(None, 10)).export(self.lake, partition_by=["day", "collection"])
        (store / "seg_0000000000.jss").unlink()
        first = next(iter(varve.open(store).log()))["seq"]
        missing = f"records 11 to {first - 1} are missing"
        self.assertIn(missing, self.export(store, code=66))
        self.export(store, "--allow-gap")
        self.assertNotIn("missing", self.export(store))
        self.assertIn(missing, subprocess.check_output(["varve", "info", self.lake], text=True))
        self.assertEqual(self.column(), [*range(1, 11), *range(first, EVENTS + 1)])

    def test_a_run_waits_before_a_missing_segment(self):
        store = self.copy()
        away = (store / "seg_0000000001.jss").rename(self.scratch / "away")
        self.export(store, code=2)
        away.rename(store / "seg_0000000001.jss")
        self.export(store)
        self.assertEqual(self.column(), list(range(1, EVENTS + 1)))

    def test_a_failed_rebuild_keeps_the_dataset(self):
        self.export(ARCHIVE)
        self.export(ARCHIVE, "--force", "--did", "not.a.did", code=64)
        self.export(self.damaged(), "--force", code=2)
        self.assertEqual(self.column(), list(range(1, EVENTS + 1)))
        self.assertEqual(sorted(p.name for p in self.scratch.iterdir()), ["damaged", "lake"])

    def test_a_strict_run_leaves_no_gap(self):
        self.export(self.damaged(), "--strict", code=2)
        self.export(ARCHIVE)
        self.assertEqual(self.column(), list(range(1, EVENTS + 1)))

    def test_a_state_is_extended_only_while_its_exported_rows_are_unchanged(self):
        store = self.scratch / "a.kladde"

        def append(*ids):
            with varve.writer(store) as writer:
                for number in ids:
                    writer.append({"op": "write", "id": number, "offset": 0, "hex": "00"})

        varve.create(store, "kladde")
        shutil.copy(store, self.scratch / "empty")
        append(1, 2)
        self.export(store, "--face", "state", by="size")
        append(3)
        self.export(store, "--face", "state", by="size")
        self.assertEqual(self.column("id"), [1, 2, 3])
        shutil.copy(self.scratch / "empty", store)
        append(2, 3, 4)
        self.export(store, "--face", "state", by="size", code=64)
