# SPDX-License-Identifier: MIT OR Apache-2.0
"""The jobs of a queue in memory, and how they wait for each other. The rules are the server's, in
src/tay/queue/engine/job_graph.hpp and key_table.hpp."""
import collections
import dataclasses
import threading
import time
from collections.abc import Iterable
from typing import Any

from ._info import ENDED
from ._progress import Reporter
from ._values import Message


def now_ms() -> int:
    return time.time_ns() // 1_000_000


@dataclasses.dataclass
class MemoryJob:
    """A job of a MemoryQueue. Times are milliseconds since 1970."""

    id: str
    task: str
    args: dict[str, Any]
    queue: str
    unique: str | None
    inserted_at: int
    scheduled_at: int | None
    state: str
    attempt: int = 0
    result: Any = None
    error: str = ""
    traceback: str = ""


@dataclasses.dataclass(eq=False, repr=False)
class Details:
    """What the server knows of a job, besides the fields of a MemoryJob."""

    job: MemoryJob
    max_attempts: int
    runs: int = 0
    attempted_at: int | None = None
    ended_at: int | None = None
    lock: str | None = None
    expires_at: int | None = None
    timeout_ms: int | None = None  # if it replaces the task's
    attempts: list[Message] = dataclasses.field(default_factory=list)
    reporter: Reporter = dataclasses.field(default_factory=Reporter)  # of the latest run
    is_running: bool = False  # its function, also after a cancellation
    after: list[Details] = dataclasses.field(default_factory=list)
    always: bool = False
    dependents: list[Details] = dataclasses.field(default_factory=list)

    def has_expired(self) -> bool:
        """Delays take no time here, so a job expires also if it would be due too late."""
        return (self.expires_at is not None and self.attempted_at is None
                and self.expires_at <= max(now_ms(), self.job.scheduled_at or 0))

    def is_unfinished(self) -> bool:
        return self.job.state not in ENDED or self.is_running

    def standing(self) -> str:
        return "still_running" if self.job.state in ENDED and self.is_running else self.job.state

    def waits_for_predecessor(self) -> bool:
        return any(one.is_unfinished() for one in reversed(self.after))  # the last ends last

    def failed_predecessor(self) -> Details | None:
        """One that keeps this job from running."""
        failed = (one for one in self.after if one.job.state in ("discarded", "cancelled"))
        return None if self.always else next(failed, None)

    def discard(self, error: str) -> None:
        self.job.state, self.job.error, self.ended_at = "discarded", error, now_ms()

    def renew(self) -> None:
        self.job.state, self.job.attempt = "available", 0
        self.ended_at = self.expires_at = None

    def _as_cause(self) -> str:
        """The error of the jobs that this one stops."""
        job = self.job
        if job.state == "discarded" and self.failed_predecessor():
            return job.error
        return f"the job did not run, because job {job.id} ({job.task}) was {job.state}"

    def _follow_predecessors(self) -> None:
        job = self.job
        if (job.state == "discarded" and not self.always and not self.failed_predecessor()
                and any(one.job.state not in ENDED for one in self.after)):
            self.renew()
        if job.state == "discarded" and (cause := self.failed_predecessor()):
            job.error = cause._as_cause()
        if job.state not in ("scheduled", "available") or not self.after:
            return
        if self.waits_for_predecessor():
            job.state = "scheduled"
        elif cause := self.failed_predecessor():
            self.discard(cause._as_cause())
        else:
            job.state = "scheduled" if (job.scheduled_at or 0) > now_ms() else "available"

    def spread(self) -> list[MemoryJob]:
        """Call after each change of the job. Returns the dependents that are retried with it."""
        self._follow_predecessors()
        resumed: list[MemoryJob] = []
        changed = [self]
        while changed:
            for one in changed.pop().dependents:
                had_ended, error = one.job.state in ENDED, one.job.error
                one._follow_predecessors()
                if (had_ended, error) != (one.job.state in ENDED, one.job.error):
                    changed.append(one)
                if had_ended and one.job.state not in ENDED:
                    resumed.append(one.job)
        return resumed


class JobIndex:
    """Finds the jobs of a MemoryQueue by id and by unique key. Each call gets the queue's list,
    because a test may have cleared that. For any thread."""

    def __init__(self, details: dict[str, Details]) -> None:
        self._details, self._lock = details, threading.Lock()
        self._indexed: list[MemoryJob] = []
        self._positions: dict[str, int] = {}
        self._by_key: dict[tuple[str, str], collections.deque[Details]] = {}

    def _follow(self, jobs: list[MemoryJob]) -> None:
        count = len(self._indexed)
        if count > len(jobs) or (count and jobs[count - 1] is not self._indexed[-1]):
            self._indexed, self._positions, self._by_key = [], {}, {}
        for job in jobs[len(self._indexed):]:
            self._positions[job.id] = len(self._indexed)
            self._indexed.append(job)
            if job.unique is not None:
                self._by_key.setdefault((job.task, job.unique),
                                        collections.deque()).append(self._details[job.id])

    def find(self, jobs: list[MemoryJob], ids: Iterable[str]) -> list[MemoryJob]:
        """In the order of `jobs`, and without the unknown ones."""
        with self._lock:
            self._follow(jobs)
            return [self._indexed[position] for position
                    in sorted(self._positions[one] for one in ids if one in self._positions)]

    def of_key(self, jobs: list[MemoryJob], task: str, key: str | None) -> list[Details]:
        """The oldest first. It may omit those that can never run again."""
        if key is None:
            return []
        with self._lock:
            self._follow(jobs)
            found = self._by_key.get((task, key), collections.deque())
            while found and found[0].job.state in ("completed", "cancelled"):
                found.popleft()
            return list(found)
