# SPDX-License-Identifier: MIT OR Apache-2.0
"""A small jss archive for tests: three sealed segments and an active one, over several days."""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
EVENTS = 3000
_MADE = tempfile.TemporaryDirectory()
ARCHIVE = pathlib.Path(_MADE.name, "archive")
subprocess.run(
    [sys.executable, "-B", ROOT / "tests/oracle/make_jss.py", "--out", ARCHIVE, "--active-tail"]
    + ["--events", str(EVENTS), "--events-per-block", "128", "--rate", "0.01"],
    check=True,
    stdout=subprocess.DEVNULL,
)


class ArchiveTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = pathlib.Path(scratch.name)

    def copy(self):
        return shutil.copytree(ARCHIVE, self.scratch / "copy")

    def holed(self):
        """A copy without the second segment."""
        path = shutil.copytree(ARCHIVE, self.scratch / "holed")
        (path / "seg_0000000001.jss").unlink()
        return path

    def damaged(self):
        """A copy with one flipped bit in the first block of the second segment."""
        path = shutil.copytree(ARCHIVE, self.scratch / "damaged")
        segment = path / "seg_0000000001.jss"
        content = bytearray(segment.read_bytes())
        content[2000] ^= 1
        segment.write_bytes(content)
        return path
