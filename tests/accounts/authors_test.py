# SPDX-License-Identifier: MIT OR Apache-2.0
"""The table `authors` of `varve feed --app`."""

import contextlib
import pathlib
import re
import subprocess
import sys
import unittest

from application import NOTE, ApplicationTest
from mock_network import Answer, refusal
from recording import PATIENCE_S, varve, wait_until

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "exports"))
import databases  # noqa: E402

PROFILE = "app.bsky.actor.profile"
AVATAR = "bafkreibme22gw2h7y2h7tg2fhqotaqjucnbc24deqo72b6mkl2egezxhvy"
MINUTE_US = 60 * 10**6


class Authors(ApplicationTest):
    def words(self):
        return ["--app", self.lexicons, "--handle-resolver", self.network.resolver.url,
                *self.network.options()]

    def author(self, name, server=None):
        account = self.account(name, server=server)
        with self.network.unseen():
            account.set_handle(f"{name}.example.org")
            account.put(PROFILE, "self", {"displayName": name.title()})
        return account

    def names(self, account):
        rows = self.sql(f"select handle, display_name from authors where did = '{account.did}'")
        return rows[0] if rows else None

    def wait_for(self, feed, account, names):
        wait_until(lambda: feed.check_running() or self.names(account) == names, names)

    def age(self, minutes):
        self.sql(f"update varve_author_checks set due_us = due_us - {minutes * MINUTE_US}, "
                 f"asked_us = asked_us - {minutes * MINUTE_US}")

    def test_the_manual(self):
        page = (pathlib.Path(__file__).parents[2] / "docs/guide/feed.md").read_text()
        lexicon, session = re.findall(r"```(?:sh|console)\n(.*?)```", page, re.DOTALL)[:2]
        feed, query = re.findall(r"^\$ (.*)", session, re.MULTILINE)
        for name, status, key in ("ada", "🙂", "3mptb22222222"), ("bob", "🌊", "3mptb22222223"):
            account = self.author(name)
            with self.network.unseen():
                account.put("xyz.statusphere.status", key, {
                    "status": status, "createdAt": f"2026-07-04T12:00:0{key[-1]}Z"})
        here = {"cwd": self.directory, "check": True, "timeout": PATIENCE_S}
        (self.lexicons / f"{NOTE}.json").unlink()
        subprocess.run(lexicon, shell=True, **here)
        self.assertRegex(feed, r"^varve feed https://\S+ --app lexicons -o app.db --catch-up$")
        self.feed()
        rows = self.sql(query.split('"')[1])
        self.assertEqual(["|".join(row) for row in rows], session.splitlines()[-2:])

    def test_only_a_confirmed_handle_and_a_bounded_profile_are_stored(self):
        ada, liar, large, bare = map(self.author, ("ada", "liar", "large", "bare"))
        with self.network.unseen():
            ada.set_handle("Ada.Example.org")
            ada.put(PROFILE, "self", {"displayName": "A\0da", "description": "é" * 256, "avatar": {
                "$type": "blob", "ref": {"$link": AVATAR}, "mimeType": "image/png", "size": 9}})
            liar.set_handle("ada.example.org", is_owner=False)
            large.set_handle("a&b=c.example.org")
            large.put(PROFILE, "self", {"displayName": "x" * 65, "avatar": {"cid": "<script>"},
                                        "description": "e" + "\u0301" * 1280})
            bare.delete(PROFILE, "self")
            self.author("silent").delete(NOTE, "silent")
        self.feed()
        url = self.server.url
        self.assertCountEqual(self.sql("select * from authors"), [
            (ada.did, "ada.example.org", "A\ufffdda", "é" * 256, AVATAR, url),
            (liar.did, None, "Liar", None, None, url), (large.did, None, None, None, None, url),
            (bare.did, "bare.example.org", None, None, None, url)])
        self.assertFalse([one for one in self.server.requests if "identity" in one.method])
        self.assertLessEqual(self.server.most_active, 3)

    def test_events_refresh_and_remove_rows(self):
        ada, bob, cyd = map(self.author, ("ada", "bob", "cyd"))
        self.feed()
        self.sql("create table pins (did text references authors (did))")
        self.sql(f"insert into pins values ('{cyd.did}')")
        feed = self.follow()
        bob.set_handle("ada.example.org")  # she has no event
        self.wait_for(feed, bob, ("ada.example.org", "Bob"))
        self.assertEqual(self.names(ada), (None, "Ada"))
        for status in "takendown", "deleted":
            bob.set_status(status)
            wait_until(lambda: "bob" not in self.shown())
            self.assertIsNone(self.names(bob))
            bob.set_status(None)
            bob.put(NOTE, "bob", {"text": "bob"})
            self.wait_for(feed, bob, ("ada.example.org", "Bob"))
        ada.delete(NOTE, "ada")
        self.wait_for(feed, ada, None)
        cyd.set_status("takendown")
        self.wait_for(feed, cyd, (None, None))
        self.assertEqual(feed.stop(), 0)

        bob.set_status("deactivated")  # a run that asks nobody removes the row too
        self.deliver()
        varve("feed", self.stream.url, "-o", self.database, "--app", self.lexicons, "--catch-up")
        self.assertIsNone(self.names(bob))

    def test_a_write_refreshes_after_ten_minutes_and_a_week_without_one(self):
        ada, bob = map(self.author, ("ada", "bob"))
        self.feed()
        for account in ada, bob:
            account.put(PROFILE, "self", {"displayName": "New"})
        for minutes, names in (9, ["Ada", "Bob"]), (2, ["New", "Bob"]), (7 * 1440, ["New", "New"]):
            self.age(minutes)
            ada.put(NOTE, "more", {"text": str(minutes)})
            self.feed()
            self.assertEqual([self.names(ada)[1], self.names(bob)[1]], names)

    def test_an_outage_keeps_values_and_an_absence_clears_them(self):
        ada = self.author("ada")
        self.feed()
        for services in (self.network.directory,), (self.network.resolver, self.server):
            for answer in refusal("Unavailable", 500), Answer(b"<html>", 404):
                for service in services:
                    service.hook = lambda _, given=answer: given
                self.age(7 * 1440)
                self.assertIn("a handle cannot be checked", self.feed())
                self.assertEqual(self.names(ada), ("ada.example.org", "Ada"))
            for service in services:
                service.hook = lambda _: None
        self.network.handles.clear()
        ada.delete(PROFILE, "self")
        self.feed()
        self.assertEqual(self.names(ada), (None, None))

    def test_a_hanging_host_delays_neither_rows_nor_handles(self):
        ada = self.author("ada")
        self.server.hook = lambda one: self.hold(one) if PROFILE in one.query.values() else None
        feed = self.follow()
        feed.wait_for("fetched the history")
        wait_until(lambda: self.sql("select name from sqlite_master where name = 'authors'"))
        self.wait_for(feed, ada, ("ada.example.org", None))
        self.network.resolver.hook = self.hold
        ada.set_handle("new.example.org")
        ada.put(NOTE, "b", {"text": "b"})
        self.wait_for(feed, ada, (None, None))
        wait_until(lambda: self.shown() == ["ada", "b"])
        self.release.set()
        self.wait_for(feed, ada, ("new.example.org", "Ada"))

    def test_one_hanging_handle_holds_up_no_other(self):
        for name in "ada", "bob", "cyd":
            self.author(name)
        resolver = self.network.resolver
        resolver.hook = lambda one: (self.hold(one) if one.query == resolver.requests[0].query
                                     else None)
        self.follow()
        wait_until(lambda: resolver.requests)
        wait_until(lambda: self.sql("select count(handle) from authors") == [2])
        self.assertEqual(len(resolver.requests), 3)  # the first has not timed out

    def test_an_endless_rate_limit_fails_the_lookups(self):
        ada, *_ = [self.author(f"user{number}") for number in range(30)]
        limit = refusal("RateLimitExceeded", 429, {"Retry-After": 3600})
        self.network.resolver.hook = lambda _: limit
        self.server.hook = lambda one: limit if PROFILE in one.query.values() else None
        said = self.feed()
        self.assertIn("a handle cannot be checked", said)
        self.assertIn("could not look up 30 authors", said)
        self.assertEqual(self.names(ada), (None, None))

    def test_the_profile_of_an_inactive_account_is_no_failure(self):
        ada = self.author("ada")
        inactive = refusal("RepoTakendown")
        self.server.hook = lambda one: inactive if PROFILE in one.query.values() else None
        self.assertNotIn("could not look up", self.feed())
        self.server.hook = lambda _: None
        self.feed()
        self.assertEqual(self.names(ada), ("ada.example.org", "Ada"))

    def test_a_rate_limit_is_waited_out(self):
        for number in range(20):
            self.author(f"user{number}")
        resolver = self.network.resolver
        limit = refusal("RateLimitExceeded", 429, {"Retry-After": 0})
        resolver.hook = lambda _: limit if 2 < len(resolver.requests) < 22 else None
        self.assertNotIn("could not look up", self.feed())
        self.assertEqual(self.sql("select count(handle) from authors"), [20])

    def test_a_gap_makes_all_authors_due(self):
        ada, bob = map(self.author, ("ada", "bob"))
        self.feed()
        ada.set_handle("new.example.org")
        bob.set_handle("ada.example.org")
        self.outage()
        self.feed()
        self.assertEqual([self.names(ada)[0], self.names(bob)[0]],
                         ["new.example.org", "ada.example.org"])

    def test_an_unconfirmed_claim_is_checked_again(self):
        ada = self.author("ada")
        self.network.handles.clear()
        self.assertNotIn("could not look up", self.feed())
        self.assertEqual(self.names(ada), (None, "Ada"))
        self.network.handles[ada.handle] = ada.did
        self.feed()
        self.assertEqual(self.names(ada), ("ada.example.org", "Ada"))

    def test_an_added_resolver_is_used_and_an_emptied_table_returns(self):
        ada = self.author("ada")
        self.assertIn("pass --handle-resolver", varve(
            "feed", self.stream.url, "-o", self.database, "--app", self.lexicons, "--catch-up",
            *self.network.options()).stderr)
        self.assertEqual((self.names(ada), self.network.resolver.requests), ((None, "Ada"), []))
        for statement in "select 1", "drop table authors", "delete from authors":
            self.sql(statement)
            self.feed()
            self.assertEqual(self.names(ada), ("ada.example.org", "Ada"), statement)

    def test_a_record_may_have_a_foreign_key_to_its_author(self):
        self.feed()
        self.sql("alter table note add column author as (did) references authors (did)")
        ada, bob = self.account(), self.account()
        ada.put(NOTE, "a", {"text": "ada's"})
        bob.put(NOTE, "b", {"text": "bob's"})
        bob.set_status("deactivated")
        self.feed()
        self.assertEqual(self.sql("select count(*) from note"), [2])
        self.assertEqual(self.shown(), ["ada's"])
        self.assertEqual(self.sql("select did from authors where pds is not null"), [ada.did])

    def test_a_trigger_alone_makes_no_hidden_account_an_author(self):
        self.feed()
        self.sql("create table seen (did text)")
        self.sql("create trigger watch after insert on note begin select 1; end")
        self.sql("create trigger greet after insert on authors "
                 "begin insert into seen values (new.did); end")
        ada, bob = self.account(), self.account()
        bob.set_status("deactivated")
        ada.put(NOTE, "a", {"text": "ada's"})
        bob.put(NOTE, "b", {"text": "bob's"})
        self.feed()
        self.assertEqual(self.sql("select count(*) from note"), [2])
        self.assertEqual(self.sql("select did from seen"), [ada.did])

    @unittest.skipUnless(databases.INITDB, "PostgreSQL is not installed")
    def test_in_postgres(self):
        database = self.enterContext(contextlib.closing(databases.Server())).database()
        self.database, self.sql = database.url, database.rows
        ada, bob, cyd, dan = everyone = list(map(self.author, ("ada", "bob", "cyd", "dan")))
        self.feed("--archive", self.archive)
        database.run("create table pins (did text references authors (did));"
                     f"insert into pins values ('{dan.did}')")
        self.assertEqual(self.names(cyd), ("cyd.example.org", "Cyd"))
        cyd.set_status("takendown")
        dan.set_status("deleted")
        self.outage()
        bob.put(PROFILE, "self", {"displayName": "B\0b"})
        bob.set_handle("ada.example.org")
        ada.put(NOTE, "more", {"text": "more"})
        self.feed("--archive", self.archive)
        self.assertEqual(list(map(self.names, everyone)),
                         [(None, "Ada"), ("ada.example.org", "B\ufffdb"), None, (None, None)])

    def test_the_name_is_not_taken_from_the_application(self):
        self.sql("create table authors (name text)")
        self.assertIn("--prefix", self.feed(code=73))
        self.define("org.example.authors")
        self.assertIn("NAME=org.example.authors", self.feed("--prefix", "at_", code=64))


if __name__ == "__main__":
    unittest.main()
