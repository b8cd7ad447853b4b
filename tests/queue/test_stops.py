# SPDX-License-Identifier: MIT OR Apache-2.0
"""Stopping a job, learning why it failed, and retrying it."""
import contextlib
import json
import os
import signal
import unittest
import unittest.mock

from application import NOTE, Application
from served import PATIENCE_S, until

# isort: split
from varve.tasks import App, _watch, current_job

SHOP = NOTE + """
import asyncio, ctypes, os, subprocess, threading, time
from varve.tasks import App, current_job
app = App("jobs", start_server=False)

@app.task
def runaway():
    note(subprocess.Popen(["sleep", "600"]).pid)
    ctypes.PyDLL(None).sleep(600)  # with the GIL

def detach(name, script=""):
    subprocess.Popen(["sh", "-c", f"{script}\\necho {name} $$ >>notes; exec sleep 600"],
                     start_new_session=True)

def detach_later(name, stays):
    while not os.path.exists("began"):
        time.sleep(0.02)
    detach(name)
    time.sleep(600 * stays)

@app.task
def leave_daemons(thread_stays):
    detach("earlier", "until [ -e began ]; do sleep 0.02; done; "
                      "sleep 600 & echo earlier-child $! >>notes")
    threading.Thread(target=detach_later, args=["earlier-thread", thread_stays],
                     daemon=True).start()

@app.task
def spread():
    open("began", "w").close()
    detach("own", "setsid sleep 600 & echo own-child $! >>notes; "
                  "(sleep 600 & echo own-orphan $! >>notes)")
    threading.Thread(target=detach_later, args=["own-thread", True], daemon=True).start()
    time.sleep(600)

@app.task(timeout=0.5, retries=100, backoff=0)
def start_daemon():
    if not os.path.getsize("notes"):  # a busy machine may need several attempts
        daemon = subprocess.Popen(["sleep", "600"], start_new_session=True)
        note(f"daemon {daemon.pid}")
        time.sleep(600)

@app.task
def start_server():
    other = App("other")
    other.task(name="idle")(lambda: None).enqueue()
    (client,) = other._clients.values()
    note(client._server._process.pid)
    time.sleep(600)

@app.task
def polite():
    note("began")
    while not current_job().cancelled:
        time.sleep(0.03)
    time.sleep(0.03)

@app.task
async def stubborn():
    note(os.getpid())
    while True:
        try:
            await asyncio.sleep(600)
        except asyncio.CancelledError:
            pass

def wait_for_printer(holds_gil):
    (ctypes.PyDLL if holds_gil else ctypes.CDLL)(None).sleep(600)

async def wait_for_mail():
    await asyncio.sleep(600)

@app.task
def hang(holds_gil):
    wait_for_printer(holds_gil)

@app.task
async def ahang():
    await wait_for_mail()

@app.task
def crash():
    os.kill(os.getpid(), 9)

@app.task(retries=11, backoff=0)
def flaky():
    if not os.path.exists("fixed"):
        raise ValueError(f"attempt {current_job().attempt}")
"""


def state_of(pid):
    try:
        with open(f"/proc/{pid}/stat") as stat:
            return stat.read().rpartition(") ")[2][0]
    except OSError:
        return "X"


def is_running(pid):
    return state_of(pid) not in "ZX"


class Stops(Application):
    def setUp(self):
        super().setUp()
        self.server = self.serve("--create")
        self.shop = self.load(SHOP)

    def test_a_stop_ends_the_process_and_its_children(self):
        worker = self.worker("--processes", "1")
        for way in "handle", "command", "filter", "stopping worker":
            self.write("notes", "")
            handle = self.shop.runaway.enqueue()
            (child,) = until(self.notes)
            if way == "command":
                self.assertTrue(handle.cancel())
                self.assertEqual(self.job("cancel", handle.id, "--stop"),
                                 f"{handle.id} cancelled\n")
            elif way == "filter":
                self.assertEqual(self.job("cancel", "--worker", "shop.runaway", "--stop"),
                                 "cancelled 1 job\n")
            else:
                if way == "stopping worker":
                    worker.terminate()
                    self.await_log("stopping after the running jobs")
                self.assertIs(handle.cancel(stop=True), True)
            until(lambda child=child: not is_running(child))
            self.assertEqual((handle.state(), handle.info().error), ("cancelled", ""))
            self.assertEqual([(one.attempt, one.error) for one in handle.info().attempts],
                             [(1, "the job was cancelled during the run")])
            if way != "stopping worker":
                until(lambda handle=handle: "in runaway" in handle.info().attempts[0].traceback)
                self.assertIn("cancelled during the run", self.job("show", handle.id))
            self.assertEqual(handle.info().error, "")
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.assertRegex(self.log.read_text(), "INFO.*was killed, because its job was stopped")
        self.assertRegex(self.log.read_text(),
                         r"(?s)stopping job \w+\nStack at the stop.*in runaway")
        self.assertNotIn("ERROR", self.log.read_text())

    def programs(self, count):
        """The ids of the programs that the jobs have noted, by their names."""
        def end(pid, directory):
            # The descriptor belongs to that process, even if its id has been given to another.
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                os.stat("stat", dir_fd=directory)
                os.kill(pid, signal.SIGKILL)
            os.close(directory)

        until(lambda: len(self.notes()) == count)
        pids = {name: int(pid) for name, pid in map(str.split, self.notes())}
        for pid in pids.values():
            self.addCleanup(end, pid, os.open(f"/proc/{pid}", os.O_DIRECTORY))
        return pids

    def stop_job(self, handle):
        self.assertTrue(handle.cancel(stop=True))
        self.await_log("was killed, because its job was stopped")

    def assert_spared(self, *pids):
        """A process that has a fatal signal pending no longer obeys SIGSTOP."""
        for pid in pids:
            self.assertNotEqual(state_of(pid), "T")
            os.kill(pid, signal.SIGSTOP)
            self.assertEqual(until(lambda pid=pid: {state_of(pid)} & set("TZX")), {"T"})

    def test_a_stop_ends_the_detached_programs_of_its_job_and_of_no_other(self):
        self.worker("--processes", "1")
        self.shop.leave_daemons.enqueue(True).result(PATIENCE_S)
        handle = self.shop.spread.enqueue()
        pids = self.programs(7)
        self.stop_job(handle)
        self.assert_spared(*(pid for name, pid in pids.items() if name.startswith("earlier")))
        until(lambda: not any(is_running(pids[name]) for name in pids if name.startswith("own")))

    def test_a_stop_spares_the_program_of_an_earlier_thread_that_has_ended(self):
        self.worker("--processes", "1")
        self.shop.leave_daemons.enqueue(False).result(PATIENCE_S)
        handle = self.shop.spread.enqueue()
        pids = self.programs(7)
        self.stop_job(handle)
        self.assert_spared(pids["earlier-thread"])

    def test_a_timeout_spares_detached_programs(self):
        self.worker("--processes", "1")
        self.shop.start_daemon.enqueue().result(PATIENCE_S)
        self.assert_spared(self.programs(1)["daemon"])

    def test_a_stop_lets_a_temporary_server_end_by_itself(self):
        self.worker("--processes", "1")
        handle = self.shop.start_server.enqueue()
        (server,) = until(self.notes)
        self.assertTrue(os.path.exists("other.sock"))
        self.stop_job(handle)
        until(lambda: not is_running(server))
        self.assertFalse(os.path.exists("other.sock"))  # which a killed server would leave

    def test_a_thread_is_said_to_continue_and_can_stop_itself(self):
        self.worker("--threads", "1")
        handle = self.shop.polite.enqueue()
        until(self.notes)
        with self.assertLogs("varve.tasks") as logged:
            self.assertIs(handle.cancel(stop=True), False)
        self.assertIn("its function continues", logged.output[0])
        self.await_log(f"job {handle.id} (shop.polite) was cancelled, and returned")
        self.assertNotIn("completed", self.log.read_text())
        second = self.shop.polite.enqueue()
        until(lambda: self.notes()["began"] == 2)
        detail = json.loads(self.job("cancel", second.id, "--stop", "--json"))["detail"]
        self.assertEqual((detail["state"], detail["function"]), ("cancelled", "continues"))

    def test_an_async_job_that_ignores_its_cancellation_loses_its_process(self):
        self.worker("--processes", "1", "--async-jobs", "2")
        handle = self.shop.stubborn.enqueue()
        (pid,) = until(self.notes)
        self.assertTrue(handle.cancel(stop=True))
        until(lambda: not is_running(pid))

    def test_a_timeout_stores_where_the_job_hung(self):
        for options in ["--processes", "2"], ["--threads", "2"], ["--async-jobs", "2"]:
            worker = self.worker(*options)
            plain = self.shop.hang.using(timeout=0.6).enqueue("--processes" in options)
            waiting = self.shop.ahang.using(timeout=0.6).enqueue()
            for handle, place in (plain, "in wait_for_printer"), (waiting, "in wait_for_mail"):
                self.failure(handle)
                until(lambda handle=handle, place=place: place in handle.info().traceback)
                self.assertIn(place, handle.info().attempts[0].traceback)
            self.assertEqual(plain.info().error, "the run exceeded its timeout")
            self.stop(worker)

    def test_a_killed_process_stores_its_signal(self):
        self.worker("--processes", "1")
        handle = self.shop.crash.enqueue()
        until(lambda: handle.info().attempts and "signal 9 (Killed)" in handle.info().error)
        self.assertIn("signal 9", self.job("show", handle.id))

    def test_the_recent_attempts_are_kept_and_a_retry_begins_again(self):
        worker = self.worker()
        handle = self.shop.flaky.enqueue()
        self.failure(handle)
        attempts = handle.info().attempts
        self.assertEqual([(one.attempt, one.error) for one in attempts],
                         [(n, f"ValueError: attempt {n}") for n in range(3, 13)])
        self.assertEqual({one.worker for one in attempts}, {f"{os.uname().nodename}:{worker.pid}"})
        self.write("fixed", "")
        self.assertTrue(handle.retry())
        handle.result(PATIENCE_S)
        self.assertFalse(handle.retry())
        self.assertFalse(handle.cancel(stop=True))
        self.assertEqual([(one.attempt, one.error) for one in handle.info().attempts[-2:]],
                         [(12, "ValueError: attempt 12"), (1, "")])
        served = self.job("show", handle.id), self.listed("show", handle.id)
        self.assertRegex(served[0], rf"attempt 1 at .*:{worker.pid}: completed\n  attempt 12 at")
        self.stop(worker)
        self.server.send_signal(signal.SIGTERM)
        self.server.wait()
        self.varve("compact", self.store)
        self.assertEqual(self.job("show", handle.id), served[0])
        self.assertEqual(self.listed("show", handle.id)[0]["attempts"], served[1][0]["attempts"])


class InMemory(unittest.TestCase):
    def test_a_stack_that_comes_too_late_is_asked_for_again(self):
        control, child = unittest.mock.Mock(), unittest.mock.Mock(_watch.Child)
        slot = unittest.mock.Mock(is_async=False)
        slot.seated.return_value = _watch.Seated("id", 5, 0xab, -1, True)
        child.dump.side_effect = ["", 'Thread 0xab:\n  File "shop.py", line 7 in hang\n']
        watch = _watch.Watch(control)
        for _ in range(3):
            watch._sample(slot, child, 0, deadline=-1)
        (call,) = control.explain.call_args_list
        self.assertIn("in hang", call.kwargs["stack"])

    def test_a_long_message_leaves_the_frames(self):
        app = App("unused")

        def parse_rows(error):
            raise error

        @app.task
        def load(how):
            long = "row is bad\n" * 3000
            try:
                parse_rows(ValueError(long))
            except ValueError as error:
                if how == "chain":
                    raise RuntimeError(long) from error
                if how == "group":
                    raise ExceptionGroup(long, [error, KeyError(long)]) from None
                if how == "notes":
                    error.add_note(long)
                raise

        with app.testing(eager=True):
            for how in "plain", "chain", "group", "notes":
                trace = load.enqueue(how).info().traceback
                self.assertIn("in parse_rows", trace, how)
                self.assertIn("in load", trace, how)
                self.assertTrue(4000 < len(trace) <= 8192, how)

    def test_a_test_can_cancel_retry_and_expire(self):
        app, seen = App("unused"), []

        @app.task
        def work(cancels):
            if cancels:
                app.job(current_job().id).cancel()
            seen.append(current_job().cancelled)

        with app.testing(eager=True):
            job = work.enqueue(True).info()
            self.assertEqual((job.state, job.error, [one.error for one in job.attempts]),
                             ("cancelled", "", ["the job was cancelled during the run"]))
            late = work.using(expires=0).enqueue(False)
            self.assertEqual((late.state(), seen), ("discarded", [True]))
            self.assertTrue(late.retry())
            self.assertEqual((late.state(), seen), ("completed", [True, False]))


if __name__ == "__main__":
    unittest.main()
