# SPDX-License-Identifier: MIT OR Apache-2.0
"""A backend for Django's Tasks framework; see docs/queue/django.md.

A job has the path of its Django task as its name, and the arguments `args` and `kwargs`."""
from __future__ import annotations

import datetime
import functools
import importlib
import json
import time
from collections.abc import Sequence
from typing import Any

import django
from asgiref.sync import ThreadSensitiveContext, iscoroutinefunction, sync_to_async
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import close_old_connections, connections
from django.utils.module_loading import import_string

from .._app import App, Task
from .._client import QueueError, accepted
from .._contexts import check_factory
from .._log import log
from .._run import RetryLater, current_job
from .._values import Message

_PACKAGE = ("django_tasks" if django.VERSION < (6,) or any(
    name.split(".")[0] == "django_tasks" for name in settings.INSTALLED_APPS) else "django.tasks")
framework, _base, _signals, _exceptions = (
    importlib.import_module(_PACKAGE + part) for part in ("", ".base", ".signals", ".exceptions"))
_BaseTaskBackend: Any = import_string(f"{_PACKAGE}.backends.base.BaseTaskBackend")

_APP_OPTIONS = ("path", "retention", "start_server", "socket", "async_jobs", "lifespan")
_TASK_OPTIONS = ("retries", "backoff", "max_backoff", "timeout")
_MISSING_TASK_SECONDS = 10
_STATUS = {"executing": "RUNNING", "completed": "SUCCESSFUL", "discarded": "FAILED",
           "cancelled": "FAILED"}


@functools.cache
def _shared_app(_settings: str, /, lifespan: str | None = None, **options: Any) -> App:
    """Django makes a backend for each thread. Those with equal settings share connections."""
    app = App(**options)
    if lifespan is not None:  # imported late, because its module may declare tasks
        app.lifespan(lambda: import_string(lifespan)())
    return app


def _time(ms: float | None) -> datetime.datetime | None:
    zone = datetime.timezone.utc if settings.USE_TZ else None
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


def _storable(value: Any) -> Any:
    """As in a JSONField, keys become text."""
    return json.loads(json.dumps(_base.normalize_json(value)))


def _task_error(last: Message) -> Any:
    path, colon, _ = last["message"].partition(": ")
    if not colon or " " in path:  # the server's own words, for a timeout or a lost worker
        path = "varve.tasks.JobFailed"
    return _base.TaskError(exception_class_path=path if "." in path else f"builtins.{path}",
                           traceback=last["traceback"] or last["message"])


class Backend(_BaseTaskBackend):
    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = False  # only queues have priorities

    def __init__(self, alias: str, params: Message) -> None:
        super().__init__(alias, params)
        known = {*_APP_OPTIONS, *_TASK_OPTIONS, "queues", "tasks"}
        if "path" not in self.options or not known.issuperset(self.options):
            raise ImproperlyConfigured(f'TASKS["{alias}"]["OPTIONS"] needs "path", and may have '
                                       f"only {', '.join(sorted(known))}")
        self.app = _shared_app(repr((alias, params)), **self._given(_APP_OPTIONS))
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
            self.find_task(path)._options["queue"] = task.queue_name

    def import_task(self, path: str) -> bool:
        importlib.invalidate_caches()  # the module may be newer than the worker
        return bool(iscoroutinefunction(_django_task(path).func))

    def find_task(self, path: str) -> Task[Any, Any]:
        def call(args: Sequence[Any] = (), kwargs: Message | None = None) -> Any:
            try:
                task = _django_task(path)
            except Exception as error:  # only a server of an earlier release sends such a job
                log.warning("this worker cannot import the task %s (%s); its jobs wait for a "
                            "worker that can", path, error)
                raise RetryLater(_MISSING_TASK_SECONDS) from None
            if self.app._async_jobs and iscoroutinefunction(task.func):
                return self._arun(task, list(args), kwargs or {})
            close_old_connections()
            try:
                running, positional = self._start(task, list(args), kwargs or {})
                return task.call(*positional, **running.kwargs)
            except TypeError:
                self._check_fit(task, args, kwargs or {})
                raise
            finally:
                close_old_connections()

        if path not in self.app._tasks:
            options = {**self._given(_TASK_OPTIONS), **self.options.get("tasks", {}).get(path, {})}
            self.app.task(name=path, **options)(call)
        self.app._tasks[path]._storable = _storable
        self.app._tasks[path]._ends_in_memory = self.announce_end
        return self.app._tasks[path]

    def _result(self, task: Any, job: Message, value: Any = None) -> Any:
        """`job` is as the server describes it, which is without its earlier attempts."""
        attempted_at = _time(job.get("attempted_at"))
        # A job that gave up has forfeited attempts which never ran.
        last = job.get("last_error", {}) if job.get("state") == "discarded" else {}
        result = _base.TaskResult(
            task=task, id=job["id"], backend=self.alias,
            status=_base.TaskResultStatus(_STATUS.get(job.get("state", ""), "READY")),
            enqueued_at=_time(job["inserted_at"]), started_at=attempted_at,
            last_attempted_at=attempted_at, finished_at=_time(job.get("ended_at")),
            args=job["args"].get("args", []), kwargs=job["args"].get("kwargs", {}),
            errors=[_task_error(job["last_error"])] if "last_error" in job else [],
            worker_ids=["varve"] * last.get("attempt", job.get("attempt", 0)))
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

    async def _arun(self, task: Any, args: list[Any], kwargs: Message) -> Any:
        # As in a request under ASGI, the job's queries get a thread and connections of their own.
        async with ThreadSensitiveContext():
            try:
                running, positional = await sync_to_async(self._start)(task, args, kwargs)
                return await task.acall(*positional, **running.kwargs)
            except TypeError:
                self._check_fit(task, args, kwargs)
                raise
            finally:
                await sync_to_async(connections.close_all)()

    def announce_end(self, job: Message, error: BaseException | None) -> None:
        send = functools.partial(_signals.task_finished.send_robust, type(self),
                                 task_result=self._stored_result(job, job.get("result")))
        try:
            if error is not None:
                raise error  # receivers read it from sys.exc_info()
        except BaseException:
            send()
        else:
            send()
        finally:
            close_old_connections()

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Message) -> Any:
        self.validate_task(task)
        arguments = _storable({"args": args, "kwargs": kwargs})
        own = self.find_task(task.module_path).using(queue=task.queue_name, at=task.run_after)
        job = accepted(*self.app._exchange([own._request((), arguments, full=True)]))["job"]
        result = self._result(task, {"id": job["id"], "inserted_at": job["inserted_at"],
                                     "args": arguments})
        _signals.task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> Any:
        handle = self.app.job(str(result_id))
        try:
            job = handle._ask("status", full=True)["job"]
            value = handle.result() if job["state"] == "completed" else None
        except QueueError as error:
            if error.reason in ("unknown_job", "job_id"):
                raise _exceptions.TaskResultDoesNotExist(result_id) from None
            raise
        return self._stored_result(job, value)
