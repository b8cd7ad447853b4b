#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The share of an archive that the queries of a public page read, with and without an index.

As on the real network, every block has account events, profiles, and likes of the busiest account.
The last 1 % of the events are in the active segment. Bytes are those of the whole command's read
calls, so they include the index and do not depend on the machine's speed.

It also compares the cost of omitting the hidden accounts with that of a program that includes them:
release 0.9 if --earlier or VARVE_EARLIER names it, and otherwise this one with --include-hidden.
"""
import argparse
import json
import os
import pathlib
import random
import subprocess
from typing import Any

from measure import VARVE, Report, options, scratch_directory
from week_tools import run

START_US = 1_783_123_200 * 10**6
EVENT_US = 2000
ACCOUNTS = 40_000_000
POST, LIKE, PROFILE = "app.bsky.feed.post", "app.bsky.feed.like", "app.bsky.actor.profile"
AUTHORS = {"an ordinary": ACCOUNTS, "the busiest": 0}


def did(account: int) -> str:
    return f"did:web:u{account}.example.org"


def tid(number: int) -> str:
    value = START_US + number * EVENT_US << 10
    return "".join("234567abcdefghijklmnopqrstuvwxyz"[value >> n & 31] for n in range(60, -1, -5))


def commit(account: int, collection: str, number: int, text: str) -> dict[str, Any]:
    field = {POST: "text", LIKE: "subject", PROFILE: "displayName"}[collection]
    return {"kind": "create", "did": did(account), "collection": collection,
            "rkey": "self" if collection == PROFILE else tid(number),
            "record": {"$type": collection, field: text}}


def event(number: int, chance: random.Random) -> dict[str, Any]:
    lot, anybody = chance.random(), chance.randrange(1, ACCOUNTS)
    if lot < 0.002:
        return {"kind": "account", "did": did(anybody),
                "record": {"did": did(anybody), "active": False, "status": "deactivated"}}
    text = chance.randbytes(60).hex()
    if lot < 0.005:
        return commit(anybody, PROFILE, number, text)
    account = int(ACCOUNTS * chance.random() ** 5)  # account 0 makes 3 % of the records
    return commit(account, POST if lot < 0.125 else LIKE, number, text)


def generate(archive: pathlib.Path, events: int) -> dict[str, str]:
    """Returns a post of each of AUTHORS. Their profiles are the oldest rows."""
    chance, fixed, uris = random.Random(1), {}, {}
    for at, (name, account) in enumerate(AUTHORS.items()):
        middle = events // 2 + at
        fixed[at] = commit(account, PROFILE, at, name)
        fixed[middle] = commit(account, POST, middle, name)
        uris[name] = f"at://{did(account)}/{POST}/{tid(middle)}"
    run(VARVE, "init", "--format", "jss", archive)
    sealed = events - events // 100
    for part in (range(sealed), range(sealed, events)):
        words = [VARVE, "append", str(archive), "--rotation-bytes", "8M"]
        with subprocess.Popen(words, stdin=subprocess.PIPE, text=True) as child:
            assert child.stdin
            for number in part:
                row = fixed.get(number) or event(number, chance)
                row["witnessed_at"] = START_US + number * EVENT_US
                child.stdin.write(json.dumps(row) + "\n")
        if child.returncode:
            raise SystemExit("append has failed")
        if part.stop == sealed:
            run(VARVE, "seal", archive)
    return uris


def compare_hiding(arguments: argparse.Namespace, report: Report, archive: pathlib.Path,
                   state: str) -> None:
    words = ["sql", "--csv", "--threads", 1, archive]
    peer = [arguments.earlier, *words] if arguments.earlier else [VARVE, *words, "--include-hidden"]
    scans = {"a count of the posts": "select count(*) from posts",
             "the posts' texts": "select max(text) from posts",
             "a count of the state": "select count(*) from state"}
    for name, statement in scans.items():
        if arguments.only in name:
            pairs = [(run(VARVE, *words, statement).processor, run(*peer, statement).processor)
                     for _ in range(arguments.rounds)]
            ours, theirs = map(min, zip(*pairs, strict=True))
            report.note(f"{name}, {state}, processor time of that with hidden accounts",
                        ours / theirs, "times")
    name = "the newest 2,000 posts"
    if arguments.only in name:
        newest = "select uri, text from posts order by seq desc limit 2000"
        report.note(f"{name}, {state}, bytes of that with hidden accounts",
                    run(VARVE, *words, newest).read / run(*peer, newest).read, "times")


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--millions", type=float, default=1, help="events in the archive")
    parser.add_argument("--earlier", default=os.environ.get("VARVE_EARLIER"), help="its program")
    arguments = parser.parse_args()
    report = Report("lookups")
    with scratch_directory() as scratch:
        archive = pathlib.Path(scratch) / "archive"
        uris = generate(archive, int(arguments.millions * 1e6))
        size = sum(file.stat().st_size for file in archive.glob("*.jss"))
        report.note("archive", size / 1e6, "MB")
        newest = "select uri, text from posts order by seq desc limit 50"
        joined = "select text, display_name from posts p join profiles using (did) where p.uri = "
        questions = {"the newest 50 posts": (50, [newest]),
                     "the newest 50 posts with --include-hidden":
                         (50, ["--include-hidden", newest])}
        for name, uri in uris.items():
            for engine in ("duckdb", "sqlite"):
                words = ["--engine", engine, f"{joined}'{uri}'"]
                questions[f"a post and the profile of {name} author, {engine}"] = 1, words
        answers: dict[str, str] = {}
        for state in ("without an index", "with an index"):
            for name, (rows, words) in questions.items():
                if arguments.only not in name:
                    continue
                cost = run(VARVE, "sql", "--json", "--threads", 2, archive, *words)
                answer = cost.output
                if answer.count("\n") != rows or answers.setdefault(name, answer) != answer:
                    raise SystemExit(f"{name}, {state}: the answer is wrong")
                report.note(f"{name}, {state}", cost.read / size, "archives")
            compare_hiding(arguments, report, archive, state)
            run(VARVE, "index", archive)
    report.write(arguments.json)


if __name__ == "__main__":
    main()
