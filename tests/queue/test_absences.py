# SPDX-License-Identifier: MIT OR Apache-2.0
"""A shop under load whose server is stopped, whose processes all get SIGTERM at once, and whose
server is paused. With VARVE_TASKS_FULL=1, each absence lasts 90 seconds. See `web`."""
import collections
import contextlib
import os
import signal
import sqlite3
import time
import unittest

from application import FULL_SIZE, NOTE, Application, needs
from served import PATIENCE_S, until

ABSENCE_S = 90 if FULL_SIZE else 4
MAX_WAIT_S = 3 if FULL_SIZE else 15  # the suite shares its machine
PAUSED_TIMEOUT_S = 20 if FULL_SIZE else 4
# Each shop has `request(name)`, whose job `charge` enqueues the job `mail`.
COMMON = NOTE + """
import os, sqlite3, time
TIMEOUT = float(os.environ["TIMEOUT"])

def pay(name):
    note(f"charge {name}")
    time.sleep(0.1)
"""
PLAIN = COMMON + """
from varve.tasks import App
app = App("jobs", start_server=False, timeout=TIMEOUT)

@app.task
def mail(name):
    note(f"mail {name}")

@app.task
def charge(name):
    pay(name)
    mail.enqueue(name)

request = charge.enqueue
"""
SQLALCHEMY = PLAIN + """
from sqlalchemy import create_engine, orm, text
sessions = orm.sessionmaker(create_engine("sqlite:///shop.db?timeout=120"))

@app.task
def charge(name):
    pay(name)
    with sessions.begin() as session:
        session.execute(text("insert into payments values (:name)"), {"name": name})
        mail.using(on_commit=session).enqueue(name)

def request(name):
    with sessions.begin() as session:
        charge.using(on_commit=session).enqueue(name)
        session.execute(text("insert into orders values (:name)"), {"name": name})
"""
DJANGO = COMMON + """
import django
from django.conf import settings
settings.configure(
    INSTALLED_APPS=["varve.tasks.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db",
                           "OPTIONS": {"timeout": 120}}},
    TASKS={"default": {"BACKEND": "varve.tasks.django.Backend",
                       "OPTIONS": {"path": "jobs", "start_server": False}}})
django.setup()
from django.db import connection, transaction
from django.tasks import default_task_backend, task
default_task_backend.app._timeout = TIMEOUT

@task
def mail(name):
    note(f"mail {name}")

@task
def charge(name):
    pay(name)
    with transaction.atomic():  # which keeps every other writer waiting
        connection.cursor().execute("insert into payments values (%s)", [name])
        mail.enqueue(name)

@transaction.atomic
def request(name):
    charge.enqueue(name)
    connection.cursor().execute("insert into orders values (%s)", [name])
"""
DJANGO_WORKER = ("import shop, sys, django.core.management as commands\n"
                 "commands.call_command('varve_worker', *sys.argv[1:])")
WEB = """
import itertools, os, shop, signal, time
from varve.tasks import QueueError
stops = []
signal.signal(signal.SIGTERM, lambda *_: stops.append(1))
for number in itertools.count():
    name, began, outcome = f"{os.getpid()}-{number}", time.monotonic(), "served"
    try:
        shop.request(name)
    except QueueError as error:
        outcome = error.reason
    shop.note(f"{outcome} {name} {time.monotonic() - began}")
    time.sleep(0.1)
    if stops:
        break
"""


class Absences(Application):
    def open_shop(self, source, timeout=20):
        self.write("shop.py", source)
        self.source, self.environment = source, {**os.environ, "TIMEOUT": str(timeout)}
        self.orders = self.enterContext(contextlib.closing(sqlite3.connect("shop.db")))
        self.orders.executescript("create table orders (name); create table payments (name)")
        self.start_all("--create")

    def start_all(self, *options):
        self.server = self.serve(*options)
        command = ["-c", DJANGO_WORKER] if self.source is DJANGO else ["-m", "varve.tasks", "shop"]
        self.workers = [self.python(*command, "--quiet", kind, "3", env=self.environment)
                        for kind in ("--threads", "--processes")]
        self.webs = [self.python("-c", WEB, env=self.environment) for _ in range(2)]
        until(lambda: all(self.notes_of(f"mail {web.pid}-") for web in self.webs))

    def notes_of(self, prefix):
        return [line.split() for line in self.notes().elements() if line.startswith(prefix)]

    def names(self, kind):
        return collections.Counter(words[1] for words in self.notes_of(f"{kind} "))

    def await_progress(self):
        for kind in "served", "mail":
            seen = len(self.names(kind))
            until(lambda kind=kind, seen=seen: len(self.names(kind)) > seen + 5)

    def close_shop(self):
        """Checks that each job has run once, and returns how long each request took."""
        for web in self.webs:
            self.stop(web)
        waiting = ["--state", "available", "--state", "executing", "--state", "retryable"]
        until(lambda: self.names("mail").keys() >= self.names("served").keys()
              and not self.listed("list", *waiting))
        charged = self.names("charge")
        self.assertEqual((set(charged.values()), self.names("mail")), ({1}, charged))
        self.assertLessEqual(charged.keys(), (self.names("served") + self.names(
            "unknown_outcome")).keys())
        if self.source is not PLAIN:
            self.assertEqual({name for name, in self.orders.execute("select * from orders")},
                             charged.keys())
        self.assertEqual(self.listed("list", "--state", "discarded"), [])
        return [float(words[2]) for words in self.notes_of("served ")]

    def check_stops(self, source):
        self.open_shop(source)
        self.stop(self.server)
        served = len(self.names("served"))
        time.sleep(ABSENCE_S)
        until(lambda: len(self.names("served")) > served + 10)
        self.server = self.serve()
        self.await_progress()
        everything = [self.server, *self.workers, *self.webs]
        for process in everything:
            process.terminate()
        self.assertEqual([one.wait(PATIENCE_S) for one in everything], [0] * len(everything))
        self.start_all()
        waits = self.close_shop()
        self.assertEqual(self.notes_of(("no_listener ", "unknown_outcome ")), [])
        self.assertLess(max(waits), MAX_WAIT_S)

    def check_pause(self, source):
        self.open_shop(source, PAUSED_TIMEOUT_S)
        earlier = self.notes()
        self.server.send_signal(signal.SIGSTOP)
        self.addCleanup(self.server.send_signal, signal.SIGCONT)
        time.sleep(ABSENCE_S)
        until(lambda: all(len(self.notes_of(f"no_listener {web.pid}-")) > 3 for web in self.webs))
        meanwhile = [line.split() for line in self.notes() - earlier]
        self.server.send_signal(signal.SIGCONT)
        self.await_progress()
        self.close_shop()
        for web in self.webs:  # before and afterwards, a busy machine may delay any request
            waits = [float(words[2]) for words in meanwhile
                     if len(words) == 3 and words[1].startswith(f"{web.pid}-")]
            self.assertEqual(sum(wait > 0.9 * PAUSED_TIMEOUT_S for wait in waits), 1)

    def test_stops(self):
        self.check_stops(PLAIN)

    def test_a_pause(self):
        self.check_pause(PLAIN)

    @needs("sqlalchemy")
    def test_stops_with_sqlalchemy(self):
        self.check_stops(SQLALCHEMY)

    @needs("sqlalchemy")
    def test_a_pause_with_sqlalchemy(self):
        self.check_pause(SQLALCHEMY)

    @needs("django.tasks")
    def test_stops_with_django(self):
        self.check_stops(DJANGO)

    @needs("django.tasks")
    def test_a_pause_with_django(self):
        self.check_pause(DJANGO)


if __name__ == "__main__":
    unittest.main()
