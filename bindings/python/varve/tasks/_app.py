# SPDX-License-Identifier: MIT OR Apache-2.0
"""Declaring tasks and enqueueing their jobs."""
import copy
import datetime
import functools
import inspect
import os
import re
import sys
import types
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from typing import Any, Generic, ParamSpec, Protocol, TypeVar, overload

from ._address import Address
from ._arguments import Parameters
from ._backlog import Backlog
from ._client import JOBS_PER_WRITE, Exchange, QueueError, accepted, frame
from ._commit import DeferredJob
from ._contexts import Manager, check_factory
from ._handle import JobHandle
from ._info import JobInfo, list_jobs
from ._job import CurrentJob
from ._producer import Client, in_thread
from ._servers import TemporaryServer
from ._terms import LockPattern, checked_lock, expiry_ms, expiry_options, timeout_ms
from ._values import Duration, Message, check_arguments, milliseconds, signature_of

# Every process of an application imports this module, so what a producer rarely needs is lazy.
lazy import pathlib
lazy import random
lazy import shlex
lazy from ._log import log
lazy from ._sqlalchemy import WaitingJobs
lazy from ._testing import MemoryQueue, Testing
lazy from ._tls import TlsAddress  # a Python without ssl can still use a local queue
lazy from ._typed import Signature  # which needs pydantic

P = ParamSpec("P")
# Covariant, so that pyright's type for an async function's result counts as a Coroutine.
R_co = TypeVar("R_co", covariant=True)
T = TypeVar("T")
_Context = TypeVar("_Context", bound=Callable[[], Manager])
_Lifespan = TypeVar("_Lifespan", bound=Callable[..., Manager])
_Calls = Iterable[tuple[Any, ...] | Mapping[str, Any]]
_DiscardHook = Callable[[CurrentJob, dict[str, Any], BaseException], object]
_MAX_RETRIES = 65_534
MAX_ASYNC_JOBS = 65_535
_MAX_BACKOFF_MS = 86_400_000  # of a task that has only a backoff
_JITTER = 0.1  # so that jobs which failed together do not return together
_LIKE_ADDRESS = re.compile(r"[A-Za-z][A-Za-z+]*://.*|[\w.-]+:\d+")
_MIN_LEASE_SECONDS, _MAX_LEASE_SECONDS = 2, 3600
_Path = str | os.PathLike[str]


def _address_of(path: _Path, socket: _Path | None,
                *tls_files: _Path | None) -> Address | TlsAddress:
    if isinstance(path, str) and path.startswith("tls://"):
        if socket:
            raise ValueError("give either a socket or an address with tls://")
        return TlsAddress(path, *(os.path.abspath(one) if one else None for one in tls_files))
    if any(tls_files):
        raise ValueError("ca_file, cert_file and key_file need an address, as text of the form "
                         "tls://HOST:PORT")
    if isinstance(path, str) and _LIKE_ADDRESS.fullmatch(path) and not os.path.exists(path):
        # Only the host is shown, because a URL may contain a password.
        log.warning("the address of %s is taken for a directory; a server's address has the form "
                    "tls://HOST:PORT", path.rpartition("@")[2])
    return Address(os.path.abspath(path), os.path.abspath(socket) if socket else None)


def _name_of(function: Callable[..., Any]) -> str:
    module = function.__module__
    if module in ("__main__", "__mp_main__"):  # the worker imports it under its real name
        main = sys.modules[module]
        module = (main.__spec__.name if main.__spec__
                  else pathlib.Path(getattr(main, "__file__", module)).stem)
    return f"{module}.{function.__qualname__}"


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
              timeout: Duration | None = None) -> Task[P, R_co]:
        """A copy whose jobs start after `delay` or from `at`, or in another `queue`. While a job of
        this task with the key `unique` has not ended, `enqueue` returns that job instead. With a
        SQLAlchemy session as `on_commit`, the jobs are stored when that session commits.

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
        if other._unique is not None and other._session is not None:
            raise ValueError("give either unique or on_commit, because only the queue knows the id "
                             "of a unique job")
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
        return self._app.job(accepted(reply)["job_id"])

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
        if not (waiting := WaitingJobs.of(self._session)).has_some_for(job.backlog):
            await in_thread(job.backlog.require_server)
        waiting.add([job])
        return self._app.job(job.id)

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
                    accepted(reply)
        except QueueError as error:
            error.enqueued = ids
            error.args = (f"{error}; {len(ids)} of {len(requests)} jobs are stored (.enqueued)",)
            raise
        return [self._app.job(job_id) for job_id in ids.values()]

    def _defer(self, requests: Sequence[bytes]) -> list[JobHandle[Any]]:
        jobs = [self._app._deferred(request) for request in requests]
        waiting = WaitingJobs.of(self._session)
        if jobs and not waiting.has_some_for(jobs[0].backlog):
            jobs[0].backlog.require_server()
        waiting.add(jobs)
        return [self._app.job(job.id) for job in jobs]

    def _request(self, args: Sequence[Any], kwargs: Mapping[str, Any], **members: object) -> bytes:
        """A job stores its arguments by name, as `varve job add` and Tay's SDK do."""
        named = self._parameters.by_name(args, kwargs)
        if self._types is not None:
            named = self._types.encode_arguments(named)
        check_arguments(self.name, named)
        # With its own id, a request whose reply was lost can be repeated.
        return frame("enqueue", task=self.name, args=named, unique=self._unique,
                     options={**self._options_for(args, kwargs), "id": os.urandom(16).hex()},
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
            wait += round(wait * _JITTER * random.random())
        elif most is not None and order.get("backoff_ms", 0) > most:  # which is the queue's
            wait = most
        return {"timeout_ms": self._timeout_ms, "retry_in_ms": wait,
                "last": attempt > self._retries}


class _Decorator(Protocol):
    def __call__(self, function: Callable[P, T], /) -> Task[P, T]: ...


class App:
    """The tasks of the queue in the directory `path`, which is created when it is first used.
    Threads and forked processes may share an App. A duration is seconds or a timedelta.

    A process that finds no server starts a temporary one. If `start_server` is False, it only
    starts a stand-in for a permanent server, which never creates a store or starts a job. Calls
    fail once no server has answered for `timeout`; inside a job, they wait until the job's own.
    `retention` is how long a temporary server keeps ended jobs; by default it is the store's own,
    and seven days in a new store. `socket` is the server's socket, for a process that cannot see
    the store, which then starts no server. `async_jobs` is the default of the worker's
    `--async-jobs`. With `typed`, arguments and results arrive as what their annotations name, which
    needs pydantic. `lifespan` is passed to the method of that name, and `state` is a namespace for
    what it creates.

    On another machine, `path` is `tls://HOST:PORT`. The server is verified by the authority in
    `ca_file`, or else by those of the system. `cert_file` and `key_file` identify this client.
    A worker there that has not reached the server for the `lease` loses its jobs."""

    state: types.SimpleNamespace

    def __init__(self, path: str | os.PathLike[str], *, retention: Duration | None = None,
                 timeout: Duration = 20, start_server: bool = True,
                 socket: str | os.PathLike[str] | None = None,
                 async_jobs: int | None = None, typed: bool = False,
                 lifespan: Callable[..., Manager] | None = None,
                 ca_file: str | os.PathLike[str] | None = None,
                 cert_file: str | os.PathLike[str] | None = None,
                 key_file: str | os.PathLike[str] | None = None, lease: Duration = 30) -> None:
        if async_jobs is not None and (type(async_jobs) is not int
                                       or not 1 <= async_jobs <= MAX_ASYNC_JOBS):
            raise ValueError(f"async_jobs must be an integer from 1 to {MAX_ASYNC_JOBS}")
        self._lease_seconds = milliseconds("lease", lease) / 1000
        if not _MIN_LEASE_SECONDS <= self._lease_seconds <= _MAX_LEASE_SECONDS:
            raise ValueError("lease must be from 2 seconds to an hour")
        self._address = _address_of(path, socket, ca_file, cert_file, key_file)
        self._path, self._async_jobs = self._address.path, async_jobs
        self._timeout = max(milliseconds("timeout", timeout), 1) / 1000
        # With a socket, that might create a second store.
        self._starts_server = start_server and not socket and not self._address.is_remote
        self._server_options = (
            [] if retention is None else [f"--retention={milliseconds('retention', retention)}ms"])
        self._tasks: dict[str, Task[Any, Any]] = {}
        self._policies: dict[str, Message] = {}
        self._contexts: list[Callable[[], Manager]] = []
        self._lifespans: list[Callable[[], Manager]] = []
        # These two describe the lifespans that this process has entered.
        self._has_async_lifespan = self._has_lost_lifespan = False
        self._discard_hooks: list[_DiscardHook] = []
        self._clients: dict[int, Client] = {}  # by process
        self._backlogs: dict[int, Backlog] = {}  # by process
        self._memory: MemoryQueue | None = None
        self._typed, self.state = typed, types.SimpleNamespace()
        if lifespan is not None:
            self.lifespan(lifespan)

    @overload
    def task(self, function: Callable[P, T], /) -> Task[P, T]: ...

    @overload
    def task(self, /, *, name: str | None = ..., queue: str = ..., retries: int = ...,
             backoff: Duration | None = ..., max_backoff: Duration | None = ...,
             timeout: Duration = ..., cron: str | None = ..., every: Duration | None = ...,
             timezone: str = ..., at_most_once: bool = ...,
             typed: bool | None = ..., lock: str | None = ...,
             expires: Duration | None = ...) -> _Decorator: ...

    def task(self, function: Callable[..., Any] | None = None, /, *, name: str | None = None,
             queue: str = "default", retries: int = 0, backoff: Duration | None = None,
             max_backoff: Duration | None = None, timeout: Duration = 3600, cron: str | None = None,
             every: Duration | None = None, timezone: str = "UTC",
             at_most_once: bool = False, typed: bool | None = None, lock: str | None = None,
             expires: Duration | None = None) -> Any:
        """Decorates a plain or async function. See docs/guide/tasks.md for the options."""
        limit_ms = timeout_ms(timeout)
        expiry = {} if expires is None else {"expires_ms": expiry_ms(expires)}
        if type(retries) is not int or not 0 <= retries <= _MAX_RETRIES:
            raise ValueError(f"retries must be an integer from 0 to {_MAX_RETRIES}")
        if at_most_once and retries:
            raise ValueError("give either at_most_once or retries")
        if cron is not None and every is not None:
            raise ValueError("give either cron or every")
        if cron is None and timezone != "UTC":
            raise ValueError("timezone applies only to cron")
        schedule: Message | None = None if cron is None else {"cron": cron, "timezone": timezone}
        if every is not None:
            schedule = {"every": {"seconds": milliseconds("every", every) / 1000}}

        def decorate(decorated: Callable[..., Any]) -> Task[Any, Any]:
            task: Task[Any, Any] = Task(
                self, decorated, name or _name_of(decorated), queue, retries,
                None if backoff is None else milliseconds("backoff", backoff),
                None if max_backoff is None else milliseconds("max_backoff", max_backoff),
                limit_ms, schedule)
            task._options.update(expiry)
            if lock is not None:
                task._lock = LockPattern(lock, task.name, task._signature)
            task._at_most_once = at_most_once
            if self._typed if typed is None else typed:
                task._use_annotations()
            if _name_of(self._tasks.get(task.name, task)._function) != _name_of(decorated):
                raise ValueError(f"two tasks have the name {task.name}")
            self._tasks[task.name] = task
            return task

        return decorate if function is None else decorate(function)

    def queue(self, name: str, *, concurrency: int = 0, rate: int = 0, per: Duration = 1,
              priority: int = 0, backoff: Duration = 0, max_backoff: Duration = 86_400) -> None:
        """Declares the policy of a queue, which a worker stores when it starts. That does not end
        a pause. See docs/guide/tasks.md."""
        self._policies[name] = {
            "concurrency": concurrency, "rate": rate, "rate_period_ms": milliseconds("per", per),
            "priority": priority, "backoff_ms": milliseconds("backoff", backoff),
            "max_backoff_ms": milliseconds("max_backoff", max_backoff)}

    def around(self, context: _Context) -> _Context:
        """Runs every attempt of a job inside `with context():` or `async with context():`. The
        first one is outermost."""
        check_factory("around", context)
        self._contexts.append(context)
        return context

    def lifespan(self, context: _Lifespan) -> _Lifespan:
        """Each worker process enters `context()`, which may be async, before its first job, and
        leaves it after its last. A function that needs an argument gets this App. A dict that it
        yields is added to `state`."""
        check_factory("lifespan", context)
        try:
            signature_of(context, follow_wrapped=True).bind()
        except TypeError:
            self._lifespans.append(lambda: context(self))
        else:
            self._lifespans.append(context)
        return context

    def on_discard(self, hook: _DiscardHook) -> _DiscardHook:
        """Calls `hook(job, arguments, error)` when a job that has run is stored as discarded or
        cancelled, also after a timeout or the death of its process. `error` is the exception of
        its last run, or else a JobFailed."""
        try:
            signature_of(hook, follow_wrapped=True).bind(None, None, None)
        except TypeError:
            raise TypeError("on_discard takes a function of (job, arguments, error)") from None
        self._discard_hooks.append(hook)
        return hook

    def job(self, job_id: str) -> JobHandle[Any]:
        """The handle of a job that was enqueued earlier."""
        return JobHandle(self._lasting_exchange(), job_id, self._decode_result)

    def jobs(self, *, state: str | Iterable[str] | None = None,
             queue: str | Iterable[str] | None = None, task: Task[Any, Any] | str | None = None,
             error: str | None = None, before: JobInfo | None = None,
             limit: int | None = 100) -> list[JobInfo]:
        """The newest jobs first, up to `limit`, which may be None. `state` and `queue` each take a
        name or several, and `error` is text that the last error contains, in either case. For the
        next page, pass the last job as `before`."""
        if not (task is None or isinstance(task, (Task, str))):
            raise TypeError("task must be a task of an App or a task's name, which in Django is "
                            f"its module_path, not {task!r}")
        return list_jobs(self._exchange, state=state, queue=queue, error=error, before=before,
                         task=task.name if isinstance(task, Task) else task, limit=limit)

    async def ajobs(self, *, state: str | Iterable[str] | None = None,
                    queue: str | Iterable[str] | None = None,
                    task: Task[Any, Any] | str | None = None, error: str | None = None,
                    before: JobInfo | None = None, limit: int | None = 100) -> list[JobInfo]:
        """As `jobs`, without blocking the event loop."""
        return await in_thread(lambda: self.jobs(state=state, queue=queue, task=task, error=error,
                                                 before=before, limit=limit))

    def _decode_result(self, name: str, stored: Any) -> Any:
        task = self._tasks.get(name)
        return task._types.decode_result(stored) if task and task._types else stored

    def testing(self, *, eager: bool = False) -> Testing:
        """Within the `with` or `async with` block, jobs go to a MemoryQueue. They run when their
        result is awaited or its `run` is called, or with `eager` as soon as they are enqueued."""
        return Testing(self, eager)

    def _test_queue(self) -> MemoryQueue | None:
        """The queue that stands in for the real one."""
        return self._memory

    def _lasting_exchange(self) -> Exchange:
        """What a test has made never reaches the real queue, even after the test."""
        return (self._test_queue() or self)._exchange

    def _backlog(self) -> Backlog:
        if (memory := self._test_queue()) is not None:
            return memory._backlog
        return self._backlogs.get(os.getpid()) or self._backlogs.setdefault(
            os.getpid(), Backlog(self._client().exchange))

    def _deferred(self, request: bytes) -> DeferredJob:
        return DeferredJob(self._address.store_word, self._backlog(), request)

    def _client(self) -> Client:
        if (client := self._clients.get(os.getpid())) is None:
            server = (TemporaryServer(self._path, "producer", self._server_options)
                      if self._starts_server else None)
            client = self._clients.setdefault(os.getpid(),
                                              Client(self._address, self._timeout, server))
        return client

    def _exchange(self, frames: Sequence[bytes]) -> list[Message]:
        if (memory := self._test_queue()) is not None:
            return memory._exchange(frames)
        return self._client().exchange(frames)
