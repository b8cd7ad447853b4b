# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs in a Python that has pyarrow and DuckDB. Answers each line of stdin with a line of rows."""

import base64
import json
import os
import sys

import duckdb
import pyarrow
import pyarrow.ipc
import pyarrow.parquet


def read_file(form, path):
    readers = {"parquet": pyarrow.parquet.read_table,
               "arrow": lambda name: pyarrow.ipc.open_stream(name).read_all(),
               "feather": lambda name: pyarrow.ipc.open_file(name).read_all()}
    table = readers[form](path).flatten()
    for at, field in enumerate(table.schema):
        if pyarrow.types.is_timestamp(field.type):
            table = table.set_column(at, field.name, table[at].cast("int64"))
    return table.to_pylist()


def query(extension, statement, variables):
    os.environ.clear()
    os.environ.update(variables)
    with duckdb.connect(config={"allow_unsigned_extensions": "true", "threads": 1,
                                "autoinstall_known_extensions": "false"}) as connection:
        connection.load_extension(extension)
        result = connection.execute(statement)
        names = [column[0] for column in result.description]
        return [dict(zip(names, row, strict=True)) for row in result.fetchall()]


for line in sys.stdin:
    call, *arguments = json.loads(line)
    try:
        reply = {"rows": globals()[call](*arguments)}
    except duckdb.Error as error:
        reply = {"error": str(error)}
    print(json.dumps(reply, default=lambda value: base64.b64encode(value).decode()
                     if isinstance(value, bytes) else str(value)), flush=True)
