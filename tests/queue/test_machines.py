# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs through faults of the links and processes of three machines, which are network namespaces.

The first has the server and nginx. Each of the others has a link to it, a producer, and a worker
with --processes. A run locks its job's file, so that it notices another run of the same job."""
import itertools
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import time
import unittest

import proxy
from application import FULL_SIZE, NOTE, Application
from served import until

# isort: split
from varve.tasks import App

SERVER = "10.83.0.1"
UNSHARE = ["unshare", "--map-root-user", "--net"]
IP, SS = (shutil.which(name, path=proxy.SYSTEM_PATH) for name in ("ip", "ss"))
JOBS_PER_MACHINE_AND_FAULT = 100 if FULL_SIZE else 20
IMPORTS = NOTE + """
import fcntl, os, time
from varve.tasks import App, current_job
"""
TASKS = """
def work(name, seconds):
    with open(f"locks/{name}", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            note(f"overlap {name}")
        note(name)
        time.sleep(0 if current_job().interrupted else seconds)
    return name

plain = app.task(name="plain", retries=50, backoff=0)(work)
once = app.task(name="once", at_most_once=True)(work)
"""
# For each line, it enqueues a batch whose first jobs last for the given time.
PRODUCER = f"""
import sys
from shop import *
for line in sys.stdin:
    label, seconds = line.split()
    for number in range({JOBS_PER_MACHINE_AND_FAULT}):
        task = once if number % 4 == 1 else plain
        task.enqueue(f"{{task.name}}-{{label}}-{{number}}", float(seconds) if number < 2 else 0.02)
        time.sleep(0.005)
    print(flush=True)
"""


def obstacle():
    if proxy.MISSING or not (IP and SS and shutil.which("nsenter")):
        return proxy.MISSING or "needs iproute2 and nsenter"
    if subprocess.run([*UNSHARE, IP, "link", "add", "type", "veth"], capture_output=True,
                      check=False).returncode:
        return "needs network namespaces (unshare -rn) with veth links"
    return None


class Machine:
    def __init__(self, test, command):
        """`command` makes its namespace, which lasts until the end of the test."""
        holder = test.start(*command, "sh", "-c", "echo; exec cat", stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE)
        test.assertTrue(holder.stdout.readline(), test.log.read_text())
        self.pid = holder.pid
        self.prefix = ("nsenter", f"--target={self.pid}", "--user", "--net",
                       "--preserve-credentials")

    def run(self, *command):
        return subprocess.run([*self.prefix, *command], check=True, capture_output=True).stdout

    def ip(self, *commands):
        for command in commands:
            self.run(IP, *command.split())


class Machines(Application):
    def setUp(self):
        if reason := obstacle():
            self.skipTest(reason)
        super().setUp()
        (self.directory / "locks").mkdir()
        self.random = random.Random(116)
        self.hub = Machine(self, UNSHARE)
        self.hub.ip("link set lo up", f"address add {SERVER}/32 dev lo")
        self.machines = [self.attach(number) for number in (1, 2)]
        self.start_server("--create")
        self.proxy = proxy.Proxy(self.directory, self.socket, SERVER, self.hub.prefix)
        self.addCleanup(self.proxy.stop)

    def attach(self, number):
        machine = Machine(self, [*self.hub.prefix, "unshare", "--net"])
        machine.link, machine.address = f"link{number}", f"10.83.{number}.2"
        self.hub.ip(f"link add {machine.link} type veth peer name uplink netns {machine.pid}",
                    f"address add 10.83.{number}.1/24 dev {machine.link}",
                    f"link set {machine.link} up")
        machine.ip(f"address add {machine.address}/24 dev uplink", "link set uplink up",
                   f"route add {SERVER}/32 via 10.83.{number}.1")
        return machine

    def start_server(self, *options):
        self.server = self.serve("--drain=100ms", *options)

    def start_worker(self, machine):
        machine.worker = self.start(*machine.prefix, sys.executable, "-m", "varve.tasks", "shop",
                                    "--processes", "4" if FULL_SIZE else "3", "--quiet")

    def cut(self, machine, seconds):
        self.hub.ip(f"link set {machine.link} down")
        time.sleep(seconds)
        self.hub.ip(f"link set {machine.link} up")

    def cut_briefly(self, machine):
        self.cut(machine, self.lease / 2)

    def cut_for_long(self, machine):
        self.cut(machine, self.lease * 1.2)

    def lose_answers(self, machine):
        self.hub.ip(f"route add blackhole {machine.address}/32")
        time.sleep(self.lease / 4)
        self.hub.ip(f"route del blackhole {machine.address}/32")

    def reset(self, machine):
        machine.run(SS, "--kill", "--tcp", "dst", SERVER)

    def restart_proxy(self, _):
        self.proxy.stop()
        self.proxy.start()

    def restart_server(self, _):
        self.stop(self.server)
        self.start_server()

    def kill_server(self, _):
        self.server.kill()
        self.server.wait()
        self.start_server()

    def kill_worker(self, machine):
        machine.worker.kill()
        self.start_worker(machine)

    def kill_process(self, machine):
        pid = machine.worker.pid
        children = until(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text).split()
        os.kill(int(self.random.choice(children)), signal.SIGKILL)

    def run_batch(self, label, fault, longest):
        before = len(self.notes())
        for machine in self.machines:
            print(f"{label}-{machine.link} {longest}", file=machine.producer.stdin, flush=True)
        enough = before + self.random.randrange(6, JOBS_PER_MACHINE_AND_FAULT)
        until(lambda: len(self.notes()) >= enough)
        fault(self.random.choice(self.machines))
        for machine in self.machines:
            self.assertTrue(machine.producer.stdout.readline(), self.log.read_text())
        until(lambda: not self.app.jobs(state=["available", "executing", "retryable"], limit=1))

    def endure(self, lease, faults, full_count, longest):
        """Returns the jobs, each with the number of its runs."""
        self.lease, self.app = lease, App("jobs", start_server=False)
        self.write("shop.py", IMPORTS + self.proxy.app(f"lease={lease}") + TASKS)
        for machine in self.machines:
            self.start_worker(machine)
            machine.producer = self.start(*machine.prefix, sys.executable, "-c", PRODUCER,
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        count = full_count if FULL_SIZE else len(faults)
        self.addCleanup(lambda: print("the end of the log:", self.log.read_text()[-3000:]))
        for label, fault in zip(range(count), itertools.cycle(faults)):
            self.run_batch(label, fault, longest)
        for machine in self.machines:
            self.stop(machine.worker)
        runs, jobs = self.notes(), self.app.jobs(limit=None)
        print(f"{count} faults, {len(jobs)} jobs, {runs.total()} runs, "
              f"{sum(job.state != 'completed' for job in jobs)} given up")
        self.assertEqual([name for name in runs if name.startswith("overlap")], [])
        self.assertEqual(len({job.args["name"] for job in jobs}), len(jobs))
        self.assertEqual(len(jobs), count * len(self.machines) * JOBS_PER_MACHINE_AND_FAULT)
        self.assertNotIn("Exception in thread", self.log.read_text())
        return [(job, runs[job.args["name"]]) for job in jobs]

    def test_faults_within_the_lease_repeat_nothing(self):
        faults = [self.cut_briefly, self.reset, self.kill_server, self.lose_answers,
                  self.restart_proxy, self.restart_server]
        for job, runs in self.endure(12, faults, 24, longest=0.5):
            self.assertEqual((job.state, runs), ("completed", 1), job)

    def test_longer_faults_lose_nothing_and_overlap_nothing(self):
        faults = [self.cut_for_long, self.kill_worker, self.kill_process]
        outcomes = self.endure(3, faults, 26, longest=5)
        for job, runs in outcomes:
            if job.task == "once" and job.state == "discarded":
                self.assertIn("an earlier run was cut off", job.error)
            else:
                self.assertEqual((job.state, runs > 0), ("completed", True), job)
            self.assertTrue(job.task == "plain" or runs <= 1, job)
        self.assertGreater(max(runs for _, runs in outcomes), 1, "no fault has met a job")


if __name__ == "__main__":
    unittest.main()
