# SPDX-License-Identifier: MIT OR Apache-2.0
"""Dask with two worker processes and Spark with two cores, on a directory and on S3."""

import collections
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import threading
import unittest
from unittest import mock

import distributed
import pyarrow
import pyspark.sql
import varve
import varve.spark
from archives import ARCHIVE, EVENTS, ArchiveTest
from servers import metered, s3_server

STATE_COLUMNS = ["did", "collection", "rkey", "seq"]
LARGE = ARCHIVE.with_name("large")


def printed(verb, archive=ARCHIVE):
    output = subprocess.check_output(["varve", verb, "--payload", "none", archive])
    return [json.loads(line) for line in output.splitlines()]


def state_of(archive):
    return sorted(tuple(row[name] for name in STATE_COLUMNS) for row in printed("state", archive))


def make_large_archive():
    """Blocks of the usual size in bytes, 28 MB in all, of which a quarter is an active segment."""
    chance = random.Random(48)
    lines = []
    for kind in chance.choices(["create", "update", "delete", "sync"], [70, 20, 9, 1], k=16_000):
        event = {"kind": kind, "did": f"did:plc:{chance.randrange(400)}", "rev": "r"}
        if kind != "sync":
            event |= {"collection": "app.bsky.feed.post", "rkey": str(chance.randrange(30))}
        if kind in ("create", "update"):
            event["record"] = {"text": chance.randbytes(1900).hex()}
        lines.append(json.dumps(event))
    varve.create(LARGE, "jss")
    append = ["varve", "append", LARGE, "--block-rows", "200", "--rotation-bytes", "10500000"]
    subprocess.run(append, input="\n".join(lines), text=True, check=True, capture_output=True)


COUNTS = collections.Counter(row["collection"] for row in printed("cat"))
STATE = state_of(ARCHIVE)
SOURCES = [str(ARCHIVE)]
METERS = []
LIKES = sorted((row["uri"], row["subject_uri"]) for row in varve.open(ARCHIVE).table("likes"))


def setUpModule():
    make_large_archive()
    SOURCES.append(unittest.enterModuleContext(s3_server(ARCHIVE)))
    METERS.append(unittest.enterModuleContext(metered()))


def own_reads():
    return int(pathlib.Path("/proc/self/io").read_text().split()[1])


def killer(marker):
    """A function that returns its argument, except that its first call kills the process."""

    def die_once(value):
        try:
            marker.touch(exist_ok=False)
        except FileExistsError:
            return value
        os.kill(os.getpid(), signal.SIGKILL)

    return die_once


def with_hidden_accounts(path):
    """An archive whose accounts go through these statuses, one per segment, and keep posting."""
    lives = [
        ["takendown"],
        ["deactivated", "active"],
        ["active", "suspended"],
        ["takendown", "deleted"],
        ["deleted", "takendown"],
        ["throttled"],
        [],
    ]
    varve.create(path, "jss")
    for step in range(2):
        with varve.writer(path) as writer:
            for number, life in enumerate(lives):
                did = {"did": f"did:plc:{number}"}
                for status in life[step : step + 1]:
                    body = {"active": status == "active", "status": status}
                    writer.append(did | {"kind": "account", "record": body})
                post = {"collection": "app.bsky.feed.post", "rkey": str(step), "record": {}}
                writer.append(did | post | {"kind": "create"})
        varve.seal(path)
    return varve.open(path)


class Shuffling:
    """For an engine with `state(source)`, a frame, and `rows(frame, step)`, which computes it and
    passes each partition through `step`."""

    def test_16_partitions_read_the_archive_once_and_survive_a_killed_worker(self):
        wanted, size = state_of(LARGE), sum(file.stat().st_size for file in LARGE.iterdir())
        self.state(ARCHIVE)  # imports everything, which must not count as reading
        for source in (str(LARGE), "s3://large/"):
            with self.subTest(source):
                before = METERS[0]() + own_reads()
                frame = self.state(source)
                planning = own_reads()
                self.assertEqual(sorted(self.rows(frame, lambda rows: rows)), wanted)
                times = (METERS[0]() + planning - before) / size
                print(f"{type(self).__name__} read {source} {times:.3f} times")
                self.assertTrue(0.95 <= times <= 1.2, times)
                marker = self.scratch / f"killed-{len(source)}"
                self.assertEqual(sorted(self.rows(self.state(source), killer(marker))), wanted)
                self.assertTrue(marker.exists())


class Dask(Shuffling, ArchiveTest):
    @classmethod
    def setUpClass(cls):
        cluster = distributed.LocalCluster(
            n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address="127.0.0.1:0"
        )
        cls.enterClassContext(distributed.Client(cls.enterClassContext(cluster)))

    def state(self, source):
        return varve.open(source).state(columns=STATE_COLUMNS).to_dask(16)

    def rows(self, frame, step):
        found = frame.map_partitions(step, meta=frame).compute()
        return found[STATE_COLUMNS].itertuples(index=False, name=None)

    def test_counts_and_state_equal_those_of_the_program(self):
        for source in SOURCES:
            with self.subTest(source):
                store = varve.open(source)
                log = store.log().to_dask(8)
                self.assertGreater(log.npartitions, 4)
                self.assertEqual(log.groupby("collection").size().compute().to_dict(), COUNTS)
                self.assertEqual(len(log), EVENTS)
                state = store.state().to_dask(16)[STATE_COLUMNS].compute()
                self.assertEqual(sorted(state.itertuples(index=False, name=None)), STATE)

    def test_a_live_table_and_a_filtered_state_equal_those_of_one_process(self):
        store = varve.open(ARCHIVE)
        time = next(iter(store.log(seq=2000)))["witnessed_at"]
        for scan in (
            store.table("posts"),
            store.table("likes", seq=(500, None), until=time, columns=["seq", "subject_uri"]),
            store.state(collection="app.bsky.graph.*", columns=["seq", "record"]),
            store.state(did="did:plc:absent"),
        ):
            with self.subTest(scan):
                wanted = pyarrow.table(scan)
                found = pyarrow.Table.from_pandas(scan.to_dask(16).compute(), wanted.schema)
                self.assertEqual(
                    found.sort_by("seq").to_pylist(), wanted.sort_by("seq").to_pylist()
                )

    def test_hidden_accounts_keep_the_shuffle(self):
        store = with_hidden_accounts(self.scratch / "feed")
        opened = varve.open(store.path, include_hidden=True)
        scans = store.table("posts"), store.state(), store.table("posts", include_hidden=True)
        for scan, count in zip((*scans, opened.state()), (7, 7, 13, 13), strict=True):
            found = sorted(scan.to_dask(3).compute()["seq"])
            self.assertEqual(found, sorted(row["seq"] for row in scan))
            self.assertEqual(len(found), count)
        before = METERS[0]()
        len(varve.open(LARGE).table("posts", columns=["seq"]).to_dask(16))
        size = sum(file.stat().st_size for file in LARGE.iterdir())
        self.assertLess((METERS[0]() - before) / size, 1.2)

    def test_a_feeds_labels_hide_their_records(self):
        store = with_hidden_accounts(self.scratch / "labeled")
        (self.scratch / "labeled/varve-labels.jsonl").write_text(
            '{"schema":"varve.labels/1","line":0,"rows":[["did:plc:6"]]'
            ',"checksum":"af037a245a2e686d"}\n'
            '{"schema":"varve.labels/1","line":1,"end":[],"checksum":"7b1c90ec39fa246b"}\n'
        )
        for scan in store.table("posts"), store.state():
            self.assertEqual(len(scan.to_dask(3).compute()), 5)

    def test_saved_lists_and_structs_open_in_a_process_without_varve(self):
        store = varve.open(ARCHIVE)
        posts, log = store.table("posts").to_dask(2), store.log(columns=["seq", "at"]).to_dask(2)
        joined = posts.merge(log, on="seq", shuffle_method="p2p", broadcast=False)
        joined.to_parquet(self.scratch / "dask")
        joined.compute().to_parquet(self.scratch / "pandas")
        program = "import pandas as p; print(*(len(p.read_parquet(n)) for n in ('dask', 'pandas')))"
        said = subprocess.check_output([sys.executable, "-c", program], cwd=self.scratch)
        self.assertEqual(list(map(int, said.split())), [store.table("posts").count()] * 2)

    def test_frames_with_nested_columns_can_be_joined(self):
        store = varve.open(ARCHIVE)
        posts, log = store.table("posts_log").to_dask(3), store.log().to_dask(4)
        joined = posts.merge(log, on="seq", shuffle_method="p2p", broadcast=False).compute()
        self.assertEqual(len(joined), store.table("posts_log").count())
        self.assertEqual(joined["at"].dtype, log["at"].dtype)

    def test_no_state_is_folded_over_a_hole_or_a_compaction(self):
        path = self.copy()
        state = varve.open(path).state().to_dask(4)
        varve.compact(path)
        self.assertRaisesRegex(Exception, "create the frame again", state.compute)
        (path / "seg_0000000001.jss").unlink()
        self.assertRaises(varve.Error, varve.open(path).table("likes").to_dask)

    def test_a_hole_fails_the_log_unless_it_is_out_of_range(self):
        store = varve.open(self.holed())
        self.assertRaisesRegex(varve.Error, "records .* are missing", store.log().to_dask)
        self.assertEqual(len(store.log(seq=(None, 100)).to_dask()), 100)

    def test_bytes_and_times_keep_their_types(self):
        frame = varve.open(ARCHIVE).log().to_dask().compute()
        self.assertIsInstance(frame["payload"].iloc[0], bytes)
        self.assertEqual(str(frame["witnessed_at"].dtype), "datetime64[us, UTC]")

    def test_a_killed_worker_changes_no_result(self):
        log = varve.open(SOURCES[1]).log().to_dask(8)
        log = log.map_partitions(killer(self.scratch / "killed"), meta=log)
        self.assertEqual(log.groupby("collection").size().compute().to_dict(), COUNTS)
        self.assertTrue((self.scratch / "killed").exists())
        likes = varve.open(SOURCES[1]).table("likes").to_dask(16)
        likes = likes.map_partitions(killer(self.scratch / "shuffling"), meta=likes).compute()
        self.assertEqual(sorted(zip(likes["uri"], likes["subject_uri"], strict=True)), LIKES)
        self.assertTrue((self.scratch / "shuffling").exists())

    def test_damage_reaches_the_client(self):
        scan = varve.open(self.damaged()).log()
        self.assertRaisesRegex(OSError, "seg_0000000001.jss", len, scan.to_dask())
        warned = threading.Event()

        def warn(message, category=None, **_):
            if category is varve.DamageWarning:
                warned.set()

        with mock.patch("warnings.warn", warn):
            self.assertEqual(len(scan.to_dask(strict=False)), EVENTS - 128)
            self.assertTrue(warned.wait(60))


class Spark(Shuffling, ArchiveTest):
    @classmethod
    def setUpClass(cls):
        os.environ.update(SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable)
        settings = {
            "spark.master": "local[2,2]",  # two cores, and two attempts per task
            "spark.ui.enabled": "false",
            "spark.ui.showConsoleProgress": "false",
            "spark.sql.shuffle.partitions": "2",
            "spark.log.level": "OFF",
            "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1",
        }
        cls.spark = pyspark.sql.SparkSession.builder.config(map=settings).getOrCreate()
        cls.addClassCleanup(cls.spark.stop)
        cls.spark.dataSource.register(varve.spark.VarveDataSource)

    def state(self, source):
        return varve.spark.load(
            self.spark, source, face="state", columns=STATE_COLUMNS, partitions=16
        )

    def rows(self, frame, step):
        found = frame.mapInArrow(lambda batches: map(step, batches), frame.schema)
        return map(tuple, found.select(STATE_COLUMNS).collect())

    def load(self, source, **options):
        return self.spark.read.format("varve").options(**options).load(str(source))

    def test_counts_and_state_equal_those_of_the_program(self):
        for source in SOURCES:
            with self.subTest(source):
                counts = self.load(source).groupBy("collection").count().collect()
                self.assertEqual(dict(counts), COUNTS)
                state = self.load(source, face="state", columns=",".join(STATE_COLUMNS)).collect()
                self.assertEqual(sorted(map(tuple, state)), STATE)

    def test_a_live_table_is_folded_by_a_shuffle(self):
        likes = varve.spark.load(self.spark, ARCHIVE, table="likes").select("uri", "subject_uri")
        self.assertEqual(sorted(map(tuple, likes.collect())), LIKES)

    def test_include_hidden_is_true_or_false(self):
        store = with_hidden_accounts(self.scratch / "feed")
        for flag in (True, False):
            found = varve.spark.load(self.spark, store.path, table="posts", include_hidden=flag)
            wanted = [row["seq"] for row in store.table("posts", include_hidden=flag)]
            self.assertEqual(sorted(row.seq for row in found.collect()), sorted(wanted))

    def test_options_skip_blocks_and_a_condition_stays_with_its_query(self):
        log = varve.spark.load(self.spark, self.damaged(), columns=["seq"], seq="..100")
        self.assertEqual(log.columns, ["seq"])
        self.assertEqual((log.filter("seq > 90").count(), log.count()), (10, 100))

    def test_a_killed_worker_changes_no_result(self):
        log = self.load(ARCHIVE, columns="seq", seq="101..", kind="commit,sync,account,identity")
        die_once = killer(self.scratch / "killed")
        rows = log.mapInArrow(lambda batches: map(die_once, batches), log.schema).collect()
        self.assertEqual([row.seq for row in rows], list(range(101, EVENTS + 1)))
        self.assertTrue((self.scratch / "killed").exists())

    def test_a_hole_fails_the_log_and_the_state(self):
        path = self.holed()
        for face in ("log", "state"):
            with self.subTest(face), self.assertRaisesRegex(Exception, "records .* are missing"):
                self.load(path, face=face).count()

    def test_damage_fails_the_query(self):
        self.assertRaisesRegex(Exception, "seg_0000000001.jss", self.load(self.damaged()).count)
