# SPDX-License-Identifier: MIT OR Apache-2.0
"""A queue, a log and a document of 10 MB are written and followed on XFS for ten minutes.

Each round kills the followers, fills the disk of the backups, and then wipes and repairs each
store. A monitor runs all the time. It measures time, so it needs a machine with little other work.
VARVE_FOLLOW_SECONDS shortens it."""

import contextlib
import os
import random
import shutil
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from steady_writers import WRITERS
from stores import PRIVILEGED, StoreTest, main

SECONDS = float(os.environ.get("VARVE_FOLLOW_SECONDS", "600"))
MEGABYTES = 10
WRITES_PER_SECOND = 20
MAX_LOSS_S = 3
MAX_AGE_S = 8  # of the monitor
PATIENCE_S = 60
# The newest two, the last of the slot before, and one that waits for its removal.
KEEP_LAST, MAX_BACKUPS = 2, 4
MAX_VOLUME_BYTES = 200_000_000
MAX_LOG_BYTES = 35_000_000  # with what XFS allocates ahead; it gets 60 MB in ten minutes


class Followed:
    """One store with its writer and its follower."""

    def __init__(self, test, kind):
        self.test, self.kind = test, kind
        self.store = test.stores / kind
        self.said = test.work / f"{kind}.messages"
        self.lock = threading.Lock()  # held by whoever uses the writer
        self.writer = WRITERS[kind](test.program, self.store, MEGABYTES)
        self.times = [0.0]  # of each write, by its number
        self.follower = None

    def write(self):
        with self.lock:
            self.writer.write(len(self.times))
            self.times.append(time.monotonic())

    def restart_follower(self):
        self.kill_follower()
        with self.said.open("a") as said:
            self.follower = subprocess.Popen(
                [self.test.program, "backup", self.store, "--into", self.test.backups, "--follow",
                 "--keep-last", str(KEEP_LAST)], stdout=subprocess.DEVNULL, stderr=said)

    def kill_follower(self):
        if self.follower:
            ended = self.follower.poll()
            self.follower.kill()
            self.follower.wait()
            self.test.assertIsNone(ended, self.said.read_text())

    def backups(self):
        return sorted(self.test.backups.glob(f"{self.kind}-*"))

    def await_backup(self):
        newest, deadline = self.backups()[-1:], time.monotonic() + PATIENCE_S
        while self.backups()[-1:] <= newest:
            self.test.assertLess(time.monotonic(), deadline, self.said.read_text())
            time.sleep(0.05)

    def wipe_and_repair(self):
        """Returns the seconds of writes that are lost. The follower runs all the while."""
        with self.lock:
            said_before = len(self.said.read_text())
            if self.store.is_dir():
                shutil.rmtree(self.store)
            else:
                self.store.unlink()
            with contextlib.suppress(Exception):  # it may notice that its store is gone
                self.writer.close()
            # No operator is faster than the run that has copied the store just before.
            deadline = time.monotonic() + PATIENCE_S
            while "No such file" not in self.said.read_text()[said_before:]:
                self.test.assertLess(time.monotonic(), deadline, self.said.read_text())
                time.sleep(0.05)
            done = self.test.varve("repair", self.store, "--backups", self.test.backups, "--yes",
                                   "--discard-newer", expect=None)
            self.test.assertIn(done.returncode, (0, 1), done)
            newest = self.writer.newest()
            self.writer.open()
            return self.times[-1] - self.times[newest]


class FollowTrial(StoreTest):
    def mount_xfs(self, name):
        image = Path(self.enterContext(tempfile.TemporaryDirectory())) / "image"
        image.touch()
        os.truncate(image, 512 << 20)
        subprocess.run(["mkfs.xfs", "-q", "-m", "reflink=1", image], check=True)
        (self.work / name).mkdir()
        self.enterContext(self.mounted(self.work / name, "-o", "loop", str(image)))
        return self.work / name

    def repeat(self, step, pause_s):
        """Calls `step` in a thread until the trial ends."""
        def run():
            try:
                while not self.ended.wait(pause_s):
                    step()
            except Exception as failure:  # noqa: BLE001
                self.failures.append(failure)

        thread = threading.Thread(target=run)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(self.ended.set)

    def monitor(self):
        outages = self.outages
        done = self.varve("verify", "--quiet", "--max-age", f"{MAX_AGE_S}s", self.backups,
                          expect=None)
        is_during_outage = outages % 2 == 1 or outages != self.outages
        self.checks.append(done.returncode)
        self.assertTrue(done.returncode == 0 or is_during_outage, done)

    @contextlib.contextmanager
    def outage(self):
        """No backup can be made in this block. The monitor may fail until each store has one."""
        self.outages += 1
        yield
        for one in self.followed:
            one.await_backup()
        self.outages += 1

    def fill_the_disk(self):
        with self.outage(), tempfile.TemporaryFile(dir=self.backups) as ballast:
            deadline, size = time.monotonic() + MAX_AGE_S + 4, 0
            while time.monotonic() < deadline:  # a run that is ending frees some space
                for step in 1 << 24, 1 << 18, 1 << 12:
                    with contextlib.suppress(OSError):
                        while True:
                            os.posix_fallocate(ballast.fileno(), size, step)
                            size += step
                time.sleep(0.2)
            self.varve("verify", "--quiet", "--max-age", f"{MAX_AGE_S}s", self.backups, expect=2)

    def assert_bounded(self):
        used = shutil.disk_usage(self.backups).used - self.overhead_bytes
        log = self.followed[0]
        with log.lock:
            log_bytes = sum(file.stat().st_blocks * 512 for file in log.store.rglob("*"))
        counts = [len(one.backups()) for one in self.followed]
        print(f"backups: {counts}, {used / 1e6:.0f} MB; the log has {log_bytes / 1e6:.1f} MB")
        self.assertLessEqual(max(counts), MAX_BACKUPS, os.listdir(self.backups))
        self.assertLess(used, MAX_VOLUME_BYTES)
        self.assertLess(log_bytes, MAX_LOG_BYTES)

    def test_kills_full_disks_and_wipes(self):
        self.assertTrue(PRIVILEGED, "this needs root and a mount namespace")
        self.stores, self.backups = self.mount_xfs("stores"), self.mount_xfs("backups")
        self.overhead_bytes = shutil.disk_usage(self.backups).used
        self.ended, self.failures, self.checks, self.outages = threading.Event(), [], [], 0
        self.followed = [Followed(self, kind) for kind in WRITERS]
        for one in self.followed:
            self.addCleanup(one.writer.close)
            self.addCleanup(one.kill_follower)
        with self.outage():
            for one in self.followed:
                self.repeat(one.write, 1 / WRITES_PER_SECOND)
                one.restart_follower()
        self.repeat(self.monitor, 2)
        chance, losses, end = random.Random(), [], time.monotonic() + SECONDS
        while time.monotonic() < end:
            for one in self.followed * 3:
                time.sleep(chance.uniform(0, 2))
                one.restart_follower()
            self.fill_the_disk()
            for one in self.followed:
                time.sleep(chance.uniform(3, 9))
                losses.append(one.wipe_and_repair())
                print(f"the {one.kind} has lost {losses[-1]:.2f} s", flush=True)
            self.assert_bounded()
            if self.failures:
                raise self.failures[0]
        print(f"{len(losses)} wipes lost at most {max(losses):.2f} s; "
              f"{self.checks.count(0)} of {len(self.checks)} checks of the monitor passed")
        for one in self.followed:
            self.assertNotIn("warning", one.said.read_text())
        self.assertLessEqual(max(losses), MAX_LOSS_S)


if __name__ == "__main__":
    main()
