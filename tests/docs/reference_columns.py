# SPDX-License-Identifier: MIT OR Apache-2.0
"""The reference of columns. Tables, names, types and the units of times come from the program, and
meanings from columns.toml. A table or column that only one of the two has is an error."""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator

import pages

TYPES = {"INTEGER": "integer", "TEXT": "text", "BLOB": "bytes", "": "text"}
HEAD = """These are the tables of [SQL](../guide/query.md), with the types that SQLite gives them.
Exports and Python have the same names; see [Arrow](../guide/export.md#types) for their types.
A boolean is the integer 0 or 1, a list is JSON text, and a time is an integer that counts
microseconds or milliseconds since 1970. `select *` leaves out a column marked †, so name it to
get it."""
SPEC_HEAD = """These [SQL tables](../reference/columns.md) have one column for each field of
[Warm's entities](arena.md) and of [kladde's journal records](kladde.md#82-records).
A column is null in the kinds of row that lack it. Sizes and offsets are in bytes."""


def sql(varve: str, store: str, statement: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([varve, "sql", "--json", store, statement], capture_output=True,
                          text=True, check=False)


def columns(varve: str, store: str, table: str) -> Iterator[tuple[str, str, bool]]:
    """Yields the name and the type of each column, and whether it is hidden."""
    listed = sql(varve, store, f"select name, type, hidden from pragma_table_xinfo('{table}')")
    for column in map(json.loads, listed.stdout.splitlines()):
        name, kind = column["name"], TYPES[column["type"]]
        if kind == "integer":  # the refusal of a date function names the unit of a time
            refusal = sql(varve, store, f'select date("{name}") from {table}').stderr
            if unit := re.search(r"m\w+seconds", refusal):
                kind = unit[0]
        yield name, kind, bool(column["hidden"])


def rows(varve: str, store: str, table: str, meanings: dict[str, str],
         omitted: list[str]) -> list[tuple[str, str, str]]:
    found = [one for one in columns(varve, store, table)
             if one[0] in meanings or one[0] not in omitted]
    if differing := {name for name, _, _ in found} ^ set(meanings):
        sys.exit(f"columns.toml and the table {table} of {store} differ in {sorted(differing)}")
    return [(f"`{name}`" + "†" * hidden, kind, meanings[name]) for name, kind, hidden in found]


def merged(found: list[tuple[str, str, str]]) -> list[tuple[str, str, str]]:
    """Columns with the same type and meaning share a row."""
    names: dict[tuple[str, str], list[str]] = {}
    for name, kind, meaning in found:
        names.setdefault((kind, meaning), []).append(name)
    return [(", ".join(same), *rest) for rest, same in names.items()]


def section(title: str, found: list[tuple[str, str, str]]) -> list[str]:
    return [title, pages.table(["column", "type", "meaning"], merged(found))]


def both_pages(varve: str) -> tuple[list[str], list[str]]:
    """The page of the manual, and that of the specifications."""
    formats = tomllib.loads(pathlib.Path(__file__).with_name("columns.toml").read_text("utf-8"))
    manual, spec = ["# Columns", HEAD], ["# Columns of format fields", SPEC_HEAD]
    with tempfile.TemporaryDirectory() as scratch:
        for name, part in formats.items():
            store = f"{scratch}/{name}"
            subprocess.run([varve, "init", "--format", *part["init"], store], check=True,
                           capture_output=True)
            manual += [f"## {name}", part["about"]]
            grouped = []
            for table, meanings in part["tables"].items():
                found = rows(varve, store, table, meanings, part["omitted"])
                if table in part.get("grouped", ()):
                    grouped += [(f"`{table}.{column[1:]}", kind, meaning)
                                for column, kind, meaning in found]
                elif table in part.get("in_spec", ()):
                    spec += section(f"## {name}: {table}", found)
                else:
                    manual += section(f"### {name}: {table}", found)
            if grouped:
                manual += section(f"### {name}: other tables", grouped)
            offered = sql(varve, store, "select * from absent").stderr.split("the tables are")[1]
            known = {table for one in formats.values() for table in one["tables"]} | {"records"}
            if new := {one.removesuffix("_log") for one in re.findall(r"\w+", offered)} - known:
                sys.exit(f"columns.toml lacks the tables {sorted(new)}")
    return manual, spec
