# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed` through a pooler's pause and a restart of PostgreSQL, on a busy stream."""

import contextlib
import itertools
import json
import re
import subprocess
import threading
import unittest

import databases
from changing import wait_for
from query_support import VARVE, commit, run, scratch


class Outages(unittest.TestCase):
    def setUp(self):
        if not databases.INITDB or not databases.PGBOUNCER:
            print("PostgreSQL is not installed, or pgbouncer is not, so they are not tested")
            raise unittest.SkipTest
        self.home = scratch()
        self.server = self.enterContext(contextlib.closing(databases.Server()))
        self.db = self.server.database()

    def start(self, *words, **streams):
        child = self.enterContext(subprocess.Popen([VARVE, *map(str, words)], text=True, **streams))
        self.addCleanup(child.kill)
        return child

    def serve_a_busy_stream(self):
        """Each post is deleted five posts later, unless its key is a multiple of three."""
        source = self.home / "source"
        run("init", "--format", "jss", source)
        writer = self.start("append", source, "--batch", 1, stdin=subprocess.PIPE)
        done = threading.Event()

        def produce():
            for key in itertools.count():
                events = [commit(0, key, text="post")]
                if key >= 5 and (key - 5) % 3:
                    events.append(commit(0, key - 5, kind="delete"))
                print(*map(json.dumps, events), sep="\n", file=writer.stdin, flush=True)
                if done.wait(0.1):
                    return

        producer = threading.Thread(target=produce)
        producer.start()
        self.addCleanup(producer.join)
        self.addCleanup(done.set)
        server = self.start("serve", source, "--listen", "127.0.0.1:0", stdout=subprocess.PIPE)
        return re.search(r"http://[\d.:]+", server.stdout.readline())[0]

    def recorded(self):
        last = run("cat", "--reverse", "--limit", 1, self.home / "feed", code=None).stdout
        return json.loads(last)["seq"] if last else 0

    def keys(self):
        with contextlib.suppress(RuntimeError):  # the table does not exist yet
            return {int(uri.rsplit("/k")[-1]) for (uri,) in self.db.rows("select uri from posts")}
        return set()

    def expect_recording(self):
        before = self.recorded()
        wait_for(lambda: self.recorded() > before + 20)

    def expect_all_posts(self, first):
        """Waits for the posts that are recorded now."""
        posts = run("cat", "--kind", "create", self.home / "feed").stdout.splitlines()
        last = int(json.loads(posts[-1])["rkey"][1:])
        wait_for(lambda: max(self.keys()) > last + 5)
        self.assertEqual(
            {key for key in self.keys() if first <= key <= last},
            {key for key in range(first, last + 1) if key % 3 == 0},
        )

    def test_one_process_passes_both_and_keeps_recording(self):
        url = self.serve_a_busy_stream()
        with self.server.pooler() as port:
            feed = self.start(
                *("feed", url, "--table", "posts", "--archive", self.home / "feed"),
                *("-o", f"{self.db.url}&port={port}"),
            )
            wait_for(self.keys)
            first = min(self.keys())
            self.server.tell_pooler(port, "PAUSE")
            paused = self.keys()
            self.expect_recording()
            self.assertEqual(self.keys(), paused)
            self.server.tell_pooler(port, "RESUME")
            self.expect_all_posts(first)
            with self.db.outage():
                self.expect_recording()
            self.expect_all_posts(first)
            self.assertEqual(self.db.rows("select description from varve_gaps"), [])
            feed.terminate()
            self.assertEqual(feed.wait(180), 0)


if __name__ == "__main__":
    unittest.main()
