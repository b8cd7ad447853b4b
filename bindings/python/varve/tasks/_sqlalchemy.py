# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for the commit of a SQLAlchemy session.

Each job belongs to the innermost savepoint or transaction. A savepoint's commit passes its jobs to
the enclosing one, the transaction's commit stores them, and any other end drops them. A job that a
listener enqueues after the commit is stored at once.

A session that has joined a connection's transaction commits nothing itself. Its commit passes the
jobs to that transaction, except in `App.testing`, since the fixtures of tests never commit."""
import functools
import inspect
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from sqlalchemy import Connection, exc, orm, util

from ._backlog import Backlog, Commit
from ._commit import DeferredJob, is_aborted
from ._producer import in_thread

_KEY = "varve.tasks"  # in Session.info, and among the attributes of a Connection


def _innermost(session: Any) -> Any:
    return session.get_nested_transaction() or session.get_transaction()


def _store(jobs: Sequence[DeferredJob], is_async: bool) -> None:
    commit = Commit()
    for job in jobs:
        commit.add(job)
    if is_async and jobs:
        util.await_only(in_thread(commit.finish))
    else:
        commit.finish()


def _ending_commit(session: Any) -> Any:
    """The transaction that has committed, if the caller is a listener of `after_transaction_end`.
    The session has forgotten it by then, so only the stack distinguishes that from a rollback."""
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_code.co_name == "commit":
            ended = frame.f_locals.get("self")
            if isinstance(ended, orm.SessionTransaction) and ended.session is session:
                return ended
        frame = frame.f_back
    return None


def _open_connections(transaction: Any) -> set[Any]:
    """Those of a session's transaction whose changes are not committed yet."""
    return {one for one in [transaction.session.bind, *transaction._connections]
            if isinstance(one, Connection) and one.in_transaction()
            and not one._is_autocommit_isolation()}


def _is_aborted(connection: Any) -> bool:
    """Whether PostgreSQL will turn its commit into a rollback."""
    if connection.dialect.name != "postgresql" or connection.invalidated:
        return False
    if hasattr(driver := connection.connection.driver_connection, "info"):
        return is_aborted(driver)
    try:  # other drivers, such as asyncpg, do not show the transaction's state
        connection.exec_driver_sql("select 1").close()
    except exc.DBAPIError:
        return True
    return False


class _Passed:
    """The jobs of a session's commit, which wait for so many connections."""

    def __init__(self, jobs: Sequence[DeferredJob], awaited: int, is_async: bool) -> None:
        self.jobs, self.awaited, self.is_async = jobs, awaited, is_async


class _Joined:
    """The jobs that wait for the transaction of one connection. It stands in for three of that
    connection's methods, because SQLAlchemy's events precede a commit, which may still fail."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        # By the outermost transaction. Each entry has the names of the savepoints around it.
        self._passed: weakref.WeakKeyDictionary[Any, list[tuple[set[str], _Passed]]] = (
            weakref.WeakKeyDictionary())
        for name, stand_in in (("_commit_impl", self._commit),
                               ("_commit_twophase_impl", self._commit_prepared),
                               ("_rollback_to_savepoint_impl", self._roll_back)):
            setattr(connection, name, functools.partial(stand_in, getattr(connection, name)))

    @classmethod
    def of(cls, connection: Any) -> _Joined:
        if _KEY not in vars(connection):
            vars(connection)[_KEY] = cls(connection)
        joined: _Joined = vars(connection)[_KEY]
        return joined

    def add(self, passed: _Passed) -> None:
        names, savepoint = set(), self._connection.get_nested_transaction()
        while savepoint is not None:
            names.add(savepoint._savepoint)
            savepoint = savepoint._previous_nested
        self._passed.setdefault(self._connection.get_transaction(), []).append((names, passed))

    def _roll_back(self, roll_back: Callable[[str], None], name: str) -> None:
        entries = self._passed.get(self._connection.get_transaction(), [])
        entries[:] = [entry for entry in entries if name not in entry[0]]
        roll_back(name)

    def _commit(self, commit: Callable[[], None]) -> None:
        if (transaction := self._connection.get_transaction()) in self._passed and _is_aborted(
                self._connection):
            for _, passed in self._passed.pop(transaction):
                for job in passed.jobs:
                    job.log_abort()
        self._commit_prepared(commit)

    def _commit_prepared(self, commit: Callable[..., None], *arguments: Any) -> None:
        entries = self._passed.pop(self._connection.get_transaction(), [])
        commit(*arguments)
        for _, passed in entries:
            passed.awaited -= 1
        ready = [passed for _, passed in entries if not passed.awaited]
        _store([job for passed in ready for job in passed.jobs],
               any(passed.is_async for passed in ready))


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
        self._is_aborted = False  # the transaction that is being committed
        events = session.dispatch
        events.before_commit = _First(self._check, events.before_commit.for_modify(events))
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
            return _ending_commit(session) is not None
        while transaction is not None:
            if transaction._state.name == "COMMITTED" or any(
                    job.backlog is backlog for job in self._jobs.get(transaction, ())):
                return True
            transaction = transaction.parent
        return False

    def waiting(self) -> list[DeferredJob]:
        """In the present transaction."""
        jobs: list[DeferredJob] = []
        transaction = _innermost(self._session())
        while transaction is not None:
            jobs += self._jobs.get(transaction, ())
            transaction = transaction.parent
        return jobs

    def add(self, jobs: Sequence[DeferredJob]) -> None:
        """Begins a transaction if the session has none, as `Session.add` does."""
        session: Any = self._session()
        transaction = _innermost(session)
        if transaction is None and (ended := _ending_commit(session)):
            self._release(ended, jobs)
            return
        self._jobs.setdefault(transaction or session.begin(), []).extend(jobs)
        if transaction is not None and transaction._state.name == "COMMITTED":
            self._commit(session)

    def _check(self, session: Any) -> None:
        transaction = _innermost(session)
        self._is_aborted = (not transaction.nested and bool(self._jobs.get(transaction))
                            and any(map(_is_aborted, _open_connections(transaction))))

    def _release(self, transaction: Any, jobs: Sequence[DeferredJob]) -> None:
        """After the session's commit."""
        if self._is_aborted:
            for job in jobs:
                job.log_abort()
            return
        connections = _open_connections(transaction)
        waiting = [job for job in jobs if connections and not job.backlog.is_of_test]
        passed = _Passed(waiting, len(connections), self._is_async)
        for connection in connections if waiting else ():
            _Joined.of(connection).add(passed)
        _store([job for job in jobs if not connections or job.backlog.is_of_test], self._is_async)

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
            self._release(transaction, jobs)
