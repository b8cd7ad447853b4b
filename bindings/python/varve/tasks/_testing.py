# SPDX-License-Identifier: MIT OR Apache-2.0
"""A queue in memory, which answers a producer's requests as the server does."""
import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import dataclasses
import functools
import itertools
import json
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ._backlog import Backlog
from ._calls import Call, SharedLoop, tracking
from ._client import QueueError, unframe
from ._commit import check_value_count
from ._contexts import aenter_lifespans, enter_lifespans
from ._info import ENDED
from ._job import CurrentJob, current_job
from ._log import log
from ._progress import Reporter
from ._run import LoopRunner, Outcome, Runner, arun, call_discard_hooks, run
from ._task import Task
from ._values import Message

lazy from ._app import App

_CALL_SECONDS = 10
_KEPT_ATTEMPTS = 10
# For all tests, because the connections that a module keeps outlive each of them.
_loop = SharedLoop()
# For the jobs whose callers block that one; each level of nesting needs another.
_spare_loops: dict[int, SharedLoop] = collections.defaultdict(SharedLoop)


def _stored(value: Any) -> Any:
    return json.loads(json.dumps(value, sort_keys=True))


def running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


async def _run_on_loop(task: Task[Any, Any], job: CurrentJob, arguments: Message,
                       reporter: Reporter) -> Outcome:
    runner = LoopRunner(asyncio.get_running_loop().create_future(),
                        time.monotonic() + task._timeout_ms / 1000)
    return await arun(task, job, arguments, runner, reporter)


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


@dataclasses.dataclass
class _Details:
    """What the server knows of a job, besides the fields of a MemoryJob."""

    max_attempts: int
    runs: int = 0
    attempted_at: int | None = None
    ended_at: int | None = None
    lock: str | None = None
    expires_at: int | None = None
    timeout_ms: int | None = None  # if it replaces the task's
    attempts: list[Message] = dataclasses.field(default_factory=list)
    reporter: Reporter = dataclasses.field(default_factory=Reporter)  # of the latest run


def _is_selected(job: MemoryJob, request: Message) -> bool:
    return (job.state in (request["states"] or [job.state])
            and job.queue in (request["queues"] or [job.queue])
            and request["task"] in (None, job.task)
            and (request["error"] or "").lower() in job.error.lower())


class MemoryQueue:
    """What `App.testing` yields. `jobs` has every job that was enqueued, in order."""

    jobs: list[MemoryJob]

    def __init__(self, find_task: Callable[[str], Task[Any, Any]], eager: bool) -> None:
        self.jobs = []
        self._find_task, self._eager = find_task, eager
        self._backlog = Backlog(self._exchange, is_of_test=True)
        self._starting = threading.Lock()
        self._test_loop: asyncio.AbstractEventLoop | None = None  # within `async with`
        self._calls: dict[str, Sequence[Call]] = {}  # that each job's last run has left running
        self._details: dict[str, _Details] = {}
        self._deferred: list[MemoryJob] = []  # eager ones, which an async job has enqueued
        self._locked_out: dict[str, list[MemoryJob]] = {}  # by lock: to run after its holder
        self._blocked: list[asyncio.AbstractEventLoop | None] = []  # by the callers of running jobs

    def run(self) -> None:
        """Runs the waiting jobs with their retries, and the jobs that they enqueue, without any
        delay. A job that raises RetryLater waits for the next call."""
        for job in self.jobs:  # which may grow meanwhile
            self._run(job)

    async def arun(self) -> None:
        """As `run`, without blocking the event loop."""
        await asyncio.to_thread(self.run)

    def _is_jobs_loop(self, loop: asyncio.AbstractEventLoop | None) -> bool:
        return loop is (self._test_loop or (_loop.exists() and _loop.get()))

    def _defers(self) -> bool:
        """Whether the caller is a job that blocks the jobs' loop."""
        return current_job() is not None and self._is_jobs_loop(running_loop())

    def _free_loop(self) -> asyncio.AbstractEventLoop:
        blocked = [running_loop(), *self._blocked]
        if (loop := self._test_loop or _loop.get()) not in blocked:
            return loop
        log.warning("a blocking call on the jobs' event loop makes a job run on another loop; "
                    "await `aenqueue`, `aresult` or `arun` instead")
        spares = (_spare_loops[level].get() for level in itertools.count())
        return next(spare for spare in spares if spare not in blocked)

    def _completer(self) -> Callable[[Any], Any]:
        """What runs coroutines to their end, all on one loop, as a context manager needs."""
        loop = functools.cache(self._free_loop)
        return lambda coroutine: asyncio.run_coroutine_threadsafe(coroutine, loop()).result()

    def _attempt(self, task: Task[Any, Any], job: MemoryJob) -> Outcome:
        current = CurrentJob(job.id, job.queue, job.attempt, job.inserted_at, False, task.name,
                             task._retries + 1)
        current._is_revoked = lambda: job.state == "cancelled"
        complete, details = self._completer(), self._details[job.id]
        if details.timeout_ms is not None:
            task = task._with_timeout(details.timeout_ms)
        details.attempted_at, details.reporter = _now_ms(), Reporter()
        self._blocked.append(caller := running_loop())
        try:
            if task._is_async and task._app._async_jobs:
                outcome: Outcome = complete(
                    _run_on_loop(task, current, _stored(job.args), details.reporter))
                return outcome
            return run(task, current, _stored(job.args), Runner(complete), details.reporter)
        finally:
            self._blocked.remove(caller)

    def _awaits_call(self, job: MemoryJob) -> bool:
        """A retry waits for the calls of the previous run, but a test must not hang with them."""
        calls = self._calls.get(job.id, ())
        if concurrent.futures.wait([call.future for call in calls], _CALL_SECONDS).not_done:
            log.warning("job %s (%s) is not retried, because %s still runs in a thread", job.id,
                        job.task, ", ".join(call.name() for call in calls))
            return True
        return False

    def _run(self, job: MemoryJob) -> None:
        self._run_attempts(job)
        while self._deferred and not self._defers() and not any(
                map(self._is_jobs_loop, self._blocked)):
            self._run_attempts(self._deferred.pop(0))
        if lock := self._details[job.id].lock:
            while self._locked_out.get(lock) and self._holder(lock) is None:
                self._run_attempts(self._locked_out[lock].pop(0))

    def _holder(self, lock: str | None) -> str | None:
        return next((job.id for job in self.jobs
                     if job.state == "executing" and self._details[job.id].lock == lock),
                    None) if lock else None

    def _may_start(self, job: MemoryJob) -> bool:
        """Delays take no time here, so a job expires also if it would be due too late."""
        details = self._details[job.id]
        if (details.expires_at is not None and details.attempted_at is None
                and details.expires_at <= max(_now_ms(), job.scheduled_at or 0)):
            job.state, job.error = "discarded", "the job expired before it started"
            details.ended_at = _now_ms()
        elif details.lock and self._holder(details.lock) not in (None, job.id):
            self._locked_out.setdefault(details.lock, []).append(job)
            return False
        return job.state not in (*ENDED, "executing")

    def _note_attempt(self, job: MemoryJob, error: str = "", traceback: str = "") -> None:
        details = self._details[job.id]
        if error or details.attempts:
            details.attempts.append({
                "attempt": job.attempt, "worker": "test", "started_at": details.attempted_at,
                "ended_at": _now_ms(), "error": error, "traceback": traceback})
            del details.attempts[:-_KEPT_ATTEMPTS]

    def _run_attempts(self, job: MemoryJob) -> None:
        while job.state not in (*ENDED, "executing") and not self._awaits_call(job):
            task = self._find_task(job.task)
            with self._starting:  # a test may await one job in several threads
                if job.state in (*ENDED, "executing") or not self._may_start(job):
                    return
                job.attempt += job.state != "retryable"
                job.state = "executing"
                self._details[job.id].runs += 1
            # As in a worker, the task does not see the context of a web request.
            kind, report, error, self._calls[job.id] = contextvars.Context().run(
                self._attempt, task, job)
            if job.state == "cancelled":  # by the job itself, or by another thread
                self._note_attempt(job, "the job was cancelled during the run")
                self._call_discard_hooks(task, job, error)
                return
            if kind == "succeeded":
                job.state, job.result = "completed", _stored(report["result"])
            elif "keep_attempt" in report:
                job.state = "retryable"
                return
            else:
                job.error = "{type}: {message}".format_map(report["error"])
                job.traceback = report["error"]["traceback"]
                job.state = "discarded" if report["last"] else "available"
            if kind == "succeeded":
                self._note_attempt(job)
            else:
                self._note_attempt(job, job.error, job.traceback)
            if job.state in ENDED:
                self._details[job.id].ended_at = _now_ms()
                task._ends_in_memory(self._described(job), error)
                self._call_discard_hooks(task, job, error)

    def _call_discard_hooks(self, task: Task[Any, Any], job: MemoryJob,
                            error: BaseException | None) -> None:
        described = {**self._described(job), "args": _stored(job.args)}
        contextvars.Context().run(call_discard_hooks, task._app, described, error,
                                  self._completer(), _CALL_SECONDS)

    def _enqueue(self, request: Message) -> MemoryJob:
        task, key, options = request["task"], request["unique"], request["options"]
        for job in self.jobs if key is not None else ():
            if (job.task, job.unique) == (task, key) and job.state not in ENDED:
                return job
        try:
            check_value_count(task, request["args"])
        except ValueError as refusal:  # not raised, so that existing tests keep passing
            log.warning("a real queue would refuse this job: %s", refusal)
        now = _now_ms()
        due = now + options["delay_ms"] if options.get("delay_ms") else options.get("run_at")
        job = MemoryJob(options["id"], task, request["args"], options["queue"], key, now, due,
                        "scheduled" if (due or 0) > now else "available")
        self._details[job.id] = details = _Details(options["retries"] + 1, lock=options.get("lock"))
        details.expires_at = (options.get("expires_at") if options.get("expires_ms") is None
                              else max(due or 0, now) + options["expires_ms"])
        details.timeout_ms = options["timeout_ms"] if options.get("own_timeout") else None
        self.jobs.append(job)
        if self._eager and self._defers():
            self._deferred.append(job)
        elif self._eager:
            self._run(job)
        return job

    def _described(self, job: MemoryJob) -> Message:
        details = self._details[job.id]
        waits = job.state not in (*ENDED, "executing")
        described: Message = {
            **vars(job), "max_attempts": details.max_attempts, "runs": details.runs,
            "eligible_at": (job.scheduled_at or job.inserted_at) if waits else None,
            "attempted_at": details.attempted_at, "ended_at": details.ended_at,
            "attempts": details.attempts, "lock": details.lock,
            "lock_holder": self._holder(details.lock),
            "expires_at": details.expires_at if details.attempted_at is None else None}
        if job.error:
            described["last_error"] = {"message": job.error, "traceback": job.traceback}
        if job.state == "executing" and details.reporter.latest:
            described["progress"] = vars(details.reporter.latest)
        return described

    def _list(self, request: Message) -> Message:
        """All in one page. `after` begins with the id of a job."""
        older: Iterator[MemoryJob] = reversed(self.jobs)
        if after := request["after"]:
            older = itertools.dropwhile(lambda job: not after.startswith(job.id), older)
            next(older, None)
        return {"type": "reply", "next": None,
                "jobs": [self._described(job) for job in older if _is_selected(job, request)]}

    def _retry(self, job: MemoryJob) -> None:
        if job.state not in ("discarded", "retryable"):
            raise QueueError(f"the job is {job.state}", "invalid_transition")
        if job.state == "discarded":
            job.state, job.attempt = "available", 0
        self._details[job.id].ended_at = self._details[job.id].expires_at = None
        if self._eager and self._defers():
            self._deferred.append(job)
        elif self._eager:
            self._run(job)

    def _answer(self, request: Message) -> Message:
        if request["type"] == "jobs":
            return self._list(request)
        found = ([self._enqueue(request)] if request["type"] == "enqueue"
                 else [one for one in self.jobs if one.id == request["job_id"]])
        if not found:
            raise QueueError(f"the store has no job {request['job_id']}", "unknown_job")
        (job,) = found
        function = "continues" if job.state == "executing" else "not_running"
        if request["type"] in ("cancel", "stop") and job.state not in ENDED:
            job.state, self._details[job.id].ended_at = "cancelled", _now_ms()
        elif request["type"] == "stop" and job.state != "cancelled":
            raise QueueError(f"the job is {job.state}", "invalid_transition")
        elif request["type"] == "retry":
            self._retry(job)
        elif request.get("awaited"):
            self._run(job)
        return {"type": "reply", "job_id": job.id, "status": job.state, "result": job.result,
                "job": self._described(job), "function": function}

    def _exchange(self, frames: Sequence[bytes]) -> list[Message]:
        return [self._answer(unframe(one)) for one in frames]


class Testing(contextlib.ContextDecorator):
    """What `App.testing` returns. The block is inside the App's lifespan. With `async with`, that
    and the async jobs run on the test's event loop, and otherwise on one in another thread."""

    def __init__(self, app: App, eager: bool) -> None:
        self._app, self._eager = app, eager

    def _recreate_cm(self) -> Testing:
        return Testing(self._app, self._eager)  # for each call of a decorated function

    @contextlib.contextmanager
    def _collecting(self, loop: asyncio.AbstractEventLoop | None) -> Iterator[MemoryQueue]:
        queue = MemoryQueue(self._app._tasks.__getitem__, self._eager)
        outer, self._app._memory, queue._test_loop = self._app._memory, queue, loop
        try:
            yield queue
        finally:
            self._app._memory, queue._test_loop = outer, None

    def __enter__(self) -> MemoryQueue:
        with contextlib.ExitStack() as stack:
            queue = stack.enter_context(self._collecting(None))
            stack.enter_context(enter_lifespans(self._app, queue._completer()))
            self._entered = stack.pop_all()
        return queue

    def __exit__(self, *_: object) -> None:
        self._entered.close()  # as in a worker, a lifespan sees no exception

    async def __aenter__(self) -> MemoryQueue:
        async with contextlib.AsyncExitStack() as stack:
            stack.enter_context(tracking(loop := asyncio.get_running_loop()))
            queue = stack.enter_context(self._collecting(loop))
            await aenter_lifespans(self._app, stack)
            self._aentered = stack.pop_all()
        return queue

    async def __aexit__(self, *_: object) -> None:
        await self._aentered.aclose()
