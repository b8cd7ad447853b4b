# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backups, restores and repairs of a store in use: what they share and copy, also on odd mounts."""
import functools
import json
import os
import subprocess
import unittest
from pathlib import Path

import varve
from routine import VARVE, Routine, rot


class Copies(Routine):
    def test_a_backup_shares_renamed_segments_but_not_a_rotten_one(self):
        def links(backup):
            return [path.stat().st_nlink for path in sorted(backup.rglob("seg_*"))]
        rot(self.night() / "wal/seg_2.bin")
        self.assertEqual(links(self.night()), [2, 2, 1, 2, 2, 1])
        self.log.drop_before(23)
        last = self.night()
        self.assertEqual(links(last), [2, 3, 3, 1])
        self.varve("restore", last, "-o", "back")
        self.varve("salvage", "wal", "-o", "salvaged")
        for copy in ("back", "salvaged"):
            self.varve("diff", "wal", copy)
            self.assertEqual(self.numbers("cat", copy), list(range(23, 55)))

    def test_a_writer_names_an_interrupted_replacement(self):
        Path("volume/varve-repair").mkdir(parents=True)
        Path("volume/varve-repair/plan").touch()
        for open_writer in (varve.open_log, functools.partial(varve.JobStore.open_or_create,
                                                              salvage_torn_tail=False)):
            with self.assertRaisesRegex(varve.Error, "has not finished"):
                open_writer("volume")

    def test_the_latest_backup_of_another_store_replaces_nothing(self):
        self.night()
        self.filled("other").close()
        self.varve("restore", "b", "--latest", "-o", "other", code=73)
        self.varve("repair", "other", "--restore", "b", "--yes", code=66)
        self.varve("restore", "b", "--latest", "-o", "copy")

    def test_a_restore_says_that_the_index_is_gone(self) -> None:
        self.varve("init", "--format", "jss", "feed")
        row = {"kind": "create", "did": "did:plc:a", "collection": "a.b.c", "rkey": "1",
               "record": {}}
        self.varve("append", "feed", given=json.dumps(row))
        self.varve("seal", "feed")
        self.varve("index", "feed")
        restore = ("repair", "feed", "--restore", self.night(store="feed"), "--yes", "--json")
        self.assertIn("`varve index`", self.varve(*restore, code=1))
        self.assertNotIn("`varve index`", self.varve(*restore, code=1))

    def test_a_repair_shares_only_intact_sealed_segments(self):
        os.mkdir("feed")
        self.varve("init", "--format", "jss", "feed")
        for n in range(4):
            self.varve("seal", "feed")
            self.varve("append", "feed", given=json.dumps(
                {"kind": "create", "did": "did:plc:a", "collection": "a.b.c", "rkey": str(n),
                 "record": {}}))
        rot(sorted(Path("feed").glob("*.jss"))[-3], 290)
        subprocess.run([VARVE, "salvage", "--replace", "feed"], capture_output=True, check=False)
        self.varve("verify", "feed")
        self.assertEqual([path.stat().st_nlink for path in sorted(Path("feed").glob("*.jss"))][-4:],
                         [2, 1, 2, 1])

    def test_a_foreign_manifest_costs_a_queue_no_job(self):
        for name in "young", "compacted", "other":
            with varve.JobStore(name, create=True, format_version=2) as queue:
                for number in range(3):
                    queue.insert("mail", {"number": number})
        earlier = next(Path("compacted").rglob("MANIFEST")).read_bytes()
        self.varve("compact", "compacted")
        foreign = next(Path("other").rglob("MANIFEST")).read_bytes()
        for name, manifest in ("young", foreign), ("compacted", earlier):
            before = self.varve("job", "list", name, "--json")
            next(Path(name).rglob("MANIFEST")).write_bytes(manifest)
            self.assertIn("manifest_ids", self.varve("verify", name, "--json", code=2))
            self.varve("salvage", name, "--replace", code=2)
            after = self.varve("job", "list", name, "--json")
            self.assertEqual(*([json.loads(line)["job_id"] for line in text.splitlines()]
                               for text in (before, after)))

    def test_a_repair_of_a_queue_takes_over_its_sealed_segments(self):
        for version in "1", "2":
            self.varve("init", "--format", "tay", "--format-version", version, version)
            for n in range(4):
                self.varve("compact" if (version, n) == ("2", 1) else "seal", version)
                self.varve("job", "add", version, "--worker", "w")
            state = self.varve("state", version)
            before = {path: path.read_bytes() for path in Path(version).rglob("*.tay")}
            max(before).write_bytes(before[max(before)] + b"TAY")
            subprocess.run([VARVE, "salvage", "--replace", version], capture_output=True,
                           check=False)
            self.varve("verify", version)
            self.assertEqual(self.varve("state", version), state)
            self.assertEqual({path: path.read_bytes() for path in before}, before)

    def test_removed_files_that_fuse_keeps_are_not_copied(self):
        for name in (".fuse_hidden0000000400000001", ".nfs-notes"):
            Path("wal", name).write_text("x")
        self.assertEqual([path.name for path in self.night().glob("wal/.*")], [".nfs-notes"])

    def test_on_an_overlay_a_lock_is_seen_and_a_lower_directory_is_replaced(self):
        backup = self.night()
        self.log.close()
        os.mkdir("lower")
        os.rename("wal", "lower/wal")
        mount = ("mkdir -p top all && mount -t tmpfs none top && mkdir top/up top/work"
                 " && mount -t overlay"
                 " -o lowerdir=lower,upperdir=top/up,workdir=top/work,userxattr,xino=off none all")

        def on_overlay(script):
            command = ["env", "unshare", "-rm", "sh", "-c", f"{mount} && {script}", VARVE]
            return subprocess.run(command, capture_output=True, text=True, check=False)
        if on_overlay("flock all true").returncode:
            self.skipTest("overlayfs cannot be mounted here")
        done = on_overlay(f'"$0" repair all/wal --restore {backup} --yes --json | grep repaired'
                          f' && "$0" diff {backup} all/wal'
                          ' && flock all/wal/.hms.lock "$0" backup all/wal -o live')
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(json.loads(Path("live/backup.json").read_text())["detail"]["lock"], "busy")


if __name__ == "__main__":
    unittest.main()
