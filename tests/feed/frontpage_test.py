# SPDX-License-Identifier: MIT OR Apache-2.0
"""Frontpage's real lexicons, with foreign keys and a trigger that counts votes, against a model.

VARVE_CHANGE_SEEDS sets the number of seeds."""

import collections
import contextlib
import os
import pathlib
import random
import signal
import sys
import threading
import time
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "accounts"), str(TESTS / "exports")]
import databases  # noqa: E402
from mock_network import Network, cid_of  # noqa: E402
from mock_stream import Stream  # noqa: E402
from recording import PATIENCE_S, RecordTest, varve, wait_until  # noqa: E402

SHARED = pathlib.Path(os.environ.get("VARVE_SHARED_DIR", TESTS.parents[1] / "shared"))
LEXICONS = SHARED / "samples/lexicons/frontpage"
POST, COMMENT, VOTE = (f"fyi.unravel.frontpage.{name}" for name in ("post", "comment", "vote"))
TABLES = {one: one.replace(".", "_") for one in (POST, COMMENT, VOTE)}
PARENT = {COMMENT: "post", VOTE: "subject"}
NAMES = {"post": TABLES[POST], "comment": TABLES[COMMENT], "vote": TABLES[VOTE]}
UP = "update {post} set votes = votes + 1 where uri = new.subject_uri"
DOWN = "update {post} set votes = votes - 1 where uri = old.subject_uri"
SQLITE = f"""
    alter table {{comment}} add column parent_post as (post_uri) references {{post}} (uri)
        on delete cascade;
    alter table {{vote}} add column parent_post as (subject_uri) references {{post}} (uri)
        on delete cascade deferrable initially deferred;
    create trigger up before insert on {{vote}} begin {UP}; end;
    create trigger moved after update on {{vote}} begin {DOWN}; {UP}; end;
    create trigger down after delete on {{vote}} begin {DOWN}; end;"""
POSTGRES = f"""
    alter table {{comment}} add foreign key (post_uri) references {{post}} on delete cascade;
    alter table {{vote}} add foreign key (subject_uri) references {{post}} on delete cascade
        deferrable initially deferred;
    create function count_vote() returns trigger language plpgsql
        as $$ begin {DOWN}; {UP}; return coalesce(new, old); end $$;
    create trigger counted before insert or update or delete on {{vote}}
        for each row execute function count_vote();"""


@unittest.skipUnless(LEXICONS.exists(), "the shared lexicons are absent")
class Frontpage(RecordTest):
    def test_in_sqlite(self):
        for seed in range(int(os.environ.get("VARVE_CHANGE_SEEDS", "1"))):
            self.live(seed, databases.Sqlite(self.directory / f"{seed}.db"), SQLITE)

    @unittest.skipUnless(databases.INITDB, "PostgreSQL is not installed")
    def test_in_postgres(self):
        with contextlib.closing(databases.Server()) as server:
            for seed in range(int(os.environ.get("VARVE_CHANGE_SEEDS", "1"))):
                self.live(seed, server.database(), POSTGRES)

    def live(self, seed, database, schema):
        self.chance, self.posts = random.Random(seed), []
        network = self.network = self.enterContext(Network())
        self.authors, self.readers = (
            [network.add_account(server) for _ in range(3)]
            for server in (network.add_server(), network.add_server()))
        self.churn(80)
        stream = self.listen(Stream(network))
        words = ["feed", stream.url, "--app", LEXICONS, *(f"--table={one}" for one in TABLES),
                 "-o", database.target[-1], "--archive", self.directory / f"{seed}.archive"]
        varve(*words, "--catch-up")
        database.run(("alter table {post} add column votes integer default 0;" + schema)
                     .format(**NAMES))

        # The posts' server answers only once the database has refused their children.
        release = threading.Event()
        self.addCleanup(release.set)
        self.authors[0].server.hook = lambda _: release.wait(PATIENCE_S) and None
        words += ["--history", *network.options()]
        for turn in range(4):
            feed = self.start(*words)
            feed.wait_for("connected to")
            self.churn(40)
            if turn == 0:
                wait_until(lambda: database.rows("select uri from varve_rejected"))
                self.assertEqual(database.rows(f"select uri from {TABLES[POST]} where uri = "
                                               f"'{self.posts[0]}'"), [])
            time.sleep(self.chance.random() * 0.6)
            feed.stop(signal.SIGKILL)
            release.set()
            self.churn(20)
        wait_until(lambda: stream.taken == len(network.events))
        self.start(*words, "--catch-up").child.wait(PATIENCE_S)
        self.expect_model(database)

    def churn(self, count):
        chance = self.chance
        for _ in range(count):
            collection = chance.choice([POST, COMMENT, VOTE, VOTE]) if self.posts else POST
            account = chance.choice(self.authors if collection == POST else self.readers)
            keys, roll = sorted(account.records[collection]), chance.random()
            if keys and roll < 0.15:
                account.delete(collection, chance.choice(keys))
                continue
            key = chance.choice(keys) if keys and roll < 0.35 else self.network.next_revision()
            record = {"createdAt": "2026-01-01T00:00:00Z"}
            if collection == POST:
                self.posts.append(f"at://{account.did}/{POST}/{key}")
                record |= {"title": str(roll), "url": "https://example.org"}
            else:
                old = account.records[collection].get(key)
                parent = {"uri": chance.choice(self.posts), "cid": cid_of({})}
                record[PARENT[collection]] = old[PARENT[collection]] if old else parent
                record["content"] = str(roll)
            account.put(collection, key, record)

    def expect_model(self, database):
        records = {"at://{}/{}/{}".format(*key): value
                   for key, value in self.network.records().items()}
        expected, votes = collections.defaultdict(list), collections.Counter()
        for uri, record in records.items():
            kind = record["$type"]
            parent = record[PARENT[kind]]["uri"] if kind != POST else uri
            if parent in records:
                expected[kind].append((uri, cid_of(record)))
                votes[parent] += kind == VOTE
        for collection, table in TABLES.items():
            self.assertGreater(len(expected[collection]), 10)
            self.assertCountEqual(database.rows(f"select uri, cid from {table}"),
                                  expected[collection])
        self.assertEqual(dict(database.rows(f"select uri, votes from {TABLES[POST]}")), dict(votes))
        rejected = database.rows("select uri from varve_rejected")
        self.assertCountEqual(database.rows("select uri from varve_waiting"), rejected)
        for (uri,) in rejected:
            self.assertNotIn(records[uri][PARENT[records[uri]["$type"]]]["uri"], records)


if __name__ == "__main__":
    unittest.main()
