# SPDX-License-Identifier: MIT OR Apache-2.0
"""An arena as a write-ahead log of raw bytes."""
import functools
import math
import operator
import os
import time
import warnings
from collections.abc import Callable, Iterable, Iterator
from typing import Literal, NamedTuple

from . import _varve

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


class NumberedRecord(NamedTuple):
    """A verified payload, its number, which survives drops, and its position, which does not."""

    number: int
    position: Position
    payload: bytes


def _copies(payloads: Iterable[bytes]) -> list[bytes]:
    try:
        return [bytes(memoryview(payload)) for payload in payloads]
    except TypeError as error:
        raise TypeError(f"{error}; a record is bytes, such as text.encode(), and a batch is a "
                        "list of records") from error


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


def _batch(read: Callable[[int, int], list[tuple[int, tuple[int, int], bytes]]], limit: int,
           wait: float | None) -> list[NumberedRecord]:
    if operator.index(limit) < 1:
        raise ValueError(f"a batch must allow at least one record, not {limit}")
    found = _wait_for(lambda wait_ms: read(limit, wait_ms) or None, wait)
    return [NumberedRecord(number, Position(*position), payload)
            for number, position, payload in found or ()]


def _record(found: tuple[tuple[int, int], tuple[int, int], bytes]) -> Record:
    return Record(Position(*found[0]), Position(*found[1]), found[2])


class Log:
    """The writer of any arena, with every setting; for an ordinary log, use `varve.open_log`. It
    takes the lock and recovers the log.
    Threads may share it. `key_file` is the master key of an encrypted store,
    if that is not the store's own master.key.

    `standalone` is the choice for a log that only Varve uses. It implies `keep_valid_prefix`,
    `lazy_drop`, `without_holes` and durable readers, and the log stores it.
    With `keep_valid_prefix`, a log restarts after a power failure: it keeps its valid records under
    their numbers and saves the rest in lost+found, unless that is known to have been durable.
    `segment_bytes` bounds what a drop or truncation copies (default: 4 to 12 MiB; 0: no bound).
    With `lazy_drop`, a drop only notes the first record, and removes whole segments later.
    `without_holes` makes each segment's file 4 to 12 MiB long, for tools such as plain tar."""

    def __init__(self, path: _Path, key_file: _Path | None = None, *,
                 keep_valid_prefix: bool = False, segment_bytes: int | None = None,
                 lazy_drop: bool = False, without_holes: bool = False,
                 standalone: bool = False) -> None:
        self._native = _varve.Log(os.fsencode(path), os.fsencode(key_file or ""), False,
                                  keep_valid_prefix, segment_bytes, lazy_drop, without_holes,
                                  standalone)
        self._warn()

    @classmethod
    def open_or_create(cls, path: _Path, *, keep_valid_prefix: bool = False,
                       segment_bytes: int | None = None, lazy_drop: bool = False,
                       without_holes: bool = False, standalone: bool = False) -> Log:
        """Opens a log, and first creates it if `path` is missing or an empty directory."""
        log = cls.__new__(cls)
        log._native = _varve.Log(os.fsencode(path), b"", True, keep_valid_prefix, segment_bytes,
                                 lazy_drop, without_holes, standalone)
        log._warn()
        return log

    def _warn(self) -> None:
        if warning := self._native.warning():
            warnings.warn(os.fsdecode(warning), stacklevel=3)

    def append(self, payload: bytes, sync: bool = True) -> Position:
        """Appends one record of 1 to 52,428,800 bytes; with `sync` it is durable on return."""
        return self.append_all([payload], sync)[0]

    def append_all(self, payloads: Iterable[bytes], sync: bool = True) -> list[Position]:
        """Appends consecutive records with one write and at most one sync. A batch is not atomic:
        a crash may keep its first records only."""
        return [Position(*pair) for pair in self._native.append_all(_copies(payloads), sync)]

    def append_numbered(self, payloads: Iterable[bytes], sync: bool = True) -> range:
        """As `append_all`, but returns the numbers of the records."""
        copies = _copies(payloads)
        first = self._native.append_numbered(copies, sync)
        return range(first, first + len(copies))

    def numbers(self) -> range:
        """The numbers of the log's records; `stop` is that of the next one."""
        return range(*self._native.numbers())

    def sync(self) -> None:
        """Makes all appended records durable."""
        self._native.sync()

    def end(self) -> Position:
        """The position after the last record."""
        return Position(*self._native.end())

    def drop_before(self, position: Position) -> Position:
        """Drops the earlier records atomically. The others get new positions;
        returns that of the first."""
        return Position(*self._native.drop_before(position))

    def drop_before_number(self, number: int) -> None:
        """Drops the earlier records atomically. The others keep their numbers."""
        self._native.drop_before_number(_number(number))

    def drop_consumed(self) -> int:
        """Drops the records that every `Consumer` has committed, and returns their count. It drops
        none if there is no consumer, and warns and drops none if a place is unusable."""
        dropped, obstacle = self._native.drop_consumed()
        if obstacle:
            warnings.warn(os.fsdecode(obstacle), stacklevel=2)
        return dropped

    def truncate_after(self, number: int) -> None:
        """Removes the later records atomically. The next record gets `number + 1`."""
        self._native.truncate_after(_number(number))

    def restart_at(self, number: int) -> None:
        """Removes all records atomically. The next record gets `number`."""
        self._native.restart_at(_number(number))

    def close(self) -> None:
        """Syncs and releases the lock."""
        self._native.close()

    def __enter__(self) -> Log:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


def _position(position: Position) -> Position:
    if isinstance(position, int):
        raise TypeError("this call takes a Position; for a number, use read_number or "
                        "numbered_records")
    return position


class LogReader:
    """Reads an arena by position or number, without a lock, while any process writes. With
    `durable`, it returns a record only once that is on disk, and syncs it if the writer has not."""

    def __init__(self, path: _Path, key_file: _Path | None = None, *,
                 durable: bool = False) -> None:
        self._native = _varve.LogReader(os.fsencode(path), os.fsencode(key_file or ""), durable)

    def first(self) -> Position:
        """The position at which the log starts."""
        return Position(*self._native.first())

    def read(self, position: Position) -> Record:
        """The record at `position`, without a scan."""
        return _record(self._native.record(_position(position), None))

    def records(self, start: Position | None = None, wait: float | None = 0) -> Iterator[Record]:
        """Yields the records from `start` on, and stops once none has arrived for `wait` seconds.
        With `wait=None` it never stops."""
        position = self.first() if start is None else _position(start)
        while found := _wait_for(functools.partial(self._next, position), wait):
            yield found
            position = found.next

    def _next(self, position: Position, wait_ms: int) -> Record | None:
        found = self._native.record(position, wait_ms)
        return None if found is None else _record(found)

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
        return _batch(functools.partial(self._native.numbered, _number(number)), limit, wait)

    def skip_damage(self, number: int) -> int:
        """The first number from this one on whose record is not damaged. Raises varve.Error if the
        damage hides how many records are lost; the log then needs a repair."""
        return self._native.skip_damage(_number(number))

    def numbered_records(self, start: int | None = None,
                         wait: float | None = 0) -> Iterator[NumberedRecord]:
        """As `records`, from a number on. It continues across drops."""
        number = self.first_number() if start is None else start
        while record := self.read_number(number, wait):
            yield record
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
        return _batch(self._native.read_batch, limit, wait)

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
