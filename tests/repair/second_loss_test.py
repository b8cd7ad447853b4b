# SPDX-License-Identifier: MIT OR Apache-2.0
"""A repair that loses nothing must not hide a later loss, nor widen anybody's access."""
import os
import random
import sys
import unittest
from pathlib import Path

from repair_user import RepairTest
from stores import PAGE

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "oracle"))
from kladde_state import encode_record
from kladde_writer import Writer

KEEP = ("--into", "backups", "--keep-last", 1)


class SecondLoss(RepairTest):
    def test_a_filled_document_that_loses_its_journal_keeps_its_backup(self):
        store = self.work / "kladde"
        self.varve("init", "--format", "kladde", store)
        writer = Writer(random.Random(1))
        for number in range(4):
            writer.transact([encode_record("write", number + 1, 0, b"some bytes")])
            with store.open("r+b") as file:
                file.write(b"".join(writer.pages))
            if number == 2:
                self.varve("backup", store, *KEEP)
        (saved,) = self.work.glob("backups/*")

        def overwrite_journal(data):
            with store.open("r+b") as file:
                os.pwrite(file.fileno(), data, 2 * PAGE)

        overwrite_journal(b"damaged!")
        self.assertIn("Nothing was lost", self.repair(store, "--backups", "backups", expect=0)[-1])
        overwrite_journal(bytes(512))
        self.repair(store, "--backups", "backups", expect=2)
        for _ in range(2):
            self.assertIn(f"{saved.name} is kept", self.varve("backup", store, *KEEP).stderr)
        self.varve("verify", "--max-age", "1h", "backups", expect=2)

    def test_a_file_that_is_put_back_gets_no_wider_access(self):
        store = self.work / "arena"
        self.make("arena", store, 2)
        for file in store.rglob("*"):
            file.chmod(0o755 if file.is_dir() else 0o664)
        schema = store / "store.json"
        schema.chmod(0o640)
        self.varve("backup", store, *KEEP)
        schema.unlink()
        self.repair(store, "--backups", "backups", expect=0)
        self.assertEqual(schema.stat().st_mode & 0o777, 0o640)


if __name__ == "__main__":
    unittest.main()
