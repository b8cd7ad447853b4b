# SPDX-License-Identifier: MIT OR Apache-2.0
"""A feed that starts with other lexicons, while the application uses the database."""

import contextlib
import json
import random
import re
import signal
import subprocess
import unittest

from evolving import CID, INTEGER, TEXT, Evolving, OnPostgres, databases, varve
from recording import wait_until

NOTE = "org.example.note"
URI = TEXT | {"format": "at-uri"}
BOARD = "at://did:web:example.org/org.example.board/main"
ROWS = 3000  # more than the first transactions of a check take


class AnyDatabase:
    def put_many(self, collection=NOTE):
        """The row with the number n has n % 10 characters. It returns the feed's command."""
        varve("init", "--format", "jss", self.source)
        varve("append", self.source, text="".join(
            json.dumps({"kind": "create", "did": f"did:web:u{n % 3}.example.org", "rkey": f"k{n}",
                        "collection": collection,
                        "record": {"$type": collection, "text": "x" * (n % 10), "n": n}}) + "\n"
            for n in range(ROWS)))
        varve("seal", self.source)
        url = self.serve(self.source).url

        tables = ["--app", self.lexicons] if collection == NOTE else ["--table", collection]

        def feed(*options, code=0):
            return varve("feed", url, *tables, "-o", self.db.target[-1], "--archive",
                         self.archive, "--from", 1, "--idle-exit", "200ms", *options,
                         code=code).stderr
        return feed

    @contextlib.contextmanager
    def failing_once(self, condition):
        """The feed's next transaction fails as soon as the condition is true."""
        self.db.run("create table refusal (n integer check (n = 0))")
        self.at_each_transaction(f"insert into refusal select 1 where {condition}")
        yield
        self.db.run(f"{self.DROP_WATCH}; drop table refusal")

    def count(self, source):
        return self.values(f"select count(*) from {source}")[0]

    def test_only_another_rule_or_column_causes_a_check(self):
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 3}, "n": INTEGER})
        self.ada.put(NOTE, "a", {"text": "four"})
        self.feed()
        self.db.run("update note set n = 7")
        text = {"description": "Its text.", "knownValues": ["a"], "maxLength": 3} | TEXT
        self.lexicon(NOTE, {"n": INTEGER, "text": text}, unused=TEXT)
        self.assertNotIn("checked the rows", self.feed())
        # Release 0.8 stores only the digest of the text, which must be that of the present one.
        self.db.run("delete from varve_columns where definition like ' effects %'")
        self.assertNotIn("checked the rows", self.feed())
        self.assertEqual(self.values("select n from note"), [7])
        for change in {"maxLength": 4}, {"minGraphemes": 1}, {"enum": ["four"]}, {"default": "a"}:
            text |= change
            self.lexicon(NOTE, {"n": INTEGER, "text": text})
            self.assertIn("checked the rows", self.feed(), change)
        self.assertEqual(self.values("select text, n from active_note"), [("four", None)])

    def test_a_check_commits_often_and_shows_no_row_that_both_rules_hide(self):
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 6}})
        feed = self.put_many()
        feed()
        self.db.run("create table seen (of_new_rule integer, of_neither integer)")
        self.at_each_transaction(
            "insert into seen select count(case when length(text) = 7 then 1 end), "
            "count(case when length(text) > 7 then 1 end) from active_note")
        self.lexicon(NOTE, {"text": TEXT | {"minLength": 2, "maxLength": 7}, "n": INTEGER})
        self.assertIn("hides 600 more row(s), and shows 300 again\n", feed())
        self.assertGreater(self.count("seen where of_new_rule between 1 and 299"), 0)
        self.assertEqual(self.count("seen where of_neither > 0"), 0)
        self.assertEqual(self.count("active_note where length(text) = n % 10"), 1800)

    def test_an_interrupted_check_continues_where_it_was(self):
        self.lexicon(NOTE, {"text": TEXT})
        feed = self.put_many()
        feed()
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 6}, "n": INTEGER})
        with self.failing_once("exists (select 1 from note where invalid is not null)"):
            feed(code=74)
        self.assertLess(0, self.count("note where n is not null"))
        self.assertLess(0, self.count("note where n is null"))
        self.db.run("update note set n = -1 where n = 0")  # a second check would undo this
        self.assertIn("hides 900 more row(s), and shows 0 again\n", feed())
        self.assertEqual(self.values("select count(n), min(n) from note"), [(ROWS, -1)])
        self.assertNotIn("checked the rows", feed())

    def test_a_rollback_undoes_an_interrupted_check(self):
        self.lexicon(NOTE, {"text": TEXT})
        feed = self.put_many()
        feed()
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 6}})
        with self.failing_once("exists (select 1 from note where invalid is not null)"):
            feed(code=74)
        hidden = ROWS - self.count("active_note")
        self.lexicon(NOTE, {"text": TEXT})
        self.assertIn(f"shows {hidden} row(s) again", feed())
        self.assertEqual(self.count("active_note"), ROWS)

    def test_a_half_filled_column_that_is_given_up_cannot_go_stale(self):
        feed = self.put_many("app.bsky.feed.post")
        feed("--columns", "text")
        with self.failing_once("exists (select 1 from varve_columns "
                               "where definition like ' checking %')"):
            feed("--columns", "text,record", code=74)
        self.assertLess(0, self.count("posts where record is not null"))
        feed("--columns", "text")
        self.assertEqual(self.count("posts where record is not null"), 0)
        feed("--columns", "text,record")
        self.assertEqual(self.count("posts where record is not null"), ROWS)

    def test_a_view_waits_for_the_verdicts_that_were_dropped(self):
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 6}})
        feed = self.put_many()
        feed()
        self.db.run("drop view active_note; alter table note drop column invalid")
        with self.failing_once("exists (select 1 from varve_columns "
                               "where definition like ' checking %')"):
            feed(code=74)
        self.assertEqual(self.columns("active_note"), [])
        feed()
        self.assertEqual(self.count("active_note"), 2100)

    def test_a_check_looks_no_author_up(self):
        self.lexicon(NOTE, {"text": TEXT})
        self.ada.put(NOTE, "a", {"text": "a", "n": 1})
        self.feed()
        self.db.run("update varve_author_checks set asked_us = 5")
        self.lexicon(NOTE, {"text": TEXT, "n": INTEGER})
        self.feed()
        self.assertEqual(self.values("select asked_us from varve_author_checks"), [5])

    def test_a_new_table_brings_its_authors_and_revisions_and_no_others(self):
        like, bob = "org.example.like", self.network.add_account(self.server)
        self.lexicon(NOTE, {"text": TEXT})
        self.feed("--collection", like)
        self.ada.put(NOTE, "a", {"text": "a"})
        bob.put(like, "b", {})
        self.feed()
        self.db.run("delete from varve_revisions")
        self.assertEqual(self.values("select did from authors"), [self.ada.did])
        self.lexicon(like, {})
        self.at_each_transaction("insert into seen select did from varve_revisions "
                                 "where not exists (select 1 from seen)")
        self.db.run("create table seen (did text)")
        self.feed()
        self.assertCountEqual(self.values("select did from authors"), [self.ada.did, bob.did])
        self.assertEqual(self.values("select did from seen"), [bob.did])


class Sqlite(AnyDatabase, Evolving):
    DROP_WATCH = "drop trigger watch"

    def at_each_transaction(self, statement):
        self.db.run(f"create trigger watch before update on varve_place begin {statement}; end")

    def test_a_new_index_is_announced(self):
        self.lexicon(NOTE, {"text": TEXT})
        self.assertNotIn("indexing", self.feed())
        self.lexicon(NOTE, {"text": TEXT, "board": URI})
        self.assertIn("indexing note by board_uri; other clients cannot write", self.feed())
        self.assertIn("varve_page_note_board_uri", self.page_indexes())


class Postgres(OnPostgres, AnyDatabase, Evolving):
    DROP_WATCH = "drop function watch cascade"

    def at_each_transaction(self, statement):
        self.db.run(f"""create function watch() returns trigger language plpgsql as
                        $$begin {statement}; return null; end$$;
                        create trigger watch before update on varve_place
                        execute function watch()""")

    @contextlib.contextmanager
    def transaction(self, statement):
        """Another client has run the statement, and has not committed."""
        script = f"set application_name = report; begin; {statement}; select 'open';"
        with subprocess.Popen(self.db.shell, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as client:
            print(script, file=client.stdin, flush=True)
            self.assertIn("open\n", iter(client.stdout.readline, ""))
            yield

    def indexes(self):
        return dict(self.db.rows(
            "select relname, amname || case when indisvalid then '' else ' invalid' end from "
            "pg_index join pg_class c on c.oid = indexrelid join pg_am m on m.oid = relam "
            "where relname ~ '^varve_(page|next)_' and relname !~ 'created_at'"))

    def make_hash_index(self, column):
        """As release 0.8 did."""
        name = f"varve_page_note_{column}"
        self.db.run(f"drop index {name}; create index {name} on note using hash ({column})")

    def test_a_view_keeps_all_that_the_user_has_set(self):
        self.lexicon(NOTE, {"text": TEXT | {"maxLength": 6}})
        feed = self.put_many()
        feed()
        has_invoker = int(self.db.run("show server_version_num")) >= 150000
        self.db.run(f"""
            create role keeper; create role visitor; grant select on note to keeper;
            alter view active_note owner to keeper;
            alter view active_note set (security_barrier, check_option = local
                                        {", security_invoker = on" * has_invoker});
            grant select (uri) on active_note to visitor; grant delete on active_note to visitor;
            comment on view active_note is 'Notes'; comment on column active_note.uri is 'Key';
            alter view active_note alter column text set default 'none';
            alter table active_note rename column seq to position;
            alter table note add column secret text""")
        settings = """select reloptions, relowner, relacl, obj_description(oid, 'pg_class'),
                      (select attacl from pg_attribute where attrelid = oid and attnum = 1),
                      col_description(oid, 1),
                      (select count(*) from pg_attrdef where adrelid = c.oid)
                      from pg_class c where relname = 'active_note'"""
        before, columns = self.values(settings), self.columns("active_note")
        self.assertEqual(self.count("note where invalid is null"), 2100)
        self.lexicon(NOTE, {"n": INTEGER, "text": TEXT})
        feed()
        self.assertEqual(self.values(settings), before)
        self.assertEqual(self.columns("active_note"), [*columns, "n"])

    def test_a_view_keeps_the_definition_of_the_user(self):
        self.lexicon(NOTE, {"text": TEXT})
        for text in "fine", "abuse":
            self.ada.put(NOTE, text, {"text": text, "n": 1})
        self.feed()
        self.db.run("""drop view active_note; create view active_note as
                       select (select count(*) from accounts), text from note
                       where text <> 'abuse'""")
        self.lexicon(NOTE, {"text": TEXT, "n": INTEGER})
        self.feed()
        self.assertEqual(self.columns("active_note"), ["count", "text", "n"])
        self.assertEqual(self.values("select text, n from active_note"), [("fine", 1)])
        self.db.run("""drop view active_note;
                       create view active_note as select text from note union select 'more'""")
        self.lexicon(NOTE, {"text": TEXT, "n": INTEGER, "m": INTEGER})
        self.assertRegex(self.feed(), r"active_note stays as it is, .* column\(s\) yourself: m\n")
        self.assertEqual(self.columns("active_note"), ["text"])
        self.assertNotIn("stays as it is", self.feed())

    def test_a_new_field_takes_no_name_from_a_column_of_the_view(self):
        self.lexicon(NOTE, {"body": TEXT})
        self.ada.put(NOTE, "a", {"body": "old", "text": "new"})
        self.feed()
        self.db.run("alter table active_note rename column body to text")
        self.lexicon(NOTE, {"body": TEXT, "text": TEXT})
        self.assertIn("so it shows note.text as text_2", self.feed())
        self.assertEqual(self.values("select text, text_2 from active_note"), [("old", "new")])

    def test_a_view_of_another_role_gets_its_column_after_the_advised_grant(self):
        self.db.run("create role feeder login; create role publisher;"
                    "grant all on schema public to feeder")
        self.db.target[-1] = self.db.url.replace("varve@", "feeder@")
        self.lexicon(NOTE, {"text": TEXT})
        self.feed()
        self.db.run("alter view active_note owner to publisher")
        self.lexicon(NOTE, {"text": TEXT, "n": INTEGER})
        (advice,) = re.findall(r"belongs to the role publisher; run `(.*)`", self.feed(code=77))
        self.db.run(advice)
        self.feed()
        self.assertEqual(self.columns("active_note")[-1], "n")

    def test_a_view_frees_the_name_of_a_column_that_was_renamed(self):
        self.lexicon(NOTE, {"text": TEXT})
        self.ada.put(NOTE, "a", {"text": "a"})
        self.feed()
        self.db.run("alter table note add column secret text; update note set text = 'mine';"
                    "alter table note rename column text to earlier")
        self.feed()
        self.assertEqual(self.values("select earlier, text from active_note"), [("mine", "a")])
        self.assertNotIn("secret", self.columns("active_note"))

    def test_a_change_of_the_schema_does_not_queue_behind_a_long_transaction(self):
        self.lexicon(NOTE, {"text": TEXT})
        self.ada.put(NOTE, "a", {"text": "a", "n": 1})
        self.feed()
        self.lexicon(NOTE, {"text": TEXT, "n": INTEGER})
        queued = "pg_locks where mode = 'AccessExclusiveLock' and locktype = 'relation'"
        for statement in "lock table note in access share mode", "select from active_note":
            with self.transaction(statement):
                running = self.start(*self.command())
                while "trying again" not in running.output():
                    running.check_running()
                    self.assertEqual(self.count(queued), 0)
                self.assertRegex(running.output(), r"a change of note waits for the transaction "
                                                   r"of process \d+ \(report, role varve\)")
                if statement.startswith("lock"):
                    self.assertEqual(running.stop(), 0)
        running.wait_for("checked the rows")
        self.assertEqual(self.values("select n from active_note"), [1])

    def test_a_change_of_the_schema_never_holds_both_a_view_and_its_table(self):
        self.lexicon(NOTE, {"text": TEXT})
        self.feed()
        self.db.run("""
            create table held (n serial, names text);
            create function note_locks() returns event_trigger language plpgsql as $$begin
              insert into held (names) select string_agg(relname, ' ' order by relname)
              from pg_locks join pg_class on oid = relation where mode = 'AccessExclusiveLock'
              and pid = pg_backend_pid() and relname in ('note', 'active_note', 'accounts');
            end$$;
            create event trigger watch on ddl_command_end execute function note_locks()""")
        self.lexicon(NOTE, {"text": TEXT, "n": INTEGER})
        self.feed()
        held = self.values("select names from held where names is not null order by n")
        self.assertEqual(set(held), {"active_note", "note"})

    def test_hash_indexes_are_replaced_and_any_length_fits(self):
        self.lexicon(NOTE, {"board": URI, "gone": URI, "to": TEXT | {"format": "did"}})
        long = BOARD + random.Random(1).randbytes(200_000).hex()
        for key, board in ("a", long), ("b", long), ("c", BOARD):
            self.ada.put(NOTE, key, {"board": board})
        self.feed()
        self.assertEqual(set(self.indexes().values()), {"spgist"})
        self.make_hash_index("board_uri")
        self.db.run("drop index varve_page_note_gone_uri; drop index varve_page_note_to_did;"
                    "create index mine on note using hash (to_did)")
        self.assertIn("building the index of note.board_uri", self.feed())
        self.assertEqual(self.indexes(), {"varve_page_note_board_uri": "spgist"})
        self.assertEqual(self.count("pg_indexes where indexname = 'mine'"), 1)
        query = f"select count(*) from note where board_uri = '{long}'"
        found = self.db.run(f"set enable_seqscan = off; explain {query}; {query}")
        self.assertRegex(found, r"(?s)varve_page_note_board_uri.*\n2\n$")
        self.assertNotIn("building", self.feed())

    def test_the_feed_continues_during_a_build_and_the_next_start_finishes_it(self):
        self.lexicon(NOTE, {"board": URI})
        self.feed()
        self.make_hash_index("board_uri")
        subject = {"type": "ref", "ref": "com.atproto.repo.strongRef"}
        self.lexicon(NOTE, {"board": URI, "subject": subject})
        # A concurrent build waits for this snapshot, although it has no lock on the table.
        with self.transaction("set transaction isolation level repeatable read"):
            running = self.start(*self.command())
            running.wait_for(r"index of note.subject_uri waits for the transaction of .*report")
            self.ada.put(NOTE, "a", {"subject": {"uri": BOARD, "cid": CID}})
            wait_until(lambda: self.values("select subject_uri from active_note") == [BOARD])
            running.stop(signal.SIGKILL)
            self.db.rows("select pg_terminate_backend(pid) from pg_stat_activity "
                         "where query like 'create index concurrently%'")
            self.assertEqual(self.indexes(), {"varve_next_note_subject_uri": "spgist invalid",
                                              "varve_page_note_board_uri": "hash"})
        self.feed()
        self.assertEqual(self.indexes(), {"varve_page_note_subject_uri": "spgist",
                                          "varve_page_note_board_uri": "spgist"})
        self.db.run("drop index varve_page_note_subject_uri")
        self.feed()
        self.assertEqual(list(self.indexes()), ["varve_page_note_board_uri"])

    def test_a_failed_build_keeps_the_hash_index_and_stops_nothing(self):
        self.lexicon(NOTE, {"board": URI})
        self.feed()
        self.make_hash_index("board_uri")
        self.db.run("""create function refuse() returns event_trigger language plpgsql as
                       $$begin raise exception 'not now'; end$$;
                       create event trigger refuse on ddl_command_start
                       when tag in ('CREATE INDEX') execute function refuse()""")
        (advice,) = re.findall(r"cannot be created: not now; .* unless you run: (.*)", self.feed())
        self.assertEqual(self.indexes(), {"varve_page_note_board_uri": "hash"})
        self.db.run(f"drop event trigger refuse; {advice}")
        self.assertNotIn("building", self.feed())
        self.assertEqual(self.indexes(), {"varve_page_note_board_uri": "spgist"})

    @unittest.skipUnless(databases.PGBOUNCER, "pgbouncer is not installed")
    def test_a_deployment_works_through_a_pooler(self):
        self.lexicon(NOTE, {"text": TEXT})
        self.ada.put(NOTE, "a", {"board": BOARD})
        self.feed()
        self.lexicon(NOTE, {"text": TEXT, "board": URI})
        with self.postgres.pooler() as port:
            self.db.target[-1] += f"&port={port}"
            self.feed()
        self.assertEqual(self.values("select board_uri from active_note"), [BOARD])
        self.assertEqual(self.indexes(), {"varve_page_note_board_uri": "spgist"})


if __name__ == "__main__":
    unittest.main()
