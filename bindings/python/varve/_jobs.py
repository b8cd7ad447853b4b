# SPDX-License-Identifier: MIT OR Apache-2.0
"""A durable job queue in a tay store."""
from __future__ import annotations

import datetime
import json
import math
import os
import time
from collections.abc import Mapping
from typing import Any, Literal, NamedTuple

from . import _varve

_SIGNAL_SECONDS = 0.1  # between two chances for Python to handle a signal
_FOREVER_MINUTES = 2**63 - 1
_OUTCOMES = ("success", "failure", "timeout", "interrupted")


class Job(NamedTuple):
    """A job at one moment. Times are milliseconds since 1970."""

    id: str
    state: str
    worker: str
    queue: str
    args: dict[str, Any]
    attempt: int
    max_attempts: int
    timeout_ms: int
    execution: int | None  # names the current run
    revision: int
    diagnostic: int | None  # the code of the last run that did not succeed
    scheduled_at: int | None
    eligible_at: int | None
    inserted_at: int
    attempted_at: int | None
    completed_at: int | None


def _job(fields: tuple[Any, ...]) -> Job:
    return Job._make((*fields[:4], json.loads(fields[4]), *fields[5:]))


def _minutes(retention: datetime.timedelta | Literal["infinity"]) -> int:
    if not isinstance(retention, datetime.timedelta):
        if retention != "infinity":
            raise TypeError('retention must be a timedelta or "infinity"')
        return _FOREVER_MINUTES
    minutes, rest = divmod(retention, datetime.timedelta(minutes=1))
    if minutes < 1 or rest:
        raise ValueError("retention must be a positive whole number of minutes")
    return minutes


class JobStore:
    """The one owner of a tay store. Threads may share it; other processes can only read the store.
    A call that changes a job returns when the change is durable.

    `create=True` makes a new store of `format_version` 1 or 2 in a directory that must not exist.
    Only a Store v2 removes ended jobs, once they are older than its `retention`. The other options
    are those of the C++ JobStoreOptions; see docs/guide/job-queue.md."""

    def __init__(self, path: str | bytes | os.PathLike[str], *, create: bool = False,
                 format_version: int = 1,
                 retention: datetime.timedelta | Literal["infinity"] | None = None,
                 compact_after_bytes: int | None = None, sync: bool = True,
                 crash_counts_as_attempt: bool = False, enforce_timeouts: bool = False,
                 salvage_torn_tail: bool = False, retained_jobs: int | None = None,
                 retained_bytes: int | None = None, retained_nodes: int | None = None) -> None:
        options = {
            "format_version": format_version,
            "retention_minutes": None if retention is None else _minutes(retention),
            "compact_after_bytes": compact_after_bytes, "sync": sync,
            "crash_counts_as_attempt": crash_counts_as_attempt,
            "enforce_timeouts": enforce_timeouts, "salvage_torn_tail": salvage_torn_tail,
            "retained_jobs": retained_jobs, "retained_bytes": retained_bytes,
            "retained_nodes": retained_nodes}
        given = {name: int(value) for name, value in options.items() if value is not None}
        self._native = _varve.JobStore(os.fsencode(path), create, given)

    def insert(self, worker: str, args: Mapping[str, Any] | None = None, *, queue: str = "default",
               job_id: str | None = None, max_attempts: int = 10, timeout_ms: int = 30_000,
               scheduled_at: datetime.datetime | int | None = None) -> Job:
        """Inserts a job. Inserting a `job_id` (32 hex digits) again with the same definition writes
        nothing and returns the existing job."""
        if isinstance(scheduled_at, datetime.datetime):
            scheduled_at = round(scheduled_at.timestamp() * 1000)
        text = json.dumps({} if args is None else dict(args), allow_nan=False)
        return _job(self._native.insert(job_id, worker, queue, text, max_attempts, timeout_ms,
                                        scheduled_at))

    def start_next(self, queue: str = "default", wait: float | None = 0) -> Job | None:
        """Starts the next job of the queue. Returns None if there is none within `wait` seconds
        (None: no limit), or if another thread closes the store during the wait."""
        deadline = time.monotonic() + (math.inf if wait is None else wait)
        waited = False
        while True:
            left = max(deadline - time.monotonic(), 0)
            try:
                found = self._native.start_next(queue, math.ceil(min(left, _SIGNAL_SECONDS) * 1000))
            except _varve.Error as error:
                if waited and error.reason == "closed":
                    return None
                raise
            if found is not None:
                return _job(found)
            if left <= _SIGNAL_SECONDS:
                return None
            waited = True

    def finish(self, job: Job,
               outcome: Literal["success", "failure", "timeout", "interrupted"] = "success") -> Job:
        """Ends the run that `start_next` returned. After a failure or timeout the job is retried
        later, or discarded after its last attempt. An interruption uses up no attempt."""
        if outcome not in _OUTCOMES:
            raise ValueError(f"outcome must be one of {', '.join(_OUTCOMES)}")
        return _job(self._native.finish(job.id, job.execution or 0, _OUTCOMES.index(outcome)))

    def cancel(self, job_id: str) -> Job:
        """Cancels a job that has not ended."""
        return _job(self._native.cancel(job_id))

    def retry(self, job_id: str) -> Job:
        """Makes a retryable or discarded job available now."""
        return _job(self._native.retry(job_id))

    def find(self, job_id: str) -> Job | None:
        """The job with this id, or None."""
        found = self._native.find(job_id)
        return None if found is None else _job(found)

    def jobs(self) -> list[Job]:
        """All jobs, sorted by id."""
        return [_job(fields) for fields in self._native.jobs()]

    def counts(self) -> dict[str, int]:
        """The number of jobs in each state."""
        return self._native.counts()

    def compact(self) -> int:
        """Store v2: removes the expired jobs and returns their number."""
        return self._native.compact()

    def check_compaction(self) -> None:
        """Raises the error of the last compaction, if it failed. An automatic compaction reports
        its failure only here."""
        self._native.check_compaction()

    def close(self) -> None:
        """Ends the waits of other threads and releases the lock."""
        self._native.close()

    def __enter__(self) -> JobStore:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
