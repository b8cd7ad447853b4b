# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the commands advise for a damaged store, and the monitoring of its backups."""

import json
import os
import re
import time
import unittest

from repair_user import LOGS, RepairTest, remove

RISKIER = r"varve\s+(salvage|restore|recover)|--fill-from"


class Advice(RepairTest):
    def said(self, *words):
        done = self.varve(*words, expect=None)
        self.assertNotEqual(done.returncode, 0, words)
        return " ".join((done.stdout + done.stderr).split())

    def damaged(self, kind):
        store = self.work / kind
        self.damage(store, self.make(kind, store)[3])
        return store

    def test_each_command_names_the_repair_and_nothing_riskier(self):
        for kind in LOGS:
            store = self.damaged(kind)
            commands = [("verify", store), ("cat", store), ("cat", "--strict", store),
                        ("sql", store, "select * from log")]
            commands += [("compact", store), ("job", "serve", store)] if kind == "tay2" else []
            for words in commands:
                with self.subTest(words):
                    said = self.said(*words)
                    self.assertIn(f"varve repair {store}", said)
                    self.assertNotRegex(said, RISKIER)

    def test_a_backup_is_taken_again_and_a_feed_is_started(self):
        store = self.damaged("jss")
        (store / "varve-feed.json").write_text("{}\n")
        self.varve("backup", store, "-o", "copy", expect=None)
        for verb in "verify", "cat":
            self.assertIn("start the feed", self.said(verb, store))
            self.assertIn("take a new one", self.said(verb, "copy"))

    def test_the_backup_of_a_log_beside_a_store_is_not_called_damaged(self):
        self.varve("init", "--as", "log", "log")
        self.varve("append", "log", "--lines", feed="one\n")
        self.varve("init", "--format", "arena", "store")
        moved = [one.rename(self.work / "log" / one.name) for one in self.work.glob("store/*")]
        self.assertIn("master.key", self.varve("info", "log", expect=3).stderr)
        keep = ("--into", "backups", "--keep-last", 1)
        self.varve("backup", "log", *keep, expect=3)
        for one in moved:
            one.rename(self.work / "store" / one.name)
        warning = self.varve("backup", "log", *keep).stderr
        self.assertIn("(log-beside-store); rename it to keep it for good, or delete it", warning)


class Monitoring(RepairTest):
    def problems(self, age="2d", expect=2):
        done = self.varve("verify", "backups", "--max-age", age, "--json", expect=expect)
        return {re.sub(r".*/|-.*", "", one["newest"]): [each["code"] for each in one["problems"]]
                for one in json.loads(done.stdout)["stores"]}

    def test_each_store_needs_a_recent_backup(self):
        self.backed_up("tay2")
        self.backed_up("jss")
        self.assertEqual(self.problems(expect=0), {"jss": [], "tay2": []})
        self.assertEqual(self.varve("verify", "backups", "--max-age", "2d", "-q").stdout, "")
        time.sleep(0.02)
        self.assertEqual(self.problems("10ms"), {"jss": ["too_old"], "tay2": ["too_old"]})

    def test_only_the_newest_backup_has_to_verify(self):
        self.backed_up("tay2")
        store, extents = self.backed_up("jss")
        self.damage(next(self.work.glob("backups/jss-*/jss")), extents[3])
        self.assertEqual(self.problems(), {"jss": ["unverified"], "tay2": []})
        self.varve("backup", store, "--into", "backups")
        self.problems(expect=0)

    def test_a_backup_that_is_kept_for_a_loss_fails_until_it_is_removed(self):
        store, _ = self.backed_up("jss")
        remove(store)
        self.make("jss", store, 1)
        self.varve("backup", store, "--into", "backups", "--keep-last", 1)
        self.assertEqual(self.problems(), {"jss": ["unexplained_loss"]})
        remove(min(self.work.glob("backups/*")))
        self.problems(expect=0)

    def test_a_loss_that_the_operator_has_accepted_is_no_failure(self):
        store, _ = self.backed_up("jss")
        first = next(self.work.glob("backups/*"))
        self.add("jss", store, 3)
        self.varve("backup", store, "--into", "backups")
        self.varve("repair", store, "--restore", first, "--yes", expect=1)
        self.varve("backup", store, "--into", "backups")
        self.assertEqual(len(list(self.work.glob("backups/*/varve-keep"))), 1)
        self.problems(expect=0)

    def test_a_queue_that_was_created_again_fails(self):
        store, _ = self.backed_up("tay2")
        remove(store)
        self.make("tay2", store, 1)
        self.varve("backup", store, "--into", "backups", "--keep-last", 1)
        self.assertEqual(self.problems(), {"tay2": ["unexplained_loss"]})

    def test_a_return_to_the_kept_backup_ends_the_warning(self):
        store, _ = self.backed_up("jss")
        first = next(self.work.glob("backups/*/jss"))
        remove(store)
        self.make("jss", store, 1)
        self.varve("backup", store, "--into", "backups")
        self.varve("repair", store, "--restore", first, "--yes", expect=1)
        self.add("jss", store, 3)
        self.assertNotIn("--restore", self.varve("repair", store, "--backups", "backups").stdout)
        self.varve("backup", store, "--into", "backups")
        self.problems(expect=0)

    def night(self, store):
        self.varve("backup", store, "--into", "backups", "--keep-last", 2)

    def test_a_loss_after_a_restore_is_not_that_of_the_abandoned_history(self):
        for kind in "jss", "tay2":
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                older = next(self.work.glob("backups/*"))
                self.add(kind, store, 20)
                self.night(store)
                self.repair(store, "--restore", older, "--yes", expect=1)
                os.truncate(store / extents[7].file, extents[7].begin)
                (store / ".varve-end").unlink(missing_ok=True)  # with it, a cut queue is damaged
                self.night(store)
                self.assertTrue(older.exists())
                self.assertEqual(self.problems(), {kind: ["unexplained_loss"]})
            remove(*self.work.iterdir())

    def test_consent_to_a_loss_that_no_backup_had_covers_no_later_one(self):
        store, _ = self.backed_up("jss")
        self.varve("seal", store)
        for number in 20, 21:
            self.add("jss", store, number)
            self.varve("seal", store)
        (store / "seg_0000000003.jss").unlink()
        self.repair(store, "--backups", "backups", "--yes", expect=1)
        remove(*sorted(store.glob("*.jss"))[2:])
        self.night(store)
        self.assertEqual(self.problems(), {"jss": ["unexplained_loss"]})

    def test_a_backup_with_the_last_intact_side_file_fails(self):
        store = self.work / "tay2"
        self.make("tay2", store, 1)
        self.varve("job", "pause", store, "default")
        self.night(store)
        remove(*store.glob(".varve-policies*"))
        self.night(store)
        self.assertEqual(self.problems(), {"tay2": ["unexplained_loss"]})

    def test_a_moved_store_continues_its_series_and_a_namesake_does_not(self):
        def series():
            done = self.varve("verify", "backups", "--max-age", "2d", "--json")
            return len(json.loads(done.stdout)["stores"])

        store, _ = self.backed_up("jss")
        for name in "moved", "other":
            (self.work / name).mkdir()
        store.symlink_to(store.rename(self.work / "moved/jss"))
        self.varve("backup", store, "--into", "backups")
        self.assertEqual(series(), 1)
        self.make("jss", self.work / "other/jss", 1)
        remove(self.work / "moved")
        self.varve("backup", "other/jss", "--into", "backups")
        self.assertEqual(series(), 2)

    def test_a_directory_without_backups_fails(self):
        (self.work / "backups").mkdir()
        self.varve("verify", "backups", "--max-age", "2d", expect=66)


if __name__ == "__main__":
    unittest.main()
