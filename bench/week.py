#!/usr/bin/python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The routine tasks of `record --keep 7d --compact-every 6h` after its eighth day.

1. week_feed.cpp generates the archive that the service has at the end of that day.
2. The clock advances in steps of six hours. The events lie in the past, and --keep is longer by the
   distance to the real time. Each step records its events, expires old segments and compacts.
3. The last step's pass is measured. It runs inside the recorder, which takes 2,000 events per
   second in real time, while a backup, an export and a query read the archive.
4. The other tasks run one at a time.

--only takes some of these, separated by commas: service, backup, dataset, follow, query, verify,
state. Bytes are those of read and write calls, whether or not they reach the disk.
"""
import concurrent.futures
import contextlib
import dataclasses
import json
import operator
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator

from measure import VARVE, Report, options, scratch_directory

FEED = os.environ.get("VARVE_WEEK_FEED", "build/bench/bench/bench_week_feed")
DAY = 86_400
WEEK = 7 * DAY
STEP = DAY // 4
RATE = 2000
PARTS = ["service", "backup", "dataset", "follow", "query", "verify", "state"]
LOOPBACK = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@dataclasses.dataclass
class Cost:
    elapsed: float
    processor: float
    memory: int
    read: int
    written: int
    output: str


def run(*words: object, quiet: bool = False) -> Cost:
    """Runs a command, which must succeed."""
    command = list(map(str, words))
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as errors:
        began = time.monotonic()
        child = subprocess.Popen(command, stdout=subprocess.DEVNULL if quiet else out,
                                 stderr=errors)
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        elapsed = time.monotonic() - began
        counts = pathlib.Path(f"/proc/{child.pid}/io").read_text().split()
        _, status, usage = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        out.seek(0)
        errors.seek(0)
        if child.returncode:
            raise SystemExit(f"{' '.join(command)}: exit {child.returncode}\n{errors.read()}")
        return Cost(elapsed, usage.ru_utime + usage.ru_stime, usage.ru_maxrss << 10,
                    int(counts[1]), int(counts[3]), out.read())


@contextlib.contextmanager
def running(*words: object) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE) as child:
        try:
            yield child
        finally:
            child.terminate()


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


def link_archive(files: list[pathlib.Path], target: pathlib.Path) -> None:
    """Sealed segments are never changed in place, so copies can share them."""
    target.mkdir()
    for file in files:
        if file.suffix == ".jss" and file.stat().st_size > 256:
            os.link(file, target / file.name)
        else:
            shutil.copy(file, target)


def block_rows(archive: pathlib.Path) -> dict[pathlib.Path, list[int]]:
    """The rows of each block of the sealed segments (sections 2 and 6 of docs/spec/jss.md)."""
    entry, found = struct.Struct("<16xI32x"), {}
    for segment in archive.glob("*.jss"):
        with contextlib.suppress(FileNotFoundError), segment.open("rb") as file:
            header = file.read(256)
            file.seek(struct.unpack_from("<Q", header, 90)[0])
            index = file.read(struct.unpack_from("<I", header, 14)[0] * entry.size)
            found[segment] = [rows for (rows,) in entry.iter_unpack(index)]
    return found


def maintenance_cost(pid: int, elapsed: float) -> Cost:
    """Of the recorder's thread that has read most. The memory is that of the whole process."""
    costs = []
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            counts, status = ((thread / name).read_text().split() for name in ("io", "status"))
            ticks = (thread / "stat").read_text().rpartition(")")[2].split()[11:13]
            costs.append(Cost(elapsed, sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
                              int(status[status.index("VmHWM:") + 1]) << 10,
                              int(counts[1]), int(counts[3]), ""))
    return max(costs, key=lambda cost: cost.read)


class Week:
    def __init__(self, events: int, steps: int, work: pathlib.Path, report: Report) -> None:
        self.events, self.steps, self.work, self.report = events, steps, work, report
        self.feed, self.source = work / "feed", work / "source"
        self.server, self.metrics_address = free_address(), free_address()
        self.next_seq = events // 7 + events
        self.clock = 0.0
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

    def prepare(self, history: pathlib.Path) -> None:
        if not (history / "varve-compaction.json").exists():
            shutil.rmtree(history, ignore_errors=True)
            history.mkdir()
            run(VARVE, "init", "--format", "jss", history)
            start_us = int((time.time() - WEEK - (self.steps + 1) * STEP) * 1e6)
            made = run(FEED, "history", history, self.events // 7, self.next_seq, self.events,
                       start_us)
            self.note("generating, processor time", made.processor, "s")
            run(VARVE, "compact", history, "--watermark", self.next_seq - 2)
        last = run(VARVE, "cat", history, "--reverse", "--limit", 1).output
        self.clock = json.loads(last)["witnessed_at"] / 1e6
        link_archive(list(history.iterdir()), self.feed)
        link_archive(sorted(history.glob("*.jss"))[-3:], self.source)
        self.note("disk per day", self.size() / 7e6, "MB")
        self.note("archive", len(list(history.glob("*.jss"))), "segments")

    def recorder(self, *more: object) -> list[object]:
        keep = f"{int(WEEK + time.time() - self.clock)}s"
        return ["record", "--keep", keep, f"http://{self.server}", self.feed, *more]

    def step(self) -> None:
        count, oldest = self.events * STEP // WEEK, min(self.feed.glob("*.jss"))
        run(FEED, "events", self.source, self.next_seq, self.next_seq + count, self.events,
            int(self.clock * 1e6))
        self.next_seq += count
        self.clock += STEP
        self.task("backfilling six hours", *self.recorder("--idle-exit", "2s"))
        if oldest.exists():
            raise SystemExit("no segment has expired")

    def note_compaction(self, cost: Cost, before: dict[pathlib.Path, list[int]]) -> None:
        size, after = self.size(), block_rows(self.feed)
        changed = {name: sum(map(operator.ne, rows, before.get(name, [])))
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
        with running(FEED, "live", self.source, self.next_seq, end, self.events, RATE):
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

    def measure(self, parts: list[str], record_seconds: float) -> None:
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
    first: Week | None = None
    for millions in arguments.millions if parts else []:
        with scratch_directory() as scratch:
            home = arguments.keep or pathlib.Path(scratch)
            home.mkdir(exist_ok=True)
            with tempfile.TemporaryDirectory(dir=home) as work:
                week = Week(int(millions * 1e6), arguments.steps, pathlib.Path(work), report)
                week.prepare(home / f"week-{week.events}-{week.steps}")
                with running(VARVE, "serve", week.source, "--listen", week.server,
                             "--look-back", 1) as server:
                    assert server.stdout
                    server.stdout.readline()
                    week.measure(parts, arguments.record_for)
        if first is None:
            first = week
            continue
        for name, cost in week.costs.items():
            week.note(f"{name}, growth", cost.elapsed / first.costs[name].elapsed, "times")
            week.note(f"{name}, growth of processor time",
                      cost.processor / first.costs[name].processor, "times")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
