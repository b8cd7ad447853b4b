# SPDX-License-Identifier: MIT OR Apache-2.0
"""A producer for a job queue that another process owns."""
import datetime
import json
import os
import time
import uuid
from collections.abc import Mapping
from typing import Any

from . import _varve
from ._jobs import (
    Job,
    JobFailure,
    Schedule,
    Schedules,
    _arguments,
    _milliseconds,
    _policies,
    _schedule,
)

_RECONNECT_SECONDS = 0.02
# Repeating one of these after a lost reply could be refused, or run a job once more.
_NOT_REPEATABLE = ("cancel", "retry")


def _job(reply: dict[str, Any]) -> Job:
    return Job._make(reply["job"]["task" if name == "worker" else name] for name in Job._fields)


class JobClient(Schedules):
    """Uses the store at `path` through the process that owns it and listens: `varve job serve`, or
    a JobStore after `listen()`. The methods are those of JobStore.

    A client keeps no connection, so threads and forked processes may share it. A call waits up to
    `timeout` seconds for an owner that is restarting, and then raises an Error with the reason
    `no_listener` (nothing was changed) or `unknown_outcome`."""

    def __init__(self, path: str | bytes | os.PathLike[str], *, timeout: float = 10) -> None:
        self._path = os.path.join(os.getcwdb(), os.fsencode(path))
        self._timeout = timeout

    def _ask(self, request: str, **fields: Any) -> dict[str, Any]:
        members = {name: json.dumps(value, allow_nan=False) for name, value in fields.items()}
        deadline = time.monotonic() + self._timeout
        lost: _varve.Error | None = None
        while True:
            left_ms = round(min(max(deadline - time.monotonic(), 0.1), 86_400) * 1000)
            try:
                reply: dict[str, Any] = json.loads(
                    _varve.ask_job_owner(self._path, request, members, left_ms))
                return reply
            except _varve.Error as error:
                if error.reason == "unknown_outcome" and request not in _NOT_REPEATABLE:
                    lost = error
                elif error.reason != "no_listener":
                    raise
                if time.monotonic() >= deadline:
                    raise (lost or error) from None
            time.sleep(_RECONNECT_SECONDS)

    def insert(self, worker: str, args: Mapping[str, Any] | None = None, *, queue: str = "default",
               job_id: str | None = None, max_attempts: int = 10, timeout_ms: int = 30_000,
               scheduled_at: datetime.datetime | int | None = None) -> Job:
        """Inserts a job, and returns when it is durable. A request whose reply is lost is repeated
        with the same id, so one call never inserts two jobs."""
        args, run_at = _arguments(args), _milliseconds("scheduled_at", scheduled_at)
        _varve.check_job(job_id, worker, queue, json.dumps(args, allow_nan=False), max_attempts,
                         timeout_ms, run_at)
        options = {"id": uuid.uuid4().hex if job_id is None else job_id, "queue": queue,
                   "retries": max_attempts - 1, "timeout_ms": timeout_ms, "run_at": run_at}
        return _job(self._ask("enqueue", task=worker, args=args, options=options, full=True))

    def cancel(self, job_id: str) -> Job:
        """Cancels a job that has not ended."""
        return _job(self._ask("cancel", job_id=job_id, full=True))

    def retry(self, job_id: str) -> Job:
        """Makes a retryable or discarded job available now."""
        return _job(self._ask("retry", job_id=job_id, full=True))

    def find(self, job_id: str) -> Job | None:
        """The job with this id, or None."""
        try:
            return _job(self._ask("status", job_id=job_id, full=True))
        except _varve.Error as error:
            if error.reason == "unknown_job":
                return None
            raise

    def result(self, job_id: str) -> Any:
        """The stored result of a completed job; see JobStore.result."""
        return self._ask("result", job_id=job_id, full=True)["result"]

    def last_error(self, job_id: str) -> JobFailure | None:
        """Why the job last failed, or None."""
        found = self._ask("status", job_id=job_id, full=True)["job"].get("last_error")
        return None if found is None else JobFailure._make(found[key] for key in JobFailure._fields)

    def counts(self) -> dict[str, int]:
        """The number of jobs in each state."""
        return dict(self._ask("counts")["counts"])

    def set_policy(self, queue: str, **changes: int) -> None:
        """Changes the given members of a queue's policy; see JobStore.set_policy."""
        self._ask("set_policy", queue=queue, policy=changes)

    def policies(self) -> dict[str, dict[str, int]]:
        """The policy of each queue that has one."""
        return _policies(self._ask("policies"))

    def _put_schedule(self, schedule_id: str, request: dict[str, Any]) -> Schedule:
        return _schedule(self._ask("schedule", declaration_id=schedule_id, **request)["schedule"])

    def cancel_schedule(self, schedule_id: str) -> Schedule:
        """Ends a schedule. The jobs that it has inserted stay."""
        return _schedule(self._ask("cancel_schedule", schedule_id=schedule_id)["schedule"])

    def schedules(self) -> list[Schedule]:
        """All schedules, cancelled ones included, sorted by id."""
        return [_schedule(one) for one in self._ask("schedules")["schedules"]]
