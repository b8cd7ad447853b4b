# SPDX-License-Identifier: MIT OR Apache-2.0
"""An application's queue, and the declarations of its tasks."""
import importlib
import os
import re
import sys
import types
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol, TypeVar, overload

from ._address import Address
from ._after import DEPENDENT_PREFIX
from ._backlog import Backlog
from ._client import Exchange
from ._commit import DeferredJob
from ._contexts import Manager, check_factory
from ._handle import JobHandle
from ._info import JobInfo, list_jobs
from ._job import CurrentJob
from ._producer import Client, in_thread
from ._servers import TemporaryServer
from ._task import P, T, Task
from ._terms import LockPattern, expiry_ms, timeout_ms
from ._values import Duration, Message, milliseconds, signature_of

# Every process of an application imports this module, so what a producer rarely needs is lazy.
lazy import pathlib
lazy from ._log import log
lazy from ._testing import MemoryQueue, Testing
lazy from ._tls import TlsAddress  # a Python without ssl can still use a local queue

_Context = TypeVar("_Context", bound=Callable[[], Manager])
_Lifespan = TypeVar("_Lifespan", bound=Callable[..., Manager])
_DiscardHook = Callable[[CurrentJob, dict[str, Any], BaseException], object]
_MAX_RETRIES = 65_534
MAX_ASYNC_JOBS = 65_535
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


def _import_while_root() -> None:
    """What a call may need. A web server that starts as root and loads its application first then
    becomes a user who may be unable to read Python's files."""
    if os.geteuid() == 0:
        for name in "subprocess", "._log":
            importlib.import_module(name, __package__)


def _name_of(function: Callable[..., Any]) -> str:
    module = function.__module__
    if module in ("__main__", "__mp_main__"):  # the worker imports it under its real name
        main = sys.modules[module]
        module = (main.__spec__.name if main.__spec__
                  else pathlib.Path(getattr(main, "__file__", module)).stem)
    return f"{module}.{function.__qualname__}"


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
        _import_while_root()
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
            if task.name.startswith(DEPENDENT_PREFIX):
                raise ValueError(f"the name of a task must not begin with {DEPENDENT_PREFIX!r}, "
                                 "which marks a job that waits for others")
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
