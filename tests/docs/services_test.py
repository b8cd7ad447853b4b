#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The manual's services start on the stores that it creates, and never replace one in silence.

    services_test.py VARVE"""
import contextlib
import functools
import json
import os
import pathlib
import re
import shlex
import sqlite3
import subprocess
import sys
import tempfile
import threading
import unittest

import examples
import pages
from shell import wait_until
from stream import Stream

VARVE = os.path.abspath(sys.argv.pop(1))
ENVIRONMENT = os.environ | {"PATH": f"{os.path.dirname(VARVE)}:{os.environ['PATH']}"}
PATIENCE_S = 120
EVENT = '{"kind":"create","did":"did:plc:a","collection":"a.b.c","rkey":"1","record":{}}'


def units():
    """Yields the text of each unit that runs the program, and its command."""
    for page in pages.manual():
        for block in page.blocks:
            found = re.search(r"^ExecStart=\S+/(varve .*)", block.text.replace("\\\n", ""), re.M)
            if block.language == "ini" and found:
                yield block.text, found[1]


class Services(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = pathlib.Path(scratch.name)

    def shell(self, command, code=0):
        done = subprocess.run(command, shell=True, cwd=self.home, env=ENVIRONMENT, text=True,
                              capture_output=True, check=False, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def start(self, command, ready):
        """Returns the process and what it has printed, up to the line that matches `ready`."""
        process = subprocess.Popen(shlex.split(command), cwd=self.home, env=ENVIRONMENT, text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        watchdog = threading.Timer(PATIENCE_S, process.kill)
        watchdog.start()
        self.addCleanup(watchdog.cancel)
        printed = ""
        while not re.search(ready, printed):
            line = process.stdout.readline()
            self.assertTrue(line, printed)
            printed += line
        return process, printed

    def log_of(self, command, ready):
        process, printed = self.start(command, ready)
        process.terminate()
        return printed + process.stdout.read()

    def source(self):
        self.shell(f"varve init --format jss source && echo '{EVENT}' | varve append source")
        self.shell("varve seal source")
        _, printed = self.start("varve serve --listen 127.0.0.1:0 source", "http://")
        return re.search(r"http://\S+", printed)[0]

    def test_the_next_command_after_a_new_log_appends_to_it(self):
        last = self.shell("varve init --as log 'my log'").splitlines()[-1]
        self.shell(last.removeprefix("next: "))
        detail = self.shell("varve info --json 'my log'")
        self.assertIn('"standalone":true', detail)
        row = json.loads(self.shell("varve cat --numbers --payload text 'my log'"))
        self.assertEqual((row["number"], row["payload"]), (0, "hello"))

    def test_an_append_without_its_store_advises_the_recommended_log(self):
        advice = self.shell("varve append 'my log' < /dev/null", code=66)
        self.shell(re.search("`(.*?)`", advice)[1])
        self.assertIn('"standalone":true', self.shell("varve info --json 'my log'"))

    def test_the_next_command_after_a_new_queue_serves_it(self):
        made = json.loads(self.shell("varve init --as queue jobs --json"))
        self.log_of(made["detail"]["next"] + " --socket jobs.sock", "serving jobs")

    def test_the_next_commands_after_new_queues_serve_them_together(self):
        for store in "jobs", "'my mail/'":
            last = self.shell(f"varve init --as queue {store}").splitlines()[-1]
            self.start(last.removeprefix("next: "), "serving .* on .*(jobs|my mail).sock")

    def test_the_next_command_names_no_socket_that_is_too_long(self):
        self.assertNotIn("--socket", self.shell(f"varve init --as queue {'q' * 110}"))

    def test_a_new_queue_has_the_retention_of_a_served_one(self):
        def retention(store):
            return json.loads(self.shell(f"varve info --json {store}"))["detail"]["MANIFEST"][
                "terminal_retention"]

        self.log_of("varve job serve served --create --socket jobs.sock", "serving served")
        self.shell("varve init --as queue jobs; varve init --as queue brief --retention 1h")
        self.assertEqual(retention("jobs"), retention("served"))
        self.assertNotEqual(retention("jobs"), retention("brief"))

    def test_init_refuses_what_contradicts_the_use(self):
        for options in ("log --format tay", "log --retention 1d", "log --dimensions 8",
                        "log --format-version 4", "queue --format-version 1", "queue --bare"):
            with self.subTest(options):
                self.shell(f"varve init --as {options} store", code=64)
        self.shell("varve init --as log --dry-run store; varve init --as queue --dry-run store")
        self.assertEqual(list(self.home.iterdir()), [])
        self.shell("varve init --as log store")
        self.shell("varve init --as log store", code=73)

    def test_each_service_says_once_that_it_has_created_its_store(self):
        url = self.source()
        runs = {
            "queue": lambda: self.log_of("varve job serve jobs --create --socket s", "serving"),
            "archive": lambda: self.shell(f"varve record {url} feed --idle-exit 0"),
            "mirror": lambda: self.log_of(f"varve mirror --watch 1h {url} copy", "mirror copy"),
        }
        for kind, run in runs.items():
            with self.subTest(kind):
                self.assertIn(f"created a new, empty {kind}", run())
                self.assertNotIn("created", run())

    def test_a_backup_says_once_that_it_starts_a_series(self):
        self.shell("varve init --as log outbox")
        self.assertIn("first backup in nightly", self.shell("varve backup outbox --into nightly"))
        self.assertNotIn("first backup", self.shell("varve backup outbox --into nightly"))

    def test_no_unit_creates_a_store_on_an_unmounted_volume(self):
        self.assertGreaterEqual(len(list(units())), 3)
        for text, command in units():
            (store,) = re.findall(r"/var/lib/\S+", command)[-1:]
            if command.startswith("varve backup "):
                volume = re.search(r"--into (\S+)", command)[1]
                self.assertIn(f"\nExecStartPre=/usr/bin/mountpoint {volume}\n", text)
                self.shell(command.replace(store, "jobs").replace(volume, "backups"), code=66)
                self.assertEqual(list(self.home.iterdir()), [])
            elif not re.search(rf"^Assert\w+={store}$", text, re.M):
                # The service itself must refuse. systemd has made the directory above the store.
                self.assertRegex(command, "^varve job serve ")
                self.assertIn("mounted", self.shell(command.replace(store, "jobs"), code=66))
                self.assertEqual(list(self.home.iterdir()), [])

    def test_systemd_never_gives_up_on_a_service_nor_stops_a_worker_for_one_jobs_memory(self):
        texts = [block.text for page in pages.manual() for block in page.blocks
                 if block.language == "ini" and re.search("^Restart=", block.text, re.M)]
        self.assertGreaterEqual(len(texts), 5)
        for text in texts:
            pause = int(re.search(r"^RestartSec=(\d+)$", text, re.M)[1])
            # By default, systemd allows five starts in ten seconds.
            self.assertTrue(pause > 2 or "\nStartLimitIntervalSec=0\n" in text, text)
            if "varve.tasks" in text:
                self.assertIn("\nOOMPolicy=continue\n", text)

    @unittest.skipIf(subprocess.getstatusoutput("systemd-analyze condition AssertPathExists=/")[0],
                     "needs a systemd-analyze that can test a condition here")
    def test_the_assertions_of_the_units_hold_once_the_pages_are_followed(self):
        guards = [guard.replace("/var/lib", str(self.home))
                  for text, _ in units() for guard in re.findall(r"^Assert.*", text, re.M)]
        self.assertEqual(len(guards), 2)
        self.shell("mkdir -p varve/feed varve-app")
        for guard in guards:
            self.shell(f"systemd-analyze condition {guard}", code=1)
        self.shell("varve init --format jss varve/feed && touch varve-app/app.db")
        for guard in guards:
            self.shell(f"systemd-analyze condition {guard}")

    def test_the_units_follow_a_stream_that_never_goes_quiet_across_a_restart(self):
        examples.make_sample(pages.ROOT, self.home)
        self.addCleanup(Stream(self.home / "archive", ENVIRONMENT).close)
        servers = [self.start("varve serve --listen 127.0.0.1:0 archive", "http://")[1].split()[-1]
                   for _ in range(2)]

        def start_unit(verb, root):
            (command,) = (command for _, command in units() if command.split()[1] == verb)
            command = re.sub(r"--metrics \S+", "--metrics 127.0.0.1:0", command)
            addresses = iter(servers)
            command = re.sub(r"https://\S+", lambda _: next(addresses), command)
            return self.start(command.replace("/var/lib", root), "")[0]

        def has_post_after(seq, root, service):
            if service.poll() is not None:
                self.fail(service.stdout.read())
            if root == "record":
                return self.shell(f"varve cat {root}/varve/feed --seq {seq + 1}.. --limit 1")
            path = self.home / root / "varve-app/app.db"
            with contextlib.closing(sqlite3.connect(path, timeout=PATIENCE_S)) as database:
                return (database.execute("pragma table_info(posts)").fetchall()
                        and database.execute("select 1 from posts where seq > ?", [seq]).fetchall())

        for root in "feed", "record":
            self.shell(f"mkdir -p {root}/varve {root}/varve-app && touch {root}/varve-app/app.db")
            self.shell(f"varve init --format jss {root}/varve/feed")
            for _ in range(2):
                seq = json.loads(self.shell("varve cat archive --reverse --limit 1"))["seq"]
                service = start_unit(root, root)
                self.assertTrue(wait_until(functools.partial(has_post_after, seq, root, service)))
                service.terminate()
                self.assertEqual(service.wait(PATIENCE_S), 0, service.stdout.read())

    def test_the_recorder_accepts_an_empty_archive(self):
        self.shell("varve init --format jss feed")
        recorded = self.shell(f"varve record {self.source()} feed --from 1 --limit 1")
        self.assertIn("recorded 1 event", recorded)
        self.assertNotIn("created", recorded)

    def test_the_feed_accepts_an_empty_database(self):
        self.shell("touch app.db")
        self.assertIn("at seq 1", self.shell(
            f"varve feed {self.source()} --collection a.b.c --table posts -o app.db --from 1 "
            "--catch-up"))
        self.assertIn("its archive, app.db.archive", self.shell("varve verify app.db", code=66))


if __name__ == "__main__":
    unittest.main()
