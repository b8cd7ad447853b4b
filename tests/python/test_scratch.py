# SPDX-License-Identifier: MIT OR Apache-2.0
"""What sorts, groups and sets of distinct values write to scratch files."""

import itertools
import sqlite3
import unittest

import varve
from query_support import archive, commit, run
from test_shortcuts import cost


class Scratch(unittest.TestCase):
    """A row has 100 bytes. A quarter of the memory, which sorts get, holds 20,000 of them."""

    def spilled(self, question, distinct):
        """The answer, and the bytes written for each row, at two sizes."""
        path = archive([commit(0, 0)])
        for count in (60_000, 120_000):
            rows, _, written = cost(
                path,
                f"with recursive t(n) as (select 0 union all select n + 1 from t limit {count}), "
                f"u(g, s) as (select n / {count}, printf('%-100d', n * 7919 % {distinct}) from t) "
                + question,
                *("--max-memory", "8M"),
            )
            yield rows, written / count

    def test_a_set_takes_its_memory_from_a_sort(self):
        for rows, written in self.spilled("select sum(distinct s) from u group by g", 25013):
            self.assertEqual(rows, [(25013 * 25012 / 2,)])
            self.assertTrue(0 < written < 150, written)

    def test_distinct_values_beyond_the_memory_are_sorted(self):
        for rows, written in self.spilled("select count(distinct s) from u", 50021):
            self.assertEqual(rows, [(50021,)])
            self.assertTrue(0 < written < 350, written)

    def test_only_a_set_that_writes_a_page_for_most_rows_warns(self):
        statement = (
            "with recursive t(n) as (select 0 union all select n + 1 from t limit 80000) select "
            "count(*) from (select distinct printf('%-100d', n * 7919 % 80021) from t)"
        )
        for memory, warns in ("64K", True), ("1G", False):
            said = run("sql", archive([commit(0, 0)]), "--max-memory", memory, statement).stderr
            self.assertEqual("--engine duckdb" in said, warns)

    def test_distinct_values_are_those_of_sqlite(self):
        values = "1, 1.0, '1', x'31', null, 0.0, -0.0, 0, '', x'', 'a', 'A', 0.5, 9e999"
        values += ", 9223372036854775807, 9223372036854775807.0"
        values += ", 9007199254740993, 9007199254740992.0"
        rows = "with recursive t(n) as (select 0 union all select n + 1 from t limit 900), u(v) as "
        rows += f"(values ({values.replace(', ', '), (')}) union all select n % 700 from t) "
        plain, store = sqlite3.connect(":memory:"), archive([commit(0, 0)])
        self.addCleanup(plain.close)
        for question, memory in itertools.product(
            (
                "select COUNT ( DISTINCT(v) ), count(distinct v) filter (where v > 5) from u",
                "select typeof(v), count(distinct v) from u group by 1 "
                "order by count(distinct v), 1",
                "select count(distinct v collate nocase) from u",
                "select count(distinct v) from u where false",
                'select "count(distinct v)" from (select count(distinct v) from u)',
            ),
            (1 << 30, 1 << 15),
        ):
            wanted = plain.execute(rows + question)
            names = [column[0] for column in wanted.description]
            result = varve.open(store, max_memory_bytes=memory).sql(rows + question)
            self.assertEqual(list(result), [dict(zip(names, row, strict=True)) for row in wanted])


if __name__ == "__main__":
    unittest.main()
