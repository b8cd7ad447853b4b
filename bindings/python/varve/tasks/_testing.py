# SPDX-License-Identifier: MIT OR Apache-2.0
"""A queue in memory, which answers a producer's requests as the server does."""
from __future__ import annotations

import asyncio
import concurrent.futures
import contextvars
import dataclasses
import json
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from ._client import QueueError
from ._handle import ENDED
from ._run import CurrentJob, Runner, run
from ._values import Message

if TYPE_CHECKING:
    from ._app import Task


def _stored(value: Any) -> Any:
    return json.loads(json.dumps(value, sort_keys=True))


def _complete(coroutine: Any) -> Any:
    # The test's own thread may be running an event loop already.
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        context = contextvars.copy_context()
        return pool.submit(lambda: context.run(asyncio.run, coroutine)).result()


@dataclasses.dataclass
class MemoryJob:
    """A job of a MemoryQueue. Times are milliseconds since 1970."""

    id: str
    task: str
    args: dict[str, Any]
    queue: str
    unique: str | None
    inserted_at: int
    scheduled_at: int | None
    state: str
    attempt: int = 0
    result: Any = None
    error: str = ""
    traceback: str = ""


def _described(job: MemoryJob) -> Message:
    last = {"last_error": {"message": job.error, "traceback": job.traceback}} if job.error else {}
    return {**vars(job), **last}


class MemoryQueue:
    """What `App.testing` yields. `jobs` has every job that was enqueued, in order."""

    jobs: list[MemoryJob]

    def __init__(self, find_task: Callable[[str], Task[Any, Any]], eager: bool) -> None:
        self.jobs = []
        self._find_task, self._eager = find_task, eager

    def run(self) -> None:
        """Runs the waiting jobs with their retries, and the jobs that they enqueue, without any
        delay. A job that raises RetryLater waits for the next call."""
        for job in self.jobs:  # which may grow meanwhile
            self._run(job)

    def _run(self, job: MemoryJob) -> None:
        while job.state not in (*ENDED, "executing"):
            task = self._find_task(job.task)
            job.attempt += job.state != "retryable"
            job.state = "executing"
            # As in a worker, the task does not see the context of a web request.
            current = CurrentJob(job.id, job.queue, job.attempt, job.inserted_at, False, task.name,
                                 task._retries + 1)
            kind, report, error = contextvars.Context().run(
                run, task, current, _stored(job.args), Runner(_complete))
            if kind == "succeeded":
                job.state, job.result = "completed", _stored(report["result"])
            elif "keep_attempt" in report:
                job.state = "retryable"
                return
            else:
                job.error = "{type}: {message}".format_map(report["error"])
                job.traceback = report["error"]["traceback"]
                job.state = "discarded" if report["last"] else "available"
            if job.state in ENDED:
                task._ends_in_memory(_described(job), error)

    def _enqueue(self, request: Message) -> MemoryJob:
        task, key, options = request["task"], request["unique"], request["options"]
        for job in self.jobs if key is not None else ():
            if (job.task, job.unique) == (task, key) and job.state not in ENDED:
                return job
        now = time.time_ns() // 1_000_000
        due = now + options["delay_ms"] if options.get("delay_ms") else options.get("run_at")
        job = MemoryJob(options["id"], task, request["args"], options["queue"], key, now, due,
                        "scheduled" if (due or 0) > now else "available")
        self.jobs.append(job)
        if self._eager:
            self._run(job)
        return job

    def _answer(self, request: Message) -> Message:
        found = ([self._enqueue(request)] if request["type"] == "enqueue"
                 else [one for one in self.jobs if one.id == request["job_id"]])
        if not found:
            raise QueueError(f"the store has no job {request['job_id']}", "unknown_job")
        (job,) = found
        if request["type"] == "cancel" and job.state not in ENDED:
            job.state = "cancelled"
        elif request.get("awaited"):
            self._run(job)
        return {"type": "reply", "job_id": job.id, "status": job.state, "result": job.result,
                "job": _described(job)}

    def _exchange(self, frames: Sequence[bytes]) -> list[Message]:
        return [self._answer(json.loads(one[4:])) for one in frames]
