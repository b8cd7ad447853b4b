# SPDX-License-Identifier: MIT OR Apache-2.0
"""Which backups `varve repair` uses for a store that was moved or copied, or has a namesake."""

import itertools
import os
import tempfile
import unittest
from pathlib import Path

from repair_user import ALL, LOGS, RepairTest, remove
from stores import INIT, Extent, copy, formats, text_of


def move_to_another_disk(source, target):
    copy(source, target)
    remove(source)


class MovedStore(RepairTest):
    def backed_up_at(self, kind, store, numbers):
        store.parent.mkdir()
        self.varve("init", "--format", *INIT[kind], store)
        for number in numbers:
            self.add(kind, store, number)
        self.varve("backup", store, "--into", store.parent.parent / "backups")
        return store

    def assert_restored_after_destruction(self, kind, store, after_a_night=True):
        """No record is left by which the store could be compared with a backup."""
        backups = store.parent / "backups"
        os.truncate(store if kind == "kladde" else self.segment_of(kind, store), 100)
        if after_a_night:
            self.varve("backup", store, "--into", backups, expect=None)
        self.consent(self.repair(store, "--backups", backups, expect=2))
        self.assertEqual(self.records_in(kind, store), {0, 1})

    def test_a_link_at_the_former_path_hides_no_backup(self):
        for kind, how, after_a_night in itertools.product(
                (*formats(*LOGS), "kladde"), (os.rename, move_to_another_disk), (False, True)):
            with self.subTest(kind=kind, how=how.__name__, after_a_night=after_a_night):
                home = Path(tempfile.mkdtemp(dir=self.work))
                former = self.backed_up_at(kind, home / "a" / kind, (0, 1))
                how(former, home / kind)
                former.symlink_to(home / kind)
                self.assert_restored_after_destruction(kind, home / kind, after_a_night)

    def test_a_namesake_that_has_stayed_hides_no_backup_of_a_moved_store(self):
        for kind, how, its_records in itertools.product(
                (*formats(*LOGS), "kladde"), (os.rename, move_to_another_disk), ((), (20, 21))):
            with self.subTest(kind=kind, how=how.__name__, its_records=its_records):
                home = Path(tempfile.mkdtemp(dir=self.work))
                former = self.backed_up_at(kind, home / "a" / kind, (0, 1))
                self.backed_up_at(kind, home / "b" / kind, its_records)
                how(former, home / kind)
                self.assert_restored_after_destruction(kind, home / kind)

    def test_stores_that_were_moved_within_a_disk_differ_by_their_creation_times(self):
        for kind in (*formats(*LOGS), "kladde"):
            with self.subTest(kind):
                home = Path(tempfile.mkdtemp(dir=self.work))
                former = self.backed_up_at(kind, home / "a" / kind, (0, 1))
                self.backed_up_at(kind, home / "b" / kind, (20, 21)).rename(home / "other")
                self.assert_restored_after_destruction(kind, former.rename(home / kind))

    def test_a_store_that_is_lost_after_its_moves_is_restored(self):
        for kind, has_failed in itertools.product((*formats(*LOGS), "kladde"), (False, True)):
            with self.subTest(kind=kind, has_failed=has_failed):
                home = Path(tempfile.mkdtemp(dir=self.work))
                for place in "abc":
                    (home / place).mkdir()
                store = home / "a" / kind
                extents = self.make(kind, store)
                for place in "bc":
                    self.varve("backup", store, "--into", home / "backups")
                    store = store.rename(home / place / kind)
                if has_failed:
                    self.damage(store, extents[1])
                self.varve("backup", store, "--into", home / "backups",
                           expect=2 if has_failed else 0)
                remove(store)
                self.consent(self.repair(store, "--backups", home / "backups", expect=2))
                self.assertEqual(self.records_in(kind, store), ALL)

    def test_a_store_that_was_replaced_after_its_move_is_not_filled_from_before_the_move(self):
        for kind, how in itertools.product(formats(*LOGS), (os.rename, move_to_another_disk)):
            with self.subTest(kind=kind, how=how.__name__):
                home = Path(tempfile.mkdtemp(dir=self.work))
                store, backups = home / kind, home / "backups"
                how(self.backed_up_at(kind, home / "a" / kind, (0,)), store)
                self.add(kind, store, 1)
                self.varve("backup", store, "--into", backups)
                remove(store)
                self.varve("init", "--format", *INIT[kind], store)
                self.varve("backup", store, "--into", backups, "--keep-last", 7)
                lines = self.repair(store, "--backups", backups, "--yes", "--accept-unproven",
                                    expect=0)
                complete = next(backups.glob(f"{kind}-000002-*"))
                self.assertIn(f"--restore {complete}", " ".join(" ".join(lines).split()))
                self.varve("verify", backups, "--max-age", "1h", expect=2)
                self.repair(store, "--restore", complete, "--yes", expect=1)
                self.assertEqual(self.records_in(kind, store), {0, 1})

    def test_a_failed_backup_of_a_copied_store_hides_none_of_the_original(self):
        for kind in (*formats(*LOGS), "kladde"):
            with self.subTest(kind):
                original, extents = self.backed_up(kind)
                store = self.work / "copied" / kind
                store.parent.mkdir(exist_ok=True)
                copy(original, store)
                self.damage(store, extents[1])
                self.varve("backup", store, "--into", "backups", expect=2)
                self.assertIn("Nothing was lost",
                              self.repair(store, "--backups", "backups", expect=0)[-1])
                self.assertEqual(self.records_in(kind, store), ALL)

    def test_a_store_that_was_moved_twice_keeps_the_backups_of_both_former_paths(self):
        for kind in (*formats(*LOGS), "kladde"):
            for how in os.rename, move_to_another_disk:
                with self.subTest(kind=kind, how=how.__name__):
                    home = self.work / f"{kind}-{how.__name__}"
                    paths = [home / place / kind for place in "abc"]
                    for path in paths:
                        path.parent.mkdir(parents=True)
                    self.make(kind, paths[0], 1)
                    for number in 1, 2:
                        self.add(kind, paths[number - 1], number)
                        self.varve("backup", paths[number - 1], "--into", home / "backups")
                        how(paths[number - 1], paths[number])
                    store = paths[-1]
                    os.truncate(store if kind == "kladde" else self.segment_of(kind, store), 100)
                    self.varve("backup", store, "--into", home / "backups", expect=None)
                    self.consent(self.repair(store, "--backups", home / "backups", expect=2))
                    self.assertEqual(self.records_in(kind, store), {0, 1, 2})

    def test_a_store_finds_the_backups_of_all_its_former_paths_and_names(self):
        journeys = ("a/one", "a/two"), ("a/one", "a/two", "a/three"), ("a/one", "b/one", "c/one")
        for kind, journey, after_a_night in itertools.product(
                (*formats(*LOGS), "kladde"), journeys, (False, True)):
            with self.subTest(kind=kind, journey=journey, after_a_night=after_a_night):
                home = Path(tempfile.mkdtemp(dir=self.work))
                for place in "abc":
                    (home / place).mkdir()
                store = home / journey[0]
                extents = self.make(kind, store)
                for path in journey[1:]:
                    self.varve("backup", store, "--into", home / "backups")
                    store = store.rename(home / path)
                self.damage(store, extents[1])
                if after_a_night:
                    self.varve("backup", store, "--into", home / "backups", expect=2)
                lines = self.repair(store, "--backups", home / "backups", expect=0)
                self.assertIn("Nothing was lost", lines[-1])
                self.assertEqual(self.records_in(kind, store), ALL)

    def test_a_renamed_store_finds_its_backups_among_those_of_its_successor(self):
        for kind in (*formats(*LOGS), "kladde"):
            with self.subTest(kind):
                path, extents = self.backed_up(kind)
                store = path.rename(self.work / f"old-{kind}")
                self.varve("init", "--format", *INIT[kind], path)
                self.varve("backup", path, "--into", "backups")
                self.damage(store, extents[1])
                self.varve("backup", store, "--into", "backups", expect=2)
                self.assertIn("Nothing was lost",
                              self.repair(store, "--backups", "backups", expect=0)[-1])
                self.assertEqual(self.records_in(kind, store), ALL)

    def test_logs_of_one_name_that_were_moved_or_copied_together_keep_their_own_backups(self):
        for how in copy, os.rename:
            with self.subTest(how.__name__):
                old, new = self.work / f"{how.__name__}-old", self.work / f"{how.__name__}-new"
                for node in "ab":
                    (old / node).mkdir(parents=True)
                    self.varve("init", "--as", "log", old / node / "log")
                    self.varve("append", "--lines", old / node / "log",
                               feed="".join(f"{node}-{text_of(one)}\n" for one in range(3)))
                    self.varve("backup", old / node / "log", "--into", old / "backups")
                how(old, new)
                self.damage_record("arena", new / "a/log", 1)
                self.varve("backup", new / "a/log", "--into", new / "backups", expect=2)
                lines = self.repair(new / "a/log", "--backups", new / "backups", expect=0)
                self.assertIn("Nothing was lost", lines[-1])

    def test_a_moved_or_copied_replica_is_not_restored_from_the_backup_of_another(self):
        for how in copy, os.rename:
            with self.subTest(how.__name__):
                old, new = self.work / f"{how.__name__}-old", self.work / f"{how.__name__}-new"
                for node in "ab":
                    (old / node).mkdir(parents=True)
                    self.varve("init", "--as", "log", old / node / "log")
                    self.varve("append", "--lines", old / node / "log", feed=text_of(0))
                self.varve("backup", old / "a/log", "--into", old / "backups")
                for node in "ab":
                    self.varve("append", "--lines", old / node / "log",
                               feed=f"{node}-{text_of(1)}\n{text_of(2)}\n")
                self.varve("backup", old / "b/log", "--into", old / "backups")
                how(old, new)
                self.damage_record("arena", new / "a/log", 1)
                self.varve("backup", new / "a/log", "--into", new / "backups", expect=2)
                self.consent(self.repair(new / "a/log", "--backups", new / "backups", expect=2))
                kept = self.varve("cat", new / "a/log", "--payload", "text").stdout
                self.assertEqual([text_of(one) in kept for one in range(3)], [True, False, True])

    def test_a_moved_clone_that_was_rolled_back_gets_no_record_of_another(self):
        for kind in "jss", "tay2":
            with self.subTest(kind):
                common, old, new = (self.work / f"{kind}-{one}" for one in ("1", "old", "new"))
                self.make(kind, common, 1)
                for number, node in enumerate("ab", 1):
                    (old / node).mkdir(parents=True)
                    copy(common, old / node / kind)
                    self.add(kind, old / node / kind, number)
                    self.varve("backup", old / node / kind, "--into", "backups")
                own = min(self.work.glob(f"backups/{kind}-*"))
                store = old.rename(new) / "a" / kind
                remove(store)
                copy(common, store)
                self.varve("backup", store, "--into", "backups")
                consent = "--yes", "--accept-unproven"
                lines = self.repair(store, "--backups", "backups", *consent, expect=0)
                self.assertIn("backups from other paths", " ".join(lines))
                self.repair(store, "--backups", own, *consent, expect=1)
                self.assertEqual(self.records_in(kind, store), {0, 1})

    def test_the_restore_of_a_moved_store_names_its_former_path(self):
        store, _ = self.backed_up("kladde")
        moved = self.work / "other/kladde"
        moved.parent.mkdir()
        store.rename(moved)
        os.truncate(moved, 100)
        lines = self.repair(moved, "--backups", "backups", expect=2)
        self.assertIn(f"made from {store};", " ".join(" ".join(lines).split()))

    def test_a_store_without_a_verified_backup_takes_nothing_of_its_namesake(self):
        for kind in LOGS:
            with self.subTest(kind):
                self.backed_up(kind)
                store = self.work / "other" / kind
                store.parent.mkdir(exist_ok=True)
                self.varve("init", "--format", *INIT[kind], store)
                for number in range(20, 24):
                    self.add(kind, store, number)
                self.damage_record(kind, store, 1)
                self.varve("backup", store, "--into", "backups", expect=2)
                self.repair(store, "--backups", "backups", "--yes", "--accept-unproven", expect=1)
                self.assertEqual(self.records_in(kind, store), {20, 22, 23})

    def test_a_namesake_that_nothing_refutes_does_not_prevent_a_salvage(self):
        for kind in (*LOGS, "kladde"):
            with self.subTest(kind):
                self.varve("init", "--format", *INIT[kind], kind)
                self.varve("backup", kind, "--into", "backups")
                store = self.work / "other" / kind
                store.parent.mkdir(exist_ok=True)
                self.varve("init", "--format", *INIT[kind], store)
                for number in range(20, 24):
                    self.add(kind, store, number)
                if kind == "kladde":
                    at = store.read_bytes().index(text_of(20).encode())
                    self.damage(store, Extent(".", at, at))
                else:
                    self.damage_record(kind, store, 0)
                self.varve("backup", store, "--into", "backups", expect=2)
                self.repair(store, "--backups", "backups", "--yes", "--accept-unproven", expect=1)
                self.assertEqual(self.records_in(kind, store), {21, 22, 23})


if __name__ == "__main__":
    unittest.main()
