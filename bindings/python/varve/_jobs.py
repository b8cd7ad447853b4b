# SPDX-License-Identifier: MIT OR Apache-2.0
"""A durable job queue in a tay store."""
import abc
import datetime
import json
import math
import os
import time
import traceback
import warnings
from collections.abc import Mapping
from typing import Any, Literal, NamedTuple

from . import _varve

_SIGNAL_SECONDS = 0.1  # between two chances for Python to handle a signal
_FOREVER_MINUTES = 2**63 - 1
_OUTCOMES = ("success", "failure", "timeout", "interrupted")
_NO_RESULT: Any = object()
_EARLIEST_MS = 10**11  # in 1973; as seconds it is beyond the year 5000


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


class JobFailure(NamedTuple):
    """Why a run failed."""

    message: str
    traceback: str
    attempt: int
    at: int  # milliseconds since 1970


class Schedule(NamedTuple):
    """A recurring job. Times are milliseconds since 1970."""

    id: str
    worker: str
    queue: str
    args: dict[str, Any]
    cron: str | None
    every_ms: int | None
    timezone: str
    next_at: int
    last_at: int | None
    cancelled: bool
    problem: str | None  # why it does not run


def _schedule(fields: dict[str, Any]) -> Schedule:
    return Schedule._make(fields["task" if name == "worker" else name] for name in Schedule._fields)


def _arguments(args: Mapping[str, Any] | None) -> dict[str, Any]:
    if args is not None and not hasattr(args, "keys"):
        raise TypeError(f"args must be a mapping, not {type(args).__name__}; "
                        'put a list under a key, as in {"items": [1, 2]}')
    return {} if args is None else dict(args)


def _milliseconds(name: str, when: datetime.datetime | int | None) -> int | None:
    if isinstance(when, datetime.datetime):
        return round(when.timestamp() * 1000)
    if isinstance(when, float):
        raise TypeError(f"{name} must be a datetime or integer milliseconds since 1970, not float")
    if when is not None and (_EARLIEST_MS // 1000 <= when < _EARLIEST_MS
                             or _EARLIEST_MS * 1000 <= when < _EARLIEST_MS * 1000_000):
        unit = "seconds" if when < _EARLIEST_MS else "microseconds"
        warnings.warn(f"{name}={when} looks like {unit}, but is read as milliseconds since 1970; "
                      "pass a datetime instead", stacklevel=3)
    return when


def _job(fields: tuple[Any, ...]) -> Job:
    return Job._make((*fields[:4], json.loads(fields[4]), *fields[5:]))


def _error_texts(error: BaseException | str) -> tuple[bytes, bytes]:
    message, lines = str(error), []
    if isinstance(error, BaseException):
        message = f"{type(error).__name__}: {message}"
        lines = traceback.format_exception(type(error), error, error.__traceback__)
    return message.encode(errors="replace"), "".join(lines).encode(errors="replace")


def _policies(reply: dict[str, Any]) -> dict[str, dict[str, int]]:
    return {one["queue"]: one["policy"] for one in reply["policies"]}


def _minutes(retention: datetime.timedelta | Literal["infinity"]) -> int:
    if not isinstance(retention, datetime.timedelta):
        if retention != "infinity":
            raise TypeError('retention must be a timedelta or "infinity"')
        return _FOREVER_MINUTES
    minutes, rest = divmod(retention, datetime.timedelta(minutes=1))
    if minutes < 1 or rest:
        raise ValueError("retention must be a positive whole number of minutes")
    return minutes


class Schedules(abc.ABC):
    """What JobStore and JobClient have in common for declaring a schedule."""

    @abc.abstractmethod
    def _put_schedule(self, schedule_id: str, request: dict[str, Any]) -> Schedule: ...

    def schedule(self, schedule_id: str, worker: str, args: Mapping[str, Any] | None = None, *,
                 cron: str | None = None, every: datetime.timedelta | None = None,
                 timezone: str = "UTC", catch_up: Literal["latest", "all"] = "latest",
                 overlap: Literal["skip", "queue", "allow"] = "skip",
                 start_at: datetime.datetime | int | None = None, queue: str = "default",
                 max_attempts: int = 10, timeout_ms: int = 30_000) -> Schedule:
        """Store v2: makes or replaces a schedule, which inserts a job at each time of the `cron`
        expression in `timezone`, or once in `every`. Declaring the same schedule again changes
        nothing, unless `start_at` is another fixed time.
        See docs/reference/embedded-queue.md for `catch_up` and `overlap`."""
        if every is not None and not isinstance(every, datetime.timedelta):
            raise TypeError("every must be a timedelta")
        args = _arguments(args)
        _varve.check_job(None, worker, queue, json.dumps(args, allow_nan=False), max_attempts,
                         timeout_ms, None)
        return self._put_schedule(schedule_id, {
            "task": worker, "args": args, "cron": cron, "timezone": timezone,
            "every": None if every is None else {"seconds": every.total_seconds()},
            "catch_up": catch_up, "overlap": overlap,
            "start_at": _milliseconds("start_at", start_at),
            "options": {"queue": queue, "retries": max_attempts - 1, "timeout_ms": timeout_ms}})


class JobStore(Schedules):
    """The one owner of a tay store. Threads may share it; other processes use a JobClient
    after `listen()`. A call that changes a job returns when the change is durable. With
    `sync=False` it returns sooner, and a power failure can lose the latest changes.

    `create=True` makes a new store of `format_version` 1 or 2 in a directory that must not exist,
    unless `exist_ok=True`; see `open_or_create`.
    Only a Store v2 removes ended jobs, once they are older than its `retention`. The other options
    are those of the C++ JobStoreOptions; see docs/reference/embedded-queue.md."""

    def __init__(self, path: str | bytes | os.PathLike[str], *, create: bool = False,
                 format_version: int = 2,
                 retention: datetime.timedelta | Literal["infinity"] | None = None,
                 compact_after_bytes: int | None = None, sync: bool = True,
                 crash_counts_as_attempt: bool = False, enforce_timeouts: bool = False,
                 salvage_torn_tail: bool = True, retained_jobs: int | None = None,
                 retained_bytes: int | None = None, retained_nodes: int | None = None,
                 backlog_bytes: int | None = None, exist_ok: bool = False) -> None:
        options = {
            "format_version": format_version,
            "retention_minutes": None if retention is None else _minutes(retention),
            "compact_after_bytes": compact_after_bytes, "sync": sync,
            "crash_counts_as_attempt": crash_counts_as_attempt,
            "enforce_timeouts": enforce_timeouts, "salvage_torn_tail": salvage_torn_tail,
            "retained_jobs": retained_jobs, "retained_bytes": retained_bytes,
            "retained_nodes": retained_nodes, "backlog_bytes": backlog_bytes,
            "open_or_create": (create and exist_ok) or None}
        given = {name: int(value) for name, value in options.items() if value is not None}
        self._native = _varve.JobStore(os.fsencode(path), create, given)

    @classmethod
    def open_or_create(cls, path: str | bytes | os.PathLike[str], **options: Any) -> JobStore:
        """Opens the store, or creates it if `path` is missing, an empty directory, or what an
        interrupted creation left. `options` are those of the constructor."""
        return cls(path, create=True, exist_ok=True, **options)

    def listen(self, socket_path: str | os.PathLike[str] | None = None, *,
               mode: int = 0o600, fair_queues: bool = False, isolate_crashes: bool = False,
               cancel_replaced_schedules: bool = False, schedule_timeout_ms: int = 30_000) -> str:
        """Serves JobClient, `varve job` and Tay's SDK on a Unix socket until the store is closed.
        Returns the socket's path, by default the one that the SDK looks for. Any process that
        `mode` (0o600 or 0o660) admits can read, change and run every job. `fair_queues` and
        `isolate_crashes` have no effect. The other options are those of `varve job serve`."""
        return self._native.listen(os.fsencode(socket_path or ""), mode, cancel_replaced_schedules,
                                   schedule_timeout_ms)

    def drain(self, timeout: float = 30) -> int:
        """Prepares for closing: gives connected workers no more jobs, waits up to `timeout` seconds
        for their runs, and returns how many are still open."""
        deadline = time.monotonic() + timeout
        while True:
            left = max(deadline - time.monotonic(), 0)
            runs = self._native.drain(math.ceil(min(left, _SIGNAL_SECONDS) * 1000))
            if runs == 0 or left <= _SIGNAL_SECONDS:
                return runs

    def last_error(self, job_id: str) -> JobFailure | None:
        """Why the job last failed, or None."""
        found = self._native.last_error(job_id)
        return None if found is None else JobFailure._make(found)

    def insert(self, worker: str, args: Mapping[str, Any] | None = None, *, queue: str = "default",
               job_id: str | None = None, max_attempts: int = 10, timeout_ms: int = 30_000,
               scheduled_at: datetime.datetime | int | None = None) -> Job:
        """Inserts a job. Inserting a `job_id` (32 hex digits) again with the same definition writes
        nothing and returns the existing job."""
        text = json.dumps(_arguments(args), allow_nan=False)
        return _job(self._native.insert(job_id, worker, queue, text, max_attempts, timeout_ms,
                                        _milliseconds("scheduled_at", scheduled_at)))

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
               outcome: Literal["success", "failure", "timeout", "interrupted"] = "success", *,
               result: Any = _NO_RESULT, error: BaseException | str | None = None) -> Job:
        """Ends the run that `start_next` returned. After a failure or timeout the job is retried
        later, or discarded after its last attempt. An interruption uses up no attempt. A Store v2
        stores the `result` of a success, which may be anything that JSON can represent. The `error`
        of another outcome is kept for `last_error` and `varve job show`."""
        if outcome not in _OUTCOMES:
            raise ValueError(f"outcome must be one of {', '.join(_OUTCOMES)}")
        if result is not _NO_RESULT and outcome != "success":
            raise ValueError("only a success has a result")
        run = job.id, job.execution or 0, _OUTCOMES.index(outcome)
        if error is not None:
            if outcome == "success":
                raise ValueError('a success has no error; pass the outcome "failure"')
            return _job(self._native.finish_with_error(*run, *_error_texts(error)))
        if result is _NO_RESULT:
            return _job(self._native.finish(*run))
        text = json.dumps(result, allow_nan=False)
        return _job(self._native.complete(job.id, job.execution or 0, text))

    def result(self, job_id: str) -> Any:
        """The stored result of a completed job. If there is none, raises an Error whose reason is
        `result_not_ready`, `task_failed`, `task_cancelled`, `result_missing` or `unknown_job`."""
        return json.loads(self._native.result(job_id))

    def _put_schedule(self, schedule_id: str, request: dict[str, Any]) -> Schedule:
        text = json.dumps(request, allow_nan=False)
        return _schedule(json.loads(self._native.schedule(schedule_id, text)))

    def cancel_schedule(self, schedule_id: str) -> Schedule:
        """Ends a schedule. The jobs that it has inserted stay."""
        return _schedule(json.loads(self._native.cancel_schedule(schedule_id)))

    def schedules(self) -> list[Schedule]:
        """All schedules, cancelled ones included, sorted by id."""
        return [_schedule(json.loads(text)) for text in self._native.schedules()]

    def set_policy(self, queue: str, **changes: int) -> None:
        """Changes the given members of a queue's policy: `concurrency`, `rate`, `rate_period_ms`,
        `priority`, `paused`, `backoff_ms` and `max_backoff_ms`. See docs/guide/tasks.md."""
        self._native.set_policy(queue, json.dumps(changes))

    def policies(self) -> dict[str, dict[str, int]]:
        """The policy of each queue that has one."""
        return _policies(json.loads(self._native.policies()))

    def cancel(self, job_id: str) -> Job:
        """Cancels a job that has not ended."""
        return _job(self._native.cancel(job_id))

    def retry(self, job_id: str) -> Job:
        """Makes a retryable or discarded job available now. Refused with the reason
        `still_running` while a worker on the socket may still run its function."""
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
