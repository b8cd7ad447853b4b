# SPDX-License-Identifier: MIT OR Apache-2.0
"""Replays the histories of real applications' lexicons, forwards and then backwards."""

import base64
import json
import os
import pathlib
import sqlite3
import tarfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from evolving import CID, NOON, Evolving, OnPostgres

SHARED = os.environ.get("VARVE_SHARED_DIR", pathlib.Path(__file__).resolve().parents[3] / "shared")
HISTORIES = pathlib.Path(SHARED, "samples/lexicons/history")
DID, TID = "did:web:example.org", "3kznmn7xqxl22"
FORMATS = {"datetime": NOON, "did": DID, "at-uri": f"at://{DID}/org.example.post/{TID}",
           "uri": "https://example.org", "nsid": "org.example.post", "cid": CID, "tid": TID,
           "handle": "example.org", "at-identifier": DID, "language": "en", "record-key": TID}


def example(node, lexicons, own):
    """A valid value with every field."""
    kind = node["type"]
    if kind in ("ref", "union"):
        name = node["ref"] if kind == "ref" else node["refs"][0]
        nsid, _, part = name.partition("#")
        nsid = nsid or own
        target = lexicons.get(nsid, {}).get(part or "main")
        strong = {"uri": FORMATS["at-uri"], "cid": CID}  # the only definition that they lack
        value = example(target, lexicons, nsid) if target else strong
        return value | {"$type": f"{nsid}#{part or 'main'}"} if kind == "union" else value
    if kind == "object":
        return {name: example(one, lexicons, own) for name, one in node["properties"].items()}
    if kind == "array":
        return [example(node["items"], lexicons, own)] * max(node.get("minLength", 1), 1)
    if "enum" in node:
        return node["enum"][0]
    if kind == "string":
        length = max(node.get("minLength", 1), node.get("minGraphemes", 1), 1)
        return FORMATS.get(node.get("format"), "x" * length)
    if kind == "bytes":
        return {"$bytes": base64.b64encode(bytes(node.get("minLength", 1))).decode().rstrip("=")}
    return {"integer": node.get("minimum", 7), "boolean": True,
            "blob": {"cid": CID, "mimeType": "image/png"}}[kind]


@unittest.skipUnless(HISTORIES.is_dir(), "the shared samples are absent")
class Replay:
    def write_records(self):
        """Returns the record types."""
        documents = [json.loads(file.read_text()) for file in self.lexicons.rglob("*.json")]
        lexicons = {one["id"]: one["defs"] for one in documents}
        types = {nsid: defs["main"] for nsid, defs in lexicons.items()
                 if defs.get("main", {}).get("type") == "record"}
        for nsid, main in types.items():
            account = self.ada
            key = main["key"].partition("literal:")[2]
            if key:  # the record of an earlier version must stay
                account = self.network.add_account(self.server)
            account.put(nsid, key or self.network.next_revision(),
                        example(main["record"], lexicons, nsid))
        return set(types)

    def content(self, db):
        """By record type: its table's name, and the values by URI and column."""
        listed = db.rows("select definition, table_name from varve_columns "
                         "where definition like 'uri %'")
        found = {table: {} for _, table in listed}
        for table, row in self.all_rows(db, found):
            del row["seq"], row["witnessed_at"]
            found[table][row["uri"]] = row
        return {line.removeprefix("uri "): (table, found[table]) for line, table in listed}

    def replay(self, name, corrects_names):
        with tarfile.open(HISTORIES / f"{name}.tar.xz") as file:
            file.extractall(self.directory)  # noqa: S202
        versions = sorted((self.directory / name).glob("[0-9]*"))
        if os.environ.get("VARVE_TEST_FULL", "0") == "0" and len(versions) > 5:
            versions = versions[7:11]
        before = {}
        for step, self.lexicons in enumerate(versions + versions[-2::-1]):
            types = self.write_records()
            self.deliver()  # before the two feeds, each of which would try it
            new = self.new_database(f"new{step}")
            with ThreadPoolExecutor() as pool:  # a short run of a feed mostly waits
                load = pool.submit(self.feed, db=new, archive=self.directory / f"new{step}.archive")
                statements = self.statements(self.feed())
                load.result()
            now = self.content(self.db)
            for nsid, (table, rows) in before.items():
                self.assertEqual(now[nsid][0], table)
                for uri, row in rows.items():
                    kept = {name: value for name, value in row.items()
                            if value is not None and name != "invalid"}
                    self.assertEqual({name: now[nsid][1][uri][name] for name in kept}, kept, uri)
            if corrects_names and statements:
                self.db.run(statements)
                self.assertEqual(self.statements(self.feed()), "")
                now, statements = self.content(self.db), ""
            expected = self.content(new)
            self.assertEqual(set(expected), types)
            for nsid, (table, rows) in expected.items():
                self.expect_rows(now[nsid], table, rows, statements)
            before = now

    def expect_rows(self, found, new_table, new_rows, statements):
        """A name may differ only as the statements say."""
        table, rows = found
        if table != new_table:
            self.assertIn(f'alter table "{table}" rename to "{new_table}"', statements)
        self.assertEqual(set(rows), set(new_rows))
        self.assertTrue(any(row["invalid"] is None for row in new_rows.values()), new_rows)
        for uri, new_row in new_rows.items():
            row = rows[uri] | {
                name: value for name in new_row for old, value in rows[uri].items()
                if f'"{table}" rename column "{old}" to "{name}"' in statements}
            self.assertEqual({name: row[name] for name in new_row}, new_row)

    def test_teal(self):
        self.replay("teal", corrects_names=False)

    def test_teal_with_corrected_names(self):
        self.replay("teal", corrects_names=True)

    def test_tangled(self):
        self.replay("tangled", corrects_names=False)


class Sqlite(Replay, Evolving):
    @staticmethod
    def all_rows(db, tables):
        with db.connect() as connection:  # each connection parses the whole schema
            connection.row_factory = sqlite3.Row
            return [(table, dict(row)) for table in tables
                    for row in connection.execute(f'select * from "{table}"')]


class Postgres(OnPostgres, Replay, Evolving):
    @staticmethod
    def all_rows(db, tables):
        return db.rows(" union all ".join(
            f"""select '{table}' as name, to_jsonb(t) as fields from "{table}" t"""
            for table in tables))


if __name__ == "__main__":
    unittest.main()
