# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backups and cursors that are older than more truncations than a generation's name lists."""
import random
import unittest
from pathlib import Path

import varve
from routine import Routine
from short_logs import create_short


class ManyTruncations(Routine):
    def setUp(self):
        super().setUp()
        self.raft = create_short("raft", 10200)
        self.addCleanup(self.raft.close)
        self.noise = random.Random(1)
        self.grow(5)

    def grow(self, count):
        for _ in range(count):
            self.raft.append(self.noise.randbytes(1000))

    def replace_last(self, times):
        for _ in range(times):
            self.raft.truncate_from(self.raft.numbers().stop - 1)
            self.grow(3)

    def lose_a_segment(self):
        self.replace_last(1)
        self.grow(40)
        self.night(store="raft")
        self.replace_last(8)
        self.raft.close()
        records = self.varve("cat", "raft")
        next(Path("raft").glob("gen-*/seg_2.bin")).unlink()
        return records

    def test_a_backup_still_fills_a_lost_segment(self):
        records = self.lose_a_segment()
        report = varve.repair("raft", "b")
        self.assertEqual((report["method"], report["outcome"]), ("fill", "repaired"))
        self.assertEqual(self.varve("cat", "raft"), records)

    def test_without_the_history_no_plan_discards_the_newer_records(self):
        self.lose_a_segment()
        Path("raft/.varve-truncations").unlink()
        plan = varve.repair("raft", "b")
        self.assertEqual((plan["method"], plan["outcome"]), ("salvage", "needs_consent"))

    def test_a_restored_log_keeps_its_history(self):
        self.replace_last(6)
        varve.repair("copy", restore=self.night(store="raft"), yes=True)
        self.assertEqual(Path("copy/.varve-truncations").read_bytes(),
                         Path("raft/.varve-truncations").read_bytes())

    def test_what_the_truncations_have_removed_is_no_loss(self):
        for keeps_history in True, False:
            self.night(store="raft")
            self.replace_last(6)
            if not keeps_history:
                Path("raft/.varve-truncations").unlink()
            self.night("--keep-last", 1, store="raft")
            self.assertEqual(len(list(Path("b").glob("raft-*"))), 1)

    def test_a_follower_notices_the_cut_although_its_last_records_are_the_same(self):
        follow = ("follow", "raft", "--cursor-file", "cursor", "--idle-exit=0")
        self.raft.append_batch([b"order 1", b"end of day", b"commit"])
        self.assertEqual(self.numbers(*follow), list(range(8)))
        self.raft.truncate_from(5)
        self.raft.append_batch([b"order 2", b"end of day", b"commit", b"spare"])
        self.replace_last(5)
        self.assertEqual(self.varve(*follow, code=66), "")


if __name__ == "__main__":
    unittest.main()
