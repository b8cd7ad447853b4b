# SPDX-License-Identifier: MIT OR Apache-2.0
"""The history that `varve feed --app` implies leaves out Bluesky's own record types."""

import unittest

from application import NOTE, ApplicationTest

POST = "app.bsky.feed.post"


class ImpliedHistory(ApplicationTest):
    def words(self):
        return ["--app", self.lexicons, "--table", "*", "--table", "posts",
                *self.network.options()]

    def test_only_history_asks_for_blueskys_types(self):
        ada, stranger = self.account("old"), self.account()
        with self.network.unseen():
            for account in ada, stranger:
                account.put(POST, "old", {"text": "old"})
        self.feed()
        self.assertEqual(self.shown(), ["old"])
        self.assertEqual(self.sql("select count(*) from posts"), [0])
        self.assertNotIn(stranger.did, str([one.query for one in self.server.requests]))
        self.feed("--history")
        self.assertEqual(self.sql("select count(*) from posts"), [2])

    def test_a_gap_stays_open_while_a_table_lacks_its_changes(self):
        ada = self.account("old")
        ada.put(POST, "seen", {"text": "seen"})
        self.feed()
        ada.put(NOTE, "missed", {"text": "missed"})
        ada.put(POST, "missed", {"text": "missed"})
        self.outage()
        said = self.feed()
        self.assertEqual(self.shown(), ["missed", "old"])
        self.assertIn(f"stays a gap for {POST}", said)
        self.assertIn("--accept-gaps --catch-up", said)
        self.assertIn("1 open gap", said)
        self.assertNotIn("asking the servers", self.feed())
        self.assertNotIn("open gap", self.feed("--history"))
        self.assertIn("missed", self.sql("select text from posts"))


if __name__ == "__main__":
    unittest.main()
