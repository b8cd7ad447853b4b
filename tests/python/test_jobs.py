#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""varve.JobStore. The package must be on PYTHONPATH."""
import concurrent.futures
import datetime
import pathlib
import tempfile
import unittest

import varve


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


if __name__ == "__main__":
    unittest.main()
