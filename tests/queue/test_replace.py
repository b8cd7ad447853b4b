# SPDX-License-Identifier: MIT OR Apache-2.0
"""The replacement of a worker's process: after --max-jobs, and when its lifespan ends by itself."""
import collections
import os
import unittest

from application import NOTE, Application
from served import PATIENCE_S, until

SHOP = NOTE + """
import asyncio, contextlib, os, time
from varve.tasks import App

async def refresh(host):
    while not os.path.exists(f"outage-{os.getpid()}"):
        await asyncio.sleep(0.02)
    os.remove(f"outage-{os.getpid()}")
    host.cancel()  # as a TaskGroup does when its task fails

@contextlib.asynccontextmanager
async def lifespan(owner):
    if os.path.exists("broken"):
        raise OSError("no database")
    owner.state.life = os.urandom(8).hex()
    refreshing = asyncio.create_task(refresh(asyncio.current_task()))
    try:
        yield
    except asyncio.CancelledError:
        raise ConnectionError("the token has expired") from None
    finally:
        owner.state.life = None
        refreshing.cancel()
        note("left")
app = App("jobs", timeout=120, start_server=False, lifespan=lifespan)

@app.task
def plain():
    assert app.state.life
    return app.state.life, os.getpid()

@app.task
async def on_loop():
    return plain()

def outlast(name):
    if not os.path.exists(name):
        open(name, "w").close()
        while app.state.life:
            time.sleep(0.02)
    return plain()

@app.task(retries=1, backoff=0.01)
def long():
    return outlast("long")

@app.task(retries=1, backoff=0.01)
def culprit():
    open(f"outage-{os.getpid()}", "w").close()
    while app.state.life:
        time.sleep(0.02)
    raise RuntimeError("no client")

@app.task(at_most_once=True)
def pay():
    return outlast("pay")
"""


class Replace(Application):
    def setUp(self):
        super().setUp()
        self.serve("--create")
        self.shop = self.load(SHOP)

    def lives(self, task, count):
        """How many of so many jobs each life has run."""
        return collections.Counter(one.result(PATIENCE_S)[0]
                                   for one in task.enqueue_many([()] * count))

    def end_lifespan(self, task):
        life, pid = task.enqueue().result(PATIENCE_S)
        self.write(f"outage-{pid}", "")
        self.await_log(f"the lifespan of process {pid} has ended by itself")
        return life

    def test_a_process_runs_max_jobs_and_leaves_its_lifespan(self):
        worker = self.worker("--processes", "1", "--async-jobs", "1", "--max-jobs", "2")
        for task in self.shop.plain, self.shop.on_loop:
            self.assertEqual(list(self.lives(task, 5).values()), [2, 2, 1])
        self.stop(worker)
        self.assertEqual(self.notes(), {"left": 6})
        self.assertNotRegex(self.log.read_text(), "WARNING|ERROR")

    def test_a_worker_with_threads_replaces_itself(self):
        worker = self.worker("--threads", "1", "--max-jobs", "2")
        self.assertEqual(list(self.lives(self.shop.plain, 3).values()), [2, 1])
        self.assertIn(f"process {worker.pid} has reached --max-jobs", self.log.read_text())
        self.stop(worker)
        self.assertEqual(self.notes(), {"left": 2})

    def test_a_process_whose_lifespan_has_ended_is_replaced(self):
        worker = self.worker("--processes", "1", "--async-jobs", "4")
        tasks = self.shop.plain, self.shop.on_loop
        for task, ended in zip(tasks, list(map(self.end_lifespan, tasks)), strict=True):
            self.assertNotIn(ended, self.lives(task, 5))
        self.assertEqual(self.log.read_text().count("ConnectionError: the token has expired"), 2)
        self.stop(worker)

    def test_a_job_that_ends_the_lifespan_is_not_repeated_for_ever(self):
        worker = self.worker("--processes", "1")
        culprit = self.shop.culprit.enqueue()
        self.assertIn("no client; the lifespan", self.failure(culprit).error)
        self.assertTrue(self.shop.plain.enqueue().result(PATIENCE_S))
        self.assertEqual(self.log.read_text().count("has ended by itself"), 2)
        self.stop(worker)

    def test_running_jobs_use_their_attempts_and_the_worker_keeps_trying(self):
        worker = self.worker("--threads", "3", "--status-file", "status")
        long, pay = self.shop.long.enqueue(), self.shop.pay.enqueue()
        until(lambda: os.path.exists("long") and os.path.exists("pay"))
        self.write("broken", "")
        self.end_lifespan(self.shop.plain)
        waiting = self.shop.plain.enqueue()
        until(lambda: "because its lifespan fails" in self.status())
        os.remove("broken")
        self.assertEqual(long.result(PATIENCE_S), waiting.result(PATIENCE_S))
        self.assertEqual(long.info().attempt, 2)
        self.assertRegex(self.failure(pay).error, "AssertionError.*lifespan .* had ended")
        until(lambda: self.status() == "ok")
        self.stop(worker)


if __name__ == "__main__":
    unittest.main()
