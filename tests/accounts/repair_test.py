# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a feed asks the accounts' servers unprompted: a doubted status, the application's own rows,
and the history of a new record type."""

import time
import unittest

from application import NOTE, ApplicationTest
from mock_network import refusal
from recording import wait_until

BADGE, MEMO = "net.example.badge", "org.example.memo"


class App(ApplicationTest):
    def words(self):
        return ["--app", self.lexicons, *self.network.options()]


class DeactivatedWriter(App):
    def setUp(self):
        super().setUp()
        self.ada = self.account("old")
        self.feed()
        self.server.requests.clear()

    def questions(self):
        return sum(one.method == "sync.getRepoStatus" for one in self.server.requests)

    def test_a_deactivated_account_that_writes_is_shown_if_its_server_agrees(self):
        self.ada.announce("deactivated")
        self.feed()
        self.assertEqual((self.shown(), self.questions()), ([], 0))
        self.ada.put(NOTE, "new", {"text": "new"})
        self.feed()
        self.assertEqual((self.shown(), self.questions()), (["new", "old"], 1))
        self.ada.announce("deactivated")
        self.ada.delete(NOTE, "old")
        self.feed()
        self.assertEqual((self.shown(), self.questions()), (["new"], 2))

    def test_a_write_before_the_deactivation_raises_no_doubt(self):
        self.ada.put(NOTE, "new", {"text": "new"})
        self.ada.announce("deactivated")
        self.feed()
        self.assertEqual((self.shown(), self.questions()), ([], 0))

    def test_a_write_does_not_end_a_takedown(self):
        self.ada.announce("takendown")
        self.ada.put(NOTE, "new", {"text": "new"})
        self.assertNotIn("has written", self.feed())
        self.assertEqual((self.shown(), self.questions()), ([], 0))

    def test_a_server_that_confirms_the_status_is_not_asked_at_each_write(self):
        self.follow()
        self.ada.set_status("deactivated")
        began = time.monotonic()
        while self.questions() < 3:
            self.ada.put(NOTE, "new", {"text": str(time.monotonic())})
            time.sleep(0.25)
        self.assertGreater(time.monotonic() - began, 2.5)
        self.assertEqual(self.shown(), [])
        self.ada.status = None
        self.ada.put(NOTE, "new", {"text": "new"})
        wait_until(lambda: self.shown() == ["new", "old"])

    def test_a_busy_feed_finds_stored_and_new_deactivations(self):
        bob, busy = self.account("bob"), self.account("busy")
        self.feed()
        self.ada.announce("deactivated")
        self.feed()
        self.follow()
        with self.network.lock, self.network.unseen() as burst:
            for number in range(3000):
                busy.put(NOTE, "busy", {"text": str(number)})
        self.network.events.extend(burst)
        wait_until(lambda: "2999" in self.shown())
        bob.announce("deactivated")
        wait_until(lambda: self.shown() == ["2999"])
        for account in self.ada, bob:
            account.put(NOTE, "new", {"text": "new"})
        wait_until(lambda: self.shown() == ["2999", "bob", "new", "new", "old"])

    def test_a_feed_that_may_not_ask_warns(self):
        self.words = lambda: ["--app", self.lexicons, "--prefix", "plain_",
                              "--archive", self.directory / "plain"]
        self.feed()
        self.ada.announce("deactivated")
        for key in "ab":
            self.ada.put(NOTE, key, {"text": key})
        self.assertEqual(self.feed().count(f"warning: {self.ada.did} has written"), 1)
        self.assertEqual(self.questions(), 0)


class OptimisticRows(App):
    def setUp(self):
        super().setUp()
        self.ada = self.account("old")
        self.feed()

    def insert(self, key, account=None):
        did = (account or self.ada).did
        self.sql(f"insert into note (uri, did, text) values ('at://{did}/{NOTE}/{key}', '{did}', "
                 f"'{key}')")

    def write_and_regret(self, key, account=None):
        (account or self.ada).put(NOTE, key, {"text": key})
        self.insert(key, account)
        (account or self.ada).delete(NOTE, key)

    def test_a_gaps_listing_removes_an_own_row_whose_record_is_gone(self):
        self.ada.put(NOTE, "kept", {"text": "kept"})
        self.insert("kept")
        self.write_and_regret("gone")
        newcomer = self.account()
        newcomer.is_dormant = True
        self.write_and_regret("only", newcomer)
        self.outage()
        self.assertNotIn("open gap", self.feed())
        self.assertEqual(self.shown(), ["kept", "old"])

    def test_a_row_that_changes_during_the_listing_stays(self):
        with self.network.unseen():
            self.write_and_regret("gone")
            self.write_and_regret("confirmed")

        def meanwhile(request):
            if request.method == "repo.listRecords" and "late" not in self.shown():
                self.insert("late")
                self.sql("update note set cid = 'own' where text = 'confirmed'")

        self.server.hook = meanwhile
        self.feed("--refetch", "all")
        self.assertEqual(self.shown(), ["confirmed", "late", "old"])

    def test_only_a_complete_listing_removes_an_own_row(self):
        with self.network.unseen():
            self.write_and_regret("gone")
        self.server.hook = lambda request: refusal("Broken") if "cursor" in request.query else None
        self.feed("--refetch", "all", code=75)
        self.assertEqual(self.shown(), ["gone", "old"])
        self.server.hook = lambda request: None
        self.feed()
        self.assertEqual(self.shown(), ["old"])

    def test_a_first_write_leaves_the_accounts_other_own_rows(self):
        bob = self.account()
        self.insert("pending", bob)
        bob.put(NOTE, "new", {"text": "new"})
        self.assertIn("fetched the history of 1 account", self.feed())
        self.assertEqual(self.shown(), ["new", "old", "pending"])


class PopularType(App):
    LIMIT = ("--max-accounts", 3)

    def setUp(self):
        super().setUp()
        self.ada = self.account("old")
        self.fans = [self.account() for _ in range(4)]
        with self.network.unseen():
            self.ada.put(MEMO, "old", {"text": "memo"})
            for fan in self.fans:
                fan.put(BADGE, "old", {"text": "badge"})

    def gaps(self):
        return self.sql("select description from varve_gaps")

    def test_a_popular_type_goes_without_a_history(self):
        self.feed(*self.LIMIT)
        self.define(BADGE)
        self.define(MEMO)
        self.feed(*self.LIMIT)
        for fan in self.fans:
            fan.put(BADGE, "new", {"text": "new"})
        self.account("earlier").put(NOTE, "new", {"text": "new"})
        said = self.feed(*self.LIMIT)
        self.assertEqual(said.count(f"warning: {BADGE} has more accounts"), 1)
        self.assertIn("1 open gap", said)
        self.assertEqual(self.gaps(), [f"too many accounts to fetch the history of {BADGE}"])
        self.assertEqual(self.sql("select text from memo"), ["memo"])
        self.assertEqual(self.sql("select text from badge"), ["new"] * 4)
        self.assertEqual(self.shown(), ["earlier", "new", "old"])
        self.ada.delete(NOTE, "old")
        self.outage()
        self.assertIn(f"stays a gap for {BADGE}", self.feed(*self.LIMIT))
        self.assertEqual(self.shown(), ["earlier", "new"])
        self.assertNotIn("open gap", self.feed())
        self.assertEqual((self.sql("select count(*) from badge"), self.gaps()), ([8], []))

    def test_the_gap_of_a_popular_type_can_be_accepted(self):
        self.feed(*self.LIMIT)
        self.define(BADGE)
        self.assertIn("1 open gap", self.feed(*self.LIMIT))
        (self.lexicons / f"{BADGE}.json").unlink()
        self.assertIn("1 open gap", self.feed(*self.LIMIT))
        for options in (["--accept-gaps"], []):
            self.assertNotIn("gap", self.feed(*self.LIMIT, *options))
            self.assertEqual(self.gaps(), [])

    def test_a_first_start_and_history_refuse_a_popular_type(self):
        self.define(BADGE)
        for _ in range(2):
            self.assertIn("more than 3 accounts", self.feed(*self.LIMIT, code=64))
        self.words = lambda: [*App.words(self), "--prefix", "b_", "--archive", self.directory / "b"]
        self.feed(*self.LIMIT, "--table", "note")
        self.assertIn("more than 3 accounts", self.feed(*self.LIMIT, "--history", code=64))


if __name__ == "__main__":
    unittest.main()
