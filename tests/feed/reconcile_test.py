# SPDX-License-Identifier: MIT OR Apache-2.0
"""No load undoes the changes that only the database has, in whichever run it follows a gap."""

import json
import shutil
import unittest

from evolving import OnPostgres, databases
from recording import START_US, RecordTest, segments, varve

DID, POST, HOUR_US = "did:web:ada.example.org", "app.bsky.feed.post", 3600 * 10**6
TRUE_POSTS = ["b2", "c", "d", "e"]


class AnyDatabase:
    def setUp(self):
        super().setUp()
        self.db = self.new_database("app")
        self.backup = self.directory / "backup"
        self.seq = 0
        varve("init", "--format", "jss", self.source)
        self.publish("a", "b", "c")
        self.url = self.serve(self.source).url
        self.feed("--from", 1)

    def publish(self, *texts):
        """One segment. A text's letter is its key, and "-a" deletes that record."""
        lines = ""
        for text in texts:
            self.seq += 1000  # a filter leaves room for the rows of a refetch
            row = {"seq": self.seq, "witnessed_at": START_US + self.seq // 1000 * HOUR_US,
                   "did": DID, "collection": POST, "rkey": text.strip("-2"),
                   "rev": f"3mptb2222222{'abcdefghij'[self.seq // 1000]}", "kind": "delete"}
            if text[0] != "-":
                row |= {"kind": "create", "record": {"$type": POST, "text": text}}
            lines += json.dumps(row) + "\n"
        varve("append", self.source, text=lines)
        varve("seal", self.source)

    def publish_changes(self):
        self.publish("-a", "b2", "d")
        self.publish("e")

    def forget_changes(self):
        for segment in segments(self.source)[:2]:
            segment.unlink()

    def restore(self):
        shutil.rmtree(self.copy)
        shutil.copytree(self.backup, self.copy)

    def record(self):
        """The recorder may catch up before the database is asked, and so hide a restore."""
        varve("record", self.url, self.copy, "--collection", POST, "--allow-gap", "--catch-up")

    def feed(self, *options):
        return varve("feed", self.url, "--table", "posts", "-o", self.db.target[-1], "--archive",
                     self.copy, "--compact-every", "never", "--catch-up", *options).stderr

    def posts(self):
        return [text for (text,) in self.db.rows("select text from posts order by 1")]

    def expect_loads_to_keep_the_changes(self):
        wider = ["--columns", "*,record"]
        for load in [], ["--reconcile"], wider, [*wider, "--reconcile", "--did", DID]:
            self.feed(*load)
            self.assertEqual(self.posts(), TRUE_POSTS, load)

    def test_after_a_restore(self):
        shutil.copytree(self.copy, self.backup)
        self.publish_changes()
        self.feed()
        self.forget_changes()
        self.restore()
        self.record()
        self.expect_loads_to_keep_the_changes()
        self.feed("--columns", "*,record", "--reconcile", "--trust-archive")
        self.assertEqual(self.posts(), ["a", "b", "c", "e"])

    def test_after_a_restore_whose_gap_the_database_has_read_in_part(self):
        shutil.copytree(self.copy, self.backup)
        self.publish("-a", "b2", "d")
        self.feed()
        self.publish("e")
        self.forget_changes()
        self.restore()
        self.feed("--reconcile")
        self.expect_loads_to_keep_the_changes()

    def test_after_a_restore_that_has_undone_a_refetch(self):
        self.publish_changes()
        away = self.directory / "away"
        shutil.copytree(self.source, away)
        self.forget_changes()
        self.assertIn("1 open gap", self.feed())
        shutil.copytree(self.copy, self.backup)
        for segment in segments(away)[:2]:
            shutil.copy(segment, self.source)
        self.feed()
        self.assertEqual(self.posts(), TRUE_POSTS)
        self.forget_changes()
        self.restore()
        self.expect_loads_to_keep_the_changes()

    def test_after_the_loss_of_a_segment(self):
        for texts in ("-a", "b2", "d"), ("e",):
            varve("seal", self.copy)
            self.publish(*texts)
            self.feed()
        self.forget_changes()
        segments(self.copy)[1].unlink()
        self.expect_loads_to_keep_the_changes()

    def test_a_gap_that_the_database_has_missed_holds_no_reconcile_back(self):
        self.publish_changes()
        self.forget_changes()
        self.assertIn("1 open gap", self.feed())
        self.db.run("delete from posts")
        self.assertNotIn("keeps its earlier rows", self.feed("--reconcile"))
        self.assertEqual(self.posts(), ["a", "b", "c", "e"])


class Sqlite(AnyDatabase, RecordTest):
    def new_database(self, name):
        return databases.Sqlite(self.directory / f"{name}.db")


class Postgres(OnPostgres, AnyDatabase, RecordTest):
    pass


if __name__ == "__main__":
    unittest.main()
