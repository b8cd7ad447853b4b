# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backfills from servers with their own downloads, `--history`, `--refetch`, resyncs, and what
`record` says before it costs or loses something."""

import json
import shutil
import signal
import unittest

from recording import Listener, Peer, RecordTest, varve, wait_until
from unattended_test import NOW_US, POST, Host, commit

LIKE = "app.bsky.feed.like"
IDLE = ("--idle-exit", "1s")
DAY = 86_400


def time_us(second):
    return NOW_US + (second - 20_000) * 10**6


def tid(second):
    value = time_us(second) << 10
    return "".join("234567abcdefghijklmnopqrstuvwxyz"[value >> n & 31] for n in range(60, -1, -5))


def did(account):
    return f"did:plc:u{account}"


def row(account, key, second=None, kind="create", rev=None, collection=POST):
    """A commit on the record that was created at second `key`."""
    second = key if second is None else second
    body = {} if kind == "delete" else {"record": {"text": f"{key} {kind == 'update'}"}}
    return body | {"kind": kind, "did": did(account), "collection": collection, "rkey": tid(key),
                   "rev": tid(second if rev is None else rev), "witnessed_at": time_us(second)}


def marker(account, second, kind, **body):
    return {"kind": kind, "did": did(account), "witnessed_at": time_us(second),
            "rev": body.get("rev", ""), "record": body | {"time": str(second)}}


def resync(account, second, *keys):
    return [marker(account, second, "sync", rev=tid(second))] + [
        row(account, key, second, "create_resync") for key in keys]


def download(accounts, start, keys=(-903, -902, -901), rev=-900):
    return [row(account, key, start + 100 * n, rev=rev)
            for n, account in enumerate(accounts) for key in keys]


def write(archive, rows, seal=False):
    if not archive.exists():
        varve("init", "--format", "jss", archive)
    varve("append", archive, text="".join(json.dumps(one) + "\n" for one in rows))
    if seal:
        varve("seal", archive)


def log(archive, *options):
    return [json.loads(line) for line in varve("cat", archive, *options).stdout.splitlines()]


class Network(RecordTest):
    def host(self, name, sealed, active=()):
        write(self.directory / name, sealed, seal=True)
        write(self.directory / name, active)
        return self.serve(self.directory / name)

    def check(self, *filters):
        varve("diff", "--content", self.copy, self.source, *filters)


class Backfills(Network):
    def setUp(self):
        super().setUp()
        # Each account deletes a record between the two downloads.
        deletes = [row(n, -901, 2000 + n, "delete") for n in range(8)]
        self.first = self.host("first", download(range(8), 0), [*deletes, row(1, 5000)])
        self.second = self.host("source", download(range(7, -1, -1), 3000, (-903, -902), 2010),
                                [row(1, 5000), row(2, 5001)])

    def test_waits_for_its_server_or_starts_over(self):
        urls = self.first.url, self.second.url
        self.record(*urls, "--from", 1, "--limit", 13)
        self.first.stop()
        recorder = self.start("record", *urls, self.copy, "--allow-gap")
        recorder.wait_for(f"only {self.first.url} can continue the backfill.*--switch-source")
        recorder.stop()
        self.assertEqual(len(log(self.copy)), 13)
        self.assertTrue(self.record(*urls, "--switch-source", "--limit", 2)["history_pending"])
        self.assertRegex(varve("info", self.copy).stdout, "incomplete +all")
        self.assertFalse(self.record(*urls, "--from", 1, *IDLE)["history_pending"])
        self.check()

    def test_fails_over_once_it_has_caught_up(self):
        self.record(self.first.url, "--from", 1, *IDLE)
        self.first.stop()
        self.record(self.first.url, self.second.url, "--limit", 1)
        self.check()

    def test_late_commits_with_several_records_are_no_download(self):
        rows = [row(0, 10), row(0, 10, 20, "delete"), *download(range(8), 1000), row(0, 1801)]
        self.record(self.host("one", rows[:1], rows[1:]).url, "--from", 1, "--limit", 8)
        self.record(self.host("two", rows[:1], rows[1:]).url, "--switch-source", "--limit", 19)
        self.assertEqual([one["kind"] for one in log(self.copy)], [one["kind"] for one in rows])

    def test_a_later_download_is_a_gap_that_a_refetch_avoids(self):
        self.record(self.first.url, "--from", 25, "--limit", 2)
        said = self.record(self.second.url, "--switch-source", code=66)["log"]
        self.assertRegex(said, "--refetch all.*--allow-gap")
        self.record(self.second.url, "--switch-source", "--refetch", "all", *IDLE)
        self.check()


class Histories(Network):
    def test_an_account_that_is_added_twice_gets_its_history_while_the_stream_runs(self):
        url = self.host("source", download(range(3), 0),
                        [marker(1, 900, "identity", handle="b.example.org"),
                         row(1, -901, 950, "update"), row(0, 1000)]).url
        file = self.directory / "dids"
        file.write_text(did(0))
        recorder = self.start("record", url, self.copy, "--from", 1, "--did-file", file,
                              "--history")
        recorder.wait_for_seq(self.copy, 12)
        file.write_text(f"{did(0)}\n{did(1)}")
        recorder.wait_for("fetching the history of did:plc:u1")
        write(self.source, [row(1, -902, 1100, "delete"), row(0, 1101)])
        recorder.wait_for("fetched the history")
        wait_until(lambda: varve("cat", self.copy).stdout.count("create_resync") >= 2)
        # The history can end before the two events arrive.
        wait_until(lambda: len(log(self.copy, "--did", did(0))) == 5)
        recorder.stop(signal.SIGKILL)
        self.assertEqual(len(log(self.copy, "--did", did(1), "--kind", "identity")), 1)
        self.assertEqual(log(self.copy, "--did", did(1), "--kind", "create"), [])
        write(self.source, [row(1, -903, 1200, "delete"), row(1, 1201), row(0, 1202)])
        said = self.record(url, "--did", did(0), "--limit", 1)["log"]
        self.assertNotIn("rewinding", said)
        report = self.record(url, "--did-file", file, "--history", *IDLE)
        self.assertIn("added 1 record and deleted 1", report["log"])
        self.check("--did", did(0), "--did", did(1))

    def test_a_new_archive_and_an_added_collection_get_their_history_once(self):
        url = self.host("source", [row(0, 1), row(1, 2, collection=LIKE)], [row(0, 3)]).url
        for names, restated in (([POST], 2), (["app.bsky.feed.*"], 1), ([POST, LIKE], 0)):
            report = self.record(url, "--history", *IDLE, *(f"--collection={n}" for n in names))
            self.assertEqual((report["restated"], "fetching" in report["log"]),
                             (restated, restated != 0))
        self.check()

    def test_any_later_run_finishes_an_interrupted_history(self):
        url = self.host("source", download([0], 0)).url
        self.record(url, "--did", did(0), "--history", "--limit", 1)
        self.assertIn("incomplete", varve("info", self.copy).stdout)
        self.assertEqual(self.record(url, "--did", did(0), *IDLE)["restated"], 2)
        self.assertNotIn("incomplete", varve("info", self.copy).stdout)

    def test_a_refetch_repairs_only_on_evidence(self):
        last = row(3, 1000) | {"seq": 99}
        url = self.host("source", [*download(range(3), 0), row(0, -901, 900, "delete"),
                                   marker(2, 950, "account", active=False, status="deleted")],
                        [last]).url
        kept = [row(7, 5), row(1, 990)]  # of an account, and of a commit, that the server missed
        write(self.copy, [*download([0, 2], 0), row(1, -950), *kept, last])
        self.record(url, "--refetch", "someone.example.org", code=64)
        self.assertEqual(self.record(url, "--refetch", did(0), *IDLE)["restated"], 1)
        self.assertIn("lacks 2 of the recorded", self.record(url, "--refetch", "all", *IDLE)["log"])
        write(self.source, kept)
        self.check()

    def test_a_refetch_completes_an_account_whose_resync_was_cut(self):
        rows = [row(1, 100), row(1, 200), row(0, 990)]
        self.record(self.host("first", rows, resync(1, 1000, 100)).url, "--from", 1, "--limit", 5)
        url = self.host("source", rows[:2], [row(1, 200, 300, "delete"), rows[2], row(0, 1010)]).url
        self.record(url, "--switch-source", "--limit", 2)
        self.assertIn("incomplete", varve("info", self.copy).stdout)
        self.record(url, "--refetch", "incomplete", *IDLE)
        self.assertNotIn("incomplete", varve("info", self.copy).stdout)
        self.check()

    def test_a_resync_keeps_its_kind_across_runs_and_filters(self):
        write(self.source, [row(0, 1), *resync(1, 2, -5, -4, -3), row(1, 3)])
        url = self.serve(self.source).url
        for options, rest in (([], 3), (["--kind", "create"], 2)):
            shutil.rmtree(self.copy, ignore_errors=True)
            for limit in (3, rest):
                self.record(url, "--from", 1, "--limit", limit, *options)
            self.assertEqual([one["kind"] for one in log(self.copy, "--kind", "commit")],
                             ["create", *["create_resync"] * 3, "create"])


class Keyless(Listener):
    """A stream that has lost its start, and an archive that needs a key."""

    def __init__(self, stream):
        self.stream = stream
        super().__init__()

    def handle(self, client):
        peer = Peer(client)
        with peer.reader:
            if "sec-websocket-key" not in peer.headers:
                peer.refuse(401, "invalid bearer credential")
            elif peer.cursor is not None and peer.cursor < self.stream.first:
                peer.refuse(400, "CursorTooOld")
            else:
                self.stream.replay(peer, 0)


class Messages(Network):
    def keyless(self, events, first):
        return self.listen(Keyless(self.listen(Host(events, first))))

    def test_a_start_beyond_the_end_is_reported_and_binds_no_later_run(self):
        url = self.host("source", [row(0, 1)]).url
        starts = (NOW_US // 10**6, "beyond the end"), ("+1w", "future")
        for n, (start, words) in enumerate(starts):
            shutil.rmtree(self.copy, ignore_errors=True)
            self.assertIn(words, self.record(url, "--from", start, *IDLE)["log"])
            write(self.source, [{"kind": "identity", "did": did(n)}])
            self.assertEqual(self.record(url, "--limit", 1, "--idle-exit", "1m")["recorded"], 1)

    def test_another_numbering_is_not_a_gap(self):
        events = [commit(n) for n in range(100)]
        self.record(self.keyless(events, 10).url, "--from", 10, "--limit", 90)
        url = self.keyless(events, 5000).url
        self.assertIn("--switch-source", self.record(url, "--allow-gap", code=73)["log"])
        self.assertEqual(self.record(url, "--switch-source", "--limit", 10)["gaps"], 0)
        self.assertEqual([one["rkey"] for one in log(self.copy)], [one["rkey"] for one in events])

    def test_names_the_key_before_a_loss(self):
        host = self.keyless([commit(1)], 10)
        self.record(host.url, "--from", 10, "--limit", 1)
        said = self.record(host.url, "--refetch", "all", *IDLE, code=77)["log"]
        self.assertIn("VARVE_API_KEY", said)
        self.assertIn("--history-from accounts", said)
        host.stream = self.listen(Host([commit(2)], 50, NOW_US))
        self.assertRegex(self.record(host.url, code=66)["log"], "VARVE_API_KEY.*--allow-gap")

    def test_readers_warn_of_a_table_that_the_filter_excludes(self):
        url = self.host("source", [row(0, 10)], [row(0, 20)]).url
        readers = ("export", "--to", "csv"), ("follow", "--idle-exit", 0)
        for options, advice in (("--collection", POST, "--from", 1), f"--collection {LIKE}"), (
                ("--kind", "identity"), "--kind commit"), (("--collection", "app.bsky.*"), None):
            self.record(url, *options, *IDLE)
            for verb, *more in readers:
                said = varve(verb, self.copy, "--table", "likes", *more).stderr
                if advice:
                    self.assertRegex(said, f"warning: .* excludes {LIKE}.* add {advice} ")
                else:
                    self.assertNotIn("warning", said)

    def test_states_the_retention_and_the_size_of_a_backfill(self):
        for days in (30, 20, 10, 0):
            write(self.source, [row(0, -days * DAY)], seal=True)
        url = self.serve(self.source).url
        said = self.record(url, "--from", 1, "--keep", "7d", "--limit", 1)["log"]
        self.assertRegex(said, r"(?s)older than 7 days\n.*up to [\d.]+ KiB.*will remove 7\d %")
        shutil.rmtree(self.copy)
        shutil.copytree(self.source, self.copy)
        said = self.record(url, "--keep", "6m", "--limit", 0)["log"]
        self.assertIn("warning: --keep removes the segments older than 6 minutes: now 3 of", said)

    def test_info_reports_a_backfill_until_it_is_finished(self):
        url = self.host("a", [row(n % 2, n) for n in range(20)]).url
        for name, filters, rest in (("all", (), ("--limit", 15)), ("one", ("--did", did(0)), IDLE)):
            copy = self.directory / name
            varve("record", url, copy, *filters, "--from", 1, "--limit", 5)
            self.assertRegex(varve("info", copy).stdout, "incomplete .*backfill.* seq 20")
            varve("record", url, copy, *filters, *rest)
            self.assertNotIn("backfill", varve("info", copy).stdout)

    def test_warns_that_a_long_list_fetches_the_whole_feed(self):
        file = self.directory / "dids"
        file.write_text("\n".join(map(did, range(10_001))))
        url = self.listen(Host([])).url
        self.assertIn("whole feed", self.record(url, "--did-file", file, "--limit", 0)["log"])


if __name__ == "__main__":
    unittest.main()
