# SPDX-License-Identifier: MIT OR Apache-2.0
"""A backend for Django's Tasks framework; see docs/guide/web.md.

A job has the path of its Django task as its name, and the arguments `args` and `kwargs`."""
import asyncio
import contextvars
import datetime
import functools
import importlib
import inspect
import json
import time
from collections.abc import Mapping, Sequence
from typing import Any

import django
from asgiref.sync import ThreadSensitiveContext, async_to_sync, iscoroutinefunction, sync_to_async
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import close_old_connections, connections
from django.utils.module_loading import import_string

from .._after import accepted_job, predecessor_ids
from .._client import QueueError
from .._commit import DeferredJob
from .._contexts import check_factory
from .._handle import failure_of
from .._info import real_attempt
from .._job import current_job
from .._task import Task
from .._terms import LockPattern
from .._testing import running_loop
from .._values import Duration, Message, signature_of
from ._site_app import shared_app
from ._transactions import open_transactions, poll_waiting, wait_for_commit

_PACKAGE = ("django_tasks" if django.VERSION < (6,) or any(
    name.split(".")[0] == "django_tasks" for name in settings.INSTALLED_APPS) else "django.tasks")
framework, _base, _signals, _exceptions = (
    importlib.import_module(_PACKAGE + part) for part in ("", ".base", ".signals", ".exceptions"))
_BaseTaskBackend: Any = import_string(f"{_PACKAGE}.backends.base.BaseTaskBackend")

_APP_OPTIONS = ("path", "retention", "start_server", "socket", "async_jobs", "lifespan",
                "isolate_tests", "ca_file", "cert_file", "key_file", "lease")
_TASK_OPTIONS = ("retries", "backoff", "max_backoff", "timeout")
_STATUS = {"executing": "RUNNING", "completed": "SUCCESSFUL", "discarded": "FAILED",
           "cancelled": "FAILED"}
_call_options: contextvars.ContextVar[Message | None] = contextvars.ContextVar(
    "options", default=None)


class Using:
    """A Django task with the options of `using`."""

    def __init__(self, task: Any, options: Message) -> None:
        if isinstance(task, Using):
            task, options = task._task, task._options | options
        self._task: Any = task
        self._options: Message = options

    def using(self, **options: Any) -> Using:
        """Takes the options of Django's `using`."""
        return Using(self._task.using(**options), self._options)

    def enqueue(self, /, *args: Any, **kwargs: Any) -> Any:
        if not isinstance(self._task.get_backend(), Backend):
            raise TypeError(f"the backend of {self._task.module_path} is not Varve's")
        token = _call_options.set(self._options)
        try:
            return self._task.enqueue(*args, **kwargs)
        finally:
            _call_options.reset(token)

    async def aenqueue(self, /, *args: Any, **kwargs: Any) -> Any:
        return await sync_to_async(functools.partial(self.enqueue, *args, **kwargs))()


def using(task: Any, *, lock: str | None = None,
          expires: Duration | datetime.datetime | None = None,
          timeout: Duration | None = None, unique: str | None = None, after: Any = None,
          always: bool | None = None) -> Using:
    """Adds options of `varve.tasks.Task.using` to a Django task, whose own `using` has no room for
    them. `after` also takes the results of Django's `enqueue`."""
    options = {"lock": lock, "expires": expires, "timeout": timeout, "unique": unique,
               "after": None if after is None else predecessor_ids(after), "always": always}
    return Using(task, {name: value for name, value in options.items() if value is not None})


def _time(ms: float | None) -> datetime.datetime | None:
    zone = datetime.UTC if settings.USE_TZ else None
    return None if ms is None else datetime.datetime.fromtimestamp(ms / 1000, zone)


def _django_task(path: str) -> Any:
    if not isinstance(task := import_string(path), _base.Task):
        raise ImportError(f"{path} is not a task of {_PACKAGE}")
    return task


def _stand_in(path: str, **fields: Any) -> Any:
    """For the result of a task that this process cannot import."""
    def missing(*_: Any, **__: Any) -> None:
        raise ImportError(f"the task {path} cannot be imported")

    missing.__module__, _, missing.__name__ = path.rpartition(".")
    missing.__qualname__ = missing.__name__
    return _base.Task(func=missing, priority=0, **fields)  # Django 6.0 has no default for it


class _DjangoLock(LockPattern):
    """Takes the two arguments of a job, and names those of its Django task."""

    def __init__(self, pattern: str, task: Any) -> None:
        parameters = list(signature_of(task.func).parameters.values())[task.takes_context:]
        super().__init__(pattern, task.module_path, inspect.Signature(parameters))

    def key(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> str:
        return super().key(kwargs.get("args", ()), kwargs.get("kwargs", {}))


def _storable(value: Any) -> Any:
    """As in a JSONField, keys become text."""
    return json.loads(json.dumps(_base.normalize_json(value)))


def _task_error(last: Message) -> Any:
    path, colon, _ = last["message"].partition(": ")
    trace = last["traceback"] or last["message"]
    if not colon or " " in path:  # the server's own words, for a timeout or a lost worker
        path, trace = "varve.tasks.JobFailed", last["traceback"] + last["message"]
    return _base.TaskError(exception_class_path=path if "." in path else f"builtins.{path}",
                           traceback=trace)


class Backend(_BaseTaskBackend):
    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = False  # only queues have priorities

    def __init__(self, alias: str, params: Message) -> None:
        super().__init__(alias, params)
        known = {*_APP_OPTIONS, *_TASK_OPTIONS, "on_commit", "queues", "tasks"}
        if unknown := [name for name in self.options if name not in known]:
            raise ImproperlyConfigured(f'TASKS["{alias}"]["OPTIONS"] has "{unknown[0]}", but may '
                                       f"have only {', '.join(sorted(known))}")
        if "path" not in self.options:
            raise ImproperlyConfigured(f'TASKS["{alias}"]["OPTIONS"] needs "path"')
        for name in "on_commit", "isolate_tests":
            if not isinstance(self.options.get(name, False), bool):
                raise ImproperlyConfigured(f'"{name}" in TASKS["{alias}"] must be True or False')
        self.app = shared_app(repr((alias, params)), **self._given(_APP_OPTIONS))
        for name, policy in self.options.get("queues", {}).items():
            if self.queues and name not in self.queues:
                raise ImproperlyConfigured(f'"{name}" is not in TASKS["{alias}"]["QUEUES"]')
            self.app.queue(name, **policy)

    def check(self, **_: Any) -> list[Any]:
        try:
            self.load_configured_tasks()
        except (ImportError, ImproperlyConfigured, TypeError, ValueError) as error:
            return [checks.Error(f'TASKS["{self.alias}"]: {error}', id="varve.E001")]
        return []

    def _given(self, names: Sequence[str]) -> Message:
        return {name: self.options[name] for name in names if name in self.options}

    def load_configured_tasks(self) -> None:
        """Makes their schedules known to the worker, and fails on a mistyped path."""
        if "lifespan" in self.options:
            check_factory("lifespan", import_string(self.options["lifespan"]))
        for path in self.options.get("tasks", {}):
            task = _django_task(path)
            if task.module_path != path:
                raise ImproperlyConfigured(f"write {task.module_path} instead of {path} in TASKS")
            self._enqueued_task(task)._options["queue"] = task.queue_name

    def _enqueued_task(self, task: Any) -> Task[Any, Any]:
        """As `find_task`, and with the lock, which needs the Django task's parameters."""
        own = self.find_task(task.module_path)
        pattern = self.options.get("tasks", {}).get(task.module_path, {}).get("lock")
        if pattern is not None and own._lock is None:
            own._lock = _DjangoLock(pattern, task)
        return own

    def import_task(self, path: str) -> bool:
        importlib.invalidate_caches()  # the module may be newer than the worker
        return bool(iscoroutinefunction(_django_task(path).func))

    def find_task(self, path: str) -> Task[Any, Any]:
        def call(args: Sequence[Any] = (), kwargs: Message | None = None) -> Any:
            task = _django_task(path)
            if iscoroutinefunction(task.func) and (self.app._async_jobs
                                                   or self.app._has_async_lifespan):
                return self._run_on_shared_loop(task, list(args), kwargs or {})
            self._close_old_connections()
            try:
                running, positional = self._start(task, list(args), kwargs or {})
                return task.call(*positional, **running.kwargs)
            except TypeError:
                self._check_fit(task, args, kwargs or {})
                raise
            finally:
                self._close_old_connections()

        if path not in self.app._tasks:
            options = {**self._given(_TASK_OPTIONS), **self.options.get("tasks", {}).get(path, {})}
            options.pop("lock", None)
            self.app.task(name=path, **options)(call)
        self.app._tasks[path]._storable = _storable
        self.app._tasks[path]._ends_in_memory = self.announce_end
        return self.app._tasks[path]

    def _result(self, task: Any, job: Message, value: Any = None) -> Any:
        """`job` is as the server describes it, which is without its earlier attempts."""
        attempt = real_attempt(job)
        attempted_at = _time(job.get("attempted_at")) if attempt else None
        result = _base.TaskResult(
            task=task, id=job["id"], backend=self.alias,
            status=_base.TaskResultStatus(_STATUS.get(job.get("state", ""), "READY")),
            enqueued_at=_time(job["inserted_at"]), started_at=attempted_at,
            last_attempted_at=attempted_at, finished_at=_time(job.get("ended_at")),
            args=job["args"].get("args", []), kwargs=job["args"].get("kwargs", {}),
            errors=[_task_error(job["last_error"])] if "last_error" in job else [],
            worker_ids=["varve"] * attempt)
        object.__setattr__(result, "_return_value", value)
        return result

    def _stored_result(self, job: Message, value: Any) -> Any:
        fields = {"queue_name": job["queue"], "backend": self.alias,
                  "run_after": _time(job["scheduled_at"])}
        try:
            task = _django_task(job["task"]).using(**fields)
        except ImportError:
            task = _stand_in(job["task"], **fields)
        return self._result(task, job, value)

    def _start(self, task: Any, args: list[Any], kwargs: Message) -> tuple[Any, list[Any]]:
        """Returns the running job's result, and the positional arguments of its function."""
        current = current_job()
        assert current is not None
        running = self._result(task.using(queue_name=current.queue, backend=self.alias), {
            **current._asdict(), "state": "executing", "attempted_at": time.time() * 1000,
            "args": {"args": args, "kwargs": kwargs}})
        _signals.task_started.send_robust(type(self), task_result=running)
        context = [_base.TaskContext(task_result=running)] if task.takes_context else []
        return running, [*context, *running.args]

    def _check_fit(self, task: Any, args: Sequence[Any], kwargs: Message) -> None:
        self.find_task(task.module_path)._check_fit(
            task.func, [*[None] * task.takes_context, *args], kwargs)

    def _close_old_connections(self) -> None:
        if self.app._test_queue() is None:  # a test's connection has the test's transaction
            close_old_connections()

    async def _acall(self, task: Any, args: list[Any], kwargs: Message) -> Any:
        try:
            running, positional = await sync_to_async(self._start)(task, args, kwargs)
            return await task.acall(*positional, **running.kwargs)
        except TypeError:
            self._check_fit(task, args, kwargs)
            raise

    async def _arun(self, task: Any, args: list[Any], kwargs: Message) -> Any:
        # As in a request under ASGI, the job's queries get a thread and connections of their own.
        async with ThreadSensitiveContext():
            try:
                return await self._acall(task, args, kwargs)
            finally:
                await sync_to_async(connections.close_all)()

    def _run_on_shared_loop(self, task: Any, args: list[Any], kwargs: Message) -> Any:
        """Returns a coroutine for that loop. In a test it returns the result instead, because the
        queries must come back to the calling thread, whose connection sees the test's rows."""
        if (memory := self.app._test_queue()) is None or running_loop() is not None:
            return self._arun(task, args, kwargs)
        loop, seconds = memory._free_loop(), self.find_task(task.module_path)._timeout_ms / 1000

        async def relay() -> Any:
            return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(
                asyncio.wait_for(self._acall(task, args, kwargs), seconds), loop))

        return async_to_sync(relay)()

    def announce_end(self, job: Message, error: BaseException | None) -> None:
        send = functools.partial(_signals.task_finished.send_robust, type(self),
                                 task_result=self._stored_result(job, job.get("result")))
        if error is None and job["state"] != "completed":
            error = failure_of(job)  # Django logs a failure with the current exception
        try:
            if error is not None:
                raise error  # receivers read it from sys.exc_info()
        except BaseException:
            send()
        else:
            send()
        finally:
            self._close_old_connections()

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Message) -> Any:
        self.validate_task(task)
        arguments = _storable({"args": args, "kwargs": kwargs})
        options = _call_options.get() or {}
        _call_options.set(None)  # they are not for the jobs that a signal's receivers enqueue
        own = self._enqueued_task(task).using(queue=task.queue_name, at=task.run_after, **options)
        request = own._request((), arguments, full=True)
        if self.options.get("on_commit", True) and (databases := open_transactions()):
            return self._enqueue_on_commit(task, self.app._deferred(request), databases)
        job = accepted_job(*self.app._exchange([request]))["job"]
        result = self._result(task, {"id": job["id"], "inserted_at": job["inserted_at"],
                                     "args": arguments})
        _signals.task_enqueued.send(type(self), task_result=result)
        return result

    def _enqueue_on_commit(self, task: Any, job: DeferredJob, databases: Sequence[Any]) -> Any:
        def announce(reply: Message) -> None:
            object.__setattr__(result, "id", job.id)  # another, if it has merged
            object.__setattr__(result, "enqueued_at", _time(reply["job"]["inserted_at"]))
            _signals.task_enqueued.send_robust(type(self), task_result=result)

        result = self._result(task, job.described())
        job.announce = announce
        wait_for_commit(job, databases)
        return result

    def get_result(self, result_id: str) -> Any:
        if waiting := poll_waiting(str(result_id)) or self.app._backlog().find(str(result_id)):
            return self._stored_result(waiting.described(), None)
        handle = self.app.job(str(result_id))
        try:
            job = handle._ask("status", full=True)["job"]
            value = handle.result() if job["state"] == "completed" else None
        except QueueError as error:
            if error.reason in ("unknown_job", "job_id"):
                raise _exceptions.TaskResultDoesNotExist(result_id) from None
            raise
        return self._stored_result(job, value)
