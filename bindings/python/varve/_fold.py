# SPDX-License-Identifier: MIT OR Apache-2.0
"""The state of a jss archive, or a live typed table, on a cluster.

1. Each worker reads one part of the log and keeps the newest change of each record and account.
2. The engine's shuffle brings each account's changes together.
3. A record is live if its newest change is a version that no later sync or deletion of the account
   has ended.

Unless the scan includes the hidden accounts, each part adds its newest status of each account, as a
row of kind HIDDEN or SHOWN.
"""

import dataclasses
import os
from collections.abc import Iterator
from typing import Any

import pyarrow
import pyarrow.compute

from . import _varve
from ._native import Error
from ._scan import _PARTITION_BYTES, _WHOLE_SEGMENTS, Scan, Source

VERSIONS = ["create", "update", "create_resync"]
ACCOUNT_ENDS = ["sync", "account"]  # account rows that are not deletions are dropped on reading
HIDDEN, SHOWN = "hidden", "shown"
_PATH_FILTERS = {"did", "collection", "partition"}  # they keep or drop a record's whole history
_FOLD_OPTIONS = {"unordered", "scratch-dir", "allow-gap", "active-only", "include-hidden"}
_LABELS = b"varve-labels.jsonl"
# Each part verifies its segment's footer, so a part is at least this many times as large.
_FOOTERS_PER_PART = 12


def _of_kind(table: pyarrow.Table, kinds: list[str]) -> pyarrow.ChunkedArray:
    return pyarrow.compute.is_in(table["kind"], pyarrow.array(kinds))


def _newest(changes: pyarrow.Table, keys: list[str]) -> pyarrow.Table:
    keyed = changes.select(["did", *keys, "seq"])
    keyed = keyed.append_column("ends", _of_kind(changes, ACCOUNT_ENDS))
    groups = keyed.group_by(["did", *keys, "ends"], use_threads=False).aggregate([("seq", "max")])
    return changes.filter(pyarrow.compute.is_in(changes["seq"], groups["seq_max"]))


def _without_inert_markers(log: pyarrow.Table) -> pyarrow.Table:
    """Drops identity rows, and account rows that do not delete the account."""
    accounts = log.select(["seq", "payload"]).filter(_of_kind(log, ["account"])).to_pylist()
    deletions = [row["seq"] for row in accounts if _varve.is_account_deletion(row["payload"])]
    deletes_account = pyarrow.compute.is_in(log["seq"], pyarrow.array(deletions, pyarrow.uint64()))
    matters = _of_kind(log, [*VERSIONS, "delete", "sync"])
    return log.filter(pyarrow.compute.or_(matters, deletes_account))


def _without_options(source: Source, *names: str) -> Source:
    kept = [option for option in source.options if option[0] not in names]
    return dataclasses.replace(source, options=kept)


def _nullable(schema: pyarrow.Schema) -> pyarrow.Schema:
    return pyarrow.schema(field.with_nullable(True) for field in schema)


def _statuses(log: pyarrow.Table, is_table: bool) -> list[tuple[str, int, bool | None]]:
    """The DID and the seq of each account row, and whether it hides the account."""
    column = "kind" if is_table else "payload"
    rows = log.select(["did", "seq", column]).filter(_of_kind(log, ["account", HIDDEN, SHOWN]))
    return [
        (did, seq, value == HIDDEN if is_table else _varve.hides_account(value))
        for did, seq, value in zip(*rows.sort_by("seq").to_pydict().values(), strict=True)
    ]


def _with_statuses(changes: pyarrow.Table, log: pyarrow.Table, is_table: bool) -> pyarrow.Table:
    newest = {
        did: {"did": did, "seq": seq, "kind": HIDDEN if hides else SHOWN}
        for did, seq, hides in _statuses(log, is_table)
        if hides is not None
    }
    schema = _nullable(changes.schema)
    statuses = pyarrow.Table.from_pylist(list(newest.values()), schema)
    return pyarrow.concat_tables([changes.cast(schema), statuses])


def _of_shown_accounts(changes: pyarrow.Table) -> pyarrow.Table:
    """Drops the statuses, and the changes of the accounts whose newest status hides them."""
    is_status = _of_kind(changes, [HIDDEN, SHOWN])
    statuses = _newest(changes.filter(is_status), [])
    hidden = statuses.filter(_of_kind(statuses, [HIDDEN]))["did"]
    dropped = pyarrow.compute.or_(is_status, pyarrow.compute.is_in(changes["did"], hidden))
    return changes.filter(pyarrow.compute.invert(dropped))


def _segments(scan: Scan) -> list[dict[str, Any]]:
    return list(scan._plan_partitions(_WHOLE_SEGMENTS)["partitions"])


@dataclasses.dataclass(frozen=True)
class Part:
    scan: Scan
    keys: list[str]
    sealed_rows: int | None  # of the segment when the parts were planned; None if it was active
    active_only: bool

    def read(self) -> pyarrow.Table:
        log = pyarrow.table(self.scan)
        is_table = bool(self.scan._source.table)
        # A compaction drops rows in favour of newer ones, which the other parts may not see.
        is_read = not self.scan._request.schema_only
        if is_read and _segments(self.scan)[0].get("rows") != self.sealed_rows:
            path = self.scan._source.shown_path()
            error = Error(
                f"{path}: the segment was sealed or compacted while the state was read; "
                "create the frame again"
            )
            error.code, error.exit_code, error.path = "locked", 75, path
            error.reason = "changed-while-reading"
            raise error
        if is_table:
            changes = log.filter(pyarrow.compute.invert(_of_kind(log, [HIDDEN, SHOWN])))
        else:
            changes = _without_inert_markers(log)
        changes = _newest(changes, self.keys)
        return _with_statuses(changes, log, is_table) if self.active_only else changes


class Fold:
    """Plans and finishes the fold of one scan."""

    def __init__(self, state: Scan) -> None:
        self._state = state
        self._request = request = state._request
        source = state._source
        self.active_only = "include-hidden" not in request.filters | dict(source.options)
        self.columns: list[str] = pyarrow.table(state._with(schema_only=True)).column_names
        self.keys = ["uri"] if source.table else ["collection", "rkey"]  # within an account
        filters = {name: request.filters[name] for name in _PATH_FILTERS & set(request.filters)}
        if state._allows_gap():
            filters["allow-gap"] = ["1"]
        needed = ["did", *self.keys, "seq", "witnessed_at", "kind"]
        if source.table:
            filters["with-deletes"] = ["1"]
            if self.active_only:
                filters["with-statuses"] = ["1"]
        else:
            needed.append("payload")
        if "active-only" in dict(source.options):
            source = _without_options(source, "active-only")
        self.changes = Scan(source, request)._with(
            face="log",
            seq_first=None,
            seq_last=None,
            since_us=None,
            until_us=None,
            columns=list(dict.fromkeys([*needed, *self.columns])),
            filters=filters,
        )

    @staticmethod
    def of(scan: Scan) -> Fold | None:
        """None unless the scan is of a state that a shuffle can fold."""
        request = scan._request
        foldable = (
            request.face == "state"
            and scan._source.table != "accounts"
            and scan._source.native.can_partition()
            and request.limit is None
            and not (request.partial or request.reverse or scan._arguments.empty_filters)
            and set(request.filters) <= _PATH_FILTERS | _FOLD_OPTIONS
        )
        fold = Fold(scan) if foldable else None
        # A part is one segment, and does not see the labels that a feed keeps in its archive.
        if fold and fold.active_only and os.path.exists(os.path.join(scan._source.path, _LABELS)):
            return None
        return fold

    def schema(self) -> pyarrow.Schema:
        """Of the changes."""
        schema = pyarrow.table(self.changes._with(schema_only=True)).schema
        return _nullable(schema) if self.active_only else schema

    def parts(self, count: int | None) -> list[Part]:
        """At most about `count` parts of the log, or one per segment."""
        if count is not None and count < 1:
            raise ValueError("count must be at least 1")
        # A scan of no rows raises what the state refuses as a whole.
        list(self._state._with(seq_first=2, seq_last=1))
        log, segments = self.changes, _segments(self.changes)
        total = sum(segment["bytes"] for segment in segments)
        footer = max((segment.get("footer_bytes", 0) for segment in segments), default=0)
        size = _PARTITION_BYTES if count is None else -(-total // count)
        planned = log._plan_partitions(max(size, _FOOTERS_PER_PART * footer))
        rows = {log._source.member(one["file"]).path: one.get("rows") for one in segments}
        return [
            Part(scan, self.keys, rows.get(scan._source.path), self.active_only)
            for scan in log._planned_scans(planned)
        ]

    def bounds(self) -> Iterator[tuple[str, int | None, int | None]]:
        """Inclusive ranges that the live records must lie in; times are in microseconds."""
        request = self._request
        yield "seq", request.seq_first, request.seq_last
        until = request.until_us
        yield "witnessed_at", request.since_us, None if until is None else until - 1

    def finish(self, changes: pyarrow.Table) -> pyarrow.Table:
        """The live records, in the order of their keys, of all the changes of some accounts."""
        newest = _newest(_of_shown_accounts(changes) if self.active_only else changes, self.keys)
        ends = newest.filter(_of_kind(newest, ACCOUNT_ENDS))
        rows = newest.filter(_of_kind(newest, VERSIONS))
        ended = ends["seq"].take(pyarrow.compute.index_in(rows["did"], ends["did"]))
        rows = rows.filter(pyarrow.compute.greater(rows["seq"], ended).fill_null(True))
        for name, low, high in self.bounds():
            for bound, compare in ((low, "greater_equal"), (high, "less_equal")):
                if bound is not None:
                    arguments = [rows[name], pyarrow.scalar(bound, rows[name].type)]
                    rows = rows.filter(pyarrow.compute.call_function(compare, arguments))
        order = [(name, "ascending") for name in ("did", *self.keys)]
        return rows.sort_by(order).select(self.columns)
