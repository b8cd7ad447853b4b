# SPDX-License-Identifier: MIT OR Apache-2.0
"""What producers and workers do while their server is away or hangs."""
import asyncio
import os
import pathlib
import shutil
import signal
import time
import unittest
from unittest import mock

from application import NOTE, Application
from served import PATIENCE_S, until

# isort: split
from varve.tasks import App, QueueError, _producer, _servers

SHOP = NOTE + """
import os, time
from varve.tasks import App
app = App("jobs", start_server=False, timeout=float(os.environ.get("PATIENCE", 120)))

@app.task
def echo(value):
    note(f"echo {value}")
    return value

@app.task
def pay(order):
    note(f"paid {order}")
    while not os.path.exists("gate"):
        time.sleep(0.02)
    note(f"enqueueing {order}")
    return echo.enqueue(order).id
"""
IMPATIENT = {**os.environ, "PATIENCE": "1"}


class Outage(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.server = self.serve("--create", "--backlog-bytes", "50000")

    def impatient(self, seconds=0.5, path="jobs"):
        """The task `echo` of an App with that timeout."""
        app = App(path, start_server=False, timeout=seconds)
        self.addCleanup(lambda: app._client().stop_servers())
        return app.task(name="shop.echo")(lambda value: None)

    def pause(self):
        self.server.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.server.pid, os.WSTOPPED)
        self.addCleanup(self.server.send_signal, signal.SIGCONT)

    def paying(self, *options, **more):
        worker, handle = self.worker(*options, **more), self.shop.pay.enqueue("a")
        until(lambda: self.notes()["paid a"])
        return worker, handle

    def check_paid_once(self, handle):
        self.worker()
        self.assertEqual(self.shop.app.job(handle.result(PATIENCE_S)).result(PATIENCE_S), "a")
        self.assertEqual(self.notes(), {"paid a": 1, "enqueueing a": 1, "echo a": 1})


class StandIns(Outage):
    def test_a_producer_stores_jobs_within_the_limits_of_its_absent_server_and_says_so(self):
        self.stop(self.server)
        keyed = self.shop.echo.using(unique="k")
        with self.assertLogs("varve.tasks") as logged:
            handle = keyed.enqueue(1)
            self.assertEqual((keyed.enqueue(1).id, handle.state()), (handle.id, "available"))
        (line,) = logged.output
        self.assertIn("a stand-in stores the jobs", line)
        self.assertRaisesRegex(QueueError, "backlog", self.shop.echo.enqueue, "x" * 60_000)
        self.worker("--status-file", "status")
        until(lambda: "a stand-in stores" in self.status())
        self.assertEqual(handle.state(), "available")
        self.serve()
        self.assertEqual(handle.result(PATIENCE_S), 1)
        until(lambda: self.status() == "ok")

    def test_an_idle_worker_starts_one_for_those_who_cannot(self):
        worker = self.worker("--status-file", "status")
        until(lambda: self.status() == "ok")
        self.stop(self.server)
        self.assertEqual(App("jobs", socket="jobs.sock", timeout=PATIENCE_S).jobs(), [])
        self.stop(worker)
        self.varve("compact", self.store)  # it has ended with its worker

    def test_the_outage_is_not_over_when_the_stand_in_goes(self):
        self.worker("--status-file", "status")
        self.stop(self.server)
        until(lambda: "a stand-in stores" in self.status())
        os.remove("jobs/.varve-server")
        until(lambda: "there is no stand-in until" in self.status())
        self.assertNotIn("no problem", self.log.read_text())
        self.serve()
        self.await_log("no problem")

    def test_a_worker_that_may_start_a_server_takes_its_job_to_the_returning_one(self):
        self.write("shop.py", SHOP.replace("start_server=False, ", ""))
        _, handle = self.paying("--processes", "2")
        self.stop(self.server)
        self.assertEqual(self.shop.echo.enqueue("away").result(PATIENCE_S), "away")
        self.serve()  # which returns only once the worker's own server has made way
        self.assertEqual(self.shop.echo.enqueue("back").result(PATIENCE_S), "back")
        self.write("gate", "")
        self.shop.app.job(handle.result(PATIENCE_S)).result(PATIENCE_S)
        self.assertEqual((set(self.notes().values()), handle.info().runs), ({1}, 1))

    def test_an_error_says_why_there_is_none(self):
        def refusal(path="jobs", seconds=0.1):
            with self.assertRaises(QueueError) as raised:
                self.impatient(seconds, path).enqueue(1)
            self.assertNotIn("--socket-mode", str(raised.exception))
            return str(raised.exception)

        # An earlier refusal's thread would start a stand-in.
        self.enterContext(mock.patch.object(_producer.Client, "_start_probing"))
        self.pause()
        self.assertRegex(refusal(), r"\); the server is there but does not answer[^`]*$")
        self.server.kill()
        self.server.wait()
        shutil.copytree("jobs", "copy", ignore=shutil.ignore_patterns(".varve-socket"))
        self.assertIn("no stand-in until that has served this store", refusal("copy"))
        self.assertIn("there is no queue at that path", refusal("missing"))
        with mock.patch("os.geteuid", return_value=60_001):
            self.assertIn("only the store's owner", refusal())
        with mock.patch.object(_servers, "_program", return_value=None):
            self.assertIn("needs the program", refusal())
        with mock.patch.object(_servers, "_program", return_value=shutil.which("false")):
            self.assertRegex(refusal(seconds=2), r"\); a stand-in has exited with code 1[^`]*$")

    def test_a_stopping_worker_leaves_its_results_and_next_steps_in_the_store(self):
        worker, handle = self.paying("--processes", "1")
        worker.terminate()
        self.stop(self.server)  # which does not wait for the job
        self.write("gate", "")
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.assertEqual([job["state"] for job in self.listed("show", handle.id)], ["completed"])
        self.serve()
        self.check_paid_once(handle)

    def test_there_is_none_for_a_copy_a_wrong_path_or_another_user(self):
        self.stop(self.server)
        shutil.copytree("jobs", "copy")
        with mock.patch.object(_servers.StandIn, "_start") as start:
            for path, user in ("copy", os.geteuid()), ("missing", os.geteuid()), ("jobs", 60_001):
                with mock.patch("os.geteuid", return_value=user):
                    stand_in = _servers.stand_in_for(App(path)._address)
                    self.assertFalse(stand_in.keep_running())
            self.assertRaises(QueueError, self.impatient(path="missing").enqueue, 1)
        start.assert_not_called()
        self.assertFalse(os.path.exists("missing"))

    def test_the_pause_after_a_failed_start_doubles_up_to_a_minute(self):
        self.stop(self.server)
        stand_in, pauses = _servers.stand_in_for(self.shop.app._address), []
        with mock.patch.object(_servers, "_program", return_value=shutil.which("false")):
            for _ in range(8):
                stand_in._next_start = 0
                stand_in.keep_running()
                stand_in._process.wait()
                self.assertFalse(stand_in.keep_running())
                self.assertIsNone(stand_in._process)
                pauses.append(stand_in._backoff)
        self.assertEqual(pauses, [1, 2, 4, 8, 16, 32, 60, 60])
        self.assertGreater(stand_in._next_start, time.monotonic() + 30)

    def test_a_producer_that_may_start_a_server_does_so_if_its_stand_in_fails(self):
        self.shop.echo.enqueue("cut")
        self.server.kill()
        self.server.wait()
        (segment,) = pathlib.Path("jobs").glob("epochs/*/segments/*.tay")
        with segment.open("ab") as log:
            log.write(b"TAY")  # a stand-in never salvages
        self.script("-c", "from varve.tasks import App; App('jobs', timeout=120).jobs()")


class WithoutStandIn(Outage):
    def test_only_the_first_call_of_an_outage_waits(self):
        echo = self.impatient(4)
        echo.enqueue(0)
        self.pause()
        with self.assertRaises(QueueError) as first:
            echo.enqueue(1)
        began = time.monotonic()
        for _ in range(20):
            with self.assertRaises(QueueError) as later:
                echo.enqueue(2)
        self.assertLess(time.monotonic() - began, 4)
        self.assertEqual([one.exception.reason for one in (first, later)],
                         ["unknown_outcome", "no_listener"])
        self.server.send_signal(signal.SIGCONT)
        until(lambda: not echo._app._client()._probing.locked())
        self.assertEqual(self.shop.app.job(echo.enqueue(3).id).state(), "available")
        self.assertNotIn({"value": 2}, [job.args for job in self.shop.app.jobs()])

    def test_a_call_finds_a_server_that_has_just_returned(self):
        os.remove("jobs/.varve-server")
        self.stop(self.server)
        echo = self.impatient(2)
        self.assertRaisesRegex(QueueError, "nothing was changed", echo.enqueue, 1)
        self.serve()
        self.enterContext(mock.patch.object(_producer, "_MIN_ATTEMPT_SECONDS", PATIENCE_S))
        self.assertEqual(self.shop.app.job(echo.enqueue(2).id).state(), "available")

    def test_async_calls_keep_their_timeout_and_leave_the_threads_of_the_loop_free(self):
        async def main():
            calls = asyncio.gather(*(echo.aenqueue(number) for number in range(300)),
                                   return_exceptions=True)
            await asyncio.sleep(0.1)
            await asyncio.to_thread(int)
            self.assertFalse(calls.done())
            return await calls

        echo, began = self.impatient(3), time.monotonic()
        self.pause()
        self.assertEqual({type(one) for one in asyncio.run(main())}, {QueueError})
        self.assertLess(time.monotonic() - began, 9)  # in turns, they would take 30 s

    def test_a_job_and_its_stopping_worker_outwait_the_timeout_of_the_app(self):
        worker, handle = self.paying(env=IMPATIENT)
        self.pause()
        worker.terminate()
        self.write("gate", "")
        until(lambda: self.notes()["enqueueing a"])
        time.sleep(3)
        self.server.send_signal(signal.SIGCONT)
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.check_paid_once(handle)

    def test_a_job_waits_no_longer_than_its_own_timeout(self):
        self.write("shop.py", SHOP + "@app.task(timeout=2)\ndef brief(): pay('a')")
        self.job("add", "--worker", "shop.brief")
        self.worker(env=IMPATIENT)
        until(lambda: self.notes()["paid a"])
        self.pause()
        self.write("gate", "")
        self.await_log("shop.brief) failed in attempt 1")


if __name__ == "__main__":
    unittest.main()
