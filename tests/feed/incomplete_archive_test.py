# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --app` if its archive lacks records, after damage or `--narrow`."""

import json
import shutil
import time
import unittest

from app_feed import STATUS, TEXT, AppTest
from recording import varve


class IncompleteArchive(AppTest):
    OTHER = "org.example.other"

    def setUp(self):
        super().setUp()
        self.lexicon(STATUS, {"text": TEXT})

    def catch_up(self, *options):
        return self.feed(*options, until=["--catch-up"])

    def change(self, kind, *keys, **record):
        row = {"kind": kind, "did": "did:web:ada.example.org", "collection": STATUS}
        row |= {"record": {"$type": STATUS} | record} if record else {}
        varve("append", self.source, text="".join(json.dumps(row | {"rkey": key}) + "\n"
                                                  for key in keys))

    def damage(self):
        with open(self.archive / "seg_0000000000.jss", "r+b") as file:
            file.seek(300)
            file.write(b"oops")

    def record_two_runs(self):
        self.put(STATUS, {"text": "first", "n": 1}, {"text": "second", "n": 2})
        self.catch_up()
        self.put(STATUS, {"text": "third", "n": 3})
        self.catch_up()

    def add_field(self):
        self.lexicon(STATUS, {"text": TEXT, "n": {"type": "integer"}})

    def assert_a_repair_keeps_edits(self):
        self.sql("update status set text = case text when 'second' then null else 'edited' end")
        rows = self.sql("select * from status order by uri")
        self.damage()
        self.assertIn("repairing the archive", self.catch_up())
        self.assertEqual(self.ask("select count(*) from status"), [(3,)])
        self.assertEqual(self.sql("select * from status order by uri"), rows)

    def test_a_record_that_is_fetched_again_keeps_its_edited_values(self):
        self.record_two_runs()
        self.assert_a_repair_keeps_edits()

    def test_it_keeps_them_after_a_lexicon_that_has_reached_all_rows(self):
        self.record_two_runs()
        self.add_field()
        self.catch_up()
        self.assert_a_repair_keeps_edits()

    def test_it_keeps_them_if_only_expired_rows_have_missed_a_lexicon(self):
        did = "did:web:ada.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did, "record": {"did": did, "active": True}}))
        self.record_two_runs()
        self.sql("insert into status (uri, did, seq, text) values ('x', 'x', 0, 'expired')")
        self.add_field()
        self.assertIn("1 row(s) could not be checked", self.catch_up())
        self.assert_a_repair_keeps_edits()

    def test_a_lexicon_applies_to_the_records_that_a_later_run_fetches(self):
        self.record_two_runs()
        self.damage()
        self.add_field()
        segment = self.source / "seg_0000000000.jss"
        segment.rename(self.directory / segment.name)
        self.catch_up()
        self.assertEqual(self.sql("select n from status where text = 'first'"), [None])
        (self.directory / segment.name).rename(segment)
        self.catch_up()
        self.assertEqual(self.sql("select n from status order by n"), [1, 2, 3])

    def test_a_lexicon_applies_to_the_records_of_a_lost_first_segment(self):
        self.put(STATUS, {"text": "first", "n": 1})
        self.catch_up()
        varve("seal", self.archive)
        self.put(STATUS, {"text": "second", "n": 2})
        self.catch_up()
        (self.archive / "seg_0000000000.jss").unlink()
        self.add_field()
        self.catch_up()
        self.assertEqual(self.sql("select n from status order by n"), [1, 2])

    def test_a_lexicon_applies_to_the_records_that_are_fetched_again(self):
        self.put(STATUS, {"text": "long", "n": 1}, {"text": 2, "n": 2}, {"text": "deleted"})
        self.catch_up()
        self.put(STATUS, {"text": 3, "n": 3})
        self.catch_up()
        self.sql("delete from status where text = 'deleted'")
        self.damage()
        self.lexicon(STATUS, {"text": {"type": "integer"}, "n": {"type": "integer"}})
        self.assertIn("repairing the archive", self.catch_up())
        self.assertEqual(self.sql("select n, text_integer, invalid from status order by n"),
                         [(1, None, "text: not an integer"), (2, 2, None), (3, 3, None)])

    def test_a_row_that_changes_after_the_cursor_is_not_called_unchecked(self):
        self.change("create", "same", "edited", "deleted", text="old")
        self.put(STATUS, {"text": "of an account that ends"})
        self.catch_up()
        self.sql("insert into status (uri, did, seq, text) values ('x', 'x', 0, 'expired')")
        self.sql(f"vacuum into '{self.directory / 'copy.db'}'")
        self.change("update", "edited", "edited", text="new")
        self.change("delete", "deleted")
        self.change("create", "later", text="later")
        did = "did:web:u1.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did,
            "record": {"did": did, "active": False, "status": "deleted"}}))
        self.catch_up()
        for file in self.directory.glob("app.db-*"):
            file.unlink()
        shutil.move(self.directory / "copy.db", self.database)
        self.lexicon(STATUS, {"text": TEXT | {"maxLength": 99}})
        self.assertIn("the same rows; 1 row(s) could not be checked", self.catch_up())
        self.assertEqual(self.sql("select text from status order by 1"),
                         ["expired", "later", "new", "old"])

    def test_a_row_that_changes_after_the_cursor_is_not_called_invalid_by_an_earlier_rule(self):
        self.lexicon(STATUS, {"text": TEXT | {"maxLength": 3}})
        self.change("create", "edited", text="longer")
        self.change("create", "same", text=1)
        self.catch_up()
        self.sql(f"vacuum into '{self.directory / 'copy.db'}'")
        self.change("update", "edited", text="longest")
        self.catch_up()
        for file in self.directory.glob("app.db-*"):
            file.unlink()
        shutil.move(self.directory / "copy.db", self.database)
        self.lexicon(STATUS, {"text": TEXT})
        self.assertRegex(self.catch_up(), "1 of 2 records in status is invalid[^;]*not a string`;")
        self.assertEqual(self.sql("select text from active_status"), ["longest"])

    def pause_status(self):
        self.lexicon(self.OTHER, {})
        self.change("create", "same", "edited", "deleted", text="old")
        self.catch_up()
        self.sql("drop view active_status")
        self.sql("drop table status")
        (self.folder / f"{STATUS}.json").unlink()
        self.catch_up("--narrow")
        self.change("update", "edited", text="new")
        self.change("delete", "deleted")
        self.change("create", "missed", text="missed")
        did = "did:web:ada.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did, "record": {"did": did, "active": True}}))
        self.put(self.OTHER, {})
        self.catch_up()
        self.lexicon(STATUS, {"text": TEXT})

    def test_a_table_that_returns_after_narrow_gets_the_time_in_between(self):
        self.pause_status()
        said = self.catch_up()
        self.assertIn(f"did not record {STATUS} for a time", said)
        self.assertNotIn("only from now on", said)
        for _ in "this database", "a new one":
            self.assertEqual(self.sql("select text from status order by 1"),
                             ["missed", "new", "old"])
            self.assertEqual(self.sql("select description from varve_gaps"), [])
            for file in [self.database, *self.directory.glob("app.db-*")]:
                file.unlink()
            self.assertNotIn("did not record", self.catch_up())

    def test_a_prefix_that_returns_has_a_pause_for_each_collection_that_stopped(self):
        def change_earlier(kind, collection, hours):
            row = {"kind": kind, "did": "did:web:ada.example.org", "collection": collection,
                   "rkey": "old", "witnessed_at": int(time.time() - hours * 3600) * 10**6}
            row |= {"record": {"$type": collection}} if kind == "create" else {}
            varve("append", self.source, text=json.dumps(row))

        change_earlier("create", self.OTHER, 5)
        change_earlier("create", STATUS, 4)
        self.catch_up("--collection", "org.example.*")
        self.catch_up("--narrow")
        change_earlier("delete", self.OTHER, 3)
        self.put(STATUS, {"text": "later"})
        self.catch_up()
        said = self.catch_up("--collection", "org.example.*")
        self.assertIn(f"records {self.OTHER} again", said)
        self.assertNotIn(f"records {STATUS} again", said)
        self.lexicon(self.OTHER, {})
        self.catch_up()
        self.assertEqual(self.sql("select uri from other"), [])
        self.assertEqual(self.sql("select description from varve_gaps"), [])

    def test_a_new_prefix_has_no_pause(self):
        self.put(STATUS, {"text": "recorded"})
        self.catch_up()
        said = self.catch_up("--collection", "org.example.*")
        self.assertIn("only from now on", said)
        self.assertNotIn("lacks the changes", said)

    def test_that_time_stays_a_gap_if_the_server_lacks_it(self):
        self.pause_status()
        varve("seal", self.source)
        self.put(self.OTHER, {})
        varve("seal", self.source)
        (self.folder / f"{STATUS}.json").unlink()
        self.put(self.OTHER, {})
        self.catch_up()
        for name in "seg_0000000000.jss", "seg_0000000001.jss":
            (self.source / name).unlink()
        self.lexicon(STATUS, {"text": TEXT})
        for _ in "this database", "a new one":
            self.catch_up()
            self.assertRegex(" ".join(self.sql("select description from varve_gaps")),
                             f"did not record {STATUS}")
            for file in [self.database, *self.directory.glob("app.db-*")]:
                file.unlink()

    def pause_accounts(self):
        members = self.directory / "members"
        members.write_text("did:web:u1.example.org\n")
        self.change("create", "same", "edited", "deleted", "unwanted", text="old")
        self.put(STATUS, {"text": "listed"}, {"text": "taken down"})
        self.catch_up()
        self.sql("delete from status where uri like '%/unwanted'")
        self.catch_up("--did-file", members, "--narrow")
        self.change("update", "edited", text="new")
        self.change("delete", "deleted")
        self.change("create", "missed", text="missed")
        did = "did:web:u2.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did,
            "record": {"did": did, "active": False, "status": "takendown"}}))
        for _ in range(2):
            varve("seal", self.source)
            did = "did:web:u1.example.org"
            varve("append", self.source, text=json.dumps({
                "kind": "account", "did": did, "record": {"did": did, "active": True}}))
        self.assertNotIn("only some accounts", self.catch_up("--did-file", members))

    def test_all_accounts_after_narrow_gets_the_time_in_between(self):
        self.pause_accounts()
        self.assertIn("recorded only some accounts from", self.catch_up("--all-accounts"))
        self.assertEqual(self.sql("select text from active_status order by 1"),
                         ["listed", "missed", "new", "old"])
        self.assertEqual(self.sql("select description from varve_gaps"), [])
        self.assertNotIn("only some accounts", self.catch_up())

    def test_the_time_of_a_list_stays_a_gap_until_it_is_accepted(self):
        self.pause_accounts()
        (self.source / "seg_0000000000.jss").unlink()
        self.catch_up("--all-accounts")
        for _ in "this database", "a new one":
            self.catch_up()
            (gap,) = self.sql("select description from varve_gaps")
            self.assertIn("recorded only some accounts", gap)
            for file in [self.database, *self.directory.glob("app.db-*")]:
                file.unlink()
        self.catch_up()
        self.catch_up("--accept-gaps")
        self.catch_up()
        self.assertEqual(self.sql("select description from varve_gaps"), [])

    def test_a_feed_that_began_with_a_list_has_missed_no_time(self):
        members = self.directory / "members"
        members.write_text("did:web:ada.example.org\n")
        self.change("create", "same", text="old")
        self.catch_up("--did-file", members)
        self.assertNotIn("only some accounts", self.catch_up("--all-accounts"))


if __name__ == "__main__":
    unittest.main()
