# SPDX-License-Identifier: MIT OR Apache-2.0
"""varve.tasks with real workers and servers."""
import asyncio
import concurrent.futures
import contextlib
import contextvars
import datetime
import http.server
import multiprocessing
import os
import threading
import time
import unittest

from application import FULL_SIZE, NOTE, Application
from served import PATIENCE_S, until

# isort: split
from varve.tasks import JobFailed, QueueError
from varve.tasks._commit import _MAX_ARGUMENT_NODES, _MAX_NAME_BYTES
from varve.tasks._servers import TemporaryServer

SHOP = NOTE + """
import asyncio, http.client, os, subprocess, time
from varve.tasks import App, GiveUp, RetryLater, current_job
app = App("jobs", timeout=120)
app.queue("hooks", rate=5)
app.queue("bulk", concurrency=1)

@app.task
def echo(first, /, second=2, *rest, named=None, **more):
    return [first, second, rest, named, more]

@app.task
async def attempt():
    await asyncio.sleep(0)
    return current_job().attempt

def fail(how):
    note(how)
    if how == "result":
        return {1, 2}
    raise GiveUp("declined") if how == "give up" else KeyError("\\udc80")
once = app.task(name="once")(fail)
thrice = app.task(name="thrice", retries=2, backoff=0.01)(fail)
app.queue("slow", backoff=3600)
capped = app.task(name="capped", queue="slow", retries=1, max_backoff=0.01)(fail)
unhurried = app.task(name="unhurried", queue="slow", retries=1, max_backoff=7200)(fail)
patient = app.task(name="patient", retries=1, backoff=3 * 86400)(fail)

@app.task
def later():
    note("later")
    assert not current_job().interrupted
    if os.path.getsize("notes") < len("later ") * 3:
        raise RetryLater(0.01)
    return current_job().attempt

@app.task(queue="bulk")
def wait(name):
    note(name)
    while not os.path.exists("go"):
        time.sleep(0.01)

@app.task(timeout=0.2, retries=1, backoff=0)
def hang():
    subprocess.run(["sleep", "600"])

@app.task(timeout=0.05)
async def sleep():
    try:
        await asyncio.sleep(600)
    finally:
        note("cancelled")

@app.task
def crash():
    os._exit(1)

@app.task
def company(crashes):
    # Twice, both jobs are running when one of them ends the process.
    note(crashes)
    count = lambda which: open("notes").read().count(str(which))
    while count(crashes) <= 2 and (not crashes or count(False) < count(True)):
        time.sleep(0.01)
    if crashes:
        os._exit(1)
    time.sleep(0.2)

@app.task(at_most_once=True)
def pay():
    wait("paid")

@app.task(queue="hooks", retries=9)
def hook(port, number):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request("POST", f"/{number}")
    assert connection.getresponse().status == 200
"""
HOOKS = """
import contextlib, contextvars
place = contextvars.ContextVar("place", default="outside")
@app.around
@contextlib.contextmanager
def session():
    place.set("inside")
    try:
        yield
    finally:
        note("left")
@app.on_discard
def broken(job, arguments, error): raise SystemExit
@app.on_discard
async def alert(job, arguments, error):
    note(f"{job.task},{job.attempt},{arguments['number']},{error.args[0]}")
@app.task(retries=1, backoff=0.01)
async def doomed(number): raise KeyError(place.get())
"""


class Tasks(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)

    def check_outcomes(self):
        shop = self.shop
        self.assertEqual(shop.later.enqueue().result(PATIENCE_S), 1)
        echoed = shop.echo.enqueue((1.0, 2**63), "\u20ac", 3, named={"$bytes": "x"}, self=None)
        self.assertEqual(repr(echoed.result(PATIENCE_S)),
                         repr([[1.0, 2**63], "\u20ac", [3], {"$bytes": "x"}, {"self": None}]))
        self.assertFalse(echoed.cancel())
        self.assertEqual(asyncio.run(asyncio.run(shop.attempt.aenqueue()).aresult(PATIENCE_S)), 1)
        for task, how, runs, state, error in (
                (shop.once, "once", 1, "discarded", "KeyError"),
                (shop.thrice, "thrice", 3, "discarded", "KeyError"),
                (shop.thrice, "give up", 1, "discarded", "varve.tasks.GiveUp: declined"),
                (shop.thrice, "result", 1, "discarded", "TypeError: the result")):
            failed = self.failure(handle := task.enqueue(how))
            self.assertEqual((self.notes()[how], handle.state()), (runs, state))
            self.assertTrue(failed.error.startswith(error), failed.error)
            self.assertIn("Traceback", failed.traceback)
        keyed = shop.echo.using(unique="k", delay=3600)
        first = keyed.enqueue(1)
        self.assertEqual((keyed.enqueue(1).id, first.state()), (first.id, "scheduled"))
        self.assertNotEqual(keyed.using(unique="other").enqueue(1).id, first.id)
        self.assertTrue(first.cancel())
        self.assertNotEqual(keyed.enqueue(1).id, first.id)
        self.assertRaises(QueueError, shop.app.job("1" * 32).state)

    def test_outcomes_on_a_worker(self):
        self.worker()
        self.check_outcomes()
        added = self.job("add", "--worker", "once", "--args", '{"how":"shell"}').strip()
        self.failure(self.shop.app.job(added))
        self.assertEqual(self.notes()["shell"], 1)
        self.failure(self.shop.sleep.enqueue())
        until(lambda: self.notes()["cancelled"])

    def test_outcomes_with_one_event_loop(self):
        self.worker("--async-jobs", "2")
        self.check_outcomes()

    def test_outcomes_in_memory(self):
        with self.shop.app.testing(), self.assertLogs("varve.tasks"):
            self.check_outcomes()
        with self.shop.app.testing(eager=True) as queue:
            handle = self.shop.attempt.enqueue()
        self.assertEqual((queue.jobs[0].result, handle.result()), (1, 1))
        self.assertFalse(os.path.exists("jobs"))

    def test_memory_warns_of_too_many_values(self):
        with self.shop.app.testing(eager=False) as queue:
            with self.assertNoLogs("varve.tasks", "WARNING"):
                self.shop.echo.enqueue([0] * 99_000)
            with self.assertLogs("varve.tasks", "WARNING") as logged:
                self.shop.echo.enqueue([0] * 100_000)
        self.assertIn("99,000 values", logged.output[0])
        self.assertEqual(len(queue.jobs), 2)

    def test_bad_arguments_are_refused_at_once(self):
        echo, loop = self.shop.echo, []
        loop.append(loop)
        for value in (b"", {1: 2}, [datetime.date.min], float("nan"), 2**64, "\udc80", loop,
                      "x" * 524_277):
            self.assertRaises((TypeError, ValueError), echo.enqueue_many, [(1,), (value,)])
        self.assertRaises(ValueError, echo.using(unique="k").enqueue_many, [(1,), (2,)])
        self.assertRaisesRegex(TypeError, "shop.echo: missing", echo.enqueue)
        self.assertRaisesRegex(TypeError, "another parameter", echo.enqueue, 1, rest=2)
        plain = self.shop.app.task(name="plain")(lambda first, second=2, *, third=3: None)
        for args, kwargs in [((), {"second": 2}), ((1, 2, 3), {}), ((1,), {"first": 1}),
                             ((1,), {"fourth": 4}), ((1,), {5: 5})]:
            self.assertRaisesRegex(TypeError, "^plain: ", plain._request, args, kwargs)
        self.assertFalse(os.path.exists("jobs"))
        with self.assertRaises(QueueError) as refused:
            echo.enqueue_many([("x" * 524_276,), ([0] * 100_000,), (3,)])
        self.assertEqual(list(refused.exception.enqueued), [0, 2])

    def test_a_job_that_waits_for_a_commit_has_the_limits_of_the_server(self):
        shop = self.load("from varve.tasks import App\napp = App('jobs')\n"
                         "task = app.task(name='task')(lambda values: None)")
        most = _MAX_ARGUMENT_NODES - 3  # the object of the arguments, its key and the list
        for values, queue, fits in [(most, 1, True), (most + 1, 1, False),
                                    (0, _MAX_NAME_BYTES, True), (0, _MAX_NAME_BYTES + 1, False)]:
            request = shop.task.using(queue="q" * queue)._request([[0] * values], {})
            self.assertEqual(shop.app._exchange([request])[0]["type"] == "enqueued", fits)
            with contextlib.nullcontext() if fits else self.assertRaises(ValueError):
                shop.app._deferred(request)

    def test_threads_and_forks_enqueue_without_a_server_and_after_a_cut_write(self):
        def produce(base):
            with concurrent.futures.ThreadPoolExecutor(3) as pool:
                list(pool.map(self.shop.echo.enqueue, range(base, base + 10)))

        self.script("-c", "import shop; shop.echo.enqueue('cut')")
        (segment,) = self.directory.glob("jobs/epochs/*/segments/*.tay")
        os.truncate(segment, segment.stat().st_size - 9)
        (self.directory / "jobs/.varve-end").unlink(missing_ok=True)  # as if it was never synced
        for base in 0, 30:  # the second time, the children inherit connections
            children = [multiprocessing.get_context("fork").Process(target=produce, args=[base + n])
                        for n in (10, 20)]
            for child in children:
                child.start()
            produce(base)
            for child in children:
                child.join()
        self.assertEqual(sorted(job["args"]["first"] for job in self.listed("list")),
                         list(range(60)))
        self.worker()
        self.assertEqual(self.shop.attempt.enqueue().result(PATIENCE_S), 1)

    def test_only_a_repeated_refusal_of_the_server_is_final(self):
        self.write("jobs/foreign", "")
        server = TemporaryServer(self.store, "producer")
        server.keep_running()
        self.assertEqual(server._process.wait(PATIENCE_S), 73)
        server.keep_running()
        self.assertRaisesRegex(QueueError, "code 73", until, server.keep_running)

    def test_a_long_backoff_and_a_key_outlast_restart_and_compaction(self):
        worker, task = self.worker(), self.shop.patient.using(unique="k")
        handle = task.enqueue("x")
        until(lambda: handle.state() == "retryable")
        shown = self.job("show", handle.id)
        self.stop(worker)
        self.varve("compact", self.store)
        self.assertEqual(self.job("show", handle.id), shown)
        self.worker()
        self.assertEqual(task.enqueue("x").id, handle.id)
        job = handle._ask("status", full=True)["job"]
        self.assertGreaterEqual(job["eligible_at"] - job["attempted_at"], 3 * 86_400_000)
        self.assertRaises(TimeoutError, handle.result, 0)
        self.job("retry", handle.id)
        self.failure(handle)

    def test_a_tasks_max_backoff_limits_the_backoff_of_its_queue(self):
        self.worker()
        capped, unhurried = self.shop.capped.enqueue("capped"), self.shop.unhurried.enqueue("other")
        self.failure(capped)
        self.assertEqual(self.notes()["capped"], 2)
        until(lambda: unhurried.state() == "retryable")
        job = unhurried.info()
        self.assertAlmostEqual(job.eligible_at - job.attempted_at, 3_600_000, delta=600_000)

    def test_bulk_jobs_leave_a_slot_free_and_a_stop_finishes_only_the_running_one(self):
        for kind in "--threads", "--processes":
            self.log.write_text("")
            first, second = self.shop.wait.enqueue_many([(kind,), {"name": "never"}])
            worker = self.worker(kind, "2")
            until(lambda kind=kind: self.notes()[kind])
            self.assertEqual(self.shop.attempt.enqueue().result(PATIENCE_S), 1)
            self.job("pause", "bulk")  # the idle slot may withdraw only a moment after the signal
            worker.terminate()
            self.await_log("stopping")
            self.write("go", "")
            self.assertEqual(worker.wait(PATIENCE_S), 0)
            self.assertEqual((first.state(), second.state()), ("completed", "available"))
            second.cancel()
            self.job("resume", "bulk")
            os.remove("go")

    def test_a_stopping_worker_takes_nothing_new_and_keeps_to_its_queues(self):
        other = self.shop.attempt.enqueue()
        handles = [other, *self.shop.wait.enqueue_many([("first",), ("second",)])]
        worker = self.worker("--threads", "1", "--queue", "bulk")
        until(self.notes)
        worker.terminate()
        self.await_log("stopping")
        self.write("go", "")
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.assertEqual([one.state() for one in handles], ["available", "completed", "available"])

    def test_a_process_is_replaced_after_a_timeout_or_crash(self):
        self.worker("--processes", "1")
        crashing, hanging = self.shop.crash.enqueue(), self.shop.hang.enqueue()
        self.assertIn("timeout", self.failure(hanging).error)
        self.assertIn("disconnected", self.failure(crashing).error)
        self.assertEqual(self.shop.attempt.enqueue().result(PATIENCE_S), 1)

    def test_a_job_that_crashes_its_threads_is_discarded_and_its_company_is_not(self):
        crashing, innocent = self.shop.company.enqueue_many([(True,), (False,)])
        for _ in range(3):
            self.assertEqual(self.worker().wait(PATIENCE_S), 1)
        self.worker()
        self.assertIn("alone", self.failure(crashing).error)
        innocent.result(PATIENCE_S)
        self.assertEqual(self.notes(), {"True": 3, "False": 3})

    def test_a_job_that_gave_up_is_found_and_retried_and_uses_one_start_of_a_rate(self):
        handle = self.shop.thrice.enqueue("give up")
        self.job("policy", "default", "--rate", "2/h")
        self.worker()
        self.failure(handle)
        self.assertEqual(len(self.listed("list", "--state", "discarded")), 1)
        self.assertIn("retried 1 job", self.job("retry", "--error", "declined"))
        self.failure(handle)
        self.assertEqual(self.notes()["give up"], 2)
        self.varve("verify", self.store)

    def test_a_task_can_refuse_to_repeat_a_run_that_was_cut_off(self):
        handle, worker = self.shop.pay.enqueue(), self.worker()
        until(self.notes)
        worker.kill()
        self.worker()
        self.assertIn("cut off", self.failure(handle).error)
        self.assertEqual(self.notes()["paid"], 1)
        self.write("go", "")
        self.job("retry", handle.id)
        handle.result(PATIENCE_S)

    def test_a_job_in_memory_does_not_see_the_context_of_its_producer(self):
        request = contextvars.ContextVar("request", default=None)
        request.set("a request")
        with self.shop.app.testing(eager=True):
            self.assertIsNone(self.shop.app.task(lambda: request.get()).enqueue().result())

    def test_hooks_surround_each_attempt_and_hear_of_the_last_failure(self):
        self.write("shop.py", SHOP + HOOKS)
        for mode in "--threads=1", "--processes=1", "--async-jobs=1":
            before = self.notes()
            worker = self.worker(mode)
            printed = self.script("-c", "import shop; shop.doomed.enqueue(7).result(60)", code=1)
            self.stop(worker)
            self.assertIn("was discarded: KeyError: 'inside'", printed)
            self.assertEqual(self.notes() - before, {"left": 2, "shop.doomed,2,7,inside": 1})

    def test_a_job_with_fewer_attempts_than_its_task_announces_its_failure(self):
        self.write("shop.py", SHOP + HOOKS.replace("retries=1", "retries=0"))
        self.script("-c", "import shop; shop.doomed.enqueue(7)")
        self.write("shop.py", SHOP + HOOKS)
        self.worker()
        until(lambda: "shop.doomed,1,7,inside" in self.notes())
        self.await_log("attempt 1 of 1, and will not be retried")

    def test_a_context_sees_a_bad_result_and_a_late_one(self):
        app, seen = self.shop.app, []

        @app.around
        def session():
            stack = contextlib.ExitStack()
            stack.push(lambda kind, *_: seen.append(kind))
            return stack

        with app.testing(eager=True):
            app.task(name="bad", retries=3)(lambda: {1}).enqueue()
            app.task(name="late", timeout=0.001)(lambda: time.sleep(0.01)).enqueue()
        self.assertEqual(seen, [TypeError, TimeoutError])

    def test_a_context_can_fail_an_attempt_or_suppress_its_exception(self):
        async def lookup():
            raise KeyError

        app = self.shop.app
        app.around(lambda: contextlib.suppress(KeyError))
        with app.testing():
            self.assertIsNone(app.task(lookup).enqueue().result())
            app.around(lambda: 1 / 0)
            self.assertRaisesRegex(JobFailed, "ZeroDivision", app.task(lookup).enqueue().result)
        self.assertRaisesRegex(TypeError, "contextmanager", app.around, lambda: (yield))
        self.assertRaisesRegex(TypeError, "job, arguments", app.on_discard, lambda error: None)

    def test_schedules_follow_the_code(self):
        for option, cancelled in ("every=0.05", False), ("cron='0 8 * * *'", False), ("", True):
            self.write("shop.py", f"{SHOP}@app.task({option})\ndef tick(): note('tick')")
            self.log.write_text("")
            worker = self.worker()
            self.await_log("running the jobs")
            until(self.notes)
            self.stop(worker)
            (schedule,) = self.listed("schedules")
            self.assertEqual((schedule["cancelled"], schedule["cron"] is None),
                             (cancelled, "every" in option))
        self.write("shop.py", f"{SHOP}@app.task(cron='often')\ndef tick(): pass")
        self.assertIn("shop.tick: ", self.script("-m", "varve.tasks", "shop", code=1))

    def test_an_edited_option_does_not_restart_an_interval(self):
        due = []
        for options in "every=3600", "every=3600, timeout=5", "every=7200, timeout=5":
            self.write("shop.py", f"{SHOP}@app.task({options})\ndef tick(): pass")
            self.log.write_text("")
            worker = self.worker()
            self.await_log("running the jobs")
            self.stop(worker)
            due.append(self.listed("schedules")[0]["next_at"])
        self.assertEqual(due[1], due[0])
        self.assertGreater(due[2], due[0] + 3_600_000)

    def test_webhooks_stay_within_the_limit_of_a_service(self):
        arrivals, refusals = [], []

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                now = time.monotonic()
                refused = sum(at > now - 1 for at, _ in arrivals) >= 5
                (refusals if refused else arrivals).append((now, self.path))
                self.send_response_only(429 if refused else 200)
                self.end_headers()

        count = 200 if FULL_SIZE else 12
        with http.server.HTTPServer(("127.0.0.1", 0), Service) as service:
            threading.Thread(target=service.serve_forever, args=[0.05], daemon=True).start()
            handles = self.shop.hook.enqueue_many((service.server_port, n) for n in range(count))
            self.worker()
            for handle in handles:
                handle.result(PATIENCE_S)
            service.shutdown()
        print(f"{len(arrivals)} webhooks arrived, {len(refusals)} were refused")
        self.assertEqual(len({path for _, path in arrivals}), count)
        if FULL_SIZE:  # a stalled machine can delay any call
            self.assertLessEqual(len(refusals), 5)


if __name__ == "__main__":
    unittest.main()
