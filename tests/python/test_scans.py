# SPDX-License-Identifier: MIT OR Apache-2.0
"""Arguments, damage reports, pickling and partitions of scans. Needs varve on PYTHONPATH."""

import datetime
import operator
import os
import pickle
import shutil
import unittest
import warnings

import varve
from archives import ARCHIVE, EVENTS, ArchiveTest

warnings.simplefilter("error", varve.DamageWarning)
STORE = varve.open(ARCHIVE)
ROWS = list(STORE.log())


def numbers(rows):
    return [row["seq"] for row in rows]


def joined(scans):
    return [row for scan in scans for row in pickle.loads(pickle.dumps(scan))]


class Arguments(ArchiveTest):
    def test_a_filter_takes_any_iterable(self):
        did = ROWS[0]["did"]
        wanted = [row for row in ROWS if row["did"] == did]
        for given in (did, did.encode(), {did}, {did: 1}.keys(), iter([did])):
            scan = STORE.log(did=given)
            self.assertEqual((list(scan), list(scan)), (wanted, wanted))

    def test_an_empty_filter_selects_nothing(self):
        for scan in (STORE.log(did=[]), STORE.log(kind=iter(())), STORE.state(collection=set())):
            self.assertEqual((list(scan), joined(scan.partitions())), ([], []))
        with self.assertRaisesRegex(varve.Error, "no filter .*available: .*did"):
            list(STORE.log(dids=[]))

    def test_a_date_is_midnight_in_utc(self):
        day = ROWS[-1]["witnessed_at"] // 86_400_000_000
        wanted = [row for row in ROWS if row["witnessed_at"] >= day * 86_400_000_000]
        date = datetime.date(1970, 1, 1) + datetime.timedelta(day)
        self.assertTrue(0 < len(wanted) < EVENTS)
        self.assertEqual(list(STORE.log(since=date)), wanted)
        self.assertEqual(list(STORE.log(since=str(date))), wanted)
        self.assertRaisesRegex(TypeError, "a time must be", STORE.log, since=1.5)

    def test_seq_takes_a_range_or_a_number(self):
        for given, wanted in ((range(2, 4), [2, 3]), (range(0), []), (7, [7]), ([None, 2], [1, 2])):
            self.assertEqual(numbers(STORE.log(seq=given)), wanted)

    def test_rows_have_only_the_named_columns(self):
        wanted = [{name: row.get(name) for name in ("did", "record", "at")} for row in ROWS]
        self.assertEqual(list(STORE.log(columns=["did", "record", "at"])), wanted)
        self.assertEqual(list(STORE.log(columns="seq", limit=1)), [{"seq": 1}])
        with self.assertRaisesRegex(varve.Error, "available: seq"):
            list(STORE.log(columns=["sec"]))

    def test_a_writer_warns_once_about_a_questionable_record(self):
        varve.create(self.scratch / "a.jss", "jss")
        record = '{"kind":"create","did":"did:plc:a","collection":"a.b.c","rkey":"k",'
        with varve.writer(self.scratch / "a.jss") as writer:
            with self.assertWarns(UserWarning) as caught:
                for _ in range(2):
                    writer.append("\ufeff" + record + '"record":[1]}')
        self.assertEqual(len(caught.warnings), 1)


class Damage(ArchiveTest):
    def test_lost_rows_warn_at_the_line_of_the_caller(self):
        with self.assertWarnsRegex(varve.DamageWarning, "seg_0000000001.jss") as caught:
            rows = list(varve.open(self.damaged()).log(partial=True))
        self.assertEqual((len(rows), caught.filename), (EVENTS - 128, __file__))

    def test_a_scan_raises_before_the_rows_after_the_damage(self):
        rows = []
        with self.assertRaises(varve.Error) as caught:
            rows.extend(varve.open(self.damaged()).log())
        self.assertEqual((caught.exception.code, caught.exception.exit_code), ("damaged", 2))
        self.assertEqual(rows, [row for row in ROWS if row["at"]["segment"].endswith("0.jss")])
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, "damaged")

    def test_a_torn_tail_is_not_reported_as_a_loss(self):
        path = self.copy()
        with (path / "seg_0000000003.jss").open("ab") as active:
            active.write(b"torn")
        self.assertEqual(list(varve.open(path).log(strict=True)), ROWS)

    def test_a_missing_segment_is_reported(self):
        scan = varve.open(self.holed()).log(partial=True)
        self.assertWarnsRegex(varve.DamageWarning, "segment-gap", list, scan)
        self.assertWarnsRegex(varve.DamageWarning, "segment-gap", scan.partitions)
        with self.assertWarns(varve.DamageWarning):
            (gap,) = scan.export(self.scratch / "rows.csv")["gaps"]
        lost = [row["seq"] for row in ROWS if row["at"]["segment"].endswith("1.jss")]
        self.assertEqual((gap["first"], gap["last"]), (lost[0], lost[-1]))

    def test_a_partition_that_retention_removed_asks_for_another_run(self):
        path = self.copy()
        first = varve.open(path).log().partitions()[0]
        (path / "seg_0000000000.jss").unlink()
        with self.assertRaises(varve.Error) as raised:
            list(first)
        self.assertEqual(raised.exception.exit_code, 75)

    def test_a_scan_is_exported(self):
        file = self.scratch / "rows.csv"
        scan = STORE.log(columns=["seq"], limit=2)
        self.assertEqual(scan.export(file)["rows"], 2)
        self.assertEqual(file.read_bytes(), b"seq\r\n1\r\n2\r\n")
        self.assertRaisesRegex(varve.Error, "already exists", scan.export, file)
        self.assertRaises(TypeError, scan.export, file, overwrite=True)
        damaged = varve.open(self.damaged()).log(partial=True)
        self.assertWarns(varve.DamageWarning, damaged.export, file, force=True)

    def test_an_overlapping_segment_is_reported_by_partitions(self):
        path = self.copy()
        shutil.copy(path / "seg_0000000000.jss", path / "seg_0000000002.jss")
        with self.assertRaisesRegex(varve.Error, "segment-overlap"):
            varve.open(path).log().partitions()

    def test_only_the_damaged_partition_reports(self):
        with self.assertWarns(varve.DamageWarning) as caught:
            rows = joined(varve.open(self.damaged()).log(partial=True).partitions(12))
        self.assertEqual((len(rows), len(caught.warnings)), (EVENTS - 128, 1))

    def test_a_segment_without_readable_rows_is_still_reported(self):
        path = self.copy()
        os.truncate(path / "seg_0000000001.jss", 100)
        with self.assertWarns(varve.DamageWarning):
            joined(varve.open(path).log(partial=True).partitions())


class Partitions(ArchiveTest):
    def test_a_pickled_store_opens_from_another_directory(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(ARCHIVE.parent)
        store = varve.open("archive")
        pickled = pickle.dumps((store, store.log(seq=(2, 4))))
        os.chdir("/")
        store, scan = pickle.loads(pickled)
        self.assertEqual((store.get(1), list(scan)), (ROWS[0], ROWS[1:4]))

    def test_log_partitions_concatenate_to_the_scan(self):
        for arguments in (
            {},
            {"reverse": True},
            {"seq": (200, 1500)},
            {"did": ROWS[0]["did"], "kind": "create"},
            {"limit": 300},
            {"seq": (EVENTS + 1, None)},
        ):
            scan = STORE.log(**arguments)
            for count in (None, 1, 9, 1000):
                with self.subTest(arguments=arguments, count=count):
                    self.assertEqual(joined(scan.partitions(count)), list(scan))

    def test_partitions_follow_segments_blocks_and_pruning(self):
        self.assertEqual(len(STORE.log().partitions()), 4)
        sealed = varve.open(ARCHIVE / "seg_0000000000.jss")
        parts = sealed.log(seq=(100, 300)).partitions(1000)
        bounds = [(rows[0], rows[-1]) for rows in map(numbers, parts)]
        self.assertEqual(bounds, [(100, 128), (129, 256), (257, 300)])

    def test_partitions_stay_correct_after_a_compaction(self):
        store = varve.open(self.copy())
        parts = store.log().partitions(1000)
        varve.compact(store.path)
        self.assertLess(len(list(store.log())), EVENTS)
        self.assertEqual(joined(parts), list(store.log()))

    def test_state_partitions_add_up_to_the_state(self):
        parts = [list(part) for part in STORE.state().partitions(3)]
        self.assertEqual([bool(part) for part in parts], [True] * 3)
        key = operator.itemgetter("seq")
        self.assertEqual(sorted(sum(parts, []), key=key), sorted(STORE.state(), key=key))


if __name__ == "__main__":
    unittest.main()
