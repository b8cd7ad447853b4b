# SPDX-License-Identifier: MIT OR Apache-2.0
"""A feed with `--app` on SQLite, with a folder of lexicons and a local archive as its server."""

import contextlib
import json
import os
import pathlib
import sqlite3
import sys
import unittest

for _folder in ("record", "exports"):
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / _folder))
import databases  # noqa: E402, F401
from recording import RecordTest, varve  # noqa: E402

SHARED = os.environ.get("VARVE_SHARED_DIR", pathlib.Path(__file__).resolve().parents[3] / "shared")
SAMPLES = pathlib.Path(SHARED, "samples/lexicons")
needs_samples = unittest.skipUnless(SAMPLES.is_dir(), "the shared samples are absent")
STATUS, POST, TID = "org.example.status", "app.bsky.feed.post", "3kznmn7xqxl22"
TEXT = {"type": "string"}


def ref(name):
    return {"type": "ref", "ref": name}


class AppTest(RecordTest):
    def setUp(self):
        super().setUp()
        varve("init", "--format", "jss", self.source)
        self.folder = self.directory / "lexicons"
        self.folder.mkdir()
        self.database = self.directory / "app.db"
        self.archive = self.directory / "app.db.archive"
        self.output = ["-o", self.database]
        self.url = None
        self.accounts = 0

    def lexicon(self, name, properties, key="any", required=(), file=None, **defs):
        record = {"type": "object", "required": list(required), "properties": properties}
        defs["main"] = {"type": "record", "key": key, "record": record}
        text = json.dumps({"lexicon": 1, "id": name, "defs": defs})
        (self.folder / f"{file or name}.json").write_text(text)

    def put(self, collection, *records, rkey=TID, kind="create"):
        lines = ""
        for record in records:
            self.accounts += 1
            row = {"kind": kind, "did": f"did:web:u{self.accounts}.example.org", "rkey": rkey,
                   "collection": collection, "rev": TID}
            row |= ({"record": {"$type": collection} | record} if isinstance(record, dict)
                    else {"hex": record.hex()})
            lines += json.dumps(row) + "\n"
        varve("append", self.source, text=lines)

    def feed(self, *options, code=0, until=("--idle-exit", "200ms")):
        """The first run gets the source's rows by a backfill, which no idle time ends."""
        if not self.url:
            varve("seal", self.source)
            self.url = self.serve(self.source).url
        return varve("feed", self.url, "--app", self.folder, *self.output, "--from", 1, *until,
                     *options, code=code).stderr

    def sql(self, text):
        with contextlib.closing(sqlite3.connect(self.database, timeout=120)) as database, database:
            return [row if len(row) > 1 else row[0] for row in database.execute(text)]

    def tables(self):
        return self.sql("select substr(name, 8) from sqlite_master where type = 'view' order by 1")

    def ask(self, statement, *options, path=None):
        done = varve("sql", path or self.archive, "--json", statement, *options)
        return [tuple(json.loads(line).values()) for line in done.stdout.splitlines()]

    def reasons(self, table="status"):
        rows = self.ask(f"select invalid from {table} order by seq", "--lexicon", self.folder,
                        path=self.source)
        return [reason for (reason,) in rows]
