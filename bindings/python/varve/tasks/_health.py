# SPDX-License-Identifier: MIT OR Apache-2.0
"""What keeps a worker from running jobs, as its log, systemd and a status file show it."""
import contextlib
import os
import pathlib
import shlex
import socket
import time
from collections.abc import Iterator, Sequence

from ._app import App
from ._client import QueueError
from ._control import Control
from ._log import log, printable
from ._loop import BLOCKED_SECONDS, LoopSlot
from ._servers import StandIn, advice
from ._slot import CLEANUP_SECONDS, Slot
from ._values import Message

_CHECK_SECONDS = 0.5
_REMOTE_ANSWER_SECONDS = 2
# A server or another worker that restarts is absent for less time.
_SERVER_PATIENCE_SECONDS = 5
_WORKER_PATIENCE_SECONDS = 2
_START_SECONDS = 10  # in which the jobs that waited for this worker are not reported
_DATAGRAMS = socket.AF_UNIX, socket.SOCK_DGRAM
_MAX_STATUS_LENGTH = 1000  # systemd drops a message of more than 4 KiB


def _hangs(slots: Sequence[Slot]) -> Iterator[str]:
    threads = [slot for slot in slots if not slot.is_async and not slot.crew.in_processes]
    if threads and all(slot.is_overdue() for slot in threads):
        yield ("every thread is past its job's timeout, and takes no job until its function "
               "returns; restart the worker, and use --processes to stop such functions")
    late = time.monotonic() - CLEANUP_SECONDS
    for slot in slots:
        if isinstance(slot, LoopSlot) and slot.is_blocked():
            yield (f"the event loop has been blocked for over {BLOCKED_SECONDS} s, which stalls "
                   "every async job; move blocking calls into asyncio.to_thread or a plain task")
        elif (slot.is_async and not slot.crew.in_processes
              and all(0 < deadline < late for deadline in slot.deadlines)):
            yield ("every async job is past its timeout and ignores its cancellation; restart "
                   "the worker, and let CancelledError pass through the task")


def _delays(slots: Sequence[Slot]) -> Iterator[str]:
    """What keeps some jobs waiting, but is no reason for the watchdog to end all others."""
    if any(slot.leftovers.are_hung() for slot in slots):
        yield ("a call hangs in a thread after its job has ended, and any retry of that job waits "
               "for it; the log names both; restart the worker, and give the call a timeout")
    since = time.monotonic() - _WORKER_PATIENCE_SECONDS
    if any(0 < slot.kept_waiting_since[0] < since for slot in slots):
        yield ("a job that keeps crashing its worker must run alone, so the other jobs of its "
               "process wait until it has ended")


class Health:
    """For the main thread. `own_tasks` are not reported as lacking a worker. Jobs that wait outside
    the worker's `queues` are only logged."""

    def __init__(self, app: App, control: Control, stand_in: StandIn | None,
                 own_tasks: Sequence[str], queues: Sequence[str] | None,
                 status_file: str | None) -> None:
        self._app, self._own_tasks, self._queues = app, own_tasks, queues
        self._patient_until = float("inf")
        self._other_waits: list[str] = []
        self._status_file = status_file and os.path.abspath(status_file)
        self._control, self._stand_in = control, stand_in
        self._check_at = 0.0
        self._answered_at = time.monotonic()
        self._absence = self._advice = self._sent_status = ""
        self._is_stopping = False
        self._unclaimed_since: dict[str, float] = {}
        self._problems: list[str] = []

    def notify(self, message: str) -> bool:
        """As sd_notify(3). Returns whether the message was sent."""
        if address := os.environ.get("NOTIFY_SOCKET"):
            address = "\0" + address[1:] if address[0] == "@" else address
            with contextlib.suppress(OSError), socket.socket(*_DATAGRAMS) as manager:
                manager.sendto(message[:_MAX_STATUS_LENGTH].encode(errors="replace"),
                               socket.MSG_DONTWAIT, address)
                return True
        return False

    def started(self) -> None:
        self._patient_until = time.monotonic() + _START_SECONDS
        self.notify("READY=1")

    def _own_waits(self, unserved: Sequence[Message]) -> list[str]:
        """Also finds the `_other_waits`."""
        own: list[str] = []
        others = self._other_waits = []
        for wait in unserved if time.monotonic() >= self._patient_until else ():
            task, queue = wait["task"], wait["queue"]
            reason = ("their workers do not answer; restart those if they hang" if wait["frozen"]
                      else f"no worker takes them; start one with --queue {shlex.quote(queue)}")
            if task not in self._unclaimed_since:  # which has a message of its own
                (others if self._queues and queue not in self._queues else own).append(
                    f"jobs of the task {task!r} wait in the queue {queue!r}, and {reason}")
        return own

    def _poll(self) -> Message:
        is_remote = self._app._address.is_remote
        return self._control.poll(_REMOTE_ANSWER_SECONDS if is_remote else _CHECK_SECONDS)

    def keep_in_touch(self) -> None:
        """Exchanges the news about jobs, but waits for no absent server on another machine."""
        if self._control.is_connected() or not self._app._address.is_remote:
            with contextlib.suppress(OSError, QueueError):
                self._poll()

    def _ask_server(self) -> list[str]:
        address, now = self._app._address, time.monotonic()
        try:
            reply = self._poll()
        except (OSError, QueueError) as error:
            self._unclaimed_since = {}
            if now - self._answered_at < _SERVER_PATIENCE_SECONDS and not self._absence:
                return []
            known = advice(address, self._stand_in, isinstance(error, TimeoutError))
            if known != self._advice:  # the error may differ each time, which would fill the log
                self._advice = known
                self._absence = f"waiting for a server of {address.path} ({error}); {known}"
            return [self._absence]
        self._answered_at, self._absence, self._advice = now, "", ""
        if self._control.has_stand_in():
            self._unclaimed_since, self._other_waits = {}, []
            self._absence = (f"waiting for a server of {address.path} (a stand-in stores jobs and "
                             f"results, but starts no job); {address.remedy()}")
            return [self._absence]
        self._unclaimed_since = {name: self._unclaimed_since.get(name, now)
                                 for name in reply.get("tasks", ()) if name not in self._own_tasks}
        cancel = ["varve", "job", "cancel", address.store_word, "--worker"]
        return [f"jobs wait for the task {name!r}, which no worker has; start a worker that has "
                f"it, or run `{shlex.join([*cancel, name])}`"
                for name, since in self._unclaimed_since.items()
                if now - since >= _WORKER_PATIENCE_SECONDS
                ] + self._own_waits(reply.get("unserved", ()))

    def check(self, slots: Sequence[Slot], stopping: bool = False,
              known: Sequence[str] = ()) -> None:
        """Does nothing if it was called a moment ago, unless the stop is new. `known` are the
        problems that the caller has found."""
        if time.monotonic() < self._check_at and stopping == self._is_stopping:
            if self._control.has_news():
                self.keep_in_touch()
            return
        if stopping and self._is_stopping:  # a job that delays the stop can itself be stopped
            self.keep_in_touch()
        self._is_stopping = stopping
        hangs = list(_hangs(slots))
        problems = [*hangs, *known, *([] if stopping else [*_delays(slots), *self._ask_server()])]
        self._check_at = time.monotonic() + _CHECK_SECONDS
        status = printable("; ".join(problems)) or (
            "stopping" if stopping else "ok" if slots else "starting")
        try:
            if self._status_file:
                staged = pathlib.Path(f"{self._status_file}.tmp")
                staged.write_text(status + "\n", errors="replace")
                staged.replace(self._status_file)
        except OSError as error:
            problems.append(f"the status file cannot be written: {error}")
        problems += self._other_waits
        for problem in problems:
            if problem not in self._problems:
                log.warning("%s", problem)
        if self._problems and not problems and not stopping:
            log.warning("no problem keeps jobs from running any more")
        self._problems = problems
        if status != self._sent_status and self.notify("STATUS=" + status.replace("\n", " ")):
            self._sent_status = status
        if not hangs and "WATCHDOG_USEC" in os.environ:  # a restart cures only a hang
            self.notify("WATCHDOG=1")
