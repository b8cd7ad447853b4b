# SPDX-License-Identifier: MIT OR Apache-2.0
"""The ordinary habits of tasks, which must not stop a worker."""
import fcntl
import os
import termios
import unittest

from application import NOTE, Application
from served import PATIENCE_S, until

SHOP = NOTE + """
import os, subprocess, sys, threading, time
from varve.tasks import App, _process, _worker
_process.THREAD_SECONDS = _worker.THREAD_SECONDS = _worker._REPLACEMENT_SECONDS = float(
    os.environ.get("THREAD_SECONDS", 120))
app = App("jobs", timeout=120, start_server=False)

@app.task
def encode():
    subprocess.run("stty -echo; cat; stty -echo </dev/tty; cat /dev/tty", shell=True)
    return sys.stdin.isatty()

def upload():
    while not os.path.exists("gate"):
        time.sleep(0.02)
    note("uploaded")

@app.task
def leave_upload():
    threading.Thread(target=upload).start()

@app.task
def leave_watchers():
    threading.Thread(target=time.sleep, args=[3600], name="watcher").start()
    threading.Timer(3600, upload).start()

@app.task
async def aleave_watchers():
    leave_watchers()
"""
# As a shell runs `python -m varve.tasks shop &`.
BACKGROUND = """
import signal, subprocess, sys
job = subprocess.Popen([sys.executable, "-m", "varve.tasks", "shop"], process_group=0)
signal.signal(signal.SIGTERM, lambda *_: job.kill())
job.wait()
"""


class Habits(Application):
    def setUp(self):
        super().setUp()
        self.serve("--create")
        self.shop = self.load(SHOP)

    def on_terminal(self, *arguments):
        ends = os.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        return self.python(*arguments, stdin=ends[1], start_new_session=True,
                           preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))

    def test_a_program_that_uses_the_terminal_does_not_stop_a_process(self):
        self.on_terminal("-m", "varve.tasks", "shop", "--processes", "1")
        self.assertFalse(self.shop.encode.enqueue().result(PATIENCE_S))

    def test_nor_a_worker_in_the_background_whose_debugger_keeps_the_terminal(self):
        self.on_terminal("-c", BACKGROUND)
        self.assertTrue(self.shop.encode.enqueue().result(PATIENCE_S))

    def test_a_successor_starts_at_once_and_the_old_process_lets_its_threads_finish(self):
        worker = self.worker("--processes", "1", "--max-jobs", "1")
        for job in self.shop.leave_upload.enqueue_many([()] * 3):
            job.result(PATIENCE_S)
        worker.terminate()
        self.await_log("stopping")
        self.write("gate", "")
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.assertEqual(self.notes(), {"uploaded": 3})
        self.assertNotRegex(self.log.read_text(), "WARNING|ERROR")

    def test_a_worker_with_threads_lets_them_finish_before_it_replaces_itself(self):
        self.worker("--threads", "1", "--max-jobs", "1")
        self.shop.leave_upload.enqueue().result(PATIENCE_S)
        self.await_log("is replaced")
        self.write("gate", "")
        self.shop.leave_upload.enqueue().result(PATIENCE_S)
        until(lambda: self.notes()["uploaded"] == 2)

    def test_threads_and_timers_that_never_end_are_ended_and_named(self):
        for options in (["--processes", "1", "--max-jobs", "1"], ["--processes", "1"],
                        ["--threads", "1", "--max-jobs", "1"], ["--threads", "1"],
                        ["--async-jobs", "1"]):
            with self.subTest(options):
                self.log.write_text("")
                worker = self.worker(*options, env={**os.environ, "THREAD_SECONDS": "0.3"})
                is_async = "--async-jobs" in options
                task = self.shop.aleave_watchers if is_async else self.shop.leave_watchers
                for job in task.enqueue_many([()] * 2):
                    job.result(PATIENCE_S)
                self.stop(worker)
                logged = self.log.read_text()
                self.assertEqual([logged.count(name) for name in (
                    "ends its thread watcher", "(a timer for upload)", "ERROR")], [2, 2, 0])


if __name__ == "__main__":
    unittest.main()
