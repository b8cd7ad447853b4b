# SPDX-License-Identifier: MIT OR Apache-2.0
"""Queues that Tay has checkpointed, whose state lies in an index and in several epochs."""
import json
import os
import shutil
import unittest
from pathlib import Path

from repair_user import RepairTest, remove

SHARED = Path(os.environ.get("VARVE_SHARED_DIR", Path(__file__).resolve().parents[3] / "shared"))
BASE = "segments/00000000000000000001.tay"
TAIL = "segments/00000000000000000002.tay"
FIRST_RECORD = 74
ENDED = {"completed", "cancelled", "discarded"}


def flip(file, offset, mask=4):
    data = bytearray(file.read_bytes())
    data[offset] ^= mask
    file.write_bytes(data)


@unittest.skipUnless((SHARED / "samples/tay").is_dir(), "needs the shared samples")
class Checkpoint(RepairTest):
    def begin(self, sample="r2.1-shared-epochs"):
        for entry in self.work.iterdir():
            remove(entry)
        self.store = self.work / "q"
        shutil.copytree(SHARED / "samples/tay" / sample, self.store, copy_function=shutil.copyfile)
        for entry in [self.store, *self.store.rglob("*/")]:
            entry.chmod(0o755)
        *others, self.current = sorted((self.store / "epochs").iterdir(),
                                       key=lambda epoch: (epoch / TAIL).exists())
        self.older = others[0] if others else None
        self.before = self.jobs()

    def rows(self, *words):
        return [json.loads(line) for line in self.varve(*words).stdout.splitlines()]

    def jobs(self):
        return {one["job_id"]: (one["state"], one.get("result"))
                for one in self.rows("state", self.store)}

    def back_up(self):
        self.varve("backup", self.store, "--into", "backups")

    def back_up_another_epoch(self):
        shutil.copytree(self.store, self.work / "aside")
        self.varve("compact", self.store, "--retention", "infinity")
        self.back_up()
        remove(self.store)
        (self.work / "aside").rename(self.store)

    def damage_first(self, mark):
        record = next(one for one in self.rows("cat", self.store) if mark in json.dumps(one))
        flip(next(self.store.glob(f"epochs/*/{BASE}")), record["at"]["offset"] + 30)

    def repaired(self, *words):
        done = self.varve("repair", self.store, "--yes", "--list", *words, expect=None)
        self.varve("verify", self.store)
        return " ".join(done.stdout.split())

    def test_a_backup_fills_each_epoch(self):
        for number, harm in enumerate((lambda: flip(self.older / BASE, FIRST_RECORD),
                                       lambda: flip(self.current / BASE, FIRST_RECORD),
                                       lambda: remove(self.older / BASE))):
            with self.subTest(number):
                self.begin()
                self.back_up()
                harm()
                self.assertIn("Nothing was lost", self.repaired("--backups", "backups"))
                self.assertEqual(self.jobs(), self.before)

    def test_files_that_the_engine_has_removed_are_not_a_loss(self):
        self.begin()
        shutil.copy(self.current / TAIL, self.older / TAIL)
        shutil.copy(self.current / "RECOVERY", self.older)
        self.back_up()
        remove(self.older / TAIL, self.older / "RECOVERY")
        self.assert_left_alone(self.store, "--backups", "backups")
        flip(self.current / BASE, FIRST_RECORD)
        self.assertIn("Nothing was lost", self.repaired("--backups", "backups"))

    def test_a_wrong_byte_in_the_manifest_loses_nothing(self):
        for offset in 0, 4, 9, 300, 2000, -1:
            with self.subTest(offset):
                self.begin()
                flip(self.current / "MANIFEST", offset, 0x5A)
                self.assertIn("Nothing was lost", self.repaired())
                self.assertEqual(self.jobs(), self.before)

    def test_older_epochs_keep_their_jobs_without_the_index(self):
        for name in "MANIFEST", "RECOVERY":
            with self.subTest(name):
                self.begin()
                remove(self.current / name)
                self.repaired()
                after = self.jobs()
                self.assertEqual({job: after.get(job) for job in self.before}, self.before)
                held = self.rows("job", "list", self.store, "--held", "--json")
                self.assertEqual({one["job_id"] for one in held},
                                 {job for job, (state, _) in after.items() if state not in ENDED})

    def test_a_backup_of_another_epoch_has_the_lost_job(self):
        for epoch in "older", "current":
            with self.subTest(epoch):
                self.begin()
                self.back_up_another_epoch()
                flip(getattr(self, epoch) / BASE, FIRST_RECORD)
                self.assertNotIn("unlisted", self.repaired("--backups", "backups"))
                self.assertEqual(self.jobs(), self.before)

    def test_a_backup_has_the_jobs_of_a_deleted_epoch(self):
        self.begin()
        self.back_up()
        remove(self.older)
        self.repaired("--backups", "backups")
        self.assertEqual(self.jobs(), self.before)

    def test_the_index_names_what_is_lost(self):
        for mark, name in (("schedule_membership", "the schedule 'weekly'"),
                           ("retry_at", "the gate")):
            with self.subTest(name):
                self.begin("r2.1-gate-indexed")
                self.damage_first(mark)
                report = self.repaired()
                self.assertIn(name, report)
                self.assertNotIn("unlisted", report)

    def test_without_an_index_only_a_backup_names_a_lost_schedule(self):
        for words, text in (((), "as may a schedule or gate"),
                            (("--backups", "backups"), "the schedule 'weekly'")):
            with self.subTest(words):
                self.begin("r2.1-gate-indexed")
                self.back_up()
                self.varve("compact", self.store, "--retention", "infinity")
                self.damage_first("schedule_membership")
                self.assertIn(text, self.repaired(*words))
                self.assertEqual(self.rows("state", self.store, "--schedules"), [])

    def test_a_compaction_counts_the_index_and_the_older_epochs(self):
        self.begin()
        sizes = sum(one.stat().st_size for one in self.store.glob("epochs/**/*") if one.is_file())
        sizes -= (self.current / "MANIFEST").stat().st_size
        report = json.loads(self.varve("compact", self.store, "--json").stdout)
        self.assertEqual(report["detail"]["bytes_before"], sizes)

    def test_a_failure_without_a_text_is_shown_by_its_code(self):
        self.begin("r2.1-gate")
        listed = self.varve("job", "list", self.store, "--error", "unavailable").stdout
        self.assertIn("its dependency was unavailable", listed)
        [job, *_] = self.rows("job", "list", self.store, "--error", "unavailable", "--json")
        self.assertIn("its dependency was unavailable",
                      self.varve("job", "show", self.store, job["job_id"]).stdout)


if __name__ == "__main__":
    unittest.main()
