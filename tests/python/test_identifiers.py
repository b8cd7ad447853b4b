# SPDX-License-Identifier: MIT OR Apache-2.0
"""The warning about a link or a handle that is compared with a column of URIs or DIDs."""

import json
import unittest

import varve
from query_support import ENGINES, LIKE, POST, archive, commit, did, run, uri
from table_model import COLLECTIONS
from test_engines import NAMES, filled, lookups_by


class Identifiers(unittest.TestCase):
    PROFILE = f"https://bsky.app/profile/{did(1)}"

    @classmethod
    def setUpClass(cls):
        mention = {"facets": [{"features": [{"did": did(1)}]}]}
        cls.path = archive(
            [
                commit(1, 0, POST, **mention),
                commit(2, 0, LIKE, subject={"uri": uri(1, 0)}),
                commit(2, 0, COLLECTIONS["follows"], subject=did(1)),
            ]
        )

    def ask(self, engine, statement, *options):
        done = run("sql", "--json", "--engine", engine, *options, self.path, statement)
        return [json.loads(line)["n"] for line in done.stdout.splitlines()], done.stderr

    def test_the_warning_gives_the_value_that_finds_the_rows(self):
        for column, typed in [
            ("likes where subject_uri", f"{self.PROFILE}/post/k0"),
            ("posts where uri", f"{self.PROFILE[8:]}/post/k0/?ref_src=embed"),
            ("records where uri", self.PROFILE.replace("did:web:", "did%3Aweb%3A") + "/post/k0"),
            ("follows where subject_did", self.PROFILE),
            ("posts where did", uri(1, 0)),
            ("posts where did", f"@{did(1)}"),
            ("posts where did", f" {did(1)} "),
            ("posts where uri", f" {uri(1, 0)}"),
            ("likes where subject_uri", f"{uri(1, 0)} "),
            ("likes where subject_uri", f"{uri(1, 0)}\r\n"),
        ]:
            for engine in ENGINES:
                with self.subTest(typed, engine=engine):
                    statement = f"select count(*) n from {column} = :v"
                    rows, said = self.ask(engine, statement, "--param", f"v={typed}")
                    self.assertEqual(rows, [0])
                    advised = said.partition("write '")[2].rstrip("'\n")
                    self.assertEqual(self.ask(engine, statement, f"--param=v={advised}"), ([1], ""))

    def test_a_handle_needs_its_did(self):
        for typed, advice in {
            "https://bsky.app/profile/alice.example/post/k0": f"write 'at://DID/{POST}/k0'",
            f"at://alice.example/{POST}/k0": "with the DID of alice.example",
            "https://example.org/short": "is a link, not a URI",
            "@alice.example": "looks like a handle, not a URI",
        }.items():
            said = self.ask("sqlite", f"select 1 n from likes where subject_uri = '{typed}'")[1]
            self.assertIn(advice, said)

    def test_every_wording_warns_of_a_handle_and_none_of_a_did(self):
        rows, compared = "select 1 n from follows f", ("subject_did", "@E", "@D")
        wordings = [
            *(form.replace("seq", "1 n") for form in lookups_by("follows", *compared)),
            "select 1 n from (select f.subject_did as whom from follows f) where whom = @D",
            f"{rows} where coalesce(subject_did, did) = cast(lower(trim(@D)) as text)",
            f"{rows} where subject_did like '' || @D",
            "?select 1 n from posts, json_each(mentions) m where m.value = @D",
            "!select 1 n from posts, unnest(mentions) u(m) where m = @D",
            f"{rows} where @D = f.subject_did",
            f"{rows} where @D in (did, subject_did)",
            f"{rows} where subject_did in (lower(did), @D)",
            f"with t(name, subject_did) as (values ('a.example', @D)) {rows} "
            "join t using (subject_did)",
            f"with t(name, d) as (values ('a.example', @D)) {rows} join t on t.d = f.subject_did",
            f"?{rows} where subject_did in (select value from json_each(json_array(@D)))",
            f"?{rows}, (values (@D)) t where column1 = subject_did",
            "?select 1 n from posts where @D in (select value from json_each(mentions))",
            "!select 1 n from posts where list_contains(mentions, @D)",
        ]
        for wording in wordings:
            engine = {"!": "duckdb", "?": "sqlite"}.get(wording[0], ENGINES[-1])
            if engine in ENGINES:
                with self.subTest(wording):
                    statement = wording.lstrip("!?")
                    self.assertEqual(self.ask(engine, filled(statement)), ([1], ""))
                    mistaken = filled(statement, NAMES | {"D": "alice.example"})
                    found, said = self.ask(engine, mistaken)
                    self.assertEqual((found, said.count("'alice.example' looks like")), ([], 1))

    def test_a_list_as_a_parameter_warns(self):
        store = varve.open(self.path)
        forms = {"sqlite": "in (select value from json_each(:l))", "duckdb": "= any(:l)"}
        for engine in ENGINES:
            for form in ("in :l", forms[engine]):
                with self.assertWarnsRegex(Warning, "alice.example"):
                    statement = f"select 1 from follows where subject_did {form}"
                    store.sql(statement, {"l": [did(1), "alice.example"]}, engine=engine)

    def test_other_uses_of_such_texts_do_not_warn(self):
        for statement in (
            "select 1 n from posts where text = 'alice.example' or did like '%.example.org'",
            "select 1 n from posts where did = 'did:web:' || 'u1.example.org'",
            "select 1 n from posts where did in (select did from accounts "
            "where handle = 'a.example')",
            "select 1 n from posts where replace(did, 'did:web:', '') = 'u1.example.org'",
            "select 1 n from posts where 'x' || did = 'a.example' or 'a.example' = did || 'x'",
            "select 1 n from (select handle as did from accounts) where did = 'a.example'",
            "select 1 n from accounts where did = 'a.example' or handle = 'a.example'",
            "with i(uri) as (values ('https://example.org/a')) select 1 n from i, posts p "
            "where i.uri = 'https://example.org/a'",
            "select 1 n from likes where subject_uri like 'https://%'",
            "select 1 n, did, 'a.example' from posts where text in ('a.example', did)",
        ):
            self.assertEqual(self.ask("sqlite", statement)[1], "", statement)


if __name__ == "__main__":
    unittest.main()
