#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Whole commands on a jss archive, as multiples of the time that libzstd needs for its blocks.

The contenders take turns, and each figure is the median of the rounds. The archives are in
VARVE_BENCH_DATA (see commands.data); one that is missing is left out. Runs in the Python of
scripts/data-python, which has DuckDB.
"""
import contextlib
import ctypes
import dataclasses
import os
import pathlib
import shutil
import statistics
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

from measure import VARVE, Report, options, scratch_directory

DATA = pathlib.Path(os.environ.get("VARVE_BENCH_DATA", "."))
BARE = "libzstd, one thread"
BARE_CPU = "libzstd, one thread, processor time"
NO_PAYLOAD = "state --payload none"
APPEND_LIMIT = "libzstd, compressing the appended blocks"
LEVEL = 3  # jss::k_compression_level
DUCKDB = "DuckDB, the fold of an Arrow table in memory"
# The same live records in the same order. Reading the table is not timed, and nothing is rendered.
DUCKDB_FOLD = """
import sys, time, duckdb, pyarrow
log = pyarrow.ipc.open_stream(sys.argv[1]).read_all()
database = duckdb.connect()
database.sql('set enable_progress_bar = false')
begin = time.perf_counter()
state = database.sql('''
  with ends as (select did, max(seq) as seq from log where kind = 'sync' or (kind = 'account'
                  and contains(hex(payload), hex(encode('fstatusgdeleted')))) group by did),
       newest as (select max(seq) as seq from log
                  where kind in ('create', 'update', 'delete', 'create_resync')
                  group by did, collection, rkey)
  select log.did, collection, rkey, rev, payload, log.seq
  from log semi join newest using (seq) left join ends using (did)
  where kind <> 'delete' and log.seq > coalesce(ends.seq, 0)
  order by 1, 2, 3''').to_arrow_table()
print(time.perf_counter() - begin, state.num_rows)
"""


@dataclasses.dataclass
class Usage:
    wall: float
    cpu: float = 0
    peak_mib: float = 0
    scratch_bytes: int = 0


def frames(archive: pathlib.Path) -> Iterator[bytes]:
    """The compressed blocks of the sealed segments."""
    for segment in sorted(archive.glob("*.jss")):
        with segment.open("rb") as file:
            (blocks,) = struct.unpack_from("<I", file.read(256), 14)
            for _ in range(blocks):
                yield file.read(struct.unpack("<Q", file.read(8))[0])


def bare_zstd(archive: pathlib.Path, clock: Callable[[], float] = time.perf_counter) -> Usage:
    """Decompresses every block of the sealed segments into one buffer. Reading is not timed."""
    zstd = ctypes.CDLL("libzstd.so.1")
    zstd.ZSTD_createDCtx.restype = ctypes.c_void_p
    context = ctypes.c_void_p(zstd.ZSTD_createDCtx())
    body = ctypes.create_string_buffer(8 << 20)
    seconds = 0.0
    for frame in frames(archive):
        begin = clock()
        size = zstd.ZSTD_decompressDCtx(context, body, ctypes.c_size_t(len(body)), frame,
                                        ctypes.c_size_t(len(frame)))
        seconds += clock() - begin
        if size < 0:
            sys.exit(f"{archive}: a block does not decompress")
    zstd.ZSTD_freeDCtx(context)
    return Usage(seconds)


def bare_compression(archive: pathlib.Path) -> Usage:
    """Compresses the archive's blocks again as Varve does. Only that processor time counts."""
    varve("seal", archive)
    zstd = ctypes.CDLL("libzstd.so.1")
    zstd.ZSTD_createCCtx.restype = ctypes.c_void_p
    context = ctypes.c_void_p(zstd.ZSTD_createCCtx())
    zstd.ZSTD_CCtx_setParameter(context, 100, LEVEL)  # ZSTD_c_compressionLevel
    zstd.ZSTD_CCtx_setParameter(context, 201, 1)  # ZSTD_c_checksumFlag
    room = ctypes.c_size_t(8 << 20)
    body, again = (ctypes.create_string_buffer(room.value) for _ in range(2))
    seconds = 0.0
    for frame in frames(archive):
        size = zstd.ZSTD_decompress(body, room, frame, ctypes.c_size_t(len(frame)))
        begin = time.process_time()
        size = zstd.ZSTD_compress2(context, again, room, body, ctypes.c_size_t(max(size, 0)))
        seconds += time.process_time() - begin
        if ctypes.string_at(again, max(size, 0)) != frame:
            sys.exit(f"{archive}: libzstd does not produce the blocks that Varve wrote")
    zstd.ZSTD_freeCCtx(context)
    return Usage(seconds, seconds)


def scratch_bytes(pid: int) -> int:
    """The disk space of the unnamed files that a process has open."""
    with contextlib.suppress(OSError):
        files = [link.stat() for link in pathlib.Path(f"/proc/{pid}/fd").iterdir()]
        return sum(file.st_blocks * 512 for file in files if file.st_nlink == 0)
    return 0


def varve(*words: str | pathlib.Path, watch_scratch: bool = False) -> Usage:
    """Runs a command with its output discarded."""
    begin = time.perf_counter()
    with subprocess.Popen([VARVE, *words], stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as process:
        scratch = 0
        while not (ended := os.wait4(process.pid, os.WNOHANG if watch_scratch else 0))[0]:
            scratch = max(scratch, scratch_bytes(process.pid))
            time.sleep(0.01)
    if ended[1] != 0:
        sys.exit(f"varve {' '.join(map(str, words))} failed")
    usage = ended[2]
    return Usage(time.perf_counter() - begin, usage.ru_utime + usage.ru_stime,
                 usage.ru_maxrss / 1024, scratch)


def duckdb_fold(archive: pathlib.Path, scratch: pathlib.Path) -> Callable[[], Usage]:
    table = scratch / "log.arrow"
    varve("export", archive, "--to", "arrow", "-o", table,
          "--columns", "seq,kind,did,collection,rkey,rev,payload")
    rows = subprocess.check_output(
        [VARVE, "sql", "--csv", "--include-hidden", archive, "select count(*) from state"])

    def fold() -> Usage:
        answer = subprocess.check_output([sys.executable, "-c", DUCKDB_FOLD, table])
        seconds, folded = answer.split()
        if folded != rows.split()[-1]:
            sys.exit("DuckDB and Varve disagree about the number of live records")
        return Usage(float(seconds))
    return fold


def contenders(archive: pathlib.Path, scratch: pathlib.Path,
               only: str) -> dict[str, Callable[[], Usage]]:
    def append() -> Usage:
        if not (scratch / "log.jsonl").exists():
            varve("export", archive, "--to", "jsonl", "-o", scratch / "log.jsonl")
        shutil.rmtree(scratch / "appended", ignore_errors=True)
        varve("init", "--format", "jss", scratch / "appended")
        return varve("append", scratch / "appended", scratch / "log.jsonl")

    def diff() -> Usage:
        if not (scratch / "copy").exists():
            shutil.copytree(archive, scratch / "copy")
            os.sync()
        return varve("diff", archive, scratch / "copy")

    every = {
        "state": lambda: varve("state", archive),
        "state --unordered": lambda: varve("state", "--unordered", archive),
        NO_PAYLOAD: lambda: varve("state", "--payload", "none", archive, watch_scratch=True),
        "state --limit 10": lambda: varve("state", "--limit", "10", archive),
        "state --partition 0/8": lambda: varve("state", "--partition", "0/8", archive),
        "diff with a copy": diff,
        "append": append,
        "export --to csv, one thread": lambda: varve("export", "--to", "csv", "--threads", "1",
                                                     archive),
        "cat, one thread": lambda: varve("cat", "--threads", "1", archive),
        "verify, one thread": lambda: varve("verify", "--threads", "1", archive),
    }
    chosen: dict[str, Callable[[], Usage]] = {BARE: lambda: bare_zstd(archive)}
    chosen.update({name: run for name, run in every.items() if only in name})
    if any(name.endswith("one thread") for name in chosen if name != BARE):
        chosen[BARE_CPU] = lambda: bare_zstd(archive, time.process_time)
    if "append" in chosen:
        chosen[APPEND_LIMIT] = lambda: bare_compression(scratch / "appended")
    if "state" in chosen:
        chosen[DUCKDB] = duckdb_fold(archive, scratch)
    return chosen


def note_growth(report: Report, cpu_seconds: float) -> None:
    """Scratch space, and processor time for ten times the events."""
    for size in ("2m", "20m"):
        if (archive := DATA / size).exists():
            total = sum(file.stat().st_size for file in archive.iterdir())
            usage = varve("state", archive, watch_scratch=True)
            report.note(f"state of {size}, scratch", usage.scratch_bytes / total,
                        "per archive byte")
            if size == "20m":
                report.note("state of 20m, peak memory", usage.peak_mib, "MiB")
                report.note("state, processor time from 2m to 20m", usage.cpu / cpu_seconds,
                            "times")
            else:
                usage = varve("state", "--unordered", archive, watch_scratch=True)
                report.note("state --unordered of 2m, scratch", usage.scratch_bytes / total,
                            "per archive byte")
    small = statistics.median(varve("state", DATA / "200k").cpu for _ in range(5))
    report.note("state, processor time from 200k to 2m", cpu_seconds / small, "times")


def main() -> None:
    arguments = options(__doc__).parse_args()
    report = Report("commands")
    with scratch_directory() as scratch:
        chosen = contenders(DATA / "2m", pathlib.Path(scratch), arguments.only)
        rounds = [{name: run() for name, run in chosen.items()} for _ in range(arguments.rounds)]
    print("| command | seconds | times libzstd | least..most | processor seconds | peak MiB |")
    print("|---|---|---|---|---|---|")
    for name in chosen:
        ratios = [one[name].wall / one[BARE].wall for one in rounds]
        wall, cpu, peak = (statistics.median(getattr(one[name], field) for one in rounds)
                           for field in ("wall", "cpu", "peak_mib"))
        print(f"| {name} | {wall:.2f} | {statistics.median(ratios):.2f} | "
              f"{min(ratios):.2f}..{max(ratios):.2f} | {cpu:.2f} | {peak:.0f} |")
        report.notes += [{"name": name, "value": statistics.median(ratios), "unit": "times"},
                         {"name": f"{name}, peak memory", "value": peak, "unit": "MiB"}]
    print()
    for name in chosen:
        if name.endswith("one thread") and name != BARE:
            report.note(f"{name}, of libzstd's processor time",
                        statistics.median(one[name].cpu / one[BARE_CPU].wall for one in rounds),
                        "times")
    if NO_PAYLOAD in chosen:
        total = sum(file.stat().st_size for file in (DATA / "2m").iterdir())
        report.note(f"{NO_PAYLOAD} of 2m, scratch",
                    max(one[NO_PAYLOAD].scratch_bytes for one in rounds) / total,
                    "per archive byte")
    if APPEND_LIMIT in chosen:
        report.note("append, of libzstd's processor time",
                    statistics.median(one["append"].cpu / one[APPEND_LIMIT].cpu for one in rounds),
                    "times")
    if DUCKDB in chosen:
        report.note("state, of DuckDB's time",
                    statistics.median(one["state"].wall / one[DUCKDB].wall for one in rounds),
                    "times")
    if "state" in chosen:
        note_growth(report, statistics.median(one["state"].cpu for one in rounds))
    report.write(arguments.json)


if __name__ == "__main__":
    main()
