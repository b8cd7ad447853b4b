# SPDX-License-Identifier: MIT OR Apache-2.0
"""What an application's triggers and foreign keys observe of `varve feed`."""

import json
import os
import subprocess
import tempfile
import unittest
import unittest.mock

from changing import ChangingArchive, status, wait_for
from database_test import LIKES, OnPostgres, OnSqlite
from feeding import Feeding
from query_support import LIKE, commit, did, marker, uri


def like(key, subject, account=9, **more):
    return commit(account, key, LIKE, subject={"uri": subject, "cid": "c"}, **more)


def reply(key, parent):
    return commit(0, key, reply={"parent": {"uri": uri(0, parent)}})


class AnyDatabase(Feeding):
    def words(self, *more, **where):
        return super().words(*LIKES, *more, **where)

    def start(self):
        self.append(status(7))
        self.catch_up()
        self.db.run(f"create table log (n {self.serial} primary key, what text)")

    def log_changes(self, table, value, events=("insert", "update", "delete"), when="after"):
        for event in events:
            row = "old" if event == "delete" else "new"
            self.add_trigger(f"{when} {event}", table,
                             f"insert into log (what) values ('{event} ' || {row}.{value})")

    def logged(self):
        return [what for (what,) in self.db.rows("select what from log order by n")]

    def keys(self, table="likes"):
        uris = self.db.rows(f"select uri from {table}")
        return sorted(int(one.rsplit("/k")[-1]) for (one,) in uris)

    def test_triggers_see_each_change_in_the_order_of_the_stream(self):
        self.start()
        self.log_changes("posts", "text", when="before")
        self.log_changes("likes", "subject_uri")
        self.log_changes("accounts", "handle", ("insert", "update"))
        self.append(
            like(0, "a"), commit(0, 0, text="b"), marker(0, "identity", handle="c.test"),
            like(1, "d"), commit(0, 0, kind="update", text="e"), commit(0, 0, text="e"),
            commit(9, 0, LIKE, "delete"), marker(0, "identity", handle="f.test"),
            status(0, "deleted"), like(2, "g"), commit(0, 0, text="h"),
        )
        self.catch_up()
        self.assertEqual(
            ", ".join(self.logged()),
            "insert a, insert b, insert c.test, insert d, update e, delete a, update f.test, "
            "update f.test, delete e, insert g, insert h",
        )
        self.db.run("delete from log; delete from accounts")
        self.catch_up("--reconcile")
        self.assertEqual([what for what in self.logged() if what], ["insert f.test"])

    def test_a_retry_brings_only_the_latest_version_of_a_live_record(self):
        self.start()
        self.add_key("likes", "subject_uri", "posts (uri)")
        self.add_trigger("before insert", "likes", self.refuse_like)
        self.append(commit(0, 0), *(like(key, uri(0, 1)) for key in range(3)), like(3, "bad"),
                    like(4, uri(0, 1), 4), like(5, uri(0, 1), 5), like(6, uri(0, 1), 5))
        self.assertIn("less 7 rejected, of which 6 wait in varve_waiting", self.catch_up(code=2))
        self.append(commit(9, 1, LIKE, "delete"), like(2, uri(0, 0), kind="update"),
                    status(4, "deleted"), marker(5, "sync"),
                    like(6, uri(0, 1), 5, kind="create_resync"), commit(0, 1))
        self.assertNotIn("rejected", self.catch_up())
        self.assertEqual(self.db.rows("select subject_uri from likes order by uri"),
                         [(uri(0, 1),), (uri(0, 1),), (uri(0, 0),)])
        self.assertEqual((self.keys(), self.keys("varve_rejected"), self.keys("varve_waiting")),
                         ([0, 2, 6], [3], []))

    def test_a_wait_that_a_later_change_ends_is_no_rejection(self):
        self.start()
        self.add_key("likes", "subject_uri", "posts (uri)")
        self.append(like(0, uri(0, 1)), like(1, uri(0, 1)), like(2, uri(0, 1), 4),
                    commit(9, 0, LIKE, "delete"), like(1, uri(0, 0), kind="update"),
                    status(4, "deleted"), commit(0, 0))
        self.assertNotIn("rejected", self.catch_up())
        self.assertEqual((self.keys(), self.keys("varve_rejected")), ([1], []))

    def test_the_next_start_stores_the_records_of_a_dropped_key(self):
        self.start()
        self.add_key("likes", "subject_uri", "posts (uri)")
        self.add_key("posts", "reply_parent_uri", "posts (uri)")
        self.append(like(0, uri(0, 1)), reply(2, 1))
        self.catch_up(code=2)
        self.db.run(self.drop_key_of_likes)
        self.catch_up()
        self.assertEqual((self.keys(), self.keys("varve_waiting")), ([0], [2]))

    def test_a_record_waits_with_all_its_values_after_the_archive_has_lost_it(self):
        self.shares_archive = True
        self.start()
        self.add_key("posts", "reply_parent_uri", "posts (uri)")
        values = {"text": "a \0 = \u00e9", "langs": ["en", ""], "createdAt": "1960-01-01T00:00:00Z"}
        chain = [reply(key, key - 1) for key in range(40, 0, -1)]
        chain[0]["record"] |= values
        self.append(*chain, seal=True)
        self.catch_up(code=2)
        self.catch_up("--columns", "*,record", code=2)
        self.catch_up("--columns", "*,record", "--prefix", "plain_")
        self.append(commit(1, 0), seal=True)
        self.expire()
        self.append(commit(0, 0))
        self.catch_up("--columns", "*,record")
        self.catch_up("--columns", "*,record", "--prefix", "plain_")
        columns = ", ".join(self.columns("plain_posts"))
        self.assertCountEqual(self.db.rows(f"select {columns} from posts"),
                              self.db.rows(f"select {columns} from plain_posts"))
        self.append(status(0, "deleted"))
        self.catch_up("--columns", "*,record")
        self.assertEqual(self.keys("posts"), [0])

    def test_a_parent_may_be_in_a_table_of_the_application(self):
        self.start()
        self.db.run(f"""create table subjects (uri text primary key);
            create table members (did text primary key); insert into members values ('{did(9)}');
            create table votes (uri text primary key, subject text references subjects,
                                did text references members) {self.without_rowid}""")
        self.add_trigger("after insert", "posts", "insert into subjects values (new.uri)")
        self.add_trigger("after insert", "likes",
                         "insert into votes values (new.uri, new.subject_uri, new.did)")
        self.log_changes("votes", "did", ["insert"])
        self.append(*(like(key, uri(0, 0), key) for key in (7, 8, 9)), commit(0, 0))
        self.catch_up(code=2)
        self.assertEqual(self.keys(), [9])
        self.db.run(f"insert into members values ('{did(8)}')")
        with self.service():
            wait_for(lambda: self.keys() == [8, 9])
            self.db.run(f"insert into members values ('{did(7)}')")
            keys = iter(range(10**6))
            wait_for(lambda: self.append(commit(1, next(keys))) or self.keys() == [7, 8, 9])
        self.assertEqual(self.logged(), [f"insert {did(key)}" for key in (9, 8, 7)])

    def test_a_deleted_account_loses_its_children_before_their_parents(self):
        self.start()
        self.add_key("likes", "subject_uri", "posts (uri)")
        self.append(commit(0, 0), like(0, uri(0, 0), 0), status(0, "deleted"))
        self.catch_up()
        self.assertEqual(self.keys("posts"), [])

    def test_a_broken_trigger_is_named_and_loses_nothing(self):
        self.start()
        self.log_changes("posts", "uri", ["insert"])
        self.append(commit(0, 0))
        with self.service():
            wait_for(self.logged)
            self.add_trigger("after insert", "log", "insert into absent values (1)", "faulty")
            self.append(commit(0, 1))
            self.said("the trigger faulty on log is broken")
            self.db.run("create table absent (n integer)")
            wait_for(lambda: self.keys("posts") == [0, 1])
        self.db.run("drop table absent")
        self.append(commit(0, 2))
        self.assertRegex(self.catch_up(code=74), "the trigger faulty on log is broken: .*absent")
        self.assertEqual(self.keys("varve_rejected"), [])


class Sqlite(AnyDatabase, OnSqlite, ChangingArchive):
    serial, without_rowid = "integer", "without rowid"
    refuse_like = "select raise(abort, 'no') where new.subject_uri = 'bad'"
    drop_key_of_likes = "alter table likes drop column parent"

    def add_trigger(self, when, table, body, name=None):
        name = name or f"t{len(self.db.rows('select name from sqlite_schema'))}"
        self.db.run(f"create trigger {name} {when} on {table} begin {body}; end")

    def add_key(self, table, column, parent):
        self.db.run(f"alter table {table} add column parent as ({column}) references {parent}")

    def columns(self, table):
        return [name for (name,) in self.db.rows(f"select name from pragma_table_info('{table}')")]

    def test_a_trigger_keeps_its_own_answer_to_a_conflict(self):
        self.start()
        self.db.run("create table changed (did text primary key)")
        for table in ("posts", "accounts"):
            for event in ("insert", "update"):
                self.add_trigger(f"after {event}", table,
                                 "insert or ignore into changed values (new.did)")
        self.append(commit(0, 0, text="a"), status(0))
        self.catch_up()
        self.append(commit(0, 0, text="b"), status(0, "takendown"))
        self.catch_up()
        self.expect_model()

    def test_a_rollback_by_one_version_spares_the_next(self):
        self.start()
        self.add_trigger("before insert", "posts", self.refuse)
        self.append(commit(0, 0, text="bad"), commit(0, 0, text="good"))
        self.catch_up(code=2)
        self.expect_model()


class Postgres(AnyDatabase, OnPostgres, ChangingArchive):
    serial, without_rowid = "serial", ""
    refuse_like = "if new.subject_uri = 'bad' then raise 'no'; end if"
    drop_key_of_likes = "alter table likes drop constraint likes_subject_uri_fkey"
    functions = 0

    def add_trigger(self, when, table, body, name=None):
        self.functions += 1
        function = f"f{self.functions}"
        self.db.run(f"""create function {function}() returns trigger language plpgsql
                        as $$ begin {body}; return coalesce(new, old); end $$;
                        create trigger {name or function} {when} on {table}
                        for each row execute function {function}()""")

    def add_key(self, table, column, parent):
        self.db.run(f"alter table {table} add foreign key ({column}) references {parent}")

    def columns(self, table):
        return list(json.loads(self.db.run(f"select row_to_json(t) from {table} t limit 1")))

    def cost(self):
        """The rows that were read or written. A session reports them before it disappears."""
        others = "select pid from pg_stat_activity where application_name = 'varve'"
        wait_for(lambda: not self.db.rows(others))
        return self.db.rows("""select sum(seq_tup_read + coalesce(idx_tup_fetch, 0) + n_tup_ins)
                               from pg_stat_user_tables""")[0][0]

    def test_a_retry_costs_the_same_however_many_records_stay_rejected(self):
        self.start()
        self.add_key("likes", "subject_uri", "posts (uri)")
        costs = []
        for turn, orphans in enumerate((range(100), range(100, 2000))):
            self.append(*(like(key, uri(1, key)) for key in orphans),
                        like(turn, uri(0, turn), 8), seal=True)
            self.append(commit(2, turn))
            self.catch_up(code=2)
            self.append(commit(0, turn))
            before = self.cost()
            self.catch_up()
            costs.append(self.cost() - before)
            self.assertEqual(self.keys(), list(range(turn + 1)))
        self.assertLess(costs[1], costs[0] + 100, costs)

    def test_a_row_that_is_still_needed_is_no_missing_parent(self):
        self.start()
        # In English, the second child's name is a word of the message, so a query must decide.
        for key, (parent, child) in enumerate((("parents", "children"), ("holders", "is"))):
            self.db.run(f"""create table {parent} (id text primary key);
                            create table "{child}" (id text references {parent});
                            insert into {parent} values ('x');
                            insert into "{child}" values ('x')""")
            self.add_trigger("after insert", "likes",
                             f"delete from {parent} where new.subject_uri = 'remove {key}'; "
                             f"insert into \"{child}\" select 'y' "
                             f"where new.subject_uri = 'add {key}'")
            self.append(like(2 * key, f"remove {key}"), like(2 * key + 1, f"add {key}"))
            self.assertIn("less 2 rejected, of which 1 waits", self.catch_up(code=2))
        self.assertEqual(self.keys("varve_waiting"), [1, 3])


class Translated(Postgres):
    """Japanese has no spaces around names, and another order of words."""

    @classmethod
    def setUpClass(cls):
        locales = cls.enterClassContext(tempfile.TemporaryDirectory())
        os.chmod(locales, 0o755)  # for the server's user
        subprocess.run(["localedef", "-i", "C", "-f", "UTF-8", f"{locales}/ja_JP.UTF-8"],
                       capture_output=True, check=False)
        with unittest.mock.patch.dict(os.environ, LOCPATH=locales):
            super().setUpClass()
        database = cls.server.database()
        try:
            database.run("alter role varve set lc_messages = 'ja_JP.UTF-8'")
        except RuntimeError:
            print("PostgreSQL is not installed with its translations")
            raise unittest.SkipTest from None


if __name__ == "__main__":
    unittest.main()
