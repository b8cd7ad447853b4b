# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a worker tells its operator, and how it treats the programs and output of its tasks."""
import os
import pathlib
import re
import resource
import signal
import socket
import unittest

from application import NOTE, Application, needs
from served import PATIENCE_S, Peer, until

SHOP = NOTE + """
import multiprocessing, os, subprocess, time
from varve.tasks import App
app = App("jobs", timeout=120)

def gate():
    while not os.path.exists("go"):
        time.sleep(0.02)
hang = app.task(name="hang", timeout=0.05)(gate)

@app.task
async def block():
    gate()

@app.task
def greet(name):
    print("Hello,", name)

@app.task
def convert():
    subprocess.run("test -e go || { echo began >> notes; exec sleep 600; }", shell=True, check=True)

@app.task
def convert_unchecked():
    if subprocess.call("echo $$ >> notes; exec sleep 600", shell=True):
        raise RuntimeError

@app.task
def decline():
    note("declining")
    gate()
    raise KeyError

@app.task
def start_method():
    return multiprocessing.get_start_method()
"""


class Workers(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)

    def supervised(self, *options):
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.manager.close)
        self.manager.bind("notify")
        self.manager.settimeout(PATIENCE_S)
        worker = self.worker("--quiet", "--status-file", "status", *options, env={
            **os.environ, "NOTIFY_SOCKET": os.path.abspath("notify"), "WATCHDOG_USEC": "40000000"})
        self.addCleanup(pathlib.Path("go").touch)
        self.await_message("READY=1")
        self.await_status("ok")
        return worker

    def await_message(self, text):
        """Returns the messages before it."""
        messages = []
        while text not in (message := self.manager.recv(4096).decode()):
            messages.append(message)
        return messages

    def await_status(self, text):
        messages = self.await_message(f"STATUS={text}")
        until(lambda: pathlib.Path("status").read_text().startswith(text))
        return messages

    def test_threads_that_all_hang_are_reported_and_starve_the_watchdog(self):
        worker = self.supervised("--threads", "2")
        self.failure(self.shop.hang.enqueue())
        for _ in range(4):  # one thread is left
            self.assertEqual(self.await_message("WATCHDOG=1"), [])
        self.shop.hang.enqueue()
        self.await_status("every thread is past its job's timeout")
        self.await_log("use --processes")
        self.write("go", "")
        self.assertEqual(self.await_status("ok"), [])
        self.await_message("WATCHDOG=1")
        self.stop(worker)
        self.assertEqual(pathlib.Path("status").read_text(), "stopping\n")

    def test_a_blocked_loop_is_reported(self):
        self.supervised("--async-jobs", "5", "--processes", "1")
        handle = self.shop.block.enqueue()
        self.await_status("the event loop has been blocked")
        self.write("go", "")
        self.await_status("ok")
        handle.result(PATIENCE_S)

    def test_only_a_task_that_no_worker_has_is_reported(self):
        self.serve("--create")
        elsewhere = Peer(self, 1, ["elsewhere"])
        for task in "elsewhere", "elsewhere", "old name":
            self.job("add", "--worker", task)
        self.supervised()
        self.await_status("jobs wait for the task 'old name', which no worker has")
        self.assertEqual(self.await_message("WATCHDOG=1"), [])
        self.await_log("--worker 'old name'")
        self.job("cancel", "--worker", "old name")
        self.await_status("ok")
        self.assertNotIn("'elsewhere'", self.log.read_text())
        self.assertEqual(elsewhere.receive()["task"], "elsewhere")

    def test_jobs_with_a_renamed_parameter_name_the_way_to_run_them(self):
        handle = self.shop.greet.enqueue(name="Ada")
        self.write("shop.py", SHOP.replace("greet(name)", "greet(user)"))
        worker = self.worker()
        self.assertIn("--error 'do not fit'", self.failure(handle).error)
        self.stop(worker)
        self.write("shop.py", SHOP)
        self.worker()
        self.job("retry", "--worker", "shop.greet", "--error", "do not fit")
        handle.result(PATIENCE_S)

    def test_output_reaches_a_file_while_the_worker_runs(self):
        for kind in "--threads", "--processes":
            with open("out", "w") as out:
                worker = self.worker(kind, "1", stdout=out,
                                     env={**os.environ, "PYTHONUNBUFFERED": ""})
            self.shop.greet.enqueue("Ada").result(PATIENCE_S)
            self.assertEqual(pathlib.Path("out").read_text(), "Hello, Ada\n")
            self.stop(worker)

    def test_a_job_whose_program_is_killed_by_ctrl_c_keeps_its_attempt(self):
        for task, state in (self.shop.decline, "discarded"), (self.shop.convert, "retryable"):
            self.write("notes", "")
            self.log.write_text("")
            pathlib.Path("go").unlink(missing_ok=True)
            handle = task.enqueue()
            worker = self.worker("--threads", "1", start_new_session=True)
            until(self.notes)
            os.killpg(worker.pid, signal.SIGINT)  # as a terminal does
            self.await_log("stopping")
            self.write("go", "")
            self.assertEqual(worker.wait(PATIENCE_S), 0)
            self.assertEqual(handle.state().replace("available", "retryable"), state)
        self.worker()
        handle.result(PATIENCE_S)

    def test_on_a_terminal_such_a_job_may_fail_before_the_worker_sees_ctrl_c(self):
        terminal = os.openpty()
        for end in terminal:
            self.addCleanup(os.close, end)
        handle = self.shop.convert_unchecked.enqueue()
        worker = self.worker("--threads", "1", start_new_session=True, stdin=terminal[1])
        until(self.notes)
        (child,) = self.notes()
        os.kill(int(child), signal.SIGINT)
        until(lambda: not os.path.exists(f"/proc/{child}"))
        worker.send_signal(signal.SIGINT)
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.assertIn(handle.state(), ("available", "retryable"))

    def test_a_process_keeps_the_start_method_of_the_application(self):
        self.write("shop.py", SHOP + "multiprocessing.set_start_method('spawn')")
        self.worker("--processes", "1")
        self.assertEqual(self.shop.start_method.enqueue().result(PATIENCE_S), "spawn")

    def test_an_idle_producer_makes_way_for_a_new_connection_and_an_sdk_does_not(self):
        self.serve("--create",
                   preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64)))
        sdk, idle = Peer(self), [Peer(self, hello=False) for _ in range(31)]
        for peer in idle:
            peer.ask("hello", mode="client", runtime_id="test", max_concurrency=0, store="any")
        self.shop.greet.enqueue("Ada")
        self.assertIsNone(idle[0].receive())
        self.assertEqual(sdk.ask("counts")["counts"]["available"], 1)


class Interpreter(Application):
    def test_annotations_are_not_evaluated_and_the_start_method_stays(self):
        shop = self.load(SHOP + """
@app.task
def total(prices: Unknown[int], scale: missing.Type = 1) -> Unknown:
    return sum(prices)
@app.on_discard
def alert(job: Unknown, arguments, error): ...
""")
        self.worker("--processes", "1")
        self.assertEqual(shop.total.enqueue([3, 4]).result(PATIENCE_S), 7)
        self.assertIn("TypeError", self.failure(shop.total.enqueue(None)).error)
        self.assertEqual(shop.start_method.enqueue().result(PATIENCE_S), "forkserver")

    def test_an_app_and_tasks_that_are_imported_lazily_are_found(self):
        task = "from store.queue import app\n@app.task(name=__name__)\ndef run(): return __name__\n"
        for name, text in {
                "shop.py": "lazy from store.queue import app\nlazy import store.mail, store.views\n"
                           "lazy import absent, store.broken, tomllib",
                "store/__init__.py": "", "store/mail.py": task, "store/bills.py": task,
                "store/queue.py": "from varve.tasks import App\napp = App('jobs')",
                "store/views.py": "lazy from .bills import run\nlazy from . import last",
                "store/last.py": task + "import sys\nassert 'tomllib' not in sys.modules",
                "store/broken.py": "1 / 0"}.items():
            self.write(name, text)
        for module in "shop", "shop:app":
            self.log.write_text("")
            worker = self.python("-m", "varve.tasks", module)
            self.await_log("tasks: store.")
            self.stop(worker)
            logged = self.log.read_text()
            self.assertEqual(sorted(re.search("tasks: (.*)", logged)[1].split(", ")),
                             ["store.bills", "store.last", "store.mail"])
            self.assertEqual(re.findall(r"lazy import of (\S+) has failed", logged),
                             ["store.broken"])

    def test_a_frozendict_is_stored_like_a_dict(self):
        shop = self.load(SHOP + "@app.task\ndef wrap(value): return frozendict(inner=value)")
        self.worker()
        (job,) = shop.wrap.enqueue_many([frozendict(value=[frozendict(a=1)])])
        self.assertEqual(job.result(PATIENCE_S), {"inner": [{"a": 1}]})
        self.assertRaisesRegex(TypeError, "has the key 1", shop.wrap.enqueue, frozendict({1: 2}))

    @needs("pydantic")
    def test_a_frozendict_fits_the_annotation_of_a_dict(self):
        shop = self.load(SHOP + """
import typing
@app.task(typed=True)
def kinds(plain: dict[int, float], frozen: frozendict[str, int], other: typing.Any) -> list[str]:
    return [repr(one) for one in (plain, frozen, other)]
""")
        with shop.app.testing():
            job = shop.kinds.enqueue(frozendict({1: 2}), frozendict(a=1), [frozendict(a=1)])
            self.assertEqual(job.result(), ["{1: 2.0}", "frozendict({'a': 1})", "[{'a': 1}]"])


if __name__ == "__main__":
    unittest.main()
