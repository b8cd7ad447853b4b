# SPDX-License-Identifier: MIT OR Apache-2.0
"""Scans: a store and a request, which can be read, narrowed, split and pickled."""

import dataclasses
import json
import os
import reprlib
import warnings
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from . import _damage, _varve
from ._arguments import pairs
from ._native import Error

# Annotations quote these names, so that inspect.signature needs none of the libraries.
# ruff: noqa: UP037
if TYPE_CHECKING:
    import dask.dataframe
    import pandas
    import polars

_PARTITION_BYTES = 16 << 20  # compressed; about 100 MiB in a frame with `record`
_WHOLE_SEGMENTS = 2**64 - 1  # as the size of partitions: a plan from the headers alone
_STATE_PARTITION_BYTES = 1 << 30
_MAX_STATE_PARTITIONS = 64


@dataclasses.dataclass
class Source:
    """What opens a store. A copy in another process opens it at its first use."""

    path: bytes
    format: str
    threads: int
    max_memory_bytes: int
    options: list[tuple[str, str]]
    stays_open: bool = True

    def __post_init__(self) -> None:
        self._native: _varve.Store | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Source, dataclasses.astuple(self)

    @property
    def native(self) -> _varve.Store:
        if self._native is not None:
            return self._native
        try:
            store = _varve.Store(
                self.path, self.format, self.threads, self.max_memory_bytes, self.options
            )
        except _varve.Error as error:
            if self.stays_open or error.exit_code != 66:
                raise
            gone = Error(f"{error}: the segment was removed after the scan was split; "
                         "run the query again")
            gone.code, gone.exit_code, gone.reason = "locked", 75, "changed-while-reading"
            gone.path = error.path
            raise gone from None
        # The path is now absolute, so that a copy may have another working directory.
        self.path, self.format = store.path(), store.format()
        self._native = store if self.stays_open else None
        return store

    def member(self, name: str) -> Source:
        """One segment as a store. It is open only while it is read: there may be thousands."""
        is_address = b"://" in self.path
        base, mark, query = self.path.partition(b"?") if is_address else (self.path, b"", b"")
        path = os.path.join(base, os.fsencode(name)) + mark + query if name else self.path
        return dataclasses.replace(self, path=path, stays_open=False)

    def with_options(self, options: dict[str, str]) -> Source:
        return dataclasses.replace(self, options=list((dict(self.options) | options).items()))

    @property
    def table(self) -> str | None:
        """The typed table that takes the place of the log and the state."""
        return dict(self.options).get("table")

    def shown_path(self) -> str:
        path = os.fsdecode(self.path)
        return path.partition("?")[0] if "://" in path else path  # a presigned query is a secret


@dataclasses.dataclass(frozen=True)
class Request:
    face: str
    seq_first: int | None
    seq_last: int | None
    since_us: int | None
    until_us: int | None
    limit: int | None
    reverse: bool
    strict: bool
    partial: bool
    threads: int
    payload: str
    columns: list[str]
    filters: dict[str, list[str]]  # and options of the format
    schema_only: bool = False
    dictionaries: bool = False
    uris: tuple[str, ...] = ()  # if there are any, a table has only these records
    thread_roots: tuple[str, ...] = ()  # likewise, only these posts and their replies
    references: tuple[tuple[str, str], ...] = ()  # likewise, columns and their wanted values

    def native(self) -> _varve.ScanArguments:
        arguments = _varve.ScanArguments()
        for name, value in vars(self).items():
            if name != "filters":
                try:
                    setattr(arguments, name, value)
                except TypeError:
                    raise TypeError(f"invalid value for {name}: {value!r}") from None
        arguments.words = pairs(self.filters)
        arguments.empty_filters = [name for name, values in self.filters.items() if not values]
        return arguments


def _joined(names: str | Sequence[str] | None) -> str | None:
    return names if names is None or isinstance(names, str) else ",".join(names)


def _tightest(choose: Any, *bounds: int | None) -> int | None:
    given = [bound for bound in bounds if bound is not None]
    return int(choose(given)) if given else None


class Scan:
    """Rows of a store. Iterate for dicts, call `lines()` for JSON text, or pass the scan to
    anything that takes Arrow (`pyarrow.table(scan)`, `polars.DataFrame(scan)`). Each of these reads
    the store again. Damage or an open gap raises an exception; a partial scan warns of damage with
    a varve.DamageWarning instead. A scan can be pickled."""

    def __init__(self, source: Source, request: Request) -> None:
        self._source = source
        self._request = request
        self._arguments = request.native()
        self._findings: _varve.Findings | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Scan, (self._source, self._request)

    def __repr__(self) -> str:
        request = self._request
        shown: dict[str, Any] = {
            "seq": (request.seq_first, request.seq_last),
            "since": request.since_us,
            "until": request.until_us,
            "limit": request.limit,
            "columns": request.columns or None,
            **request.filters,
        }
        settings = "".join(
            f", {name}={reprlib.repr(value)}"
            for name, value in shown.items()
            if value not in (None, (None, None))
        )
        table = self._source.table or request.face
        return f"<varve.Scan {table} of {self._source.shown_path()!r}{settings}>"

    def head(self, rows: int = 5) -> Scan:
        """A scan of the first rows; `list()` reads them. A log is read only as far as needed."""
        limit = self._request.limit
        return self._with(limit=rows if limit is None else min(rows, limit))

    def count(self) -> int:
        """The number of rows. For a whole log it comes from the headers and indexes where the
        format has them, and then includes records whose data is damaged."""
        request, store = self._request, self._source.native
        bounds = (request.seq_first, request.seq_last, request.since_us, request.until_us)
        is_whole = not (request.filters or self._source.table or request.strict or self._hides())
        if request.face == "log" and is_whole and bounds == (None,) * len(bounds):
            if store.can_partition():
                self._judge(self._plan_partitions(_WHOLE_SEGMENTS)["findings"])
            records = json.loads(store.info())["records"]
            if records is not None:
                return int(records if request.limit is None else min(records, request.limit))
        first = store.columns(self._arguments)[0]
        return sum(1 for _ in self._with(columns=[first]).lines())

    def lines(self) -> Iterator[str]:
        """The rows as JSON text, as the program prints them, without newlines."""
        self._findings = _varve.Findings()
        scan = _varve.LineScan(self._source.native, self._arguments, self._findings)
        try:
            while chunk := scan.next():
                for line in chunk[:-1].split(b"\n"):
                    yield line.decode()
        finally:
            scan.close()

    def __iter__(self) -> Iterator[dict[str, Any]]:
        return map(json.loads, self.lines())

    def __arrow_c_stream__(self, requested_schema: object | None = None) -> object:
        self._findings = _varve.Findings()
        return self._source.native.arrow(self._arguments, self._findings)

    @property
    def findings(self) -> list[dict[str, Any]]:
        """The findings of the latest read, as dicts. Complete once that read has ended."""
        return list(json.loads(self._findings.json())) if self._findings else []

    def plan(self) -> dict[str, Any]:
        """What this scan would read and why, for formats that plan (jss)."""
        return dict(json.loads(self._source.native.plan(self._arguments)))

    def partitions(self, count: int | None = None) -> list[Scan]:
        """Splits the scan into scans that together return each of its rows once.

        A jss log is split by segment and block range after pruning, in log order: into about
        `count` parts, or by default into parts of 16 MiB. A missing or overlapping segment is
        reported here. A jss state is split into `count` parts by DID hash. A scan of another
        format, or with a limit, has one part."""
        if count is not None and count < 1:
            raise ValueError("count must be at least 1")
        request, store = self._request, self._source.native
        if not store.can_partition() or request.limit is not None or self._arguments.empty_filters:
            return [self]
        if request.face == "log":
            return self._log_partitions(count)
        if "partition" in request.filters:
            return [self]
        if count is None:
            parts = json.loads(store.info())["bytes"] // _STATE_PARTITION_BYTES + 2
            count = min(parts, _MAX_STATE_PARTITIONS)
        shares = ({"partition": [f"{index}/{count}"]} for index in range(count))
        return [self._with(filters=request.filters | share) for share in shares]

    def export(
        self,
        path: str | os.PathLike[str] = "",
        *,
        to: str = "",
        partition_by: str | Sequence[str] | None = None,
        key: str | Sequence[str] | None = None,
        **options: Any,
    ) -> dict[str, Any]:
        """Writes the rows as `varve export` does: to a file, a Parquet dataset or ClickHouse.

        The other keywords are that command's options: force, resume, allow_gap, spreadsheet, bom,
        verbatim, row_group, batch, apply_deletes, url, table, create and ca_file. Returns a
        dict with `to`, `rows`, `deleted_rows`, `verdict` and `gaps`. Rows that were removed since
        the last run raise varve.Error, unless `allow_gap` is true. A dataset that keeps the records
        of hidden accounts also takes `hidden_dir`, and returns their directory under that key."""
        if self._arguments.empty_filters:
            raise ValueError("an export cannot have a filter without values")
        native = _varve.ExportOptions()
        payload = self._request.payload
        for name, value in dict(
            to=to,
            output=os.fsencode(path),
            partition_by=_joined(partition_by),
            key=_joined(key),
            payload=None if payload == "json" else payload,
            installation=os.fsencode(os.path.dirname(__file__)),
            **options,
        ).items():
            try:
                is_path = name in ("ca_file", "hidden_dir")
                setattr(native, name, os.fsencode(value) if is_path else value)
            except (AttributeError, TypeError):
                raise TypeError(f"invalid argument {name}={value!r}") from None
        self._findings = _varve.Findings()
        report = json.loads(self._source.native.export(self._arguments, native, self._findings))
        for text in report.pop("warnings"):
            lost = report["gaps"] or report["verdict"] == "damaged"
            warnings.warn(text, _damage.DamageWarning if lost else UserWarning, stacklevel=2)
        is_log_dataset = partition_by is not None and self._request.face == "log"
        if is_log_dataset and not (native.allow_gap or self._request.partial or self._allows_gap()):
            _damage.refuse_damage(self._source.path, self.findings, "allow_gap")
        _damage.report(self._source.path, self.findings, self._request.strict)
        if self._request.strict:
            _damage.warn_of_early_end(self.findings)
        return dict(report)

    def to_pandas(self) -> "pandas.DataFrame":
        """Reads the rows into a pandas DataFrame, with the column types of `to_dask`: integers stay
        exact where values are missing. Needs pandas and pyarrow."""
        import pyarrow

        from ._pandas import to_frame

        try:
            return to_frame(pyarrow.table(self))
        except (OSError, pyarrow.ArrowException):
            self._judge(self.findings)  # pyarrow has replaced varve.Error with its own exception
            raise

    def to_polars(self) -> "polars.LazyFrame":
        """A lazy frame that reads only the columns, segments and blocks that its query needs."""
        from ._polars import lazy_frame

        return lazy_frame(self._with(dictionaries=False))

    def to_dask(self, count: int | None = None, strict: bool = True) -> "dask.dataframe.DataFrame":
        """A Dask DataFrame of about `count` partitions. The state of a jss archive is folded by a
        shuffle, so that the workers together read the log once. With `strict=False`, a scan of a
        log is partial. Its warnings are forwarded to the client."""
        from ._dask import data_frame

        return data_frame(self._for_workers(strict), count)

    def _hides(self) -> bool:
        return "active-only" in {*self._request.filters, *dict(self._source.options)}

    def _allows_gap(self) -> bool:
        return "allow-gap" in {*self._request.filters, *dict(self._source.options)}

    def _judge(self, findings: list[dict[str, Any]]) -> None:
        """Applies the rule of a native scan to findings that were met outside one."""
        if not self._request.partial:
            _damage.refuse_damage(self._source.path, findings, "partial")
        if not (self._request.partial or self._allows_gap()):
            _damage.refuse_open_gap(self._source.shown_path(), findings)
        _damage.report(self._source.path, findings, self._request.strict)

    def _plan_partitions(self, size: int) -> Any:
        return json.loads(self._source.native.partitions(self._arguments, size))

    def _log_partitions(self, count: int | None) -> list[Scan]:
        planned = self._plan_partitions(_PARTITION_BYTES)
        if count is not None:
            total = sum(part["bytes"] for part in planned["partitions"])
            planned = self._plan_partitions(-(-total // count))
        return self._planned_scans(planned)

    def _planned_scans(self, planned: Any) -> list[Scan]:
        self._judge(planned["findings"])
        if self._hides():  # one segment does not know which accounts are inactive
            return [self]
        parts = [
            Scan(self._source.member(part["file"]), self._request)._within(
                seq=(part["first_seq"], part["last_seq"])
            )
            for part in planned["partitions"]
        ]
        if self._request.reverse:
            parts.reverse()
        return parts or [self._with(schema_only=True)]

    def _with(self, **changes: Any) -> Scan:
        return Scan(self._source, dataclasses.replace(self._request, **changes))

    def _for_workers(self, strict: bool) -> Scan:
        """A cluster runs one task per core, so each task uses one thread by default."""
        request = self._request
        partial = request.partial or (not strict and request.face == "log")
        return self._with(partial=partial, threads=request.threads or 1, dictionaries=False)

    def _within(
        self,
        seq: tuple[int | None, int | None] = (None, None),
        time: tuple[int | None, int | None] = (None, None),
    ) -> Scan:
        request = self._request
        return self._with(
            seq_first=_tightest(max, request.seq_first, seq[0]),
            seq_last=_tightest(min, request.seq_last, seq[1]),
            since_us=_tightest(max, request.since_us, time[0]),
            until_us=_tightest(min, request.until_us, time[1]),
        )

    def _select(self, names: Sequence[str]) -> Scan:
        """Only these columns of the scan's table, in which a struct is one column."""
        own = self._request.columns
        members = [column for name in names for column in own if column.partition(".")[0] == name]
        return self._with(columns=members or list(names))
