# SPDX-License-Identifier: MIT OR Apache-2.0
"""The log of `varve.open_log`, which is varve::Log of <varve/log.hpp>."""
import os
import warnings
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from . import _varve
from ._log import _number


class LogRecord(NamedTuple):
    """A verified record of `NumberedLog.records`."""

    number: int
    payload: bytes


def _immutable(payloads: Iterable[bytes]) -> list[bytes]:
    """The native module reads them without the GIL, so any other buffer is copied."""
    try:
        return [payload if type(payload) is bytes else bytes(memoryview(payload))
                for payload in payloads]
    except TypeError as error:
        raise TypeError(f"{error}; a record is bytes, such as text.encode(), and a batch is a "
                        "list of records") from error


class NumberedLog:
    """The one writer of a log, from `varve.open_log`. Threads may share it, and their reads wait
    for no sync. A change other than `append_unsynced` is durable when its call returns."""

    def __init__(self, native: _varve.NumberedLog) -> None:
        self._native = native

    def append(self, record: bytes, *, expected: int | None = None) -> int:
        """Appends a record of 1 to 52,428,800 bytes, and returns its number. If that would not be
        `expected`, it appends nothing and raises varve.Error with the reason
        "unexpected-number"."""
        return self.append_batch([record], expected=expected).start

    def append_batch(self, records: Iterable[bytes], *, expected: int | None = None) -> range:
        """Appends consecutive records with one sync, and returns their numbers. `expected` is that
        of the first. A standalone log keeps all of them or none."""
        batch = _immutable(records)
        first = self._native.append_batch(batch, None if expected is None else _number(expected))
        return range(first, first + len(batch))

    def append_unsynced(self, record: bytes, *, expected: int | None = None) -> int:
        """As `append`, but without a sync. The record survives a crash of the process at once, and
        a power failure after the next `sync`, `append` or `close`. This object reads it at once."""
        return self._native.append_unsynced(_immutable([record])[0],
                                            None if expected is None else _number(expected))

    def sync(self) -> None:
        """Makes all earlier appends durable."""
        self._native.sync()

    def records(self, start: int = 0) -> Iterator[LogRecord]:
        """Yields the records that the log has when the iteration begins, from number `start` on.
        0 means the oldest record; any other dropped number raises varve.Error, and so does a
        damaged record. After a truncation it yields what it has read ahead, and then raises the
        reason "truncated" if any record that it has read was removed."""
        replay = self._native.begin_replay(_number(start))
        while batch := self._native.records(replay):
            yield from map(LogRecord._make, batch)

    def read(self, number: int) -> bytes:
        """The record with this number."""
        return self._native.read(_number(number))

    def numbers(self) -> range:
        """The numbers of the log's records; `stop` is that of the next one."""
        return range(*self._native.numbers())

    def drop_before(self, number: int) -> None:
        """Removes the earlier records. The others keep their numbers."""
        self._native.drop_before(_number(number))

    def drop_consumed(self) -> int:
        """Removes the records that every `Consumer` has committed, and returns their count: 0 if
        there is no consumer. It raises varve.Error if a consumer's place is unusable; appends
        still work then."""
        return self._native.drop_consumed()

    def truncate_from(self, number: int) -> None:
        """Removes this record and all later ones, so that the next record gets `number`."""
        self._native.truncate_from(_number(number))

    def restart_at(self, number: int) -> None:
        """Removes all records. The next one gets `number`."""
        self._native.restart_at(_number(number))

    def close(self) -> None:
        """Syncs, and lets another writer open the log."""
        self._native.close()

    def __enter__(self) -> NumberedLog:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


def open_log(path: str | bytes | os.PathLike[str]) -> NumberedLog:
    """Opens a log for writing, and returns a `NumberedLog`. It creates a standalone log if `path`
    is missing or an empty directory. An existing log is recovered, and keeps its settings. It
    warns if dropped records have returned, or if the log is not standalone."""
    native = _varve.NumberedLog(os.fsencode(path))
    if warning := native.warning():
        warnings.warn(os.fsdecode(warning), stacklevel=2)
    return NumberedLog(native)
