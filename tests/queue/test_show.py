# SPDX-License-Identifier: MIT OR Apache-2.0
"""What an application and an operator can see of jobs, their progress and the workers."""
import asyncio
import dataclasses
import decimal
import json
import socket
import unittest

from application import Application
from served import PATIENCE_S, Peer, until

# isort: split
from varve.tasks import Progress, QueueError, report_progress

SHOP = """
import asyncio, os, time
from varve.tasks import App, report_progress
app = App("jobs", timeout=120, start_server=False)

@app.task
def export(rows):
    for row in range(1, rows + 1):
        report_progress(row, rows * 2, f"row {row}\\x1b")
    while not os.path.exists("go"):
        time.sleep(0.02)

@app.task
async def fetch(rows):
    await asyncio.to_thread(export, rows)

@app.task(queue="mail", retries=1, backoff=0)
def send(to):
    raise ValueError(f"no mailbox {to}")
"""


class Show(Application):
    def setUp(self):
        super().setUp()
        self.serve("--create")
        self.shop = self.load(SHOP)

    def check_filters(self, run):
        shop, app = self.shop, self.shop.app
        ada, bob = shop.send.enqueue("ada"), shop.send.enqueue("bob")
        run()
        self.failure(ada), self.failure(bob)
        later = shop.export.using(delay=3600).enqueue(1)

        def ids(**filters):
            return {job.id for job in app.jobs(**filters)}

        self.assertEqual(ids(state="discarded"), {ada.id, bob.id})
        self.assertEqual(ids(state=["scheduled", "completed"], task=shop.export), {later.id})
        self.assertEqual(ids(queue="mail", error="MAILBOX a", limit=1), {ada.id})
        self.assertEqual(ids(task="shop.other") | ids(state=[]) | ids(limit=0), set())
        everything = asyncio.run(app.ajobs())
        self.assertEqual(app.jobs(before=everything[0], limit=1), everything[1:2])
        self.assertIn(info := asyncio.run(ada.ainfo()), everything)
        self.assertEqual(
            (info.task, info.queue, info.args, info.attempt, info.max_attempts, info.error),
            ("shop.send", "mail", {"to": "ada"}, 2, 2, "ValueError: no mailbox ada"))
        self.assertTrue(info.inserted_at <= info.attempted_at <= info.ended_at)
        self.assertEqual((info.eligible_at, info.held, info.progress), (None, False, None))
        self.assertIn("in send", json.dumps(dataclasses.asdict(info)))
        self.assertAlmostEqual(later.info().eligible_at - later.info().inserted_at, 3_600_000,
                               delta=60_000)
        self.assertRaisesRegex(ValueError, "not a state", app.jobs, state="failed")
        self.assertRaisesRegex(QueueError, "no job", app.job("1" * 32).info)

    def test_jobs_are_selected_and_described(self):
        self.check_filters(self.worker)

    def test_a_queue_in_memory_answers_alike(self):
        with self.shop.app.testing() as queue:
            self.check_filters(queue.run)

    def test_a_list_continues_over_the_pages_of_the_server(self):
        handles = self.shop.export.enqueue_many([(1,)] * 520)
        jobs = self.shop.app.jobs(limit=None)
        self.assertCountEqual([job.id for job in jobs], [one.id for one in handles])
        self.assertEqual(jobs, sorted(jobs, key=lambda job: -job.inserted_at))
        self.assertEqual((self.shop.app.jobs(), self.shop.app.jobs(limit=510)),
                         (jobs[:100], jobs[:510]))

    def test_progress_is_shown_while_the_job_runs(self):
        handles = [self.shop.export.enqueue(1000), self.shop.fetch.enqueue(1000)]
        self.worker("--processes", "1", "--async-jobs", "2")
        last = Progress(1000, 2000, "row 1000\x1b")
        until(lambda: [job.progress for job in self.shop.app.jobs()] == [last, last])
        self.assertEqual(self.listed("show", handles[0].id)[0]["progress"], vars(last))
        for text in self.job("list"), self.job("show", handles[0].id):
            self.assertRegex(text, r"(?s)progress.* 1000 of 2000: row 1000[^\x1b]")
        self.write("go", "")
        for handle in handles:
            handle.result(PATIENCE_S)
            self.assertIsNone(handle.info().progress)
        self.assertNotIn("progress", self.job("list"))

    def test_a_mistaken_report_raises_in_the_task(self):
        for error, arguments in ((TypeError, ["half"]), (TypeError, [1, 2, 3]), (ValueError, [-1]),
                                 (ValueError, [1, float("nan")])):
            self.assertRaises(error, report_progress, *arguments)
        self.assertIsNone(report_progress(decimal.Decimal("0.5"), decimal.Decimal(2)))

    def test_the_server_keeps_only_valid_progress_of_the_senders_current_run(self):
        handle = self.shop.export.enqueue(1)
        peer, other = Peer(self, 1, ["shop.export"]), Peer(self)
        run = peer.receive()
        valid = {"execution_id": run["execution_id"], "done": 0.5, "message": "€" * 100_000}
        peer.ask("heartbeat", progress=valid)
        for wrong in 7, {}, {**valid, "done": "x" * 1000}, {**valid, "done": 1, "message": [1]}:
            self.assertEqual(peer.ask("heartbeat", progress=wrong)["type"], "heartbeat_ok")
        other.ask("heartbeat", progress={**valid, "done": 2})
        self.assertEqual(handle.info().progress, Progress(0.5, None, "€" * 266))
        handle.cancel()
        self.assertIsNone(handle.info().progress)

    def test_the_summary_has_the_workers_and_the_jobs_that_none_takes(self):
        peer = Peer(self)

        def await_summary(workers, unserved):
            def matches():
                summary = peer.ask("summary")
                return unserved == sorted(
                    (one["task"], one["queue"], one["jobs"]) for one in summary["unserved"]
                ) and workers == [(one["slots"], one["running"]) for one in summary["workers"]
                                  ] and summary
            return until(matches)

        self.shop.export.enqueue(1)
        self.shop.send.enqueue_many([("ada",), ("bob",)])
        self.shop.send.using(queue="bulk").enqueue("all")
        mails = [("shop.send", "bulk", 1), ("shop.send", "mail", 2)]
        await_summary([], [("shop.export", "default", 1), *mails])
        worker = self.worker("--threads", "2", "--queue", "default")
        (described,) = await_summary([(2, 1)], mails)["workers"]
        self.assertEqual(
            [described[key] for key in ("process", "host", "queues", "tasks", "frozen")],
            [str(worker.pid), socket.gethostname(), ["default"],
             ["shop.export", "shop.fetch", "shop.send"], False])
        self.job("pause", "bulk")
        self.write("go", "")
        self.stop(worker)
        await_summary([], mails[1:])


if __name__ == "__main__":
    unittest.main()
