# SPDX-License-Identifier: MIT OR Apache-2.0
"""A data source for PySpark 4.

    varve.spark.load(spark, "archive", table="posts", did="did:plc:abc")

The options are the keywords of `Store.scan` as text, with commas between several values and
`seq` as FIRST..LAST; `table` and `lexicon`, as in `Store.table`; and `partitions`, the count of
`Scan.partitions`. `strict=False` makes a scan of a log partial.

`spark.dataSource.register(VarveDataSource)` offers the same as the format "varve", but a data
source alone cannot shuffle.

The readers do not implement `pushFilters`. Spark 4.3 keeps the pushed filters of one query with the
DataFrame, and a later query without filters then silently lacks rows.
"""

from collections.abc import Iterator
from typing import Any

import pyarrow
from pyspark.sql import DataFrame, SparkSession, Window, functions
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import StructType

from . import Scan, Store, _arguments, _fold, _varve, formats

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


def _is_flag(name: str) -> bool:
    option = name.replace("_", "-")
    of_format = any(_varve.format_options(one).get(option) is False for one in formats())
    return of_format or name in ("strict", "partial", "reverse")


def _flag(name: str, text: str) -> bool:
    if text.lower() not in ("true", "false", "1", "0"):
        raise ValueError(f"the option {name} must be true or false, not {text!r}")
    return text.lower() in ("true", "1")


def _scan(options: dict[str, str]) -> Scan:
    arguments: dict[str, Any] = {}
    opening: dict[str, Any] = {}
    for key, text in options.items():
        name = key.replace("-", "_")
        if name in ("path", "format", "lexicon") or name.endswith("_file"):
            opening[name] = text
        elif _is_flag(name):
            arguments[name] = _flag(name, text)
        elif name in ("limit", "threads"):
            arguments[name] = int(text)
        elif name == "seq":
            bounds = [int(bound) if bound else None for bound in text.split("..")]
            arguments[name] = bounds * 2 if len(bounds) == 1 else bounds
        elif name in ("face", "table", "since", "until", "payload"):
            arguments[name] = text
        elif name != "partitions":
            arguments[name] = text.split(",") if text else []
    if "path" not in opening:
        raise ValueError("pass the path or address of one store to load()")
    store = Store(**opening)
    if "table" in arguments:
        scan = store.table(arguments.pop("table"), **arguments)
    else:
        scan = store.scan(**arguments)
    return scan._for_workers(arguments.get("strict", True))


def _spark_schema(scan: Scan) -> StructType:
    empty = pyarrow.table(scan._with(schema_only=True))
    return from_arrow_schema(pyarrow.schema(_signed(empty.schema)))


def _count(options: dict[str, str]) -> int | None:
    return int(options["partitions"]) if options.get("partitions") else None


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
        return _spark_schema(_scan(self.options))

    def reader(self, schema: StructType) -> _Reader:
        return _Reader(_scan(self.options)._select(schema.names), _count(self.options))


class _ChangesReader(DataSourceReader):  # type: ignore[misc]
    def __init__(self, fold: _fold.Fold, count: int | None) -> None:
        self.fold, self.count = fold, count

    def partitions(self) -> list[InputPartition]:
        return [InputPartition(part) for part in self.fold.parts(self.count)]

    def read(self, partition: InputPartition) -> Iterator[pyarrow.RecordBatch]:
        table = partition.value.read()
        yield from table.cast(pyarrow.schema(_signed(table.schema))).to_batches()


class _ChangesSource(DataSource):  # type: ignore[misc]
    @classmethod
    def name(cls) -> str:
        return "varve_changes"

    def schema(self) -> StructType:
        return from_arrow_schema(pyarrow.schema(_signed(_fold.Fold(_scan(self.options)).schema())))

    def reader(self, schema: StructType) -> _ChangesReader:
        return _ChangesReader(_fold.Fold(_scan(self.options)), _count(self.options))


def _finish_fold(changes: DataFrame, fold: _fold.Fold, count: int | None) -> DataFrame:
    """Fold.finish in Spark's own operators, which spill to disk."""
    seq, kind = functions.col("seq"), functions.col("kind")
    ends_account = kind.isin(_fold.ACCOUNT_ENDS)
    newest = functions.max(seq).over(Window.partitionBy("did", *fold.keys, ends_account))
    ended = functions.max(functions.when(ends_account, seq)).over(Window.partitionBy("did"))
    live = (seq == newest) & kind.isin(_fold.VERSIONS) & (ended.isNull() | (seq > ended))
    if fold.active_only:
        hidden, shown = (
            functions.max(functions.when(kind == status, seq)).over(Window.partitionBy("did"))
            for status in (_fold.HIDDEN, _fold.SHOWN)
        )
        live &= hidden.isNull() | (shown.isNotNull() & (shown > hidden))
    accounts = changes.repartition(count, "did") if count else changes.repartition("did")
    rows = accounts.withColumn("_live", live).filter("_live")
    for name, low, high in fold.bounds():
        value = seq if name == "seq" else functions.unix_micros(name)
        rows = rows if low is None else rows.filter(value >= low)
        rows = rows if high is None else rows.filter(value <= high)
    return rows.select(fold.columns)


def load(spark: SparkSession, path: Any, **options: Any) -> DataFrame:
    """A store as a DataFrame. Filters and `columns` among the options limit what is read. The
    state of a jss archive is folded by a shuffle, so the executors together read the log once."""
    if options.get("lexicon"):
        options["lexicon"] = _arguments.joined_paths(options["lexicon"])
    texts = {
        name: ",".join(map(str, value)) if isinstance(value, (list, tuple, set)) else str(value)
        for name, value in {**options, "path": path}.items()
        if value is not None and (value is not False or _is_flag(name))
    }
    fold = _fold.Fold.of(_scan(texts))
    source: type[DataSource] = VarveDataSource if fold is None else _ChangesSource
    spark.dataSource.register(source)
    frame = spark.read.format(source.name()).options(**texts).load()
    return frame if fold is None else _finish_fold(frame, fold, _count(texts))
