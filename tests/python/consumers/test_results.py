# SPDX-License-Identifier: MIT OR Apache-2.0
"""The results of statements, as pyarrow, Polars and pandas read them."""

import pathlib
import pickle
import subprocess
import tempfile
import unittest

import pyarrow
import pyarrow.ipc
import pyarrow.parquet
import varve
from archives import ARCHIVE
from test_frames import extended

STORE = varve.open(ARCHIVE)
READERS = {
    "parquet": pyarrow.parquet.read_table,
    "arrow": lambda path: pyarrow.ipc.open_file(path).read_all(),
    "arrows": lambda path: pyarrow.ipc.open_stream(path).read_all(),
}


class Results(unittest.TestCase):
    def expect(self, statement, engine, wanted, endings=tuple(READERS)):
        tables = [pickle.loads(pickle.dumps(STORE.sql(statement, engine=engine))).to_arrow()]
        with tempfile.TemporaryDirectory() as directory:
            for ending in endings:
                path = pathlib.Path(directory, f"result.{ending}")
                words = ["varve", "sql", ARCHIVE, "--engine", engine, statement, "-o", path]
                subprocess.run(words, check=True)
                tables.append(READERS[ending](path))
        for table in tables:
            table.validate(full=True)
            self.assertEqual(table.schema.types, wanted.schema.types)
            self.assertTrue(table.to_pydict() == wanted.to_pydict(), table)

    def test_a_table_has_the_types_of_its_scan(self):
        for engine in ("sqlite", "duckdb"):
            posts, accounts = (pyarrow.table(STORE.table(name)) for name in ("posts", "accounts"))
            self.expect("select * from posts order by seq", engine, posts, ["parquet"])
            self.expect("select * from (select * from accounts limit 9)", engine, accounts[:9], [])
        self.expect("select * from posts where seq < 0", "sqlite", posts[:0])

    def test_expressions_equal_duckdbs_own_arrow(self):
        statement = """
            select n > 1 a, n / 3 b, hash(n) c, t d, t::timestamp e, t::date f, '\\xff'::blob g,
                [n, null] h, [[n / 3], []] i, [t] j, [n > 1] k, ['é"', null] l, [t::date] m,
                [hash(n)] as "dotted.name", casefold('É' || n) o, icontains('É' || n, 'é1') p
            from (select n, '1969-12-30 01:02:03.000004Z'::timestamptz + to_days(n::int) t
                from (select nullif(range, 2) n from range(20)))"""
        database = extended().execute("set TimeZone = 'UTC'")
        self.expect(statement, "duckdb", pyarrow.table(database.sql(statement)))

    def test_a_late_value_widens_its_column(self):
        rows = 10_000  # enough to leave the memory
        statement = f"""
            with recursive t(n) as (select {rows} union all select n - 1 from t where n > 0)
            select iif(n, n, 0.5) a, iif(n, n, 'x') b, iif(n, null, x'ff') c, zeroblob(1000) d,
                iif(n = {rows}, 9007199254740993, iif(n, null, 0.5)) e from t"""
        numbers = range(rows, 0, -1)
        wanted = {"a": [*numbers, 0.5], "b": [*map(str, numbers), "x"]}
        wanted |= {"c": [None] * rows + [b"\xff"], "d": [bytes(1000)] * (rows + 1)}
        wanted |= {"e": ["9007199254740993", *[None] * (rows - 1), "0.5"]}
        self.expect(statement, "sqlite", pyarrow.table(wanted))

    def test_frames_have_times_and_lists(self):
        result = STORE.sql("select max(witnessed_at) t, langs from posts group by langs")
        frame = result.to_polars()
        self.assertEqual(frame["t"].dt.year().unique().to_list(), [2026])
        self.assertIn("en", frame["langs"].explode().to_list())
        self.assertEqual(set(result.to_pandas()["t"].dt.year), {2026})
        self.assertTrue(result.to_pandas(typed=True).equals(result.to_pandas()))
