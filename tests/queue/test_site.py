# SPDX-License-Identifier: MIT OR Apache-2.0
"""A Django site: its transactions, its own tests, and its async lifespan. See `web`."""
import os
import subprocess
import unittest

import django
from application import Application
from served import VARVE

# isort: split
import pages

FRAMEWORK = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
GUIDE = "docs/guide/web.md"
SETTINGS = f"""
import pathlib
BASE_DIR = pathlib.Path(__file__).parent
SECRET_KEY = "test"
INSTALLED_APPS = ["django.contrib.contenttypes", *{[] if django.VERSION >= (6,) else [FRAMEWORK]}]
DATABASES = {{name: {{"ENGINE": "django.db.backends.sqlite3", "NAME": name + ".db",
                     "TEST": {{"NAME": name + "-test.db"}}}} for name in ("default", "other")}}
"""
TASKS = f"""
import asyncio, contextlib
from django.contrib.contenttypes.models import ContentType
from django.db import transaction
from {FRAMEWORK} import task

@task(queue_name="mail")
def send(to):
    return f"sent to {{to}}"

@task
def report():
    with transaction.atomic():
        send.enqueue(ContentType.objects.get(app_label="row").model)

loops = []
@contextlib.asynccontextmanager
async def lifespan():
    loops.append(asyncio.get_running_loop())
    yield

@task
async def count():
    assert asyncio.get_running_loop() is loops[-1]
    return await ContentType.objects.filter(app_label="row").acount()
"""
IMPORTS = f"""
import asyncio, contextlib, datetime, itertools, logging, sys, time, unittest
from unittest import mock
from asgiref.sync import async_to_sync, sync_to_async
from django.contrib.contenttypes.models import ContentType
from django.db import connection, transaction
from django.db.transaction import atomic
from django.utils import timezone
from {FRAMEWORK} import default_task_backend, exceptions, signals
from shop.tasks import count, report, send
from varve.tasks import QueueError
app, check = default_task_backend.app, unittest.TestCase()

def away(frames):
    raise QueueError("the server has just stopped", "no_listener")

def stored():
    return {{job.args["args"][0] for job in app.jobs(task="shop.tasks.send")}}

@contextlib.contextmanager
def rolled_back(using=None):
    with contextlib.suppress(KeyError), atomic(using):
        yield
        raise KeyError
"""
TESTS = IMPORTS + """
from django import test

send.enqueue("while the tests are imported")

class Rolled(test.TestCase):
    databases = "__all__"

    @classmethod
    def setUpTestData(cls):
        ContentType.objects.create(app_label="row", model="of the test")
        send.enqueue("outside any block")

    def test_outside_a_block(self):
        with self.captureOnCommitCallbacks(execute=True), atomic():
            result = send.enqueue("unwatched")
        result.refresh()
        self.assertEqual(result.status, "READY")

    def test_jobs_see_the_rows_and_cause_further_jobs(self):
        with app.testing() as queue:
            with rolled_back():
                with atomic():
                    send.enqueue("never")
            with atomic("other"), atomic(savepoint=False):
                report.enqueue()
                self.assertEqual(queue.jobs, [])
            count.enqueue()
            queue.run()
        self.assertEqual([job.result for job in queue.jobs], [None, 1, "sent to of the test"])
        self.assertTrue(ContentType.objects.filter(app_label="row").exists())

    def test_captured_callbacks_store_a_job_once(self):
        with app.testing(eager=True) as queue, self.captureOnCommitCallbacks(execute=True):
            with atomic():
                send.enqueue("once")
        self.assertEqual([job.state for job in queue.jobs], ["completed"])

    async def test_async(self):
        async with app.testing() as queue:
            await count.aenqueue()
            await sync_to_async(queue.run)()
        self.assertEqual([job.result for job in queue.jobs], [1])

class Committed(test.TransactionTestCase):
    def test_a_real_commit(self):
        with app.testing(eager=True) as queue, atomic():
            send.enqueue("committed")
            self.assertEqual(queue.jobs, [])
        self.assertEqual(queue.jobs[0].result, "sent to committed")
"""


class Site(Application):
    def setUp(self):
        super().setUp()
        self.write("settings.py", SETTINGS + pages.block(GUIDE, "Settings", "python")
                   + pages.block(GUIDE, "Queues, retries and schedules", "python"))
        self.write("shop/__init__.py", "")
        self.write("shop/tasks.py", TASKS)
        self.configure('["start_server"] = False')

    def configure(self, text):
        with open("settings.py", "a") as settings:
            settings.write(f'TASKS["default"]["OPTIONS"]{text}\n')

    def manage(self, *arguments):
        return self.script("-m", "django", *arguments, "--settings=settings")

    def shell(self, text):
        self.write("script.py", IMPORTS + text)
        return self.manage("shell", "-v0", "-c", "import script")

    def test_a_job_is_stored_when_its_transactions_have_committed(self):
        self.serve("--create")
        self.shell("""
announced = []
signals.task_enqueued.connect(lambda task_result, **_: announced.extend(task_result.args),
                              weak=False)
send.enqueue("at once")
with atomic("other"):
    with atomic():
        result = send.enqueue("both")
        check.assertRaises(TypeError, send.enqueue, object())
        check.assertRaises(ValueError, send.enqueue, [0] * 100_000)
    with rolled_back("other"):
        dropped = send.enqueue("savepoint")
    async_to_sync(send.aenqueue)("async")
    result.refresh()
    check.assertEqual((result.status, result.enqueued_at, stored()), ("READY", None, {"at once"}))
check.assertEqual(send.get_result(result.id).enqueued_at, result.enqueued_at)
check.assertRaises(exceptions.TaskResultDoesNotExist, dropped.refresh)
with rolled_back(), atomic("other"):
    send.enqueue("outer rolls back")
with atomic(), rolled_back("other"):
    send.enqueue("inner rolls back")
with check.assertRaises(ZeroDivisionError), atomic():
    send.enqueue("first")
    transaction.on_commit(lambda: 1 / 0)
    send.enqueue("after a failing callback")
check.assertEqual(announced, ["at once", "both", "async", "first", "after a failing callback"])
with atomic():
    outer = connection.savepoint()
    send.enqueue("after the first manual savepoint")
    connection.savepoint_rollback(outer)
    send.enqueue("before a manual savepoint")
    inner = connection.savepoint()
    with atomic():
        send.enqueue("after the second manual savepoint")
    connection.savepoint_rollback(inner)
    send.enqueue("after its rollback")
    with rolled_back():
        send.enqueue("in a later block")
check.assertEqual(announced[5:], ["before a manual savepoint", "after its rollback"])
check.assertEqual(stored(), set(announced))

transaction.set_autocommit(False)
with check.assertRaisesRegex(transaction.TransactionManagementError, "autocommit is off"):
    send.enqueue("manual")
with check.assertRaisesRegex(transaction.TransactionManagementError, "autocommit is off"), atomic():
    send.enqueue("manual")
check.assertNotIn("manual", stored())
""")

    def test_the_jobs_of_a_commit_share_their_requests(self):
        self.serve("--create")
        self.shell("""
sizes, exchange = [], app._client().exchange
app._backlog()._exchange = lambda frames: sizes.append(len(frames)) or exchange(frames)
with atomic():
    results = [send.enqueue(number) for number in range(200)]
check.assertEqual(sizes, [1, 200])  # the first asks whether there is a server
check.assertTrue(all(result.enqueued_at for result in results))
with atomic():  # whose replies are more than the server buffers
    results = [send.enqueue("x" * 100_000) for _ in range(40)]
check.assertTrue(all(result.enqueued_at for result in results))
""")

    def test_without_on_commit_a_job_is_stored_at_once(self):
        self.serve("--create")
        self.configure('["on_commit"] = False')
        self.shell("""
with check.assertNoLogs("varve.tasks"), rolled_back():
    send.enqueue("first")
check.assertEqual(stored(), {"first"})
""")

    def test_waiting_for_a_result_inside_its_transaction_fails(self):
        self.serve("--create")
        self.shell("""
with check.assertRaisesRegex(RuntimeError, "wait for it after the commit"), atomic():
    result = send.enqueue("Ada")
    check.assertRaisesRegex(QueueError, "after the commit", app.job(result.id).result)
    while not result.is_finished:
        time.sleep(0.1)
        result.refresh()
check.assertEqual(stored(), set())
""")

    def test_a_transaction_can_still_roll_back_when_it_finds_no_server(self):
        self.shell("""
app._timeout, called = 0.1, []
with check.assertRaises(QueueError), atomic():
    transaction.on_commit(lambda: called.append(1))
    send.enqueue("Ada")
check.assertEqual(called, [])
""")

    def test_a_job_whose_commit_finds_no_server_is_stored_and_announced_later(self):
        self.serve("--create")
        self.shell("""
with check.assertLogs("varve.tasks", "WARNING"), atomic():
    result = send.enqueue("Ada")
    app._backlog()._exchange = away
result.refresh()
check.assertEqual((result.status, result.enqueued_at), ("READY", None))
app._backlog()._exchange = app._client().exchange
while not result.enqueued_at:
    time.sleep(0.02)
check.assertEqual(stored(), {"Ada"})
""")

    def test_jobs_that_cannot_be_stored_are_logged_at_the_exit_and_stop_no_callback(self):
        self.serve("--create")
        logged = self.shell("""
logging.basicConfig(stream=sys.stdout, level="ERROR")
called = []
with check.assertNoLogs("varve.tasks", "ERROR"), atomic():
    send.enqueue("Ada"), send.enqueue("Bob's" * 30_000)
    transaction.on_commit(lambda: called.append(1))
    app._backlog()._exchange = away
check.assertEqual(called, [1])
""")
        commands = "\n".join(line.partition("run: ")[2] for line in logged.splitlines())
        path = os.pathsep.join([os.path.dirname(VARVE), os.environ["PATH"]])
        subprocess.run(["sh", "-e"], input=commands, text=True, check=True,
                       stdout=subprocess.DEVNULL, env=os.environ | {"PATH": path})
        self.shell("""check.assertEqual(stored(), {"Ada", "Bob's" * 30_000})""")

    def test_an_exit_while_jobs_are_stored_logs_each_that_has_committed(self):
        self.serve("--create")
        first, second = self.shell("""
logging.basicConfig(stream=sys.stdout, level="ERROR")
with check.assertRaises(SystemExit), atomic():
    for name in "undone", "Ada", "undone", "Bob":
        with atomic():
            send.enqueue(name)
            transaction.set_rollback(name == "undone")
    app._backlog()._exchange = mock.Mock(side_effect=itertools.chain(
        [SystemExit(1)], itertools.repeat(QueueError("away", "no_listener"))))
""").splitlines()
        self.assertRegex(first, "may or may not be stored.*varve job add.*Ada")
        self.assertRegex(second, "varve job add.*Bob")

    def test_the_tests_of_a_site_run_their_jobs_and_leave_the_queue_alone(self):
        self.configure('.update(lifespan="shop.tasks.lifespan", start_server=True)')
        guide = pages.block(GUIDE, "Tests", "python").replace("django.tasks", FRAMEWORK)
        self.write("shop/tests.py", guide + TESTS)
        self.manage("test")
        self.configure('["async_jobs"] = 2')
        self.assertIn("6 passed", self.script("-m", "pytest", "--ds=settings", "shop/tests.py"))
        self.assertFalse(os.path.exists(self.store))

    def test_jobs_wait_for_jobs_and_merge_at_the_commit(self):
        self.serve("--create")
        worker = self.python("-m", "django", "varve_worker", "--settings=settings")
        self.shell("""
from varve.tasks.django import using
app.job(send.enqueue("the worker is ready").id).result(120)
later = using(send, unique="k").using(run_after=timezone.now() + datetime.timedelta(hours=1))
waiting = later.enqueue("same")
with atomic():
    with rolled_back():
        dropped = send.enqueue("dropped")
    check.assertRaises(QueueError, using(send, after=dropped).enqueue, "never")
    merged, first = later.enqueue("same"), send.enqueue("first")
    stopped = using(send, after=(one for one in [merged, first])).enqueue("stopped")
    last = using(send, after=stopped, always=True).enqueue("last")
check.assertEqual(merged.id, waiting.id)
check.assertEqual(send.get_result(last.id).status, "READY")
app.job(waiting.id).cancel()
check.assertEqual(app.job(last.id).result(120), "sent to last")
stopped.refresh()
check.assertEqual((stopped.status, stopped.args, stopped.worker_ids), ("FAILED", ["stopped"], []))
check.assertIn(waiting.id, stopped.errors[0].traceback)
""")
        self.stop(worker)

    def test_without_isolation_a_test_reaches_the_queue(self):
        self.serve("--create")
        self.configure('["isolate_tests"] = False')
        self.write("shop/tests.py", IMPORTS + """
from django import test
class Real(test.TestCase):
    def test_it(self):
        with self.assertNoLogs("varve.tasks"):
            send.enqueue("a"), send.enqueue("b")
""")
        self.manage("test")
        self.assertEqual(len(self.listed("list")), 2)

    def test_async_tasks_run_on_the_loop_of_the_lifespan(self):
        self.serve("--create")
        self.configure('["lifespan"] = "shop.tasks.lifespan"')
        self.manage("migrate")
        worker = self.python("-m", "django", "varve_worker", "--settings=settings", "--threads=1",
                             "--max-jobs=1")
        self.shell("check.assertEqual([app.job(count.enqueue().id).result(120) for _ in 'ab'], "
                   "[0, 0])")
        self.stop(worker)


if __name__ == "__main__":
    unittest.main()
