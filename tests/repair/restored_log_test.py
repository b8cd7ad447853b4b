# SPDX-License-Identifier: MIT OR Apache-2.0
"""A restored, repaired or older log never gives the numbers of its lost end to new records."""
import json
import os
import random
import shutil
import unittest
from pathlib import Path

import varve
from routine import Routine, rot
from short_logs import create_not_standalone, create_short

FRAME_BYTES = 1016


def last_segment(store):
    return max(path for path in Path(store).rglob("seg_*.bin") if "lost+found" not in path.parts)


def records(numbers):
    return [random.Random(n).randbytes(1000) for n in numbers]


class RestoredLog(Routine):
    def standalone(self, name):
        log = create_short(name, 10200)
        self.addCleanup(log.close)
        for record in records(range(25)):
            log.append(record)
        return log

    def assert_refuses_a_damaged_end(self, store):
        """Zeros over the last record and the end marker look like an unfinished write."""
        self.varve("verify", store)
        segment = last_segment(store)
        with segment.open("r+b") as file:
            os.pwrite(file.fileno(), bytes(600), segment.read_bytes().index(records([24])[0]) + 500)
        with self.assertRaises(varve.Error) as refused:
            varve.open_log(store)
        self.assertEqual(refused.exception.reason, "corrupt-committed")
        self.assertIn("committed-end-ahead", self.varve("verify", store, code=2))

    def test_the_backup_of_a_live_log_is_restored_with_its_durable_end(self):
        log = self.standalone("live")
        backup = self.night(store="live")
        self.assertEqual(list(backup.rglob("committed_end")), [])
        log.close()
        for store in "live", "elsewhere":
            varve.repair(store, restore=backup, yes=True)
            self.assert_refuses_a_damaged_end(store)

    def test_so_is_a_log_that_is_not_standalone_or_has_a_generation(self):
        with create_not_standalone("older", 10200) as log:
            log.append_batch(records(range(26)))
            log.truncate_from(25)
        varve.repair("restored", restore=self.night(store="older"), yes=True)
        self.assert_refuses_a_damaged_end("restored")

    def test_a_restore_raises_a_note_that_was_out_of_date(self):
        with self.standalone("stale") as log:
            log.truncate_from(24)
            note = next(Path("stale").rglob("committed_end"))
            earlier = note.read_bytes()
            log.append(records([24])[0])
        note.write_bytes(earlier)
        varve.repair("restored", restore=self.night(store="stale"), yes=True)
        self.assert_refuses_a_damaged_end("restored")

    def test_a_restore_vouches_for_no_damaged_end(self):
        self.standalone("rotten").close()
        Path("rotten/committed_end").unlink()
        rot(last_segment("rotten"), FRAME_BYTES + 100)
        self.varve("backup", "rotten", "--into", "b", code=2)
        self.varve("restore", next(Path("b").glob("*.unverified")), "-o", "restored")
        self.assertRaises(varve.Error, varve.open_log, "restored")

    def test_each_method_of_repair_notes_the_durable_end(self):
        for method in "salvage", "fill", "recover":
            with self.subTest(method):
                self.standalone(method).close()
                backups = self.night(store=method).parent if method == "fill" else None
                Path(method, "committed_end").unlink()
                if method == "recover":
                    with last_segment(method).open("r+b") as file:
                        os.pwrite(file.fileno(), last_segment(method).read_bytes()[:100],
                                  5 * FRAME_BYTES)
                else:
                    rot(Path(method, "seg_0.bin"))
                self.assertEqual(varve.repair(method, backups, yes=True)["method"], method)
                self.assert_refuses_a_damaged_end(method)

    def test_a_salvage_into_a_new_log_does_too(self):
        self.standalone("source").close()
        self.varve("salvage", "source", "-o", "new")
        self.assert_refuses_a_damaged_end("new")


class UnprovenFill(Routine):
    def take(self, name, limit=100):
        with varve.Consumer("orders", name) as consumer:
            batch = [bytes(record.payload) for record in consumer.read_batch(limit=limit)]
            consumer.commit()
        return batch

    def fork(self):
        """Both histories have a commit marker as record 7, and the store loses its end."""
        with create_short("orders", 10200) as log:
            log.append_batch([b"order 1", b"commit", b"order 2", b"commit"])
        shutil.copytree("orders", "common")
        with varve.open_log("orders") as log:
            log.append_batch([b"order 3", b"commit", b"order 4", b"commit"])
        backup = self.night(store="orders")
        shutil.rmtree("orders")
        os.rename("common", "orders")
        with varve.open_log("orders") as log:
            log.append_batch([b"order 7", b"commit", b"order 8", b"commit"])
        self.assertEqual([len(self.take("fast")), len(self.take("slow", 3))], [8, 3])
        segment = Path("orders/seg_0.bin")
        os.truncate(segment, segment.read_bytes().index(b"order 7") - 16)
        return backup

    def fill(self, backup, *more):
        said = self.varve("salvage", "orders", "--fill-from", backup, "--fill-unproven", "--json",
                          *more, code=2)
        return {one["code"]: one for one in
                json.loads(said.splitlines()[-1])["detail"]["consequences"]}

    def assert_only_the_fast_consumer_goes_back(self, planned):
        repeats = planned["records_repeat"]
        self.assertEqual((int(repeats["count"]), repeats["items"]), (4, ["fast"]))
        filled = [b"order 3", b"commit", b"order 4", b"commit"]
        self.assertEqual(self.take("fast"), filled)
        self.assertEqual(self.take("slow"), [b"commit"] + filled)
        self.assertEqual(self.take("fast"), [])

    def test_a_consumer_takes_the_unproven_records(self):
        backup = self.fork()
        place = Path("orders/consumers/fast.place").read_bytes()
        planned = self.fill(backup)
        self.assertEqual(Path("orders/consumers/fast.place").read_bytes(), place)
        self.fill(backup, "--replace")
        self.assert_only_the_fast_consumer_goes_back(planned)

    def test_also_if_the_records_get_new_numbers(self):
        backup = self.fork()
        for store in Path("orders"), backup / "orders":
            rot(store / "seg_0.bin", 18)
        planned = self.fill(backup / "orders", "--replace")
        self.assertIn("numbers_change", planned)
        self.assertEqual(int(planned["consumers_stay"]["count"]), 1)
        self.assert_only_the_fast_consumer_goes_back(planned)


if __name__ == "__main__":
    unittest.main()
