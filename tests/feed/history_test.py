# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --history` on loopback, against mocks of the accounts' servers."""

import contextlib
import json
import pathlib
import shutil
import sqlite3
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "accounts"))
from mock_network import Network, refusal  # noqa: E402
from mock_stream import Stream  # noqa: E402
from recording import PATIENCE_S, RecordTest, varve, wait_until  # noqa: E402

POST, LIKE = "app.bsky.feed.post", "app.bsky.feed.like"
WEEK_US = 7 * 86400 * 10**6


class History(RecordTest):
    def setUp(self):
        super().setUp()
        self.network = self.enterContext(Network())
        self.ada, self.bob = (self.network.add_account(self.network.add_server()) for _ in range(2))
        for account, keys in ((self.ada, "abc"), (self.bob, "x")):
            for key in keys:
                account.put(POST, key, {"text": key})
            account.put(LIKE, "like", {})
        self.stream = self.listen(Stream(self.network))
        self.database = self.directory / "app.db"
        self.archive = self.directory / "app.db.archive"

    def feed(self, *options, code=0):
        return varve("feed", self.stream.url, "-o", self.database, "--table", "posts", "--catch-up",
                     *options, code=code).stderr

    def history(self, *options, code=0):
        return self.feed("--history", *self.network.options(), *options, code=code)

    def sql(self, text):
        with contextlib.closing(sqlite3.connect(self.database)) as database, database:
            return [row[0] for row in database.execute(text)]

    def posts(self):
        return "".join(self.sql("select text from posts order by 1"))

    def keep_us(self):
        return json.loads((self.archive / "varve-feed.json").read_text())["keep_us"]

    def test_an_added_account_and_table_get_their_records(self):
        members = self.directory / "members"
        members.write_text(self.ada.did)
        self.assertIn("the servers of 1 account ", self.history("--did-file", members))
        self.assertEqual((self.posts(), self.bob.server.requests), ("abc", []))
        members.write_text(f"{self.ada.did}\n{self.bob.did}\n")
        options = ["--did-file", members, "--table", "likes"]
        self.history(*options)
        self.assertEqual((self.posts(), self.sql("select count(*) from likes")), ("abcx", [2]))
        self.ada.server.requests.clear()
        self.history(*options)
        self.assertEqual(self.ada.server.requests, [])
        self.feed(*options)
        self.assertIsNone(self.keep_us())

    def test_a_running_application_gets_its_history_within_the_limit(self):
        self.assertIn("--relay", self.feed("--history", "--plc", self.network.directory.url,
                                           code=64))
        self.assertFalse(self.archive.exists())
        self.feed()
        self.ada.put(POST, "d", {"text": "d"})
        self.assertIn("--max-accounts", self.history("--max-accounts", 1, code=64))
        self.feed()
        self.assertEqual((self.posts(), self.keep_us(), self.ada.server.requests),
                         ("d", WEEK_US, []))
        self.sql("delete from posts")
        self.history()
        self.assertEqual((self.posts(), self.keep_us()), ("abcx", None))

    def test_a_lost_archive_revives_no_row_and_hides_no_deletion(self):
        self.history()
        self.sql("delete from posts where text = 'a'")
        shutil.rmtree(self.archive)
        with self.network.unseen():
            self.ada.delete(POST, "b")
            self.ada.put(POST, "d", {"text": "d"})
            self.bob.delete(POST, "x")
        self.bob.is_dormant = True  # only the database knows of this account
        self.bob.server.hook = lambda _: refusal("InternalServerError", 500)
        self.assertIn("1 open gap", self.history(code=75))
        self.assertEqual((self.posts(), self.sql("select count(*) from varve_gaps")), ("cdx", [1]))
        self.assertIn("1 open gap", self.feed())
        self.bob.server.hook = lambda _: None
        self.history()
        self.assertEqual((self.posts(), self.sql("select count(*) from varve_gaps")), ("cd", [0]))

    def test_the_database_shows_a_stale_server_and_a_gap_can_be_accepted(self):
        self.history()
        old_rev = self.ada.rev
        self.ada.put(POST, "d", {"text": "d"})
        self.bob.set_status("takendown")
        self.history()
        shutil.rmtree(self.archive)
        self.stream = self.listen(Stream(self.network))
        self.assertNotIn("open gap", self.history())  # the database hides that account
        shutil.rmtree(self.archive)
        del self.ada.records[POST]["d"]
        self.ada.records[POST]["a"] = {"$type": POST, "text": "an old version"}
        self.ada.rev = old_rev
        self.assertRegex(self.history(code=75), "(?s)is stale.*1 open gap")
        self.assertEqual(self.posts(), "abcdx")
        self.feed("--accept-gaps")
        self.assertEqual(self.sql("select count(*) from varve_gaps"), [0])

    def test_accepting_a_gap_gives_up_on_its_missing_accounts(self):
        self.history()
        shutil.rmtree(self.archive)
        self.bob.server.hook = lambda _: refusal("InternalServerError", 500)
        self.assertIn("the history of 1 account is missing", self.history("--accept-gaps"))
        self.assertEqual(self.sql("select count(*) from varve_gaps"), [0])

    def test_it_fetches_one_account_again(self):
        self.history()
        self.sql("delete from posts where text = 'a'")
        with self.network.unseen():
            self.ada.delete(POST, "b")
            self.ada.put(POST, "d", {"text": "d"})
        self.assertIn("needs --history", self.feed("--refetch", self.ada.did, code=64))
        self.assertIn("by itself", self.history("--refetch", "gaps", code=64))
        self.bob.server.requests.clear()
        self.history("--refetch", self.ada.did)
        self.assertEqual((self.posts(), self.bob.server.requests), ("cdx", []))

    def test_the_recorders_refetch_keeps_the_feeds_collections(self):
        self.history()
        with self.network.unseen():
            self.ada.put(POST, "d", {"text": "d"})
        varve("record", self.stream.url, self.archive, "--refetch", self.ada.did, "--catch-up",
              "--history-from", "accounts", *self.network.options())
        self.assertEqual(varve("cat", self.archive, "--collection", LIKE).stdout, "")
        self.history()
        self.assertEqual(self.posts(), "abcdx")

    def test_an_outage_lists_each_account_once_although_the_database_is_late(self):
        def start_before_the_database(message):
            with contextlib.closing(sqlite3.connect(self.database)) as database:
                database.execute("begin immediate")
                feed = self.start("feed", self.stream.url, "-o", self.database, "--table", "posts",
                                  "--history", *self.network.options())
                feed.wait_for(message)
            return feed

        def hold(_):
            release.wait(PATIENCE_S)

        self.history()
        self.ada.put(POST, "d", {"text": "d"})
        self.history()
        with self.network.unseen():
            self.ada.delete(POST, "a")
        self.stream.oldest = len(self.stream.messages) + 10
        wait_until(lambda: len(self.stream.messages) > self.stream.oldest)
        self.ada.put(POST, "e", {"text": "e"})
        release = threading.Event()
        self.addCleanup(release.set)
        self.ada.server.hook = hold
        self.ada.server.requests.clear()
        self.bob.server.hook = lambda _: refusal("InvalidRequest")  # the gap stays open

        feed = start_before_the_database("asking the servers")
        feed.wait_for("(?s)asking the servers.*asking the servers")
        self.assertNotIn("stays a gap", feed.output())
        release.set()
        feed.wait_for("stays a gap")
        feed.stop()
        feed = start_before_the_database("(?s)cannot supply.*(asking the servers|stays a gap)")
        feed.stop()
        self.assertNotIn("asking the servers", feed.output())
        self.bob.server.hook = lambda _: None
        start_before_the_database("(?s)(?=.*cannot supply).*fetched the history").stop()
        self.history()
        self.assertEqual(self.posts(), "bcdex")
        self.assertEqual(self.sql("select count(*) from varve_gaps"), [0])
        self.assertEqual(sum("cursor" in one.query for one in self.ada.server.requests), 1)

    def test_the_recording_continues_while_a_trigger_is_broken(self):
        self.feed()
        self.sql("create trigger own after insert on posts begin delete from absent; end")
        feed = self.start("feed", self.stream.url, "-o", self.database, "--table", "posts")
        self.ada.put(POST, "d", {"text": "d"})
        feed.wait_for("the trigger own on posts is broken: no such table")
        self.ada.put(POST, "later", {"text": "e"})
        wait_until(lambda: '"later"' in varve("cat", self.archive).stdout)
        self.sql("drop trigger own")
        wait_until(lambda: self.posts() == "de" or feed.check_running())

    def test_a_new_column_revives_no_row(self):
        self.history("--columns", "text")
        self.sql("delete from posts where text = 'a'")
        self.history("--columns", "text,created_at")
        self.assertEqual(self.posts(), "bcx")
        self.database.unlink()
        self.history()  # a load notes the revisions too
        self.assertCountEqual(self.sql("select rev from varve_revisions"),
                              [self.ada.rev, self.bob.rev])

    def test_a_new_database_is_not_warned_of_a_refetched_gap(self):
        self.history()
        varve("seal", self.archive)
        self.ada.put(POST, "d", {"text": "d"})
        self.history()
        with (self.archive / "seg_0000000000.jss").open("r+b") as file:
            file.seek(280)
            file.write(bytes(32))
        self.database.unlink()  # so that the feed reads the damage
        self.history()
        self.assertIn("refetched", varve("gaps", self.archive).stdout)
        self.database.unlink()
        self.assertNotIn("recorded-gap", self.history())
        self.assertEqual(self.posts(), "abcdx")

    def test_a_new_database_gets_the_history_that_has_expired(self):
        self.history()
        feed = self.start("feed", self.stream.url, "-o", self.database, "--table", "posts",
                          "--keep", "1s")

        def has_expired():
            feed.check_running()
            self.ada.put(POST, "e", {"text": "e"})
            return not (self.archive / "seg_0000000000.jss").exists()

        wait_until(has_expired)
        feed.stop()
        self.database.unlink()
        self.history("--keep", "all")
        self.assertEqual(self.posts(), "abcex")


if __name__ == "__main__":
    unittest.main()
