# SPDX-License-Identifier: MIT OR Apache-2.0
"""The readers that resume, on a log whose last record is a repeated one."""

import base64
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path


class FollowOfRepeats(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.varve("init", "--format", "arena", "--bare", "wal")
        self.append("order 1", "commit", "beat", "order 2", "commit")
        self.varve("backup", "wal", "-o", "copy")

    def varve(self, *words, feed="", code=0):
        done = subprocess.run([os.path.abspath(os.environ["VARVE"]), *words], cwd=self.work,
                              input=feed, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def append(self, *payloads):
        coded = [base64.b64encode(one.encode()).decode().rstrip("=") for one in payloads]
        lines = [json.dumps({"payload": {"$bytes": one}}) + "\n" for one in coded]
        self.varve("append", "wal", feed="".join(lines))

    def follow(self, *more, code=0):
        """Returns the number of records that it printed."""
        words = ["follow", "wal", "--cursor-file", "place", "--idle-exit", "0s", *more]
        return self.varve(*words, code=code).count("\n")

    def needs_parquet(self):
        words = [os.path.abspath(os.environ["VARVE"]), "export", "wal", "-o", "probe.parquet"]
        if subprocess.run(words, cwd=self.work, capture_output=True, check=False).returncode == 73:
            self.skipTest("a dataset needs DuckDB's library")

    def restore(self):
        self.varve("repair", "wal", "--restore", "copy", "--yes", code=1)

    def test_a_restore_is_noticed_after_runs_that_read_only_repeats(self):
        self.append("order 3", "commit", *["beat"] * 1500)
        self.assertEqual(self.follow("--limit", "6"), 6)
        self.assertEqual(self.follow("--limit", "1400"), 1400)
        self.assertEqual(self.follow(), 101)
        self.restore()
        self.append("order 9", "commit", *["beat"] * 1501)
        self.assertEqual(self.follow(code=66), 0)
        self.assertEqual(self.follow("--allow-gap", "--from", "3"), 1508)
        self.assertEqual(self.follow(), 0)

    def test_a_start_at_the_end_has_a_landmark_too(self):
        self.append("order 3", "commit")
        self.assertEqual(self.follow("--from", "now"), 0)
        self.restore()
        self.append("order 9", "commit", "beat")
        self.follow(code=66)

    def test_the_landmark_in_the_second_line_of_release_0_9_still_counts(self):
        self.append("order 3", "commit")
        (self.work / "place").write_text("6-0-0-2a6c2cb9e7a07402---0\n5-0-0-642b21259508ecc2---0\n")
        shutil.copy(self.work / "place", self.work / "saved")
        self.assertEqual(self.follow(), 0)
        self.restore()
        self.append("order 9", "commit", "beat")
        shutil.copy(self.work / "saved", self.work / "place")
        self.follow(code=66)

    def test_a_dataset_notices_a_restore_also_after_a_run_that_added_only_repeats(self):
        export = "export", "wal", "--partition-by", "raw_len", "-o", "dataset"
        self.needs_parquet()
        for payloads in (["order 3", "commit"], [], ["beat"]):
            self.append(*payloads)
            self.varve(*export)
        self.restore()
        self.append("order 9", "commit", "beat", "beat")
        self.varve(*export, code=64)
        self.varve(*export, "--force")
        self.varve(*export)

    def test_a_restore_of_all_that_was_read_is_no_break(self):
        self.assertEqual(self.follow(), 5)
        self.restore()
        self.append("order 9", "commit")
        self.assertEqual(self.follow(), 2)


if __name__ == "__main__":
    unittest.main()
