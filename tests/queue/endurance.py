# SPDX-License-Identifier: MIT OR Apache-2.0
"""Steady traffic through orderly restarts and kills of the worker and the server."""
import collections
import concurrent.futures
import contextlib
import http.client
import random
import socket
import subprocess
import threading
import time

from application import FULL_SIZE, Application
from served import PATIENCE_S, until

# isort: split
import pages

RESTARTS, KILLS = (30, 50) if FULL_SIZE else (2, 2)
MAX_JOBS_WITHOUT_PROGRESS = 30


class Endurance(Application):
    def submit(self, name):
        """Adds a job that notes `name`."""
        raise NotImplementedError

    def progress(self):
        before = len(self.notes())
        until(lambda: len(self.notes()) > before + 2)
        time.sleep(random.uniform(0, 0.05))

    @contextlib.contextmanager
    def traffic(self, label, exactly_once):
        def produce():
            names, sizes = [], collections.Counter()
            while not done.wait(0.04):
                # A worker that is slow to start must not face an ever longer backlog.
                size = (self.directory / "notes").stat().st_size
                if sizes[size] < MAX_JOBS_WITHOUT_PROGRESS:
                    sizes[size] += 1
                    names.append(f"{label}{len(names)}")
                    self.submit(names[-1])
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
        until(lambda: self.notes().keys() >= set(names) and not self.listed("list", *live))
        runs = list(map(self.notes().__getitem__, names))
        print(f"{type(self).__name__}, {label}: {len(names)} jobs, {sum(runs)} runs")
        self.assertGreaterEqual(min(runs), 1)
        if exactly_once:
            self.assertEqual(max(runs), 1)

    def endure(self, server=None):
        """Without a `server`, the first workers start their own."""
        def next_worker():
            kind = random.choice(["--threads", "--processes"])
            return self.worker(kind, "3", "--quiet")

        worker = next_worker()
        with self.traffic("worker-restarts", True):
            for _ in range(RESTARTS):
                self.progress()
                self.stop(worker)
                worker = next_worker()
        with self.traffic("server-restarts", True):
            server = server or self.serve()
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


class Web(Endurance):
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

    def follow(self, page, heading):
        script, shown = pages.session(page, heading)
        script = script.replace("localhost:8000", f"--noproxy '*' 127.0.0.1:{self.port}")
        printed = subprocess.check_output(["sh", "-ec", script], text=True, timeout=PATIENCE_S,
                                          stderr=subprocess.DEVNULL)
        self.assertEqual(printed, shown)

    def submit(self, name):
        self.request("POST", f"/work/{name}")
