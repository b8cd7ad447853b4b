# SPDX-License-Identifier: MIT OR Apache-2.0
"""Flask and Django under gunicorn, through restarts and kills. See `web`."""
import concurrent.futures
import contextlib
import http.client
import random
import socket
import threading
import time
import unittest

import django
from application import FULL_SIZE, NOTE, Application
from served import PATIENCE_S, until

# isort: split
import pages

RESTARTS, KILLS = (30, 50) if FULL_SIZE else (2, 2)
FRAMEWORK = "django.tasks" if django.VERSION >= (6,) else "django_tasks"


class Web(Application):
    def gunicorn(self, application):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.port = listener.getsockname()[1]
            self.python("-m", "gunicorn", "--preload", "--workers", "2", "--threads", "2",
                        "--no-control-socket", "--bind", f"fd://{listener.fileno()}", application,
                        pass_fds=[listener.fileno()])

    def request(self, method, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        with contextlib.closing(connection):
            connection.request(method, path)
            response = connection.getresponse()
            self.assertLess(response.status, 300, self.log.read_text()[-3000:])
            return response.read().decode()

    def progress(self):
        before = len(self.notes())
        until(lambda: len(self.notes()) > before + 2)
        time.sleep(random.uniform(0, 0.05))

    @contextlib.contextmanager
    def traffic(self, label, exactly_once):
        def produce():
            names = []
            while not done.wait(0.04):
                names.append(f"{label}{len(names)}")
                self.request("POST", f"/work/{names[-1]}")
            return names

        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            sent = pool.submit(produce)
            try:
                yield
            finally:
                done.set()
                names = sent.result()
        live = [f"--state={state}" for state in ("available", "executing", "retryable")]
        until(lambda: not self.listed("list", *live))
        runs = list(map(self.notes().__getitem__, names))
        print(f"{type(self).__name__}, {label}: {len(names)} jobs, {sum(runs)} runs")
        self.assertGreaterEqual(min(runs), 1)
        if exactly_once:
            self.assertEqual(max(runs), 1)

    def endure(self):
        def next_worker():
            return self.worker(random.choice(["--threads", "--processes"]), "3", "--quiet")

        worker = next_worker()
        with self.traffic("worker-restarts", True):
            for _ in range(RESTARTS):
                self.progress()
                self.stop(worker)
                worker = next_worker()
        with self.traffic("server-restarts", True):
            server = self.serve()
            for _ in range(RESTARTS):
                self.progress()
                self.stop(server)
                server = self.serve()
        with self.traffic("kills", False):
            for turn in range(KILLS):
                self.progress()
                (victim := server if turn % 2 else worker).kill()
                victim.wait()
                server, worker = (self.serve(), worker) if turn % 2 else (server, next_worker())
        self.varve("verify", self.store)


class Flask(Web):
    def test_the_application_of_the_guide(self):
        guide = pages.block("docs/queue/first-job.md", "The application", "python")
        self.write("shop.py", guide.replace("timeout=10", "timeout=120") + NOTE + """
import time
@app.task
def work(name):
    time.sleep(0.04)
    note(name)
web.post("/work/<name>")(lambda name: work.enqueue(name).id)
""")
        self.gunicorn("shop:web")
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
import time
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

def finished(task_result, **_):
    if task_result.task.name != "work":
        note(task_result.status)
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
CHECKS = f"""
import asyncio, datetime, time, unittest, web
from {FRAMEWORK} import exceptions
from shop.tasks import report, send
check = unittest.TestCase()

def ended(result):
    while not result.is_finished:
        time.sleep(0.02)
        result.refresh()
    assert result.started_at <= result.finished_at
    return result

sent = ended(send.enqueue("a", times=2))
check.assertEqual((sent.return_value, sent.attempts), ([sent.id, "aa"], 2))
check.assertEqual(send.get_result(sent.id).kwargs, dict(times=2))
failed = ended(asyncio.run(report.aenqueue()))
check.assertEqual((failed.status, failed.errors[0].exception_class), ("FAILED", AttributeError))
when = datetime.datetime(2999, 1, 1, tzinfo=datetime.timezone.utc)
deferred = report.get_result(report.using(run_after=when).enqueue().id)
check.assertEqual((deferred.status, deferred.task.run_after), ("READY", when))
check.assertRaises(exceptions.TaskException, send.using, priority=1)
check.assertRaises(TypeError, send.enqueue, when)
for unknown in "x", "1" * 32:
    check.assertRaises(exceptions.TaskResultDoesNotExist, send.get_result, unknown)
"""


class Django(Web):
    def setUp(self):
        super().setUp()
        guide = pages.block("docs/queue/django.md", "Settings", "python")
        guide = guide.replace('"backoff": 10', '"backoff": 0').replace("0 8 * * *", "0 8 29 2 *")
        self.write("settings.py", SETTINGS + guide)
        self.write("shop/tasks.py", TASKS)
        self.write("web.py", WEB)

    def worker(self, *options):
        return self.python("-m", "django", "varve_worker", "--settings", "settings", *options)

    def test_what_the_backend_declares(self):
        self.worker("--processes", "2")
        self.script("-c", CHECKS)
        self.assertEqual(self.notes(), {"SUCCESSFUL": 1, "FAILED": 1})
        self.assertEqual(self.listed("policy")[0]["rate"], 5)
        self.assertEqual(self.listed("schedules")[0]["task"], "shop.tasks.report")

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
