# SPDX-License-Identifier: MIT OR Apache-2.0
"""Ends the programs that a stopped job has started, also those outside its process's group.

1. Before each job, its process notes which threads and children it already has. They belong to
   the lifespan or to earlier jobs, and so does whatever they start.
2. At a stop, the worker suspends the process, and takes the other children of its other threads.
3. It suspends each of those before it lists their children. A suspended process starts no child
   and reaps none, so no program escapes, and no id passes to another process.
4. It kills them, the youngest first, each with the process group that it leads.

A program whose origin is in doubt is left running. A subreaper would also catch daemons, but would
leave every orphan as a zombie of the task's process. A timeout kills only the process's group,
because applications rely on that to start a daemon."""
import contextlib
import marshal
import mmap
import os
import pathlib
import signal
import threading
import time
from collections.abc import Callable, Iterable

_NOTE_BYTES = 65536  # for about 13,000 ids
_SUSPEND_SECONDS = 1  # for all processes together; one that waits for a disk handles no signal
_SUSPEND_POLL_SECONDS = 0.001


def _threads(pid: int) -> set[int]:
    return {int(name) for name in os.listdir(f"/proc/{pid}/task")}


def _children(pid: int, threads: Iterable[int]) -> set[int]:
    return {int(word) for thread in threads
            for word in pathlib.Path(f"/proc/{pid}/task/{thread}/children").read_bytes().split()}


def _own_children() -> set[int]:
    try:  # much cheaper than /proc, and reaps nothing
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return set()
    return _children(os.getpid(), _threads(os.getpid()))


def _is_suspended(pid: int, thread: int) -> bool:
    try:
        status = pathlib.Path(f"/proc/{pid}/task/{thread}/stat").read_bytes()
    except (FileNotFoundError, ProcessLookupError):
        return True
    return status.rpartition(b") ")[2][:1] in b"TtZX"


def _suspend(pid: int, deadline: float) -> None:
    os.kill(pid, signal.SIGSTOP)
    while (not all(_is_suspended(pid, thread) for thread in _threads(pid))
           and time.monotonic() < deadline):
        time.sleep(_SUSPEND_POLL_SECONDS)


def _is_job_server(pid: int) -> bool:
    """A job that enqueues may start one. It serves others too, and ends by itself."""
    words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    return words[1:3] == [b"job", b"serve"] and b"--temporary" in words


def _kill_families(elders: Iterable[int], deadline: float) -> None:
    waiting, found = list(elders), []
    while waiting:
        pid = waiting.pop()
        with contextlib.suppress(OSError):  # it has ended, or runs as another user
            if not _is_job_server(pid):
                found.append(pid)
                _suspend(pid, deadline)
                waiting += _children(pid, _threads(pid))
    for pid in reversed(found):
        for kill in os.killpg, os.kill:  # only that process can have made a group with its id
            with contextlib.suppress(ProcessLookupError, PermissionError):
                kill(pid, signal.SIGKILL)


class Offspring:
    """Of a forked process that runs one job at a time. Make it before the fork."""

    def __init__(self) -> None:
        self._note = mmap.mmap(-1, _NOTE_BYTES)
        self._noted: tuple[list[threading.Thread], set[int]] | None = None

    def begin_job(self) -> None:
        """In the thread that is about to run it."""
        try:
            present = threading.enumerate(), _own_children()
            if present != self._noted:  # most jobs leave nothing behind
                own = threading.current_thread()
                threads = {one.native_id for one in present[0] if one is not own}
                note = marshal.dumps((threads, present[1]))
                self._note[:len(note)] = note
                self._noted = None if None in threads else present  # one is still starting
        except (OSError, IndexError):  # /proc does not list them, or they are too many
            self._note[:1], self._noted = marshal.dumps(None), None

    def _jobs_children(self, pid: int) -> set[int]:
        if (note := marshal.loads(self._note[:])) is None:
            return set()
        (earlier_threads, earlier_children), threads = note, _threads(pid)
        if not earlier_threads <= threads:  # one has ended, and left its children to another
            return set()
        return _children(pid, threads - earlier_threads) - set(earlier_children)

    def kill(self, pid: int, runs_job: Callable[[], bool]) -> bool:
        """In the worker, which must then kill the process `pid` itself. Returns False, and kills
        nothing, if that has finished the job meanwhile."""
        deadline = time.monotonic() + _SUSPEND_SECONDS
        with contextlib.suppress(OSError):  # without /proc, only the process's group ends
            if os.readlink("/proc/self") != str(os.getpid()):  # it is another namespace's
                return True
            _suspend(pid, deadline)
            if not runs_job():
                os.kill(pid, signal.SIGCONT)
                return False
            _kill_families(self._jobs_children(pid), deadline)
        return True
