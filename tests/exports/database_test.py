# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed` into SQLite and PostgreSQL. VARVE_CHANGE_SEEDS sets the number of seeds."""

import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess
import sys
import unittest
import urllib.parse

import databases
from changing import SEEDS, ChangingArchive, recent_resync, status, wait_for
from feeding import Feeding, fetch
from query_support import LIKE, commit, did, marker, run, uri

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIKES = ["--table", "likes"]


def add_lexicon(directory, nsid, field):
    record = {"type": "object", "properties": {field: {"type": "string"}}}
    lexicon = {"lexicon": 1, "id": nsid, "defs": {"main": {"type": "record", "record": record}}}
    directory.mkdir(exist_ok=True)
    (directory / f"{nsid}.json").write_text(json.dumps(lexicon))


class AnyDatabase(Feeding):
    def test_tables_survive_kills_outages_compactions_and_retention(self):
        for seed in SEEDS:
            self.setUp()
            chance = random.Random(seed)
            for turn in range(6):
                self.churn(chance, seal=True)
                with self.service(*LIKES, "--resync-wait", chance.choice(["0", "1h"])):
                    if turn % 3:
                        self.await_tables()
                    with (
                        self.db.outage() if turn % 3 == 1 else contextlib.nullcontext()
                    ):
                        self.churn(chance, seal=chance.random() < 0.5)
                    for _ in range(chance.randrange(3)):
                        self.churn(chance)
                    # The test appends what the killed feed has missed. Such rows without the
                    # recorder's note look like a lost note, which makes the next run rewind.
                    wait_for((self.feed / "varve-record.json").exists)
                if chance.random() < 0.5:
                    run("compact", self.feed)
                with self.subTest(seed=seed, turn=turn):
                    self.catch_up(*LIKES, *(["--reconcile"] if turn == 4 else []))
                    self.expect_model()
                    if turn < 3:
                        self.expect_archive()
                while turn >= 2 and len(list(self.feed.glob("*.jss"))) > 2:
                    self.expire()

    def test_a_resync_touches_only_what_changed_even_across_a_kill(self):
        self.append(*(commit(0, key, text="old") for key in range(3)))
        self.catch_up()
        self.db.run(f"""
            alter table posts add column score integer; update posts set score = 7;
            create table pins (uri text references posts (uri) on delete cascade);
            insert into pins select uri from posts; create table seen (uri text);
            {self.trigger("after update", "insert into seen values (new.uri)")}""")
        self.append(marker(0, "sync"))
        with self.service():
            wait_for(lambda: self.db.rows("select uri from varve_unconfirmed"))
        self.append(
            commit(0, 0, kind="create_resync", text="old"), commit(0, 1, text="new")
        )
        with self.service("--resync-wait", "0"):
            wait_for(lambda: self.posts() == self.model())
        self.assertEqual(self.db.rows("select * from seen"), [(uri(0, 1),)])
        kept = self.db.rows(
            "select seq, score from pins left join posts using (uri) order by 1"
        )
        self.assertEqual(kept, [(1, 7), (6, 7)])

    def test_catching_up_leaves_a_recent_resync_open(self):
        self.append(commit(0, 0))
        self.catch_up()
        with self.serving(recent_resync(0)):
            for wait, rows in (("1d", 1), ("1d", 1), ("0", 0)):
                self.assertEqual(self.catch_up("--resync-wait", wait).count("may continue"), rows)
                self.assertEqual(len(self.posts()), rows)

    def test_new_tables_and_columns_are_filled_as_far_as_the_archive_can(self):
        self.append(commit(0, 0), commit(0, 3), seal=True)
        self.append(commit(0, 1), commit(1, 0), commit(0, 0, LIKE))
        self.catch_up()
        self.expire()
        self.append(marker(1, "sync"), commit(1, 0), commit(0, 3, kind="delete"))
        wider = [*LIKES, "--columns", "*,posts.record"]
        self.catch_up(*wider)
        self.expect_model()
        lacking = "select uri from active_posts where record is null"
        self.assertEqual(self.db.rows(lacking), [(uri(0, 0),)])
        self.assertEqual(self.db.rows("select seq from likes"), [(5,)])
        self.assertIn("table likes", self.catch_up(code=64))
        self.assertIn("posts.record", self.catch_up(*LIKES, code=64))
        self.assertIn("other filters", self.catch_up(*wider, "--did", did(0), code=64))
        self.db.run(
            "drop view active_likes; drop table likes; alter table posts rename text to t"
        )
        self.catch_up(*wider)
        self.assertEqual(self.db.rows("select seq from active_likes"), [(5,)])
        self.expect_model()

    def test_tables_of_the_application_are_never_changed(self):
        self.shares_archive = True
        self.append(commit(0, 0))
        for name in ("posts", "accounts", "active_posts"):
            self.db.run(
                f"create table {name} (uri text); insert into {name} values ('mine')"
            )
            self.assertIn("--prefix", self.catch_up(code=73))
            self.catch_up("--prefix", "bsky_")
            self.assertEqual(self.db.rows(f"select * from {name}"), [("mine",)])
            self.db.run(f"drop table {name}")
        self.assertEqual(self.posts("bsky_active_posts"), self.model())
        self.catch_up()
        self.db.run("alter table posts add column images text")
        self.catch_up("--columns", "*,images", code=73)
        self.db.run(
            "drop view active_posts; drop table posts; create table posts (uri text)"
        )
        self.catch_up(code=73)

    def test_text_and_names_stay_data(self):
        text = "a\0'); drop table posts; --\\u0000\n\\.\n\t\"{,}\u00e9\U0001f600"
        names = [
            '"; --',
            "select",
            "xmin",
            "cid",
            "true",
            "x" * 70 + "a",
            "x" * 70 + "b",
        ]
        record = {"properties": {name: {"type": "string"} for name in names}}
        main = {"type": "record", "record": record}
        (self.home / "l.json").write_text(
            json.dumps({"id": "a.b.order", "defs": {"main": main}})
        )
        stored = text.replace("\0", self.zero)
        for key in range(2):  # a snapshot, then changes
            self.append(
                commit(
                    0,
                    key,
                    text=text,
                    langs=[text, "NULL"],
                    createdAt="0001-01-01T00:00:00Z",
                ),
                commit(0, 0, "a.b.order", **dict.fromkeys(names, f"{text}{key}")),
                commit(0, key, text="odd") | {"rkey": f"k{key}\0'"},
            )
            lexicon = "--app", self.home / "l.json", "--table", "order"
            said = self.catch_up(*lexicon, "--columns", "*,record")
            self.assertEqual("U+FFFD" in said, self.zero != "\0")
            (row,) = self.db.rows(
                f"select text, langs, record from posts where seq = {3 * key + 1}"
            )
            langs, whole = (json.loads(v) if isinstance(v, str) else v for v in row[1:])
            self.assertEqual(
                (row[0], langs, whole["text"]), (stored, [stored, "NULL"], stored)
            )
            (row,) = self.db.rows("select * from active_order")
            self.assertEqual(row.count(f"{stored}{key}"), len(names))
        self.append(commit(0, 0, kind="delete") | {"rkey": "k0\0'"})
        self.catch_up(*lexicon, "--columns", "*,record")
        self.assertEqual(
            self.db.rows("select seq from posts order by 1"), [(1,), (4,), (6,)]
        )
        self.assertEqual(self.db.rows(self.first_times), [(-62135596800, 1783124200)])

    def test_a_refused_change_is_listed_and_blocks_nothing(self):
        self.append(commit(0, 0, text="pinned"))
        self.catch_up()
        self.db.run(f"""
            create unique index once on posts (text);
            create table pins (uri text references posts (uri) deferrable initially deferred);
            insert into pins select uri from posts; {self.trigger("before insert", self.refuse)}""")
        texts = ["a", "a", "bad", "b"]
        self.append(
            status(0, "deleted"), *(commit(1, k, text=t) for k, t in enumerate(texts))
        )
        self.assertIn("rejected 3", self.catch_up(code=2))
        self.assertCountEqual(
            self.db.rows("select action, uri from varve_rejected"),
            [("delete", uri(0, 0)), ("put", uri(1, 1)), ("put", uri(1, 2))],
        )
        self.assertEqual([text for _, text in self.posts()], ["pinned", "a", "b"])
        self.assertEqual([text for _, text in self.posts("active_posts")], ["a", "b"])
        self.db.run("drop table pins; drop index once")
        self.append(commit(1, 2, kind="delete"))
        self.catch_up("--reconcile")
        self.expect_model()
        self.assertEqual(self.db.rows("select * from varve_rejected"), [])

    def test_it_passes_a_gap_and_undoes_what_a_restore_has_lost_only_on_request(self):
        self.append(commit(0, 0), commit(0, 1), status(2, "takendown"), seal=True)
        self.catch_up()
        self.append(marker(0, "identity"), seal=True)
        self.append(commit(0, 1, kind="delete"), commit(1, 0), commit(2, 0), seal=True)
        self.expire()
        self.expire()
        for more in [], ["--reconcile"]:
            self.catch_up(*more)
            self.expect_model()
        self.assertRegex(str(self.db.rows("select * from varve_gaps")), "events after .* missing")
        self.append(status(1))
        backup = shutil.copytree(self.feed, self.home / "backup")
        before = self.posts()
        self.append(commit(1, 0, text="lost"), commit(1, 1), status(1, "takendown"))
        self.catch_up()
        self.feed = backup
        self.catch_up("--reconcile")
        self.expect_model()
        self.assertIn("deleted 1 row", self.catch_up("--reconcile", "--trust-archive"))
        self.assertEqual(self.posts(), before)
        self.assertEqual(self.posts("active_posts"), before[:1])  # both takedowns stand
        self.catch_up()

    def test_a_reconcile_counts_the_rows_of_a_new_table_once(self):
        self.append(commit(0, 0), commit(0, 1))
        self.assertIn("loaded 2 rows", self.catch_up("--reconcile"))

    def test_a_load_does_not_undo_changes_that_the_archive_has_lost(self):
        self.shares_archive = True
        self.append(commit(0, 0), commit(0, 1, text="old"), seal=True)
        self.catch_up("--prefix", "behind_")
        self.append(commit(0, 0, kind="delete"), commit(0, 1, text="new"), seal=True)
        self.append(commit(1, 0), seal=True)
        self.catch_up()
        with (self.feed / "seg_0000000001.jss").open("r+b") as segment:
            segment.seek(290)
            segment.write(b"XXXX")
        run("salvage", self.feed, "--replace", code=None)
        wider = ["--columns", "*,record"]
        for load in ["--reconcile"], wider, [*wider, *LIKES]:
            self.catch_up(*load)
            self.expect_model()
        for prefix in ("behind_", "new_"):  # these never had the lost changes
            self.catch_up("--prefix", prefix)
            self.assertNotIn("keeps its", self.catch_up("--prefix", prefix, "--reconcile"))
        self.catch_up(*wider, *LIKES, "--reconcile", "--trust-archive")
        self.assertEqual(self.posts(), self.posts("new_posts"))
        self.assertEqual(len(self.posts()), 3)

    def test_posts_enter_and_leave_a_selection_by_text(self):
        topic = [*LIKES, "--containing", "élection", "--containing", "cat, dog"]
        texts = ["ÉLECTION", "a Cat, dog", "cat"]
        self.append(*(commit(0, k, text=t) for k, t in enumerate(texts)))
        self.append(commit(0, 3), commit(0, 0, LIKE))
        self.catch_up(*topic)
        self.assertEqual(self.posts(), self.model()[:2])
        self.append(
            commit(0, 0, text="other"), commit(0, 2, text="Élections"), commit(0, 4)
        )
        self.catch_up(*topic)
        self.assertEqual(self.posts(), self.model()[1:3])
        self.assertEqual(self.db.rows("select count(*) from likes"), [(1,)])
        self.assertIn("other filters", self.catch_up(*LIKES, code=64))
        self.assertIn(
            "deleted 2 row", self.catch_up(*LIKES, "--containing", "other", "--reconcile")
        )
        self.assertEqual(self.posts(), self.model()[:1])
        self.assertIn(
            "column text", self.catch_up(*topic, "--columns", "created_at", code=64)
        )

    def test_a_table_keeps_its_record_type_whatever_its_short_name_becomes(self):
        own, other = "org.example.status", "app.bsky.actor.status"
        lexicons = self.home / "lexicons"
        add_lexicon(lexicons, own, "text")
        self.append(commit(0, 0, own, text="a"), commit(1, 0, other))
        words = "--app", lexicons, "--columns", "text", "--table"
        self.catch_up(*words, own)
        add_lexicon(lexicons, other, "mood")
        for key, name in enumerate(("status", own), 1):
            self.append(commit(0, key, own, text="a"))
            self.catch_up(*words, name)
        self.catch_up(*words, "status", "--table", other)
        self.assertEqual(self.posts("status"), self.model(own))
        self.assertEqual(self.db.rows("select did from app_bsky_actor_status"), [(did(1),)])
        (lexicons / f"{own}.json").unlink()
        self.catch_up(*words, "status", "--table", other)
        self.assertEqual(self.posts("status"), self.model(own))

    def harm_second_segment(self, *, removes):
        segment = self.feed / "seg_0000000001.jss"
        intact = segment.read_bytes()
        segment.write_bytes(intact[:290] + b"XXXX" + intact[294:])
        if removes:
            segment.unlink()

    def test_it_passes_damage_only_as_a_listed_gap(self):
        self.shares_archive = True
        for removes, load in (False, []), (True, ["--reconcile"]):
            self.setUp()
            self.append(commit(0, 0), seal=True)
            self.catch_up()
            for account in 1, 2:
                self.append(commit(account, 0), seal=True)
            self.harm_second_segment(removes=removes)
            said = self.catch_up(*load)
            self.assertIn("repairing the archive", said)
            self.assertNotIn("--partial", said)
            self.catch_up("--prefix", "new_")
            for prefix in "", "new_":
                self.assertEqual(self.posts(f"{prefix}posts"), self.model()[::2])
                self.assertTrue(self.db.rows(f"select * from {prefix}varve_gaps"))

    def test_a_new_column_does_not_undo_changes_that_damage_hides(self):
        for removes in False, True:
            self.setUp()
            for event in commit(0, 0), commit(0, 0, kind="delete"), commit(1, 0):
                self.append(event, seal=True)
            self.catch_up()
            self.harm_second_segment(removes=removes)
            self.catch_up("--columns", "*,images")
            self.assertEqual(self.posts(), self.model())

    def test_it_runs_as_a_service(self):
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(manager.close)
        manager.bind(str(self.home / "notify"))
        manager.settimeout(180)
        environment = {
            "NOTIFY_SOCKET": manager.getsockname(),
            "WATCHDOG_USEC": "400000",
        }
        with self.service(**environment) as child:
            self.assertEqual(
                [manager.recv(99) for _ in "12"], [b"READY=1", b"WATCHDOG=1"]
            )
            self.await_tables()
            self.assertIn("another feed", self.catch_up(code=75, archive=self.home / "other"))
            with self.db.outage():
                self.append(commit(0, 0))
                self.said("trying again")
                self.assertEqual(self.health()[0], 503)
            wait_for(
                lambda: "varve_export_last_seq 1\n" in self.metrics()
            )
            self.assertEqual(self.health()[0], 200)
            child.terminate()
            self.assertEqual(child.wait(), 0)
        self.expect_model()


class OnSqlite:
    zero = "\0"
    refuse = "select raise(rollback, 'no') where new.text = 'bad'"
    first_times = (
        "select created_at / 1000000, witnessed_at / 1000000 from posts where seq = 1"
    )

    def setUp(self):
        super().setUp()
        self.db = databases.Sqlite(self.home / "app.db")

    def trigger(self, when, body):
        return f"create trigger own {when} on posts begin {body}; end;"


class Sqlite(AnyDatabase, OnSqlite, ChangingArchive):
    def test_a_selection_by_one_apostrophe_names_the_other(self):
        one, other = "it's", "it\u2019s"
        self.assertIn(f'--containing "{other}"', self.catch_up("--containing", one))
        both = self.catch_up("--containing", one, "--containing", other, "--reconcile")
        self.assertNotIn("apostrophe", both)

    def test_a_dataset_keeps_its_record_type_too(self):
        own, other = "org.example.status", "app.bsky.actor.status"
        lexicons = self.home / "lexicons"
        add_lexicon(lexicons, own, "text")
        self.append(commit(0, 0, own), commit(1, 0, other))
        words = "export", self.feed, "--lexicon", lexicons, "--partition-by", "day", "-o"
        words += self.home / "lake", "--table"
        if "DuckDB" in run(*words, "status", code=None).stderr:
            self.skipTest("DuckDB is not installed")
        add_lexicon(lexicons, other, "text")
        self.append(commit(0, 1, own), commit(1, 1, other), commit(1, 2, other))
        self.assertIn(f"pass --table {own}", run(*words, "status", code=64).stderr)
        self.assertRegex(run(*words, own).stderr, r"\b1 row\b")

    def test_a_new_dataset_lists_the_gap_of_a_salvage(self):
        for key in range(3):
            self.append(commit(0, key), seal=True)
        (self.feed / "seg_0000000001.jss").unlink()
        run("salvage", self.feed, "--replace", code=None)
        words = "export", self.feed, "--table", "posts", "--partition-by", "day", "--allow-gap"
        for name, more in ("plain", []), ("current", ["--apply-deletes"]):
            lake = self.home / name
            if "DuckDB" in run(*words, *more, "-o", lake, code=None).stderr:
                self.skipTest("DuckDB is not installed")
            self.assertEqual([gap.name for gap in lake.glob("_varve.gap*")], ["_varve.gap.2-2"])

    def test_a_database_that_is_moved_into_place_does_not_get_the_old_log(self):
        self.append(commit(0, 0))
        self.catch_up()
        backup = shutil.copy(self.db.path, self.home / "backup.db")
        with self.service() as child:
            self.await_tables()
            self.append(commit(0, 1))
            wait_for(lambda: len(self.posts()) == 2)
            os.replace(backup, self.db.path)
            self.append(commit(0, 2))
            self.assertEqual(child.wait(180), 74)
        self.assertEqual(len(self.posts()), 1)
        self.catch_up()
        self.expect_model()

    def test_a_new_lock_gets_the_owner_and_mode_of_the_database(self):
        self.append(commit(0, 0))
        self.catch_up()
        database = pathlib.Path(self.db.target[-1])
        lock = database.with_name(database.name + "-varve")
        lock.unlink()
        database.chmod(0o660)
        if os.geteuid() == 0:
            os.chown(database, 4321, 4321)
        self.catch_up("--reconcile")
        self.assertEqual(*((one.stat().st_uid, one.stat().st_mode) for one in (lock, database)))

    def test_options_that_would_give_other_rows_are_refused(self):
        for option in (
            "--kind=create",
            "--active-only",
            "--force",
            "--table=posts_log",
            "--columns=nothing",
            "--prefix=a;b",
        ):
            self.catch_up(option, code=64)
        self.assertFalse(self.db.path.exists())

    def test_the_example_pages_through_the_visible_posts(self):
        self.append(
            *(
                commit(n % 2, n, text="a river", createdAt="2026-01-01T00:00:00Z")
                for n in range(9)
            ),
            commit(0, 10, text="drivers"),
            status(1, "takendown"),
        )
        self.catch_up()
        script = ROOT / "examples/feed_generator.py"
        self.assertLess(len(script.read_text().splitlines()), 80)
        units = (ROOT / "docs/guide/feed.md").read_text()
        host, feed = re.search(
            r"ExecStart=.*generator.py \S+ \\\s+(\S+) (\S+) \d+", units
        ).groups()
        command = [sys.executable, script, self.db.path, host, feed, "127.0.0.1:0"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
            try:
                url = (
                    child.stdout.readline().split()[-1]
                    + "/xrpc/app.bsky.feed.getFeedSkeleton?"
                )
                found, page = [], {"cursor": ""}
                while "cursor" in page:
                    query = {"feed": feed, "limit": 2, "cursor": page["cursor"]}
                    page = json.loads(fetch(url + urllib.parse.urlencode(query))[1])
                    found += [item["post"] for item in page["feed"]]
                self.assertEqual(found, [uri(0, n) for n in (8, 6, 4, 2, 0)])
                for query in (
                    "feed=other",
                    f"feed={feed}&cursor=x",
                    f"feed={feed}&limit=0",
                ):
                    self.assertEqual(fetch(url + query)[0], 400)
            finally:
                child.kill()


class OnPostgres:
    zero = "\ufffd"
    refuse = "if new.text = 'bad' then raise 'no'; end if"
    first_times = """select extract(epoch from created_at) a, extract(epoch from witnessed_at) b
                     from posts where seq = 1"""

    @classmethod
    def setUpClass(cls):
        if not databases.INITDB:
            print("PostgreSQL is not installed, so it is not tested")
            raise unittest.SkipTest
        cls.server = databases.Server()
        cls.addClassCleanup(cls.server.close)

    def setUp(self):
        super().setUp()
        self.db = self.server.database()

    def trigger(self, when, body):
        return f"""create function own() returns trigger language plpgsql
                   as $$ begin {body}; return new; end $$;
                   create trigger own {when} on posts for each row execute function own();"""


class Postgres(AnyDatabase, OnPostgres, ChangingArchive):
    def test_a_first_load_leaves_out_only_what_cannot_be_stored(self):
        long = "did:web:" + random.Random(1).randbytes(4000).hex()
        self.append(commit(0, 0), commit(0, 1) | {"did": long}, commit(0, 2))
        self.assertIn("rejected 1", self.catch_up(code=2))
        self.assertEqual(self.posts(), [(uri(0, 0), None), (uri(0, 2), None)])

    def test_a_wrong_address_fails_at_once_and_hides_its_password(self):
        url = self.db.url.replace("varve@", "varve:secret@")
        for wrong, code in (
            (url.replace("/app", "/absent"), 74),
            (url + "&secret", 64),
        ):
            self.db.target[-1] = wrong
            self.assertNotIn("secret", self.catch_up(code=code))


if __name__ == "__main__":
    unittest.main()
