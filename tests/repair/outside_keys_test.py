# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backups of a Warm server whose keys lie outside its data, or have been lost."""
import os
import shutil
import subprocess
import unittest
from pathlib import Path

from repair_user import RepairTest, remove
from stores import copy

SHARED = Path(os.environ.get("VARVE_SHARED_DIR", Path(__file__).resolve().parents[3] / "shared"))
SAMPLE = SHARED / "samples/arena/warm090-keys-outside"
KEEP = ("--into", "backups", "--keep-last", 1)
TENANT = "6e6f727468"


@unittest.skipUnless(SAMPLE.is_dir(), "the shared samples are absent")
class OutsideKeys(RepairTest):
    def setUp(self):
        super().setUp()
        copy(SAMPLE, self.work / "server")
        subprocess.run(["chmod", "-R", "u+w,go=", self.work / "server"], check=True)
        self.data = self.work / "server/data"
        self.tenant = self.data / "tenants" / TENANT

    def monitor(self, store, expect):
        self.varve("backup", store, *KEEP)
        said = self.varve("verify", "--max-age", "1h", "backups", expect=expect).stdout
        return " ".join(said.split())

    def backups(self):
        return sorted(self.work.glob("backups/*"))

    def test_they_are_pruned_and_restored_without_the_keys(self):
        for _ in range(3):
            self.monitor(self.data, 0)
        self.assertEqual(len(self.backups()), 1)
        self.varve("restore", "backups", "--latest", "-o", "restored")
        self.varve("verify", f"restored/tenants/{TENANT}", "--key-file",
                   f"server/keys/{TENANT}.key")

    def test_damage_is_found_without_the_keys(self):
        with max(self.tenant.rglob("seg_0.bin")).open("r+b") as segment:
            os.pwrite(segment.fileno(), b"damaged!", 30)
        self.varve("backup", self.data, *KEEP, expect=2)
        self.varve("verify", "--max-age", "1h", "backups", expect=2)

    def test_the_backup_with_a_lost_key_stays_and_fails_the_monitor(self):
        key = self.tenant / "master.key"
        for store in self.data, self.tenant:
            for is_lost in True, False:
                with self.subTest(store.name, is_lost=is_lost):
                    shutil.copy(self.work / f"server/keys/{TENANT}.key", key)
                    self.monitor(store, 0)
                    (kept,) = self.backups()
                    key.unlink()
                    for _ in range(3):
                        self.assertIn(f"{kept.name} is kept, because it has the key",
                                      self.monitor(store, 2))
                    self.assertEqual(self.backups()[:-1], [kept])
                    if is_lost:
                        self.repair(store, "--backups", "backups", expect=0)
                        self.assertTrue(key.exists())
                    else:
                        remove(kept)
                    self.monitor(store, 0)
                    self.assertEqual(len(self.backups()), 1)
                    remove(self.work / "backups", *self.work.glob("server/**/*.before-*"))


if __name__ == "__main__":
    unittest.main()
