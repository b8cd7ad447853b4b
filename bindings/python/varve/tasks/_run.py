# SPDX-License-Identifier: MIT OR Apache-2.0
"""One run of a task's function, in a worker or in a test."""
from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import logging
import time
import traceback
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from ._values import Duration, Message, check_json, encode, milliseconds

if TYPE_CHECKING:
    from ._app import Task

log = logging.getLogger("varve.tasks")
# The server's limits.
_MAX_RESULT_BYTES = 512 << 10
_MAX_ERROR_BYTES = 8192


class RetryLater(Exception):
    """Raised by a task to run again after `delay`, without using an attempt."""

    def __init__(self, delay: Duration) -> None:
        super().__init__(delay)
        self.delay_ms = milliseconds("delay", delay)


class GiveUp(Exception):
    """Raised by a task to fail without further attempts."""


class CurrentJob(NamedTuple):
    """The job whose function is running. Its `id` is the same in every attempt."""

    id: str
    queue: str
    attempt: int  # from 1
    inserted_at: int  # milliseconds since 1970
    interrupted: bool = False  # a crash cut off the previous run, which may have done its work
    task: str = ""  # its name
    max_attempts: int = 1  # the lower of the job's limit and the task's


_current: contextvars.ContextVar[CurrentJob | None] = contextvars.ContextVar("job", default=None)


def current_job() -> CurrentJob | None:
    """The job that the calling task runs for; None if the function was called directly."""
    return _current.get()


def _describe(error: BaseException) -> Message:
    kind = type(error)
    module = __package__ if kind.__module__ == __name__ else kind.__module__
    trace = "".join(traceback.format_exception(kind, error, error.__traceback__))
    try:
        message = str(error)
    except Exception:
        message = "(its __str__ failed)"
    return {"type": f"{module}.{kind.__qualname__}".removeprefix("builtins."),
            "message": message[:_MAX_ERROR_BYTES].encode(errors="replace").decode(),
            # The end of a traceback says the most.
            "traceback": trace.encode(errors="replace")[-_MAX_ERROR_BYTES:].decode(errors="ignore")}


def _announce_failure(task: Task[Any, Any], job: CurrentJob, arguments: Message,
                      error: BaseException, complete: Callable[[Awaitable[Any]], Any]) -> None:
    for hook in task._app._failure_hooks:
        try:
            if inspect.isawaitable(called := hook(job, arguments, error)):
                complete(asyncio.wait_for(called, task._timeout_ms / 1000))
        except KeyboardInterrupt:
            raise
        except BaseException:  # the job keeps its own error
            log.exception("an on_failure hook failed for job %s (%s)", job.id, task.name)


def run(task: Task[Any, Any], job: CurrentJob, arguments: Message,
        complete: Callable[[Awaitable[Any]], Any]) -> tuple[str, Message]:
    """Returns the type and the members of the report. `complete` runs a coroutine to its end."""
    token, began, has_bad_result = _current.set(job), time.monotonic(), False
    try:
        if task._at_most_once and (job.interrupted or job.attempt > 1):
            raise GiveUp("an earlier run was cut off and may have done its work, or still be doing "
                         "it; restart the workers, check that, and retry the job if it has not")
        result = None  # if a context suppresses an exception
        with contextlib.ExitStack() as contexts:
            for context in task._app._contexts:
                contexts.enter_context(context())
            called = task._call(dict(arguments))
            if inspect.isawaitable(called):
                called = complete(asyncio.wait_for(called, task._timeout_ms / 1000))
            # The contexts see these failures too, so that they can roll back.
            if time.monotonic() - began > task._timeout_ms / 1000:
                raise TimeoutError("the function returned after its timeout")
            has_bad_result = True  # the work is done, so that must not repeat it
            check_json("the result", called)
            if len(encode(called)) > _MAX_RESULT_BYTES:
                raise ValueError("the result exceeds 512 KiB of JSON")
            result, has_bad_result = called, False
    except RetryLater as later:
        log.info("job %s (%s) runs again in %g s", job.id, task.name, later.delay_ms / 1000)
        wait = max(later.delay_ms, 1)  # the server distinguishes runs by their start times
        return "failed", {"keep_attempt": True, "last": False, "retry_in_ms": wait}
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        last = has_bad_result or isinstance(error, GiveUp) or job.attempt >= job.max_attempts
        log.exception("job %s (%s) failed in attempt %d of %d, %s", job.id, task.name, job.attempt,
                      job.max_attempts, "and will not be retried" if last else "and is retried")
        if last:
            _announce_failure(task, job, arguments, error, complete)
        return "failed", {"error": _describe(error), "last": last}
    finally:
        _current.reset(token)
    log.info("job %s (%s) completed in %.3f s", job.id, task.name, time.monotonic() - began)
    return "succeeded", {"result": result}
