# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a repair or a salvage recommends, and what a fill takes from the backups."""
import json
import os
import shutil
import subprocess
import unittest
from pathlib import Path

import varve
from routine import VARVE, Routine, rot


class Advice(Routine):
    def test_a_repair_that_renumbers_asks_for_a_new_backup(self):
        self.log.close()
        rot(Path("wal/seg_1.bin"))
        self.assertIn("take a new backup", varve.repair("wal", yes=True)["summary"])

    def test_a_log_without_its_pointer_names_the_repair(self):
        with varve.open_log("outbox") as log:
            log.append_batch([b"one", b"two"])
            log.truncate_from(1)
        Path("outbox/CURRENT").unlink()
        self.assertRaisesRegex(varve.Error, "run `varve repair outbox`", varve.open_log, "outbox")

    def test_a_queue_filled_without_proof_still_holds_its_jobs(self):
        for way in ("empty", "remove"):
            with varve.JobStore.open_or_create(way) as queue:
                for n in range(5):
                    queue.insert("charge", {"order": n})
            self.night(store=way)
            with varve.JobStore.open_or_create(way) as queue:
                queue.finish(queue.start_next())
            last = max(Path(way).rglob("segments/*.tay"))
            last.write_bytes(b"") if way == "empty" else last.unlink()
            self.varve("salvage", way, "--replace", "--fill-from", "b", "--fill-unproven", code=2)
            with varve.JobStore.open_or_create(way) as queue:
                self.assertIsNone(queue.start_next())

    def test_the_advice_names_the_ways_that_only_the_operator_can_choose(self):
        with varve.JobStore.open_or_create("jobs") as queue:
            queue.insert("charge", {})
        self.night(store="jobs")
        with varve.JobStore.open_or_create("jobs") as queue:
            queue.finish(queue.start_next())
        last = max(Path("jobs").rglob("segments/*.tay"))
        os.truncate(last, last.stat().st_size - 9)
        Path("jobs/.varve-end").unlink()
        self.assertIn("1 job will be held", self.varve("salvage", "jobs", code=1))
        said = self.varve("salvage", "--replace", "jobs", code=1)
        self.assertIn("`varve job list jobs --held`", said)
        max(Path("jobs").rglob("segments/*.tay")).write_bytes(b"")
        said = self.varve("salvage", "jobs", "--fill-from", "b", code=2)
        self.assertIn("--fill-from b --fill-unproven jobs  # recommended\n", said)
        self.assertNotIn("more than a fill can", said)

    def test_corrupt_policies_are_put_back(self):
        self.varve("init", "--format", "tay", "jobs")
        self.varve("job", "add", "jobs", "--worker", "w")
        self.varve("job", "pause", "jobs", "default")
        self.night(store="jobs")
        policies = Path("jobs/.varve-policies")
        good = policies.read_bytes()
        policies.write_bytes(good[:-9])
        self.assertIn("varve repair jobs", self.varve("verify", "jobs", code=2))
        said = self.varve("salvage", "--replace", "--fill-from", "b", "jobs", code=2)
        self.assertIn("the policies are those of the copy", said)
        self.assertEqual(policies.read_bytes(), good)

    def test_a_fill_takes_the_newest_backup_whatever_its_name(self) -> None:
        self.varve("init", "--format", "tay", "jobs")
        self.varve("job", "add", "jobs", "--worker", "w")
        os.mkdir("week")
        for day in ("thursday", "friday"):
            self.varve("job", "pause", "jobs", day)
            self.varve("backup", "jobs", "-o", f"week/{day}")
        policies = Path("jobs/.varve-policies")
        good = policies.read_bytes()
        policies.write_bytes(good[:-9])
        self.varve("salvage", "--replace", "--fill-from", "week", "jobs", code=2)
        self.assertEqual(policies.read_bytes(), good)

    def test_the_restore_beside_a_fill_is_of_the_newest_verified_backup(self) -> None:
        def advised(directory: str) -> str:
            said = self.varve("salvage", "wal", "--fill-from", directory, "--json", code=2)
            return json.loads(said)["detail"]["fill"]["restore"]["from"]
        nights = [self.night().name for _ in range(3)]
        self.log.restart_at(0)
        self.log.append_batch([b"first" * 50, b"second"])
        self.log.close()
        rot(next(Path("wal").glob("gen-*/seg_0.bin")), 20)
        os.rename("b", "old.unverified")
        self.assertEqual(advised("old.unverified"), f"old.unverified/{nights[2]}/wal")
        os.rename("old.unverified", "b")
        os.rename(f"b/{nights[2]}", f"b/{nights[2]}.unverified")
        self.assertEqual(advised("b"), f"b/{nights[1]}/wal")
        for name in nights[:2]:
            os.rename(f"b/{name}", f"b/{name}.unverified")
        self.assertEqual(advised("b"), f"b/{nights[2]}.unverified/wal")

    def test_no_restore_of_dropped_records_is_advised(self) -> None:
        self.night()
        numbers = self.log.append_batch([b"dropped", b"first" * 50, b"second"])
        self.log.drop_before(numbers[1])
        self.log.close()
        rot(next(Path("wal").glob("gen-*/seg_0.bin")), 20)
        said = self.varve("salvage", "wal", "--fill-from", "b", "--json", code=2)
        self.assertIsNone(json.loads(said)["detail"]["fill"]["restore"])

    def test_frames_in_the_middle_of_a_log_are_recommended(self):
        self.log.close()
        for number, is_inside in (5, False), (4, True):
            with Path(f"wal/seg_{number}.bin").open("r+b") as file:
                before = file.read(512)
                os.pwrite(file.fileno(), bytes(512), 0)
                said = subprocess.run([VARVE, "salvage", "wal"], capture_output=True, text=True,
                                      check=False).stdout
                self.assertEqual("recommended, because" in said, is_inside, said)
                os.pwrite(file.fileno(), before, 0)

    def test_an_older_segment_is_unproven_where_later_deletes_are_lost(self):
        def seal(kind, keys):
            rows = [{"kind": kind, "did": "did:plc:a", "collection": "a.b.c", "rkey": str(key)}
                    | ({"record": {}} if kind == "create" else {}) for key in keys]
            self.varve("append", "feed", given="\n".join(map(json.dumps, rows)))
            self.varve("seal", "feed")
        self.varve("init", "--format", "jss", "feed")
        seal("create", range(9))
        seal("create", [20])
        self.night(store="feed")
        seal("delete", [1, 2])
        seal("create", [21])
        self.varve("compact", "feed")
        for lost in ([2], [2, 3]):
            copy = Path(shutil.copytree("feed", f"{len(lost)}/feed"))
            rot(copy / "seg_0000000000.jss", 280)
            for number in lost:
                (copy / f"seg_000000000{number}.jss").unlink()
            fill = json.loads(self.varve("salvage", copy, "--fill-from", "b", "--json", code=2))
            self.assertIn("could revive", str(fill["detail"]["fill"]["unfilled"]))


if __name__ == "__main__":
    unittest.main()
