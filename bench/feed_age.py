# SPDX-License-Identifier: MIT OR Apache-2.0
"""The part of database.py that compares a feed's archive of one day with that of a year.

Both have one sealed segment per hour, with one post each. A feed, a `follow` and a `serve` run on
each of them at the same time, and get the same events. The figures are processor times.
"""

import contextlib
import ctypes
import json
import pathlib
import re
import resource
import sqlite3
import subprocess
import time
from collections.abc import Callable, Iterable
from typing import Any

from measure import VARVE, Report, scratch_directory

DAY, YEAR = 24, 8760
EVENTS, EVENT_INTERVAL = 20, 0.5
SETTLING_SECONDS = 3  # longer than the polls that follow an event
LIBC = ctypes.CDLL(None)

type Child = subprocess.Popen[str]


def event(number: int, kind: str = "create") -> str:
    row: dict[str, Any] = {"kind": kind, "did": f"did:web:u{number % 50}.example.org",
                           "collection": "app.bsky.feed.post", "rkey": str(number)}
    if kind == "create":
        row["record"] = {"$type": row["collection"], "createdAt": "2026-07-04T12:00:00Z",
                         "text": f"post {number}"}
    return json.dumps(row) + "\n"


def run(*command: str | pathlib.Path, lines: Iterable[str] = ()) -> float:
    """Returns the command's processor seconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run([VARVE, *command], input="".join(lines), text=True, capture_output=True,
                          check=False)
    if done.returncode != 0:
        raise SystemExit(done.stderr)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def processor_seconds(child: Child) -> float:
    """Unlike /proc, this clock resolves a single event."""
    clock = ctypes.c_int()
    if child.poll() is not None or LIBC.clock_getcpuclockid(child.pid, ctypes.byref(clock)) != 0:
        raise SystemExit(f"{child.args!r} has ended")
    return time.clock_gettime(clock.value)


class AgedFeed:
    """A source, and a feed that has followed it for so many hours."""

    def __init__(self, stack: contextlib.ExitStack, hours: int) -> None:
        self.stack, self.hours, self.posts = stack, hours, hours
        work = pathlib.Path(stack.enter_context(scratch_directory()))
        self.source, self.database = work / "source", work / "app.db"
        self.archive = work / "app.db.archive"
        run("init", "--format=jss", self.source)
        run("append", self.source, lines=[event(0)])
        url = self.serve(self.source)[1]
        self.feed: list[str | pathlib.Path] = [
            "feed", url, "--plc", url, "--relay", url, "--table", "posts", "--from", "1",
            "--keep", "400d", "-o", self.database]
        run(*self.feed, "--catch-up")
        past = [event(number) for number in range(1, hours)]
        run("append", self.source, lines=past)
        rows = subprocess.check_output([VARVE, "cat", "--seq", "2..", self.source], text=True)
        run("append", "--block-rows", "1", "--rotation-bytes", "1", self.archive, lines=[rows])
        if len(list(self.archive.glob("seg_*.jss"))) < hours - 1:
            raise SystemExit("the archive has too few segments")
        run("compact", self.archive)
        run(*self.feed, "--catch-up")

    def start(self, *command: str | pathlib.Path, stdout: int = subprocess.DEVNULL) -> Child:
        child = self.stack.enter_context(subprocess.Popen(
            [VARVE, *command], stdout=stdout, stderr=subprocess.DEVNULL, text=True))
        self.stack.callback(child.terminate)
        return child

    def serve(self, archive: pathlib.Path) -> tuple[Child, str]:
        child = self.start("serve", "--listen", "127.0.0.1:0", archive, stdout=subprocess.PIPE)
        found = re.search(r"http://[\d.:]+", child.stdout.readline() if child.stdout else "")
        if not found:
            raise SystemExit("the server did not start")
        return child, found[0]

    def start_readers(self) -> dict[str, Child]:
        return {"feed": self.start(*self.feed),
                "follow": self.start("follow", "--from", "now", self.archive),
                "serve": self.serve(self.archive)[0]}

    def post(self) -> None:
        run("append", self.source, lines=[event(self.posts)])
        self.posts += 1

    def await_posts(self) -> None:
        deadline = time.monotonic() + 120
        with contextlib.closing(sqlite3.connect(self.database, timeout=10)) as reader:
            while reader.execute("select count(*) from posts").fetchone()[0] != self.posts:
                if time.monotonic() > deadline:
                    raise SystemExit("a feed does not keep up")
                time.sleep(0.02)


def await_rest(children: list[Child]) -> None:
    """Waits for the end of the checks that a start runs in the background, if they have one."""
    used = 0.0
    for _ in range(60):
        time.sleep(1)
        before, used = used, sum(map(processor_seconds, children))
        if used - before < 0.03:
            return


def compare(report: Report, name: str, figures: list[float], unit: str) -> None:
    for hours, figure in zip((DAY, YEAR), figures, strict=True):
        report.note(f"aged store, {name}, {hours:,} segments", figure, unit)
    report.note(f"aged store, {name}, a year over a day", figures[1] / figures[0], "times")


def measure_readers(report: Report, feeds: list[AgedFeed], idle_seconds: float) -> None:
    readers = [feed.start_readers() for feed in feeds]

    def post(count: int) -> None:
        for _ in range(count):
            for feed in feeds:
                feed.post()
            time.sleep(EVENT_INTERVAL)
        for feed in feeds:
            feed.await_posts()
        time.sleep(SETTLING_SECONDS)

    def cost(name: str, work: Callable[[], None], scale: float, unit: str) -> None:
        before = [{one: processor_seconds(child) for one, child in own.items()} for own in readers]
        work()
        for one in readers[0]:
            used = [processor_seconds(own[one]) - then[one]
                    for own, then in zip(readers, before, strict=True)]
            compare(report, f"{one}, {name}", [scale * seconds for seconds in used], unit)

    post(1)
    await_rest([child for own in readers for child in own.values()])
    post(2)
    cost("one event", lambda: post(EVENTS), 1000 / EVENTS, "ms")
    cost("idle", lambda: time.sleep(idle_seconds), 100 / idle_seconds, "% of a core")
    for own in readers:
        for child in own.values():
            child.terminate()
            child.wait()


def measure_aged_store(report: Report, idle_seconds: float) -> None:
    with contextlib.ExitStack() as stack:
        feeds = [AgedFeed(stack, hours) for hours in (DAY, YEAR)]
        measure_readers(report, feeds, idle_seconds)
        compare(report, "feed, restart", [run(*feed.feed, "--catch-up") for feed in feeds], "s")
        for feed in feeds:
            run("append", feed.archive, lines=[event(7, "delete")])
        compare(report, "compact", [run("compact", feed.archive) for feed in feeds], "s")
