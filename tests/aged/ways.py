# SPDX-License-Identifier: MIT OR Apache-2.0
"""The list of the ways into a store, and what several of them share."""

import dataclasses
import functools
import json
import re
from collections.abc import Callable

import aged_stores
from contents import as_bytes, columns_of, expected_lines, problems, project, same
from lives import uri_of
from programs import VARVE, Absent, Refused, run

NEW_JOB = "ab" * 16


@dataclasses.dataclass
class Way:
    """`run(spot)` asserts that the result equals the model, or raises Refused. It may create files
    in the current directory. Only a way that `writes` may change the store."""

    name: str
    run: Callable
    writes: bool


WAYS = {}


def way(name, *variants, writes=False):
    """Registers a function. With variants, each is a way `name.VARIANT`, and an argument."""

    def register(function):
        if not variants:
            WAYS[name] = Way(name, function, writes)
        for one in variants:
            WAYS[f"{name}.{one}"] = Way(f"{name}.{one}", lambda at, one=one: function(at, one),
                                        writes)
        return function

    return register


@functools.cache
def need_duckdb():
    try:
        run(VARVE, "sql", "--engine", "duckdb", ".", "select 1")
    except Refused as refused:
        if "VARVE_DUCKDB" in refused.message:
            raise Absent("DuckDB's library is absent") from None


def a_job(model, state):
    """The id of the oldest job in this state. Other stores get an id that they must refuse."""
    jobs = getattr(model, "jobs", {})
    return next((id_ for id_, job in jobs.items() if job["state"] == state), NEW_JOB)


def lookup(model):
    """The key of an item in the middle of the store, and a function that checks its document."""
    face = "log" if model.kind in ("log", "recording") else "state"
    rows = expected_lines(model, face)
    index = len(rows) // 2
    key = {"log": lambda: list(model.records)[index], "queue": lambda: rows[index]["job_id"],
           "recording": lambda: rows[index]["seq"], "document": lambda: rows[index]["id"]}

    def check(document):
        same(project(model, face, [columns_of(document)]),
             project(model, face, [columns_of(rows[index])]), "the item")

    return str(key[model.kind]()), check


def some_numbers(model):
    """A range of a log's numbers, as `--number` takes it, and the records in it."""
    records = dict(list(getattr(model, "records", {0: b""}).items())[:-7][-503:])
    return f"{min(records, default=0)}..{max(records, default=0)}", records


def by_number(rows):
    return {int(row["number"]): as_bytes(row["payload"]) for row in rows}


def a_number(model):
    """The place of a log's prompt consumer."""
    return getattr(model, "places", {"mailer": 0})["mailer"]


def posts(model, include_hidden=False):
    """(uri, text) of the live posts, by seq. Other stores must refuse the table."""
    events = sorted(model.live().values() if include_hidden else model.shown(),
                    key=lambda event: event["seq"])
    return [(uri_of(event), event["record"]["text"]) for event in events
            if event["collection"] == "app.bsky.feed.post"]


def new_line(model):
    """A line for `append`, and a function that adds its effect to the model."""
    if model.kind == "log":
        line = {"payload": {"$bytes": "aGk"}}
        return line, lambda: model.records.update({model.end: as_bytes(line["payload"])})
    if model.kind == "recording":
        time_us = model.events[-1]["witnessed_at"] + 1
        line = model.invent(model.end, time_us, []) | {"seq": model.end, "witnessed_at": time_us}
        return line, lambda: model.events.append(line)
    if model.kind == "document":  # overwrites a string in place
        old = model.value["shopping"][0].encode()
        id_ = next(one["id"] for one in model.allocations if as_bytes(one["bytes"]) == old)
        line = {"op": "write", "id": id_, "offset": len(old) - 2, "bytes": {"$bytes": "aGk"}}
        return line, lambda: model.value["shopping"].__setitem__(0, old[:-2].decode() + "hi")
    id_ = a_job(model, "scheduled")
    line = {"type": "mutation", "schema": 1, "event": {
        "job_id": id_, "kind": "cancelled", "expected_revision": 1, "new_revision": 2,
        "at": max(one["event"].get("at", 0) for one in model.events), "execution_token": None}}
    return line, lambda: model.jobs[id_].update(state="cancelled")


def after_upkeep(model, verb):
    """Applies to the model what `compact` removes."""
    if verb == "compact" and model.kind == "recording":
        model.apply_upkeep(max(model.day_of.values()))


def flushed(model):
    """`info` and `stats` describe a document's pages, and so leave out its journal."""
    if model.kind == "document" and model.journal:
        return aged_stores.original("document").model
    return model


def check_info(model, info):
    same(info["format"], model.format, "the format")
    if model.kind != "document":
        same(int(info["records"]), len(expected_lines(model, "log")), "the number of records")
    else:
        same(int(info["detail"]["allocations"]), len(flushed(model).allocations), "the allocations")


def check_verdict(model, document):
    """The counts of a log include the dropped records that are still stored."""
    same(document["verdict"], "clean", "the verdict")
    same(problems(document), [], "the findings")
    dropped = re.search(r"include (\d+) record", json.dumps(document["findings"]))
    same(int(document["intact"]["records"]) - (int(dropped[1]) if dropped else 0),
         len(expected_lines(model, "log")), "the number of intact records")


def check_stats(model, document):
    face = "state" if model.kind == "document" else "log"
    same(int(document["distributions"][0]["count"]), len(expected_lines(flushed(model), face)),
         "the count")
