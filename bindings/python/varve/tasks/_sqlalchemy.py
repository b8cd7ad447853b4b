# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for the commit of a SQLAlchemy session.

Each job belongs to the innermost savepoint or transaction. A savepoint's commit passes its jobs to
the enclosing one, the transaction's commit stores them, and any other end drops them. A job that a
listener enqueues after the commit is stored at once."""
import inspect
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from sqlalchemy import orm, util

from ._backlog import Backlog, Commit
from ._commit import DeferredJob
from ._producer import in_thread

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


class WaitingJobs:
    """The jobs of one session."""

    def __init__(self, session: Any) -> None:
        # By SessionTransaction, so they go with one that ends in another way.
        self._jobs: weakref.WeakKeyDictionary[Any, list[DeferredJob]] = weakref.WeakKeyDictionary()
        self._session, self._is_async = weakref.ref(session), False
        events = session.dispatch
        events.after_commit = _First(self._commit, events.after_commit.for_modify(events))

    @classmethod
    def of(cls, given: Any) -> WaitingJobs:
        current = given() if hasattr(given, "session_factory") else given  # a scoped session
        session = getattr(current, "sync_session", current)
        if not isinstance(session, orm.Session):
            raise TypeError(f"on_commit must be a session of SQLAlchemy, not {given!r}")
        if _KEY not in session.info:
            session.info[_KEY] = cls(session)
        waiting: WaitingJobs = session.info[_KEY]
        waiting._is_async |= session is not current
        return waiting

    def has_some_for(self, backlog: Backlog) -> bool:
        """In the present transaction. After the commit it is too late to ask for a server, so
        that counts too."""
        transaction = _innermost(session := self._session())
        if transaction is None:
            return _is_ending_commit(session)
        while transaction is not None:
            if transaction._state.name == "COMMITTED" or any(
                    job.backlog is backlog for job in self._jobs.get(transaction, ())):
                return True
            transaction = transaction.parent
        return False

    def add(self, jobs: Sequence[DeferredJob]) -> None:
        """Begins a transaction if the session has none, as `Session.add` does."""
        session: Any = self._session()
        transaction = _innermost(session)
        if transaction is None and _is_ending_commit(session):
            self._store(jobs)
            return
        self._jobs.setdefault(transaction or session.begin(), []).extend(jobs)
        if transaction is not None and transaction._state.name == "COMMITTED":
            self._commit(session)

    def _store(self, jobs: Sequence[DeferredJob]) -> None:
        if self._is_async:
            util.await_only(in_thread(lambda: _store(jobs)))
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
