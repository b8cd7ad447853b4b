# SPDX-License-Identifier: MIT OR Apache-2.0
"""How a feed reads a folder of lexicons, and how soon it ends before its first record."""

import re
import shlex
import unittest

from app_feed import STATUS, TEXT, AppTest
from recording import V2_PATH, Mock, varve

INTEGER = {"type": "integer"}


class Folder(AppTest):
    def feed(self, *options, code=0):
        return super().feed(*options, code=code, until=["--catch-up"])

    def test_an_earlier_version_inside_the_folder_is_not_the_current_one(self):
        (self.folder / "old").mkdir()
        self.lexicon(STATUS, {"stars": INTEGER | {"maximum": 10}}, file="old/status")
        self.lexicon(STATUS, {"stars": INTEGER | {"maximum": 5}, "text": TEXT}, file="status")
        self.put(STATUS, {"stars": 9, "text": "shown"}, {"stars": 11})
        (self.directory / "link").symlink_to(self.folder / "old")
        for number, path in enumerate(["lexicons/old", "lexicons/old/", "link",
                                       "lexicons/../lexicons/old/status.json"]):
            said = self.feed("--also-valid", f"{self.directory}/{path}", "--prefix", f"p{number}_",
                             "--archive", self.directory / f"archive{number}")
            self.assertNotIn("differently", said)
            self.assertEqual(self.sql(f"select text from p{number}_active_status"), ["shown"])

    def test_the_folder_itself_or_a_linked_version_stays_current(self):
        self.lexicon(STATUS, {"text": TEXT}, file="../shared")
        (self.folder / "status.json").symlink_to(self.directory / "shared.json")
        self.lexicon("org.example.other", {})
        self.put(STATUS, {"text": "shown"})
        for path in (self.folder, self.directory / "shared.json"):
            self.assertNotIn("no longer", self.feed("--also-valid", path))
        self.assertEqual(self.sql("select text from active_status"), ["shown"])

    def test_only_json_without_any_key_of_a_lexicon_is_skipped(self):
        (self.folder / "package.json").write_text('{"name": "lexicons"}')
        self.assertIn("this directory has no lexicon", self.feed(code=64))
        self.lexicon(STATUS, {})
        (self.folder / "node_modules").mkdir()
        self.lexicon("org.other.thing", {}, file="node_modules/thing")
        self.assertIn(f"warning: skipped what is not a lexicon: {self.folder}/node_modules, "
                      f"{self.folder}/package.json", self.feed())
        self.assertEqual(self.tables(), ["status"])
        for text in ('{"lexicon": 1}', '{"id": 5}', '{"defs": {}}', "[{}]", "5", "{", ""):
            (self.folder / "broken.json").write_text(text)
            self.assertIn("broken.json", self.feed(code=64))

    def test_a_limit_is_applied_or_named(self):
        self.lexicon(STATUS, {"stars": INTEGER | {"minimum": 0.5, "maximum": 5.0},
                              "size": INTEGER | {"enum": [1.0, 2], "maximum": 1e30},
                              "text": TEXT | {"maxLength": 2e0}})
        self.put(STATUS, {"stars": 5, "size": 1, "text": "ab"}, {"stars": 6}, {"stars": 0},
                 {"size": 3}, {"text": "abc"})
        self.assertNotIn("wrong type", self.feed())
        self.assertEqual([bool(reason) for reason in self.reasons()], [False, *[True] * 4])
        for key, value in (("maximum", "5"), ("minimum", None), ("enum", ["1"]), ("const", 1.5)):
            self.lexicon(STATUS, {"stars": INTEGER | {key: value}})
            self.assertIn(f"{STATUS}.json: main.stars.{key} has a value", self.feed())

    def test_a_creation_time_of_another_type_has_a_column_on_request(self):
        self.lexicon(STATUS, {"createdAt": INTEGER})
        self.put(STATUS, {"createdAt": 1783000000})
        (columns,) = re.findall(r"not a string.*--columns '(.*)'", self.feed())
        self.assertNotIn("not a string", self.feed("--columns", columns))
        self.assertEqual(self.sql("select created_at, record_created_at from active_status"),
                         [(None, 1783000000)])
        self.lexicon(STATUS, {"createdAt": {"type": "ref", "ref": "#time"}}, time=TEXT)
        self.assertNotIn("created_at stays null", self.feed())

    def test_the_warning_about_a_short_name_has_the_option_that_ends_it(self):
        self.lexicon("org.zz.post", {})
        self.put("org.zz.post", {})
        self.feed()
        self.lexicon("org.aa.post", {})
        for where in ([], ["--prefix", "new_", "--archive", self.directory / "new"]):
            (options,) = re.findall(r"to end this warning, pass (.*)", self.feed(*where))
            tables = self.tables()
            self.assertNotRegex(self.feed(*where, *shlex.split(options)), "short name|statements")
            self.assertEqual(self.tables(), tables)


class CatchUp(AppTest):
    """A feed that waited for its --timeout would outlast the test."""

    def catch_up(self, *options):
        return varve("feed", self.url, "--app", self.folder, *self.output, "--catch-up",
                     "--timeout", "1h", *options).stderr

    def test_it_ends_on_varve_serve_although_no_event_matches(self):
        self.url = self.serve(self.source).url
        for count in (0, 70_000):
            self.put("org.example.other", *[{}] * count)
            for number, start in enumerate((["--from", 1], ["--from", "1h ago"], [])):
                self.output = ["-o", self.directory / f"{count}-{number}.db"]
                for name in (STATUS, f"org.example.new{number}"):
                    self.lexicon(name, {})
                    self.assertNotRegex(self.catch_up(*start), "does not say|retrying|open gap")

    def test_it_says_what_it_waits_for_on_another_server(self):
        def stay_silent(peer, _):
            peer.accept()
            peer.stay()

        self.url = self.listen(Mock(stay_silent, paths=[V2_PATH])).url
        self.lexicon(STATUS, {})
        self.assertEqual(self.catch_up("--from", 1).count("does not say where its replay ends"), 1)


if __name__ == "__main__":
    unittest.main()
