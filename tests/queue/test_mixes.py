# SPDX-License-Identifier: MIT OR Apache-2.0
"""Servers, producers and workers of the last release with today's, in every mix. `mixes` builds
that release and runs this; $VARVE_RELEASED names its program."""
import itertools
import os
import shutil
import subprocess
import sys
import unittest

from application import NOTE, ROOT, Application
from served import PATIENCE_S, VARVE, Peer, until

# isort: split
from varve.tasks import QueueError

RELEASE = (ROOT / "tests/released/commit.txt").read_text().strip()
RELEASED = os.environ.get("VARVE_RELEASED")
SHOP = NOTE + """
import asyncio, os, time
from varve.tasks import App, GiveUp, current_job, report_progress
app = App("jobs", start_server=False)
app.queue("bulk", concurrency=1)

@app.task(retries=1, backoff=0, queue="bulk")
def second(value):
    assert current_job().attempt == 2
    return value

@app.task(retries=5)
async def refuse():
    raise GiveUp("declined")

@app.task(timeout=0.5)
def hang():
    time.sleep(600)

@app.task
def slow():
    report_progress(1, 2)
    while app.job(current_job().id).state() == "executing":
        time.sleep(0.05)

@app.task
def gated(name):
    note(name)
    while not os.path.exists("gate"):
        time.sleep(0.02)
    return name

@app.task(every=float(os.environ.get("EVERY", 0.2)) or None)
def tick():
    note("tick")
"""
PRODUCER = """
import time, unittest
from shop import *
from varve.tasks import JobFailed
check = unittest.TestCase()
running, hanging = slow.enqueue(), hang.enqueue()
check.assertEqual([one.result(120) for one in second.enqueue_many([(1,), ([2],)])], [1, [2]])
check.assertRaisesRegex(JobFailed, "declined", refuse.enqueue().result, 120)
check.assertRaisesRegex(JobFailed, "timeout", hanging.result, 120)
keyed = second.using(unique="k", delay=3600)
check.assertEqual(keyed.enqueue(1).id, keyed.enqueue(1).id)
while not running.info().progress:
    time.sleep(0.05)
check.assertTrue(running.cancel())
check.assertEqual([one.id for one in app.jobs(state="cancelled")], [running.id])
holder, waiter = gated.using(lock="k").enqueue_many([("holder",), ("waiter",)])
while "holder" not in open("notes").read():
    time.sleep(0.05)
check.assertEqual((waiter.state(), waiter.info().lock_holder), ("available", holder.id))
check.assertTrue(holder.cancel(stop=True))
check.assertRaisesRegex(JobFailed, "expired", second.using(expires=0).enqueue(1).result, 120)
while "waiter" not in open("notes").read():
    time.sleep(0.05)
check.assertTrue(waiter.cancel(stop=True))
own = gated.using(timeout=0.2).enqueue("own")
check.assertRaisesRegex(JobFailed, "timeout", own.result, 120)
check.assertEqual([one.info().runs for one in (own, *map(
    app.job, [job.id for job in app.jobs(error="declined")]))], [1, 1])
"""
LISTER = """
from shop import *
async def results(handles):
    return await asyncio.gather(*(one.aresult(120) for one in handles), return_exceptions=True)
refused = [refuse.enqueue() for _ in range(3)]
assert [one.error for one in asyncio.run(results(refused))] == ["varve.tasks.GiveUp: declined"] * 3
waiting = second.enqueue_many([(number,) for number in range(2600)])
assert sorted(one.id for one in app.jobs(queue="bulk", limit=None)) == sorted(
    one.id for one in waiting)
assert len({one.id for one in app.jobs(queue="bulk", limit=1100)}) == 1100
assert len(found := app.jobs(error="declined", limit=2)) == 2
assert len(app.jobs(error="declined", before=found[-1])) == 1
"""


@unittest.skipUnless(RELEASED, "needs $VARVE_RELEASED; tests/queue/mixes builds it")
class Mixes(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        package = self.directory / "released/varve"
        package.mkdir(parents=True)
        (package / "__init__.py").touch()
        archive = subprocess.check_output(
            ["git", "archive", f"{RELEASE}:bindings/python/varve", "tasks"], cwd=ROOT)
        subprocess.run(["tar", "-x"], cwd=package, input=archive, check=True)

    def environment(self, is_released, **more):
        return {**os.environ, **more, **({"PYTHONPATH": "released"} if is_released else {})}

    def serve_with(self, program):
        server = self.start(program, "job", "serve", self.store, "--create", "--socket",
                            self.socket, stdout=subprocess.PIPE, text=True)
        self.assertIn(self.socket, server.stdout.readline(), self.log.read_text())
        return server

    def test_the_features_of_the_release_work_in_every_mix(self):
        for mix in itertools.product((True, False), repeat=3):
            with self.subTest(released_server_producer_worker=mix):
                self.write("notes", "")
                server = self.serve_with(RELEASED if mix[0] else VARVE)
                worker = self.worker("--processes", "3", env=self.environment(mix[2]))
                subprocess.run([sys.executable, "-c", PRODUCER],
                               env=self.environment(mix[1]), check=True, timeout=PATIENCE_S)
                until(lambda: self.notes()["tick"])
                command = [RELEASED if mix[1] else VARVE, "job"]
                for words, shown in ((["retry", "jobs", "--error", "declined"], "retried 1 job"),
                                     (["list", "jobs", "--error", "timeout"], "shop.hang"),
                                     (["policy", "jobs"], "bulk")):
                    self.assertIn(shown, subprocess.check_output([*command, *words], text=True))
                self.stop(worker)
                worker = self.worker(env=self.environment(mix[2], EVERY="0"))
                until(lambda: self.listed("schedules")[0]["cancelled"])
                self.stop(worker)
                self.stop(server)
                os.rename("jobs", f"jobs-{mix}")

    def test_many_pages_and_waiters_work_in_both_mixes(self):
        for server_program, client_program in (VARVE, RELEASED), (RELEASED, VARVE):
            with self.subTest(server=server_program):
                server = self.serve_with(server_program)
                worker = self.worker("--quiet", "--queue", "default")
                subprocess.run([sys.executable, "-c", LISTER], check=True, timeout=PATIENCE_S,
                               env=self.environment(client_program == RELEASED))

                def lines(action, *words, program=client_program):
                    return subprocess.check_output([program, "job", action, "jobs", *words],
                                                   text=True).splitlines()

                self.assertEqual(len(set(lines("list", "--json", "--queue", "bulk"))), 2600)
                self.assertEqual(len(lines("list", "--json", "--error", "decl", "--limit", "2")), 2)
                for words in ["--dry-run"], []:
                    self.assertRegex(lines("cancel", "--queue", "bulk", *words)[-1], "2,?600 jobs")
                self.assertEqual(lines("list", "--json", "--state", "available", "--queue", "bulk"),
                                 [])
                self.stop(worker)
                self.stop(server)
                shutil.rmtree("jobs")

    def test_a_run_outlasts_a_change_of_its_server(self):
        for mix in (VARVE, False, RELEASED), (RELEASED, False, VARVE), (VARVE, True, VARVE):
            with self.subTest(first_server_released_worker_next_server=mix):
                self.write("notes", "")
                server, worker = self.serve_with(mix[0]), self.worker(env=self.environment(mix[1]))
                handle = self.shop.gated.enqueue("run")
                until(lambda: self.notes()["run"])
                server.kill()
                server.wait()
                server = self.serve_with(mix[2])
                self.write("gate", "")
                self.assertEqual(handle.result(PATIENCE_S), "run")
                self.assertEqual(self.notes()["run"], 1)
                self.stop(worker)
                self.stop(server)
                os.remove("gate")
                for action in "verify", "compact":
                    subprocess.run([RELEASED, action, self.store], check=True,
                                   stdout=subprocess.DEVNULL)

    def test_nothing_of_the_release_starts_a_dependent_early(self):
        server = self.serve_with(VARVE)
        first = self.shop.gated.enqueue("first")
        second = self.shop.gated.using(after=first).enqueue("second")
        self.stop(server)
        for action in "compact", "verify":
            subprocess.run([RELEASED, action, self.store], check=True, stdout=subprocess.DEVNULL)
        server = self.serve_with(RELEASED)
        self.assertRaisesRegex(QueueError, "from Varve 0.9",
                               self.shop.gated.using(after=first).enqueue, "refused")
        refused = subprocess.run([VARVE, "job", "add", self.store, "--worker", "shop.gated",
                                  "--after", first.id], capture_output=True, text=True, check=False)
        self.assertIn("unsupported options", refused.stderr)
        self.worker(env=self.environment(True))
        until(lambda: self.notes()["first"])
        todays = self.worker()
        until(lambda: self.log.read_text().count("running the jobs") == 2)
        self.assertIn("after:shop.gated", until(lambda: Peer(self).ask("unclaimed")["tasks"]))
        self.stop(todays)
        server.kill()
        server.wait()
        self.serve_with(VARVE)
        ticks = self.notes()["tick"]
        until(lambda: self.notes()["tick"] > ticks + 2)
        self.assertEqual((second.state(), self.notes()["second"]), ("scheduled", 0))
        self.write("gate", "")
        self.assertEqual(second.result(PATIENCE_S), "second")  # by the release's worker
        self.assertEqual(len(self.shop.app.jobs(task="shop.gated")), 2)

    def test_a_producer_of_the_release_keeps_its_rule_for_keys(self):
        self.serve_with(VARVE)
        waiting = self.shop.second.using(unique="k").enqueue(1)
        program = "import shop; print(shop.second.using(unique='k').enqueue(2).id)"
        self.assertEqual(subprocess.check_output([sys.executable, "-c", program], text=True,
                                                 env=self.environment(True)).strip(), waiting.id)

    def test_a_released_worker_does_not_end_a_declared_schedule(self):
        self.serve_with(VARVE)
        self.worker()
        until(lambda: self.notes()["tick"])
        self.worker(env=self.environment(True, EVERY="0"))
        until(lambda: self.log.read_text().count("running the jobs") == 2)
        self.assertFalse(self.listed("schedules")[0]["cancelled"])

    def test_the_release_serves_a_compacted_store_with_large_jobs_and_keeps_its_terms(self):
        server = self.serve_with(VARVE)
        values = [0] * 99_063, "x" * 524_000
        handles = [self.shop.second.using(lock="k").enqueue(value) for value in values]
        later = self.shop.second.using(lock="k", delay=3600).enqueue(1)
        self.stop(server)
        self.varve("compact", self.store)
        for action in "verify", "compact", "verify":
            subprocess.run([RELEASED, action, self.store], check=True, stdout=subprocess.DEVNULL)
        server = self.serve_with(RELEASED)
        worker = self.worker(env=self.environment(True))
        self.assertEqual(tuple(one.result(PATIENCE_S) for one in handles), values)
        self.stop(worker)
        self.stop(server)
        self.assertEqual(self.listed("show", later.id)[0]["lock"], "k")


if __name__ == "__main__":
    unittest.main()
