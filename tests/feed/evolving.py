# SPDX-License-Identifier: MIT OR Apache-2.0
"""An application whose lexicons change, with its feed on SQLite or on PostgreSQL."""

import contextlib
import json
import pathlib
import re
import sys
import unittest

for _folder in ("record", "accounts", "exports"):
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / _folder))
import databases  # noqa: E402
from application import ApplicationTest  # noqa: E402
from recording import varve  # noqa: E402

TEXT, INTEGER = {"type": "string"}, {"type": "integer"}
TIME = TEXT | {"format": "datetime"}
NOON = "2026-07-04T12:00:00Z"
CID = "bafyreiclp443lavogvhj3d2ob2cxbfuscni2k5jk7bebjzg7khl3esabwq"


class Evolving(ApplicationTest):
    def setUp(self):
        super().setUp()
        for file in self.lexicons.iterdir():
            file.unlink()
        self.ada = self.network.add_account(self.server)
        self.db = self.new_database("app")

    def new_database(self, name):
        return databases.Sqlite(self.directory / f"{name}.db")

    def columns(self, table):
        rows = self.db.rows(f"select name from pragma_table_info('{table}')")
        return [name for (name,) in rows]

    def page_indexes(self):
        return sorted(self.values("select name from sqlite_schema where name like 'varve_page%'"))

    def lexicon(self, nsid, properties, folder=None, required=(), **defs):
        record = {"type": "object", "required": list(required), "properties": properties}
        defs["main"] = {"type": "record", "key": "any", "record": record}
        folder = folder or self.lexicons
        folder.mkdir(exist_ok=True, parents=True)
        (folder / f"{nsid}.json").write_text(json.dumps({"lexicon": 1, "id": nsid, "defs": defs}))

    def command(self, db=None, archive=None):
        return ["feed", self.stream.url, "--app", self.lexicons, "-o", (db or self.db).target[-1],
                "--archive", archive or self.archive, *self.network.options()]

    def feed(self, *options, code=0, **where):
        self.deliver()
        return varve(*self.command(**where), "--catch-up", *options, code=code).stderr

    def values(self, query):
        return [row if len(row) > 1 else row[0] for row in self.db.rows(query)]

    @staticmethod
    def statements(said):
        """Those of the warning about names; empty if there is none."""
        found = re.findall(r"run these statements: (.*)", said)
        assert len(found) <= 1, said
        return "".join(found)


@unittest.skipUnless(databases.INITDB, "PostgreSQL is not installed")
class OnPostgres:
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.postgres = cls.enterClassContext(contextlib.closing(databases.Server()))

    def new_database(self, _):
        return self.postgres.database()

    def columns(self, table):
        rows = self.db.rows("select column_name from information_schema.columns "
                            f"where table_name = '{table}' order by ordinal_position")
        return [name for (name,) in rows]

    def page_indexes(self):
        return sorted(self.values("select indexname from pg_indexes "
                                  "where indexname like 'varve_page%'"))
