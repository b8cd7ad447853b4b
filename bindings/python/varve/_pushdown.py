# SPDX-License-Identifier: MIT OR Apache-2.0
"""Narrows a scan by the conditions of a query engine.

The engine still applies its whole predicate to the rows, so a condition that is not recognized
here costs time and never changes the result.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from typing import Any

from . import _varve
from ._arguments import microseconds
from ._scan import Scan

# A column; "Eq", "Gt", "GtEq", "Lt", "LtEq" or "In"; and a value, or for "In" a list of them.
Condition = tuple[str, str, Any]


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
    """`target` is "seq", "time" or the name of a filter. All bounds are taken as inclusive."""
    lower, upper = operator in ("Eq", "Gt", "GtEq"), operator in ("Eq", "Lt", "LtEq")
    if target == "seq":
        if type(value) is int and 0 <= value < 2**64:
            return scan._within(seq=(value if lower else None, value if upper else None))
    elif target == "time":
        if isinstance(value, datetime.datetime) and value.tzinfo is not None:
            time = microseconds(value) or 0
            return scan._within(time=(time if lower else None, time + 1 if upper else None))
    elif operator in ("Eq", "In"):
        return _with_filter(scan, target, value if operator == "In" else [value])
    return scan


def with_conditions(scan: Scan, conditions: Iterable[Condition]) -> Scan:
    """A scan that returns at least the rows of `scan` that meet all the conditions."""
    if scan._request.limit is not None:
        return scan  # the limit counts the rows before the conditions
    targets = scan._source.native.pushdown(scan._arguments)
    for column, operator, value in conditions:
        if column in targets:
            scan = _with_condition(scan, targets[column], operator, value)
    return scan
