# SPDX-License-Identifier: MIT OR Apache-2.0
"""Compares what a reader returns with a model of lives.py, whatever the form of its rows."""

import base64
import json

from programs import lines, report


def as_bytes(value):
    if isinstance(value, bytes):
        return value
    text = value["$bytes"] if isinstance(value, dict) else value
    return base64.b64decode(text + "==")


def as_json(value):
    value = json.loads(value) if isinstance(value, str | bytes) else value
    return None if value is None else json.dumps(value, sort_keys=True)


def as_text(value):
    return value.decode() if isinstance(value, bytes) else value


# The columns that are compared, by store and table. A log has no state.
COLUMNS = {
    ("log", "log"): {"raw_len": int, "payload": as_bytes},
    ("queue", "log"): {"seq": int, "type": as_text, "job_id": as_text, "at.length": int},
    ("queue", "state"): {"job_id": as_text, "state": as_text, "worker_key": as_text,
                         "queue_key": as_text, "args_json": as_json, "result_json": as_json},
    ("recording", "log"): {"seq": int, "witnessed_at": int, "kind": as_text, "did": as_text,
                           "collection": as_text, "rkey": as_text, "record": as_json},
    ("recording", "state"): {"did": as_text, "collection": as_text, "rkey": as_text, "seq": int,
                             "record": as_json},
    ("document", "log"): {"txn": int, "index": int, "op": as_text, "id": int, "bytes": as_bytes},
    ("document", "state"): {"id": int, "size": int, "bytes": as_bytes},
}


def faces(model):
    return [face for kind, face in COLUMNS if kind == model.kind]


def columns_of(line):
    """A line of `cat` or `state`, with the columns that SQL has instead of its nested keys."""
    row = dict(line)
    if "event" in row:
        row |= {"job_id": row["event"].get("job_id"), "at.length": row["at"]["length"]}
    if "worker_key" in row:
        row |= {"args_json": row["args"], "result_json": json.dumps(row.get("result"))}
    return row


def expected_lines(model, face, include_hidden=False):
    """The rows in the order of `cat` or `state`, with at least the keys that are compared."""
    match model.kind, face:
        case "log", "log":
            return [{"raw_len": len(data), "payload": data} for data in model.records.values()]
        case "queue", "state":
            return [job | {"job_id": id_, "worker_key": job["task"], "queue_key": job["queue"]}
                    for id_, job in sorted(model.jobs.items())]
        case "recording", "state":
            return sorted(model.live().values() if include_hidden else model.shown(),
                          key=lambda event: (event["did"], event["collection"], event["rkey"]))
        case "document", _:
            return model.journal if face == "log" else model.allocations
        case _, "log":
            return model.events
    raise AssertionError(f"a {model.kind} has no {face}")


def project(model, face, rows):
    """CSV cannot distinguish null from empty, so nothing here does."""
    types = COLUMNS[model.kind, face]
    return [tuple(None if row.get(name) in (None, "", b"") else convert(row[name]) or None
                  for name, convert in types.items()) for row in rows]


def same(got, wanted, what="the result"):
    """Names the first difference."""
    if got == wanted:
        return
    if isinstance(got, dict) and isinstance(wanted, dict):
        got, wanted = sorted(got.items()), sorted(wanted.items())
    if isinstance(got, list) and isinstance(wanted, list):
        pairs = enumerate(zip(got, wanted, strict=False))
        at = next((at for at, (a, b) in pairs if a != b), min(len(got), len(wanted)))
        what = f"item {at} of {what} ({len(got)} items, {len(wanted)} in the model)"
        got, wanted = got[at : at + 1], wanted[at : at + 1]
    raise AssertionError(f"{what} is\n  {got!r:.400}\nbut the model has\n  {wanted!r:.400}")


def same_rows(model, face, rows, part=slice(None), ordered=True, include_hidden=False):
    """`rows` are dicts of SQL's columns, and must be this part of the table."""
    got = project(model, face, rows)
    lines = expected_lines(model, face, include_hidden)[part]
    wanted = project(model, face, map(columns_of, lines))
    if not ordered:
        got, wanted = sorted(got, key=repr), sorted(wanted, key=repr)
    same(got, wanted, f"the {face}")


def same_lines(model, face, printed, **how):
    """As `same_rows`, for lines in the shape of `cat` and `state`."""
    same_rows(model, face, map(columns_of, printed), **how)


def error_of(job):
    """The last error of one of a queue's jobs, or None."""
    order = job["args"].get("order")
    return {"shop.charge": f"ValueError: card {order} was declined",
            "shop.notify": f"ConnectionError: hook {order} is down"}.get(job["task"])


def problems(document):
    return [one for one in document["findings"] if one["severity"] != "note"]


def check_log(path, model):
    printed = lines("cat", "--numbers", path)
    same({line["number"]: as_bytes(line["payload"]) for line in printed}, model.records, "the log")
    detail = report("info", path)["detail"]
    same({name: one["place"] for name, one in detail["consumers"].items()}, model.places, "places")
    assert detail["standalone"]


def check_queue(path, model):
    jobs = lines("job", "list", path, "--json", "--long")
    same_lines(model, "state", jobs)
    same({job["job_id"]: (job.get("last_error") or {}).get("message") for job in jobs},
         {id_: error_of(job) for id_, job in model.jobs.items()}, "the errors")
    same({one["queue"]: one["paused"] for one in lines("job", "policy", path, "--json")},
         model.paused, "the pauses")
    same({one["task"]: one["cancelled"] for one in lines("job", "schedules", path, "--json")},
         {"shop.tidy": not model.tidies}, "the schedules")


def check_recording(path, model):
    same_lines(model, "log", lines("cat", path))


def check_document(path, model):
    same(report("get", "--root", path)["resolved"], model.value, "the root")


def check(path, model):
    """Asserts that the store verifies without a warning, and has what its application stored."""
    verified = report("verify", path)
    same(verified["verdict"], "clean", "the verdict")
    same(problems(verified), [], "the findings")
    checks = {"log": check_log, "queue": check_queue, "recording": check_recording,
              "document": check_document}
    checks[model.kind](path, model)
