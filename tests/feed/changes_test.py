# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --changes`, on SQLite and on PostgreSQL."""

import json
import random
import signal
import subprocess
import time
import unittest
import urllib.request

from app_feed import AppTest
from evolving import INTEGER, TEXT, Evolving, OnPostgres
from recording import varve, wait_until

NOTE, VOTE = "org.example.note", "org.example.vote"
SHORT = TEXT | {"maxLength": 5}
URI = TEXT | {"format": "at-uri"}


class AnyDatabase:
    def setUp(self):
        super().setUp()
        self.lexicon(NOTE, {"text": SHORT})
        self.last_id = 0

    def uri(self, key, collection=NOTE):
        return f"at://{self.ada.did}/{collection}/{key}"

    def put(self, key, text="text", **more):
        self.ada.put(NOTE, key, {"text": text} | more)

    def take(self):
        """Handles the changes, and returns each as "ACTION KEY", with "live" before a live one."""
        rows = self.db.rows("select id, action, uri, live from varve_changes order by id")
        words = []
        for number, action, uri, is_live in rows:
            self.assertGreater(number, self.last_id)
            self.last_id = number
            key = uri.rpartition("/")[2] if uri else "account"
            words.append(f"{'live ' if is_live else ''}{action} {key}")
        self.db.run(f"delete from varve_changes where id <= {self.last_id}")
        return words

    def await_row(self, key, feed):
        wait_until(lambda: self.uri(key) in self.values("select uri from note")
                   or feed.check_running())

    def changes(self, *options):
        self.feed(*options)
        return self.take()

    def begin(self, *keys):
        """Starts the feed, and gives it live records."""
        self.feed("--changes")
        for key in keys:
            self.put(key)
        self.assertEqual(self.changes(), [f"live create {key}" for key in keys])

    def test_records_appear_change_and_disappear(self):
        self.begin("c", "a", "b")
        self.put("a", "edit")
        self.ada.delete(NOTE, "b")
        self.put("c")
        self.put("d", "too long")
        self.feed()
        self.assertEqual(self.columns("varve_changes"),
                         ["id", "table_name", "uri", "did", "action", "live", "noted_at", "old"])
        self.assertEqual(self.db.rows("select table_name, uri, did from varve_changes order by id"),
                         [("note", self.uri(key), self.ada.did) for key in "ab"])
        self.assertEqual(self.take(), ["live update a", "live delete b"])
        self.put("a", "too long")
        self.put("d", "valid")
        self.assertEqual(self.changes(), ["live delete a", "live create d"])

    def test_an_account_is_one_change(self):
        self.begin("a", "b")
        self.network.add_account(self.server).set_status("takendown")
        self.ada.set_status("takendown")
        self.feed()
        self.assertEqual(self.db.rows("select table_name, uri, did from varve_changes"),
                         [("accounts", None, self.ada.did)])
        self.assertEqual(self.take(), ["live hide account"])
        self.ada.delete(NOTE, "a")
        self.ada.set_status("deactivated")
        self.assertEqual(self.changes(), ["live erase a"])
        self.ada.set_status(None)
        self.put("c")
        self.assertEqual(self.changes(), ["live show account", "live create c"])
        self.ada.set_status("deleted")
        self.assertEqual(self.changes(), ["live delete b", "live delete c"])

    def olds(self):
        """The action of each new change, with its column `old`."""
        self.feed()
        query = "select action, cast(old as text) || ' ' from varve_changes order by id"
        rows = self.db.rows(query)
        self.take()
        return [(action, old and json.loads(old)) for action, old in rows]

    def test_a_change_has_the_earlier_references(self):
        reply = {"type": "object", "properties": {"parent": URI}}
        self.lexicon(NOTE, {"text": SHORT, "subject": URI, "reply": reply})
        one, two = self.uri("one"), self.uri("two")
        self.begin("plain")
        self.put("a", subject=one, reply={"parent": two})
        self.put("b", subject=two)
        self.assertEqual(self.olds(), [("create", None)] * 2)
        self.put("a", subject=two)
        self.ada.delete(NOTE, "plain")
        self.assertEqual(self.olds(), [("update", {"subject_uri": one, "reply_parent_uri": two}),
                                       ("delete", {})])
        self.ada.set_status("deactivated")
        self.assertEqual(self.olds(), [("hide", None)])
        self.put("a", subject=one)
        self.assertEqual(self.olds(), [("erase", {"subject_uri": two})])
        self.ada.set_status("deleted")
        self.assertEqual(self.olds(), [("erase", {"subject_uri": uri}) for uri in (one, two)])

    def test_a_record_may_have_very_many_references(self):
        fields = {f"r{n}": self.uri(n) for n in range(100)}
        self.lexicon(NOTE, dict.fromkeys(fields, URI))
        self.begin()
        self.put("a", **fields)
        self.changes()
        self.ada.delete(NOTE, "a")
        self.assertEqual(self.olds(), [("delete", {f"{k}_uri": uri for k, uri in fields.items()})])

    def test_a_table_of_release_0_9_gains_the_column(self):
        self.begin("a")
        self.db.run("alter table varve_changes drop column old;"
                    "alter table varve_changes_notes drop column until_us")
        self.ada.delete(NOTE, "a")
        self.assertEqual(self.olds(), [("delete", {})])

    def test_a_record_that_arrives_unshown_is_live_once_within_a_day(self):
        self.begin("before")
        self.ada.set_status("takendown")
        self.put("hidden")
        self.put("late")
        self.put("invalid", "too long")
        self.assertEqual(self.changes(), ["live hide account"])
        self.db.run(f"update varve_changes_notes set until_us = {time.time_ns() // 1000} "
                    "where uri like '%/late'")
        self.ada.set_status(None)
        self.assertEqual(self.changes(), ["live show account", "live create hidden"])
        for rule, wanted in ((TEXT, ["live create invalid"]), (SHORT, ["delete invalid"]),
                             (TEXT, ["create invalid"])):
            self.lexicon(NOTE, {"text": rule})
            self.assertEqual(self.changes(), wanted)
        self.assertEqual(self.values("select uri from varve_changes_notes"), [])

    def test_what_a_listing_brings_is_not_live(self):
        with self.network.unseen():
            for key in "abc":
                self.put(key)
        self.assertEqual(sorted(self.changes("--changes")), ["create a", "create b", "create c"])
        with self.network.unseen():
            self.put("a", "edit")
            self.ada.delete(NOTE, "b")
        self.assertEqual(sorted(self.changes("--refetch", "all")), ["delete b", "update a"])
        self.put("c")
        self.assertEqual(self.changes("--refetch", "all"), [])
        self.ada.set_status("takendown")
        self.outage()
        self.assertEqual(self.changes(), ["hide account"])

    def test_a_listed_record_is_new_and_live_once(self):
        self.begin("a")
        with self.network.unseen() as late:
            self.put("b")
        self.assertEqual(self.changes("--refetch", "all"), ["create b"])
        self.network.emit(late[0])
        self.feed()
        self.assertEqual(self.values("select count(old) from varve_changes"), [1])
        self.assertEqual(self.take(), ["live create b"])
        for event in (late[0], self.network.events[0]):
            self.network.emit(event)
        self.assertEqual(self.changes(), [])
        self.ada.delete(NOTE, "b")
        self.assertEqual(self.changes(), ["live delete b"])
        self.assertEqual(self.values("select uri from varve_changes_notes"), [])

    def test_the_applications_own_row_is_new_and_live_once(self):
        self.begin("a")
        self.db.run(f"insert into note (uri, did, text) values "
                    f"('{self.uri('b')}', '{self.ada.did}', 'text')")
        self.assertEqual(self.changes(), [])
        self.put("b")
        self.assertEqual(self.changes(), ["live create b"])
        self.network.emit(self.network.events[-1])
        self.assertEqual(self.changes(), [])

    def test_a_new_lexicon_changes_only_the_rows_that_it_alters(self):
        self.begin()
        self.put("long", "12345")
        self.put("rated", stars=3)
        self.put("plain")
        self.assertEqual(len(self.changes()), 3)
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 4}, "stars": INTEGER})
        self.assertEqual(sorted(self.changes()), ["delete long", "update rated"])
        self.lexicon(NOTE, {"text": SHORT})
        self.assertEqual(self.changes(), ["create long"])
        self.assertEqual(self.changes("--reconcile"), [])

    def test_a_reconcile_leaves_the_unread_events_live(self):
        self.begin("a", "b")
        self.db.run(f"delete from note where uri = '{self.uri('a')}'")
        self.put("c")
        self.ada.delete(NOTE, "b")
        self.feed(db=self.new_database("ahead"))
        self.assertEqual(self.changes("--reconcile"),
                         ["live create c", "live delete b", "create a"])

    def test_the_database_remembers_the_option(self):
        self.put("early")
        self.feed()
        self.put("missed")
        self.assertEqual(self.changes("--changes"), ["live create missed"])
        self.db.run("drop table varve_changes")
        self.put("unreported")
        self.feed()
        self.assertEqual(self.columns("varve_changes"), [])
        self.put("later")
        self.assertEqual(self.changes("--changes"), ["live create later"])
        self.assertEqual(self.last_id, 2)

    def test_the_table_can_be_dropped_while_the_feed_runs(self):
        self.begin()
        for options, columns in (["--changes"], 8), ([], 0):
            feed = self.start(*self.command(), *options)
            for key in (f"before{columns}", f"after{columns}"):
                self.put(key)
                self.await_row(key, feed)
                if key.startswith("before"):
                    self.db.run("drop table varve_changes")
            self.assertEqual(feed.stop(), 0)
            self.assertEqual(len(self.columns("varve_changes")), columns)

    def test_a_first_load_has_the_shown_rows_and_is_not_live(self):
        bob = self.network.add_account(self.server)
        self.feed()
        self.put("a")
        self.put("invalid", "too long")
        bob.put(NOTE, "hidden", {"text": "text"})
        bob.set_status("takendown")
        self.feed()
        self.db = self.new_database("second")
        self.assertEqual(self.changes("--changes"), ["create a"])

    def test_two_prefixes_keep_their_changes_apart(self):
        other = ["--prefix", "other_", "--changes"]
        self.feed(*other, archive=self.directory / "other")
        self.begin("a")
        self.feed(*other, archive=self.directory / "other")
        self.assertEqual(self.take(), [])
        self.assertEqual(self.values("select table_name from other_varve_changes"), ["other_note"])

    def test_foreign_keys_delay_and_cascade_changes(self):
        self.lexicon(VOTE, {"subject": TEXT | {"format": "at-uri"}})
        self.begin()
        self.db.run(self.CASCADE)
        self.ada.put(VOTE, "v", {"subject": self.uri("parent")})
        self.feed(code=2)
        self.assertEqual(self.take(), [])
        self.put("parent")
        self.assertEqual(self.changes(), ["live create parent", "live create v"])
        self.ada.delete(NOTE, "parent")
        self.assertEqual(self.changes(), ["live delete parent", "live delete v"])

    def test_a_refused_change_is_described_as_the_view_has_it(self):
        self.begin("pinned", "other")
        self.db.run("create unique index one_text on note (text) where text = 'once';"
                    "create table pins (uri text references note (uri));"
                    f"insert into pins values ('{self.uri('pinned')}')")
        self.put("first", "once")
        self.put("second", "once")
        self.ada.delete(NOTE, "pinned")
        self.feed(code=2)
        self.assertEqual(self.take(), ["live create first", "live delete pinned"])
        self.db.run("delete from pins")
        self.assertEqual(self.changes(), [])

    def test_a_copy_equals_the_view_through_kills(self):
        self.begin()
        chance, copy = random.Random(1), {}
        for _ in range(6):
            feed = self.start(*self.command())
            for _ in range(chance.randrange(40, 120)):
                key = str(chance.randrange(30))
                if key in self.ada.records[NOTE] and chance.random() < 0.3:
                    self.ada.delete(NOTE, key)
                else:
                    self.put(key, str(chance.randrange(200_000)))
                time.sleep(0.01)
            feed.stop(signal.SIGKILL)
            self.await_last_commit()
            shown = dict(self.db.rows("select uri, text from active_note"))
            for uri in self.values("select uri from varve_changes"):
                copy[uri] = shown.get(uri)
            self.take()
            self.assertEqual({uri: text for uri, text in copy.items() if text}, shown)
        self.assertTrue(copy)

    def test_a_metric_has_the_age_of_the_oldest_change(self):
        self.begin()
        feed = self.start(*self.command(), "--metrics", "127.0.0.1:0")
        url = feed.wait_for(r"http://[\d.:]+/metrics")[0]

        def age():
            with urllib.request.urlopen(url) as answer:
                lines = answer.read().decode().splitlines()
            return next(float(line.split()[1]) for line in lines
                        if line.startswith("varve_feed_oldest_change_seconds "))

        self.assertEqual(age(), 0)
        began = time.time()
        self.put("a")
        self.assertLess(wait_until(age), time.time() - began)
        self.assertEqual(self.take(), ["live create a"])
        wait_until(lambda: age() == 0)

    def test_it_warns_if_an_earlier_release_has_moved_the_cursor(self):
        self.begin("a")
        self.db.run("create table kept as select cursor from varve_changes_state")
        self.put("b")
        self.assertNotIn("earlier release", self.feed())
        self.db.run("update varve_changes_state set cursor = (select cursor from kept)")
        self.assertIn("varve_changes lacks the changes of that time", self.feed())
        self.assertNotIn("earlier release", self.feed())


class Sqlite(AnyDatabase, Evolving):
    CASCADE = ("alter table vote add column note as (subject_uri) "
               "references note (uri) on delete cascade")

    def await_last_commit(self):
        pass

    def test_a_renamed_table_is_renamed_in_its_changes(self):
        self.begin()
        self.put("a")
        table = ["--table", f"memo={NOTE}"]
        self.db.run(self.statements(self.feed(*table)))
        self.feed(*table)
        self.assertEqual(self.values("select table_name from varve_changes"), ["memo"])


class Postgres(OnPostgres, AnyDatabase, Evolving):
    CASCADE = "alter table vote add foreign key (subject_uri) references note on delete cascade"

    def await_last_commit(self):
        """The server may still be committing what the killed feed has sent."""
        wait_until(lambda: not self.values(
            "select 1 from pg_stat_activity where application_name = 'varve'"))

    def test_only_a_commit_with_changes_notifies(self):
        self.begin()
        with subprocess.Popen(self.db.shell, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as listener:
            print("listen varve_changes; select 1;", file=listener.stdin, flush=True)
            listener.stdout.readline()
            self.put("invalid", "too long")
            self.feed()
            self.put("a")
            self.feed()
            said = listener.communicate("select 1;")[0]
        self.assertEqual(said.count('notification "varve_changes"'), 1)


class FromAnArchive(AppTest):
    def setUp(self):
        super().setUp()
        self.lexicon(NOTE, {"text": TEXT})

    def append(self, kind, key=None):
        rev = "3kznmn7xqxl22" if kind == "create" else "3kznmn7xqxl23"
        row = {"kind": kind, "did": "did:web:example.org", "rev": rev}
        row["record"] = {"$type": NOTE, "text": key} if key else {"rev": rev}
        row |= {"collection": NOTE, "rkey": key} if key else {}
        varve("append", self.source, text=json.dumps(row) + "\n")

    def changes(self, *options):
        self.feed("--changes", *options, until=["--catch-up"])
        found = self.sql("select action, substr(uri, -1), live from varve_changes order by id")
        self.sql("delete from varve_changes")
        return found

    def test_a_backfill_is_live_only_after_the_first_start(self):
        self.append("create", "a")
        self.url = self.serve(self.source, "--look-back", "0s").url
        varve("seal", self.source)
        self.assertEqual(self.changes(), [("create", "a", 0)])
        self.append("create", "b")
        varve("seal", self.source)
        self.assertEqual(self.changes(), [("create", "b", 1)])

    def test_a_resync_is_not_live(self):
        self.append("create", "a")
        self.append("create", "b")
        self.changes()
        self.append("sync")
        self.append("create_resync", "a")
        self.append("create_resync", "c")
        self.assertEqual(self.changes("--resync-wait", 0), [("create", "c", 0), ("delete", "b", 0)])

    def test_a_long_sweep_reports_each_row(self):
        count = 60_000
        self.append("create", "a")
        self.changes()
        self.sql(f"""
            with recursive n (i) as (select 1 union all select i + 1 from n where i < {count})
            insert into note (uri, did) select 'at://x/' || i, 'did:web:example.org' from n""")
        self.append("sync")
        self.assertEqual(len(self.changes("--resync-wait", 0)), count + 1)


if __name__ == "__main__":
    unittest.main()
