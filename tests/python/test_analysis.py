# SPDX-License-Identifier: MIT OR Apache-2.0
"""SQL as an analyst uses it: text search, parameters, advice, files, and SQLite's memory."""

import contextlib
import datetime
import itertools
import json
import os
import pty
import re
import sqlite3
import subprocess
import unicodedata
import unittest
import warnings

import varve
from query_support import ENGINES, LIKE, VARVE, archive, commit, did, run, scratch, sql, uri

TEXTS = ["Kitchen", "Élection", "E\u0301LECTION", "Москва", "Straße", "ΟΔΌΣ", "İzmir", "ISI"]
TEXTS += ["東京が 한글 🎉", "ǅ ﬁ ᾼ", "a\0Ä", ""]
PATH = archive(
    [commit(n, n, text=text, langs=["en"]) for n, text in enumerate(TEXTS)]
    + [commit(0, 99), commit(1, 0, LIKE, subject={"uri": uri(0, 0)})]
)
STORE = varve.open(PATH)


def warnings_of(statement, engine="sqlite", store=STORE):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        store.sql(statement, engine=engine)
    return [str(warning.message) for warning in caught]


class Text(unittest.TestCase):
    def test_folding_equals_pythons(self):
        wanted = [(unicodedata.normalize("NFC", text.casefold()),) for text in TEXTS] + [(None,)]
        for engine in ENGINES:
            result = STORE.sql("select casefold(text) from posts order by seq", engine=engine)
            self.assertEqual(result.rows, wanted)
        self.assertEqual(STORE.sql("select hex(casefold(x'41ff42c384'))").rows, [("61FF62C3A4",)])

    def test_search_ignores_case_but_not_accents(self):
        found = {"kitchen": 1, "élection": 2, "election": 0, "МОСКВА": 1, "STRASSE": 1, "οδός": 1}
        found |= {"izmir": 1, "\u0131s\u0131": 1, "京": 1, "か": 0, "ä": 1, "%": 0, "": len(TEXTS)}
        found |= {None: None, 2026: 0}
        statement = f"select {','.join(['sum(icontains(text, ?))'] * len(found))} from posts"
        for engine in ENGINES:
            counts = STORE.sql(statement, list(found), engine=engine).rows[0]
            self.assertEqual(counts, tuple(found.values()))

    def test_lower_and_upper_keep_their_results(self):
        statement = "select hex(lower(?1)), hex(upper(?1)), typeof(lower(?1))"
        with contextlib.closing(sqlite3.connect(":memory:")) as plain, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            for value in [*TEXTS, "@AZ[`az{", None, 1e20, b"A\xff"]:
                wanted = plain.execute(statement, [value]).fetchall()
                self.assertEqual(STORE.sql(statement, [value]).rows, wanted)

    def test_only_misleading_conditions_warn(self):
        for condition, advice in {
            "text like '%élection%'": "icontains",
            "text like '%' || 'москва' || '%'": "icontains",
            "lower(text) like 'élection' or upper(text) = did": "icontains",
            "upper(text) = text": "icontains",
            "text = 'москва' collate nocase": "icontains",
            "(record ->> 'createdAt') >= (varve_time('now'))": "is text",
            "varve_time(record ->> 'createdAt') > varve_time('now')": None,
            "varve_time(posts_log.record ->> 'createdAt') > varve_time('now')": None,
            "did = 'alice.example'": "handle",
            "did = 'did:web:alice.example'": None,
            "langs = 'en'": "json_each(langs)",
            "'en' in (langs)": "json_each(langs)",
            "('en') not in (posts_log.langs)": "json_each(langs)",
            "langs <> 'en'": "json_each(langs)",
            "'en' in (select value from json_each(langs)) or 'en' = langs ->> 0": None,
            "kind = 'commit'": "create_resync",
            "kind in ('create', 'edit')": "no row has the kind 'edit'",
            "kind like 'cre%' or kind > 'd' or kind = 'cre' || 'ate'": None,
            "text like '%it''s%'": "apostrophe",
            "text like '%kitchen%' or text = 'é'": None,
            "text like '%東京%'": None,
            "lower(text) like '%kitchen%' or instr(lower(text), 'k')": None,
            "casefold(text) like 'él%'": None,
            "lower(did) = did": None,
            "langs = '[\"en\"]' or langs like '%en%' or langs ->> 0 = 'en'": None,
        }.items():
            with self.subTest(condition):
                said = warnings_of(f"select count(*) from posts_log where {condition}")
                self.assertEqual([str(advice) in text for text in said], [True] if advice else [])
        said = warnings_of("select 1 from log where kind = 'commit'", ENGINES[-1])
        self.assertIn("create_resync", said[0])
        varve.create(jobs := scratch() / "jobs", "tay")
        said = warnings_of("select 1 from state where args like '%x%'", store=varve.open(jobs))
        self.assertIn("args_json", said[0])

    def test_the_values_that_a_statement_makes_cause_no_warning(self):
        for engine, statement in itertools.product(
            ENGINES,
            [
                "select 1 from (select 'post' kind from log) where kind = 'post'",
                "select 1 from (select upper(kind) kind, seq from log) where kind = 'CREATE'",
                "with t(kind, n) as (select 'post', seq from log) "
                "select n from t where kind = 'post'",
                "select 1 from (select kind from log union select 'all') where kind = 'all'",
                "select did || '''s post' from posts where icontains(text, 'kitchen')",
            ],
        ):
            self.assertEqual(run("sql", "--engine", engine, PATH, statement).stderr, "", statement)
        wrong = "select kind, 'post' from log where kind = 'post' group by kind, 2"
        self.assertIn("no row has", run("sql", PATH, wrong).stderr)

    def test_a_state_that_no_job_can_have_warns(self):
        varve.create(jobs := scratch() / "jobs", "tay")
        for engine in ENGINES:
            words = "sql", "--engine", engine, jobs, "--param", "s=failed"
            for condition in ("state = 'failed'", "state in ('completed', :s)"):
                said = run(*words, f"select 1 from state where {condition}").stderr
                self.assertRegex(said, "no row has the state 'failed'.*discarded")
            other = "select 1 from state j, segments s where s.state = 'sealed'"
            self.assertEqual(run(*words, other).stderr, "")

    def test_a_pattern_for_bytes_names_what_finds_them(self):
        run("init", "--as", "log", log := scratch() / "log")
        run("append", log, text='{"payload": {"$bytes": "S2l0Y2hlbg"}}\n')
        for path in (log, PATH):
            statement = "select count(*) from log where {} like '%kitchen%'".format
            said = run("sql", path, statement("payload")).stderr
            advised = re.search(r"compare text with ([^,\n]+)", said)[1]
            done = run("sql", "--csv", path, statement(advised))
            self.assertEqual((done.stdout.split()[-1], done.stderr), ("1", ""))

    def test_a_search_for_one_apostrophe_names_what_finds_both(self):
        texts = ["it's", "it\u2019s"]
        path = archive([commit(0, n, text=text) for n, text in enumerate(texts)])
        statement = "select count(*) from posts where icontains({}, :word)".format
        for engine, word in itertools.product(ENGINES, texts):
            words = "sql", "--csv", "--engine", engine, "--param", f"word={word}", path
            done = run(*words, statement("text"))
            self.assertEqual(done.stdout.split()[-1], "1")
            done = run(*words, statement(re.search(r"replace\(.*\)", done.stderr)[0]))
            self.assertEqual((done.stdout.split()[-1], done.stderr), ("2", ""))


class Dates(unittest.TestCase):
    def test_the_advice_has_the_typed_date_in_the_unit_of_the_column(self):
        varve.create(jobs := scratch() / "jobs", "tay")
        columns = (PATH, "log where witnessed_at", 10**6), (jobs, "state where inserted_at", 1000)
        for typed, meant in {
            "2026-07-21 14:30Z": "2026-07-21T14:30",
            "20260721": "2026-07-21T00:00",
            "2025-03": "2025-03-01T00:00",
            "2024": "2024-01-01T00:00",
        }.items():
            seconds = int(datetime.datetime.fromisoformat(meant + "+00:00").timestamp())
            for path, column, unit in columns:
                said = run("sql", path, f"select 1 from {column} >= '{typed}'", code=64).stderr
                advised = re.search("write (.*)", said)[1]
                self.assertEqual(STORE.sql(f"select {advised}").rows, [(seconds * unit,)])

    def test_append_warns_if_a_program_has_rewritten_the_records(self):
        posts = [commit(0, n, createdAt="2026-07-02T13:46:42Z") for n in range(1200)]
        lines = run("cat", archive(posts, 500, 1 << 20)).stdout.splitlines(keepends=True)
        for first in (0, 1100, 1200):
            changed = "".join(lines[:first]) + "".join(lines[first:]).replace("02T13", "02 13")
            varve.create(copy := scratch() / "copy", "jss")
            said = run("append", copy, text=changed).stderr
            self.assertEqual(said.count('does not match its "cid"'), int(first < 1200))
            self.assertEqual(sql(copy, "sqlite", "select count(created_at) from posts"), [(first,)])


class Parameters(unittest.TestCase):
    def test_values_come_back_unchanged(self):
        values = [*TEXTS, "'); --", "\\' $$ */ ? :a\xa0", "007", None, b"\0\xff", b"", True]
        values += [-(2**63), 2**63 - 1, 0.1, 2.0, 1 / 3, float("-inf")]
        for engine in ENGINES:
            statement = f"select /* ' ? */ 'it''s ?' as \"?\" -- ' ?\n{', ?' * len(values)}, 1-?"
            rows = STORE.sql(statement, [*values, -1], engine=engine).rows
            self.assertEqual(rows, [("it's ?", *values, 2)])

    def test_lists_and_times_select_rows(self):
        since = datetime.datetime.fromisoformat("2026-07-04T00:00:02+00:00")
        values = {"who": {did(1), did(2), did(3)}, "none": [], "since": since, "n": 1}
        statement = (
            "select seq from posts where did in :who and did not in (:none) "
            "and witnessed_at >= $since order by seq limit :n"
        )
        for engine in ENGINES:
            self.assertEqual(STORE.sql(statement, values, engine=engine).rows, [(3,)])

    def test_they_are_pushed_down(self):
        words = ("--param", f"who={did(2)}", "--param=n=2", "--plan", PATH)
        statement = "select seq from log where did = :who and seq > :n"
        for engine in ENGINES:
            plan = json.loads(run("sql", "--engine", engine, *words, statement).stdout)
            self.assertEqual(plan["scans"][0]["pushed_down"], {"seq_first": 3, "did": [did(2)]})
        given = [f"--param={n}={text}" for n, text in enumerate(["007", "'7'", "1.5", "a=b"], 1)]
        self.assertEqual(sql(PATH, "sqlite", *given, "select ?,?,?,?"), [("007", "7", 1.5, "a=b")])

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_duckdbs_own_syntax_is_left_alone(self):
        statement = r"select $q$ ' ? $q$, e'\' ?', /* /* */ ? */ {'k':a}.k, 'abc'[:1], :a::int"
        result = STORE.sql(statement + " from (select 5 a)", {"a": 7}, engine="duckdb")
        self.assertEqual(result.rows, [(" ' ? ", "' ?", 5, "a", 7)])

    def test_wrong_values_are_refused(self):
        for given, error in (([], varve.Error), ([1, 2], varve.Error), ("a", TypeError)):
            self.assertRaises(error, STORE.sql, "select ?", given)


class Tables(unittest.TestCase):
    def test_unknown_names_list_the_known_ones(self):
        for engine in ENGINES:
            for statement, listed in {
                "select txt from posts": "posts has uri, did, seq, .*outside `.`, .*mentions",
                "select r.txt from records r, likes": "records has .*uri.*; likes has uri",
                "describe post": "the tables are log, .*posts",
            }.items():
                said = run("sql", "--engine", engine, PATH, statement, code=64).stderr
                self.assertRegex(said, listed)
            self.assertIn(("accounts",), STORE.sql(".tables", engine=engine).rows)
        self.assertIn(("langs", "TEXT", "list as JSON"), STORE.sql("DESCRIBE Posts;").rows)

    def test_the_prompt_continues_after_an_error(self):
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"select ';'\n as a;\nselect absent;\n.tables\nselect 2 as b\n\x04")
        words = [VARVE, "sql", "--csv", PATH]
        done = subprocess.run(words, stdin=terminal, capture_output=True, text=True, check=True)
        os.close(keyboard)
        os.close(terminal)
        self.assertRegex(done.stdout, r'(?s)^a\n";"\nname\nlog\n.*\nb\n2\n$')
        self.assertIn("no such column: absent", done.stderr)


class Files(unittest.TestCase):
    def test_a_result_appears_complete_or_not_at_all(self):
        out, statement = scratch(), "select text, seq / 3.0, iif(seq > 2, x'ff', '07') from posts"
        for name, flag in (("a.csv", "--csv"), ("a.jsonl", "--json")):
            run("sql", PATH, statement, "-o", out / name)
            shown = run("sql", PATH, statement, flag).stdout
            self.assertEqual((out / name).read_text("utf-8"), shown)
        run("sql", PATH, "select 1", "-o", out / "a.db")
        run("sql", PATH, statement, "-o", out / "a.db", code=73)
        run("sql", PATH, statement, "-o", out / "a.db", "--force")
        failing = "select json(iif(seq < 5, 1, '{')) from posts"
        for name in ("a.db", "b.csv"):
            run("sql", PATH, failing, "-o", out / name, "--force", code=64)
        with contextlib.closing(sqlite3.connect(out / "a.db")) as database:
            rows = database.execute("select * from result").fetchall()
        self.assertEqual(rows, STORE.sql(statement).rows)
        self.assertEqual(sorted(os.listdir(out)), ["a.csv", "a.db", "a.jsonl"])
        segment = PATH / "seg_0000000000.jss"
        before = segment.read_bytes()
        run("sql", PATH, "select 1", "--csv", "--force", "-o", segment, code=None)
        self.assertEqual(segment.read_bytes(), before)

    def test_only_a_partial_result_is_written_after_damage(self):
        path, out = archive([commit(0, n) for n in range(30)]), scratch() / "n.csv"
        content = bytearray((segment := path / "seg_0000000000.jss").read_bytes())
        content[300] ^= 1
        segment.write_bytes(content)
        for more in (("--partial",), ("--force",), ("--partial", "--strict", "--force")):
            run("sql", path, "select count(seq) n from log", "-o", out, *more, code=2)
            self.assertEqual(out.read_text("ascii"), "n\n10\n")

    def test_several_tables_equal_their_own_exports(self):
        out, export = scratch() / "new", ("export", PATH, "--to", "csv")
        run(*export, "--table=posts", "--table=absent", "-o", out, code=64)
        self.assertFalse(out.exists())
        both = (*export, "--table=posts", "--table=likes", "-o", out)
        run(*both)
        (out / "likes.csv").unlink()
        run(*both, code=73)
        run(*both, "--resume", code=64)
        self.assertEqual(os.listdir(out), ["posts.csv"])
        run(*both, "--force")
        for name in ("posts", "likes"):
            alone = run(*export, "--table", name).stdout
            self.assertEqual((out / f"{name}.csv").read_text("utf-8"), alone)

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_several_tables_do_not_go_inside_a_dataset(self):
        out = scratch() / "posts"
        export = "export", PATH, "--partition-by=day", "--table=posts"
        run(*export, "-o", out)
        run(*export, "--table=likes", "-o", out, code=64)
        self.assertFalse((out / "likes").exists())
        run(*export, "--table=likes", "-o", out.parent)

    def test_a_database_is_not_published_beside_the_journal_of_another(self):
        for words in ("sql", PATH, "select 1"), ("export", PATH, "--table=posts"):
            for mode, code in ("wal", 75), ("persist", 0):
                out = scratch() / "a.db"
                with contextlib.closing(sqlite3.connect(out)) as old:
                    old.executescript(f"pragma journal_mode={mode}; create table mine (a)")
                    inode = out.stat().st_ino
                    run(*words, "-o", out, "--force", code=code)
                    self.assertEqual(out.stat().st_ino == inode, code != 0)
                run(*words, "-o", out, "--force")


class Values(unittest.TestCase):
    def test_only_a_plain_decimal_becomes_a_number(self):
        for value in 0.5, -2.25, "007.5", "2026.", "1.0e999":
            self.assertEqual(sql(PATH, "sqlite", f"--param=v={value}", "select :v"), [(value,)])

    def test_a_long_list_arrives_exactly(self):
        values = [*range(200), 2**62, 0.12345678901234568, "it's", None]
        rows = varve.open(PATH).sql("select value from json_each(?)", [values])
        self.assertEqual([row["value"] for row in rows], values)

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_a_search_does_not_see_how_duckdb_escapes_a_value(self):
        statement = """select icontains(encode('Über'), 'über'), icontains(unhex('00ff'), 'x00'),
            icontains(['l''été'], 'L''É'), icontains('Über', 'ü'), icontains(123, 2)"""
        self.assertEqual(sql(PATH, "duckdb", statement), [(1, 0, 1, 1, 1)])


class Sqlite(unittest.TestCase):
    def test_sorts_and_sets_spill_only_beyond_the_memory_limit(self):
        statement = (
            "with recursive t(n) as (select 1 union all select n + 1 from t limit 30000), "
            "u(n, s) as (select n, printf('%-300d', n * 7919 % 20011) from t) "
            "select sum(m), count(distinct s) from (select s, max(n) m from u group by s)"
        )
        with contextlib.closing(sqlite3.connect(":memory:")) as plain:
            wanted = plain.execute(statement).fetchall()
        for memory, spills in (("1G", False), ("10M", True), ("32K", True)):
            os.utime(directory := scratch(), (0, 0))
            options = ("--max-memory", memory, "--scratch-dir", directory)
            self.assertEqual(sql(PATH, "sqlite", *options, statement), wanted)
            self.assertEqual((directory.stat().st_mtime > 0, os.listdir(directory)), (spills, []))

    def test_a_collation_leaves_other_comparisons_alone(self):
        join = "select text from posts p join likes l on subject_uri = p.uri where "
        join += f"p.did in ('{did(0)}', '{did(1)}') and substr(text, 1, 1) in ('K', 'k') "
        for rest in ("order by text @", "and text > 'a' @", "and (text or 1) group by text @"):
            plain, collated = (
                run("sql", "--plan", PATH, join + rest.replace("@", word)).stdout
                for word in ("", "collate nocase")
            )
            self.assertEqual(collated, plain)


if __name__ == "__main__":
    unittest.main()
