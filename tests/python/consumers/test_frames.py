# SPDX-License-Identifier: MIT OR Apache-2.0
"""Scans and exported files as pyarrow, Polars, pandas and DuckDB read them."""

import datetime
import json
import os
import pathlib
import subprocess
import sys
import unittest
import warnings

import duckdb
import examples
import pages
import pandas
import polars
import pyarrow
import pyarrow.dataset
import varve
from archives import ARCHIVE, EVENTS, ROOT, ArchiveTest
from polars.testing import assert_frame_equal
from servers import s3_server
from varve._polars import narrowed

FIXTURES = pathlib.Path(os.environ.get("VARVE_SHARED_DIR", ROOT.parent / "shared"), "fixtures")
STORE = varve.open(ARCHIVE)


def by_duckdb(scan):
    return duckdb.connect().sql("SELECT * FROM scan").fetchall()


def extended():
    settings = {"allow_unsigned_extensions": True, "autoinstall_known_extensions": False}
    database = duckdb.connect(config=settings)
    database.load_extension(os.environ["VARVE_DUCKDB_EXTENSION"])
    return database


class Arrow(ArchiveTest):
    def compare(self, cells, printed):
        """Compares the numbers and texts that both rows have, and returns their count."""
        if isinstance(cells, dict) and isinstance(printed, dict):
            return sum(self.compare(cell, printed.get(name)) for name, cell in cells.items())
        if type(cells) not in (int, str) or type(cells) is not type(printed):
            return 0
        self.assertEqual(cells, printed)
        return 1

    @unittest.skipUnless(FIXTURES.is_dir(), "the shared fixtures are absent")
    def test_every_fixture_gives_a_valid_table_with_the_rows_of_cat(self):
        self.enterContext(warnings.catch_warnings(action="ignore"))
        cells = 0
        for path in sorted(FIXTURES.rglob("*")):
            for face in ("log", "state"):
                try:
                    scan = varve.open(path).scan(face)
                    rows = list(scan)
                except varve.Error:
                    continue
                with self.subTest(path=path, face=face):
                    table = pyarrow.table(scan)
                    table.validate(full=True)
                    times = [field.name for field in table.schema if "time" in str(field.type)]
                    pairs = zip(table.drop_columns(times).to_pylist(), rows, strict=True)
                    cells += sum(self.compare(*pair) for pair in pairs)
        self.assertGreater(cells, 1000)

    def test_tables_can_be_grouped_joined_and_sorted(self):
        table = pyarrow.table(STORE.log()).flatten()
        counts = table.group_by("collection").aggregate([("seq", "count")])
        self.assertEqual(sum(counts["seq_count"].to_pylist()), EVENTS)
        self.assertEqual(table.join(counts, "collection").num_rows, EVENTS)
        self.assertEqual(table.sort_by("did")["did"].to_pylist(), sorted(table["did"].to_pylist()))

    def test_an_unset_indexed_at_is_null(self):
        unset = [row["indexed_at"] == 0 for row in STORE.log()]
        self.assertEqual(set(unset), {False, True})
        self.assertEqual(pyarrow.table(STORE.log())["indexed_at"].is_null().to_pylist(), unset)

    def test_damage_reaches_every_consumer(self):
        store = varve.open(self.damaged())
        partial = store.log(columns=["seq"], partial=True)
        lazily = lambda scan: scan.to_polars().collect()  # noqa: E731
        for read in (pyarrow.table, polars.DataFrame, pandas.DataFrame, by_duckdb, lazily):
            with self.subTest(read):
                with self.assertWarns(varve.DamageWarning):
                    self.assertEqual(len(read(partial)), EVENTS - 128)
                with self.assertRaisesRegex(Exception, "rows may be missing"):
                    read(store.log(columns=["seq"]))
                with warnings.catch_warnings(action="error", category=varve.DamageWarning):
                    self.assertRaisesRegex(Exception, "rows may be", read, partial)

    def test_a_read_error_is_not_the_end_of_the_stream(self):
        path = self.copy()
        reader = pyarrow.RecordBatchReader.from_stream(varve.open(path).log(threads=1))
        os.truncate(path / "seg_0000000002.jss", 1000)
        with warnings.catch_warnings(action="error"):
            self.assertRaises(OSError, reader.read_all)

    def test_an_empty_filter_keeps_the_schema(self):
        table = pyarrow.table(STORE.log(did=pandas.Series([], dtype=str)))
        self.assertEqual((table.num_rows, table.schema), (0, pyarrow.table(STORE.log()).schema))

    def test_arrow_files_open_in_every_reader(self):
        file = self.scratch / "events.arrow"
        subprocess.run(["varve", "export", ARCHIVE, "-o", file], check=True)
        self.assertTrue(pyarrow.ipc.open_file(file).read_all().equals(pyarrow.table(STORE.log())))
        assert_frame_equal(polars.read_ipc(file), polars.DataFrame(STORE.log()))
        self.assertEqual(len(pandas.read_feather(file)), EVENTS)

    def test_pyarrow_skips_parquet_row_groups_by_their_statistics(self):
        file = self.scratch / "events.parquet"
        subprocess.run(["varve", "export", ARCHIVE, "--row-group", "1", "-o", file], check=True)
        (fragment,) = pyarrow.dataset.dataset(file).get_fragments()
        first = pyarrow.dataset.field("seq") <= pyarrow.scalar(1, pyarrow.uint64())
        self.assertGreater(fragment.num_row_groups, 20)
        self.assertEqual(len(fragment.split_by_row_group(first)), 1)
        self.assertLessEqual({"seq", "did", "witnessed_at"}, set(fragment.row_groups[0].statistics))
        assert_frame_equal(polars.read_parquet(file), polars.DataFrame(STORE.log()))

    @unittest.skipUnless("VARVE_DUCKDB_EXTENSION" in os.environ, "the extension was not given")
    def test_the_duckdb_extension_reads_json_from_s3(self):
        address = self.enterContext(s3_server(ARCHIVE))
        database = extended()
        query = pages.block("docs/reference/sql.md", "DuckDB", "sql")
        query = query.replace("archive", address)
        texts = [json.loads(text) for (text,) in database.execute(query).fetchall()]
        records = [row.get("record") or {} for row in STORE.log(collection="app.bsky.feed.post")]
        self.assertTrue(texts)
        self.assertEqual(texts, [record["text"] for record in records if "text" in record])


class TypedTables(ArchiveTest):
    def test_lists_and_nulls_reach_every_reader(self):
        path = self.scratch / "posts"
        varve.create(path, "jss")
        langs = [["en", 'a"\\b'], None, [], ["a long name of a language"] * 3] * 1000
        with varve.writer(path) as writer:
            for number, value in enumerate(langs):
                event = {"kind": "create", "did": "did:plc:a", "collection": "app.bsky.feed.post"}
                writer.append(event | {"rkey": f"k{number}", "record": {"langs": value}})
        scan = varve.open(path).table("posts")
        table = pyarrow.table(scan)
        table.validate(full=True)
        self.assertEqual(table["langs"].to_pylist(), langs)
        self.assertEqual(scan.to_polars().collect()["langs"].to_list(), langs)
        for name, read in (("p.arrow", polars.read_ipc), ("p.parquet", polars.read_parquet)):
            file = self.scratch / name
            subprocess.run(["varve", "export", path, "--table", "posts", "-o", file], check=True)
            assert_frame_equal(read(file), polars.DataFrame(scan))
        if "VARVE_DUCKDB_EXTENSION" in os.environ:
            rows = extended().execute("SELECT langs FROM varve_table(?, 'posts')", [str(path)])
            self.assertEqual([value for (value,) in rows.fetchall()], langs)

    @unittest.skipUnless("VARVE_DUCKDB_EXTENSION" in os.environ, "the extension was not given")
    def test_every_parameter_changes_the_rows_of_a_table(self):
        path, database = self.scratch / "two", extended()
        varve.create(path, "jss")
        post = {"kind": "create", "collection": "app.bsky.feed.post", "rkey": "k", "record": {}}
        with varve.writer(path) as writer:
            writer.append(post | {"did": "did:plc:a", "witnessed_at": 1})
            writer.append(post | {"did": "did:plc:b", "witnessed_at": 2})
            writer.append({"kind": "account", "did": "did:plc:b", "record": {"active": False}})
        for table in ("state", "posts"):
            for more, count in ("", 1), (", include_hidden := true", 2):
                query = f"FROM varve_table('{path}', '{table}'{more})"
                self.assertEqual(len(database.execute(query).fetchall()), count, query)
        parameters = ["seq_first := 2", "seq_last := 1", "since_us := 2", "until_us := 2"]
        parameters += ["filters := ['did=did:plc:a']", "active_only := true"]
        for table in ("log", "state", "posts", "posts_log"):
            for parameter in parameters:
                parameter += "" if "active" in parameter else ", include_hidden := true"
                query = f"FROM varve_table('{path}', '{table}', {parameter}) WHERE seq < 3"
                self.assertEqual(len(database.execute(query).fetchall()), 1, query)
        posts = f"FROM varve_table('{path}', 'posts'"
        self.assertEqual(
            database.sql(posts + ", extra_columns := 'mentions')").columns,
            [*database.sql(posts + ")").columns, "mentions"],
        )

    def test_lookups_by_uri_and_by_thread_use_the_index(self):
        path, root = self.scratch / "indexed", "at://did:plc:a/app.bsky.feed.post/0"
        post = {"kind": "create", "did": "did:plc:a", "collection": "app.bsky.feed.post"}
        varve.create(path, "jss")
        with varve.writer(path, block_rows=2) as writer:
            for n in range(200):
                reply = {"root": {"uri": root if n in (7, 90) else "other"}}
                reply["parent"] = {"uri": root if n == 90 else "other"}
                record = {"text": os.urandom(9000).hex(), "reply": reply}
                writer.append(post | {"rkey": str(n), "record": record})
        for verb in ("seal", "index"):
            subprocess.run(["varve", verb, path], check=True, stdout=subprocess.DEVNULL)

        def check(lookup, seqs):
            lookup()  # loads what it needs
            counters = pathlib.Path("/proc/self/io")
            before = int(counters.read_text().split()[1])
            self.assertEqual([seq for (seq,) in lookup()], seqs)
            self.assertLess(int(counters.read_text().split()[1]) - before, 400_000)

        for table in ("posts", "posts_log"):
            frame = varve.open(path).table(table).to_polars()
            lookups = {"uri": [1], "reply_root_uri": [8, 91], "reply_parent_uri": [91]}
            for column, seqs in lookups.items():
                found = frame.filter(polars.col(column) == root).select("seq")
                check(lambda found=found: found.collect().rows(), seqs)
            if "VARVE_DUCKDB_EXTENSION" not in os.environ:
                continue
            database = extended()
            for filters, seqs in (
                ([f"uri={root}", f"uri={root[:-1]}5"], [1, 6]),
                ([f"thread={root}"], [1, 8, 91]),
                ([f"reply_parent_uri={root}"], [91]),
                ([f"reply_parent_uri={root}", f"quoted_uri={root}"], []),
                ([f"uri={root}", "did=did:plc:b"], []),
            ):
                rows = f"SELECT seq FROM varve_table('{path}', '{table}', filters := {filters})"
                check(lambda rows=rows, database=database: database.sql(rows).fetchall(), seqs)

    def test_a_reference_in_the_table_of_a_lexicon_is_no_lookup(self):
        # A lookup is read as one frame, which would have the whole table.
        subject = {"type": "ref", "ref": "com.atproto.repo.strongRef"}
        main = {"type": "record", "record": {"properties": {"subject": subject}}}
        lexicon = self.scratch / "vote.json"
        lexicon.write_text(json.dumps({"lexicon": 1, "id": "org.x.vote", "defs": {"main": main}}))
        condition = polars.col("subject_uri") == "at://a"
        votes = STORE.table("vote_log", lexicon=lexicon)
        self.assertIn("subject_uri", votes.to_polars().collect_schema())
        self.assertEqual(narrowed(votes, condition)._request.references, ())
        likes = narrowed(STORE.table("likes_log"), condition)
        self.assertEqual(likes._request.references, (("subject_uri", "at://a"),))

    @unittest.skipUnless("VARVE_DUCKDB_EXTENSION" in os.environ, "the extension was not given")
    def test_a_recursive_query_does_not_read_the_store_for_each_step(self):
        counters, database = pathlib.Path("/proc/self/io"), extended()
        post = {"kind": "create", "did": "did:plc:a", "collection": "app.bsky.feed.post"}
        for length in (0, 500_000):  # the copy stays in memory, or spills
            path = self.scratch / str(length)
            varve.create(path, "jss")
            database.execute(
                "PREPARE walk AS WITH RECURSIVE t(n, text, langs) AS ("
                "SELECT 0::UBIGINT, '', ['x'] UNION ALL SELECT seq, p.text, p.langs "
                f"FROM varve_table('{path}', 'posts') p JOIN t ON seq = n + 1) FROM t ORDER BY n"
            )
            wanted = [(0, "", ["x"])]
            for _ in range(2):  # each run sees the new rows
                with varve.writer(path) as writer:
                    for n in range(len(wanted), len(wanted) + 10):
                        text, langs = str(n % 9) * length, ["de"] if n % 2 else None
                        record = {"text": text, "langs": langs, "unused": os.urandom(9000).hex()}
                        writer.append(post | {"rkey": str(n), "record": record})
                        wanted.append((n, text, langs))
                before = int(counters.read_text().split()[1])
                self.assertTrue(database.execute("EXECUTE walk").fetchall() == wanted)
                read = int(counters.read_text().split()[1]) - before
            size = sum(file.stat().st_size for file in path.iterdir())
            if length:
                self.assertGreater(read, 15 * 2**23)  # of the scratch file
            else:
                self.assertLess(read, 3 * size)

    @unittest.skipUnless("VARVE_DUCKDB_EXTENSION" in os.environ, "the extension was not given")
    def test_a_null_parameter_counts_as_not_given(self):
        database = extended()
        for name in ("since", "until_us", "seq_first", "skip_damage", "filters", "lexicon"):
            query = f"SELECT count(*) FROM varve_log('{ARCHIVE}', {name} := ?)"
            self.assertEqual(database.execute(query, [None]).fetchall(), [(EVENTS,)], name)
        self.assertRaisesRegex(duckdb.Error, "NULL", database.execute, "FROM varve_log(NULL)")

    def test_text_can_be_dictionary_encoded(self):
        schema = pyarrow.table(varve.open(ARCHIVE, dictionaries=True).log()).schema
        self.assertTrue(pyarrow.types.is_dictionary(schema.field("did").type))


class LazyFrames(unittest.TestCase):
    frame = polars.DataFrame(STORE.log())

    def test_queries_equal_those_on_the_whole_frame(self):
        seq, did, time = (polars.col(name) for name in ("seq", "did", "witnessed_at"))
        row = self.frame.row(1000, named=True)
        post = polars.col("collection") == "app.bsky.feed.post"
        for predicate, narrows in (
            (seq > 2000, True),
            (polars.lit(50) >= seq, True),
            (seq.is_between(10, 20) & (seq != 15), True),
            (time <= row["witnessed_at"], True),
            (time > row["witnessed_at"] - datetime.timedelta(microseconds=1), True),
            (post, True),
            (did.is_in([row["did"]]) & (polars.col("kind") == "create"), True),
            ((seq < 5) | post, False),
            (~(seq > 5), False),
            (did.is_in([row["did"], "not a DID"]), False),
            (polars.col("collection") == "", False),
            (seq > -1, False),
            (seq > polars.col("at").struct["row"], False),
        ):
            with self.subTest(str(predicate)):
                found = STORE.log().to_polars().filter(predicate).select("rkey", "at").collect()
                assert_frame_equal(found, self.frame.filter(predicate).select("rkey", "at"))
                read = polars.DataFrame(narrowed(STORE.log(), predicate)).height
                self.assertEqual(read < EVENTS, narrows)

    def test_limits_apply_in_the_order_of_the_query(self):
        even = polars.col("seq") % 2 == 0
        for query in (
            lambda frame: frame.head(10).filter(even),
            lambda frame: frame.filter(even).head(10),
            lambda frame: frame.select(polars.len()),
        ):
            assert_frame_equal(query(STORE.log().to_polars()).collect(), query(self.frame))
        late = STORE.log(limit=10).to_polars().filter(polars.col("seq") > 8).collect()
        self.assertEqual(late["seq"].to_list(), [9, 10])

    def test_the_state_is_filtered_after_it_is_folded(self):
        wanted = (polars.col("seq") < 1000) & (polars.col("collection") == "app.bsky.feed.like")
        found = STORE.state().to_polars().filter(wanted).collect()
        assert_frame_equal(found, polars.DataFrame(STORE.state()).filter(wanted))


class Manual(ArchiveTest):
    def test_the_guide_plots_the_posts_per_hour(self):
        program, shown = (pages.block("docs/guide/export.md", "pandas and Polars", language)
                          for language in ("python", "text"))
        examples.make_sample(ROOT, self.scratch)
        printed = subprocess.check_output([sys.executable, "-c", program], cwd=self.scratch)
        self.assertEqual(printed.decode(), shown)
        self.assertTrue((self.scratch / "posts.png").is_file())


class Pushdown(ArchiveTest):
    def test_a_lazy_query_does_not_read_excluded_blocks(self):
        lazy = varve.open(self.damaged()).log(strict=True).to_polars()
        first = polars.DataFrame(STORE.log(limit=100))["witnessed_at"].max()
        for predicate in (polars.col("seq") <= 100, polars.col("witnessed_at") <= first):
            self.assertEqual(lazy.filter(predicate).collect().height, 100)


class RecordNumbers(ArchiveTest):
    def setUp(self):
        super().setUp()
        self.path = self.scratch / "outbox"
        with varve.NumberedLog(varve._varve.NumberedLog(bytes(self.path), 4096)) as log:
            log.append_batch([b"invoice %d" % number for number in range(303)])
            log.drop_before(120)

    def test_polars_reads_only_the_range_of_its_conditions(self):
        scan, number = varve.open(self.path).log(columns=["number"]), polars.col("number")
        for predicate, wanted, most_read in (
            (number.is_between(150, 150), [150], 1),
            (number < 122, [120, 121], 3),
            ((number > 299) & (number != 301), [300, 302], 4),
            (number.is_in([130, 134]), [130, 134], 5),
            ((number == 120) | (number == 302), [120, 302], 183),
            ((number > 200) & (number < 150), [], 1),
            (number < -1, [], 183),
        ):
            with self.subTest(str(predicate)):
                found = scan.to_polars().filter(predicate).collect()
                self.assertEqual(found["number"].to_list(), wanted)
                self.assertLessEqual(polars.DataFrame(narrowed(scan, predicate)).height, most_read)

    @unittest.skipUnless("VARVE_DUCKDB_EXTENSION" in os.environ, "the extension was not given")
    def test_the_extension_has_them_only_on_request(self):
        database = extended()
        released = "frame seq raw_len comp_len payload at.segment at.offset at.global mutations"
        self.assertEqual(database.sql(f"FROM varve_log('{self.path}')").columns, released.split())
        call = f"varve_log('{self.path}', extra_columns := 'number', filters := ['number=301..'])"
        rows = database.sql(f"SELECT number, decode(payload) FROM {call}").fetchall()
        self.assertEqual(rows, [(301, "invoice 301"), (302, "invoice 302")])
