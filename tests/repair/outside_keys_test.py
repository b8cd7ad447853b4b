# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backups and repairs of a Warm server whose keys lie outside its data, or have been lost."""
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

    def damage_tenant(self):
        with max(self.tenant.rglob("seg_0.bin")).open("r+b") as segment:
            os.pwrite(segment.fileno(), b"damaged!", 30)

    def said_by_repair(self, store, *words, expect):
        return " ".join(" ".join(self.repair(store, *words, expect=expect)).split())

    def take_key_in(self):
        return Path(shutil.copy(self.work / f"server/keys/{TENANT}.key",
                                self.tenant / "master.key"))

    def test_damage_is_found_without_the_keys(self):
        self.damage_tenant()
        self.varve("backup", self.data, *KEEP, expect=2)
        self.varve("verify", "--max-age", "1h", "backups", expect=2)

    def test_damage_is_filled_without_the_keys(self):
        self.varve("backup", self.data, *KEEP)
        for store in self.data, self.tenant:
            with self.subTest(store.name):
                self.damage_tenant()
                self.assertIn(f"{TENANT} is repaired. Nothing was lost.",
                              self.said_by_repair(store, "--backups", "backups", expect=0))
                self.varve("verify", self.tenant, "--key-file", f"server/keys/{TENANT}.key")
                remove(*self.work.glob("server/**/*.before-*"))
                self.assert_left_alone(store, "--backups", "backups")

    def test_an_absent_key_is_neither_a_fault_nor_healthy(self):
        self.assertIn("--key-file", self.varve("repair", self.tenant, expect=3).stderr)
        self.assertNotIn("varve repair", self.varve("state", self.tenant, expect=None).stderr)
        self.varve("backup", self.data, *KEEP)
        remove(self.data)
        said = self.said_by_repair(self.data, "--backups", "backups", "--yes", "--discard-newer",
                                   expect=1)
        self.assertNotIn("fault remains", said)

    def test_a_missing_data_directory_gets_its_verified_backup(self):
        self.varve("backup", self.data, *KEEP)
        self.damage_tenant()
        self.varve("backup", self.data, *KEEP, expect=2)
        unverified = self.backups()[-1]
        remove(self.data)
        said = self.said_by_repair(self.data, "--backups", "backups", "--yes", "--discard-newer",
                                   expect=1)
        self.assertIn(f"--restore backups/{unverified.name}", said)
        self.assert_left_alone(self.data, "--backups", "backups")
        remove(self.data)
        self.repair(self.data, "--restore", unverified, "--yes", expect=1)
        self.repair(self.data, "--backups", "backups", expect=0)
        self.varve("verify", self.tenant, "--key-file", f"server/keys/{TENANT}.key")

    def test_a_key_that_is_put_back_stays_private(self):
        subprocess.run(["chmod", "-R", "go+rX", self.data], check=True)
        key = self.take_key_in()
        self.varve("backup", self.data, *KEEP)
        saved = self.backups()[0] / "data/tenants" / TENANT
        for words in ("--backups", "backups"), ("--restore", saved, "--yes"):
            for is_replaced in False, True:
                with self.subTest(words[0], is_replaced=is_replaced):
                    key.unlink()
                    if is_replaced:
                        key.write_bytes(bytes(32))
                        key.chmod(0o644)
                    self.repair(self.tenant, *words, expect=None)
                    self.assertEqual(key.read_bytes(), (saved / key.name).read_bytes())
                    self.assertEqual(key.stat().st_mode & 0o777, 0o600)
                    self.assertEqual((self.tenant / "store.json").stat().st_mode & 0o777, 0o644)

    def test_a_restore_names_the_backup_with_the_key(self):
        key = self.take_key_in()
        self.varve("backup", self.tenant, *KEEP)
        key.unlink()
        self.varve("backup", self.tenant, *KEEP)
        warning = f"{self.backups()[0].name}/{TENANT} has the key master.key"
        remove(self.tenant)
        self.assertIn(warning,
                      self.said_by_repair("new", "--restore", "backups", "--yes", expect=1))
        self.assertIn(warning, self.said_by_repair(self.tenant, "--backups", "backups", expect=2))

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
