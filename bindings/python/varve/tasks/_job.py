# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a running task can learn about its job, and how it can end the attempt."""
import contextvars
from collections.abc import Callable
from typing import Any, NamedTuple

from ._values import Duration, milliseconds


class RetryLater(Exception):
    """Raised by a task to run again after `delay`, without using an attempt."""

    def __init__(self, delay: Duration) -> None:
        super().__init__(delay)
        self.delay_ms = milliseconds("delay", delay)


class GiveUp(Exception):
    """Raised by a task to fail without further attempts."""


class _JobFields(NamedTuple):
    id: str
    queue: str
    attempt: int  # from 1
    inserted_at: int  # milliseconds since 1970
    interrupted: bool = False  # a crash cut off the previous run, which may have done its work
    task: str = ""  # its name
    max_attempts: int = 1  # the lower of the job's limit and the task's


class CurrentJob(_JobFields):
    """The job whose function is running. Its `id` is the same in every attempt."""

    _is_revoked: Callable[[], bool] | None = None

    @property
    def cancelled(self) -> bool:
        """Whether the job has been cancelled or has timed out, so that the function should stop. It
        never blocks, and any thread may read it."""
        return self._is_revoked is not None and self._is_revoked()

    def __reduce__(self) -> tuple[Any, ...]:
        return CurrentJob, tuple(self)


running_job: contextvars.ContextVar[CurrentJob | None] = contextvars.ContextVar("job", default=None)
# When the caller's job or hook times out, by time.monotonic(); 0 outside one.
job_deadline = contextvars.ContextVar("deadline", default=0.0)


def current_job() -> CurrentJob | None:
    """The job that the calling task runs for; None if the function was called directly."""
    return running_job.get()
