# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backups that run next to a writer and a monitor, overlap, and are killed."""

import base64
import contextlib
import json
import random
import subprocess
import threading
import time
import unittest

import varve
from repair_user import RepairTest
from short_logs import create_not_standalone
from stores import FULL, INIT, text_of

RUNS = 300 if FULL else 20
KEEP = ("--into", "backups", "--keep-last", "3", "--keep-daily", "7")
MONITOR = ("verify", "--quiet", "--max-age", "1h", "backups")


class BusyBackups(RepairTest):
    @contextlib.contextmanager
    def repeating(self, step):
        """Calls `step` with rising numbers in a thread, and raises its first exception."""
        stop, failures = threading.Event(), []

        def run():
            number = 0
            try:
                while not stop.wait(0.005):
                    step(number := number + 1)
            except Exception as failure:  # noqa: BLE001
                failures.append(failure)

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
        if failures:
            raise failures[0]

    def start_backup(self, store):
        return subprocess.Popen([self.program, "backup", store, *KEEP], cwd=self.work, text=True,
                                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    def back_up_often(self, store, write):
        chance = random.Random(1)
        write(0)
        self.varve("backup", store, *KEEP)
        duration = 0.0
        with self.repeating(write), self.repeating(lambda _: self.varve(*MONITOR)):
            for number in range(RUNS):
                began = time.monotonic()
                runs = [self.start_backup(store) for _ in range(3 if number % 10 == 5 else 1)]
                if number % 10 == 9:
                    time.sleep(chance.uniform(0, duration))
                    runs[0].kill()
                for run in runs:
                    said = run.communicate()[1]
                    if number % 10 != 9:
                        self.assertEqual((run.returncode, said), (0, ""))
                duration = time.monotonic() - began
        self.assertEqual(self.varve("backup", store, *KEEP).stderr, "")
        self.varve(*MONITOR)
        # A run that was killed while it started or ended leaves an empty directory for a minute.
        self.assertLessEqual(len(list(self.work.glob("backups/*/backup*"))), 4)

    def assert_damage_is_reported(self, store):
        for file in [store] if store.is_file() else filter(lambda f: f.is_file(), store.rglob("*")):
            with file.open("r+b") as opened:
                start = opened.read(1 << 24)
                opened.seek(0)
                opened.write(start.replace(b"record-", b"damage-").replace(b"\xb5\x2f\xfd", b"bad"))
        self.varve("backup", store, *KEEP, expect=2)
        said = " ".join(self.varve(*MONITOR, expect=2).stdout.split())
        self.assertIn(f"`varve repair {store} --backups backups`", said)

    def test_a_log_that_drops_its_records(self):
        store = self.work / "log"
        with create_not_standalone(store, segment_bytes=1 << 16) as log:
            def write(number):
                log.append(text_of(number).encode())
                if number % 200 == 199:
                    log.drop_before(number - 100)
            self.back_up_often(store, write)
        self.assert_damage_is_reported(store)

    def test_a_queue_that_compacts(self):
        store = self.work / "jobs"
        with varve.JobStore.open_or_create(store, sync=False) as queue:
            def write(number):
                if number % 10 == 0:
                    queue.insert("w", {"t": text_of(number)})
                    queue.finish(queue.start_next("default"))
                if number % 300 == 299:
                    queue.compact()
            self.back_up_often(store, write)
        self.assert_damage_is_reported(store)

    def back_up_appender(self, kind, line_of):
        store = self.work / kind
        self.varve("init", "--format", *INIT[kind], store)
        with subprocess.Popen([self.program, "append", store, "--batch", "5"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as writer:
            self.back_up_often(store, lambda number: print(json.dumps(line_of(number)),
                                                           file=writer.stdin, flush=True))
        self.assertEqual(writer.returncode, 0)
        self.assert_damage_is_reported(store)

    def test_a_document(self):
        self.back_up_appender("kladde", lambda number: {
            "op": "write", "id": number % 50 + 1, "offset": 0,
            "bytes": {"$bytes": base64.b64encode(text_of(number, 3000).encode()).decode()}})

    def test_an_archive(self):
        self.back_up_appender("jss", lambda number: {
            "kind": "create", "did": "did:plc:a", "collection": "a.b.c", "rkey": f"k{number}",
            "record": {"t": text_of(number)}})


if __name__ == "__main__":
    unittest.main()
