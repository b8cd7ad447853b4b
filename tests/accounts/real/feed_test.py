# SPDX-License-Identifier: MIT OR Apache-2.0
"""The tables of `varve feed --history` equal the real servers' listings, through these steps:

1. Fifty accounts have records from before the stream, and keep writing. One is deactivated.
2. The feed is killed ten times while it downloads, records are deleted between two pages, and an
   account moves to the other server.
3. While the feed is down, records are deleted and another account moves. The stream's server then
   forgets that time, and the feed is killed ten more times while it repairs the gap."""

import concurrent.futures
import contextlib
import itertools
import json
import math
import random
import signal
import sqlite3
import subprocess
import threading
import time
import types

from mock_network import Answer, Service
from real_network import Account, RealNetwork
from recording import PATIENCE_S, VARVE, RecordTest, segments, varve, wait_until

DOWNLOAD_ENDS_AFTER_S = 10
TABLES = {"posts": "app.bsky.feed.post", "status": "org.example.status"}
LEXICON = {"lexicon": 1, "id": TABLES["status"], "defs": {"main": {
    "type": "record", "record": {"type": "object", "properties": {"text": {"type": "string"}}}}}}


class Relay(Service):
    """An account's server cannot list the accounts of a collection."""

    def answer(self, *_):
        return Answer({"repos": [{"did": member.did} for member in self.network.members]})


class Stream:
    """The archive from which `varve serve` streams the servers' events."""

    def __init__(self, path):
        self.path = path
        self.lock = threading.Lock()
        varve("init", "--format", "jss", path)
        self.open()

    def open(self):
        self.writer = subprocess.Popen([VARVE, "append", self.path, "--sync", "each"], text=True,
                                       stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def close(self):
        self.writer.communicate()
        assert self.writer.returncode == 0

    def add(self, event):
        with self.lock:
            print(json.dumps(event), file=self.writer.stdin, flush=True)

    def has(self, text):
        return text in varve("cat", self.path).stdout

    def seal(self):
        with self.lock:
            self.close()
            sealed = segments(self.path)
            varve("seal", self.path)
            self.open()
        return sealed

    def forget(self, network, outsider):
        """Removes all events so far."""
        mark = str(time.time_ns())[-12:]
        for number, host in enumerate(network.hosts):
            last = Account(host, f"last{number}{mark}")
            last.write("create", "org.example.noise", {"last": {"n": 1}})
            wait_until(lambda did=last.did: self.has(did), "a server's last event")
        sealed = self.seal()
        outsider.write("create", "org.example.noise", {f"after-{mark}": {"n": 1}})
        wait_until(lambda: self.has(f"after-{mark}"))
        for segment in sealed:
            segment.unlink()
        self.seal()  # or a recorder would wait for the missing events to appear in a segment


class Member(Account):
    def __init__(self, host, number):
        super().__init__(host, f"member{number}")
        self.random = random.Random(number)
        self.numbers = itertools.count()
        self.keys = {collection: [] for collection in TABLES.values()}
        self.is_active = True
        for collection in TABLES.values():
            self.change("create", collection, 230 if number % 10 == 0 else 3 + number % 9)

    def change(self, action, collection, count=1):
        with self.lock:
            keys = self.keys[collection]
            if action == "create":
                chosen = [f"k{next(self.numbers)}" for _ in range(count)]
            else:
                chosen = self.random.sample(keys, min(count, len(keys)))
            if not self.is_active or not chosen:
                return
            value = None if action == "delete" else {"text": f"río {next(self.numbers)}"}
            self.write(action, collection, dict.fromkeys(chosen, value))
            if action != "update":
                self.keys[collection] = sorted(set(keys) ^ set(chosen))

    def set_active(self, is_active):
        with self.lock:
            if is_active:
                self.call("server.activateAccount", b"")
            else:
                self.call("server.deactivateAccount", {})
            self.is_active = is_active


class Feed(RecordTest):
    def setUp(self):
        super().setUp()
        self.random = random.Random(1)
        self.stream = Stream(self.source)
        self.addCleanup(self.stream.close)
        self.network = RealNetwork(self.directory)
        self.addCleanup(self.network.close)
        self.members = [Member(self.network.hosts[n % 3 % 2], n) for n in range(50)]
        # The listing's JSON of this record does not match its CID.
        self.members[1].write("create", TABLES["status"], {"marked": {"text": "\ufeffmarked"}})
        self.members[2].set_active(False)
        # Its events are outside the filter, and keep the stream busy while tables are compared.
        self.outsider = Account(self.network.hosts[0], "outsider")
        self.network.on_event = self.stream.add

        relay = Relay(types.SimpleNamespace(lock=threading.Lock(), members=self.members))
        self.addCleanup(relay.close)
        lexicon = self.directory / "status.json"
        lexicon.write_text(json.dumps(LEXICON))
        self.database = self.directory / "app.db"
        self.words = ["feed", self.serve(self.source).url, "--history", "-o", self.database,
                      "--app", lexicon, *(f"--table={table}" for table in TABLES),
                      "--plc", self.network.plc, "--relay", relay.url,
                      *(f"--trust-host={url.split('/')[2]}" for url in self.network.hosts)]

        self.changing = threading.Lock()
        self.pages = self.deletions_between_pages = 0
        is_done = threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.addCleanup(pool.submit(self.keep_writing, is_done).result)
        self.addCleanup(is_done.set)

    def keep_writing(self, is_done):
        by_did = {member.did: member for member in self.members}
        while not is_done.wait(0.05):
            if not self.changing.acquire(blocking=False):
                self.outsider.write("create", "org.example.noise", {str(time.time_ns()): {"n": 1}})
                continue
            try:
                collection = self.random.choice(list(TABLES.values()))
                action = self.random.choice(["create", "create", "update", "delete"])
                self.random.choice(self.members).change(action, collection)
                while not self.network.paging.empty():
                    member = by_did[self.network.paging.get()]
                    self.pages += 1
                    if len(member.keys[collection]) > 100:
                        member.change("delete", collection, 3)
                        self.deletions_between_pages += 1
            finally:
                self.changing.release()

    def sql(self, text):
        with contextlib.closing(sqlite3.connect(self.database, timeout=PATIENCE_S)) as database:
            return set(database.execute(text))

    def download(self, pages=math.inf):
        """Starts the feed, and returns it once it has asked for that many pages, or for no more."""
        feed = self.start(*self.words)
        feed.wait_for("connected")
        first = seen = self.pages
        deadline = time.monotonic() + DOWNLOAD_ENDS_AFTER_S
        while seen < first + pages and time.monotonic() < deadline:
            time.sleep(0.05)
            feed.check_running()
            if self.pages > seen:
                seen, deadline = self.pages, time.monotonic() + DOWNLOAD_ENDS_AFTER_S
        return feed

    def kill_repeatedly(self, times):
        for _ in range(times):
            self.download(self.random.randrange(40)).stop(signal.SIGKILL)

    def check_tables(self, feed):
        with self.changing:
            wanted = {(record["uri"], record["value"]["text"].replace("marked", "\ufeffmarked"))
                      for member in self.members if member.is_active
                      for collection in TABLES.values() for record in member.listing(collection)}
            rows = " union all ".join(f"select uri, text from active_{name}" for name in TABLES)
            deadline = time.monotonic() + PATIENCE_S
            while self.sql(rows) != wanted and time.monotonic() < deadline:
                feed.check_running()
                time.sleep(0.5)
            self.assertEqual(self.sql(rows), wanted, feed.output())
        self.assertGreater(len(wanted), 1000)
        wait_until(lambda: not self.sql("select * from varve_gaps"), "the end of all gaps")
        print(f"{len(wanted)} rows are equal, after {self.deletions_between_pages} deletions "
              "between pages")

    def test_tables_equal_the_listings(self):
        self.kill_repeatedly(2)
        self.network.migrate(self.members[40])
        self.kill_repeatedly(8)
        feed = self.download()
        self.check_tables(feed)
        self.assertGreater(self.deletions_between_pages, 0)
        self.assertIn(self.members[2].did, varve("info", f"{self.database}.archive").stdout)

        self.members[2].set_active(True)
        self.members[3].set_active(False)
        self.check_tables(feed)
        self.assertEqual(feed.stop(), 0, feed.output())

        self.network.migrate(self.members[20])
        for member in self.members:
            member.change("delete", TABLES["posts"], 2)
            member.change("update", TABLES["status"])
        self.members[4].change("delete", TABLES["status"], 1000)
        self.stream.forget(self.network, self.outsider)
        self.kill_repeatedly(10)
        feed = self.download()
        self.check_tables(feed)

        self.members[3].set_active(True)
        self.check_tables(feed)
        self.assertEqual(feed.stop(), 0, feed.output())
        varve("verify", f"{self.database}.archive")
