# SPDX-License-Identifier: MIT OR Apache-2.0
"""The hook `on_discard`, and how often a job is said to have run."""
import os
import signal
import unittest

from application import NOTE, Application, needs
from served import PATIENCE_S, until

SHOP = NOTE + """
import asyncio, os, signal, time
from varve.tasks import App, GiveUp, RetryLater, current_job
app = App("jobs", start_server=False)

@app.task(retries=1, backoff=0)
def work(how):
    note(f"began {how}")
    if how == "raises":
        raise ValueError("bad")
    if how == "crashes":
        os.kill(os.getpid(), signal.SIGKILL)
    while how.startswith("hangs") and not os.path.exists("gate"):
        time.sleep(0.02)
    return [0] * 200_000 if how == "is refused" else "x" * 400_000

@app.task
async def wait(how):
    note(f"began {how}")
    await asyncio.sleep(600)

@app.task(retries=5)
def decline(how="declines"):
    raise GiveUp("card declined")

@app.task
def postpone():
    note("postponed")
    if open("notes").read().count("postponed") < 13:
        raise RetryLater(0)

@app.task(at_most_once=True)
def pay(how):
    work(how)

@app.on_discard
def broken(job, arguments, error):
    raise RuntimeError("the hook is broken")

@app.on_discard
async def mark(job, arguments, error):
    assert current_job() == job
    state = await asyncio.to_thread(app.job(job.id).state)
    note(f"{arguments['how']}: {state} in attempt {job.attempt}, {type(error).__name__}")
"""
SITE = NOTE + """
import django, importlib, time
from django.conf import settings
FRAMEWORK = "django_tasks" if django.VERSION < (6,) else "django.tasks"
settings.configure(
    INSTALLED_APPS=["varve.tasks.django"] + [FRAMEWORK] * ("_" in FRAMEWORK),
    TASKS={"default": {"BACKEND": "varve.tasks.django.Backend", "OPTIONS": {
        "path": "jobs", "start_server": False, "tasks": {"shop.scan": {"timeout": 0.5}}}}})
django.setup()
framework = importlib.import_module(FRAMEWORK)

@framework.task
def scan(page):
    time.sleep(600)

@framework.default_task_backend.app.on_discard
def mark(job, arguments, error):
    note(f"{job.task} {arguments['args']} {error.error}")
"""


class Discards(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.server = self.serve("--create")

    def hooks(self):
        return sorted(line for line in self.notes().elements() if ": " in line)

    def began(self, task, how):
        handle = task.enqueue(how)
        until(lambda: self.notes()[f"began {how}"])
        return handle

    def test_the_hook_hears_of_each_way_in_which_a_process_can_fail_a_job(self):
        worker, work = self.worker("--processes", "2"), self.shop.work
        self.began(work, "hangs until stopped").cancel(stop=True)
        handles = [work.enqueue(how) for how in ("raises", "crashes", "is refused", "succeeds")]
        handles += work.using(timeout=0.3).enqueue("hangs"), work.using(expires=0).enqueue("late")
        self.job("add", "--worker", "shop.work", "--args", '{"how": "hangs with ten attempts"}',
                 "--timeout-ms", "300")
        until(lambda: len(self.hooks()) >= 6 and handles[3].state() == "completed")
        self.stop(worker)
        self.assertEqual(self.hooks(), [
            "crashes: discarded in attempt 2, JobFailed",
            "hangs until stopped: cancelled in attempt 1, JobFailed",
            "hangs with ten attempts: discarded in attempt 2, JobFailed",
            "hangs: discarded in attempt 2, JobFailed",
            "is refused: discarded in attempt 2, JobFailed",
            "raises: discarded in attempt 2, ValueError"])

    def test_the_hook_runs_in_threads_and_on_the_loop(self):
        worker = self.worker("--async-jobs", "4")
        self.began(self.shop.wait, "is cancelled").cancel()
        self.shop.wait.using(timeout=0.1).enqueue("waits")
        self.failure(self.shop.pay.using(timeout=0.1).enqueue("hangs"))
        self.write("gate", "")
        until(lambda: len(self.hooks()) >= 3)
        self.stop(worker)
        self.assertEqual(self.hooks(), ["hangs: discarded in attempt 1, TimeoutError",
                                        "is cancelled: cancelled in attempt 1, JobFailed",
                                        "waits: discarded in attempt 1, TimeoutError"])

    def test_an_async_function_in_a_thread_learns_why_it_was_cancelled(self):
        with self.shop.app.testing():
            failure = self.failure(self.shop.wait.using(timeout=0.05).enqueue("waits"))
        self.assertEqual(failure.error, "TimeoutError: the run exceeded its timeout")

    def test_a_stopping_worker_calls_the_hook_of_a_job_that_it_kills(self):
        worker = self.worker("--processes", "1")
        self.began(self.shop.pay.using(timeout=2), "hangs")
        self.stop(worker)
        self.assertEqual(self.hooks(), ["hangs: discarded in attempt 1, JobFailed"])

    def test_the_hook_runs_in_tests(self):
        self.assertRaisesRegex(TypeError, "on_discard", self.shop.app.on_discard, lambda job: None)
        with self.shop.app.testing(eager=True):
            handles = [self.shop.work.enqueue(how) for how in ("raises", "succeeds")]
            self.assertEqual([handle.info().runs for handle in handles], [2, 1])
        self.assertEqual(self.hooks(), ["raises: discarded in attempt 2, ValueError"])

    @needs("django.tasks or django_tasks")
    def test_django_has_the_hook(self):
        self.write("shop.py", SITE)
        self.python("-c", "import shop, django.core.management as commands\n"
                          "commands.call_command('varve_worker', '--processes', '1')")
        self.script("-c", "import shop; shop.scan.enqueue(7)")
        self.assertEqual(until(self.notes), {"shop.scan [7] the run exceeded its timeout": 1})

    def test_forfeited_attempts_are_not_shown_as_runs(self):
        self.worker()
        declined, late = self.shop.decline.enqueue(), self.shop.decline.using(expires=0).enqueue()
        self.failure(declined), self.failure(late)
        self.assertEqual([(one.info().attempt, one.info().runs) for one in (declined, late)],
                         [(6, 1), (6, 0)])
        for _ in "served", "read from the store":
            self.assertRegex(self.job("show", declined.id), r"attempt 1 of 6\n(?s:.*)  started ")
            shown = self.job("show", late.id)
            self.assertIn("discarded, attempt 0 of 6", shown)
            self.assertNotIn("  started ", shown)
            self.assertRegex(self.job("list"), f"{declined.id} +discarded +1 ")
            (line,) = self.listed("show", declined.id)
            self.assertEqual((line["attempt"], line["runs"], line["forfeited_attempts"]), (6, 1, 5))
            self.server.terminate()
            self.server.wait()

    def test_runs_count_postponements_and_retries_by_hand_but_no_refusal(self):
        worker = self.worker()
        postponed, declined = self.shop.postpone.enqueue(), self.shop.decline.enqueue()
        postponed.result(PATIENCE_S)
        self.failure(declined)
        declined.retry()
        self.failure(declined)
        paid = self.began(self.shop.pay, "hangs")
        os.kill(worker.pid, signal.SIGKILL)
        self.worker()
        self.assertIn("cut off", self.failure(paid).error)
        self.assertEqual([one.info().runs for one in (postponed, declined, paid)], [13, 2, 1])
        self.assertRegex(self.job("show", postponed.id), r"attempt 1 of 1\n(?s:.*)  runs +13\n")


if __name__ == "__main__":
    unittest.main()
