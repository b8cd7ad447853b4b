# SPDX-License-Identifier: MIT OR Apache-2.0
"""A log as it grows, in batches that each end at a cursor."""

import dataclasses
import json
import warnings
from collections.abc import Generator, Iterator
from typing import Any

from . import _arguments, _damage, _varve
from ._scan import Scan

_MAX_IDLE_SECONDS = 10**9


@dataclasses.dataclass(frozen=True)
class Batch:
    """Consecutive rows of a log, and the `cursor` at which `Store.follow` continues after them. A
    batch has no rows if only the cursor has moved."""

    rows: list[dict[str, Any]] = dataclasses.field(repr=False)
    cursor: str

    def __iter__(self) -> Iterator[dict[str, Any]]:
        return iter(self.rows)

    def __len__(self) -> int:
        return len(self.rows)


def _changes(scan: Scan, tables: list[str]) -> tuple[Scan, list[str]]:
    """The log to follow for a scan, and the tables of the change feed if it needs that. Otherwise a
    live table is followed by its own log, with the rows that end its records."""
    request, source = scan._request, scan._source
    if b"://" in source.path:
        raise ValueError("a remote archive cannot be followed; follow a `varve mirror` of it")
    if not tables and request.face == "state" and source.table in (None, "accounts"):
        raise ValueError("only the log and tables of records, such as posts, can be followed")
    refused = {
        "columns without a table": request.columns and not source.table,
        "reverse": request.reverse,
        "partial": request.partial,
        "active_only without a live table": scan._hides() and request.face == "log",
        "a filter without values": scan._arguments.empty_filters,
    }
    for name, given in refused.items():
        if given:
            raise ValueError(f"follow does not take {name}")
    if tables or scan._hides():
        options = [pair for pair in source.options if pair[0] != "table"]
        whole = Scan(dataclasses.replace(source, options=options), request)
        return whole._with(face="log"), tables or [str(source.table)]
    if request.columns:
        scan = scan._with(columns=["uri", *request.columns])
    if request.face == "state":
        scan = scan._with(face="log", filters=request.filters | {"with-deletes": ["1"]})
    return scan, []


def _next(following: _varve.Following, scan: Scan) -> Batch | None:
    found = _varve.Findings()
    taken = following.next(found)
    findings = json.loads(found.json())
    _damage.report(scan._source.path, findings, scan._request.strict)
    for finding in findings:
        if finding["severity"] == "warning" and finding["code"] != "unused-option":
            category = _damage.DamageWarning if finding["code"] == "gap" else UserWarning
            text = f"{scan._source.shown_path()}: {finding['message']}"
            warnings.warn(text, category, stacklevel=3)
    if taken is None:
        return None
    lines, cursor = taken
    return Batch([json.loads(line) for line in lines.splitlines()], cursor)


def follow(
    scan: Scan,
    several: list[str],
    cursor: str | None,
    start: Any,
    idle_exit: float | None,
    allow_gap: bool,
) -> Generator[Batch]:
    """`several` names the tables if the caller gave a list; `scan` is then that of the first."""
    scan, tables = _changes(scan, several)
    source, from_end, time = scan._source, start == "now", None
    if hasattr(start, "__index__") and "from" in _varve.format_options(source.format):
        scan = scan._with(filters=scan._request.filters | {"from": [str(start)]})
    elif hasattr(start, "__index__"):
        scan = scan._within(seq=(start, None))
    elif not from_end:
        time = _arguments.microseconds(start)
    idle_us = None if idle_exit is None else int(min(idle_exit, _MAX_IDLE_SECONDS) * 10**6)
    store = source.path, source.format, source.max_memory_bytes, source.options
    place = cursor, from_end, time
    feed = tables, bool(several)
    following = _varve.Following(*store, scan._arguments, *place, idle_us, allow_gap, *feed)
    # "now" is the time of this call: the first batch is empty, and has the cursor of the log's end.
    first = _next(following, scan) if from_end and cursor is None else None

    def batches() -> Generator[Batch]:
        try:
            if first is not None:
                yield first
            while (batch := _next(following, scan)) is not None:
                yield batch
        finally:
            following.close()

    return batches()
