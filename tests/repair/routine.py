# SPDX-License-Identifier: MIT OR Apache-2.0
"""The base of the nightly tests: a log that is in use, and an operator's commands."""
import json
import os
import random
import runpy
import subprocess
import tempfile
import unittest
from pathlib import Path

from short_logs import create_not_standalone

runpy.run_path(str(Path(__file__).resolve().parents[1] / "in_memory.py"))

VARVE = os.path.abspath(os.environ["VARVE"])
FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"


def rot(path, offset=100):
    """Flips a bit as a disk does, without changing the file's times."""
    before = path.stat()
    with path.open("r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), offset)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


class Routine(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(scratch.name)
        self.log = self.filled("wal")

    def filled(self, path):
        log = create_not_standalone(path, segment_bytes=10200)
        self.addCleanup(log.close)
        log.append_batch(random.Random(n).randbytes(1000) for n in range(55))
        return log

    def varve(self, *words, code=0, given=None):
        done = subprocess.run([VARVE, *map(str, words)], input=given, capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def night(self, *more, store="wal"):
        report = json.loads(self.varve("backup", store, "--into", "b", "--json", *more))
        return Path(report["detail"]["target"])

    def numbers(self, *words):
        return [json.loads(line)["number"] for line in self.varve(*words, "--numbers").splitlines()]
