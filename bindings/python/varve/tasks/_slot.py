# SPDX-License-Identifier: MIT OR Apache-2.0
"""The part of a worker that runs jobs.

Each *slot* is a thread or a process with a connection of its own. A process that dies thus takes
only its own jobs with it, and the server knows which. A slot has one *seat* for each job that it
can run at once. The seats are in shared memory, where the main thread watches their deadlines.

To stop, a slot withdraws its tasks and reads up to the reply. A job that was already on its way is
still run, so an orderly stop neither repeats nor delays one. A slot *retires* in the same way when
its process is to be replaced."""
import asyncio
import concurrent.futures
import contextlib
import mmap
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from ._address import Destination
from ._calls import new_loop
from ._client import RECONNECT_SECONDS, Connection, QueueError, accepted, frame
from ._crew import IDLE_SECONDS, LABEL, SEATED, Crew, Retirement
from ._job import CurrentJob
from ._leftovers import Leftovers, shared_numbers
from ._link import Link, Report
from ._log import log
from ._offspring import Offspring
from ._progress import Reporter
from ._run import Outcome, RevocableRunner, Runner, run
from ._task import Task
from ._values import Message

GRACE_SECONDS = 0.5  # in which a slot can report a run that has just timed out
CLEANUP_SECONDS = 5  # in which an async function can handle its cancellation
BEAT_SECONDS = 0.5  # the server takes a slot for frozen after four times as long
_MAX_TASKS, _MAX_NAME_BYTES = 4096, 255  # the server's limits
FEWER_TASKS_ADVICE = ("divide them among several workers with an App each, or let one scheduled "
                      "task enqueue the jobs of many")
_LEFTOVER_POLL_SECONDS = 0.1
_LONG_WAIT_SECONDS = 3600
_MAX_NAMED_JOBS = 10
_HEARTBEAT = frame("heartbeat")


class Seated(NamedTuple):
    """The run whose function is in a seat."""

    job_id: str
    started_at: int  # as the server has it
    thread: int
    retry_in_ms: int  # these two as in its `started`; -1 for the queue's backoff
    is_last: bool


class _Revocation:
    """Finds the server's `cancel_execution` while the slot's thread is inside the job, and so does
    not read the connection. Thread-safe."""

    def __init__(self, link: Link, execution_id: str) -> None:
        self._link: Link | None = link
        self._execution_id, self._has_come = execution_id, False
        self._lock = threading.RLock()  # a signal handler may ask too

    def has_come(self) -> bool:
        with self._lock:
            if self._link is not None and not self._has_come:
                self._has_come = any(
                    one["type"] == "cancel_execution" and one["execution_id"] == self._execution_id
                    for one in self._link.peek())
            return self._has_come

    def close(self) -> None:
        with self._lock:
            self._link = None


class Slot:
    """Runs one job at a time, in the calling thread."""

    is_async = False

    def __init__(self, crew: Crew, seats: range) -> None:
        self.crew, self.seats = crew, seats
        self.deadlines = crew.deadlines[seats.start:seats.stop]
        self._tasks: list[str] = []  # those that the current connection has registered
        self._own_loop: asyncio.AbstractEventLoop | None = None
        self._link: Link | None = None  # while it needs start_heartbeats()
        self.leftovers = Leftovers()
        # The jobs of a thread or of a loop share their process, and so its children.
        self.offspring = Offspring() if crew.in_processes and not self.is_async else None
        self._lending = threading.Lock()  # guards the next two
        self._lends_leftovers = False  # to the heartbeat thread, while this one is inside a job
        self._released = 0  # the reports which that thread has sent meanwhile
        self.retires = shared_numbers(1)  # a Retirement if its process is to end; else 0
        self.reporters: dict[str, Reporter] = {}  # of the running jobs, by execution id
        self._locked: set[str] = set()  # those of these ids whose job has a lock
        # By time.monotonic(), while a job waits because one must run alone; else 0.
        self.kept_waiting_since = shared_numbers(1)
        self.address: Destination = crew.app._address  # on another machine, that of the Relay
        self.is_remote = crew.app._address.is_remote
        self.lease_until = shared_numbers(1)  # by time.monotonic(); 0 without a timed lease
        self.local_lease = memoryview(mmap.mmap(-1, 8)).cast("Q")  # its id; 0 without one
        self.awaits_server = shared_numbers(1)  # 1 while results wait for one
        # By time.monotonic(): how long a stopping worker's slot tries to announce earlier runs.
        self.announces_until = 0.0
        self._revocation: concurrent.futures.Future[None] | None = None  # of the latest remote run

    def revoke(self) -> None:
        """From another thread of its process, which has closed the slot's connection."""
        if (revocation := self._revocation) and not revocation.done():
            revocation.set_result(None)

    def locked_runs(self) -> set[str]:
        """For any thread of its process: the runs that are at work for a job with a lock."""
        return self._locked.copy() | self.leftovers.locked_runs()

    def is_overdue(self) -> bool:
        """Whether a run is past its timeout, and ending the process would interrupt no other."""
        return bool(0 < max(self.deadlines) < time.monotonic() - GRACE_SECONDS)

    def describe_jobs(self) -> str:
        """Those that the slot's process runs, or ran when it died."""
        labels = [LABEL.unpack_from(self.crew.labels, seat * LABEL.size)[0]
                  for seat in self.seats if self.crew.deadlines[seat]]
        text = b", ".join(label.rstrip(b"\0") for label in labels[:_MAX_NAMED_JOBS])
        more = len(labels) - _MAX_NAMED_JOBS
        return (text.decode(errors="replace") or "no job") + f" and {more} more" * (more > 0)

    def seated(self, seat: int) -> Seated | None:
        job_id, *rest = SEATED.unpack_from(self.crew.seated, seat * SEATED.size)
        run = Seated(job_id.decode(), *rest)
        return run if run.thread and self.crew.deadlines[seat] else None

    def vacate(self, seat: int) -> None:
        SEATED.pack_into(self.crew.seated, seat * SEATED.size, b"", 0, 0, 0, False)

    def owes_announcements(self) -> bool:
        return any(map(self.crew.announcer.owes, self.seats))

    def _free_seats(self) -> None:
        for seat in self.seats:
            self.crew.deadlines[seat] = 0

    def restart(self, retired: bool = False) -> None:
        """Before a new thread or process runs the slot. A `retired` one takes no job."""
        if not retired:
            self.retires[0] = 0
        self._free_seats()
        for seat in self.seats:
            self.vacate(seat)
        self.leftovers.keep_only([])
        self.kept_waiting_since[0] = self.lease_until[0] = self.awaits_server[0] = 0
        self.local_lease[0] = 0

    def _takes(self, is_async: bool) -> bool:
        return self.is_async == (is_async and bool(self.crew.app._async_jobs))

    def _declared_tasks(self) -> list[str]:
        return [] if self.crew.framework is not None else [
            name for name, task in self.crew.app._tasks.items() if self._takes(task._is_async)]

    def check_tasks(self) -> None:
        """Raises a QueueError if the server would refuse the registration."""
        if len(tasks := self._declared_tasks()) > _MAX_TASKS:
            raise QueueError(f"this worker has {len(tasks)} tasks, counting those of schedules, "
                             f"and the limit is {_MAX_TASKS}; {FEWER_TASKS_ADVICE}",
                             "invalid_tasks")
        for name in tasks:
            if len(name.encode()) > _MAX_NAME_BYTES or "\0" in name:
                raise QueueError(f"the name of the task {name!r} must be at most {_MAX_NAME_BYTES} "
                                 "bytes without U+0000", "invalid_tasks")

    def registration(self) -> bytes:
        self._tasks = self._declared_tasks()
        return frame("register_tasks", tasks=self._tasks, queues=self.crew.queues,
                     offers=self.crew.framework is not None)

    def withdrawal(self) -> bytes:
        return frame("unregister_tasks", tasks=self._tasks, offers=False)

    def answer(self, offer: Message) -> bytes:
        assert self.crew.framework is not None
        taken, missing = [], []
        for name in offer["tasks"]:
            try:
                taken += [name] * self._takes(self.crew.framework.import_task(name))
            except (Exception, SystemExit):
                missing.append(name)
                if name not in self.crew.missing:
                    self.crew.missing.add(name)
                    log.exception("this worker cannot import the task %s; its jobs wait for a "
                                  "worker that can", name)
        self._tasks += taken
        return frame("register_tasks", tasks=taken, missing=missing)

    def job_of(self, order: Message) -> tuple[Task[Any, Any], CurrentJob]:
        framework, name = self.crew.framework, order["task"]
        task = framework.find_task(name) if framework else self.crew.app._tasks[name]
        if order.get("own_timeout"):
            task = task._with_timeout(order["timeout_ms"])
        return task, CurrentJob(order["job_id"], order["queue"], order["attempt"],
                                order["inserted_at"], order["interrupted"], task.name,
                                min(order["max_attempts"], task._retries + 1))

    def start_report(self, seat: int, order: Message, task: Task[Any, Any]) -> bytes:
        self.crew.count_job()
        terms = task._terms(order)
        SEATED.pack_into(self.crew.seated, seat * SEATED.size, order["job_id"].encode(),
                          order["started_at"], threading.get_ident(),
                          -1 if terms["retry_in_ms"] is None else terms["retry_in_ms"],
                          terms["last"])
        if self.crew.in_processes:
            LABEL.pack_into(self.crew.labels, seat * LABEL.size,
                             f"job {order['job_id']} ({task.name})".encode())
        self.crew.announcer.expect(seat, order)
        return Report.of("started", order, terms)

    @contextlib.contextmanager
    def reporting(self, order: Message) -> Iterator[Reporter]:
        """The heartbeats carry the run's progress meanwhile."""
        self.reporters[order["execution_id"]] = reporter = Reporter()
        if order.get("lock"):
            self._locked.add(order["execution_id"])
        try:
            yield reporter
        finally:
            del self.reporters[order["execution_id"]]
            self._locked.discard(order["execution_id"])

    def heartbeats(self) -> list[bytes]:
        """One for each run that has made progress, or else a plain one."""
        return [frame("heartbeat", progress={"execution_id": execution_id, **vars(news)})
                for execution_id, reporter in self.reporters.copy().items()
                if (news := reporter.take_news())] or [_HEARTBEAT]

    def end_reports(self, seat: int, order: Message, outcome: Outcome) -> list[bytes]:
        """Only the server knows whether the report ends the job, and how. It holds the job until
        the report, so the reply to `jobs` shows the effect of this run and of no other."""
        announcer = self.crew.announcer
        asks = [announcer.question(seat)] if announcer.owes(seat) else []
        report = outcome.report
        self.vacate(seat)
        if outcome.calls:
            release = Report.of("failed", order, {}) if outcome.kind == "failed" else None
            self.leftovers.add(order, outcome, self.crew.deadlines[seat], release)
            report = {**report, "lingers": release is not None}
        return [Report.of(outcome.kind, order, report), *asks]

    def must_ask_again(self, seat: int, jobs: list[Message]) -> bool:
        """After a pause, because the server has not yet stored the end of the seat's run."""
        return self.crew.announcer.is_too_early(seat, jobs) and not self._has_time_run_out()

    def _has_time_run_out(self) -> bool:
        return self.crew.stops_within(0) and time.monotonic() >= self.announces_until

    def announce(self, seat: int, jobs: list[Message], error: BaseException | None) -> None:
        self.crew.announcer.announce(seat, jobs, error, self._complete)

    def _announce_earlier_runs(self, link: Link) -> None:
        """Those whose process was killed, or whose link ended before the reply."""
        announcer = self.crew.announcer
        for seat in self.seats:
            if announcer.owes(seat) and not self.crew.deadlines[seat]:
                while self.must_ask_again(
                        seat, jobs := link.ask(announcer.question(seat)).get("jobs", [])):
                    time.sleep(_LEFTOVER_POLL_SECONDS)
                self.announce(seat, jobs, None)

    def _complete(self, coroutine: Any) -> Any:
        # What an async lifespan has opened belongs to the shared loop.
        if self.crew.app._async_jobs or self.crew.loop.exists():
            return self.crew.loop.complete(coroutine)
        self._own_loop = self._own_loop or new_loop()
        return self._own_loop.run_until_complete(coroutine)

    def _runner(self) -> Runner:
        if not self.is_remote:
            return Runner(self._complete, self.crew.watch_for_ctrl_c())
        self._revocation = concurrent.futures.Future()
        return RevocableRunner(self._complete, self._revocation, self.crew.watch_for_ctrl_c())

    def _execute(self, link: Link, order: Message) -> Outcome:
        task, job = self.job_of(order)
        seconds = task._timeout_ms / 1000 + (CLEANUP_SECONDS if task._is_async else 0)
        for pause in self.crew.turn(self, self.seats[0], order["alone"], seconds):
            time.sleep(pause)
        if self.offspring is not None:
            self.offspring.begin_job()
        runner = self._runner()  # first, so that either it is revoked or the next line fails
        link.send([self.start_report(self.seats[0], order, task)])
        revocation = _Revocation(link, order["execution_id"])
        job._is_revoked = revocation.has_come
        link.attention.release()
        try:
            with self.reporting(order) as reporter:
                return run(task, job, order["args"], runner, reporter)
        finally:
            revocation.close()
            link.attention.acquire()

    def _execute_and_release(self, link: Link, order: Message) -> tuple[Outcome, int]:
        """Lets `beat` release earlier runs meanwhile, and also returns how many reports it sent.
        None can overtake its run's first report, which was sent before `order` was read."""
        if not self.leftovers:
            return self._execute(link, order), 0
        with self._lending:
            self._lends_leftovers, self._released = True, 0
        try:
            outcome = self._execute(link, order)
        finally:
            with self._lending:
                self._lends_leftovers = False
        return outcome, self._released

    def beat(self) -> None:
        """For the heartbeat thread."""
        if (link := self._link) is None:
            return
        link.beat(self.heartbeats)
        link.tend_if_unattended()
        with self._lending:
            if self._lends_leftovers and link is self._link and (
                    reports := self.leftovers.releases()):
                self._released += len(reports)
                with contextlib.suppress(OSError):  # the slot's thread finds that too
                    link.send(reports)

    def _must_leave(self, link: Link, output: list[bytes]) -> bool:
        """Waits for that, or until there is something to read or in `output`."""
        while True:
            if self.leftovers:
                output += self.leftovers.releases()
                if self.crew.in_processes and self.leftovers.are_overdue():
                    self.crew.retire(Retirement.HUNG_WORK)
            if self.retires[0]:
                return True
            if output or link.connection.unread or link.has_unsent():
                return bool(output) and self.crew.stops_within(0)
            # Only an async lifespan can retire a process while that has no job.
            pause = IDLE_SECONDS if self.crew.app._has_async_lifespan else _LONG_WAIT_SECONDS
            stops, is_readable = self.crew.wait(
                _LEFTOVER_POLL_SECONDS if self.leftovers else pause, link.connection)
            if stops or is_readable:
                return stops

    def _announce_run(self, jobs: list[Message], error: BaseException | None) -> None:
        seat, app = self.seats[0], self.crew.app
        while self.must_ask_again(seat, jobs):
            time.sleep(GRACE_SECONDS)
            # The slot's own connection may bring the next job first.
            with contextlib.suppress(OSError), contextlib.closing(
                    Connection(app._address, app._timeout)) as other:
                jobs = accepted(*other.exchange([self.crew.announcer.question(seat)]))["jobs"]
        self.announce(seat, jobs, error)

    def _next_message(self, link: Link, early_orders: list[Message]) -> Message | None:
        """A long report can be answered, and the next job sent, before the question after it."""
        if not self.crew.announcer.owes(self.seats[0]):
            return early_orders.pop(0) if early_orders else link.receive()
        if (message := link.receive()) and message["type"] == "execute":
            early_orders.append(message)
            return None
        return message

    def _converse(self, link: Link) -> None:
        error = message = None
        output: list[bytes] = []
        early_orders: list[Message] = []
        unanswered, leaving = 0, False
        while not leaving or unanswered or output or early_orders:
            # While replies keep coming, waiting for them in poll(2) would only cost a system call.
            may_read = not output and (early_orders or (message is not None and unanswered))
            if not leaving and not may_read and self._must_leave(link, output):
                # Before the report, which frees the slot for another job.
                output.insert(0, self.withdrawal())
                leaving = True
            if output:
                link.send(output)
                self._free_seats()
                unanswered += len(output)
                output = []
            if (message := self._next_message(link, early_orders)) is None:
                continue
            if accepted(message)["type"] == "execute":
                outcome, released = self._execute_and_release(link, message)
                output, error = self.end_reports(self.seats[0], message, outcome), outcome.error
                unanswered += 1 + released  # the one is for `started`
            elif message["type"] == "offer_tasks":
                if not leaving:
                    link.send([self.answer(message)])
                    unanswered += 1
            elif message["type"] == "cancel_execution":
                if message.get("stop"):
                    self.leftovers.stop(message["execution_id"])
            else:
                unanswered -= 1
                if message["type"] == "jobs":
                    self._announce_run(message["jobs"], error)

    def _serve(self, link: Link) -> None:
        self._link = link
        try:
            self._converse(link)
            self.leftovers.keep_open(link)
        finally:
            self._link = None
            self._free_seats()

    def _connect(self) -> Connection:
        return Connection(self.address, self.crew.app._timeout, slots=len(self.seats),
                          stops_jobs=self.crew.in_processes or self.is_async,
                          wants_lease_lock=not self.is_remote,
                          starts_stand_in=self.crew.starts_stand_in())

    def _is_needed(self) -> bool:
        time.sleep(RECONNECT_SECONDS)
        if self.retires[0] or self.crew.stops_within(0):
            return self.owes_announcements() and not self._has_time_run_out()
        return True

    def run(self) -> None:
        """Returns once the worker is to stop or the slot retires, and its jobs have ended."""
        while self._is_needed():
            try:
                link = Link(self._connect, self.crew.is_exiting, self.crew.gives_up,
                            self.crew.app._timeout, self.awaits_server)
            except (OSError, QueueError):  # the main thread reports that
                continue
            self.local_lease[0] = link.lease_id
            with contextlib.suppress(OSError), link.attention, contextlib.closing(link):
                self._announce_earlier_runs(link)
                if self.retires[0] or self.crew.stops_within(0):
                    break
                accepted(link.ask(self.registration()))
                self._serve(link)
        while self.leftovers.are_awaited():
            time.sleep(RECONNECT_SECONDS)
        self.leftovers.releases()  # so that only those remain which still run
        if self._own_loop is not None and not self.leftovers:
            self._own_loop.close()


def start_heartbeats(slots: Sequence[Slot]) -> None:
    """For the slots of this process, whose own threads may be inside a task for hours."""
    def beat() -> None:
        while True:
            time.sleep(BEAT_SECONDS if any(slot.reporters for slot in slots) else IDLE_SECONDS)
            for slot in slots:
                slot.beat()

    threading.Thread(target=beat, daemon=True).start()
