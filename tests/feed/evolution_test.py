# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --app` while its lexicons change, and the indexes for an application's pages."""

import contextlib
import random
import re
import shutil
import sqlite3
import unittest
import urllib.request

from evolving import CID, INTEGER, NOON, TEXT, TIME, Evolving, OnPostgres, varve
from program_test import fetch
from recording import wait_until

PLAY, OLD = "org.example.play", "org.example.alpha.play"
POST, COMMENT = "org.example.post", "org.example.comment"
STRONG = {"type": "ref", "ref": "com.atproto.repo.strongRef"}


class AnyDatabase:
    def lose_archive(self):
        shutil.rmtree(self.archive)
        for copy in self.directory.glob(".*.varve-feed"):
            copy.unlink()

    def move_namespace(self, *options):
        self.lexicon(OLD, {"title": TEXT})
        self.ada.put(OLD, "a", {"title": "old"})
        self.feed(*options)
        shutil.move(self.lexicons, self.directory / "earlier")
        self.lexicon(PLAY, {"title": TEXT})
        self.ada.put(PLAY, "b", {"title": "new"})

    def test_a_retired_column_takes_what_its_definition_accepts(self):
        source = {"type": "ref", "ref": "#source"}
        self.lexicon(PLAY, {"title": TEXT, "source": source}, source=TEXT | {"maxLength": 5})
        for key, value in ("a", "radio"), ("b", "too long"), ("c", "tape"):
            self.ada.put(PLAY, key, {"title": key, "source": value})
        columns = "--columns", "title,play.source"
        self.feed(*columns)
        self.lexicon(PLAY, {"title": TEXT})
        self.assertIn("no longer has the field of play.source", self.feed(*columns))
        self.lose_archive()
        self.ada.put(PLAY, "c", {"title": "c"})
        self.ada.put(PLAY, "d", {"title": "d", "source": "disc"})
        self.ada.put(PLAY, "e", {"title": "e", "source": "also too long"})
        self.assertNotIn("no longer has", self.feed(*columns))
        self.assertEqual(self.values("select source from active_play order by title"),
                         ["radio", None, None, "disc", None])
        self.db.run("drop view active_play; alter table play drop column source")
        self.feed("--columns", "title")
        self.assertNotIn("source", self.columns("active_play"))

    def test_another_type_gets_another_column_until_the_user_renames_it(self):
        self.lexicon(PLAY, {"at": TEXT})
        self.ada.put(PLAY, "a", {"at": "noon"})
        self.feed()
        self.db.run("alter table play add column score text; update play set score = 'mine'")
        self.lexicon(PLAY, {"at": INTEGER, "score": INTEGER})
        self.ada.put(PLAY, "b", {"at": 12, "score": 1})
        statements = self.statements(self.feed())
        rows = [("noon", None, "mine", None), (None, 12, None, 1)]
        self.assertEqual(
            self.values("select at, at_integer, score, score_integer from play order by uri"), rows)
        self.assertEqual(self.statements(self.feed()), statements)
        self.db.run(statements)
        self.ada.put(PLAY, "c", {"at": 13})
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.values("select at_text, at, score_own, score from play order by uri"),
                         [*rows, (None, 13, None, None)])
        before = self.columns("play")
        self.lexicon(PLAY, {"at": TEXT})
        self.ada.put(PLAY, "d", {"at": "one"})
        self.db.run(self.statements(self.feed()))
        self.assertEqual(len(self.columns("play")), len(before))
        self.assertEqual(self.values("select at from active_play order by uri"), ["noon", "one"])

    def test_a_changed_field_is_not_called_removed(self):
        self.lexicon(PLAY, {"at": TEXT, "by": TEXT, "of": STRONG, "gone": TEXT})
        self.feed()
        self.lexicon(PLAY, {"at": INTEGER, "by": TEXT | {"format": "did"},
                            "of": TEXT | {"format": "at-uri"}})
        said = self.feed()
        for old, new in ("at", "at_integer"), ("by", "by_did"), ("of_uri", "of_uri_text"):
            self.assertIn(f"play.{old} has changed its type, and now fills play.{new};", said)
        self.assertEqual(re.findall(r"no longer has the field of (\S+);", said), ["play.gone"])

    def test_the_user_may_drop_the_old_column_and_rename_the_new_one(self):
        self.lexicon(PLAY, {"at": TEXT})
        self.feed()
        self.lexicon(PLAY, {"at": INTEGER})
        self.feed()
        self.db.run("drop view active_play; alter table play drop column at;"
                    "alter table play rename column at_integer to at")
        self.ada.put(PLAY, "a", {"at": 12})
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.values("select at from active_play"), [12])

    def test_a_retired_table_stays_current_until_it_is_dropped(self):
        self.move_namespace()
        self.assertIn(f"no longer define {OLD}; its table play stays current", self.feed())
        self.lose_archive()
        self.ada.put(OLD, "c", {"title": "older client"})
        self.ada.delete(OLD, "a")
        statements = self.statements(self.feed())
        self.assertEqual(self.values("select title from active_play"), ["older client"])
        self.assertIn("older", varve("sql", self.archive, "select title from play").stdout)
        self.db.run(statements)
        self.ada.put(PLAY, "d", {"title": "newer"})
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.values("select title from active_play order by 1"), ["new", "newer"])
        self.assertEqual(self.values("select title from active_org_example_alpha_play"),
                         ["older client"])
        self.db.run("drop view active_org_example_alpha_play; drop table org_example_alpha_play")
        self.assertNotIn("no longer define", self.feed())
        self.assertEqual(self.columns("org_example_alpha_play"), [])

    def test_a_running_feed_follows_the_new_names(self):
        self.move_namespace()
        feed = self.start(*self.command())
        statements = feed.wait_for(r"run these statements: (.*commit;)")[1]
        shutil.rmtree(self.lexicons)  # as a deployment may
        self.db.run(statements)
        self.ada.put(OLD, "c", {"title": "old too"})
        wait_until(lambda: len(self.values("select uri from org_example_alpha_play")) == 2)
        self.assertEqual(self.values("select title from active_play"), ["new"])
        self.assertIn("continuing with the new names", feed.output())
        self.assertNotIn("cursor has changed", feed.output())

    def test_the_command_may_still_name_a_retired_type(self):
        self.move_namespace("--table", f"plays={OLD}")
        for key, name in enumerate((f"plays={OLD}", OLD, "org.example.alpha.*")):
            self.ada.put(OLD, f"k{key}", {})
            self.feed("--table", name)
            self.assertEqual(self.values("select count(*) from plays"), [key + 2])
        self.db.run(self.statements(self.feed("--table", f"plays={PLAY}")))
        self.assertEqual(self.statements(self.feed("--table", f"plays={PLAY}")), "")
        self.assertEqual(self.values("select title from active_plays"), ["new"])

    def test_it_refuses_to_leave_the_tables_of_another_prefix_behind(self):
        self.lexicon(PLAY, {})
        self.ada.put(PLAY, "a", {})
        self.feed("--prefix", "bsky_")
        self.feed("--prefix", "own_", archive=self.directory / "own")
        self.ada.delete(PLAY, "a")
        self.assertRegex(self.feed(code=64), r"table\(s\) bsky_play, which .* pass --prefix bsky_,")
        self.assertEqual(self.columns("play") + self.columns("varve_columns"), [])
        self.feed("--prefix", "bsky_")
        self.assertEqual(self.values("select count(*) from bsky_active_play"), [0])
        self.db.run("drop view bsky_active_play; drop table bsky_play")
        self.feed()
        self.assertRegex(self.feed("--prefix", "new_", code=64), r"table\(s\) play, .* omit --pre")

    def test_tables_that_another_feed_has_taken_over_are_not_left_behind(self):
        self.deliver()
        tables = "--table", "posts", "--prefix"
        command = ["feed", self.stream.url, *self.db.target, "--catch-up", "--archive"]
        feed = [*command, self.archive, *tables]
        varve(*feed, "old_")
        self.assertIn("has also fed", varve(*feed, "new_", code=64).stderr)
        varve(*command, self.directory / "other", *tables, "old_")
        varve(*feed, "new_")

    def test_a_new_release_checks_only_the_rows_that_its_formats_may_accept(self):
        self.lexicon(PLAY, {"title": TEXT, "link": TEXT | {"format": "at-uri"}})
        space = f"at:space/{self.ada.did}/org.example.club/main"
        for key, link in ("space", space), ("public", f"at://{self.ada.did}"), ("wrong", "at:"):
            self.ada.put(PLAY, key, {"title": key, "link": link})
        self.feed()
        self.db.run("update play set invalid = 'link: not a valid at-uri' where title = 'space';"
                    "update play set title = 'edited' where title = 'public';"
                    "delete from varve_columns where definition like ' formats %'")
        self.assertIn("1 row(s) of play are valid", self.feed())
        self.assertCountEqual(self.values("select title from active_play"), ["space", "edited"])
        self.db.run("update play set title = 'edited'")
        self.feed()
        self.assertEqual(self.values("select distinct title from play"), ["edited"])

    def test_doubled_or_incomplete_lexicons_give_way_to_the_stored_ones(self):
        stars, old = "org.example.defs", self.lexicons / "old"
        faults = {
            "differently": lambda: self.lexicon(stars, {}, old, stars=INTEGER),
            f"no lexicon defines {stars}#stars": lambda: self.lexicon(stars, {}),
        }
        self.lexicon(PLAY, {"stars": {"type": "ref", "ref": f"{stars}#stars"}})
        for number, (text, cause) in enumerate(faults.items()):
            shutil.rmtree(old, ignore_errors=True)
            self.lexicon(stars, {}, stars=INTEGER | {"maximum": 5})
            self.feed()
            cause()
            new = {"db": self.new_database(f"new{number}"), "archive": self.directory / "new"}
            self.assertNotIn("stored lexicons", self.feed(code=64, **new))
            self.assertFalse(new["archive"].exists())
            self.ada.put(PLAY, f"valid{number}", {"stars": 5})
            self.ada.put(PLAY, f"invalid{number}", {"stars": 999})
            self.assertRegex(self.feed(code=64), f"warning: .*{text}.*its stored lexicons")
            self.assertEqual(self.values("select stars from active_play"), [5] * (number + 1))
        feed = self.start(*self.command(), "--metrics", "127.0.0.1:0")
        address = feed.wait_for(r"metrics at (\S+)metrics")[1]
        self.ada.delete(PLAY, "valid0")
        wait_until(lambda: self.values("select stars from active_play") == [5])
        wait_until(lambda: "lexicons are not usable" in fetch(address + "healthz"))

    def test_the_warning_about_a_short_name_has_the_names_of_this_database(self):
        self.lexicon(PLAY, {})
        self.feed()
        self.lexicon(OLD, {})
        for _ in range(2):
            said = self.feed()
            self.assertIn(f"short name; the table org_example_alpha_play has the records of {OLD}, "
                          f"and the table play has the records of {PLAY}; to keep it", said)
            self.assertIn("you may keep them; to change them all instead", said)
        self.db.run(self.statements(said))
        self.assertIn(f"short name; the table play has the records of {OLD}, ", self.feed())

    def test_a_short_name_keeps_its_type_in_a_database_that_is_created_again(self):
        self.lexicon(PLAY, {"title": TEXT})
        self.ada.put(PLAY, "a", {"title": PLAY})
        self.feed("--table", "play")
        self.lexicon(OLD, {"title": TEXT})
        self.ada.put(OLD, "a", {"title": OLD})
        self.assertNotIn("--narrow", self.feed("--table", "play"))
        self.feed("--table", "play", "--narrow")
        self.db = self.new_database("again")
        self.feed("--table", "play")
        self.assertEqual(self.values("select title from active_play"), [PLAY])

    def test_a_rollback_does_not_forget_that_a_history_is_incomplete(self):
        for nsid in POST, PLAY:
            self.lexicon(nsid, {"title": TEXT})
            self.ada.put(nsid, "a", {"title": nsid})
        self.feed("--table", POST)
        self.ada.status = "deactivated"  # unannounced, so no event has the account asked again
        self.feed("--table", POST, "--table", PLAY)
        self.db.run("drop view active_play; drop table play")
        self.ada.status = None
        self.feed("--table", POST)
        self.feed("--table", POST, "--table", PLAY)
        self.assertEqual(self.values("select title from active_play"), [PLAY])

    def test_a_name_that_another_type_has_is_explained(self):
        for nsid in OLD, PLAY:
            self.lexicon(nsid, {"title": TEXT})
            self.ada.put(nsid, "a", {"title": nsid})
        self.feed()
        asked = "--table", "*", "--table", f"play={PLAY}"
        said = self.feed(*asked, code=64)
        self.assertIn(f"the table play has the records of {OLD}, and those of {PLAY} are in", said)
        keep, rename = re.findall(r"(?:with|add) --table ([\w.=]+)", said)
        self.assertNotRegex(self.feed(*asked[:3], keep), "short name|statements|taken effect")
        said = self.feed(*asked, "--table", rename)
        self.assertIn(f"play={PLAY} has not taken effect: the table play has the records of {OLD}",
                      said)
        self.db.run(self.statements(said))
        for more in ["--table", rename], []:
            self.assertNotRegex(self.feed(*asked, *more), "short name|statements|taken effect")
        self.assertEqual(self.values("select title from active_play"), [PLAY])

    def test_a_type_that_gets_no_table_under_its_name_is_reported(self):
        self.lexicon(OLD, {})
        self.feed()
        self.lexicon(PLAY, {})
        self.assertIn(f"{PLAY} has no table; choose another name",
                      self.feed("--table", "*", "--table", f"play={PLAY}"))

    def test_a_new_table_avoids_a_name_of_the_application(self):
        self.lexicon(POST, {})
        self.feed()
        self.db.run("create table play (mine text)")
        self.lexicon(PLAY, {})
        self.lexicon("org.example.authors", {})
        self.ada.put(PLAY, "a", {})
        self.db.run(self.statements(self.feed()))
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.columns("play_own"), ["mine"])
        self.assertEqual(self.values("select count(*) from active_play"), [1])
        self.assertIn("uri", self.columns("org_example_authors"))

    def test_a_database_without_definitions_takes_those_of_its_archive(self):
        self.lexicon(OLD, {"title": TEXT})
        self.lexicon(POST, {"mood": TEXT | {"default": "fine"}, "gone": TEXT | {"maxLength": 3}})
        self.ada.put(POST, "a", {"gone": "one"})
        self.ada.put(OLD, "bad", {"title": 1})
        self.feed()
        columns = self.columns("active_post")
        # What release 0.7 stored.
        self.db.run("".join(f"drop index {name};" for name in self.page_indexes()) + """
            drop table varve_lexicons; update post set mood = null;
            delete from varve_columns where definition like ' field %' or definition like ' ind%';
            update varve_columns set definition = substr(definition, 1, 23)
            where definition like ' rules %'""")
        self.assertIn("1 of 1 records in play is invalid", self.feed())
        self.assertEqual(self.values("select mood from post"), ["fine"])
        self.assertEqual(len(self.page_indexes()), 2)
        self.db.run("drop table varve_lexicons;"
                    "delete from varve_columns where definition like ' field %'")
        (self.lexicons / f"{OLD}.json").unlink()
        self.lexicon(POST, {"mood": TEXT})
        self.ada.put(POST, "b", {"gone": "two"})
        self.ada.put(POST, "c", {"gone": "three"})
        self.ada.put(OLD, "d", {"title": "d"})
        self.feed()
        self.assertEqual(self.values("select gone from post order by uri"), ["one", "two", None])
        self.assertEqual(self.values("select title from active_play"), ["d"])
        self.assertEqual(self.columns("active_post"), columns)

    def test_invalid_records_are_reported_until_another_version_accepts_them(self):
        self.lexicon(PLAY, {"id": TEXT | {"format": "uri"}}, required=["id"])
        for key, record in enumerate([{"id": "a:b"}, {"id": "x"}, {"id": "y"}, {"id": 1}, {}]):
            self.ada.put(PLAY, f"k{key}", record)
        self.assertRegex(self.feed(), "4 of 5 (new )?records in play are invalid.*: 2 with `id: "
                                      "not a valid uri`, 1 with `id: missing`.*--also-valid")
        self.assertNotIn("invalid", self.feed())
        earlier = self.directory / "earlier"
        self.lexicon(PLAY, {"id": TEXT}, earlier / "1", ["id"])
        self.lexicon(PLAY, {"id": INTEGER}, earlier / "2", ["id"])
        self.lexicon(OLD, {}, earlier / "2")
        self.ada.put(OLD, "a", {})
        said = self.feed("--also-valid", earlier)
        self.assertIn("shows 3 row(s) again", said)
        self.assertRegex(said, "1 of 5 records in play is invalid.*that this command lacks")
        self.assertEqual(self.values("select count(*) from active_org_example_alpha_play"), [1])
        query = "select count(*) from play where invalid is null"
        valid = varve("sql", self.archive, "--csv", query)
        self.assertEqual(valid.stdout.split()[-1], "4")
        self.assertIn("hides 3 more", self.feed())

    def test_a_row_whose_record_has_expired_follows_the_lexicon_only_after_a_refetch(self):
        self.lexicon(PLAY, {"id": TIME})
        self.ada.put(PLAY, "a", {"id": "x"})
        self.feed()
        varve("seal", self.archive)
        self.ada.put(PLAY, "b", {"id": NOON})
        self.feed()
        varve("seal", self.archive)
        feed = self.start(*self.command(), "--keep", "1B")
        wait_until(lambda: not (self.archive / "seg_0000000000.jss").exists(), "the expiry")
        feed.stop()
        self.lexicon(PLAY, {"id": TEXT})
        said = self.feed("--keep", "all", "--also-valid", self.lexicons)
        query = "select id_text from active_play where uri like '%/a'"
        self.assertEqual(self.values(query), [])
        self.feed("--refetch", "all")
        self.assertEqual(self.values(query), ["x"])
        self.assertRegex(said, "could not be checked, .* even with --also-valid")

    def test_a_running_feed_reports_and_counts_invalid_records(self):
        self.lexicon(PLAY, {"id": TEXT})
        self.feed()
        feed = self.start(*self.command(), "--metrics", "127.0.0.1:0")
        address = feed.wait_for(r"metrics at (\S+metrics)")[1]
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def counts(number):
            with opener.open(address) as answer:
                return f"\nvarve_export_invalid_total {number}\n" in answer.read().decode()

        self.ada.put(PLAY, "a", {"id": 1})
        feed.wait_for("1 of 1 new records in play is invalid")
        self.ada.put(PLAY, "b", {"id": 2})
        self.ada.put(PLAY, "c", {"id": 3})
        wait_until(lambda: counts(3))
        feed.stop()
        self.assertIn("2 of 2 new records in play are invalid", feed.output())

    def test_a_default_is_the_value_of_an_omitted_field(self):
        mood = {"type": "ref", "ref": "#mood"}
        self.lexicon(PLAY, {"n": INTEGER | {"default": -7},
                            "is": {"type": "boolean", "default": True},
                            "text": TEXT | {"default": 'a "b"'}, "needed": mood, "optional": mood},
                     required=["needed"], mood=TEXT | {"default": "fine"})
        self.ada.put(PLAY, "a", {})
        self.ada.put(PLAY, "b", {"n": 0, "is": False, "text": None, "needed": 1, "optional": ""})
        self.feed()
        query = 'select n, "is", text, needed, optional from play order by uri'
        self.assertEqual(self.values(query), [(-7, True, 'a "b"', "fine", None),
                                              (0, False, None, None, "")])
        query = "select n from play order by uri"
        self.assertEqual(varve("sql", self.archive, "--csv", query).stdout.split()[1:], ["-7", "0"])
        as_given = varve("sql", self.archive, "--csv", query, "--lexicon", self.lexicons)
        self.assertNotIn("-7", as_given.stdout)

    def test_references_have_indexes_of_any_length_which_stay_dropped(self):
        self.lexicon(COMMENT, {"subject": STRONG, "to": TEXT | {"format": "did"}, "text": TEXT,
                               "on": TEXT | {"format": "at-uri"}, "image": {"type": "blob"}})
        long = "at://did:web:example.org/" + random.Random(1).randbytes(4000).hex()
        self.ada.put(COMMENT, "key", {"subject": {"uri": long, "cid": CID},
                                      "image": {"cid": CID, "mimeType": "a/b"}})
        self.feed()
        self.assertEqual(self.values("select subject_uri from comment"), [long])
        self.assertFalse({"rkey", "subject_cid", "image_cid"} & set(self.columns("comment")))
        names = [f"varve_page_comment_{column}"
                 for column in ("created_at", "on_uri", "subject_uri", "to_did")]
        self.assertEqual(self.page_indexes(), names)
        self.db.run(f"drop index {names.pop()}")
        self.feed("--columns", "*,rkey,subject_cid,image_cid")
        self.assertEqual(self.values("select rkey, subject_cid, image_cid from comment"),
                         [("key", CID, CID)])
        self.assertEqual(self.page_indexes(), names)

    def test_references_inside_an_object_have_columns_and_indexes(self):
        strong = {"type": "ref", "ref": "com.atproto.repo.strongRef"}
        link = {"type": "ref", "ref": "#link"}
        fields = {"parent": strong, "byWhom": TEXT | {"format": "did"}, "note": TEXT, "next": link,
                  "all": {"type": "array", "items": strong},
                  "inner": {"type": "object", "properties": {"page": TEXT | {"format": "at-uri"}}}}
        uri = f"at://{self.ada.did}/{PLAY}/first"
        reply = {"parent": {"uri": uri, "cid": CID}, "byWhom": self.ada.did, "inner": {"page": uri}}
        self.lexicon(PLAY, {"reply": {"type": "unknown"}})
        self.ada.put(PLAY, "a", {"reply": reply})
        self.feed()
        before = self.columns("play")
        self.lexicon(PLAY, {"reply": link}, link={"type": "object", "properties": fields})
        self.feed()
        added = ["reply_by_whom_did", "reply_inner_page_uri", "reply_parent_uri"]
        self.assertEqual(self.columns("active_play"), before + added)
        self.assertEqual(self.page_indexes(),
                         [f"varve_page_play_{name}" for name in ("created_at", *added)])
        self.assertEqual(self.values(f"select {', '.join(added)} from play"),
                         [(self.ada.did, uri, uri)])
        for options in [], ["--lexicon", self.lexicons]:
            exported = varve("export", self.archive, "--table", "play", "--to", "csv", *options)
            self.assertNotIn("reply_parent_uri", exported.stdout)
            query = f"select count(*) from play where reply_parent_uri = '{uri}'"
            counted = varve("sql", self.archive, "--csv", query, *options)
            self.assertEqual(counted.stdout.split()[1], "1")
        # Release 0.9 leaves this behind after an edit of the record.
        self.db.run("update play set reply_parent_uri = null")
        self.db.run("delete from varve_columns where definition like ' formats %'")
        self.feed()
        self.assertEqual(self.values("select reply_parent_uri from active_play"), [uri])
        self.lexicon(PLAY, {})
        self.ada.put(PLAY, "b", {"reply": reply})
        self.feed()
        self.assertEqual(self.values("select reply_parent_uri from play"), [uri, uri])


class Sqlite(AnyDatabase, Evolving):
    def test_a_view_of_the_application_does_not_prevent_the_renames(self):
        self.lexicon(PLAY, {"at": TEXT})
        self.ada.put(PLAY, "a", {"at": "noon"})
        self.feed()
        self.db.run("create view page as select at from active_play")
        self.lexicon(PLAY, {"at": INTEGER, "invalid": INTEGER})
        self.ada.put(PLAY, "b", {"at": 12, "invalid": 1})
        self.db.run(self.statements(self.feed()))
        self.assertEqual(self.values("select * from page"), [12])
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.columns("active_play"), self.columns("play"))

    def test_the_renames_keep_a_trigger_on_the_view(self):
        self.lexicon(PLAY, {"at": TEXT})
        self.feed()
        self.db.run("create trigger mine instead of delete on active_play begin select 1; end")
        self.lexicon(PLAY, {"at": INTEGER})
        self.db.run(self.statements(self.feed()))
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.values("select type from sqlite_schema where name = 'mine'"),
                         ["trigger"])

    def test_the_cost_of_a_page_does_not_follow_the_tables(self):
        self.lexicon(POST, {"createdAt": TIME})
        self.lexicon(COMMENT, {"subject": STRONG})
        self.ada.put(POST, "a", {"createdAt": NOON})
        self.feed()
        pages = ("select s.uri, a.handle, a.display_name from active_post s left join authors a "
                 "using (did) order by s.created_at desc limit 20",
                 "select p.uri, (select count(*) from active_comment c where "
                 "c.subject_uri = p.uri) from active_post p order by p.created_at desc limit 20")

        def steps(first, end):
            self.db.run(f"""
                with recursive n (i) as (select {first} union all select i + 1 from n
                                         where i + 1 < {end})
                insert into post (uri, did, created_at) select 'p' || i, 'd' || i, i from n;
                insert into comment (uri, did, subject_uri) select uri || '/' || value, did, uri
                from post, json_each('[1, 2, 3]') where created_at between {first} and {end}""")
            costs = []
            with contextlib.closing(sqlite3.connect(self.db.path)) as database:
                for page in pages:
                    ticks = []
                    database.set_progress_handler(lambda ticks=ticks: ticks.append(1), 1)
                    self.assertEqual(len(database.execute(page).fetchall()), 20)
                    costs.append(len(ticks))
            return costs

        for small, large in zip(steps(0, 200), steps(200, 2000), strict=True):
            self.assertLessEqual(large, 2 * small)

    def test_a_command_that_omits_the_lexicons_is_told_to_pass_them(self):
        self.lexicon(PLAY, {})
        self.feed()
        feed = ["feed", self.stream.url, *self.db.target, "--archive", self.archive, "--catch-up"]
        self.assertIn("name it with --table, and pass --app",
                      varve(*feed, "--table", "posts", code=64).stderr)
        self.feed("--table", "posts", "--table", "play")

    def test_the_refusal_of_a_repository_names_its_lexicons(self):
        root = self.lexicons
        self.lexicon(PLAY, {}, root / "packages/api/lexicons/org/example")
        self.lexicon(POST, {}, root / "node_modules/other/lexicons")
        (root / "tsconfig.json").write_text("// with a comment\n{}")
        self.assertTrue(self.feed(code=64).strip().splitlines()[0].endswith(
            f"the folder that has the lexicons: {root}/packages/api/lexicons"))
        self.lexicons = root / "packages/api/lexicons"
        (self.lexicons / "broken.json").write_text('{"lexicon": 1, "defs": {')
        self.assertRegex(self.feed(code=64), "broken.json.*correct the file[^;]*$")


class Postgres(OnPostgres, AnyDatabase, Evolving):
    def test_a_retired_column_is_named_although_the_load_does_not_finish(self):
        self.lexicon(PLAY, {"gone": TEXT})
        self.feed()
        self.lexicon(PLAY, {"title": TEXT})
        self.db.run("""create function refuse() returns trigger language plpgsql as
                       'begin raise exception ''not now''; end';
                       create trigger refuse before delete on varve_place
                       execute function refuse()""")
        said = self.feed(code=74)
        self.assertIn("title", self.columns("play"))
        self.assertIn("no longer has the field of play.gone", said)

    def test_views_keep_their_grants_and_their_dependents(self):
        self.move_namespace()
        self.feed()
        self.db.run("""create role reader; grant select on active_org_example_play to reader;
                       create view page as select title from active_org_example_play""")
        self.lexicon(PLAY, {"title": INTEGER, "more": TEXT})
        self.ada.put(PLAY, "b", {"title": 1})
        self.db.run(self.statements(self.feed()))
        self.assertEqual(self.statements(self.feed()), "")
        self.assertEqual(self.values("select * from page"), [None])
        self.assertEqual(self.db.run("set role reader; select title from active_play"), "1\n")


if __name__ == "__main__":
    unittest.main()
