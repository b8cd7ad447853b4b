# SPDX-License-Identifier: MIT OR Apache-2.0
"""A data source for PySpark 4.

    spark.dataSource.register(varve.spark.VarveDataSource)
    spark.read.format("varve").option("collection", "app.bsky.feed.post").load("archive")

The options are the keywords of `Store.scan` as text, with commas between several values and
`seq` as FIRST..LAST, and `partitions`, the count of `Scan.partitions`. `strict` is true by default.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pyarrow
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import StructType

from . import Scan, Store

_SIGNED = {
    pyarrow.uint8(): pyarrow.int16(),
    pyarrow.uint16(): pyarrow.int32(),
    pyarrow.uint32(): pyarrow.int64(),
    pyarrow.uint64(): pyarrow.int64(),
}


def _signed(fields: Any) -> list[pyarrow.Field]:
    """Spark has no unsigned integers. A value above 2^63 - 1 fails the cast."""
    return [
        field.with_type(
            pyarrow.struct(_signed(field.type))
            if pyarrow.types.is_struct(field.type)
            else _SIGNED.get(field.type, field.type)
        )
        for field in fields
    ]


def _flag(name: str, text: str) -> bool:
    if text.lower() not in ("true", "false"):
        raise ValueError(f"the option {name} must be true or false, not {text!r}")
    return text.lower() == "true"


def _scan(options: dict[str, str]) -> Scan:
    arguments: dict[str, Any] = {}
    opening: dict[str, Any] = {}
    for key, text in options.items():
        name = key.replace("-", "_")
        if name in ("path", "format") or name.endswith("_file"):
            opening[name] = text
        elif name in ("strict", "partial", "reverse"):
            arguments[name] = _flag(name, text)
        elif name in ("limit", "threads"):
            arguments[name] = int(text)
        elif name == "seq":
            bounds = [int(bound) if bound else None for bound in text.split("..")]
            arguments[name] = bounds * 2 if len(bounds) == 1 else bounds
        elif name in ("face", "since", "until"):
            arguments[name] = text
        elif name != "partitions":
            arguments[name] = text.split(",") if text else []
    if "path" not in opening:
        raise ValueError("pass the path or address of one store to load()")
    return Store(**opening).scan(**arguments)._for_workers(arguments.get("strict", True))


class _Reader(DataSourceReader):  # type: ignore[misc]
    def __init__(self, scan: Scan, count: int | None) -> None:
        self.scan, self.count = scan, count

    def partitions(self) -> list[InputPartition]:
        return [InputPartition(part) for part in self.scan.partitions(self.count)]

    def read(self, partition: InputPartition) -> Iterator[pyarrow.RecordBatch]:
        with pyarrow.RecordBatchReader.from_stream(partition.value) as batches:
            schema = pyarrow.schema(_signed(batches.schema))
            for batch in batches:
                yield batch.cast(schema)


class VarveDataSource(DataSource):  # type: ignore[misc]
    @classmethod
    def name(cls) -> str:
        return "varve"

    def schema(self) -> StructType:
        empty = pyarrow.table(_scan(self.options)._with(schema_only=True))
        return from_arrow_schema(pyarrow.schema(_signed(empty.schema)))

    def reader(self, schema: StructType) -> _Reader:
        count = self.options.get("partitions")
        return _Reader(_scan(self.options)._select(schema.names), int(count) if count else None)
