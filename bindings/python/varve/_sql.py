# SPDX-License-Identifier: MIT OR Apache-2.0
"""SQL over a store: one statement, or the extensions for a connection of the caller's own."""

import dataclasses
import datetime
import json
import numbers
import os
import warnings
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Literal

from . import _damage, _varve
from ._arguments import as_list, microseconds, named_values
from ._scan import Scan

# Annotations quote these names, so that inspect.signature needs none of the libraries.
# ruff: noqa: UP037
if TYPE_CHECKING:
    import pandas
    import polars
    import pyarrow

_PACKAGE = os.path.dirname(os.path.abspath(__file__))
_EXTENSIONS = {"sqlite": "varve_sqlite.so", "duckdb": "varve.duckdb_extension"}


@dataclasses.dataclass(frozen=True, repr=False)
class SqlResult:
    """The result of `Store.sql`. Iterate for dicts. `rows` has the same values as tuples, in the
    order of `columns`, where a repeated name has a number ("seq:2", or "seq_1" with DuckDB). A
    value is None, an int, a float, a str or bytes. DuckDB gives times, and integers beyond 64
    signed bits, as text. `findings` lists what the scans found, as dicts. As an Arrow stream,
    the result has times, lists and booleans."""

    columns: list[str]
    rows: list[tuple[Any, ...]]
    findings: list[dict[str, Any]]

    def __iter__(self) -> Iterator[dict[str, Any]]:
        return (dict(zip(self.columns, row, strict=True)) for row in self.rows)

    def __len__(self) -> int:
        return len(self.rows)

    def __repr__(self) -> str:
        return f"<varve.SqlResult rows={len(self)}, columns={self.columns}>"

    def __arrow_c_stream__(self, requested_schema: object | None = None) -> object:
        return _varve.Store.result_stream(self.columns, self.rows, vars(self).get("_types", []))

    def to_arrow(self) -> "pyarrow.Table":
        """The rows as a pyarrow Table."""
        import pyarrow

        return pyarrow.table(self)

    def to_polars(self) -> "polars.DataFrame":
        """The rows as a Polars DataFrame."""
        import polars

        return polars.DataFrame(self)

    def to_pandas(self, *, typed: bool = True) -> "pandas.DataFrame":
        """The rows as a pandas DataFrame, with the types of a scan's frame. It needs pyarrow.
        `typed` has no effect."""
        from ._pandas import to_frame

        return to_frame(self.to_arrow())


def _parameter(value: Any) -> object:
    """The value as the native module takes it, where a time is a tuple of its microseconds."""
    if isinstance(value, datetime.date) or type(value).__name__ == "datetime64":
        return (microseconds(value),)
    if value is None or isinstance(value, str):
        return value
    if type(value).__name__ in ("bool", "bool_"):  # NumPy's too
        return bool(value)
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    if isinstance(value, numbers.Integral):
        if not -(2**63) <= int(value) < 2**63:
            raise OverflowError(f"the parameter {value} exceeds 64 signed bits; pass it as text")
        return int(value)
    if isinstance(value, numbers.Real):
        return float(value)
    if isinstance(value, Iterable) and not isinstance(value, Mapping):
        return [_parameter(element) for element in value]
    raise TypeError(f"a parameter cannot be of the type {type(value).__name__}")


def _named_parameters(given: Any) -> dict[str, object]:
    if isinstance(given, (str, bytes)) or not isinstance(given, Iterable):
        raise TypeError("parameters must be a sequence or a mapping, such as [value]")
    pairs = given.items() if isinstance(given, Mapping) else enumerate(given, 1)
    return {str(name): _parameter(value) for name, value in pairs}


def _check_engine(engine: str) -> None:
    if engine not in _EXTENSIONS:
        raise ValueError(f"engine must be 'sqlite' or 'duckdb', not {engine!r}")


def extension_path(engine: Literal["sqlite", "duckdb"]) -> str:
    """The path of Varve's extension for "sqlite" or "duckdb", for a connection's `load_extension`.
    Raises FileNotFoundError if the package was built without it."""
    _check_engine(engine)
    path = os.path.join(_PACKAGE, "lib", "varve", _EXTENSIONS[engine])
    if not os.path.exists(path):
        raise FileNotFoundError(
            f"{path}: this build lacks the extension; `pip install .` adds it, unless "
            "VARVE_COMPONENTS leaves out the product `feed`")
    return path


def run(
    scan: Scan,
    statement: str,
    parameters: object,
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
    values = _named_parameters(() if parameters is None else parameters)
    columns, rows, doubts, types = store.sql(
        statement, values, arguments, duckdb, readable, memory_bytes, found
    )
    for text in dict.fromkeys(doubts):
        warnings.warn(text, stacklevel=3)
    findings = json.loads(found.json())
    _damage.report(scan._source.path, findings, scan._request.strict)
    if scan._request.strict:
        _damage.warn_of_early_end(findings)
    result = SqlResult(columns, rows, findings)
    vars(result)["_types"] = types  # not a field, because programs unpack those
    return result
