# SPDX-License-Identifier: MIT OR Apache-2.0
"""Typed tables in Python, in both SQL engines and in exports. Needs varve on PYTHONPATH.

test_tables.py VARVE [unittest arguments]
"""

import functools
import itertools
import json
import os
import pathlib
import pickle
import subprocess
import sys
import tarfile
import unittest

import varve
from archives import ARCHIVE, EVENTS, ROOT, ArchiveTest
from table_model import COLLECTIONS, expected_rows

SAMPLES = pathlib.Path(os.environ.get("VARVE_SHARED_DIR", ROOT.parent / "shared"), "samples/jss")
TABLES = [name + suffix for name in COLLECTIONS for suffix in ("", "_log")]
TIME = "2026-07-04T12:00:00.5+02:00"
FACETS = [{"features": [{"tag": 'a"\\\n'}, {"uri": "https://a.example"}, {"tag": 7}, 3]}, None]
ODD_POSTS = [
    {"text": "é", "createdAt": TIME, "langs": ["en", "pt"], "tags": ["b", "b"], "facets": FACETS},
    {"text": 5, "createdAt": "4 July 2026", "langs": "en", "reply": {"root": [], "parent": {}}},
    {"text": None, "createdAt": "2026-13-01T00:00:00Z", "langs": ["en", 1], "embed": 1},
    {"langs": [], "embed": {"record": {"record": {"uri": "at://q"}}, "media": {"external": {}}}},
    {"embed": {"external": {"uri": "https://b.example"}}, "reply": {"root": {"uri": "at://r"}}},
    {},
]
LEXICON = {
    "lexicon": 1,
    "id": "org.example.bookReview",
    "defs": {
        "main": {
            "type": "record",
            "record": {
                "properties": {
                    "createdAt": {"type": "string", "format": "datetime"},
                    "readAt": {"type": "string", "format": "datetime"},
                    "stars": {"type": "integer"},
                    "hasSpoilers": {"type": "boolean"},
                    "author": {"type": "string", "format": "did"},
                    "book": {"type": "ref", "ref": "com.atproto.repo.strongRef"},
                    "genres": {"type": "array", "items": {"type": "string"}},
                    "uri": {"type": "string", "format": "uri"},
                    "extra": {"type": "unknown"},
                }
            },
        }
    },
}


def run(*words, code=0):
    done = subprocess.run([VARVE, *words], capture_output=True, text=True, check=False)
    if done.returncode != code:
        raise AssertionError(f"{words}: exit {done.returncode}: {done.stderr}")
    return done


def printed(*words, code=0):
    return [json.loads(line) for line in run(*words, code=code).stdout.splitlines()]


@functools.cache
def has_duckdb():
    return (
        subprocess.run(
            [VARVE, "sql", "--engine", "duckdb", ARCHIVE, "select 1"],
            capture_output=True,
            check=False,
        ).returncode
        != 73
    )


class Tables(ArchiveTest):
    def archive(self, events):
        path = self.scratch / "made"
        varve.create(path, "jss")
        with varve.writer(path) as writer:
            for event in events:
                writer.append({"did": "did:plc:a", "rev": "r"} | event)
        return path

    def posts(self, records):
        post = {"kind": "create", "collection": "app.bsky.feed.post"}
        return [post | {"rkey": f"k{n}", "record": record} for n, record in enumerate(records)]

    def engines(self):
        if not has_duckdb():
            print("DuckDB's library is absent, so its engine is not tested")
            return ["sqlite"]
        return ["sqlite", "duckdb"]

    def expect_every_table(self, path, events):
        store, compared = varve.open(path), 0
        for name in TABLES:
            with self.subTest(name):
                wanted = expected_rows(events, name)
                self.assertEqual(list(store.table(name)), wanted)
                self.assertEqual(printed("export", path, "--table", name, "--to", "jsonl"), wanted)
                compared += len(wanted)
        return compared

    @unittest.skipUnless(SAMPLES.is_dir(), "the shared fixtures are absent")
    def test_real_events_equal_an_extraction_from_their_json(self):
        lines = (SAMPLES / "relay_window.events.jsonl").read_text(encoding="utf-8").splitlines()
        events = [json.loads(line) for line in lines]
        events = [one | {"kind": one["kind_name"], "record": one.get("value")} for one in events]
        self.assertGreater(self.expect_every_table(SAMPLES / "relay_window.jss", events), 200)
        with tarfile.open(SAMPLES / "server-clean-stop.tar") as packed:
            packed.extractall(self.scratch)
        server = self.scratch / "data"
        self.assertGreater(self.expect_every_table(server, printed("cat", server)), 1000)

    def test_updates_deletes_and_accounts_decide_what_is_live(self):
        events = printed("cat", ARCHIVE)
        self.expect_every_table(ARCHIVE, events)
        self.assertLess(
            len(expected_rows(events, "likes")), len(expected_rows(events, "likes_log"))
        )

    def test_a_field_of_the_wrong_type_is_null(self):
        path = self.archive(self.posts(ODD_POSTS))
        self.expect_every_table(path, printed("cat", path))
        rows = list(varve.open(path).table("posts"))
        self.assertEqual([row["langs"] for row in rows], [["en", "pt"], None, None, [], None, None])
        self.assertEqual([row["created_at"] for row in rows[:3]], [1783159200500000, None, None])
        self.assertEqual((rows[0]["tags"], rows[3]["quoted_uri"]), (['a"\\\n', "b"], "at://q"))

    def test_a_time_outside_the_years_1_to_9999_is_null(self):
        times = ["0000-01-01T00:00:00Z", "0001-01-01T00:00:00+01:00", "9999-12-31T23:59:59-23:00"]
        times += ["0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z"]
        path = self.archive(self.posts({"createdAt": time} for time in times))
        self.assertEqual(
            [row["created_at"] for row in varve.open(path).table("posts")],
            [None, None, None, -62135596800000000, 253402300799000000],
        )

    def test_filters_limits_and_partitions(self):
        store = varve.open(ARCHIVE)
        for name in ("likes", "likes_log"):
            rows = list(store.table(name))
            did = rows[0]["did"]
            self.assertEqual(list(store.table(name, did=did)), [r for r in rows if r["did"] == did])
            self.assertEqual(list(store.table(name, seq=(rows[5]["seq"], None))), rows[5:])
            self.assertEqual(list(store.table(name).head(3)), rows[:3])
            self.assertEqual(list(store.table(name, reverse=True, limit=200)), rows[::-1][:200])
            self.assertEqual(store.table(name).count(), len(rows))
            parts = [pickle.loads(pickle.dumps(part)) for part in store.table(name).partitions(5)]
            self.assertGreater(len(parts), 3)
            self.assertEqual(sorted(itertools.chain(*parts), key=lambda row: row["seq"]), rows)

    def test_both_engines_join_tables(self):
        events = printed("cat", ARCHIVE)
        posts, likes = expected_rows(events, "posts"), expected_rows(events, "likes_log")
        wanted = sum(post["did"] == like["did"] for post in posts for like in likes)
        statement = (
            "with p as materialized (select did from POSTS), l as materialized "
            "(select did from likes_log) select count(*) as n from p join l using (did);"
        )
        either = f"did = '{posts[0]['did']}' or did = '{posts[-1]['did']}' or seq < 40"
        dids = (posts[0]["did"], posts[-1]["did"])
        for engine in self.engines():
            sql = ("sql", "--json", "--engine", engine, ARCHIVE)
            self.assertEqual(printed(*sql, statement), [{"n": wanted}])
            self.assertEqual(
                printed(*sql, f"select uri from posts where {either} order by seq"),
                [{"uri": p["uri"]} for p in posts if p["did"] in dids or p["seq"] < 40],
            )
            self.assertIn("posts", run(*sql, "select * from post", code=64).stderr)

    def test_duckdb_returns_every_type_and_only_reads(self):
        if "duckdb" not in self.engines():
            self.skipTest("DuckDB's library is absent")
        path = self.archive(self.posts(ODD_POSTS))
        sql = ("sql", "--json", "--engine", "duckdb", path)
        statement = (
            "select langs, tags[1] as tag, created_at, seq, sum(seq) over () as total, "
            "1.5 as real, 'nan'::double as nan, 'a'::blob as bytes, true as yes "
            "from posts order by seq limit 1"
        )
        wanted = {"langs": '["en","pt"]', "tag": 'a"\\\n', "created_at": "2026-07-04 10:00:00.5+00"}
        wanted |= {"seq": 1, "total": 21, "real": 1.5, "nan": None, "bytes": {"$bytes": "YQ"}}
        self.assertEqual(printed(*sql, statement), [wanted | {"yes": 1}])
        written = self.scratch / "written.csv"
        for refused in (
            f"copy (select 1) to '{written}'",
            f"select 1; copy (select 1) to '{written}'",
            f"from read_text('{__file__}')",
        ):
            run(*sql, refused, code=64)
        self.assertFalse(written.exists())

    def duckdb(self, path, *words, code=0):
        if "duckdb" not in self.engines():
            self.skipTest("DuckDB's library is absent")
        return printed("sql", "--json", "--engine", "duckdb", path, *words, code=code)

    def test_duckdb_pushes_conditions_down_and_loses_no_row(self):
        events = printed("cat", ARCHIVE)
        one, other = events[0]["did"], events[-1]["did"]
        time, graph = events[2000]["witnessed_at"], "app.bsky.graph."
        stamp = f"make_timestamp({time})::timestamptz"
        for condition, pushed, accepts in (
            (
                f"seq > 7 and seq < 90 and witnessed_at <= {stamp}",
                {"seq_first": 8, "seq_last": 89, "until": time + 1},
                lambda row: 7 < row["seq"] < 90,
            ),
            (
                f"(did = '{one}' or did = '{other}') and kind in ('delete', 'create')",
                {"did": sorted([one, other]), "kind": ["create", "delete"]},
                lambda row: row["did"] in (one, other) and row["kind"] in ("create", "delete"),
            ),
            (
                f"collection like '{graph}%'",
                {"collection": [graph + "*"]},
                lambda row: row["collection"].startswith(graph),
            ),
            (f"did in ('{one}', 'x')", {"did": [one, "x"]}, lambda row: row["did"] == one),
            (f"did = '{one}' or seq = 9", {}, lambda row: row["did"] == one or row["seq"] == 9),
            ("kind = 'SYNC' collate nocase", {}, lambda row: row["kind"] == "sync"),
        ):
            with self.subTest(condition):
                statement = f"select seq from log where {condition} order by seq"
                wanted = [{"seq": row["seq"]} for row in events if accepts(row)]
                self.assertEqual(self.duckdb(ARCHIVE, statement), wanted)
                plan = self.duckdb(ARCHIVE, "--plan", statement)[0]
                self.assertEqual([scan["pushed_down"] for scan in plan["scans"]], [pushed])
        twice = "select a.seq, b.seq as b from log a, log b where a.seq = 5 and b.seq = 20"
        damaged = self.damaged()  # in a block that these statements skip
        self.assertEqual(self.duckdb(damaged, twice), [{"seq": 5, "b": 20}])
        self.assertTrue(self.duckdb(damaged, "select uri from records where seq < 100"))
        self.assertTrue(self.duckdb(damaged, "select uri from likes_log where seq < 100"))

    def test_duckdb_counts_a_whole_log_from_its_indexes(self):
        count, damaged = "select count(*) as n from log", self.damaged()
        self.assertEqual(self.duckdb(damaged, count), [{"n": EVENTS}])
        self.duckdb(damaged, "--strict", count, code=2)
        intact = [{"n": EVENTS - 128}]
        accounts = "select count(did) as n from log"
        self.assertEqual(self.duckdb(damaged, "--partial", accounts, code=2), intact)
        syncs = [{"n": varve.open(ARCHIVE).log(kind="sync").count()}]
        self.assertEqual(self.duckdb(ARCHIVE, "--kind", "sync", count), syncs)
        (damaged / "seg_0000000001.jss").unlink()
        self.duckdb(damaged, count, code=2)
        self.assertRaises(varve.Error, varve.open(damaged).log().count)

    def test_duckdb_lists_explains_and_pivots(self):
        path = self.archive(self.posts(ODD_POSTS))
        others = {"log", "state", "units", "segments", "findings", "records"}
        listed = {row["name"] for row in self.duckdb(path, "show tables")}
        self.assertEqual(listed, {*TABLES, *others})
        self.assertIn("posts", str(self.duckdb(path, "explain select uri from posts")).lower())
        pivot = "pivot (select kind from log) on kind using count(*)"
        self.assertEqual(self.duckdb(path, pivot), [{"create": len(ODD_POSTS)}])

    def test_duckdb_gets_text_of_every_length(self):
        texts = ["é" * (n % 2) + "x" * (n % 30) for n in range(2500)]
        path = self.archive(self.posts({"text": text, "langs": [text, "en"]} for text in texts))
        rows = self.duckdb(path, "select text, langs[1] = text as same from posts_log order by seq")
        self.assertEqual(rows, [{"text": text, "same": 1} for text in texts])

    def test_a_refused_export_writes_nothing(self):
        other = ("--table", "posts", "--collection", "app.bsky.feed.like")
        self.assertEqual(run("export", ARCHIVE, *other, "--to", "csv", code=64).stdout, "")
        for options in (("-o", "s3://logs/a.csv"), ("-o", "gs://logs/a", "--partition-by", "day")):
            self.assertIn("local path", run("export", ARCHIVE, *options, code=64).stderr)

    def test_damage_is_reported_and_no_live_table_is_folded_over_it(self):
        path = self.damaged()
        for engine in self.engines():
            sql = ("sql", "--engine", engine, path)
            done = run(*sql, "--partial", "select count(*) from likes_log", code=2)
            self.assertEqual(done.stderr.count("seg_0000000001.jss"), 1, done.stderr)
            self.assertNotEqual(done.stdout, "")
            self.assertEqual(run(*sql, "select count(*) from likes", code=2).stdout, "")
            self.assertNotEqual(run(*sql, "--partial", "select uri from likes", code=2).stdout, "")

    def test_a_lexicon_defines_a_table(self):
        review = {"createdAt": TIME, "readAt": TIME, "stars": -4, "hasSpoilers": False}
        review |= {"author": "did:plc:b", "book": {"uri": "at://b"}, "genres": ["x"]}
        review |= {"uri": "https://c.example", "extra": {"a": [1]}}
        event = {"kind": "create", "collection": LEXICON["id"], "rkey": "k", "witnessed_at": 9}
        path = self.archive([event | {"record": review}])
        lexicon = self.scratch / "review.json"
        lexicon.write_text(json.dumps(LEXICON), encoding="utf-8-sig")
        wanted = {"uri": "at://did:plc:a/org.example.bookReview/k", "did": "did:plc:a", "seq": 1}
        wanted |= {"witnessed_at": 9, "created_at": 1783159200500000, "read_at": 1783159200500000}
        wanted |= {"stars": -4, "has_spoilers": False, "author_did": "did:plc:b"}
        wanted |= {"book_uri": "at://b", "genres": ["x"], "record_uri": "https://c.example"}
        wanted |= {"extra_json": {"a": [1]}}
        self.assertEqual(list(varve.open(path).table("book_review", lexicon=lexicon)), [wanted])
        self.assertIn("book_review_log", varve.open(path, lexicon=lexicon).tables())
        table = {"name": "reviews", "type": LEXICON["id"]}
        note = {"schema": "varve.lexicons/1", "tables": [table], "lexicons": [LEXICON]}
        pathlib.Path(path, "varve-lexicons.json").write_text(json.dumps(note))  # as a feed does
        self.assertIn("reviews", varve.open(path).tables())
        self.assertEqual(list(varve.open(path).table("reviews")), [wanted])
        (changes,) = varve.open(path).follow("reviews", idle_exit=0)
        self.assertEqual([change["stars"] for change in changes], [-4])
        for engine in self.engines():
            sql = ("sql", "--json", "--engine", engine, "--lexicon", lexicon, path)
            self.assertEqual(printed(*sql, "select stars from book_review_log"), [{"stars": -4}])
        for text in ("{", "[]", '{"id":"a"}', json.dumps(LEXICON | {"defs": {}})):
            lexicon.write_text(text, encoding="utf-8")
            refusal = run("sql", "--lexicon", lexicon, path, "select 1", code=64)
            self.assertIn("review.json", refusal.stderr)

    def test_an_unknown_table_is_refused_with_the_list(self):
        self.assertRaisesRegex(varve.Error, "posts, posts_log", varve.open(ARCHIVE).table, "post")
        self.assertIn(
            "posts_log", run("export", ARCHIVE, "--table", "x", "--to", "csv", code=64).stderr
        )

    def test_previews(self):
        store = varve.open(ARCHIVE)
        self.assertRegex(
            repr(store), r"<varve.Store jss '.*', 3,000 records, seq 1\.\.3000, .* bytes>"
        )
        self.assertRegex(
            repr(store.table("posts", limit=2)), r"<varve.Scan posts of '.*', limit=2>"
        )
        self.assertEqual(store.log().count(), EVENTS)
        self.assertEqual(store.log(seq=(2, 11)).count(), 10)
        self.assertEqual(varve.open(self.damaged()).log().count(), EVENTS)  # no block is read


if __name__ == "__main__":
    VARVE = os.path.abspath(sys.argv.pop(1))
    unittest.main()
