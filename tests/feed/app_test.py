# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --app`: the choice of tables, validation, and the lexicons in the archive."""

import contextlib
import http
import json
import os
import pathlib
import shutil
import sqlite3
import sys
import time
import unittest
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "record"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "exports"))
import databases  # noqa: E402
from recording import RecordTest, varve, wait_until  # noqa: E402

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

    def feed(self, *options, how="--app", code=0, until=("--idle-exit", "200ms")):
        """The first run gets the source's rows by a backfill, which no idle time ends."""
        if not self.url:
            varve("seal", self.source)
            self.url = self.serve(self.source).url
        return varve("feed", self.url, how, self.folder, *self.output, "--from", 1, *until,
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


class IncompleteArchive(AppTest):
    OTHER = "org.example.other"

    def setUp(self):
        super().setUp()
        self.lexicon(STATUS, {"text": TEXT})

    def catch_up(self, *options):
        return self.feed(*options, until=["--catch-up"])

    def change(self, kind, *keys, **record):
        row = {"kind": kind, "did": "did:web:ada.example.org", "collection": STATUS}
        row |= {"record": {"$type": STATUS} | record} if record else {}
        varve("append", self.source, text="".join(json.dumps(row | {"rkey": key}) + "\n"
                                                  for key in keys))

    def test_a_lexicon_applies_to_the_records_that_are_fetched_again(self):
        self.put(STATUS, {"text": "long", "n": 1}, {"text": 2, "n": 2}, {"text": "deleted"})
        self.catch_up()
        self.put(STATUS, {"text": 3, "n": 3})
        self.catch_up()
        self.sql("delete from status where text = 'deleted'")
        with open(self.archive / "seg_0000000000.jss", "r+b") as file:
            file.seek(300)
            file.write(b"oops")
        self.lexicon(STATUS, {"text": {"type": "integer"}, "n": {"type": "integer"}})
        self.assertIn("repairing the archive", self.catch_up())
        self.assertEqual(self.sql("select n, text_integer, invalid from status order by n"),
                         [(1, None, "text: not an integer"), (2, 2, None), (3, 3, None)])

    def test_a_row_that_changes_after_the_cursor_is_not_called_unchecked(self):
        self.change("create", "same", "edited", "deleted", text="old")
        self.put(STATUS, {"text": "of an account that ends"})
        self.catch_up()
        self.sql("insert into status (uri, did, seq, text) values ('x', 'x', 0, 'expired')")
        self.sql(f"vacuum into '{self.directory / 'copy.db'}'")
        self.change("update", "edited", "edited", text="new")
        self.change("delete", "deleted")
        self.change("create", "later", text="later")
        did = "did:web:u1.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did,
            "record": {"did": did, "active": False, "status": "deleted"}}))
        self.catch_up()
        for file in self.directory.glob("app.db-*"):
            file.unlink()
        shutil.move(self.directory / "copy.db", self.database)
        self.lexicon(STATUS, {"text": TEXT | {"maxLength": 99}})
        self.assertIn("the same rows; 1 row(s) could not be checked", self.catch_up())
        self.assertEqual(self.sql("select text from status order by 1"),
                         ["expired", "later", "new", "old"])

    def pause_status(self):
        self.lexicon(self.OTHER, {})
        self.change("create", "same", "edited", "deleted", text="old")
        self.catch_up()
        self.sql("drop view active_status")
        self.sql("drop table status")
        (self.folder / f"{STATUS}.json").unlink()
        self.catch_up("--narrow")
        self.change("update", "edited", text="new")
        self.change("delete", "deleted")
        self.change("create", "missed", text="missed")
        did = "did:web:ada.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did, "record": {"did": did, "active": True}}))
        self.put(self.OTHER, {})
        self.catch_up()
        self.lexicon(STATUS, {"text": TEXT})

    def test_a_table_that_returns_after_narrow_gets_the_time_in_between(self):
        self.pause_status()
        said = self.catch_up()
        self.assertIn(f"did not record {STATUS} for a time", said)
        self.assertNotIn("only from now on", said)
        for _ in "this database", "a new one":
            self.assertEqual(self.sql("select text from status order by 1"),
                             ["missed", "new", "old"])
            self.assertEqual(self.sql("select description from varve_gaps"), [])
            for file in [self.database, *self.directory.glob("app.db-*")]:
                file.unlink()
            self.assertNotIn("did not record", self.catch_up())

    def test_a_prefix_that_returns_has_a_pause_for_each_collection_that_stopped(self):
        def change_earlier(kind, collection, hours):
            row = {"kind": kind, "did": "did:web:ada.example.org", "collection": collection,
                   "rkey": "old", "witnessed_at": int(time.time() - hours * 3600) * 10**6}
            row |= {"record": {"$type": collection}} if kind == "create" else {}
            varve("append", self.source, text=json.dumps(row))

        change_earlier("create", self.OTHER, 5)
        change_earlier("create", STATUS, 4)
        self.catch_up("--collection", "org.example.*")
        self.catch_up("--narrow")
        change_earlier("delete", self.OTHER, 3)
        self.put(STATUS, {"text": "later"})
        self.catch_up()
        said = self.catch_up("--collection", "org.example.*")
        self.assertIn(f"records {self.OTHER} again", said)
        self.assertNotIn(f"records {STATUS} again", said)
        self.lexicon(self.OTHER, {})
        self.catch_up()
        self.assertEqual(self.sql("select uri from other"), [])
        self.assertEqual(self.sql("select description from varve_gaps"), [])

    def test_a_new_prefix_has_no_pause(self):
        self.put(STATUS, {"text": "recorded"})
        self.catch_up()
        said = self.catch_up("--collection", "org.example.*")
        self.assertIn("only from now on", said)
        self.assertNotIn("lacks the changes", said)

    def test_that_time_stays_a_gap_if_the_server_lacks_it(self):
        self.pause_status()
        varve("seal", self.source)
        self.put(self.OTHER, {})
        varve("seal", self.source)
        (self.folder / f"{STATUS}.json").unlink()
        self.put(self.OTHER, {})
        self.catch_up()
        for name in "seg_0000000000.jss", "seg_0000000001.jss":
            (self.source / name).unlink()
        self.lexicon(STATUS, {"text": TEXT})
        for _ in "this database", "a new one":
            self.catch_up()
            self.assertRegex(" ".join(self.sql("select description from varve_gaps")),
                             f"did not record {STATUS}")
            for file in [self.database, *self.directory.glob("app.db-*")]:
                file.unlink()

    def pause_accounts(self):
        members = self.directory / "members"
        members.write_text("did:web:u1.example.org\n")
        self.change("create", "same", "edited", "deleted", "unwanted", text="old")
        self.put(STATUS, {"text": "listed"}, {"text": "taken down"})
        self.catch_up()
        self.sql("delete from status where uri like '%/unwanted'")
        self.catch_up("--did-file", members, "--narrow")
        self.change("update", "edited", text="new")
        self.change("delete", "deleted")
        self.change("create", "missed", text="missed")
        did = "did:web:u2.example.org"
        varve("append", self.source, text=json.dumps({
            "kind": "account", "did": did,
            "record": {"did": did, "active": False, "status": "takendown"}}))
        for _ in range(2):
            varve("seal", self.source)
            did = "did:web:u1.example.org"
            varve("append", self.source, text=json.dumps({
                "kind": "account", "did": did, "record": {"did": did, "active": True}}))
        self.assertNotIn("only some accounts", self.catch_up("--did-file", members))

    def test_all_accounts_after_narrow_gets_the_time_in_between(self):
        self.pause_accounts()
        self.assertIn("recorded only some accounts from", self.catch_up("--all-accounts"))
        self.assertEqual(self.sql("select text from active_status order by 1"),
                         ["listed", "missed", "new", "old"])
        self.assertEqual(self.sql("select description from varve_gaps"), [])
        self.assertNotIn("only some accounts", self.catch_up())

    def test_the_time_of_a_list_stays_a_gap_until_it_is_accepted(self):
        self.pause_accounts()
        (self.source / "seg_0000000000.jss").unlink()
        self.catch_up("--all-accounts")
        for _ in "this database", "a new one":
            self.catch_up()
            (gap,) = self.sql("select description from varve_gaps")
            self.assertIn("recorded only some accounts", gap)
            for file in [self.database, *self.directory.glob("app.db-*")]:
                file.unlink()
        self.catch_up()
        self.catch_up("--accept-gaps")
        self.catch_up()
        self.assertEqual(self.sql("select description from varve_gaps"), [])

    def test_a_feed_that_began_with_a_list_has_missed_no_time(self):
        members = self.directory / "members"
        members.write_text("did:web:ada.example.org\n")
        self.change("create", "same", text="old")
        self.catch_up("--did-file", members)
        self.assertNotIn("only some accounts", self.catch_up("--all-accounts"))


class Validation(AppTest):
    def test_an_invalid_record_stays_in_the_table_and_leaves_the_view(self):
        self.lexicon(STATUS, {"text": TEXT | {"maxLength": 4}}, "tid", ["text"])
        self.put(STATUS, {"text": "good"}, {"text": "wrong"}, {})
        self.put(STATUS, {"text": "key"}, rkey="self")
        said = self.feed()
        self.assertIn("skips the history and the table authors", said)
        self.assertEqual(self.sql("select invalid from status order by seq"),
                         [None, "text: more than 4 bytes", "text: missing",
                          "the record key is not a valid tid"])
        self.assertEqual(self.sql("select text from active_status"), ["good"])

    def test_it_accepts_what_applications_really_write(self):
        self.lexicon(STATUS, {"at": TEXT | {"format": "datetime"},
                              "text": TEXT | {"maxGraphemes": 1},
                              "image": {"type": "blob", "maxSize": 1, "accept": ["image/png"]},
                              "mood": TEXT | {"default": "fine"}}, required=["mood"])
        cid = "bafyreiclp443lavogvhj3d2ob2cxbfuscni2k5jk7bebjzg7khl3esabwq"
        self.put(STATUS, {"at": "2026-07-04T12:00:00"}, {"text": "क्षि"}, {"text": "👩‍👩‍👦"},
                 {"image": {"cid": cid, "mimeType": "image/gif"}}, {"later": 1},
                 {"image": {"$type": "blob", "ref": {"$link": cid}, "mimeType": "a/b", "size": 9}},
                 {"text": "कष"}, {"at": "2026-07-04"})
        self.assertEqual(self.reasons(),
                         [None] * 6 + ["text: more than 1 graphemes", "at: not a valid datetime"])

    def test_recursive_definitions_work_up_to_the_limit(self):
        node = {"type": "object", "properties": {"a": ref("#node"), "n": {"type": "integer"}}}
        self.lexicon(STATUS, {"a": ref("#node"), "b": ref("#loop"), "c": ref("#any")}, node=node,
                     loop=ref("#loop"), any={"type": "union", "refs": ["#any"]})
        type_entry = b"\x65$type\x72" + STATUS.encode()
        self.put(STATUS, {"a": {"a": {"n": "1"}}}, {"b": 1, "c": {"$type": STATUS + "#any"}},
                 *(b"\xa2\x61a" + b"\xa1\x61a" * (depth - 2) + b"\xa0" + type_entry
                   for depth in (128, 129, 200_000)), b"\xa2\x61a")
        self.assertEqual(self.reasons(), ["a.a.n: not an integer", None, None,
                                          *["nested more than 128 levels deep"] * 2,
                                          "the record is not a CBOR object"])

    def test_a_missing_definition_draws_one_warning_and_hides_nothing(self):
        absent = "org.example.defs#absent"
        self.lexicon(STATUS, {"a": ref(absent), "b": {"type": "union", "refs": [absent]}})
        self.lexicon("org.example.other", {"a": ref(absent)})
        self.put(STATUS, {"a": 1, "b": {"$type": absent}})
        self.assertEqual(self.feed().count(absent), 1)
        self.assertEqual(self.sql("select count(*) from active_status"), [1])

    def test_a_looser_lexicon_is_not_said_to_hide_rows(self):
        self.lexicon(STATUS, {"text": TEXT | {"maxLength": 2}})
        self.put(STATUS, {"text": "long"})
        said = self.feed()
        self.assertIn("--from has asked for earlier events, so the archive keeps everything", said)
        self.assertNotIn("has a history", said)
        for limit, change in (4, "shows 1 row(s) again"), (5, "shows the same rows"):
            self.lexicon(STATUS, {"text": TEXT | {"maxLength": limit}})
            self.assertIn(f"against the lexicon: active_status {change}", self.feed())

    def test_a_changed_lexicon_applies_to_the_rows_that_the_archive_has(self):
        self.lexicon(STATUS, {"text": TEXT | {"maxLength": 2}})
        self.put(STATUS, *({"text": text} for text in ("a", "b", "cc", "ddd", "deleted")))
        self.feed()
        self.sql("delete from status where text = 'deleted'")
        for name, reason in (("x", "null"), ("expired", "'old'")):
            self.sql(f"insert into status (uri, did, seq, text, invalid) "
                     f"values ('{name}', '{name}', 0, '{name}', {reason})")
        self.lexicon(STATUS, {"text": TEXT | {"minLength": 2}})
        self.assertIn("active_status hides 2 more row(s), and shows 1 again; 2 row(s) could not be "
                      "checked", self.feed())
        self.assertEqual(self.sql("select text from active_status order by 1"), ["cc", "ddd", "x"])
        self.assertEqual(self.sql("select count(*) from status"), [6])
        self.assertNotIn("checked the rows", self.feed())

    @needs_samples
    def test_the_protocols_interop_records(self):
        self.folder = SAMPLES / "interop/catalog"
        cases = []
        for kind in ("valid", "invalid"):
            cases += json.loads((SAMPLES / f"interop/record-data-{kind}.json").read_text())
        self.put("example.lexicon.record", *(case["data"] for case in cases), rkey="demo")
        reasons = self.reasons("record")
        accepted = [case["name"] for case, why in zip(cases, reasons, strict=True) if not why]
        self.assertEqual(accepted, ["minimal", "full", "unknown as a type",
                                    # These are listed as invalid. Bluesky's library accepts them.
                                    "blob too large", "blob wrong type"])

    @needs_samples
    def test_the_protocols_interop_lexicons(self):
        self.lexicon(STATUS, {})
        for kind in ("valid", "invalid"):
            for case in json.loads((SAMPLES / f"interop/lexicon-{kind}.json").read_text()):
                (self.folder / "case.json").write_text(json.dumps(case["lexicon"]))
                # Varve accepts the other invalid ones, which harm no table.
                is_refused = case["name"] in ("invalid id field", "invalid NSID")
                varve("sql", self.source, "--lexicon", self.folder, "select 1",
                      code=64 * is_refused)


class Tables(AppTest):
    def test_blueskys_types_are_only_definitions(self):
        for name in (POST, "org.example.post", "chat.bsky.actor.declaration"):
            self.lexicon(name, {"text": TEXT | {"maxLength": 3}})
            self.put(name, {"text": "one"}, {"text": "three"})
        said = self.feed()
        self.assertIn("the table post has the records of org.example.post", said)
        self.assertNotIn("bsky", said)
        self.assertEqual(self.ask("select distinct collection from log"), [("org.example.post",)])
        self.assertNotIn("the table post", self.feed())
        said = self.feed("--table", "*", "--table", POST)
        self.assertIn(f"the table posts has the records of {POST}", said)
        self.assertEqual(self.tables(), ["post", "posts"])
        self.sql("drop table posts")
        self.assertIn("the table post has", self.feed())
        self.assertNotIn("the table post has", self.feed())

    @needs_samples
    def test_grains_folder(self):
        self.folder = SAMPLES / "grain"
        self.put("social.grain.graph.follow", {"subject": "did:web:example.org"})
        self.assertNotIn("short name", self.feed("--table", "social.grain.*"))
        self.assertEqual(self.tables(), "block comment exif favorite follow gallery item photo "
                                        "profile story".split())
        self.assertEqual(self.sql("select invalid from follow"), ["createdAt: missing"])

    def test_names_can_be_fixed(self):
        for name in ("org.example.post", "org.example.old.post"):
            self.lexicon(name, {"text": TEXT})
            self.put(name, {"text": name})
        said = self.feed("--table", "posts=org.example.post", "--table", "org.example.*")
        self.assertNotIn("short name", said)
        self.assertEqual(self.tables(), ["post", "posts"])
        self.assertEqual(self.sql("select text from posts"), ["org.example.post"])
        self.assertEqual(self.ask("select text from posts"), [("org.example.post",)])
        self.assertEqual(self.ask("select count(*) from app_bsky_feed_post"), [(0,)])
        swapped = ["--table", "post=org.example.post", "--table", "posts=org.example.old.post"]
        self.assertIn("the lexicon now gives", self.feed(*swapped, code=64))
        for wrong in ("log=org.example.post", "A=org.example.post", "a=org.example.none", "a=",
                      "=org.example.post", "a=post", "org.other.*"):
            self.feed("--table", wrong, code=64)
        self.assertEqual(self.ask("select text from posts"), [("org.example.post",)])

    def test_a_lost_database_gets_its_names_again(self):
        self.lexicon("org.zz.post", {"text": TEXT})
        self.put("org.zz.post", {"text": "zz"})
        self.feed()
        self.lexicon("org.aa.post", {"text": TEXT})
        for path in self.directory.glob("app.db*"):
            if path.is_file():
                path.unlink()
        self.feed()
        self.assertEqual(self.tables(), ["org_aa_post", "post"])
        self.assertEqual(self.sql("select text from post"), ["zz"])

    def test_it_says_where_a_name_is_not_the_expected_one(self):
        self.lexicon(STATUS, {})
        self.put(STATUS, {})
        table = ["--table", f"active_users={STATUS}"]
        self.assertIn("so that table is record_active_users", self.feed(*table))
        self.lexicon(STATUS, {"invalid": {"type": "boolean"}})
        self.assertIn('rename column "invalid" to "record_invalid"', self.feed(*table))
        self.assertIn("the column record_invalid says why", self.feed("--prefix", "new_"))

    def test_every_command_warns_of_doubtful_lexicons(self):
        self.lexicon("org.example.post", {})
        self.lexicon("org.other.post", {})
        self.lexicon("org.other.post", {"text": TEXT}, file="second")
        self.lexicon("org.example.post", {}, file="same")
        self.put("org.example.post", {})
        chosen = ["--lexicon", self.folder, "--table", "mine=org.example.post"]
        messages = [self.feed(), varve("sql", self.source, *chosen[:2], "select 1").stderr]
        for command in (["export", "--to", "csv"], ["follow", "--idle-exit", 0],
                        ["export", "--follow", "--idle-exit", 0, "-o", self.directory / "b.db"]):
            messages.append(varve(*command, self.source, *chosen[:3], "post").stderr)
        for said in messages:
            self.assertEqual(said.count("org.example.post and org.other.post have the same"), 1)
            self.assertEqual(said.count("second.json define org.other.post differently"), 1)
            self.assertNotIn("same.json", said)
        (self.folder / "same.json").unlink()
        self.assertNotIn("short name", varve("export", self.source, *chosen, "--to", "csv").stderr)

    def test_it_takes_over_a_database_of_lexicon(self):
        self.lexicon("app.bsky.actor.status", {})
        self.lexicon(STATUS, {"mode": ref("#mode")}, mode=TEXT | {"maxLength": 4})
        self.put(STATUS, {"mode": "good"}, {"mode": "wrong"})
        self.feed("--columns", "*,record", how="--lexicon")
        self.assertEqual(self.sql("select count(*) from active_org_example_status"), [2])
        self.assertEqual(self.ask("select mode from org_example_status"), [("good",), ("wrong",)])
        self.assertIn("--table '*' --table app.bsky.actor.status", self.feed(code=64))
        self.sql("drop view active_status")
        self.sql("drop table status")
        self.assertIn("hides 1 more row(s)", self.feed())
        self.put(STATUS, {"mode": "new"})
        varve("seal", self.source)
        self.feed("--table", "org_example_status", until=["--catch-up"])
        self.assertEqual(self.sql("select mode, mode_json, record ->> 'mode' "
                                  "from active_org_example_status order by seq"),
                         [("good", '"good"', "good"), ("new", '"new"', "new")])
        self.assertIn("would go stale", self.feed("--table", STATUS, how="--lexicon", code=64))

    def test_a_reference_to_a_scalar_is_a_plain_column(self):
        self.lexicon(STATUS, {name: ref("#" + name) for name in ("n", "on", "by", "cid")},
                     n={"type": "integer"}, on={"type": "boolean"}, by=TEXT | {"format": "did"},
                     cid=TEXT)
        self.put(STATUS, {"n": 7, "on": True, "by": "did:web:example.org", "cid": "c"})
        self.feed()
        plain = 'select n, "on", by_did, record_cid from status'
        self.assertEqual(self.sql(plain), [(7, 1, "did:web:example.org", "c")])
        self.assertEqual(self.ask(plain), self.sql(plain))
        self.assertEqual(self.sql("select name from pragma_table_info('status') "
                                  "where name like '%json'"), [])
        header = varve("export", self.archive, "--lexicon", self.folder, "--table", "status",
                       "--to", "csv").stdout.splitlines()[0]
        self.assertTrue(header.endswith("created_at,n_json,on_json,by_json,cid_json"), header)


class Refusals(AppTest):
    def test_a_refused_deletion_counts_once(self):
        self.lexicon(STATUS, {})
        self.put(STATUS, {})
        self.feed()
        self.sql("create trigger keep before delete on status begin select raise(abort, 'no'); end")
        row = {"kind": "delete", "did": "did:web:u1.example.org", "collection": STATUS,
               "rkey": TID, "rev": "3kznmn7xqxl23"}
        varve("append", self.source, text=json.dumps(row) + "\n")
        said = self.feed(code=2, until=["--catch-up"])
        self.assertEqual(said.count("the database rejected 1 change"), 1)
        self.assertIn("less 1 rejected", said)

    def test_a_metric_counts_the_rejections_of_earlier_runs(self):
        self.lexicon(STATUS, {})
        self.put(STATUS, {})
        self.feed()
        self.sql("create trigger shut before insert on status begin select raise(abort, 'no'); end")
        self.put(STATUS, {}, {})
        self.feed(code=2, until=["--catch-up"])
        feed = self.start("feed", self.url, "--app", self.folder, *self.output,
                          "--metrics", "127.0.0.1:0")
        address = feed.wait_for(r"metrics at (\S+metrics)")[1]
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def metrics():
            with opener.open(address) as answer:
                return answer.read().decode()

        wait_until(lambda: "\nvarve_export_rejected_rows 2\n" in metrics())
        self.assertIn("\nvarve_export_rejected_total 0\n", metrics())


class OnPostgres(AppTest):
    @unittest.skipUnless(databases.INITDB, "PostgreSQL is not installed")
    def test_postgres_keeps_what_depends_on_a_replaced_view(self):
        database = self.enterContext(contextlib.closing(databases.Server())).database()
        self.output = ["-o", database.url, "--archive", self.archive]
        self.lexicon(STATUS, {"mode": ref("#mode")}, mode=TEXT | {"maxLength": 4})
        self.put(STATUS, {"mode": "good"}, {"mode": "wrong"})
        self.feed(how="--lexicon")
        database.run("create view page as select mode_json from active_status")
        self.assertIn("hides 1 more row(s), and shows 0", self.feed())
        self.assertEqual(database.rows("select * from page"), [("good",)])
        self.lexicon(STATUS, {"mode": ref("#mode")}, mode=TEXT | {"minLength": 5})
        self.assertIn("hides 1 more row(s), and shows 1", self.feed())
        self.assertEqual(database.rows("select mode from active_status"), [("wrong",)])


class StoredLexicons(AppTest):
    def setUp(self):
        super().setUp()
        self.lexicon("org.example.empty", {})
        self.lexicon(STATUS, {"text": TEXT, "title": TEXT})
        self.put(STATUS, {"text": "hello", "title": "Dune"})
        self.feed()

    def test_copies_of_the_archive_know_the_tables(self):
        shutil.rmtree(self.folder)
        copies = [self.directory / name for name in ("backup", "restored", "salvaged")]
        varve("backup", self.archive, "-o", copies[0])
        varve("restore", copies[0], "-o", copies[1])
        varve("salvage", self.archive, "-o", copies[2])
        for path in (self.archive, *copies[1:]):
            self.assertNotIn("lexicons", varve("verify", path).stdout)
            self.assertEqual(self.ask("select text from status", path=path), [("hello",)])

    def test_export_and_follow_know_the_tables(self):
        shutil.rmtree(self.folder)
        for words in (["export", "--to", "csv"], ["follow", "--idle-exit", 0]):
            for name in ("status", STATUS):
                self.assertIn("hello", varve(*words, self.archive, "--table", name).stdout)
        self.database = self.directory / "copy.db"
        varve("export", self.archive, "--follow", "--table", "*", "--idle-exit", 0,
              "-o", self.database)
        self.assertEqual(self.sql("select text from status"), ["hello"])

    def test_a_damaged_note_costs_only_the_tables_until_the_next_start(self):
        (self.archive / "varve-lexicons.json").write_text("{")
        self.assertIn("varve-lexicons.json", varve("sql", self.archive, "select * from log").stderr)
        self.feed()
        self.assertEqual(self.ask("select text from status"), [("hello",)])

    def test_the_explorer_opens_on_a_table_with_rows(self):
        url = self.serve(self.archive).url

        def get(path):
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            while True:
                with opener.open(f"{url}/api/{path}") as answer:
                    if answer.status != http.HTTPStatus.ACCEPTED:  # the answer is still pending
                        return json.load(answer)

        store = get("stores")["stores"][0]["id"]
        told = get(f"{store}/tables?first=1")
        self.assertEqual([one["name"] for one in told["tables"][:3]], ["empty", "status", "posts"])
        self.assertEqual(told["first"], "status")
        (row,) = get(f"{store}/table?name=status")["rows"]
        self.assertEqual((row["text"], row["invalid"]), ("hello", None))
        self.assertEqual(get(f"{store}/table?name=status&q=dune")["rows"], [row])
        self.assertEqual([one["name"] for one in told["tables"] if one["recorded"]],
                         ["empty", "status"])


if __name__ == "__main__":
    unittest.main()
