# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for the commit of a SQLAlchemy session.

Each job belongs to the innermost savepoint or transaction. A savepoint's commit passes its jobs to
the enclosing one, the transaction's commit stores them, and any other end drops them."""
from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from sqlalchemy import event, orm, util

from ._commit import Commit, DeferredJob

_KEY = "varve.tasks"  # in Session.info


def _innermost(session: Any) -> Any:
    return session.get_nested_transaction() or session.get_transaction()


def _store(jobs: Sequence[DeferredJob]) -> None:
    commit = Commit()
    for job in jobs:
        job.store(commit)
    commit.finish()


class _Waiting:
    """The jobs of one session."""

    def __init__(self, session: Any) -> None:
        self.jobs: dict[Any, list[DeferredJob]] = {}  # by SessionTransaction
        self.is_async = False
        # First, because a listener that raises keeps the later ones from running.
        event.listen(session, "after_commit", self._commit, insert=True)
        event.listen(session, "after_transaction_end", self._end)

    def _commit(self, session: Any) -> None:
        transaction = _innermost(session)
        if not (jobs := self.jobs.pop(transaction, None)):
            return
        if transaction.nested:
            outer = transaction.parent
            while outer.parent is not None and not outer.nested:  # such as that of a flush
                outer = outer.parent
            self.jobs.setdefault(outer, []).extend(jobs)
        elif self.is_async:
            util.await_only(asyncio.to_thread(_store, jobs))
        else:
            _store(jobs)

    def _end(self, _: Any, transaction: Any) -> None:
        self.jobs.pop(transaction, None)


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
    waiting.jobs.setdefault(_innermost(session) or session.begin(), []).extend(jobs)
