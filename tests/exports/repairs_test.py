# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed` through its archive's gaps and repairs, and as a guest in PostgreSQL."""

import json
import os
import shutil
import signal
import subprocess
import sys
import unittest

import database_test
import databases
from changing import ChangingArchive, recent_resync, status, wait_for
from database_test import LIKES
from feeding import Feeding
from query_support import LIKE, SMALL, START, commit, did, marker, run, uri

SAFELY = ["--reconcile", "--trust-database"]


class AnyRepair(Feeding):
    def accept_gap(self, count, *, numbered=True):
        """Lists the next events as missing, as `record --allow-gap` does."""
        gap = {"since_us": START + self.seq * 10**9, "source": "http://a.example.org"}
        if numbered:
            gap |= {"first": self.seq + 1, "last": self.seq + count}
        self.seq += count
        with (self.feed / "varve-gaps.jsonl").open("a") as gaps:
            print(
                json.dumps(gap | {"until_us": START + (self.seq + 1) * 10**9}),
                file=gaps,
            )

    def back_up(self):
        self.backup = shutil.copytree(self.feed, self.home / "backup"), self.seq

    def restore(self):
        self.feed, self.seq = self.backup

    def lose_what_the_database_has_read(self, *, numbered):
        self.append(
            *(commit(0, key, text="old") for key in range(3)), status(1, "deactivated")
        )
        self.append(commit(2, 0, LIKE), seal=True)
        self.back_up()
        lost = [
            commit(0, 0, kind="delete"),
            commit(0, 1, text="new"),
            commit(1, 0),
            status(1),
        ]
        self.append(*lost, status(2, "deleted"))
        self.append(marker(1, "identity", handle="a.test"))
        self.catch_up()
        self.restore()
        self.accept_gap(5, numbered=numbered)
        self.append(
            marker(1, "identity", handle="a.test"),
            commit(0, 3),
            commit(0, 2, kind="delete"),
        )

    def test_a_recorders_gap_is_passed_but_reported_at_once(self):
        self.append(commit(0, 0))
        self.catch_up()
        for key, numbered in (1, True), (2, False):
            self.accept_gap(3, numbered=numbered)
            self.append(commit(0, key))
            with self.service():
                wait_for(lambda: "varve_export_gaps_total 1\n" in self.metrics())
                wait_for(lambda: self.posts() == self.model())
            self.assertEqual(self.log.read_text().count("may have missed a deletion"), 1)
        self.assertNotIn("may have missed a deletion", self.catch_up())
        self.assertEqual(len(self.db.rows("select * from varve_gaps")), 2)
        # The database knows no more than the archive, so a reconcile is not held back.
        self.db.run("delete from posts")
        self.catch_up("--reconcile")
        self.expect_model()

    def test_each_damage_to_the_list_of_gaps_is_listed_once(self):
        self.append(commit(0, 0))
        self.catch_up()
        for count, more in enumerate(([], [], ["--reconcile"]), 1):
            self.accept_gap(3)
            (self.feed / "varve-gaps.jsonl").write_bytes(b"\xff" * count)
            self.append(commit(0, count))
            self.assertRegex(self.catch_up(*more), "is not understood.*may have missed")
            self.assertNotIn("may have missed", self.catch_up())
            self.assertEqual(len(self.db.rows("select * from varve_gap_bounds")), count)

    def test_other_readers_keep_a_recorders_gap(self):
        self.append(commit(0, 0))
        for key in 1, 2:
            self.accept_gap(3)
            self.append(commit(0, key))
        said = run("follow", self.feed, "--table", "posts", "--idle-exit", 0, "--allow-gap").stderr
        self.assertEqual(said.count("recorded-gap"), 2)
        run("export", self.feed, "--resume", "--allow-gap", "-o", self.home / "log.jsonl")
        gaps = json.loads((self.home / "log.jsonl.gaps.json").read_text())
        self.assertEqual(
            [(gap["first"], gap["last"]) for gap in gaps], [(2, 4), (6, 8)]
        )

    def test_a_repeated_takedown_replaces_only_an_older_status(self):
        hidden = "select did from accounts where hidden"
        self.append(status(0), commit(0, 0))
        self.catch_up()
        self.db.run("drop table varve_status_times")  # as release 0.5 left it
        self.append(status(1), seal=True)
        self.accept_gap(1)  # it has the takedowns
        first = {"indexed_at": START + self.seq * 10**9}
        self.append(*(marker(n, "identity", handle="a.test") for n in range(3)), seal=True)
        self.back_up()
        self.append(status(2))
        self.catch_up()
        repeats = [status(n, "takendown") | first for n in range(3)]
        self.append(*repeats)
        self.catch_up()
        self.assertCountEqual(self.db.rows(hidden), [(did(0),), (did(1),)])
        self.restore()
        self.accept_gap(1)
        self.append(marker(2, "identity", handle="b.test"), *repeats)
        self.catch_up(*SAFELY)
        self.assertEqual(self.db.rows("select handle from accounts where active"), [("b.test",)])
        self.catch_up("--reconcile", "--trust-archive")
        self.assertEqual(len(self.db.rows(hidden)), 3)

    def test_no_load_undoes_what_only_the_database_has(self):
        for numbered in True, False:
            self.setUp()
            self.lose_what_the_database_has_read(numbered=numbered)
            wider = ["--columns", "*,posts.record"]
            for load in ["--reconcile"], ["--reconcile"], wider, [*wider, *LIKES]:
                with self.subTest(numbered=numbered, load=load):
                    self.catch_up(*load)
                    self.expect_model()
            self.assertEqual(
                self.db.rows("select * from likes"), []
            )  # their account is deleted
            filled = self.db.rows("select uri from posts where record is not null")
            self.assertEqual(filled, [(uri(0, 3),)])
            self.catch_up(*wider, *LIKES, "--reconcile", "--trust-archive")
            self.assertIn((uri(0, 0), "old"), self.posts())

    def test_a_reconcile_says_what_it_removes(self):
        self.append(commit(0, 0), commit(0, 1, text="old"))
        self.back_up()
        self.append(commit(0, 2), commit(0, 1, text="new"), commit(0, 0, kind="delete"))
        self.catch_up()
        self.restore()
        for load in SAFELY, ["--reconcile"]:
            self.assertIn("will remove 0 row(s) from posts, add 0", self.catch_up(*load))
            self.expect_model()
        said = self.catch_up("--reconcile", "--trust-archive")
        self.assertRegex(said, "(?s)will remove 1 row.* posts, add 1 and change 1.*deleted 1 row")
        self.catch_up(*SAFELY, "--trust-archive", code=64)

    def restore_before_changes(self):
        """Returns the events that only the database has read."""
        self.append(commit(0, 0), commit(0, 1, text="old"))
        self.catch_up()
        self.back_up()
        lost = [commit(0, 2), commit(0, 3), commit(0, 3, kind="delete"),
                commit(0, 0, kind="delete"), commit(0, 1, text="new")]
        self.append(*lost)
        self.catch_up()
        self.restore()
        return lost

    def test_a_reconcile_keeps_the_changes_that_a_restore_has_lost_without_a_gap(self):
        self.restore_before_changes()
        self.append(commit(1, 0) | {"witnessed_at": START + 10**11})
        self.assertIn("lacks the last event that the database has read", self.catch_up())
        self.assertIn("keeps its earlier rows", self.catch_up("--reconcile"))
        self.expect_model()

    def test_events_that_return_to_a_restored_archive_are_not_applied_again(self):
        lost = self.restore_before_changes()
        self.db.run(f"delete from posts where uri = '{uri(0, 2)}'")
        kept = self.posts()
        for events, more in ([], []), (lost[:2], []), ([], ["--reconcile"]), (lost[2:], []):
            with self.serving(*events):
                self.catch_up(*more)
            self.assertEqual(self.posts(), kept)
        with self.serving(commit(1, 0)):
            self.catch_up()
        self.assertEqual(self.posts(), [*kept, (uri(1, 0), None)])

    def test_a_salvages_gap_is_judged_by_its_bounds(self):
        self.shares_archive = True
        for key in range(3):
            self.append(commit(0, key), commit(0, key - 1, kind="delete"), seal=True)
            self.catch_up(*(["--prefix", "behind_"] if key == 0 else []))
        (self.feed / "seg_0000000001.jss").unlink()
        run("salvage", self.feed, "--replace", code=None)
        for load in SAFELY, ["--reconcile"]:
            self.assertIn("ignores 1 of the archive's", self.catch_up(*load))
            self.expect_model()
        self.catch_up("--prefix", "behind_")
        self.assertNotIn("keeps its", self.catch_up("--prefix", "behind_", "--reconcile"))
        self.db.run("delete from behind_varve_gaps")
        self.assertNotIn("keeps its", self.catch_up("--prefix", "behind_", "--reconcile"))

    def test_a_gap_that_release_0_4_has_listed_is_fetched(self):
        for key in range(3):
            self.append(commit(0, key), seal=True)
        (self.feed / "seg_0000000001.jss").unlink()
        run("salvage", self.feed, "--replace", code=None)
        self.catch_up()
        for table in "gap_bounds", "missed", "reached":
            self.db.run(f"drop table varve_{table}")
        self.catch_up()
        self.assertEqual(self.db.rows("select * from varve_gap_bounds"), [("2 2 - -", "missed")])
        self.assertEqual(self.db.rows("select count(*) from varve_missed"), [(1,)])

    def test_a_reconcile_advises_no_trust_if_it_ignores_nothing(self):
        for key in range(3):
            self.append(commit(0, key), seal=True)
        self.catch_up()
        (self.feed / "seg_0000000001.jss").unlink()
        run("salvage", self.feed, "--replace", code=None)
        said = self.catch_up(*SAFELY)
        self.assertIn("posts keeps its earlier rows", said)
        self.assertNotIn("--trust-archive", said)
        self.expect_model()

    def test_a_new_column_respects_a_gap_that_the_archive_no_longer_lists(self):
        for key in range(3):
            self.append(commit(0, key), commit(0, key - 1, kind="delete"), seal=True)
        self.catch_up()
        (self.feed / "seg_0000000001.jss").write_bytes(b"")
        run("salvage", self.feed, "--replace", code=None)
        self.catch_up()
        (self.feed / "varve-gaps.jsonl").unlink()
        self.catch_up("--columns", "*,posts.record")
        self.expect_model()

    def test_an_earlier_deletion_or_resync_removes_no_later_row(self):
        self.append(commit(0, 0, kind="delete"), marker(1, "sync"))
        self.append(*(commit(who, 0, text="old") for who in range(3)), seal=True)
        self.catch_up()
        self.append(commit(0, 0, kind="update"), commit(1, 0, kind="update"), seal=True)
        self.append(commit(2, 0, kind="delete"), seal=True)
        run("compact", self.feed)
        sorted(self.feed.glob("*.jss"))[1].unlink()
        run("salvage", self.feed, "--replace", code=2)
        self.assertIn("will remove 1 row", self.catch_up("--reconcile"))
        self.assertCountEqual(self.posts(), [(uri(0, 0), "old"), (uri(1, 0), "old")])

    def test_a_reconcile_that_moves_the_cursor_back_remembers_what_it_kept(self):
        self.append(commit(0, 0, text="old"))
        self.back_up()
        self.append(commit(0, 0, text="new"), commit(0, 1))
        self.catch_up()
        self.restore()
        gaps = self.feed / "varve-gaps.jsonl"
        gaps.write_text('{"first": 2}\n')  # as a salvage lists a lost end
        self.catch_up("--reconcile")
        gaps.unlink()
        self.catch_up("--reconcile")
        self.expect_model()
        self.accept_gap(2)
        self.append(commit(0, 2))
        for load in [], ["--reconcile"]:
            self.catch_up(*load)
            self.expect_model()
        self.catch_up("--reconcile", "--trust-archive")
        self.assertIn((uri(0, 0), "old"), self.posts())

    def test_a_damaged_header_does_not_move_the_cursor(self):
        self.append(commit(0, 0), seal=True)
        segment = self.feed / "seg_0000000000.jss"
        intact = segment.read_bytes()
        segment.write_bytes(intact[:38] + b"\x08" + intact[39:])  # its last seq
        self.catch_up()
        self.append(commit(0, 1))
        self.catch_up()
        self.expect_model()

    def test_a_narrower_filter_removes_its_accounts_despite_a_gap(self):
        self.lose_what_the_database_has_read(numbered=True)
        self.append(commit(3, 0))
        self.catch_up("--reconcile")
        kept = [row for row in self.posts() if did(0) not in row[0]]
        self.assertEqual(len(kept), 2)
        self.catch_up("--reconcile", "--did", did(1), "--did", did(3))
        self.assertEqual(self.posts(), kept)

    def test_it_lists_the_events_that_expired_unread(self):
        for key in range(3):
            self.append(commit(0, key), seal=True)
            if key == 0:
                self.catch_up()
        for number in 0, 1:
            (self.feed / f"seg_000000000{number}.jss").unlink()
        self.assertRegex(self.catch_up(), r"the events after \d{4}-.* are missing")
        self.assertIn("open gap", self.catch_up("--reconcile"))

    def test_a_reconcile_leaves_a_recent_resync_open(self):
        self.append(commit(0, 0))
        self.catch_up()
        with self.serving(recent_resync(0)):
            self.catch_up()
            said = self.catch_up("--reconcile")
            self.assertRegex(said, "(?s)will remove 0 row.*rises to 1.*may continue")
            self.assertEqual(len(self.posts()), 1)
            self.catch_up("--resync-wait", 0)
        self.assertEqual(self.posts(), [])

    def test_a_reconcile_writes_only_what_differs(self):
        costs = []
        for count in 10, 600:
            self.append(*(commit(n, count) for n in range(count)))
            self.append(
                *(status(n, name) for name in ("throttled", None) for n in range(count))
            )
            self.catch_up()
            costs.append(self.bytes_written_by(lambda: self.catch_up("--reconcile")))
        self.assertLess(costs[1] - costs[0], 20_000)
        self.db.run(f"""update posts set text = 'wrong' where did = '{did(7)}';
                        update accounts set status = 'wrong' where did = '{did(7)}'""")
        self.catch_up("--reconcile")
        self.expect_model()
        self.assertEqual(
            self.db.rows("select did from accounts where status is not null"), []
        )

    def test_it_is_unhealthy_while_every_record_is_rejected(self):
        self.catch_up()
        self.db.run(self.trigger("before insert", self.refuse))
        with self.service():
            self.await_tables()
            self.append(*(commit(0, key, text="bad") for key in range(3)))
            wait_for(lambda: "rejects" in self.health()[1])
            self.append(commit(0, 3))
            wait_for(lambda: self.health()[0] == 200)


class Sqlite(AnyRepair, database_test.OnSqlite, ChangingArchive):
    def bytes_written_by(self, work):
        with self.db.connect() as holder:  # the last connection would remove the log
            holder.execute("pragma wal_checkpoint(truncate)")
            work()
            return self.db.path.with_name("app.db-wal").stat().st_size


class Postgres(AnyRepair, database_test.OnPostgres, ChangingArchive):
    def bytes_written_by(self, work):
        place = "select pg_current_wal_insert_lsn() - '0/0'"
        ((before,),) = self.db.rows(place)
        work()
        return self.db.rows(place)[0][0] - before

    def test_a_database_of_an_earlier_release_can_be_published(self):
        self.append(commit(0, 0), commit(0, 1))
        self.catch_up()
        self.db.run("""alter table varve_rejected replica identity default;
                       drop table varve_gap_bounds; create publication p for all tables""")
        self.append(commit(0, 0, kind="delete"), marker(1, "sync"), status(1))
        self.accept_gap(1)
        self.append(commit(0, 2))
        for more in [], ["--reconcile", "--columns", "*,record", *LIKES]:
            self.catch_up(*more)
            self.expect_model()

    def test_readers_do_not_wait_for_a_column_and_a_killed_fill_is_repeated(self):
        self.append(commit(0, 0))
        self.catch_up()
        self.db.run(self.trigger("before update", "perform pg_sleep(600)"))
        sleeping = "from pg_stat_activity where wait_event = 'PgSleep'"
        with self.service("--columns", "*,record"):
            wait_for(lambda: self.db.rows(f"select 1 {sleeping}"))
            self.db.run("set lock_timeout = '1s'; select * from active_posts")
        self.db.run(
            f"select pg_terminate_backend(pid) {sleeping}; drop trigger own on posts"
        )
        self.catch_up()
        self.catch_up("--columns", "*,record")
        self.assertEqual(
            self.db.rows("select seq from active_posts where record > '{}'"), [(1,)]
        )
        self.catch_up(code=64)

    def test_a_first_session_that_is_cut_waits_for_its_own_lock(self):
        self.append(commit(0, 0))
        self.catch_up()
        self.db.run(self.trigger("before update", "perform pg_sleep(600)"))
        sleeping = "from pg_stat_activity where wait_event = 'PgSleep'"
        with self.service("--columns", "*,record") as child:
            wait_for(lambda: self.db.rows(f"select 1 {sleeping}"))
            # This session stands in for one whose end the server has not noticed.
            with subprocess.Popen(self.db.shell, stdin=subprocess.PIPE, text=True) as holder:
                lock = "select pg_advisory_lock(hashtext('varve'), hashtext('public.'));"
                print(lock, "drop trigger own on posts;", file=holder.stdin, flush=True)
                wait_for(lambda: self.db.rows("select 1 from pg_locks where not granted"))
                self.db.run(f"select pg_terminate_backend(pid) {sleeping}")
                self.said("keeps this database")
            filled = "select 1 from posts where record > '{}'"
            wait_for(lambda: child.poll() or self.db.rows(filled))
            self.assertIsNone(child.poll())

    @unittest.skipUnless(databases.PGBOUNCER, "pgbouncer is not installed")
    def test_a_pooler_in_transaction_mode_keeps_the_lock_and_shares_nothing(self):
        with self.server.pooler() as port:
            url = self.db.target[-1] = f"{self.db.url}&port={port}"
            other = databases.Postgres(self.server, "")
            other.shell[-1] = url
            self.append(commit(0, 0))
            with self.service():
                self.await_tables()
                self.catch_up(code=75, archive=self.home / "other")
                for key in range(1, 4):
                    self.assertEqual(other.run("show lock_timeout"), "0\n")
                    self.append(commit(0, key), commit(0, key - 1, kind="delete"))
                    wait_for(lambda: self.posts() == self.model())
                # Its open transaction holds back neither a vacuum nor a migration.
                wait_for(lambda: not self.db.rows(
                    "select 1 from pg_stat_activity where application_name = 'varve' "
                    "and (backend_xmin is not null or backend_xid is not null)"))
                self.db.run("set lock_timeout = '1s'; alter table posts add column own int")
            for load in ["--reconcile"], ["--reconcile", "--columns", "*,record"]:
                wait_for(lambda: not self.db.rows("select 1 from pg_locks where objsubid = 2"))
                self.catch_up(*load)
            self.expect_model()

    @unittest.skipUnless(databases.PGBOUNCER, "pgbouncer is not installed")
    def test_behind_a_pooler_it_lets_a_pause_end_and_its_deletions_count(self):
        with self.server.pooler() as port:
            self.db.target[-1] = f"{self.db.url}&port={port}"
            self.append(commit(0, 0), commit(0, 1))
            with self.service():
                self.await_tables()
                self.append(commit(0, 0, kind="delete"), commit(0, 2))
                counted = "select n_tup_del from pg_stat_user_tables where relname = 'posts'"
                wait_for(lambda: self.db.rows(counted) == [(1,)])
                self.server.tell_pooler(port, "PAUSE")
                self.assertEqual(self.db.rows("select 1 from pg_locks where objsubid = 2"), [])
                self.append(commit(0, 3))
                self.server.tell_pooler(port, "RESUME")
                wait_for(lambda: self.posts() == self.model())

    @unittest.skipUnless(databases.PGBOUNCER, "pgbouncer is not installed")
    def test_a_feed_that_was_replaced_during_a_pause_commits_nothing(self):
        with self.server.pooler() as port:
            self.db.target[-1] = f"{self.db.url}&port={port}"
            self.append(commit(0, 0))
            with self.service() as child:
                self.await_tables()
                self.server.tell_pooler(port, "PAUSE")
                self.db.target[-1] = self.db.url
                other = shutil.copytree(self.feed, self.home / "other")
                self.catch_up(*LIKES, archive=other)  # the cursor stays the same
                self.append(commit(0, 1))
                self.server.tell_pooler(port, "RESUME")
                self.assertEqual(child.wait(180), 64)
        self.assertEqual(len(self.posts()), 1)

    def test_settings_of_the_server_are_named(self):
        self.append(commit(0, 0))
        self.catch_up()
        self.db.run("create schema other")
        self.db.target[-1] += "&options=-csearch_path%3Dother"
        self.assertIn("schema public", self.catch_up())
        self.db.target[-1] += (
            "%20-ctemp_file_limit%3D0%20-cwork_mem%3D64%20-cmaintenance_work_mem%3D1024"
        )
        self.append(
            *(commit(0, 0) | {"rkey": f"{'k' * 240}{key}"} for key in range(5000))
        )
        self.db.run("drop table other.posts cascade")
        self.assertIn("temp_file_limit", self.catch_up("--prefix", "new_", code=74))


class HungPostgres(Feeding, database_test.OnPostgres, ChangingArchive):
    @unittest.skipIf(SMALL, "it waits for 30 seconds")
    def test_it_is_unhealthy_while_the_server_hangs(self):
        with self.service():
            self.await_tables()
            ((pid,),) = self.db.rows(
                "select pid from pg_stat_activity "
                "where application_name = 'varve' and datname = current_database()"
            )
            os.kill(pid, signal.SIGSTOP)
            try:
                wait_for(lambda: self.health()[0] == 503)
            finally:
                os.kill(pid, signal.SIGCONT)
            wait_for(lambda: self.health()[0] == 200)


def main() -> int:
    """`Postgres` includes `HungPostgres`, which waits in another process meanwhile."""
    if sys.argv[1:] != ["Postgres"]:
        unittest.main()
    with subprocess.Popen([sys.executable, "-B", __file__, "HungPostgres"]) as hung:
        passed = unittest.main(exit=False).result.wasSuccessful()
    return 0 if passed and hung.returncode == 0 else 1


if __name__ == "__main__":
    sys.exit(main())
