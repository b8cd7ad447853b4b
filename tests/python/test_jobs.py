#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""varve.JobStore. The package must be on PYTHONPATH."""
import concurrent.futures
import datetime
import multiprocessing
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest

import varve

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))
sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "queue"))
import pages
from served import Peer


class Jobs(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.path = pathlib.Path(scratch.name, "jobs")
        self.store = varve.JobStore(self.path, create=True, format_version=2,
                                    retention=datetime.timedelta(hours=2))
        self.addCleanup(self.store.close)

    def test_a_job_is_discarded_retried_and_completed(self):
        args = {"to": "\u00e9", "n": [2**63, 1.5, None]}
        job = self.store.insert("mail", args, max_attempts=1)
        self.assertEqual(self.store.insert("mail", args, max_attempts=1, job_id=job.id), job)
        run = self.store.start_next()
        self.assertEqual((run.id, run.args, run.attempt), (job.id, args, 1))
        self.assertEqual(self.store.compact(), 0)
        self.assertEqual(self.store.finish(run, "failure").state, "discarded")
        self.assertEqual(self.store.retry(job.id).state, "available")
        self.store.finish(self.store.start_next())
        self.store.check_compaction()
        self.store.close()
        with varve.JobStore(self.path) as again:
            self.assertEqual([one.state for one in again.jobs()], ["completed"])
            self.assertEqual(again.counts()["completed"], 1)
        with varve.open(self.path) as view:
            self.assertEqual([row["args"] for row in view.state()], [args])

    def test_a_scheduled_job_waits_and_can_be_cancelled(self):
        due = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)
        job = self.store.insert("mail", queue="slow", scheduled_at=due)
        self.assertEqual(job.eligible_at, 4102444800000)
        self.assertIsNone(self.store.start_next("slow", wait=0.01))
        self.assertEqual(self.store.cancel(job.id), self.store.find(job.id))
        self.assertIsNone(self.store.find("1" * 32))

    def test_refusals_name_their_reason(self):
        job = self.store.insert("mail")
        calls = {"invalid_transition": lambda: self.store.finish(job),
                 "conflict": lambda: self.store.insert("other", job_id=job.id),
                 "job_id": lambda: self.store.cancel("7"),
                 "unknown_job": lambda: self.store.retry("1" * 32),
                 "store_busy": lambda: varve.JobStore(self.path),
                 "closed": lambda: (self.store.close(), self.store.jobs())}
        for reason, call in calls.items():
            with self.assertRaises(varve.Error) as caught:
                call()
            self.assertEqual(caught.exception.reason, reason)
        with self.assertRaises(ValueError):
            varve.JobStore(self.path, retention=datetime.timedelta(seconds=90))

    def test_a_waiting_worker_gets_a_job_and_returns_on_close(self):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(self.store.start_next, wait=None)
            job = self.store.insert("mail")
            self.assertEqual(waiting.result().id, job.id)
            waiting = pool.submit(self.store.start_next, wait=None)
            self.assertRaises(concurrent.futures.TimeoutError, waiting.result, 0.05)
            self.store.close()
            # On a loaded machine the thread may call only after the store was closed.
            error = waiting.exception()
            self.assertTrue(error.reason == "closed" if error else waiting.result() is None)

    def test_a_client_has_the_methods_and_refusals_of_the_store(self):
        client = varve.JobClient(self.path, timeout=0.05)
        with self.assertRaises(varve.Error) as caught:
            client.insert("mail")
        self.assertEqual(caught.exception.reason, "no_listener")
        self.store.listen(self.path.with_name("socket"))
        for jobs in (self.store, varve.JobClient(self.path, timeout=60)):
            job = jobs.insert("mail", {"n": [2**63, 1.0]}, queue="q", max_attempts=1)
            self.assertEqual(job, self.store.find(job.id))
            self.store.finish(self.store.start_next("q"), "failure")
            self.assertEqual(jobs.retry(job.id).state, "available")
            self.store.finish(self.store.start_next("q"), result=None)
            self.assertIsNone(jobs.result(job.id))
            self.assertIsNone(jobs.find("1" * 32))
            self.assertEqual(jobs.counts(), self.store.counts())
            made = jobs.schedule("s", "mail", cron="0 0 1 1 *", timezone="Asia/Tokyo",
                                 start_at=datetime.datetime(2099, 6, 1, tzinfo=datetime.UTC))
            self.assertEqual(made.next_at, 4102444800000 - 9 * 3600_000)
            self.assertEqual([jobs.cancel_schedule("s")], jobs.schedules())
            for reason, call, arguments in [("invalid_transition", jobs.cancel, [job.id]),
                                            ("unknown_job", jobs.result, ["1" * 32]),
                                            ("invalid_schedule", jobs.schedule, ["s", "mail"])]:
                with self.assertRaises(varve.Error) as caught:
                    call(*arguments)
                self.assertEqual(caught.exception.reason, reason)
            for reason, words, options in [
                    ("invalid_definition", "args: invalid JSON", {"args": {"x": "\ud800"}}),
                    ("invalid_definition", "twice", {"args": {1: 0, "1": 0}}),
                    ("invalid_definition", "max_attempts", {"max_attempts": 0}),
                    ("job_id", "a job id has 32 hex digits", {"job_id": "order-1"})]:
                with self.assertRaisesRegex(varve.Error, words) as caught:
                    jobs.insert("mail", **options)
                self.assertEqual(caught.exception.reason, reason)
            with self.assertRaisesRegex(varve.Error, "invalid JSON"):
                jobs.schedule("s", "mail", cron="\ud800")
            for args in (["us", "de"], [("a", 1)], [], ""):
                self.assertRaises(TypeError, jobs.insert, "mail", args)
            with self.assertWarnsRegex(UserWarning, "seconds") as warned:
                jobs.insert("mail", scheduled_at=1_800_000_000)
            self.assertEqual(warned.filename, __file__)

    def test_a_forked_child_uses_a_client_and_leaves_the_socket_alone(self):
        socket = self.store.listen(self.path.with_name("socket"))
        client = varve.JobClient(self.path, timeout=60)
        child = multiprocessing.get_context("fork").Process(
            target=lambda: (self.store.close(), client.insert("mail")))
        child.start()
        self.assertEqual(self.store.start_next(wait=60).worker, "mail")
        child.join()
        self.assertEqual(client.counts()["executing"], 1)
        self.store.close()
        self.assertFalse(os.path.exists(socket))

    def test_an_owner_drains_its_workers_and_keeps_their_errors(self):
        self.socket = self.store.listen(self.path.with_name("socket"), fair_queues=True)
        _, left, job = (self.store.insert("mail", queue=queue) for queue in "aab")
        worker = Peer(self, 2, ["mail"])
        first, second = worker.receive(), worker.receive()
        self.assertEqual(self.store.drain(0), 2)
        worker.report("succeeded", first)
        worker.report("failed", second, error={"type": "Oops", "message": "m", "traceback": "t"})
        self.assertEqual(self.store.drain(60), 0)
        for jobs in (self.store, varve.JobClient(self.path, timeout=60)):
            self.assertEqual(jobs.last_error(job.id)[:3], ("Oops: m", "t", 1))
            self.assertIsNone(jobs.last_error(left.id))
            self.assertRaisesRegex(varve.Error, "Oops", jobs.result, job.id)

    def test_schedules_run_without_any_call(self):
        self.store.schedule("s", "mail", every=datetime.timedelta(milliseconds=10), overlap="allow")
        deadline = time.monotonic() + 60
        while self.store.counts()["available"] < 2:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def test_a_worker_stores_its_error(self):
        job = self.store.insert("mail", max_attempts=1)
        run = self.store.start_next()
        self.assertRaises(ValueError, self.store.finish, run, error="a success")
        try:
            raise OSError("\udc80" + "\u20ac" * 20_000)
        except OSError as error:
            self.store.finish(run, "failure", error=error)
        stored = self.store.last_error(job.id)
        self.assertTrue(stored.message.startswith("OSError: ?\u20ac"))
        self.assertIn("test_jobs.py", stored.traceback)

    def test_a_policy_changes_only_in_the_given_members(self):
        self.store.listen(self.path.with_name("socket"))
        client = varve.JobClient(self.path, timeout=60)
        client.insert("mail")
        client.set_policy("default", paused=True)
        self.store.set_policy("default", priority=-2)
        self.assertIsNone(self.store.start_next())
        for jobs in client, self.store:
            self.assertEqual(jobs.policies()["default"]["priority"], -2)
            self.assertRaises(varve.Error, jobs.set_policy, "default", limit=1)

    def test_the_task_of_the_readme_runs_after_a_cut_write(self):
        self.store.insert("cut")
        self.store.close()
        (segment,) = self.path.glob("epochs/*/segments/*.tay")
        os.truncate(segment, segment.stat().st_size - 9)
        (self.path / ".varve-end").unlink()  # which shows that no crash cut the record
        self.assertRaisesRegex(varve.Error, "salvage_torn_tail=True", varve.JobStore, self.path,
                               salvage_torn_tail=False)
        program = pages.block("README.md", "Run a job queue", "python")
        self.path.with_name("hello.py").write_text(program.replace("timeout=10", "timeout=100"))
        package = {"PYTHONPATH": str(pathlib.Path(varve.__file__).parents[1])}
        place = {"env": os.environ | package, "cwd": self.path.parent}
        with subprocess.Popen([sys.executable, "-m", "varve.tasks", "hello"], **place) as worker:
            try:
                printed = subprocess.check_output([sys.executable, "hello.py"], **place)
            finally:
                worker.terminate()
        self.assertEqual((printed, worker.returncode), (b"Hello, Ada\n", 0))


if __name__ == "__main__":
    unittest.main()
