# SPDX-License-Identifier: MIT OR Apache-2.0
"""The commands that change a store, and the actions of `varve job`."""

import contextlib
import json
import pathlib
import shutil
import sqlite3

import aged_stores
from contents import check, check_log, check_queue, error_of, same, same_lines
from programs import VARVE, Refused, Service, lines, report, serving, varve
from ways import NEW_JOB, a_job, after_upkeep, new_line, posts, way


@way("init", writes=True)
def init(at):
    varve("init", "--format", at.model.format, at.path)
    raise AssertionError("it accepted an existing store")


@way("init.as", writes=True)
def init_as(at):
    varve("init", "--as", "queue" if at.kind == "queue" else "log", at.path)
    raise AssertionError("it accepted an existing store")


@way("append", writes=True)
def append(at):
    line, apply = new_line(at.model)
    varve("append", at.path, given=json.dumps(line), says="appended")
    apply()
    check(at.path, at.model)


def upkeep(at, verb):
    varve(verb, at.path)
    after_upkeep(at.model, verb)
    check(at.path, at.model)


for _verb in ("seal", "compact", "recover"):
    way(_verb, writes=True)(lambda at, verb=_verb: upkeep(at, verb))


@way("recover.rewind", writes=True)
def rewind(at):
    varve("recover", "--rewind-consumer=mailer", at.path)
    at.model.places["mailer"] = min(at.model.records)
    check_log(at.path, at.model)


@way("recover.remove", writes=True)
def remove_consumer(at):
    varve("recover", "--remove-consumer=auditor", at.path)
    del at.model.places["auditor"]
    check_log(at.path, at.model)


@way("index", writes=True)
def index(at):
    varve("index", "--remove", at.path)
    built = report("index", at.path)["detail"]
    sealed = {at.model.day_of[event["seq"]] for event in at.model.events
              if event["seq"] < at.model.sealed_end}
    same(built["built"] + built["current"], len(sealed), "the number of indexed segments")
    check(at.path, at.model)


@way("salvage.replace", writes=True)
def replace_clean(at):
    varve("salvage", at.path, "--replace", "--fill-from", at.store.backups)
    check(at.path, at.model)


@way("repair", writes=True)
def repair_healthy(at):
    same(report("repair", at.path, "--backups", at.store.backups)["outcome"], "healthy")
    check(at.path, at.model)


@way("repair.restore", writes=True)
def restore_over(at):
    name, model = list(at.store.nights.items())[-2]
    try:
        varve("repair", at.path, "--restore", at.store.backups / name, "--yes")
    except Refused as ended:
        if ended.code != 1:  # which reports that the newer records were given up
            raise
    check(at.path, model)


def publish_a_day():
    """Returns a copy of the recording's server with a further day, its model, and the new rows."""
    source = aged_stores.original("recording")
    upstream = shutil.copytree(source.home / "upstream", "upstream")
    model, before = source.model, source.model.end
    model.publish(pathlib.Path(upstream), len(aged_stores.HOURS_AGO), 0)
    return upstream, model, model.end - before


@way("record", writes=True)
def record_into(at):
    """Continues the recording from the server that it came from."""
    upstream, model, count = publish_a_day()
    with serving(upstream) as url:
        varve("record", "--switch-source", "--limit", count, "--idle-exit", "60s", url, at.path,
              says="^varve: (?!warning)")
    check(at.path, model)


@way("feed", writes=True)
def feed_into(at):
    """Takes the recording over, and continues it into a new database."""
    upstream, model, _ = publish_a_day()
    with serving(upstream) as url:
        varve("feed", "--switch-source", "--catch-up", "--keep", "all", "--table", "posts",
              "--archive", at.path, "-o", "app.db", url,
              says="^varve: (?!warning: )")
    check(at.path, model)
    with contextlib.closing(sqlite3.connect("app.db")) as database:
        for table, include_hidden in ("posts", True), ("active_posts", False):
            same(database.execute(f"select uri, text from {table} order by seq").fetchall(),
                 posts(model, include_hidden), table)


@way("mirror", writes=True)
def mirror_into(at):
    """The recording already has what the server offers."""
    with serving(aged_stores.original("recording").path) as url:
        varve("mirror", url, at.path)
    check(at.path, at.model)


def job(at, action, *words, **how):
    return lines("job", action, at.path, *words, "--json", **how)


@way("job.list")
def list_(at):
    same_lines(at.model, "state", job(at, "list"))
    same([one["job_id"] for one in job(at, "list", "--error", "declined")],
         sorted(id_ for id_, one in at.model.jobs.items() if one["task"] == "shop.charge"))


@way("job.show")
def show(at):
    id_ = a_job(at.model, "discarded")
    text = varve("job", "show", at.path, id_)
    assert error_of(at.model.jobs[id_]) in text, text


@way("job.schedules")
def schedules(at):
    same([(one["task"], one["every_ms"]) for one in job(at, "schedules")],
         [("shop.tidy", 86_400_000)])


@way("job.policy")
def policies(at):
    same([(one["queue"], one["concurrency"], one["paused"]) for one in job(at, "policy")],
         [("bulk", 2, True)])


@way("job.policy.set", writes=True)
def set_policy(at):
    varve("job", "policy", at.path, "bulk", "--concurrency", 3)
    same([one["concurrency"] for one in job(at, "policy")], [3])
    check_queue(at.path, at.model)


def pause_default(at):
    """Keeps a running worker from changing the job that comes next."""
    varve("job", "pause", at.path, "default")
    at.model.paused["default"] = True


@way("job.pause", writes=True)
def pause(at):
    pause_default(at)
    check_queue(at.path, at.model)


@way("job.resume", writes=True)
def resume(at):
    varve("job", "policy", at.path, "default", "--priority", 1)
    pause_default(at)
    varve("job", "resume", at.path, "default")
    at.model.paused["default"] = False
    check_queue(at.path, at.model)


@way("job.add", writes=True)
def add(at):
    varve("job", "add", at.path, "--id", NEW_JOB, "--worker", "shop.report", "--queue", "bulk",
          "--args", '{"order":-1}')
    at.model.jobs[NEW_JOB] = {"task": "shop.report", "queue": "bulk", "args": {"order": -1},
                              "state": "available"}
    check(at.path, at.model)


@way("job.retry", writes=True)
def retry(at):
    pause_default(at)
    varve("job", "retry", at.path, "--error", "declined")
    for one in at.model.jobs.values():
        if one["state"] == "discarded":
            one["state"] = "available"
    check(at.path, at.model)


@way("job.cancel", writes=True)
def cancel(at):
    id_ = a_job(at.model, "scheduled")
    varve("job", "cancel", at.path, id_)
    at.model.jobs[id_]["state"] = "cancelled"
    check(at.path, at.model)


@way("job.release", writes=True)
def release(at):
    same(varve("job", "release", at.path, "--held"), "released 0 jobs\n")
    check(at.path, at.model)


@way("job.unschedule", writes=True)
def unschedule(at):
    varve("job", "unschedule", at.path, "varve.tasks:shop.tidy")
    at.model.tidies = False
    check(at.path, at.model)


@way("job.reschedule", writes=True)
def reschedule(at):
    command = "job", "reschedule", at.path, "varve.tasks:shop.tidy", "--from", at.path
    varve(*command)  # it is active, so this changes nothing
    unschedule(at)
    varve(*command)
    at.model.tidies = True
    check(at.path, at.model)


@way("job.serve", writes=True)
def serve(at):
    socket = pathlib.Path("jobs.sock").resolve()
    with Service(VARVE, "job", "serve", at.path, "--create", "--socket", socket) as server:
        server.until(socket.exists, "the job server")
        add(at)
    check(at.path, at.model)
