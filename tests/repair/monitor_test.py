# SPDX-License-Identifier: MIT OR Apache-2.0
"""When the monitor of the backups fails, and what `repair` says of them on a new machine."""

import json
import shlex
import shutil
import subprocess
import unittest

from repair_user import ALL, RepairTest, remove
from stores import INIT, RECORDS, copy, formats

KEEP = ("--into", "backups", "--keep-last", 2, "--keep-daily", 7)


class Monitor(RepairTest):
    def monitor(self, store, expect):
        self.varve("backup", store, *KEEP)
        return self.varve("verify", "--quiet", "--max-age", "1h", "backups", expect=expect).stdout

    def accept_gaps(self, store):
        for gap in json.loads(self.varve("gaps", store, "--json").stdout)["gaps"]:
            self.varve("gaps", store, "--accept", gap["id"])

    def test_a_gap_fails_it_only_while_it_is_open(self):
        for number in (0, 3):
            with self.subTest(number):
                store, extents = self.backed_up("jss")
                (kept,) = self.work.glob("backups/*")
                self.damage(store, extents[number])
                self.repair(store, "--yes", expect=1)
                self.assertIn(kept.name, self.monitor(store, 2))
                self.accept_gaps(store)
                for _ in range(3):
                    self.monitor(store, 0)
                self.assertTrue(kept.exists())
                remove(*self.work.iterdir())

    def test_frequent_backups_stop_warning_of_an_accepted_loss(self):
        store, extents = self.backed_up("jss")
        self.damage(store, extents[1])
        self.repair(store, "--yes", expect=1)
        for _ in range(2):
            self.assertIn("is kept", self.varve("backup", store, *KEEP).stderr)
        self.accept_gaps(store)
        self.varve("backup", store, *KEEP)
        self.assertNotIn("is kept", self.varve("backup", store, *KEEP).stderr)
        self.assertIn("is kept", self.varve("backup", store, *KEEP[:4]).stderr)

    def test_a_closed_gap_excuses_no_other_loss(self):
        store, extents = self.backed_up("jss")
        self.damage(store, extents[1])
        self.repair(store, "--yes", expect=1)
        self.accept_gaps(store)
        (store / extents[-1].file).unlink()
        self.monitor(store, 2)

    def test_an_accepted_loss_stays_accepted_when_the_store_moves(self):
        store, _ = self.backed_up("tay2")
        (older,) = self.work.glob("backups/*")
        self.add("tay2", store, RECORDS)
        self.monitor(store, 0)
        self.repair(store, "--restore", older, "--yes", expect=1)
        self.monitor(store, 0)
        copy(store, self.work / "moved")
        remove(store)
        (self.work / "moved").rename(store)
        self.monitor(store, 0)

    def test_stores_of_one_name_that_were_created_at_once_are_two_stores(self):
        stores = [self.work / node / "log" for node in "ab"]
        births = {"unequal", "at first"}
        while len(births) > 1:
            for store in stores:
                shutil.rmtree(store, ignore_errors=True)
                store.mkdir(parents=True)
            births = set(subprocess.check_output(["stat", "-c", "%w", *stores]).splitlines())
        for store in stores:
            self.varve("init", "--as", "log", store)
            self.varve("backup", store, *KEEP)
        report = json.loads(self.varve("verify", "--max-age", "1h", "--json", "backups").stdout)
        self.assertEqual([one["origin"] for one in report["stores"]], list(map(str, stores)))

    def test_each_advice_for_a_wiped_store_ends_the_failure(self):
        for kind in formats("arena", "tay2", "kladde"):
            for accepts in (True, False):
                with self.subTest(kind, accepts=accepts):
                    store = self.work / kind
                    self.make(kind, store, 2)
                    self.monitor(store, 0)
                    (kept,) = self.work.glob("backups/*")
                    remove(store)
                    self.varve("init", "--format", *INIT[kind], store)
                    self.add(kind, store, 5)
                    failure = " ".join(self.monitor(store, 2).split())
                    self.assertIn("to accept that, rename or delete it", failure)
                    lines = self.repair(store, "--backups", "backups", expect=0)
                    said = " ".join(" ".join(lines).split())
                    self.assertIn(f"to accept that, rename or delete backups/{kept.name};", said)
                    if accepts:
                        kept.rename(f"{kept}.kept")
                    else:
                        self.repair(*shlex.split(said.split("`")[1])[2:], expect=1)
                    self.monitor(store, 0)
                    remove(*self.work.iterdir())

    def test_the_way_back_passes_over_a_newer_backup_that_is_ruined(self):
        store, _ = self.backed_up("tay2")
        (kept,) = self.work.glob("backups/*")
        remove(*store.rglob("*.tay"))
        self.varve("backup", store, *KEEP, expect=2)
        remove(store)
        self.varve("init", "--format", *INIT["tay2"], store)
        self.add("tay2", store, 5)
        self.assertIn(".unverified is kept", self.monitor(store, 2))
        said = " ".join(" ".join(self.repair(store, "--backups", "backups", expect=0)).split())
        self.assertIn(f"rename or delete backups/{kept.name};", said)
        self.repair(*shlex.split(said.split("`")[1])[2:], expect=1)

    def test_a_backup_that_was_written_to_fails_it(self):
        for kind in formats("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, _ = self.backed_up(kind)
                (backup,) = self.work.glob("backups/*")
                self.add(kind, backup / kind, RECORDS)
                self.varve("restore", backup, "-o", "restored", expect=2)
                failure = self.varve("verify", "--max-age", "1h", "backups", expect=2).stdout
                self.assertIn("cannot be restored", " ".join(failure.split()))
                self.add(kind, store, RECORDS)
                self.varve("backup", store, *KEEP)
                newest = max(self.work.glob("backups/*"))
                self.varve("verify", "--max-age", "1h", newest)
                remove(*self.work.iterdir())

    def test_the_option_needs_a_series_and_a_day(self):
        store, _ = self.backed_up("jss")
        self.varve("backup", store, "-o", "copy", "--keep-daily", 7, expect=64)
        self.varve("backup", store, "--into", "backups", "--keep-daily", 0, expect=64)
        self.varve("backup", store, "--into", "backups", "--keep-daily", 7)
        self.assertEqual(len(list(self.work.glob("backups/*"))), 1)


class NewMachine(RepairTest):
    def test_a_directory_stands_for_the_newest_good_backup_of_a_missing_store(self):
        store, extents = self.backed_up("tay2")
        self.add("tay2", store, RECORDS)
        self.varve("backup", store, "--into", "backups")
        self.damage(store, extents[1])
        self.varve("backup", store, "--into", "backups", expect=2)
        lines = self.repair("jobs", "--restore", "backups", expect=2)
        self.assertRegex(" ".join(lines), "000003.* was passed over")
        self.consent(lines)
        self.assertEqual(self.held(self.work / "jobs"), RECORDS + 1)
        self.varve("repair", "jobs", "--restore", "backups", "--yes", expect=66)

    def test_the_backup_of_an_empty_store_is_called_that(self):
        for kind in formats("arena", "jss", "tay2"):
            with self.subTest(kind):
                self.varve("init", "--format", *INIT[kind], kind)
                for is_empty in (True, False):
                    self.varve("backup", kind, *KEEP)
                    plan = " ".join(" ".join(self.repair("new", "--restore", "backups",
                                                         expect=2)).split())
                    self.assertEqual("the backup of an empty store" in plan, is_empty)
                    self.add(kind, self.work / kind, 0)
                remove(*self.work.iterdir())

    def test_a_damaged_backup_is_not_advised_again(self):
        store, extents = self.backed_up("jss")
        (backup,) = self.work.glob("backups/*")
        self.damage(backup / "jss", extents[1])
        refusal = self.varve("repair", store, "--restore", backup, expect=2).stderr
        self.assertIn("name another backup", refusal)
        self.varve("salvage", backup, "-o", "new", expect=2)
        self.assertEqual(self.records_in("jss", self.work / "new"), ALL - {1})

    def test_the_name_selects_one_of_several_stores(self):
        self.backed_up("tay2")
        self.backed_up("kladde")
        (self.work / "new").mkdir()
        self.varve("repair", "new/other", "--restore", "backups", "--yes", expect=64)
        self.repair("new/kladde", "--restore", "backups", "--yes", expect=1)
        self.assertEqual(self.records_in("kladde", self.work / "new/kladde"), ALL)

    def test_the_backup_from_before_a_wipe_or_a_rollback_is_named_first(self):
        for kind in formats("arena", "tay2", "kladde"):
            for is_wiped in (True, False):
                with self.subTest(kind, is_wiped=is_wiped):
                    store = self.work / kind
                    self.make(kind, store, 1)
                    copy(store, self.work / "older")
                    self.add(kind, store, 1)
                    self.varve("backup", store, *KEEP)
                    remove(store)
                    if is_wiped:
                        self.varve("init", "--format", *INIT[kind], store)
                    else:
                        (self.work / "older").rename(store)
                    for _ in range(3):
                        self.varve("backup", store, *KEEP)
                    remove(store)
                    shutil.move(self.work / "backups", self.work / "fetched")
                    for words in (store, "--backups"), ("elsewhere", "--restore"):
                        said = " ".join(self.repair(*words, "fetched", expect=2))
                        self.repair(*shlex.split(said.split("`")[1])[2:], expect=1)
                        self.assertEqual(self.records_in(kind, self.work / words[0]), {0, 1})
                    remove(*self.work.iterdir())


if __name__ == "__main__":
    unittest.main()
