# SPDX-License-Identifier: MIT OR Apache-2.0
"""A Store v2 with `varve job serve`, for a test. $VARVE names the program."""
import json
import os
import pathlib
import runpy
import socket
import struct
import subprocess
import tempfile
import time
import unittest

runpy.run_path(str(pathlib.Path(__file__).resolve().parents[1] / "in_memory.py"))

VARVE = os.environ.get("VARVE", "varve")
PATIENCE_S = 120


def until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)
    return value


class Peer:
    def __init__(self, test, capacity=0, tasks=(), hello=True):
        self.socket = socket.socket(socket.AF_UNIX)
        test.addCleanup(self.socket.close)
        self.socket.settimeout(PATIENCE_S)
        self.socket.connect(test.socket)
        if hello:
            self.ask("hello", mode="worker" if capacity else "client", runtime_id="test",
                     max_concurrency=capacity)
        if tasks:
            self.ask("register_tasks", tasks=tasks)

    def send(self, kind, **fields):
        text = json.dumps({"version": 1, "type": kind, "request_id": "r", **fields}).encode()
        self.socket.sendall(struct.pack(">I", len(text)) + text)

    def read(self, size):
        data = b""
        while len(data) < size and (part := self.socket.recv(size - len(data))):
            data += part
        return data

    def receive(self):
        head = self.read(4)
        return json.loads(self.read(*struct.unpack(">I", head))) if head else None

    def ask(self, kind, **fields):
        self.send(kind, **fields)
        return self.receive()

    def report(self, kind, run, **fields):
        return self.ask(kind, execution_id=run["execution_id"],
                        reservation_id=run["reservation_id"], **fields)


class Served(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.directory = pathlib.Path(scratch.name)
        self.store = str(self.directory / "jobs")
        self.socket = str(self.directory / "jobs.sock")
        self.log = self.directory / "log"
        self.varve("init", "--format", "tay", "--format-version", "2", self.store)
        self.server = self.serve()

    def varve(self, *arguments, code=0):
        done = subprocess.run([VARVE, *arguments], capture_output=True, text=True, check=False,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout if code == 0 else done.stderr

    def lines(self, *arguments):
        return [json.loads(line) for line in self.varve(*arguments, self.store).splitlines()]

    def await_log(self, text):
        until(lambda: text in self.log.read_text())

    def start(self, *command, **options):
        with self.log.open("a") as log:
            process = subprocess.Popen(command, **{"stderr": log, **options})
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def serve(self, *options, **streams):
        server = self.start(VARVE, "job", "serve", self.store, "--socket", self.socket, *options,
                            stdout=subprocess.PIPE, text=True, **streams)
        self.assertIn(self.socket, server.stdout.readline(), self.log.read_text())
        return server
