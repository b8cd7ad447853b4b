#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve` with a large backlog of 1 KB jobs, compared with huey on SQLite.

The backlog is filled without compaction. The server is then started with a retention, so that it
compacts the whole log at once, while one client enqueues and one worker runs a job at a time. The
slowest request includes a sync, so the slowest sync of a plain file in the same period is reported
too. Memory is the peak resident size. Starts are measured with the files in the page cache.

A second store shows what jobs that wait for one lock cost the jobs of other keys.
"""
import contextlib
import json
import multiprocessing
import os
import pathlib
import socket
import statistics
import struct
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import huey
from measure import VARVE, Report, options, scratch_directory

ARGUMENTS = {"text": "x" * 1000}
BUDGET = ("--backlog-bytes", "64G")
BATCH = 1000
LOCKED_JOBS = 100_000
PAUSE_SECONDS = 0.002


def frame(kind: str, fields: dict[str, Any]) -> bytes:
    text = json.dumps({"version": 1, "type": kind, "request_id": "r", **fields}).encode()
    return struct.pack(">I", len(text)) + text


class Connection:
    def __init__(self, store: pathlib.Path, capacity: int = 0) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(f"{store}.sock")
        self.input = self.socket.makefile("rb")
        self.ask("hello", mode="worker" if capacity else "client", runtime_id="bench",
                 max_concurrency=capacity)

    def receive(self) -> bytes:
        return self.input.read(struct.unpack(">I", self.input.read(4))[0])

    def ask(self, kind: str, times: int = 1, **fields: Any) -> None:
        self._exchange(frame(kind, fields) * times, times)

    def ask_all(self, kind: str, requests: Sequence[dict[str, Any]]) -> None:
        self._exchange(b"".join(frame(kind, fields) for fields in requests), len(requests))

    def _exchange(self, frames: bytes, count: int) -> None:
        self.socket.sendall(frames)
        for _ in range(count):
            assert b'"error"' not in (reply := self.receive()), reply


def seconds(call: Callable[..., object], *arguments: Any, **keywords: Any) -> float:
    began = time.monotonic()
    call(*arguments, **keywords)
    return time.monotonic() - began


def peak_mib(process_id: int) -> float:
    words = pathlib.Path(f"/proc/{process_id}/status").read_text(encoding="utf-8").split()
    return int(words[words.index("VmHWM:") + 1]) / 1024


@contextlib.contextmanager
def server(program: str, store: pathlib.Path, *more: str) -> Iterator[int]:
    with subprocess.Popen([program, "job", "serve", store, "--socket", f"{store}.sock", *more],
                          stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline()
        try:
            yield process.pid
        finally:
            process.terminate()


def start_seconds(program: str, store: pathlib.Path) -> float:
    """Until a worker is served."""
    began = time.monotonic()
    with server(program, store):
        Connection(store, 1)
        return time.monotonic() - began


def work_during_compaction(store: pathlib.Path, report: Report) -> None:
    (old_epoch,) = (store / "epochs").iterdir()
    with server(str(VARVE), store, "--retention", "1d", "--drain", "0", *BUDGET) as process_id, \
         open(f"{store}.probe", "wb", buffering=0) as probe:
        client, worker = Connection(store), Connection(store, 1)
        worker.ask("register_tasks", tasks=["send"])
        began, waits, syncs = time.monotonic(), [], []
        while old_epoch.exists() or len(list(old_epoch.parent.iterdir())) > 1:
            assert time.monotonic() < began + 1800, "the server does not compact"
            run = json.loads(worker.receive())
            waits.append(seconds(client.ask, "enqueue", task="send", args=ARGUMENTS))
            waits.append(seconds(worker.ask, "succeeded", execution_id=run["execution_id"],
                                 reservation_id=run["reservation_id"], result=1))
            probe.write(bytes(1000))
            syncs.append(seconds(os.fsync, probe.fileno()))
            time.sleep(PAUSE_SECONDS)
        report.note("compaction", time.monotonic() - began, "s")
        report.note("memory while compacting", peak_mib(process_id), "MiB")
        report.note("median request while compacting", statistics.median(waits) * 1000, "ms")
        report.note("slowest request while compacting", max(waits) * 1000, "ms")
        report.note("slowest sync of a plain file meanwhile", max(syncs) * 1000, "ms")


def seconds_per_locked_job(client: Connection, worker: Connection) -> float:
    def run_one(key: str) -> None:
        client.ask("enqueue", task="send", options={"lock": key})
        run = json.loads(worker.receive())
        worker.ask("succeeded", execution_id=run["execution_id"],
                   reservation_id=run["reservation_id"], result=1)

    return statistics.median(seconds(run_one, f"user-{number}") for number in range(BATCH))


def work_past_a_lock(store: pathlib.Path, report: Report) -> None:
    with server(str(VARVE), store, "--create", "--retention", "infinity", "--drain", "0"):
        client, worker = Connection(store), Connection(store, 2)
        worker.ask("register_tasks", tasks=["send"])
        client.ask("enqueue", task="send", options={"lock": "busy", "timeout": 86_400})
        worker.receive()
        without = seconds_per_locked_job(client, worker)
        for _ in range(LOCKED_JOBS // BATCH):
            client.ask("enqueue", BATCH, task="send", options={"lock": "busy"})
        report.note("a job's time while 100,000 wait for another lock, against none",
                    seconds_per_locked_job(client, worker) / without, "x")


def send(text: str) -> int:
    return len(text)


def huey_backlog(path: str, jobs: int) -> tuple[float, float]:
    """Its peak memory and its slowest enqueue."""
    queue = huey.SqliteHuey(filename=path, fsync=True)
    task = queue.task()(send)
    row = (queue.name, queue.serialize_task(task.s(**ARGUMENTS)))
    for _ in range(jobs // BATCH):
        with queue.storage.db(commit=True) as cursor:
            cursor.executemany("insert into task (queue, data) values (?, ?)", [row] * BATCH)
    waits = []
    for _ in range(BATCH):
        waits.append(seconds(task, **ARGUMENTS))
        assert queue.execute(queue.dequeue()) == len(ARGUMENTS["text"])
    return peak_mib(os.getpid()), max(waits)


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--jobs", type=int, default=1_000_000, help="at least 30,000")
    parser.add_argument("--baseline", help="another varve program, whose start is measured too")
    arguments = parser.parse_args()
    report = Report("job_backlog")
    with scratch_directory() as directory:
        store = pathlib.Path(directory, "jobs")
        subprocess.run([VARVE, "init", "--format", "tay", "--format-version", "2", store],
                       check=True, stdout=subprocess.DEVNULL)
        with server(str(VARVE), store, *BUDGET) as process_id:
            client = Connection(store)
            for _ in range(arguments.jobs // BATCH):
                client.ask("enqueue", BATCH, task="send", args=ARGUMENTS)
            report.note("memory", peak_mib(process_id), "MiB")
            report.note("job list --limit 10", 1000 * statistics.median(
                seconds(subprocess.check_output, [VARVE, "job", "list", store, "--limit", "10"])
                for _ in range(9)), "ms")
        work_past_a_lock(pathlib.Path(directory, "locked"), report)
        work_during_compaction(store, report)
        for name, program in ("start", str(VARVE)), ("start of the baseline", arguments.baseline):
            if program:
                report.note(name, statistics.median(
                    start_seconds(program, store) for _ in range(arguments.rounds)), "s")
    with scratch_directory() as directory, multiprocessing.get_context("spawn").Pool(1) as pool:
        memory, slowest = pool.apply(huey_backlog, (f"{directory}/huey.db", arguments.jobs))
    report.note("huey, memory", memory, "MiB")
    report.note("huey, slowest enqueue", slowest * 1000, "ms")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
