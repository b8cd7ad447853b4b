# SPDX-License-Identifier: MIT OR Apache-2.0
"""Connections to the job server, and the temporary server of a process that finds none."""
import atexit
import contextlib
import json
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from typing import IO

from ._address import Address, Denied, Destination
from ._log import log
from ._values import REFERENCE_ADVICE, Message, encode

lazy from ._tls import TlsAddress  # which needs ssl

Exchange = Callable[[Sequence[bytes]], list[Message]]  # sends frames, and returns their replies

RECONNECT_SECONDS = 0.02
# Their replies must fit in what the server buffers, because they are read afterwards.
JOBS_PER_WRITE = 500
_RESTART_SECONDS = 0.5  # between two starts of a server
_DENIAL_SECONDS = 0.3  # a new socket gets its mode and group within this time
_MAX_IDLE_SECONDS = 30  # the server closes a producer's connection after twice that
_MAX_FRAME_BYTES = 1 << 20
_RECEIVE_BYTES = 65_536
_DESCRIPTOR = struct.Struct("i")
_DECODER = json.JSONDecoder()
_MAX_SOCKET_PATH_BYTES = 107
# By these, a server of 0.9 is known. Later ones state their `protocol`.
_KEYS_OF_0_9 = ("serves_tasks", "offers_tasks", "takes_heartbeats", "grants_leases", "supervises")
# Damage, wrong usage, a missing directory, something else at the path, or no permission.
_FINAL_EXIT_CODES = (2, 3, 64, 66, 73, 77)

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
    `wants_lease_lock`, `lease_lock` is the file of src/tay/queue/files/local_leases.hpp, if the server
    passes one. For one thread at a time."""

    def __init__(self, address: Destination, timeout: float, slots: int = 0,
                 stops_jobs: bool = False, wants_lease_lock: bool = False) -> None:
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
                lease_lock=wants_lease_lock)])
            if wants_lease_lock:
                self._receive_lease_lock()
            reply = self.receive()
            if reply["type"] == "error":  # the store is a copy, with the address of its original
                raise ConnectionError(reply["error"]["message"])
            if "protocol" not in reply and not all(map(reply.get, _KEYS_OF_0_9)):
                raise QueueError(f"the server of {address.path} is from Varve 0.8 or earlier; "
                                 "upgrade and restart it", "unknown_type")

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
        return [self.receive() for _ in frames]


class TemporaryServer:
    """A `varve job serve --temporary`, which lives no longer than this process. It shares stderr,
    where it explains its failures."""

    def __init__(self, path: str, role: str, options: Sequence[str] = ()) -> None:
        self._path = path
        self._options = ["--temporary", role, *options]
        self._process: subprocess.Popen[bytes] | None = None
        self._next_start = 0.0
        self._refusals = 0  # in a row
        self._has_announced = False
        self._scratch = ""
        self._pid = os.getpid()
        self._lock = threading.Lock()

    def _socket_path(self) -> str:
        beside = Address(self._path).adjacent()
        if (len(os.fsencode(beside)) <= _MAX_SOCKET_PATH_BYTES
                and os.access(os.path.dirname(beside), os.W_OK)):
            return beside
        self._scratch = self._scratch or tempfile.mkdtemp(prefix="varve-")
        return os.path.join(self._scratch, "jobs.sock")

    def _announce_creation(self) -> None:
        """A wrong working directory or a missing mount would otherwise look like an idle queue."""
        try:
            is_new = not os.listdir(self._path)
        except OSError as error:
            is_new = isinstance(error, FileNotFoundError)
        if is_new and not self._has_announced:
            log.warning("there is no queue in %s; creating an empty one", self._path)
        self._has_announced = is_new

    def keep_running(self) -> None:
        """Starts the server unless it runs. Raises QueueError if starting it again cannot help."""
        with self._lock:
            if self._process is not None:
                if (code := self._process.poll()) is None:
                    return
                self.stop()
                # One may be a lost race for a store that is being salvaged.
                self._refusals = self._refusals + 1 if code in _FINAL_EXIT_CODES else 0
                if self._refusals > 1:
                    raise QueueError(f"the server of {self._path} exited with code {code}; the "
                                     "reason is on stderr", "no_listener")
            # Another user's store can be served only by that user.
            if time.monotonic() < self._next_start or any(
                    os.path.exists(path) and not os.access(path, os.W_OK, effective_ids=True)
                    for path in (self._path, os.path.join(self._path, ".tay-owner.lock"))):
                return
            self._next_start = time.monotonic() + _RESTART_SECONDS
            bundled = pathlib.Path(__file__).parents[1] / "bin"
            if not (program := shutil.which("varve", path=bundled) or shutil.which("varve")):
                raise QueueError("the program `varve` is not on the PATH; to start a server, "
                                 "install it or Varve's full wheel (`pip wheel .` in the root of "
                                 "its source)", "no_listener")
            self._announce_creation()
            self._process = subprocess.Popen(
                [program, "job", "serve", self._path, "--socket", self._socket_path(),
                 *self._options],
                stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0, start_new_session=True,
                env={name: text for name, text in os.environ.items() if name != "NOTIFY_SOCKET"})
            assert self._process.stdin is not None
            not_inherited.add(self._process.stdin)
            atexit.register(self.stop)

    def stop(self, timeout: float = 5) -> None:
        """The server ends after its running jobs, even if that takes longer than `timeout`."""
        atexit.unregister(self.stop)
        process, self._process = self._process, None
        if process is not None and self._pid == os.getpid():
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.communicate(timeout=timeout)
                if self._scratch:
                    shutil.rmtree(self._scratch, ignore_errors=True)
                    self._scratch = ""


class Client:
    """Sends requests that are safe to repeat, from any thread of the process that made it."""

    def __init__(self, address: Address | TlsAddress, timeout: float,
                 server: TemporaryServer | None) -> None:
        self._address, self._timeout, self._server = address, timeout, server
        self._idle: list[tuple[float, Connection]] = []  # each with the time of its last use

    def _reusable(self) -> Connection | None:
        with contextlib.suppress(IndexError):
            used_at, connection = self._idle.pop()
            if time.monotonic() - used_at < _MAX_IDLE_SECONDS:
                return connection
            self._idle.clear()  # the others are older still
        return None

    def exchange(self, frames: Sequence[bytes]) -> list[Message]:
        deadline = time.monotonic() + self._timeout
        reason, outcome = "no_listener", "nothing was changed"
        while True:
            reused = self._reusable()
            try:
                try:
                    connection = reused or Connection(
                        self._address, self._address.answer_seconds(self._timeout))
                    reason, outcome = "unknown_outcome", "a change may or may not be stored"
                    replies = connection.exchange(frames)
                    self._idle.append((time.monotonic(), connection))
                    return replies
                except OSError as error:
                    self._idle.clear()
                    if time.monotonic() >= deadline:
                        raise QueueError(
                            f"no server of {self._address.path} answered within {self._timeout:g} "
                            f"s ({error}); {self._address.remedy()}", "no_listener") from None
                if reused is None:  # else the server may only have closed an idle connection
                    if self._server is not None:
                        self._server.keep_running()
                    time.sleep(self._address.retry_seconds)
            except QueueError as error:
                if error.reason != "no_listener":
                    raise
                raise QueueError(f"{error}; {outcome}", reason) from None
