# SPDX-License-Identifier: MIT OR Apache-2.0
"""The part of database.py that follows an application's own records, from a mock on loopback.

At 1 and 20 rows per second, it measures how soon a row is committed after the server has sent it,
and what the early syncs cost. At 2,000 events per second, it compares the processor time and the
archive's size with those of an earlier release, which follows the same stream at the same time.
"""

import contextlib
import importlib
import json
import os
import pathlib
import random
import socket
import sqlite3
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from measure import VARVE, Report, scratch_directory

os.environ["VARVE"] = VARVE  # the mocks ask for it
sys.path.append(str(pathlib.Path(__file__).parents[1] / "tests/accounts"))
NETWORK, STREAM = map(importlib.import_module, ("mock_network", "mock_stream"))

NOTE = "org.example.note"
PROPERTIES = {
    "text": {"type": "string", "maxLength": 3000, "maxGraphemes": 300},
    "subject": {"type": "string", "format": "at-uri"},
    "createdAt": {"type": "string", "format": "datetime"},
}
RECORD = {"type": "object", "required": ["text", "createdAt"], "properties": PROPERTIES}
LEXICON = {"lexicon": 1, "id": NOTE,
           "defs": {"main": {"type": "record", "key": "tid", "record": RECORD}}}
ACCOUNTS = 200
IDENTITIES_PER_SECOND = 50
BUSY_RATE, BUSY_ROW_SHARE = 2000, 0.95


class Stream:
    """Sends each event to all clients at once."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.network = stack.enter_context(NETWORK.Network())
        server = self.server = self.network.add_server()
        self.dids = [self.network.add_account(server).did for _ in range(ACCOUNTS)]
        self.mock = stack.enter_context(contextlib.closing(STREAM.Mock(self.serve)))
        self.lock = threading.Lock()
        self.peers: list[Any] = []
        self.sent: list[tuple[int, str]] = []  # with their times
        self.chance = random.Random(1)
        self.words = [self.chance.randbytes(3).hex() for _ in range(5000)]

    def serve(self, peer: Any, _: int) -> None:
        peer.client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self.lock:
            cursor = peer.cursor or 2**63
            peer.accept([line for seq, (time_us, line) in enumerate(self.sent, 1)
                         if (seq if cursor < 10**15 else time_us) >= cursor])
            self.peers.append(peer)
        peer.stay()

    def send(self, are_rows: list[bool]) -> int:
        """Returns the seq of the last event."""
        with self.lock:
            lines = [self.add_event(is_row) for is_row in are_rows]
            for peer in list(self.peers):
                try:
                    peer.send(lines)
                except OSError:
                    self.peers.remove(peer)
            return len(self.sent)

    def await_quiet_server(self) -> None:
        requests = None
        while requests != len(self.server.requests):
            requests = len(self.server.requests)
            time.sleep(3)

    def add_event(self, is_row: bool) -> str:
        seq, time_us = len(self.sent) + 1, time.time_ns() // 1000
        event: dict[str, Any] = {"seq": seq, "time": STREAM.stamp(time_us)}
        if is_row:
            key, did = self.network.next_revision(), self.chance.choice(self.dids)
            record = {"$type": NOTE, "text": " ".join(self.chance.choices(self.words, k=15)),
                      "subject": f"at://{self.chance.choice(self.dids)}/{NOTE}/{key}",
                      "createdAt": event["time"]}
            account = self.network.accounts[did]
            with self.network.lock:
                account.records[NOTE][key], account.rev = record, key
            event |= {"did": did, "operation": "create", "collection": NOTE, "rkey": key,
                      "rev": key, "record": record}
        else:
            event["did"] = f"did:plc:{self.chance.randbytes(12).hex()}"
            event["identity"] = event | {"handle": f"u{seq}.example.org"}
        kind = "commit" if is_row else "identity"
        event["$type"] = f"network.bsky.jetstream.subscribeEvents#{kind}"
        self.sent.append((time_us, json.dumps({"$type": "message", "payload": event})))
        return self.sent[-1][1]


class Feed:
    def __init__(self, stack: contextlib.ExitStack, stream: Stream, program: str,
                 *more: str) -> None:
        work = pathlib.Path(stack.enter_context(scratch_directory()))
        (work / "lexicons").mkdir()
        (work / "lexicons/note.json").write_text(json.dumps(LEXICON), encoding="utf-8")
        self.archive, self.log = work / "app.db.archive", work / "log"
        self.reader = stack.enter_context(contextlib.closing(sqlite3.connect(work / "app.db")))
        command = [program, "feed", stream.mock.url, "--app", str(work / "lexicons"), *more,
                   "-o", str(work / "app.db"), "--progress=never"]
        with self.log.open("w") as log:
            self.child = stack.enter_context(subprocess.Popen(command, stderr=log))
        stack.callback(self.child.terminate)

    def last_key(self) -> str:
        if self.child.poll() is not None:
            raise SystemExit(self.log.read_text(encoding="utf-8"))
        try:
            rows = list(self.reader.execute("select uri from note order by rowid desc limit 1"))
        except sqlite3.OperationalError:  # the table does not exist yet
            return ""
        return str(rows[0][0].rpartition("/")[2]) if rows else ""

    def usage(self) -> tuple[float, int, int]:
        """The processor seconds, the archive's bytes, and its blocks. Each sync ends a block."""
        stat = pathlib.Path("/proc", str(self.child.pid), "stat").read_text(encoding="ascii")
        info = json.loads(subprocess.check_output([VARVE, "info", "--json", self.archive]))
        used = sum(map(int, stat.split()[13:15])) / os.sysconf("SC_CLK_TCK")
        return used, info["bytes"], info["units"]


def send_row(stream: Stream) -> str:
    """Returns its key. Keys ascend."""
    seq = stream.send([True])
    return str(json.loads(stream.sent[seq - 1][1])["payload"]["rkey"])


def settle(stream: Stream, feeds: list[Feed]) -> None:
    """Returns once each feed has all events."""
    for _ in range(120):
        key = send_row(stream)
        time.sleep(1.5)
        if all(feed.last_key() >= key for feed in feeds):
            return
    raise SystemExit("a feed does not keep up")


def ticks(rate: float, seconds: float, jitter: float = 0) -> Iterator[None]:
    start = time.monotonic()
    for tick in range(int(rate * seconds)):
        time.sleep(max(0, start + (tick + jitter * random.random()) / rate - time.monotonic()))
        yield


def repeat(step: Callable[[], object], rate: float, seconds: float) -> threading.Thread:
    """Calls it in the background, at a random moment of each interval."""

    def work() -> None:
        for _ in ticks(rate, seconds, jitter=1):
            step()

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    return thread


def lone_rows(report: Report, program: str, name: str, rate: int, seconds: float) -> None:
    with contextlib.ExitStack() as stack:
        stream = Stream(stack)
        feed = Feed(stack, stream, program)
        settle(stream, [feed])
        before, sent, lags = feed.usage(), list[tuple[float, str]](), list[float]()
        noise = repeat(lambda: stream.send([False]), IDENTITIES_PER_SECOND, seconds)
        repeat(lambda: sent.append((time.monotonic(), send_row(stream))), rate, seconds)
        while len(lags) < int(rate * seconds):
            key = feed.last_key()
            lags += [time.monotonic() - at for at, own in sent[len(lags):] if own <= key]
            time.sleep(0.002)
        noise.join()
        used, size, syncs = (now - then for now, then in zip(feed.usage(), before, strict=True))
    name = f"own records, {rate} per second, {name}"
    report.note(f"{name}, median lag", 1000 * statistics.median(lags), "ms")
    report.note(f"{name}, longest lag", 1000 * max(lags), "ms")
    report.note(f"{name}, syncs", syncs / seconds, "per second")
    report.note(f"{name}, unsealed size", size / seconds * 3600 / 2**20, "MiB per hour")
    report.note(f"{name}, processor time", 100 * used / seconds, "% of a core")


def under_load(report: Report, earlier: str | None, seconds: float) -> None:
    with contextlib.ExitStack() as stack:
        stream = Stream(stack)
        feeds = {"--app": Feed(stack, stream, VARVE),
                 "--app with history and authors":
                     Feed(stack, stream, VARVE, *stream.network.options())}
        if earlier:
            feeds["earlier release"] = Feed(stack, stream, earlier)
        settle(stream, list(feeds.values()))
        # An account's first record starts its listing and its lookup, which are no steady cost.
        stream.send([True] * 10 * ACCOUNTS)
        stream.await_quiet_server()
        settle(stream, list(feeds.values()))
        before = {name: feed.usage() for name, feed in feeds.items()}
        for _ in ticks(BUSY_RATE / 10, seconds):
            stream.send([stream.chance.random() < BUSY_ROW_SHARE for _ in range(10)])
        settle(stream, list(feeds.values()))
        spent = {name: [now - then for now, then in zip(feed.usage(), before[name], strict=True)]
                 for name, feed in feeds.items()}
    for name, (used, size, _) in spent.items():
        title = f"own records, {BUSY_RATE:,} events per second, {name}"
        report.note(f"{title}, processor time", used, "s")
        report.note(f"{title}, archive", size / 2**20, "MiB")
        if earlier and name != "earlier release":
            base, over = spent["earlier release"], "over the earlier release"
            report.note(f"{title}, processor time {over}", used / base[0], "times")
            report.note(f"{title}, archive {over}", size / base[1], "times")


def measure_own_records(report: Report, earlier: str | None, seconds: float) -> None:
    """Takes about six times `seconds` with an earlier release."""
    for rate in (1, 20):
        lone_rows(report, VARVE, "this build", rate, seconds)
        if earlier:
            lone_rows(report, earlier, "earlier release", rate, seconds)
    under_load(report, earlier, 2 * seconds)
