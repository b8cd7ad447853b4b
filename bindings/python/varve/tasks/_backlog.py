# SPDX-License-Identifier: MIT OR Apache-2.0
"""Storing the jobs of transactions that have committed.

By then the caller's work is durable, and an exception would only keep other callbacks from running.
So nothing here fails:

1. The caller sends its jobs together, so that they share their syncs.
2. Those that find no server or no space stay in the Backlog, and one thread keeps trying.
3. The jobs of later commits join them there, so that they keep their order and wait for nothing.
4. The process's exit logs the jobs that are left."""
import atexit
import contextlib
import os
import threading
import time
from collections.abc import Iterable, Iterator, Sequence

from ._after import accepted_job
from ._client import JOBS_PER_WRITE, OUTCOMES, Exchange, QueueError, frame
from ._commit import DeferredJob
from ._job import job_deadline
from ._values import Message

# A reply may repeat its job's arguments, and the server buffers only 1 MiB of unread replies.
_MAX_BATCH_BYTES = 256 << 10
_MAX_KEPT_JOBS = 10_000  # then transactions fail, instead of filling the memory
_FIRST_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.05, 1
_FINAL_KINDS = ("invalid_argument", "unsupported")  # of the refusals that no wait can change
_ANY_QUESTION = frame("counts")


def _batches(jobs: Iterable[DeferredJob]) -> Iterator[list[DeferredJob]]:
    batch: list[DeferredJob] = []
    size = 0
    for job in jobs:
        # A job needs the ids of its predecessors, and only a reply has that of one with a key.
        if batch and (len(batch) == JOBS_PER_WRITE or size + len(job.frame()) > _MAX_BATCH_BYTES
                      or any(one.has_key for one in job.awaited())):
            yield batch
            batch, size = [], 0
        batch.append(job)
        size += len(job.frame())
    if batch:
        yield batch


class Backlog:
    """For one queue and one process. Thread-safe."""

    def __init__(self, exchange: Exchange, is_of_test: bool = False) -> None:
        self._exchange, self.is_of_test = exchange, is_of_test
        self._pid = os.getpid()
        self._lock = threading.Lock()  # guards the next two
        self._jobs: list[DeferredJob] = []  # replaced, and never changed
        self._has_thread = False

    def require_server(self) -> None:
        """Raises QueueError, while the caller can still roll back. A job asks nothing: it waits
        after its commit, and here it would do so with its transaction's locks."""
        if len(self._jobs) >= _MAX_KEPT_JOBS:
            raise QueueError(f"{len(self._jobs)} jobs of earlier transactions could not be stored "
                             f"yet ({self._jobs[0].problem})", "capacity")
        if not self.is_of_test and job_deadline.get() <= time.monotonic():
            self._exchange([_ANY_QUESTION])

    def ask(self, request: bytes) -> None:
        """Raises QueueError if the server refuses the request."""
        accepted_job(*self._exchange([request]))

    def kept(self) -> Sequence[DeferredJob]:
        return self._jobs

    def find(self, job_id: str) -> DeferredJob | None:
        return next((job for job in self._jobs if job.id == job_id and not job.is_settled), None)

    def _send(self, jobs: Sequence[DeferredJob]) -> None:
        accepted: list[tuple[DeferredJob, Message]] = []
        batch: list[DeferredJob] = []
        try:
            for batch in _batches(jobs):
                replies = self._exchange([job.frame() for job in batch])
                for job, reply in zip(batch, replies, strict=True):
                    if reply["type"] != "error":
                        job.note_stored(reply["job_id"])
                        accepted.append((job, reply))
                        continue
                    job.problem, job.was_refused = reply["error"]["message"], True
                    job.may_be_stored = False  # or its id would have been found
                    if reply["error"].get("kind") in _FINAL_KINDS and not job.awaited():
                        job.log_loss()
        except BaseException as error:
            is_interruption = not isinstance(error, Exception)
            reason = error.reason if isinstance(error, QueueError) else ""
            for job in batch:
                job.may_be_stored |= reason != "no_listener"
            # The error's outcome is that of the last attempt alone.
            problem = (f"interrupted by {type(error).__name__}" if is_interruption
                       else str(error).removesuffix(f"; {OUTCOMES.get(reason)}"))
            for job in (job for job in jobs if not job.is_settled):
                job.problem = problem
                if self.is_of_test:  # whose queue is never away
                    job.log_loss()
            if is_interruption:
                raise
        finally:
            for job, reply in accepted:
                job.announce(reply)

    def _send_kept(self) -> None:
        """A job that is too large for the free space keeps only those of its lock or key waiting,
        and the server refuses its dependents."""
        jobs: list[DeferredJob] = []
        blocked: set[object] = set()
        for job in self._jobs:
            if not job.is_settled and blocked.isdisjoint(job.lines):
                jobs.append(job)
                if job.was_refused:
                    blocked |= job.lines
        self._send(jobs)

    def _keep_trying(self) -> None:
        pause = _FIRST_PAUSE_SECONDS
        while True:
            time.sleep(pause)
            self._send_kept()
            with self._lock:
                before, self._jobs = self._jobs, [job for job in self._jobs if not job.is_settled]
                if not self._jobs:
                    self._has_thread = False
                    atexit.unregister(self._give_up)
                    return
                has_progressed = len(self._jobs) < len(before)
            pause = _FIRST_PAUSE_SECONDS if has_progressed else min(2 * pause, _MAX_PAUSE_SECONDS)

    def _give_up(self) -> None:
        if self._pid != os.getpid():  # a forked child has inherited this handler
            return
        try:
            self._send([job for job in self._jobs if not job.is_settled])
        finally:
            for job in self._jobs:
                if not job.is_settled:
                    job.log_loss()

    def try_at_once(self, jobs: Sequence[DeferredJob]) -> None:
        """`keep` must follow, also after an exception such as SystemExit."""
        if all(job.is_settled for job in self._jobs):
            self._send(jobs)

    def keep(self, jobs: Sequence[DeferredJob]) -> None:
        """Takes those that are not stored."""
        if not (left := [job for job in jobs if not job.is_settled]):
            return
        for job in left:
            job.log_delay()
        with self._lock:
            self._jobs = [*self._jobs, *left]
            if not self._has_thread:
                atexit.register(self._give_up)
                with contextlib.suppress(RuntimeError):  # the exit has begun, or threads ran out
                    threading.Thread(target=self._keep_trying, daemon=True).start()
                    self._has_thread = True


class Commit:
    """The jobs of one transaction."""

    def __init__(self) -> None:
        self._jobs: dict[Backlog, list[DeferredJob]] = {}

    def add(self, job: DeferredJob) -> None:
        self._jobs.setdefault(job.backlog, []).append(job)

    def finish(self) -> None:
        """Stores the jobs that were added, or leaves them to their Backlog. A job that commits
        waits for them, because its process may be killed once it has ended."""
        groups, self._jobs = self._jobs, {}
        try:
            for backlog, jobs in groups.items():
                backlog.try_at_once(jobs)
        finally:
            for backlog, jobs in groups.items():
                backlog.keep(jobs)
        for job in (job for jobs in groups.values() for job in jobs):
            while not job.is_settled and time.monotonic() < job_deadline.get():
                time.sleep(_FIRST_PAUSE_SECONDS)
