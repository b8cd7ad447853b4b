# SPDX-License-Identifier: MIT OR Apache-2.0
"""The queries of a public page, which omit hidden accounts: their rows, and what they read.

VARVE_QUERY_SEEDS=N compares the answers on N archives.
"""

import os
import pathlib
import random
import shutil
import sqlite3
import sys
import unittest

from query_support import (
    ENGINES,
    LIKE,
    archive,
    bytes_read,
    commit,
    did,
    for_engine,
    marker,
    printed,
    run,
    scratch,
    sql,
    thinned,
)
from test_lookups import SEEDS, address, post, tangled_events, tid

sys.path.append(str(pathlib.Path(__file__).parents[1] / "record"))
from index_from_spec import index_of

NEWEST = "select seq from {} order by seq desc limit {}"
ROOT = address(0, 100)
JOINED = f"select f.seq from posts p join profiles f using (did) where p.uri = '{ROOT}'"


def profile(account, rkey="self", kind="create"):
    return commit(account, 0, "app.bsky.actor.profile", kind) | {"rkey": rkey}


def indexed(path):
    copy = shutil.copytree(path, scratch() / "archive")
    run("index", copy)
    return copy


def busy_archive(count):
    """Every block has a status, a profile and a like of account 0. That account has two profiles,
    of which one is a punctual create. The author of the last post was hidden at the start."""
    noise = random.Random(1).randbytes
    events = [post(n + 1, n, text=noise(450).hex()) for n in range(count)]
    for n in range(0, count, 20):
        events[n + 1] = commit(0, 0, LIKE) | {"rkey": tid(n + 1)}
        events[n + 2] = marker(count + n, "account", active=False)
        events[n + 3] = profile(count + n)
    events[4], events[50], events[100] = profile(0), profile(0, tid(50)), post(0, 100)
    events[200] = post(7, 200, root=ROOT)
    return archive(events, 20, 400_000)


def cost_of(*words):
    before = bytes_read()
    rows = printed(*words, "--threads", 1)
    return [row["seq"] for row in rows], bytes_read() - before


class Cost(unittest.TestCase):
    BLOCK_BYTES = 9000  # the smaller archive has 150 blocks
    SEGMENT_BYTES = 7000  # its header, and all of its index

    @classmethod
    def setUpClass(cls):
        cls.plain = {count: busy_archive(count) for count in thinned((3000, 9000), 2)}
        cls.indexed = {count: indexed(path) for count, path in cls.plain.items()}

    def check(self, engine, questions, *options):
        """A question is a statement, its seqs, where 0 is the last one, and a number of blocks."""
        for count, path in self.indexed.items():
            words = "sql", "--json", "--engine", engine, *options
            _, idle = cost_of(*words, path, "select seq from posts where false")
            fixed = idle + len(list(path.glob("*.jss"))) * self.SEGMENT_BYTES
            for statement, seqs, blocks in for_engine(engine, questions):
                with self.subTest(statement, engine=engine, events=count):
                    found, read = cost_of(*words, path, statement)
                    self.assertEqual(found, [seq if seq > 0 else count + seq for seq in seqs])
                    self.assertLess(read - fixed, blocks * self.BLOCK_BYTES)
                    if statement == questions[0][0]:
                        self.assertEqual(cost_of(*words, self.plain[count], statement)[0], found)

    def test_active_only_reads_the_statuses_of_its_rows(self):
        newest = [-n for n in range(1, 70) if n % 20 not in (16, 17, 18)][:50]
        questions = [
            (NEWEST.format("posts", 50), newest, 10),
            (NEWEST.format("posts_log", 2), [-1, -2], 10),
            ("select seq from log where seq between 101 and 102", [101, 102], 10),
        ]
        for engine in ENGINES:
            self.check(engine, questions, "--active-only")

    def test_a_join_reads_the_rows_of_its_keys(self):
        for engine in ENGINES:
            self.check(engine, [(JOINED + " order by 1", [5, 51], 12)])

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_so_do_the_other_forms_in_duckdb(self):
        one = f"from posts p where uri = '{ROOT}'"
        parent = "from posts p join posts r on r.uri = p.reply_root_uri"
        parent += f" join profiles f on f.did = r.did where p.uri = '{address(7, 200)}'"
        newest = "from posts p left join accounts a using (did) order by p.seq desc limit 1"
        questions = [
            (f"select max(seq) seq from profiles where did = (select did {one})", [51], 12),
            (f"select (select max(seq) from profiles f where f.did = p.did) seq {one}", [51], 12),
            (f"select max(f.seq) seq {parent}", [51], 22),
            (JOINED.replace(ROOT, address(0, 101)).replace("join", "left join"), [], 8),
        ]
        self.check("duckdb", questions)
        self.check("duckdb", [(f"select a.seq {newest}", [3], 12)], "--include-hidden")

    def test_an_index_without_profiles_serves_until_it_is_rebuilt(self):
        path = indexed(self.plain[3000])
        segments = sorted(path.glob("*.jss"))
        for segment, index in zip(segments, sorted(path.glob("varve-index/*")), strict=False):
            rows = printed("cat", segment)
            self.assertEqual(index.read_bytes(), index_of(segment, rows))
            index.write_bytes(index_of(segment, rows, with_profiles=False))
        self.assertEqual(printed("verify", "--json", path)[0]["findings"], [])
        found, slow = cost_of("sql", "--json", path, JOINED)
        self.assertEqual(found, [5, 51])
        run("index", path)
        self.assertLess(cost_of("sql", "--json", path, JOINED)[1], slow / 4)

    def test_a_damaged_status_shows_no_post(self):
        path = indexed(self.plain[3000])
        with min(path.glob("*.jss")).open("r+b") as file:
            file.seek(1000)
            file.write(b"damage")
        words = "sql", "--json", path, NEWEST.format("posts", 1)
        self.assertEqual(run(*words).stdout, '{"seq":2999}\n')  # the index has the status
        run("index", "--remove", path)
        self.assertNotIn('"seq"', run(*words, code=2).stdout)
        self.assertEqual(run(*words, "--partial", code=2).stdout, '{"seq":3000}\n')
        run("sql", "--active-only", path, "select 1 from log where seq > 2999 limit 1", code=2)


# {few} selects some posts. The later statements need rows that match none of them.
JOINS = [
    "select p.seq, f.seq from posts p left join profiles f using (did) where p.{few}",
    "select p.seq, r.seq from posts p left join posts r on r.uri = p.reply_root_uri where p.{few}",
    "select p.seq, r.seq from posts p join posts_log r on p.uri = r.reply_root_uri where p.seq < 9",
    "select seq from profiles where did in (select did from posts where {few})",
    "select p.seq, a.seq from posts p left join accounts a using (did) order by 1 desc limit 9",
    "select a.seq from posts p left join accounts a using (did) order by 1 desc limit 9",
    "select p.seq from posts p join accounts using (did) order by 1 desc limit 9",
    "select seq from profiles where did not in (select did from posts where {few})",
    "select p.seq, f.seq from profiles f left join posts p on p.did = f.did and p.{few}",
    "select p.seq, f.seq from (select * from posts where {few}) p full join profiles f using (did)",
    "select p.seq, f.seq from posts p join profiles f on p.did < f.did where p.{few}",
    "select f.seq, (select count(*) from profiles) from posts p join profiles f using (did) "
    "where p.{few}",
    "select f.seq from posts p join (select * from profiles order by seq desc limit 30) f "
    "using (did) where p.{few}",
    "select n from posts p join (select did, rank() over (order by seq) n from profiles) "
    "using (did) where p.{few}",
    "with f as materialized (select * from profiles) select f.seq from posts p join f using (did) "
    "where p.{few} union all select count(*) from f",
]


class Answers(unittest.TestCase):
    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_joins_equal_those_of_plain_tables(self):
        for seed in SEEDS:
            chance = random.Random(seed)
            events = tangled_events(chance, 500)
            for _ in range(120):
                kind, rkey = chance.choice(["create", "update", "delete"]), chance.choice("ab")
                events.insert(chance.randrange(9, 500), profile(chance.randrange(42), rkey, kind))
            path, plain = indexed(archive(events, 6, 9000, seal=False)), sqlite3.connect(":memory:")
            self.addCleanup(plain.close)
            for name in ("posts", "posts_log", "profiles", "accounts"):
                columns = "seq, did" + ", uri, reply_root_uri" * name.startswith("posts")
                rows = sql(path, "sqlite", f"select {columns} from {name}")
                plain.execute(f"create table {name}({columns})")
                places = ",".join("?" * len(rows[0]))
                plain.executemany(f"insert into {name} values({places})", rows)
            uris = [uri for (uri,) in plain.execute("select uri from posts")]
            for form in thinned(JOINS, 3):
                statement = form.format(few=f"uri in {tuple(chance.sample(uris, 8))}")
                wanted = plain.execute(statement).fetchall()
                self.assertCountEqual(sql(path, "duckdb", statement), wanted, statement)

    def test_active_only_meets_no_damage_beyond_its_rows(self):
        path = indexed(archive([post(n, n) for n in range(60)], 20, 400_000))
        [(offset,)] = sql(path, "sqlite", """select "offset" from units where unit = 'block 1'""")
        segment = min(path.glob("*.jss"))
        before = segment.stat()
        with segment.open("r+b") as file:
            file.seek(offset + 50)
            file.write(b"damage")
        os.utime(segment, ns=(before.st_atime_ns, before.st_mtime_ns))  # the index stays in use
        for table in ("posts", "log"):
            self.assertEqual(sql(path, "sqlite", "--active-only", NEWEST.format(table, 1)), [(60,)])
            run("sql", path, "--active-only", NEWEST.format(table, 21), code=2)
        words = "export", "--to", "jsonl", path, "--active-only", "--limit"
        self.assertEqual(cost_of(*words, 20)[0], list(range(1, 21)))
        self.assertEqual(run(*words, 21, code=2).stdout.count("\n"), 20)

    def test_active_only_hides_the_same_rows_however_far_it_reads(self):
        for seed in SEEDS:
            chance, events, active = random.Random(seed), [], {}
            for n in range(4000):
                account = chance.randrange(3000)
                if chance.random() < 0.3:
                    active[did(account)] = chance.random() < 0.4
                    events.append(marker(account, "account", active=active[did(account)]))
                else:
                    events.append(post(account, n))
            events.insert(100, post(0, 0) | {"did": "not a DID"})
            numbered = list(enumerate(events, 1))
            posts = [n for n, e in numbered if "rkey" in e and active.get(e["did"], True)]
            log = sorted(posts + [n for n, e in numbered if "rkey" not in e])
            for block_rows in (2, 700):
                path = indexed(archive(events, block_rows, 15_000, seal=False))
                for limit in (1, 300, 1200):
                    words = "export", "--to", "jsonl", path, "--active-only", "--limit", limit
                    self.assertEqual(cost_of(*words)[0], log[:limit])
                    rows = sql(path, "sqlite", "--active-only", NEWEST.format("log", limit))
                    self.assertEqual([seq for (seq,) in rows], log[::-1][:limit])
                for memory in ("1G", "512K"):
                    words = "--active-only", "--max-memory", memory
                    rows = sql(path, "sqlite", *words, "select seq from posts order by seq desc")
                    self.assertEqual([seq for (seq,) in rows], posts[::-1])


if __name__ == "__main__":
    unittest.main()
