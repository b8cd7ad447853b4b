# SPDX-License-Identifier: MIT OR Apache-2.0
"""The stores of tests/earlier/log open and continue, before and after the upgrade step."""

import os
import pathlib
import re
import subprocess
import tarfile
import unittest
import warnings

import varve
from query_support import VARVE, printed, run, scratch

ARCHIVE = pathlib.Path(__file__).resolve().parents[1] / "earlier/log/stores.tar.gz"
LOGS = ("c", "c-filled", "python", "python-lazy")
STORED = [(2, b"two"), (3, b"three"), (4, b"four"), (5, b"five")]


class EarlierLogs(unittest.TestCase):
    def setUp(self):
        self.stores = scratch() / "Zoë's logs"
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall(self.stores)

    def advice(self, path):
        with self.assertWarnsRegex(UserWarning, "is not standalone") as caught:
            varve.open_log(path).close()
        return re.search("`(.*)`", str(caught.warning))[1]

    def shell(self, command):
        search_path = f"{os.path.dirname(os.path.abspath(VARVE))}:{os.environ['PATH']}"
        return subprocess.run(command, shell=True, env=os.environ | {"PATH": search_path},
                              capture_output=True, check=False).returncode

    def assert_continues(self, path):
        with varve.open_log(path) as log, varve.Consumer(path, "mailer") as mailer:
            self.assertEqual(list(log.records()), STORED)
            with varve.LogReader(path) as reader:
                self.assertEqual([one[::2] for one in reader.numbered_records()], STORED)
            log.truncate_from(5)
            self.assertEqual(log.append(b"new"), 5)
            self.assertEqual([one.payload for one in mailer.read_batch()],
                             [b"three", b"four", b"new"])
            mailer.commit(4)
            self.assertEqual(log.drop_consumed(), 3)
        with varve.open_log(path) as log:
            self.assertEqual(list(log.records()), [(5, b"new")])
        run("verify", path)

    def test_they_continue_as_they_are(self):
        for name in LOGS:
            with self.subTest(name), self.assertWarnsRegex(UserWarning, "is not standalone"):
                self.assert_continues(self.stores / name)
            self.assertFalse((self.stores / name / "varve-standalone").exists())

    def test_they_continue_after_the_step_that_the_warning_names(self):
        for name in LOGS:
            with self.subTest(name), warnings.catch_warnings(action="error"):
                self.assertEqual(self.shell(self.advice(self.stores / name)), 0)
                self.assert_continues(self.stores / name)

    def test_the_step_leaves_a_damaged_log_alone(self):
        path = self.stores / "python"
        command = self.advice(path)
        with max(path.rglob("seg_*")).open("r+b") as segment:
            segment.seek(segment.read(100).index(b"four"))
            segment.write(b"rot")
        self.assertEqual(self.shell(command), 2)
        self.assertFalse((path / "varve-standalone").exists())
        self.assertRaises(varve.Error, varve.open_log, path)

    def test_stored_positions_convert_to_numbers_as_the_upgrade_step_says(self):
        path, generation = self.stores / "python-lazy", "16651763487968486282"
        # The first record, the end of the first segment, the start of the next, and the log's end.
        for offset, numbers in (39, [2]), (79, [4]), (67108864, [4]), (67108904, []):
            position = subprocess.check_output(["printf", "%016x@%u", generation, str(offset)],
                                               text=True)
            rows = printed("cat", path, "--from", position, "--limit", 1)
            self.assertEqual([row["number"] for row in rows], numbers)

    def test_an_encrypted_store_continues_with_its_key(self):
        path, key = self.stores / "encrypted", self.stores / "encrypted.key"
        with self.assertRaises(varve.Error) as caught:
            varve.writer(path)
        self.assertEqual((caught.exception.code, caught.exception.reason),
                         ("unsupported", "key-missing"))
        with varve.writer(path, key_file=str(key)) as writer:
            writer.append({"payload": {"mutations": [{"Delete": {"id": "new"}}]}})
        with varve.LogReader(path, key) as reader:
            stored = [one.payload for one in reader.numbered_records()]
        self.assertEqual(stored[0], b'HMS-TXN-2\0[{"Delete":{"id":"from-c"}}]')
        self.assertEqual([re.search(b"from-\\w+|new", one)[0] for one in stored],
                         [b"from-c", b"from-python", b"new"])


if __name__ == "__main__":
    unittest.main()
