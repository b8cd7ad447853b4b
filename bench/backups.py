#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The interval, the share of one processor and the daily writes of `varve backup --follow`.

The backups go to a volume of XFS or ext4 in a loop device, whose counters give the writes, so this
needs root. A busy store gets 20 writes per second. The figures are projected from the processor
time and the writes of a few runs, and depend little on the machine's other work.
"""

import contextlib
import importlib
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from measure import VARVE, Report, options, scratch_directory

sys.path.append(str(pathlib.Path(__file__).parents[1] / "tests/repair"))
WRITERS = importlib.import_module("steady_writers").WRITERS

WRITES_PER_SECOND = 20
IDLE_INTERVAL_S = 300
IDLE_WATCH_S = 4
MAX_AWAITED_INTERVAL_S = 15  # after a longer one, a single run has to suffice
DAY_S = 86_400
SECTOR_BYTES = 512


class Spent(NamedTuple):
    processor_s: float
    written_bytes: int


@contextlib.contextmanager
def volume_of(file_system: str, scratch: pathlib.Path) -> Iterator[pathlib.Path]:
    image, volume = scratch / "image", scratch / "volume"
    volume.mkdir()
    image.touch()
    os.truncate(image, 1 << 30)
    # ext4 would otherwise fill its tables in the background.
    eager = ["-E", "lazy_itable_init=0,lazy_journal_init=0"] if file_system == "ext4" else []
    subprocess.run([f"mkfs.{file_system}", "-q", *eager, image], check=True)
    subprocess.run(["mount", "-o", "loop", image, volume], check=True)
    try:
        yield volume
    finally:
        subprocess.run(["umount", volume], check=True)


class Follower:
    def __init__(self, stack: contextlib.ExitStack, store: pathlib.Path,
                 volume: pathlib.Path) -> None:
        self.volume = volume
        self.process = stack.enter_context(subprocess.Popen(
            [VARVE, "backup", store, "--into", volume / "backups", "--follow", "--json"],
            stdout=subprocess.PIPE, text=True))
        stack.callback(self.process.terminate)

    def await_run(self) -> float:
        """Returns the wait that follows it."""
        assert self.process.stdout
        return float(json.loads(self.process.stdout.readline())["detail"]["interval_s"])

    def spent(self) -> Spent:
        clock = ~self.process.pid << 3 | 2  # as clock_getcpuclockid(3) makes it
        return Spent(time.clock_gettime(clock), written_to(self.volume))


def written_to(volume: pathlib.Path) -> int:
    device = volume.stat().st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[6]) * SECTOR_BYTES


def keep_writing(stack: contextlib.ExitStack, writer: Any) -> None:
    ended = threading.Event()

    def write() -> None:
        number = 0
        while not ended.wait(1 / WRITES_PER_SECOND):
            writer.write(number := number + 1)

    thread = threading.Thread(target=write)
    thread.start()
    stack.callback(thread.join)
    stack.callback(ended.set)


def note(report: Report, name: str, interval_s: float, run: Spent) -> None:
    period_s = interval_s + run.processor_s
    report.note(f"{name}, interval", interval_s, "s")
    report.note(f"{name}, processor", 100 * run.processor_s / period_s, "%")
    report.note(f"{name}, writes per day", run.written_bytes * DAY_S / period_s / 1e9, "GB")


def measure_busy(writer: Any, volume: pathlib.Path, rounds: int) -> tuple[float, Spent]:
    """The mean wait, and the mean cost of a run after the first."""
    with contextlib.ExitStack() as stack:
        keep_writing(stack, writer)
        follower = Follower(stack, writer.store, volume)
        follower.await_run()
        before, waits = follower.spent(), [follower.await_run()]
        while len(waits) < rounds and waits[-1] <= MAX_AWAITED_INTERVAL_S:
            waits.append(follower.await_run())
        after, runs = follower.spent(), len(waits)
    return sum(waits) / runs, Spent((after.processor_s - before.processor_s) / runs,
                                    (after.written_bytes - before.written_bytes) // runs)


def measure_idle(store: pathlib.Path, volume: pathlib.Path) -> Spent:
    """The cost of one run and of the checks until the next."""
    subprocess.run([VARVE, "backup", store, "--into", volume / "backups"], check=True,
                   stdout=subprocess.DEVNULL)
    subprocess.run(["sync", "-f", volume], check=True)
    before = written_to(volume)
    with contextlib.ExitStack() as stack:
        follower = Follower(stack, store, volume)
        follower.await_run()
        run = follower.spent()
        time.sleep(IDLE_WATCH_S)
        checks_s = (follower.spent().processor_s - run.processor_s) * IDLE_INTERVAL_S / IDLE_WATCH_S
    subprocess.run(["sync", "-f", volume], check=True)
    return Spent(run.processor_s + checks_s, written_to(volume) - before)


def main() -> None:
    chosen = options(__doc__).parse_args()
    report = Report("backups")
    if os.geteuid() != 0:
        print("skipped: mounting the volumes needs root")
        report.write(chosen.json)
        return
    if "VARVE_BENCH_MOUNTS" not in os.environ:
        os.execvpe("unshare", ["unshare", "-m", sys.executable, *sys.orig_argv[1:]],
                   {**os.environ, "VARVE_BENCH_MOUNTS": "1"})
    for kind, writer_of in WRITERS.items():
        for megabytes in 10, 100:
            for file_system in "xfs", "ext4":
                name = f"{kind} of {megabytes} MB on {file_system}"
                if chosen.only not in name:
                    continue
                with (scratch_directory() as scratch,
                      volume_of(file_system, pathlib.Path(scratch)) as volume):
                    writer = writer_of(VARVE, pathlib.Path(scratch, kind), megabytes)
                    note(report, f"{name}, busy", *measure_busy(writer, volume, chosen.rounds))
                    writer.close()
                    note(report, f"{name}, idle", IDLE_INTERVAL_S,
                         measure_idle(writer.store, volume))
    report.write(chosen.json)


if __name__ == "__main__":
    main()
