# SPDX-License-Identifier: MIT OR Apache-2.0
"""Chains and fan-ins of varve.tasks and of huey on SQLite, for job_tasks.py.

Both queues sync before they acknowledge, and have four worker threads. The clock runs from the
first enqueue until the last job's result has been read. huey's chain is a pipeline, and its fan-in
a chord. It stores a pipeline as one nested message, which needs a higher limit on recursion."""
import pathlib
import subprocess
import sys

from job_backlog import BATCH, Connection, server
from measure import VARVE

CHAIN, FAN_IN = 1000, 10_000
_TASK = """
@app.task()
def step(value=None):
    return 1
"""
MODULES = {
    "varve": f"""from varve.tasks import App
app = App("jobs", timeout=600){_TASK}
def chain(length):
    job = step.enqueue()
    for _ in range(length - 1):
        job = step.using(after=job).enqueue()
    job.result()

def fan_in(width):
    step.using(after=step.enqueue_many([()] * width)).enqueue().result()
""",
    "huey": f"""import huey, sys, threading
sys.setrecursionlimit(100_000)
threading.stack_size(256 << 20)
app = huey.SqliteHuey(filename="huey.db", fsync=True, timeout=600){_TASK}
def chain(length):
    first = last = step.s()
    for _ in range(length - 1):
        last = last.then(step).on_complete
    app.enqueue(first)
    huey.api.Result(app, last).get(blocking=True, max_delay=0.1)

def fan_in(width):
    parts = [step.s() for _ in range(width)]
    app.enqueue(huey.chord(parts, step.s())).get(blocking=True, max_delay=0.1)
"""}
_PRODUCER = """import shop, time
shop.chain(2)
began = time.monotonic()
shop.{}({})
print(time.monotonic() - began)"""


def workflow_seconds(directory: pathlib.Path, shape: str, jobs: int) -> float:
    """`shape` is chain or fan_in. The directory has one of the MODULES, and a worker."""
    return float(subprocess.check_output([sys.executable, "-Bc", _PRODUCER.format(shape, jobs)],
                                         cwd=directory))


def fill_with_dependents(store: pathlib.Path, jobs: int) -> None:
    """A chain whose first job is due in a day, so that each job is also a predecessor."""
    with server(str(VARVE), store, "--create"):
        client = Connection(store)
        client.ask("enqueue", task="shop.send", options={"id": f"{1:032x}", "delay": 86_400})
        for first in range(2, jobs + 2, BATCH):
            client.ask_all("enqueue", [
                {"task": "shop.send", "args": {"to": "ada", "order": 1},
                 "options": {"id": f"{number:032x}", "after": [f"{number - 1:032x}"]}}
                for number in range(first, first + BATCH)])
