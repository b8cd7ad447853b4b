# SPDX-License-Identifier: MIT OR Apache-2.0
"""Connections to the job server."""
import json
import os
import socket
import struct
import time
import weakref
from collections.abc import Callable, Sequence
from typing import IO

from ._address import Denied, Destination
from ._values import REFERENCE_ADVICE, Message, encode

Exchange = Callable[[Sequence[bytes]], list[Message]]  # sends frames, and returns their replies

RECONNECT_SECONDS = 0.02
# Their replies must fit in what the server buffers, because they are read afterwards.
JOBS_PER_WRITE = 500
_DENIAL_SECONDS = 0.3  # a new socket gets its mode and group within this time
_MAX_FRAME_BYTES = 1 << 20
_RECEIVE_BYTES = 65_536
_DESCRIPTOR = struct.Struct("i")
_DECODER = json.JSONDecoder()
# By these, a server of 0.9 is known. Later ones state their `protocol`.
_KEYS_OF_0_9 = ("serves_tasks", "offers_tasks", "takes_heartbeats", "grants_leases", "supervises")
# What a call that got no reply has done, by the reason of its QueueError.
OUTCOMES = {"no_listener": "nothing was changed",
            "unknown_outcome": "a change may or may not be stored"}

# A forked child must not keep these open, or the other end would not notice its parent's death.
not_inherited: weakref.WeakSet[socket.socket | IO[bytes]] = weakref.WeakSet()


def _close_inherited() -> None:
    for one in list(not_inherited):
        one.close()


os.register_at_fork(after_in_child=_close_inherited)
_RANDOM_NAME = os.urandom(8).hex()  # a process id alone may recur in another container


class QueueError(Exception):
    """The queue refused a request, or could not be reached. `reason` is a word such as
    `unknown_job`, `no_listener` (nothing was changed) or `unknown_outcome`. After `enqueue_many`,
    `enqueued` has the id of each job that is known to be stored, by its position."""

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason
        self.enqueued: dict[int, str] = {}


def process_name() -> str:
    return f"{os.getpid()}:{_RANDOM_NAME}"


def host_name() -> str:
    return socket.gethostname().encode(errors="replace").decode()


def frame(kind: str, **fields: object) -> bytes:
    text = encode({"version": 1, "type": kind, "request_id": "r", **fields})
    if len(text) > _MAX_FRAME_BYTES:
        raise QueueError(f"the arguments are too large: the limit is 512 KiB; {REFERENCE_ADVICE}",
                         "args_bytes")
    return len(text).to_bytes(4, "big") + text


def unframe(data: bytes | bytearray) -> Message:
    message: Message = _DECODER.raw_decode(data[4:].decode())[0]
    return message


def accepted(reply: Message) -> Message:
    if reply["type"] == "error":
        raise QueueError(reply["error"]["message"], reply["error"]["reason"])
    return reply


class Connection:
    """To the owner of a store. Raises OSError if there is none, or when it goes, and QueueError if
    waiting cannot help. With `slots`, it is a worker's, and gets jobs only while it sends
    heartbeats. With `stops_jobs`, the worker can end the functions of those jobs. With
    `wants_lease_lock`, `lease_lock` is the file of src/tay/queue/files/local_leases.hpp, if the
    server passes one. `starts_stand_in` tells the server that the worker need not be waited for.
    For one thread at a time."""

    def __init__(self, address: Destination, timeout: float, slots: int = 0,
                 stops_jobs: bool = False, wants_lease_lock: bool = False,
                 starts_stand_in: bool = False) -> None:
        self.lease_lock: IO[bytes] | None = None
        self._close: Callable[[], object] = lambda: None

        def adopt(candidate: socket.socket) -> None:
            self.close()  # the previous candidate
            self.unread = bytearray()
            self.socket = candidate
            self._close = weakref.finalize(self, self.socket.close)
            not_inherited.add(self.socket)
            self.socket.settimeout(timeout)
            # TLS takes no flags, and relies on Python's ignoring SIGPIPE.
            self._flags = socket.MSG_NOSIGNAL if candidate.family == socket.AF_UNIX else 0

        def greet() -> None:
            self.send([frame(
                "hello", mode="worker" if slots else "client", runtime_id="varve.tasks",
                max_concurrency=slots, store=address.token(), heartbeats=bool(slots),
                process=process_name(), host=host_name(), stops_jobs=stops_jobs,
                lease_lock=wants_lease_lock, starts_stand_in=starts_stand_in)])
            if wants_lease_lock:
                self._receive_lease_lock()
            reply = self.receive()
            if reply["type"] == "error":  # the store is a copy, with the address of its original
                raise ConnectionError(reply["error"]["message"])
            if "protocol" not in reply and not all(map(reply.get, _KEYS_OF_0_9)):
                raise QueueError(f"the server of {address.path} is from Varve 0.8 or earlier; "
                                 "upgrade and restart it", "unknown_type")
            self.is_to_stand_in = bool(reply.get("stand_in"))

        try:
            address.reach(adopt, greet, timeout)
        except Denied:
            time.sleep(_DENIAL_SECONDS)
            try:
                address.reach(adopt, greet, timeout)
            except Denied as error:
                raise QueueError(f"cannot connect: {error}", "no_listener") from None

    def _receive_lease_lock(self) -> None:
        part, attached, _, _ = self.socket.recvmsg(
            _RECEIVE_BYTES, socket.CMSG_LEN(_DESCRIPTOR.size), socket.MSG_CMSG_CLOEXEC)
        self.unread += part
        for level, kind, data in attached:
            if (level, kind, len(data)) == (socket.SOL_SOCKET, socket.SCM_RIGHTS, _DESCRIPTOR.size):
                self.lease_lock = open(_DESCRIPTOR.unpack(data)[0], "rb", 0)
                not_inherited.add(self.lease_lock)
                weakref.finalize(self, self.lease_lock.close)

    def close(self) -> None:
        if self.lease_lock is not None:  # first, so that the server finds the lease ended
            self.lease_lock.close()
            self.lease_lock = None
        self._close()

    def send(self, frames: Sequence[bytes]) -> None:
        self.socket.sendall(b"".join(frames), self._flags)

    def take(self) -> Message | None:
        """Removes the first message from `unread`, if that is complete."""
        if len(self.unread) < (end := 4 + int.from_bytes(self.unread[:4], "big")):
            return None
        message = unframe(self.unread[:end])
        del self.unread[:end]
        return message

    def buffered(self) -> list[Message]:
        """The complete messages in `unread`, which stay there."""
        messages, at = [], 0
        while len(self.unread) >= (end := at + 4 + int.from_bytes(self.unread[at:at + 4], "big")):
            messages.append(unframe(self.unread[at:end]))
            at = end
        return messages

    def receive(self) -> Message:
        while (message := self.take()) is None:
            if not (part := self.socket.recv(_RECEIVE_BYTES)):
                raise ConnectionError("the server closed the connection")
            self.unread += part
        return message

    def exchange(self, frames: Sequence[bytes]) -> list[Message]:
        self.send(frames)
        if len(frames) == 1 and not self.unread:  # most replies arrive whole, and need no buffer
            part = self.socket.recv(_RECEIVE_BYTES)
            if len(part) == 4 + int.from_bytes(part[:4], "big"):
                return [unframe(part)]
            self.unread += part
        return [self.receive() for _ in frames]
