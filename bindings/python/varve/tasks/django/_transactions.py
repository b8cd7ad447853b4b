# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for Django's open transactions.

A job has a commit callback in each database that has one, and joins the Commit of the last that
runs. One more callback then stores that Commit's jobs. Django drops the callback of a transaction
or `atomic` block that rolls back, and with it the job.

The blocks that a TestCase puts around each test do not count as a transaction."""
import functools
import itertools
import time
from collections.abc import Iterator, Sequence
from typing import Any

from django.db import connections, transaction

from .._backlog import Commit
from .._commit import DeferredJob, is_aborted

_moments = itertools.count()  # orders callbacks and savepoints
# A caller that asks for a waiting job so often and for so long is waiting for its result.
_MAX_POLLS, _MAX_POLLING_SECONDS = 3, 2


def _own_blocks(connection: Any) -> list[Any]:
    return [block for block in connection.atomic_blocks if not block._from_testcase]


def _is_manual(connection: Any) -> bool:
    """Whether the program has turned autocommit off. Django then calls nothing at a commit."""
    if connection.in_atomic_block:
        return not connection.commit_on_exit
    return connection.connection is not None and not connection.autocommit


def open_transactions() -> list[Any]:
    """The calling thread's connections that have one. Raises if a commit cannot be awaited."""
    used = connections.all(initialized_only=True)
    if manual := next(filter(_is_manual, used), None):
        raise transaction.TransactionManagementError(
            f"autocommit is off for the database {manual.alias!r}, so a job cannot wait for its "
            "commit; use transaction.atomic with autocommit on, or enqueue after the commit and "
            """set "on_commit": False in the backend's OPTIONS""")
    return [one for one in used if _own_blocks(one)]


class _Waiting:
    def __init__(self, job: DeferredJob, databases: Sequence[Any]) -> None:
        self.job = job
        self.awaited = {connection.alias for connection in databases}
        self._polls, self._first_poll = 0, 0.0

    def note_poll(self) -> None:
        self._polls, self._first_poll = self._polls + 1, self._first_poll or time.monotonic()
        if self._polls > _MAX_POLLS and time.monotonic() > self._first_poll + _MAX_POLLING_SECONDS:
            raise RuntimeError(
                f"job {self.job.id} is stored only when its transaction commits, so it cannot "
                'finish inside it; wait for it after the commit, or set "on_commit": False in the '
                "backend's OPTIONS")

    def committed(self, alias: str, commit: Commit) -> None:
        if alias in self.awaited:
            self.awaited.remove(alias)
            if not self.awaited:
                commit.add(self.job)


class _Callback:
    """A second call has no effect."""

    def __init__(self, waiting: _Waiting, alias: str, commit: Commit, is_alone: bool) -> None:
        self.waiting, self._alias, self.commit = waiting, alias, commit
        self._is_alone = is_alone  # no other callback shares the commit, or finishes it
        self.number = next(_moments)

    def __call__(self) -> None:
        self.waiting.committed(self._alias, self.commit)
        if self._is_alone:
            self.commit.finish()


def _callbacks(connection: Any) -> Iterator[_Callback]:
    return (entry[1] for entry in connection.run_on_commit if isinstance(entry[1], _Callback))


def _follow_rollbacks(connection: Any) -> None:
    """Django keeps callbacks through the rollback of a savepoint that is not an `atomic` block's,
    and through a commit that PostgreSQL turns into a rollback. From now on, this connection drops
    the jobs that either undoes."""
    if "savepoint_rollback" in vars(connection):
        return
    create, roll_back, end = connection.savepoint, connection.savepoint_rollback, connection.commit
    created: dict[str, int] = {}  # a savepoint that is missing here precedes all waiting jobs

    def drop_from(moment: int) -> None:
        connection.run_on_commit = [
            entry for entry in connection.run_on_commit
            if not isinstance(entry[1], _Callback) or entry[1].number < moment]

    def savepoint() -> Any:
        sid = create()
        if connection.run_on_commit:
            created[sid] = next(_moments)
        else:
            created.clear()
        return sid

    def savepoint_rollback(sid: str) -> None:
        roll_back(sid)
        drop_from(created.get(sid, -1))

    def commit() -> None:
        if is_aborted(connection.connection):
            for callback in _callbacks(connection):
                callback.waiting.job.log_abort()
            drop_from(-1)
        end()

    connection.savepoint, connection.savepoint_rollback = savepoint, savepoint_rollback
    connection.commit = commit


def wait_for_commit(job: DeferredJob, databases: Sequence[Any]) -> None:
    """Raises QueueError for an unknown predecessor, and for the first job of a transaction if no
    server answers."""
    if not any(callback.waiting.job.backlog is job.backlog
               for connection in databases for callback in _callbacks(connection)):
        job.backlog.require_server()
    job.check_predecessors(callback.waiting.job for connection in databases
                           for callback in _callbacks(connection))
    waiting = _Waiting(job, databases)
    for connection in databases:
        _follow_rollbacks(connection)
        in_test_case = connection.atomic_blocks[0]._from_testcase
        earlier = None if in_test_case else next(_callbacks(connection), None)
        commit = earlier.commit if earlier else Commit()
        connection.on_commit(_Callback(waiting, connection.alias, commit, in_test_case))
        if in_test_case:  # captureOnCommitCallbacks relies on the order
            continue
        # A callback that raises makes Django drop the later ones, so the jobs go first.
        entries, position = connection.run_on_commit, len(connection.run_on_commit) - 1
        while position and not isinstance(entries[position - 1][1], _Callback):
            position -= 1
        entries.insert(position, entries.pop())
        if earlier is None:  # a rollback that drops the first job drops the later ones too
            connection.on_commit(commit.finish)
            entries.insert(position + 1, entries.pop())


def poll_waiting(job_id: str) -> DeferredJob | None:
    """Finds it among the jobs that wait for the calling thread's transactions. Raises RuntimeError
    if the caller keeps asking, because it would do so for ever."""
    for connection in connections.all(initialized_only=True):
        for callback in _callbacks(connection):
            if callback.waiting.job.id == job_id and callback.waiting.awaited:
                callback.waiting.note_poll()
                return callback.waiting.job
    return None


@functools.cache
def follow_test_cases() -> None:
    """A TestCase never commits. From now on, the end of the outermost block inside one counts as
    the commit for the jobs, but not for other callbacks. Django has no signal for that."""
    leave = transaction.Atomic.__exit__

    @functools.wraps(leave)
    def leave_and_store(block: Any, *details: Any) -> None:
        leave(block, *details)
        connection = transaction.get_connection(block.using)
        if not (block._from_testcase or _own_blocks(connection) or connection.needs_rollback):
            for callback in list(_callbacks(connection)):
                callback()

    transaction.Atomic.__exit__ = leave_and_store
