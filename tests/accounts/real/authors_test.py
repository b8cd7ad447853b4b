# SPDX-License-Identifier: MIT OR Apache-2.0
"""The table `authors` of `varve feed --app` follows the real servers' handles, profiles and
statuses."""

import concurrent.futures
import contextlib
import json
import sqlite3
import threading
import time
import types

import feed_test
from mock_network import Answer, Service
from real_network import Account, RealNetwork, request, xrpc_url
from recording import PATIENCE_S, RecordTest, varve

STATUS, PROFILE = feed_test.TABLES["status"], "app.bsky.actor.profile"
LEXICON = {"lexicon": 1, "id": STATUS, "defs": {"main": {
    "type": "record", "key": "any",
    "record": {"type": "object", "properties": {"text": {"type": "string"}}}}}}


class Resolver(Service):
    """In place of DNS, it asks each server for its own handles, and passes on its answer. Both
    serve the domain `test`, so neither looks any further."""

    def answer(self, method, query):
        answers = [request(xrpc_url(host, method, **query)) for host in self.network.hosts]
        status, body = min(answers, key=lambda answer: answer[0])
        return Answer(body, status)


class Authors(RecordTest):
    def setUp(self):
        super().setUp()
        self.stream = feed_test.Stream(self.source)
        self.addCleanup(self.stream.close)
        self.network = RealNetwork(self.directory)
        self.addCleanup(self.network.close)
        self.members = [Account(self.network.hosts[0], name)
                        for name in ("ada", "bob", "cyd", "dan", "eve", "fay")]
        for member in self.members:
            member.write("create", STATUS, {"k": {"text": member.name}})
            member.write("create", PROFILE, {"self": {"displayName": member.name.title()}})
        self.network.delete(self.members[-1])
        self.outsider = Account(self.network.hosts[0], "outsider")
        self.network.on_event = self.stream.add

        view = types.SimpleNamespace(lock=threading.Lock(), members=self.members,
                                     hosts=self.network.hosts)
        relay, resolver = feed_test.Relay(view), Resolver(view)
        self.addCleanup(relay.close)
        self.addCleanup(resolver.close)
        lexicons = self.directory / "lexicons"
        lexicons.mkdir()
        (lexicons / "status.json").write_text(json.dumps(LEXICON))
        self.database = self.directory / "app.db"
        self.words = ["feed", self.serve(self.source).url, "--app", lexicons, "-o", self.database,
                      "--plc", self.network.plc, "--relay", relay.url,
                      "--handle-resolver", resolver.url,
                      *(f"--trust-host={url.split('/')[2]}" for url in self.network.hosts)]
        self.page = {}  # the handle, name and server that belong to each status

        is_done = threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.addCleanup(pool.submit(self.keep_stream_busy, is_done).result)
        self.addCleanup(is_done.set)

    def keep_stream_busy(self, is_done):
        while not is_done.wait(0.3):
            self.outsider.write("create", "org.example.noise", {str(time.time_ns()): {"n": 1}})

    def sql(self, text):
        with contextlib.closing(sqlite3.connect(self.database, timeout=PATIENCE_S)) as database:
            return list(database.execute(text))

    def read_page(self):
        with contextlib.suppress(sqlite3.OperationalError):  # before the first transaction
            rows = self.sql("select s.text, a.handle, a.display_name, a.pds from active_status s "
                            "left join authors a using (did)")
            counts = self.sql("select count(*) from authors union all "
                              "select count(*) from varve_gaps")
            return {row[0]: row[1:] for row in rows}, counts
        return None

    def check(self, feed, step, **changes):
        self.page = {name: row for name, row in (self.page | changes).items() if row}
        wanted = self.page, [(len(self.page),), (0,)]
        deadline = time.monotonic() + PATIENCE_S
        while self.read_page() != wanted and time.monotonic() < deadline:
            feed.check_running()
            time.sleep(0.1)
        self.assertEqual(self.read_page(), wanted, f"{step}\n{feed.output()}")
        print("equal after", step)

    def during_a_gap(self, feed, change):
        self.assertEqual(feed.stop(), 0, feed.output())
        change()
        self.stream.forget(self.network, self.outsider)
        feed = self.start(*self.words)
        feed.wait_for("asking the servers")
        return feed

    def test_the_table_follows_the_servers(self):
        ada, bob, cyd, dan, eve, deleted = self.members
        home, other = self.network.hosts
        feed = self.start(*self.words)
        self.check(feed, "the history", **{
            one.name: (f"{one.name}.test", one.name.title(), home) for one in self.members[:-1]})
        self.assertIn(deleted.did, varve("info", f"{self.database}.archive").stdout)

        ada.write("update", PROFILE, {"self": {"displayName": "Ada L."}})
        ada.call("identity.updateHandle", {"handle": "lovelace.test"})
        self.check(feed, "a changed handle and profile", ada=("lovelace.test", "Ada L.", home))

        # The stream misses that the first owner gives it up.
        self.network.on_event = lambda event: event["did"] == bob.did or self.stream.add(event)
        bob.call("identity.updateHandle", {"handle": "robert.test"})
        cyd.write("delete", PROFILE, {"self": None})
        cyd.call("identity.updateHandle", {"handle": "bob.test"})
        self.check(feed, "a passed handle", bob=(None, "Bob", home), cyd=("bob.test", None, home))
        self.network.on_event = self.stream.add

        for handle, name in ("lovelace.test", "Liar"), ("nobody.test", "Stranger"):
            dan.write("update", PROFILE, {"self": {"displayName": name}})
            self.network.claim_handle(dan, handle)
            self.stream.add({"kind": "identity", "did": dan.did,
                             "record": {"did": dan.did, "handle": handle}})
            self.check(feed, f"a false claim of {handle}", dan=(None, name, home))
        self.assertNotIn("cannot be checked", feed.output())

        self.network.migrate(eve)
        self.check(feed, "a migration", eve=("eve.test", "Eve", other))

        feed = self.during_a_gap(feed, lambda: self.network.take_down(ada))
        # A gap has every author looked up again, which finds the handle that the stream missed.
        self.check(feed, "a takedown during a gap", ada=None, bob=("robert.test", "Bob", home))
        self.assertIn(("ada",), self.sql("select text from status"))
        feed = self.during_a_gap(feed, lambda: self.network.take_down(ada, False))
        self.check(feed, "a return during a gap", ada=("lovelace.test", "Ada L.", home))
        self.assertEqual(feed.stop(), 0, feed.output())
        varve("verify", f"{self.database}.archive")
