# SPDX-License-Identifier: MIT OR Apache-2.0
"""Flask and Django under gunicorn, through restarts and kills. See `web`."""
import os
import shutil
import subprocess
import unittest

import django
from application import NOTE, needs
from endurance import Web
from served import VARVE, until

# isort: split
import pages

FRAMEWORK = "django.tasks" if django.VERSION >= (6,) else "django_tasks"


@needs("flask")
class Flask(Web):
    def test_the_application_of_the_guide(self):
        guide = pages.block("docs/guide/web.md", "Flask", "python")
        self.write("shop.py", guide.replace("timeout=10", "timeout=120") + NOTE + """
import time
@app.task
def work(name):
    time.sleep(0.04)
    note(name)
web.post("/work/<name>")(lambda name: work.enqueue(name).id)
""")
        self.gunicorn("shop:web")
        worker = self.worker()
        self.follow("docs/guide/web.md", "Flask")
        self.stop(worker)
        job_id = self.request("POST", "/greetings/Ada")
        self.endure()
        self.assertEqual(self.request("GET", f"/greetings/{job_id}"), "Hello, Ada")


SETTINGS = f"""
import pathlib
BASE_DIR = pathlib.Path(__file__).parent
SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF = "test", ["*"], "web"
INSTALLED_APPS = {[] if django.VERSION >= (6,) else [FRAMEWORK]}
DATABASES = {{"default": {{"ENGINE": "django.db.backends.sqlite3", "NAME": "db"}}}}
"""
TASKS = NOTE + f"""
import asyncio, os, sys, time
from asgiref.sync import sync_to_async
from django.db import connection
from {FRAMEWORK} import signals, task

@task(queue_name="mail", takes_context=True)
def send(context, to, *, times):
    if context.attempt == 1:
        raise OSError("later")
    return [context.task_result.id, to * connection.cursor().execute("select 2").fetchone()[0]]

@task
async def report():
    raise time.missing

@task
def work(name):
    time.sleep(0.04)
    note(name)

@task
def export(kind):
    return dict(bytes="x" * 600_000, values=[0] * 100_001, set={{1}}, keys={{1: "one"}})[kind]

@task
def slow():
    while "exceeded its timeout" not in open("log").read() or "--processes" in sys.argv:
        time.sleep(0.02)

@task
def fill(name):
    note(name)
    while not os.path.exists("go"):
        time.sleep(0.02)
    return "x" * 500_000  # more than the store's reserve

@task
async def afill(name):
    return await asyncio.to_thread(fill.func, name)

meeting = []
@task
async def meet(count):
    meeting.append(id(asyncio.get_running_loop()))
    while len(meeting) < count:
        await asyncio.sleep(0.02)
    await sync_to_async(lambda: connection.cursor().execute("select 1"))()
    return len(set(meeting))

def finished(task_result, **_):
    connection.cursor().execute("select 1")
    if task_result.task.name != "work":
        note(f"{{task_result.task.name}} {{task_result.status}} {{sys.exc_info()[0] is not None}}")
signals.task_finished.connect(finished)
"""
WEB = """
import os
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
from django import http, urls
from django.core.wsgi import get_wsgi_application
application = get_wsgi_application()
from shop.tasks import work
urlpatterns = [urls.path("work/<name>", lambda _, name: http.HttpResponse(work.enqueue(name).id))]
"""
PRELUDE = f"""
import asyncio, datetime, time, unittest, web
from {FRAMEWORK} import default_task_backend, exceptions
from shop.tasks import *
check = unittest.TestCase()

def ended(result):
    while not result.is_finished:
        time.sleep(0.02)
        result.refresh()
    assert result.started_at <= result.finished_at
    return result
"""
CHECKS = PRELUDE + """
sent = ended(send.enqueue("a", times=2))
check.assertEqual((sent.return_value, sent.attempts), ([sent.id, "aa"], 2))
check.assertEqual(send.get_result(sent.id).kwargs, dict(times=2))
failed = ended(asyncio.run(report.aenqueue()))
check.assertEqual((failed.status, failed.errors[0].exception_class), ("FAILED", AttributeError))
when = datetime.datetime(2999, 1, 1, tzinfo=datetime.timezone.utc)
deferred = report.get_result(report.using(run_after=when).enqueue().id)
waiting = report.using(run_after=when).enqueue({1: 2})
check.assertEqual(report.get_result(waiting.id), waiting)
check.assertEqual((deferred.status, deferred.task.run_after), ("READY", when))
check.assertRaises(exceptions.TaskException, send.using, priority=1)
check.assertRaises(TypeError, send.enqueue, when)
for unknown in "x", "1" * 32:
    check.assertRaises(exceptions.TaskResultDoesNotExist, send.get_result, unknown)
"""


class Django(Web):
    def setUp(self):
        super().setUp()
        guide = "".join(pages.block("docs/guide/web.md", heading, "python")
                        for heading in ("Settings", "Queues, retries and schedules"))
        guide = guide.replace('"backoff": 10', '"backoff": 0').replace("0 8 * * *", "0 8 29 2 *")
        self.write("settings.py", SETTINGS + guide)
        self.write("shop/tasks.py", TASKS)
        self.write("web.py", WEB)

    def worker(self, *options):
        return self.python("-m", "django", "varve_worker", "--settings", "settings", *options)

    def test_the_tasks_of_the_guide(self):
        tasks, calls, shown = (one.text for one in pages.Page("docs/guide/web.md").blocks
                               if one.heading == "Tasks")
        self.write("shop/tasks.py", tasks.replace("django.tasks", FRAMEWORK))
        self.write("web.py", "urlpatterns = []")
        self.worker()
        printed = self.script("-m", "django", "shell", "--settings=settings", "-v0", "-c", calls)
        self.assertEqual(printed, shown)

    def test_what_the_backend_declares(self):
        self.worker("--processes", "2")
        self.script("-c", CHECKS)
        until(lambda: self.notes().total() == 2)
        self.assertEqual(self.notes(), {"send SUCCESSFUL False": 1, "report FAILED True": 1})
        self.assertEqual(self.listed("policy")[0]["rate"], 5)
        self.assertEqual(self.listed("schedules")[0]["task"], "shop.tasks.report")

    def configure(self, text):
        with open("settings.py", "a") as settings:
            settings.write(f'TASKS["default"]["OPTIONS"]{text}\n')

    def test_the_signal_has_the_stored_outcome_once(self):
        self.configure('["tasks"]["shop.tasks.slow"] = dict(timeout=0.1, retries=1, backoff=0)')
        worker = self.worker()
        self.script("-c", PRELUDE + """
*failed, keys = [ended(export.enqueue(kind)) for kind in ("bytes", "values", "set", "keys")]
check.assertEqual([one.status for one in failed], ["FAILED"] * 3)
check.assertEqual(failed[2].errors[0].exception_class, TypeError)
check.assertEqual(keys.return_value, {"1": "one"})
""")
        until(lambda: self.notes().total() == 4)
        self.stop(worker)
        self.assertEqual(self.notes(), {"export FAILED True": 3, "export SUCCESSFUL False": 1})
        self.write("notes", "")
        worker = self.worker("--processes", "1")  # which is killed, and cannot send it
        self.script("-c", PRELUDE + "check.assertEqual(ended(slow.enqueue()).attempts, 2)")
        until(self.notes)
        self.stop(worker)
        self.assertEqual(self.notes(), {"slow FAILED True": 1})
        self.assertNotIn("NoneType: None", self.log.read_text())

    def test_the_signal_follows_when_a_full_disk_has_room_again(self):
        unshare = ["unshare", "--map-root-user", "--mount"]
        if not shutil.which("unshare") or subprocess.call([*unshare, "true"]) != 0:
            self.skipTest("needs mount namespaces")
        self.configure('.update(async_jobs=2, socket="own.sock")')
        server = self.start(*unshare, "sh", "-ec", "mkdir disk; mount -t tmpfs -o size=4m none disk"
                            '; exec "$0" job serve disk/jobs --create --socket own.sock', VARVE,
                            stdout=subprocess.DEVNULL)
        worker = self.worker()
        self.script("-c", PRELUDE + "fill.enqueue('plain'), afill.enqueue('async')")
        until(lambda: self.notes().total() == 2)
        filler = f"/proc/{server.pid}/cwd/disk/filler"
        with open(filler, "wb", buffering=0) as file:
            file.write(bytes(4 << 20))
        self.write("go", "")
        self.await_log("the disk is full")
        until(lambda: self.log.read_text().count("completed in") == 2)
        self.assertEqual(self.notes().total(), 2)
        os.remove(filler)
        until(lambda: self.notes().total() == 4)
        self.stop(worker)
        self.assertEqual([self.notes()[f"{name} SUCCESSFUL False"] for name in ("fill", "afill")],
                         [1, 1])

    def test_a_queue_in_memory_sends_the_signal_too(self):
        self.script("-c", PRELUDE + """
with default_task_backend.app.testing(eager=True):
    check.assertEqual(export.get_result(export.enqueue("keys").id).errors, [])
    report.enqueue()
""")
        self.assertEqual(self.notes(), {"export SUCCESSFUL False": 1, "report FAILED True": 1})

    def test_a_thread_that_returns_too_late_announces_a_failure(self):
        self.configure('["tasks"]["shop.tasks.slow"] = dict(timeout=0.1)')
        worker = self.worker()
        self.script("-c", PRELUDE + "ended(slow.enqueue())")
        until(self.notes)
        self.stop(worker)
        self.assertEqual(self.notes(), {"slow FAILED True": 1})

    def test_async_tasks_share_a_loop_and_plain_ones_run_too(self):
        self.configure('["async_jobs"] = 20')
        worker = self.worker("--threads", "1")
        self.script("-c", PRELUDE + """
results = [meet.enqueue(12) for _ in range(11)]
check.assertEqual(ended(work.enqueue("plain")).status, "SUCCESSFUL")
results.append(meet.enqueue(12))
check.assertEqual([ended(one).return_value for one in results], [1] * 12)
check.assertIn("job retry", ended(meet.enqueue(renamed=1)).errors[0].traceback)
""")
        self.stop(worker)
        self.assertEqual(self.notes(),
                         {"plain": 1, "meet SUCCESSFUL False": 12, "meet FAILED True": 1})

    def test_the_jobs_of_a_missing_task_wait_for_a_newer_worker(self):
        ids = [self.script("-c", PRELUDE + "print(work.enqueue('first').id)").strip()]
        ids += [self.job("add", "--worker", "shop.tasks.welcome").strip() for _ in range(5)]
        old = self.worker("--threads", "1")
        self.script("-c", PRELUDE + f"""
check.assertEqual(ended(work.enqueue("after them")).status, "SUCCESSFUL")
result = default_task_backend.get_result("{ids[1]}")
check.assertEqual((result.task.module_path, result.status, result.attempts),
                  ("shop.tasks.welcome", "READY", 0))
""")
        self.await_log("jobs wait for the task 'shop.tasks.welcome', which no worker has")
        self.assertEqual(self.log.read_text().count("cannot import the task"), 1)
        self.write("shop/tasks.py", TASKS + "@task\ndef welcome(): pass")
        self.worker()
        until(lambda: self.notes()["welcome SUCCESSFUL False"] == 5)
        self.await_log("no problem keeps jobs from running")
        self.stop(old)

    def test_the_result_of_a_removed_task_can_be_read(self):
        self.worker()
        job_id = self.script("-c", PRELUDE + "print(ended(export.enqueue('keys')).id)").strip()
        self.write("shop/tasks.py", TASKS + "del export")
        self.script("-c", PRELUDE + f"""
check.assertEqual(default_task_backend.get_result("{job_id}").return_value, {{"1": "one"}})""")

    def test_a_worker_enters_the_lifespan(self):
        self.write("shop/tasks.py", TASKS + """
import contextlib
@contextlib.contextmanager
def lifespan():
    yield note("began")
    note("ended")
""")
        self.configure('["lifespan"] = "shop.tasks.lifespan"')
        worker = self.worker("--processes", "2")
        self.await_log("running the jobs")
        self.stop(worker)
        self.assertEqual(self.notes(), {"began": 2, "ended": 2})

    def test_a_mistyped_setting_fails_the_check(self):
        settings = (self.directory / "settings.py").read_text()
        for right, wrong in ('"mail":', '"mial":'), ("tasks.send", "tasks.mial"):
            self.write("settings.py", settings.replace(right, wrong))
            self.assertIn("mial", self.script("-m", "django", "check", "--settings=settings",
                                              code=1))

    def test_restarts_and_kills(self):
        self.gunicorn("web:application")
        self.endure()


if __name__ == "__main__":
    unittest.main()
