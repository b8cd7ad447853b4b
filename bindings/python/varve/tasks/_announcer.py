# SPDX-License-Identifier: MIT OR Apache-2.0
"""Tells the application that a job has ended: its framework, and its `on_discard` hooks.

Only the server knows whether a run has ended its job, and how. So each seat notes its run in shared
memory when that starts, and asks the server afterwards. If the process is killed first, the one
that replaces it finds the note."""
import mmap
import struct
import time
from collections.abc import Callable
from typing import Any, Protocol

from ._app import App
from ._client import frame
from ._info import ENDED
from ._log import log
from ._run import call_discard_hooks
from ._task import Task
from ._values import Message

_RUN = struct.Struct("32sd")  # a job's id, and milliseconds since 1970 at the start of its run
_ANNOUNCE_SECONDS = 60  # the timeout of the framework's receivers and the hooks together


class Framework(Protocol):
    """Has tasks that are imported by name, when their first job waits."""

    def find_task(self, path: str) -> Task[Any, Any]:
        """Imports nothing."""

    def import_task(self, path: str) -> bool:
        """Returns whether the task is async."""

    def announce_end(self, job: Message, error: BaseException | None) -> None:
        """`job` has ended, and is as the server describes it."""


def _latest_start(job: Message) -> float:
    """A discarded job's `attempted_at` may be that of an attempt which it has forfeited."""
    if job["state"] == "discarded":
        return max((one["started_at"] for one in job.get("attempts", ())), default=0)
    return job["attempted_at"] or 0


class Announcer:
    """For all processes of a worker. `deadlines` has one for each seat. A seat is used by one
    thread at a time. `jobs` is always the list in the reply to the seat's `question`."""

    def __init__(self, app: App, framework: Framework | None, deadlines: Any) -> None:
        self._app, self._framework, self._deadlines = app, framework, deadlines
        self._runs = mmap.mmap(-1, _RUN.size * len(deadlines))

    def _began(self, seat: int) -> float:
        return float(_RUN.unpack_from(self._runs, seat * _RUN.size)[1])

    def expect(self, seat: int, order: Message) -> None:
        """Does nothing if nobody listens."""
        if self._framework is not None or self._app._discard_hooks:
            _RUN.pack_into(self._runs, seat * _RUN.size, order["job_id"].encode(),
                           order["started_at"])

    def owes(self, seat: int) -> bool:
        return self._runs[seat * _RUN.size] != 0

    def question(self, seat: int) -> bytes:
        return frame("jobs", job_id=_RUN.unpack_from(self._runs, seat * _RUN.size)[0].decode())

    def is_too_early(self, seat: int, jobs: list[Message]) -> bool:
        """Whether the server has yet to store the run's end, as on a full disk."""
        return any(job["state"] == "executing" and job["attempted_at"] <= self._began(seat)
                   for job in jobs)

    def announce(self, seat: int, jobs: list[Message], error: BaseException | None,
                 complete: Callable[[Any], Any]) -> None:
        """Does nothing unless the seat's run was the job's last. `complete` runs a coroutine."""
        began = self._began(seat)
        _RUN.pack_into(self._runs, seat * _RUN.size, b"", 0)
        for job in jobs:
            if job["state"] in ENDED and _latest_start(job) <= began:
                self._call(seat, job, error, complete)

    def _call(self, seat: int, job: Message, error: BaseException | None,
              complete: Callable[[Any], Any]) -> None:
        self._deadlines[seat] = time.monotonic() + _ANNOUNCE_SECONDS
        try:
            if self._framework is not None:
                self._framework.announce_end(job, error)
        except Exception:
            log.exception("the end of job %s could not be announced", job["id"])
        # Afterwards, because the framework imports the task's module, which may add a hook.
        call_discard_hooks(self._app, job, error, complete, _ANNOUNCE_SECONDS)
        self._deadlines[seat] = 0
