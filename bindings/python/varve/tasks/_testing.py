# SPDX-License-Identifier: MIT OR Apache-2.0
"""A queue in memory, which answers a producer's requests as the server does."""
import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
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
from ._memory_job import Details, JobIndex, MemoryJob, now_ms
from ._progress import Reporter
from ._run import LoopRunner, Outcome, Runner, arun, call_discard_hooks, run
from ._task import Task
from ._values import Message

lazy from ._app import App

_CALL_SECONDS = 10
_KEPT_ATTEMPTS = 10
_MAX_DEPENDENT_RETRIES = 1000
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


async def _run_on_loop(task: Task[Any, Any], job: CurrentJob, arguments: Message,
                       reporter: Reporter) -> Outcome:
    runner = LoopRunner(asyncio.get_running_loop().create_future(),
                        time.monotonic() + task._timeout_ms / 1000)
    return await arun(task, job, arguments, runner, reporter)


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
        self._details: dict[str, Details] = {}
        self._index = JobIndex(self._details)
        self._started: dict[str, Details] = {}  # by id: at least those that execute or still run
        self._deferred: list[MemoryJob] = []  # eager ones, which an async job has enqueued
        self._locked_out: dict[str, list[MemoryJob]] = {}  # by lock: to run after its holder
        self._passed_over: dict[str, MemoryJob] = {}  # by id: to run after the jobs they wait for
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
        details.attempted_at, details.reporter = now_ms(), Reporter()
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
        """Afterwards it runs the jobs that were to run earlier, but had to wait."""
        pending = collections.deque([job])
        while pending:
            self._run_attempts(job := pending.popleft())
            details = self._details[job.id]
            with self._starting:
                if job.state != "executing" and not details.is_running:
                    self._started.pop(job.id, None)
            if self._deferred and not self._defers() and not any(
                    map(self._is_jobs_loop, self._blocked)):
                pending += self._deferred
                self._deferred.clear()
            if details.lock and self._holder(details.lock) is None:
                pending += self._locked_out.pop(details.lock, ())
            if job.state in ENDED:
                pending += self._take_unblocked()

    def _take_unblocked(self) -> list[MemoryJob]:
        free = [job for job in list(self._passed_over.values()) if not self._waits_for_jobs(job)]
        return [job for job in free if self._passed_over.pop(job.id, None)]

    def _run_if_eager(self, job: MemoryJob) -> None:
        if self._eager and self._defers():
            self._deferred.append(job)
        elif self._eager:
            self._run(job)

    def _run_awaited(self, job: MemoryJob) -> None:
        """First it runs the jobs that this one waits for, directly or not."""
        needed, pending = {job.id}, [job]
        while pending:
            one = pending.pop()
            for other in (*self._details[one.id].after, *self._key_blockers(one)):
                if other.job.state not in ENDED and other.job.id not in needed:
                    needed.add(other.job.id)
                    pending.append(other.job)
        for one in self._index.find(self.jobs, needed):
            self._run(one)

    def _key_blockers(self, job: MemoryJob) -> Iterator[Details]:
        if job.unique is None:
            return
        for one in list(self._started.values()):
            if (one.is_running and one.job is not job
                    and (one.job.task, one.job.unique) == (job.task, job.unique)):
                yield one
        if job.state in ("completed", "cancelled"):  # which the index may lack
            return
        for one in self._index.of_key(self.jobs, job.task, job.unique):
            if one.job is job:
                return
            if one.job.state not in ENDED:
                yield one

    def _waits_for_jobs(self, job: MemoryJob) -> bool:
        return self._details[job.id].waits_for_predecessor() or any(self._key_blockers(job))

    def _holder(self, lock: str | None) -> str | None:
        return next((one.job.id for one in list(self._started.values())
                     if one.job.state == "executing" and one.lock == lock), None) if lock else None

    def _may_start(self, job: MemoryJob) -> bool:
        details = self._details[job.id]
        if self._waits_for_jobs(job):
            self._passed_over[job.id] = job
            return False
        if details.has_expired():
            details.discard("the job expired before it started")
            details.spread()
        elif details.lock and self._holder(details.lock) not in (None, job.id):
            self._locked_out.setdefault(details.lock, []).append(job)
            return False
        return job.state not in (*ENDED, "executing")

    def _note_attempt(self, job: MemoryJob, error: str = "", traceback: str = "") -> None:
        details = self._details[job.id]
        if error or details.attempts:
            details.attempts.append({
                "attempt": job.attempt, "worker": "test", "started_at": details.attempted_at,
                "ended_at": now_ms(), "error": error, "traceback": traceback})
            del details.attempts[:-_KEPT_ATTEMPTS]

    def _run_attempts(self, job: MemoryJob) -> None:
        details = self._details[job.id]
        while job.state not in (*ENDED, "executing") and not self._awaits_call(job):
            task = self._find_task(job.task)
            with self._starting:  # a test may await one job in several threads
                if job.state in (*ENDED, "executing") or not self._may_start(job):
                    return
                job.attempt += job.state != "retryable"
                job.state = "executing"
                details.runs += 1
                details.is_running = True
                self._started[job.id] = details
            # As in a worker, the task does not see the context of a web request.
            try:
                kind, report, error, self._calls[job.id] = contextvars.Context().run(
                    self._attempt, task, job)
            finally:
                details.is_running = False
            if job.state == "cancelled":  # by the job itself, or by another thread
                details.spread()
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
                details.ended_at = now_ms()
                details.spread()
                task._ends_in_memory(self._described(job), error)
                self._call_discard_hooks(task, job, error)

    def _call_discard_hooks(self, task: Task[Any, Any], job: MemoryJob,
                            error: BaseException | None) -> None:
        described = {**self._described(job), "args": _stored(job.args)}
        contextvars.Context().run(call_discard_hooks, task._app, described, error,
                                  self._completer(), _CALL_SECONDS)

    def _predecessors(self, request: Message) -> list[Details]:
        options = request["options"]
        if "after" not in options:
            return []
        if options["retries"] > _MAX_DEPENDENT_RETRIES and not options.get("always"):
            raise QueueError("a job that waits for others can have at most "
                             f"{_MAX_DEPENDENT_RETRIES} retries, unless it has `always`",
                             "invalid_options")
        known = {job.id for job in self._index.find(self.jobs, options["after"])}
        for unknown in set(options["after"]) - known - set(request.get("pending", ())):
            raise QueueError(f"cannot wait for job {unknown}, which has expired or was never "
                             "stored", "unknown_job")
        return [self._details[one] for one in options["after"] if one in known]

    def _job_to_merge_with(self, request: Message) -> MemoryJob | None:
        same_key = self._index.of_key(self.jobs, request["task"], request["unique"])
        newest = next((one for one in reversed(same_key) if one.job.state not in ENDED), None)
        if newest is None:
            return None
        # As text, since Python takes 1, 1.0 and True for equal.
        texts = {json.dumps(args, sort_keys=True) for args in (newest.job.args, request["args"])}
        does_same = len(texts) == 1 and newest.job.state != "executing" and not newest.has_expired()
        return newest.job if does_same or not request["merges"] else None

    def _enqueue(self, request: Message) -> MemoryJob:
        task, key, options = request["task"], request["unique"], request["options"]
        after = self._predecessors(request)
        now = now_ms()
        due = now + options["delay_ms"] if options.get("delay_ms") else options.get("run_at")
        expires_at = (options.get("expires_at") if options.get("expires_ms") is None
                      else max(due or 0, now) + options["expires_ms"])
        if (waiting := self._job_to_merge_with(request)) is not None:
            kept = self._details[waiting.id]
            if request["merges"] and kept.expires_at is not None:
                kept.expires_at = None if expires_at is None else max(kept.expires_at, expires_at)
            return waiting
        try:
            check_value_count(task, request["args"])
        except ValueError as refusal:  # not raised, so that existing tests keep passing
            log.warning("a real queue would refuse this job: %s", refusal)
        job = MemoryJob(options["id"], task, request["args"], options["queue"], key, now, due,
                        "scheduled" if (due or 0) > now else "available")
        self._details[job.id] = details = Details(
            job, options["retries"] + 1, lock=options.get("lock"), after=after,
            always=options.get("always", False))
        details.expires_at = expires_at
        details.timeout_ms = options["timeout_ms"] if options.get("own_timeout") else None
        self.jobs.append(job)
        for one in after:
            one.dependents.append(details)
        details.spread()
        self._run_if_eager(job)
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
        awaited = [*details.after, *itertools.islice(self._key_blockers(job), int(waits))]
        for one in awaited if job.state not in ("completed", "cancelled") else ():
            if one.standing() != "completed":
                described.setdefault("after", {}).setdefault(one.standing(), []).append(one.job.id)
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
        selected = (self._described(job) for job in older if _is_selected(job, request))
        return {"type": "reply", "next": None,
                "jobs": list(itertools.islice(selected, request["limit"]))}

    def _retry(self, job: MemoryJob) -> None:
        details = self._details[job.id]
        if job.state not in ("discarded", "retryable"):
            raise QueueError(f"the job is {job.state}", "invalid_transition")
        if job.state == "discarded":
            if details.failed_predecessor():
                raise QueueError(job.error, "invalid_transition")
            details.renew()
        for one in job, *details.spread():
            self._run_if_eager(one)

    def _cancel(self, job: MemoryJob) -> None:
        job.state, self._details[job.id].ended_at = "cancelled", now_ms()
        self._details[job.id].spread()
        for one in self._take_unblocked():
            self._run_if_eager(one)

    def _answer(self, request: Message) -> Message:
        if request["type"] == "jobs":
            return self._list(request)
        if request["type"] == "ended_jobs":  # each waiter is to ask, which runs its job
            return {"type": "reply", "job_ids": request["job_ids"]}
        if request["type"] == "check_job":
            self._predecessors(request)
            return {"type": "reply"}
        found = ([self._enqueue(request)] if request["type"] == "enqueue"
                 else self._index.find(self.jobs, [request["job_id"]]))
        if not found:
            raise QueueError(f"the store has no job {request['job_id']}", "unknown_job")
        (job,) = found
        function = "continues" if job.state == "executing" else "not_running"
        is_stopped = job.state == "discarded" and self._details[job.id].failed_predecessor()
        if request["type"] in ("cancel", "stop") and (job.state not in ENDED or is_stopped):
            self._cancel(job)
        elif request["type"] == "stop" and job.state != "cancelled":
            raise QueueError(f"the job is {job.state}", "invalid_transition")
        elif request["type"] == "retry":
            self._retry(job)
        elif request.get("awaited"):
            self._run_awaited(job)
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
