#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The explorer's first content, of an archive and of a served queue, at two sizes.

Each round starts a new server and makes the page's requests at once, including the one that starts
the background check. The files are in the page cache. A tenth of the jobs have run, and a tenth of
those have failed. The archive ends in half an hour of events without an index.
"""
import concurrent.futures
import contextlib
import json
import pathlib
import statistics
import struct
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from typing import Any

from job_backlog import BATCH, BUDGET, Connection
from measure import VARVE, Report, options, scratch_directory

FEED = pathlib.Path(VARVE).parent / "../../bench/bench_week_feed"
EVENTS_PER_WEEK = 100_000_000
ACTIVE_EVENTS = 300_000
WORKER_SLOTS = 200
ENOUGH_SECONDS = 0.5
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@contextlib.contextmanager
def running(*words: Any) -> Iterator[str]:
    """Runs a server, and yields the last word of its first line."""
    with subprocess.Popen([VARVE, *words], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as process:
        try:
            assert process.stdout
            yield process.stdout.readline().split()[-1]
        finally:
            process.terminate()


def document(url: str) -> Any:
    while True:
        with OPENER.open(url) as reply:
            if reply.status == 200:
                return json.load(reply)
        time.sleep(0.04)


def first_content(store: pathlib.Path, rounds: int, *requests: str) -> tuple[float, list[Any]]:
    """The median time until all requests are answered, and the answers."""
    times = []
    for _ in range(rounds):
        with running("serve", store, "--listen", "127.0.0.1:0") as url, \
             concurrent.futures.ThreadPoolExecutor() as pool:
            urls = [f"{url}api/{store.name}/{one}" for one in ("status", *requests)]
            began = time.monotonic()
            answers = list(pool.map(document, urls))
            times.append(time.monotonic() - began)
    return statistics.median(times), answers[1:]


def archive(store: pathlib.Path, events: int, rounds: int) -> float:
    store.mkdir()
    subprocess.check_output([VARVE, "init", "--format", "jss", store])
    active = events + 1 - ACTIVE_EVENTS
    start_us = int((time.time() - 7 * 86_400 * events / EVENTS_PER_WEEK) * 1e6)
    for words in (("events", store, 1, active, EVENTS_PER_WEEK, start_us),
                  ("live", store, active, events + 1, EVENTS_PER_WEEK, start_us, 10**9)):
        subprocess.check_output([FEED, *map(str, words)])
    took, (posts, chart) = first_content(store, rounds, "table?name=posts&limit=60", "activity")
    assert len(posts["rows"]) >= 50
    assert sum(int(one["total"]) for one in chart["series"]) == events
    return took


def run_jobs(worker: Connection, jobs: int) -> None:
    """Does not wait for each reply, so that many results share a sync."""
    worker.ask("register_tasks", tasks=["send"])
    while jobs:
        run = json.loads(worker.receive())
        assert run["type"] != "error", run
        if run["type"] == "execute":
            jobs -= 1
            run.update(type="succeeded" if jobs % 10 else "failed", error={"message": "refused"})
            text = json.dumps(run).encode()
            worker.socket.sendall(struct.pack(">I", len(text)) + text)


def queue(store: pathlib.Path, jobs: int, rounds: int) -> float:
    subprocess.check_output([VARVE, "init", "--format", "tay", "--format-version", "2", store])
    with running("job", "serve", store, "--socket", f"{store}.sock", "--drain", "0", *BUDGET):
        client, worker = Connection(store), Connection(store, WORKER_SLOTS)
        for i in range(jobs // BATCH):
            client.ask("enqueue", BATCH, task="send", args={"user": i},
                       options={"queue": f"queue{i % 5}", "retries": 0})
        run_jobs(worker, jobs // 10)
        took, (page,) = first_content(store, rounds, "jobs?summary=1")
    assert page["served"] and sum(page["summary"]["counts"].values()) == jobs
    return took


def main() -> None:
    arguments = options(__doc__).parse_args()
    report = Report("first_content")
    for name, measure, size in ("archive", archive, 20_000_000), ("queue", queue, 1_000_000):
        if arguments.only not in name:
            continue
        times = []
        for count in size // 10, size:
            with scratch_directory() as directory:
                times.append(measure(pathlib.Path(directory, name), count, arguments.rounds))
            report.note(f"{name} of {count:,}", times[-1], "s")
        allowed = max(2 * times[0], ENOUGH_SECONDS)
        report.note(f"{name}, share of the allowed time", times[1] / allowed, "times")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
