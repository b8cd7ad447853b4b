#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed`: its first load of posts and likes, and its lag at 2,000 events per second.

The peer is the database's own shell, which loads the same rows from a CSV file in one transaction
with the same settings, and then builds the same indexes.

`--short` measures only the lag and its cost, and takes about two minutes.

`--only "own records"` selects the measurements of feed_lag.py, which take about three minutes.
`--only "page indexes"` selects those of page_indexes.py, and `--only changes` those of
feed_changes.py, which need Node.js and npm. `--only "aged store"` selects those of feed_age.py.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import resource
import runpy
import sqlite3
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import Any

from feed_age import measure_aged_store
from feed_changes import Place, measure_cost, measure_lag
from feed_lag import measure_own_records
from measure import VARVE, Report, options, scratch_directory
from page_indexes import measure_page_indexes

DATABASES = runpy.run_path(str(pathlib.Path(__file__).parents[1] / "tests/exports/databases.py"))
FEED = os.environ.get("VARVE_WEEK_FEED", "build/bench/bench/bench_week_feed")
TABLES = ("posts", "likes")
RATE, SERVICE_SECONDS = 2000, 40
BLOCK = RATE // 5
PIPES: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
POST = (
    '{"kind":"create","did":"did:web:u%d.example.org","collection":"app.bsky.feed.post",'
    f'"rkey":"%d","record":{{"text":"{"varve " * 20}"}}}}\n'
)


def feed_command(url: str, archive: pathlib.Path, database: Any) -> list[str]:
    tables = [f"--table={name}" for name in TABLES]
    return [VARVE, "feed", url, f"--archive={archive}", "--progress=never", *tables,
            *database.target]


def processor_seconds(server: Any) -> float:
    """Of the children that have ended: this program's, and those of the server."""
    seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    if server:
        time.sleep(1)  # lets the session's process end
        pid = pathlib.Path(server.home, "data/postmaster.pid").read_text().split()[0]
        ticks = pathlib.Path("/proc", pid, "stat").read_text().split()[15:17]
        seconds += sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
    return float(seconds)


def timed(command: list[str], server: Any, script: str = "") -> tuple[float, float, float]:
    """Elapsed seconds, processor seconds and the command's peak MiB."""
    used, start = processor_seconds(server), time.monotonic()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as child:
        assert child.stdin
        child.stdin.write(script.encode())
        child.stdin.close()
        _, status, usage = os.wait4(child.pid, 0)
    if status != 0:
        raise SystemExit(f"{command} failed")
    return time.monotonic() - start, processor_seconds(server) - used, usage.ru_maxrss / 1024


def bulk_load(loaded: Any, server: Any, work: pathlib.Path) -> str:
    """Dumps the tables, and returns the script that loads them again."""
    settings = "pragma journal_mode=wal; pragma synchronous=normal; pragma cache_size=-65536;"
    script = ["" if server else settings, "begin;"]
    for name in TABLES:
        file = work / f"{name}.csv"
        if server:
            dump, load = (f"\\copy {name} {way} '{file}' csv" for way in ("to", "from"))
            columns = f"""select attname, atttypid::regtype from pg_attribute
                          where attrelid = '{name}'::regclass and attnum > 0 order by attnum"""
        else:
            dump = f".mode csv\n.once {file}\nselect * from {name};"
            load = f".import --csv {file} {name}"
            columns = f"select name, type from pragma_table_info('{name}')"
        subprocess.run(loaded.shell, input=dump, text=True, check=True)
        script += [
            f"create table {name} ({', '.join(map(' '.join, loaded.rows(columns)))});",
            load,
            f"create unique index {name}_uri on {name} (uri);",
            f"create index {name}_did on {name} (did);",
        ]
    return "\n".join([*script, "commit;"])


@contextlib.contextmanager
def appending(archive: pathlib.Path) -> Iterator[subprocess.Popen[str]]:
    command = [VARVE, "append", "--ack", f"--batch={BLOCK}", str(archive)]
    with subprocess.Popen(command, **PIPES) as child:
        yield child


def append_block(writer: subprocess.Popen[str]) -> None:
    """Returns once the block is durable."""
    assert writer.stdin and writer.stdout
    keys = (time.time_ns() for _ in range(BLOCK))
    writer.stdin.writelines(POST % (key % 999_983, key) for key in keys)
    writer.stdin.flush()
    while json.loads(writer.stdout.readline())["acknowledged"] % BLOCK:
        pass


def reached(reader: subprocess.Popen[str]) -> int:
    """The seq of a database's cursor, from its shell."""
    assert reader.stdin and reader.stdout
    print("select cursor from varve_place;", file=reader.stdin, flush=True)
    return int(reader.stdout.readline().split("-")[0] or "0", 16)


def lags(writer: subprocess.Popen[str], database: Any, seconds: int) -> list[float]:
    """For each block, the seconds from the acknowledgement until a reader sees its commit. The
    database must have all earlier events."""
    blocks, written, found = seconds * RATE // BLOCK, list[float](), list[float]()

    def write() -> None:
        start = time.monotonic()
        for block in range(blocks):
            time.sleep(max(0, start + block * BLOCK / RATE - time.monotonic()))
            append_block(writer)
            written.append(time.monotonic())

    with subprocess.Popen(database.shell, **PIPES) as reader:
        first = reached(reader)
        threading.Thread(target=write, daemon=True).start()
        deadline = time.monotonic() + 10 * seconds
        while len(found) < blocks:
            if time.monotonic() > deadline:
                raise SystemExit("the database does not keep up")
            done = (reached(reader) - first) // BLOCK
            found += [time.monotonic() - at for at in written[len(found) : done]]
            time.sleep(0.01)
    return found


@contextlib.contextmanager
def service(*words: object) -> Iterator[subprocess.Popen[str]]:
    command = [str(word) for word in words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        try:
            yield child
        finally:
            child.terminate()


@contextlib.contextmanager
def serving(archive: pathlib.Path) -> Iterator[str]:
    with service(VARVE, "serve", "--listen=127.0.0.1:0", archive) as source:
        assert source.stdout
        yield re.findall(r"http://[\d.:]+", source.stdout.readline())[0]


def usage_of(child: subprocess.Popen[str]) -> tuple[float, float]:
    """The processor seconds and the peak MiB of a running process."""
    process = pathlib.Path("/proc", str(child.pid))
    ticks = sum(map(int, (process / "stat").read_text().split()[13:15]))
    kibibytes = int((process / "status").read_text().split("VmHWM:")[1].split()[0])
    return ticks / os.sysconf("SC_CLK_TCK"), kibibytes / 1024


def await_posts(writer: subprocess.Popen[str], database: Any) -> None:
    """Appends until the database gets posts, and then waits until it has the last one."""
    blocks = 0
    for _ in range(120):
        time.sleep(1)
        try:
            seq = database.rows("select max(seq) from posts")[0][0]
        except (RuntimeError, sqlite3.OperationalError):  # the table does not exist yet
            seq = None
        if seq == blocks * BLOCK:
            return
        if seq is None:
            append_block(writer)
            blocks += 1
    raise SystemExit("the feed does not start")


def measure_service(report: Report, name: str, server: Any) -> None:
    with scratch_directory() as scratch, contextlib.ExitStack() as stack:
        work = pathlib.Path(scratch)
        database = server.database() if server else DATABASES["Sqlite"](work / "app.db")
        subprocess.run([VARVE, "init", "--format=jss", work / "source"], check=True, **PIPES)
        writer = stack.enter_context(appending(work / "source"))
        url = stack.enter_context(serving(work / "source"))
        child = stack.enter_context(service(*feed_command(url, work / "archive", database)))
        await_posts(writer, database)
        lag = lags(writer, database, SERVICE_SECONDS)
        results = (*usage_of(child), statistics.mean(lag), max(lag))
    figures = {"processor time": "s", "peak memory": "MiB", "mean lag": "s", "longest lag": "s"}
    for (figure, unit), result in zip(figures.items(), results, strict=True):
        report.note(f"{name}, feed, {figure}", result, unit)


def measure(report: Report, name: str, feed: pathlib.Path, server: Any, rounds: int) -> None:
    """The archive's own server has no further event, so the feed only loads its tables."""
    results = []
    for _ in range(rounds):
        with scratch_directory() as scratch, serving(feed) as url:
            work = pathlib.Path(scratch)
            ours, peer = (
                server.database() if server else DATABASES["Sqlite"](work / file)
                for file in ("ours.db", "peer.db")
            )
            (feed / "varve-record.json").unlink(missing_ok=True)  # it names the last round's port
            command = [*feed_command(url, feed, ours), "--keep=all", "--catch-up"]
            elapsed, used, peak = timed(command, server)
            limit = timed(peer.shell, server, bulk_load(ours, server, work))
            results.append((elapsed, elapsed / limit[0], used / limit[1], peak))
            for database in (ours, peer) if server else ():
                database.run(f"drop table {', '.join(TABLES)} cascade")
    figures = {
        "first load": "s",
        "compared with its bulk load": "times",
        "the same in processor time": "times",
        "peak memory": "MiB",
    }
    for index, (figure, unit) in enumerate(figures.items()):
        report.note(f"{name}, {figure}", statistics.median(one[index] for one in results), unit)


def measure_changes(report: Report, arguments: argparse.Namespace) -> None:
    # A vacuum of one contender's tables would count for whichever runs when it ends.
    with contextlib.closing(DATABASES["Server"]("-c autovacuum=off")) as server:
        for place in (
            Place("SQLite", DATABASES["Sqlite"], lambda: processor_seconds(None)),
            Place("PostgreSQL", lambda _: server.database(), lambda: processor_seconds(server)),
        ):
            measure_cost(report, place, arguments.earlier, arguments.events, arguments.rounds)
            measure_lag(report, place, arguments.seconds)


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--millions", type=float, nargs="+", default=[2, 20])
    parser.add_argument("--short", action="store_true", help="measure only the lag")
    parser.add_argument("--earlier", metavar="PROGRAM", help="of a release, to compare with")
    parser.add_argument("--seconds", type=float, default=25, help="of each rate, and of idling")
    parser.add_argument("--records", type=int, default=500_000, help="for the page indexes")
    parser.add_argument("--events", type=int, default=100_000, help="per round of the changes")
    arguments = parser.parse_args()
    report = Report("database")
    if arguments.only in "own records" and not arguments.short:
        measure_own_records(report, arguments.earlier, arguments.seconds)
    if arguments.only in "aged store" and not arguments.short:
        measure_aged_store(report, arguments.seconds)
    if arguments.only in "page indexes" and not arguments.short:
        with contextlib.closing(DATABASES["Server"]("")) as server:
            for name, one in ("SQLite", None), ("PostgreSQL", server):
                measure_page_indexes(report, name, arguments.records, one, DATABASES["Sqlite"],
                                     processor_seconds)
    if arguments.only in "changes" and not arguments.short:
        measure_changes(report, arguments)
    if arguments.only in "SQLite":
        measure_service(report, "SQLite", None)
    if arguments.only in "PostgreSQL":
        with contextlib.closing(DATABASES["Server"]("")) as server:
            measure_service(report, "PostgreSQL", server)
    loads = not arguments.short and (arguments.only in "SQLite" or arguments.only in "PostgreSQL")
    for millions in arguments.millions if loads else []:
        with scratch_directory() as scratch:
            feed, events = pathlib.Path(scratch, "feed"), str(int(millions * 10**6))
            subprocess.run([VARVE, "init", "--format=jss", feed], check=True, capture_output=True)
            subprocess.run([FEED, "events", feed, "1", events, events, str(10**15)], check=True)
            size = f"{millions:g} million events"
            if arguments.only in "SQLite":
                measure(report, f"SQLite, {size}", feed, None, arguments.rounds)
            if arguments.only in "PostgreSQL":
                with contextlib.closing(DATABASES["Server"]("")) as server:
                    measure(report, f"PostgreSQL, {size}", feed, server, arguments.rounds)
    report.write(arguments.json)


if __name__ == "__main__":
    main()
