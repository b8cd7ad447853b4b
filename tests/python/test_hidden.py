# SPDX-License-Identifier: MIT OR Apache-2.0
"""Live tables omit hidden accounts unless they are asked not to, and what that costs in bytes."""

import pathlib
import random
import shutil
import sys
import unittest

import varve
from query_support import (
    ENGINES,
    LIKE,
    START,
    archive,
    bytes_read,
    commit,
    did,
    marker,
    printed,
    run,
    scratch,
    sql,
)
from table_model import expected_rows
from test_lookups import explore, post, spoil_index

sys.path.append(str(pathlib.Path(__file__).parents[1] / "record"))
from index_from_spec import index_of


def status(account, name=None):
    return marker(account, "account", active=not name, **({"status": name} if name else {}))


def seqs(rows):
    return sorted(row["seq"] for row in rows)


def indexed(path):
    copy = shutil.copytree(path, scratch() / "archive")
    run("index", copy)
    return copy


class Readers(unittest.TestCase):
    EVENTS = (
        status(1, "takendown"),
        *(commit(account, 0) for account in range(5)),
        status(2, "deactivated"),
        status(3, "suspended"),
        status(3),
        status(4, "throttled"),
    )
    SHOWN, ALL = [2, 5, 6], [2, 3, 4, 5, 6]

    @classmethod
    def setUpClass(cls):
        cls.path = archive(list(cls.EVENTS), block_rows=2)

    def test_each_omits_them_by_default(self):
        with explore(self.path) as server:
            for source in (self.path, server.url):
                for options, wanted in ([], self.SHOWN), (["--include-hidden"], self.ALL):
                    commands = [["state"], ["state", "--unordered"]]
                    for table in ("posts", "state"):
                        commands.append(["export", "--to", "jsonl", "--table", table])
                    commands.append(["export", "--to", "jsonl", "--table", "posts", "--reverse"])
                    for verb, *words in commands:
                        with self.subTest([verb, *words, *options], source=source):
                            self.assertEqual(seqs(printed(verb, source, *words, *options)), wanted)
                    for engine in ENGINES:
                        rows = sql(source, engine, *options, "select seq from posts order by 1")
                        self.assertEqual([seq for (seq,) in rows], wanted)

    def test_so_does_python(self):
        for options, wanted in ({}, self.SHOWN), ({"include_hidden": True}, self.ALL):
            store, opened = varve.open(self.path), varve.open(self.path, **options)
            self.assertEqual(seqs(store.table("posts", **options)), wanted)
            self.assertEqual(seqs(opened.state()), wanted)
            self.assertEqual(seqs(opened.sql("select seq from posts")), wanted)

    def test_the_logs_and_the_accounts_stay_complete(self):
        store = varve.open(self.path)
        self.assertEqual(seqs(store.table("posts_log")), self.ALL)
        self.assertEqual(store.log().count(), len(self.EVENTS))
        self.assertEqual(store.table("accounts").count(), 4)

    def test_the_two_options_exclude_each_other(self):
        self.assertEqual(seqs(printed("state", self.path, "--active-only")), self.SHOWN)
        both = "--active-only", "--include-hidden"
        run("state", self.path, *both, code=64)
        run("sql", self.path, *both, "select * from posts order by seq desc limit 1", code=64)

    def test_a_comparison_sees_their_records(self):
        other = archive([*self.EVENTS, commit(1, 1)], block_rows=2)
        for how in ["--content"], ["--only", "state"]:
            self.assertIn('"k1"', run("diff", *how, self.path, other, code=4).stdout)


class Indexes(unittest.TestCase):
    """The blocks are so large that a count reads only their starts, which lack the statuses."""

    def test_no_index_changes_who_is_hidden(self):
        chance, events = random.Random(1), []
        for n in range(1200):
            account = chance.randrange(60)
            if chance.random() < 0.1:
                events.append(status(account, chance.choice([None, "takendown"])))
            else:
                events.append(post(account, n, text=chance.randbytes(1200).hex()))
        events[450] = status(7, "deleted")  # its block is read in full
        path = archive(events, 100, 200_000, seal=False)
        live = expected_rows(printed("cat", path), "posts")

        def of_release_0_9(path):
            for index in path.glob("varve-index/*"):
                segment = path / f"{index.stem}.jss"
                index.write_bytes(index_of(segment, printed("cat", segment), with_statuses=False))
            self.assertEqual(printed("verify", "--json", path)[0]["findings"], [])

        def rebuild(path):
            self.assertEqual(printed("index", "--json", path)[0]["detail"]["current"], 0)

        many = {did(account) for account in range(40)}
        questions = {
            "": live,
            "where seq > 650": [row for row in live if row["seq"] > 650],
            f"where witnessed_at >= {START + 950 * 10**6}": [r for r in live if r["seq"] > 950],
            f"where did in {tuple(many)}": [row for row in live if row["did"] in many],
            "order by seq desc limit 300": live[-300:],
        }
        for change in (lambda _: None, rebuild, of_release_0_9, rebuild, spoil_index):
            change(path)
            for rest, wanted in questions.items():
                for memory in ("1G", "2M"):
                    with self.subTest(rest, change=change.__name__, memory=memory):
                        words = "--max-memory", memory, f"select seq from posts {rest}"
                        found = sorted(seq for (seq,) in sql(path, "sqlite", *words))
                        self.assertEqual(found, seqs(wanted))
            self.assertEqual(sql(path, "sqlite", "select count(*) from state"), [(len(live),)])


class Cost(unittest.TestCase):
    """Every block has a status. The option `include_hidden` reads what release 0.9 has read."""

    @classmethod
    def setUpClass(cls):
        noise, events = random.Random(1).randbytes, []
        for n in range(30_000):
            if n % 100 == 50:
                events.append(status(n - 1, "takendown"))
            else:
                events.append(post(n, n, text=noise(100).hex()) if n % 3 else commit(n, n, LIKE))
        cls.plain = archive(events, 100, 600_000)
        cls.indexed = indexed(cls.plain)

    def share(self, path, statement):
        """The bytes that it reads, as a multiple of those without the hiding."""
        costs = []
        for options in {"include_hidden": True}, {}:
            store, before = varve.open(path, threads=1, **options), bytes_read()
            list(store.sql(statement))
            costs.append(bytes_read() - before)
        return costs[1] / costs[0]

    def test_a_full_scan_reads_no_block_twice(self):
        for path in self.plain, self.indexed:
            for table in "posts", "state":
                self.assertLess(self.share(path, f"select count(*), max(cid) from {table}"), 1.02)

    def test_with_an_index_the_newest_posts_read_at_most_twice_the_bytes(self):
        for rest in "order by seq desc limit 2000", "where seq > 27000":
            self.assertLess(self.share(self.indexed, f"select text from posts {rest}"), 2)

    def test_without_an_index_they_name_the_remedy(self):
        newest = "select seq from posts order by seq desc limit 1"
        self.assertIn(f"run `varve index {self.plain}`", run("sql", self.plain, newest).stderr)
        self.assertEqual(run("sql", self.indexed, newest).stderr, "")
        self.assertEqual(run("sql", self.plain, "select count(*) from posts").stderr, "")
        with explore(self.indexed) as server:
            self.assertIn("--include-hidden", run("sql", server.url, newest).stderr)


if __name__ == "__main__":
    unittest.main()
