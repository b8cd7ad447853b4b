#!/usr/bin/python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the project wants to reach, beside what the results of benchmarks say.

    bench/goals.py DIRECTORY

Reads the JSON files of bench/harness.hpp there; a goal whose work was not measured is left out. A
figure is the ratio of the medians of two contenders that took turns in one run."""
import json
import pathlib
import sys

# (benchmark, how its measurement's name begins, how it ends)
JSS = ("jss", "a segment", "1 thread"), ("jss", "a segment", "2 threads")
FIND = ("jss-find", "a DID in", "")
ARENA_VERIFY = ("arena", "verify", "1 thread"), ("arena", "verify", "2 threads")
ARENA_PLAIN = ("arena", "append 100 B, not synced", "")
ARENA_SYNCED = ("arena", "append 100 B, synced each", "")
ARENA_CALLERS = ("arena", "append 100 B, 100 callers", "")
ARENA_OPEN = ("arena", "open after a crash", "")
TAY_CHECK = (("tay", "check a million jobs", "1 thread"),
             ("tay", "check a million jobs", "second core"))
TAY_CALLERS = ("tay", "insert jobs, 100 callers", "")
KLADDE_TEN = ("kladde", "transactions of 10 ", "no flush")
KLADDE_SMALL = ("kladde", "recover a journal", "1024 bytes")
KLADDE_LARGE = ("kladde", "recover a journal", "16384 bytes")
KLADDE_PAGES = ("kladde", "verify the pages", "")
JOURNAL, PAGES = "walk and replay in memory", "every page in use checked"
COPY = "pread + CRC-32C + copy into place"
BUFFERED = "arena, with a buffer of 256 KiB"

# Work, goal, measurement, contender, what it is beside.
RATIOS = [
    ("jss: `record`, compared with `append` of the same events", 0.5,
     ("record", "a million events", ""), "record", "append, rows"),
    ("jss: scan of all columns, 1 thread, beside libzstd", 0.92,
     JSS[0], "scan, all columns", "libzstd"),
    ("jss: `cat` as JSON, 1 thread, beside libzstd", 0.35, JSS[0], "cat", "libzstd"),
    ("jss: a DID in few blocks of 1 GB, beside the full scan", 100,
     FIND, "the rows of the DID", "the whole archive"),
    ("arena: `verify`, 1 thread, beside pread + LZ4 + CRC-32", 0.92,
     ARENA_VERIFY[0], "varve verify", "pread + LZ4 + CRC"),
    ("arena: append of 100 B, not synced, beside LevelDB's log", 3,
     ARENA_PLAIN, BUFFERED, "LevelDB"),
    ("arena: the same beside a bare `pwrite` a record", 1.8,
     ARENA_PLAIN, BUFFERED, "pwrite of each payload"),
    ("arena: append, synced each, beside append + `fdatasync`", 1.5,
     ARENA_SYNCED, "arena", "pwrite + fdatasync"),
    ("arena: the same beside SQLite's WAL", 1, ARENA_SYNCED, "arena", "SQLite, WAL"),
    ("arena: 100 callers, synced, beside SQLite with 100 a transaction", 1,
     ARENA_CALLERS, "arena", "SQLite, WAL, one caller, 100 a transaction"),
    ("arena: opening after a crash, a million records, beside LevelDB", 1,
     ARENA_OPEN, "arena, to append", "LevelDB"),
    ("arena: read at a position, 100,000 records, compared with `pread`", 0.33,
     ("arena", "read at a position among 100000 records", ""), "LogReader::read",
     "pread of the frame"),
    ("arena: the same among 10 million records", 0.33,
     ("arena", "read at a position among 10000000 records", ""), "LogReader::read",
     "pread of the frame"),
    ("arena: `state` of binary payloads, compared with their JSON twins", 1,
     ("arena", "state of 20,000 documents", ""), "HMS-TXN-3", "HMS-TXN-2"),
    ("tay: every record proven, 1 thread, beside pread + CRC-32C", 0.9,
     TAY_CHECK[0], "records proven", "pread + CRC-32C"),
    ("tay: 100 callers, synced, beside one", 50,
     TAY_CALLERS, "JobStore, all callers", "JobStore, one caller"),
    ("tay: enqueue and complete, 8 workers, compared with SQLite's WAL", 2,
     ("tay_queue", "enqueue", ""), "JobStore", "SQLite WAL, one connection"),
    ("tay: the same compared with a connection per worker", 2,
     ("tay_queue", "enqueue", ""), "JobStore", "SQLite WAL, a connection per worker"),
    ("tay: compaction of 10,000 jobs, compared with a copy and sync", 0.2,
     ("tay_queue", "compact", ""), "JobStore::compact", "copy and sync"),
    ("kladde: transactions of 10 records, no flush, beside SQLite, sync off", 2,
     KLADDE_TEN, "kladde", "SQLite, synchronous=OFF"),
    ("kladde: the same beside LMDB, nosync", 1, KLADDE_TEN, "kladde", "LMDB, NOSYNC"),
    ("kladde: recovery of 1 GiB in writes of 1 KiB, beside CRC-32C and the copy", 0.7,
     KLADDE_SMALL, JOURNAL, COPY),
    ("kladde: the same in writes of 16 KiB", 0.7, KLADDE_LARGE, JOURNAL, COPY),
    *((f"kladde: map {work} at one million keys, compared with {other}", goal,
       ("kladde_map", f"map {work}, {kind}", ""), "varve", other)
      for work in ("inserts", "lookups")
      for kind, other, goal in (("peers", "LMDB", 1), ("peers", "SQLite", 2),
                                ("growth", "varve, 100,000 keys", 0.67))),
    ("kladde: `find_all` at one million keys, compared with 100,000", 0.67,
     ("kladde_map", "map lookups in batches", ""), "varve, find_all",
     "varve, find_all, 100,000 keys"),
]


def gain_in(where, ours, bare):
    """The contenders of a measurement that has them with one thread and with two."""
    return [(where, ours), (where, f"{ours}, 2 threads"),
            (where, bare), (where, f"{bare}, 2 threads")]


# Work, then (measurement, contender) for Varve on one and two threads and the same for the bare
# calls.
GAINS = [
    ("jss: scan", (JSS[0], "scan, all columns"), (JSS[1], "scan, all columns"),
     (JSS[0], "libzstd"), (JSS[1], "libzstd")),
    ("arena: `verify`", (ARENA_VERIFY[1], "varve verify, 1 thread"),
     (ARENA_VERIFY[1], "varve verify"), (ARENA_VERIFY[1], "pread + LZ4 + CRC, 1 thread"),
     (ARENA_VERIFY[1], "pread + LZ4 + CRC")),
    ("tay: every record proven", (TAY_CHECK[1], "records proven, 1 thread"),
     (TAY_CHECK[1], "records proven, 2 threads"), (TAY_CHECK[1], "pread + CRC-32C, 1 thread"),
     (TAY_CHECK[1], "pread + CRC-32C, 2 threads")),
    ("kladde: journal, writes of 1 KiB", *gain_in(KLADDE_SMALL, JOURNAL, COPY)),
    ("kladde: journal, writes of 16 KiB", *gain_in(KLADDE_LARGE, JOURNAL, COPY)),
    ("kladde: pages", *gain_in(KLADDE_PAGES, PAGES, "pread + CRC-32C")),
]
# Work, goal, measurement, contender: events a second of one thread.
RATES = [("tay: replay, events a second a core", 3e6,
          ("tay", "replay a million jobs", "1 thread"), "recovery")]
# Work, most seconds, benchmark, name of the note.
TIMES = [("tay: a job store of 10,000 jobs opens in", 0.1,
          "tay", "JobStore::open of 10,000 jobs takes"),
         ("tay: a job store of a million jobs opens in", 3,
          "tay", "JobStore::open of a million jobs takes")]


class Results:
    def __init__(self, directory):
        files = pathlib.Path(directory).glob("*.json")
        self.all = {path.stem: json.loads(path.read_text(encoding="utf-8")) for path in files}

    def rates(self, *places):
        """Median work a second of each (measurement, contender); none if one was not measured."""
        out = []
        for (bench, begins, ends), contender in places:
            measurements = self.all.get(bench, {}).get("measurements", [])
            out += [row["median_per_s"] for one in measurements
                    if one["name"].startswith(begins) and one["name"].endswith(ends)
                    for row in one["contenders"] if row["contender"] == contender][:1]
        return out if len(out) == len(places) else []

    def notes(self, bench, name):
        """The values of that note: one, or none if it was not measured."""
        return [note["value"] for note in self.all.get(bench, {}).get("notes", [])
                if note["name"] == name][:1]


def rows(results):
    """(work, goal, figure, reached) of what was measured."""
    for work, goal, where, ours, other in RATIOS:
        if found := results.rates((where, ours), (where, other)):
            value = found[0] / found[1]
            yield work, f"{goal:g}", f"{value:.3g}", value >= goal
    for work, *places in GAINS:
        if found := results.rates(*places):
            gain, bare = found[1] / found[0], found[3] / found[2]
            yield (f"{work}, the second core, beside what the bare calls gain", "0.95",
                   f"{gain / bare:.2f} ({gain:.2f} of {bare:.2f} times)", gain / bare >= 0.95)
    for work, goal, where, ours in RATES:
        for value in results.rates((where, ours)):
            yield work, f"{goal / 1e6:g} million", f"{value / 1e6:.3g} million", value >= goal
    for work, most, bench, name in TIMES:
        for value in results.notes(bench, name):
            yield work, f"{most:g} s", f"{value:.2g} s", value <= most


def main():
    found = list(rows(Results(sys.argv[1])))
    if found:
        print("\n### goals\n\n| work | goal | figure | |\n|---|---|---|---|")
        for work, goal, figure, reached in sorted(found, key=lambda row: row[0].split(":")[0]):
            print(f"| {work} | {goal} | {figure} | {'' if reached else 'missed'} |")


if __name__ == "__main__":
    main()
