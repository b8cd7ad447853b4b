# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed` on loopback, against `varve serve` on an archive that keeps growing."""

import contextlib
import json
import pathlib
import shutil
import signal
import sqlite3
import subprocess
import sys
import threading
import unittest
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "record"))
from recording import VARVE, RecordTest, segments, varve, wait_until  # noqa: E402

POST, LIKE, OWN = "app.bsky.feed.post", "app.bsky.feed.like", "org.example.status"


class Source:
    """Writes a post, a like and a status every 50 ms. Every third post is deleted again."""

    def __init__(self, path, did="did:web:ada.example.org"):
        varve("init", "--format", "jss", path)
        self.writer = subprocess.Popen([VARVE, "append", path, "--sync", "each"], text=True,
                                       stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.did = did
        self.count = 0
        self.is_done = threading.Event()
        self.thread = threading.Thread(target=self.write)
        self.thread.start()

    def write(self):
        while not self.is_done.wait(0.05):
            number = self.count
            rows = [{"kind": "create", "collection": collection, "rkey": f"k{number}",
                     "record": {"text": str(number)}} for collection in (POST, LIKE, OWN)]
            if number % 3 == 2 and number >= 11:
                rows.insert(0, {"kind": "delete", "collection": POST, "rkey": f"k{number - 11}"})
            for row in rows:
                row |= {"did": self.did, "rev": f"{number:013}"}
                print(json.dumps(row), file=self.writer.stdin, flush=True)
            self.count += 1

    def close(self):
        self.is_done.set()
        self.thread.join()
        self.writer.communicate()


def fetch(url):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.read().decode()


class Feed(RecordTest):
    def setUp(self):
        super().setUp()
        self.truth = Source(self.source)
        self.addCleanup(self.truth.close)
        self.url = self.serve(self.source).url
        self.database = self.directory / "app.db"
        self.archive = self.directory / "app.db.archive"

    def words(self, *options):
        return ["feed", self.url, "-o", self.database, *options]

    def catch_up(self, *options, code=0):
        return varve(*self.words("--catch-up", *options), code=code).stderr

    def sql(self, text):
        with contextlib.closing(sqlite3.connect(self.database, timeout=120)) as database, database:
            return [row[0] for row in database.execute(text)]

    def posts(self):
        if not self.database.exists() or "posts" not in self.sql("select name from sqlite_master"):
            return []
        return self.sql("select cast(text as integer) from posts order by 1")

    def wait_for_posts(self, feed, count):
        number = self.truth.count + count
        wait_until(lambda: max(self.posts(), default=0) >= number or feed.check_running())

    def check_posts(self, first):
        """The table has exactly the posts from `first` on, as of its newest one."""
        posts = self.posts()
        settled = [number for number in posts if number < posts[-1] - 12]
        self.assertEqual(settled, [number for number in range(first, posts[-1] - 12) if number % 3])

    def pass_posts(self, count):
        number = self.truth.count + count
        wait_until(lambda: self.truth.count >= number)

    def note(self):
        return json.loads((self.archive / "varve-feed.json").read_text())

    def test_it_repairs_a_tail_a_block_and_a_lost_archive(self):
        # The second server is never needed, so no margin for its clock brings deleted rows back.
        words = self.words("--table", "posts", "--seal-age", "1s", "--metrics", "127.0.0.1:0",
                           self.serve(self.source).url)
        feed = self.start(*words, "--keep", "30d")
        self.wait_for_posts(feed, 30)
        wait_until(lambda: len(segments(self.archive)) > 2)
        feed.stop(signal.SIGKILL)
        first = self.posts()[-1] + 1
        self.sql("delete from posts")

        def destroy_tail():
            last = [one for one in segments(self.archive) if one.stat().st_size > 256][-1]
            last.write_bytes(last.read_bytes()[:-40] + b"\x55" * 4096)

        def destroy_block():
            with segments(self.archive)[0].open("r+b") as file:
                file.seek(280)
                file.write(bytes(32))

        for fault in (destroy_tail, destroy_block, lambda: shutil.rmtree(self.archive)):
            fault()
            self.pass_posts(15)
            feed = self.start(*words)
            address = feed.wait_for(r"metrics at (\S+)metrics")[1]
            if fault is destroy_block:
                feed.wait_for("(?s)repaired the archive.*fetched")
                self.assertTrue(list(self.archive.glob("varve-damaged/*/*.bin")))
            self.wait_for_posts(feed, 15)
            wait_until(lambda: self.sql("select count(*) from varve_missed") == [0])
            wait_until(lambda at=address: "\nvarve_feed_open_gaps 0\n" in fetch(at + "metrics"))
            wait_until(lambda at=address: fetch(at + "healthz") == "ok\n")
            self.assertEqual(feed.stop(), 0, feed.output())
            self.check_posts(first)
            self.assertEqual(self.sql("select count(*) from varve_gaps"), [0])
            varve("verify", self.archive)
            self.assertEqual(list(self.directory.glob("*.before-*")), [])
            self.assertEqual(self.note()["keep_us"], 30 * 86400 * 10**6)

    def test_a_lost_archive_begins_at_its_first_start_or_warns(self):
        self.pass_posts(5)
        self.catch_up("--table", "likes", "--from", 1)
        self.sql("delete from likes")
        shutil.rmtree(self.archive)
        self.catch_up("--table", "likes")
        first = json.loads(varve("cat", self.archive, "--limit", 1).stdout)
        self.assertEqual((first["kind"], first["rkey"]), ("create", "k0"))
        self.assertEqual(self.sql("select uri from likes where uri like '%/k0'"), [])

        self.database = self.directory / "other.db"
        self.assertNotIn("lost one", self.catch_up("--table", "likes", "--keep", "all"))
        shutil.rmtree(self.directory / "other.db.archive")
        self.assertIn("warning: the new archive lacks", self.catch_up("--table", "likes"))

    def test_it_fetches_a_lost_first_segment_for_a_new_database(self):
        feed = self.start(*self.words("--table", "posts", "--seal-age", "1s", "--from", 1))
        wait_until(lambda: self.archive.exists() and len(segments(self.archive)) > 2)
        self.wait_for_posts(feed, 20)
        self.assertEqual(feed.stop(), 0, feed.output())
        segments(self.archive)[0].unlink()
        self.assertRegex(self.catch_up("--table", "posts"), "(?s)segments are missing.*fetched")
        self.assertNotIn("segments are missing", self.catch_up("--table", "posts"))
        for file in self.directory.glob("app.db*"):
            if file != self.archive:
                file.unlink()
        self.assertNotIn("varve repair", self.catch_up("--table", "posts"))
        self.check_posts(0)

    def test_it_accepts_a_gap_that_no_server_has(self):
        short = self.directory / "short"
        varve("init", "--format", "jss", short)
        for key in "abc":
            row = {"kind": "create", "did": self.truth.did, "collection": POST, "rkey": key,
                   "rev": key, "record": {"text": "1"}}
            subprocess.run([VARVE, "append", short], input=json.dumps(row), text=True, check=True)
            varve("seal", short)
        self.url = self.serve(short).url
        self.catch_up("--table", "posts", "--from", 1)
        segments(short)[0].unlink()
        with segments(self.archive)[0].open("r+b") as file:
            file.seek(275)
            file.write(bytes(8))
        self.assertIn("1 open gap", self.catch_up("--table", "posts"))
        self.assertIn(" open ", varve("gaps", self.archive).stdout)
        self.assertNotIn("open gap", self.catch_up("--table", "posts", "--accept-gaps"))
        self.assertIn(" accepted ", varve("gaps", self.archive).stdout)

    def test_it_spares_the_original_of_a_persons_repair(self):
        self.pass_posts(5)
        self.catch_up("--table", "posts", "--from", 1)
        varve("seal", self.archive)
        with segments(self.archive)[0].open("r+b") as file:
            file.seek(280)
            file.write(bytes(32))
        varve("repair", self.archive, "--yes", code=1)
        self.catch_up("--table", "posts")
        self.assertEqual(len(list(self.directory.glob("*.before-*"))), 1)

    def test_a_list_of_accounts_ends_only_by_an_option(self):
        members = self.directory / "members"
        members.write_text("did:web:nobody.example.org\n")
        for _ in range(2):  # the archive has no row
            self.catch_up("--table", "posts", "--did-file", members)
        self.assertEqual((self.posts(), self.sql("select count(*) from varve_gaps")), ([], [0]))
        self.assertIn("--all-accounts", self.catch_up("--table", "posts", code=64))

    def test_a_refused_run_changes_no_setting_and_skips_no_event(self):
        tables = ["--table", "posts", "--table", "likes"]
        self.catch_up(*tables, "--from", 1)
        self.pass_posts(5)
        before = {file: file.read_bytes() for file in self.archive.rglob("*.*")}
        self.assertIn("would go stale",
                      self.catch_up("--table", "posts", "--narrow", "--keep", "1h", code=64))
        self.assertEqual({file: file.read_bytes() for file in self.archive.rglob("*.*")}, before)
        self.catch_up(*tables)
        likes = self.sql("select cast(substr(uri, instr(uri, '/k') + 2) as integer) from likes")
        self.assertEqual(sorted(likes), list(range(max(len(likes), 5))))

    def test_it_stores_its_filter_and_retention(self):
        self.catch_up("--table", "posts", "--collection", LIKE, "--keep", "30d")
        self.assertIn(f"still records {LIKE}", self.catch_up("--table", "posts"))
        stored = self.note()
        self.assertEqual((stored["collections"], stored["keep_us"]), ([LIKE, POST], 2592 * 10**9))
        (self.archive / "varve-feed.json").unlink()
        for _ in range(2):
            self.assertRegex(self.catch_up("--table", "posts"),
                             "warning: .*keeps everything.*\n.*deleted records stay on disk")
        self.assertEqual((self.note()["collections"], self.note()["keep_us"]), ([LIKE, POST], None))
        self.assertNotIn("warning: the archive",
                         self.catch_up("--table", "posts", "--narrow", "--keep", "1d"))
        self.assertEqual(self.note()["collections"], [POST])
        self.assertEqual(varve("cat", self.archive, "--collection", OWN).stdout, "")

    def test_it_warns_of_a_filter_that_the_server_does_not_take(self):
        options = [word for n in range(99) for word in ("--collection", f"org.example.c{n}")]
        self.assertNotIn("does not take", self.catch_up("--table", "posts", *options))
        self.assertIn("more than 100 collections",
                      self.catch_up("--table", "posts", "--collection", LIKE))
        members = self.directory / "members"
        members.write_text("".join(f"did:web:u{n}.example.org\n" for n in range(10_001)))
        self.assertIn("traffic of the whole feed\n",
                      self.catch_up("--table", "posts", "--narrow", "--did-file", members))

    def test_a_lexicon_alone_chooses_its_tables(self):
        lexicon = self.directory / "status.json"
        lexicon.write_text(json.dumps({"lexicon": 1, "id": OWN, "defs": {"main": {
            "type": "record",
            "record": {"type": "object", "properties": {"text": {"type": "string"}}}}}}))
        self.pass_posts(5)
        report = json.loads(varve(*self.words("--app", lexicon, "--from", 1, "--catch-up",
                                              "--json")).stdout)
        numbers = self.sql("select cast(text as integer) from status order by 1")
        self.assertEqual(numbers, list(range(report["record"]["recorded"])))
        self.assertGreaterEqual(len(numbers), 5)
        self.assertIsNone(self.note()["keep_us"])  # a week would remove the history

    def test_it_takes_over_the_archive_of_a_recorder(self):
        varve("record", self.url, self.copy, "--from", 1, "--limit", 60)
        varve("seal", self.copy)
        varve("index", self.copy)
        before = sorted(self.copy.iterdir())
        options = ["--table", "posts", "--archive", self.copy]
        self.assertIn("--keep", self.catch_up(*options, code=64))
        self.assertEqual(sorted(self.copy.iterdir()), before)
        self.pass_posts(15)
        self.catch_up(*options, "--keep", "7d")
        varve("seal", self.copy)
        self.catch_up(*options)
        self.check_posts(0)
        self.assertFalse((self.copy / "varve-compaction.json").exists())
        self.assertEqual(len(list(self.copy.glob("varve-index/*"))), 2)
        self.assertIn('"k20"', varve("cat", self.copy, "--collection", LIKE).stdout)

    def test_it_asks_for_a_file_of_the_accounts_that_a_recorder_has_listed(self):
        varve("record", self.url, self.copy, "--from", 1, "--limit", 3, "--did", self.truth.did)
        options = ["--table", "posts", "--archive", self.copy, "--keep", "all"]
        self.assertIn("pass a --did-file that lists them", self.catch_up(*options, code=64))
        (self.directory / "accounts").write_text(self.truth.did)
        self.catch_up(*options, "--did-file", self.directory / "accounts")

    def test_a_file_that_is_no_database_has_a_remedy(self):
        self.database.write_text("oops" * 1000)
        self.assertRegex(self.catch_up("--table", "posts", code=73),
                         "not a database; .*restore it from its backup")
        self.assertEqual(self.database.read_text(), "oops" * 1000)

    def test_it_stops_for_a_person(self):
        missing = self.directory / "unmounted"
        self.catch_up("--table", "posts", "--archive", missing / "feed", code=66)
        varve("feed", self.url, "--table", "posts", "-o", missing / "app.db", code=66)
        self.catch_up("--table", "pots", code=64)
        self.catch_up(code=64)
        varve("feed", self.url, "--table", "posts", "-o", "postgresql:///app", code=64)
        self.assertFalse(missing.exists() or self.archive.exists() or self.database.exists())
        feed = self.start(*self.words("--table", "posts"))
        self.wait_for_posts(feed, 3)
        self.catch_up("--table", "posts", "--keep", "1h", code=75)
        self.assertIn("another feed keeps",
                      self.catch_up("--table", "posts", "--archive", self.copy, code=75))
        feed.stop()
        self.assertEqual(self.note()["keep_us"], 7 * 86400 * 10**6)
        self.assertIn("--reconcile",
                      self.catch_up("--table", "posts", "--containing", "1", "--keep", "1h",
                                    code=64))
        self.assertEqual(self.note()["keep_us"], 7 * 86400 * 10**6)
        self.catch_up("--table", "posts", "--containing", "1", "--reconcile")
        self.assertTrue(all("1" in str(number) for number in self.posts()))
        other = Source(self.directory / "other", "did:web:bob.example.org")
        self.addCleanup(other.close)
        wait_until(lambda: other.count > 3)
        self.url = self.serve(self.directory / "other").url
        self.assertIn("--switch-source",
                      self.catch_up("--table", "posts", "--containing", "1", code=73))


if __name__ == "__main__":
    unittest.main()
