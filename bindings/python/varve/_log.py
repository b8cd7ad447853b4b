# SPDX-License-Identifier: MIT OR Apache-2.0
"""The readers of a log."""
import functools
import math
import operator
import os
import time
from collections.abc import Callable, Iterator
from typing import Literal, NamedTuple

from . import _varve

_Path = str | bytes | os.PathLike[str]
_POLL_SECONDS = 0.1  # between two chances for Python to handle a signal


class Position(NamedTuple):
    """Where a record is stored. A drop, a truncation or a compaction can make it invalid, so keep
    the record's number instead."""

    generation: int
    offset: int

    def __str__(self) -> str:
        """The form that `varve cat --from` and `varve follow --from` accept."""
        return f"{self.generation:016x}@{self.offset}"


class NumberedRecord(NamedTuple):
    """A verified payload, its number, which survives drops, and its position, which does not."""

    number: int
    position: Position
    payload: bytes


@functools.cache
def _types() -> _varve.RecordTypes:  # a package without logs lacks that class
    return _varve.RecordTypes(NumberedRecord, Position)


def _number(number: int) -> int:
    if not 0 <= operator.index(number) < 1 << 64:
        raise ValueError(f"a record number must be from 0 to 2**64 - 1, not {number}")
    return number


def _wait_for[Found](read: Callable[[int], Found | None], wait: float | None) -> Found | None:
    """Calls read(milliseconds) until it finds something or `wait` seconds have passed."""
    deadline = time.monotonic() + (math.inf if wait is None else wait)
    while True:
        left = max(deadline - time.monotonic(), 0)
        found = read(math.ceil(min(left, _POLL_SECONDS) * 1000))
        if found is not None or left == 0:
            return found


def _batch(read: Callable[[int, int], list[NumberedRecord]], limit: int,
           wait: float | None) -> list[NumberedRecord]:
    if operator.index(limit) < 1:
        raise ValueError(f"a batch must allow at least one record, not {limit}")
    return _wait_for(lambda wait_ms: read(limit, wait_ms) or None, wait) or []


class LogReader:
    """Reads a log or a store of Warm by number, without a lock, while any process writes. It
    returns a record only once that is on disk, and syncs it if the writer has not; `durable` has
    no effect. `key_file` is the master key of an encrypted store, if that is not the store's own
    master.key."""

    def __init__(self, path: _Path, key_file: _Path | None = None, *,
                 durable: bool = True) -> None:
        self._native = _varve.LogReader(os.fsencode(path), os.fsencode(key_file or ""))

    def first_number(self) -> int:
        """The number of the oldest record, or of the next one if the log is empty."""
        return self._native.first_number()

    def read_number(self, number: int, wait: float | None = 0) -> NumberedRecord | None:
        """The record with this number, or None if it is the next to be appended and does not
        arrive within `wait` seconds. Raises varve.Error with the reason "number-dropped",
        "number-ahead", or "truncated" if the record that was read before it has been replaced."""
        found = self.read_batch(number, 1, wait)
        return found[0] if found else None

    def read_batch(self, number: int, limit: int = 1000,
                   wait: float | None = 0) -> list[NumberedRecord]:
        """As `read_number`, for up to `limit` consecutive records. It may return fewer although the
        log has more; only an empty list means the end."""
        read = functools.partial(self._native.numbered, _types(), _number(number))
        return _batch(read, limit, wait)

    def skip_damage(self, number: int) -> int:
        """The first number from this one on whose record is not damaged. Raises varve.Error if the
        damage hides how many records are lost; the log then needs a repair."""
        return self._native.skip_damage(_number(number))

    def numbered_records(self, start: int | None = None,
                         wait: float | None = 0) -> Iterator[NumberedRecord]:
        """Yields the records from number `start` on, or from the oldest, and stops once none has
        arrived for `wait` seconds. With `wait=None` it never stops. It continues across drops."""
        number = self.first_number() if start is None else _number(start)
        # One record at a time, so that none is yielded after a truncation has removed it.
        read, types = self._native.numbered, _types()
        while found := read(types, number, 1, 0) or self.read_batch(number, 1, wait):
            yield found[0]
            number += 1

    def close(self) -> None:
        """Closes the reader's files."""
        self._native.close()

    def __enter__(self) -> LogReader:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Consumer:
    """A reader whose place the log keeps under `name`, which has 1 to 64 letters, digits, "_" and
    "-". It takes each durable record at least once, in any process. A new one starts at the first
    record, or with `start="end"` at the next one to be appended; an existing one continues at its
    place. If it cannot continue, it raises varve.Error with the reason "consumer-place", which
    names the command to run."""

    def __init__(self, path: _Path, name: str, *,
                 start: Literal["first", "end"] = "first") -> None:
        if start not in ("first", "end"):
            raise ValueError(f'start must be "first" or "end", not {start!r}')
        self._native = _varve.Consumer(os.fsencode(path), os.fsencode(name), start == "end")

    def read_batch(self, limit: int = 1000, wait: float | None = 0) -> list[NumberedRecord]:
        """The next `limit` records from the place on, as far as the log has them and they fit into
        16 MiB. If there are none, it waits for up to `wait` seconds. Without a `commit`, the next
        call with the same `limit` returns the same records, even if more have been appended."""
        return _batch(functools.partial(self._native.read_batch, _types()), limit, wait)

    def commit(self, last: int | None = None) -> None:
        """Durably moves the place past the last batch, or past its record with the number `last`.
        It needs no disk space."""
        self._native.commit(None if last is None else _number(last))

    def skip_damage(self) -> range:
        """Durably moves the place past damaged records, and returns their numbers."""
        return range(*self._native.skip_damage())

    def place(self) -> int:
        """The number of the next record to take, as of the last call."""
        return self._native.place()

    def remove(self) -> None:
        """Deletes the place, so that the log no longer keeps records for this name."""
        self._native.remove()

    def close(self) -> None:
        """Releases the name, and commits nothing."""
        self._native.close()

    def __enter__(self) -> Consumer:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
