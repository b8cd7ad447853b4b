# SPDX-License-Identifier: MIT OR Apache-2.0
"""The id, origin and state of an archive's gaps, and `varve gaps`."""

import fcntl
import json
import unittest

from repair_user import RepairTest


class GapStates(RepairTest):
    def setUp(self):
        super().setUp()
        self.store = self.work / "feed"
        self.list = self.store / "varve-gaps.jsonl"
        self.damage(self.store, self.make("jss", self.store)[3])
        self.repair(self.store, "--yes", expect=1)

    def gaps(self, *words):
        return json.loads(self.varve("gaps", self.store, "--json", *words).stdout)["gaps"]

    def warnings(self):
        verbs = ("verify", "info", "state", "cat")
        said = {verb: self.varve(verb, self.store, expect=None) for verb in verbs}
        return [verb for verb, done in said.items() if "missing" in done.stdout + done.stderr]

    def test_only_readers_of_the_log_name_an_accepted_gap(self):
        [gap] = self.gaps()
        self.assertEqual((gap["origin"], gap["state"]), ("salvage", "open"))
        self.gaps("--accept", gap["id"], "--dry-run")
        self.assertEqual(self.warnings(), ["verify", "info", "state", "cat"])
        self.varve("state", self.store, expect=2)
        self.gaps("--accept", gap["id"])
        self.assertEqual(self.gaps(), [gap | {"state": "accepted"}])
        self.assertEqual(self.warnings(), ["cat"])
        self.varve("follow", self.store, "--from", 1, "--idle-exit", 0)

    def test_verify_is_quiet_once_a_missing_segment_is_accepted(self):
        store = self.work / "holed"
        self.varve("init", "--format", "jss", store)
        for _ in range(3):
            self.add("jss", store, 2)
            self.varve("seal", store)
        (store / "seg_0000000001.jss").unlink()
        self.repair(store, "--yes", expect=1)
        self.varve("gaps", store, "--accept", self.varve("gaps", store).stdout[:16])
        self.assertEqual(self.varve("verify", "--quiet", store).stdout, "")

    def test_accepting_is_refused_for_a_wrong_id_a_running_writer_and_a_backup(self):
        before, [gap] = self.list.read_bytes(), self.gaps()
        self.varve("gaps", self.store, "--accept", gap["id"], "--accept", "f00", expect=64)
        self.varve("backup", self.store, "-o", "copy")
        self.varve("gaps", "copy", "--accept", gap["id"], expect=64)
        with (self.store / "varve-record.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.varve("gaps", self.store, "--accept", gap["id"], expect=75)
        self.assertEqual(self.list.read_bytes(), before)

    def test_the_line_of_an_earlier_release_has_the_same_id(self):
        gaps, line = self.gaps(), json.loads(self.list.read_text())
        for key in "id", "origin", "state", "checksum":
            del line[key]
        self.list.write_text(json.dumps(line, separators=(",", ":")) + "\n")
        self.assertEqual(self.gaps(), gaps)
        self.assertNotIn("damaged-note", self.varve("verify", self.store).stdout)

    def test_one_wrong_bit_is_reported_and_moves_no_gap(self):
        gaps, intact = self.gaps(), self.list.read_bytes()
        self.varve("backup", self.store, "--into", "backups")
        for at in 9, intact.index(b',"checksum"'):
            self.list.write_bytes(intact[:at] + bytes([intact[at] ^ 1]) + intact[at + 1:])
            self.assertEqual(self.gaps(), gaps)
            self.assertIn("damaged-note", self.varve("verify", self.store).stdout)
            self.repair(self.store, "--backups", "backups", expect=0)
            self.assertEqual(self.list.read_bytes(), intact)

    def test_a_fill_keeps_the_later_state(self):
        with self.list.open("a") as file:
            file.write('{"first":900,"last":909}\n')
        self.varve("backup", self.store, "--into", "backups")
        gaps = self.gaps("--accept", self.gaps()[0]["id"])
        self.list.write_bytes(self.list.read_bytes().replace(b'"last":909', b"\0" * 10))
        self.repair(self.store, "--backups", "backups", expect=0)
        self.assertEqual(self.gaps(), gaps)


if __name__ == "__main__":
    unittest.main()
