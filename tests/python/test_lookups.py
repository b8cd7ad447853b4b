# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a lookup reads with and without the side index, and that the index changes no answer.

VARVE_QUERY_SEEDS=N runs the differential test on N archives.
"""

import base64
import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import sqlite3
import subprocess
import time
import unittest
import urllib.parse
import urllib.request
import warnings
from collections.abc import Iterator
from typing import Any

import varve
from query_support import (
    ENGINES,
    FULL,
    LIKE,
    POST,
    SMALL,
    START,
    VARVE,
    Row,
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
from table_model import expected_rows

SEEDS = range(int(os.environ.get("VARVE_QUERY_SEEDS", "1")))
NEWEST = "select seq from posts where {} order by seq desc limit {}"


def tid(second: int) -> str:
    """The record key that a client makes in that second of an archive."""
    value = (START + second * 10**6) << 10
    return "".join("234567abcdefghijklmnopqrstuvwxyz"[value >> 5 * n & 31] for n in range(13))[::-1]


def address(account: int, second: int) -> str:
    return f"at://{did(account)}/{POST}/{tid(second)}"


def post(account: int, second: int, kind: str = "create", root: str = "", text: str = "") -> Row:
    reply = {"reply": {"root": {"uri": root}}} if root else {}
    return commit(account, 0, POST, kind, text=text, **reply) | {"rkey": tid(second)}


class Explorer:
    def __init__(self, server: subprocess.Popen[str]) -> None:
        assert server.stdout is not None
        self.pid = server.pid
        self.url = next(m[0] for line in server.stdout if (m := re.search(r"http://[\d.:]+", line)))

    def ask(self, route: str, **query: object) -> Any:
        url = f"{self.url}/api/archive/{route}?{urllib.parse.urlencode(query, doseq=True)}"
        while True:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as reply:
                if reply.status == 200:
                    return json.load(reply)
            time.sleep(0.01)

    def pages(self, **query: object) -> Iterator[tuple[list[Row], list[Row], int]]:
        """The rows of each page, their accounts, and the bytes that the server read for both."""
        while True:
            before = bytes_read(self.pid)
            page = self.ask("table", name="posts", resyncs=1, **query)
            accounts = self.ask("accounts", did=sorted({row["did"] for row in page["rows"]}))
            yield page["rows"], accounts["accounts"], bytes_read(self.pid) - before
            if not page["next"]:
                return
            query["to"] = page["next"]["to"]


@contextlib.contextmanager
def explore(path: pathlib.Path) -> Iterator[Explorer]:
    words = [VARVE, "serve", str(path), "--listen", "127.0.0.1:0", "--threads", "1"]
    with subprocess.Popen(
        words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as server:
        try:
            yield Explorer(server)
        finally:
            server.kill()


class Cost(unittest.TestCase):
    """Account 0 likes something in every block of 20 events, and has ten posts. The thread of its
    first post has ten replies at the start and ten at the end. Every block has an account event."""

    ROOT = address(0, 100)
    BLOCK_BYTES = 9000
    SEGMENT_BYTES = 1000  # its header, and that of its index

    @classmethod
    def setUpClass(cls) -> None:
        cls.plain = {count: cls.make(count) for count in thinned((4000, 12000), 2)}
        cls.indexed = {}
        for count, path in cls.plain.items():
            cls.indexed[count] = shutil.copytree(path, scratch() / "archive")
            run("index", cls.indexed[count])

    @classmethod
    def make(cls, count: int) -> pathlib.Path:
        noise, events = random.Random(1).randbytes, []
        for n in range(count):
            if n % 20 == 1:
                events.append(commit(0, 0, LIKE) | {"rkey": tid(n)})
            elif n % 20 == 2:
                events.append(marker({2: 0, 22: 1}.get(n, count + n), "account", active=n != 22))
            elif n % 100 == 0 and 100 <= n <= 1000:
                events.append(post(0, n))
            elif n % 40 == 3 and (120 < n < 520 or n > count - 400):
                events.append(post(n, n, root=cls.ROOT))
            else:
                events.append(post(n % 20 // 19 or n + 2, n, text=noise(450).hex()))
        return archive(events, 20, 400_000)

    def check(self, path: pathlib.Path, read: int, blocks: int, probes: int = 1) -> None:
        """`probes` is the number of pages of 1 KiB that may be read of each index."""
        segments = len(list(path.glob("*.jss")))
        allowed = blocks * self.BLOCK_BYTES + segments * (self.SEGMENT_BYTES + probes * 1100)
        self.assertLess(read, allowed)
        self.assertLess(allowed, 4000 * self.BLOCK_BYTES // 20 * (0.7 if segments < 9 else 1))

    def test_sql_reads_the_blocks_of_its_rows(self) -> None:
        three = ", ".join(f"'{address(0, n)}'" for n in (100, 500, 900))
        in_thread = f"'{self.ROOT}' in (uri, reply_root_uri)"
        for count, path in self.indexed.items():
            late = [n + 1 for n in range(count - 397, count, 40)]
            thread = [101, *range(124, 520, 40), *late]
            questions = [
                (f"select seq from posts where uri = '{self.ROOT}'", [101], 4, 2),
                (f"select seq from posts_log where uri = '{self.ROOT}'", [101], 4, 2),
                (f"select seq from posts where uri in ({three})", [101, 501, 901], 10, 4),
                (NEWEST.format(f"did = '{did(0)}'", 2), [1001, 901], 14, 3),
                (NEWEST.format(f"reply_root_uri = '{self.ROOT}'", 2), late[:-3:-1], 30, 20),
                (f"select seq from posts where {in_thread} order by seq", thread, 60, 20),
                (f"select seq from accounts where did = '{did(0)}'", [3], 2, 1),
                (f"select seq from posts where uri = '{address(0, 101)}'", [], 5, 2),
            ]
            for engine in ENGINES:
                before = bytes_read()
                sql(path, engine, "select 1 from posts where false")
                idle = bytes_read() - before
                for statement, answer, blocks, probes in for_engine(engine, questions):
                    with self.subTest(statement, engine=engine, events=count):
                        before = bytes_read()
                        rows = sql(path, engine, "--threads", 1, statement)
                        self.check(path, bytes_read() - before - idle, blocks, probes)
                        self.assertEqual([seq for (seq,) in rows], answer)

    def test_the_plan_for_an_account_shows_the_index(self) -> None:
        statement = f"select seq from accounts where did = '{did(0)}'"
        for path in self.indexed.values():
            plan = json.dumps(printed("sql", "--json", "--plan", path, statement))
            self.assertRegex(plan, r'"blocks_to_read": 1\b')

    def test_python_reads_the_blocks_of_its_rows(self) -> None:
        for path in self.indexed.values():
            store = varve.open(path, threads=1)
            before = bytes_read()
            self.assertEqual(store.get(self.ROOT)["current"]["seq"], 101)
            self.check(path, bytes_read() - before, 6, 3)  # with the account's status
            before = bytes_read()
            self.assertEqual(len(list(store.table("posts", did=did(0)))), 10)
            self.check(path, bytes_read() - before, 16, 3)

    def test_the_active_segment_is_decoded_once_for_a_thread(self) -> None:
        noise, root = random.Random(1).randbytes, address(0, 0)
        events = [post(n, n, root=root * (n < 9), text=noise(900).hex()) for n in range(900)]
        path = archive(events, 100, 1 << 30, seal=False)
        size = sum(file.stat().st_size for file in path.glob("*.jss"))
        costs = []
        for condition in ("text = ''", f"reply_root_uri = '{root}'"):
            before = bytes_read()
            sql(path, "sqlite", f"select seq from posts where {condition}")
            costs.append(bytes_read() - before)
        self.assertLess(costs[1] - costs[0], size * 0.7)

    def test_further_pages_of_the_explorer_cost_their_rows(self) -> None:
        for path in [*self.plain.values(), *self.indexed.values()]:
            is_indexed = path in self.indexed.values()
            until = f"@{START // 10**6 + 1500}"
            with explore(path) as explorer:
                for query in ({}, {"until": until}, {"did": did(1), "limit": 3, "until": until}):
                    with self.subTest(query, path=path, indexed=is_indexed):
                        pages = explorer.pages(**{"limit": 30} | query)
                        costs = [next(pages)[2] for _ in range(6)]
                        self.check(path, max(costs[0 if is_indexed else 2 :]), 30, 40)

    def test_the_explorer_finds_a_thread(self) -> None:
        for path in self.indexed.values():
            with explore(path) as explorer:
                [(rows, _, read)] = explorer.pages(thread=self.ROOT, limit=100)
                self.assertEqual(len(rows), 21)
                self.check(path, read, 60, 40)


def tangled_events(chance: random.Random, count: int) -> list[Row]:
    """Keys are punctual, late, early and at the edges between. Records are written again, also
    punctually and into another thread, and accounts resync, hide and end. Some times jump."""
    events: list[Row] = []
    made = [(0, 0)]
    for n in range(count):
        account, roll = chance.choice([0, 0, chance.randrange(40)]), chance.random()
        root = address(*chance.choice(made[:4])) if chance.random() < 0.5 else ""
        if roll < 0.006:
            event = marker(account, "sync")
        elif roll < 0.04:
            status = chance.choice(["deleted", "takendown"])
            event = marker(account + 1, "account", active=chance.random() < 0.3, status=status)
        elif roll < 0.06:
            event = marker(account, "identity", handle=f"h{n}.example.org")
        elif roll < 0.2:
            event = commit(account, 0, LIKE) | {"rkey": tid(n)}
        elif roll < 0.3:
            event = post(*chance.choice(made[-4:]), "create", root)
        elif roll < 0.5:
            kind = chance.choice(["create", "update", "delete", "create_resync"])
            event = post(*chance.choice(made), kind, root)
        else:
            made.append((account, n - chance.choice([0, 0, 1, 9, 10, 11, -2, -3, 300, -300])))
            event = post(*made[-1], "create", root)
        backfilled = count // 2 <= n < count // 2 + 40
        if backfilled and event["kind"] == "create":
            event["kind"] = "create_resync"
        second = chance.randrange(count) if chance.random() < 0.05 else n
        events.append(event | {"witnessed_at": START + second * 10**6})
    for n in (9, count // 3):  # a replay, much later in the log, of a create at its first time
        events[n] = post(41, n, root=address(0, 0))
        events.insert(count - 70, post(41, n) | {"witnessed_at": START + n * 10**6})
    return events


def random_lookup(chance: random.Random, uris: list[str], roots: list[str], count: int) -> str:
    root, account = chance.choice(roots), did(chance.choice([0, chance.randrange(42)]))
    some = ", ".join(f"'{uri}'" for uri in chance.sample(uris, chance.choice([1, 5, 60])))
    condition = chance.choice(
        [
            f"uri in ({some})",
            f"uri in ({some}, 'at://', 'x')",
            f"did = '{account}'",
            f"reply_root_uri = '{root}'",
            f"reply_root_uri in ('{root}', '{chance.choice(roots)}', '')",
            f"'{root}' in (uri, reply_root_uri)",
            f"(uri = '{chance.choice(uris)}' or reply_root_uri = '{root}')",
            f"reply_root_uri = '{root}' and did = '{account}'",
            f"reply_root_uri = '{root}' and uri in ({some})",
        ]
    )
    last = chance.randrange(count)
    condition += chance.choice(["", "", f" and seq < {last}", " and seq % 9 = 0"])
    table, order = chance.choice(["posts", "posts", "posts_log"]), chance.choice(["", "desc"])
    limit = chance.choice([1, 7, 30, count])
    return f"select seq, uri from {table} where {condition} order by seq {order} limit {limit}"


def spoil_index(path: pathlib.Path) -> None:
    """Of every four files one goes, one is damaged, and one becomes that of another segment."""
    files = sorted(path.glob("varve-index/*.idx"))
    for gone, damaged, foreign, intact in zip(*[iter(files)] * 4, strict=False):
        gone.unlink()
        content = bytearray(damaged.read_bytes())
        content[len(content) // 2] ^= 1
        damaged.write_bytes(content)
        shutil.copyfile(intact, foreign)


class Answers(unittest.TestCase):
    def test_every_way_in_gives_the_same_with_any_index(self) -> None:
        for seed in SEEDS:
            chance = random.Random(seed)
            path = archive(tangled_events(chance, 900), 6, 9000, seal=False)
            histories: dict[str, Any] = {}
            for stage in ("none", "whole", "spoiled", "compacted"):
                if stage == "spoiled":
                    spoil_index(path)
                elif stage != "none":
                    run("index", path)
                if stage == "compacted":
                    run("compact", path)
                    histories.clear()
                with self.subTest(stage, seed=seed):
                    self.compare(path, random.Random(f"{seed} {stage}"), histories)

    def compare(self, path: pathlib.Path, chance: random.Random, histories: dict[str, Any]) -> None:
        events, plain = printed("cat", path), sqlite3.connect(":memory:")
        self.addCleanup(plain.close)
        tables = {name: expected_rows(events, name) for name in ("posts", "posts_log")}
        for name, rows in tables.items():
            plain.execute(f"create table {name}(seq, uri, did, reply_root_uri)")
            plain.executemany(f"insert into {name} values(:seq, :uri, :did, :reply_root_uri)", rows)
        uris = sorted({row["uri"] for row in tables["posts_log"]})
        roots = sorted({row["reply_root_uri"] for row in tables["posts_log"]} - {None})
        stored = expected_rows(events, "posts", include_hidden=True)  # as the explorer
        store, live = varve.open(path), {row["uri"]: row["seq"] for row in stored}
        shown = {row["uri"]: row["seq"] for row in expected_rows(events, "posts")}

        for uri in uris:
            record = store.get(uri)
            self.assertEqual((record["current"] or {}).get("seq"), shown.get(uri), uri)
            self.assertEqual("hidden" in record, uri in live.keys() - shown, uri)
            self.assertEqual(record, histories.setdefault(uri, record))
        for n in range(50 if FULL else 5):
            statement = random_lookup(chance, uris, roots, len(events))
            engine, memory = ENGINES[-1 if n % 5 == 0 else 0], chance.choice(["1G", "1G", "64K"])
            self.assertEqual(
                sql(path, engine, "--max-memory", memory, statement),
                plain.execute(statement).fetchall(),
                (engine, memory, statement),
            )
        for condition in ("kind in ('create', 'update')", "kind = (select 'update')"):
            thread = f"select seq from posts where {condition} and {{}} order by seq"
            self.assertEqual(
                sql(path, "sqlite", thread.format(f"'{roots[0]}' in (uri, reply_root_uri)")),
                sql(path, "sqlite", thread.format(f"'{roots[0]}' in (+uri, +reply_root_uri)")),
            )
        accounts = {row["did"]: row for row in store.table("accounts")}
        for account, row in accounts.items():
            self.assertEqual(list(store.table("accounts", did=account)), [row])

        selections = [({}, stored)]
        selections.append(({"did": did(0)}, [r for r in stored if r["did"] == did(0)]))
        for root in roots:
            thread = [r for r in stored if root in (r["uri"], r["reply_root_uri"])]
            selections.append(({"thread": root}, thread))
        with explore(path) as explorer:
            for query, rows in selections:
                pages = list(explorer.pages(limit=40, **query))
                seqs = [int(row["seq"]) for page, _, _ in pages for row in page]
                self.assertEqual(seqs, [row["seq"] for row in reversed(rows)], query)
                for page, told, _ in pages:
                    known = [accounts[d] for d in sorted({r["did"] for r in page} & set(accounts))]
                    self.assertEqual(
                        [(a["did"], a.get("handle"), a.get("status") or None) for a in told],
                        [(a["did"], a["handle"], a["status"]) for a in known],
                    )

    def test_the_explorer_finds_a_word_with_either_apostrophe(self) -> None:
        texts = ["it's so", "it\u2019s so", "its so"]
        with explore(archive([post(0, n, text=text) for n, text in enumerate(texts)])) as explorer:
            for words in ("IT'S", '"it\u2019s so"'):
                rows = explorer.ask("table", name="posts", q=words)["rows"]
                self.assertCountEqual([row["text"] for row in rows], texts[:2])

    def test_the_explorer_forgets_what_it_learned_of_other_bytes(self) -> None:
        """Each archive has blocks at the same places, and another account is hidden in it."""
        for seal in (False, True):
            paths = [
                archive([marker(n, "account", active=False), post(9, 1)], 1, seal=seal)
                for n in (1, 2)
            ]
            with explore(paths[0]) as explorer:
                self.assertEqual(len(explorer.ask("accounts", did=did(1))["accounts"]), 1)
                name = "seg_0000000000.jss"
                shutil.copyfile(paths[1] / name, paths[0] / name)
                self.assertEqual(len(explorer.ask("accounts", did=did(2))["accounts"]), 1)


@unittest.skipIf(SMALL, "it needs 70 MB")
class Advice(unittest.TestCase):
    def test_only_a_slow_lookup_without_an_index_names_the_command(self) -> None:
        noise = random.Random(1).randbytes
        texts = (base64.b64encode(noise(500_000)).decode() for _ in range(150))
        path = archive([post(0, n, text=text) for n, text in enumerate(texts)], 2, 4 << 20)
        oldest, advice = address(0, 0), f"run `varve index {path}`"
        by_uri = "select seq from posts where uri = '{}'".format
        slow = [("get", path, oldest, "--payload", "none")]
        slow += [("sql", "--engine", engine, path, by_uri(oldest)) for engine in ENGINES]
        slow += [("sql", path, f"select seq from posts where reply_root_uri = '{oldest}'")]
        without = [run(*words) for words in slow]
        self.assertEqual([done.stderr.count(advice) for done in without], [1] * len(slow))
        self.assertEqual(run("sql", path, by_uri(address(0, 149))).stderr, "")
        self.assertEqual(run("sql", path, "select count(*) from posts").stderr, "")
        store = varve.open(path)
        for lookup in (lambda: store.get(oldest), lambda: store.sql(by_uri(oldest))):
            with self.assertWarnsRegex(UserWarning, "varve index"):
                lookup()

        run("index", path)
        for words, before in zip(slow, without, strict=True):
            done = run(*words)
            self.assertEqual((done.stdout, done.stderr), (before.stdout, ""))
        with warnings.catch_warnings(action="error"):
            store.get(oldest)


if __name__ == "__main__":
    unittest.main()
