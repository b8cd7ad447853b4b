# SPDX-License-Identifier: MIT OR Apache-2.0
"""What varve.tasks and huey on SQLite cost besides their jobs, for job_tasks.py.

All three figures are processor time. That of an enqueue includes the job server's share. An idle
queue is a worker with four threads and its default settings, and Varve's server. The import uses
the whole package, which must be on the PYTHONPATH."""
import collections
import contextlib
import os
import pathlib
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence

from job_backlog import server
from measure import VARVE, Report, scratch_directory

ENQUEUES = 2000
SETTLING_SECONDS, IDLE_SECONDS = 3, 20
TASK = """
@app.task()
def send(to, order):
    return f"{to} {order}"
"""
MODULES = {
    "varve": f"""from varve.tasks import App
app = App("jobs", start_server=False){TASK}enqueue = send.enqueue""",
    "huey": f"""import huey
app = huey.SqliteHuey(filename="huey.db", fsync=True){TASK}enqueue = send"""}
WORKERS = {"varve": "varve.tasks shop --quiet --threads 4",
           "huey": "huey.bin.huey_consumer shop.app -q -w 4 -k thread"}
PACKAGES = {"varve": "varve.tasks", "huey": "huey"}
IMPORT = """import time
began = time.process_time()
import {}
print(time.process_time() - began)"""
PRODUCER = f"""import shop, time
shop.enqueue("", 0)
began = time.process_time()
for order in range({ENQUEUES}):
    shop.enqueue("ada@example.org", order)
print(time.process_time() - began)"""


def processor_seconds(process_ids: Sequence[int]) -> float:
    """Of their present threads. /proc/PID/stat would count only whole ticks."""
    return sum(int(path.read_text().split()[0]) for process_id in process_ids
               for path in pathlib.Path(f"/proc/{process_id}/task").glob("*/schedstat")) / 1e9


def timed(directory: pathlib.Path, program: str) -> float:
    """With compiled modules, as after an installation."""
    environment = {**os.environ, "PYTHONDONTWRITEBYTECODE": "",
                   "PYTHONPYCACHEPREFIX": str(directory / "compiled")}
    return float(subprocess.check_output([sys.executable, "-c", program], cwd=directory,
                                         env=environment))


def idle_share(directory: pathlib.Path, queue: str, servers: Sequence[int]) -> float:
    with subprocess.Popen([sys.executable, "-Bm", *WORKERS[queue].split()],
                          cwd=directory) as worker:
        try:
            time.sleep(SETTLING_SECONDS)
            before = processor_seconds([worker.pid, *servers])
            time.sleep(IDLE_SECONDS)
            return (processor_seconds([worker.pid, *servers]) - before) / IDLE_SECONDS
        finally:
            worker.terminate()


def costs(queue: str) -> Iterator[tuple[str, str, float]]:
    """The name, unit and value of each."""
    with scratch_directory() as name, contextlib.ExitStack() as stack:
        directory = pathlib.Path(name)
        (directory / "shop.py").write_text(MODULES[queue])
        servers = [stack.enter_context(server(str(VARVE), directory / "jobs", "--create"))
                   ] if queue == "varve" else []
        timed(directory, importing := IMPORT.format(PACKAGES[queue]))
        yield "import", "ms", timed(directory, importing) * 1000
        yield "idle queue", "% of a core", idle_share(directory, queue, servers) * 100
        before = processor_seconds(servers)
        seconds = timed(directory, PRODUCER) + processor_seconds(servers) - before
        yield "enqueue", "us", seconds / ENQUEUES * 1e6


def measure_costs(report: Report, rounds: int) -> None:
    found: dict[tuple[str, str], dict[str, list[float]]] = collections.defaultdict(dict)
    for _ in range(rounds):
        for queue in MODULES:
            for name, unit, value in costs(queue):
                found[name, unit].setdefault(queue, []).append(value)
    for (name, unit), values in found.items():
        medians = {queue: statistics.median(one) for queue, one in values.items()}
        for queue, median in medians.items():
            report.note(f"{queue}, processor time of an {name}", median, unit)
        report.note(f"processor time of an {name}, of huey's", medians["varve"] / medians["huey"],
                    "times")
