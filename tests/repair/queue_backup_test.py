# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a backup has of a queue is not lost: after a compaction, at a lost end, or while it runs."""
import datetime
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import varve

VARVE = os.path.abspath(os.environ["VARVE"])


def job_id(number):
    return f"{number:032x}"


def zero(path, begin, end):
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), bytes(end - begin), begin)


def segments():
    return sorted(Path("jobs").rglob("*.tay"))


def zero_snapshots(first, last):
    """Destroys the snapshots of these jobs, and of no others."""
    stored = segments()[0].read_bytes()
    begin, end = (stored.index(f"<{number}>".encode()) for number in (first, last))
    zero(segments()[0], begin, end + 3)


class QueueTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(scratch.name)

    def varve(self, *words, code=0):
        done = subprocess.run([VARVE, *map(str, words)], capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def open(self, **options):
        return varve.JobStore.open_or_create("jobs", sync=False, **options)

    def insert(self, queue, numbers):
        """Each job has a queue of its own, so that the test chooses which one runs."""
        for number in numbers:
            queue.insert("mail", {"to": f"<{number}>"}, job_id=job_id(number), queue=f"q{number}",
                         max_attempts=1)

    def run_job(self, queue, number, *outcome, **result):
        queue.finish(queue.start_next(f"q{number}"), *outcome, **result)

    def back_up(self, code=0):
        self.varve("backup", "jobs", "--into", "b", code=code)

    def states(self, *more):
        listed = map(json.loads, self.varve("job", "list", "jobs", "--json", *more).splitlines())
        return {int(job["job_id"], 16): job["state"] for job in listed}

    def consequences(self, *more):
        report = json.loads(self.varve("salvage", "jobs", "--json", *more, code=2))
        return {one["code"]: one["count"] for one in report["detail"].get("consequences", [])}

    def repair_as_recommended(self):
        plan = self.varve("salvage", "jobs", "--fill-from", "b", code=2)
        (way,) = re.findall(r"^ *varve (.*?) +# (?:recommended|repair it here)", plan, re.M)
        self.varve(*shlex.split(way), code=2)
        self.varve("verify", "jobs")
        return way


class CompactedQueue(QueueTest):
    def test_lost_jobs_come_back_with_their_surviving_events(self):
        with self.open() as queue:
            self.insert(queue, range(1, 16))
            self.run_job(queue, 3, result="three")
            self.run_job(queue, 10, "failure")
            self.run_job(queue, 11, "failure")
        self.back_up()
        with self.open() as queue:
            self.run_job(queue, 4)  # nothing that survives shows this
            self.run_job(queue, 5, result="five")  # its result does
            running = [queue.start_next(f"q{number}") for number in (6, 7)]
            queue.retry(job_id(10))
            queue.compact()
            queue.finish(running[0], result="six")
            queue.finish(running[1], "failure")
            self.run_job(queue, 8)
            queue.cancel(job_id(9))
            queue.start_next("q10")
            self.insert(queue, [16])
        zero_snapshots(3, 12)

        self.assertNotIn("jobs_recovered", self.consequences())
        held = self.consequences("--fill-from", "b")
        self.assertEqual((held["jobs_recovered"], held["jobs_held"]), (10, 3))
        self.assertEqual(held["jobs_may_vanish"], 1)  # job 11 may have been retried
        self.repair_as_recommended()
        self.assertEqual(set(self.states("--held")), {4, 10, 12})
        with self.open() as queue:
            states = {int(job.id, 16): job.state for job in queue.jobs()}
            ended = {3: "completed", 5: "completed", 6: "completed", 7: "discarded",
                     8: "completed", 9: "cancelled", 11: "discarded"}
            self.assertEqual(states, dict.fromkeys(range(1, 17), "available") | ended)
            self.assertEqual([queue.result(job_id(n)) for n in (3, 5, 6)], ["three", "five", "six"])
            self.assertEqual(queue.find(job_id(12)).args, {"to": "<12>"})
            self.assertIsNone(queue.start_next("q4"))

    def test_a_job_comes_back_only_with_a_hold(self):
        with self.open() as queue:
            self.insert(queue, range(1, 8))
            self.back_up()
            queue.compact()
        zero_snapshots(3, 5)
        self.varve("salvage", "jobs", "--fill-from", "b", "--replace", code=2)
        self.assertEqual(set(self.states()), set(range(1, 8)))
        self.assertEqual(set(self.states("--held")), {3, 4, 5})

    def test_the_whole_base_comes_back_after_several_compactions(self):
        with self.open() as queue:
            self.insert(queue, range(1, 8))
            self.back_up()
            for number in (8, 9):
                queue.compact()
                self.insert(queue, [number])
        segments()[0].unlink()
        self.assertEqual(self.consequences("--fill-from", "b")["jobs_may_vanish"], 8)
        self.repair_as_recommended()
        self.assertEqual(set(self.states()), {*range(1, 8), 9})

    def test_a_lost_result_comes_back(self):
        with self.open() as queue:
            self.insert(queue, [1, 2])
            self.run_job(queue, 1, result="<77>")
            self.back_up()
            queue.compact()
        zero_snapshots(77, 77)
        plan = varve.repair("jobs", "b", dry_run=True)
        self.assertEqual((plan["method"], plan["backups_used"]),
                         ("fill", [str(one) for one in Path("b").glob("*/jobs")]))
        self.repair_as_recommended()
        with self.open() as queue:
            self.assertEqual(queue.result(job_id(1)), "<77>")
        self.assertEqual(self.states("--held"), {})

    def test_a_backup_of_an_abandoned_history_is_passed_over(self):
        with self.open() as queue:
            self.insert(queue, [1, 3, 5, 7])
        self.back_up()
        (first,) = Path("b").glob("jobs-*")
        with self.open() as queue:
            self.insert(queue, [4, 8])
        self.back_up()
        self.varve("repair", "jobs", "--restore", first, "--yes", code=1)
        with self.open() as queue:
            queue.compact()
        zero_snapshots(3, 5)
        self.repair_as_recommended()
        self.assertEqual(set(self.states()), {1, 3, 5, 7})


class ExpiredPredecessor(QueueTest):
    """The jobs 2 and 3 ended long ago, and job 5 waits for the first of them."""

    def setUp(self):
        super().setUp()
        with self.open(retention=datetime.timedelta(hours=1)) as queue:
            self.insert(queue, range(1, 5))
        for number in 2, 3:
            self.append({"type": "cancelled", "event": {
                "at": 1001, "execution_token": None, "expected_revision": 1,
                "job_id": job_id(number)}})

    def append(self, line):
        subprocess.run([VARVE, "append", "jobs"], text=True, capture_output=True, check=True,
                       input=json.dumps(line))

    def add_dependent(self):
        self.varve("job", "add", "jobs", "--worker", "mail", "--id", job_id(5), "--after",
                   job_id(2), "--always")

    def test_a_salvage_takes_it_from_a_backup(self):
        self.back_up()
        self.add_dependent()
        self.varve("compact", "jobs")
        zero_snapshots(2, 2)
        self.repair_as_recommended()
        self.assertEqual(set(self.states()), {1, 2, 4, 5})

    def test_it_is_taken_with_its_dependent_after_a_rollback(self):
        shutil.copytree("jobs", "older")
        self.add_dependent()
        self.varve("backup", "jobs", "-o", "newer")
        shutil.rmtree("jobs")
        os.rename("older", "jobs")
        self.varve("compact", "jobs")
        self.assertEqual(set(self.states()), {1, 4})
        self.varve("repair", "jobs", "--jobs-from", "newer", "--yes", code=1)
        self.assertEqual(set(self.states()), {1, 2, 4, 5})

    def test_pruning_keeps_its_last_copy(self):
        """As after the compaction of a release that knows no dependents."""
        shutil.copytree("jobs", "before")
        self.add_dependent()
        insertion = json.loads(self.varve("cat", "jobs").splitlines()[-1])["event"]
        for has_dependent in False, True:
            shutil.rmtree("jobs")
            shutil.rmtree("b", ignore_errors=True)
            shutil.copytree("before", "jobs")
            self.back_up()
            self.varve("compact", "jobs")
            if has_dependent:
                self.append({"type": "inserted", "event": {name: insertion[name] for name in (
                    "at", "definition", "eligible_at", "expected_revision", "job_id")}})
            subprocess.run([VARVE, "backup", "jobs", "--into", "b", "--keep-last", "1"],
                           capture_output=True, check=True)
            self.assertEqual(len(list(Path("b").glob("jobs-*"))), 1 + has_dependent)


class LostInsertion(QueueTest):
    def test_a_job_that_is_listed_is_not_also_counted_as_unlisted(self):
        for version in (1, 2):
            with self.open(format_version=version) as queue:
                self.insert(queue, range(1, 6))
                self.run_job(queue, 2)
            zero_snapshots(2, 2)
            self.assertIn("loses 1 ended job.", varve.repair("jobs")["summary"])
            zero_snapshots(4, 4)
            self.assertIn("1 ended job; up to 1 unlisted job.", varve.repair("jobs")["summary"])
            self.assertEqual(self.consequences()["jobs_may_vanish"], 1)
            shutil.rmtree("jobs")


class LostEnd(QueueTest):
    def test_the_recommended_way_takes_and_holds_the_jobs_of_a_lost_segment(self):
        for version in (1, 2):
            with self.open(format_version=version) as queue:
                self.insert(queue, range(1, 6))
                self.run_job(queue, 2)
            self.back_up()
            segments()[0].write_bytes(b"")
            self.assertIn("--fill-unproven", self.repair_as_recommended())
            self.assertEqual(set(self.states("--held")), {1, 3, 4, 5})
            shutil.rmtree("jobs")
            shutil.rmtree("b")

    def test_an_end_that_was_given_up_before_the_last_backup_is_taken_only_on_request(self):
        with self.open() as queue:
            self.insert(queue, [1, 2])
        self.back_up()
        (first,) = Path("b").glob("jobs-*")
        segments()[0].unlink()
        self.varve("repair", "jobs", "--yes", code=1)
        self.back_up()
        self.assertIn(first.name, self.varve("repair", "jobs", "--backups", "b"))
        self.varve("repair", "jobs", "--backups", first, "--yes", "--accept-unproven", code=1)
        self.assertEqual(set(self.states("--held")), {1, 2})

    def test_a_queue_that_was_restored_on_purpose_is_left_alone(self):
        with self.open() as queue:
            self.insert(queue, [1])
            self.back_up()
            (first,) = Path("b").glob("jobs-*")
            self.insert(queue, [2])
        self.back_up()
        self.varve("repair", "jobs", "--restore", first, "--yes", code=1)
        self.assertNotIn("# recommended", self.varve("salvage", "jobs", "--fill-from", "b"))


class RestoredQueue(QueueTest):
    def repair(self):
        report = json.loads(self.varve("repair", "jobs", "--backups", "b", "--json", "--yes",
                                       "--discard-newer", "--accept-unproven", code=1))
        self.assertEqual(report["method"], "restore")
        return {one["code"] for one in report["consequences"]}

    def test_a_torn_backup_is_restored_although_the_retention_has_changed(self):
        with self.open(retention=datetime.timedelta(days=7)) as queue:
            self.insert(queue, [1, 2, 3])
        intact = segments()[0].read_bytes()
        segments()[0].write_bytes(intact[:-9])
        Path("jobs/.varve-end").unlink(missing_ok=True)
        self.back_up()
        segments()[0].write_bytes(intact)
        with self.open() as queue:
            for number in (1, 2, 3):
                self.run_job(queue, number)
        self.varve("compact", "jobs", "--retention", "30d")
        shutil.rmtree(segments()[0].parent)
        self.assertIn("retention_lost", self.repair())
        self.varve("verify", "jobs")
        self.assertEqual(set(self.states("--held")), {1, 2})


class UnpackedQueue(QueueTest):
    def setUp(self):
        super().setUp()
        with self.open() as queue:
            self.insert(queue, [1, 2])
            self.run_job(queue, 2)
        self.varve("backup", "jobs", "-o", "copy")
        shutil.rmtree("jobs")

    def test_a_restore_holds_the_unfinished_jobs_and_says_how_to_release_them(self):
        said = " ".join(self.varve("restore", "copy", "-o", "jobs").split())
        self.assertRegex(said, "1 job will be held.*`varve job list jobs --held`.*job release")
        with self.open() as queue:
            self.assertIsNone(queue.start_next("q1"))
        self.varve("job", "release", "jobs", "--held")
        with self.open() as queue:
            self.run_job(queue, 1)

    def test_a_backup_with_a_file_that_no_copy_gets_today_is_restored_without_it(self):
        Path("copy/jobs/.varve-server").write_bytes(b"{}")
        catalogue = json.loads(Path("copy/backup.json").read_text())
        catalogue["files"].append({"path": "jobs/.varve-server", "bytes": 2,
                                   "sha256": hashlib.sha256(b"{}").hexdigest()})
        Path("copy/backup.json").write_text(json.dumps(catalogue))
        self.varve("verify", "copy")
        self.varve("restore", "copy", "-o", "jobs")
        self.varve("repair", "other", "--restore", "copy", "--yes", code=1)
        self.assertEqual(list(Path().glob("*/.varve-server")), [])

    def test_python_holds_them_too(self):
        varve.restore("copy", "jobs")
        self.assertEqual(set(self.states("--held")), {1})
        self.varve("job", "release", "jobs", "--held")
        with segments()[0].open("ab") as segment:
            segment.write(b"TAY")
        varve.salvage("jobs", replace=True)
        self.assertEqual(set(self.states("--held")), {1})


class CutQueue(QueueTest):
    def setUp(self):
        super().setUp()
        with varve.JobStore.open_or_create("jobs") as queue:
            self.insert(queue, [1, 2])
            self.back_up()
            self.waiting_bytes = segments()[0].stat().st_size
            self.run_job(queue, 1)

    def test_every_command_reports_the_cut_until_a_repair_holds_the_jobs(self):
        os.truncate(segments()[0], self.waiting_bytes)
        self.assertRaisesRegex(varve.Error, "`varve repair jobs`", self.open)
        for words in ["serve", "jobs", "--socket", "socket"], ["add", "jobs", "--worker", "mail"]:
            done = subprocess.run([VARVE, "job", *words], capture_output=True, text=True,
                                  check=False)
            self.assertEqual((done.returncode, done.stderr.count("varve repair")), (2, 1), done)
        for quick in [], ["--quick"]:
            self.assertIn("varve repair jobs", self.varve("verify", "jobs", *quick, code=2))
        self.back_up(code=2)
        self.varve("verify", "b", "--max-age", "1h", code=2)
        self.varve("repair", "jobs", "--backups", "b", code=2)
        self.varve("repair", "jobs", "--backups", "b", "--yes", code=1)
        self.assertEqual(set(self.states("--held")), {1, 2})
        self.open().close()
        self.back_up()
        self.varve("verify", "b", "--max-age", "1h")


class RunningQueue(QueueTest):
    def test_it_gets_an_unverified_backup_with_its_damage_and_its_new_jobs(self):
        harms = {"middle": lambda: zero(segments()[0], 512, 1024),
                 "header": lambda: zero(segments()[0], 0, 512),
                 "manifest": lambda: next(Path("jobs").rglob("MANIFEST")).unlink(),
                 "pointer": lambda: zero(Path("jobs/CURRENT"), 0, 20)}
        for name, harm in harms.items():
            with self.subTest(name):
                with self.open() as queue:
                    self.insert(queue, range(1, 11))
                    self.back_up()
                    harm()
                    self.back_up(code=2)
                    self.assertIn("is damaged", self.varve("backup", "jobs", "-o", name))
                    stored = segments()[0].read_bytes()
                (copy,) = Path("b").glob("*.unverified")
                self.assertEqual(next(copy.rglob("*.tay")).read_bytes(), stored)
                shutil.rmtree("jobs")
                self.varve("salvage", copy, "--fill-from", min(Path("b").glob("jobs-*")),
                           "-o", "jobs", code=2)
                self.assertEqual(set(self.states()), set(range(1, 11)))
            for made in ("jobs", "jobs.lost+found", "b"):
                shutil.rmtree(made, ignore_errors=True)


class Retention(QueueTest):
    def setUp(self):
        super().setUp()
        with self.open(retention=datetime.timedelta(days=7)) as queue:
            self.insert(queue, [1])
            self.back_up()
            queue.compact()
        (self.manifest,) = Path("jobs").rglob("MANIFEST")

    def retention_after(self, *options):
        said = self.varve("salvage", "jobs", "--replace", *options, code=2)
        kept = re.search(r'"terminal_retention":[^,]*', self.varve("info", "jobs", "--json"))
        return "168" in kept[0], "retention" in said

    def test_one_flipped_bit_does_not_change_it(self):
        stored = bytearray(self.manifest.read_bytes())
        stored[len(stored) // 2] ^= 16
        self.manifest.write_bytes(stored)
        self.assertEqual(self.retention_after(), (True, False))

    def test_its_loss_is_reported(self):
        self.manifest.unlink()
        self.assertEqual(self.retention_after(), (False, True))

    def test_it_is_taken_from_a_backup_of_an_earlier_epoch(self):
        zero(self.manifest, 0, 100)
        self.assertEqual(self.retention_after("--fill-from", "b"), (True, True))


class LostCurrent(QueueTest):
    def test_a_server_that_may_create_a_queue_advises_a_repair(self):
        with self.open() as queue:
            self.insert(queue, [1])
        Path("jobs/CURRENT").unlink()
        done = subprocess.run([VARVE, "job", "serve", "jobs", "--create"], capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, 73, done.stderr)
        self.assertRegex(done.stderr, "looks like a damaged queue.*`varve repair jobs`")
        self.back_up(code=3)
        self.varve("repair", "jobs")
        self.assertEqual(self.states(), {1: "available"})


if __name__ == "__main__":
    unittest.main()
