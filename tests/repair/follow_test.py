# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve backup --follow` as a process: its messages, its signals and its disk."""

import json
import os
import signal
import subprocess
import time

from stores import PRIVILEGED, StoreTest, main

PATIENCE_S = 120


class Follow(StoreTest):
    def setUp(self):
        super().setUp()
        self.store, self.volume = self.work / "jobs", self.work / "volume"
        self.volume.mkdir()
        self.make("tay2", self.store, records=1)

    def follow(self, *options):
        follower = self.enterContext(subprocess.Popen(
            [self.program, "backup", self.store, "--into", self.volume / "b", "--follow", *options],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(follower.kill)
        return follower

    def await_record(self, number):
        deadline = time.monotonic() + PATIENCE_S
        while not any(f"record-{number}-" in self.varve("state", backup, expect=None).stdout
                      for backup in self.volume.glob("b/jobs-*")):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.1)

    def test_it_prints_its_interval_and_ends_at_a_signal(self):
        follower = self.follow()
        said = next(line for line in follower.stdout if line.startswith("following"))
        self.assertRegex(said, r"jobs: a backup every .* s while it changes")
        self.add("tay2", self.store, 1)
        self.await_record(1)
        follower.send_signal(signal.SIGTERM)
        complaints = follower.communicate(timeout=PATIENCE_S)[1]
        self.assertEqual((complaints, follower.returncode), ("", 0))
        self.assertEqual(list(self.volume.glob("b/.*")), [])

    def test_wrong_usage_ends_it(self):
        self.varve("backup", self.store, "--follow", "-o", "copy", expect=64)
        self.varve("backup", self.store, "--follow", "--into", "b", "--dry-run", expect=64)
        self.varve("backup", self.store, "--follow", "--into", "not/mounted", expect=66)

    def test_a_full_disk_is_reported_once_and_an_unmounted_one_ends_it(self):
        if not PRIVILEGED:
            self.skipTest("needs root and a mount namespace")
        with self.mounted(self.volume, "-t", "tmpfs", "-o", "size=1m", "tmpfs"):
            with open(self.volume / "ballast", "wb") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, 1 << 20)
            follower = self.follow("--json")
            self.assertIn("No space left", follower.stdout.readline())
            # Each run creates its staging directory there.
            tried = (self.volume / "b").stat().st_mtime_ns
            while (self.volume / "b").stat().st_mtime_ns == tried:
                self.assertIsNone(follower.poll())
                time.sleep(0.05)
            (self.volume / "ballast").unlink()
            report = json.loads(follower.stdout.readline())
            self.assertGreaterEqual(report["detail"]["interval_s"], 1)
        said = follower.communicate(timeout=PATIENCE_S)[1]
        self.assertEqual(follower.returncode, 74)
        self.assertRegex(said, r"(?s)No space left.*succeed again.*mount its disk")
        self.assertEqual(said.count("No space left"), 1)
        self.assertEqual(list(self.volume.iterdir()), [])


if __name__ == "__main__":
    main()
