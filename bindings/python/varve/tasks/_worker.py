# SPDX-License-Identifier: MIT OR Apache-2.0
"""The worker command.

Slots (_slot.py, _loop.py) run the jobs, each in a thread or a process (_process.py). The main
thread runs no task: it replaces slots, kills those past their timeout, explains failures
(_watch.py), reports problems (_health.py), and starts a server if there is none (_servers.py). With
threads, the worker is itself the process that runs the jobs, and is replaced by executing its
command again. On another machine than the server's, the slots connect through _relay.py."""
import argparse
import contextlib
import io
import logging
import math
import os
import signal
import sys
import threading
import time
from typing import Any, NoReturn

from ._address import Address
from ._announcer import Framework
from ._app import MAX_ASYNC_JOBS, App
from ._calls import JobThread
from ._client import RECONNECT_SECONDS, QueueError
from ._control import Control
from ._crew import Crew, Retirement
from ._health import Health
from ._log import PrintableFormatter, log
from ._loop import LoopSlot
from ._process import (SIGNALS, THREAD_SECONDS, WATCH_SECONDS, Child, Command, Life, await_threads,
                       leave_terminal, limit_threads, reset_signals)
from ._servers import TemporaryServer, stand_in_for
from ._slot import Slot
from ._watch import Watch

lazy from ._relay import Relay  # which needs ssl

_RETRY_SECONDS = 2  # between the starts of a process whose lifespan fails
# For the threads that jobs have left in a worker that replaces itself; no job runs meanwhile.
_REPLACEMENT_SECONDS = 2
_RESULT_PATIENCE_SECONDS = 3  # in which a stand-in has usually taken a stopping worker's results
# Parts of a lease. Together they take half of its last tenth (_timed_lease.py).
_CANCELLATION_PART, _LAST_WORDS_PART = 0.04, 0.01
_FAILING = "a process cannot start, because its lifespan fails; the log has the error"
_LOST = "a process is being replaced, because its lifespan has ended; the log has the error"


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError("expected a positive integer")
    return int(text)


def _count(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= MAX_ASYNC_JOBS:
        raise argparse.ArgumentTypeError(f"expected a positive integer up to {MAX_ASYNC_JOBS}")
    return int(text)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--threads", type=_count, metavar="N",
                       help="run N jobs at once in threads (the default, with 4)")
    kinds.add_argument("--processes", type=_count, metavar="N",
                       help="run N jobs at once in processes, which a timeout can stop")
    parser.add_argument("--async-jobs", type=_count, metavar="N",
                        help="also run N jobs of async tasks at once, on one event loop for each "
                             "process")
    parser.add_argument("--max-jobs", type=_positive, metavar="N",
                        help="replace a process after it has run N jobs")
    parser.add_argument("--queue", action="append", dest="queues", metavar="NAME",
                        help="run only the jobs of this queue (may be repeated)")
    parser.add_argument("--no-server", action="store_true",
                        help="never create a store, or run a server that starts jobs")
    parser.add_argument("--status-file", metavar="PATH",
                        help="keep `ok`, or the reason why jobs do not run, in this file")
    parser.add_argument("--quiet", action="store_true", help="log only failures")


class Worker:
    """`options` are those of add_arguments. With a `framework`, it runs every task of that."""

    def __init__(self, app: App, options: argparse.Namespace,
                 framework: Framework | None = None) -> None:
        self._app, self._options = app, options
        self._takes_all = framework is not None
        self._count: int = options.processes or options.threads or 4
        app._async_jobs = options.async_jobs or app._async_jobs
        kinds = {False, True} if framework else {task._is_async for task in app._tasks.values()}
        plain = self._count if False in kinds or not app._async_jobs else 0
        loops = (options.processes or 1) if True in kinds and app._async_jobs else 0
        size = app._async_jobs or 1
        seats = plain + loops * size * (2 if options.processes else 1)  # each loop has a spare
        self._crew = crew = Crew(app, framework, options.queues, seats, bool(options.processes),
                                 options.max_jobs)
        # Plain tasks get processes of their own, so that their timeouts kill no async job.
        self._slots = [Slot(crew, range(seat, seat + 1)) for seat in range(plain)]
        self._slots += [LoopSlot(crew, range(seat, seat + size))
                        for seat in range(plain, seats, size)]
        self._slots, self._spares = self._slots[:plain + loops], self._slots[plain + loops:]
        self._running: dict[Slot, Any] = {}  # the thread or process of each
        self._lingering: list[Child] = []  # these have left their slots, but wait for threads
        self._failing: set[Slot] = set()  # those whose last process did not get past its lifespan
        self._relieved: set[Slot] = set()  # retiring loops, whose successors have started
        self._command, self._started_at = Command(), time.monotonic()
        self._life = Life(crew, [] if options.processes else self._slots)
        self._control = Control(app, self._command, self._takes_all)
        self._watch = Watch(self._control)
        self._stand_in = stand_in_for(app._address)
        self._health = Health(app, self._control, self._stand_in,
                              [] if framework else list(app._tasks), options.queues,
                              options.status_file)
        self._stopping = False
        self._server: TemporaryServer | None = None
        # Its server may run the jobs of other workers too, and must outlast them.
        self._drain_ms = max([3_600_000, *(task._timeout_ms for task in app._tasks.values())])
        app._starts_server &= not options.no_server
        if app._starts_server:
            self._server = TemporaryServer(app._path, "worker", [
                # A program of 0.9 has the first two only on request.
                "--fair-queues", "--isolate-crashes", f"--drain={self._drain_ms}ms",
                *app._server_options])
        if self._stand_in is not None:
            crew.starts_stand_in = self._stand_in.is_possible
        self._owes_since = math.inf  # while a stopping worker has results that no server takes
        self._has_offered_to_give_up = False
        self._relay: Relay | None = None
        if not isinstance(app._address, Address):
            self._relay = Relay(app._address, self._slots + self._spares, self._stop_jobs)

    def _stop_jobs(self, slot: Slot) -> None:
        """On the relay's thread, when the slot's lease ends."""
        if isinstance(child := self._running.get(slot), Child):
            child.kill("its lease has ended")
        else:
            if locked := slot.locked_runs():
                timer = threading.Timer(self._app._lease_seconds * _CANCELLATION_PART,
                                        self._end_locked_runs, [slot, locked])
                timer.daemon = True
                timer.start()
            slot.revoke()
            log.error("a lease has ended, so its jobs run again; async functions are cancelled, "
                      "but a plain one continues in its thread, unless its job has a lock")

    def _end_locked_runs(self, slot: Slot, locked: set[str]) -> None:
        """The server is about to give their locks to other jobs. No cleanup may delay this."""
        if not locked & slot.locked_runs():
            return
        signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)  # until the successor can handle them
        # A job may hold the lock of a log handler.
        report = threading.Thread(daemon=True, target=log.error, args=[
            "a job with a lock would outlive its lease, so this process ends with all its jobs"])
        report.start()
        report.join(self._app._lease_seconds * _LAST_WORDS_PART)
        if self._crew.was_signalled:
            os._exit(1)
        self._command.run_again()

    def _start(self, slot: Slot, retired: bool = False) -> Any:
        if isinstance(previous := self._running.get(slot), Child):
            self._lingering.append(previous)
        slot.restart(retired)
        if self._options.processes:
            return Child(slot)
        thread = JobThread(target=slot.run, daemon=True)
        thread.start()
        return thread

    def _start_all(self) -> None:
        """Returns when every process has entered the lifespan. If one cannot, a worker that has
        worked before tries again, and any other exits."""
        if self._app._lifespans:
            self._health.check([])
        failed = not self._options.processes and not self._life.begin()
        for slot in () if failed else self._slots:
            self._running[slot] = self._start(slot)
        starting = list(self._running.values()) if self._options.processes else []
        while starting and not failed and not self._crew.stops_within(RECONNECT_SECONDS):
            self._tend_server()
            if self._app._lifespans:
                self._health.check([])
            failed = any(not one.is_alive() and not one.has_begun() for one in starting)
            starting = [one for one in starting if not one.has_begun()]
        if failed and self._command.is_successor:
            self._failing.update(self._slots)
            self._crew.retire(Retirement.LOST_LIFESPAN)
        elif failed and not self._stopping:
            sys.exit("varve.tasks: the lifespan failed to start")

    def _is_too_soon(self, slot: Slot) -> bool:
        """A lifespan that keeps failing must not make the worker fork without a pause."""
        has_failed = slot in self._failing or slot.retires[0] == Retirement.LOST_LIFESPAN
        child: Child = self._running[slot]
        return bool(has_failed) and time.monotonic() < child.started_at + _RETRY_SECONDS

    def _replace_ended(self) -> None:
        self._lingering = [child for child in self._lingering if not child.has_exited()]
        for slot, one in list(self._running.items()):
            if isinstance(one, Child) and one.has_begun():
                self._failing.discard(slot)
            if one.is_alive() or self._stopping or self._crew.retirement:
                continue
            self._watch.note_end(slot, one)
            if isinstance(one, Child) and not one.has_begun():
                self._failing.add(slot)
            if isinstance(one, Child) and self._is_too_soon(slot):
                continue
            has_successor = slot in self._relieved
            if has_successor and not slot.owes_announcements():
                self._lingering.append(self._running.pop(slot))
                self._relieved.remove(slot)
                self._failing.discard(slot)
                self._spares.append(slot)
            else:
                self._running[slot] = self._start(slot, retired=has_successor)

    def _relieve_loops(self) -> None:
        """A busy loop never runs out of jobs. So a spare takes over, while it finishes its own."""
        for slot in list(self._running):
            if (self._spares and isinstance(slot, LoopSlot) and slot not in self._relieved
                    and (slot.retires[0] or slot.has_hung_work()) and not self._is_too_soon(slot)):
                slot.retires[0] = slot.retires[0] or Retirement.HUNG_WORK
                self._relieved.add(slot)
                spare = self._spares.pop()
                self._running[spare] = self._start(spare)

    def _lifespan_problems(self) -> list[str]:
        if self._failing:
            return [_FAILING]
        reasons = [self._crew.retirement, *(slot.retires[0] for slot in self._running)]
        return [_LOST] if Retirement.LOST_LIFESPAN in reasons else []

    def _tend_server(self) -> None:
        if self._server is not None:
            self._server.keep_running()
        elif self._stand_in is not None:
            if self._control.is_connected() and not self._owes_results():
                self._stand_in.note_answer()
            else:
                self._stand_in.keep_running()

    def _owes_results(self) -> bool:
        return self._control.owes_timeouts() or any(slot.awaits_server[0] for slot in self._running)

    def _prepare(self) -> None:
        address = self._app._address
        while not self._stopping:
            self._tend_server()
            with contextlib.suppress(OSError):
                self._control.start(address.answer_seconds(self._app._timeout))
                return
            self._health.check([])
            time.sleep(address.retry_seconds)

    def _stop(self) -> None:
        self._stopping = True
        self._crew.stop()

    def _handle_signal(self, number: int, _: object) -> None:
        if self._crew.was_signalled and number == signal.SIGINT:
            os._exit(128 + number)
        if self._has_offered_to_give_up:  # an earlier SIGTERM may only be a copy of the first
            self._crew.give_up()
        self._crew.was_signalled = True
        self._crew.got_ctrl_c |= number == signal.SIGINT
        self._stop()

    def _is_being_replaced(self) -> bool:
        return bool(self._crew.retirement) and not self._crew.was_signalled

    def _replace_self(self) -> NoReturn:
        while (self._crew.retirement == Retirement.LOST_LIFESPAN and not self._crew.was_signalled
               and time.monotonic() < self._started_at + _RETRY_SECONDS):
            time.sleep(WATCH_SECONDS)
        if not self._life.has_hung_work() and not any(self._crew.deadlines):
            await_threads(_REPLACEMENT_SECONDS)
        self._life.clean_up()
        # A signal now stays pending until the successor can handle it.
        signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
        reset_signals()
        if self._crew.was_signalled:
            os._exit(0)
        self._command.run_again()

    def _exit(self, code: int) -> NoReturn:
        self._life.clean_up()
        os._exit(code)

    def _await_children(self) -> None:
        """They would be killed with the worker."""
        children = [*self._lingering, *self._running.values()] if self._options.processes else []
        while not all(child.has_exited() for child in children):
            self._health.check([], stopping=True)
            time.sleep(RECONNECT_SECONDS)

    def _enforce_timeouts(self) -> bool:
        """Returns whether a slot is alive, and within its time or about to get a successor."""
        busy = False
        for slot, one in self._running.items():
            if not one.is_alive():
                self._watch.note_end(slot, one)
                continue
            is_overdue = slot.is_overdue()  # first, so that the stack is taken before the kill
            self._watch.check(slot, one)
            busy = busy or not is_overdue or self._awaits_successor(slot, one)
            if is_overdue and self._options.processes:
                self._watch.kill_overdue(slot, one)
        return busy

    def _awaits_successor(self, slot: Slot, runner: Any) -> bool:
        """Whether a stopping worker has to replace this process, to announce the end of its job."""
        return isinstance(runner, Child) and not slot.announces_until and slot.owes_announcements()

    def _start_announcers(self) -> bool:
        """Returns whether it has started one."""
        ended = [slot for slot, one in self._running.items()
                 if self._awaits_successor(slot, one) and one.has_crashed()]
        for slot in ended:
            self._watch.note_end(slot, self._running[slot])
            slot.announces_until = time.monotonic() + self._app._timeout
            self._running[slot] = self._start(slot, retired=True)
        return bool(ended)

    def _describe_slots(self) -> str:
        loops = sum(slot.is_async for slot in self._slots)
        plain = len(self._slots) - loops
        one, many = ("process", "processes") if self._options.processes else ("thread", "threads")
        return " and ".join(
            [f"in {plain} {one if plain == 1 else many}"] * bool(plain)
            + [f"on {'an event loop' if loops == 1 else f'each of {loops} event loops'} "
               f"({self._app._async_jobs} at once)"] * bool(loops))

    def _pause(self) -> bool:
        """Until the next round of checks. Returns whether the worker is to stop."""
        is_settled = (self._control.is_connected() and not self._control.has_news()
                      and not self._lingering and all(
                          one.is_alive() and not slot.retires[0] and not slot.leftovers
                          for slot, one in self._running.items()))
        return self._crew.stops_within(0 if is_settled and self._crew.doze() else WATCH_SECONDS)

    def _supervise(self) -> None:
        for slot in {slot.is_async: slot for slot in self._slots}.values():
            slot.check_tasks()
        if not self._takes_all:
            used = {task._options["queue"] for task in self._app._tasks.values()}
            for name in sorted({*self._app._policies, *(self._options.queues or ())} - used):
                log.info("no task is declared with the queue %s; check its name", name)
        for task in self._app._tasks.values():
            try:
                if task._types is not None:
                    task._types.check()
            except TypeError as error:
                log.error("%s; its jobs will fail", error)
        self._prepare()
        if self._relay is not None:
            self._relay.start()
        if not self._stopping:
            self._start_all()
        if not self._stopping and not self._crew.retirement:
            log.info("running the jobs of %s %s; queues: %s; tasks: %s", self._app._path,
                     self._describe_slots(), ", ".join(self._options.queues or ["all"]),
                     "all" if self._takes_all else ", ".join(self._app._tasks))
        self._health.started()
        while not self._crew.retirement and not self._pause():
            self._enforce_timeouts()
            self._replace_ended()
            self._relieve_loops()
            self._tend_server()
            self._health.check(list(self._running), known=self._lifespan_problems())
        if not self._is_being_replaced():
            log.info("stopping after the running jobs; Ctrl-C stops at once")
        elif self._crew.retirement == Retirement.MAX_JOBS:
            log.info("process %d has reached --max-jobs, and is replaced", os.getpid())

    def _seek_server(self) -> None:
        """For a worker that is stopping, which needs one only for what it has to deliver."""
        now, owes = time.monotonic(), self._owes_results()
        if owes or any(slot.announces_until > now for slot in self._running):
            with contextlib.suppress(QueueError):  # the server has explained that on stderr
                self._tend_server()
        self._owes_since = min(self._owes_since, now) if owes else math.inf
        if (now >= self._owes_since + _RESULT_PATIENCE_SECONDS and self._crew.was_signalled
                and not self._has_offered_to_give_up):
            self._has_offered_to_give_up = True
            log.warning("waiting for a server of %s to take the results of finished jobs; another "
                        "signal drops them, and those jobs may then run again", self._app._path)

    def _finish_jobs(self) -> None:
        self._stop()
        if not self._is_being_replaced():
            self._control.leave(is_replaced=False)
        known = self._lifespan_problems() if self._is_being_replaced() else []
        if not self._is_being_replaced():  # after this, systemd would wait for the exit
            self._health.notify("STOPPING=1")
        while self._enforce_timeouts() | self._start_announcers() or (
                self._control.owes_timeouts() and not self._crew.gives_up()):
            self._seek_server()
            self._health.check([], stopping=True, known=known)
            time.sleep(RECONNECT_SECONDS)
        self._health.check([], stopping=True, known=known)
        self._control.leave(self._is_being_replaced())

    def run(self) -> None:
        """Returns after SIGTERM or SIGINT. Exits the process if the queue cannot be used."""
        handler = logging.StreamHandler()
        handler.setFormatter(PrintableFormatter("%(asctime)s %(levelname)s %(message)s"))
        logging.basicConfig(handlers=[handler])  # unless the application has its own
        if self._options.quiet or log.level == logging.NOTSET:
            log.setLevel(logging.WARNING if self._options.quiet else logging.INFO)
        if isinstance(sys.stdout, io.TextIOWrapper):  # else a task's output waits in a buffer
            sys.stdout.reconfigure(line_buffering=True)
        leave_terminal()
        for number in SIGNALS:
            signal.signal(number, self._handle_signal)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)
        os.register_at_fork(after_in_child=reset_signals)  # for the processes that tasks start
        code = 1
        try:
            self._supervise()
            code = 0
        except QueueError as error:
            sys.exit(f"varve.tasks: {error}")
        finally:
            self._finish_jobs()
            self._await_children()
            self._life.end()
            if self._relay is not None:
                self._relay.close()
            # The server would wait for a thread that hangs, which ends only with this process.
            if self._server is not None:
                hangs = any(self._crew.deadlines) or self._life.has_hung_work()
                self._server.stop(0 if hangs else self._drain_ms / 1000)
            if self._stand_in is not None:
                self._stand_in.stop()
            if not (is_replaced := not code and self._is_being_replaced()):
                limit_threads(THREAD_SECONDS, lambda: self._exit(code))
        if is_replaced:
            self._replace_self()
        if self._life.has_hung_work():
            self._life.exit()
