#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve` with tay-client, compared with huey on SQLite.

Four processes enqueue, each waiting for one acknowledgement at a time, and two processes run the
jobs and store their results. Both queues sync before they acknowledge. The clock runs from the
first enqueue until every result is stored. A tay-client worker takes up to --capacity jobs at once;
a huey worker takes one, and polls an empty queue every millisecond.
"""
import asyncio
import contextlib
import multiprocessing
import pathlib
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from multiprocessing.synchronize import Barrier
from typing import Any

import huey
import tay
from measure import VARVE, Report, options, scratch_directory

PRODUCERS = 4
WORKERS = 2
ARGUMENTS = {"to": "ada@example.org", "order": 918}
POLL_SECONDS = 0.02
IDLE_SAMPLES = 200


def send(to: str, order: int) -> str:
    return f"{to} {order}"


@contextlib.contextmanager
def processes(*calls: tuple[Callable[..., None], tuple[Any, ...]]) -> Iterator[None]:
    started = [multiprocessing.Process(target=call, args=arguments) for call, arguments in calls]
    for process in started:
        process.start()
    try:
        yield
    finally:
        for process in started:
            process.kill()
            process.join()


@contextlib.contextmanager
def server(directory: pathlib.Path) -> Iterator[str]:
    store, socket = directory / "jobs", str(directory / "jobs.sock")
    subprocess.run([VARVE, "init", "--format", "tay", "--format-version", "2", "--retention", "1d",
                    store], check=True, stdout=subprocess.DEVNULL)
    with subprocess.Popen([VARVE, "job", "serve", store, "--socket", socket],
                          stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline()
        try:
            yield socket
        finally:
            process.terminate()


def tay_producer(socket: str, jobs: int, start: Barrier) -> None:
    async def produce() -> None:
        async with tay.Tay(mode="client", socket_path=socket) as client:
            start.wait()
            for _ in range(jobs):
                await client.enqueue("send", ARGUMENTS)

    asyncio.run(produce())


def tay_worker(socket: str, capacity: int, start: Barrier) -> None:
    async def send_async(to: str, order: int) -> str:
        return send(to, order)

    async def age(since: float) -> float:
        return time.monotonic() - since

    async def work() -> None:
        worker = tay.Tay(mode="worker", socket_path=socket, capacity=capacity)
        worker.task(send_async, name="send")
        worker.task(age, name="age")
        async with worker:
            start.wait()
            await asyncio.Event().wait()

    asyncio.run(work())


def varve_seconds(directory: pathlib.Path, jobs: int, capacity: int) -> float:
    async def watch(socket: str) -> float:
        async with tay.Tay(mode="client", socket_path=socket) as client:
            start.wait()
            began = time.monotonic()
            # The SDK has no method for this request of Varve's.
            while (await client._request("counts", {}))["counts"]["completed"] < jobs * PRODUCERS:
                await asyncio.sleep(POLL_SECONDS)
            return time.monotonic() - began

    start = multiprocessing.Barrier(PRODUCERS + WORKERS + 1)
    with server(directory) as socket, \
         processes(*[(tay_producer, (socket, jobs, start))] * PRODUCERS,
                   *[(tay_worker, (socket, capacity, start))] * WORKERS):
        return asyncio.run(watch(socket))


def idle_latency_seconds(directory: pathlib.Path) -> float:
    async def sample(socket: str) -> float:
        async with tay.Tay(mode="client", socket_path=socket) as client:
            start.wait()
            jobs = []
            for _ in range(IDLE_SAMPLES):
                jobs.append(await client.enqueue("age", {"since": time.monotonic()}))
                await asyncio.sleep(POLL_SECONDS)
            while await jobs[-1].status() != "completed":
                await asyncio.sleep(POLL_SECONDS)
            return float(statistics.median([await job.result() for job in jobs]))

    start = multiprocessing.Barrier(2)
    with server(directory) as socket, processes((tay_worker, (socket, 1, start))):
        return asyncio.run(sample(socket))


def huey_queue(directory: pathlib.Path) -> tuple[Any, Any]:
    queue = huey.SqliteHuey(filename=str(directory / "huey.db"), fsync=True, timeout=600)
    return queue, queue.task()(send)


def huey_producer(directory: pathlib.Path, jobs: int, start: Barrier) -> None:
    _, task = huey_queue(directory)
    start.wait()
    for _ in range(jobs):
        task(**ARGUMENTS)


def huey_worker(directory: pathlib.Path, start: Barrier) -> None:
    queue, _ = huey_queue(directory)
    start.wait()
    while True:
        if (task := queue.dequeue()) is None:
            time.sleep(0.001)
        else:
            queue.execute(task)


def huey_seconds(directory: pathlib.Path, jobs: int) -> float:
    queue, _ = huey_queue(directory)
    start = multiprocessing.Barrier(PRODUCERS + WORKERS + 1)
    with processes(*[(huey_producer, (directory, jobs, start))] * PRODUCERS,
                   *[(huey_worker, (directory, start))] * WORKERS):
        start.wait()
        began = time.monotonic()
        while queue.result_count() < jobs * PRODUCERS:
            time.sleep(POLL_SECONDS)
        seconds = time.monotonic() - began
    queue.storage.close()
    return seconds


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--jobs", type=int, default=2000, help="per producer")
    parser.add_argument("--capacity", type=int, default=16)
    arguments = parser.parse_args()
    jobs = arguments.jobs
    contenders: dict[str, Callable[[pathlib.Path], float]] = {
        "varve": lambda directory: varve_seconds(directory, jobs, arguments.capacity),
        "varve, one job per worker": lambda directory: varve_seconds(directory, jobs, 1),
        "huey": lambda directory: huey_seconds(directory, jobs)}
    rates: dict[str, list[float]] = {name: [] for name in contenders}
    for _ in range(arguments.rounds):
        for name, seconds in contenders.items():
            with scratch_directory() as directory:
                rates[name].append(jobs * PRODUCERS / seconds(pathlib.Path(directory)))
    report = Report("job_server")
    medians = {name: statistics.median(values) for name, values in rates.items()}
    for name, values in rates.items():
        report.note(name, medians[name], "jobs/s")
        report.note(f"{name}, spread", (max(values) - min(values)) / medians[name], "of the median")
    report.note("time per job, of huey's", medians["huey"] / medians["varve"], "times")
    with scratch_directory() as directory:
        report.note("from enqueue to start on an idle queue",
                    idle_latency_seconds(pathlib.Path(directory)) * 1000, "ms")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
