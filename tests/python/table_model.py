# SPDX-License-Identifier: MIT OR Apache-2.0
"""The typed tables, computed from events as JSON by the rules of docs/reference/sql.md."""

import datetime
import re

COLLECTIONS = {
    "posts": "app.bsky.feed.post",
    "likes": "app.bsky.feed.like",
    "reposts": "app.bsky.feed.repost",
    "follows": "app.bsky.graph.follow",
    "blocks": "app.bsky.graph.block",
    "profiles": "app.bsky.actor.profile",
}
EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)


def at(value, *keys, kind=str):
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, kind) else None


def microseconds(text):
    try:
        time = datetime.datetime.fromisoformat(text if re.match(r"....-..-..T", text or "") else "")
        time = time.astimezone(datetime.UTC) if time.tzinfo else time.replace(tzinfo=datetime.UTC)
    except (ValueError, OverflowError):
        return None
    return (time - EPOCH) // datetime.timedelta(microseconds=1)


def distinct(values):
    return list(dict.fromkeys(value for value in values if isinstance(value, str))) or None


def post_fields(record):
    facets = at(record, "facets", kind=list) or []
    features = [one for facet in facets for one in at(facet, "features", kind=list) or []]
    langs = at(record, "langs", kind=list)
    embed = at(record, "embed", kind=dict)
    cards = [at(embed, "external", "uri"), at(embed, "media", "external", "uri")]
    tags = at(record, "tags", kind=list) or []
    quoted = at(embed, "record", "uri")
    return {
        "text": at(record, "text"),
        "langs": langs if all(isinstance(one, str) for one in langs or []) else None,
        "tags": distinct([at(one, "tag") for one in features] + tags),
        "links": distinct([at(one, "uri") for one in features] + cards),
        "reply_root_uri": at(record, "reply", "root", "uri"),
        "reply_parent_uri": at(record, "reply", "parent", "uri"),
        "quoted_uri": at(embed, "record", "record", "uri") if quoted is None else quoted,
    }


def own_fields(table, record):
    if table == "posts":
        return post_fields(record)
    if table == "profiles":
        return {"display_name": at(record, "displayName"), "description": at(record, "description")}
    if table in ("likes", "reposts"):
        return {"subject_uri": at(record, "subject", "uri")}
    return {"subject_did": at(record, "subject")}


def hidden_accounts(events):
    hides = {}
    for event in events:
        active = at(event.get("record"), "active", kind=bool)
        if event["kind"] == "account" and active is not None:
            status = at(event["record"], "status")
            shown = active or status in ("deleted", "desynchronized", "throttled")
            hides[event["did"]] = not shown
    return {did for did, is_hidden in hides.items() if is_hidden}


def expected_rows(events, name, include_hidden=False):
    table = name.removesuffix("_log")
    versions, live = [], {}
    for event in events:
        kind, did, record = event["kind"], event["did"], event.get("record")
        deleted = at(record, "active", kind=bool) is False and at(record, "status") == "deleted"
        if kind == "sync" or (kind == "account" and deleted):
            live = {uri: row for uri, row in live.items() if row["did"] != did}
        elif event["collection"] == COLLECTIONS[table]:
            uri = f"at://{did}/{event['collection']}/{event['rkey']}"
            live.pop(uri, None)
            if kind != "delete":
                live[uri] = {
                    "uri": uri,
                    "did": did,
                    "seq": event["seq"],
                    "witnessed_at": event["witnessed_at"],
                    "created_at": microseconds(at(record, "createdAt")),
                    **own_fields(table, record),
                }
                versions.append(live[uri] | {"kind": kind})
    hidden = set() if include_hidden else hidden_accounts(events)
    return [row for row in live.values() if row["did"] not in hidden] if name == table else versions
