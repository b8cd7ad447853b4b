#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the project wants to reach, beside what the results of benchmarks say.

    bench/goals.py DIRECTORY

Reads the JSON files of bench/harness.hpp there; a goal whose work was not measured is left out. A
figure is the ratio of the medians of two contenders that took turns in one run."""
import json
import pathlib
import sys

# (benchmark, how its measurement's name begins, how it ends)
JSS = ("jss", "a segment", "1 thread")
FIND = ("jss-find", "a DID in", "")
ARENA_VERIFY = ("arena", "verify", "1 thread")
ARENA_PLAIN = ("arena", "append 100 B, not synced", "")
ARENA_SYNCED = ("arena", "append 100 B, synced each", "")
ARENA_OPEN = ("arena", "open after a crash", "")
TAY_CHECK = ("tay", "check a million jobs", "1 thread")
KLADDE_TEN = ("kladde", "transactions of 10 ", "no flush")
KLADDE_SMALL = ("kladde", "recover a journal", "1024 bytes")
KLADDE_LARGE = ("kladde", "recover a journal", "16384 bytes")
JOURNAL = "walk and replay in memory"
COPY = "pread + CRC-32C + copy into place"

# Work, goal, measurement, contender, what it is beside.
RATIOS = [
    ("cluster: two Dask workers, compared with one", 1.6,
     ("cluster", "Dask", ""), "2 workers", "1 worker"),
    ("jss: `record` with failover, compared with `append` of the same events", 0.7,
     ("record", "a million events", ""), "record, failover configured", "append, rows"),
    ("jss: scan of all columns, 1 thread, beside libzstd", 0.92,
     JSS, "scan, all columns", "libzstd"),
    ("jss: a DID in few blocks of 1 GB, beside the full scan", 100,
     FIND, "the rows of the DID", "the whole archive"),
    ("arena: `verify`, 1 thread, beside pread + LZ4 + CRC-32", 0.92,
     ARENA_VERIFY, "varve verify", "pread + LZ4 + CRC"),
    ("arena: append of 100 B, one write each, compared with LevelDB", 1,
     ARENA_PLAIN, "arena, each in the file when append returns", "LevelDB"),
    ("arena: append, synced each, beside append + `fdatasync`", 1.5,
     ARENA_SYNCED, "arena", "pwrite + fdatasync"),
    ("arena: the same beside SQLite's WAL", 1, ARENA_SYNCED, "arena", "SQLite, WAL"),
    *((f"arena: an outbox with a consumer process, batches of {batch}, compared with {peer}", 1,
       ("arena", "outbox with a consumer process", f"batches of {batch}"), "log, standalone", peer)
      for batch in (1, 100) for peer in ("SQLite, WAL", "LMDB")),
    ("arena: an outbox of 20 KB messages, compared with LMDB", 1,
     ("arena", "outbox of 20 KB messages", ""), "varve::Log", "LMDB"),
    ("arena: a writer's reads of recent records, compared with LMDB", 2,
     ("arena", "consensus log", "recent records"), "varve::Log", "LMDB"),
    ("arena: an aged log with a consumer, compared with a new one", 0.9,
     ("arena", "aged log", ""), "an aged log", "a new log"),
    *((f"arena: `varve::Log`, {kind} {batch}, compared with `Journal`", 0.95,
       ("arena", kind, ending), "varve::Log", journal)
      for batch in (1, 100)
      for kind, ending, journal in (
          ("outbox, batches of", f" {batch}, 0 waiting", "log, lazy drop"),
          ("outbox with a consumer process, batches of", f" {batch}", "log, standalone"))),
    ("arena: synced records of 1 MB, in processor time, compared with LMDB", 1 / 1.3,
     ("arena", "synced records of 1 MB", "processor time"), "varve::Log", "LMDB"),
    ("arena: unsynced appends while another thread syncs, compared with RocksDB", 1,
     ("arena", "unsynced appends of 100 B", ""), "varve::Log", "RocksDB"),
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
     TAY_CHECK, "records proven", "pread + CRC-32C"),
    ("tay: enqueue and complete, 8 workers, compared with SQLite's WAL", 2,
     ("tay_queue", "enqueue", ""), "JobStore", "SQLite WAL, one connection"),
    ("tay: the same compared with a connection per worker", 2,
     ("tay_queue", "enqueue", ""), "JobStore", "SQLite WAL, a connection per worker"),
    ("tay: compaction of 10,000 jobs, compared with a copy and sync", 0.2,
     ("tay_queue", "compact", ""), "JobStore::compact", "copy and sync"),
    ("kladde: transactions of 10 records, no flush, beside SQLite, sync off", 2,
     KLADDE_TEN, "kladde", "SQLite, synchronous=OFF"),
    ("kladde: the same beside LMDB, nosync", 1, KLADDE_TEN, "kladde", "LMDB, NOSYNC"),
    # The replay notes where the bytes are, and so does less than the bare loop, which copies them.
    ("kladde: replay of 1 GiB in writes of 1 KiB, compared with CRC-32C and a copy", 1,
     KLADDE_SMALL, JOURNAL, COPY),
    ("kladde: the same in writes of 16 KiB", 1, KLADDE_LARGE, JOURNAL, COPY),
]


# Work, goal, measurement, contender: events a second of one thread.
RATES = [("tay: replay, events a second a core", 3e6,
          ("tay", "replay a million jobs", "1 thread"), "recovery")]
# Work, most seconds, benchmark, name of the note.
TIMES = [("tay: a job store of 10,000 jobs opens in", 0.1,
          "tay", "JobStore::open of 10,000 jobs takes"),
         ("tay: a job store of a million jobs opens in", 3,
          "tay", "JobStore::open of a million jobs takes")]
# Benchmark, name of the note, its highest acceptable value, unit.
CEILINGS = [
    *(("kladde_map", f"{work}, time over the faster LMDB's", 1, "times")
      for work in ("random inserts", "ascending inserts", "300,000 string pairs",
                   "random overwrites", "half reads, half overwrites", "random erases",
                   "100,000 rollbacks of one put")),
    *(("kladde_map", f"synced commits of {what}, time over the faster LMDB's", 0.67, "times")
      for what in ("one string", "100 strings", "ten large values")),
    *(("kladde_map", f"processor time, {keys} integers, longest commit over LMDB WRITEMAP", 4,
       "times") for keys in ("a million", "ten million")),
    *(("kladde_map", f"processor time, a million structs, {what} over LMDB WRITEMAP", most, "times")
      for what, most in (("total", 1.2), ("longest commit", 4))),
    *(("kladde_save", f"{row}, 30 MB, time over cereal's", most, "times")
      for row, most in (("save one float", 0.2), ("insert at the front", 0.2),
                        ("erase at the front", 0.2), ("change an alternative", 0.2),
                        ("every cell moves", 1.5), ("one entry of an unordered_map", 1.5),
                        ("create", 2.5), ("open and get", 1.5))),
    ("kladde_save", "new file over cereal's, 30 MB", 1.15, "times"),
    *(("cids", f"{command}, {path}, over one CID at a time", most, "times")
      for command, most in (("cat", 0.7), ("CSV", 0.75)) for path in ("avx512", "avx2")),
    ("kladde_map", "processor time, strings after aging, total over LMDB WRITEMAP", 1, "times"),
    ("kladde_map", "processor time, large values, total over writing twice", 1.3, "times"),
    ("kladde_map", "aged strings, that of the worst commit over LMDB WRITEMAP", 5, "times"),
    ("kladde_map", "300000 aged pairs, peak memory", 4, "times the data"),
    ("kladde_map", "ten million overwrites, longest commit", 250, "ms"),
    ("kladde_map", "ten million overwrites, last million over first", 1.3, "times"),
    *(("kladde_map", f"opening {kind}, over reading and checksumming", 3, "times")
      for kind in ("integers", "strings")),
    *(("kladde_map", f"a million string pairs, peak memory {work}", 4, "times the data")
      for work in ("writing", "opening")),
    *(("tay_queue", f"insert without a sync, {how}, processor time over SQLite's", 1, "times")
      for how in ("singly", "batched")),
    ("tay_queue", "memory of a queue filled by insert_all, over the same queue reopened", 1.35,
     "times"),
    ("tay_queue", "aged queue, search of errors, time over SQLite's", 2, "times"),
    ("tay_queue", "aged queue, slowest enqueue during searches of errors", 20, "ms"),
    ("cluster", "peak memory of a worker", 512, "MiB"),
    ("job_server", "time per job, of huey's", 0.5, "times"),
    ("job_tasks", "time per job in threads, of huey's", 0.5, "times"),
    ("job_tasks", "time per job in processes, of huey's", 0.5, "times"),
    ("job_tasks", "time per job in remote threads, of local ones", 2, "times"),
    ("job_tasks", "time per job in remote processes, of local ones", 2, "times"),
    ("job_tasks", "time per job with the paused queue", 1.1, "times"),
    ("job_tasks", "time per job in a chain, of huey's", 0.5, "times"),
    ("job_tasks", "time per job in a fan-in, of huey's", 0.5, "times"),
    ("job_tasks", "time per job in a chain of ten times the size", 1.2, "times"),
    ("job_tasks", "time per job in a fan-in of ten times the size", 1.2, "times"),
    ("job_tasks", "time per job with the waiting dependents", 1.1, "times"),
    ("job_tasks", "1,000 async jobs that each wait a second", 5, "s"),
    ("job_tasks", "processor time of an enqueue, of huey's", 0.8, "times"),
    ("job_tasks", "processor time of an idle queue, of huey's", 1, "times"),
    ("job_tasks", "varve, processor time of an import", 60, "ms"),
    ("job_tasks", "job list of the paused queue", 250, "MiB"),
    ("job_server", "from enqueue to start on an idle queue", 5, "ms"),
    ("record", "peak memory, 20 million events", 128, "MiB"),
    ("record", "peak memory, growth over ten times the run", 1.05, "times"),
    ("lookups", "the newest 50 posts, with an index", 0.05, "archives"),
    ("lookups", "the newest 2,000 posts, with an index, bytes of that with hidden accounts", 2,
     "times"),
    *(("lookups", f"{scan}, {state}, processor time of that with hidden accounts", 1.15, "times")
      for scan in ("a count of the posts", "the posts' texts", "a count of the state")
      for state in ("without an index", "with an index")),
    *(("lookups", f"a post and the profile of {who} author, duckdb, with an index", 0.1, "archives")
      for who in ("an ordinary", "the busiest")),
    *(("live_queries", f"10m, {name}, {figure}", most, unit)
      for name in ("a post's likes", "an account's followers")
      for figure, most, unit in (("most read", 0.01, "archives"),
                                 ("of DuckDB on Parquet", 1, "times"))),
    *(("live_queries", f"{whose} with {count} references, {way}, of that without the index", 1.15,
       "times")
      for whose in ("a post", "an account") for count in ("10", "1,000", "20,000")
      for way in ("sqlite", "duckdb", "newest first")),
    ("live_queries", "10m, a whole live table, of its log", 1.8, "times"),
    ("live_queries", "10m, a whole live table, scratch", 0, "MB"),
    ("live_queries", "10m, events by collection and hour, of the earlier release", 0.65, "times"),
    ("live_queries", "10m, index, of the archive", 3.5, "%"),
    ("queries", "mean of sql --engine duckdb", 1.2, "times libzstd"),
    ("queries", "mean of the extension", 1.2, "times libzstd"),
    ("queries", "export to Parquet", 7, "times libzstd"),
    ("commands", "state", 4.5, "times libzstd"),
    ("commands", "state, of DuckDB's time", 1, "times"),
    ("commands", "state, peak memory", 256, "MiB"),
    ("commands", "state of 20m, peak memory", 256, "MiB"),
    ("commands", "state of 2m, scratch", 1.5, "per archive byte"),
    ("commands", "state of 20m, scratch", 1.5, "per archive byte"),
    ("commands", "state, processor time from 200k to 2m", 12, "times"),
    ("commands", "state, processor time from 2m to 20m", 12, "times"),
    ("commands", "diff with a copy", 2, "times libzstd"),
    ("commands", "diff with a copy, peak memory", 256, "MiB"),
    ("commands", "append", 6, "times libzstd"),
    ("commands", "state --payload none of 2m, scratch", 0.6, "per archive byte"),
    ("commands", "export --to csv, one thread, of libzstd's processor time", 2.6, "times"),
    ("commands", "cat, one thread", 2.5, "times libzstd"),
    ("commands", "verify, one thread, of libzstd's processor time", 1.4, "times"),
    ("first_content", "archive, share of the allowed time", 1, "times"),
    ("first_content", "queue, share of the allowed time", 1, "times"),
    ("week", "100m, service, longest lag", 2, "s"),
    ("week", "100m, compaction, peak memory", 512, "MiB"),
    ("week", "100m, restart", 2, "s"),
    ("week", "100m, compaction, of libzstd's time", 2, "times"),
    ("week", "100m, compaction, old files read", 1.3, "archives"),
    ("week", "100m, newest 50 posts", 0.3, "s"),
    ("week", "100m, one URI", 1, "s"),
    ("week", "100m, follow --from now", 0.5, "s"),
    ("week", "100m, dataset increment with nothing new", 0.5, "s"),
    *(("week", f"100m, {name}, growth of processor time", 12, "times")
      for name in ("verify", "state", "compaction")),
    *(("week", f"{millions}m, {name}", most, unit) for millions in (30, 300)
      for name, most, unit in (("any URI", 0.5, "s"), ("any account's newest 50 posts", 1, "s"),
                               ("100 posts of any thread", 1, "s"),
                               ("index, of the disk", 3.5, "%"),
                               ("the service with an index, more processor time", 10, "%"),
                               ("the service with an index, more memory", 64, "MiB"))),
    ("week", "10m, a night's backup with reuse, most", 0.2, "archives"),
    *(("follow", f"{name}, the long log's share", 1.25, "times")
      for name in ("arena", "kladde", "tay", "jss")),
]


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
    for work, goal, where, ours in RATES:
        for value in results.rates((where, ours)):
            yield work, f"{goal / 1e6:g} million", f"{value / 1e6:.3g} million", value >= goal
    for work, most, bench, name in TIMES:
        for value in results.notes(bench, name):
            yield work, f"{most:g} s", f"{value:.2g} s", value <= most
    for bench, name, most, unit in CEILINGS:
        for value in results.notes(bench, name):
            yield f"{bench}: {name}", f"{most:g} {unit}", f"{value:.3g}", value <= most


def main():
    found = list(rows(Results(sys.argv[1])))
    if found:
        print("\n### goals\n\n| work | goal | figure | |\n|---|---|---|---|")
        for work, goal, figure, reached in sorted(found, key=lambda row: row[0].split(":")[0]):
            print(f"| {work} | {goal} | {figure} | {'' if reached else 'missed'} |")


if __name__ == "__main__":
    main()
