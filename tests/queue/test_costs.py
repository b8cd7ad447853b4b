# SPDX-License-Identifier: MIT OR Apache-2.0
"""What many jobs, waiters, policies and schedules cost, counted in requests, calls and lines."""
import asyncio
import collections
import io
import logging
import sys
import traceback
import unittest
from unittest import mock

from application import Application
from served import PATIENCE_S, Peer, until

# isort: split
from varve.tasks import JobFailed, QueueError
from varve.tasks._client import Connection, frame, unframe
from varve.tasks._control import Control
from varve.tasks._log import PrintableFormatter, log
from varve.tasks._process import Command

SHOP = """
from varve.tasks import App
app = App("jobs", timeout=120, start_server=False)

@app.task
def double(number):
    return 2 * number

@app.task
def fail():
    raise ValueError("no \\x1b stock")
"""
SCHEDULES = """
for number in range({count}):
    app.task(name="{prefix}" + str(number), every=3600)(fail._function)
"""


def lines_of(work):
    """How many lines of Python this thread executes."""
    count = 0

    def trace(_frame, event, _argument):
        nonlocal count
        count += event == "line"
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(previous)
    return count


class InMemory(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)

    def test_a_job_costs_the_same_among_many(self):
        double = self.shop.double

        def add_and_await(key):
            first = double.using(unique=key, lock="stock").enqueue(1)
            self.assertEqual(double.using(unique=key, lock="stock").enqueue(1).id, first.id)
            self.assertEqual(double.using(after=[first]).enqueue(2).result(), 4)
            self.assertEqual(len(self.shop.app.jobs(limit=2)), 2)

        def lines_among(count):
            with self.shop.app.testing():
                for number in range(count):
                    double.using(unique=str(number)).enqueue(number)
                    add_and_await("repeated")
                return lines_of(lambda: add_and_await("repeated"))

        self.assertEqual(lines_among(3), lines_among(30))

    def test_a_test_may_clear_the_list_of_jobs(self):
        keyed = self.shop.double.using(unique="key")
        with self.shop.app.testing() as queue:
            first = keyed.enqueue(1)
            queue.jobs.clear()
            self.assertNotEqual(keyed.enqueue(1).id, first.id)
            self.assertEqual(len(queue.jobs), 1)
            self.assertRaisesRegex(QueueError, "no job", first.state)

    def test_a_traceback_is_formatted_once(self):
        handler = logging.StreamHandler(output := io.StringIO())
        handler.setFormatter(PrintableFormatter())
        log.addHandler(handler)
        self.addCleanup(log.removeHandler, handler)
        with self.shop.app.testing(), mock.patch.object(
                traceback.TracebackException, "format", autospec=True,
                side_effect=traceback.TracebackException.format) as formatted:
            self.assertIn("in fail", self.failure(self.shop.fail.enqueue()).traceback)
        self.assertEqual(formatted.call_count, 1)
        self.assertRegex(output.getvalue(), r"(?s)failed in attempt 1.*in fail.*no \\x1b stock\n$")


class WithServer(Application):
    def setUp(self):
        super().setUp()
        self.serve("--create")
        self.shop = self.load(SHOP)

    def count_requests(self, unknown=()):
        """The server does not know the `unknown` types of request, as one of release 0.9."""
        counts, exchange = collections.Counter(), Connection.exchange

        def counted(connection, frames):
            kinds = [unframe(one)["type"] for one in frames]
            counts.update(kinds)
            return exchange(connection, [frame("other") if kind in unknown else one
                                         for kind, one in zip(kinds, frames, strict=True)])

        self.enterContext(mock.patch.object(Connection, "exchange", counted))
        return counts

    async def await_results(self, count, has_polled):
        handles = self.shop.double.enqueue_many([(number,) for number in range(count)])
        waiters = [asyncio.ensure_future(one.aresult(PATIENCE_S)) for one in handles]
        await asyncio.to_thread(until, has_polled)
        waiters.pop().cancel()
        handles[0].cancel()
        with self.assertRaises(JobFailed):
            await waiters[0]
        with self.assertRaisesRegex(TimeoutError, "still available"):
            await handles[1].aresult(0.01)
        self.worker("--quiet")
        self.assertEqual(await asyncio.gather(*waiters[1:]), list(range(2, 2 * count - 2, 2)))

    def test_waiters_share_their_polls(self):
        counts = self.count_requests()
        asyncio.run(self.await_results(40, lambda: counts["ended_jobs"] > 15))
        self.assertLessEqual(counts["status"], 4 * 40 + 4)  # at its start, and at its end

    def test_waiters_poll_a_server_of_0_9_one_by_one(self):
        counts = self.count_requests(unknown=["ended_jobs"])
        asyncio.run(self.await_results(4, lambda: counts["ended_jobs"] > 3))

    def store_policies(self, count):
        for number in range(count):
            self.shop.app.queue(f"q{number}", concurrency=number + 1)
        control = Control(self.shop.app, Command(), False)
        try:
            control.start(PATIENCE_S)
        finally:
            control._lease_lock.close()
        stored = Peer(self).ask("policies")["policies"]
        self.assertEqual({one["queue"]: one["policy"]["concurrency"] for one in stored},
                         {f"q{number}": number + 1 for number in range(count)})

    def test_a_worker_stores_its_policies_with_one_request(self):
        counts = self.count_requests()
        self.store_policies(100)
        self.assertEqual((counts["set_policies"], counts["set_policy"]), (1, 0))
        self.shop.app.queue("slow", rate=10**7)
        self.assertRaisesRegex(QueueError, "the queue slow: a rate", self.store_policies, 100)

    def test_a_server_of_0_9_gets_the_policies_one_by_one(self):
        self.count_requests(unknown=["set_policies"])
        self.store_policies(3)

    def test_a_worker_beyond_the_limits_is_refused_before_it_stores_anything(self):
        for count, prefix, refusal in [(4095, "t", "4097 tasks.* the limit is 4096"),
                                       (2000, "t" * 250, "2000 schedules exceed the limit"),
                                       (1, "t" * 255, "at most 255 bytes")]:
            self.write("shop.py", SHOP + SCHEDULES.format(count=count, prefix=prefix))
            self.assertRegex(self.script("-m", "varve.tasks", "shop", code=1), refusal)
        self.assertEqual(self.listed("schedules"), [])


if __name__ == "__main__":
    unittest.main()
