# SPDX-License-Identifier: MIT OR Apache-2.0
"""Failovers between hosts that resync accounts on their own, restored hosts, and the alerts."""

import contextlib
import json
import pathlib
import re
import shutil
import socket
import sqlite3
import subprocess
import unittest
import urllib.error
import urllib.request
from typing import Any

from recording import PATIENCE_S, Mock, Peer, Process, RecordTest, segments, varve, wait_until
from unattended_test import NOW_US, POST

ROOT = pathlib.Path(__file__).parents[2]
PROMTOOL = shutil.which("promtool") or shutil.which("promtool", path=ROOT / "build/promtool")
ADA = "did:plc:ada"
Row = dict[str, Any]


def at(second: float) -> Row:
    return {"witnessed_at": NOW_US + int((second - 20_000) * 1e6)}


def post(key: int, rev: int | None = None, kind: str = "create", did: str = ADA) -> Row:
    """A commit whose revision is its time in seconds."""
    row = {"kind": kind, "did": did, "collection": POST, "rkey": f"k{key}"}
    body = {} if kind == "delete" else {"record": {"text": f"{kind} {key}"}}
    return row | body | {"rev": f"{rev or key:013}"} | at(rev or key)


def others(end: int, first: int = 10) -> list[Row]:
    return [post(n, did=f"did:plc:u{n % 7}") for n in range(first, end, 5)]


def resync(rev: int, second: float, *keys: int) -> list[Row]:
    stamp = {"rev": f"{rev:013}"}
    return [{"kind": "sync", "did": ADA, "record": {"did": ADA} | stamp} | stamp | at(second)] + [
        post(key) | {"kind": "create_resync"} | stamp | at(second) for key in keys]


def status(second: int, active: bool) -> Row:
    body = {"active": active, "time": str(second)} | ({} if active else {"status": "deleted"})
    return {"kind": "account", "did": ADA, "record": body} | at(second)


def write(archive: pathlib.Path, rows: list[Row]) -> None:
    if not archive.exists():
        varve("init", "--format", "jss", archive)
    ordered = sorted(rows, key=lambda row: row["witnessed_at"])
    varve("append", archive, text="".join(json.dumps(row) + "\n" for row in ordered))


def ask(recorder: Process, path: str) -> str:
    url = recorder.wait_for(r"metrics at (\S+)metrics")[1] + path
    try:
        answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return f"{answer.status} {answer.read().decode()}"


class Recording(RecordTest):
    def follow(self, url: str, last: Row, *options: str) -> Process:
        """Starts a recorder, and waits until it has the row."""
        recorder: Process = self.start("record", url, self.copy, "--metrics", "127.0.0.1:0",
                                       *options)
        follower = self.start("follow", self.copy, "--allow-gap")
        text = f'"witnessed_at":{last["witnessed_at"]}'
        wait_until(lambda: text in follower.output() or recorder.check_running(), "the last row")
        return recorder

    def detail(self, name: str) -> Any:
        return json.loads(varve("info", "--json", self.copy).stdout)["detail"].get(name, [])


class Accounts(Recording):
    def begin(self, rows: list[Row]) -> str:
        """Records these rows, and those of other accounts up to second 1000."""
        rows = others(1000) + rows
        write(self.directory / "first", rows)
        url: str = self.serve(self.directory / "first").url
        self.record(url, "--from", 1, "--limit", len(rows))
        return url

    def fail_over(self, rows: list[Row]) -> Process:
        write(self.source, others(1300) + rows)
        self.url = self.serve(self.source).url
        return self.follow(self.url, others(1300)[-1], "--switch-source")

    def check(self, incomplete: bool = False) -> None:
        varve("diff", "--content", self.copy, self.source)
        self.assertEqual([one["did"] for one in self.detail("incomplete_accounts")],
                         [ADA] * incomplete)

    def test_an_older_resync_keeps_the_newer_changes(self) -> None:
        # The first host has missed the deletion of 100, and the creation of 300.
        later = [post(970), post(200, 971, "delete"), post(950, 972, "update")]
        self.begin([post(100), post(200), post(950), *later])
        varve("compact", self.copy)
        self.fail_over([post(100), post(200), *resync(950, 960, 200, 300, 950)])
        state = map(json.loads, varve("state", self.copy, "--did", ADA).stdout.splitlines())
        self.assertEqual([row["record"]["text"] for row in state],
                         ["create 300", "update 950", "create 970"])

    def test_a_newer_resync_supersedes_older_commits_and_resyncs(self) -> None:
        self.begin([post(100), *resync(970, 980, 100)])
        self.fail_over([post(950), *resync(955, 960, 100, 950), post(950, 969, "delete")])
        self.check()
        self.assertEqual(len(varve("cat", self.copy, "--did", ADA).stdout.splitlines()), 3)

    def test_a_resync_at_the_revision_of_a_recorded_commit_is_taken_whole(self) -> None:
        self.begin([post(100), post(200)])
        self.fail_over([post(100), *resync(200, 990, 100, 200)])
        self.check()

    def test_an_account_that_returned_keeps_only_its_new_records(self) -> None:
        rows = [post(950), status(960, False), status(970, True), post(980)]
        self.begin(rows)
        varve("compact", self.copy)
        self.fail_over([*rows, *resync(950, 955, 950), post(990)])
        self.check()

    def test_a_cut_resync_keeps_the_records_and_is_named_until_the_next_one(self) -> None:
        rows = [post(100), post(200), post(300), post(300, 400, "delete"), post(500)]
        url = self.begin(rows + resync(990, 1000, 100))
        report = self.record(url, "--compact-every", "1s", "--idle-exit", "1s")
        self.assertEqual(report["compactions"], 0)
        recorder = self.fail_over([*rows, post(500, 980, "delete"), post(990)])
        self.check(incomplete=True)
        self.assertIn(ADA, recorder.output())
        self.assertRegex(varve("info", self.copy).stdout, f"incomplete +{ADA}")
        self.assertIn("\nvarve_record_incomplete_accounts 1\n", ask(recorder, "metrics"))
        write(self.source, resync(1400, 1400, 100, 200, 990))
        wait_until(lambda: "\nvarve_record_incomplete_accounts 0\n" in ask(recorder, "metrics"))
        self.assertEqual(recorder.stop(), 0)
        self.check()

    def test_a_cut_resync_is_replaced_by_that_of_the_next_host(self) -> None:
        self.begin([post(100), post(200), post(300), *resync(990, 1000, 100)])
        self.fail_over(resync(990, 1001, 100, 200))
        self.check()

    def test_a_cut_resync_is_taken_again_after_an_older_one(self) -> None:
        rows = [post(100), post(200), post(300), *resync(300, 970, 100, 200, 300)]
        self.begin(rows + resync(990, 1000, 100))
        self.fail_over(rows + resync(990, 1000, 100, 200))
        self.check()

    def test_a_resync_among_live_events_can_be_cut_too(self) -> None:
        rows = [post(100), post(200), post(300)]
        self.begin(rows + resync(300, 988, 100) + resync(300, 992, 200)[1:])
        self.fail_over(rows)
        self.check(incomplete=True)

    def test_the_commit_of_a_resyncs_revision_does_not_reopen_it(self) -> None:
        rows = [post(100), post(200), post(200, 900, "delete") | at(999)]
        self.begin(rows + resync(900, 901, 100))
        self.fail_over(rows)
        self.check()

    def test_a_cut_resync_is_named_after_a_compaction(self) -> None:
        self.begin([post(100), post(200), *resync(200, 1000, 100)])
        varve("compact", self.copy)
        self.fail_over([post(100), post(200)])
        self.assertEqual(self.detail("incomplete_accounts")[0]["did"], ADA)
        run = varve("diff", "--content", "--did", ADA, self.copy, self.source, code=4)
        self.assertIn("1 row the same, 0 only in A, 1 only in B", run.stdout)

    def test_an_outage_of_the_host_does_not_end_the_search_for_repeats(self) -> None:
        self.begin([post(990)])
        late = [post(2000), post(2001), post(990) | at(2002), post(2003)]
        write(self.source, others(1005) + late)
        self.follow(self.serve(self.source).url, late[-1], "--switch-source")
        self.assertEqual(len(varve("cat", self.copy, "--did", ADA).stdout.splitlines()), 4)

    def test_finds_the_new_events_of_a_host_whose_clock_is_behind(self) -> None:
        self.begin([])
        write(self.source, [row | at(int(row["rev"]) - 200) for row in others(1020)])
        report = self.record(self.serve(self.source).url, "--switch-source", "--limit", 4)
        self.assertIn("rewinding to", report["log"])
        self.check()

    def test_a_stall_that_ends_between_two_probes_does_not_lengthen_the_rewind(self) -> None:
        self.begin([])
        write(self.source, others(1020))
        lines = varve("cat", "--as", "v2", self.source).stdout.splitlines()

        def due(peer: Peer) -> Any:
            return lines[sum(row["witnessed_at"] < peer.cursor for row in others(1020)):]

        def script(peer: Peer, number: int) -> None:
            if number == 2:
                mock.peers[0].send(due(mock.peers[0]))
            peer.accept(due(peer) if number >= 2 else [])
            peer.stay()

        mock = self.listen(Mock(script))
        report = self.record(mock.url, "--switch-source", "--limit", 4, "--threads", 1)
        self.assertEqual(report["log"].count("rewinding to"), 1)
        self.check()

    def test_a_rewind_continues_after_dropped_connections_or_says_that_it_is_stuck(self) -> None:
        self.begin([])
        write(self.source, others(1020))
        lines = varve("cat", "--as", "v2", self.source).stdout.splitlines()
        times = [row["witnessed_at"] for row in others(1020)]
        most = 1

        def script(peer: Peer, _: int) -> None:
            by_time = sum(time < peer.cursor for time in times)
            peer.accept(lines[by_time if peer.cursor >= 10**15 else peer.cursor - 1:][:most])

        mock = self.listen(Mock(script))
        recorder = self.start("record", mock.url, self.copy, "--switch-source",
                              "--metrics", "127.0.0.1:0")
        wait_until(lambda: ask(recorder, "healthz") == "503 the rewind makes no progress\n")
        self.assertIn("\nvarve_record_catching_up 1\n", ask(recorder, "metrics"))
        most = 8
        recorder.wait_for_seq(self.copy, len(lines))
        self.assertEqual(sum(peer.cursor >= 10**15 for peer in mock.peers), 1)
        self.assertIn("\nvarve_record_rewind_stuck 0\n", ask(recorder, "metrics"))
        self.check()

    def test_a_legacy_rewind_advances_although_a_connection_ends_at_the_last_row(self) -> None:
        self.begin([])
        write(self.source, others(1010))
        lines = re.sub(r'"cursor":\d+,', "", varve("cat", "--as", "v1", self.source).stdout)

        def script(peer: Peer, _: int) -> None:
            due = [one for one in lines.splitlines() if json.loads(one)["time_us"] >= peer.cursor]
            peer.accept(due[:7])

        mock = self.listen(Mock(script, paths=["/subscribe"]))
        self.follow(mock.url, others(1010)[-1], "--switch-source")
        self.assertEqual([peer.cursor for peer in mock.peers[:3]],
                         [at(second)["witnessed_at"] for second in (935, 965, 995)])


class Restores(Recording):
    def build(self, *parts: list[Row]) -> None:
        shutil.rmtree(self.source, ignore_errors=True)
        for rows in parts:
            write(self.source, rows)
            varve("seal", self.source)

    def begin(self, *parts: list[Row]) -> None:
        self.build(*parts)
        self.server = self.serve(self.source)
        self.record(self.server.url, "--from", 1, "--limit", sum(map(len, parts)))
        varve("mirror", self.server.url, self.directory / "mirror")
        self.server.stop()
        # Keeps the port from other tests until the restart. The server can still listen on it.
        held = self.listen(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", self.server.port))

    def restart(self) -> str:
        port = self.server.port
        self.start("serve", "--listen", f"127.0.0.1:{port}", self.source).wait_for("http://")
        return f"http://127.0.0.1:{port}"

    def expire_first_segment(self, max_seq: int) -> None:
        segments(self.source)[0].unlink()
        (self.source / "varve-retention.json").write_text(
            json.dumps({"schema": "varve.retention/1", "segment": 0, "max_seq": max_seq}))

    def check_has_all(self, last: Row) -> None:
        self.follow(self.restart(), last).wait_for("warning: .* a crash or a restore")
        self.assertIn(" 0 only in B",
                      varve("diff", "--content", self.copy, self.source, code=4).stdout)

    def test_a_restore_that_undoes_an_hour_is_no_gap(self) -> None:
        self.begin(others(100), [post(n) for n in range(200, 4000, 100)])
        self.build(others(100), others(5500, 5000))
        self.check_has_all(others(5500)[-1])
        run = varve("mirror", self.server.url, self.directory / "mirror", code=73)
        self.assertIn("mirror into a new directory", run.stderr)

    def test_notices_a_restore_although_the_reused_seq_was_compacted(self) -> None:
        self.begin([post(10), post(20), post(30)])
        self.build([post(10), post(40), post(50), post(50, 60, "delete"), post(70)])
        varve("compact", self.source)
        self.check_has_all(post(70))

    def test_notices_a_restore_that_sealed_a_segment_around_its_seq(self) -> None:
        self.begin([post(n) | {"seq": n} for n in (10, 30)])
        self.build([post(10) | {"seq": 10}, post(40) | {"seq": 20}, post(50) | {"seq": 50}])
        self.check_has_all(post(50))

    def test_a_mirror_notices_that_its_last_segment_grew_before_it_expired(self) -> None:
        self.begin([post(10), post(20)])
        self.build([post(10), post(20), post(30)], [post(40)])
        self.expire_first_segment(3)
        words = ("mirror", self.restart(), self.directory / "mirror")
        self.assertIn("went back", varve(*words, code=66).stderr)
        varve(*words, "--allow-gap")
        self.assertIn("record 3 is missing", varve("info", words[2]).stdout)

    def test_append_numbers_its_rows_after_an_accepted_gap(self) -> None:
        self.begin([post(10)])
        self.build([post(10), post(20), post(30), post(40)], [post(50)])
        self.expire_first_segment(4)
        self.record(self.restart(), "--allow-gap", "--did", "did:plc:bob", "--idle-exit", "100ms")
        self.assertEqual([(gap["first"], gap["last"]) for gap in self.detail("gaps")], [(2, 4)])
        write(self.copy, [post(20) | {"seq": 2}])  # a lost row can be put back
        write(self.copy, [post(60), post(70)])
        lines = varve("cat", self.copy).stdout.splitlines()
        self.assertEqual([json.loads(line)["seq"] for line in lines], [1, 2, 5, 6])

    def test_a_gap_of_another_source_does_not_delay_its_refusal(self) -> None:
        self.begin(others(60))
        self.build(others(30, 11), [post(n) | {"seq": n - 33} for n in range(40, 50)])
        (self.source / "varve-gaps.jsonl").write_text('{"first":5,"last":6}\n')
        url = self.restart()
        self.assertIn("different or rebuilt", varve("record", url, self.copy, code=73).stderr)
        self.follow(url, post(49), "--switch-source", "--allow-gap", "--timeout", "1s")

    def test_a_refetch_that_has_waited_at_the_servers_gap_is_incomplete(self) -> None:
        self.begin([post(n) for n in range(10, 80, 10)])
        self.build([post(10), post(20)])
        write(self.source, [post(30), post(60) | {"seq": 6}, post(70)])
        (self.source / "varve-gaps.jsonl").write_text('{"first":4,"last":5}\n')
        recorder = self.start("record", self.restart(), self.copy, "--refetch", "all")
        recorder.wait_for("history cannot be fetched: the server's stream has a gap")
        varve("seal", self.source)
        recorder.wait_for("fetched the history")
        self.assertEqual(recorder.stop(), 0)
        self.assertIn("added 0 records and deleted 0", recorder.output())
        self.assertIn("lacks some of its earlier events", recorder.output())

    def test_a_loss_at_the_start_is_named_once_and_only_for_its_time(self) -> None:
        self.build([post(10) | {"seq": 5}], [post(20)])
        (self.source / "varve-gaps.jsonl").write_text('{"first":1,"last":4}\n')
        self.assertIn("1 to 4", varve("cat", self.source).stderr)
        since = f"{at(15)['witnessed_at']}us"
        self.assertEqual(varve("cat", self.source, "--since", since).stderr, "")
        url = self.serve(self.source).url
        for gaps in (1, 0):
            report = self.record(url, "--from", 1, "--did", "did:plc:bob", "--idle-exit", "100ms")
            self.assertEqual(report["gaps"], gaps)
        self.assertEqual([(gap["first"], gap["last"]) for gap in self.detail("gaps")], [(1, 4)])
        metrics = ask(self.follow(url, post(20)), "metrics")
        found = re.findall(r"\nvarve_record_last_gap_timestamp_seconds (\S+)", metrics)
        self.assertGreaterEqual(float(found[0]), NOW_US // 10**6 - 1)


class ServersGap(Recording):
    """The server has the posts 10 to 3000, one every ten seconds, but has lost some of them."""

    def lose(self, first: int, last: int, lost: str) -> str:
        """`lost`: a whole "segment", or a part of a "sealed" or an "active" one."""
        self.setUp()
        posts = [post(n) | {"seq": n // 10} for n in range(10, 3001, 10)]
        parts = [posts[:first // 10 - 1], posts[first // 10 - 1:last // 10], posts[last // 10:]]
        for rows in parts if lost == "segment" else [parts[0] + parts[2]]:
            write(self.source, rows)
            if lost != "active":
                varve("seal", self.source)
        if lost == "segment":
            segments(self.source)[1].unlink()
            varve("repair", self.source, "--yes", code=1)
        else:
            gap = {"first": first // 10, "last": last // 10}
            (self.source / "varve-gaps.jsonl").write_text(json.dumps(gap) + "\n")
        url: str = self.serve(self.source).url
        return url

    def record_other(self, last: int) -> None:
        write(self.directory / "other", [post(n) for n in range(10, last + 1, 10)])
        self.record(self.serve(self.directory / "other").url, "--from", 1, "--limit", last // 10)

    def count(self, table: str) -> int:
        with contextlib.closing(sqlite3.connect(self.directory / "app.db")) as database:
            return int(database.execute(f"select count(*) from {table}").fetchone()[0])

    def gap_times(self) -> list[tuple[int, int]]:
        return [(gap["since_us"], gap["until_us"]) for gap in self.detail("gaps")]

    def test_a_switch_stops_at_it_or_lists_it(self) -> None:
        # The first gap includes the last row. The second one ends within the first rewind.
        for first, last, times in (1500, 2200, (2000, 2210)), (1960, 1970, (1950, 1980)):
            url = self.lose(first, last, "segment")
            self.record_other(2000)
            words = ("record", url, self.copy, "--switch-source", "--catch-up")
            self.assertIn("the source has lost them", varve(*words, code=66).stderr)
            varve(*words, "--allow-gap")
            self.assertEqual(self.gap_times(), [tuple(at(n)["witnessed_at"] for n in times)])
            self.assertIn(" 0 only in B",
                          varve("diff", "--content", self.copy, self.source, code=4).stdout)

    def test_a_start_within_it_lists_it(self) -> None:
        for lost in "segment", "sealed":
            for start, count in (1700, 1), (2215, 0):
                url = self.lose(1500, 2200, lost)
                self.record(url, "--from", f"{at(start)['witnessed_at']}us", "--catch-up")
                self.assertEqual(len(self.detail("gaps")), count)

    def test_a_start_within_the_active_segment_waits_for_it(self) -> None:
        url = self.lose(1500, 2200, "active")
        recorder = self.start("record", url, self.copy, "--from", f"{at(1700)['witnessed_at']}us")
        recorder.wait_for("follow a gap")
        varve("seal", self.source)
        recorder.wait_for("records 150 to 220 are missing")

    def test_a_quiet_filter_does_not_hide_it_from_a_switch(self) -> None:
        for lost in "sealed", "active":
            url = self.lose(1500, 2200, lost)
            self.record_other(2000)
            # The last row does not match this filter, so no repeat can prove the rewind.
            words = ("record", url, self.copy, "--switch-source", "--catch-up", "--kind", "delete")
            self.assertIn("are missing", varve(*words, code=66).stderr)
            varve(*words, "--allow-gap", "--timeout", "1s")
            self.assertEqual(len(self.detail("gaps")), 1)

    def test_a_feed_that_begins_with_it_gets_its_rows_from_another_server(self) -> None:
        # After a switch, a fetch includes the minute before the gap.
        for first, start, count in (1500, f"{at(1700)['witnessed_at']}us", 137), (10, "1", 300):
            url = self.lose(first, 2200, "sealed")
            write(self.directory / "other", [post(n) for n in range(10, 3001, 10)])
            other = self.serve(self.directory / "other").url
            words = ("--table", "posts", "-o", self.directory / "app.db", "--catch-up")
            varve("feed", url, *words, "--from", start)
            self.assertEqual((self.count("posts"), self.count("varve_gaps")), (80, 1))
            varve("feed", other, *words, "--switch-source")
            self.assertEqual((self.count("posts"), self.count("varve_gaps")), (count, 0))

    def test_a_refetch_that_begins_within_it_closes_no_gap(self) -> None:
        for lost in "segment", "sealed", "active":
            url = self.lose(1500, 2200, lost)
            self.record(url, "--from", 290, "--catch-up")
            gap = {"since_us": at(1800)["witnessed_at"], "until_us": at(1900)["witnessed_at"]}
            (self.copy / "varve-gaps.jsonl").write_text(json.dumps(gap | {"source": url}) + "\n")
            recorder = self.start("record", url, self.copy, "--refetch", "gaps", "--catch-up")
            if lost == "active":
                recorder.wait_for("stream has a gap")
                varve("seal", self.source)
            self.assertEqual(recorder.child.wait(PATIENCE_S), 0)
            self.assertIn("lacks some of its earlier events", recorder.output())
            self.assertEqual([one["state"] for one in self.detail("gaps")], ["open"])


class UpstreamGap(Recording):
    """The server's own recorder has missed the time between the posts 100 and 500."""

    TIMES = at(100)["witnessed_at"], at(500)["witnessed_at"]

    def setUp(self) -> None:
        super().setUp()
        write(self.source, [post(50), post(100)])
        self.url = self.serve(self.source).url

    def miss(self, state: str = "open") -> None:
        gap = {"since_us": self.TIMES[0], "until_us": self.TIMES[1], "state": state,
               "cause": "too old", "source": "https://private.example.org"}
        (self.directory / "gaps").write_text(json.dumps(gap) + "\n")
        (self.directory / "gaps").replace(self.source / "varve-gaps.jsonl")

    def gaps(self) -> list[tuple[int, int, str]]:
        self.assertNotIn("private", json.dumps(self.detail("gaps")))
        return [(gap["since_us"], gap["until_us"], gap["state"]) for gap in self.detail("gaps")]

    def test_a_connected_recorder_lists_it_once(self) -> None:
        self.record(self.url, "--from", 1, "--catch-up")
        recorder = self.start("record", self.url, self.copy)
        recorder.wait_for("connected")
        self.miss()
        write(self.source, [post(500)])
        recorder.wait_for("own source lacked them")
        self.assertEqual(recorder.stop(), 0)
        self.assertEqual(self.record(self.url, "--catch-up")["gaps"], 0)
        self.assertEqual(self.gaps(), [(*self.TIMES, "open")])

    def test_only_a_recording_that_passes_it_lists_it(self) -> None:
        self.miss()
        write(self.source, [post(500), post(600)])
        for is_sealed in False, True:
            if is_sealed:
                varve("seal", self.source)
            for start, count in ("1", 1), *((f"{at(n)['witnessed_at']}us", int(n < 500))
                                            for n in (300, 550)):
                shutil.rmtree(self.copy, ignore_errors=True)
                self.record(self.url, "--from", start, "--catch-up")
                self.assertEqual(self.gaps(), [(*self.TIMES, "open")] * count, (is_sealed, start))

    def test_it_stays_open_in_a_feed_until_the_server_has_refetched_it(self) -> None:
        self.miss()
        write(self.source, [post(500), post(600)])
        path = self.directory / "app.db"
        for gaps, posts in (1, 4), (0, 3):
            varve("feed", self.url, "--table", "posts", "-o", path, "--from", 1, "--catch-up")
            with contextlib.closing(sqlite3.connect(path)) as database:
                counts = "select (select count(*) from varve_gaps), (select count(*) from posts)"
                self.assertEqual(database.execute(counts).fetchone(), (gaps, posts))
            write(self.source, [post(50, 700 - gaps, "delete")])
            self.miss("refetched")


@unittest.skipUnless(PROMTOOL, "promtool is absent; run scripts/packages promtool")
class Alerts(RecordTest):
    def test_each_rule_of_the_manual_fires_when_it_should(self) -> None:
        page = (ROOT / "docs/guide/archive.md").read_text(encoding="utf-8")
        for number, rules in enumerate(re.findall(r"```yaml\n(.*?)```", page, re.S)):
            (self.directory / f"{number}.yaml").write_text(rules)
        # One sample per minute, and whether the alert fires at some minutes.
        cases = [
            ("Down", "healthy", "1x99 0x9 1x9 0x60", {109: False, 140: True}),
            ("Down", "healthy", "1x99", {99: False, 130: True}),
            ("LostEvents", "last_gap_timestamp_seconds", "0x99 6000x99",
             {99: False, 101: True, 170: False}),
            # The first scrape shows a gap at the start, or an old one.
            ("LostEvents", "last_gap_timestamp_seconds", "_x100 5990x99", {100: True}),
            ("LostEvents", "last_gap_timestamp_seconds", "_x100 60x99", {100: False}),
            ("KeepsOldData", "maintenance_failures_total", "0+1x300", {100: False, 200: True}),
            ("KeepsOldData", "maintenance_failures_total", "0 1x300", {200: False}),
            ("IncompleteAccounts", "incomplete_accounts", "1x9 0x9 1x99", {9: False, 90: True}),
        ]
        self.assertEqual({case[0] for case in cases},
                         set(re.findall(r"alert: Recorder(\w+)", page)))
        tests = [{"interval": "1m",
                  "input_series": [{"series": f"varve_record_{metric}", "values": values}],
                  "alert_rule_test": [{"eval_time": f"{minute}m", "alertname": f"Recorder{name}",
                                       "exp_alerts": [{}] * fires}
                                      for minute, fires in when.items()]}
                 for name, metric, values, when in cases]
        file = self.directory / "tests.json"
        file.write_text(json.dumps({"rule_files": ["*.yaml"], "tests": tests}))
        run = subprocess.run([str(PROMTOOL), "test", "rules", file], capture_output=True, text=True,
                             check=False)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)


if __name__ == "__main__":
    unittest.main()
