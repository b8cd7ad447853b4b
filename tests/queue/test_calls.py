# SPDX-License-Identifier: MIT OR Apache-2.0
"""The calls that async jobs make in threads, and async jobs in `app.testing()`."""
import asyncio
import concurrent.futures
import faulthandler
import importlib
import os
import time
import unittest

from application import NOTE, Application
from served import PATIENCE_S, until

SHOP = NOTE + """
import asyncio, concurrent.futures, os, pathlib, threading, time
from varve.tasks import App, current_job
app = App("jobs", timeout=120)
own_pool = concurrent.futures.ThreadPoolExecutor(4)
meeting, loops, threads = threading.Barrier(50), [], set()

def notes():
    return pathlib.Path("notes").read_text()

def upload(name):
    note(name)
    while not os.path.exists(name):
        time.sleep(0.05)
    note(f"{name} done")

@app.task
async def meet():
    await asyncio.to_thread(meeting.wait)

@app.task
async def fan_out():
    def work():
        threads.add(threading.get_ident())
        time.sleep(0.01)
    await asyncio.gather(*[asyncio.to_thread(work) for _ in range(500)])
    return len(threads)

@app.task(retries=1, backoff=0)
async def publish(name, own=False):
    if current_job().attempt == 2:
        return f"{name} done" in notes()
    call = asyncio.get_running_loop().run_in_executor(own_pool if own else None, upload, name)
    while name not in notes():
        await asyncio.sleep(0.02)
    await asyncio.wait_for(call, 0.01)

@app.task(timeout=1, retries=100, backoff=0)  # on a slow machine, any attempt may time out
async def stuck(name):
    if name not in notes():
        await asyncio.to_thread(upload, name)
    return os.getpid()

@app.task
async def long(name):
    await asyncio.to_thread(upload, name)

@app.task
async def fire_and_forget():
    asyncio.get_running_loop().run_in_executor(None, upload, "forgotten")

@app.task
async def healthy():
    loops.append(asyncio.get_running_loop())
    return await asyncio.to_thread(os.getpid)

@app.task
async def parent():
    await healthy()
    healthy.enqueue()
    await healthy.aenqueue()

@app.task(retries=1, backoff=0)
async def half_fails(name):
    def fail():
        while name not in notes():
            time.sleep(0.02)
        raise OSError("refused")
    if current_job().attempt == 1:
        await asyncio.gather(asyncio.to_thread(fail), asyncio.to_thread(upload, name))

@app.task
def wait(name):
    upload(name)

@app.task
async def nest(depth):
    return depth and 1 + nest.enqueue(depth - 1).result()

@app.task
def plain_parent():
    parent.enqueue()
"""
MODES = "--threads=1", "--async-jobs=1"


class Calls(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)

    def test_every_job_gets_a_thread_and_one_job_gets_a_bounded_number(self):
        self.worker("--async-jobs", "50")
        self.assertLess(self.shop.fan_out.enqueue().result(PATIENCE_S), 100)
        for handle in self.shop.meet.enqueue_many([()] * 50):
            handle.result(PATIENCE_S)

    def test_a_retry_waits_for_the_call_and_other_jobs_do_not(self):
        for mode in MODES:
            worker = self.worker(mode)
            names = [f"{mode} {kind}" for kind in ("default", "own")]
            handles = [self.shop.publish.enqueue(name, "own" in name) for name in names]
            until(lambda names=names: all(self.notes()[name] for name in names))
            self.shop.healthy.enqueue().result(PATIENCE_S)
            for name, handle in zip(names, handles, strict=True):
                self.await_log(f"job {handle.id} (shop.publish) has left upload running")
                self.write(name, "")
                self.assertTrue(handle.result(PATIENCE_S))
            self.stop(worker)

    def test_a_call_that_hangs_is_reported_and_does_not_block_a_stop(self):
        for mode in MODES:
            worker = self.worker(mode, "--status-file", "status")
            handle = self.shop.publish.enqueue(mode, True)
            until(lambda: "a call hangs in a thread" in self.status())
            self.stop(worker)
            self.assertEqual((handle.state(), self.notes()[mode]), ("available", 1))
            handle.cancel()

    def test_a_process_is_replaced_to_end_a_call_that_is_past_its_timeout(self):
        self.worker("--processes=1")
        pid = self.shop.healthy.enqueue().result(PATIENCE_S)
        self.assertNotEqual(self.shop.stuck.enqueue("never").result(PATIENCE_S), pid)

    def test_a_busy_loop_gets_a_successor_and_finishes_its_other_jobs(self):
        self.worker("--processes=1", "--async-jobs=5")
        for turn in "first", "second":  # which needs the first process's seats
            pid = self.shop.healthy.enqueue().result(PATIENCE_S)
            busy, stuck = self.shop.long.enqueue(turn), self.shop.stuck.enqueue(f"never {turn}")
            until(lambda old=pid: self.shop.healthy.enqueue().result(PATIENCE_S) != old
                  or time.sleep(0.5))
            self.assertEqual((busy.state(), stuck.state()), ("executing", "available"))
            self.write(turn, "")
            self.assertNotEqual(stuck.result(PATIENCE_S), pid)
            self.assertEqual((busy.result(PATIENCE_S), self.notes()[turn]), (None, 1))

    def test_a_stop_waits_for_a_call_that_a_completed_job_has_started(self):
        worker = self.worker("--async-jobs=1")
        self.shop.fire_and_forget.enqueue().result(PATIENCE_S)
        worker.terminate()
        self.await_log("stopping")
        self.write("forgotten", "")
        self.assertEqual((worker.wait(PATIENCE_S), self.notes()["forgotten done"]), (0, 1))

    def test_a_stop_ends_with_the_call_that_a_failed_job_has_left(self):
        # The call ends only after the slot has left its connection.
        self.write("shop.py", SHOP + """
from varve.tasks._leftovers import Leftovers
def keep_open(*arguments, original=Leftovers.keep_open):
    original(*arguments)
    pathlib.Path("other half").touch()
Leftovers.keep_open = keep_open
""")
        worker = self.worker("--threads=1")
        self.await_log("running the jobs")  # so that the server is the worker's
        handle = self.shop.half_fails.enqueue("other half")
        self.await_log("has left upload running")
        self.stop(worker)
        self.assertEqual((handle.state(), self.notes()["other half done"]), ("available", 1))

    def test_a_retry_does_not_wait_for_the_next_job_of_its_slot(self):
        first = self.worker("--threads=1")
        handle, busy = self.shop.half_fails.enqueue("call"), self.shop.wait.enqueue("busy")
        self.addCleanup(self.write, "busy", "")
        until(lambda: self.notes()["busy"])
        self.write("call", "")
        second = self.worker("--threads=1")
        handle.result(PATIENCE_S)
        self.stop(second)
        first.terminate()
        self.write("busy", "")
        self.assertEqual((first.wait(PATIENCE_S), busy.state()), (0, "completed"))

    def test_a_call_has_ended_as_soon_as_its_waiter_can_wake(self):
        module, seen = importlib.import_module("varve.tasks._calls"), []
        calls, future = module.Calls(), concurrent.futures.Future()
        future.add_done_callback(lambda _: seen.append(calls.unfinished()))
        calls.track(call := module.Call(int, future, concurrent.futures.Future()))
        call.run()
        self.assertEqual(seen, [[]])

    def test_the_jobs_of_all_tests_share_a_loop(self):
        async def inside_an_async_test():
            with self.shop.app.testing() as queue:
                await (await self.shop.parent.aenqueue()).aresult()
                queue.run()

        for async_jobs in None, 5:
            self.shop.app._async_jobs = async_jobs
            with self.shop.app.testing(eager=True):
                self.shop.parent.enqueue()
            asyncio.run(inside_an_async_test())
        self.assertEqual((len(self.shop.loops), len(set(self.shop.loops))), (12, 1))

    def test_async_with_runs_the_jobs_on_the_loop_of_the_test(self):
        async def test():
            async with self.shop.app.testing() as queue:
                await self.shop.parent.aenqueue()
                await queue.arun()
                self.assertEqual(self.shop.loops, [asyncio.get_running_loop()] * 3)
                self.assertEqual(self.shop.healthy.enqueue().result(), os.getpid())  # no deadlock
                handle = self.shop.publish.enqueue("slow")
                result = asyncio.ensure_future(handle.aresult())
                await asyncio.to_thread(until, lambda: queue.jobs[-1].error)
                self.write("slow", "")
                self.assertTrue(await result)

        asyncio.run(test())

    def test_jobs_that_block_their_loop_can_be_nested(self):
        async def eagerly(task):
            async with self.shop.app.testing(eager=True) as queue:
                task.enqueue()
                return [job.state for job in queue.jobs]

        faulthandler.dump_traceback_later(PATIENCE_S, exit=True)  # at a deadlock
        self.addCleanup(faulthandler.cancel_dump_traceback_later)
        for async_jobs in None, 5:
            self.shop.app._async_jobs = async_jobs
            for eager in False, True:
                with self.shop.app.testing(eager=eager):
                    self.assertEqual(self.shop.nest.enqueue(3).result(), 3)
            self.assertEqual(asyncio.run(eagerly(self.shop.parent)), ["completed"] * 3)
            self.assertEqual(asyncio.run(eagerly(self.shop.plain_parent)), ["completed"] * 4)


if __name__ == "__main__":
    unittest.main()
