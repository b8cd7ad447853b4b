# SPDX-License-Identifier: MIT OR Apache-2.0
"""The table varve_labels of `varve feed`, against a mock labeler. labeler/run has a real one."""

import json
import os
import re
import shutil
import signal
import subprocess
import unittest
import unittest.mock
import urllib.request

from evolving import TEXT, OnPostgres
from mock_labeler import SUBSCRIBE, message, stamp
from moderated import LABELER, POST, AnyLabeler, Moderated
from recording import VARVE, varve, wait_until

BLUESKY = "did:plc:ar7c4by46qjdydhdevvrndac"
NOTE = "org.example.note"


class AnyDatabase(AnyLabeler):
    def members(self, *accounts):
        path = self.directory / "members"
        path.write_text("".join(f"{account.did}\n" for account in accounts))
        return "--did-file", path

    def archived(self, archive=None):
        query = "--json", "select text from posts order by 1"
        rows = varve("sql", archive or self.archive, *query).stdout.splitlines()
        return [json.loads(row)["text"] for row in rows]

    def test_one_insert_bans_an_author_until_it_is_deleted_or_expires(self):
        self.lexicon(NOTE, {"text": TEXT})
        for account in self.ada, self.bob:
            account.put(NOTE, "a", {"text": account.did})
        app = "--app", self.lexicons, "--table", "note"
        self.feed(*app)
        ban = f"insert into varve_labels (src, uri) values ('app', '{self.bob.did}')"
        for end in "delete from varve_labels", f"update varve_labels set expires_at = {self.PAST}":
            self.db.run(ban)
            self.assertEqual(self.values("select text from active_note"), [self.ada.did])
            self.feed(*app)
            self.assertEqual(self.values("select did from authors"), [self.ada.did])
            self.db.run(end)
            self.feed(*app)
            self.assertEqual(self.values("select count(*) from active_note"), [2])
            self.assertEqual(self.values("select count(*) from authors"), [2])
        did, uri = self.bob.did, f"at://{self.bob.did}/{NOTE}/a"
        subjects = ["bob.example.org", did + " ", did + "\n", did + "\u00a0", did.upper(),
                    did + "/", uri + "/", uri + " ", uri[:-1], uri.replace(NOTE, ""),
                    f"at://{did}"]
        for mistake in (*(ban.replace(did, subject) for subject in subjects),
                        ban + "; update varve_labels set expires_at = 1900000000"):
            with self.assertRaisesRegex(Exception, "uri_is_a_did|expires_at"):
                self.db.run(mistake)

    def test_an_account_is_hidden_from_its_leaving_until_its_absence_is_fetched(self):
        eve = self.network.add_account(self.server)
        everyone = self.ada, self.bob, eve
        feed = self.start(*self.command(), *self.members(*everyone))
        feed.wait_for("connected")
        for account, keys in zip(everyone, ["a", "bc", "e"], strict=True):
            self.post(account, *keys)
        wait_until(lambda: self.columns("active_posts"))
        self.await_shown(feed, list("abce"))
        self.changes()
        self.members(self.ada)
        feed.child.send_signal(signal.SIGHUP)
        self.await_shown(feed, ["a"])
        self.assertEqual(self.changes(),
                         [("hide", self.bob.did, False), ("hide", eve.did, False)])
        self.assertEqual(self.values("select count(*) from posts"), [4])
        wait_until(lambda: self.archived() == ["a"])
        feed.stop()
        self.bob.delete(POST, "b")
        self.post(self.bob, "d")
        eve.set_status("takendown")
        self.post(self.ada, "f")
        self.feed(*self.members(self.ada))
        again, copy = self.new_database("again"), self.directory / "again.archive"
        shutil.copytree(self.archive, copy)
        self.feed(*self.members(self.ada), db=again, archive=copy)
        self.assertEqual((self.shown(again), self.archived(copy)), (list("af"), list("af")))
        for where in {}, {"db": again, "archive": copy}:
            self.feed(*self.members(*everyone), **where)
            db = where.get("db", self.db)
            self.assertEqual(self.shown(db), list("acdf"))
            self.assertEqual(self.archived(where.get("archive")), list("acdf"))
            self.assertEqual(db.rows("select uri from varve_labels union all "
                                     "select description from varve_gaps"), [])

    def test_blueskys_labeler_is_asked_about_a_history_and_not_replayed(self):
        labeler = self.add_labeler(BLUESKY)
        stranger = self.network.add_account(self.server)
        with self.network.unseen():
            uris = [self.post(self.ada, f"k{number:03}") for number in range(120)]
            self.post(self.bob, "b")
        for uri in self.bob.did, uris[0], uris[1], stranger.did:
            labeler.label(uri)
        labeler.label(uris[1], neg=True)
        for _ in range(130):  # no page has all of these
            labeler.label(uris[2], "spam")
            labeler.label(uris[3], "spam")
        options = "--history", *self.members(self.ada, self.bob)
        labeler.answers = False
        said = self.feed("--labeler", BLUESKY, *options, code=75)
        self.assertRegex(said, r"(?s)earlier labels are missed.*does not answer about the history")
        self.assertIsNone(labeler.peers[0].cursor)
        labeler.answers = True
        feed = self.start(*self.command(), *options)
        self.await_shown(feed, [f"k{number:03}" for number in range(1, 120)])
        wait_until(lambda: not self.values("select 1 from varve_label_checks"))
        self.assertEqual(max(map(len, labeler.asked())), 50)
        for uri in f"at://{stranger.did}/{POST}/x", uris[4]:
            labeler.label(uri)
        wait_until(lambda: "k004" not in self.shown())
        feed.stop()
        self.assertEqual(sorted(self.values("select uri from varve_labels")),
                         [uris[0], uris[4], self.bob.did])

        # Its replay would take hours, so a reset only moves the cursor.
        labeler.peers.clear()
        labeler.start(is_empty=True)
        self.assertIn("some labels are missed", self.feed(*options))
        self.assertEqual([peer.cursor for peer in labeler.peers], [267, None])
        self.assertEqual(self.values("select count(*) from varve_labels"), [3])

        # An old label goes only if no table has its record.
        self.db.run(f"update varve_labels set noted_at = {self.PAST};"
                    f"delete from posts where uri = '{uris[4]}'")
        self.feed(*options)
        self.assertEqual(sorted(self.values("select uri from varve_labels")),
                         [uris[0], self.bob.did])


class Sqlite(AnyDatabase, Moderated):
    PAST = 1_700_000_000_000_000

    def label_one_of_two(self):
        labeler = self.add_labeler()
        self.feed("--labeler", LABELER)
        uri = self.post(self.ada, "shown", "banned")
        labeler.label(uri)
        self.feed()
        self.assertEqual(self.shown(), ["shown"])
        return labeler, uri

    def test_nothing_malformed_lifts_a_ban(self):
        labeler, uri = self.label_one_of_two()
        lift = {"src": LABELER, "uri": uri, "val": "!takedown", "cts": stamp(), "neg": True}
        whole = message({"seq": 1, "labels": [lift]})
        for entry in [b"", whole[:-1], whole + b"\0", message({"labels": [lift]}),
                      message({"seq": 1, "labels": [lift]}, "#other"), lift | {"neg": "yes"},
                      lift | {"cts": "today"}, lift | {"src": 5}, lift | {"neg": False, "exp": 0},
                      lift | {"neg": False, "uri": f"at://{self.ada.did}//"}]:
            labeler.emit(entry)
        labeler.label(self.bob.did)
        self.assertEqual(self.feed().count("malformed"), 1)
        self.assertEqual(self.values("select uri from varve_labels order by 1"),
                         [uri, self.bob.did])
        labeler.start(is_empty=True)
        labeler.emit(whole[:-1])  # it may have been either of those labels
        self.assertRegex(self.feed(), r"(?s)reading all its labels again.*malformed")
        self.assertEqual(self.values("select count(*) from varve_labels"), [2])

    def test_only_the_option_ends_a_labeler(self):
        self.label_one_of_two()
        (self.archive / "varve-feed.json").unlink()
        self.feed()
        shutil.rmtree(self.archive)
        self.feed()
        self.assertEqual(self.shown(), ["shown"])
        self.assertIn(LABELER, (self.archive / "varve-labels.jsonl").read_text())
        self.assertIn("handle", self.feed("--labeler", "moderation.example.org", code=64))
        self.changes()
        mistyped = LABELER[:-1] + "5"
        for more in (), ("--labeler", "none"):
            said = self.feed("--labeler", mistyped, *more, code=75)
            self.assertIn(f"pass --drop-labeler {LABELER}", said)
        self.feed("--drop-labeler", mistyped, "--labeler", mistyped, code=64)
        self.feed("--drop-labeler", mistyped, "--labeler", "default")
        self.assertEqual((self.shown(), self.changes()), (["shown"], []))
        for end in ("--drop-labeler", LABELER), ("--labeler", "none"):
            self.assertIn("no longer following", self.feed(*end))
            self.assertEqual(self.changes(), [("create", "banned", False)])
            self.feed("--labeler", LABELER)
            self.assertEqual(self.changes(), [("delete", "banned", False)])

    def test_a_restored_database_gets_the_later_labels_from_the_archive(self):
        labeler, uri = self.label_one_of_two()
        self.db.run(f"vacuum into '{self.directory / 'saved.db'}'")
        labeler.label(uri, neg=True)
        labeler.label(uri.replace("banned", "shown"))
        self.feed()
        labeler.stop()
        restored = self.new_database("saved")
        self.assertIn("from the archive's copy", self.feed(db=restored, code=75))
        self.assertEqual(self.shown(restored), ["banned"])

    def test_the_copy_is_verified_backed_up_and_repaired(self):
        labeler = self.add_labeler()
        self.feed()
        self.post(self.ada, "a")  # a row shows that a backup is of this archive
        for number in range(2500):
            labeler.label(f"did:web:u{number}.example.org")
        self.feed("--labeler", LABELER)
        copy, backups = self.archive / "varve-labels.jsonl", self.directory / "backups"
        intact = copy.read_bytes()
        varve("backup", self.archive, "--into", backups)
        self.assertNotIn("damaged", self.verify())
        lines = intact.splitlines(keepends=True)
        for damaged in (b"", intact[:-1], b"".join(lines[:-1]), b"".join(lines[:1] + lines[2:]),
                        intact.replace(b"u2499", b"u2500")):
            copy.write_bytes(damaged)
            self.assertIn("the copy of the labels is damaged", self.verify())
        varve("repair", self.archive, "--backups", backups, "--yes", code=1)
        self.assertEqual(copy.read_bytes(), intact)
        copy.write_bytes(damaged)
        self.feed()
        self.assertEqual(copy.read_bytes(), intact)

        copy.write_bytes(damaged)
        labeler.stop()
        again = self.new_database("again")
        self.assertIn("only its intact part", self.feed(db=again, code=75))
        self.assertEqual(again.rows("select count(*) from varve_labels"), [(1500,)])
        labeler.start()
        self.feed(db=again)
        self.assertEqual(again.rows("select count(*) from varve_labels"), [(2500,)])

    def test_a_labeler_gets_no_key_and_is_a_stranger(self):
        labeler = self.add_labeler()
        self.enterContext(unittest.mock.patch.dict(os.environ, VARVE_API_KEY="secret"))
        untrusting = [word for word in self.command() if not str(word).endswith(f":{labeler.port}")]
        said = varve(*untrusting, "--labeler", LABELER, "--catch-up", code=75).stderr
        self.assertIn("this host is not asked", said)
        self.assertEqual(labeler.peers, [])
        self.feed()
        self.assertEqual([(peer.path, "authorization" in peer.headers) for peer in labeler.peers],
                         [(SUBSCRIBE, False)])
        self.assertFalse([one for one in self.network.directory.requests
                          if "Authorization" in one.headers])

    def test_the_lag_is_a_metric(self):
        labeler = self.add_labeler()
        labeler.stop()
        feed = self.start(*self.command(), "--labeler", LABELER, "--metrics", "127.0.0.1:0")
        address = feed.wait_for(r"at (http://[\d.:]+)")[1]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def lag():
            with direct.open(address + "/metrics") as answer:
                text = answer.read().decode()
            return float(re.search(r"(?m)^varve_feed_label_lag_seconds\S* (\S+)", text)[1])

        wait_until(lambda: lag() > 0.5)
        labeler.start()
        wait_until(lambda: lag() == 0)

    def test_a_stream_on_loopback_has_no_default_labeler(self):
        labeler = self.add_labeler(BLUESKY)
        self.assertNotIn("following", self.feed())
        self.assertEqual((labeler.peers, self.network.directory.requests), ([], []))
        self.assertFalse((self.archive / "varve-labels.jsonl").exists())

    def test_by_default_blueskys_bans_remove_no_user_of_an_application(self):
        labeler = self.add_labeler(BLUESKY)
        feed = self.start(*self.command(), "--labeler", BLUESKY)
        wait_until(lambda: labeler.subscribers)
        subjects = [f"at://{self.ada.did}/{name}/k" for name in (POST, NOTE)] + [self.ada.did]
        for uri in subjects:
            labeler.label(uri)
        wait_until(lambda: self.columns("varve_labels")
                   and self.values("select uri from varve_labels order by 1") == subjects)
        feed.stop()
        labeler.peers.clear()
        self.lexicon(NOTE, {"text": TEXT})
        # On loopback, the default is not followed, and keeps what it has.
        for more, kept in ((), subjects), (("--app", self.lexicons, "--table", "*"), subjects[:1]):
            self.feed("--drop-labeler", BLUESKY, *more)
            self.assertEqual(self.values("select uri from varve_labels order by 1"), kept)
        self.assertEqual(labeler.peers, [])

    def test_an_account_that_returns_stays_hidden_while_no_server_has_its_absence(self):
        self.feed(*self.members(self.ada, self.bob))
        self.post(self.bob, "b")
        self.feed(*self.members(self.ada, self.bob))
        self.feed(*self.members(self.ada))
        self.assertEqual(self.archived(), [])
        self.bob.delete(POST, "b")
        self.deliver()
        missed = len(self.stream.messages)
        self.post(self.ada, "a")
        self.feed(*self.members(self.ada))
        self.stream.oldest = missed
        self.assertIn("1 open gap", self.feed(*self.members(self.ada, self.bob)))
        self.assertEqual(self.shown(), ["a"])
        self.feed(*self.members(self.ada, self.bob), "--accept-gaps")
        self.assertEqual(self.shown(), ["a", "b"])


class ArchiveReaders(Moderated):
    """Labels hide one of Ada's posts, and all of Bob's."""

    ALL = ["banned", "bobs", "root", "shown"]

    def setUp(self):
        super().setUp()
        self.labeler = self.add_labeler()
        self.feed("--labeler", LABELER)
        self.root = self.post(self.ada, "root")
        reply = {"reply": {"root": {"uri": self.root}, "parent": {"uri": self.root}}}
        for account, key in (self.ada, "shown"), (self.ada, "banned"), (self.bob, "bobs"):
            account.put(POST, key, {"text": key} | reply)
        self.banned = f"at://{self.ada.did}/{POST}/banned"
        self.feed()

    def label(self, **how):
        for subject in self.banned, self.bob.did:
            self.labeler.label(subject, **how)
        self.feed()

    def keys(self, *words):
        rows = map(json.loads, varve(words[0], self.archive, *words[1:]).stdout.splitlines())
        return sorted(row.get("rkey") or row["uri"].split("/")[-1] for row in rows)

    def test_every_reader_of_live_records_omits_them(self):
        self.label()
        query = "sql", "--json", "select uri from posts"
        for words in [
            query,
            (*query, "--partial"),
            ("sql", "--json", query[2] + " order by seq limit 10"),
            ("sql", "--json", query[2] + " order by seq desc limit 10"),
            ("export", "--table", "posts", "--to", "jsonl"),
            ("state",),
            ("state", "--unordered"),
        ]:
            with self.subTest(words):
                self.assertEqual(self.keys(*words), ["root", "shown"])
                self.assertEqual(self.keys(*words, "--include-hidden"), self.ALL)
        varve("seal", self.archive)
        varve("index", self.archive)
        for condition, keys in ((f"uri = '{self.banned}'", []),
                                (f"reply_root_uri = '{self.root}'", ["shown"])):
            self.assertEqual(self.keys("sql", "--json", f"{query[2]} where {condition}"), keys)
        log = "export", "--table", "posts_log", "--to", "jsonl"
        self.assertEqual(self.keys(*log), self.ALL)
        self.assertEqual(self.keys(*log, "--active-only"), ["root", "shown"])
        record = json.loads(varve("get", self.archive, self.banned).stdout)
        self.assertEqual((record["current"], record["hidden"]), (None, True))
        self.label(neg=True)
        self.assertEqual(self.keys(*query), self.ALL)

    def test_damaged_labels_show_no_banned_record(self):
        self.label()
        copy = self.archive / "varve-labels.jsonl"
        copy.write_bytes(copy.read_bytes().replace(b"banned", b"bAnned"))
        for words in ("state",), ("sql", "select uri from posts"):
            run = varve(words[0], self.archive, *words[1:], code=2)
            self.assertIn("the copy of the labels is damaged", run.stderr)
            self.assertNotIn("banned", run.stdout)
        self.assertEqual(len(self.keys("state", "--include-hidden")), 4)
        self.feed()
        self.assertEqual(self.keys("state"), ["root", "shown"])

    def test_a_dataset_follows_labels_and_negations(self):
        def export(name, *options):
            lake = self.directory / name
            varve("export", self.archive, *options, "-o", lake)
            return self.keys("sql", "--json", "--engine", "duckdb", "--allow-read", lake,
                             f"select * from read_parquet('{lake}/*/*.parquet')")

        probe = subprocess.run([VARVE, "sql", "--engine", "duckdb", self.archive, "select 1"],
                               capture_output=True, text=True, check=False)
        if "VARVE_DUCKDB" in probe.stderr:
            self.skipTest("DuckDB's library is absent")
        posts = "--table", "posts", "--partition-by", "day"
        state = "--face", "state", "--partition-by", "collection"
        self.assertEqual(export("old", *posts), self.ALL)
        self.label()
        for words in ("old", *posts), ("new", *posts), ("state", *state):
            self.assertEqual(export(*words), ["root", "shown"])
        self.label(neg=True)
        for words in ("old", *posts), ("new", *posts), ("state", *state):
            self.assertEqual(export(*words), self.ALL)


class Postgres(OnPostgres, AnyDatabase, Moderated):
    PAST = "'2023-11-14'"

    def test_a_page_reads_only_its_own_labels_although_they_outnumber_the_rows(self):
        self.feed()
        self.db.run(f"""
            insert into posts (uri, did, seq) select 'at://did:web:u' || i || '/{POST}/k',
                   'did:web:u' || i, i from generate_series(1, 2000) i;
            insert into varve_labels (src, uri) select 'app', 'did:web:other' || i
                   from generate_series(1, 20000) i;
            create index on posts (seq); analyze""")
        plan = self.db.run("explain select * from active_posts order by seq desc limit 20")
        self.assertNotRegex(plan, "Sort|Seq Scan on (posts|varve_labels)")


if __name__ == "__main__":
    unittest.main()
