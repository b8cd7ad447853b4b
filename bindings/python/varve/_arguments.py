# SPDX-License-Identifier: MIT OR Apache-2.0
"""Converts the values that callers pass into those of the native module."""

import datetime
import operator
import os
import warnings
from collections.abc import Iterable
from typing import Any

from . import _varve

_EPOCH = datetime.datetime.fromisoformat("1970-01-01T00:00:00+00:00")


def as_list(value: object) -> list[Any]:
    """The elements of an iterable other than text; anything else is a single element."""
    if isinstance(value, Iterable) and not isinstance(value, (str, bytes, os.PathLike)):
        return list(value)
    return [value]


def named_values(keywords: dict[str, Any]) -> dict[str, list[str]]:
    """Keywords under their command-line names. None and False mean that one is not given."""

    def text(value: object) -> str:
        if isinstance(value, (bytes, os.PathLike)):
            return os.fsdecode(value)
        return "1" if value is True else str(value)

    return {
        name.rstrip("_").replace("_", "-"): [text(one) for one in as_list(value)]
        for name, value in keywords.items()
        if value is not None and value is not False
    }


def joined_paths(paths: object) -> str:
    """One path or several as the value of an option. They are read again after a chdir."""
    return "\0".join(os.path.abspath(os.fsdecode(path)) for path in as_list(paths))


def pairs(named: dict[str, list[str]]) -> list[tuple[str, str]]:
    return [(name, value) for name, values in named.items() for value in values]


def microseconds(time: Any) -> int | None:
    """A time as microseconds since 1970. A date is its midnight in UTC."""
    if time is None:
        return None
    if isinstance(time, datetime.datetime):
        if time.tzinfo is None:
            raise ValueError("a time needs a time zone: datetime(..., tzinfo=timezone.utc)")
        return (time - _EPOCH) // datetime.timedelta(microseconds=1)
    textual = isinstance(time, (str, datetime.date)) or type(time).__name__ == "datetime64"
    if isinstance(time, bool) or not (textual or hasattr(time, "__index__")):
        raise TypeError(
            f"a time must be a datetime, a date, text or integer microseconds, not {time!r}"
        )
    value, warning = _varve.parse_time(str(time))
    if warning:
        warnings.warn(warning, stacklevel=4)
    return value


def number_terms(number: Any) -> Any:
    """The values of the filter `number`. As for `seq`, a pair (first, last) is a range."""
    is_span = isinstance(number, range) and number.step == 1
    if not is_span and not (isinstance(number, tuple) and len(number) == 2):
        return number
    first, last = seq_bounds(number)
    if last is not None and last < max(first or 0, 0):
        return []
    return "..".join("" if bound is None else str(max(bound, 0)) for bound in (first, last))


def seq_bounds(seq: Any) -> tuple[int | None, int | None]:
    """The first and last number of a pair, a range or a single number."""
    if seq is None:
        return None, None
    if isinstance(seq, range):
        if seq.step != 1:
            raise ValueError("a range of sequence numbers must have step 1")
        return (seq.start, seq.stop - 1) if seq else (1, 0)
    bounds = as_list(seq) if isinstance(seq, Iterable) else [seq, seq]
    if len(bounds) != 2:
        raise ValueError("seq must be a number, a range or a pair (first, last)")
    first, last = (None if bound is None else operator.index(bound) for bound in bounds)
    return first, last
