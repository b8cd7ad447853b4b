# SPDX-License-Identifier: MIT OR Apache-2.0
"""The worker's side of a lease, without I/O; src/tay/queue/server/job_leases.cpp has the rules.

A slot has one conversation for as long as its lease lasts, while the server sees any number of
connections. The Lease stands between the two, and repeats on each new connection what the server
may lack. _link.py uses it for a local server, and _timed_lease.py for one on another machine."""
import collections
import dataclasses
import os
import time
from collections.abc import Callable
from typing import NamedTuple

from ._client import frame
from ._values import Message


@dataclasses.dataclass
class _Run:
    """From its `execute` until the server has answered its last report."""

    order: Message
    answered: list[bytes]  # its earlier reports
    started_at: float | None = None  # by time.monotonic(), while its timeout applies
    is_reported: bool = False  # though a call may still linger
    is_cancelled: bool = False


class Request(NamedTuple):
    data: bytes
    take_reply: Callable[[Message], object] | None = None
    is_of_slot: bool = False  # then the reply goes there
    is_repeated: bool = False  # on each new connection, until it is answered
    ended_job: str = ""  # the id of the job whose outcome it reports or asks for


class Lease:
    """The caller sends the bytes of `to_server`. Methods raise an OSError if the connection to the
    server is to be replaced. `refused` gets the order of a running job that the server has ended or
    given to another worker. For one thread at a time."""

    def __init__(self, refused: Callable[[Message], object]) -> None:
        self.id = int.from_bytes(os.urandom(7), "big") + 1
        self.to_server = bytearray()
        self.is_connected = False
        self.runs: dict[str, _Run] = {}  # by execution id
        self._refused = refused
        self._unanswered: collections.deque[Request] = collections.deque()  # the repeated ones
        self._sent: collections.deque[Request] = collections.deque()  # on this connection
        self._registrations: dict[bytes, None] = {}  # the answered ones, in order
        self._received = 0  # the number of the last run

    def running_jobs(self) -> list[str]:
        return [run.order["job_id"] for run in self.runs.values() if not run.is_reported]

    def undelivered_jobs(self) -> list[str]:
        return list(dict.fromkeys(one.ended_job for one in self._unanswered if one.ended_job))

    def send(self, request: Request) -> None:
        """A request that is not repeated is only for a connected lease."""
        if request.is_repeated:
            self._unanswered.append(request)
        if self.is_connected:
            self._sent.append(request)
            self.to_server += request.data

    def greet(self, request: Request) -> None:
        """Sends the request that takes the lease to a new connection."""
        self._sent.append(request)
        self.to_server += request.data

    def disconnect(self) -> None:
        self.is_connected = False
        self._sent.clear()
        self.to_server.clear()

    def _claim(self, run: _Run) -> None:
        def check(reply: Message) -> None:
            if not reply["kept"]:
                self._refused(run.order)

        names = {name: run.order[name]
                 for name in ("execution_id", "job_id", "attempted_at", "number")}
        spent = 0 if run.started_at is None else time.monotonic() - run.started_at
        self.send(Request(frame("claim_run", **names, spent_ms=int(spent * 1000)), check))
        for report in run.answered:
            self.send(Request(report))

    def claim_runs(self) -> None:
        """Once the server has granted the lease on a new connection. `resume` must follow."""
        self.is_connected = True
        for run in self.runs.values():
            self._claim(run)

    def resume(self) -> None:
        for registration in self._registrations:
            self.send(Request(registration))
        # Before a withdrawal, after whose reply the slot would not run the jobs that this brings.
        self.send(Request(frame("resume", received=self._received)))
        self._sent += self._unanswered
        self.to_server += b"".join(request.data for request in self._unanswered)

    def report(self, data: bytes, execution_id: str, is_of_slot: bool) -> None:
        """Sends a report that is not the run's last, and that every later server must get too."""
        answered = self.runs[execution_id].answered
        self.send(Request(data, lambda _: answered.append(data), is_of_slot, True))

    def _take_end(self, data: bytes, report: Message) -> None:
        run = self.runs[execution_id := report["execution_id"]]
        ended_job = "" if run.is_reported else run.order["job_id"]
        run.is_reported, run.started_at = True, None
        if report.get("lingers"):
            self.send(Request(data, lambda _: run.answered.append(data), True, True, ended_job))
        else:
            self.send(Request(data, lambda _: self.runs.pop(execution_id), True, True, ended_job))

    def take_request(self, data: bytes, request: Message) -> None:
        """From the slot: any frame that gets a reply, except `hello`."""
        kind = request["type"]
        if kind == "started":
            self.runs[request["execution_id"]].started_at = time.monotonic()
            self.report(data, request["execution_id"], True)
        elif kind in ("succeeded", "failed"):
            self._take_end(data, request)
        elif kind in ("register_tasks", "unregister_tasks"):
            self.send(Request(data, lambda _: self._registrations.setdefault(data), True, True))
        else:
            self.send(Request(data, None, True, True, request.get("job_id", "")))

    def _take_reply(self, reply: Message) -> bool:
        request = self._sent.popleft()
        if reply["type"] == "error" and not request.is_of_slot:
            raise ConnectionError(reply["error"]["message"])
        if request.is_repeated:
            self._unanswered.popleft()
        if request.take_reply is not None:
            request.take_reply(reply)
        return request.is_of_slot

    def take_message(self, message: Message) -> bool:
        """From the server. Returns whether the slot gets it."""
        kind = message["type"]
        if kind == "execute":
            self._received = message["number"]
            self.runs[message["execution_id"]] = _Run(message, [])
        elif kind == "cancel_execution":  # each connection repeats it
            run = self.runs.get(message["execution_id"])
            if run is None or (run.is_cancelled and not message.get("stop")):
                return False
            run.is_cancelled = True
        elif kind != "offer_tasks":
            return self._take_reply(message)
        return True
