# SPDX-License-Identifier: MIT OR Apache-2.0
"""A statement means what plain SQL would make of it, or a warning says otherwise."""

import datetime
import itertools
import os
import re
import sqlite3
import unittest
import warnings

import varve
from query_support import (
    ENGINES,
    FULL,
    LIKE,
    archive,
    bytes_read,
    commit,
    for_engine,
    run,
    scratch,
    sql,
    thinned,
    uri,
)

PATH = archive(
    [commit(0, n, text=text, tags=["2026"]) for n, text in enumerate(["3.10", "3.1", "2026", "d"])]
    + [commit(1, n, LIKE, subject={"uri": uri(0, n)}) for n in range(3)]
    + [commit(0, 3, kind="delete"), commit(1, 2, LIKE, "delete")]
)
STORE = varve.open(PATH)
COLUMNS = {
    "log": "seq, did, kind, cid, record",
    "posts": "seq, did, uri, text, cid, record",
    "likes": "seq, did, uri, cid, record",
}
# @ is a column on request of both posts and likes, and an ordinary one of log.
REBOUND = [
    "select count(*) from log where @ in (select @ from posts)",
    "select count(*) from log where @ not in (select @ from likes l where l.seq > 0)",
    "select seq, (select max(length(@) + seq) from posts) from log order by 1",
    "select seq from log l where exists (select 1 from posts p where @ = l.@) order by 1",
    "with p as (select * from posts) select count(*) from log where @ in (select @ from p)",
    "select count(*) from log where @ in (select @ from (select * from posts))",
    "select count(@) from log left join posts using (seq)",
    "select text as @ from posts where @ = 'd' or @ = '3.1'",
    "select count(*) from (select did as @ from posts group by @, did)",
    "select count(*) from (select seq, 'x' as @ from log) natural join posts",
]
ALIKE = [
    "select @ from posts order by seq",
    "select count(*) from log where @ in (select posts.@ from posts)",
    "select count(*) from log where @ in (select p.@ from posts p) and @ is not null",
    "select count(@) from log where seq in (select seq from posts)",
    "select count(*) from posts where exists (select 1 from log where @ is null)",
    "select count(*) from posts where @ in (select @ from likes)",
    "select count(log.@) from log join posts using (seq)",
    "select count(*) from log join posts using (@)",
    "select text as @ from posts order by @",
    "select count(l.@) from log l join (select * from posts) p on p.seq = l.seq",
    "select count(@) from log join (select seq from posts) using (seq)",
    "select count(*) from posts where text <> '@'",
    "select count(*) from posts natural join (select seq from log)",
]


def answer(statement, engine):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        rows = STORE.sql(statement, engine=engine).rows
    return rows, [str(warning.message) for warning in caught]


def plain_answer(statement, engine):
    """On ordinary tables with the same rows, or None if the engine refuses the statement."""
    copies = {name: STORE.sql(f"select {COLUMNS[name]} from {name}").rows for name in COLUMNS}
    if engine == "sqlite":
        plain = sqlite3.connect(":memory:")
        for name, rows in copies.items():
            plain.execute(f"create table {name}({COLUMNS[name]})")
            plain.executemany(f"insert into {name} values ({','.join('?' * len(rows[0]))})", rows)
        try:
            return plain.execute(statement).fetchall()
        except sqlite3.OperationalError:
            return None
        finally:
            plain.close()
    literal = {type(None): lambda _: "null", int: str, str: "'{}'".format}
    tables = ", ".join(
        f"my_{name}({COLUMNS[name]}) as (values "
        + ", ".join(f"({', '.join(literal[type(v)](v) for v in row)})" for row in rows)
        + ")"
        for name, rows in copies.items()
    )
    renamed = re.sub(r"\b(log|posts|likes)\b", r"my_\1", statement)
    try:
        return STORE.sql(f"with {tables} from ({renamed})", engine=engine).rows
    except varve.Error:
        return None


class Names(unittest.TestCase):
    def each(self, forms):
        for form, engine in itertools.product(forms, ENGINES):
            if form not in for_engine(engine, forms):
                continue
            for column in ["cid", "record", '"CID"'] if FULL and engine != "duckdb" else ["cid"]:
                yield form.replace("@", column), column.strip('"').lower(), engine

    def test_a_name_that_binds_differently_warns(self):
        for statement, column, engine in self.each(REBOUND):
            with self.subTest(statement, engine=engine):
                rows, said = answer(statement, engine)
                self.assertNotEqual(rows, plain_answer(statement, engine))
                self.assertEqual(len(said), 1)
                self.assertIn("natural" if "natural" in statement else column, said[0])

    def test_a_name_that_binds_alike_is_silent(self):
        for statement, _, engine in self.each(ALIKE):
            with self.subTest(statement, engine=engine):
                self.assertEqual(answer(statement, engine), (plain_answer(statement, engine), []))

    def test_the_advised_spelling_gives_the_plain_answer(self):
        one_table = "select count(*) from log where cid in (select {} from posts p)"
        form = one_table.replace("posts p", "posts p join posts q using (seq)")
        for engine in ENGINES:
            self.assertIn("write p.cid", answer(form.format("cid"), engine)[1][0])
            said = run("sql", "--engine", engine, PATH, one_table.format("cid")).stderr
            advised = one_table.format(re.search(r"write (\S+)", said)[1])
            self.assertEqual(answer(advised, engine), ([(3,)], []))
        said = run("sql", PATH, "select cid from posts join log using (seq) limit 1").stderr
        self.assertIn("write posts.cid", said)

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_a_name_does_not_reach_a_file_in_silence(self):
        home = scratch()
        (home / "coded.csv").write_text("n,cid\n1,gone\n")
        (home / "coded.json").write_text('{"n": 1, "cid": "gone"}')
        words = "sql", "--csv", "--engine", "duckdb", "--allow-read", home, PATH
        files = f"'{home}/coded.csv'", f"read_json(['{home}/coded.json']) as coded"
        for file in thinned(files, 2):
            form = f"select count('é') from {file} where coded.cid not in (select {{}} from posts)"
            self.assertIn("write posts.cid", run(*words, form.format("cid")).stderr)
            for column in ("posts.cid", "uri"):
                done = run(*words, form.format(column))
                self.assertEqual((done.stdout.split()[-1], done.stderr), ("1", ""))

    def test_a_name_behind_a_star_does_not_reach_an_outer_table_in_silence(self):
        statement = "select 1 from posts where cid in (select cid from (select * from likes))"
        self.assertIn("select *, cid", answer(statement, "sqlite")[1][0])


class Numbers(unittest.TestCase):
    def said(self, value, condition, engine="sqlite"):
        statement = f"select count(*) from posts where {condition}"
        return run("sql", "--engine", engine, PATH, f"--param=v={value}", statement).stderr

    def test_a_number_that_would_miss_the_typed_text_warns(self):
        for value, condition, engines in [
            ("3.10", "icontains(text, :v)", ENGINES),
            ("3.10", "text like '%' || :v || '%'", ENGINES),
            ("3.10", "text = :v", ENGINES[:1]),
            ("3.10", "text in ('a', 'b', :v)", ENGINES[:1]),
            ("2026", ":v in (select value from json_each(tags))", ENGINES[:1]),
            ("2026", "(select 1 from json_each(tags) where value in (:v, 1, 2))", ENGINES[:1]),
            ("2026", "record ->> 'text' = :v", ENGINES[:1]),
            ("2026", "lower(text) = :v", ENGINES[:1]),
        ]:
            for engine in engines:
                with self.subTest(condition, engine=engine):
                    self.assertIn(f"v='{value}'", self.said(value, condition, engine))
                    self.assertEqual(self.said(f"'{value}'", condition, engine), "")

    def test_other_numbers_are_silent(self):
        for value, condition, engines in [
            ("2026", "icontains(text, :v)", ENGINES),
            ("3.1", "icontains(text, :v)", ENGINES),
            ("1.50", "seq * :v > length(text) or seq = :v", ENGINES),
            ("2", "seq in (:v, 3, 4) and length(text) = :v limit :v", ENGINES),
            ("2026", "text = :v or text in ('a', 'b', :v)", ENGINES[:1]),
            ("5", "record ->> 'n' > :v or record ->> 'n' = cast(:v as integer)", ENGINES[:1]),
        ]:
            for engine in engines:
                with self.subTest(condition, engine=engine):
                    self.assertEqual(self.said(value, condition, engine), "")


class Cost(unittest.TestCase):
    def test_the_warnings_read_no_rows(self):
        statement = "select 1 from log where cid in (select cid from posts where text = :v) limit 0"
        paths = [
            archive([commit(0, n, text=os.urandom(200).hex()) for n in range(count)], 1000, 1 << 30)
            for count in (100, 5000)
        ]
        for engine in ENGINES:
            costs = []
            for path in paths:
                before = bytes_read()  # includes the programs that have ended
                said = run("sql", "--engine", engine, path, "--param=v=3.10", statement).stderr
                costs.append(bytes_read() - before)
                self.assertIn("write posts.cid", said)
            self.assertLess(costs[1] - costs[0], 100_000, engine)  # of a megabyte


class Types(unittest.TestCase):
    def said(self, statement, engine="sqlite", ending="arrow"):
        output = scratch() / f"result.{ending}"
        return run("sql", "--engine", engine, PATH, statement, "-o", output).stderr

    def test_a_value_that_changes_a_columns_type_is_named(self):
        for statement in (
            "select iif(seq = 2, 'odd', seq) as c from log",
            "select witnessed_at as c from log union all select 'odd'",
        ):
            self.assertRegex(self.said(statement), "column c has the type VARCHAR.*'odd'")
            self.assertEqual(self.said(statement, ending="sqlite"), "")
            self.assertWarnsRegex(UserWarning, "odd", STORE.sql(statement).__arrow_c_stream__)
        self.assertEqual(self.said("select lower(did), iif(seq = 2, 0.5, 1), x'00' from log"), "")

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_times_outside_the_common_era_stay_times(self):
        times = ["0001-12-31 (BC) 19:03:58", "0401-02-29 (BC) 00:00:00", "12345-06-07 08:09:10"]
        rows = f"from (values {', '.join(f'(timestamp {t!r})' for t in times)}) v(t)"
        output = scratch() / "times.parquet"
        done = run("sql", "--engine", "duckdb", PATH, f"select t, t::date d {rows}", "-o", output)
        self.assertEqual(done.stderr, "")
        shown = "select typeof(t), epoch_us(t), typeof({0}), epoch({0})"
        self.assertEqual(
            sql(PATH, "duckdb", "--allow-read", output, f"{shown.format('d')} from '{output}'"),
            sql(PATH, "duckdb", f"{shown.format('t::date')} {rows}"),
        )
        self.assertIn("'infinity'", self.said("select 'infinity'::timestamp", "duckdb"))
        self.assertIn("NaN", self.said("select 'nan'::double", "duckdb"))

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_an_unset_time_is_null_in_a_typed_result(self):
        output = scratch() / "times.parquet"
        run("sql", PATH, "select indexed_at a, witnessed_at b from log order by seq", "-o", output)
        counts = f"select count(a), count(b), min(b)::date::text from '{output}'"
        self.assertEqual(
            sql(PATH, "duckdb", "--allow-read", output, counts),
            [(0, 9, str(datetime.date(2026, 7, 4)))],
        )

    def test_csv_can_begin_with_a_byte_order_mark(self):
        for words in (["sql", PATH, "--csv", "select seq from log"], ["export", PATH, "--to=csv"]):
            self.assertEqual(run(*words, "--bom").stdout, "\ufeff" + run(*words).stdout)
        run("sql", PATH, "--bom", "select 1", code=64)


if __name__ == "__main__":
    unittest.main()
