# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a query reads, and that reading less never changes its answer.

VARVE_QUERY_SEEDS=N runs the differential tests on N archives.
"""

import contextlib
import json
import os
import pathlib
import pty
import random
import sqlite3
import subprocess
import unittest

import varve
from query_support import (
    ENGINES,
    FULL,
    LIKE,
    SMALL,
    START,
    VARVE,
    archive,
    commit,
    did,
    for_engine,
    marker,
    printed,
    run,
    scratch,
    sql,
    turbulent_events,
    uri,
)
from table_model import expected_rows

SEEDS = range(int(os.environ.get("VARVE_QUERY_SEEDS", "1")))
EVENTS = 600
THREAD = (
    "with recursive t(uri, depth) as (select uri, 0 from posts where seq = {} union all "
    "select p.uri, depth + 1 from posts p join t on p.reply_parent_uri = t.uri where depth < 30) "
    "select max(depth) from t"
)


def in_dialect(statement: str, engine: str) -> str:
    """A time is written {MICROSECONDS}."""
    before, after = ("make_timestamp(", ")::timestamptz") if engine == "duckdb" else ("", "")
    return statement.replace("{", before).replace("}", after)


def bytes_read() -> int:
    """By this process and the children that have ended."""
    return int(pathlib.Path("/proc/self/io").read_text(encoding="ascii").split()[1])


def cost(path: pathlib.Path, engine: str, *words: str, threads: int = 2) -> tuple[object, int]:
    """The answer, and the bytes read for it. A second thread reads ahead by a varying amount."""
    before = bytes_read()
    return sql(path, engine, "--threads", threads, *words), bytes_read() - before


class Cost(unittest.TestCase):
    def test_the_bytes_read_follow_the_question(self) -> None:
        chance = random.Random(1)
        for count, engines in [(6000, ENGINES)] + ([(12000, ENGINES[:1])] if FULL else []):
            events = [
                commit(n // 4, n, LIKE, subject={"uri": uri(n // 4, n - 1)})
                if n % 2
                else commit(
                    n // 4,
                    n,
                    text=chance.randbytes(900).hex(),
                    reply={"parent": {"uri": uri((n - 2) // 4, n - 2)}},
                )
                for n in range(count)
            ]
            path, recent = archive(events, 30, 1 << 20), count - count // 100
            size = sum(file.stat().st_size for file in path.iterdir())
            newest = [(count - 1 - 2 * n,) for n in range(50)]
            posts = "select count(*) from posts"
            questions = [
                (f"{posts} where seq > {recent}", [(count // 200,)], 0.05),
                (
                    f"{posts} where witnessed_at >= {{{START + recent * 10**6}}}",
                    [(count // 200,)],
                    0.05,
                ),
                ("select seq from posts order by seq desc limit 50", newest, 0.05),
                ("select seq from posts where text > '' order by seq desc limit 50", newest, 0.1),
                ("select seq from posts order by seq desc, uri limit 5", newest[:5], 0.05),
                ("select max(seq) from posts", newest[:1], 0.05),
                ("select max(seq) from log", [(count,)], 0.05),
                (f"select seq from posts where uri = '{uri(500, 2000)}'", [(2001,)], 0.2),
                ("select seq from posts limit 3", [(1,), (3,), (5,)], 0.5),
                ("select seq from posts limit 1 offset 99", [(199,)], 0.5),
                (f"{posts} join likes on subject_uri = posts.uri", [(count // 2,)], 2.4),
                ("select sum(length(text)) from posts", [(count * 900,)], 1.2),
                (
                    f"{posts} where exists (select 1 from likes where subject_uri = posts.uri)",
                    [(count // 2,)],
                    2.4,
                ),
                (THREAD.format(1), [(30,)], 5),
            ]
            for engine in engines:
                idle = cost(path, engine, "select 1")[1]
                for statement, answer, archives in for_engine(engine, questions):
                    with self.subTest(statement, engine=engine, events=count):
                        rows, read = cost(path, engine, in_dialect(statement, engine))
                        self.assertEqual(rows, answer)
                        self.assertLessEqual((read - idle) / size, archives)
            # A quarter of this limit holds about half of the texts.
            limit = f"--max-memory={count * 2000}"
            rows, read = cost(path, "sqlite", limit, "select sum(length(text)) from posts")
            self.assertEqual(rows, [(count * 900,)])
            self.assertAlmostEqual(read / size, 1.6, delta=0.2)

    def test_a_busy_account_costs_only_the_blocks_after_its_record(self) -> None:
        noise = random.Random(1).randbytes
        for count, engines in ((600, ENGINES[:1]), (1800, ENGINES)):
            posts = [commit(0, n, text=noise(900).hex()) for n in range(count)]
            deletes = [commit(0, n, kind="delete") for n in range(200)]
            path = archive(posts + deletes, 10, 200_000)
            size = sum(file.stat().st_size for file in path.iterdir())
            for engine in engines:
                idle = cost(path, engine, "select 1")[1]
                for rest, answer, max_bytes in (
                    (f"where uri = '{uri(0, count - 15)}'", [(count - 14,)], 100_000),
                    (f"where uri = '{uri(0, 5)}'", [], 100_000),
                    ("limit 3", [(201,), (202,), (203,)], size + 200_000),
                ):
                    with self.subTest(rest, engine=engine, events=count):
                        rows, read = cost(path, engine, f"select seq from posts {rest}", threads=1)
                        self.assertEqual(rows, answer)
                        self.assertLess(read - idle, max_bytes)

    def test_a_join_wastes_no_lookup_on_a_busy_account(self) -> None:
        noise, events = random.Random(1).randbytes, []
        for n in range(600):
            like = commit(1, n, LIKE, subject={"uri": uri(0, n)})
            events += [commit(0, n, text=noise(900).hex()), like]
        path = archive(events, 30, 1 << 20)
        size = sum(file.stat().st_size for file in path.iterdir())
        join = "select count(text) from likes left join posts on subject_uri = posts.uri"
        rows, read = cost(path, "sqlite", join)
        self.assertEqual(rows, [(600,)])
        self.assertLessEqual((read - cost(path, "sqlite", "select 1")[1]) / size, 2.4)


def random_condition(chance: random.Random, alias: str) -> str:
    def one() -> str:
        compare, seq = chance.choice(["<", "<=", ">", ">="]), chance.randrange(EVENTS)
        uris = [f"'{uri(chance.randrange(12), chance.randrange(15))}'" for _ in range(6)]
        forms = [
            f"seq {compare} {seq}",
            f"seq between {seq} and {seq + chance.choice([9, 200])}",
            f"seq in ({seq}, {seq + 1}, {seq // 2})",
            f"seq % {chance.choice([2, 30])} = 1",
            f"witnessed_at {compare} {{{START + seq * 10**6}}}",
            f"did = '{did(chance.randrange(12))}'",
            f"uri in ({', '.join(uris[: chance.choice([1, 6])])})",
            f"uri in ({uris[0]}, 'at://', 'x')",
        ]
        return f"{alias}.{chance.choice(forms)}"

    return chance.choice(["true", one(), one(), f"{one()} and {one()}", f"({one()} or {one()})"])


def random_statement(chance: random.Random) -> str:
    a, b = (chance.choice([name, name, name + "_log"]) for name in ("posts", "likes"))
    of_a, of_b = random_condition(chance, "a"), random_condition(chance, "b")
    on = chance.choice(
        [
            "b.subject_uri = a.uri",
            "b.did = a.did",
            "b.seq = a.seq + 1",
            "b.subject_uri = a.reply_parent_uri",
            "b.did = a.did and b.witnessed_at > a.witnessed_at",
            "b.seq between a.seq and a.seq + 9",
            "(b.did = a.did or b.subject_uri = a.uri)",
        ]
    )
    order = f"order by {chance.choice(['seq', 'seq desc', 'seq desc, 1', 'witnessed_at, seq'])}"
    limit = f"limit {chance.choice([1, 3, 20, 70])} offset {chance.choice([0, 0, 4])}"
    rows, join = f"from {a} a where {of_a}", chance.choice(["join", "left join"])
    extreme = chance.choice(["min", "max"])
    return chance.choice(
        [
            f"select text, uri {rows} {order} {limit}",
            f"select seq {rows} {order} {limit}",
            f"select {extreme}(seq) {rows}",
            f"select count(*), sum(seq) {rows}",
            f"select a.seq, b.seq from {a} a {join} {b} b "
            f"on {on} and {of_b} where {of_a} order by 1, 2",
            f"select seq, (select {extreme}(b.seq) from {b} b where {on} and {of_b}) "
            f"{rows} {order}",
            f"select count(*), sum(b.seq) from (select * {rows} {order} {limit}) a "
            f"{join} {b} b on {on}",
            f"select count(*) from {a} a join {a} b on a.reply_parent_uri = b.uri "
            f"where {of_a} and {of_b}",
            THREAD.format(chance.randrange(EVENTS // 2, EVENTS)),
        ]
    )


class Answers(unittest.TestCase):
    def test_statements_equal_plain_sqlite_on_a_full_copy(self) -> None:
        for seed in SEEDS:
            chance = random.Random(seed)
            path = archive(turbulent_events(chance, EVENTS), seal=seed % 2 == 1)
            events, plain = printed("cat", path), sqlite3.connect(":memory:")
            self.addCleanup(plain.close)
            columns = [
                "uri",
                "did",
                "seq",
                "witnessed_at",
                "text",
                "reply_parent_uri",
                "subject_uri",
            ]
            for name in ("posts", "posts_log", "likes", "likes_log"):
                plain.execute(f"create table {name}({','.join(columns)})")
                rows = [list(map(row.get, columns)) for row in expected_rows(events, name)]
                plain.executemany(f"insert into {name} values (?,?,?,?,?,?,?)", rows)
            statements = 120 if FULL else 20
            for n in range(statements):
                if n == statements // 2:
                    run("index", path)
                statement, engine = random_statement(chance), ENGINES[-1 if n % 5 == 0 else 0]
                memory = chance.choice(["1G", "32K", "256K"])  # not all rows can be kept
                with self.subTest(statement, seed=seed, engine=engine, memory=memory):
                    self.assertEqual(
                        sql(path, engine, "--max-memory", memory, in_dialect(statement, engine)),
                        plain.execute(in_dialect(statement, "sqlite")).fetchall(),
                    )

    def test_scans_equal_a_filtered_full_table(self) -> None:
        for seed in SEEDS:
            chance = random.Random(seed)
            path = archive(turbulent_events(chance, EVENTS), seal=False)
            events = printed("cat", path)
            latest = {e["did"]: str(e) for e in events if e["kind"] == "account"}
            hidden = {account for account, event in latest.items() if "takendown" in event}
            for _ in range(200 if FULL else 30):
                table = chance.choice(["posts", "posts", "posts_log"])
                first, second = (chance.choice([0, chance.randrange(EVENTS)]) for _ in range(2))
                last, since = first + chance.choice([5, 200, EVENTS]), START + second * 10**6
                reverse, active, partial = (chance.random() < 0.4 for _ in range(3))
                limit, who = chance.choice([None, 1, 5, 40]), chance.choice([None, None, did(3)])
                store = varve.open(path, max_memory_bytes=1 << chance.choice([30, 15, 18]))
                scan = store.table(
                    table,
                    seq=(first, last),
                    since=since,
                    reverse=reverse,
                    limit=limit,
                    did=who,
                    active_only=active,
                    partial=partial and table == "posts",
                )
                rows = [
                    row
                    for row in expected_rows(events, table)
                    if first <= row["seq"] <= last and row["witnessed_at"] >= since
                    if who in (None, row["did"]) and not (active and row["did"] in hidden)
                ]
                self.assertEqual(list(scan), rows[:: -1 if reverse else 1][:limit], (seed, scan))

    def test_the_first_live_rows_follow_any_number_of_deleted_ones(self) -> None:
        for deleted in (0, 1, 4, 12, 40):  # of rare accounts, which are read on their own
            posts = [commit(n, n) for n in range(400)]
            path = archive(posts + [commit(n, n, kind="delete") for n in range(deleted)])
            for last in (None, deleted + 2):
                rows = varve.open(path).table("posts", seq=(None, last), limit=3)
                wanted = list(range(deleted + 1, (last or deleted + 3) + 1))
                self.assertEqual([row["seq"] for row in rows], wanted)

    def test_the_newest_rows_are_unknown_before_a_damaged_tail(self) -> None:
        path = archive([commit(0, 0), commit(0, 0, kind="delete")], block_rows=1, seal=False)
        segment = path / "seg_0000000000.jss"
        content = segment.read_bytes()
        last = content.rindex(bytes.fromhex("28b52ffd")) - 8  # the delete's length and frame
        segment.write_bytes(content[:last] + bytes(8) + b"\xff" * 4 + content[last + 12 :])
        self.assertIn("after the last frame", run("cat", path, code=2).stderr)
        self.assertEqual(run("sql", path, "select max(seq) from posts", code=2).stdout, "")
        run("sql", path, "select max(seq) from log", code=2)

    def test_no_shortcut_passes_a_lost_delete(self) -> None:
        for fault in ("flipped", "missing", "copied"):
            path = archive([commit(0, n, text=str(n)) for n in range(300)], segment_bytes=500)
            segment = path / "seg_0000000002.jss"
            content = bytearray(segment.read_bytes())
            if fault == "flipped":
                content[300] ^= 1
                segment.write_bytes(content)
            elif fault == "missing":
                segment.unlink()
            else:
                (path / "seg_00000000zz.jss").write_bytes(content)
                newest = run("sql", "--partial", path, "select max(seq) from log", code=2)
                self.assertIn("300", newest.stdout)
            for rest in (
                "limit 1",
                f"where uri = '{uri(0, 1)}'",
                "where seq < 9 order by seq desc",
            ):
                with self.subTest(rest, fault=fault):
                    words = ("sql", "--csv", path, f"select seq from posts {rest}")
                    self.assertEqual(run(*words, code=2).stdout, "")
                    self.assertGreater(len(run(*words, "--partial", code=2).stdout.split()), 1)


class Times(unittest.TestCase):
    def setUp(self) -> None:
        self.posts = archive([commit(0, 0, createdAt="2026-07-04T01:00:00Z")])
        self.jobs = scratch() / "jobs"
        run("init", "--format", "tay", self.jobs)
        run("job", "add", self.jobs, "--worker", "mail")

    def test_mixed_units_are_refused_with_the_working_form(self) -> None:
        for path, table, column, unit in (
            (self.posts, "posts", "created_at", 10**6),
            (self.jobs, "state", "inserted_at", 1000),
        ):
            for form in (
                "select date(@) from #",
                "select count(*) from # where datetime(@, 'unixepoch') > '2026'",
                "select strftime('%H', max(@)) from #",
                "select date(coalesce(@, 0)) from #",
                "select date(min(@, @ + 1)) from #",
                "select date(nullif(@, 0)) from #",
                "select date(case when @ > 0 then @ end) from #",
                "select date(case when @ < 0 then null else @ end) from #",
                "select date(@), iif(@ > 0, @ / 1000, @) from #",
                "select iif(@ > 0, date(@), 'never') from #",
                "select date(lag(@) over (order by @)) from #",
                "select julianday(@ + 5), count(*) from # group by @",
                "with c as materialized (select @ as t from # order by 1) select date(t) from c",
            ):
                statement = form.replace("@", column).replace("#", table)
                self.assertIn(
                    f"{column} / {unit}, 'unixepoch')", run("sql", path, statement, code=64).stderr
                )
            count = f"select count(*) from {table} where "
            for other in ("unixepoch('now') - 3600", "strftime('%s', 'now')", "julianday('now')"):
                run("sql", path, f"{count} {column} > {other}", code=64)
            for with_text in (
                f"{column} / {unit} > strftime('%s', 'now')",
                f"{column} / {unit} > '2026-07-04'",
                f"date({column} / {unit}, 'unixepoch') > varve_time('1h ago')",
                f"substr({column}, 1, 10) = '2026-07-04'",
                f"{column} like '2026-07%'",
            ):
                self.assertIn("varve_time(", run("sql", path, count + with_text, code=64).stderr)
            for doubted in (
                f"{column} > 1783123200",
                f"date({column} / {unit}) > '2026'",
                f"date({column} / {unit}.0) > '2026'",
                f"date(coalesce(line ->> 'day', {column})) > '2026'",
            ):
                self.assertIn("seconds", run("sql", path, count + doubted).stderr)
            self.assertIn("quotes", run("sql", path, f"{count} {column} > 2026-07-04").stderr)
            large, seconds = f"{column} > 1e12", f"{column} / {unit}"
            for right in (
                f"date(case when {large} then {seconds} else {column} end, 'unixepoch') > '2020'",
                f"date(iif(not {large}, {column}, {seconds}), 'unixepoch') > '2020'",
                f"date({column} / iif({large}, {unit}, 1), 'unixepoch') > '2020'",
                f"date(coalesce({seconds}, {column}), 'unixepoch') > '2020'",
                f"iif({large}, date({seconds}, 'unixepoch'), date({column})) > '2020'",
                f"iif({large}, {seconds}, {column}) > unixepoch('2020-01-01')",
                f"date({column} / {unit * 86400} * 86400, 'unixepoch') > '2020'",
                f"date({column} / {unit}, 'unixepoch') > '2020'",
                f"date({column} / {unit * 86400}.0 + 2440587.5) > '2020'",
                f"date({column} / {unit} / 60 * 60, 'unixepoch') > '2020'",
                f"{column} / {unit} > cast(strftime('%s', '2020-01-01') as integer)",
                f"{column} / {unit} > strftime('%s', '2020-01-01') - 60",
                f"{column} > unixepoch('2020-01-01') * {unit}",
                f"{column} * {10**6 // unit} > varve_time('2020-01-01')",
            ):
                done = run("sql", "--csv", path, count + right)
                self.assertEqual((done.stdout.split()[-1], done.stderr), ("1", ""), right)
        short = "select date(created_at / 1000, 'unixepoch') from posts"
        self.assertIn("/ 1000000", run("sql", self.posts, short, code=64).stderr)
        neither = "select date(iif(seq, created_at / 1000, created_at), 'unixepoch') from posts"
        self.assertIn("no branch", run("sql", self.posts, neither, code=64).stderr)
        old = "select 1 from state where inserted_at < varve_time('30 days ago')"
        self.assertIn("/ 1000", run("sql", self.jobs, old, code=64).stderr)
        self.assertEqual(sql(self.jobs, "sqlite", old + " / 1000"), [])

    def test_only_a_terminal_gets_dates(self) -> None:
        statement = "select max(created_at) a, created_at - 5 b from posts group by did order by 1"
        self.assertIn("1783126800000000", run("sql", self.posts, statement).stdout)
        reader, writer = pty.openpty()
        subprocess.run([VARVE, "sql", self.posts, statement], stdout=writer, check=True)
        os.close(writer)
        shown = b""
        with contextlib.suppress(OSError):
            while more := os.read(reader, 4096):
                shown += more
        os.close(reader)
        self.assertRegex(shown, rb"2026-07-04T01:00:00\S*Z +1783126799999995")


class Columns(unittest.TestCase):
    def test_extra_columns_appear_only_when_named(self) -> None:
        cid = "bafkreibme22gw2h7y2h7tg2fhqotaqjucnbc24deqo72b6mkl2egezxhvy"
        images = [{"alt": "a cat", "image": {"ref": {"$link": cid}}}, {"image": {"cid": "old"}}]
        post = commit(
            0, 0, facets=[{"features": [{"did": did(1)}]}] * 2, embed={"media": {"images": images}}
        )
        path = archive([post, commit(0, 1)])
        wanted = {
            "mentions": [did(1)],
            "images": [cid, "old"],
            "image_alts": ["a cat", ""],
            "record": post["record"],
        }
        scan = varve.open(path).table("posts_log", columns=[*wanted, "kind"])
        self.assertEqual(next(iter(scan)), wanted | {"kind": "create"})
        for engine in ENGINES:
            full, empty = sql(path, engine, f"select {','.join(wanted)} from posts order by seq")
            self.assertEqual(list(map(json.loads, full)), list(wanted.values()))
            self.assertEqual(empty[:3], (None,) * 3)
            self.assertEqual(
                len(sql(path, engine, "select * from posts where uri <> 'record'")[0]), 12
            )
            self.assertEqual(
                sql(path, engine, "select count(record) from log join posts using (seq)"), [(2,)]
            )
        self.assertNotIn("record", run("export", path, "--table", "posts", "--to", "csv").stdout)

    def test_accounts_have_their_latest_handle_and_status(self) -> None:
        path = archive(
            [
                marker(1, "identity", handle="old.example"),
                marker(1, "account", active=False, status="deactivated"),
                marker(1, "identity", handle="new.example"),
                marker(1, "account", active=True),
                marker(1, "identity"),
                marker(2, "account", active=False, status="takendown"),
                commit(3, 0),
            ]
        )
        wanted = [(did(1), "new.example", 1, None, 5), (did(2), None, 0, "takendown", 6)]
        statement = "select did, handle, active, status, seq from accounts where seq > 4"
        for engine in ENGINES:
            self.assertEqual(sql(path, engine, statement), wanted)
        self.assertEqual(sql(path, "sqlite", "--active-only", statement), wanted[:1])

    def test_lexicons_come_from_several_files_and_directories(self) -> None:
        path, root = archive([commit(0, 0, "org.example.two", n=7)]), scratch()
        (root / "all/below").mkdir(parents=True)
        (root / "all/README").write_text("not JSON")
        record = {"main": {"type": "record", "record": {"properties": {"n": {"type": "integer"}}}}}
        for name, defs in (("one", record), ("all/below/two", record), ("all/defs", {})):
            document = {"id": "org.example." + name.split("/")[-1], "defs": defs}
            (root / f"{name}.json").write_text(json.dumps(document))
        paths = [root / "one.json", root / "all"]
        options = [f"--lexicon={one}" for one in paths]
        self.assertEqual(
            sql(path, "sqlite", *options, "select n from one union select n from two"), [(7,)]
        )
        self.assertEqual(varve.open(path).table("two", lexicon=paths).count(), 1)


@unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
class DuckdbFiles(unittest.TestCase):
    def test_only_named_files_are_read_and_none_is_written(self) -> None:
        path, file = archive([commit(0, 0), commit(1, 0)]), scratch() / "members.csv"
        file.write_text(f"did,n\n{did(1)},5\n")
        join = f"select seq, n from posts join '{file}' using (did)"
        for allowed in (file, file.parent):
            self.assertEqual(sql(path, "duckdb", "--allow-read", allowed, join), [(2, 5)])
        words = ("sql", "--engine", "duckdb", path, "--allow-read")
        run(*words, scratch(), join, code=64)
        for before in ("", "explain analyze ", "pivot log on kind; "):
            run(*words, file.parent, f"{before}copy (select 1) to '{file}'", code=64)
        self.assertIn(did(1), file.read_text())

    @unittest.skipIf(SMALL, "it needs 200 MB of rows")
    def test_a_large_query_spills_and_leaves_nothing(self) -> None:
        directory = scratch()
        statement = (
            "with t as materialized (select repeat('x', 1000) || range as s from range(200000)) "
            "select count(s) from t where length(s) <= (select max(length(s)) from t)"
        )
        options = ("--threads", 1, "--max-memory", "64M", "--scratch-dir", directory)
        os.utime(directory, (0, 0))
        self.assertEqual(sql(archive([commit(0, 0)]), "duckdb", *options, statement), [(200000,)])
        self.assertGreater(directory.stat().st_mtime, 0)
        self.assertEqual(list(directory.iterdir()), [])

    def test_duckdb_can_have_its_own_memory_limit(self) -> None:
        path = archive([commit(0, 0)])
        limit = "select current_setting('memory_limit')"
        small = ("--threads", 1, "--max-memory", "64M")
        self.assertEqual(sql(path, "duckdb", *small, limit), [("64.0 MiB",)])
        self.assertEqual(sql(path, "duckdb", *small, "--duckdb-memory=2G", limit), [("2.0 GiB",)])
        self.assertEqual(
            sql(path, "duckdb", *small, "--duckdb-memory=0", limit), sql(path, "duckdb", limit)
        )
        store = varve.open(path, threads=1, max_memory_bytes=64 << 20)
        result = store.sql(limit, engine="duckdb", duckdb_memory_bytes=2 << 30)
        self.assertEqual(result.rows, [("2.0 GiB",)])
        large = "select len(list(range)) from range(30000000)"
        refused = run("sql", path, "--engine=duckdb", *small, large, code=3)
        self.assertIn("--duckdb-memory", refused.stderr)
        run("sql", path, "--duckdb-memory=2G", "select 1", code=64)


if __name__ == "__main__":
    unittest.main()
