# SPDX-License-Identifier: MIT OR Apache-2.0
"""The explorer's API, called as its page calls it."""

import json
import urllib.error
import urllib.parse
import urllib.request

from contents import as_bytes, expected_lines, faces, same, same_lines
from programs import Refused, serving
from recording import wait_until
from ways import a_number, check_info, check_stats, check_verdict, lookup, posts, way


def fetch(url, method="GET"):
    def answer():
        try:
            with urllib.request.urlopen(urllib.request.Request(url, method=method)) as reply:
                return reply.status != 202 and json.load(reply)
        except urllib.error.HTTPError as error:
            with error:
                raise Refused(None, json.load(error)["message"]) from None

    return wait_until(answer, url)


def api(at, what, method="GET", **parameters):
    """One server answers all the calls about a spot."""
    if not at.explorer:
        url = at.stack.enter_context(serving(at.path))
        at.explorer = f"{url}/api/{fetch(f'{url}/api/stores')['stores'][0]['id']}"
    query = urllib.parse.urlencode(parameters, doseq=True)
    return fetch(f"{at.explorer}/{what}?{query}", method)


def pages(at, **parameters):
    rows, more = [], True
    while more:
        page = api(at, "records", start=len(rows), limit=499, **parameters)
        same((page["verdict"], page["warnings"]), ("clean", []))
        parameters["generation"], more = page["generation"], page["more"]
        rows += page["rows"]
    return rows


def whole(at, row):
    """A page omits large payloads, which `record` has."""
    if "cut_from_bytes" not in row:
        return row["record"]
    return api(at, "record", key=f"@{row['record']['at']['global']}")["document"]


@way("explorer.records")
def records(at):
    for face in faces(at.model):
        printed = [whole(at, row) for row in pages(at, face=face)]
        if at.kind == "queue" and face == "state":  # the page gets integers as strings
            for args in (row["args"] for row in printed if "order" in row["args"]):
                args["order"] = int(args["order"])
        same_lines(at.model, face, printed, include_hidden=True)


@way("explorer.records.newest")
def newest(at):
    rows = api(at, "records", reverse=1, limit=50, numbers=int(at.kind == "log"))["rows"]
    same_lines(at.model, "log", [whole(at, row) for row in rows], part=slice(None, -51, -1))
    if at.kind == "log":
        same({int(row["record"]["number"]): as_bytes(whole(at, row)["payload"]) for row in rows},
             dict(list(at.model.records.items())[-50:]))


@way("explorer.record")
def record(at):
    key, check_item = lookup(at.model)
    check_item(api(at, "record", key=key, typed=1)["document"])
    if at.kind == "document":
        same(api(at, "record", key="/", typed=1)["document"]["resolved"], at.model.value)


@way("explorer.record.number")
def number(at):
    wanted = a_number(at.model)
    document = api(at, "record", key=f"@number:{wanted}")["document"]
    same(as_bytes(document["payload"]), at.model.records[wanted])


@way("explorer.overview")
def overview(at):
    store = api(at, "overview")["store"]
    if store["error"]:
        raise Refused(None, store["error"]["message"])
    check_info(at.model, store["info"])


def checked(at):
    def finished():
        state = api(at, "status")["check"]
        return not state["running"] and state["report"] and state

    state = wait_until(finished, "the check")
    same((state["error"], int(state["errors"]), int(state["warnings"])), (None, 0, 0))
    return state["report"]


@way("explorer", "status", "check", "findings")
def verdict(at, what):
    api(at, what, "POST" if what == "check" else "GET")
    check_verdict(at.model, checked(at) | {"findings": api(at, "findings")["findings"]})


@way("explorer.map")
def map_(at):
    for file in api(at, "map")["files"]:
        same(sum(int(one[1]) for one in file["stretches"]), int(file["bytes"]), file["name"])


@way("explorer.explain")
def explain(at):
    file = max(api(at, "map")["files"], key=lambda one: int(one["bytes"]))
    explained = api(at, "explain", file=file["name"], offset=0)
    same(explained["verdict"], "clean")
    same({row["check"] for row in explained["rows"]} - {None}, {"holds"}, "the checks")


@way("explorer.stats")
def stats(at):
    check_stats(at.model, api(at, "stats"))


@way("explorer.table")
def table(at):
    rows, more = [], {}
    while more is not None:
        page = api(at, "table", name="posts", limit=97, **more)
        rows += page["rows"]
        more = page["next"] and {"to": page["next"]["to"]}
    same([(row["uri"], row["text"]) for row in rows],
         posts(at.model, include_hidden=True)[::-1])


@way("explorer.tables")
def tables(at):
    listed = api(at, "tables", first=1)
    same(([one["name"] for one in listed["tables"]], listed["first"], listed["warnings"]),
         (["posts", "likes", "reposts", "follows", "blocks", "profiles"], "posts", []))


@way("explorer.accounts")
def accounts(at):
    events = getattr(at.model, "events", [])
    handles = {event["did"]: event["record"]["handle"] for event in events
               if event.get("kind") == "identity"}
    found = api(at, "accounts", did=list(handles)[:20] or "did:web:a")["accounts"]
    same({one["did"]: one["handle"] for one in found}, dict(list(handles.items())[:20]))


@way("explorer.fate")
def fate(at):
    same(api(at, "fate", uri="at://did:web:a/app.bsky.feed.post/a")["fate"], "unknown")
    shown = dict(posts(at.model))
    stored = posts(at.model, include_hidden=True)
    for uri, _ in stored[::len(stored) // 4]:
        found = api(at, "fate", uri=uri)
        same((found["fate"], found["doubts"]), ("live" if uri in shown else "hidden", []))


def outlined_value(at, path, node):
    """Opens every branch, as a person could."""
    if "bytes" in node:
        return api(at, "record", key=path, typed=1)["document"]["resolved"]
    if "json" in node:
        return json.loads(node["json"])
    entries = node.get("entries", [])
    while len(entries) < int(node["size"]):
        entries += api(at, "outline", path=path, start=len(entries))["outline"]["entries"]
    values = {step: outlined_value(at, f"{path}/{step.replace('~', '~0').replace('/', '~1')}", one)
              for step, one in entries}
    return list(values.values()) if node["list"] else values


@way("explorer.outline")
def outline(at):
    same(outlined_value(at, "", api(at, "outline")["outline"]), at.model.value)


@way("explorer.activity")
def activity(at):
    same(sum(int(one["total"]) for one in api(at, "activity")["series"]),
         len(expected_lines(at.model, "log")))


@way("explorer.jobs")
def jobs(at):
    found, after = {}, ""
    while after is not None:
        page = api(at, "jobs", after=after)
        same(page["served"], at.place == "running", "whether the job server answered")
        found |= {job["id"]: (job["state"], job["args"]) for job in page["jobs"]["jobs"]}
        after = page["jobs"].get("next")
    same(found, {id_: (job["state"], job["args"]) for id_, job in at.model.jobs.items()})
