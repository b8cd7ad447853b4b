# SPDX-License-Identifier: MIT OR Apache-2.0
"""A log that drops lazily: following it, and damage before and after its first record."""
import json
import os
import random
import unittest
from pathlib import Path

import varve
from routine import FULL, Routine, rot
from short_logs import open_short


class LazyDrops(Routine):
    def zeroed(self, name, first, offset, length):
        with self.filled(name) as log:
            log.drop_before(first)
        with next(Path(name).rglob("seg_0.bin")).open("r+b") as file:
            os.pwrite(file.fileno(), bytes(length), offset)

    def test_the_count_of_a_lost_end_omits_the_dropped_records(self):
        self.log.drop_before(52)
        self.night()
        self.log.close()
        os.truncate(max(Path("wal").rglob("seg_*")), 500)
        said = self.varve("repair", "wal", "--backups", "b", "--json", code=2)
        self.assertIn("3 records from the backup", said)
        varve.repair("wal", "b", yes=True, accept_unproven=True)
        self.assertEqual(self.numbers("cat", "wal"), [52, 53, 54])

    def test_the_count_of_lost_records_omits_the_dropped_ones(self):
        for first, offset, length, lost in ((3, 0, 10200, 7), (3, 1016, 4000, 2),
                                            (3, 3500, 2000, 3), (53, 1016, 3000, 1)):
            name = f"zeroed-{first}-{offset}"
            self.zeroed(name, first, offset, length)
            plan = json.loads(self.varve("repair", name, "--json", code=2).splitlines()[-1])
            self.assertEqual([(one["bound"], int(one["count"])) for one in plan["consequences"]
                              if one["code"] == "records_lost"], [("exact", lost)])
            varve.repair(name, yes=True)
            self.assertEqual(len(self.numbers("cat", name)), 55 - first - lost)

    def test_a_repair_offers_the_backups_note_of_a_drop(self):
        self.log.drop_before(3)
        self.night()
        self.log.close()
        Path("wal/first_record").unlink()
        self.assertIn("records dropped since then come back",
                      self.varve("repair", "wal", "--backups", "b", code=2))
        self.assertEqual(varve.repair("wal", "b", yes=True, accept_unproven=True)["method"], "fill")
        self.assertEqual(self.numbers("cat", "wal"), list(range(3, 55)))

    def test_a_consumer_continues_across_lazy_drops(self):
        follow = ("follow", "wal", "--durable", "--cursor-file", "cursor", "--limit", 4)
        with varve.LogReader("wal") as reader:
            for first in range(0, 20, 4):
                self.log.drop_before(first - 1 if first % 8 else first)
                self.assertEqual(self.numbers(*follow), list(range(first, first + 4)))
                self.assertEqual([record.payload for record in reader.read_batch(first, 2)],
                                 [random.Random(first + n).randbytes(1000) for n in range(2)])

    def test_a_lazy_drop_leaves_the_store_of_an_engine_alone(self):
        self.varve("init", "--format", "arena", "warm")
        with self.assertRaises(varve.Error) as caught:
            varve.open_log("warm")
        self.assertEqual(caught.exception.reason, "not-bare")

    def test_a_repair_keeps_the_numbers_if_only_dropped_records_are_lost(self):
        self.log.drop_before(52)
        self.log.close()
        for offset, keeps in ((100, True), (3300, False)):
            rot(next(Path("wal").rglob("seg_0.bin")), offset)
            self.varve("salvage", "wal", "-o", offset, code=2)
            self.assertEqual(self.numbers("cat", offset)[0] == 52, keeps)

    def test_zeros_among_dropped_records_hide_no_live_one(self):
        for first, offset, length in (53, 0, 16), (53, 1016, 2032), (43, 1016, 16), (55, 0, 4096):
            name, live = f"zeroed-{first}-{offset}", list(range(first, 56))
            self.zeroed(name, first, offset, length)
            with open_short(name, lazy_drop=True) as log:
                self.assertEqual(list(log.append_batch([b"new"])), [55])
            self.assertEqual(self.numbers("cat", name), live)
            self.assertEqual(int(json.loads(self.varve("info", name, "--json"))["records"]),
                             len(live))
            self.assertIn("already dropped", self.varve("verify", name, "--json", code=2))
            self.varve("salvage", name, "--replace", code=2)
            self.assertEqual(self.numbers("cat", name), live)

    def test_lost_records_of_a_closed_segment_shift_no_number(self):
        losses = (3, 3048, 7200, 10), (3, 0, 10200, 10), (0, 0, 10200, 10), (3, 3500, 2000, 6)
        for first, offset, length, intact in losses if FULL else losses[::3]:
            name = f"closed-{first}-{offset}"
            self.zeroed(name, first, offset, length)
            with varve.LogReader(name) as reader:
                self.assertRaises(varve.Error, reader.read_batch, first)
                self.assertEqual(reader.skip_damage(first), intact)
            rows = map(json.loads, self.varve("cat", name, "--numbers", code=2).splitlines())
            self.assertEqual([row["number"] for row in rows], list(range(intact, 55)))
            if intact == 10:
                self.assertIn("has lost its last", self.varve("recover", name, "--json"))
            self.varve("verify", name, code=2)
            self.varve("backup", name, "--into", "b", code=2)
            self.varve("salvage", name, "--replace", code=2)
            numbers = self.numbers("cat", name)
            self.assertEqual(len(numbers), 55 - intact)
            self.assertGreater(numbers[0], 55)

    def test_a_log_that_ends_among_dropped_records_has_lost_durable_ones(self):
        self.zeroed("short", 53, 1016, 4100)
        self.assertIn("committed-end-ahead", self.varve("verify", "short", code=2))
        self.varve("backup", "short", "--into", "b", code=2)
        self.assertRaisesRegex(varve.Error, "first_record shows", varve.open_log, "short")
        varve.repair("short", yes=True)
        with open_short("short") as log:
            self.assertGreater(log.append(b"next"), 55)
        self.assertNotIn("first-record", self.varve("verify", "short", "--json"))

    def test_the_loss_of_a_lazy_drop_is_reported_until_it_is_repeated(self):
        for number, harm in (3, Path.unlink), (25, lambda path: path.write_bytes(bytes(544))):
            self.log.drop_before(number)
            self.log.close()
            harm(Path("wal/first_record"))
            self.assertIn("first-record-lost", self.varve("verify", "wal", "--json"))
            with self.assertWarnsRegex(UserWarning, f"starts at record {number // 10 * 10} again"):
                varve.open_log("wal").close()
            self.log = open_short("wal", lazy_drop=True)
            self.log.drop_before(number)
            self.assertNotIn("first-record", self.varve("verify", "wal", "--json"))


if __name__ == "__main__":
    unittest.main()
