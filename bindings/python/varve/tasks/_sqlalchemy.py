# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for the commit of a SQLAlchemy session.

Each job belongs to the innermost savepoint or transaction. A savepoint's commit passes its jobs to
the enclosing one, the transaction's commit stores them, and any other end drops them. A job that a
listener enqueues after the commit is stored at once."""
import asyncio
import inspect
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from sqlalchemy import orm, util

from ._commit import Commit, DeferredJob

_KEY = "varve.tasks"  # in Session.info


def _innermost(session: Any) -> Any:
    return session.get_nested_transaction() or session.get_transaction()


def _store(jobs: Sequence[DeferredJob]) -> None:
    commit = Commit()
    for job in jobs:
        commit.add(job)
    commit.finish()


def _is_ending_commit(session: Any) -> bool:
    """Whether the caller is a listener of `after_transaction_end`, after a commit. The session has
    forgotten its transaction by then, so only the stack distinguishes that from a rollback."""
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_code.co_name == "commit":
            ended = frame.f_locals.get("self")
            if isinstance(ended, orm.SessionTransaction) and ended.session is session:
                return True
        frame = frame.f_back
    return False


class _First:
    """Stands in for the listeners of one event of a session, and calls `first` before them. A
    listener of our own would follow those of the session's class, and miss its call if one of them
    raised. Nor could it be added while they are being called."""

    def __init__(self, first: Callable[[Any], None], listeners: Any) -> None:
        self._first, self._listeners = first, listeners

    def __call__(self, session: Any) -> None:
        self._first(session)
        self._listeners(session)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._listeners, name)

    def __iter__(self) -> Iterator[Any]:
        yield from self._listeners


class _Waiting:
    """The jobs of one session."""

    def __init__(self, session: Any) -> None:
        # By SessionTransaction, so they go with one that ends in another way.
        self._jobs: weakref.WeakKeyDictionary[Any, list[DeferredJob]] = weakref.WeakKeyDictionary()
        self.is_async = False
        events = session.dispatch
        events.after_commit = _First(self._commit, events.after_commit.for_modify(events))

    def add(self, session: Any, jobs: Sequence[DeferredJob]) -> None:
        transaction = _innermost(session)
        if transaction is None and _is_ending_commit(session):
            self._store(jobs)
            return
        self._jobs.setdefault(transaction or session.begin(), []).extend(jobs)
        if transaction is not None and transaction._state.name == "COMMITTED":
            self._commit(session)

    def _store(self, jobs: Sequence[DeferredJob]) -> None:
        if self.is_async:
            util.await_only(asyncio.to_thread(_store, jobs))
        else:
            _store(jobs)

    def _commit(self, session: Any) -> None:
        transaction = _innermost(session)
        if transaction is None or not (jobs := self._jobs.pop(transaction, None)):
            return
        if transaction.nested:
            outer = transaction.parent
            while outer.parent is not None and not outer.nested:  # such as that of a flush
                outer = outer.parent
            self._jobs.setdefault(outer, []).extend(jobs)
        else:
            self._store(jobs)


def wait_for_commit(given: Any, jobs: Sequence[DeferredJob]) -> None:
    """Begins a transaction if the session has none, as `Session.add` does."""
    current = given() if hasattr(given, "session_factory") else given  # a scoped session
    session = getattr(current, "sync_session", current)
    if not isinstance(session, orm.Session):
        raise TypeError(f"on_commit must be a session of SQLAlchemy, not {given!r}")
    if _KEY not in session.info:
        session.info[_KEY] = _Waiting(session)
    waiting = session.info[_KEY]
    waiting.is_async |= session is not current
    waiting.add(session, jobs)
