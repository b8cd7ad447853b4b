# SPDX-License-Identifier: MIT OR Apache-2.0
"""A task, and the jobs that it makes of its calls."""
import copy
import datetime
import functools
import inspect
import os
import shlex
import sys
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from typing import Any, Generic, ParamSpec, TypeVar, overload

from ._after import After, accepted_job, predecessor_ids
from ._arguments import Parameters
from ._client import JOBS_PER_WRITE, QueueError, frame
from ._commit import DeferredJob
from ._handle import DeferredKeyHandle, JobHandle
from ._producer import in_thread
from ._terms import LockPattern, checked_lock, expiry_options, timeout_ms
from ._values import Duration, Message, check_arguments, milliseconds, signature_of

lazy from ._app import App
lazy from ._sqlalchemy import WaitingJobs
lazy from ._typed import Signature  # which needs pydantic

P = ParamSpec("P")
# Covariant, so that pyright's type for an async function's result counts as a Coroutine.
R_co = TypeVar("R_co", covariant=True)
T = TypeVar("T")
_Calls = Iterable[tuple[Any, ...] | Mapping[str, Any]]
_MAX_BACKOFF_MS = 86_400_000  # of a task that has only a backoff
_JITTER = 0.1  # so that jobs which failed together do not return together


class Task(Generic[P, R_co]):  # noqa: UP046 (a type parameter would be inferred as invariant)
    """What `App.task` makes of a function. Calling it runs the function directly."""

    name: str

    def __init__(self, app: App, function: Callable[P, R_co], name: str, queue: str, retries: int,
                 backoff_ms: int | None, max_backoff_ms: int | None, timeout_ms: int,
                 schedule: Message | None) -> None:
        functools.update_wrapper(self, function)
        self.name, self._app, self._function = name, app, function
        # A decorator may supply arguments of the function that it wraps.
        self._signature = signature_of(function)
        self._parameters = Parameters(name, self._signature)
        self._is_async = inspect.iscoroutinefunction(function)
        self._storable: Callable[[Any], Any] = lambda result: result
        self._ends_in_memory: Callable[[Message, BaseException | None], None] = lambda *_: None
        self._retries, self._timeout_ms, self._schedule = retries, timeout_ms, schedule
        self._backoff_ms, self._max_backoff_ms = backoff_ms, max_backoff_ms
        self._options: Message = {"queue": queue, "retries": retries, "timeout_ms": timeout_ms}
        self._unique: str | None = None
        self._session: object = None  # of SQLAlchemy, whose commit the jobs wait for
        self._at_most_once = False
        self._types: Signature | None = None
        self._lock: LockPattern | None = None
        if schedule is not None:
            self._request((), {})  # its jobs have no arguments

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R_co:
        return self._function(*args, **kwargs)

    def _use_annotations(self) -> None:
        self._types = Signature(self.name, self._function)
        self._storable = self._types.encode_result

    def using(self, *, delay: Duration | None = None, at: datetime.datetime | None = None,
              unique: str | None = None, queue: str | None = None,
              on_commit: object = None, lock: str | None = None,
              expires: Duration | datetime.datetime | None = None,
              timeout: Duration | None = None, after: After | None = None,
              always: bool | None = None) -> Task[P, R_co]:
        """A copy whose jobs start after `delay` or from `at`, or in another `queue`. With a
        SQLAlchemy session as `on_commit`, the jobs are stored when that session commits.

        `after` is a handle, an id, or up to 10,000 of them. The job starts when all those jobs have
        completed, and is discarded if one has failed. With `always`, it starts in either case.

        The task's jobs with the same `unique` key run one at a time, in order. `enqueue` returns
        the newest of them instead of adding one, if that waits for a run with the same arguments.
        For a task with `at_most_once`, it returns any job of the key that has not ended.

        Jobs with the same `lock` run one at a time, whatever their tasks. A job is discarded if it
        has not started when it `expires`, which is a time, or a duration from its due time.
        `timeout` replaces the task's."""
        other = copy.copy(self)
        other._options = dict(self._options)
        if delay is not None and at is not None:
            raise ValueError("give either delay or at")
        if delay is not None:
            other._options.update(delay_ms=milliseconds("delay", delay), run_at=None)
        if at is not None:
            if not isinstance(at, datetime.datetime):
                raise TypeError(f"at must be a datetime, not {at!r}")
            other._options.update(delay_ms=None, run_at=max(round(at.timestamp() * 1000), 0))
        if queue is not None:
            other._options["queue"] = queue
        if unique is not None:
            if not isinstance(unique, str):
                raise TypeError(f"unique must be a key as text, not {unique!r}")
            other._unique = unique
        if lock is not None:
            other._options["lock"] = checked_lock(lock)
        if expires is not None:
            other._options.update(expiry_options(expires))
        if timeout is not None:
            other._options.update(timeout_ms=timeout_ms(timeout), own_timeout=True)
        if on_commit is not None:
            if "sqlalchemy" not in sys.modules:
                raise TypeError(f"on_commit must be a session of SQLAlchemy, not {on_commit!r}")
            other._session = on_commit
        if after is not None:
            other._options["after"] = predecessor_ids(after)
        if always is not None:
            if not isinstance(always, bool):
                raise TypeError(f"always must be True or False, not {always!r}")
            other._options["always"] = always
        if other._unique is not None and "after" in other._options:
            raise ValueError("give either unique or after; a job that waits can enqueue the one "
                             "with the key")
        return other

    @overload
    def enqueue(self: Task[P, Coroutine[Any, Any, T]], /, *args: P.args,
                **kwargs: P.kwargs) -> JobHandle[T]: ...

    @overload
    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> JobHandle[R_co]: ...

    def enqueue(self, /, *args: Any, **kwargs: Any) -> JobHandle[Any]:
        """Adds a job, and returns when it is on disk, unless it waits for a commit. Raises
        TypeError or ValueError if the arguments do not fit the function or cannot be stored."""
        request = self._request(args, kwargs)
        if self._session is not None:
            return self._defer([request])[0]
        (reply,) = self._app._exchange([request])
        return self._app.job(accepted_job(reply)["job_id"])

    @overload
    async def aenqueue(self: Task[P, Coroutine[Any, Any, T]], /, *args: P.args,
                       **kwargs: P.kwargs) -> JobHandle[T]: ...

    @overload
    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> JobHandle[R_co]: ...

    async def aenqueue(self, /, *args: Any, **kwargs: Any) -> JobHandle[Any]:
        """As `enqueue`, without blocking the event loop."""
        if self._session is None:
            return await in_thread(lambda: self.enqueue(*args, **kwargs))
        # The session belongs to the caller's thread.
        job = self._app._deferred(self._request(args, kwargs))
        if (check := self._check_before_commit([job])) is not None:
            await in_thread(check)
        return self._await_commit([job])[0]

    @overload
    def enqueue_many(self: Task[P, Coroutine[Any, Any, T]],
                     calls: _Calls) -> list[JobHandle[T]]: ...

    @overload
    def enqueue_many(self, calls: _Calls) -> list[JobHandle[R_co]]: ...

    def enqueue_many(self, calls: _Calls) -> list[JobHandle[Any]]:
        """Adds a job for each tuple of arguments or dict of keyword arguments. All are checked
        first, and hundreds share one sync. After a QueueError some may be stored."""
        if self._unique is not None:
            raise ValueError("a unique key is for one job; call enqueue with a key for each")
        requests = []
        for call in calls:
            if not isinstance(call, (tuple, Mapping)):
                raise TypeError("each call must be a tuple of arguments, such as (x,), or a dict "
                                f"of keyword arguments, not {type(call).__name__}")
            requests.append(self._request(call, {}) if isinstance(call, tuple)
                            else self._request((), call))
        if self._session is not None:
            return self._defer(requests)
        ids: dict[int, str] = {}
        try:
            for first in range(0, len(requests), JOBS_PER_WRITE):
                replies = self._app._exchange(requests[first:first + JOBS_PER_WRITE])
                ids.update((position, reply["job_id"])
                           for position, reply in enumerate(replies, first) if "job_id" in reply)
                for reply in replies:
                    accepted_job(reply)
        except QueueError as error:
            error.enqueued = ids
            error.args = (f"{error}; {len(ids)} of {len(requests)} jobs are stored (.enqueued)",)
            raise
        return [self._app.job(job_id) for job_id in ids.values()]

    def _defer(self, requests: Sequence[bytes]) -> list[JobHandle[Any]]:
        jobs = [self._app._deferred(request) for request in requests]
        if (check := self._check_before_commit(jobs)) is not None:
            check()
        return self._await_commit(jobs)

    def _check_before_commit(self, jobs: Sequence[DeferredJob]) -> Callable[[], None] | None:
        """What has to be asked of the server while the caller can still roll back."""
        waiting = WaitingJobs.of(self._session)
        if not jobs:
            return None
        is_first = not waiting.has_some_for(jobs[0].backlog)
        earlier = waiting.waiting() if jobs[0].after else []

        def check() -> None:
            if is_first:
                jobs[0].backlog.require_server()
            for job in jobs:
                job.check_predecessors(earlier)

        return check if is_first or jobs[0].after else None

    def _await_commit(self, jobs: Sequence[DeferredJob]) -> list[JobHandle[Any]]:
        WaitingJobs.of(self._session).add(jobs)
        app = self._app
        return [DeferredKeyHandle(app._lasting_exchange(), job, app._decode_result) if job.has_key
                else app.job(job.id) for job in jobs]

    def _request(self, args: Sequence[Any], kwargs: Mapping[str, Any], **members: object) -> bytes:
        """A job stores its arguments by name, as `varve job add` and Tay's SDK do."""
        named = self._parameters.by_name(args, kwargs)
        if self._types is not None:
            named = self._types.encode_arguments(named)
        check_arguments(self.name, named)
        # With its own id, a request whose reply was lost can be repeated.
        options = {**self._options_for(args, kwargs), "id": os.urandom(16).hex()}
        if options.get("always") and "after" not in options:
            raise ValueError("always applies only together with after")
        if not options.get("after"):  # such a job is also one for a server of 0.9
            options.pop("after", None)
            options.pop("always", None)
        if self._unique is not None:
            members["merges"] = not self._at_most_once
        return frame("enqueue", task=self.name, args=named, unique=self._unique, options=options,
                     **members)

    def _options_for(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message:
        if self._lock is None or "lock" in self._options:
            return self._options
        return {**self._options, "lock": self._lock.key(args, kwargs)}

    def _with_timeout(self, ms: int) -> Task[P, R_co]:
        other = copy.copy(self)
        other._timeout_ms = ms
        return other

    def _call(self, named: Message) -> Any:
        if self._types is not None:
            self._types.check_result()
            try:
                named = self._types.decode_arguments(named)
            except TypeError as error:
                raise self._misfit(error) from None
        args = self._parameters.take_positional(named)
        try:
            return self._function(*args, **named)
        except TypeError:
            self._check_fit(self._function, args, named)
            raise

    def _check_fit(self, function: Callable[..., Any], args: Sequence[Any],
                   kwargs: Mapping[str, Any]) -> None:
        try:
            signature_of(function).bind(*args, **kwargs)
        except TypeError as error:
            raise self._misfit(error) from None

    def _misfit(self, error: TypeError) -> TypeError:
        retry = shlex.join(["varve", "job", "retry", self._app._address.store_word,
                            "--worker", self.name, "--error", "do not fit"])
        return TypeError(f"the job's arguments do not fit {self.name} ({error}); if its "
                         "parameters have changed, let it accept these too, restart the "
                         f"workers, and run `{retry}`")

    def _terms(self, order: Message) -> Message:
        """Sent when a run starts, so that the options also hold for a job from another producer."""
        attempt, wait, most = order["attempt"], self._backoff_ms, self._max_backoff_ms
        if wait is not None:
            wait = min(wait << attempt - 1, max(wait, _MAX_BACKOFF_MS if most is None else most))
            wait += round(wait * _JITTER * os.urandom(1)[0] / 256)
        elif most is not None and order.get("backoff_ms", 0) > most:  # which is the queue's
            wait = most
        return {"timeout_ms": self._timeout_ms, "retry_in_ms": wait,
                "last": attempt > self._retries}
