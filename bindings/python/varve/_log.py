# SPDX-License-Identifier: MIT OR Apache-2.0
"""An arena as a write-ahead log of raw bytes."""
from __future__ import annotations

import math
import os
import time
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, NamedTuple

from . import _varve

if TYPE_CHECKING:
    _Path = str | bytes | os.PathLike[str]

_POLL_SECONDS = 0.1  # between two chances for Python to handle a signal


class Position(NamedTuple):
    """Names a record, or the end of the log. After `Log.drop_before` or a compaction, using an
    earlier position raises varve.Error with the reason "stale-position"."""

    generation: int
    offset: int

    def __str__(self) -> str:
        """The form that `varve cat --from` and `varve follow --from` accept."""
        return f"{self.generation:016x}@{self.offset}"


class Record(NamedTuple):
    """A verified payload, its position, and the position at which to continue."""

    position: Position
    next: Position
    payload: bytes


def _record(found: tuple[tuple[int, int], tuple[int, int], bytes]) -> Record:
    return Record(Position(*found[0]), Position(*found[1]), found[2])


class Log:
    """The writer of an arena made by `varve.create(path, "arena", bare=True)`. It takes the lock
    and recovers the log. Threads may share it. `key_file` is the master key of an encrypted store,
    if that is not the store's own master.key."""

    def __init__(self, path: _Path, key_file: _Path | None = None) -> None:
        self._native = _varve.Log(os.fsencode(path), os.fsencode(key_file or ""))

    def append(self, payload: bytes, sync: bool = True) -> Position:
        """Appends one record of 1 to 52,428,800 bytes; with `sync` it is durable on return."""
        return self.append_all([payload], sync)[0]

    def append_all(self, payloads: Iterable[bytes], sync: bool = True) -> list[Position]:
        """Appends consecutive records with one write and at most one sync."""
        copies = [bytes(memoryview(payload)) for payload in payloads]
        return [Position(*pair) for pair in self._native.append_all(copies, sync)]

    def sync(self) -> None:
        """Makes all appended records durable."""
        self._native.sync()

    def end(self) -> Position:
        """The position after the last record."""
        return Position(*self._native.end())

    def drop_before(self, position: Position) -> Position:
        """Drops the earlier records atomically. The others are copied and get new positions;
        returns that of the first."""
        return Position(*self._native.drop_before(position))

    def close(self) -> None:
        """Syncs and releases the lock."""
        self._native.close()

    def __enter__(self) -> Log:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class LogReader:
    """Reads an arena by position, without a lock, concurrently with a writer in any process."""

    def __init__(self, path: _Path, key_file: _Path | None = None) -> None:
        self._native = _varve.LogReader(os.fsencode(path), os.fsencode(key_file or ""))

    def first(self) -> Position:
        """The position at which the log starts."""
        return Position(*self._native.first())

    def read(self, position: Position) -> Record:
        """The record at `position`, without a scan."""
        return _record(self._native.record(position, None))

    def records(self, start: Position | None = None, wait: float | None = 0) -> Iterator[Record]:
        """Yields the records from `start` on, and stops once none has arrived for `wait` seconds.
        With `wait=None` it never stops."""
        position = self.first() if start is None else start
        patience = math.inf if wait is None else wait
        deadline = time.monotonic() + patience
        while True:
            left = max(deadline - time.monotonic(), 0)
            found = self._native.record(position, math.ceil(min(left, _POLL_SECONDS) * 1000))
            if found is not None:
                record = _record(found)
                yield record
                position, deadline = record.next, time.monotonic() + patience
            elif left == 0:
                return

    def close(self) -> None:
        """Closes the reader's files."""
        self._native.close()

    def __enter__(self) -> LogReader:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
