# SPDX-License-Identifier: MIT OR Apache-2.0
"""The servers that a process starts when it finds none. Each lives no longer than that process,
and shares its stderr, where it explains its failures."""
import atexit
import contextlib
import json
import os
import threading
import time
from collections.abc import Sequence

from ._address import OWNER_LOCK, Address, has_server
from ._client import QueueError, not_inherited

lazy import shutil
lazy import subprocess
lazy import tempfile
lazy from ._log import log
lazy from ._tls import TlsAddress

_RESTART_SECONDS = 0.5  # between two starts of a server
_MAX_BACKOFF_SECONDS = 60  # a stand-in that fails may first have replayed the whole log
_MAX_SOCKET_PATH_BYTES = 107
# Damage, wrong usage, a missing directory, something else at the path, or no permission.
_FINAL_EXIT_CODES = (2, 3, 64, 66, 73, 77)
_SERVER_NOTE = ".varve-server"
_SILENT = "the server is there but does not answer; it may be starting, paused or overloaded"
_OTHER_USER = ("another user than the store's owner needs a server with `--socket-mode 660`, and "
               "membership in the socket's group")


def _program() -> str | None:
    """The wheel's own, or else the first on the PATH."""
    bundled = os.path.join(os.path.dirname(os.path.dirname(__file__)), "bin")
    paths = (os.path.join(directory, "varve") for directory in [bundled, *os.get_exec_path()])
    return next((path for path in paths if os.path.isfile(path) and os.access(path, os.X_OK)), None)


class _Server:
    """A `varve job serve --temporary`. Thread-safe."""

    def __init__(self, path: str, role: str, options: Sequence[str] = ()) -> None:
        self._path = path
        self._options = ["--temporary", role, *options]
        self._scratch = ""
        self._pid = os.getpid()
        self._lock = threading.Lock()  # guards the rest, and the members of subclasses
        self._process: subprocess.Popen[bytes] | None = None
        self._next_start = 0.0

    def _socket_path(self) -> str:
        beside = Address(self._path).adjacent()
        if (len(os.fsencode(beside)) <= _MAX_SOCKET_PATH_BYTES
                and os.access(os.path.dirname(beside), os.W_OK)):
            return beside
        self._scratch = self._scratch or tempfile.mkdtemp(prefix="varve-")
        return os.path.join(self._scratch, "jobs.sock")

    def _start(self, program: str) -> None:
        self._next_start = time.monotonic() + _RESTART_SECONDS
        self._process = subprocess.Popen(
            [program, "job", "serve", self._path, "--socket", self._socket_path(), *self._options],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0, start_new_session=True,
            env={name: text for name, text in os.environ.items() if name != "NOTIFY_SOCKET"})
        assert self._process.stdin is not None
        not_inherited.add(self._process.stdin)
        atexit.register(self.stop)

    def _take_exit_code(self) -> int | None:
        """Returns it once, after the server has ended."""
        if self._process is None or (code := self._process.poll()) is None:
            return None
        self.stop()
        return code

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


class TemporaryServer(_Server):
    """It creates a missing store. In the `role` of a worker, it also starts jobs."""

    _refusals = 0  # in a row
    _has_announced = False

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
            if (code := self._take_exit_code()) is not None:
                # One may be a lost race for a store that is being salvaged.
                self._refusals = self._refusals + 1 if code in _FINAL_EXIT_CODES else 0
                if self._refusals > 1:
                    raise QueueError(f"the server of {self._path} exited with code {code}; the "
                                     "reason is on stderr", "no_listener")
            # Another user's store can be served only by that user.
            if self._process is not None or time.monotonic() < self._next_start or any(
                    os.path.exists(path) and not os.access(path, os.W_OK, effective_ids=True)
                    for path in (self._path, os.path.join(self._path, OWNER_LOCK))):
                return
            if not (program := _program()):
                raise QueueError("the program `varve` is not on the PATH; to start a server, "
                                 "install it or Varve's full wheel (`pip wheel .` in the root of "
                                 "its source)", "no_listener")
            self._announce_creation()
            self._start(program)


class StandIn(_Server):
    """It stores jobs and results while a store's permanent server is away, and starts no job. The
    program itself first waits for that server's return, and makes way for it."""

    def __init__(self, address: Address) -> None:
        super().__init__(address.path, "stand-in")
        self._address = address
        self._backoff = 0.0  # since the last failure; 0 once a server has answered
        self._failure = ""  # why the latest has ended, since then

    def is_possible(self) -> bool:
        """Whether this process could start one. The socket of another user's server, even of
        root's, would shut the store's owner out."""
        try:
            owner = os.stat(os.path.join(self._path, OWNER_LOCK)).st_uid
        except OSError:
            return False
        return owner == os.geteuid() and _program() is not None

    def _has_note(self) -> bool:
        """Whether a permanent server has served this very store, and not only its original."""
        try:
            with open(os.path.join(self._path, _SERVER_NOTE), "rb") as file:
                note = json.load(file)
        except (OSError, ValueError):
            return False
        return isinstance(note, dict) and note.get("store") == self._address.token()

    def explain(self) -> str:
        """Why there is no server, and what to do about it."""
        remedy = self._address.remedy()
        try:
            if has_server(self._path):
                return _SILENT
            if os.stat(os.path.join(self._path, OWNER_LOCK)).st_uid != os.geteuid():
                return f"{remedy}; only the store's owner can start a stand-in"
        except PermissionError:
            return f"{remedy} if it does not run; {_OTHER_USER}"
        except OSError:
            return f"there is no queue at that path; check it and its mount, or {remedy}"
        if not self._has_note():
            return f"{remedy}; there is no stand-in until that has served this store"
        if _program() is None:
            return f"{remedy}; a stand-in needs the program `varve` on the PATH"
        return self._failure or remedy

    def _back_off(self) -> None:
        self._backoff = min(2 * (self._backoff or _RESTART_SECONDS), _MAX_BACKOFF_SECONDS)
        self._next_start = time.monotonic() + self._backoff

    def note_answer(self) -> None:
        """Some server has answered, so earlier failures no longer count."""
        with self._lock:
            self._take_exit_code()
            self._backoff, self._next_start, self._failure = 0.0, 0.0, ""

    def keep_running(self) -> bool:
        """Starts one if it is needed. Returns False if none can be expected to help."""
        with self._lock:
            if code := self._take_exit_code():
                self._failure = f"a stand-in has exited with code {code}; the reason is on stderr"
                self._back_off()
            elif code == 0:
                self._failure = ("a stand-in has made way, as for a repair or a compaction; "
                                 f"afterwards, {self._address.remedy()}")
            if self._process is not None:
                return not self._backoff
            if not self._has_note() or not self.is_possible():
                return False
            try:
                if (time.monotonic() >= self._next_start and not has_server(self._path)
                        and (program := _program())):
                    self._start(program)
            except OSError as error:
                self._failure = f"no stand-in can be started: {error}"
                log.warning("%s", self._failure)
                self._back_off()
            return not self._backoff


def advice(address: Address | TlsAddress, stand_in: StandIn | None, is_silent: bool) -> str:
    """What is known about a server that has not answered. `is_silent` if the attempt timed out."""
    if is_silent and not address.is_remote:
        return _SILENT
    return address.remedy() if stand_in is None else stand_in.explain()


def stand_in_for(address: object) -> StandIn | None:
    """None if the caller reaches its server without the store."""
    return StandIn(address) if isinstance(address, Address) and not address.socket else None
