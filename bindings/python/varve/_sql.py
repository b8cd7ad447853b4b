# SPDX-License-Identifier: MIT OR Apache-2.0
"""SQL over a store: one statement, or the extensions for a connection of the caller's own."""

from __future__ import annotations

import dataclasses
import json
import os
import warnings
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Literal

from . import _damage, _varve
from ._arguments import as_list, named_values
from ._scan import Scan

if TYPE_CHECKING:
    import pandas

_PACKAGE = os.path.dirname(os.path.abspath(__file__))
_EXTENSIONS = {"sqlite": "varve_sqlite.so", "duckdb": "varve.duckdb_extension"}
_PANDAS_TYPES: dict[type, str] = {int: "Int64", float: "Float64", str: "string"}


@dataclasses.dataclass(frozen=True, repr=False)
class SqlResult:
    """The result of `Store.sql`. Iterate for dicts. `rows` has the same values as tuples, in the
    order of `columns`, where a repeated name has a number ("seq:2", or "seq_1" with DuckDB). A
    value is None, an int, a float, a str or bytes. DuckDB gives times, and integers beyond 64
    signed bits, as text. `findings` lists what the scans found, as dicts."""

    columns: list[str]
    rows: list[tuple[Any, ...]]
    findings: list[dict[str, Any]]

    def __iter__(self) -> Iterator[dict[str, Any]]:
        return (dict(zip(self.columns, row)) for row in self.rows)

    def __len__(self) -> int:
        return len(self.rows)

    def __repr__(self) -> str:
        return f"<varve.SqlResult rows={len(self)}, columns={self.columns}>"

    def to_pandas(self) -> pandas.DataFrame:
        """The rows as a pandas DataFrame. Integers stay exact where values are missing."""
        import pandas

        columns = {}
        for index, name in enumerate(self.columns):
            values = [row[index] for row in self.rows]
            types = {_PANDAS_TYPES.get(type(one), "object") for one in values if one is not None}
            columns[name] = pandas.Series(values, dtype=types.pop() if len(types) == 1 else object)
        return pandas.DataFrame(columns)


def _check_engine(engine: str) -> None:
    if engine not in _EXTENSIONS:
        raise ValueError(f"engine must be 'sqlite' or 'duckdb', not {engine!r}")


def extension_path(engine: Literal["sqlite", "duckdb"]) -> str:
    """The path of Varve's extension for "sqlite" or "duckdb", for a connection's `load_extension`.
    Raises FileNotFoundError if the package was built without it."""
    _check_engine(engine)
    path = os.path.join(_PACKAGE, "lib", "varve", _EXTENSIONS[engine])
    if not os.path.exists(path):
        raise FileNotFoundError(f"{path}: this build lacks the extension; `pip install .` adds it")
    return path


def run(
    scan: Scan,
    statement: str,
    engine: str,
    allow_read: object,
    memory_bytes: int | None,
    options: dict[str, Any],
) -> SqlResult:
    """Runs a statement on the store of `scan`, with its settings."""
    _check_engine(engine)
    readable = [os.fsencode(path) for path in as_list(allow_read)]
    if readable and engine != "duckdb":
        raise ValueError("allow_read applies only to engine='duckdb'")
    if memory_bytes is not None and engine != "duckdb":
        raise ValueError("duckdb_memory_bytes applies only to engine='duckdb'")
    if "\0" in statement:  # both engines would ignore the rest
        raise ValueError("the statement contains a null character")
    store, named = scan._source.native, named_values(options)
    if unknown := named.keys() - _varve.format_options(store.format()):
        raise TypeError(f"{store.format()} has no option {min(unknown)!r}; filter rows with WHERE")
    found = _varve.Findings()
    duckdb = os.fsencode(_PACKAGE) if engine == "duckdb" else None
    arguments = scan._with(filters=named)._arguments
    columns, rows, doubts = store.sql(statement, arguments, duckdb, readable, memory_bytes, found)
    for text in doubts:
        warnings.warn(text, stacklevel=3)
    findings = json.loads(found.json())
    _damage.report(scan._source.path, findings, scan._request.strict)
    return SqlResult(columns, rows, findings)
