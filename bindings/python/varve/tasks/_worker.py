# SPDX-License-Identifier: MIT OR Apache-2.0
"""The worker command.

Each *slot* is a thread or a process with a connection of its own, and runs one job at a time. A
process that dies thus takes one job with it, and the server knows which. The main thread runs no
task: it replaces slots, kills those past their timeout, and keeps a temporary server on standby.

To stop, a slot withdraws its tasks and reads up to the reply. A job that was already on its way is
still run, so an orderly stop neither repeats nor delays one."""
from __future__ import annotations

import argparse
import asyncio
import contextlib
import logging
import math
import mmap
import multiprocessing
import os
import select
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from ._app import App, Task
from ._client import RECONNECT_SECONDS, Connection, QueueError, TemporaryServer, accepted, frame
from ._run import CurrentJob, log, run
from ._values import Message

_WATCH_SECONDS = 0.1
_KILL_GRACE_SECONDS = 0.5  # in which an async function can handle its cancellation
_PATIENCE_SECONDS = 5  # until a missing server is reported
_SCHEDULE_PREFIX = "varve.tasks:"
_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def _count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError("expected a positive integer")
    return int(text)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--threads", type=_count, metavar="N",
                       help="run N jobs at once in threads (the default, with 4)")
    kinds.add_argument("--processes", type=_count, metavar="N",
                       help="run N jobs at once in processes, which a timeout can stop")
    parser.add_argument("--queue", action="append", dest="queues", metavar="NAME",
                        help="run only the jobs of this queue (may be repeated)")
    parser.add_argument("--no-server", action="store_true",
                        help="wait for `varve job serve` instead of starting a server")
    parser.add_argument("--quiet", action="store_true", help="log only failures")


def _reset_signals() -> None:
    for number in _SIGNALS:
        signal.signal(number, signal.SIG_DFL)


class Worker:
    """`options` are those of add_arguments. With `find_task`, it takes the jobs of every task."""

    def __init__(self, app: App, options: argparse.Namespace,
                 find_task: Callable[[str], Task[Any, Any]] | None = None) -> None:
        self._app, self._options = app, options
        self._find_task = find_task or app._tasks.__getitem__
        self._takes_all = find_task is not None
        self._count: int = options.processes or options.threads or 4
        # When each slot's run times out, by time.monotonic(); 0 while it is idle.
        self._deadlines: Any = memoryview(mmap.mmap(-1, 8 * self._count)).cast("d")
        self._stop_reader, self._stop_writer = os.pipe()  # readable once the worker is to stop
        self._stopping = False
        self._turn = threading.Lock()  # of the thread that starts a job next
        self._alone = False  # the job that started last must have no company
        self._pid = os.getpid()
        self._server: TemporaryServer | None = None
        # Its server may run the jobs of other workers too, and must outlast them.
        self._drain_ms = max([3_600_000, *(task._timeout_ms for task in app._tasks.values())])
        if app._starts_server and not options.no_server:
            self._server = TemporaryServer(app._path, "worker", [
                "--fair-queues", "--isolate-crashes", f"--drain={self._drain_ms}ms",
                *app._server_options])

    def _stops_within(self, seconds: float | None, connection: Connection | None = None) -> bool:
        """Waits for the stop, or until the connection has something to read."""
        waiting = select.poll()
        waiting.register(self._stop_reader, select.POLLIN)
        if connection is not None:
            waiting.register(connection.socket, select.POLLIN)
        return self._stop_reader in dict(waiting.poll(None if seconds is None else seconds * 1000))

    def _take_turn(self, slot: int, alone: bool, timeout: float) -> None:
        """A job that may have crashed a worker shares its process with no other, so that the next
        crash is charged only to it. A thread that is past its timeout is not waited for."""
        with self._turn:
            while ((alone or self._alone) and not self._options.processes
                   and max(self._deadlines) > time.monotonic()):
                time.sleep(RECONNECT_SECONDS)
            self._alone = alone
            self._deadlines[slot] = time.monotonic() + timeout

    def _execute(self, slot: int, connection: Connection, order: Message,
                 loop: asyncio.AbstractEventLoop) -> bytes:
        task = self._find_task(order["task"])
        job = CurrentJob(order["job_id"], order["queue"], order["attempt"], order["inserted_at"],
                         order["interrupted"], task.name,
                         min(order["max_attempts"], task._retries + 1))
        names = {key: order[key] for key in ("execution_id", "reservation_id")}
        self._take_turn(slot, order["alone"], task._timeout_ms / 1000)
        connection.send([frame("started", **names, **task._terms(job.attempt))])
        kind, report = run(task, job, order["args"], loop.run_until_complete)
        return frame(kind, **names, **report)

    def _serve(self, slot: int, connection: Connection, loop: asyncio.AbstractEventLoop) -> None:
        connection.socket.settimeout(None)
        tasks = [] if self._takes_all else list(self._app._tasks)
        demand = {"tasks": tasks, "all_tasks": self._takes_all, "queues": self._options.queues}
        accepted(*connection.exchange([frame("register_tasks", **demand)]))
        output: list[bytes] = []
        unanswered, leaving = 0, False
        while not leaving or unanswered or output:
            if not leaving and (self._stops_within(0) if output else not connection.unread
                                and self._stops_within(None, connection)):
                # Before the report, which frees the slot for another job.
                output.insert(0, frame("unregister_tasks", tasks=tasks, all_tasks=False))
                leaving = True
            if output:
                connection.send(output)
                self._deadlines[slot] = 0
                unanswered += len(output)
                output = []
            message = accepted(connection.receive())
            if message["type"] == "execute":
                output.append(self._execute(slot, connection, message, loop))
                unanswered += 1  # for `started`
            elif message["type"] != "cancel_execution":
                unanswered -= 1

    def _run_slot(self, slot: int) -> None:
        with contextlib.closing(asyncio.new_event_loop()) as loop:
            while not self._stops_within(RECONNECT_SECONDS):
                with contextlib.suppress(OSError):  # the server has gone
                    connection = Connection(self._app._path, self._app._timeout, slots=1)
                    try:
                        self._serve(slot, connection, loop)
                    finally:
                        self._deadlines[slot] = 0
                        connection.close()

    def _run_process(self, slot: int) -> None:
        def end_with_parent() -> None:
            while os.getppid() == self._pid:
                time.sleep(_WATCH_SECONDS)
            os.killpg(0, signal.SIGKILL)

        os.setpgid(0, 0)  # so that a timeout also stops the programs that the task has started
        for number in _SIGNALS:  # systemd signals every process of a service
            signal.signal(number, lambda *_: None)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
        threading.Thread(target=end_with_parent, daemon=True).start()
        self._run_slot(slot)

    def _start(self, slot: int) -> Any:
        self._deadlines[slot] = 0
        if not self._options.processes:
            thread = threading.Thread(target=self._run_slot, args=[slot], daemon=True)
            thread.start()
            return thread
        process = multiprocessing.get_context("fork").Process(target=self._run_process, args=[slot])
        signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
        try:
            process.start()
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
        return process

    def _declare(self, connection: Connection) -> None:
        """Stores the policies and schedules of the code."""
        def ask(subject: str, kind: str, **fields: object) -> Message:
            try:
                return accepted(*connection.exchange([frame(kind, **fields)]))
            except QueueError as error:
                raise QueueError(f"{subject}: {error}", error.reason) from None

        tasks = self._app._tasks
        for name, policy in self._app._policies.items():
            ask(f"the queue {name}", "set_policy", queue=name, policy=policy)
        for name, task in tasks.items():
            if task._schedule is not None:
                ask(name, "schedule", declaration_id=_SCHEDULE_PREFIX + name, task=name,
                    options=task._options, **task._schedule)
        for old in ask("the schedules", "schedules")["schedules"]:
            if old["cancelled"] or not old["id"].startswith(_SCHEDULE_PREFIX):
                continue
            if (name := old["task"]) not in tasks and not self._takes_all:
                log.warning("this worker lacks the scheduled task %s; if it was removed, run "
                            "`varve job unschedule %s %s`", name, self._app._path, old["id"])
            elif name not in tasks or tasks[name]._schedule is None:
                ask(name, "cancel_schedule", schedule_id=old["id"])

    def _prepare(self) -> None:
        report_at = time.monotonic() + _PATIENCE_SECONDS
        while not self._stopping:
            if self._server is not None:
                self._server.keep_running()
            try:
                self._declare(Connection(self._app._path, self._app._timeout))
                return
            except OSError as error:
                if time.monotonic() > report_at:
                    report_at = math.inf
                    log.warning("waiting for a server of %s (%s)", self._app._path, error)
            time.sleep(RECONNECT_SECONDS)

    def _stop(self, number: int = 0, _: object = None) -> None:
        if self._stopping and number == signal.SIGINT:
            os._exit(128 + number)
        self._stopping = True
        os.write(self._stop_writer, b"x")

    def _enforce_timeouts(self, slots: Sequence[Any]) -> bool:
        """Returns whether a slot is alive and within its time."""
        busy = False
        for slot, one in enumerate(slots):
            if not one.is_alive():
                continue
            if not 0 < self._deadlines[slot] < time.monotonic() - _KILL_GRACE_SECONDS:
                busy = True
            elif self._options.processes:
                os.killpg(one.pid, signal.SIGKILL)
        return busy

    def _supervise(self, slots: list[Any]) -> None:
        if not self._takes_all:
            used = {task._options["queue"] for task in self._app._tasks.values()}
            for name in sorted({*self._app._policies, *(self._options.queues or ())} - used):
                log.info("no task is declared with the queue %s; check its name", name)
        self._prepare()
        slots.extend(map(self._start, range(self._count)))
        log.info("running the jobs of %s in %d %s; queues: %s; tasks: %s", self._app._path,
                 self._count, "processes" if self._options.processes else "threads",
                 ", ".join(self._options.queues or ["all"]),
                 "all" if self._takes_all else ", ".join(self._app._tasks))
        while not self._stops_within(_WATCH_SECONDS):
            self._enforce_timeouts(slots)
            for slot, one in enumerate(slots):
                if not one.is_alive() and not self._stopping:
                    slots[slot] = self._start(slot)
            if self._server is not None:
                self._server.keep_running()
        log.info("stopping after the running jobs; Ctrl-C stops at once")

    def run(self) -> None:
        """Returns after SIGTERM or SIGINT. Exits the process if the queue cannot be used."""
        logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
        if self._options.quiet or log.level == logging.NOTSET:
            log.setLevel(logging.WARNING if self._options.quiet else logging.INFO)
        for number in _SIGNALS:
            signal.signal(number, self._stop)
        os.register_at_fork(after_in_child=_reset_signals)  # for the processes that tasks start
        slots: list[Any] = []
        try:
            self._supervise(slots)
        except QueueError as error:
            sys.exit(f"varve.tasks: {error}")
        finally:
            self._stop()
            while self._enforce_timeouts(slots):
                time.sleep(RECONNECT_SECONDS)
            # The server would wait for a thread that hangs, which ends only with this process.
            if self._server is not None:
                self._server.stop(0 if any(self._deadlines) else self._drain_ms / 1000)
