# SPDX-License-Identifier: MIT OR Apache-2.0
"""The Python package and the C interface."""

import functools
import json
import os
import warnings

from contents import (
    as_bytes,
    check,
    error_of,
    expected_lines,
    faces,
    same,
    same_lines,
    same_rows,
)
from programs import BUILD, Absent, Refused, json_lines, run
from ways import (
    NEW_JOB,
    a_job,
    a_number,
    after_upkeep,
    check_info,
    check_verdict,
    lookup,
    need_duckdb,
    new_line,
    posts,
    some_numbers,
    way,
)
from ways_reading import select

try:
    import varve
except ModuleNotFoundError:  # a module that is there but does not load is a failure
    varve = None

STATES = ("scheduled", "available", "executing", "retryable", "completed", "discarded", "cancelled")


def python(name, *variants, writes=False):
    """As `way`. An error of the package is a refusal, and a warning is a failure."""

    def register(function):
        @functools.wraps(function)
        def call(*arguments):
            if varve is None or "VARVE_SANITIZED" in os.environ:
                raise Absent("this build has no Python module")
            try:
                with warnings.catch_warnings(action="error"):
                    function(*arguments)
            except varve.Error as error:
                raise Refused(error.exit_code, str(error)) from None
            except ValueError as error:
                raise Refused(None, str(error)) from None

        return way(f"python{name and '.'}{name}", *variants, writes=writes)(call)

    return register


@python("scan")
def scan(at):
    with varve.open(at.path) as store:
        for face in faces(at.model):
            same_lines(at.model, face, store.scan(face))
            same(store.scan(face).count(), len(expected_lines(at.model, face)), "the count")


@python("partitions")
def partitions(at):
    with varve.open(at.path) as store:
        same_lines(at.model, "log", [row for part in store.log().partitions(3) for row in part])


@python("follow")
def follow(at):
    with varve.open(at.path) as store:
        batches = list(store.follow(idle_exit=0.001))
        same_lines(at.model, "log", [row for batch in batches for row in batch])
        if batches:
            rest = store.follow(cursor=batches[-1].cursor, idle_exit=0.001)
            same([row for batch in rest for row in batch], [], "what follows the cursor")


@python("sql", "sqlite", "duckdb")
def sql(at, engine):
    if engine == "duckdb":
        need_duckdb()
    with varve.open(at.path) as store:
        face = faces(at.model)[-1]
        rows = store.sql(select(at.model, face, engine), engine=engine)
    same_rows(at.model, face, rows, ordered=False)


@python("table")
def table(at):
    with varve.open(at.path) as store:
        rows = sorted(store.table("posts"), key=lambda row: row["seq"])
    same([(row["uri"], row["text"]) for row in rows], posts(at.model))


@python("inspect")
def inspect(at):
    with varve.open(at.path) as store:
        check_info(at.model, store.info())
        check_verdict(at.model, store.verify().document)


@python("get")
def get(at):
    key, check_item = lookup(at.model)
    with varve.open(at.path) as store, warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*number")
        check_item(store.get(key))


@python("number")
def number(at):
    wanted, records = a_number(at.model), some_numbers(at.model)[1]
    with varve.open(at.path) as store:
        same(store.get_bytes(number=wanted), at.model.records[wanted])
        rows = store.log(number=range(min(records), max(records) + 1))
        same([as_bytes(row["payload"]) for row in rows], list(records.values()))


@python("value")
def value(at):
    with varve.open(at.path) as store:
        same(store.value(), at.model.value)


@python("reader")
def reader(at):
    with varve.LogReader(at.path) as log:
        same({one.number: one.payload for one in log.numbered_records()}, at.model.records)


def consumed(at, taken):
    """The slow consumer has taken all the rest."""
    same(taken, at.model.records)
    at.model.places["auditor"] = at.model.end
    check(at.path, at.model)


@python("consumer", writes=True)
def consumer(at):
    taken = {}
    with varve.Consumer(at.path, "auditor") as auditor:
        while batch := auditor.read_batch(limit=100):
            same(auditor.read_batch(limit=100), batch, "the batch of a retry")
            taken |= {one.number: one.payload for one in batch}
            auditor.commit()
    consumed(at, taken)


@python("latecomer.consumer", writes=True)
def latecomer(at):
    with varve.Consumer(at.path, "late", start="end") as late:
        same((late.place(), late.read_batch()), (at.model.end, []))
    at.model.places["late"] = at.model.end
    check(at.path, at.model)


@python("log", writes=True)
def log(at):
    with varve.open_log(at.path) as outbox:
        same(outbox.append(b"hi"), at.model.end)
        same(outbox.drop_consumed(), 0)
    at.model.records[at.model.end] = b"hi"
    check(at.path, at.model)


@python("jobs", writes=True)
def jobs(at):
    with varve.JobStore.open_or_create(at.path) as queue:
        same({job.id: (job.state, job.args) for job in queue.jobs()},
             {id_: (job["state"], job["args"]) for id_, job in at.model.jobs.items()})
        id_ = a_job(at.model, "completed")
        same(queue.result(id_), at.model.jobs[id_]["result"])
    check(at.path, at.model)


@python("client")
def client(at):
    queue, id_ = varve.JobClient(at.path, timeout=0.1), a_job(at.model, "retryable")
    same(queue.last_error(id_).message, error_of(at.model.jobs[id_]))
    same(queue.find(NEW_JOB), None)
    same(queue.counts(),
         {state: sum(job["state"] == state for job in at.model.jobs.values()) for state in STATES})


@python("writer", writes=True)
def writer(at):
    line, apply = new_line(at.model)
    with varve.writer(at.path) as store:
        store.append(line)
    apply()
    check(at.path, at.model)


@python("", "seal", "compact", "recover", writes=True)
def upkeep(at, verb):
    getattr(varve, verb)(at.path)
    after_upkeep(at.model, verb)
    check(at.path, at.model)


@python("repair", writes=True)
def repair(at):
    same(varve.repair(at.path, at.store.backups)["outcome"], "healthy")
    check(at.path, at.model)


@python("", "backup", "salvage", "restore")
def copy(at, verb):
    getattr(varve, verb)(at.path, "copy")
    check("copy", at.model)


def c(at, call, *argument):
    return run(BUILD / "tests/aged_c_calls", call, at.path, *argument)


def numbered(text):
    return {int(number): bytes.fromhex(data) for number, data in map(str.split, text.splitlines())}


@way("c.scan")
def c_scan(at):
    for face in faces(at.model):
        same_lines(at.model, face, json_lines(c(at, "scan", face)))
        same(int(c(at, "arrow", face)), len(expected_lines(at.model, face)), "Arrow's rows")


@way("c.inspect")
def c_inspect(at):
    check_info(at.model, json.loads(c(at, "info")))
    verdict, intact = map(int, c(at, "verify").split())
    same((verdict, intact >= len(expected_lines(at.model, "log"))), (0, True))


@way("c.get")
def c_get(at):
    key, check_item = lookup(at.model)
    check_item(json.loads(run(BUILD / "tests/aged_c_calls", "get", at.path, key, says="number")))


@way("c.number")
def c_number(at):
    wanted = a_number(at.model)
    document = json.loads(c(at, "get", f"@number:{wanted}"))
    same(as_bytes(document["payload"]), at.model.records[wanted])


@way("c.reader")
def c_reader(at):
    same(numbered(c(at, "numbers")), at.model.records)


@way("c.consumer", writes=True)
def c_consumer(at):
    consumed(at, numbered(c(at, "consume", "auditor")))


@way("c.log", writes=True)
def c_log(at):
    same(int(c(at, "log-append", "hi")), at.model.end)
    at.model.records[at.model.end] = b"hi"
    check(at.path, at.model)


@way("c.jobs", writes=True)
def c_jobs(at):
    rows = [line.split(" ", 4) for line in c(at, "jobs").split("\n") if line]
    same([(id_, STATES[int(state)], task, queue, json.loads(args))
          for id_, state, task, queue, args in rows],
         [(id_, job["state"], job["task"], job["queue"], job["args"])
          for id_, job in sorted(at.model.jobs.items())])
    check(at.path, at.model)


@way("c.writer", writes=True)
def c_writer(at):
    line, apply = new_line(at.model)
    c(at, "append", json.dumps(line))
    apply()
    check(at.path, at.model)


@way("c", "seal", "compact", "recover", writes=True)
def c_upkeep(at, verb):
    c(at, verb)
    after_upkeep(at.model, verb)
    check(at.path, at.model)


@way("c", "backup", "salvage")
def c_copy(at, verb):
    c(at, verb, "copy")
    check("copy", at.model)
