# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that no worker takes, workers that are frozen, and the search for a job that crashes."""
import collections
import os
import re
import signal
import unittest
import urllib.request

from application import NOTE, Application
from served import PATIENCE_S, Peer, until

SHOP = NOTE + """
import logging, os, time
from varve.tasks import App
app = App("jobs", timeout=120, start_server=False)

@app.task
def process():
    return os.getpid()

@app.task
def wait(name):
    note(f"{name} {os.getpid()}")
    while not os.path.exists("go"):
        time.sleep(0.05)

@app.task
def complain(text):
    logging.getLogger("shop").warning(text)
    raise ValueError(text)
"""
ESCAPES = "\x1b[2J\x9b\r\u202e"


class Waits(Application):
    def setUp(self):
        super().setUp()
        self.serve("--create", "--metrics", "127.0.0.1:0")
        self.shop = self.load(SHOP)
        self.addCleanup(self.shop.app._clients.clear)

    def metric(self, name):
        url = re.search(r"metrics at (\S+)", self.log.read_text())[1]
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as reply:
            found = re.search(rf"^varve_jobs_{name} (\S+)", reply.read().decode(), re.M)
        return found and float(found[1])

    def test_a_frozen_process_and_a_queue_without_a_worker_are_reported(self):
        silent = Peer(self, 1, ["elsewhere"])
        self.job("pause", "paused")
        for queue in "paused", "invoices":
            self.shop.complain.using(queue=queue).enqueue("")
        self.shop.complain.using(queue="later", delay=3600).enqueue("")
        self.worker("--processes=1", "--queue=default", "--status-file=status")
        self.worker("--threads=1", "--queue=busy", "--status-file=other")
        until(lambda: self.log.read_text().count("running the jobs") == 2)
        busy = self.shop.wait.using(queue="busy").enqueue_many([("busy",)] * 2)
        running = self.shop.wait.enqueue("frozen")
        self.addCleanup(self.write, "go", "")
        (pid,) = until(lambda: [int(one.split()[1]) for one in self.notes() if "frozen" in one])
        os.kill(pid, signal.SIGSTOP)
        self.addCleanup(os.kill, pid, signal.SIGCONT)
        waiting = self.shop.process.enqueue()
        until(lambda: "'default', and their workers do not answer" in self.status())
        self.await_log(f"the worker process {pid} has not answered")
        self.await_log("start one with --queue invoices")
        until(lambda: (self.metric("unserved_tasks"), self.metric("frozen_workers")) == (2, 1))
        self.assertNotIn("invoices", self.status())
        self.assertEqual((self.directory / "other").read_text(), "ok\n")
        self.assertNotRegex(self.log.read_text(), "the queue '(paused|later|busy)'")
        self.job("add", "--worker", "elsewhere")
        self.assertEqual(silent.receive()["task"], "elsewhere")
        os.kill(pid, signal.SIGCONT)
        self.write("go", "")
        for handle in running, waiting, *busy:
            handle.result(PATIENCE_S)
        self.assertEqual(self.notes()[f"frozen {pid}"], 1)
        until(lambda: self.status() == "ok" and self.metric("frozen_workers") == 0)

    def peer(self, process, capacity, **more):
        peer = Peer(self, hello=False)
        peer.ask("hello", mode="worker", runtime_id="test", max_concurrency=capacity, store="any",
                 process=process, **more)
        peer.ask("register_tasks", tasks=["shop.wait"])
        return peer

    def test_a_frozen_worker_gets_no_job_until_it_answers(self):
        frozen = self.peer("1:a", 5, heartbeats=True)
        until(lambda: self.metric("frozen_workers") == 1)
        handle = self.shop.wait.enqueue("")
        self.assertEqual(handle.state(), "available")
        frozen.send("heartbeat")
        self.assertEqual(frozen.receive()["job_id"], handle.id)

    def runs_of(self, peer):
        """Starts the runs that the server has sent, and returns them."""
        runs = []
        for _ in range(2):  # the server dispatches after it has answered
            peer.send("counts")
            while (message := peer.receive())["type"] != "counts":
                runs += [message] * (message["type"] == "execute")
        self.tell(peer, "started", runs)
        return runs

    def tell(self, peer, kind, runs):
        for run in runs:
            peer.send(kind, **{key: run[key] for key in ("execution_id", "reservation_id")})

    def test_a_crashing_job_is_found_in_groups_while_other_jobs_run(self):
        handles = self.shop.wait.enqueue_many(
            [("culprit" if n == 40 else "innocent",) for n in range(64)])
        culprit, peer, crashes, rounds = handles[40], self.peer("0:a", 100), 0, []
        while culprit.state() != "discarded" or self.listed("list", "--state=available"):
            urgent = self.shop.wait.enqueue("urgent")
            runs = self.runs_of(peer)
            ids = [run["job_id"] for run in runs]
            self.assertIn(urgent.id, ids)
            rounds.append(len(runs))
            if culprit.id not in ids:
                self.tell(peer, "succeeded", runs)
                continue
            self.tell(peer, "succeeded", [runs[ids.index(urgent.id)]])
            peer.send("counts")
            while peer.receive()["type"] != "counts":
                pass
            peer.socket.close()
            until(lambda: not self.listed("list", "--state=executing", "--state=retryable"))
            crashes += 1
            peer = self.peer(f"{crashes}:a", 100)
        self.assertLessEqual(crashes, 6)
        self.assertLessEqual(len(rounds), 32, rounds)  # one at a time, they would need 66
        self.assertIn("alone", self.failure(culprit).error)
        self.assertEqual(collections.Counter(one.state() for one in handles),
                         {"completed": 63, "discarded": 1})

    def test_a_job_cannot_put_escape_codes_into_the_log_or_the_status(self):
        self.job("add", "--worker", "old" + ESCAPES)
        for setup in "", "logging.basicConfig(); logging.getLogger('shop').disabled = True":
            self.write("shop.py", SHOP + setup)
            worker = self.worker("--status-file=status")
            self.assertIn(ESCAPES, self.failure(self.shop.complain.enqueue(ESCAPES)).error)
            self.assertTrue(until(lambda: "no worker has" in self.status() and self.status())
                            .isprintable())
            self.stop(worker)
        self.assertIn(r"ValueError: \x1b[2J\x9b\r\u202e", self.log.read_text())
        self.assertTrue(self.log.read_bytes().decode().replace("\n", "").isprintable())


if __name__ == "__main__":
    unittest.main()
