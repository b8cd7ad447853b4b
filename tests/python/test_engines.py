# SPDX-License-Identifier: MIT OR Apache-2.0
"""Each engine answers each question well: any wording of a lookup, and popular subjects.

VARVE_QUERY_SEEDS=N compares the answers on N archives.
"""

import itertools
import random
import shutil
import sqlite3
import unittest

import varve
from query_support import (
    ENGINES,
    FULL,
    archive,
    commit,
    did,
    marker,
    printed,
    run,
    scratch,
    sql,
    thinned,
    turbulent_events,
)
from table_model import COLLECTIONS, expected_rows
from test_lookups import SEEDS, address, spoil_index, tid
from test_shortcuts import cost, size_of

NAMES = {"A": address(1, 100), "B": address(2, 900), "D": did(1), "E": did(2)}
needs_duckdb = unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")


def filled(statement, names=NAMES):
    for name, value in names.items():
        statement = statement.replace(f"@{name}", f"'{value}'")
    return statement


def record(table, account, second, kind="create", **fields):
    return commit(account, 0, COLLECTIONS[table], kind, **fields) | {"rkey": tid(second)}


def reply(parent):
    return {"reply": {"root": {"uri": NAMES["A"]}, "parent": {"uri": parent}}}


def indexed(path):
    copy = shutil.copytree(path, scratch() / "archive")
    run("index", copy)
    return copy


def lookups_by(table, column, first="@A", second="@B"):
    """The wordings of a lookup of two values. Those with a ! are in DuckDB's dialect."""
    rows, both = f"select seq from {table}", f"{first}, {second}"
    values = f"values ({first}), ({second})"
    return [
        f"{rows} where {column} in ({both})",
        f"{rows} where {column} = {first} or {second} = {column}",
        f"with t(u) as ({values}) {rows} where {column} in (select u from t)",
        f"{rows} where {column} in (select {first} union select {second})",
        f"{rows} where {column} = {first} union all {rows} where {column} = {second}",
        f"!{rows} where {column} = any([{both}])",
        f"!{rows} where {column} in (select unnest([{both}, null]))",
        f"!{rows} join ({values}) t(u) on {column} = u",
        f"!{rows}, unnest([{both}]) t(u) where u = {column}",
        f"!{rows} where list_contains([{both}], {column})",
        f"!with t as (select [{both}] l) {rows}, t where {column} in l",
        f"!{rows} where exists (from ({values}) t(u) where u = {column})",
        f"!{rows} where {column} in (select unnest(string_split({first} || ' ' || {second}, ' ')))",
    ]


def counts_of(table, column, key="uri", few="select * from posts where uri in (@A, @B)"):
    """The wordings of a few posts with the number of records that refer to each."""
    match = f"r.{column} = p.{key}"
    return [
        f"select seq, (select count(*) from {table} r where {match}) from ({few}) p",
        f"select p.seq, count(r.seq) from ({few}) p left join {table} r on {match} group by 1",
        f"with p as ({few}) select seq, coalesce(n, 0) from p left join "
        f"(select {column}, count(*) n from {table} group by 1) r on {match}",
        f"!select seq, n from ({few}) p, lateral (select count(*) n from {table} r where {match})",
    ]


NEWEST = "select * from posts where did = @D order by seq desc limit 2"
# The rows of docs/reference/sql.md#the-index. All wordings of a question have the same answer.
QUESTIONS = {
    "records": lookups_by("posts", "uri"),
    "versions": lookups_by("posts_log", "uri"),
    "an account's posts": lookups_by("posts", "did", "@D", "@E"),
    "profiles": lookups_by("profiles", "did", "@D", "@E"),
    "statuses": lookups_by("accounts", "did", "@D", "@E"),
    "replies of threads": lookups_by("posts", "reply_root_uri"),
    "likes": lookups_by("likes", "subject_uri"),
    "reposts": lookups_by("reposts", "subject_uri"),
    "replies": lookups_by("posts", "reply_parent_uri"),
    "quotes": lookups_by("posts", "quoted_uri"),
    "followers": lookups_by("follows", "subject_did", "@D", "@E"),
    "blockers": lookups_by("blocks", "subject_did", "@D", "@E"),
    "a thread": [
        "select seq from posts where uri = @A or reply_root_uri = @A",
        "select seq from posts where @A in (uri, reply_root_uri)",
        "select seq from posts where uri = @A union select seq from posts "
        "where reply_root_uri = @A",
        "!select r.seq from posts p join posts r on p.reply_root_uri in (r.uri, r.reply_root_uri) "
        "where p.uri = @B",
        "!with t as (select coalesce(reply_root_uri, uri) u from posts where uri = @B) select seq "
        "from posts where uri = (from t) or reply_root_uri in (from t)",
    ],
    "quotes and replies": [
        "select seq from posts where quoted_uri = @A or reply_parent_uri = @A",
        "select seq from posts where quoted_uri = @A union "
        "select seq from posts where reply_parent_uri = @A",
        "!select seq from posts where @A in (quoted_uri, reply_parent_uri)",
        "!select r.seq from posts p join posts r "
        "on r.quoted_uri = p.uri or r.reply_parent_uri = p.uri where p.uri = @A",
    ],
    "a parent": [
        "select q.seq from posts p join posts q on q.uri = p.reply_parent_uri where p.uri = @B",
        "select seq from posts where uri = (select reply_parent_uri from posts where uri = @B)",
        "select (select seq from posts where uri = p.reply_parent_uri) from posts p where uri = @B",
        "!select seq from posts q where exists "
        "(from posts p where p.uri = @B and p.reply_parent_uri = q.uri)",
    ],
    "authors": [
        "select a.seq, s.seq from posts p join profiles a using (did) "
        "left join accounts s on s.did = p.did where p.uri in (@A, @B)",
        "select (select seq from profiles where did = p.did), "
        "(select seq from accounts where did = p.did) from posts p where uri in (@A, @B)",
    ],
    "likes and reposts": [
        "select seq from likes where subject_uri = @A union all "
        "select seq from reposts where subject_uri = @A",
        "!select r.seq from posts p join (from likes union all from reposts) r "
        "on r.subject_uri = p.uri where p.uri = @A",
    ],
    "counts of replies": counts_of("posts", "reply_parent_uri"),
    "counts of likes": counts_of("likes", "subject_uri"),
    "counts of followers": counts_of("follows", "subject_did", "did"),
    "an account's newest posts with their likes": counts_of("likes", "subject_uri", few=NEWEST),
    "the newest posts with their replies": [
        "select seq, (select count(*) from posts r where r.reply_parent_uri = p.uri) "
        "from posts p order by seq desc limit 2",
        *counts_of("posts", "reply_parent_uri", few=NEWEST.replace("where did = @D", "")),
    ],
}


def network(count):
    """Each block of 40 events has every kind. A and B and their authors get a few references."""
    noise, events = random.Random(1).randbytes, []
    for n in range(count):
        table = ("posts", "likes", "reposts", "follows", "blocks", "profiles")[n % 6]
        subject = f"x{n}" if table in ("follows", "blocks") else {"uri": f"x{n}"}
        events.append(record(table, n + 9, n, subject=subject, text=noise(300).hex()))
        if n % 40 == 39:
            events[n] = marker(n + 9, "account", active=True)
    events[100] = record("posts", 1, 100)
    events[900] = record("posts", 2, 900, **reply(NAMES["A"]))
    events[1000] = record("posts", 3, 1000, **reply(NAMES["B"]))
    events[1001] = record("posts", 4, 1001, embed={"record": {"uri": NAMES["A"]}})
    both = reply(NAMES["A"]) | {"embed": {"record": {"uri": NAMES["A"]}}}
    events[1002] = record("posts", 5, 1002, **both)
    for n, (post, account) in enumerate([("A", 1), ("B", 2), ("A", 1)]):
        at = 1200 + 200 * n
        for table in ("likes", "reposts"):
            events[at] = record(table, 6, at, subject={"uri": NAMES[post]})
            at += 1
        for table in ("follows", "blocks"):
            events[at] = record(table, 7, at, subject=did(account))
            at += 1
        events[at] = commit(account, 0, COLLECTIONS["profiles"])
        events[at + 1] = marker(account, "account", active=True)
    events[-50] = record("likes", 6, 1200, "delete")
    return events


@needs_duckdb
class Wordings(unittest.TestCase):
    FIXED_BYTES = 50_000  # about three blocks

    @classmethod
    def setUpClass(cls):
        cls.plain = archive(network(6000), 40, 1_000_000)
        cls.path = indexed(cls.plain)

    def test_duckdb_reads_at_most_twice_what_sqlite_reads(self):
        for n, (question, wordings) in enumerate(QUESTIONS.items()):
            answer, base, _ = cost(self.path, filled(wordings[0]))
            self.assertTrue(answer, question)
            self.assertLess(2 * base + self.FIXED_BYTES, size_of(self.path) / 3, question)
            # The lookups by one column share their wordings, so each takes a different part.
            for wording in wordings if FULL or len(wordings) < 9 else wordings[n % 4 :: 4]:
                with self.subTest(wording):
                    statement = filled(wording.lstrip("!"))
                    rows, read, _ = cost(self.path, statement, engine="duckdb")
                    self.assertCountEqual(rows, answer)
                    self.assertLess(read, 2 * base + self.FIXED_BYTES)
                    if wording[0] != "!":
                        self.assertCountEqual(sql(self.path, "sqlite", statement), answer)

    def test_a_list_as_a_parameter_is_looked_up(self):
        store, posts = varve.open(self.path), {"l": [NAMES["A"], NAMES["B"]]}
        statement = "select seq from likes where subject_uri = any(:l) order by 1"
        self.assertEqual(store.sql(statement, posts, engine="duckdb").rows, [(1401,), (1601,)])

    def test_mentions_that_must_scan_share_one_scan(self):
        for path, (statement, archives) in itertools.product(
            (self.plain, self.path),
            {
                "select count(*) from posts p join posts r on r.reply_parent_uri = p.uri": 1.1,
                "select count(*) from posts a join posts b using (text) join posts c using (text) "
                "where c.uri = @A": 1.2,
                "select max(text), (select seq from posts_log where uri = @A) from posts_log": 1.2,
                "select seq from posts where quoted_uri = @A union "
                "select seq from posts where reply_root_uri = @A": 1.2,
                "select seq from posts where quoted_uri = @A or reply_root_uri = @A": 1.2,
            }.items(),
        ):
            with self.subTest(statement, path=path):
                rows, read, _ = cost(path, filled(statement), engine="duckdb")
                self.assertCountEqual(rows, sql(path, "sqlite", filled(statement)))
                self.assertLess(read, archives * size_of(path))

    def test_the_plan_has_an_entry_for_each_lookup(self):
        statement = (
            "select seq from posts where uri = any([@A]) union "
            "select seq from posts where @B in (quoted_uri, reply_parent_uri)"
        )
        [plan] = printed("sql", "--plan", "--engine", "duckdb", self.path, filled(statement))
        self.assertCountEqual(
            [scan["pushed_down"] for scan in plan["scans"]],
            [
                {"did": [did(1)], "uri": [NAMES["A"]]},
                {"quoted_uri": [NAMES["B"]]},
                {"reply_parent_uri": [NAMES["B"]]},
            ],
        )

    def test_separate_mentions_keep_their_names_and_meaning(self):
        for statement, wanted in {
            "select (select max(seq) from posts) - seq from posts where uri = @A": {
                "((SELECT max(seq) FROM posts) - seq)": 5894
            },
            'select posts.seq from "POSTS" join main.posts p using (uri) where uri = @A': {
                "seq": 101
            },
            "with posts as (from main.posts where uri = @B) select min(a.seq) n "
            "from posts a, posts b, main.posts c where c.uri = @A": {"n": 901},
            "select 'é' e,\u00a0a.seq from posts a join posts using (uri) where uri = @A": {
                "e": "é",
                "seq": 101,
            },
        }.items():
            words = "sql", "--json", "--engine", "duckdb", self.path, filled(statement)
            self.assertEqual(printed(*words), [wanted])


# A lookup would lose rows in each of these, or in a form that differs by one word.
TRAPS = [
    "select seq from likes where subject_uri not in (select @A union select @B)",
    "select seq, subject_uri in (select uri from posts where did = @D) from likes",
    "select seq from likes where subject_uri in (select @A) or seq < 99",
    "select seq from likes where (subject_uri in (select uri from posts "
    "where did = @D)) is not true",
    "select seq from posts where uri = @A or reply_parent_uri = @B or text = 't1'",
    "select seq from posts where (uri = @A and seq > 9) or (did = @E and reply_parent_uri > @B)",
    "select seq from posts where did = @D or reply_parent_uri in (@A, @B)",
    "select seq from posts_log where did = @D or reply_parent_uri = @B order by seq desc limit 9",
    "select l.seq, u from likes l left join (select @A u) on u = subject_uri",
    "select l.seq, u from (select @A u) left join likes l on u = subject_uri or l.did = @D",
    "select seq from (select * from likes order by did, seq limit 20) join (select @D u) "
    "on did = u",
    "select n from (select did, row_number() over (order by seq) n from likes) "
    "join (select @D u) on did = u",
    "select n from (select max(did) d, count(*) n from likes) join (select @E u) on d >= u",
    "select n from (select min(did) d, count(*) n from likes) join (select @Z u) on d = u",
    "select seq from posts p where not exists "
    "(select 1 from likes where subject_uri = p.uri and did = @D)",
    "select seq from posts p where exists "
    "(select 1 from likes where subject_uri = p.uri and did = @D)",
    "select seq from posts p where exists "
    "(select count(*) from likes where subject_uri = p.uri and did = @D)",
    "select seq from posts p where exists (select 1 from likes l where l.did = @D "
    "and exists (select 1 from posts q where q.uri = l.subject_uri and q.did = p.did))",
    "select seq, (select count(*) from likes where subject_uri <> p.uri) from posts p "
    "where did = @D",
    "select a.seq, b.seq from posts a join posts b on a.quoted_uri is not distinct "
    "from b.quoted_uri "
    "where a.uri = @A",
    "select p.seq, r.seq from posts p left join posts r on r.reply_parent_uri = p.uri "
    "where p.did = @D order by 1 desc, 2 limit 4",
    "select p.seq, r.seq from posts p full join posts r "
    "on r.reply_parent_uri = p.uri and p.did = @D",
    "select seq, (select count(*) from posts where reply_parent_uri = p.uri) from posts p "
    "where text = 't3' order by seq desc limit 3 offset 2",
    "with t as (select * from posts) select a.seq, b.seq from t a "
    "join t b on b.reply_parent_uri = a.uri where a.did = @D",
    "select count(*), (select count(*) from posts where did = @D), "
    "(select count(*) from posts where did = @E) from posts where seq > 300",
]
# In DuckDB's dialect, with their meaning in SQLite's.
DUCKDB_TRAPS = {
    "select seq from likes where contains(@A || 'x', subject_uri)": "select seq from likes "
    "where instr(@A || 'x', subject_uri)",
    "select seq from likes where list_contains([upper(@D) collate nocase], did)": "select seq "
    "from likes where did = @D",
    "select seq from likes join (values (upper(@D) collate nocase)) t(u) on u = did": "select seq "
    "from likes where did = @D",
    "select n from (select did, count(*) n from likes group by rollup (did)) "
    "where did = any([@D]) or did is null": "select count(*) from likes where did = @D "
    "union all select count(*) from likes",
    "select seq from (select distinct on (did) * from likes order by did, seq) "
    "where subject_uri = any([@A, @B])": "select seq from (select min(seq) seq, subject_uri "
    "from likes group by did) where subject_uri in (@A, @B)",
}


@needs_duckdb
class Answers(unittest.TestCase):
    def test_they_equal_plain_sqlite_with_any_index(self):
        columns = ["uri", "did", "seq", "text", "reply_parent_uri", "quoted_uri", "subject_uri"]
        for seed in SEEDS:
            path = archive(turbulent_events(random.Random(seed), 600), seal=seed % 2 == 0)
            events, plain = printed("cat", path), sqlite3.connect(":memory:")
            self.addCleanup(plain.close)
            for name in ("posts", "posts_log", "likes"):
                own = columns[:6] if "posts" in name else columns[:3] + columns[6:]
                plain.execute(f"create table {name}({','.join(own)})")
                rows = [list(map(row.get, own)) for row in expected_rows(events, name)]
                plain.executemany(f"insert into {name} values ({','.join('?' * len(own))})", rows)
            liked = plain.execute("select p.uri from likes join posts p on p.uri = subject_uri")
            names = NAMES | {"A": liked.fetchone()[0], "B": liked.fetchone()[0], "Z": did(0)}
            fresh, spoiled = indexed(path), indexed(path)
            spoil_index(spoiled)
            pairs = [*zip(TRAPS, TRAPS, strict=True), *DUCKDB_TRAPS.items()]
            for copy, step in (fresh, 1), (path, 5), (spoiled, 6):
                for statement, meaning in thinned(pairs, step):
                    with self.subTest(statement, seed=seed, path=copy):
                        self.assertCountEqual(
                            sql(copy, "duckdb", filled(statement, names)),
                            plain.execute(filled(meaning, names)).fetchall(),
                        )


class PopularSubjects(unittest.TestCase):
    COUNT = 6000
    INDEX_BYTES = 20_000  # the pages that a lookup reads; the archive has 1.5 MB

    def followers(self, step, last):
        """Account 1 gets a follower at every `step`. Some leave soon, and some at the end."""
        noise, events = random.Random(1).randbytes, []
        for n in range(self.COUNT):
            events.append(record("follows", n + 9, n, subject=f"x{n}", text=noise(200).hex()))
        live = []
        for turn, n in enumerate(range(0, last, step)):
            events[n] = record("follows", n + 9, n, subject=did(1))
            if turn % 9 == 1:
                events[n + 1] = record("follows", n + 9, n, "delete")
            elif turn % 9 == 2:
                events[-1 - turn // 9 * step - 1] = marker(n + 9, "sync")
            else:
                live.append((n + 1,))
        return archive(events, 100, 700_000), live

    def test_the_index_never_makes_them_dearer(self):
        rows = filled("select seq from follows where subject_did = @D")
        for step, last in (5, 5000), (5, 2500), (130, 5000), (500, 5000):
            plain, live = self.followers(step, last)
            path = indexed(plain)
            questions = {
                rows: live,
                f"{rows} order by seq desc": live[::-1],
                f"{rows} and seq < 2000": [row for row in live if row[0] < 2000],
                f"{rows} order by seq limit 300": live[:300],
            }
            engines = ["sqlite"]
            if (step, last) == (5, 5000):
                engines = ENGINES
                subjects = filled("select @D u union select @E union select 'none'")
                questions[f"{rows} and did = '{did(9)}'"] = live[:1]
                joined = f"select seq from ({subjects}) join follows on subject_did = u order by 1"
                questions[joined] = live
            for engine, (statement, wanted) in itertools.product(engines, questions.items()):
                with self.subTest(statement, engine=engine, step=step, last=last):
                    found, read, _ = cost(path, statement, engine=engine)
                    self.assertEqual(found, wanted)
                    base = cost(plain, statement, engine=engine)[1]
                    self.assertLess(read, 1.15 * base + self.INDEX_BYTES)

    def test_a_row_outside_the_range_ends_a_record_in_its_block(self):
        events = [record("follows", 2, n, subject=did(1)) for n in range(3)]
        path = indexed(archive([*events, record("follows", 2, 1, "delete")]))
        for where, order in itertools.product(
            ("seq <= 3", "witnessed_at < varve_time('2026-07-04T00:00:03Z')"), ("", "desc")
        ):
            statement = f"select seq from follows where subject_did = @D and {where} order by seq "
            self.assertCountEqual(sql(path, "sqlite", filled(statement + order)), [(1,), (3,)])


if __name__ == "__main__":
    unittest.main()
