# SPDX-License-Identifier: MIT OR Apache-2.0
"""The lease of a worker on another machine, which lasts as long as it is renewed. It has no I/O.

In parts of the lease, counted from the sending of the last answered renewal:

    0.1    the next renewal is sent
    0.4    a connection that has not answered it is replaced
    0.6    a cut of half the lease has ended, even if it began just before that renewal
    0.9    the jobs are stopped
    1      the server, which counts from the arrival, may give them to another worker"""
import json
import math
import time
from collections.abc import Iterator

from ._client import frame
from ._lease import Lease, Request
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


class TimedLease(Lease):
    """The caller also moves the bytes of `to_slot`. Another thread may call `stops_at`."""

    def __init__(self, seconds: float) -> None:
        super().__init__(self._note_refusal)
        self.seconds = seconds
        self.to_slot = bytearray()
        self._from_slot, self._from_server = bytearray(), bytearray()
        self.send_at = 0.0  # until then, `to_server` may wait for more
        self.hello: Message | None = None  # the slot's
        self.renewed_at = -math.inf
        self.has_slot = True
        self.is_finished = False  # the server has confirmed `end_lease`
        self._is_lost = False  # the server has given one of its runs to another worker
        self._slot_is_greeted = False
        self._asked_at, self._is_answered = 0.0, False  # of the latest `hello` or `renew`
        # By execution id: the runs that the slot has not ended, each with its timeout.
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

    def send(self, request: Request) -> None:
        super().send(request)
        self.send_at = 0

    def connect(self) -> None:
        """There is a new connection to the server. Only after the slot's `hello`."""
        assert self.hello is not None
        members = {**self.hello, "lease": self.id, "lease_ms": math.ceil(self.seconds * 1000)}
        self._asked_at, self._is_answered, self.send_at = time.monotonic(), False, 0
        self.greet(Request(frame("hello", **members), self._take_greeting,
                           not self._slot_is_greeted))

    def disconnect(self) -> None:
        super().disconnect()
        self._from_server.clear()

    def _take_greeting(self, greeting: Message) -> None:
        if greeting["type"] == "error":
            raise ConnectionError(greeting["error"]["message"])
        self._slot_is_greeted = True
        self.claim_runs()
        self._renew()
        self.resume()

    def _note_refusal(self, order: Message) -> None:
        self._is_lost |= order["execution_id"] in self._working

    def _renew(self) -> None:
        def extend(_: Message) -> None:
            self.renewed_at, self._is_answered = self._asked_at, True

        self._asked_at, self._is_answered = time.monotonic(), False
        self.send(Request(_RENEW, extend))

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
                self.report(frame("timed_out", execution_id=execution_id), execution_id, False)
        self._next_timeout = min(self._working.values(), default=math.inf)

    def _take_start(self, data: bytes, report: Message) -> None:
        now = time.monotonic()
        self._working[report["execution_id"]] = timeout = now + report["timeout_ms"] / 1000
        self._next_timeout = min(self._next_timeout, timeout)
        send_at = self.send_at if self.to_server else now + _START_DELAY_SECONDS
        self.take_request(data, report)
        self.send_at = send_at

    def _take_frame(self, data: bytes, request: Message) -> None:
        kind = request["type"]
        if kind == "started":
            self._take_start(data, request)
        elif kind == "hello":
            self.hello = request
        elif kind == "heartbeat":
            if self.is_connected:
                self.to_server += data
        else:
            if request.get("lingers"):
                self._working[request["execution_id"]] = math.inf
            elif kind in ("succeeded", "failed"):
                self._working.pop(request["execution_id"], None)
            self.take_request(data, request)

    def take_from_slot(self, data: bytes) -> None:
        self._from_slot += data
        for raw, request in _take_frames(self._from_slot):
            self._take_frame(raw, request)

    def lose_slot(self) -> None:
        """It has left or died, so its remaining runs need not wait for the lease."""
        def finish(_: Message) -> None:
            self.is_finished = True

        self.report_timeouts()
        self.has_slot = False
        self._working.clear()
        self.send(Request(_END_LEASE, finish, is_repeated=True))

    def take_from_server(self, data: bytes) -> None:
        self._from_server += data
        for raw, message in _take_frames(self._from_server):
            if self.take_message(message) and self.has_slot:
                if message["type"] == "execute":
                    self._working[message["execution_id"]] = math.inf
                self.to_slot += raw
