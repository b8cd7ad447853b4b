#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve` with tay-client as producer and worker. See `run`."""
import asyncio
import collections
import contextlib
import itertools
import json
import os
import pathlib
import random
import subprocess
import sys
import threading
import time
import unittest

from served import PATIENCE_S, Served, until

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))
import pages

try:
    import tay
except ImportError:
    print("skipped: tay-client is not installed")
    sys.exit(77)

KILLS = 50
RESTARTS = 30
# The longest job between two restarts; 5 is the full size.
JOB_SECONDS = float(os.environ.get("VARVE_JOB_SECONDS", "0.1"))
TICK_MS = 200


def connect(socket, **options):
    return tay.Tay(socket_path=socket, connect_timeout=PATIENCE_S, reconnect_max_delay=0.05,
                   **options)


async def outcome(job):
    while await job.status() not in ("completed", "discarded", "cancelled"):
        await asyncio.sleep(0.01)
    return await job.result()


async def produce(socket, name, notes):
    """Enqueues until the file `stop` exists, and notes each acknowledged job."""
    async with connect(socket, mode="client") as client:
        for number in itertools.count():
            if pathlib.Path(notes).with_name("stop").exists():
                return
            job = None
            while job is None:
                await asyncio.sleep(0.02)  # also lets the SDK notice a lost connection
                with contextlib.suppress(tay.ConnectionLost):
                    job = await client.enqueue("echo", {"text": f"{name} {number}"},
                                               submission_id=f"{name} {number}")
            with open(notes, "a", encoding="utf-8") as file:
                print(json.dumps([job.id, f"{name} {number}"]), file=file)


async def work(socket):
    worker = connect(socket, mode="worker", capacity=8)

    @worker.task(name="echo")
    async def echo(text):
        await asyncio.sleep(0.03)
        return text

    worker.task(lambda: None, name="tick")
    async with worker:
        await asyncio.Event().wait()


class Sdk(Served):
    def test_the_sdk_works_as_producer_and_worker(self):
        async def scenario():
            app = connect(self.socket, capacity=2)
            add = app.task(lambda a, b: {"sum": a + b}, name="add")
            divide = app.task(lambda: 1 / 0, name="divide", retries=0)
            huge = app.task(lambda: 2**70, name="huge", retries=0)
            ticked = asyncio.Event()

            @app.task(name="hang", retries=0)
            async def hang():
                await asyncio.Event().wait()

            @app.task(name="tick", every={"seconds": 0.05})
            async def tick():
                ticked.set()

            async with app:
                orphan = await app.enqueue("nobody")
                self.assertEqual(await outcome(await add.enqueue(1, 2.5)), {"sum": 3.5})
                with self.assertRaisesRegex(tay.RemoteTaskError, "ZeroDivisionError"):
                    await outcome(await divide.enqueue())
                with self.assertRaisesRegex(tay.RemoteTaskError, "64 bits"):
                    await outcome(await huge.enqueue())
                for _ in range(3):  # more than there are slots
                    with self.assertRaisesRegex(tay.RemoteTaskError, "timeout"):
                        await outcome(await hang.enqueue(timeout=0.2))
                later = await add.enqueue(1, 2, delay=3600, submission_id="once")
                await asyncio.sleep(0.01)
                again = await add.enqueue(1, 2, delay=3600, submission_id="once")
                self.assertEqual(again.id, later.id)
                self.assertEqual(await later.cancel(), "cancelled")
                self.assertEqual(await orphan.status(), "available")
                for bad in ({"priority": 1}, {"timeout": 0}, {"delay": -1}, {"id": "7"}):
                    with self.assertRaises(tay.ServerError):
                        await app.enqueue("add", options=bad)
                await ticked.wait()
                daily = await add.schedule(cron="0 8 * * 1-5", timezone="+02", kwargs={"a": 1})
                self.assertEqual(
                    (await add.schedule(cron="0 8 * * 1-5", timezone="+02", kwargs={"a": 1})).id,
                    daily.id)
                self.assertTrue((await daily.cancel())["cancelled"])

        asyncio.run(asyncio.wait_for(scenario(), PATIENCE_S))
        self.await_log("ZeroDivisionError")

    def test_a_worker_gets_a_dependent_only_in_its_turn(self):
        """$VARVE_RELEASED names the program of the last release, which then serves in between."""
        def add(name, *options):
            return self.varve("job", "add", self.store, "--worker", "note", "--args",
                              json.dumps({"name": name}), *options).strip()

        async def work(until_name):
            app = connect(self.socket, capacity=4)
            app.task(lambda name: names.append(name), name="note")
            async with app:
                await outcome(await app.enqueue("note", {"name": "probe"}))
                while until_name not in names:
                    await asyncio.sleep(0.01)

        names = []
        self.varve("job", "pause", self.store, "slow")
        add("second", "--after", add("first", "--queue", "slow"))
        asyncio.run(asyncio.wait_for(work("probe"), PATIENCE_S))
        if released := os.environ.get("VARVE_RELEASED"):
            self.server.terminate()
            self.server.wait(PATIENCE_S)
            older = self.start(released, "job", "serve", self.store, "--socket", self.socket,
                               stdout=subprocess.PIPE)
            older.stdout.readline()
            asyncio.run(asyncio.wait_for(work("probe"), PATIENCE_S))
            older.terminate()
            older.wait(PATIENCE_S)
            self.serve()
        self.assertEqual(set(names), {"probe"})
        self.varve("job", "resume", self.store, "slow")
        asyncio.run(asyncio.wait_for(work("second"), PATIENCE_S))
        self.assertEqual([name for name in names if name != "probe"], ["first", "second"])

    def test_the_example_of_the_manual(self):
        program = pages.block("docs/reference/engines.md", "Use Tay's SDK", "python")
        output = subprocess.check_output([sys.executable, "-c", program], cwd=self.directory,
                                         timeout=PATIENCE_S)
        self.assertEqual(output, b"42\n")

    def test_every_job_runs_once_through_orderly_restarts(self):
        def restart():
            self.server.terminate()
            self.assertEqual(self.server.wait(PATIENCE_S), 0)
            self.server = self.serve()

        def nap(number, seconds):
            runs[number] += 1
            time.sleep(seconds)

        async def scenario():
            workers = [connect(self.socket, mode="worker", capacity=2) for _ in range(2)]
            for worker in workers:
                worker.task(nap, name="nap")
            async with workers[0], workers[1]:
                for _ in range(RESTARTS):
                    begun = len(runs)
                    async with connect(self.socket, mode="client") as client:
                        for _ in range(3):
                            args = {"number": len(jobs), "seconds": choices.uniform(0, JOB_SECONDS)}
                            jobs.append((await client.enqueue("nap", args)).id)
                    while len(runs) == begun:
                        await asyncio.sleep(0.005)
                    await asyncio.to_thread(restart)
                async with connect(self.socket, mode="client") as client:
                    for job in jobs:
                        await outcome(tay.JobHandle(job, client))

        runs, jobs, choices = collections.Counter(), [], random.Random(1)
        asyncio.run(asyncio.wait_for(scenario(), PATIENCE_S + 2 * RESTARTS * JOB_SECONDS))
        self.assertEqual(runs, dict.fromkeys(range(3 * RESTARTS), 1))
        self.assertIn("waiting for", self.log.read_text())

    def test_a_silent_run_is_retried_only_if_it_has_ended(self):
        def slow():
            events.append("begin")
            released.wait(PATIENCE_S)
            events.append("end")

        def unreported():
            if next(calls) == 0:
                raise ValueError(os.fsdecode(b"\xe9"))  # the SDK cannot send this

        async def scenario():
            asyncio.get_running_loop().set_exception_handler(lambda *_: None)
            app = connect(self.socket, capacity=2)
            tasks = [app.task(one, name=one.__name__, retries=5) for one in (slow, unreported)]
            async with app:
                running, ended = [await task.enqueue(timeout=0.3) for task in tasks]
                await outcome(ended)
                self.assertIn("attempt 2 of 6", self.varve("job", "show", self.store, running.id))
                released.set()
                await outcome(running)

        events, calls, released = [], itertools.count(), threading.Event()
        asyncio.run(asyncio.wait_for(scenario(), PATIENCE_S))
        self.assertEqual(events[:4], ["begin", "end", "begin", "end"])

    def test_nothing_is_lost_or_completed_twice_through_kills(self):
        async def declare():
            async with connect(self.socket, mode="client") as client:
                await client.every("tick", seconds=TICK_MS / 1000, catch_up="all", overlap="allow")

        def role(*arguments):
            return self.start(sys.executable, "-B", __file__, *arguments)

        asyncio.run(declare())
        notes = [self.directory / f"notes{number}" for number in range(4)]
        producers = [role("produce", self.socket, path.name, path) for path in notes]
        workers = [role("work", self.socket) for _ in range(2)]
        until(lambda: all(path.exists() for path in notes))
        choices = random.Random(1)
        for _ in range(KILLS):
            size = notes[0].stat().st_size
            until(lambda size=size: notes[0].stat().st_size > size)
            time.sleep(choices.uniform(0.05, 0.4))
            if (victim := choices.randrange(4)) < len(workers):
                workers[victim].kill()
                workers[victim] = role("work", self.socket)
            else:
                self.server.kill()
                self.server.wait()
                self.server = self.serve()
        (self.directory / "stop").touch()
        self.assertEqual([producer.wait(PATIENCE_S) for producer in producers], [0] * 4)
        acknowledged = dict(json.loads(line) for path in notes
                            for line in path.read_text().splitlines())

        async def results():
            async with connect(self.socket, mode="client") as client:
                return {job: await outcome(tay.JobHandle(job, client)) for job in acknowledged}

        self.assertEqual(asyncio.run(asyncio.wait_for(results(), PATIENCE_S)), acknowledged)
        self.server.terminate()
        self.assertEqual(self.server.wait(), 0)
        self.varve("verify", self.store)

        log = self.lines("cat")
        completions = collections.Counter(
            line["event"]["job_id"] for line in log if line["type"] == "succeeded")
        self.assertEqual({completions[job] for job in acknowledged}, {1})
        jobs = self.lines("state")
        self.assertEqual({job["job_id"] for job in jobs if job["worker_key"] == "echo"},
                         set(acknowledged))
        self.assertTrue(any(job["diagnostic_code"] for job in jobs), "no kill met a running job")
        (schedule,) = self.lines("state", "--schedules")
        self.assertEqual(sum(job["worker_key"] == "tick" for job in jobs),
                         (schedule["last_at"] - schedule["registered_at"]) // TICK_MS + 1)
        print(f"{len(acknowledged)} jobs, {KILLS} kills", file=sys.stderr)


if __name__ == "__main__":
    if sys.argv[1:2] in (["produce"], ["work"]):
        asyncio.run({"produce": produce, "work": work}[sys.argv[1]](*sys.argv[2:]))
    else:
        unittest.main()
