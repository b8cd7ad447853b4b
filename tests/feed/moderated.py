# SPDX-License-Identifier: MIT OR Apache-2.0
"""A feed of posts whose mock directory resolves a labeler's DID to loopback, and what it must do
with any labeler. Its stream is on loopback too, so it follows no labeler by default."""

from evolving import Evolving
from mock_labeler import MockLabeler, stamp
from mock_network import Answer
from recording import varve, wait_until

POST = "app.bsky.feed.post"
LABELER = "did:plc:labelerlabelerlabeler234"


class Moderated(Evolving):
    def setUp(self):
        super().setUp()
        self.bob = self.network.add_account(self.server)
        self.labelers = {}
        self.network.directory.hook = self.resolve

    def new_labeler(self, did):
        return self.listen(MockLabeler(did))

    def add_labeler(self, did=LABELER):
        self.labelers[did] = self.new_labeler(did)
        return self.labelers[did]

    def resolve(self, request):
        if labeler := self.labelers.get(request.method):
            return Answer({"id": request.method, "service": [{
                "id": "#atproto_labeler", "type": "AtprotoLabeler",
                "serviceEndpoint": labeler.url}]})
        return None

    def command(self, db=None, archive=None):
        hosts = [f"--trust-host=127.0.0.1:{one.port}" for one in self.labelers.values()]
        return ["feed", self.stream.url, "--table", "posts", "--changes", "--timeout", "3s",
                "-o", (db or self.db).target[-1], "--archive", archive or self.archive,
                *self.network.options(), *hosts]

    def post(self, account, *keys):
        """Each has its key as its text. Returns the URI of the last."""
        for key in keys:
            account.put(POST, key, {"text": key})
        return f"at://{account.did}/{POST}/{keys[-1]}"

    def shown(self, db=None):
        return sorted(text for (text,) in (db or self.db).rows("select text from active_posts"))

    def await_shown(self, feed, expected):
        wait_until(lambda: self.shown() == expected or feed.check_running(), expected, 0.2)

    def changes(self):
        """Those since the last call: the action, the record's key or the account, and `live`."""
        rows = self.db.rows("select id, action, coalesce(uri, did) as subject, live "
                            "from varve_changes order by id")
        self.db.run(f"delete from varve_changes where id <= {rows[-1][0] if rows else 0}")
        return sorted((action, subject.split("/")[-1], bool(live))
                      for _, action, subject, live in rows)

    def verify(self):
        run = varve("verify", self.archive)
        return run.stdout + run.stderr


class AnyLabeler:
    def test_it_follows_labels_negations_expiry_restarts_and_a_reset(self):
        labeler = self.add_labeler()
        self.feed()
        a, b, c = (self.post(self.ada, key) for key in "abc")
        self.post(self.bob, "d")
        labeler.label(a)
        labeler.label(b, "spam")
        self.feed()
        self.assertEqual(len(self.changes()), 4)

        # A new labeler is read from its start.
        self.feed("--labeler", LABELER)
        self.assertEqual((self.shown(), self.changes()), (list("bcd"), [("delete", "a", False)]))

        # The option is stored.
        feed = self.start(*self.command())
        labeler.label(self.bob.did, "!suspend")
        labeler.label(b, "!hide", cid="bafyreiclp443lavogvhj3d2ob2cxbfuscni2k5jk7bebjzg7khl3esabwq")
        labeler.label(b)
        self.await_shown(feed, ["c"])
        self.assertEqual(self.changes(), [("delete", "b", True), ("hide", self.bob.did, True)])
        labeler.label(b, neg=True)  # its other label stays
        labeler.label(a, neg=True, src="did:web:stranger.example.org")
        labeler.label(self.bob.did, "!suspend", neg=True)
        self.await_shown(feed, list("cd"))
        self.assertEqual(self.changes(), [("show", self.bob.did, False)])
        feed.wait_for("a label of another source")

        # A label can precede its record, and can expire.
        labeler.label(f"at://{self.ada.did}/{POST}/e", exp=stamp(3600))
        wait_until(lambda: self.values("select 1 from varve_labels where expires_at is not null"))
        self.post(self.ada, "e", "f")
        self.await_shown(feed, list("cdf"))
        self.assertEqual(self.changes(), [("create", "f", True)])
        labeler.label(f"at://{self.ada.did}/{POST}/e", exp=stamp(2))
        self.await_shown(feed, list("cdef"))
        self.assertEqual(self.changes(), [("create", "e", False)])

        # Records arrive while the labeler is down, and its labels once it is back.
        labeler.stop()
        g = self.post(self.ada, "g")
        self.await_shown(feed, list("cdefg"))
        feed.wait_for("cannot be followed")
        labeler.start()
        labeler.label(g)
        self.await_shown(feed, list("cdef"))
        self.assertEqual(self.changes(), [("create", "g", True), ("delete", "g", True)])
        feed.stop()
        labeler.label(c)
        labeler.label(a, neg=True)
        self.feed()
        self.assertEqual(self.shown(), list("adef"))
        self.assertEqual(self.changes(), [("create", "a", False), ("delete", "c", True)])

        # After a reset, only the labels that the labeler still has stay, and the application's.
        self.db.run(f"insert into varve_labels (src, uri) values ('app', '{g}')")
        labeler.stop()
        labeler.start(is_empty=True)
        labeler.label(c)
        labeler.label(a)
        self.assertIn("reading all its labels again", self.feed())
        self.assertEqual(self.shown(), list("bdef"))
        self.assertEqual(self.changes(), [("create", "b", False), ("delete", "a", False)])
        self.assertEqual(sorted(self.values("select src, uri from varve_labels")),
                         [("app", g), (LABELER, a), (LABELER, c)])

        # A database that is loaded from the archive needs no labeler for them.
        labeler.stop()
        again = self.new_database("again")
        self.assertIn("cannot be followed", self.feed(db=again, code=75))
        self.assertEqual(self.shown(again), list("bdefg"))
