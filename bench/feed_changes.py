# SPDX-License-Identifier: MIT OR Apache-2.0
"""The part of database.py that measures `varve feed --changes`.

Its cost: feeds with and without the option, and an earlier release, catch up in turn with the same
posts and likes. The processor time includes PostgreSQL's, but not that of the stream's server.

Its lag: the time from a like on a mock's stream to the line that examples/notify_likes.mjs prints
once it has committed the notification.
"""

import contextlib
import json
import pathlib
import re
import statistics
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from feed_lag import STREAM, Stream, ticks
from measure import VARVE, Report, scratch_directory

ROOT = pathlib.Path(__file__).parents[1]
POST, LIKE = "app.bsky.feed.post", "app.bsky.feed.like"
CID = "bafyreiclp443lavogvhj3d2ob2cxbfuscni2k5jk7bebjzg7khl3esabwq"
ACCOUNTS = 50_000
LIKES_PER_SECOND = 2


@dataclass
class Place:
    """Makes the databases of one kind."""

    name: str
    new_database: Callable[[pathlib.Path], Any]
    processor_seconds: Callable[[], float]


def feed_command(program: str, url: str, database: Any, archive: pathlib.Path) -> list[str]:
    return [program, "feed", url, "--table=posts", "--table=likes", "--progress=never",
            "-o", database.target[-1], f"--archive={archive}"]


def record_of(number: int, post_uri: str) -> tuple[str, dict[str, Any]]:
    """One of five is a post, and the others like `post_uri`."""
    collection = LIKE if number % 5 else POST
    like: dict[str, Any] = {"subject": {"uri": post_uri, "cid": CID}}
    body = like if number % 5 else {"text": "varve " * 20}
    return collection, {"$type": collection, "createdAt": "2026-07-04T12:00:00Z"} | body


def append_events(source: pathlib.Path, numbers: range) -> None:
    lines = []
    for number in numbers:
        collection, record = record_of(number, f"at://did:web:example.org/{POST}/{number // 5}")
        did = f"did:web:u{number * 7919 % ACCOUNTS}.example.org"
        lines.append(json.dumps({"kind": "create", "did": did, "collection": collection,
                                 "rkey": str(number), "record": record}))
        if number % 100 == 1:  # as on the network, the feed also meets hidden accounts
            did = f"did:web:away{number}.example.org"
            status = {"did": did, "active": False, "status": "deactivated"}
            lines.append(json.dumps({"kind": "account", "did": did, "record": status}))
    subprocess.run([VARVE, "append", source], input="\n".join(lines), text=True, check=True,
                   capture_output=True)


def measure_cost(report: Report, place: Place, earlier: str | None, events: int,
                 rounds: int) -> None:
    contenders = {"without the option": [VARVE], "--changes": [VARVE, "--changes"]}
    contenders |= {"earlier release": [earlier]} if earlier else {}
    used: dict[str, list[float]] = {name: [] for name in contenders}
    with scratch_directory() as scratch, contextlib.ExitStack() as stack:
        work = pathlib.Path(scratch)
        source = work / "source"
        subprocess.run([VARVE, "init", "--format=jss", source], check=True, capture_output=True)
        server = stack.enter_context(subprocess.Popen(
            [VARVE, "serve", "--listen=127.0.0.1:0", source], stdout=subprocess.PIPE, text=True))
        stack.callback(server.terminate)
        assert server.stdout
        (url,) = re.findall(r"http://[\d.:]+", server.stdout.readline())
        commands = {
            name: [*feed_command(program, url, place.new_database(work / f"{at}.db"),
                                 work / str(at)), "--from=1", "--catch-up", *more]
            for at, (name, (program, *more)) in enumerate(contenders.items())}
        # The first run is a load of one row, and each later one applies events.
        for turn, numbers in enumerate([range(1), *(
                range(1 + at * events, 1 + (at + 1) * events) for at in range(rounds))]):
            append_events(source, numbers)
            # The first contender of a round also waits for the server to read the new events.
            order, first = list(commands.items()), turn % len(commands)
            for name, command in order[first:] + order[:first]:
                before = place.processor_seconds()
                subprocess.run(command, check=True, capture_output=True)
                used[name] += [place.processor_seconds() - before] if turn else []
    for name, seconds in used.items():
        title = f"changes, {place.name}, {name}"
        report.note(f"{title}, processor time", 1e6 * statistics.median(seconds) / events,
                    "µs per event")
    for name, base in (("--changes", "without the option"),
                       ("without the option", "earlier release")):
        if base in used:
            ratios = [own / other for own, other in zip(used[name], used[base], strict=True)]
            report.note(f"changes, {place.name}, {name} over {base}", statistics.median(ratios),
                        "times")


class LikeStream(Stream):
    """Its first event is a post, and each later one likes that."""

    def add_event(self, is_row: bool) -> str:
        seq, time_us = len(self.sent) + 1, time.time_ns() // 1000
        collection, record = record_of(min(seq - 1, 1), f"at://{self.dids[0]}/{POST}/1")
        event = {"$type": "network.bsky.jetstream.subscribeEvents#commit", "seq": seq,
                 "time": STREAM.stamp(time_us), "did": self.dids[0], "operation": "create",
                 "collection": collection, "rkey": str(seq), "rev": self.network.next_revision(),
                 "record": record}
        self.sent.append((time_us, json.dumps({"$type": "message", "payload": event})))
        return self.sent[-1][1]


def has_rows(database: Any, table: str) -> bool:
    return subprocess.run([*database.shell], input=f"select 1 from {table};", text=True,
                          capture_output=True, check=False).stdout != ""


def measure_lag(report: Report, place: Place, seconds: float) -> None:
    subprocess.run([ROOT / "tests/feed/node/install"], check=True)
    with scratch_directory() as scratch, contextlib.ExitStack() as stack:
        work, stream = pathlib.Path(scratch), LikeStream(stack)
        database = place.new_database(work / "app.db")

        def start(command: list[str]) -> subprocess.Popen[str]:
            child = stack.enter_context(subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True))
            stack.callback(child.terminate)
            return child

        feed = start([*feed_command(VARVE, stream.mock.url, database, work / "archive"),
                      "--changes"])
        while not (stream.peers and has_rows(database, "varve_place")):
            if feed.poll() is not None:
                raise SystemExit("the feed does not start")
            time.sleep(0.2)
        stream.send([True, True])
        handler = start(["node", str(ROOT / "build/notify-likes/notify_likes.mjs"),
                         database.target[-1]])
        assert handler.stdout
        handler.stdout.readline()
        lags = []
        for _ in ticks(LIKES_PER_SECOND, seconds, jitter=1):
            sent = time.monotonic()
            stream.send([True])
            if not handler.stdout.readline():
                raise SystemExit("the handler has ended")
            lags.append(1000 * (time.monotonic() - sent))
    report.note(f"changes, {place.name}, median time to the handler", statistics.median(lags), "ms")
    report.note(f"changes, {place.name}, longest time to the handler", max(lags), "ms")
