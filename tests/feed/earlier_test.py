# SPDX-License-Identifier: MIT OR Apache-2.0
"""The databases of release 0.9's `export --follow` and `feed --lexicon` continue in a feed."""

import json
import pathlib
import shutil
import unittest

from evolving import OnPostgres, databases
from recording import RecordTest, varve

STORES = pathlib.Path(__file__).resolve().parents[1] / "earlier/feed"
EVENTS = (STORES / "events.jsonl").read_text().splitlines(keepends=True)
STATUS = "org_example_status"


class AnyDatabase:
    def load(self, folder):
        self.db = self.new_database("app")
        self.db.run((STORES / folder / self.DUMP).read_text())
        shutil.copytree(STORES / folder / "archive", self.copy)

    def publish(self, events):
        """Starts the server of these events, as if it still had the recording's address."""
        varve("init", "--format", "jss", self.source)
        varve("append", self.source, text="".join(events))
        varve("seal", self.source)
        self.url = self.serve(self.source).url
        path = self.copy / "varve-record.json"
        note = json.loads(path.read_text().replace("http://127.0.0.1:18480", self.url))
        del note["checksum"]
        path.write_text(json.dumps(note))

    def feed(self, *options, archive=None, code=0):
        return varve("feed", self.url, "-o", self.db.target[-1], "--archive", archive or self.copy,
                     "--catch-up", *options, code=code).stderr

    def posts(self):
        return self.db.rows("select text, score from posts order by uri")

    def gaps(self):
        return [text[:18] for (text,) in self.db.rows("select description from varve_gaps")]

    def test_a_feed_takes_over_the_archive_and_fetches_the_exporters_gap(self):
        self.load("exporter")
        self.publish(EVENTS)
        self.assertEqual((self.posts(), self.gaps()),
                         ([("a", 7), ("c", 7), ("e", None)], ["records 7 to 8 are"]))
        for step in ["--keep", "all"], []:
            self.feed("--table", "posts", *step)
            self.assertEqual(self.posts(), [("edited", 7), ("d", None), ("e", None), ("f", None)])
            self.assertEqual(self.gaps(), [])

    def test_the_exporters_gap_stays_listed_while_no_server_has_it(self):
        self.load("exporter")
        self.publish(EVENTS[8:])
        self.assertIn("1 open gap", self.feed("--table", "posts", "--keep", "all"))
        self.assertEqual(self.posts(), [("a", 7), ("edited", 7), ("e", None), ("f", None)])
        self.assertEqual(self.gaps(), ["records 7 to 8 are"])

    def test_a_feed_copies_an_archive_that_another_program_writes(self):
        self.load("exporter")
        varve("append", self.copy, text="".join(EVENTS[9:]))
        varve("seal", self.copy)
        self.url = self.serve(self.copy).url
        self.feed("--table", "posts", "--from", 1, archive=self.directory / "own")
        self.assertEqual(self.posts(), [("a", 7), ("edited", 7), ("e", None), ("f", None)])
        self.assertIn("records 7 to 8 are", self.gaps())

    def test_the_fetch_of_the_exporters_gap_brings_back_no_row_that_it_had(self):
        self.load("exporter")
        self.db.run("delete from posts where text = 'e'")  # it has the time of the gap's end
        varve("seal", self.copy)
        self.url = self.serve(self.copy).url
        self.feed("--table", "posts", "--from", 1, archive=self.directory / "own")
        self.assertEqual(self.posts(), [("a", 7), ("c", 7)])

    def ban_one_post(self):
        """Returns the texts that the view shows before and after."""
        before = self.db.rows("select text from active_posts order by 1")
        self.db.run("insert into varve_labels (src, uri) select 'app', uri from posts "
                    "where text = 'd'")
        after = self.db.rows("select text from active_posts order by 1")
        self.db.run("delete from varve_labels")
        return [text for (text,) in before], [text for (text,) in after]

    def test_the_views_consult_the_labels_and_keep_the_conditions_of_the_user(self):
        self.load("exporter")
        self.publish(EVENTS)
        options = "--table", "posts", "--keep", "all"
        for definition, shown in [
            (None, ["d", "e", "edited", "f"]),
            ("select t.* from posts t where text = 'd' or text = 'f' -- where", ["d", "f"]),
            ("select p.text from posts as p left join accounts a on a.did = p.did "
             "where p.text <> 'e' order by p.seq limit 9", ["d", "edited", "f"]),
            ("select text from posts group by text", ["d", "e", "edited", "f"]),
            ("select uri, did, text from posts where text = 'e' union "
             "select uri, did, text from posts where text = 'd'", ["d", "e"]),
        ]:
            if definition:
                self.db.run(f"drop view active_posts; create view active_posts as {definition}\n")
            self.assertNotIn("labeled", self.feed(*options))
            self.assertEqual(self.ban_one_post(), (shown, shown[1:]), definition)
        self.db.run("drop view active_posts; "
                    "create view active_posts as select text from posts union select 'z'")
        self.assertIn("active_posts shows labeled rows", self.feed(*options))
        self.assertEqual(self.db.rows("select count(*) from active_posts"), [(5,)])

    def load_lexicons_database(self):
        """Returns the options of a feed that keeps both of its tables."""
        self.load("lexicon")
        self.publish(EVENTS)
        self.assertEqual(self.db.rows(f"select count(*) from active_{STATUS}"), [(2,)])
        self.lexicons = shutil.copytree(STORES / "lexicon/lexicons", self.directory / "lexicons")
        self.app = "--app", self.lexicons
        return *self.app, "--table", "*", "--table", "app.bsky.actor.status"

    def test_app_takes_over_a_database_of_lexicon(self):
        self.load_lexicons_database()
        stored = varve("sql", self.copy, "--csv", f"select mode from {STATUS}").stdout
        self.assertEqual(stored.split(), ["mode", "good", "wrong"])
        self.assertIn("--table '*' --table app.bsky.actor.status", self.feed(*self.app, code=64))
        self.db.run("drop view active_status; drop table status; delete from varve_changes")
        self.assertIn("hides 1 more row(s), and shows 0", self.feed(*self.app))
        self.feed(*self.app, "--table", STATUS)
        self.assertEqual(self.db.rows(f"select mode, {self.MODE_JSON}, record ->> 'mode' as whole "
                                      f"from active_{STATUS} order by seq"),
                         [("good", '"good"', "good"), ("new", '"new"', "new")])
        self.assertEqual(self.db.rows(f"select score from {STATUS} order by seq"),
                         [(7,), (7,), (None,)])
        changes = self.db.rows("select action, uri from varve_changes")
        self.assertIn(("delete", "wrong"), [(how, uri.split("/")[-1]) for how, uri in changes])

    def test_app_brings_back_no_row_that_the_application_has_deleted(self):
        options = self.load_lexicons_database()
        self.db.run(f"delete from {STATUS} where uri like '%/good'")
        self.feed(*options)
        self.assertEqual(self.db.rows(f"select mode from active_{STATUS}"), [("new",)])


class Sqlite(AnyDatabase, RecordTest):
    DUMP, MODE_JSON = "sqlite.sql", "mode_json"

    def new_database(self, name):
        return databases.Sqlite(self.directory / f"{name}.db")

    def test_another_condition_keeps_the_triggers_of_the_view(self):
        options = self.load_lexicons_database()
        self.db.run(f"""create trigger remove instead of delete on active_{STATUS}
                        begin delete from {STATUS} where uri = old.uri; end""")
        self.feed(*options)
        self.db.run(f"delete from active_{STATUS}")
        self.assertEqual(self.db.rows(f"select mode_json from {STATUS}"), [('"wrong"',)])


class Postgres(OnPostgres, AnyDatabase, RecordTest):
    DUMP, MODE_JSON = "postgres.sql", "mode_json::text"

    def test_a_first_start_that_ends_after_changing_a_view_keeps_the_exporters_gap(self):
        self.load("exporter")
        self.publish(EVENTS)
        options = "--table", "posts", "--keep", "all"
        self.db.run("alter table varve_place add constraint stop check (false) not valid")
        self.assertIn('"stop"', self.feed(*options, code=74))
        self.assertEqual(self.db.rows("select count(*) from varve_missed"), [(0,)])
        self.db.run("alter table varve_place drop constraint stop")
        self.feed(*options)
        self.assertEqual(self.posts(), [("edited", 7), ("d", None), ("e", None), ("f", None)])

    def test_whoever_could_read_a_view_still_can(self):
        self.load("exporter")
        self.publish(EVENTS)
        self.db.run("""create role publisher; alter view active_posts owner to publisher;
                       grant select on posts, accounts to publisher;
                       grant select (uri, action) on varve_rejected to publisher""")
        self.feed("--table", "posts", "--keep", "all")
        self.assertEqual(self.ban_one_post()[1], ["e", "edited", "f"])

    def test_another_condition_keeps_all_that_the_user_has_set_on_the_view(self):
        options = self.load_lexicons_database()
        view = f"active_{STATUS}"
        has_invoker = int(self.db.run("show server_version_num")) >= 150000
        self.db.run(f"""
            create view page as select mode_json from {view};
            create role keeper; create role visitor; alter view {view} owner to keeper;
            grant select on {STATUS}, accounts, varve_rejected to keeper;
            alter view {view} set (security_barrier, check_option = local
                                   {", security_invoker = on" * has_invoker});
            grant select (uri) on {view} to visitor; grant delete on {view} to visitor;
            comment on view {view} is 'Statuses'; comment on column {view}.uri is 'Key';
            alter view {view} alter column cid set default 'none';
            alter table {view} rename column seq to position""")
        settings = f"""select reloptions, relowner, relacl, obj_description(oid, 'pg_class'),
                       (select attacl from pg_attribute where attrelid = oid and attnum = 1),
                       col_description(oid, 1),
                       (select count(*) from pg_attrdef where adrelid = c.oid)
                       from pg_class c where relname = '{view}'"""
        before, columns = self.db.rows(settings), self.columns(view)
        self.feed(*options)
        self.assertCountEqual(self.db.rows("select * from page"), [("good",), ("new",)])
        self.assertEqual(self.db.rows(settings), before)
        self.assertEqual(self.columns(view)[: len(columns)], columns)
        self.assertCountEqual(self.columns(view)[len(columns) :], ["invalid", "mode"])


if __name__ == "__main__":
    unittest.main()
