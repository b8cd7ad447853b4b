# SPDX-License-Identifier: MIT OR Apache-2.0
"""Which backups `backup --keep-last` removes, and which it keeps for a loss."""
import os
import random
import shutil
import subprocess
import unittest
from pathlib import Path

import varve
from routine import FULL, VARVE, Routine, rot
from short_logs import create_not_standalone, open_short


class Pruning(Routine):
    def test_frequent_backups_do_not_warn_of_what_a_restore_has_given_up(self):
        older = self.night("--keep-daily", 7, "--keep-last", 2)
        self.log.append(b"unwanted")
        self.log.close()
        newer = self.night("--keep-daily", 7, "--keep-last", 2)
        self.varve("repair", "wal", "--restore", older, "--yes", code=1)
        for more in ["--dry-run"], [], [], []:
            self.assertNotIn("is kept", self.varve("backup", "wal", "--into", "b", "--json",
                                                   "--keep-daily", 7, "--keep-last", 2, *more))
        self.assertTrue(newer.exists())

    def test_pruning_takes_only_unused_backups_of_this_store(self):
        self.filled("other/wal")
        Path("b/lost+found").mkdir(parents=True)
        self.varve("backup", "wal", "-o", "b/by-hand")
        foreign = self.night(store="other/wal")
        used, old, recent = (self.night() for _ in range(3))
        with open_short(used) as log:
            log.append(b"only here")
        self.night("--keep-last", 1, "--dry-run")
        self.assertTrue(old.exists())
        new = self.night("--keep-last", 2)
        self.assertCountEqual(Path("b").iterdir(),
                              [Path("b/lost+found"), Path("b/by-hand"), foreign, used, recent, new])
        for words in (["--into", "b", "--keep-last", 0], ["-o", "x", "--keep-last", 1],
                      ["--into", "wal/b"]):
            self.varve("backup", "wal", *words, code=64)

    def test_another_queue_at_the_same_path_is_another_store(self):
        for _ in range(2):
            self.varve("init", "--format", "tay", "jobs")
            self.night("--keep-last", 1, store="jobs")
            shutil.rmtree("jobs")
        self.assertEqual(len(os.listdir("b")), 2)

    def test_a_damaged_backup_neither_prunes_nor_counts(self):
        good = self.night()
        rot(Path("wal/seg_5.bin"))
        self.varve("backup", "wal", "--into", "b", "--keep-last", 1, code=2)
        rot(Path("wal/seg_5.bin"))
        (bad,) = Path("b").glob("*.unverified")
        self.assertIn("did not pass", self.varve("restore", f"{bad}/", "-o", "bad", "--json"))
        self.assertNotIn("warning", self.varve("restore", good, "-o", "good", "--json"))
        self.night("--keep-last", 2)
        self.assertTrue(good.exists())
        last = self.night("--keep-last", 1)
        self.assertEqual(list(Path("b").iterdir()), [last])

    def test_a_backup_stays_if_the_store_has_lost_its_last_records(self):
        self.log.close()
        self.varve("init", "--format", "tay", "jobs")
        for _ in range(5):
            self.varve("job", "add", "jobs", "--worker", "w")
        Path("jobs/.varve-end").unlink()  # with it, the cut queue would not verify
        (segment,) = Path("jobs/segments").iterdir()
        for store, harm in (("wal", Path("wal/seg_5.bin").unlink),
                            ("jobs", lambda: os.truncate(segment, 700))):
            older, good = self.night(store=store), self.night(store=store)
            harm()
            for keep in 7, 2, 1, 1:
                said = self.varve("backup", store, "--into", "b", "--json", "--keep-last", keep)
                self.assertIn(f"{good.name} is kept: it has records", said)
            self.assertEqual((older.exists(), good.exists()), (False, True))

    def test_a_truncation_excuses_only_the_records_that_it_removed(self):
        histories = [56], [53], [58, 57, 52], range(55, 61)
        for cuts in histories if FULL else histories[2:3]:
            name = f"cut-{len(cuts)}-{cuts[0]}"
            with self.filled(name) as log:
                good = self.night(store=name)
                for number in cuts:
                    log.append_batch([b"later"] * 5)
                    log.truncate_from(number + 1)
            max(Path(name).rglob("seg_*")).unlink()
            subprocess.run([VARVE, "recover", name], capture_output=True, check=False)
            self.night("--keep-last", 1, store=name)
            self.assertTrue(good.exists(), cuts)

    def test_a_kept_backup_outlasts_the_drop_that_hides_the_loss(self):
        self.log.close()
        old = self.night()
        with open_short("wal") as log:
            log.append(b"only in the last backup")
        good = self.night()
        self.varve("repair", "wal", "--restore", old, "--yes", code=1)
        shutil.rmtree(next(Path().glob("wal.before-restore-*")))
        for _ in range(2):
            with open_short("wal") as log:
                log.drop_before(log.append_batch([b"a", b"b", b"c"])[-1])
            self.night("--keep-last", 1)
        self.assertEqual((old.exists(), good.exists(), len(os.listdir("b"))), (False, True, 2))
        said = self.varve("restore", "b", "--latest", "-o", "new", "--json")
        self.assertIn(f"{good.name} may have records", said)

    def test_a_kept_backup_goes_when_the_store_has_its_records_again(self):
        self.log.close()
        good = self.night()
        os.rename("wal/seg_5.bin", "away")
        self.night("--keep-last", 1)
        self.assertTrue(good.exists())
        os.rename("away", "wal/seg_5.bin")
        self.night("--keep-last", 1)
        self.assertFalse(good.exists())

    def test_records_that_were_removed_on_purpose_keep_no_backup(self):
        for change, number in ((self.log.truncate_from, 53), (self.log.drop_before, 54),
                               (self.log.restart_at, 3), (self.log.restart_at, 900)):
            before = self.night()
            change(number)
            self.log.append(b"another")
            self.night("--keep-last", 1)
            self.assertFalse(before.exists(), number)
        (self.night() / "NOTES").touch()
        self.night("--keep-last", 1)
        self.assertEqual(len(list(Path("b").glob("*/NOTES"))), 1)

    def test_a_log_that_lost_durable_records_prunes_nothing_and_says_so(self):
        for size, live in (2032, False), (2500, False), (2032, True), (2500, True):
            name = f"cut-{size}-{live}"
            with create_not_standalone(name, notes_durable_end=True) as log:
                log.append_batch(random.Random(n).randbytes(1000) for n in range(5))
                good = self.night(store=name)
                os.truncate(f"{name}/seg_0.bin", size)
                if not live:
                    log.close()
                self.varve("backup", name, "--into", "b", "--keep-last", 1, code=2)
            self.assertEqual(len(self.numbers("cat", good)), 5)
            self.assertIn("committed-end-ahead", self.varve("verify", name, code=2))
            followed = subprocess.run([VARVE, "follow", name, "--idle-exit=0"], capture_output=True)
            self.assertIn(b"committed-end-ahead", followed.stderr)
            for words in ["--json", "--dry-run"], ["--json"]:
                self.varve("recover", name, *words, code=2)
            self.assertRaisesRegex(varve.Error, "committed_end shows", varve.open_log, name)


if __name__ == "__main__":
    unittest.main()
