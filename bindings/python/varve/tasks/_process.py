# SPDX-License-Identifier: MIT OR Apache-2.0
"""The start and the end of a process that runs jobs: the worker itself, or one that it forks."""
import atexit
import contextlib
import faulthandler
import fcntl
import logging
import multiprocessing
import multiprocessing.util
import os
import select
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import NoReturn

from ._client import not_inherited, process_name
from ._contexts import enter_lifespans
from ._crew import Crew, Retirement
from ._flush import flush_logging, flush_reports
from ._leftovers import shared_numbers
from ._log import log
from ._slot import Slot, start_heartbeats

WATCH_SECONDS = 0.1
# A first stack is taken so long before a timeout, so that it is stored with the failure.
EARLY_SECONDS = 0.3
SIGNALS = (signal.SIGTERM, signal.SIGINT)
_LEAVE_SECONDS = 10  # for a lifespan, which may be waiting for what a hung function holds
_START_SECONDS = 5  # in which a lifespan can finish its start after a stop
THREAD_SECONDS = 20  # in which a thread that a job has left behind can finish
_ORPHAN_SECONDS = 10  # in which an idle process finds its worker gone, if the lifelines have failed
_CHILDREN_SECONDS = 1  # in which multiprocessing can close its pools and remove its files
_end_children = vars(multiprocessing.util)["_exit_function"]  # it joins those that are no daemons
_START_DIRECTORY = os.getcwd()  # the application may change it
_SUCCESSOR = "VARVE_TASKS_SUCCESSOR"  # in the environment of a worker that has replaced itself
_DUMP_SIGNAL = signal.SIGRTMAX - 1  # no library is known to use it
_DUMP_SECONDS = 0.1  # a process that waits for a disk handles no signal
_DUMP_PAUSE_SECONDS = 0.02  # after which a dump counts as complete


def reset_signals() -> None:
    for number in SIGNALS:
        signal.signal(number, signal.SIG_DFL)


def _describe_thread(thread: threading.Thread) -> str:
    """The name of a timer does not say what it was to call."""
    if not isinstance(thread, threading.Timer):
        return thread.name
    return f"{thread.name} (a timer for {getattr(thread.function, '__qualname__', 'a call')})"


def _describe_exit(code: int) -> str:
    return (f"exited with code {code}" if code >= 0
            else f"died of signal {-code} ({signal.strsignal(-code)})")


def limit_threads(seconds: float, end_process: Callable[[], object]) -> None:
    """At its exit, Python waits for every thread that is not a daemon. From now on, that wait has a
    limit, after which another thread logs them and calls `end_process`."""
    def expire() -> None:
        left = [thread for thread in threading.enumerate()
                if not thread.daemon and thread is not threading.main_thread()]
        for thread in left:
            log.warning("process %d ends its thread %s, which is still running %g s after the last "
                        "job", os.getpid(), _describe_thread(thread), seconds)
        if left:
            end_process()

    timer = threading.Timer(seconds, expire)
    timer.daemon = True
    vars(threading)["_register_atexit"](timer.start)


def join_threads() -> None:
    """As at Python's exit. It first tells thread and process pools to end."""
    vars(threading)["_shutdown"]()


def await_threads(seconds: float) -> None:
    """As the last two together, but returns to the main thread, which alone handles signals."""
    def join() -> None:
        join_threads()
        is_over.set()

    is_over = threading.Event()
    limit_threads(seconds, is_over.set)
    threading.Thread(target=join, daemon=True).start()
    is_over.wait()


def leave_terminal() -> None:
    """The kernel stops a whole background group if one of its programs reads or adjusts the
    terminal, as ffmpeg does. Programs therefore get no input, while `sys.stdin` keeps it for a
    debugger."""
    for number in signal.SIGTTIN, signal.SIGTTOU:
        signal.signal(number, signal.SIG_IGN)
    if os.isatty(0):
        sys.stdin = open(os.dup(0))
        with open(os.devnull) as nothing:
            os.dup2(nothing.fileno(), 0)


class Command:
    """What has started this worker."""

    def __init__(self) -> None:
        predecessor = os.environ.pop(_SUCCESSOR, None)
        self.is_successor = predecessor is not None
        name, _, started_at = (predecessor or "").partition(" ")
        # A successor is the same worker to the server. The time is by time.monotonic().
        self.name = name if started_at else process_name()
        self.started_at = float(started_at) if started_at else time.monotonic()

    def run_again(self) -> NoReturn:
        """In the same process, so that a supervisor sees no exit."""
        # Entering the lifespan again without an exec would free no leaked memory.
        os.chdir(_START_DIRECTORY)
        signal.alarm(0)  # a task's would outlast its handler, and kill the successor
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]],
                  {**os.environ, _SUCCESSOR: f"{self.name} {self.started_at}"})


class Life:
    """Of the calling process, in which `slots` run."""

    def __init__(self, crew: Crew, slots: Sequence[Slot]) -> None:
        self._crew, self._slots = crew, slots
        self._lifespans = contextlib.ExitStack()
        crew.own_slots = slots

    def _watch_start(self, began: threading.Event, signals: int) -> None:
        while not self._crew.stops_within(0):
            if began.wait(WATCH_SECONDS):
                return
            with contextlib.suppress(BlockingIOError):
                if set(os.read(signals, 256)) & set(SIGNALS) and not self._crew.in_processes:
                    break
        if not began.wait(_START_SECONDS):
            log.warning("the lifespan is still starting %d s after the stop; exiting",
                        _START_SECONDS)
            flush_reports()
            self.exit()

    @contextlib.contextmanager
    def _stoppable(self) -> Iterator[None]:
        """While a database driver waits in C, Python runs no signal handler, but it still writes
        to the wakeup descriptor. That is never closed, since a lifespan may restore it later."""
        began, (reader, writer) = threading.Event(), os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        previous = signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
        threading.Thread(target=self._watch_start, args=[began, reader], daemon=True).start()
        try:
            yield
        finally:
            began.set()
            if (current := signal.set_wakeup_fd(previous)) != writer:  # the lifespan's own
                signal.set_wakeup_fd(current)

    def _lose_lifespan(self) -> None:
        self._crew.app._has_lost_lifespan = True
        self._crew.retire(Retirement.LOST_LIFESPAN)

    def begin(self) -> bool:
        """Returns False if a lifespan has failed, which is logged. Exits the process if the worker
        is to stop, and a lifespan does not finish its start."""
        try:
            if self._crew.app._lifespans:
                with self._stoppable():
                    self._lifespans = enter_lifespans(self._crew.app, self._crew.loop.complete,
                                                      self._lose_lifespan)
        except Exception:
            log.exception("the lifespan failed to start")
            return False
        start_heartbeats(self._slots)
        return True

    def has_hung_work(self) -> bool:
        """For slots that have stopped. Python would wait at exit for threads that never end."""
        return any(slot.leftovers or (self._crew.loop.exists() and any(slot.deadlines))
                   for slot in self._slots)

    def _give_up(self) -> None:
        log.error("the lifespan has not ended within %d s, and a job hangs; exiting",
                  _LEAVE_SECONDS)
        flush_reports()
        self.exit()

    def end(self) -> None:
        timer = threading.Timer(_LEAVE_SECONDS, self._give_up)
        if self.has_hung_work() or any(any(slot.deadlines) for slot in self._slots):
            timer.start()
        try:
            self._lifespans.close()
        except BaseException:
            log.exception("the lifespan failed to end")
        timer.cancel()
        flush_reports()

    def run_exit_handlers(self) -> None:
        atexit._run_exitfuncs()
        logging.shutdown()
        for stream in sys.stdout, sys.stderr:
            with contextlib.suppress(AttributeError, OSError, ValueError):  # absent or closed
                stream.flush()

    def clean_up(self) -> None:
        """What Python does at its exit, but without waiting for any thread, or for a process that
        only a thread would end."""
        atexit.unregister(_end_children)
        self.run_exit_handlers()
        ending = threading.Thread(target=_end_children, daemon=True)
        ending.start()
        ending.join(_CHILDREN_SECONDS)
        for child in multiprocessing.active_children():
            child.kill()

    def exit(self) -> NoReturn:
        self.clean_up()
        if self._crew.in_processes:
            os.killpg(0, signal.SIGKILL)  # with the programs that a hung call has started
        os._exit(0)


class _Lifelines:
    """Has the kernel kill a child's process group at the moment when the worker or the child dies.
    A thread would be too late: a job can hold the GIL, and the server gives a dead process's job to
    another at once.

    Each of the two alone holds the writing end of a pipe, whose closing sends the signal. Both hold
    the reading ends, because the signal needs one that is still open."""

    def __init__(self) -> None:
        (first, workers), (second, childs) = os.pipe(), os.pipe()
        self._readers = [open(first, "rb", 0), open(second, "rb", 0)]
        self._workers_end, self._childs_end = open(workers, "wb", 0), open(childs, "wb", 0)
        not_inherited.add(self._workers_end)

    def attach_worker(self) -> None:
        """After the fork."""
        self._childs_end.close()
        not_inherited.update(self._readers)

    def attach_child(self) -> None:
        """Once it leads its group."""
        not_inherited.update([*self._readers, self._childs_end])
        for reader in self._readers:
            fcntl.fcntl(reader, fcntl.F_SETOWN, -os.getpgrp())
            fcntl.fcntl(reader, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(reader, fcntl.F_SETFL, os.O_ASYNC)

    def detach_child(self) -> None:
        """Before its orderly exit, which spares the group."""
        for reader in self._readers:
            fcntl.fcntl(reader, fcntl.F_SETFL, 0)

    def close(self) -> None:
        """In the worker, after the child's end. The first step kills the group if a copy of the
        child, forked by C code, has kept the other pipe open."""
        for end in self._workers_end, *self._readers:
            end.close()


class Child:
    """A forked process that runs one slot, as the worker sees it."""

    def __init__(self, slot: Slot) -> None:
        self._slot, self._parent = slot, os.getpid()
        self._began, self._ended = shared_numbers(1), shared_numbers(1)  # 1 once it has
        self._has_left = shared_numbers(1)  # its lifespan too, and no longer touches its slot
        self._killed_because, self._was_reported = "", False
        self._kill_level = logging.ERROR
        self._lifelines = _Lifelines()
        reader, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._dumps, self._childs_dumps = open(reader, "rb", 0), open(writer, "wb", 0)
        not_inherited.add(self._dumps)
        self._dumped_for, self._read_for = shared_numbers(1), 0.0  # the deadlines of early dumps
        self._watch_thread = shared_numbers(1)  # its id in the kernel
        self.started_at = time.monotonic()
        self._process = multiprocessing.get_context("fork").Process(
            target=self._run, args=[multiprocessing.get_start_method(True)])
        flush_logging()  # or each process would send the buffered records again
        signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
        try:
            self._process.start()
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)
        self._childs_dumps.close()
        self._lifelines.attach_worker()

    def has_begun(self) -> bool:
        return bool(self._began[0])

    def kill(self, because: str, level: int = logging.ERROR) -> None:
        """From any thread. `level` is that of the line that logs it."""
        assert self._process.pid is not None
        if not self._was_reported:  # after which its id may be another's
            self._killed_because, self._kill_level = because, level
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)

    def stop_job(self, runs_job: Callable[[], bool]) -> None:
        """Unlike a timeout, this also ends the job's programs that have left the group."""
        assert self._process.pid is not None
        offspring = self._slot.offspring
        if not self._was_reported and (offspring is None
                                       or offspring.kill(self._process.pid, runs_job)):
            self.kill("its job was stopped", logging.INFO)

    def early_dump(self, deadline: float) -> str:
        """The stacks of its threads, which it writes shortly before a job's deadline if it can get
        the GIL. Each is returned once."""
        if self._was_reported or (written_for := self._dumped_for[0]) == self._read_for:
            return ""
        self._read_for, text = written_for, self._dumps.read() or b""
        return text.decode(errors="replace") if written_for == deadline else ""

    def dump(self) -> str:
        """The same now, and without the GIL. The signal goes to the process's watch, because it
        would end a job's wait in C early."""
        if self._was_reported or not self._watch_thread[0]:
            return ""
        self._dumps.read()  # what came too late for the previous call
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(self._watch_thread[0]), _DUMP_SIGNAL)
        text, poller = b"", select.poll()
        poller.register(self._dumps, select.POLLIN)
        while (poller.poll((_DUMP_PAUSE_SECONDS if text else _DUMP_SECONDS) * 1000)
               and (part := self._dumps.read())):
            text += part
        return text.decode(errors="replace")

    def cause_of_death(self) -> str:
        """Empty while it lives, and if the worker has killed it."""
        code = self._process.exitcode
        return "" if code is None or self._killed_because else _describe_exit(code)

    def has_crashed(self) -> bool:
        """Or was killed, before its slot had ended."""
        return not self.is_alive() and self.has_begun() and not self._ended[0]

    def has_exited(self) -> bool:
        if self._process.exitcode is None:
            return False
        self._dumps.close()
        self._lifelines.close()
        return True

    def is_alive(self) -> bool:
        """Whether it still occupies its slot. Logs the end of that, unless it followed the
        worker's stop. The process may then linger for its threads, until it `has_exited`."""
        if not self.has_exited() and not self._has_left[0]:
            return True
        if not self._was_reported:
            code = self._process.exitcode or 0
            self._was_reported, pid, jobs = True, self._process.pid, self._slot.describe_jobs()
            is_stopping = self._slot.crew.stops_within(0)
            if self._killed_because:
                log.log(self._kill_level, "process %d was killed, because %s; it ran %s", pid,
                        self._killed_because, jobs)
            elif code == -signal.SIGKILL and not self.has_begun() and is_stopping:
                pass  # it gave up on its lifespan, and has logged that
            elif not self._ended[0] or (code and not self._slot.leftovers):
                log.error("process %d %s; it ran %s", pid, _describe_exit(code), jobs)
            elif is_stopping or self._slot.retires[0] == Retirement.LOST_LIFESPAN:
                pass  # it has logged the reason for the latter
            elif self._slot.retires[0] == Retirement.MAX_JOBS:
                log.info("process %d has reached --max-jobs, and is replaced", pid)
            else:
                log.warning("process %d has ended, to stop a call that hung in a thread", pid)
        return False

    def _has_outlived_lease(self) -> bool:
        """Then the worker is frozen, or it would have killed this process."""
        return bool(0 < self._slot.lease_until[0] < time.monotonic() - WATCH_SECONDS
                    and any(self._slot.deadlines))

    def _watch(self) -> None:
        flushed_for, self._watch_thread[0] = 0.0, threading.get_native_id()
        job_began = self._slot.crew.job_began
        while os.getppid() == self._parent and not self._has_outlived_lease():
            job_began.clear()
            if not any(self._slot.deadlines):
                job_began.wait(_ORPHAN_SECONDS)
            time.sleep(WATCH_SECONDS)
            if self._has_left[0]:
                return
            deadline = max(self._slot.deadlines)
            if (0 < deadline - time.monotonic() < EARLY_SECONDS and not self._slot.is_async
                    and deadline != self._dumped_for[0]):
                faulthandler.dump_traceback(self._childs_dumps)
                self._dumped_for[0] = deadline
            # The worker is about to kill this process, with the reports of its earlier jobs.
            if flushed_for < deadline < time.monotonic():
                flushed_for = deadline
                threading.Thread(target=flush_reports, daemon=True).start()
        os.killpg(0, signal.SIGKILL)

    def _run(self, start_method: str | None) -> None:
        # multiprocessing has made this process's method the default, also for the tasks' own.
        multiprocessing.set_start_method(start_method, force=True)
        # So that a timeout also stops the programs that the task has started, and these cannot
        # open the terminal.
        os.setsid()
        self._lifelines.attach_child()
        for number in SIGNALS:  # systemd signals every process of a service
            signal.signal(number, lambda *_: None)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)
        faulthandler.register(_DUMP_SIGNAL, self._childs_dumps)
        atexit._clear()  # they are the worker's; those that this process registers will run
        # It ends the processes that tasks have started. multiprocessing leaves that to atexit.
        atexit.register(_end_children)
        threading.Thread(target=self._watch, daemon=True).start()
        life = Life(self._slot.crew, [self._slot])
        try:
            if not life.begin():
                sys.exit(1)
            self._began[0] = 1
            self._slot.run()
            self._ended[0] = 1
        finally:
            life.end()
            if life.has_hung_work():
                life.exit()
            self._has_left[0] = self._ended[0]
            limit_threads(THREAD_SECONDS, lambda: self._abandon_threads(life))
            join_threads()  # in Python's own order, because an exit handler joins process pools
            life.run_exit_handlers()
            if self._ended[0]:
                self._lifelines.detach_child()

    def _abandon_threads(self, life: Life) -> NoReturn:
        life.clean_up()
        if self._ended[0]:
            self._lifelines.detach_child()
        os._exit(0 if self._ended[0] else 1)
