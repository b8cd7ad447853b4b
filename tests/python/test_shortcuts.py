# SPDX-License-Identifier: MIT OR Apache-2.0
"""Live tables without a sort, the newest rows, and counts: their answers, and what they cost.

A small --max-memory makes a small archive take the paths of a large one.
VARVE_QUERY_SEEDS=N compares the answers on N archives of each kind.
"""

import collections
import pathlib
import random
import unittest

import varve
from query_support import (
    ENGINES,
    LIKE,
    START,
    archive,
    commit,
    did,
    marker,
    printed,
    run,
    sql,
    thinned,
)
from table_model import expected_rows
from test_lookups import SEEDS, post

NEWEST = "select seq from posts where icontains(text, 'rare') order by seq desc limit {}"


def traffic():
    """The bytes that this process and its ended children have read and written."""
    words = pathlib.Path("/proc/self/io").read_text(encoding="ascii").split()
    return int(words[1]), int(words[3])


def cost(path, statement, *options, engine="sqlite"):
    """The answer, and the bytes read and written beyond those of a statement that reads nothing."""
    marks = [traffic()]
    for text in ("select 1 from posts where false", statement):
        rows = sql(path, engine, "--threads", 1, *options, text)
        marks.append(traffic())
    read, written = (c - 2 * b + a for a, b, c in zip(*marks, strict=True))
    return rows, read, written


def size_of(path):
    return sum(file.stat().st_size for file in path.glob("*.jss"))


def history(chance, count, disorder):
    """Punctual creates, a second apart. A share `disorder` of the events is anything else."""
    events = []
    for n in range(count):
        text = "rare" if chance.random() < 0.02 else f"t{n}"
        event = post(n % 41, n, text=text)
        if chance.random() < disorder:
            reach = chance.choice([9, 9, count])
            other = n + chance.randint(-reach, reach // 3)  # a later one has a key of the future
            kind = chance.choice(["create"] * 3 + ["update", "delete", "delete", "create_resync"])
            event = post(other % 41, other, kind, text=text)
            roll = chance.random()
            if roll < 0.25:  # the time lies, so that the row is punctual
                event["witnessed_at"] = START + other * 10**6
            elif roll < 0.3:
                event["rkey"] = "self"
            elif roll < 0.35:
                event["collection"] = chance.choice([LIKE, ""])
            elif roll < 0.35 + 8 / (count * disorder):
                status = chance.choice(["deleted", "takendown", None])
                event = marker(n % 41, "sync")
                if status:
                    event = marker(n % 41, "account", active=False, status=status)
        events.append(event)
    return events


class Answers(unittest.TestCase):
    COUNT = 1500

    def archives(self):
        """Few rows end a record; so many that the sort takes over; and both, one after another."""
        for seed in SEEDS:
            chance = random.Random(seed)
            calm, stormy = (history(chance, self.COUNT, share) for share in (0.06, 0.7))
            for n, events in enumerate((calm, stormy, calm[:900] + stormy[900:])):
                path = archive(events, 20, 9000, seal=(seed + n) % 2 == 0)
                if (seed + n) % 3 == 0:
                    run("index", path)
                yield chance, path, printed("cat", path)

    def test_no_memory_limit_changes_a_table(self):
        for chance, path, events in self.archives():
            live = expected_rows(events, "posts")
            for bits in (15, 16, 18, 30):
                store = varve.open(path, max_memory_bytes=1 << bits)
                first, last = sorted(chance.sample(range(self.COUNT), 2))
                for options, wanted in [
                    ({}, live),
                    ({"reverse": True}, live[::-1]),
                    ({"partial": True}, live),
                    ({"limit": 200}, live[:200]),
                    ({"did": did(3)}, [row for row in live if row["did"] == did(3)]),
                    ({"seq": (first, last)}, [r for r in live if first <= r["seq"] <= last]),
                    (
                        {"since": START + first * 10**6},
                        [r for r in live if r["witnessed_at"] >= START + first * 10**6],
                    ),
                    ({"include_hidden": True}, expected_rows(events, "posts", include_hidden=True)),
                ]:
                    with self.subTest(bits=bits, **options):
                        rows = store.table("posts", columns=["seq", "text"], **options)
                        self.assertEqual(
                            list(rows), [{"seq": r["seq"], "text": r["text"]} for r in wanted]
                        )

    def test_no_memory_limit_changes_a_statement(self):
        for _, path, events in self.archives():
            live = expected_rows(events, "posts")
            rare = [(row["seq"],) for row in live[::-1] if row["text"] == "rare"]
            questions = [
                (NEWEST.format("7 offset 5"), rare[5:12]),
                (NEWEST.format(1000), rare),
                ("select count(*) from posts", [(len(live),)]),
                (NEWEST.format(9), rare[:9]),
                ("select max(seq) from posts where text = 'rare'", rare[:1]),
                ("select max(seq) from posts where text = 'none'", [(None,)]),
            ]
            for engine in ENGINES:
                for memory in thinned(("64K", "32K", "1G"), 3):
                    for statement, wanted in questions:
                        with self.subTest(statement, engine=engine, memory=memory):
                            rows = sql(path, engine, "--max-memory", memory, statement)
                            self.assertEqual(rows, wanted)

    def test_a_key_of_the_future_is_ended_by_a_forgotten_create(self):
        for account, early in ((did(1), 1), (did(1), 300), ("not a DID", 1)):
            events = [post(1, 900 - n) for n in range(early)]
            events += [post(2, 800)] + [post(1, n) for n in range(early + 1, 1000)]
            events = [e | {"did": account} if e["did"] == did(1) else e for e in events]
            store = varve.open(archive(events), max_memory_bytes=1 << 17)
            rows = store.table("posts", columns=["seq"], reverse=True)
            self.assertEqual([row["seq"] for row in rows], list(range(1000, early, -1)))

    def test_counts_equal_those_made_row_by_row(self):
        chance = random.Random(1)
        texts = ["", "a", "a\0", "a\0b", "ab", "é", None]
        events = [
            commit(n % 5, n, text=chance.choice(texts) if n % 900 < 400 else f"t{n % 700}")
            for n in range(1800)
        ]
        path = archive(events, 100, 9000)
        for form in (
            "select text, # from posts group by 1 order by 2 desc",
            "select text, # from posts group by 1 order by 1 desc",
            "select did, text, # from posts_log group by 1, 2 order by 3 desc, 1",
            f"select text, # from posts_log where did > '{did(2)}' group by 1 having # > 1",
            "select # from posts where text > 'a'",
        ):
            counting = form.replace("#", "count(*)")
            with self.subTest(counting):
                self.assertTrue(printed("sql", "--plan", path, counting)[0]["counted_by_decoders"])
                wanted = sql(path, "sqlite", form.replace("#", "count(seq)"))
                for memory in ("1G", "64K"):
                    self.assertEqual(sql(path, "sqlite", "--max-memory", memory, counting), wanted)

    def test_groups_are_not_counted_before_a_test_of_another_text(self):
        path = archive([commit(0, 0, text="a")])
        statement = "select did, count(*) from posts where text = 'a' group by 1"
        self.assertFalse(printed("sql", "--plan", path, statement)[0]["counted_by_decoders"])


class Cost(unittest.TestCase):
    COUNTS = (2000, 6000)
    MEMORY = ("--max-memory", "128K")  # holds the keys of about 700 rows

    @classmethod
    def setUpClass(cls):
        noise, cls.paths = random.Random(1).randbytes, {}
        for count in cls.COUNTS:
            events = [
                post(n % 41, n, text="rare" if n % 100 == 0 else noise(60).hex())
                if n % 50 != 49
                else post((n - 42) % 41, n - 42, "delete")
                for n in range(count)
            ]
            # A backward pass must look this key up, because it has forgotten the rows of its time.
            events[count - 510] = post(50, count - 110, text="early")
            cls.paths[count] = archive(events, 40, 40_000)

    def test_a_live_table_needs_no_scratch_file(self):
        for count, path in self.paths.items():
            for engine in ENGINES:
                for options, archives in ((self.MEMORY, 2.1), ((), 1.1)):
                    statement = "select count(text) from posts"
                    rows, read, written = cost(path, statement, *options, engine=engine)
                    self.assertEqual(rows, [(count - count // 25,)])
                    self.assertLess(written, 100)
                    self.assertLess(read, archives * size_of(path))

    def test_the_sort_takes_over_without_starting_again(self):
        noise = random.Random(1).randbytes
        for count in self.COUNTS:
            events = [commit(n % 41, n, text=noise(300).hex()) for n in range(count)]
            path = archive(events, 20, 1 << 20)
            rows, read, written = cost(path, "select count(text) from posts", *self.MEMORY)
            self.assertEqual(rows, [(count,)])
            self.assertGreater(written, count)
            self.assertLess(read - written, 2.1 * size_of(path))

    def test_the_newest_rows_cost_the_same_in_a_longer_archive(self):
        for engine in ENGINES:
            for count, path in self.paths.items():
                rows, read, _ = cost(path, NEWEST.format(9), *self.MEMORY, engine=engine)
                self.assertEqual(rows, [(count + 1 - 100 * n,) for n in range(1, 10)])
                # DuckDB reads parts that double.
                max_rows = 1400 if engine == "sqlite" else 2000
                self.assertLess(read, max_rows * size_of(path) / count, (engine, count))

    def test_too_few_rows_cost_one_pass(self):
        for engine in ENGINES:
            for count, path in self.paths.items():
                rows, read, _ = cost(path, NEWEST.format(1000), *self.MEMORY, engine=engine)
                self.assertEqual(len(rows), count // 100)
                self.assertLess(read, 1.1 * size_of(path), (engine, count))

    def test_counting_reads_what_listing_reads(self):
        for path in self.paths.values():
            texts, listing, _ = cost(path, "select text from posts", *self.MEMORY)
            counts = collections.Counter(text for (text,) in texts)
            counting = "select count(*) from posts where text = 'rare'"
            rows, read, _ = cost(path, counting, *self.MEMORY)
            self.assertEqual(rows, [(counts["rare"],)])
            self.assertLess(read, 1.05 * listing)
            grouped = "select text, count(*) from posts group by 1 order by 2 desc limit 1"
            rows, read, written = cost(path, grouped, *self.MEMORY)
            self.assertEqual(rows, counts.most_common(1))
            self.assertGreater(written, 0)  # the groups have outgrown their memory
            self.assertLess(read - 1.5 * written, 1.05 * listing)


if __name__ == "__main__":
    unittest.main()
