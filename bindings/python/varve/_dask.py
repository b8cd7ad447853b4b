# SPDX-License-Identifier: MIT OR Apache-2.0
"""A scan as a Dask DataFrame: one task per partition."""

from __future__ import annotations

import sys
import uuid
from typing import Any

import dask.dataframe
import pandas
import pyarrow

from ._damage import DamageWarning, first_loss
from ._scan import Scan


def _pandas_type(arrow_type: pyarrow.DataType) -> Any:
    """Types that do not depend on whether a partition has nulls, and that keep bytes as bytes."""
    if pyarrow.types.is_timestamp(arrow_type):
        return None
    if pyarrow.types.is_string(arrow_type):
        return pandas.StringDtype("pyarrow")
    return pandas.ArrowDtype(arrow_type)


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
    return table.to_pandas(types_mapper=_pandas_type, use_threads=False)[wanted]


def data_frame(scan: Scan, count: int | None) -> dask.dataframe.DataFrame:
    meta = pyarrow.table(scan._with(schema_only=True)).to_pandas(types_mapper=_pandas_type)
    return dask.dataframe.from_map(
        _read,
        scan.partitions(count),
        meta=meta,
        label="read-varve",
        names=list(meta.columns),
        run=uuid.uuid4().hex,
    )
