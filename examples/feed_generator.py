# SPDX-License-Identifier: MIT OR Apache-2.0
"""A Bluesky feed of posts about rivers, from the database that `varve feed` keeps.

feed_generator.py DATABASE HOSTNAME FEED_URI ADDRESS:PORT
"""

import contextlib
import http.server
import json
import sqlite3
import sys
import urllib.parse

DATABASE, HOSTNAME, FEED, LISTEN = sys.argv[1:]
# A client may claim a future time, and a resync delivers old posts today.
TIME = "min(coalesce(created_at, witnessed_at), witnessed_at)"
TOPIC = "' ' || lower(text) || ' ' glob '*[^a-z]river[^a-z]*' and reply_parent_uri is null"
PAGE = f"""select {TIME}, uri from active_posts
           where {TOPIC} and {TIME} <= :time and ({TIME} < :time or uri < :uri)
           order by 1 desc, 2 desc limit :limit"""


def query(statement: str, **values: object) -> list[tuple[int, str]]:
    with contextlib.closing(sqlite3.connect(DATABASE, timeout=60)) as database:
        return database.execute(statement, values).fetchall()


def skeleton(limit: int, cursor: str) -> dict[str, object]:
    if not 1 <= limit <= 100:
        raise ValueError
    time, uri = cursor.split(" ", 1)
    rows = query(PAGE, time=int(time), uri=uri, limit=limit)
    page: dict[str, object] = {"feed": [{"post": post} for _, post in rows]}
    if len(rows) == limit:
        page["cursor"] = f"{rows[-1][0]} {rows[-1][1]}"
    return page


def answer(path: str, asked: dict[str, str]) -> tuple[int, object]:
    did, home = f"did:web:{HOSTNAME}", f"https://{HOSTNAME}"
    if path == "/.well-known/did.json":
        service = {"id": "#bsky_fg", "type": "BskyFeedGenerator", "serviceEndpoint": home}
        return 200, {"@context": ["https://www.w3.org/ns/did/v1"], "id": did, "service": [service]}
    if path == "/xrpc/app.bsky.feed.describeFeedGenerator":
        return 200, {"did": did, "feeds": [{"uri": FEED}]}
    if path != "/xrpc/app.bsky.feed.getFeedSkeleton":
        return 404, {"error": "NotFound"}
    if asked.get("feed") != FEED:
        return 400, {"error": "UnknownFeed"}
    try:
        return 200, skeleton(int(asked.get("limit", 50)), asked.get("cursor", f"{2**62} "))
    except (ValueError, OverflowError):
        return 400, {"error": "InvalidRequest", "message": "invalid limit or cursor"}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        path, _, asked = self.path.partition("?")
        status, body = answer(path, dict(urllib.parse.parse_qsl(asked)))
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


# The index has only the feed's posts. Drop it when you change TOPIC.
query(f"create index if not exists river_feed on posts ({TIME}, uri) where {TOPIC}")
address, port = LISTEN.split(":")
server = http.server.ThreadingHTTPServer((address, int(port)), Handler)
print(f"serving at http://{address}:{server.server_port}", flush=True)
server.serve_forever()
