# SPDX-License-Identifier: MIT OR Apache-2.0
"""A repair keeps what it can prove: positions of consumers, ends of queues, and span files."""
import json
import os
import random
import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

import varve
from queue_backup_test import VARVE, QueueTest, job_id, segments
from short_logs import create_short

PAGE = 4096


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), data, offset)


def codes(report):
    return {one["code"]: one for one in report["consequences"]}


class Consumers(QueueTest):
    """Each consumer is named after the number of records that it has taken."""

    def outbox(self, payloads, places, dropped=0):
        shutil.rmtree("outbox", ignore_errors=True)
        with create_short("outbox", segment_bytes=4000) as log:
            for payload in payloads:  # a batch would stay in one segment
                log.append(payload)
            for place in places:
                with varve.Consumer("outbox", str(place)) as consumer:
                    if place:
                        self.assertEqual(len(consumer.read_batch(limit=place)), place)
                        consumer.commit()
            log.drop_before(dropped)

    def find(self, payload):
        """Returns the file and offset of the frame."""
        (found,) = [(path, path.read_bytes().index(payload) - 16)
                    for path in Path("outbox").rglob("seg_*") if payload in path.read_bytes()]
        return found

    def repair(self):
        report = varve.repair("outbox", yes=True, discard_newer=True, accept_unproven=True)
        self.assertIn("numbers_change", codes(report))
        self.assertEqual(varve.repair("outbox")["consequences"], [])
        for original in Path().glob("outbox.before-*"):
            shutil.rmtree(original)
        return codes(report)

    def untaken(self, name):
        with varve.Consumer("outbox", str(name)) as consumer:
            return [record.payload for record in consumer.read_batch(limit=1000)]

    def test_a_command_that_a_consumer_blocks_does_not_blame_the_writer(self):
        self.outbox([b"first", b"second", b"third"], [1])
        path, offset = self.find(b"second")
        with varve.Consumer("outbox", "1"):
            overwrite(path, offset + 16, b"x")
            for words in (["repair", "--yes"], ["recover", "--remove-consumer=1"]):
                done = subprocess.run([VARVE, *words, "outbox"], capture_output=True, text=True,
                                      check=False)
                self.assertEqual(done.returncode, 75, done.stderr)
                self.assertIn("stop that consumer", done.stderr)

    def test_each_continues_after_the_last_surviving_record_that_it_took(self):
        payloads = [random.Random(number).randbytes(100) for number in range(90)]
        for first in (0, 20, 33, 50, 80):
            for dropped in (0, 5):
                with self.subTest(first=first, dropped=dropped):
                    lost = range(first + dropped, first + dropped + 3)
                    places = {dropped, lost.start, lost.start + 1, lost.stop, lost.stop + 1, 90}
                    self.outbox(payloads, places, dropped)
                    for path, offset in [self.find(payloads[number]) for number in lost]:
                        overwrite(path, offset, b"\xa5" * 116)
                    said = self.repair()
                    self.assertNotIn("records_repeat", said)
                    self.assertEqual(said["consumers_stay"]["count"], len(places))
                    for place in places:
                        self.assertEqual(self.untaken(place),
                                         [payloads[n] for n in range(place, 90) if n not in lost])

    def test_a_loss_of_unknown_size_skips_nothing_and_repeats_only_what_it_announces(self):
        for distinct in (90, 2):
            payloads = [random.Random(number % distinct).randbytes(100) for number in range(90)]
            for harm in ("zeros", "missing segment", "cut end"):
                with self.subTest(distinct=distinct, harm=harm):
                    places = (10, 40, 70, 72, 74, 80, 90)
                    self.outbox(payloads, places)
                    _, middle, last = sorted(Path("outbox").rglob("seg_*"))
                    start = 2 * (middle.stat().st_size // 116)
                    if harm == "zeros":
                        overwrite(last, 2 * 116, bytes(4 * 116))
                        lost = range(start + 2, start + 6)
                    elif harm == "missing segment":
                        middle.unlink()
                        Path("outbox/.varve-counts").unlink(missing_ok=True)
                        lost = range(start // 2, start)
                    else:
                        os.truncate(last, 5 * 116 + 50)
                        lost = range(start + 5, 90)
                    doubt = self.repair().get("records_repeat", {"count": 0, "items": []})
                    for place in places:
                        due = [payloads[n] for n in range(place, 90) if n not in lost]
                        got = self.untaken(place)
                        repeated = len(got) - len(due)
                        self.assertEqual(got[repeated:], due)
                        most = doubt["count"] if str(place) in doubt["items"] else 0
                        self.assertIn(repeated, range(most + 1))
                        if place <= lost.start or place > lost.stop:
                            self.assertEqual(repeated, 0)

    def test_a_place_of_another_history_leads_to_the_first_record(self):
        self.outbox([b"other %d" % number for number in range(40)], [10, 40])
        shutil.copytree("outbox/consumers", "foreign")
        payloads = [random.Random(number).randbytes(100) for number in range(30)]
        self.outbox(payloads, [])
        shutil.copytree("foreign", "outbox/consumers")
        path, offset = self.find(payloads[3])
        overwrite(path, offset + 50, b"oops")
        self.assertEqual(self.repair()["records_repeat"]["items"], ["10", "40"])
        for place in (10, 40):
            self.assertEqual(self.untaken(place), payloads[:3] + payloads[4:])


class CutQueue(QueueTest):
    def test_its_results_and_schedules_come_from_the_backup(self):
        for has_earlier_schedule in (False, True):
            with self.open() as queue:
                if has_earlier_schedule:
                    queue.schedule("early", "report", cron="0 8 1 1 *")
                self.insert(queue, range(1, 9))
                end = segments()[-1].stat().st_size
                for number in range(1, 9):
                    self.run_job(queue, number, result=number)
                queue.schedule("late", "report", cron="0 8 1 1 *")
            self.back_up()
            os.truncate(segments()[-1], end + 7 * has_earlier_schedule)
            self.assertEqual(varve.repair("jobs", "b", yes=True)["outcome"], "needs_consent")
            varve.repair("jobs", "b", yes=True, accept_unproven=True)
            with self.open() as queue:
                self.assertEqual([queue.result(job_id(n)) for n in range(1, 9)], [*range(1, 9)])
                self.assertEqual(len(queue.schedules()), 1 + has_earlier_schedule)
            subprocess.run(["rm", "-r", *os.listdir()], check=True)


class UnverifiedBackup(QueueTest):
    def test_its_restore_names_the_damage_that_an_older_backup_then_fills(self):
        payloads = [f"<{number}>".encode() for number in range(10)]
        with varve.open_log("outbox") as log:
            log.append_batch(payloads)
        self.varve("backup", "outbox", "--into", "b")
        (segment,) = Path("outbox").rglob("seg_*")
        overwrite(segment, segment.read_bytes().index(b"<2>"), b"no")
        self.varve("backup", "outbox", "--into", "b", code=2)
        (backup,) = Path("b").glob("*.unverified")
        said = self.varve("repair", "new", "--restore", backup, "--yes", code=1)
        self.assertIn("for the fault that remains", said)
        self.varve("repair", "new", "--backups", "b")
        with varve.open_log("new") as log:
            self.assertEqual([payload for _, payload in log.records(0)], payloads)


class RolledBackQueue(QueueTest):
    def setUp(self):
        super().setUp()
        with self.open() as queue:
            self.insert(queue, range(1, 5))
        shutil.copytree("jobs", "snapshot")
        with self.open() as queue:
            self.insert(queue, range(5, 9))
            self.run_job(queue, 1, result="one")
            queue.start_next("q2")
            self.run_job(queue, 3, result="old")
            self.run_job(queue, 5, result="five")
            self.run_job(queue, 6)
            queue.schedule("report", "report", cron="0 8 1 1 *")
        self.back_up()
        (self.backup,) = Path("b").glob("jobs-*")

    def continue_queue(self, *reused):
        with self.open() as queue:
            self.insert(queue, [*reused, 9, 10])
            self.run_job(queue, 10, result="ten")

    def roll_back(self, *reused):
        shutil.copytree("snapshot", "jobs", dirs_exist_ok=True)
        with self.open() as queue:
            self.run_job(queue, 3, result="new")
        self.continue_queue(*reused)

    def advice(self, code):
        done = subprocess.run([VARVE, "repair", "jobs", "--backups", "b"], capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, code)
        return shlex.split(re.search(r"`varve (.*?)`", done.stdout + done.stderr)[1])

    def check_joined(self, command, held):
        self.assertEqual(command[-1], "--yes")
        before = self.states()
        plan = json.loads(self.varve(*command[:-1], "--json", code=2))
        self.assertEqual(self.states(), before)
        self.assertEqual(plan["verdict"], "clean")
        self.assertIn(["report"], [one.get("items") for one in plan["consequences"]])
        self.assertIn(f"Held: {len(held)} jobs", self.varve(*command, code=1))
        self.assertEqual(set(self.states("--held")), held)
        with self.open() as queue:
            self.assertEqual({int(job.id, 16) for job in queue.jobs()}, set(range(1, 11)))
            self.assertEqual([queue.result(job_id(n)) for n in (1, 3, 5, 10)],
                             ["one", "new", "five", "ten"])
            self.assertEqual(queue.find(job_id(7)).args, {"to": "<7>"})
            self.assertIsNone(queue.start_next("q7"))
            self.run_job(queue, 9)
        self.varve("job", "release", "jobs", job_id(4))
        self.assertIn("differs in 1 schedule", self.varve(*command))
        self.assertIn("is healthy. Nothing", self.varve("repair", "jobs", "--backups", "b"))

    def test_it_keeps_the_jobs_of_both(self):
        self.roll_back()
        self.check_joined(self.advice(2), {2, 4, 7, 8})

    def test_the_plan_names_other_policies_and_no_damage(self):
        self.roll_back()
        command = ("repair", "jobs", "--jobs-from", self.backup, "--list")
        plan = self.varve(*command, code=2)
        self.assertTrue(plan.startswith("jobs is intact. Plan: add the other jobs"), plan)
        self.assertNotIn("policies", plan)
        self.varve("job", "pause", "jobs", "q1")
        self.assertIn("q1: paused is true, and false in the backup", self.varve(*command, code=2))

    def test_an_edited_schedule_is_named_although_no_job_is_missing(self):
        command = ("repair", "jobs", "--jobs-from", self.backup)
        self.assertIn("is healthy. Nothing", self.varve(*command))
        with self.open() as queue:
            queue.schedule("report", "report", cron="0 9 1 1 *")
        self.assertIn("differs in 1 schedule", self.varve(*command))

    def test_the_plan_has_the_command_that_restores_the_lost_schedules(self):
        self.roll_back()
        said = self.varve("repair", "jobs", "--jobs-from", self.backup, "--yes", code=1)
        self.varve("backup", "jobs", "--into", "b", "--keep-last", 1)
        self.varve("verify", "--max-age", "1h", "b")
        command = re.search(r"`varve (job reschedule .*?)`", said)[1]
        self.varve(*shlex.split(command.replace(" ID ", " report ")))
        self.assertIn("0 8 1 1 *", self.varve("job", "schedules", "jobs"))

    def test_a_job_that_the_backup_has_forgotten_is_held(self):
        with self.open() as queue:
            self.insert(queue, [11])
        shutil.copytree("jobs", "later")
        with self.open() as queue:
            self.insert(queue, [12])
        long_ago = {"at": 1001, "execution_token": None, "expected_revision": 1,
                    "job_id": job_id(11)}
        subprocess.run([VARVE, "append", "jobs"], text=True, capture_output=True, check=True,
                       input=json.dumps({"type": "cancelled", "event": long_ago}))
        self.varve("compact", "jobs", "--retention", "1h")
        self.assertNotIn(11, self.states())
        self.varve("backup", "jobs", "-o", "compacted")
        self.varve("repair", "later", "--jobs-from", "compacted", "--yes", code=1)
        self.assertIn(job_id(11), self.varve("job", "list", "later", "--held", "--json"))

    def test_a_new_job_with_the_id_of_one_that_has_run_is_held(self):
        self.roll_back(6)
        self.assertIn(job_id(6), self.varve(*self.advice(2)[:-1], "--list", code=2).split(
            "only the backup keeps")[1])
        self.check_joined(self.advice(2), {2, 4, 6, 7, 8})

    def test_it_does_so_after_further_backups_and_then_keeps_none_for_the_loss(self):
        self.roll_back()
        self.varve("backup", "jobs", "--into", "b", "--keep-last", 1)
        self.check_joined(self.advice(0), {2, 4, 7, 8})
        self.varve("job", "reschedule", "jobs", "report", "--from", self.backup)
        self.varve("backup", "jobs", "--into", "b", "--keep-last", 1)
        self.assertEqual(len(list(Path("b").glob("jobs-*"))), 1)

    def test_the_loss_is_not_reported_again_when_its_backup_expires(self):
        def warning():
            report = self.varve("backup", "jobs", "--into", "b", "--keep-last", 3, "--json")
            return json.loads(report)["detail"].get("warning")

        self.roll_back()
        self.assertIn("has lost", warning())
        self.varve(*self.advice(0), code=1)
        self.varve("job", "reschedule", "jobs", "report", "--from", self.backup)
        self.assertEqual([warning() for _ in range(3)], [None] * 3)
        self.assertFalse(self.backup.exists())

    def test_a_queue_that_was_created_again_does_too(self):
        shutil.rmtree("jobs")
        self.continue_queue()
        self.varve(*self.advice(2), code=1)
        self.assertEqual(set(self.states()), set(range(1, 11)))
        self.assertIn("is healthy. Nothing", self.varve("repair", "jobs", "--backups", "b"))

    def test_damage_on_either_side_or_a_wrong_path_changes_nothing(self):
        self.roll_back()
        self.varve("repair", "jobs", "--jobs-from", "b", "--yes", code=66)
        self.varve("repair", "jobs", "--jobs-from", self.backup, "--restore", self.backup, code=64)
        for segment in (segments()[0], next(self.backup.rglob("*.tay"))):
            intact = segment.read_bytes()
            overwrite(segment, 100, b"oops")
            self.varve("repair", "jobs", "--jobs-from", self.backup, "--yes", code=2)
            segment.write_bytes(intact)
        self.assertEqual(list(Path().glob("jobs.*")), [])


def crc32c(data, state=0xFFFFFFFF):
    for byte in data:
        state ^= byte
        for _ in range(8):
            state = state >> 1 ^ 0x82F63B78 * (state & 1)
    return state ^ 0xFFFFFFFF


class SpanFile(QueueTest):
    """The map {"rice": 300, "kkk...": 1} in three data pages, as `convert` writes it."""

    def setUp(self):
        super().setUp()
        types = "09840185028004536c6f7403046c69766503036b6579040576616c7565080a8405860685070b02"
        parts = ["02000000", "01030000002c010000" "010500000001000000", b"rice".hex(), types,
                 "6b" * 10000]
        lines = [{"op": "write", "id": n + 1, "offset": 0, "hex": part}
                 for n, part in enumerate(parts)]
        header = {"root_allocation": 1, "schema_table": 4, "consolidator_state": 0,
                  "root_fingerprint": "d9610b2bf87edf05b4b0824cec0b37a7"}
        self.varve("init", "--format", "kladde", "old")
        for batch in (lines, [{"header": header}]):
            subprocess.run([VARVE, "append", "old"], text=True, capture_output=True, check=True,
                           input="".join(json.dumps(line) + "\n" for line in batch))
        self.varve("convert", "old", "-o", "stock")
        self.varve("backup", "stock", "--into", "b")
        self.end = Path("stock").stat().st_size

    def rice(self):
        return json.loads(self.varve("get", "--root", "stock"))["resolved"]["rice"]

    def edit(self, epoch=3, page=0):
        """Adds a journal page as kladde does, which changes 300 to 301."""
        change = bytes([3, 48, 1, 0xAD])
        check = crc32c(epoch.to_bytes(8, "little") + change).to_bytes(4, "little")
        overwrite("stock", self.end + page * PAGE, (change + check).ljust(PAGE, b"\0"))

    def test_an_edit_before_the_second_header_draws_no_warning(self):
        self.edit()
        self.assertEqual(self.rice(), 301)
        self.assertNotIn("warning", self.varve("verify", "stock"))
        self.assertIn("is healthy. Nothing", self.varve("repair", "stock", "--backups", "b"))
        self.edit(epoch=4, page=1)  # only a second header can have led to this journal
        self.assertIn("an older state", " ".join(self.varve("verify", "stock", code=2).split()))

    def test_a_wrong_byte_in_the_blank_slot_hides_nothing(self):
        overwrite("stock", PAGE + 33, b"\xa5")
        self.varve("repair", "stock")
        self.assertNotIn("warning", self.varve("verify", "stock"))
        self.assertEqual(self.rice(), 300)

    def test_wrong_bytes_are_filled_at_once_and_a_newer_edit_stays(self):
        self.edit()
        intact = Path("stock").read_bytes()
        for offsets in ([20], [2 * PAGE + 12], [3 * PAGE + 99], [2 * PAGE + 99, 4 * PAGE + 99]):
            with self.subTest(offsets):
                for offset in offsets:
                    overwrite("stock", offset, b"\xa5")
                self.varve("verify", "stock", code=2)
                if offsets != [20]:  # a header's checksum corrects a whole byte
                    self.varve("repair", "stock", "--yes", "--discard-newer", code=2)
                self.assertEqual(varve.repair("stock", "b")["outcome"], "repaired")
                self.assertEqual(Path("stock").read_bytes(), intact)

    def test_worse_damage_needs_consent(self):
        self.edit()
        intact = Path("stock").read_bytes()
        for page, method, rice in ((2, "fill", 301), (3, "fill", 301), (0, "restore", 300)):
            with self.subTest(page):
                Path("stock").write_bytes(intact)
                overwrite("stock", page * PAGE, b"\xa5" * PAGE)
                plan = varve.repair("stock", "b", yes=True)
                self.assertEqual((plan["outcome"], plan["method"]), ("needs_consent", method))
                self.varve(*shlex.split(plan["command"])[1:], code=1)
                self.assertEqual(self.rice(), rice)

    def test_a_cut_file_is_restored(self):
        for size in (3 * PAGE, 2 * PAGE, 0):
            os.truncate("stock", size)
            self.varve("repair", "stock", "--backups", "b", "--yes", "--discard-newer",
                       "--accept-unproven", code=1)
            self.assertEqual(self.rice(), 300)


if __name__ == "__main__":
    unittest.main()
