# SPDX-License-Identifier: MIT OR Apache-2.0
"""A Store v2 with `varve job serve`, for a test. $VARVE names the program."""
import json
import os
import pathlib
import subprocess
import tempfile
import time
import unittest

VARVE = os.environ.get("VARVE", "varve")
PATIENCE_S = 120


def until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)
    return value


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
