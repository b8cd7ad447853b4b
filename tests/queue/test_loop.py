# SPDX-License-Identifier: MIT OR Apache-2.0
"""Async tasks on one event loop."""
import os
import unittest

from application import NOTE, Application
from served import PATIENCE_S, until

SHOP = NOTE + """
import asyncio, os, sys, time
from varve.tasks import App, current_job
app = App("jobs", timeout=120)
app.queue("narrow", concurrency=2)
loops, running = set(), set()

async def gate(name):
    while not os.path.exists(name):
        await asyncio.sleep(0.02)

@app.task
async def wait(name, gate_name="go"):
    loops.add(asyncio.get_running_loop())
    running.add(own := current_job().id)
    note(name)
    try:
        await gate(gate_name)
        assert current_job().id == own
        return len(loops)
    finally:
        running.remove(own)
        await asyncio.sleep(0.01)  # a second cancellation would end here
        note(f"{name} left")
brief = app.task(name="brief", timeout=0.2, retries=1, backoff=0)(wait._function)

@app.task
async def count():
    return len(running)

@app.task
async def process():
    return os.getpid()

@app.task
async def echo(value):
    if value in ("exit", "interrupt", "cancel"):
        raise dict(exit=SystemExit, interrupt=KeyboardInterrupt,
                   cancel=asyncio.CancelledError)[value]
    return value

@app.task
def plain():
    return wait("from a thread", ".")

@app.task(timeout=0.2)
def hang():
    time.sleep(600)

@app.task(timeout=0.2)
async def stubborn():
    while True:
        try:
            await asyncio.sleep(600)
        except asyncio.CancelledError:
            pass

@app.task
async def crash():
    note("crash")
    await gate("go")
    os._exit(1)

shared = []
@app.task
async def share():
    note("share")
    shared.append(asyncio.get_running_loop().create_future())
    if len(shared) == 1:
        await gate("go")
    else:
        await shared[0]

@app.on_discard
def alert(job, arguments, error):
    asyncio.run(asyncio.sleep(0))  # a plain hook may block
    note(f"{job.task} failed")
"""


class Loop(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)

    def test_many_jobs_share_one_loop_up_to_the_limit_and_plain_ones_run_too(self):
        self.write("shop.py", SHOP.replace("timeout=120", "timeout=120, async_jobs=30"))
        handles = self.shop.wait.enqueue_many([("many",)] * 31)
        self.worker("--threads", "1")
        until(lambda: self.notes()["many"] == 30)
        self.assertEqual(self.shop.plain.enqueue().result(PATIENCE_S), 1)
        self.assertEqual(handles[-1].state(), "available")
        self.write("go", "")
        self.assertEqual({one.result(PATIENCE_S) for one in handles}, {1})

    def test_waiting_jobs_cost_no_thread_and_no_connection(self):
        worker, started, costs = self.worker("--async-jobs", "200"), 0, []
        for count in 10, 190:
            self.shop.wait.enqueue_many([("many",)] * count)
            started += count
            until(lambda started=started: self.notes()["many"] == started)
            process = f"/proc/{worker.pid}"
            costs.append(len(os.listdir(f"{process}/task")) + len(os.listdir(f"{process}/fd")))
        self.write("go", "")
        self.assertLess(costs[1] - costs[0], 20)  # the plain slots may still have been connecting

    def test_a_timeout_and_a_cancellation_reach_only_their_own_job(self):
        worker = self.worker("--async-jobs", "3")
        other, cancelled = self.shop.wait.enqueue_many([("other",), ("cancelled",)])
        self.assertIn("timeout", self.failure(self.shop.brief.enqueue("brief")).error)
        until(lambda: self.notes()["cancelled"] and self.notes()["brief failed"])
        self.assertTrue(cancelled.cancel())
        until(lambda: self.notes()["cancelled left"])
        for how in "exit", "interrupt", "cancel":
            self.failure(self.shop.echo.enqueue(how))
        self.write("go", "")
        other.result(PATIENCE_S)
        self.stop(worker)
        self.assertEqual([self.notes()[one] for one in (
            "other", "brief left", "brief failed", "shop.wait failed", "shop.echo failed")],
            [1, 2, 1, 1, 3])

    def test_a_policy_limits_the_jobs_of_a_loop(self):
        self.shop.wait.using(queue="narrow").enqueue_many([("narrow",)] * 5)
        self.worker("--async-jobs", "10")
        until(lambda: self.notes()["narrow"] >= 2)
        self.assertEqual(self.shop.count.enqueue().result(PATIENCE_S), 2)
        self.write("go", "")

    def test_a_stop_finishes_the_running_jobs_and_takes_no_other(self):
        for kind in "--threads", "--processes":
            self.log.write_text("")
            handles = self.shop.wait.enqueue_many([(kind, kind)] * 6)
            worker = self.worker(kind, "1", "--async-jobs", "5")
            until(lambda kind=kind: self.notes()[kind] == 5)
            worker.terminate()
            self.await_log("stopping")
            self.write(kind, "")
            self.assertEqual(worker.wait(PATIENCE_S), 0)
            self.assertEqual([one.state() for one in handles[:5]], ["completed"] * 5)
            # The withdrawal and the end of a job can cross.
            self.assertIn((handles[5].state(), self.notes()[kind]),
                          [("available", 5), ("completed", 6)])
            handles[5].cancel()

    def test_large_arguments_and_results_cross_without_a_deadlock(self):
        handles = self.shop.echo.enqueue_many([("x" * 200_000,)] * 20)
        self.worker("--async-jobs", "20")
        self.assertEqual({len(one.result(PATIENCE_S)) for one in handles}, {200_000})

    def test_a_process_is_killed_only_if_that_interrupts_no_other_job(self):
        self.worker("--processes", "1", "--async-jobs", "2")
        pid = self.shop.process.enqueue().result(PATIENCE_S)
        other = self.shop.wait.enqueue("other")
        self.assertIn("timeout", self.failure(self.shop.stubborn.enqueue()).error)
        for _ in range(2):  # the second runs once the first has been killed
            self.failure(self.shop.hang.enqueue())
        self.write("go", "")
        other.result(PATIENCE_S)
        self.assertEqual(self.notes()["other"], 1)
        until(lambda: not os.path.exists(f"/proc/{pid}"))

    def test_a_job_that_crashes_the_loop_ends_up_alone(self):
        crashing, innocent = self.shop.crash.enqueue(), self.shop.wait.enqueue("innocent", "end")
        for turn in 1, 2:
            worker = self.worker("--async-jobs", "5")
            until(lambda turn=turn: self.notes() == {"crash": turn, "innocent": turn})
            worker.kill()
            worker.wait()
        self.write("go", "")
        self.write("end", "")
        self.assertEqual(self.worker("--async-jobs", "5").wait(PATIENCE_S), 1)
        self.worker("--async-jobs", "5")
        self.assertIn("alone", self.failure(crashing).error)
        innocent.result(PATIENCE_S)

    def test_jobs_keep_their_seats_when_the_server_is_killed(self):
        server = self.serve("--create")
        handles = self.shop.wait.enqueue_many([("kept",)] * 2)
        self.worker("--async-jobs", "2", "--no-server")
        until(lambda: self.notes()["kept"] == 2)
        server.kill()
        server.wait()
        self.serve()
        until(lambda: [one.state() for one in handles] == ["executing"] * 2)
        self.assertEqual(self.notes()["kept"], 2)
        self.write("go", "")
        self.assertEqual([one.result(PATIENCE_S) for one in handles], [1, 1])

    def test_without_the_option_an_error_about_another_loop_names_it(self):
        self.worker()
        self.shop.share.enqueue()
        until(self.notes)
        self.assertIn("--async-jobs", self.failure(self.shop.share.enqueue()).error)
        self.assertNotIn("--async-jobs", self.failure(self.shop.echo.enqueue("exit")).error)
        self.write("go", "")


if __name__ == "__main__":
    unittest.main()
