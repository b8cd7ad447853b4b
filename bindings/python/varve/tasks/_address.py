# SPDX-License-Identifier: MIT OR Apache-2.0
"""Finding the socket of a store's server; see src/tay/queue/server/job_socket.hpp."""
import contextlib
import fcntl
import os
import shlex
import socket
import struct
import weakref
from collections.abc import Callable
from typing import Protocol

_NOTE = ".varve-socket"
OWNER_LOCK = ".tay-owner.lock"
_INNER_SOCKET = f"epochs/{_NOTE}"
# A shared lock on a byte from here on is a signal; see src/io/range_lock.hpp.
_SIGNALS_BEGIN = 2**62
_SERVING, _LISTENING, _WANTS_INNER_SOCKET = 16, 32, 34  # on the store's directory
_FLOCK = struct.Struct("hhqqi4x")

Adopt = Callable[[socket.socket], None]  # hands over the socket that `greet` is to use


class Denied(OSError):
    """Waiting will not help."""


class Destination(Protocol):
    """What a connection needs of an address."""

    path: str

    def token(self) -> str: ...

    def reach(self, adopt: Adopt, greet: Callable[[], None], timeout: float) -> None: ...


def _lock(descriptor: int, command: int, kind: int, signal: int,
          length: int = 1) -> tuple[int, ...]:
    with contextlib.suppress(OSError):  # not every file system has such locks
        wanted = _FLOCK.pack(kind, os.SEEK_SET, _SIGNALS_BEGIN + signal, length, 0)
        return _FLOCK.unpack(fcntl.fcntl(descriptor, command, wanted))[:4]
    return ()


def hold_signal(descriptor: int, signal: int) -> None:
    """Until every copy of the descriptor is closed."""
    _lock(descriptor, fcntl.F_OFD_SETLK, fcntl.F_RDLCK, signal)


def release_signals(descriptor: int) -> None:
    _lock(descriptor, fcntl.F_OFD_SETLK, fcntl.F_UNLCK, 0, 0)


class _Directory:
    def __init__(self, path: str) -> None:
        self.descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        weakref.finalize(self, os.close, self.descriptor)

    def is_held(self, signal: int) -> bool:
        found = _lock(self.descriptor, fcntl.F_OFD_GETLK, fcntl.F_WRLCK, signal)
        return found == (fcntl.F_RDLCK, os.SEEK_SET, _SIGNALS_BEGIN + signal, 1)


def has_server(path: str) -> bool:
    """Whether one runs or is starting on that store, even if it does not answer."""
    return _Directory(path).is_held(_SERVING)


class Address:
    """Of the server of the store at `path`. With `socket`, no other socket is tried."""

    is_remote = False
    retry_seconds = 0.02

    def __init__(self, path: str, socket: str | None = None) -> None:
        self.path, self.socket = path, socket
        self.store_word = path  # in a command that a message suggests
        self._asking: _Directory | None = None  # kept, so that the next server need not be asked

    def adjacent(self) -> str:
        return os.path.realpath(self.path) + ".sock"

    def remedy(self) -> str:
        """For a server that cannot be found."""
        if self.socket:
            return f"start `varve job serve` with `--socket {shlex.quote(self.socket)}`"
        return f"start `varve job serve {shlex.quote(self.path)}`"

    def token(self) -> str:
        """What identifies the store, as far as this process can see it."""
        for path in os.path.join(self.path, OWNER_LOCK), self.path:
            with contextlib.suppress(OSError):
                found = os.stat(path)
                return f"{found.st_dev}:{found.st_ino}"
        return "any" if self.socket else ""

    def answer_seconds(self, timeout: float) -> float:
        """After how much of a call's `timeout` its request is repeated on a new connection."""
        return timeout

    def _check_owner(self, connected: socket.socket) -> None:
        """Any user may be able to create a socket next to the store."""
        credentials = connected.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        if struct.unpack("iII", credentials)[1] not in (0, os.geteuid(), os.stat(self.path).st_uid):
            raise ConnectionError("the socket belongs to another user than the store")

    def reach(self, adopt: Adopt, greet: Callable[[], None], timeout: float) -> None:
        """Calls `adopt` and `greet` for each possible socket, until the latter raises no OSError.
        Otherwise raises one that names the path."""
        root, paths, listens, is_private = None, [self.socket] if self.socket else [], False, False
        problem: OSError = ConnectionError(f"no socket is named in {self.path}/{_NOTE}")
        try:
            if not paths:
                root = _Directory(self.path)
                listens = root.is_held(_LISTENING)  # first, or a server may just have started
                with open(os.path.join(self.path, _NOTE), "rb") as note:
                    paths.append(os.fsdecode(note.read()))
        except NotADirectoryError:
            raise Denied(f"{self.path} is not a directory; give the store another path") from None
        except PermissionError:
            is_private = True
        except FileNotFoundError:
            if root is None:
                problem = ConnectionError(f"the directory {self.path} does not exist")
        inner = f"/proc/self/fd/{root.descriptor}/{_INNER_SOCKET}" if root else ""
        named = len(paths)
        paths += [self.adjacent(), inner] if listens else [self.adjacent()] * is_private
        for position, path in enumerate(paths):
            try:
                adopt(connected := socket.socket(socket.AF_UNIX))
                connected.connect(path)
                if position == named:
                    self._check_owner(connected)
                greet()
                self._asking = self._asking if path == inner else None
                return
            except OSError as error:
                shown = os.path.join(self.path, _INNER_SOCKET) if path == inner else path
                text = f"{shown}: {error.strerror or error}"
                # The socket that the store names may be an earlier server's, or lie in a directory
                # that is closed to this process while the further sockets are not.
                if isinstance(error, PermissionError) and (position >= named or self.socket):
                    raise Denied(f"{text}; another user needs a server with `--socket-mode 660`, "
                                 "membership in the socket's group, and search permission "
                                 "(chmod g+x) on the directories above it") from None
                problem = ConnectionError(text) if position == 0 else problem
                if isinstance(error, TimeoutError):
                    raise TimeoutError(str(problem)) from None
        if root and listens:
            hold_signal(root.descriptor, _WANTS_INNER_SOCKET)
            self._asking = root
        raise problem
