#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Questions about live records, in processor time on one thread, with the side index.

Each is also put to DuckDB on a Parquet export of the columns that it needs, and to an earlier
release if --earlier or VARVE_EARLIER names its program. All must give the same answer. DuckDB's
time leaves out the export and its own start. The earlier release reads today's index.

The events are those of week_feed.cpp at the network's rate. The archive and the exports stay in
--keep for the next run. --only takes some of these, separated by commas: likes, followers, table,
hours, shortcuts, recorder, popular. The last has an archive of its own, of 2 million events.
"""

import argparse
import csv
import io
import json
import os
import pathlib
import shutil
import statistics
import time
from typing import NamedTuple

import duckdb
from measure import VARVE, Report, options, scratch_directory
from week_tools import free_address, link_archive, run, running

FEED = os.environ.get("VARVE_WEEK_FEED", "build/bench/bench/bench_week_feed")
EVENTS_PER_WEEK = 500 * 7 * 86_400
TEN_MINUTES = 500 * 600  # in events
ORIGIN_US = 1_783_123_200 * 10**6
RECORDED_EVENTS = 800_000  # nearly a segment
SAMPLES = 5
POPULAR_EVENTS = 2_000_000  # the smaller the archive, the more the keys of a lookup weigh
EXPORTED = {"likes": "did,subject_uri", "follows": "did,subject_did",
            "log": "witnessed_at,kind,collection"}


class Run(NamedTuple):
    seconds: float
    read: int
    written: int
    rows: list[list[str]]


class Questions:
    def __init__(self, arguments: argparse.Namespace, report: Report) -> None:
        self.arguments, self.report = arguments, report
        self.events = int(arguments.millions * 1e6)
        self.archive: pathlib.Path = arguments.keep / f"{arguments.millions:g}m"
        if not self.archive.exists():
            part = self.archive.with_name(f"{self.archive.name}.part")
            shutil.rmtree(part, ignore_errors=True)
            arguments.keep.mkdir(parents=True, exist_ok=True)
            run(VARVE, "init", "--format", "jss", part)
            run(FEED, "events", part, 1, self.events + 1, EVENTS_PER_WEEK, ORIGIN_US)
            part.rename(self.archive)
        self.size = sum(file.stat().st_size for file in self.archive.glob("*.jss"))
        built = run(VARVE, "index", "--json", "--threads", 1, self.archive)
        if not json.loads(built.output)["detail"]["current"]:
            self.note("building the index", built.processor, "s")
        index_bytes = sum(file.stat().st_size for file in self.archive.glob("varve-index/*"))
        self.note("archive", self.size / 1e6, "MB")
        self.note("index, of the archive", 100 * index_bytes / self.size, "%")

    def note(self, name: str, value: float, unit: str) -> None:
        self.report.note(f"{self.archive.name}, {name}", value, unit)

    def ask(self, statement: str, engine: str = "sqlite", program: str = VARVE) -> Run:
        words = [program, "sql", "--csv", "--engine", engine, "--threads", 1, self.archive]
        costs = [run(*words, statement) for _ in range(self.arguments.rounds)]
        return Run(statistics.median(cost.processor for cost in costs), costs[0].read,
                   costs[0].written, sorted(list(csv.reader(io.StringIO(costs[0].output)))[1:]))

    def ask_parquet(self, statement: str, table: str) -> Run:
        file = self.archive.with_name(f"{self.archive.name}-{table}.parquet")
        if not file.exists():
            run(VARVE, "export", self.archive, "--table", table, "--columns", EXPORTED[table],
                "-o", file)
        connection = duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False})
        connection.execute("set enable_progress_bar = false")
        connection.read_parquet(str(file)).create_view(table)
        times = []
        for _ in range(self.arguments.rounds):
            began = time.process_time()
            rows = connection.execute(statement).fetchall()
            times.append(time.process_time() - began)
        return Run(statistics.median(times), 0, 0, sorted(list(map(str, row)) for row in rows))

    def compare(self, name: str, statement: str, table: str = "", engine: str = "sqlite") -> Run:
        """Notes the time of a statement and that of its peers. Parquet needs `table`."""
        ours, peers = self.ask(statement, engine), {}
        self.note(name, ours.seconds, "s")
        if table and not self.arguments.no_parquet:
            peers["DuckDB on Parquet"] = self.ask_parquet(statement, table)
        if self.arguments.earlier:
            peers["the earlier release"] = self.ask(statement, engine, self.arguments.earlier)
        for peer, theirs in peers.items():
            if theirs.rows != ours.rows:
                raise SystemExit(f"{peer} gives another answer to: {statement}")
            self.note(f"{name}, {peer}", theirs.seconds, "s")
            self.note(f"{name}, of {peer}", ours.seconds / theirs.seconds, "times")
        return ours

    def references(self, name: str, table: str, column: str, count: int, events: int) -> None:
        """Of subjects with about `count` references in the archive's middle `events`."""
        first_seq = max(self.events - events, 0) // 2
        subjects = self.ask(f"select {column} from {table}_log where seq between {first_seq} and "
                            f"{first_seq + events} group by 1 "
                            f"order by abs(count(*) - {count}), 1 limit {SAMPLES}").rows
        first, *others = (f"from {table} where {column} = '{subject}'" for [subject] in subjects)
        runs = [self.compare(name, f"select did {first}", table)]
        runs += [self.ask(f"select did {where}") for where in others]
        self.note(f"{name}, most rows of {len(runs)}", max(len(one.rows) for one in runs), "rows")
        self.note(f"{name}, most read", max(one.read for one in runs) / self.size, "archives")
        in_duckdb = self.ask(f"select did {first}", "duckdb")
        self.note(f"{name}, --engine duckdb", in_duckdb.seconds, "s")
        self.note(f"{name}, bytes of counting, of listing",
                  self.ask(f"select count(*) {first}").read / runs[0].read, "times")

    def likes(self) -> None:
        self.references("a post's likes", "likes", "subject_uri", 3, TEN_MINUTES)

    def followers(self) -> None:
        """In 10 million events, 95 % of the followed accounts get at most five followers, and
        99.9 % at most 40. A popular one gets a hundred, each in another block."""
        self.references("an account's followers", "follows", "subject_did", 5, self.events)
        self.references("a popular account's followers", "follows", "subject_did", 100, self.events)

    def table(self) -> None:
        statement = "select count(subject_uri), max(subject_uri) from likes"
        live = self.compare("a whole live table", statement, "likes")
        log = self.ask(f"{statement}_log")
        self.note("a whole live table, of its log", live.seconds / log.seconds, "times")
        self.note("a whole live table, scratch", live.written // 10**6, "MB")

    def hours(self) -> None:
        statement = ("select collection, epoch_us(witnessed_at) // 3600000000, count(*) from log "
                     "where kind = 'create' group by 1, 2")
        ours = self.compare("events by collection and hour", statement, "log", "duckdb")
        self.note("events by collection and hour, read", ours.read / self.size, "archives")

    def shortcuts(self) -> None:
        newest = self.compare("the newest 50 posts with a rare word", "select seq from posts "
                              "where icontains(text, 'zz 2') order by seq desc limit 50")
        self.note("the newest 50 posts with a rare word, read", newest.read / self.size, "archives")
        busiest = "select did, count(*) from likes_log group by 1 order by 2 desc{} limit 10"
        plain, with_ties = (self.ask(busiest.format(more)).seconds for more in ("", ", 1"))
        self.note("a grouped count, of that with a second order", plain / with_ties, "times")

    def recorder(self) -> None:
        """Records one segment from a local server, and indexes it as the recorder does."""
        programs = {"": VARVE, ", the earlier release": self.arguments.earlier}
        events, address = min(self.events, RECORDED_EVENTS), free_address()
        with scratch_directory() as scratch:
            source, copy = pathlib.Path(scratch, "source"), pathlib.Path(scratch, "copy")
            link_archive(sorted(self.archive.glob("*.jss"))[:2], source)
            with running(VARVE, "serve", source, "--listen", address) as server:
                assert server.stdout
                server.stdout.readline()
                recording = run(VARVE, "record", f"http://{address}", copy, "--from", 1,
                                "--limit", events, "--no-index")
            run(VARVE, "seal", copy)
            self.note("recording a million events", recording.processor * 1e6 / events, "s")
            for name, program in programs.items():
                if not program:
                    continue
                run(VARVE, "index", "--remove", copy)
                cost = run(program, "index", "--threads", 1, copy)
                self.note(f"indexing, of recording{name}",
                          100 * cost.processor / recording.processor, "%")


def measure_popular(arguments: argparse.Namespace, report: Report) -> None:
    """Lookups of subjects with ever more references, with the index and without it."""
    folder: pathlib.Path = arguments.keep / "popular"
    plain, indexed, subjects = folder / "plain", folder / "indexed", folder / "subjects"
    if not subjects.exists():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        run(VARVE, "init", "--format", "jss", plain)
        planted = run(FEED, "popular", plain, 1, POPULAR_EVENTS + 1, EVENTS_PER_WEEK, ORIGIN_US)
        link_archive(sorted(plain.glob("*.jss")), indexed)
        subjects.write_text(planted.output)
    run(VARVE, "index", indexed)
    for table, subject, count in map(str.split, subjects.read_text().splitlines()):
        whose, column = (("a post", "subject_uri") if table == "likes" else
                         ("an account", "subject_did"))
        name = f"{whose} with {int(count):,} references"
        rows = f"select did from {table} where {column} = '{subject}'"
        for way, engine, statement in (("sqlite", "sqlite", rows), ("duckdb", "duckdb", rows),
                                       ("newest first", "sqlite", f"{rows} order by seq desc")):
            words = [VARVE, "sql", "--csv", "--engine", engine, "--threads", 1]
            pairs = [[run(*words, archive, statement) for archive in (indexed, plain)]
                     for _ in range(arguments.rounds)]
            if any(ours.output != theirs.output for ours, theirs in pairs):
                raise SystemExit(f"the index changes the answer to: {statement}")
            ours, theirs = (min(pair[n].processor for pair in pairs) for n in range(2))
            report.note(f"{name}, {way}", ours, "s")
            report.note(f"{name}, {way}, of that without the index", ours / theirs, "times")


def main() -> None:
    parser = options(__doc__)
    parser.set_defaults(rounds=3)
    parser.add_argument("--millions", type=float, default=10, help="events in the archive")
    parser.add_argument("--keep", type=pathlib.Path, help="the directory of the generated data",
                        default=os.environ.get("VARVE_BENCH_DATA", "build/bench/data/live_queries"))
    parser.add_argument("--earlier", default=os.environ.get("VARVE_EARLIER", ""),
                        help="the program of an earlier release")
    parser.add_argument("--no-parquet", action="store_true", help="spare the time of the exports")
    arguments, report = parser.parse_args(), Report("live_queries")
    parts = [part for part in (Questions.likes, Questions.followers, Questions.table,
                               Questions.hours, Questions.shortcuts, Questions.recorder)
             if any(word in part.__name__ for word in arguments.only.split(","))]
    if parts:
        questions = Questions(arguments, report)
        for part in parts:
            part(questions)
    if any(word in "popular" for word in arguments.only.split(",")):
        measure_popular(arguments, report)
    report.write(arguments.json)


if __name__ == "__main__":
    main()
