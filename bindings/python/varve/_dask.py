# SPDX-License-Identifier: MIT OR Apache-2.0
"""A scan as a Dask DataFrame: one task per partition, and for a state a shuffle."""

from __future__ import annotations

import sys
import uuid
from typing import Any

import dask.dataframe
import pandas
import pyarrow
from dask.dataframe.extensions import make_array_nonempty

from . import _fold
from ._damage import DamageWarning, first_loss
from ._scan import Scan


class _NestedType(pandas.ArrowDtype):  # type: ignore[misc]
    """A list or struct type that survives being saved or shuffled.

    Arrow stores `str(dtype)` with each column, and pandas cannot parse that text for its own nested
    types. This one is stored as "object", so any process can read the column."""

    def __str__(self) -> str:
        return "object"

    def __eq__(self, other: object) -> bool:
        return bool(pandas.ArrowDtype.__eq__(pandas.ArrowDtype(self.pyarrow_dtype), other))

    def __hash__(self) -> int:
        return hash(self.name)

    @classmethod
    def construct_array_type(cls) -> type[_NestedArray]:
        return _NestedArray

    def _get_common_dtype(self, dtypes: list[Any]) -> Any:
        """After a shuffle, Dask asks for the common type of this one and of `object`."""
        if all(self == one or pandas.api.types.is_object_dtype(one) for one in dtypes):
            return self
        return super()._get_common_dtype(dtypes)


class _NestedArray(pandas.arrays.ArrowExtensionArray):  # type: ignore[misc]
    @property
    def dtype(self) -> pandas.ArrowDtype:
        return _arrow_backed(super().dtype.pyarrow_dtype)


make_array_nonempty.register(_NestedType, lambda dtype: pandas.array([None, None], dtype))


def _arrow_backed(arrow_type: pyarrow.DataType) -> pandas.ArrowDtype:
    is_nested = pyarrow.types.is_nested(arrow_type)
    return _NestedType(arrow_type) if is_nested else pandas.ArrowDtype(arrow_type)


def _pandas_type(arrow_type: pyarrow.DataType) -> Any:
    """Types that do not depend on whether a partition has nulls, and that keep bytes as bytes."""
    if pyarrow.types.is_timestamp(arrow_type):
        return None
    if pyarrow.types.is_string(arrow_type):
        return pandas.StringDtype("pyarrow")
    return _arrow_backed(arrow_type)


def _frame(table: pyarrow.Table) -> pandas.DataFrame:
    return table.to_pandas(types_mapper=_pandas_type, use_threads=False, ignore_metadata=True)


def _meta(scan: Scan) -> pandas.DataFrame:
    return _frame(pyarrow.table(scan._with(schema_only=True)))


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
