# SPDX-License-Identifier: MIT OR Apache-2.0
"""The connection of a slot, which outlasts its server if that grants a local lease.

Such a lease lasts while this process locks its byte in a file that the server has passed to it; see
src/tay/queue/files/local_leases.hpp. Nothing here is therefore urgent: a job may hold the GIL, or
the worker be paused, for any time. Until a server is back, requests wait in the Lease.

On another machine, the Relay holds the lease, and the Link ends with its first connection. A
local slot has no Relay, which would cost each message two more system calls and a thread's turn."""
import contextlib
import math
import os
import socket
import struct
import threading
import time
from collections.abc import Callable, Sequence
from typing import IO, Any

from ._address import hold_signal
from ._client import RECONNECT_SECONDS, Connection, QueueError, frame, not_inherited, unframe
from ._lease import Lease
from ._log import log
from ._values import Message

# A blocking call returns this often, so that a frozen server cannot keep a worker from stopping.
_SOCKET_TIMEOUT = struct.pack("ll", 0, 500_000)
_MAX_PAUSE_SECONDS = 0.2  # between two attempts to connect
_LAST_CHANCE_SECONDS = 1  # in which a server that answers still gets the results
_RECEIVE_BYTES = 65_536
# Plain integers, because operations on enums are slow.
_BLOCKING = int(socket.MSG_NOSIGNAL)
_AT_ONCE = int(socket.MSG_NOSIGNAL | socket.MSG_DONTWAIT)


class Report(bytes):
    """The frame of a report about a run. It keeps its members, so that it need not be decoded."""

    members: Message

    @classmethod
    def of(cls, kind: str, order: Message, members: Message) -> Report:
        members = {"execution_id": order["execution_id"], "reservation_id": order["reservation_id"],
                   **members}
        report = cls(frame(kind, **members))
        members["type"], report.members = kind, members
        return report


class Link:
    """`connect` makes a worker's connection. Once `is_stopping` is true and the jobs have ended,
    the link waits for a server to take their results, until `gives_up` is true. For any other
    reply, it waits `patience` seconds. `is_waiting[0]` is 1 while results lack a server.

    The methods raise an OSError when the link has ended. One thread at a time may receive, and that
    must hold `attention`. Any thread may send, beat and peek."""

    def __init__(self, connect: Callable[[], Connection], is_stopping: Callable[[], bool],
                 gives_up: Callable[[], bool], patience: float, is_waiting: Any) -> None:
        self._connect, self._is_stopping, self._gives_up = connect, is_stopping, gives_up
        self._patience, self._is_waiting = patience, is_waiting
        self._silent_since, self._pause = math.inf, RECONNECT_SECONDS
        self.attention = threading.Lock()
        self._lock = threading.RLock()  # guards the rest; a signal handler may peek
        self.is_broken = False  # the present connection
        self.has_ended = False
        self._lease: Lease | None = Lease(self._warn_of_refusal)
        self._unsent = self._lease.to_server
        self.connection = connect()
        if not self._takes_lease(self.connection):
            self._lease = None
        self._begin()

    @property
    def lease_id(self) -> int:
        """0 without a local lease."""
        return self._lease.id if self._lease else 0

    def has_unsent(self) -> bool:
        return bool(self._unsent) and not self.is_broken

    def _warn_of_refusal(self, order: Message) -> None:
        if self._lease and order["job_id"] in self._lease.running_jobs():
            log.warning("the server does not know this run of job %s (%s), as after a restore; the "
                        "function continues, but its result is ignored", order["job_id"],
                        order["task"])

    def _takes_lease(self, connection: Connection) -> bool:
        if connection.lease_lock is None:
            return False
        hold_signal(connection.lease_lock.fileno(), self.lease_id)
        (reply,) = connection.exchange([frame("hold_lease", lease=self.lease_id)])
        return bool(reply["type"] != "error")

    def _begin(self) -> None:
        self.connection.socket.settimeout(None)
        for option in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:
            self.connection.socket.setsockopt(socket.SOL_SOCKET, option, _SOCKET_TIMEOUT)
        if self._lease:
            self._lease.disconnect()
            self._lease.claim_runs()
            self._lease.resume()
        self.is_broken, self._pause, self._is_waiting[0] = False, RECONNECT_SECONDS, 0
        self._flush(_AT_ONCE)

    def _break(self) -> None:
        with self._lock, contextlib.suppress(OSError):
            self.is_broken = True
            self.has_ended |= self._lease is None
            self.connection.socket.shutdown(socket.SHUT_RDWR)  # which wakes the receiver

    def _check(self) -> None:
        if self.has_ended:
            raise ConnectionError("the server closed the connection")

    def _flush(self, flags: int) -> None:
        if self._unsent and not self.is_broken:
            try:
                del self._unsent[:self.connection.socket.send(self._unsent, flags)]
            except BlockingIOError:
                pass
            except OSError:
                self._break()

    def send(self, frames: Sequence[bytes], waits: bool = True) -> None:
        """What the socket does not take now goes with a later call."""
        with self._lock:
            for data in frames:
                if self._lease:
                    self._lease.take_request(
                        data, data.members if isinstance(data, Report) else unframe(data))
                else:
                    self._unsent += data
            self._flush(_BLOCKING if waits else _AT_ONCE)
        self._check()

    def beat(self, heartbeats: Callable[[], list[bytes]]) -> None:
        """Never blocks, and raises nothing."""
        if self._lock.acquire(blocking=False):
            try:
                if not self._unsent and not self.is_broken:
                    self._unsent += b"".join(heartbeats())
                self._flush(_AT_ONCE)
            finally:
                self._lock.release()

    def _read(self, flags: int) -> bool:
        try:
            part = self.connection.socket.recv(_RECEIVE_BYTES, flags)
        except BlockingIOError:
            return False
        except OSError:
            part = b""
        if not part:
            self._break()
        self.connection.unread += part
        return bool(part)

    def _take(self) -> Message | None:
        while (message := self.connection.take()) is not None:
            with self._lock:
                if self._lease is None or self._lease.take_message(message):
                    self._silent_since, self._is_waiting[0] = math.inf, 0
                    return message
        return None

    def poll(self, flags: int = socket.MSG_DONTWAIT) -> Message | None:
        """The next message, if it has arrived. After None, the caller must `reconnect` if the link
        `is_broken`, and then `tend` it."""
        return self._take() or (self._take() if self._read(flags) else None)

    def receive(self) -> Message | None:
        """Returns None after a short time without a message."""
        if (message := self.poll(socket.MSG_DONTWAIT if self._unsent else 0)) is None:
            if self.is_broken:
                self.reconnect()
            self.tend(_BLOCKING)
        return message

    def ask(self, request: bytes) -> Message:
        """Only while no other message can arrive."""
        self.send([request])
        while (reply := self.receive()) is None:
            pass
        return reply

    def peek(self) -> list[Message]:
        """The messages that have arrived, which `receive` may still return. Never blocks."""
        with self._lock:
            while self._read(socket.MSG_DONTWAIT):
                pass
            return self.connection.buffered()

    def _reconnect(self) -> None:
        try:
            connection = self._connect()
            has_lease = self._takes_lease(connection)
        except (OSError, QueueError):  # the main thread reports that
            return
        with self._lock:
            self.has_ended |= not has_lease
            if not self.has_ended:
                # The old one has kept the lease until now.
                connection, self.connection = self.connection, connection
                self._begin()
        connection.close()

    def _check_patience(self, lease: Lease) -> None:
        is_owing = bool(lease.undelivered_jobs())
        is_leaving = self._is_stopping() and not lease.running_jobs()
        self._is_waiting[0] = is_owing and (self.is_broken or is_leaving)
        if not is_leaving:
            self._silent_since = math.inf
            return
        self._silent_since = min(self._silent_since, now := time.monotonic())
        if is_owing:
            self.has_ended |= self._gives_up() and now >= self._silent_since + _LAST_CHANCE_SECONDS
        else:
            self.has_ended |= self.is_broken or now >= self._silent_since + self._patience

    def reconnect(self) -> None:
        """Makes one attempt, and pauses if that fails. Only if `is_broken`."""
        if not self.has_ended:
            self._reconnect()
        if self.is_broken and not self.has_ended:
            time.sleep(self._pause)
            self._pause = min(2 * self._pause, _MAX_PAUSE_SECONDS)

    def tend(self, flags: int = _AT_ONCE) -> None:
        """Sends what is left, and ends the link if the worker has waited long enough."""
        with self._lock:
            self._flush(flags)
            if self._lease is not None:
                self._check_patience(self._lease)
        self._check()

    def tend_if_unattended(self) -> None:
        """For another thread, while the receiver is inside a job. A new server thus learns the
        job's timeout and progress, and can cancel it."""
        if self.is_broken and not self.has_ended and self.attention.acquire(blocking=False):
            try:
                self._reconnect()
            finally:
                self.attention.release()

    def keep_open(self) -> contextlib.ExitStack:
        """Until the result is closed, the server keeps the runs even after `close`."""
        def shut(kept: socket.socket) -> None:
            with kept, contextlib.suppress(OSError):
                kept.shutdown(socket.SHUT_RDWR)  # a task's process may have inherited it

        stack = contextlib.ExitStack()
        stack.callback(shut, self.connection.socket.dup())
        if self.connection.lease_lock is not None:
            lock: IO[bytes] = open(os.dup(self.connection.lease_lock.fileno()), "rb", 0)
            not_inherited.add(stack.enter_context(lock))
        return stack

    def close(self) -> None:
        """Ends the lease, and logs the runs that end with it."""
        with self._lock:
            self.is_broken = self.has_ended = True
            self._is_waiting[0] = 0
            self.connection.close()
            lease = self._lease
            if jobs := [*lease.undelivered_jobs(), *lease.running_jobs()] if lease else []:
                log.error("no server has taken the results of these jobs, so they count as "
                          "interrupted, and may run again: %s", ", ".join(jobs))
