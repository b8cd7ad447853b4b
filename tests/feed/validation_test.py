# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --app`: which records are valid, and how the views follow a changed lexicon."""

import contextlib
import json
import unittest

from app_feed import SAMPLES, STATUS, TEXT, AppTest, databases, needs_samples, ref
from recording import varve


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

    def test_a_missing_foreign_definition_draws_one_warning_and_hides_nothing(self):
        absent = "org.other.defs#absent"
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


class OnPostgres(AppTest):
    @unittest.skipUnless(databases.INITDB, "PostgreSQL is not installed")
    def test_postgres_keeps_what_depends_on_a_view(self):
        database = self.enterContext(contextlib.closing(databases.Server())).database()
        self.output = ["-o", database.url, "--archive", self.archive]
        self.lexicon(STATUS, {"mode": ref("#mode")}, mode=TEXT | {"maxLength": 4})
        self.put(STATUS, {"mode": "good"}, {"mode": "wrong"})
        self.feed()
        database.run("create view page as select mode from active_status")
        self.assertEqual(database.rows("select * from page"), [("good",)])
        self.lexicon(STATUS, {"mode": ref("#mode")}, mode=TEXT | {"minLength": 5})
        self.assertIn("hides 1 more row(s), and shows 1", self.feed())
        self.assertEqual(database.rows("select mode from active_status"), [("wrong",)])
        self.assertEqual(database.rows("select * from page"), [("wrong",)])


if __name__ == "__main__":
    unittest.main()
