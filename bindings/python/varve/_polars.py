# SPDX-License-Identifier: MIT OR Apache-2.0
"""A scan as a Polars lazy frame.

Pushdown only narrows what is read. Polars applies the whole predicate to the rows afterwards, so a
condition that is not recognized here costs time and never changes the result.
"""

import datetime
import io
import json
from collections.abc import Iterator
from typing import Any

import polars
from polars.io.plugins import register_io_source

from . import _varve
from ._arguments import microseconds
from ._scan import Scan

# Polars stops asking for frames once a `head` after a filter is full, so the first ones are small.
_PREVIEW_PARTS = 16
_MIRRORED = {"Eq": "Eq", "Gt": "Lt", "GtEq": "LtEq", "Lt": "Gt", "LtEq": "GtEq"}
# A column, an operator of _MIRRORED or "In", and a value.
_Condition = tuple[str, str, Any]


def _constant(node: Any) -> list[Any]:
    """The values of a serialized expression that names no column; else none."""
    expression = polars.Expr.deserialize(io.StringIO(json.dumps(node)), format="json")
    if expression.meta.root_names():
        return []
    values = polars.select(expression).to_series().to_list()
    return list(values[0] if len(values) == 1 and isinstance(values[0], list) else values)


def _compared(left: Any, operator: str, right: Any) -> Iterator[_Condition]:
    if "Column" in left and len(values := _constant(right)) == 1:
        yield left["Column"], operator, values[0]


def _conditions(node: Any) -> Iterator[_Condition]:
    """Conditions that hold for every row that a serialized predicate accepts."""
    if "BinaryExpr" in node:
        left, operator, right = (node["BinaryExpr"][key] for key in ("left", "op", "right"))
        if operator in ("And", "LogicalAnd"):
            yield from _conditions(left)
            yield from _conditions(right)
        elif operator in _MIRRORED:
            yield from _compared(left, operator, right)
            yield from _compared(right, _MIRRORED[operator], left)
    elif "Function" in node and "Boolean" in node["Function"]["function"]:
        function, inputs = node["Function"]["function"]["Boolean"], node["Function"]["input"]
        if "IsBetween" in function:
            yield from _compared(inputs[0], "GtEq", inputs[1])
            yield from _compared(inputs[0], "LtEq", inputs[2])
        elif "IsIn" in function and "Column" in inputs[0]:
            yield inputs[0]["Column"], "In", _constant(inputs[1])


def _with_filter(scan: Scan, name: str, values: list[Any]) -> Scan:
    filters = scan._request.filters
    if name in filters or not values or not all(isinstance(value, str) for value in values):
        return scan
    try:
        list(scan._with(face="log", limit=0, columns=[], filters={name: values}))
    except _varve.Error:
        return scan  # the format rejects a value, such as a malformed DID
    return scan._with(filters=filters | {name: values})


def _with_condition(scan: Scan, target: str, operator: str, value: Any) -> Scan:
    """`target` is "seq", "time", "uri", "thread" or a filter. All bounds count as inclusive."""
    lower, upper = operator in ("Eq", "Gt", "GtEq"), operator in ("Eq", "Lt", "LtEq")
    if target == "seq":
        if type(value) is int and 0 <= value < 2**64:
            return scan._within(seq=(value if lower else None, value if upper else None))
    elif target == "time":
        if isinstance(value, datetime.datetime) and value.tzinfo is not None:
            time = microseconds(value) or 0
            return scan._within(time=(time if lower else None, time + 1 if upper else None))
    elif operator in ("Eq", "In"):
        values = value if operator == "In" else [value]
        uris = tuple(value for value in values if isinstance(value, str))
        if target == "thread":
            return scan._with(thread_roots=uris)
        if target == "uri":  # it names its account
            scan = scan._with(uris=uris)
            target, values = "did", [str(uri).removeprefix("at://").split("/")[0] for uri in values]
        return _with_filter(scan, target, values)
    return scan


def _with_references(scan: Scan, column: str, operator: str, value: Any) -> Scan:
    """Values of one column are alternatives, so two conditions on it pass the rows of both."""
    values = value if operator == "In" else [value]
    if operator not in ("Eq", "In") or not all(isinstance(one, str) for one in values):
        return scan
    return scan._with(references=(*scan._request.references, *((column, one) for one in values)))


def _with_numbers(scan: Scan, conditions: list[tuple[str, Any]]) -> Scan:
    """Values of one filter are alternatives, so all conditions on `number` become one range."""
    first, last = 0, 2**64 - 1
    for operator, value in conditions:
        values = value if operator == "In" else [value]
        if values and all(type(one) is int and one < 2**64 for one in values):
            first = first if operator in ("Lt", "LtEq") else max(first, min(values))
            last = last if operator in ("Gt", "GtEq") else min(last, max(values))
    last = max(first, last)  # a scan takes no empty range, and Polars rejects the one row
    return _with_filter(scan, "number", [f"{first or ''}..{last}"]) if conditions else scan


def narrowed(scan: Scan, predicate: polars.Expr) -> Scan:
    """A scan that returns at least the rows of `scan` that `predicate` accepts."""
    if scan._request.limit is not None:
        return scan  # the limit counts the rows before the predicate
    try:
        conditions = list(_conditions(json.loads(predicate.meta.serialize(format="json"))))
    except (KeyError, IndexError, TypeError, polars.exceptions.PolarsError):
        return scan  # Polars does not promise a stable form of serialized expressions
    targets = scan._source.native.pushdown(scan._arguments)
    on_number = []
    for column, operator, value in conditions:
        if targets.get(column) == "number":
            on_number.append((operator, value))
        elif targets.get(column) == "reference":
            scan = _with_references(scan, column, operator, value)
        elif column in targets:
            scan = _with_condition(scan, targets[column], operator, value)
    return _with_numbers(scan, on_number)


def _interruptible(frames: Iterator[polars.DataFrame]) -> Iterator[polars.DataFrame]:
    """Polars takes each frame on one of its threads, and ignores Ctrl-C until there are no more."""
    while True:
        _varve.read_for_consumer(True)
        try:
            frame = next(frames, None)
        finally:
            _varve.read_for_consumer(False)
        if frame is None:
            return
        yield frame


def lazy_frame(scan: Scan) -> polars.LazyFrame:
    schema = polars.DataFrame(scan._with(schema_only=True)).schema

    def frames(
        columns: list[str] | None,
        predicate: polars.Expr | None,
        rows: int | None,
        batch_size: int | None,
    ) -> Iterator[polars.DataFrame]:
        wanted = list(schema) if columns is None else columns
        tested = [] if predicate is None else predicate.meta.root_names()
        read = scan._select(list(dict.fromkeys([*wanted, *tested])) or list(schema)[:1])
        if rows is not None:  # the limit applies before the predicate
            limit = read._request.limit
            read = read._with(limit=rows if limit is None else min(rows, limit))
        if predicate is not None:
            read = narrowed(read, predicate)
        # A partition is a single segment, which cannot use the archive's index.
        request = read._request
        is_lookup = request.uris or request.thread_roots or request.references
        in_parts = request.face == "log" and not is_lookup
        parts = read.partitions() if in_parts else [read]
        if predicate is not None and in_parts:
            parts[:1] = parts[0].partitions(_PREVIEW_PARTS)
        for part in parts:
            frame = polars.DataFrame(part)
            frame = frame if predicate is None else frame.filter(predicate)
            yield frame.select(wanted) if wanted else frame

    return register_io_source(lambda *asked: _interruptible(frames(*asked)), schema=schema)
