# SPDX-License-Identifier: MIT OR Apache-2.0
"""Arrow tables as pandas frames, for `to_pandas` and for Dask's partitions."""

from typing import Any

import pandas
import pyarrow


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


def _arrow_backed(arrow_type: pyarrow.DataType) -> pandas.ArrowDtype:
    is_nested = pyarrow.types.is_nested(arrow_type)
    return _NestedType(arrow_type) if is_nested else pandas.ArrowDtype(arrow_type)


def _pandas_type(arrow_type: pyarrow.DataType) -> Any:
    """Types that do not depend on whether a partition has nulls, and that keep bytes as bytes."""
    if pyarrow.types.is_timestamp(arrow_type) or pyarrow.types.is_dictionary(arrow_type):
        return None
    if pyarrow.types.is_string(arrow_type):
        return pandas.StringDtype("pyarrow")
    return _arrow_backed(arrow_type)


def to_frame(table: pyarrow.Table) -> pandas.DataFrame:
    return table.to_pandas(types_mapper=_pandas_type, use_threads=False, ignore_metadata=True)
