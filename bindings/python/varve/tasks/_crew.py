# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the slots of a worker share, whether they are threads or processes; see _slot.py."""
import enum
import itertools
import mmap
import os
import resource
import select
import signal
import struct
import threading
import time
from collections.abc import Callable, Generator, Sequence

from ._announcer import Announcer, Framework
from ._app import App
from ._calls import JobThread, SharedLoop
from ._client import RECONNECT_SECONDS, Connection
from ._leftovers import shared_numbers

lazy from ._slot import Slot

# Between an idle worker's heartbeats and checks. The server takes it for frozen after twice that.
IDLE_SECONDS = 1
_SIGNAL_SECONDS = 2  # by which the main thread may see Ctrl-C later than a task's program does
LABEL = struct.Struct("256s")  # a job's id and task, for the log
SEATED = struct.Struct("32sQQq?")  # see Seated in _slot.py


class Retirement(enum.IntEnum):
    """Why a process is replaced."""

    HUNG_WORK = 1
    MAX_JOBS = 2
    LOST_LIFESPAN = 3


class Crew:
    """What the slots of a worker share."""

    def __init__(self, app: App, framework: Framework | None, queues: list[str] | None,
                 seats: int, in_processes: bool, max_jobs: int | None) -> None:
        self.app, self.framework, self.queues = app, framework, queues
        self.in_processes, self.max_jobs = in_processes, max_jobs
        # Each process has its own copy of these three.
        self.own_slots: Sequence[Slot] = ()
        self.retirement: Retirement | None = None
        self._job_numbers = itertools.count(1)
        # When each seat's run times out, by time.monotonic(); 0 while the seat is free.
        self.deadlines = shared_numbers(seats)
        self.announcer = Announcer(app, framework, self.deadlines)
        self.labels = mmap.mmap(-1, LABEL.size * seats)
        self.seated = mmap.mmap(-1, SEATED.size * seats)
        self.stop_reader, self._stop_writer = os.pipe()  # readable once the worker is to stop
        self._is_stopping = shared_numbers(1)  # the same fact, without a system call
        self._gives_up = shared_numbers(1)
        self.starts_stand_in: Callable[[], bool] = lambda: False  # whether the worker could
        self.was_signalled = self.got_ctrl_c = False  # only in the worker's own process
        self._has_terminal = os.isatty(0) or os.isatty(2)
        self.missing: set[str] = set()  # the tasks whose failed import was logged
        self._turn = threading.Lock()  # of the slot that starts a job next
        self._alone = False  # the job that started last must have no company
        # Those who watch the deadlines sleep while there is none, until the next job wakes them.
        self._is_dozing, self._alarm = shared_numbers(1), os.eventfd(0, os.EFD_CLOEXEC)
        self.job_began = threading.Event()  # for the watch of a forked process
        self.loop = SharedLoop(JobThread)

    def wait(self, seconds: float, connection: Connection | None = None) -> tuple[bool, bool]:
        """Until the worker is to stop or the connection is readable; returns these two facts."""
        waiting = select.poll()
        waiting.register(self.stop_reader, select.POLLIN)
        if connection is not None:
            waiting.register(connection.socket, select.POLLIN)
        ready = dict(waiting.poll(seconds * 1000))
        return ready.pop(self.stop_reader, None) is not None, bool(ready)

    def doze(self) -> bool:
        """For the main thread, while no job runs. Returns whether nothing has happened for
        IDLE_SECONDS."""
        waiting = select.poll()
        for descriptor in self.stop_reader, self._alarm:
            waiting.register(descriptor, select.POLLIN)
        self._is_dozing[0] = 1  # first, so that a job is either seen here, or sees this
        is_busy = any(self.deadlines)
        ready = dict(waiting.poll(0 if is_busy else IDLE_SECONDS * 1000))
        self._is_dozing[0] = 0
        if self._alarm in ready:
            os.eventfd_read(self._alarm)
        return not is_busy and not ready

    def _wake_watchers(self) -> None:
        if self._is_dozing[0]:
            self._is_dozing[0] = 0
            os.eventfd_write(self._alarm, 1)
        if not self.job_began.is_set():
            self.job_began.set()

    def stop(self) -> None:
        self._is_stopping[0] = 1
        os.write(self._stop_writer, b"x")

    def give_up(self) -> None:
        """The results that no server has taken are to be dropped."""
        self._gives_up[0] = 1

    def gives_up(self) -> bool:
        return bool(self._gives_up[0])

    def stops_within(self, seconds: float) -> bool:
        return self.wait(seconds)[0] if seconds else bool(self._is_stopping[0])

    def is_exiting(self) -> bool:
        """False for a worker with threads that stops only to replace itself."""
        is_replaced = self.retirement and not self.in_processes and not self.was_signalled
        return not is_replaced and self.stops_within(0)

    def retire(self, reason: Retirement) -> None:
        """From any thread: the calling process takes no further job, and is replaced."""
        self.retirement = max(reason, self.retirement or reason)
        for slot in self.own_slots:
            slot.retires[0] = self.retirement
        self._wake_watchers()

    def count_job(self) -> None:
        if next(self._job_numbers) == self.max_jobs:
            self.retire(Retirement.MAX_JOBS)

    def turn(self, slot: Slot, seat: int, alone: bool,
             seconds: float) -> Generator[float]:
        """Yields pauses until the job may start, and then sets its deadline. A job that may have
        crashed a worker shares its process with no other, so that the next crash is charged only
        to it. A run that is past its timeout is not waited for."""
        company = slot.deadlines if self.in_processes else self.deadlines
        while not self._turn.acquire(blocking=not slot.is_async):
            yield RECONNECT_SECONDS
        try:
            while (alone or self._alone) and max(company) > time.monotonic():
                slot.kept_waiting_since[0] = slot.kept_waiting_since[0] or time.monotonic()
                yield RECONNECT_SECONDS
            self._alone = alone
            self.deadlines[seat] = time.monotonic() + seconds
            self._wake_watchers()
        finally:
            slot.kept_waiting_since[0] = 0
            self._turn.release()

    def watch_for_ctrl_c(self) -> Callable[[BaseException], bool]:
        """A terminal also sends Ctrl-C to the programs that tasks have started. The function
        returns whether that can explain an error: it came, and a child process has ended."""
        def explains(error: BaseException) -> bool:
            if getattr(error, "returncode", 0) in (-signal.SIGINT, 128 + signal.SIGINT):
                self.stops_within(_SIGNAL_SECONDS)
            if resource.getrusage(resource.RUSAGE_CHILDREN) == before:
                return False
            if not self.in_processes and self._has_terminal:
                self.stops_within(_SIGNAL_SECONDS / 4)  # shorter, as any such failure pays it
            return self.got_ctrl_c

        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        return explains
