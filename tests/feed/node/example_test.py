# SPDX-License-Identifier: MIT OR Apache-2.0
"""examples/notify_likes.mjs and the guide's handler, against a running feed. `run` starts it."""

import os
import pathlib
import subprocess
import unittest

import pages
from evolving import CID, Evolving, OnPostgres, databases
from recording import wait_until

PACKAGES = pathlib.Path(os.environ["PACKAGES"])
POST, LIKE = "app.bsky.feed.post", "app.bsky.feed.like"


class AnyHandler:
    def command(self):
        return ["feed", self.stream.url, "--table", "posts", "--table", "likes", "--changes",
                "--history", "-o", self.db.target[-1], "--archive", self.archive,
                *self.network.options()]

    def words_of_handler(self):
        return [PACKAGES / "notify_likes.mjs", self.db.target[-1]]

    def start_handler(self):
        handler = subprocess.Popen(["node", *self.words_of_handler()], cwd=self.directory,
                                   stdout=subprocess.DEVNULL)
        self.addCleanup(handler.wait)
        self.addCleanup(handler.kill)
        return handler

    def await_notifications(self, count):
        wait_until(lambda: len(self.values("select 1 from notifications")) >= count)

    def test_each_live_like_notifies_once(self):
        bob = self.network.add_account(self.server)
        like = {"subject": {"uri": f"at://{self.ada.did}/{POST}/p", "cid": CID}}
        with self.network.unseen():
            self.ada.put(POST, "p", {"text": "hello"})
            bob.put(LIKE, "old", like)
        self.feed()
        self.assertEqual(self.values("select count(*) from varve_changes"), [2])
        self.start(*self.command())
        expected = set()
        for turn in range(3):
            handler = self.start_handler()
            wait_until(lambda: self.columns("notifications"))
            for number in range(600):
                bob.put(LIKE, f"{turn}-{number}", like)
                expected.add((f"at://{bob.did}/{LIKE}/{turn}-{number}", self.ada.did, bob.did))
            self.await_notifications(600 * turn + 1)
            self.assertIsNone(handler.poll())
            if turn < 2:
                handler.kill()
        wait_until(lambda: self.values("select count(*) from likes") == [1801])
        wait_until(lambda: not self.values("select 1 from varve_changes"))
        self.assertEqual(set(self.values("select * from notifications")), expected)

    def test_the_count_stays_exact(self):
        bob, cy = (self.network.add_account(self.server) for _ in range(2))
        first, second = (f"at://{self.ada.did}/{POST}/{key}" for key in "pq")

        def like(account, key, uri):
            account.put(LIKE, key, {"subject": {"uri": uri, "cid": CID}})

        def expect(*counts):
            self.feed()
            wait_until(lambda: not self.values("select 1 from varve_changes"))
            self.assertEqual(self.values("select likes from like_counts order by subject_uri"),
                             list(counts))

        self.feed()
        self.start_handler()
        like(bob, "a", first)
        like(bob, "again", first)
        like(cy, "a", first)
        expect(2)
        like(cy, "a", second)
        expect(1, 1)
        bob.set_status("deactivated")
        expect(0, 1)
        bob.set_status(None)
        cy.delete(LIKE, "a")
        expect(1, 0)
        bob.set_status("takendown")
        self.feed()
        bob.set_status("deleted")
        expect(0, 0)


class Example(AnyHandler):
    def test_it_may_start_before_the_feed(self):
        self.start_handler()
        wait_until(lambda: self.columns("notifications"))
        self.feed()
        self.ada.put(POST, "p", {"text": "hello"})
        self.ada.put(LIKE, "l", {"subject": {"uri": f"at://{self.ada.did}/{POST}/p", "cid": CID}})
        self.feed()
        self.await_notifications(1)


class Sqlite(Example, Evolving):
    pass


class Postgres(OnPostgres, Example, Evolving):
    @unittest.skipUnless(databases.PGBOUNCER, "pgbouncer is not installed")
    def test_it_gets_changes_through_a_pooler_that_drops_notifications(self):
        self.ada.put(POST, "p", {"text": "hello"})
        self.feed()
        like = {"subject": {"uri": f"at://{self.ada.did}/{POST}/p", "cid": CID}}
        port = self.enterContext(self.postgres.pooler())
        self.db.target[-1] += f"&port={port}"
        self.start_handler()
        wait_until(lambda: not self.values("select 1 from varve_changes"))
        for count in 1, 2:
            self.network.add_account(self.server).put(LIKE, "l", like)
            self.feed()
            self.await_notifications(count)


class Guide(AnyHandler, Evolving):
    def new_database(self, _):
        return super().new_database("posts")

    def words_of_handler(self):
        program = PACKAGES / "guide.mjs"
        program.write_text(pages.block("docs/guide/feed.md", "Act on each change", "js"))
        return [program]


if __name__ == "__main__":
    unittest.main()
