# SPDX-License-Identifier: MIT OR Apache-2.0
"""varve.tasks compared with huey on SQLite, each with its own worker command.

Four processes enqueue, each waiting for one acknowledgement at a time, and four worker threads or
processes run the jobs and store their results. Both queues sync before they acknowledge. The clock
runs from the first enqueue until every result is stored. The same work is then done in a store
that also has a paused queue of --paused jobs, and that queue is listed.

The remote rows have the same producers and workers behind the deploy guide's nginx, with TLS on
loopback, and a permanent server. huey uses Redis without TLS there, once as Debian configures it,
without syncs, and once with a sync before each acknowledgement. `--only remote` measures just
these, and the local rate that they are compared with.

`--only async` measures just this: one worker runs 1,000 async jobs that each wait a second. The
clock runs from the first enqueue until every result has been read.

`--only costs` measures just the processor times of job_tasks_costs.py.

`--only workflows` measures just the chains and fan-ins of job_tasks_workflows.py, and the first
rate in a store that has --dependents waiting jobs.
"""
import collections
import contextlib
import itertools
import os
import pathlib
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

import job_tasks_workflows as workflows
from job_backlog import BATCH, Connection, server
from job_tasks_costs import measure_costs
from measure import VARVE, Report, options, scratch_directory

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests/queue"))
import proxy

KINDS = ("threads", "processes")
REDIS_OPTIONS = {"without syncs": "", "with syncs": "--appendonly yes --appendfsync always"}
PRODUCERS = 4
TASK = """
@app.task()
def send(to, order):
    return f"{to} {order}"
"""
LOCAL_APPS = {"varve": 'app = App("jobs", timeout=600)',
              "huey": 'app = huey.SqliteHuey(filename="huey.db", fsync=True, timeout=600)'}
MODULES = {
    "varve": f"""from varve.tasks import App
APP{TASK}
enqueue, wait = send.enqueue, lambda job: job.result()""",
    "huey": f"""import huey
APP{TASK}
enqueue, wait = send, lambda job: job.get(blocking=True, max_delay=0.1)"""}
PRODUCER = """import shop, sys
shop.wait(shop.enqueue("", 0))
print(flush=True)
for order in range(int(input())):
    job = shop.enqueue("ada@example.org", order)
shop.wait(job)
print(flush=True)
input()"""

ASYNC_ROW = "1,000 async jobs that each wait a second"
ASYNC_MODULE = """import asyncio
from varve.tasks import App
app = App("jobs", timeout=600, async_jobs=1000)
@app.task
async def wait(seconds):
    await asyncio.sleep(seconds)
"""
ASYNC_PRODUCER = """import shop, time
shop.wait.enqueue(0).result()
began = time.monotonic()
for job in shop.wait.enqueue_many([(1,)] * 1000):
    job.result()
print(time.monotonic() - began)"""


@contextlib.contextmanager
def python(directory: pathlib.Path, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([sys.executable, "-B", *arguments], cwd=directory, bufsize=0,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.terminate()
            process.wait()


def install(directory: pathlib.Path, module: str) -> None:
    (directory / "shop.py").write_text(module)
    if not (package := directory / "varve").exists():  # the layer needs no native module
        package.mkdir()
        (package / "__init__.py").touch()
        (package / "bin").symlink_to(pathlib.Path(VARVE).resolve().parent)
        (package / "tasks").symlink_to(
            pathlib.Path(__file__).resolve().parents[1] / "bindings/python/varve/tasks")
    subprocess.run([sys.executable, "-Bc", "import shop"], cwd=directory, check=True)


def async_seconds() -> float:
    with scratch_directory() as name:
        install(directory := pathlib.Path(name), ASYNC_MODULE)
        with python(directory, "-m", "varve.tasks", "shop", "--quiet"):
            return float(subprocess.check_output([sys.executable, "-Bc", ASYNC_PRODUCER],
                                                 cwd=directory))


def worker_command(queue: str, kind: str) -> list[str]:
    return (f"-m varve.tasks shop --quiet --{kind} 4" if queue == "varve" else
            "-m huey.bin.huey_consumer shop.app -q -n -w 4 -d 0.001 -m 0.01 -k "
            + ("thread" if kind == "threads" else "process")).split()


def rate(directory: pathlib.Path, queue: str, kind: str, jobs: int, app: str = "") -> float:
    install(directory, MODULES[queue].replace("APP", app or LOCAL_APPS[queue]))
    with contextlib.ExitStack() as stack:
        stack.enter_context(python(directory, *worker_command(queue, kind)))
        producers = [stack.enter_context(python(directory, "-c", PRODUCER))
                     for _ in range(PRODUCERS)]
        assert all(one.stdout and one.stdout.readline() for one in producers)
        began = time.monotonic()
        assert all(one.stdin and one.stdin.write(b"%d\n" % jobs) for one in producers)
        assert all(one.stdout and one.stdout.readline() for one in producers)
        seconds = time.monotonic() - began
    return jobs * PRODUCERS / seconds


def remote_rate(kind: str, jobs: int) -> float:
    with scratch_directory() as name:
        store = pathlib.Path(name, "jobs")
        with server(str(VARVE), store, "--create"):
            nginx = proxy.Proxy(store.parent, f"{store}.sock")
            try:
                return rate(store.parent, "varve", kind, jobs, nginx.app("timeout=600"))
            finally:
                nginx.stop()


def redis_rate(kind: str, jobs: int, settings: list[str]) -> float:
    port = proxy.free_port()
    with scratch_directory() as name, subprocess.Popen(
            ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", name, *settings],
            stdout=subprocess.DEVNULL) as redis:
        try:
            while True:
                with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                    break
                assert redis.poll() is None, "redis-server did not start"
                time.sleep(0.01)
            return rate(pathlib.Path(name), "huey", kind, jobs,
                        f'app = huey.RedisHuey(host="127.0.0.1", port={port})')
        finally:
            redis.kill()


def note_rates(report: Report, rates: dict[str, list[float]]) -> dict[str, float]:
    """Returns their medians."""
    medians = {name: statistics.median(values) for name, values in rates.items()}
    for name, values in rates.items():
        report.note(name, medians[name], "jobs/s")
        report.note(f"{name}, spread", (max(values) - min(values)) / medians[name], "of the median")
    return medians


def measure_remote(report: Report, rounds: int, jobs: int) -> None:
    rates: dict[str, list[float]] = collections.defaultdict(list)
    for _, kind in itertools.product(range(rounds), KINDS):
        with scratch_directory() as directory:
            rates[f"varve, local {kind}"].append(rate(pathlib.Path(directory), "varve", kind, jobs))
        rates[f"varve, remote {kind}"].append(remote_rate(kind, jobs))
        for name, settings in REDIS_OPTIONS.items():
            rates[f"huey on Redis {name}, {kind}"].append(redis_rate(kind, jobs, settings.split()))
    medians = note_rates(report, rates)
    for kind in KINDS:
        report.note(f"time per job in remote {kind}, of local ones",
                    medians[f"varve, local {kind}"] / medians[f"varve, remote {kind}"], "times")


def workflow_rate(queue: str, shape: str, jobs: int) -> float:
    with scratch_directory() as name:
        install(directory := pathlib.Path(name), workflows.MODULES[queue])
        with python(directory, *worker_command(queue, "threads")):
            return jobs / workflows.workflow_seconds(directory, shape, jobs)


def measure_workflows(report: Report, rounds: int, jobs: int, dependents: int) -> None:
    # Each with the size that huey runs too, and with one that is ten times apart.
    shapes = {"chain": (workflows.CHAIN, workflows.CHAIN * 10),
              "fan-in": (workflows.FAN_IN, workflows.FAN_IN // 10)}
    rates: dict[str, list[float]] = collections.defaultdict(list)
    for _ in range(rounds):
        for shape, (size, other_size) in shapes.items():
            for queue, count in ("varve", size), ("huey", size), ("varve", other_size):
                rates[f"{queue}, {shape} of {count:,}"].append(
                    workflow_rate(queue, shape.replace("-", "_"), count))
        for name, count in ("without", 0), ("with", dependents):
            with scratch_directory() as directory:
                workflows.fill_with_dependents(store := pathlib.Path(directory, "jobs"), count)
                with server(str(VARVE), store):
                    rates[f"varve, {name} waiting dependents"].append(
                        rate(store.parent, "varve", "threads", jobs))
    medians = note_rates(report, rates)
    for shape, sizes in shapes.items():
        small, large = (medians[f"varve, {shape} of {size:,}"] for size in sorted(sizes))
        report.note(f"time per job in a {shape}, of huey's",
                    medians[f"huey, {shape} of {sizes[0]:,}"]
                    / medians[f"varve, {shape} of {sizes[0]:,}"], "times")
        report.note(f"time per job in a {shape} of ten times the size", small / large, "times")
    report.note("time per job with the waiting dependents",
                medians["varve, without waiting dependents"]
                / medians["varve, with waiting dependents"], "times")


def fill_paused(store: pathlib.Path, jobs: int) -> None:
    for words in (["init", "--format", "tay", "--format-version", "2", str(store)],
                  ["job", "pause", str(store), "bulk"]):
        subprocess.run([VARVE, *words], check=True, stdout=subprocess.DEVNULL)
    with server(str(VARVE), store):
        client = Connection(store)
        for _ in range(jobs // BATCH):
            client.ask("enqueue", BATCH, task="shop.send", args={"to": "ada", "order": 1},
                       options={"queue": "bulk"})


def listing_mib(store: pathlib.Path, jobs: int) -> float:
    with subprocess.Popen([VARVE, "job", "list", store, "--queue", "bulk", "--newest"],
                          stdout=subprocess.PIPE) as process:
        assert process.stdout and sum(1 for _ in process.stdout) == jobs + 1
        return float(os.wait4(process.pid, 0)[2].ru_maxrss) / 1024


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--jobs", type=int, default=2000, help="per producer")
    parser.add_argument("--paused", type=int, default=1_000_000, help="a multiple of 1,000")
    parser.add_argument("--dependents", type=int, default=100_000, help="a multiple of 1,000")
    arguments = parser.parse_args()
    report = Report("job_tasks")
    if arguments.only in ("", "costs"):
        measure_costs(report, arguments.rounds)
    if arguments.only in ("", "remote"):
        measure_remote(report, arguments.rounds, arguments.jobs)
    if arguments.only in ("", "workflows"):
        measure_workflows(report, arguments.rounds, arguments.jobs, arguments.dependents)
    if arguments.only in ("costs", "remote", "workflows"):
        report.write(arguments.json)
        return
    waits = [async_seconds() for _ in range(arguments.rounds)]
    report.note(ASYNC_ROW, statistics.median(waits), "s")
    report.note(f"{ASYNC_ROW}, slowest round", max(waits), "s")
    if arguments.only and arguments.only in ASYNC_ROW:
        report.write(arguments.json)
        return
    rates: dict[str, list[float]] = {}
    with scratch_directory() as kept:
        store = pathlib.Path(kept, "jobs")
        fill_paused(store, arguments.paused)
        with server(str(VARVE), store):
            report.note("job list of the paused queue", listing_mib(store, arguments.paused), "MiB")
            for _ in range(arguments.rounds):
                rates.setdefault("varve, with the paused queue", []).append(
                    rate(store.parent, "varve", "threads", arguments.jobs))
                for kind, queue in itertools.product(KINDS, MODULES):
                    with scratch_directory() as directory:
                        rates.setdefault(f"{queue}, {kind}", []).append(
                            rate(pathlib.Path(directory), queue, kind, arguments.jobs))
    medians = note_rates(report, rates)
    for kind in KINDS:
        report.note(f"time per job in {kind}, of huey's",
                    medians[f"huey, {kind}"] / medians[f"varve, {kind}"], "times")
    report.note("time per job with the paused queue",
                medians["varve, threads"] / medians["varve, with the paused queue"], "times")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
