# SPDX-License-Identifier: MIT OR Apache-2.0
"""The requests of an application to its job server, and how long they wait for it.

An *outage* begins with the first attempt that no server answers, and ends with the next answer.

1. A call that finds no server starts one if it can (_servers.py), and tries again.
2. Inside a job, it goes on until the job's timeout, because a failure would repeat the job's work.
3. Any other call fails when the outage is `timeout` old. Later ones therefore fail at once, and a
   web worker blocks only once. One thread probes for the outage's end meanwhile."""
import contextlib
import contextvars
import functools
import math
import os
import threading
import time
from collections.abc import Callable, Sequence

from ._address import OWNER_LOCK, Address
from ._client import OUTCOMES, Connection, QueueError
from ._job import job_deadline
from ._servers import TemporaryServer, advice, stand_in_for
from ._values import Message

lazy import asyncio
lazy import concurrent.futures
lazy from ._log import log
lazy from ._tls import TlsAddress  # which needs ssl

_MAX_IDLE_SECONDS = 30  # the server closes a producer's connection after twice that
_MIN_ATTEMPT_SECONDS = 0.5
_SILENCE_SECONDS = 0.25  # a remote attempt that fails later than this has met a hang too
_PROBE_SECONDS = 0.5  # between two attempts of that thread
_REMINDER_SECONDS = 60
_ASYNC_THREADS = 32  # each needs a connection


@functools.cache
def thread_pool(_pid: int) -> concurrent.futures.Executor:
    return concurrent.futures.ThreadPoolExecutor(_ASYNC_THREADS, "varve.tasks")


async def in_thread[T](call: Callable[[], T]) -> T:
    """Leaves the loop's few threads to the application, whose name lookups need them. A call that
    has to wait for a thread is not delayed beyond its timeout: those before it fail no later, and
    it then fails at once."""
    if job_deadline.get():  # each job has threads of its own (_calls.py)
        return await asyncio.to_thread(call)
    return await asyncio.get_running_loop().run_in_executor(
        thread_pool(os.getpid()), contextvars.copy_context().run, call)


class Client:
    """Sends requests that are safe to repeat, from any thread of the process that made it. `server`
    is started if the store has no permanent server to stand in for."""

    def __init__(self, address: Address | TlsAddress, timeout: float,
                 server: TemporaryServer | None) -> None:
        self._address, self._timeout, self._server = address, timeout, server
        self._stand_in = stand_in_for(address)
        self._answer_seconds = address.answer_seconds(timeout)
        self._idle: list[tuple[float, Connection]] = []  # each with the time of its last use
        self._outage_began = math.inf
        self._problem, self._is_silent = "", False  # of the latest attempt that failed
        self._probing = threading.Lock()  # held while that thread runs
        self._remind_at = 0.0

    def stop_servers(self) -> None:
        for server in filter(None, [self._server, self._stand_in]):
            server.stop()

    def _tend_servers(self, may_create: bool = True) -> None:
        if self._stand_in is not None and self._stand_in.keep_running():
            return
        if self._server is not None and (
                may_create or os.path.exists(os.path.join(self._address.path, OWNER_LOCK))):
            self._server.keep_running()

    def _reusable(self, now: float) -> Connection | None:
        try:
            used_at, connection = self._idle.pop()
        except IndexError:
            return None
        if now - used_at < _MAX_IDLE_SECONDS:
            return connection
        self._idle.clear()  # the others are older still
        return None

    def _connect(self, seconds: float) -> Connection:
        connection = Connection(self._address, seconds)
        if self._stand_in is not None:
            self._stand_in.note_answer()
        return connection

    def _note_answer(self, connection: Connection) -> None:
        now, self._outage_began = time.monotonic(), math.inf
        self._idle.append((now, connection))
        if connection.is_to_stand_in and now >= self._remind_at:
            self._remind_at = now + _REMINDER_SECONDS
            log.warning("the server of %s is away; a stand-in stores the jobs, but none starts "
                        "until `varve job serve` is back", self._address.path)

    def _note_failure(self, tried_at: float, error: OSError) -> None:
        self._idle.clear()
        self._problem = str(error)
        self._is_silent = isinstance(error, TimeoutError) or (
            self._address.is_remote and time.monotonic() - tried_at > _SILENCE_SECONDS)
        self._outage_began = min(self._outage_began, tried_at)

    def _finds_server(self, seconds: float) -> bool:
        tried_at = time.monotonic()
        try:
            self._note_answer(self._connect(seconds))
        except OSError as error:
            self._note_failure(tried_at, error)
            return False
        return True

    def _probe(self) -> None:
        try:
            while self._outage_began < math.inf and not self._finds_server(self._answer_seconds):
                self._tend_servers(may_create=False)
                time.sleep(_PROBE_SECONDS)
        except (OSError, QueueError):  # each call finds such a fault at once, and can report it
            self._outage_began = math.inf
        finally:
            self._probing.release()

    def _start_probing(self) -> None:
        if self._outage_began < math.inf and self._probing.acquire(blocking=False):
            with contextlib.ExitStack() as undo, contextlib.suppress(RuntimeError):
                undo.callback(self._probing.release)
                threading.Thread(target=self._probe, daemon=True).start()  # not during the exit
                undo.pop_all()

    def _deadline(self, called_at: float) -> float:
        return max(min(called_at, self._outage_began) + self._timeout, job_deadline.get())

    def _unanswered(self) -> QueueError:
        known = advice(self._address, self._stand_in, self._is_silent)
        return QueueError(f"no server of {self._address.path} answered within {self._timeout:g} s "
                          f"({self._problem}); {known}", "no_listener")

    def _attempt_seconds(self, called_at: float, now: float) -> float:
        """Full time for a first attempt. An outage leaves only the rest."""
        if self._outage_began == math.inf:
            return self._answer_seconds
        return min(self._answer_seconds,
                   max(self._deadline(called_at) - now, _MIN_ATTEMPT_SECONDS))

    def _await_replies(self, frames: Sequence[bytes]) -> list[Message]:
        called_at = now = time.monotonic()
        reason = "no_listener"
        try:
            # A refusal costs no time, and the server may have returned since the last probe.
            if now >= self._outage_began + self._timeout and now >= job_deadline.get() and (
                    self._is_silent or not self._finds_server(_MIN_ATTEMPT_SECONDS)):
                raise self._unanswered()
            while True:
                reused, seconds = self._reusable(now), self._attempt_seconds(called_at, now)
                try:
                    connection = reused or self._connect(seconds)
                    if connection.socket.gettimeout() != seconds:
                        connection.socket.settimeout(seconds)
                    reason = "unknown_outcome"
                    replies = connection.exchange(frames)
                    self._note_answer(connection)
                    return replies
                except OSError as error:
                    self._note_failure(now, error)
                if time.monotonic() >= self._deadline(called_at):
                    raise self._unanswered()
                if reused is None:  # else the server may only have closed an idle connection
                    self._tend_servers()
                    time.sleep(self._address.retry_seconds)
                now = time.monotonic()
        except QueueError as error:
            if error.reason != "no_listener":
                raise
            raise QueueError(f"{error}; {OUTCOMES[reason]}", reason) from None

    def exchange(self, frames: Sequence[bytes]) -> list[Message]:
        try:
            return self._await_replies(frames)
        except BaseException:
            self._start_probing()
            raise
