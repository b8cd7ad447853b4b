# SPDX-License-Identifier: MIT OR Apache-2.0
"""A scan as a Dask DataFrame: one task per partition, and for a state a shuffle."""

from __future__ import annotations

import sys
import uuid
from typing import Any, ClassVar

import dask.dataframe
import pandas
import pyarrow

from . import _fold
from ._damage import DamageWarning, first_loss
from ._scan import Scan


@pandas.api.extensions.register_extension_dtype
class _NestedTypes(pandas.api.extensions.ExtensionDtype):  # type: ignore[misc]
    """Dask's shuffle passes frames through Arrow, which stores each column's type by name. pandas
    cannot parse the names of its own struct and list types, so this class looks them up."""

    name = "varve-nested"
    known: ClassVar[dict[str, pandas.ArrowDtype]] = {}

    @classmethod
    def construct_from_string(cls, string: str) -> pandas.ArrowDtype:
        if string not in cls.known:
            raise TypeError(f"not a nested column of a scan: {string}")
        return cls.known[string]


class _NestedNote(str):
    """Makes the types known in each process that unpickles it. A frame's metadata carries one,
    because a worker may receive shuffled rows without having read any."""

    types: list[pandas.ArrowDtype]

    def __new__(cls, types: list[pandas.ArrowDtype]) -> _NestedNote:
        note = super().__new__(cls, "nested columns")
        note.types = types
        _NestedTypes.known.update((str(one), one) for one in types)
        return note

    def __reduce__(self) -> tuple[Any, ...]:
        return _NestedNote, (self.types,)


def _pandas_type(arrow_type: pyarrow.DataType) -> Any:
    """Types that do not depend on whether a partition has nulls, and that keep bytes as bytes."""
    if pyarrow.types.is_timestamp(arrow_type):
        return None
    if pyarrow.types.is_string(arrow_type):
        return pandas.StringDtype("pyarrow")
    pandas_type = pandas.ArrowDtype(arrow_type)
    if pyarrow.types.is_nested(arrow_type):
        _NestedNote([pandas_type])
    return pandas_type


def _frame(table: pyarrow.Table) -> pandas.DataFrame:
    return table.to_pandas(types_mapper=_pandas_type, use_threads=False, ignore_metadata=True)


def _meta(scan: Scan) -> pandas.DataFrame:
    meta = _frame(pyarrow.table(scan._with(schema_only=True)))
    if nested := [one for one in meta.dtypes if str(one) in _NestedTypes.known]:
        meta.attrs["varve"] = _NestedNote(nested)
    return meta


def _read(scan: Scan, names: list[str], run: str, columns: list[str] | None = None) -> Any:
    """Dask passes the `columns` that a query needs. `run` keeps it from reusing an earlier result
    for a store that has grown."""
    wanted = names if columns is None else list(columns)
    scan = scan._select(wanted or names[:1])
    table = pyarrow.table(scan)
    loss = first_loss(scan._source.path, scan.findings)
    if loss is not None and "distributed" in sys.modules:
        distributed = sys.modules["distributed"]
        try:
            distributed.get_worker()
        except ValueError:
            pass  # this is the caller's process, which has seen the warning
        else:
            distributed.warn(str(loss), DamageWarning)
    return _frame(table)[wanted]


def _read_changes(part: _fold.Part, run: str) -> pandas.DataFrame:
    return _frame(part.read())


def _finish_fold(changes: pandas.DataFrame, fold: _fold.Fold) -> pandas.DataFrame:
    table = pyarrow.Table.from_pandas(changes, fold.schema(), preserve_index=False, nthreads=1)
    return _frame(fold.finish(table))


def data_frame(scan: Scan, count: int | None) -> dask.dataframe.DataFrame:
    meta, run = _meta(scan), uuid.uuid4().hex
    fold = _fold.Fold.of(scan)
    if fold is None:
        parts, names = scan.partitions(count), list(meta.columns)
        return dask.dataframe.from_map(
            _read, parts, meta=meta, label="read-varve", names=names, run=run
        )
    changes = dask.dataframe.from_map(
        _read_changes, fold.parts(count), meta=_meta(fold.changes), label="read-varve", run=run
    )
    accounts = changes.shuffle("did", ignore_index=True, npartitions=count)
    return accounts.map_partitions(_finish_fold, fold, meta=meta)
