# SPDX-License-Identifier: MIT OR Apache-2.0
"""The start and the end of a worker's processes, and async contexts around jobs."""
import asyncio
import os
import pathlib
import signal
import unittest

from application import NOTE, Application
from served import PATIENCE_S, until

SHOP = NOTE + """
import asyncio, atexit, contextlib, contextvars, logging.handlers, os, queue, time
from varve.tasks import App

@contextlib.asynccontextmanager
async def lifespan(owner):
    if os.path.exists("broken"):
        raise OSError("no database")
    owner.state.loop, entering = asyncio.get_running_loop(), asyncio.current_task()
    note("began")
    yield {"pid": os.getpid()}
    note(f"ended {entering is asyncio.current_task()}")
app = App("jobs", timeout=120, lifespan=lifespan)

audit, relayed = logging.getLogger("audit"), logging.getLogger("relayed")

place = contextvars.ContextVar("place")
@app.around
@contextlib.asynccontextmanager
async def session():
    token = place.set(asyncio.get_running_loop())
    try:
        yield
    except BaseException:
        await asyncio.sleep(0)
        note("rolled back")
        raise
    finally:
        place.reset(token)

@app.task
def plain(fails=False):
    audit.info("buffered")
    relayed.info("relayed")
    assert not fails and place.get() is app.state.loop
    return app.state.pid

@app.task
async def on_loop():
    assert place.get() is app.state.loop is asyncio.get_running_loop()

@app.task(timeout=0.5)
async def slow():
    try:
        await asyncio.sleep(600)
    finally:
        await asyncio.sleep(1)

@app.task(timeout=0.5)
def hang():
    time.sleep(600)
"""
BUFFERS = """
audit.propagate = relayed.propagate = False
@app.lifespan
@contextlib.contextmanager
def plain_lifespan():
    atexit.register(note, "own exit handler")
    yield
    audit.warning("last words")
atexit.register(note, "inherited exit handler")

audit.setLevel('INFO'), relayed.setLevel('INFO')
audit.addHandler(logging.handlers.MemoryHandler(100, target=logging.FileHandler("notes")))
relayed.addHandler(logging.handlers.QueueHandler(records := queue.Queue()))
listener = logging.handlers.QueueListener(records, logging.FileHandler("notes"))
listener.start()
audit.warning("imported")
"""
POOL = """
import concurrent.futures, multiprocessing, threading
@app.task
def compute():
    app.state.pool = concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork"))
    return app.state.pool.submit(os.getpid).result()

@app.task
async def abandon():
    started = threading.Event()
    call = asyncio.get_running_loop().run_in_executor(
        None, lambda: started.set() or time.sleep(600))
    started.wait()
    call.cancel()
"""


def has_ended(pid):
    try:
        return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


class Lifespan(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.write("shop.py", SHOP + BUFFERS)

    def use(self):
        self.shop.plain.enqueue().result(PATIENCE_S)
        self.shop.on_loop.enqueue().result(PATIENCE_S)
        self.assertIn("AssertionError", self.failure(self.shop.plain.enqueue(True)).error)
        self.assertEqual(self.notes()["rolled back"], 1)

    def test_each_process_enters_it_once_and_a_stop_loses_no_record(self):
        for options, processes in (("--threads=2", 1), ("--async-jobs=2", 1), ("--processes=2", 2),
                                   ("--processes=1 --async-jobs=2", 2)):
            with self.subTest(options):
                self.write("notes", "")
                worker = self.worker(*options.split())
                self.use()
                self.stop(worker)
                self.assertEqual(self.notes(), {
                    **dict.fromkeys(["began", "ended True", "last words", "own exit handler"],
                                    processes),
                    "imported": 1, "inherited exit handler": 1, "buffered": 2, "relayed": 2,
                    "rolled back": 1})

    def test_an_application_can_join_its_log_queue_after_the_flush(self):
        # The listener's thread is busy until the worker has taken the next record from its queue.
        self.write("shop.py", SHOP + """
import threading
taken = threading.Event()
class Slow(logging.Handler):
    def handle(self, record):
        if record.msg == "first":
            note("busy")
            taken.wait()
        taken.set()
relayed.addHandler(logging.handlers.QueueHandler(records := queue.Queue()))
listener = logging.handlers.QueueListener(records, Slow())
listener.start()
relayed.warning("first")
relayed.warning("second")
atexit.register(lambda: note(f"unfinished {listener.stop() or records.unfinished_tasks}"))
""")
        worker = self.worker("--threads=1")
        until(lambda: self.notes()["busy"] and self.notes()["began"])
        self.stop(worker)
        self.assertIn("unfinished 0", self.notes())

    def test_a_queue_in_memory_enters_it_too(self):
        async def on_the_loop_of_the_test():
            async with self.shop.app.testing():
                self.assertIs(self.shop.app.state.loop, asyncio.get_running_loop())
                await asyncio.to_thread(self.use)

        with self.shop.app.testing():
            self.use()
        self.assertEqual(self.notes(), {"began": 1, "ended True": 1, "rolled back": 1})
        self.write("notes", "")
        asyncio.run(on_the_loop_of_the_test())
        self.assertEqual(self.notes(), {"began": 1, "ended True": 1, "rolled back": 1})

    def test_an_async_context_spans_a_job_whose_caller_blocks_the_loop(self):
        async def test():
            async with self.shop.app.testing():
                return self.shop.app.task(lambda: self.shop.place.get().is_running()
                                          ).enqueue().result()

        self.assertTrue(asyncio.run(test()))
        self.assertNotIn("rolled back", self.notes())

    def test_an_async_context_sees_a_timeout_after_the_cleanup(self):
        for count, options in enumerate([[], ["--async-jobs=1"]], 1):
            worker = self.worker("--processes=1", *options)
            self.assertIn("timeout", self.failure(self.shop.slow.enqueue()).error.lower())
            until(lambda count=count: self.notes()["rolled back"] == count)
            self.stop(worker)

    def test_a_worker_whose_lifespan_fails_exits_and_takes_no_job(self):
        handle = self.shop.plain.enqueue()
        self.write("broken", "")
        for kind in "--threads", "--processes":
            printed = self.script("-m", "varve.tasks", "shop", kind, "2", code=1)
            self.assertIn("no database", printed)
        self.assertEqual(handle.state(), "available")

    def test_the_death_of_a_process_and_a_failure_of_its_successor_are_reported(self):
        self.worker("--processes", "1", "--status-file", "status")
        pid = self.shop.plain.enqueue().result(PATIENCE_S)
        self.write("broken", "")
        os.kill(pid, signal.SIGKILL)
        self.await_log(f"process {pid} died of signal 9")
        until(lambda: "its lifespan fails" in self.status())
        pathlib.Path("broken").unlink()
        pid = self.shop.plain.enqueue().result(PATIENCE_S)
        until(lambda: self.status() == "ok")
        self.await_log(f"process {pid} was killed, because a job exceeded its timeout; it ran "
                       f"job {self.shop.hang.enqueue().id} (shop.hang)")

    def test_a_stop_ends_the_process_pool_that_a_task_keeps(self):
        shop, worker = self.load(SHOP + POOL), self.worker("--processes=1")
        pid = shop.compute.enqueue().result(PATIENCE_S)
        self.stop(worker)
        self.assertTrue(has_ended(pid))
        self.assertIn(" in 1 process;", self.log.read_text())

    def test_a_process_pool_does_not_block_the_exit_from_a_call_that_hangs(self):
        shop = self.load(SHOP + POOL)
        for option in "--threads=1", "--processes=1":
            worker = self.worker(option)
            pid = shop.compute.enqueue().result(PATIENCE_S)
            shop.abandon.enqueue().result(PATIENCE_S)
            self.stop(worker)
            until(lambda pid=pid: has_ended(pid))

    def test_a_stop_ends_a_worker_whose_lifespan_is_still_starting(self):
        handle = self.shop.plain.enqueue()
        self.write("shop.py", SHOP + """
import ctypes
@app.lifespan
@contextlib.contextmanager
def database():
    note("waiting")
    if os.environ["WAIT"] == "in C":  # where no signal handler runs: a mutex that is taken twice
        mutex = ctypes.create_string_buffer(128)
        for _ in range(2):
            ctypes.CDLL(None).pthread_mutex_lock(mutex)
    asyncio.run_coroutine_threadsafe(asyncio.sleep(600), app.state.loop).result()
    yield
""")
        workers = [self.worker(option, env={**os.environ, "WAIT": wait}) for option, wait in (
            ("--threads=1", "in C"), ("--threads=1", "on the loop"), ("--processes=1", "in C"))]
        until(lambda: self.notes()["waiting"] == 3)
        for worker in workers:
            worker.terminate()
        self.assertEqual([worker.wait(PATIENCE_S) for worker in workers], [0] * 3)
        self.assertEqual(self.log.read_text().count("the lifespan is still starting"), 3)
        self.assertNotIn("ERROR", self.log.read_text())
        self.assertEqual(handle.state(), "available")

    def test_a_worker_without_its_queue_says_so_and_never_claims_to_run(self):
        worker = self.worker("--no-server")
        self.await_log(f"the directory {self.store} does not exist")
        self.stop(worker)
        self.assertNotIn("running the jobs", self.log.read_text())

    def test_the_creation_of_the_queue_is_logged_once(self):
        for _ in range(2):
            worker = self.worker()
            until(lambda: self.notes()["began"])
            self.stop(worker)
            self.write("notes", "")
        self.assertEqual(self.log.read_text().count(f"no queue in {self.store}; creating"), 1)


if __name__ == "__main__":
    unittest.main()
