# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a run writes to a volume of XFS, as its loop device counts it."""

import base64
import json
import os
import random
import shutil
import subprocess
from pathlib import Path

import varve
from short_logs import open_short
from stores import PRIVILEGED, SMALL, StoreTest, main

STORE_KB = 10_000 if SMALL else 100_000
CHANGES = 300
MAX_WRITTEN_BYTES = 2_000_000
SECTOR_BYTES = 512


class ClonedBackups(StoreTest):
    def setUp(self):
        if not PRIVILEGED or not shutil.which("mkfs.xfs"):
            self.skipTest("needs root, a mount namespace and mkfs.xfs")
        super().setUp()
        self.chance = random.Random(1)
        image, self.volume = self.work / "image", self.work / "backups"
        image.touch()
        os.truncate(image, 1 << 30)
        self.volume.mkdir()
        subprocess.run(["mkfs.xfs", "-q", "-m", "reflink=1", image], check=True)
        try:
            self.enterContext(self.mounted(self.volume, "-o", "loop", str(image)))
        except subprocess.CalledProcessError:
            self.skipTest("cannot mount XFS in a loop device")

    def written_bytes(self):
        subprocess.run(["sync", "-f", self.volume], check=True)
        device = self.volume.stat().st_dev
        counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text()
        return int(counters.split()[6]) * SECTOR_BYTES

    def back_up(self, store):
        """Returns the new backup and the report's actions."""
        report = json.loads(self.varve("backup", store, "--into", self.volume, "--keep-last", 2,
                                       "--json").stdout)
        self.assertNotIn("warning", report["detail"])
        return Path(report["detail"]["target"]), report["actions"]

    def assert_runs_are_cheap(self, store, change):
        earlier, _ = self.back_up(store)
        for _ in range(3):
            change(CHANGES)
            before = self.written_bytes()
            made, _ = self.back_up(store)
            written = self.written_bytes() - before
            print(f"{store.name}: {written} bytes written")
            self.assertLess(written, MAX_WRITTEN_BYTES)
            self.varve("verify", earlier)
            earlier = made
        subprocess.run(["sha256sum", "--quiet", "-c", "SHA256SUMS"], cwd=earlier, check=True)

    def edit(self, store, ids, length=1000):
        self.varve("append", store, feed="\n".join(json.dumps({
            "op": "write", "id": one, "offset": 0,
            "bytes": {"$bytes": base64.b64encode(self.chance.randbytes(length)).decode()}})
            for one in ids))

    def test_jobs(self):
        store = self.work / "jobs"
        with varve.JobStore.open_or_create(store, sync=False) as queue:
            def add(count, length=500):
                for _ in range(count):
                    queue.insert("w", {"t": self.chance.randbytes(length).hex()})
            add(STORE_KB // 50, 25_000)
            self.assert_runs_are_cheap(store, add)

    def test_edits(self):
        store = self.work / "document"
        self.varve("init", "--format", "kladde", store)
        ids = range(1, STORE_KB // 50 + 1)
        self.edit(store, ids, 50_000)
        self.assert_runs_are_cheap(store, lambda count: self.edit(
            store, self.chance.choices(ids, k=count)))

    def test_a_clone_has_neither_rot_nor_bytes_that_the_store_has_lost(self):
        store = self.work / "document"
        self.varve("init", "--format", "kladde", store)
        self.edit(store, range(1, 200))
        self.back_up(store)
        self.assertIn("clone", json.dumps(self.back_up(store)[1]))
        self.edit(store, [1])
        rotten, _ = self.back_up(store)
        with open(rotten / "document", "r+b") as file:
            os.pwrite(file.fileno(), b"rot", 50_000)
        for shrinks in (False, True):
            if shrinks:
                self.varve("append", store, feed="\n".join(
                    json.dumps({"op": "free", "id": one}) for one in range(2, 200)))
                self.varve("compact", store)
            done = self.varve("backup", store, "--into", self.volume, "--json")
            made = Path(json.loads(done.stdout)["detail"]["target"])
            self.assertEqual((made / "document").read_bytes(), store.read_bytes())

    def test_a_log_keeps_its_holes(self):
        store = self.work / "log"
        varve.create(store, "arena", bare=True, format_version=3)
        with open_short(store, segment_bytes=1 << 20) as log:
            log.append_batch([self.chance.randbytes(1000) for _ in range(900)])
            self.back_up(store)
            log.drop_before(899)
            made, _ = self.back_up(store)
        self.assertLess(sum(file.stat().st_blocks for file in made.rglob("*.bin")) * SECTOR_BYTES,
                        100_000)


if __name__ == "__main__":
    main()
