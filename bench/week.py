#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The routine tasks of `record --keep 7d --compact-every 6h` after its eighth day.

1. week_feed.cpp generates the archive that the service has at the end of that day.
2. The clock advances in steps of six hours. The events lie in the past, and --keep is longer by the
   distance to the real time. Each step records its events, expires old segments and compacts.
3. The last step's pass is measured. It runs inside the recorder, which takes 2,000 events per
   second in real time, while a backup, an export and a query read the archive.
4. The other tasks run one at a time.

Two further parts each start from a generated archive of their own. `lookups` finds posts, accounts
and threads with the index, checks the answers against the generator, and measures what the index
costs the recorder. `nights` records seven more days and makes a backup after each.

--only takes some of these, separated by commas: service, backup, dataset, follow, query, verify,
state, lookups, nights. Bytes are those of read and write calls, whether or not they reach the disk.
"""
import argparse
import concurrent.futures
import contextlib
import json
import operator
import os
import pathlib
import shutil
import tempfile
import time
import urllib.request
from collections.abc import Iterator

from measure import VARVE, Report, options, scratch_directory
from week_tools import (
    LOOKUPS,
    POST,
    Cost,
    block_rows,
    free_address,
    link_archive,
    live_records,
    look_up,
    maintenance_cost,
    run,
    running,
)

FEED = os.environ.get("VARVE_WEEK_FEED", "build/bench/bench/bench_week_feed")
DAY = 86_400
WEEK = 7 * DAY
STEP = DAY // 4
RATE = 2000
ROUTINE = ["service", "backup", "dataset", "follow", "query", "verify", "state"]
PARTS = [*ROUTINE, "lookups", "nights"]
NIGHTS = 7
ACTIVE_EVENTS = 800_000  # nearly the 64 MiB at which a segment is sealed
PASS_SEGMENTS = 12  # old segments on which the index's share of a compaction is measured
LOOPBACK = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Week:
    def __init__(self, events: int, steps: int, work: pathlib.Path, report: Report) -> None:
        self.events, self.steps, self.work, self.report = events, steps, work, report
        self.feed, self.source = work / "feed", work / "source"
        self.server, self.metrics_address = free_address(), free_address()
        self.next_seq = events // 7 + events
        self.clock, self.origin_us = 0.0, 0
        self.costs: dict[str, Cost] = {}

    def note(self, name: str, value: float, unit: str) -> None:
        self.report.note(f"{self.events / 1e6:g}m, {name}", value, unit)

    def task(self, name: str, *words: object, quiet: bool = False) -> None:
        self.note_cost(name, run(VARVE, *words, quiet=quiet))

    def note_cost(self, name: str, cost: Cost) -> None:
        self.costs[name] = cost
        self.note(name, cost.elapsed, "s")
        self.note(f"{name}, processor time", cost.processor, "s")
        self.note(f"{name}, peak memory", cost.memory / 2**20, "MiB")
        self.note(f"{name}, read", cost.read / 1e6, "MB")
        self.note(f"{name}, written", cost.written / 1e6, "MB")

    def size(self) -> int:
        return sum(file.stat().st_size for file in self.feed.glob("*.jss"))

    def make_events(self, mode: str, archive: pathlib.Path, first: int, end: int) -> Cost:
        return run(FEED, mode, archive, first, end, self.events, self.origin_us)

    def generate(self, home: pathlib.Path) -> pathlib.Path:
        """Returns the archive of the eighth day, which nothing may change."""
        history = home / f"week-{self.events}-{self.steps}"
        if not (history / "varve-compaction.json").exists():
            shutil.rmtree(history, ignore_errors=True)
            history.mkdir()
            run(VARVE, "init", "--format", "jss", history)
            self.origin_us = int((time.time() - WEEK - DAY - (self.steps + 1) * STEP) * 1e6)
            made = self.make_events("history", history, self.events // 7, self.next_seq)
            self.note("generating, processor time", made.processor, "s")
            run(VARVE, "compact", history, "--watermark", self.next_seq - 2)
        last = json.loads(run(VARVE, "cat", history, "--reverse", "--limit", 1).output)
        self.clock = last["witnessed_at"] / 1e6
        self.origin_us = last["witnessed_at"] - int(last["seq"] * (WEEK * 1e6 / self.events))
        return history

    @contextlib.contextmanager
    def serving(self, history: pathlib.Path) -> Iterator[None]:
        """Serves the end of `history` and the events that follow it."""
        link_archive(sorted(history.glob("*.jss"))[-3:], self.source)
        with running(VARVE, "serve", self.source, "--listen", self.server,
                     "--look-back", 1) as server:
            assert server.stdout
            server.stdout.readline()
            yield

    def publish(self, seconds: int) -> None:
        end = self.next_seq + self.events * seconds // WEEK
        self.make_events("events", self.source, self.next_seq, end)
        self.next_seq = end
        self.clock += seconds

    def recorder(self, *more: object) -> list[object]:
        keep = f"{int(WEEK + time.time() - self.clock)}s"
        return ["record", "--keep", keep, f"http://{self.server}", self.feed, *more]

    def step(self, seconds: int = STEP) -> None:
        oldest = min(self.feed.glob("*.jss"))
        self.publish(seconds)
        cost = run(VARVE, *self.recorder("--idle-exit", "2s"))
        if seconds == STEP:
            self.note_cost("backfilling six hours", cost)
        if oldest.exists():
            raise SystemExit("no segment has expired")

    def note_compaction(self, cost: Cost, before: dict[pathlib.Path, list[int]]) -> None:
        size, after = self.size(), block_rows(self.feed)
        changed = {name: sum(map(operator.ne, rows, before.get(name, []), strict=False))
                   for name, rows in after.items()}
        read_back = sum(name.stat().st_size for name, count in changed.items() if count)
        blocks, decompress, compress = map(float, run(FEED, "zstd", self.feed).output.split())
        share = sum(changed.values()) / blocks
        self.note("compaction, changed blocks", 100 * share, "%")
        self.note("compaction, of libzstd's time",
                  cost.processor / (decompress + share * compress), "times")
        self.note("compaction, all reads", cost.read / size, "archives")
        self.note("compaction, old files read", (cost.read - read_back) / size, "archives")
        self.note("compaction, new files read back", read_back / size, "archives")

    def dataset(self, name: str) -> None:
        self.task(name, "export", self.feed, "--table", "posts", "--partition-by", "day",
                  "--apply-deletes", "-o", self.work / "lake")

    def queries(self) -> None:
        self.task("newest 50 posts", "sql", self.feed,
                  "select uri, text from posts order by seq desc limit 50")
        middle = self.next_seq - self.events // 2
        some = f"select uri from posts_log where seq between {middle} and {middle + 1000} limit 5"
        # An account's activity decides the cost, so several are tried.
        uris = run(VARVE, "sql", "--csv", self.feed, some).output.split()[1:]
        costs = [run(VARVE, "sql", self.feed, f"select text from posts where uri = '{uri}'")
                 for uri in uris]
        costs.sort(key=lambda cost: cost.elapsed)
        self.note_cost("one URI, median", costs[len(costs) // 2])
        self.note_cost("one URI, slowest", costs[-1])

    def metric(self, name: str) -> float:
        with LOOPBACK.open(f"http://{self.metrics_address}/metrics") as answer:
            lines = answer.read().decode().splitlines()
        return next(float(x.split()[1]) for x in lines if x.startswith(f"varve_record_{name} "))

    @contextlib.contextmanager
    def recording(self) -> Iterator[int]:
        """Yields the recorder's process id once it has caught up."""
        words = self.recorder("--compact-every", "6h", "--metrics", self.metrics_address)
        with running(VARVE, *words) as child:
            while child.poll() is None:
                with contextlib.suppress(OSError):
                    if self.metric("events_total") and self.metric("lag_seconds") < 1:
                        yield child.pid
                        return
                time.sleep(0.02)
            raise SystemExit("the recorder has ended")

    def service(self, seconds: float) -> None:
        run(VARVE, "seal", self.feed)
        before = block_rows(self.feed)
        os.utime(self.feed / "varve-compaction.json", (time.time() - STEP,) * 2)  # a pass is due
        day = f"seq > {self.next_seq - self.events // 7}"
        readers: dict[str, list[object]] = {
            "backup": ["backup", self.feed, "-o", self.work / "first"],
            "export of a day's posts": ["export", self.feed, "--table", "posts", "--to", "jsonl",
                                        "--since", f"@{int(self.clock - DAY)}"],
            "count of a day's posts": ["sql", self.feed, f"select count(*) from posts where {day}"],
        }
        end = self.next_seq + RATE * DAY
        with running(FEED, "live", self.source, self.next_seq, end, self.events, self.origin_us,
                     RATE):
            with self.recording() as pid, concurrent.futures.ThreadPoolExecutor() as pool:
                began, lag, cost = time.monotonic(), 0.0, None
                reads = {name: pool.submit(run, VARVE, *words, quiet=True)
                         for name, words in readers.items()}
                while cost is None or not all(read.done() for read in reads.values()):
                    if self.metric("maintenance_failures_total"):
                        raise SystemExit("the recorder's maintenance failed")
                    if cost is None and self.metric("compactions_total"):
                        cost = maintenance_cost(pid, time.monotonic() - began)
                    lag = max(lag, self.metric("lag_seconds"))
                    time.sleep(0.1)
                self.note("service, longest lag", lag, "s")
                self.note_cost("compaction", cost)
                time.sleep(max(0, began + seconds - time.monotonic()))
                began = time.monotonic()
            with self.recording():
                self.note("restart", time.monotonic() - began, "s")
        self.note("active segment", max(self.feed.glob("*.jss")).stat().st_size / 1e6, "MB")
        self.note_compaction(cost, before)
        for name, read in reads.items():
            self.note_cost(f"{name} during the pass", read.result())

    def backups(self) -> None:
        first, second = self.work / "first", self.work / "second"
        if not first.exists():
            self.task("backup", "backup", self.feed, "-o", first)
        else:
            self.task("backup --since, after a pass", "backup", self.feed, "--since", first,
                      "-o", second)
            shutil.rmtree(first)
            second.rename(first)
        self.task("backup --since with nothing new", "backup", self.feed, "--since", first,
                  "-o", second)
        shutil.rmtree(first)
        shutil.rmtree(second)

    def indexed_copy(self, history: pathlib.Path) -> tuple[pathlib.Path, list[list[str]]]:
        """An archive with an index and a full active segment, and its samples. Both are kept."""
        archive = history.with_name(f"{history.name}-indexed")
        samples = archive.with_suffix(".tsv")
        if not samples.exists() or samples.stat().st_mtime < history.stat().st_mtime:
            shutil.rmtree(archive, ignore_errors=True)
            link_archive(list(history.iterdir()), archive)
            end = self.next_seq + min(self.events // (7 * 24), ACTIVE_EVENTS)
            self.make_events("active", archive, self.next_seq, end)
            samples.write_text(self.make_events("samples", archive, self.events // 7, end).output)
        cost = run(VARVE, "index", "--json", archive)
        detail = json.loads(cost.output)["detail"]
        if detail["built"] and not detail["current"]:
            self.note_cost("building the index", cost)
        size = sum(file.stat().st_size for file in archive.glob("varve-index/*"))
        self.note("index, of the disk",
                  100 * size / sum(file.stat().st_size for file in archive.glob("*.jss")), "%")
        return archive, [line.split("\t") for line in samples.read_text().splitlines()]

    def lookups(self, history: pathlib.Path) -> None:
        archive, samples = self.indexed_copy(history)
        link_archive(sorted(archive.glob("*.jss")), self.feed)  # the same without an index
        ways = ["get", "sqlite"]
        with contextlib.suppress(SystemExit):  # DuckDB is optional
            run(VARVE, "sql", "--engine", "duckdb", archive, "select 1")
            ways.append("duckdb")
        goals: dict[str, float] = {}
        for kind in dict.fromkeys(kind for kind, _, _ in samples):
            keys = [(key, int(count)) for one, key, count in samples if one == kind]
            name = LOOKUPS[kind].name if kind in LOOKUPS else kind
            for way in ways[1:] if kind in LOOKUPS else ways:
                costs = [look_up(archive, way, kind, *key) for key in keys]
                slowest = max(costs, key=lambda cost: cost.elapsed)
                self.note_cost(f"{name}, {way}, slowest of {len(keys)}", slowest)
                goal = LOOKUPS.get(kind, POST).goal + (" in DuckDB" if way == "duckdb" else "")
                goals[goal] = max(goals.get(goal, 0), slowest.elapsed)
            # One of each is enough, because it may read the whole archive.
            if kind in LOOKUPS or "account" in kind or "ordinary" in kind:
                key = max(keys, key=lambda one: one[1]) if kind in LOOKUPS else keys[len(keys) // 2]
                self.note_cost(f"{name}, sqlite, one without an index",
                               look_up(self.feed, "sqlite", kind, *key))
        for goal, seconds in goals.items():
            self.note(goal, seconds, "s")
        shutil.rmtree(self.feed)
        with self.serving(history):
            self.index_upkeep(history)

    def index_upkeep(self, history: pathlib.Path) -> None:
        """The service's six hours, with and without an index: recording, and one compaction."""
        self.publish(STEP)
        week_bytes = sum(file.stat().st_size for file in history.glob("*.jss"))
        service = []
        for name, more in (("without an index", ["--no-index"]), ("with an index", [])):
            link_archive([*sorted(history.glob("*.jss"))[-PASS_SEGMENTS:],
                          history / "varve-compaction.json"], self.feed)
            if not more:
                run(VARVE, "index", self.feed)
            recording = run(VARVE, "record", f"http://{self.server}", self.feed, *more,
                            "--idle-exit", "2s")
            if not more and json.loads(run(VARVE, "index", "--json", self.feed).output)["actions"]:
                raise SystemExit("the recorder has left a segment without an index")
            scale = week_bytes / self.size()
            compaction = run(VARVE, "compact", self.feed)
            self.note_cost(f"recording six hours {name}", recording)
            self.note_cost(f"compacting them and {PASS_SEGMENTS} segments {name}", compaction)
            service.append((recording.processor + scale * compaction.processor,
                            max(recording.memory, compaction.memory)))
            shutil.rmtree(self.feed)
        (plain_seconds, plain_memory), (seconds, memory) = service
        # The compaction counts as if it had rewritten the whole week.
        self.note("the service with an index, more processor time",
                  100 * (seconds / plain_seconds - 1), "%")
        self.note("the service with an index, more memory", (memory - plain_memory) / 2**20, "MiB")

    def night(self, name: str, *more: str) -> tuple[float, Cost]:
        """Adds a verified backup. Returns the bytes of its new files, as a share of the archive."""
        series = self.work / name
        before = {file.stat().st_ino for file in series.glob("*/**/*")}
        cost = run(VARVE, "backup", self.feed, "--into", series, "--keep-last", 1, "--json", *more)
        detail = json.loads(cost.output)["detail"]
        if not detail["verified"] or "warning" in detail:
            raise SystemExit(f"backup: {detail}")
        found = [file.stat() for file in series.glob("*/**/*") if file.is_file()]
        return sum(one.st_size for one in found if one.st_ino not in before) / self.size(), cost

    def nights(self) -> None:
        """The backups follow each other within minutes, so no copy is renewed for its age. With
        real nights, that would add the few segments that outlive a week of backups."""
        series = {"without reuse": list[str](), "with reuse": ["--reuse-compacted", "7d"]}
        added: dict[str, list[tuple[float, Cost]]] = {name: [] for name in series}
        for night in range(NIGHTS + 1):
            if night:
                self.step(DAY)
                run(VARVE, "compact", self.feed)
            for name, more in series.items():
                added[name].append(self.night(name, *more))
                if night:
                    self.note(f"night {night} {name}", added[name][-1][0], "archives")
        for name, backups in added.items():
            self.note(f"a night's backup {name}, most", max(x for x, _ in backups[1:]), "archives")
            self.note_cost(f"the last night's backup {name}", backups[-1][1])
        restored = self.work / "restored"
        self.task("restore", "restore", self.work / "with reuse", "--latest", "-o", restored)
        live = [live_records(archive) for archive in (self.feed, restored)]
        if live[0] != live[1]:
            raise SystemExit("the restored archive has other live records")
        self.note("restored, the same live records", live[0][0] / 1e6, "million")

    def measure(self, parts: list[str], record_seconds: float) -> None:
        self.note("disk per day", self.size() / 7e6, "MB")
        self.note("archive", len(list(self.feed.glob("*.jss"))), "segments")
        for _ in range(self.steps):
            self.step()
            run(VARVE, "compact", self.feed)
        if "dataset" in parts:
            self.dataset("first dataset of posts")
        self.step()
        if "service" in parts:
            self.service(record_seconds)
        if "backup" in parts:
            self.backups()
        if "dataset" in parts:
            self.dataset("dataset increment")
            self.dataset("dataset increment with nothing new")
        if "follow" in parts:
            self.task("follow --from now", "follow", self.feed, "--from", "now", "--idle-exit", 0)
        if "query" in parts:
            self.queries()
        if "verify" in parts:
            self.task("verify", "verify", self.feed)
        if "state" in parts:
            self.task("state", "state", self.feed, "--payload", "none", quiet=True)


def measure_size(millions: float, parts: list[str], arguments: argparse.Namespace,
                 report: Report) -> dict[str, Cost]:
    costs: dict[str, Cost] = {}
    groups = [[part for part in parts if part in group]
              for group in (ROUTINE, ["lookups"], ["nights"])]
    with scratch_directory() as scratch:
        home = arguments.keep or pathlib.Path(scratch)
        home.mkdir(exist_ok=True)
        for group in filter(None, groups):
            with tempfile.TemporaryDirectory(dir=home) as work:
                steps = NIGHTS * DAY // STEP if group == ["nights"] else arguments.steps
                week = Week(int(millions * 1e6), steps, pathlib.Path(work), report)
                history = week.generate(home)
                if group == ["lookups"]:
                    week.lookups(history)
                else:
                    link_archive(list(history.iterdir()), week.feed)
                    with week.serving(history):
                        if group == ["nights"]:
                            week.nights()
                        else:
                            week.measure(group, arguments.record_for)
                costs |= week.costs
    return costs


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--millions", type=float, nargs="+", default=[10],
                        help="events per week; later sizes are compared with the first")
    parser.add_argument("--steps", type=int, default=0, help="steps before the measured one")
    parser.add_argument("--keep", type=pathlib.Path,
                        help="keep the generated archives in this directory, and use them again")
    parser.add_argument("--record-for", type=float, default=0, metavar="SECONDS",
                        help="record at least this long, so that all sizes restart with an equally "
                             "large active segment")
    arguments = parser.parse_args()
    parts = [part for part in PARTS if any(text in part for text in arguments.only.split(","))]
    report = Report("week")
    first: dict[str, Cost] = {}
    for millions in arguments.millions if parts else []:
        costs = measure_size(millions, parts, arguments, report)
        for name in (name for name in costs if name in first):
            report.note(f"{millions:g}m, {name}, growth",
                        costs[name].elapsed / first[name].elapsed, "times")
            report.note(f"{millions:g}m, {name}, growth of processor time",
                        costs[name].processor / first[name].processor, "times")
        first = first or costs
    report.write(arguments.json)


if __name__ == "__main__":
    main()
