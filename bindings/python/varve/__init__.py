# SPDX-License-Identifier: MIT OR Apache-2.0
"""Varve: append-only stores of four formats: open, verify, read, salvage and write.

    import varve

    with varve.open("events.jss") as store:
        for row in store.log(did="did:plc:abc", limit=10):
            print(row["kind"])
        frame = polars.DataFrame(store.log(columns=["seq", "did"]))  # Arrow, not copied
        print(store.verify().verdict)

Rows are what the program's `cat` and `state` print, as dicts. Options and filters of a format are
keywords: what is `--next-seq` on the command line is `next_seq=` here. Failures are varve.Error,
and so is an answer that damage or an open gap would leave incomplete. Reading and writing release
the interpreter lock."""
import importlib.util
import json
import os
import sys
import threading
import typing
import warnings

# Python itself would report a circular import.
if importlib.util.find_spec(f"{__name__}._varve") is None:
    raise ImportError(
        f"the package in {os.path.dirname(__file__)} was not built for {sys.executable} (Python "
        f"{sys.version.split()[0]}); Varve needs Python 3.15, and after the quickstart, "
        "`source scripts/activate` selects it", name=__name__)

# A program that only enqueues jobs needs none of these, and so never loads the native module.
lazy from . import _arguments, _follow, _sql, _varve
lazy from ._damage import DamageWarning, _warn_caller, advise
lazy from ._follow import Batch
lazy from ._job_client import JobClient
lazy from ._jobs import Job, JobFailure, JobStore, Schedule
lazy from ._log import Consumer, LogReader, NumberedRecord, Position
lazy from ._native import Error, __version__
lazy from ._numbered_log import LogRecord, NumberedLog, open_log
lazy from ._scan import Request, Scan, Source
lazy from ._sql import SqlResult, extension_path

__all__ = ["Error", "LogReader", "Position", "Scan", "Store", "VerifyReport", "Writer", "backup",
           "compact", "create", "formats", "open", "recover", "salvage", "seal", "version",
           "writer"]
__all__ += ["DamageWarning", "Job", "JobClient", "JobStore", "NumberedRecord", "Schedule"]
__all__ += ["Batch", "Consumer", "JobFailure", "SqlResult", "extension_path", "repair", "restore"]
__all__ += ["LogRecord", "NumberedLog", "open_log"]


def version():
    """The version of the library, as MAJOR.MINOR.PATCH."""
    return _varve.version()


def formats():
    """The names of the formats, in the order of detection."""
    return _varve.formats()


def _words(more):
    """Keywords as the names and values of the command line."""
    return _arguments.pairs(_arguments.named_values(more))


class VerifyReport:
    """The result of `Store.verify`. `document` is the whole report, schema varve.verify/1."""

    def __init__(self, document):
        self.document = document
        self.verdict = document["verdict"]
        self.findings = document["findings"]

    @property
    def clean(self):
        """Whether the verdict is "clean". This is also the truth value of the report."""
        return self.verdict == "clean"

    def __bool__(self):
        return self.clean

    def __repr__(self):
        return f"<varve.VerifyReport {self.verdict}, {len(self.findings)} findings>"


def _restore_float(members: dict[str, typing.Any]) -> typing.Any:
    """JSON has no number for an infinity or a NaN, so they arrive as {"$float": name}."""
    is_float = len(members) == 1 and members.get("$float") in ("inf", "-inf", "nan")
    return float(members["$float"]) if is_float else members


class Store:
    """A store open for reading, made by `varve.open` from a path or an address. Nothing in it is
    written or locked. Each call sees what was written before it. A store can be pickled. With
    `dictionaries`, repeated text such as `did` is dictionary-encoded in Arrow."""

    def __init__(self, path, format="", threads=0, max_memory_bytes=1 << 30, *,
                 dictionaries: bool = False, **options):
        self.path = os.fspath(path)
        self._dictionaries = dictionaries
        if options.get("lexicon"):
            options["lexicon"] = _arguments.joined_paths(options["lexicon"])
        for name in ("key_file", "passphrase_file"):  # read again after a chdir
            if options.get(name) and "://" not in os.fsdecode(options[name]):
                options[name] = os.path.abspath(options[name])
        self._source = Source(os.fsencode(path), format, threads, max_memory_bytes, _words(options))
        self._last = threading.local()
        self._native.format()  # opens the store, so that a wrong path fails here

    @property
    def _native(self):
        return self._source.native

    def __getstate__(self):
        return self.path, self._source, self._dictionaries

    def __setstate__(self, state):
        self.path, self._source, self._dictionaries = (*state, False)[:3]
        self._last = threading.local()

    def __enter__(self):
        return self

    def __exit__(self, *failure):
        self.close()

    def __repr__(self):
        head = f"<varve.Store {self._source.format} {self._source.shown_path()!r}"
        try:
            info = self.info()
        except Error as error:
            return f"{head}, {error.reason or error.code}>"
        facts = [] if info["records"] is None else [f"{info['records']:,} records"]
        if info["first_seq"] is not None:
            facts.append(f"seq {info['first_seq']}..{info['last_seq']}")
        return ", ".join([head, *facts, f"{info['bytes']:,} bytes"]) + ">"

    def close(self):
        """Releases the store's files. Later reads raise varve.Error."""
        self._native.close()

    @property
    def format(self):
        """The name of the store's format, such as "jss"."""
        return self._native.format()

    def info(self):
        """A summary of the store, schema varve.info/1."""
        return json.loads(self._native.info())

    def verify(self, quick=False, threads=0):
        """Checks every byte that a checksum or a rule covers. Damage is in the report."""
        return VerifyReport(json.loads(self._native.verify(quick, threads)))

    def log(self, **arguments):
        """All records in order; see `scan` for the arguments."""
        return self.scan("log", **arguments)

    def state(self, **arguments):
        """The result of replaying the log; see `scan` for the arguments."""
        return self.scan("state", **arguments)

    def tables(self) -> list[str]:
        """The names that `table` takes."""
        return ["log", "state", *self._native.tables()]

    def table(self, name: str, *, lexicon: typing.Any = None, **arguments: typing.Any) -> Scan:
        """A scan of a table with typed columns, such as "posts" or "likes_log" of a jss archive.
        `lexicon` names one or more files or directories that define further tables. See `scan` for
        the other arguments."""
        if name in ("log", "state"):
            return self.scan(name, **arguments)
        source = self._source
        if lexicon is not None:
            source = source.with_options({"lexicon": _arguments.joined_paths(lexicon)})
        face = source.native.face_of_table(name)
        return Scan(source.with_options({"table": name}), self.scan(face, **arguments)._request)

    def scan(self, face="log", *, seq=(None, None), since=None, until=None, limit=None,
             reverse=False, strict=False, partial=False, threads=0, payload="json", columns=(),
             **more):
        """Returns a Scan. `seq` is a pair of first and last number, a range or one number. `since`
        (inclusive) and `until` (exclusive) are datetimes with a time zone, dates, microseconds
        since 1970, or text as `--since` takes it ("1h ago"). Damage raises varve.Error,
        and so does an open gap of an archive unless you pass `allow_gap`. With `partial`, the scan
        uses the intact rows, and warns of damage. With `strict`, it checks all that it reads, and
        damage always raises. Other keywords are the format's filters and options;
        a filter takes one value or any iterable, and an empty one selects nothing. `number`
        selects records of an arena log, in the forms of `seq` or as a list."""
        if face not in ("log", "state"):
            raise ValueError("face must be 'log' or 'state'")
        more["number"] = _arguments.number_terms(more.get("number"))
        scan = Scan(self._source, Request(
            face, *_arguments.seq_bounds(seq), _arguments.microseconds(since),
            _arguments.microseconds(until), limit, reverse, strict, partial, threads, payload,
            [] if columns is None else _arguments.as_list(columns), _arguments.named_values(more),
            dictionaries=self._dictionaries))
        for text in self._native.unused_options(scan._arguments):
            _warn_caller(text, UserWarning)
        return scan

    def follow(self, table: str | typing.Sequence[str] = "log", *, cursor: str | None = None,
               start: typing.Any = None, idle_exit: float | None = None,
               allow_gap: bool = False,
               **arguments: typing.Any) -> typing.Generator[Batch, None, None]:
        """Yields the log in batches, and then waits for new records, or ends after `idle_exit`
        seconds without one. It continues at the `cursor` of an earlier batch; without one it begins
        at `start`: "now", a time or a record's number. A live table such as "posts" yields its
        changes, deletions included; a list of tables also yields the statuses and handles of
        accounts. Damage, an open gap, and records that were removed before they were read raise
        varve.Error, or only warn with `allow_gap`. See `scan` for the filters and `columns`."""
        several = [] if isinstance(table, str) else list(table)
        if not table and not isinstance(table, str):
            raise ValueError("name at least one table")
        scan = self.table(several[0] if several else str(table), **arguments)
        return _follow.follow(scan, several, cursor, start, idle_exit, allow_gap)

    def sql(self, statement: str, parameters: typing.Any = None, *,
            engine: str = "sqlite", allow_read: typing.Any = (),
            strict: bool = False, partial: bool = False, threads: int = 0,
            duckdb_memory_bytes: int | None = None, **options: typing.Any) -> SqlResult:
        """Runs one reading statement over the tables of `varve sql`, and returns all its rows in
        memory. `parameters` is a sequence of values for `?`, or a mapping for `:name`.
        `engine` is "sqlite" or "duckdb"; the latter may also read the files and directories
        in `allow_read`, and has `duckdb_memory_bytes` as its limit (0 is 80 % of the memory).
        `partial`, `strict` and `allow_gap` are as in `scan`. Other
        keywords are the format's options. On DuckDB, Ctrl-C may wait for the statement to end."""
        if options.get("lexicon"):
            options["lexicon"] = _arguments.joined_paths(options["lexicon"])
        scan = self.scan(strict=strict, partial=partial, threads=threads or self._source.threads)
        return _sql.run(scan, statement, parameters, engine, allow_read,
                        duckdb_memory_bytes, options)

    def plan(self, **arguments):
        """What a scan with these arguments would read and why, for formats that plan (jss)."""
        return self.scan(**arguments).plan()

    def get(self, key="", payload="json", *, number: int | None = None, allow_gap: bool = False):
        """One record, job, allocation or document, by its key, as `varve get` prints it. In an
        arena log, `number` finds a record by the number that `NumberedLog.append` returned. The
        lookup of a URI raises varve.Error at damage, and at an open gap unless `allow_gap`."""
        return json.loads(self._get(key, payload, number, allow_gap)[0])

    def get_bytes(self, key="", *, number: int | None = None, allow_gap: bool = False):
        """The raw bytes of an allocation or payload, or None."""
        return self._get(key, "json", number, allow_gap)[1]

    def value(self, path: str = "/") -> typing.Any:
        """The root value of a typed kladde file as dicts, lists, strings and numbers, or the part
        that `path` selects, such as "/lines/0". Raises varve.Error if a part cannot be read."""
        text = self._get(path if path.startswith("/") else "/" + path, "none")[0]
        document = json.loads(text, object_hook=_restore_float)
        for finding in self.findings:
            if finding["severity"] == "error":
                error = Error(f"{self.path}: {finding['message']}")
                if finding["code"] == "limit":
                    error.code, error.exit_code = "limit", 3
                elif finding["verdict"] == "unknown":
                    error.code, error.exit_code = "unsupported", 3
                else:
                    error.code, error.exit_code = "damaged", 2
                error.path, error.reason = self.path, finding["code"]
                raise error
        return document["resolved"]

    def _get(self, key, payload, number=None, allow_gap=False):
        if number is not None:
            if key != "":
                raise ValueError("give either a key or a number, not both")
            if self.format != "arena":
                raise ValueError(f"a {self.format} store has no record numbers; give a key")
            key = f"@number:{number}"
        self._last.findings = _varve.Findings()
        try:
            return self._native.get(str(key), payload, allow_gap, self._last.findings)
        finally:
            advise(self.findings)

    @property
    def findings(self):
        """The findings of this thread's last `get` or `get_bytes` as dicts, even if it failed."""
        findings = getattr(self._last, "findings", None)
        return json.loads(findings.json()) if findings else []

    def salvage(self, target=None, **options):
        """As `varve.salvage` of this store."""
        return salvage(self._source.path, target, format=self.format, **options)


class Writer:
    """A store open for appending, made by `varve.writer`. As a context manager it makes everything
    durable at the end; after an exception it unlocks, and what was not synced may be lost."""

    def __init__(self, path, format="", threads=0, **options):
        self._native = _varve.Writer(os.fsencode(path), format, threads, _words(options))
        self._warned = set()

    def append(self, record):
        """Appends one record: a dict of the shape that `log` yields, or its JSON text."""
        if isinstance(record, dict):
            record = json.dumps(record, separators=(",", ":"))
        warning = self._native.append(record)
        if warning and warning not in self._warned:
            self._warned.add(warning)
            warnings.warn(warning, stacklevel=2)

    def flush(self):
        """Writes the appended records without a sync, and returns the number written."""
        return self._native.flush()

    def sync(self):
        """Makes the appended records durable, and returns the number that are durable."""
        return self._native.sync()

    def close(self):
        """Makes all records durable and releases the store."""
        self._native.close()

    def abandon(self):
        """Releases the store; what was not synced may be lost."""
        self._native.abandon()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind is None:
            self.close()
        else:
            self.abandon()


def open(path, format="", **options):
    """Opens a store for reading; its format is detected unless it is given."""
    return Store(path, format, **options)


def writer(path, format="", **options):
    """Opens a store for appending: takes its lock, and recovers it, which may write."""
    return Writer(path, format, **options)


def repair(path, backups=None, *, yes=False, discard_newer=False, accept_unproven=False,
           restore=None, dry_run=False, format="", threads=0, max_memory_bytes=1 << 30, **options):
    """Repairs the store in the way that does the least harm, as `varve repair` does, and keeps the
    original. `backups` is a directory of backups, or one backup. A healthy store is left
    alone, and one that a writer has open raises varve.Error.

    A plan that loses, holds or renumbers something needs `yes`. One that gives up intact, newer
    data also needs `discard_newer`, and one that takes records which may be of another history also
    needs `accept_unproven`. Without them nothing is changed, and report["outcome"] is
    "needs_consent"; otherwise it is "healthy", "repaired" or, with `dry_run`, "planned".
    report["summary"] says what was lost and what to do next. Returns the report, schema
    varve.repair/1.

    `restore` names a backup to return to, whatever the store is like. That gives up all that is
    newer, and needs `yes`. `jobs_from` names a backup whose jobs a rolled-back queue has lost. With
    `yes`, they are added, and those that have not ended are held."""
    if restore is not None and not os.fspath(restore):
        raise ValueError("restore is an empty path; pass None to let the repair choose")
    if backups is not None and not os.fspath(backups):  # as from a variable that is not set
        raise ValueError("backups is an empty path; pass None to repair without backups")
    return json.loads(_varve.repair(
        os.fsencode(path), os.fsencode(backups or ""), os.fsencode(restore or ""), format, threads,
        max_memory_bytes, bool(dry_run), (bool(yes), bool(discard_newer), bool(accept_unproven)),
        _words(options)))


def salvage(path, target=None, format="", threads=0, *, max_loss=None, replace=False,
            dry_run=False, fill_from=None, fill_unproven=False, skip_unreadable=False, **options):
    """Copies every intact record into the new store `target`, which must not exist. With `replace`,
    the copy takes the place of the store instead, and the original is kept at the path in
    report["detail"]["original"]; a clean store is left alone. With neither, or with `dry_run`,
    nothing is written. `max_loss` is a number of bytes, or text such as "64K" or "1%": if more or
    an unknown amount would be lost, varve.Error is raised and nothing is written. A queue holds
    each job that may have run, until `varve job release`.

    `fill_from` names a backup, a directory of backups, a mirror or a plain copy, or is a list of
    them. Lost bytes are taken from there where the store proves them, and with `fill_unproven` also
    where it does not; report["detail"]["fill"] says what came from where. `skip_unreadable` treats
    sectors that the disk cannot read as lost. Returns the report, schema varve.salvage/1."""
    if replace and target:
        raise ValueError("give either a target or replace=True, not both")
    if dry_run:
        target, replace = None, False
    source = {"fill-unproven": b"1" if fill_unproven else None,
              "skip-unreadable": b"1" if skip_unreadable else None}
    if fill_from is not None:
        copies = fill_from if isinstance(fill_from, (list, tuple)) else [fill_from]
        source["fill-from"] = b"\0".join(map(os.fsencode, copies)) if copies else None
    report, warning = _varve.salvage(
        os.fsencode(path), format, os.fsencode(target or ""), threads,
        None if max_loss is None else str(max_loss), replace,
        [pair for pair in source.items() if pair[1] is not None], _words(options))
    if warning:
        warnings.warn(os.fsdecode(warning), stacklevel=2)
    return json.loads(report)


def _keep_up(verb, path, format, target="", threads=0, dry_run=False, **options):
    return json.loads(_varve.keep_up(verb, os.fsencode(path), format, os.fsencode(target), threads,
                                     dry_run, _words(options)))


def create(path, format, **options):
    """Creates an empty store at a new path. Like `seal`, `recover`, `compact` and `backup`, it
    returns a report, schema varve.write/1, and writes nothing with dry_run=True."""
    return _keep_up("init", path, format, **options)


def seal(path, format="", **options):
    """Seals the active segment."""
    return _keep_up("seal", path, format, **options)


def recover(path, format="", **options):
    """Removes the unfinished write that a crash has left."""
    return _keep_up("recover", path, format, **options)


def compact(path, format="", **options):
    """Removes the records that the state no longer needs."""
    return _keep_up("compact", path, format, **options)


def backup(path, target, format="", **options):
    """Copies a store, which may be in use, into the new directory `target`. `since` names an
    earlier backup whose unchanged files are shared. For an archive, `reuse_compacted="7d"` also
    shares the segments that were only compacted since, until their copies are that old."""
    return _keep_up("backup", path, format, target, **options)


def restore(backup, target, *, dry_run=False):
    """Makes the store `target` from a directory that `backup` wrote. It appears only if the copy
    matches the backup's SHA-256 sums. `target` must be absent or an empty directory; `repair` with
    `restore` replaces a store. A queue holds its unfinished jobs until `varve job release`. With
    `dry_run`, nothing is written. Returns the report, schema varve.write/1."""
    if not os.fspath(target):
        raise ValueError("the target must not be empty")
    return json.loads(_varve.restore(os.fsencode(backup), os.fsencode(target), dry_run))
