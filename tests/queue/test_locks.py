# SPDX-License-Identifier: MIT OR Apache-2.0
"""Locks, expiries and large arguments."""
import datetime
import time
import unittest

from application import NOTE, Application, needs
from served import PATIENCE_S, Peer, until

# isort: split
from varve.tasks import QueueError

SHOP = NOTE + """
import fcntl, os, time
from varve.tasks import App
app = App("jobs", start_server=False)

def work(user, number):
    with open(f"lock-{user}", "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        note(f"{user} {number}")
        time.sleep(0.01)

@app.task(lock="user-{user}")
def bill(number, user=7):
    work(user, number)

@app.task
async def mail(number, user):
    work(user, number)

@app.task
def gated():
    note("began")
    while not os.path.exists("gate"):
        time.sleep(0.02)

@app.task(retries=3, backoff=0.5)
def size(value):
    note("ran")
    return len(value)

@app.task(every=3600 if not os.path.exists("often") else 0.2, lock="user-{user}")
def tick(user=7):
    note("tick")
"""
SITE = """
import django
from django.conf import settings
FRAMEWORK = "django_tasks" if django.VERSION < (6,) else "django.tasks"
settings.configure(
    USE_TZ=True, TIME_ZONE="UTC",
    INSTALLED_APPS=["varve.tasks.django"] + [FRAMEWORK] * ("_" in FRAMEWORK),
    TASKS={"default": {"BACKEND": "varve.tasks.django.Backend", "OPTIONS": {
        "path": "jobs", "tasks": {"shop.greet": {"lock": "user-{user}"}}}}})
django.setup()
import importlib
from django.utils import timezone, translation
framework = importlib.import_module(FRAMEWORK)

@framework.task(takes_context=True)
def greet(context, user, language=None):
    if language:
        translation.activate(language)
        timezone.activate("Asia/Tokyo")
    return translation.gettext("Monday") + " " + timezone.get_current_timezone_name()
"""
SITE_CHECKS = """
from shop import *
from varve.tasks.django import using
app = framework.default_task_backend.app
results = [greet.enqueue(7, "fr"), using(greet, lock="own", timeout=9).enqueue(user=7),
           using(greet, expires=0).enqueue(user=8)]
print([app.job(one.id).info().lock for one in results])
print([app.job(one.id).result(120) for one in results[:2]], app.job(results[2].id).state())
later = timezone.now() + timezone.timedelta(hours=1)
chained = using(using(greet, lock="own").using(run_after=later), expires=5).enqueue(7)
info = app.job(chained.id).info()
print(info.lock, info.state, info.expires_at - info.eligible_at)
"""


class Locks(Application):
    def setUp(self):
        super().setUp()
        self.server = self.serve("--create")
        self.shop = self.load(SHOP)

    def test_the_jobs_of_a_key_run_in_order_across_tasks_and_workers(self):
        handles = [self.shop.bill.enqueue(n, user) if n % 3 else
                   self.shop.mail.using(lock=f"user-{user}").enqueue(n, user)
                   for n in range(20) for user in (7, 8)]
        self.worker("--processes", "2")
        self.worker("--threads", "3")
        for handle in handles:
            handle.result(PATIENCE_S)
        for user in "78":
            self.assertEqual([line for line in self.notes() if line[0] == user],
                             [f"{user} {n}" for n in range(20)])

    def test_jobs_that_cannot_start_block_nothing(self):
        self.job("pause", "paused")
        self.shop.bill.using(queue="paused").enqueue(1)
        self.job("add", "--worker", "nobody", "--lock", "user-7")
        self.shop.bill.using(delay=3600).enqueue(2)
        self.worker()
        self.shop.bill.enqueue(3).result(PATIENCE_S)
        self.assertEqual(list(self.notes()), ["7 3"])

    def test_the_oldest_job_goes_first_even_on_another_worker(self):
        peers = {task: Peer(self, 1, [task]) for task in "ab"}
        order = "abbaab"
        self.job("pause", "default")
        ids = [self.job("add", "--worker", task, "--lock", "k").strip() for task in order]
        self.job("resume", "default")
        for task, job_id in zip(order, ids, strict=True):
            run = peers[task].receive()
            self.assertEqual(run["job_id"], job_id)
            peers[task].report("succeeded", run)

    def test_a_lock_lasts_as_long_as_the_function_and_holds_for_schedules(self):
        holder = self.shop.gated.using(lock="user-7").enqueue()
        self.write("often", "")
        self.worker()
        until(lambda: self.notes()["began"])
        holder.cancel()
        ticks = self.notes()["tick"]
        (waiting,) = until(lambda: self.shop.app.jobs(task="shop.tick", state="available"))
        self.shop.bill.enqueue(1, 8).result(PATIENCE_S)
        self.assertEqual((waiting.lock, waiting.lock_holder), ("user-7", holder.id))
        self.assertIn(f"user-7, held by {holder.id}", self.job("show", waiting.id))
        self.assertEqual(self.notes()["tick"], ticks)
        self.write("gate", "")
        self.shop.app.job(waiting.id).result(PATIENCE_S)

    def test_terms_survive_a_backup_a_compaction_and_a_repair(self):
        handle, _ = (self.shop.bill.using(expires=3600).enqueue(n) for n in (1, 2))
        self.varve("backup", self.store, "-o", "saved")
        self.server.kill()
        self.server.wait()
        self.varve("compact", self.store)
        (self.directory / "jobs/.varve-terms").write_bytes(b"damaged")
        self.assertIn("terms_in_copy", self.varve("verify", self.store, "--json"))
        self.varve("salvage", self.store, "-o", "salvaged")
        self.varve("restore", "saved", "-o", "restored")
        for store in "jobs", "salvaged", "restored":
            self.assertRegex(self.varve("job", "show", store, handle.id), r"expires .*\n.*user-7")

    def damage_the_first_terms_in_both_files(self):
        self.server.terminate()
        self.server.wait()
        for name in ".varve-terms", ".varve-terms.copy":
            with open(f"jobs/{name}", "r+b") as file:
                file.seek(file.read().index(b"user-7"))  # the first job's entry
                file.write(b"damage")

    def test_a_repair_takes_lost_terms_from_a_backup(self):
        first = self.shop.bill.enqueue(1)
        self.varve("backup", self.store, "--into", "backups")
        second = self.shop.bill.enqueue(2)
        self.damage_the_first_terms_in_both_files()
        self.start("sh", "-c", '"$VARVE" repair jobs --backups backups --yes >&2').wait()
        self.serve()
        self.assertEqual([one.info().lock for one in (first, second)], ["user-7"] * 2)

    def test_a_repair_holds_the_jobs_if_both_files_of_terms_are_damaged(self):
        first, second = (self.shop.bill.enqueue(n) for n in (1, 2))
        self.damage_the_first_terms_in_both_files()
        self.start("sh", "-c", '"$VARVE" verify jobs >&2; "$VARVE" repair jobs --yes >&2').wait()
        printed = " ".join(self.log.read_text().split())
        self.assertIn("locks and expiries", printed)
        self.assertIn("1 job may have lost a lock", printed)
        self.assertIn("replace the jobs that have lost a lock", printed)
        self.serve()
        self.assertEqual([(one.info().held, one.info().lock) for one in (first, second)],
                         [(True, None), (True, "user-7")])

    def test_mistakes_are_refused(self):
        app, bill = self.shop.app, self.shop.bill
        self.assertRaisesRegex(ValueError, "not a parameter", app.task(lock="{id}"), lambda: 0)
        self.assertRaises(TypeError, bill.using, lock=7)
        self.assertRaises(ValueError, bill.using, lock="")
        self.assertRaises(ValueError, bill.enqueue, 1, "x" * 300)
        self.assertRaises(ValueError, bill.using, timeout=0)
        self.job("add", "--worker", "w", "--lock", "", code=64)
        self.job("add", "--worker", "w", "--lock", "a", "--id", "1" * 32)
        self.assertIn("without this lock",
                      self.job("add", "--worker", "w", "--lock", "b", "--id", "1" * 32, code=64))

    def test_a_timestamp_is_not_taken_for_a_duration(self):
        soon = int(time.time()) + 600
        self.assertRaisesRegex(ValueError, "pass a datetime", self.shop.size.using, expires=soon)
        self.assertRaisesRegex(ValueError, "30 years", self.shop.app.task, expires=soon)
        self.assertIn("30 years", self.job("add", "--worker", "w", "--expires", str(soon), code=64))

    def test_a_faulty_lock_is_named(self):
        def work(user):
            return user

        with self.assertRaisesRegex(ValueError, "the lock 'user-{user' of open is malformed"):
            self.shop.app.task(name="open", lock="user-{user")(work)
        padded = self.shop.app.task(name="padded", lock="{user:05d}")(work)
        self.assertRaisesRegex(TypeError, "padded do not fit its lock", padded.enqueue, "7")

    def test_a_job_expires_without_running_until_it_is_retried(self):
        size, now = self.shop.size, datetime.datetime.now()
        late = [size.using(expires=0.05).enqueue(""), size.using(expires=now).enqueue(""),
                self.shop.app.job(self.job("add", "--worker", "shop.size", "--expires", "50ms",
                                           "--args", '{"value":""}').strip())]
        for handle in late:
            self.assertEqual(self.failure(handle).error, "the job expired before it started")
        delayed = size.using(delay=3600, expires=60).enqueue("").info()
        self.assertEqual(delayed.expires_at, delayed.eligible_at + 60_000)
        self.worker()
        self.await_log("running the jobs")
        self.assertEqual(self.notes(), {})
        self.assertTrue(late[0].retry())
        self.assertEqual((late[0].result(PATIENCE_S), late[0].info().expires_at), (0, None))
        # A job that has started in time keeps its retries, which take 3.5 seconds.
        self.assertIn("TypeError", self.failure(size.using(expires=2).enqueue(None)).error)
        self.assertEqual(self.notes()["ran"], 5)

    def test_large_arguments_reach_only_workers_that_decode_them(self):
        sdk, size = Peer(self, 2, ["shop.size"]), self.shop.size
        long, wide = size.enqueue([0] * 99_000), size.enqueue("x" * 500_000)
        self.assertEqual(sdk.receive()["job_id"], wide.id)
        client = Peer(self)
        (unserved,) = until(lambda: client.ask("summary")["unserved"])
        self.assertEqual((unserved["jobs"], long.state()), (1, "available"))
        self.worker()
        self.assertEqual(long.result(PATIENCE_S), 99_000)
        self.assertRaisesRegex(ValueError, "pass a reference", size.enqueue, "x" * 530_000)
        self.assertRaisesRegex(QueueError, "is 99000 values.*pass a reference", size.enqueue,
                               [0] * 100_000)
        self.assertIn("pass a reference", client.ask(
            "enqueue", task="w", args={"text": "x" * 530_000})["error"]["message"])

    @needs("django.tasks or django_tasks")
    def test_django_has_the_same_options_and_resets_the_language(self):
        self.write("shop.py", SITE)
        self.python("-c", "import shop, django.core.management as commands\n"
                          "commands.call_command('varve_worker', '--threads', '1')")
        self.assertEqual(self.script("-c", SITE_CHECKS).splitlines(),
                         ["['user-7', 'own', 'user-8']",
                          "['lundi Asia/Tokyo', 'Monday UTC'] discarded", "own scheduled 5000"])


if __name__ == "__main__":
    unittest.main()
