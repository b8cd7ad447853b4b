# SPDX-License-Identifier: MIT OR Apache-2.0
"""A scan as a Polars lazy frame."""

from __future__ import annotations

import io
import json
from collections.abc import Iterator
from typing import Any

import polars
from polars.io.plugins import register_io_source

from ._pushdown import Condition, with_conditions
from ._scan import Scan

_MIRRORED = {"Eq": "Eq", "Gt": "Lt", "GtEq": "LtEq", "Lt": "Gt", "LtEq": "GtEq"}


def _constant(node: Any) -> list[Any]:
    """The values of a serialized expression that names no column; else none."""
    expression = polars.Expr.deserialize(io.StringIO(json.dumps(node)), format="json")
    if expression.meta.root_names():
        return []
    values = polars.select(expression).to_series().to_list()
    return list(values[0] if len(values) == 1 and isinstance(values[0], list) else values)


def _compared(left: Any, operator: str, right: Any) -> Iterator[Condition]:
    if "Column" in left and len(values := _constant(right)) == 1:
        yield left["Column"], operator, values[0]


def _conditions(node: Any) -> Iterator[Condition]:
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


def narrowed(scan: Scan, predicate: polars.Expr) -> Scan:
    """A scan that returns at least the rows of `scan` that `predicate` accepts."""
    try:
        conditions = list(_conditions(json.loads(predicate.meta.serialize(format="json"))))
    except (KeyError, IndexError, TypeError, polars.exceptions.PolarsError):
        return scan  # Polars does not promise a stable form of serialized expressions
    return with_conditions(scan, conditions)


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
        for part in read.partitions() if read._request.face == "log" else [read]:
            frame = polars.DataFrame(part)
            frame = frame if predicate is None else frame.filter(predicate)
            yield frame.select(wanted) if wanted else frame

    return register_io_source(frames, schema=schema)
