# SPDX-License-Identifier: MIT OR Apache-2.0
"""A scan as a Dask DataFrame: one task per partition, and for a state a shuffle."""

import sys
import uuid
from typing import Any

import dask.dataframe
import pandas
import pyarrow
from dask.dataframe.extensions import make_array_nonempty

from . import _fold
from ._damage import DamageWarning, first_loss
from ._pandas import _NestedArray, _NestedType, to_frame  # noqa: F401 (older pickles name both)
from ._scan import Scan

make_array_nonempty.register(_NestedType, lambda dtype: pandas.array([None, None], dtype))


def _meta(scan: Scan) -> pandas.DataFrame:
    return to_frame(pyarrow.table(scan._with(schema_only=True)))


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
    return to_frame(table)[wanted]


def _read_changes(part: _fold.Part, run: str) -> pandas.DataFrame:
    return to_frame(part.read())


def _finish_fold(changes: pandas.DataFrame, fold: _fold.Fold) -> pandas.DataFrame:
    table = pyarrow.Table.from_pandas(changes, fold.schema(), preserve_index=False, nthreads=1)
    return to_frame(fold.finish(table))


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
