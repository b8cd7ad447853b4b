# SPDX-License-Identifier: MIT OR Apache-2.0
"""The connection of a worker's main thread, which speaks for the worker as a whole.

It declares the code's schedules for as long as it lasts, learns which jobs are to be stopped, and
explains failures; see worker_schedules.hpp and job_attempts.cpp in src/tay/queue/server."""
import collections
import contextlib
import itertools
import os
import time
from typing import IO

from ._address import hold_signal, release_signals
from ._app import App
from ._client import Connection, QueueError, accepted, frame, host_name, not_inherited
from ._log import log
from ._process import Command
from ._slot import FEWER_TASKS_ADVICE, Seated
from ._values import Message

_SCHEDULE_PREFIX = "varve.tasks:"
_LOCAL_PATIENCE_SECONDS = 3  # in which a worker finds a local server again
_REPLACEMENT_SECONDS = 60  # in which a worker that replaces itself imports its code
_MAX_UNSENT_EXPLANATIONS = 100
_POLICIES_PER_REQUEST = 1000  # which fit in a frame


class Control:
    """For the main thread. With `takes_all`, the worker has every task."""

    def __init__(self, app: App, command: Command, takes_all: bool) -> None:
        self._app, self._command, self._takes_all = app, command, takes_all
        self._connection: Connection | None = None
        self._is_present = False  # the worker has started, and has not left
        self._explanations: collections.deque[bytes] = collections.deque(
            maxlen=_MAX_UNSENT_EXPLANATIONS)
        self.stops: set[str] = set()  # the ids of jobs, as of the last `poll`
        self._lease_lock: IO[bytes] | None = None
        self._timeouts: dict[Seated, bytes] = {}  # the unsent reports of `report_timeouts`

    def _connect(self, timeout: float) -> Connection:
        app = self._app
        connection = Connection(app._address, timeout, wants_lease_lock=not app._address.is_remote)
        if connection.lease_lock is not None and not self._timeouts:
            if self._lease_lock is not None:
                self._lease_lock.close()
            self._lease_lock = open(os.dup(connection.lease_lock.fileno()), "rb", 0)
            not_inherited.add(self._lease_lock)
        return connection

    def _schedules(self) -> list[Message]:
        try:
            return [{"task": name, "options": task._options_for((), {}), **task._schedule}
                    for name, task in self._app._tasks.items() if task._schedule is not None]
        except (TypeError, ValueError) as error:
            raise QueueError(f"a schedule has no arguments, and {error}") from None

    def _declaration(self, starts: bool) -> bytes:
        app = self._app
        patience = app._lease_seconds if app._address.is_remote else _LOCAL_PATIENCE_SECONDS
        schedules = self._schedules()
        try:
            return frame("declare", worker=self._command.name, label=f"{host_name()}:{os.getpid()}",
                         age_ms=round((time.monotonic() - self._command.started_at) * 1000),
                         patience_ms=round(patience * 1000), starts=starts,
                         all_tasks=self._takes_all, tasks=list(app._tasks), schedules=schedules)
        except QueueError:
            raise QueueError(f"this worker's {len(app._tasks)} tasks and {len(schedules)} "
                             "schedules exceed the limit of 1 MiB for their declaration; "
                             + FEWER_TASKS_ADVICE, "invalid_declaration") from None

    def start(self, timeout: float) -> None:
        """Stores the policies and schedules of the code. Raises OSError if no server answers."""
        def ask(subject: str, kind: str, **fields: object) -> Message:
            try:
                return accepted(*connection.exchange([frame(kind, **fields)]))
            except QueueError as error:
                raise QueueError(f"{subject}: {error}", error.reason) from None

        starts = not self._command.is_successor
        self._declaration(starts)  # so that one which cannot be sent is refused without a server
        connection, tasks = self._connect(timeout), self._app._tasks
        for part in itertools.batched(self._app._policies.items(), _POLICIES_PER_REQUEST,
                                      strict=False):
            try:
                ask("the queues", "set_policies",
                    policies=[{"queue": name, "policy": policy} for name, policy in part])
            except QueueError:  # this names a refused queue, and a server of 0.9 needs it too
                for name, policy in part:
                    ask(f"the queue {name}", "set_policy", queue=name, policy=policy)
        accepted(*connection.exchange([self._declaration(starts)]))
        for old in ask("the schedules", "schedules")["schedules"]:
            if old["cancelled"] or not old["id"].startswith(_SCHEDULE_PREFIX):
                continue
            if (name := old["task"]) not in tasks and not self._takes_all:
                log.warning("this worker lacks the scheduled task %s; if it was removed, run "
                            "`varve job unschedule %s %s`", name, self._app._address.store_word,
                            old["id"])
        self._connection, self._is_present = connection, True

    def is_connected(self) -> bool:
        return self._connection is not None

    def has_stand_in(self) -> bool:
        return self._connection is not None and self._connection.is_to_stand_in

    def owes_timeouts(self) -> bool:
        """Whether runs would count as interrupted, and be repeated, if the worker exited now."""
        return bool(self._timeouts)

    def poll(self, timeout: float) -> Message:
        """Returns the reply to `unclaimed`. Raises OSError or QueueError."""
        if self._connection is not None and not self._app._address.is_remote:
            # A worker that was paused may have missed a restart of the server altogether.
            with contextlib.suppress(ConnectionError):
                return self._poll(timeout)
        return self._poll(timeout)

    def _poll(self, timeout: float) -> Message:
        connection, self._connection = self._connection, None
        if connection is None:
            connection = self._connect(timeout)
            if self._is_present:
                if (answer := connection.exchange([self._declaration(False)])[0]).get("error"):
                    log.error("the schedules were refused: %s", answer["error"]["message"])
        connection.socket.settimeout(timeout)
        *_, reply = connection.exchange([*self._timeouts.values(), *self._explanations,
                                         frame("unclaimed")])
        self._explanations.clear()
        if self._timeouts and self._lease_lock is not None:
            release_signals(self._lease_lock.fileno())
        self._timeouts.clear()
        self._connection, self.stops = connection, set(reply.get("stops", ()))
        return reply

    def explain(self, job_id: str, started_at: int, cause: str = "", stack: str = "") -> None:
        """Goes with the next `poll`."""
        self._explanations.append(frame("explain", job_id=job_id, attempted_at=started_at,
                                        cause=cause, stack=stack))

    def report_timeouts(self, lease: int, runs: list[Seated]) -> None:
        """Before their process is killed. Its local lease lasts until the next `poll`, because a
        server that has not seen the runs start would take them for interrupted, and repeat them."""
        if not lease or not runs or self._lease_lock is None:
            return
        hold_signal(self._lease_lock.fileno(), lease)
        for run in runs:
            terms = {"retry_in_ms": run.retry_in_ms if run.retry_in_ms >= 0 else None,
                     "last": run.is_last}
            self._timeouts[run] = frame("explain", job_id=run.job_id, attempted_at=run.started_at,
                                        cause="", stack="", timed_out=terms)

    def has_news(self) -> bool:
        return bool(self._explanations or self._timeouts) and self.is_connected()

    def leave(self, is_replaced: bool) -> None:
        """A worker that is replaced keeps its schedules until its successor declares them."""
        was_present, self._is_present = self._is_present, False
        if was_present and self._connection is not None:
            try:
                self._connection.exchange(
                    [frame("leave", patience_ms=_REPLACEMENT_SECONDS * 1000 * is_replaced)])
            except OSError:  # the server then waits for the worker's patience
                self._connection = None
