# SPDX-License-Identifier: MIT OR Apache-2.0
"""Whatever replaces a part of a store keeps its access control lists, and inherits no other."""

import errno
import json
import os
import struct
import subprocess
import unittest

from repair_user import LOGS, RepairTest, remove
from stores import SERVICE, give

KINDS = (*LOGS, "kladde")
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
MONITOR, STRANGER = 777, 888


def admitting(user, owner, rights):
    """The list of a private file after `setfacl -m u:USER:RIGHTS`."""
    nobody = 2**32 - 1
    entries = [(1, owner, nobody), (2, rights, user), (4, 0, nobody), (16, rights, nobody),
               (32, 0, nobody)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


OF_FILE = {ACCESS: admitting(MONITOR, 6, 4)}
OF_DIRECTORY = {ACCESS: admitting(MONITOR, 7, 5), DEFAULT: admitting(MONITOR, 7, 4)}


def entries(store):
    return [store, *store.rglob("*")]


def lists_of(path):
    return {name: os.getxattr(path, name) for name in os.listxattr(path) if "posix_acl" in name}


class AccessLists(RepairTest):
    def setUp(self):
        super().setUp()
        try:
            os.setxattr(self.work, DEFAULT, admitting(STRANGER, 7, 7))
        except OSError as error:
            if error.errno in (errno.ENOTSUP, errno.EINVAL):
                self.skipTest("this file system or user namespace has no access control lists")
            raise

    def prepared(self, kind, listed):
        """A store that the monitor may read, or else its group."""
        store = self.work / f"{kind}-{listed}"
        extents = self.make(kind, store, records=4)
        for path in entries(store):
            for name in lists_of(path):
                os.removexattr(path, name)
            path.chmod(0o750 if path.is_dir() else 0o640)
            for name, value in self.expected(path, listed).items():
                os.setxattr(path, name, value)
        return store, extents

    def expected(self, path, listed):
        return {} if not listed else OF_DIRECTORY if path.is_dir() else OF_FILE

    def assert_kept(self, store, listed):
        for path in entries(store):
            # The reserve has only zeros, and the others are new and private.
            if not path.stat().st_mode & 0o077 and not self.is_essential(path, store):
                continue
            self.assertEqual(lists_of(path), self.expected(path, listed), path)
            self.assertEqual(path.stat().st_mode & 0o777, 0o750 if path.is_dir() else 0o640, path)

    def is_essential(self, path, store):
        return path == store or "reserve" not in path.name and "lost" not in str(path)

    def test_compaction_repair_and_restore_keep_them(self):
        for kind in KINDS:
            for listed in True, False:
                with self.subTest(kind=kind, listed=listed):
                    store, extents = self.prepared(kind, listed)
                    backups = self.work / f"backups-{store.name}"
                    self.varve("backup", store, "--into", backups)
                    self.damage(store, extents[1])
                    self.repair(store, "--backups", backups, expect=0)
                    self.assert_kept(store, listed)
                    newest = max(backups.iterdir())
                    report = json.loads(self.varve("repair", store, "--restore", newest,
                                                   "--yes", "--json", expect=None).stdout)
                    self.assertEqual((report["outcome"], report["method"]), ("repaired", "restore"))
                    self.assert_kept(store, listed)
                    self.add(kind, store, 1)  # replaces a record, where the format has keys
                    if kind != "tay1":
                        self.varve("compact", store)
                    self.assert_kept(store, listed)

    def test_a_restore_to_a_new_place_has_the_recorded_ones(self):
        for kind in KINDS:
            for listed in (True, False) if os.geteuid() == 0 else (True,):
                with self.subTest(kind=kind, listed=listed):
                    store, _ = self.prepared(kind, listed)
                    self.varve("backup", store, "-o", "backup")
                    remove(store)
                    self.varve("restore", "backup", "-o", store)
                    self.assert_kept(store, listed)
                    remove(self.work / "backup")

    def test_the_recorded_mode_is_safe_without_the_list(self):
        store, _ = self.prepared("kladde", True)
        self.varve("backup", store, "-o", "backup")
        catalogue = self.work / "backup/backup.json"
        [entry] = json.loads(catalogue.read_text())["access"]
        self.assertEqual((entry["mode"], bytes.fromhex(entry["acl"])), (0o600, OF_FILE[ACCESS]))
        catalogue.write_text(catalogue.read_text().replace(entry["acl"], "02"))
        done = self.varve("restore", "backup", "-o", "copy")
        self.assertIn("copy: the access control list is not known", done.stderr)
        self.assertEqual((self.work / "copy").stat().st_mode & 0o777, 0o600)

    @unittest.skipUnless(os.geteuid() == 0, "only root can give files away")
    def test_a_new_owner_gets_none_and_a_warning(self):
        store, _ = self.prepared("jss", True)
        self.varve("backup", store, "-o", "backup")
        target = self.work / "target"
        target.mkdir(mode=0o700)
        give(target, SERVICE)
        done = self.varve("restore", "backup", "-o", target)
        self.assertIn("access control lists were not restored", done.stderr)
        for segment in target.rglob("*.jss"):
            self.assertEqual((lists_of(segment), segment.stat().st_mode & 0o777), ({}, 0o600))

    def test_a_list_that_cannot_be_set_grants_less_and_warns(self):
        """In a container, the monitor's id has no meaning."""
        inside = ["unshare", "--map-root-user"]
        if subprocess.run([*inside, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("no user namespaces")
        store, _ = self.prepared("tay2", True)
        done = subprocess.run([*inside, self.program, "compact", store], capture_output=True,
                              text=True, check=True)
        self.assertIn("the access control list could not be kept", done.stderr)
        for segment in store.rglob("*.tay"):
            self.assertEqual((lists_of(segment), segment.stat().st_mode & 0o777), ({}, 0o600))


if __name__ == "__main__":
    unittest.main()
