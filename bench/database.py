#!/usr/bin/python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`export --follow`: its first load of posts and likes, and its lag at 2,000 events per second.

The peer is the database's own shell, which loads the same rows from a CSV file in one transaction
with the same settings, and then builds the same indexes.
"""

import contextlib
import json
import os
import pathlib
import resource
import runpy
import statistics
import subprocess
import time
from typing import Any

from measure import VARVE, Report, options, scratch_directory

DATABASES = runpy.run_path(str(pathlib.Path(__file__).parents[1] / "tests/exports/databases.py"))
FEED = os.environ.get("VARVE_WEEK_FEED", "build/bench/bench/bench_week_feed")
TABLES = ("posts", "likes")
RATE, LAG_SECONDS = 2000, 15


def exporter(feed: pathlib.Path, database: Any) -> list[str]:
    tables = [f"--table={name}" for name in TABLES]
    return [VARVE, "export", str(feed), "--follow", "--progress=never", *tables, *database.target]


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


def lags(feed: pathlib.Path, database: Any) -> list[float]:
    """For each block, the seconds from its acknowledgement until a reader sees its commit."""
    line = (
        '{"kind":"create","did":"did:web:u%d.example.org","collection":"app.bsky.feed.post",'
        f'"rkey":"%d","record":{{"text":"{"varve " * 20}"}}}}\n'
    )
    block = RATE // 5
    pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with (
        subprocess.Popen([VARVE, "append", "--ack", f"--batch={block}", feed], **pipes) as writer,
        subprocess.Popen([*exporter(feed, database), "--idle-exit=5"]),
        subprocess.Popen(database.shell, **pipes) as reader,
    ):

        def reached() -> int:
            assert reader.stdin and reader.stdout
            print("select cursor from varve_place;", file=reader.stdin, flush=True)
            return int(reader.stdout.readline().split("-")[0], 16)

        assert writer.stdin and writer.stdout
        time.sleep(2)
        first, start = reached(), time.monotonic()
        written: list[float] = []
        found: list[float] = []
        while len(found) < LAG_SECONDS * RATE // block:
            if time.monotonic() - start >= len(written) * block / RATE:
                keys = (time.time_ns() for _ in range(block))
                writer.stdin.writelines(line % (key % 999_983, key) for key in keys)
                writer.stdin.flush()
                while json.loads(writer.stdout.readline())["acknowledged"] % block:
                    pass
                written.append(time.monotonic())
            done = (reached() - first) // block
            found += [time.monotonic() - at for at in written[len(found) : done]]
            time.sleep(0.01)
    return found


def measure(report: Report, name: str, feed: pathlib.Path, server: Any, rounds: int) -> None:
    results = []
    for turn in range(rounds):
        with scratch_directory() as scratch:
            work = pathlib.Path(scratch)
            ours, peer = (
                server.database() if server else DATABASES["Sqlite"](work / file)
                for file in ("ours.db", "peer.db")
            )
            elapsed, used, peak = timed([*exporter(feed, ours), "--idle-exit=0"], server)
            limit = timed(peer.shell, server, bulk_load(ours, server, work))
            results.append((elapsed, elapsed / limit[0], used / limit[1], peak))
            if turn == rounds - 1:
                report.note(f"{name}, longest lag", max(lags(feed, ours)), "s")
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


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--millions", type=float, nargs="+", default=[2, 20])
    arguments = parser.parse_args()
    report = Report("database")
    for millions in arguments.millions:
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
