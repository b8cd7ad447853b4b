# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --app`: the choice of tables, refused changes, and the lexicons in the archive."""

import http
import json
import shutil
import unittest
import urllib.request

from app_feed import POST, SAMPLES, STATUS, TEXT, TID, AppTest, needs_samples, ref
from recording import varve, wait_until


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
        new = ["--prefix", "new_", "--archive", self.directory / "new"]
        self.assertIn("the column record_invalid says why", self.feed(*new))

    def test_every_command_warns_of_doubtful_lexicons(self):
        self.lexicon("org.example.post", {})
        self.lexicon("org.other.post", {})
        self.lexicon("org.other.post", {}, file="second", unused=TEXT)
        self.lexicon("org.example.post", {}, file="same")
        self.put("org.example.post", {})
        chosen = ["--lexicon", self.folder, "--table", "mine=org.example.post"]
        messages = [self.feed(), varve("sql", self.source, *chosen[:2], "select 1").stderr]
        for command in (["export", "--to", "csv"], ["follow", "--idle-exit", 0]):
            messages.append(varve(*command, self.source, *chosen[:3], "post").stderr)
        for said in messages:
            self.assertEqual(said.count("org.example.post and org.other.post have the same"), 1)
            self.assertEqual(said.count("second.json define org.other.post differently"), 1)
            self.assertNotIn("same.json", said)
        (self.folder / "same.json").unlink()
        self.assertNotIn("short name", varve("export", self.source, *chosen, "--to", "csv").stderr)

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
        varve("export", self.archive, "--table", "*", "--to", "csv", "-o", self.directory / "all")
        self.assertIn("hello", "".join(table.read_text() for table in self.directory.glob("all/*")))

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
