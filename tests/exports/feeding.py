# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed` on the archive of a ChangingArchive, which the test itself writes between the runs.

The feed's server has only the archive's last event, and those that the test appends while the feed
runs as a service. It can therefore fill no gap."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.error
import urllib.request

from changing import wait_for
from query_support import VARVE, run, scratch, sql

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "record"))
from recording import Proxy  # noqa: E402


def fetch(url):
    try:
        answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    with answer:
        return answer.status, answer.read().decode()


def last_event(archive):
    return run("cat", "--reverse", "--limit", 1, archive, code=None).stdout


class Feeding:
    # A feed refuses an archive that the tables of another prefix name, so these forget theirs.
    shares_archive = False

    def setUp(self):
        super().setUp()
        self.address = Proxy(0)  # of each server in turn
        self.addCleanup(self.address.close)
        self.source = None

    @contextlib.contextmanager
    def serving(self, *events):
        """Within it, only the server gets the events that the test appends, such as these."""
        if self.source:
            yield
            return
        self.source = self.written = scratch() / "source"
        run("init", "--format", "jss", self.source)
        if event := last_event(self.feed):
            run("append", self.source, text=event)
        if events:
            self.append(*events)
        command = [VARVE, "serve", self.source, "--listen=127.0.0.1:0", "--look-back=175200h"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                              text=True) as server:
            try:
                self.address.target = int(re.search(r":(\d+)", server.stdout.readline())[1])
                yield
            finally:
                server.kill()
                self.source = self.written = None

    def words(self, *more, archive=None):
        return ["feed", self.address.url, "--archive", archive or self.feed, "--keep=all",
                "--compact-every=never", "--table", "posts", *self.db.target, *more]

    def catch_up(self, *more, code=0, **where):
        with self.serving():
            said = run(*self.words("--catch-up", *more, **where), code=code).stderr
        if self.shares_archive and code in (0, 2):
            prefix = more[more.index("--prefix") + 1] if "--prefix" in more else ""
            self.db.run(f"delete from {prefix}varve_columns where definition like ' archive %'")
        return said

    @contextlib.contextmanager
    def service(self, *more, **environment):
        self.log = self.home / "log"
        with self.serving():
            with self.log.open("w") as log:
                child = subprocess.Popen([VARVE, *self.words("--metrics=127.0.0.1:0", *more)],
                                         stderr=log, env=os.environ | environment)
            try:
                self.said("connected to")
                self.monitor = re.search(r"metrics at (http://[\d.:]+)", self.log.read_text())[1]
                yield child
            finally:
                child.kill()
                child.wait()
            recorded = json.loads(last_event(self.feed) or '{"seq": 0}')["seq"]
            if rest := run("cat", self.source, "--seq", f"{recorded + 1}..").stdout:
                run("append", self.feed, text=rest)

    def said(self, text):
        wait_for(lambda: text in self.log.read_text())

    def metrics(self):
        return fetch(f"{self.monitor}/metrics")[1]

    def health(self):
        return fetch(f"{self.monitor}/healthz")

    def await_tables(self):
        wait_for(lambda: re.search(r"(?m)^varve_export_transactions_total [1-9]", self.metrics()))

    def posts(self, table="posts"):
        return sorted(self.db.rows(f"select uri, text from {table}"))

    def expect_model(self):
        self.assertEqual(self.posts(), self.model())
        self.assertEqual(self.posts("active_posts"), self.model(active_only=True))

    def expect_archive(self):
        for table in ("posts", "likes"):
            for prefix, options in (("", ["--include-hidden"]), ("active_", [])):
                self.assertCountEqual(
                    self.db.rows(f"select uri, did, cid from {prefix}{table}"),
                    sql(
                        self.feed,
                        "sqlite",
                        *options,
                        f"select uri, did, cid from {table}",
                    ),
                )
        query = "select did, handle, active, status, seq from accounts"
        self.assertCountEqual(self.db.rows(query), sql(self.feed, "sqlite", query))
