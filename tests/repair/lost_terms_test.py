# SPDX-License-Identifier: MIT OR Apache-2.0
"""A queue that has lost its hidden files, or has been rolled back."""

import json
import unittest

from repair_user import RepairTest, remove
from stores import copy

KEEP = ("--into", "backups", "--keep-last", 2)
MONITOR = ("verify", "--quiet", "--max-age", "1h", "backups")


class QueueTest(RepairTest):
    def setUp(self):
        super().setUp()
        self.varve("init", "--as", "queue", "jobs")

    def add_job(self, *options):
        return self.varve("job", "add", "jobs", "--worker", "charge", *options).stdout.strip()

    def assert_quiet(self):
        self.assertEqual(self.varve("backup", "jobs", *KEEP).stderr, "")
        self.varve(*MONITOR)


class LostTerms(QueueTest):
    def locks(self):
        listed = self.varve("job", "list", "jobs", "--long", "--json").stdout.splitlines()
        return sorted(json.loads(line).get("lock") or "" for line in listed)

    def lose_terms(self):
        remove(*self.work.glob("jobs/.varve-terms*"))

    def assert_reported_and_repaired(self, wanted, doubtful=()):
        for _ in range(4):  # more than are kept
            self.assertIn("locks and expiries", self.varve("backup", "jobs", *KEEP).stderr)
        self.assertIn("locks and expiries", " ".join(self.varve(*MONITOR, expect=2).stdout.split()))
        plan = self.plan("jobs", "--backups", "backups")["consequences"]
        self.assertEqual([item["job_id"] for one in plan for item in one.get("items", [])],
                         list(doubtful))
        said = self.consent(self.repair("jobs", "--backups", "backups", expect=2))
        self.assertEqual("Lost: the locks and expiries" in said[-1], bool(doubtful))
        self.assertEqual(self.locks(), wanted)
        self.assert_left_alone("jobs", "--backups", "backups")
        self.assert_quiet()

    def test_they_return_from_the_backup(self):
        self.add_job("--lock", "a")
        self.add_job()
        self.assert_quiet()
        self.lose_terms()
        self.assert_reported_and_repaired(["", "a"])

    def test_new_files_neither_hide_the_loss_nor_lose_their_own(self):
        self.add_job("--lock", "a")
        self.assert_quiet()
        newer = self.add_job("--lock", "c")
        self.lose_terms()
        for _ in range(3):
            self.add_job("--lock", "b")
        self.assert_reported_and_repaired(["", "a", "b", "b", "b"], [newer])

    def test_those_of_ended_jobs_are_no_loss(self):
        job = self.add_job("--lock", "a")
        self.assert_quiet()
        self.varve("job", "cancel", "jobs", job)
        self.lose_terms()
        self.assert_quiet()
        self.assert_left_alone("jobs", "--backups", "backups")

    def test_a_restore_of_an_older_backup_is_no_such_loss(self):
        self.add_job()
        self.assert_quiet()
        (older,) = self.work.glob("backups/*")
        self.add_job("--lock", "a")
        self.assert_quiet()
        self.repair("jobs", "--restore", older, "--yes", expect=1)
        self.assertNotIn("locks", self.varve("backup", "jobs", *KEEP).stderr)
        self.varve(*MONITOR)


class WithoutHiddenFiles(QueueTest):
    def test_the_writer_starts_after_a_fill_and_after_a_restore(self):
        self.add_job()
        self.varve("job", "pause", "jobs", "other")
        self.assert_quiet()
        remove(*self.work.glob("jobs/.*"))
        self.varve("backup", "jobs", *KEEP)
        for way in ("--backups", "backups"), ("--restore", max(self.work.glob("backups/*"))):
            with self.subTest(way[0]):
                said = self.repair("jobs", *way, "--yes", expect=1)
                self.assertIn("start its writer", said[-1])
                self.add_job()
                remove(self.work / "jobs")


class RolledBack(QueueTest):
    def test_no_way_back_denies_the_jobs_that_followed_the_backup(self):
        self.add_job()
        copy(self.work / "jobs", self.work / "snapshot")
        self.add_job()
        self.assert_quiet()
        (backup,) = self.work.glob("backups/*")
        for way in ("--jobs-from", "--restore"):
            with self.subTest(way):
                remove(self.work / "jobs", *self.work.glob("jobs.before-*"))
                copy(self.work / "snapshot", self.work / "jobs")
                said = self.repair("jobs", way, backup, "--yes", expect=1)
                self.assertIn("Lost: an unknown number of unlisted jobs.", said[-1])


if __name__ == "__main__":
    unittest.main()
