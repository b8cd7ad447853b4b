# SPDX-License-Identifier: MIT OR Apache-2.0
"""Local workers keep their runs while their server is away. VARVE_TASKS_FULL=1 makes 20 restarts
and 20 kills, and pauses a worker for two minutes."""
import itertools
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
import unittest

from application import FULL_SIZE, NOTE, Application, needs
from served import PATIENCE_S, until

ROUNDS, PAUSE_S = (20, 120) if FULL_SIZE else (2, 3)
KINDS = {"threads": ("--threads", "3"), "processes": ("--processes", "3"),
         "loop": ("--async-jobs", "3"), "loops": ("--processes", "1", "--async-jobs", "3")}
WORK = NOTE + """
import asyncio, contextlib, ctypes, fcntl, os, subprocess, sys, time
from varve.tasks import App, current_job, report_progress

def is_exiting(pid):
    try:
        with open(f"/proc/{pid}/stat") as status:
            return bool(int(status.read().rpartition(") ")[2].split()[6]) & 4)  # PF_EXITING
    except (FileNotFoundError, ProcessLookupError):
        return True

@contextlib.contextmanager
def alone(name, key):
    with open(os.open(f"lock-{key or name}", os.O_RDWR | os.O_CREAT, 0o666), "r+") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            # The kernel may close a killed process's socket before it releases that one's lock.
            holder = file.read().strip()
            if holder and is_exiting(holder):
                fcntl.flock(file, fcntl.LOCK_EX)
            else:
                note("overlap")
        os.pwrite(file.fileno(), b"%10d" % os.getpid(), 0)
        with open(f"pid-{name}", "w") as out:
            print(os.getpid(), file=out)
        note(f"start {name}")
        yield
        note(f"end {name}")

def plain(name, key="", seconds=None):
    with alone(name, key):
        end = time.monotonic() + (600 if seconds is None else seconds)
        while time.monotonic() < end and not os.path.exists("gate"):
            report_progress(1)
            if current_job().cancelled and not os.path.exists(f"told-{name}"):
                open(f"told-{name}", "w").close()
            time.sleep(0.05)
    return name

async def on_loop(name, key="", seconds=None):
    with alone(name, key):
        end = time.monotonic() + (600 if seconds is None else seconds)
        while time.monotonic() < end and not os.path.exists("gate"):
            await asyncio.sleep(0.05)
    return name
"""
SHOP = WORK + """
app = App("jobs", start_server=False, timeout=float(os.environ.get("PATIENCE", 120)))
work, awork = app.task(plain, name="work"), app.task(on_loop, name="awork")
pay = app.task(plain, name="pay", at_most_once=True)
apay = app.task(on_loop, name="apay", at_most_once=True)
again = app.task(plain, name="again", retries=1, backoff=0, timeout=1)

@app.task(at_most_once=True)
def grip(name, key=""):
    with alone(name, key):
        ctypes.PyDLL(None).open(b"fifo", os.O_RDONLY)  # holds the GIL until there is a writer
    return name

@app.task
def large(name):
    plain(name)
    return "x" * 500_000

@app.task
async def alarge(name):
    await on_loop(name)
    return "x" * 500_000

@app.task
def convert(name, key):
    subprocess.run([sys.executable, "-c", f"import shop\\nwith shop.alone({name!r}, {key!r}):\\n"
                    f" shop.time.sleep(0 if shop.os.path.exists('gate') else 600)"])

@app.on_discard
def mark(job, arguments, error):
    note(f"discarded {arguments['name']}")
"""
SITE = WORK + """
import django, importlib
from django.conf import settings
FRAMEWORK = "django_tasks" if django.VERSION < (6,) else "django.tasks"
settings.configure(
    INSTALLED_APPS=["varve.tasks.django"] + [FRAMEWORK] * ("_" in FRAMEWORK),
    TASKS={"default": {"BACKEND": "varve.tasks.django.Backend", "OPTIONS": {
        "path": "jobs", "start_server": False, "timeout": 120,
        "tasks": {"shop.plain": {"lock": "{key}", "at_most_once": True}}}}})
django.setup()
framework = importlib.import_module(FRAMEWORK)
plain, on_loop = framework.task(plain), framework.task(on_loop)

def finished(task_result, **_):
    note(f"finished {task_result.return_value}")
importlib.import_module(FRAMEWORK + ".signals").task_finished.connect(finished)
"""


class Restarted(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.server = self.serve("--create")

    def end_server(self, number=signal.SIGKILL):
        self.server.send_signal(number)
        self.server.wait()

    def restart(self, number=signal.SIGKILL, meanwhile=lambda: None):
        self.end_server(number)
        meanwhile()
        self.server = self.serve()

    def began(self, task, name, key=""):
        handle = task.using(lock=key or None).enqueue(name, *[key] * bool(key))
        until(lambda: self.notes()[f"start {name}"])
        return handle

    def pid_of(self, name):
        return int((self.directory / f"pid-{name}").read_text())

    def check_ran_once(self, **handles):
        for name, handle in handles.items():
            self.assertEqual(handle.result(PATIENCE_S), name, self.log.read_text())
            self.assertEqual(handle.info().runs, 1)
        notes = self.notes()
        self.assertEqual({name: notes[f"start {name}"] for name in handles},
                         dict.fromkeys(handles, 1))
        self.assertEqual(notes["overlap"], 0)


class Survival(Restarted):
    def test_restarts_and_kills_under_load_repeat_no_job(self):
        workers = [self.worker("--quiet", *options) for options in KINDS.values()]
        handles, is_done = {}, threading.Event()

        def produce(prefix):
            tasks = self.shop.work, self.shop.awork, self.shop.pay, self.shop.apay
            for number, task in enumerate(itertools.cycle(tasks)):
                name, key = f"{prefix}{number}", f"k{number % 7}" if number % 3 else ""
                handles[name] = task.using(lock=key or None).enqueue(name, key, number % 5 / 8)
                if is_done.wait(0.1):
                    return

        producers = [threading.Thread(target=produce, args=[prefix]) for prefix in "ab"]
        for producer in producers:
            producer.start()
        try:
            for turn in range(2 * ROUNDS):
                seen = len(self.notes())
                until(lambda seen=seen: len(self.notes()) > seen + 8)
                self.restart(signal.SIGKILL if turn % 2 else signal.SIGTERM)
        finally:
            is_done.set()
            for producer in producers:
                producer.join()
        self.check_ran_once(**handles)
        self.assertIn("for the workers of the previous server", self.log.read_text())
        for worker in workers:
            self.stop(worker)

    def test_a_stopping_worker_delivers_to_the_next_server(self):
        for kind, options in KINDS.items():
            with self.subTest(kind):
                worker = self.worker(*options)
                task = self.shop.alarge if "loop" in kind else self.shop.large
                handle = self.began(task, kind)
                worker.terminate()
                self.end_server(signal.SIGTERM)
                self.write("gate", "")
                until(lambda kind=kind: self.notes()[f"end {kind}"])
                self.restart()
                self.assertEqual(worker.wait(PATIENCE_S), 0)
                self.assertEqual((handle.state(), len(handle.result())), ("completed", 500_000))
                os.remove("gate")

    def test_a_stopping_worker_keeps_its_results_until_a_second_signal(self):
        for kind, number, gives_up in [
                ("processes", signal.SIGKILL, True), ("loop", signal.SIGKILL, False),
                ("threads", signal.SIGSTOP, False), ("loops", signal.SIGSTOP, True)]:
            with self.subTest(kind):
                self.log.write_text("")
                os.remove("jobs/.varve-server")  # so that there is no stand-in
                worker = self.worker(*KINDS[kind], env={**os.environ, "PATIENCE": "2"})
                handle = self.began(self.shop.alarge if "loop" in kind else self.shop.large, kind)
                self.server.send_signal(number)
                os.waitid(os.P_PID, self.server.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
                worker.terminate()
                self.write("gate", "")
                self.await_log("another signal drops them")
                if gives_up:
                    self.stop(worker)
                    self.assertRegex(self.log.read_text(), f"no server has taken .*{handle.id}")
                self.restart()
                self.assertEqual(worker.wait(PATIENCE_S), 0)
                self.assertEqual(handle.state() == "completed", not gives_up)
                self.assertNotEqual(handle.state(), "executing")
                handle.cancel()
                os.remove("gate")

    def test_a_producers_server_makes_way_at_once_although_a_run_was_claimed_from_it(self):
        self.worker()
        handle = self.began(self.shop.work, "long")
        self.end_server()
        temporary = self.serve("--temporary", "producer", "--drain", "1h", stdin=subprocess.PIPE)
        until(lambda: handle.info().progress)
        self.serve()
        self.assertEqual(temporary.wait(PATIENCE_S), 0)
        self.write("gate", "")
        self.check_ran_once(long=handle)

    def test_a_job_that_holds_the_gil_keeps_its_run_and_its_lock(self):
        os.mkfifo("fifo")
        self.worker("--threads", "1")
        first = self.began(self.shop.grip, "first", "k")
        self.worker()
        second = self.shop.work.using(lock="k").enqueue("second", "k", 0)
        self.restart()
        self.restart(signal.SIGTERM)
        self.shop.work.enqueue("other", "", 0).result(PATIENCE_S)
        self.assertEqual((first.state(), second.state()), ("executing", "available"))
        os.close(os.open("fifo", os.O_WRONLY))
        self.check_ran_once(first=first, second=second)

    def test_a_paused_worker_keeps_its_runs_through_a_compaction_and_repairs(self):
        def damage():
            self.varve("backup", self.store, "--into", "backups")
            segment = max(self.directory.glob("jobs/epochs/e-*/segments/*.tay"),
                          key=lambda path: path.stat().st_size)
            data = bytearray(segment.read_bytes())
            data[data.index(b"earlier")] ^= 1
            segment.write_bytes(data)
            self.varve("repair", self.store, "--backups", "backups", "--yes")

        def tear():
            self.job("add", "--worker", "cut")
            segment = max(self.directory.glob("jobs/epochs/e-*/segments/*.tay"))
            os.truncate(segment, segment.stat().st_size - 5)
            pathlib.Path("jobs/.varve-end").unlink(missing_ok=True)  # as if it was never synced

        paused = self.worker()
        self.shop.work.enqueue("earlier", "", 0).result(PATIENCE_S)
        first = self.began(self.shop.pay, "first", "k")
        paused.send_signal(signal.SIGSTOP)
        self.addCleanup(paused.send_signal, signal.SIGCONT)
        self.worker()
        second = self.shop.work.using(lock="k").enqueue("second", "k", 0)
        for number, meanwhile in enumerate([damage, lambda: self.varve("compact", self.store), tear,
                                            lambda: os.remove("jobs/.varve-errors")]):
            self.restart(meanwhile=meanwhile)
            self.shop.work.enqueue(f"other{number}", "", 0).result(PATIENCE_S)
        time.sleep(PAUSE_S)
        self.assertEqual((first.state(), second.state()), ("executing", "available"))
        self.write("gate", "")
        paused.send_signal(signal.SIGCONT)
        self.check_ran_once(first=first, second=second)

    def test_a_function_that_outlives_its_run_keeps_its_job_and_its_lock(self):
        paused = self.worker()
        late, cancelled = self.began(self.shop.again, "late"), self.began(self.shop.work, "c", "k")
        until(lambda: late.state() == "available")
        paused.send_signal(signal.SIGSTOP)
        self.addCleanup(paused.send_signal, signal.SIGCONT)
        self.worker()
        second = self.shop.work.using(lock="k").enqueue("second", "k", 0)
        self.restart(meanwhile=lambda: self.job("cancel", cancelled.id))
        self.shop.work.enqueue("other", "", 0).result(PATIENCE_S)
        self.assertEqual((late.info().runs, second.state()), (1, "available"))
        paused.send_signal(signal.SIGCONT)
        until(lambda: os.path.exists("told-c"))
        self.write("gate", "")
        self.check_ran_once(second=second)
        self.assertEqual(late.result(PATIENCE_S), "late")

    def test_the_next_server_has_the_progress_and_enforces_the_timeout(self):
        self.worker()
        self.began(self.shop.work.using(timeout=2), "late")
        running = self.began(self.shop.work, "running")
        self.restart(meanwhile=lambda: time.sleep(2))
        until(lambda: running.info().progress)
        (late,) = until(lambda: self.shop.app.jobs(state="discarded"))
        self.assertEqual(late.error, "the run exceeded its timeout")
        self.write("gate", "")
        self.check_ran_once(running=running)
        until(lambda: self.notes()["discarded late"])

    def test_a_process_that_is_killed_at_its_timeout_uses_its_attempt_without_a_server(self):
        os.mkfifo("fifo")
        self.worker("--processes", "1")
        for name, meanwhile in ("away", lambda: self.await_log("was killed")), ("back", str):
            handle = self.began(self.shop.grip.using(timeout=2), name)
            self.restart(meanwhile=meanwhile)
            self.assertEqual(self.failure(handle).error, "the run exceeded its timeout")
            until(lambda name=name: self.notes()[f"discarded {name}"])

    def test_a_job_that_no_server_has_been_told_about_can_be_stopped(self):
        os.mkfifo("fifo")
        self.worker("--processes", "1")
        handle = self.began(self.shop.grip, "first", "k")
        self.restart()
        self.assertTrue(handle.cancel(stop=True))
        self.check_ran_once(second=self.shop.work.using(lock="k").enqueue("second", "k", 0))

    @needs("django.tasks or django_tasks")
    def test_django_keeps_its_runs_and_announces_each_end_once(self):
        self.write("shop.py", SITE)
        for kind, options in KINDS.items():
            with self.subTest(kind):
                worker = self.python("-c", "import shop, django.core.management as commands\n"
                                           f"commands.call_command('varve_worker', *{options})")
                names = [f"{kind}-{part}" for part in ("a", "b", "loop")]
                self.script("-c", "import shop, sys; a, b, c = sys.argv[1:]\n"
                                  "shop.plain.enqueue(a, 'k'), shop.plain.enqueue(b, 'k')\n"
                                  "shop.on_loop.enqueue(c)", *names)
                until(lambda names=names: all(self.notes()[f"start {name}"] for name in names[::2]))
                self.restart()
                self.restart(signal.SIGTERM, lambda: self.write("gate", ""))
                until(lambda names=names: self.notes()[f"finished {names[1]}"])
                self.stop(worker)
                os.remove("gate")
        self.assertEqual(set(self.notes().values()), {1})
        self.assertEqual(len(self.notes()), len(KINDS) * 3 * 3)


class Deaths(Restarted):
    def test_a_dead_workers_job_is_interrupted_at_once_while_a_paused_one_keeps_its_own(self):
        paused = self.worker("--threads", "1")
        kept = self.began(self.shop.work, "kept")
        paused.send_signal(signal.SIGSTOP)
        self.addCleanup(paused.send_signal, signal.SIGCONT)
        doomed = self.worker("--threads", "1")
        lost = self.began(self.shop.work, "lost")
        self.restart(meanwhile=lambda: (doomed.kill(), doomed.wait()))
        self.assertEqual(kept.info().attempts[-1].worker, f"?:{paused.pid}")
        self.assertIn(lost.state(), ("retryable", "available"))
        self.await_log(f"the worker process {paused.pid} has not answered")
        paused.kill()
        until(lambda: kept.state() != "executing")

    def test_the_programs_of_a_dead_process_end_without_the_workers_help(self):
        worker = self.worker("--processes", "2")
        handle = self.began(self.shop.convert, "video", "k")
        program = self.pid_of("video")
        status = pathlib.Path(f"/proc/{program}/stat")
        worker.send_signal(signal.SIGSTOP)
        self.addCleanup(worker.send_signal, signal.SIGCONT)
        self.write("gate", "")
        os.kill(os.getpgid(program), signal.SIGKILL)
        handle.result(PATIENCE_S)
        self.assertEqual((self.notes()["start video"], self.notes()["overlap"]), (2, 0))
        self.assertFalse(status.exists() and ") Z " not in status.read_text())

    def test_a_process_that_ends_in_order_spares_its_programs(self):
        self.write("shop.py", SHOP + "\n@app.task\ndef spawn():\n"
                   f"    return subprocess.Popen([{sys.executable!r}, '-c', "
                   "'import time; time.sleep(600)']).pid\n")
        self.worker("--processes", "1", "--max-jobs", "1")
        job_id = self.listed("add", "--worker", "shop.spawn")[0]["detail"]["job_id"]
        program = self.shop.app.job(job_id).result(PATIENCE_S)
        self.addCleanup(os.kill, program, signal.SIGKILL)
        self.shop.work.enqueue("next", "", 0).result(PATIENCE_S)
        self.assertNotIn(") Z ", pathlib.Path(f"/proc/{program}/stat").read_text())

    def test_an_interrupted_job_goes_first_until_it_has_lost_its_worker_twice(self):
        self.worker("--processes", "2")
        first, second = self.shop.work.using(lock="k").enqueue_many([("first", "k"),
                                                                     ("second", "k", 0)])
        other_task = self.shop.pay.using(lock="k").enqueue("third", "k", 0)
        until(lambda: self.notes()["start first"])
        os.kill(self.pid_of("first"), signal.SIGKILL)
        until(lambda: self.notes()["start first"] == 2)
        self.assertEqual((second.state(), other_task.state()), ("available", "available"))
        os.kill(self.pid_of("first"), signal.SIGKILL)
        self.check_ran_once(second=second)
        self.write("gate", "")
        first.result(PATIENCE_S)
        self.assertEqual((first.info().attempt, first.info().runs), (1, 3))


if __name__ == "__main__":
    unittest.main()
