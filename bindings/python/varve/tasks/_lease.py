# SPDX-License-Identifier: MIT OR Apache-2.0
"""The worker's side of a lease, without I/O; src/tay/queue/job_leases.cpp describes the protocol.

A slot has one connection for as long as its lease lasts, while the server sees any number of them.
The Lease stands between the two, and repeats on each new connection what the server may lack.

In parts of the lease, counted from the sending of the last answered renewal:

    0.1    the next renewal is sent
    0.4    a connection that has not answered it is replaced
    0.6    a cut of half the lease has ended, even if it began just before that renewal
    0.9    the jobs are stopped
    1      the server, which counts from the arrival, may give them to another worker"""
from __future__ import annotations

import collections
import dataclasses
import json
import math
import os
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from ._client import frame
from ._values import Message

_RENEWAL_PART, _SILENCE_PART, _STOP_PART = 0.1, 0.3, 0.9
_CONNECT_PART = 0.15  # an attempt that a cut has spoilt and the next one fit between 0.6 and 0.9
# So long a `started` waits for the end of a short job, which saves a third of all packets.
_START_DELAY_SECONDS = 0.02
_RENEW, _END_LEASE = frame("renew"), frame("end_lease")
_DECODER = json.JSONDecoder()


def _take_frames(buffer: bytearray) -> Iterator[tuple[bytes, Message]]:
    while len(buffer) >= (end := 4 + int.from_bytes(buffer[:4], "big")):
        data = bytes(buffer[:end])
        del buffer[:end]
        yield data, _DECODER.raw_decode(data[4:].decode())[0]


@dataclasses.dataclass
class _Run:
    """From its `execute` until the server has answered its last report."""

    claim: Message
    answered: list[bytes] = dataclasses.field(default_factory=list)  # its earlier reports
    is_cancelled: bool = False


class _Request(NamedTuple):
    data: bytes
    take_reply: Callable[[Message], object] | None = None
    is_of_slot: bool = False  # then the reply goes there
    is_repeated: bool = False  # on each new connection, until it is answered


class Lease:
    """The caller moves the bytes of `to_slot` and `to_server`. Methods raise an OSError if the
    connection to the server is to be replaced. For one thread, except `stops_at`."""

    def __init__(self, seconds: float) -> None:
        self.seconds, self._id = seconds, int.from_bytes(os.urandom(7), "big") + 1
        self.to_slot, self.to_server = bytearray(), bytearray()
        self._from_slot, self._from_server = bytearray(), bytearray()
        self.send_at = 0.0  # until then, `to_server` may wait for more
        self.hello: Message | None = None  # the slot's
        self.renewed_at = -math.inf
        self.has_slot = True
        self.is_finished = False  # the server has confirmed `end_lease`
        self._is_lost = False  # the server has given one of its runs to another worker
        self._slot_is_greeted = self._server_is_greeted = False
        self._asked_at, self._is_answered = 0.0, False  # of the latest `hello` or `renew`
        self._unanswered: collections.deque[_Request] = collections.deque()  # the repeated ones
        self._sent: collections.deque[_Request] = collections.deque()  # on this connection
        self._registrations: dict[bytes, None] = {}  # the answered ones, in order
        self._received = 0  # the number of the last run
        # By execution id. `_working` has those that the slot has not ended, each with its timeout.
        self.runs: dict[str, _Run] = {}
        self._working: dict[str, float] = {}
        self._next_timeout = math.inf  # no later than the first of those

    def valid_until(self) -> float:
        return self.renewed_at + self.seconds * _STOP_PART

    def stops_at(self) -> float:
        """When the slot's jobs must be stopped, by time.monotonic()."""
        if not self._working:
            return math.inf
        return 0 if self._is_lost else self.valid_until()

    def connect_seconds(self) -> float:
        return self.seconds * _CONNECT_PART

    def handshake_seconds(self) -> float:
        """As long as leaves time for another attempt. When all workers return at once, a proxy that
        is kept busy with abandoned handshakes would never complete one."""
        left = self.valid_until() - time.monotonic()
        return max(left / 2, self.connect_seconds()) if left > 0 else self.seconds

    def _send(self, request: _Request) -> None:
        self._sent.append(request)
        self.to_server += request.data
        self.send_at = 0

    def _deliver(self, data: bytes, take_reply: Callable[[Message], object] | None,
                 is_of_slot: bool = False) -> None:
        self._unanswered.append(request := _Request(data, take_reply, is_of_slot, True))
        if self._server_is_greeted:
            self._send(request)

    def connect(self) -> None:
        """There is a new connection to the server. Only after the slot's `hello`."""
        assert self.hello is not None
        members = {**self.hello, "lease": self._id, "lease_ms": math.ceil(self.seconds * 1000)}
        self._asked_at, self._is_answered = time.monotonic(), False
        self._send(_Request(frame("hello", **members), self._resume, not self._slot_is_greeted))

    def disconnect(self) -> None:
        self._server_is_greeted = False
        self._sent.clear()
        self.to_server.clear()
        self._from_server.clear()

    def _resume(self, greeting: Message) -> None:
        if not greeting.get("grants_leases"):
            raise ConnectionError("the server grants no leases")
        self._slot_is_greeted = self._server_is_greeted = True
        for execution_id, run in self.runs.items():
            self._claim(execution_id, run)
        self._renew()
        for registration in self._registrations:
            self._send(_Request(registration))
        # Before a withdrawal, after whose reply the slot would not run the jobs that this brings.
        self._send(_Request(frame("resume", received=self._received)))
        for request in self._unanswered:
            self._send(request)

    def _claim(self, execution_id: str, run: _Run) -> None:
        def check(reply: Message) -> None:
            self._is_lost |= not reply["kept"] and execution_id in self._working

        self._send(_Request(frame("claim_run", **run.claim), check))
        for report in run.answered:
            self._send(_Request(report))

    def _renew(self) -> None:
        def extend(_: Message) -> None:
            self.renewed_at, self._is_answered = self._asked_at, True

        self._asked_at, self._is_answered = time.monotonic(), False
        self._send(_Request(_RENEW, extend))

    def tend_connection(self) -> None:
        """Call before reading from the server, so that a process that was frozen starts no job."""
        part = (time.monotonic() - self._asked_at) / self.seconds
        if part > _SILENCE_PART + (_RENEWAL_PART if self._is_answered else 0):
            raise TimeoutError("the server does not answer")
        if self._is_answered and self.has_slot and part >= _RENEWAL_PART:
            self._renew()

    def report_timeouts(self) -> None:
        """Call after reading from the slot."""
        if (now := time.monotonic()) < self._next_timeout:
            return
        for execution_id, timeout in self._working.items():
            if timeout <= now:
                self._working[execution_id] = math.inf
                self._report(frame("timed_out", execution_id=execution_id), execution_id, False)
        self._next_timeout = min(self._working.values(), default=math.inf)

    def _report(self, data: bytes, execution_id: str, is_of_slot: bool) -> None:
        if execution_id in self._working:
            answered = self.runs[execution_id].answered
            self._deliver(data, lambda _: answered.append(data), is_of_slot)
        else:
            self._deliver(data, lambda _: self.runs.pop(execution_id, None), is_of_slot)

    def _take_start(self, data: bytes, report: Message) -> None:
        now = time.monotonic()
        self._working[report["execution_id"]] = timeout = now + report["timeout_ms"] / 1000
        self._next_timeout = min(self._next_timeout, timeout)
        send_at = self.send_at if self.to_server else now + _START_DELAY_SECONDS
        self._report(data, report["execution_id"], True)
        self.send_at = send_at

    def _take_end(self, data: bytes, report: Message) -> None:
        execution_id = report["execution_id"]
        if report.get("lingers"):
            self._working[execution_id] = math.inf
        else:
            self._working.pop(execution_id, None)
        self._report(data, execution_id, True)

    def _take_request(self, data: bytes, request: Message) -> None:
        kind = request["type"]
        if kind == "started":
            self._take_start(data, request)
        elif kind in ("succeeded", "failed"):
            self._take_end(data, request)
        elif kind == "hello":
            self.hello = request
        elif kind == "heartbeat":
            if self._server_is_greeted:
                self.to_server += data
        elif kind in ("register_tasks", "unregister_tasks"):
            self._deliver(data, lambda _: self._registrations.setdefault(data), True)
        else:
            self._deliver(data, None, True)

    def take_from_slot(self, data: bytes) -> None:
        self._from_slot += data
        for raw, request in _take_frames(self._from_slot):
            self._take_request(raw, request)

    def lose_slot(self) -> None:
        """It has left or died, so its remaining runs need not wait for the lease."""
        def finish(_: Message) -> None:
            self.is_finished = True

        self.report_timeouts()
        self.has_slot = False
        self._working.clear()
        self._deliver(_END_LEASE, finish)

    def _take_reply(self, reply: Message) -> bool:
        request = self._sent.popleft()
        if reply["type"] == "error" and not request.is_of_slot:
            raise ConnectionError(reply["error"]["message"])
        if request.is_repeated:
            self._unanswered.popleft()
        if request.take_reply is not None:
            request.take_reply(reply)
        return request.is_of_slot

    def _take_message(self, message: Message) -> bool:
        """Returns whether the slot gets it."""
        if message["type"] == "execute":
            self._received = message["number"]
            self.runs[message["execution_id"]] = _Run(
                {name: message[name] for name in ("execution_id", "job_id", "attempted_at")})
            if self.has_slot:
                self._working[message["execution_id"]] = math.inf
        elif message["type"] == "cancel_execution":  # each connection repeats it
            run = self.runs.get(message["execution_id"])
            if run is None or (run.is_cancelled and not message.get("stop")):
                return False
            run.is_cancelled = True
        elif message["type"] != "offer_tasks":
            return self._take_reply(message)
        return True

    def take_from_server(self, data: bytes) -> None:
        self._from_server += data
        for raw, message in _take_frames(self._from_server):
            if self._take_message(message) and self.has_slot:
                self.to_slot += raw
