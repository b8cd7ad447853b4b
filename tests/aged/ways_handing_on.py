# SPDX-License-Identifier: MIT OR Apache-2.0
"""Exports and the two SQL extensions, read back by programs that others wrote."""

import atexit
import contextlib
import csv
import functools
import json
import os
import pathlib
import re
import sqlite3
import subprocess

import clickhouse_fake
import databases
from contents import COLUMNS, as_json, faces, same, same_lines, same_rows
from programs import BUILD, HERE, TESTS, Absent, Refused, json_lines, lines, varve
from ways import by_number, need_duckdb, posts, some_numbers, way
from ways_reading import select

EXPORTED = r"^varve: (?!warning)"


@functools.cache
def data_python():
    python = os.environ.get("DATA_PYTHON", TESTS.parent / "build/data-python/bin/python")
    if not os.path.exists(python):
        raise Absent("pyarrow and DuckDB are absent; scripts/data-python installs them")
    child = subprocess.Popen([python, "-B", HERE / "data_readers.py"], text=True, cwd=HERE,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    atexit.register(child.communicate)
    return child


def ask_data_python(*request):
    print(json.dumps(request), file=data_python().stdin, flush=True)
    reply = json.loads(data_python().stdout.readline())
    if "error" in reply:
        raise Refused(None, reply["error"])
    return reply["rows"]


def sqlite_rows(connection, statement):
    cursor = connection.execute(statement)
    return [dict(zip([one[0] for one in cursor.description], row, strict=True)) for row in cursor]


def columns(model, face):
    """Typed exports have the columns of JSON text only on request."""
    names = COLUMNS[model.kind, face]
    return ["--columns", ",".join(names)] if as_json in names.values() else []


@way("export.jsonl")
def jsonl(at):
    for face in faces(at.model):
        same_lines(at.model, face, lines("export", at.path, "--face", face, "--to", "jsonl"))


@way("export", "csv", "sqlite", "arrow", "feather", "parquet")
def to_file(at, form):
    if form == "parquet":
        need_duckdb()
    for face in faces(at.model):
        file = pathlib.Path(f"{face}.{form}").resolve()
        varve("export", at.path, "--face", face, "--to", form, "-o", file,
              *(columns(at.model, face) if form not in ("csv", "sqlite") else []), says=EXPORTED)
        if form == "csv":
            with file.open(newline="", encoding="utf-8") as text:
                rows = list(csv.DictReader(text))
        elif form == "sqlite":
            with contextlib.closing(sqlite3.connect(file)) as connection:
                rows = sqlite_rows(connection, select(at.model, face))
        else:
            rows = ask_data_python("read_file", form, str(file))
        same_rows(at.model, face, rows)


@way("export.resume")
def resume(at):
    """The second run finds nothing to add."""
    for _ in range(2):
        varve("export", at.path, "-o", "log.jsonl", "--resume", "--force", says=EXPORTED)
    same_lines(at.model, "log", json_lines(pathlib.Path("log.jsonl").read_text()))


@way("export.dataset")
def dataset(at):
    need_duckdb()
    key = {"log": "raw_len", "queue": "schema", "recording": "day", "document": "op"}[at.kind]
    varve("export", at.path, "--to", "parquet", "--partition-by", key, "-o", "set",
          *columns(at.model, "log"), says=EXPORTED)
    rows = ask_data_python("read_file", "parquet", os.path.abspath("set"))
    same_rows(at.model, "log", rows, ordered=False)


def row_binary(body):
    """The rows of a request to ClickHouse."""
    reader = clickhouse_fake.RowBinary(body)
    header = clickhouse_fake.header_of(reader)

    def value(type_):
        if "Nullable" in type_ and reader.integer(1):
            return None
        bits = re.search(r"(?:Int|DateTime)(\d+)", type_)
        return reader.integer(int(bits[1]) // 8) if bits else reader.string()

    while reader.at < len(body):
        yield {name.replace("at_", "at."): value(type_) for name, type_ in header.items()}


@way("export.clickhouse")
def clickhouse(at):
    server = clickhouse_fake.Server()
    with server.http:
        try:
            varve("export", at.path, "--to", "clickhouse", "--url", server.url, "--table", "t",
                  "--force",  # this server cannot say that the table is empty
                  *columns(at.model, "log"), says=EXPORTED)
        finally:
            server.http.shutdown()
    same_rows(at.model, "log", [row for _, body in server.taken for row in row_binary(body)])


@functools.cache
def postgres():
    if not databases.INITDB:
        raise Absent("PostgreSQL is not installed")
    server = databases.Server()
    atexit.register(server.close)
    return server


def keep_current(at, database):
    """A feed gets the rows of a shared archive from its server."""
    varve("feed", at.path, "--from", 1, "--catch-up", "--table", "posts", "--archive", "own",
          *database.target, says="^varve: ")
    for table, include_hidden in ("posts", True), ("active_posts", False):
        same([tuple(row) for row in database.rows(f"select uri, text from {table} order by seq")],
             posts(at.store.model, include_hidden), table)


@way("feed.from")
def feed_into_sqlite(at):
    keep_current(at, databases.Sqlite(pathlib.Path("app.db")))


@way("feed.postgres")
def feed_into_postgres(at):
    keep_current(at, postgres().database())


def extension(path):
    if "VARVE_SANITIZED" in os.environ or not (BUILD / "bindings" / path).exists():
        raise Absent("this build has no SQL extension that Python can load")
    return str(BUILD / "bindings" / path)


def in_sqlite(path, table, statement):
    """Runs a statement in which `t` is this table of the store."""
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        connection.enable_load_extension(True)
        connection.load_extension(extension("sqlite/varve_sqlite.so"))
        try:
            connection.execute(f"create virtual table t using varve('{path}', '{table}')")
            return sqlite_rows(connection, statement)
        except sqlite3.Error as error:
            raise Refused(None, str(error)) from None


def in_duckdb(statement):
    library = extension("duckdb/varve.duckdb_extension")
    return ask_data_python("query", library, statement, dict(os.environ))


@way("extension.sqlite")
def sqlite_extension(at):
    for face in faces(at.model):
        rows = in_sqlite(at.path, face, select(at.model, face, source="t"))
        same_rows(at.model, face, rows, ordered=False)
    if at.kind == "log":
        rows = in_sqlite(at.path, "log with number", "select number, payload from t")
        same(by_number(rows), at.model.records)


@way("extension.duckdb")
def duckdb_extension(at):
    for face in faces(at.model):
        rows = in_duckdb(select(at.model, face, "duckdb", f"varve_{face}('{at.path}')"))
        same_rows(at.model, face, rows, ordered=False)
    if at.kind == "log":
        numbers, records = some_numbers(at.model)
        rows = in_duckdb(f"select number, payload from varve_log('{at.path}', "
                         f"extra_columns := 'number', filters := ['number={numbers}'])")
        same(by_number(rows), records)
