# SPDX-License-Identifier: MIT OR Apache-2.0
"""Lookups by reference and scans that stop before the payloads: their answers, and what they read.

VARVE_QUERY_SEEDS=N compares the answers on N archives.
"""

import os
import random
import shutil
import sqlite3
import struct
import unittest

import varve
from index_from_spec import index_of
from query_support import (
    ENGINES,
    FULL,
    LIKE,
    POST,
    START,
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
)
from table_model import COLLECTIONS, expected_rows
from test_lookups import SEEDS, address, spoil_index, tid

POSTS = [address(n, n) for n in range(3)]
ACCOUNTS = [did(n) for n in range(3)]
# A table, a column, and the values that occur in it.
REFERENCES = [
    ("likes", "subject_uri", POSTS),
    ("reposts", "subject_uri", POSTS),
    ("follows", "subject_did", ACCOUNTS),
    ("blocks", "subject_did", ACCOUNTS),
    ("posts", "reply_parent_uri", POSTS),
    ("posts", "quoted_uri", POSTS),
]


def referring(table, column, target, account, second, kind="create", with_media=False, **more):
    quote = {"record": {"uri": target}}
    fields = {
        "subject_uri": {"subject": {"uri": target}},
        "subject_did": {"subject": target},
        "reply_parent_uri": {"reply": {"parent": {"uri": target}}},
        "quoted_uri": {"embed": {"record": quote} if with_media else quote},
    }[column]
    return commit(account, 0, COLLECTIONS[table], kind, **fields, **more) | {"rkey": tid(second)}


def indexed(path):
    copy = shutil.copytree(path, scratch() / "archive")
    run("index", copy)
    return copy


def with_earlier_index(path):
    """Gives an indexed archive the index of release 0.7."""
    for index in path.glob("varve-index/*.idx"):
        segment = path / f"{index.stem}.jss"
        index.write_bytes(index_of(segment, printed("cat", segment), with_annex=False))


def size_of(path):
    return sum(file.stat().st_size for file in path.glob("*.jss"))


def cost_of(path, engine, *words):
    """The rows, and the bytes that were read beyond those of a statement that reads no table."""
    start = bytes_read()
    sql(path, engine, "select 1 from likes where false")
    before = bytes_read()
    rows = sql(path, engine, "--threads", 1, *words)
    return rows, bytes_read() - before - (before - start)


def flip(file, offset):
    """As a disk does it, which leaves the file's time alone."""
    data, before = bytearray(file.read_bytes()), file.stat()
    data[offset] ^= 1
    file.write_bytes(data)
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))


def tangled_references(chance, count):
    """Records are written again, also punctually and with another subject, and are deleted.
    Accounts resync, hide and end. Keys are punctual, late and early, and some times jump."""
    events, made = [], [(REFERENCES[0], 0, 0)]
    for n in range(count):
        account, roll = chance.choice([0, chance.randrange(30)]), chance.random()
        kind = "create_resync" if count // 2 <= n < count // 2 + 30 else "create"
        if roll < 0.006:
            event = marker(account, "sync")
        elif roll < 0.04:
            status = chance.choice(["deleted", "takendown"])
            event = marker(account + 1, "account", active=chance.random() < 0.3, status=status)
        else:
            if roll < 0.15:
                record = chance.choice(made[-4:])
            elif roll < 0.35:
                record, kind = chance.choice(made), chance.choice([kind, "update", "delete"])
            else:
                delay = chance.choice([0, 0, 1, 9, 10, 11, -2, -3, 300, -300])
                made.append(record := (chance.choice(REFERENCES), account, n - delay))
            (table, column, targets), account, second = record
            target = chance.choice([*targets, *targets, 7, ""])
            event = referring(table, column, target, account, second, kind, chance.random() < 0.5)
        second = chance.randrange(count) if chance.random() < 0.05 else n
        events.append(event | {"witnessed_at": START + second * 10**6})
    for n, (table, column, targets) in enumerate(REFERENCES, 9):
        # A replay with another subject, much later in the log, of a create at its first time.
        time = {"witnessed_at": START + n * 10**6}
        events[n] = referring(table, column, targets[0], 41, n) | time
        events.insert(count - 70, referring(table, column, targets[1], 41, n) | time)
    return events


def random_question(chance, count):
    table, column, targets = chance.choice(REFERENCES)
    one, other = chance.sample(targets, 2)
    table += chance.choice(["", "", "_log"])
    where = chance.choice(
        [
            f"{column} in ('{one}', '{other}', '', 'none')",
            f"{column} = '{one}' and did = '{did(0)}'",
            f"{column} = '{one}' and seq > {chance.randrange(count)}",
            f"{column} = '{one}' and {column} in ('{other}', '{one}')",
            f"({column} = '{one}' or did = '{did(0)}')",
            f"{column} in (select {column} from {table} where did = '{did(41)}')",
        ]
    )
    rows = f"select seq from {table} where {where} order by seq"
    return chance.choice(
        [
            rows,
            f"{rows} desc limit {chance.choice([1, 7])}",
            f"{rows} limit 3",
            f"select count(*) from {table} where {where}",
            f"select b.seq from {table} a join {table} b using ({column}) "
            f"where a.did = '{did(41)}' order by 1",
        ]
    )


class Answers(unittest.TestCase):
    def test_they_are_the_same_with_any_index(self):
        for seed in SEEDS:
            path = archive(tangled_references(random.Random(seed), 700), 6, 7000, seal=False)
            changes = {
                "none": lambda _: None,
                "fresh": lambda path: run("index", path),
                "earlier": with_earlier_index,
                "spoiled": lambda path: (run("index", path), spoil_index(path)),
                "compacted": lambda path: (run("index", path), run("compact", path)),
                "stale": self.compact_as_another_program,
            }
            for stage, change in changes.items():
                change(path)
                with self.subTest(stage, seed=seed):
                    self.compare(path, random.Random(f"{seed} {stage}"), stage == "fresh")

    def compact_as_another_program(self, path):
        folder = (path / "varve-index").rename(scratch() / "index")
        run("append", path, text=f'{{"kind":"sync","did":"{did(0)}","record":{{}}}}\n')
        run("seal", path)
        run("compact", path)
        folder.rename(path / "varve-index")
        self.assertIn("index-stale", run("verify", "--json", path).stdout)

    def compare(self, path, chance, thoroughly):
        events, plain = printed("cat", path), sqlite3.connect(":memory:")
        self.addCleanup(plain.close)
        for table in {table for table, _, _ in REFERENCES}:
            columns = ["seq", "did", *(column for one, column, _ in REFERENCES if one == table)]
            for name in (table, f"{table}_log"):
                plain.execute(f"create table {name}({', '.join(columns)})")
                plain.executemany(
                    f"insert into {name} values(:{', :'.join(columns)})",
                    expected_rows(events, name),
                )
        store = varve.open(path)
        inactive = [row for row in store.table("accounts") if row["active"] is False]
        hidden = {row["did"] for row in inactive if row["status"] == "takendown"}
        self.assertTrue(hidden)
        for table, column, targets in REFERENCES:
            for name in (table, f"{table}_log"):
                where = f"where {column} = '{targets[0]}'"
                statement = f"select seq, did from {name} {where} order by 1"
                rows = plain.execute(statement).fetchall()
                self.assertEqual([tuple(row.values()) for row in store.sql(statement)], rows)
                if thoroughly:
                    shown = [row for row in rows if row[1] not in hidden]
                    self.assertEqual(sql(path, "sqlite", "--active-only", statement), shown)
        for n in range(60 if FULL else 20 if thoroughly else 3):
            statement = random_question(chance, len(events))
            engine, memory = ENGINES[-1 if n % 5 == 2 else 0], chance.choice(["1G", "1G", "64K"])
            self.assertEqual(
                sql(path, engine, "--max-memory", memory, statement),
                plain.execute(statement).fetchall(),
                (engine, memory, statement),
            )


class LookupCost(unittest.TestCase):
    """Every block of 50 events has an account event and each kind of reference. POSTS[0] and
    ACCOUNTS[0] get three of each kind. The second is deleted, and the third has a hidden author."""

    BLOCK_BYTES = 13_000
    SEGMENT_BYTES = 12_000  # its header, its block index, and some pages of its side index

    @classmethod
    def setUpClass(cls):
        cls.paths = [indexed(cls.make(count)) for count in (4000, 12000)]

    @staticmethod
    def make(count):
        noise, events = random.Random(1).randbytes, []
        for n in range(count):
            table, column, _ = REFERENCES[n % 6]
            events.append(referring(table, column, f"x{n}", n + 9, n, text=noise(200).hex()))
            if n % 50 == 49:
                events[n] = marker(n + 9, "account", active=False)
        for at, (table, column, targets) in enumerate(REFERENCES):
            for account, n in enumerate(range(100 + 300 * at, 400 + 300 * at, 100), 1):
                events[n] = referring(table, column, targets[0], account, n)
            events[count - 20 + at] = referring(table, column, "", 2, 200 + 300 * at, "delete")
        events[count - 30] = marker(3, "account", active=False)
        events[0] = commit(0, 0, POST) | {"rkey": tid(0)}
        return archive(events, 50, 700_000)

    def check(self, path, read, blocks):
        allowed = blocks * self.BLOCK_BYTES + len([*path.glob("*.jss")]) * self.SEGMENT_BYTES
        self.assertLess(read, allowed)
        self.assertLess(allowed, size_of(path) / 3)

    def test_a_lookup_reads_the_blocks_of_its_rows(self):
        questions = []
        for at, (table, column, targets) in enumerate(REFERENCES):
            first, where = 101 + 300 * at, f"where {column} = '{targets[0]}'"
            live = [(first,)]
            questions.append(([f"select seq from {table} {where}"], live, 10))
        where, live = f"where subject_uri = '{POSTS[0]}'", [(101,)]
        liked = f"from posts p join likes l on l.subject_uri = p.uri where p.uri = '{POSTS[0]}'"
        questions += [
            ([f"select l.seq {liked} order by 1"], live, 12),
            ([f"select count(*) from likes {where}"], [(1,)], 10),
            ([f"select seq from likes_log {where}"], [(101,), (201,), (301,)], 3),
            (["--include-hidden", f"select seq from likes {where}"], [(101,), (301,)], 8),
            (["--active-only", f"select seq from likes_log {where}"], [(101,), (201,)], 5),
        ]
        for path in self.paths:
            for engine in ENGINES:
                for words, answer, blocks in for_engine(engine, questions):
                    with self.subTest(words, engine=engine, path=path):
                        rows, read = cost_of(path, engine, *words)
                        self.assertEqual(rows, answer)
                        self.check(path, read, blocks)

    def test_so_does_one_in_python(self):
        store, before = varve.open(self.paths[1], threads=1), bytes_read()
        rows = list(store.sql(f"select seq from likes where subject_uri = '{POSTS[0]}'"))
        self.check(self.paths[1], bytes_read() - before, 10)
        self.assertEqual([row["seq"] for row in rows], [101])

    def test_an_earlier_index_serves_its_own_keys_until_it_is_rebuilt(self):
        path = indexed(self.paths[0])
        with_earlier_index(path)
        self.assertEqual(printed("verify", "--json", path)[0]["findings"], [])
        own = f"select seq from posts where did = '{did(1)}' and quoted_uri = '{POSTS[0]}'"
        rows, read = cost_of(path, "sqlite", own)
        self.assertEqual(rows, [(1601,)])
        self.check(path, read, 4)
        likes = f"select seq from likes where subject_uri = '{POSTS[0]}'"
        self.assertEqual(sql(path, "sqlite", likes), [(101,)])
        run("index", path)
        self.check(path, cost_of(path, "sqlite", likes)[1], 10)

    def test_a_damaged_part_of_the_footer_is_reported_if_a_lookup_uses_it(self):
        segment = min(self.paths[0].glob("*.jss"))
        footer, _, blooms, collections = struct.unpack_from("<4Q", segment.read_bytes(), 58)
        (blocks,) = struct.unpack_from("<I", segment.read_bytes(), 14)
        bloom_bytes = (collections - blooms - 8) // blocks
        # The time and the bloom filter of the first like's block, and that of the last block.
        places = {footer + 52 * 2 + 37: 2, blooms + 8 + bloom_bytes * 3 - 1: 2, collections - 1: 0}
        likes = f"select seq from likes where subject_uri = '{POSTS[0]}'"
        for offset, code in places.items():
            path = indexed(self.paths[0])
            flip(path / segment.name, offset)
            run("sql", path, likes, code=code)

    def test_only_a_statement_that_is_not_strict_misses_damage_in_the_rest_of_a_footer(self):
        path = indexed(self.paths[0])
        segment = min(path.glob("*.jss"))
        (collections,) = struct.unpack_from("<Q", segment.read_bytes(), 82)
        flip(segment, collections - 1)  # in the bloom filter of the last block
        for statement in (
            f"select seq from likes where subject_uri = '{POSTS[0]}'",
            f"select seq from likes_log where subject_uri = '{POSTS[0]}'",
            f"select seq from posts where uri = '{POSTS[0]}'",
            f"select seq from posts where did = '{did(0)}'",
            f"select seq from accounts where did = '{did(58)}'",
        ):
            with self.subTest(statement):
                self.assertTrue(sql(path, "sqlite", statement))
                run("sql", "--strict", path, statement, code=2)
        posts = ["--did", did(0), "--collection", POST]
        for words in (
            ["cat", path, *posts],
            ["state", path, *posts],
            ["export", path, *posts, "-o", scratch() / "posts.csv"],
            ["get", path, POSTS[0]],
        ):
            with self.subTest(words[0]):
                run(*words, code=2)
        with self.assertRaises(varve.Error):
            list(varve.open(path).table("posts_log", did=did(0), strict=True))


class EarlyStop(unittest.TestCase):
    """Each block has about 80 KB of keys and 600 KB of payloads."""

    HOURS = "select collection, witnessed_at / 3600000000, count(*) from log group by 1, 2"

    @classmethod
    def setUpClass(cls):
        noise, events = random.Random(1).randbytes, []
        for n in range(3000):
            events.append(commit(n % 500, n, POST if n % 3 else LIKE, text=noise(300).hex()))
            if n % 50 == 49:
                events[n] = commit((n - 40) % 500, n - 40, LIKE, "delete")
        events[1500] = marker(6, "account", active=False, status="deleted")
        events[2500] = marker(9, "account", active=False, status="takendown")
        cls.events = events
        cls.plain = archive(events, 1000, 1 << 30)
        cls.path = indexed(cls.plain)

    def test_a_question_without_payloads_reads_little_and_gets_the_same_answer(self):
        questions = [
            ("select collection, max(seq) from log group by 1 order by 1", 0.2),
            ("select count(distinct did) from log where kind = 'create'", 0.2),
            ("select max(rkey), min(rev), max(did) from log", 0.2),
            (f"select count(*) from log where did = '{did(7)}'", 0.2),
            ("select max(uri) from likes_log", 0.2),
            ("select max(text) from posts_log", 1.1),
            ("select max(cid) from log", 1.1),
            ("select count(*), max(uri) from likes", 0.55),  # one block deletes an account
            ("select count(*), max(rkey), max(rev) from state", 0.55),
            ("select count(*), max(cid) from state", 1.1),
        ]
        for engine in ENGINES:
            for statement, share in for_engine(engine, questions):
                with self.subTest(statement, engine=engine):
                    rows, read = cost_of(self.path, engine, statement)
                    self.assertEqual(rows, sql(self.plain, engine, statement))
                    self.assertLess(read, share * size_of(self.path))
        for option in (["--partition", "1/3"], ["--active-only"]):
            words = ["sqlite", *option, "select count(*), max(seq) from log"]
            self.assertEqual(sql(self.path, *words), sql(self.plain, *words))

    def test_a_compaction_keeps_the_prefixes(self):
        path = indexed(self.plain)
        run("compact", path)
        [segment], [index] = sorted(path.glob("*.jss"))[:1], path.glob("varve-index/*")
        self.assertEqual(index.read_bytes(), index_of(segment, printed("cat", segment)))
        self.assertLess(cost_of(path, "sqlite", self.HOURS)[1], 0.2 * size_of(path))

    def damaged(self, share, block=0, source=None):
        """A copy with a flipped bit so far into that block."""
        path = indexed(source or self.plain)
        segment = min(path.glob("*.jss"))
        start, frame_bytes = 256, 0
        for _ in range(block + 1):
            start += frame_bytes + 8
            (frame_bytes,) = struct.unpack_from("<Q", segment.read_bytes(), start - 8)
        flip(segment, start + int(share * frame_bytes))
        return path

    def test_damage_in_a_prefix_is_reported_as_without_an_index(self):
        path = self.damaged(0.005)
        with_index = run("sql", path, self.HOURS, code=2)
        run("index", "--remove", path)
        without = run("sql", path, self.HOURS, code=2)
        self.assertEqual((with_index.stdout, with_index.stderr), (without.stdout, without.stderr))

    def test_only_a_statement_that_is_not_strict_misses_damage_in_the_payloads(self):
        path = self.damaged(0.9)
        self.assertEqual(sql(path, "sqlite", self.HOURS), sql(self.plain, "sqlite", self.HOURS))
        run("sql", "--strict", path, self.HOURS, code=2)
        run("verify", path, code=2)
        run("cat", "--payload", "none", path, code=2)
        run("export", path, "--columns", "seq", "-o", scratch() / "seqs.csv", code=2)

    def test_a_strict_statement_meets_damage_in_the_payloads_of_live_records(self):
        path = self.damaged(0.9)
        for engine in ENGINES:
            for table in for_engine(engine, ("likes", "state")):
                with self.subTest(table, engine=engine):
                    count = f"select count(*) from {table}"
                    self.assertEqual(sql(path, engine, count), sql(self.plain, engine, count))
                    run("sql", "--engine", engine, "--strict", path, count, code=2)
        run("state", "--payload", "none", path, code=2)

    def test_a_live_table_that_is_read_twice_has_no_row_after_damaged_payloads(self):
        # Two of the six blocks fill the memory, so only the second pass reads the fifth's payloads.
        # Without those, the 1,400th post would come from the sixth.
        plain = archive(self.events, 500, 1 << 30)
        path = self.damaged(0.9, block=4, source=plain)
        words = ["--csv", "--threads", "1", "--max-memory", "1M"]
        for ending in ("", "limit 1400", "limit 1 offset 1400"):
            with self.subTest(ending):
                posts = f"select seq, text from posts {ending}"
                found = run("sql", *words, path, posts, code=2).stdout
                self.assertTrue(run("sql", *words, plain, posts).stdout.startswith(found))

    def test_a_damaged_or_earlier_index_costs_only_time(self):
        for change in (lambda p: flip(min(p.glob("varve-index/*")), 70), with_earlier_index):
            path = indexed(self.plain)
            change(path)
            rows, read = cost_of(path, "sqlite", self.HOURS)
            self.assertEqual(rows, sql(self.plain, "sqlite", self.HOURS))
            self.assertGreater(read, 0.9 * size_of(path))


if __name__ == "__main__":
    unittest.main()
