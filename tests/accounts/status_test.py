# SPDX-License-Identifier: MIT OR Apache-2.0
"""A feed's history on a network that has gone accounts, takedowns, and servers with quirks."""

import json
import shutil
import unittest

import mock_quirks
from application import NOTE, ApplicationTest
from mock_network import Answer, refusal
from mock_quirks import LIST, STATUS
from recording import varve, wait_until


def listing_requests(server):
    """All but those for an author's profile."""
    return [one for one in server.requests
            if one.query.get("collection") != "app.bsky.actor.profile"]


def requests_for(account):
    return [one for one in listing_requests(account.server) if account.did in one.query.values()]


class Statuses(ApplicationTest):
    def gaps(self):
        return self.sql("select count(*) from varve_gaps")[0]

    def missing(self):
        detail = json.loads(varve("info", "--json", self.archive).stdout)["detail"]
        return {one["did"]: one["reason"] for one in detail.get("missing_accounts", [])}

    def after_an_outage(self, code=0):
        self.outage()
        self.feed(code=code)
        return self.shown()

    def test_a_server_lifts_only_a_deactivation_and_its_own_takedown(self):
        paused, banned, _, blocked, moved = (self.account(key) for key in "pbarm")
        self.feed()
        paused.set_status("deactivated")
        blocked.announce("takendown")
        self.feed()
        banned.set_status("takendown")
        moved.set_status("takendown")
        blocked.status = "deactivated"  # must not replace the relay's takedown
        self.assertEqual((self.after_an_outage(), self.gaps()), (["a"], 0))
        self.assertEqual(len(self.sql("select * from note")), 5)
        moved.move_to(self.network.add_server())
        for account in paused, banned, blocked, moved:
            account.set_status(None)
        self.assertEqual((self.after_an_outage(), self.gaps()), (["a", "b", "p"], 0))
        shutil.rmtree(self.archive)  # only the database knows of the takedowns now
        self.feed()
        self.assertEqual(self.shown(), ["a", "b", "p"])

    def test_a_newer_event_wins(self):
        def answer_late(request):
            if request.method != STATUS or self.release.is_set():
                return None
            answer = mock_quirks.usual(self.server, request)
            self.hold(request)
            return answer

        back, away = self.account("back"), self.account("away")
        self.feed()
        away.set_status("deactivated")
        self.feed()
        back.set_status("deactivated")
        away.set_status(None)
        self.outage()
        self.server.hook = answer_late
        away.move_to(other := self.network.add_server())
        other.hook = lambda one: self.hold(one) if one.method == LIST else None
        feed = self.follow()
        feed.wait_for("asking the servers")
        wait_until(lambda: self.server.active and other.active)
        back.set_status(None)
        away.announce("takendown")
        wait_until(lambda: self.sql("select status from accounts where hidden") == ["takendown"])
        self.release.set()
        wait_until(lambda: self.gaps() == 0)
        self.assertEqual((feed.stop(), self.shown()), (0, ["back"]))
        self.assertNotIn("reportedBy", varve("cat", self.archive).stdout)

    def test_gone_accounts_hold_nothing_open_on_any_program(self):
        living, leaving, left = [], [], []
        for program in mock_quirks.PROGRAMS:
            server = self.network.add_server()
            server.hook = program(server)
            living += [self.account("a", "b", server=server) for _ in range(8)]
            leaving.append(self.account("leaving", server=server))
            left.append(self.account("left", server=server))  # a tenth
            left[-1].status = "deleted"
        left[0].has_ended = True
        self.assertNotIn("warning: the history", self.feed())
        self.assertEqual(set(self.missing()), {account.did for account in left})
        for account in living[::8]:
            account.delete(NOTE, "a")
        for account in leaving:
            account.set_status("deleted")
        leaving[0].has_ended = True
        self.assertEqual(self.after_an_outage(), ["a"] * 56 + ["b"] * 64)
        self.assertEqual(self.gaps(), 0)
        self.assertEqual(self.sql("select status from note join accounts using (did)"),
                         ["gone"] * 8)
        self.assertEqual(set(self.missing()), {account.did for account in left + leaving})

        for server in self.network.servers:
            server.requests.clear()
        leaving[1].status = None
        leaving[2].server.hook = lambda _: refusal("Unavailable")  # it stays gone
        self.feed()
        self.assertEqual(self.shown().count("leaving"), 1)
        # A plain 404 might be the fault of a proxy.
        self.assertEqual([account for account in left if requests_for(account)],
                         [left[mock_quirks.PROGRAMS.index(mock_quirks.millipds)]])

    def test_a_directory_that_knows_nobody_hides_nothing(self):
        for key in "ab":
            self.account(key)
        self.feed()
        self.network.directory.hook = lambda _: Answer({"message": "DID not registered"}, 404)
        self.assertEqual((self.after_an_outage(code=75), self.gaps()), (["a", "b"], 1))
        self.assertIn("check --plc", self.missing().popitem()[1])

    def test_a_web_servers_page_hides_nothing(self):
        self.account("a")
        self.feed()
        self.server.hook = lambda _: Answer(b"<html>Not Found</html>", 404)
        self.assertEqual((self.after_an_outage(code=75), self.gaps()), (["a"], 1))

    def test_an_unknown_method_hides_nothing(self):
        self.account("a")
        self.feed()
        self.server.hook = lambda _: refusal("XRPCNotSupported", 404)
        self.assertEqual((self.after_an_outage(code=75), self.gaps()), (["a"], 1))

    def test_a_404_hides_no_account_that_its_server_has_called_active(self):
        ada = self.account("a")
        self.feed()
        active = Answer({"did": ada.did, "active": True})
        self.server.hook = lambda one: active if one.method == STATUS else Answer(b"", 404)
        self.assertEqual((self.after_an_outage(code=75), self.gaps()), (["a"], 1))

    def test_an_account_that_has_returned_is_missing_while_its_server_fails(self):
        self.account("a")
        away = self.account("b", server=self.network.add_server())
        away.status = "deactivated"
        self.feed()
        self.assertIn("deactivated", self.missing()[away.did])
        away.server.hook = lambda _: refusal("Unavailable")
        away.set_status(None)
        self.feed(code=75)
        self.assertIn("Unavailable", self.missing()[away.did])

    def test_an_incomplete_listing_adds_records_and_deletes_none(self):
        self.define("org.example.tag")
        self.server.hook = mock_quirks.arroba(self.server)
        ada = self.account("z")
        self.feed()
        ada.delete(NOTE, "z")
        for number in range(250):
            ada.put(NOTE, f"k{number:03}", {"text": "k"} | ({"broken": 1} if number == 9 else {}))
        ada.put("org.example.tag", "t", {"text": "t"})
        self.assertEqual((self.after_an_outage(code=75), self.gaps()), (["k"] * 240 + ["z"], 1))
        self.assertEqual(self.sql("select text from tag"), ["t"])

    def test_a_collection_that_is_listed_as_empty_loses_nothing(self):
        ada = self.account("a")
        self.feed()
        ada.put("org.example.other", "o", {})  # only a newer revision can show a deletion
        self.server.hook = mock_quirks.arroba(self.server, unsupported=[NOTE])
        self.assertEqual(self.after_an_outage(code=75), ["a"])

    def test_sixteen_types_cost_four_requests_and_miss_no_deletion(self):
        for number in range(15):
            self.define(f"org.example.type{number}")
        ada, bob = self.account("a"), self.account("b", server=self.network.add_server())
        bob.server.hook = lambda one: (refusal("InvalidRequest")
                                       if one.method == "repo.describeRepo" else None)
        self.feed()
        self.assertEqual((self.shown(), len(requests_for(ada))), (["a", "b"], 4))
        shutil.rmtree(self.archive)  # only the database has that collection now
        with self.network.unseen():
            ada.delete(NOTE, "a")
        self.feed()
        self.assertEqual(self.shown(), ["b"])

    def test_an_unknown_writer_is_listed_once_within_the_limit(self):
        ada, bob, cyd, dan = (self.account(key) for key in "abcd")
        bob.is_dormant = cyd.is_dormant = dan.is_dormant = True
        self.feed()
        self.server.requests.clear()
        bob.put(NOTE, "b2", {"text": "b2"})
        self.deliver()
        varve("feed", self.stream.url, "-o", self.database, "--app", self.lexicons,
              "--catch-up")
        cyd.put(NOTE, "c2", {"text": "c2"})
        self.feed()
        self.assertEqual(self.shown(), ["a", "b", "b2", "c", "c2"])
        self.server.requests.clear()
        for account in ada, bob, dan:
            account.put(NOTE, "x", {"text": "x"})
        self.assertIn("--max-accounts", self.feed("--max-accounts", 3))
        self.assertEqual(listing_requests(self.server), [])
        self.feed("--max-accounts", 3)
        self.feed()
        self.assertIn("d", self.shown())

    def test_a_writer_is_not_gone_for_long_after_one_404(self):
        self.account("a")
        self.feed()
        bob = self.account("b")
        answers = [Answer({"message": "DID not registered"}, 404)]
        self.network.directory.hook = lambda one: (answers.pop()
                                                   if answers and one.method == bob.did else None)
        bob.put(NOTE, "c", {"text": "c"})
        self.feed()
        self.assertEqual((self.shown(), answers), (["a", "b", "c"], []))


if __name__ == "__main__":
    unittest.main()
