# SPDX-License-Identifier: MIT OR Apache-2.0
"""The runs of a slot that have ended while one of their calls continues in a thread.

Such a run frees its seat. If it failed, it is reported with `lingers`, so the server holds its job
until a second report says that the calls have ended."""
import contextlib
import mmap
import time
from typing import Any, NamedTuple

from ._calls import Call
from ._link import Link
from ._log import log
from ._run import Outcome
from ._values import Message

HUNG_SECONDS = 5  # after its run has failed or its timeout has passed, a call is reported


def shared_numbers(count: int) -> Any:
    """Zeros that the forked processes of a worker share with it."""
    return memoryview(mmap.mmap(-1, 8 * count)).cast("d")


class _Run(NamedTuple):
    calls: list[Call]
    release: bytes | None  # the second report, if the server holds the job
    deadline: float  # these two by time.monotonic()
    hangs_at: float
    execution_id: str
    has_lock: bool


class Leftovers:
    """For one thread at a time. Other threads and processes may call only `are_hung`,
    `are_overdue` and bool(), and other threads `locked_runs`."""

    def __init__(self) -> None:
        self._runs: list[_Run] = []
        # The earliest of all runs; 0 without one.
        self._hang_at, self._overdue_at = shared_numbers(1), shared_numbers(1)
        self._kept: list[contextlib.ExitStack] = []

    def __bool__(self) -> bool:
        return bool(self._hang_at[0])

    def are_hung(self) -> bool:
        return bool(0 < self._hang_at[0] < time.monotonic())

    def are_overdue(self) -> bool:
        """Whether one hangs, and is also past its job's timeout."""
        return bool(0 < self._overdue_at[0] < time.monotonic())

    def are_awaited(self) -> bool:
        """Whether a call that its job started and never cancelled is still within its time."""
        now = time.monotonic()
        return any(not call.waiter.cancelled() and not call.future.done()
                   for run in self._runs if now < run.deadline for call in run.calls)

    def locked_runs(self) -> set[str]:
        """The execution ids of those whose job has a lock, and whose calls continue."""
        return {run.execution_id for run in self._runs
                if run.has_lock and not all(call.future.done() for call in run.calls)}

    def keep_only(self, runs: list[_Run]) -> None:
        self._runs = runs
        self._hang_at[0] = min((run.hangs_at for run in runs), default=0)
        self._overdue_at[0] = min((max(run.hangs_at, run.deadline) for run in runs), default=0)

    def add(self, order: Message, outcome: Outcome, deadline: float,
            release: bytes | None) -> None:
        if release or any(call.waiter.cancelled() for call in outcome.calls):
            log.warning("job %s (%s) has left %s running in a thread%s", order["job_id"],
                        order["task"], ", ".join(sorted({call.name() for call in outcome.calls})),
                        "; any retry of the job waits until that ends" if release else "")
        hangs_at = (time.monotonic() if release else deadline) + HUNG_SECONDS
        self.keep_only([*self._runs, _Run(list(outcome.calls), release, deadline, hangs_at,
                                          order["execution_id"], bool(order.get("lock")))])

    def stop(self, execution_id: str) -> None:
        """From now on, that run counts as past its timeout."""
        self.keep_only([run._replace(deadline=0) if run.execution_id == execution_id else run
                        for run in self._runs])

    def releases(self) -> list[bytes]:
        """Forgets the runs whose calls have ended, and returns their reports."""
        reports, rest = [], []
        for run in self._runs:
            if not all(call.future.done() for call in run.calls):
                rest.append(run)
            elif run.release:
                reports.append(run.release)
        self.keep_only(rest)
        # A server that is to stop would wait for the runs of these connections.
        while self._kept and not any(run.release for run in rest):
            self._kept.pop().close()
        return reports

    def keep_open(self, link: Link) -> None:
        """For a slot that leaves: the server holds the jobs until `releases` finds that their
        calls have ended, or the process ends."""
        if any(run.release for run in self._runs):
            self._kept.append(link.keep_open())
