# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve record` through the faults of a long run: failover, crashes, odd events and monitoring."""

import base64
import contextlib
import hashlib
import http.client
import json
import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

from recording import PROGRAM_POLL_S, V2_PATH, VARVE, Mock, RecordTest, varve, wait_until

FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"
NOW_US = time.time_ns() // 1000
POST = "app.bsky.feed.post"


def stamp(time_us):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time_us // 10**6)) + (
        f".{time_us % 10**6:06}Z")


def commit(number, did="did:plc:ada", operation="create", rev=None, **more):
    body = {} if operation == "delete" else {"record": {"text": f"post {number}"}}
    return {"did": did, "operation": operation, "collection": POST, "rkey": f"k{number}",
            "rev": f"{rev or number:013}"} | body | more


def account(did, status):
    body = {"did": did, "active": status is None, "time": f"{status}"}
    return {"did": did, "account": body | ({"status": status} if status else {})}


class Host(Mock):
    """Replays its events by seq or time, then follows them. Event n has seq `first + n`, and comes
    `step_us` after the one before."""

    def __init__(self, events, first=1, start_us=NOW_US - 3600 * 10**6, step_us=10**6):
        self.events, self.first, self.start_us, self.step_us = events, first, start_us, step_us
        self.answers = []  # statuses for the next requests
        self.down = False
        super().__init__(self.replay, paths=[V2_PATH])

    def message(self, at):
        event = self.events[at]
        kind = "account" if "account" in event else "commit"
        return json.dumps({"$type": "message", "payload": {
            "$type": f"network.bsky.jetstream.subscribeEvents#{kind}", "seq": self.first + at,
            "time": stamp(self.start_us + at * self.step_us)} | event})

    def replay(self, peer, _):
        if self.down or self.answers:
            peer.refuse(503 if self.down else self.answers.pop(0), "Unavailable")
            return
        at = len(self.events) if peer.cursor is None else (
            peer.cursor - self.first if peer.cursor < 10**15
            else -((self.start_us - peer.cursor) // self.step_us))
        at = min(max(at, 0), len(self.events))
        peer.accept()
        pongs = threading.Thread(target=self.answer_pings, args=(peer,), daemon=True)
        pongs.start()
        while pongs.is_alive() and not self.down:
            end = len(self.events)
            peer.send(self.message(n) for n in range(at, end)
                      if self.events[n]["did"] in peer.query.get("dids", [self.events[n]["did"]]))
            at = end
            pongs.join(0.05)
        peer.client.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def answer_pings(peer):
        try:
            peer.stay()
        except (OSError, ValueError):
            return


class Unattended(RecordTest):
    def host(self, *arguments, **how):
        return self.listen(Host(*arguments, **how))

    def log(self):
        run = subprocess.run([VARVE, "cat", self.copy], capture_output=True, text=True, check=False)
        self.assertIn(run.returncode, (0, 1), run.stderr)  # a write may be incomplete
        return [json.loads(line) for line in run.stdout.splitlines()]

    def keys(self):
        return [int(row["rkey"][1:]) for row in self.log() if row["kind"] == "create"]

    def wait_for_key(self, recorder, key):
        def arrived():
            recorder.check_running()
            return (self.copy / "varve-record.json").exists() and key in self.keys()

        wait_until(arrived, f"key {key}", PROGRAM_POLL_S)

    def detail(self, name):
        return json.loads(varve("info", "--json", self.copy).stdout)["detail"].get(name, [])


class Failover(Unattended):
    def test_changes_host_and_back_without_loss_or_repeats(self):
        events = [commit(n) for n in range(300)]
        first = self.host(events, first=5000)
        second = self.host(events, first=10, start_us=first.start_us + 200 * 10**6)
        recorder = self.start("record", first.url, second.url, self.copy, "--from", "2h ago")
        self.wait_for_key(recorder, 299)
        for failing, other, last in ((first, second, 700), (second, first, 1100)):
            failing.down, other.down = True, False
            recorder.wait_for(f"trying {other.url}")
            time.sleep(0.2)  # the failing host has seen its flag
            events += [commit(n) for n in range(len(events), last)]
            self.wait_for_key(recorder, last - 1)
        self.assertEqual(recorder.stop(), 0)
        self.assertEqual(self.keys(), list(range(1100)))
        self.assertEqual([(s["first_seq"], s["last_seq"], s["source"]) for s in
                          self.detail("sources")],
                         [(5000, 5299, first.url), (5300, 5699, second.url),
                          (5700, 6099, first.url)])
        self.assertIn(f"seq 5300 to 5699 from {second.url}", varve("info", self.copy).stdout)
        events.append(commit(1100))
        self.record(first.url, "--limit", 1)
        self.assertEqual(first.peers[-1].cursor, 6099, "the seq is the cursor again")

    def test_leaves_a_stalled_host(self):
        events = [commit(n) for n in range(100)]
        stalled, working = self.host(events[:40]), self.host(events, first=900)
        report = self.record(stalled.url, working.url, "--from", 1, "--limit", 100, "--timeout",
                             "500ms")
        self.assertEqual((report["switches"], self.keys()), (1, list(range(100))))

    def test_leaves_a_host_that_stays_behind(self):
        events = [commit(n) for n in range(3600)]
        slow, current = self.host(events[:1], step_us=1000), self.host(events, step_us=1000)
        recorder = self.start("record", slow.url, current.url, self.copy, "--from", 1, "--timeout",
                              "500ms")
        wait_until(lambda: slow.events.append(events[len(slow.events)])
                   or "s behind" in recorder.output(), "the change")
        self.wait_for_key(recorder, 3599)
        self.assertEqual(self.keys(), list(range(3600)))

    def test_another_host_needs_switch_source_and_resurrects_nothing(self):
        events = [commit(n) for n in range(50)] + [commit(45, operation="delete", rev=50)]
        self.record(self.host(events).url, "--from", 1, "--limit", 51)
        varve("compact", self.copy)
        other = self.host(events + [commit(n) for n in range(51, 60)], first=20)
        self.assertIn("--switch-source", self.record(other.url, code=73)["log"])
        self.record(other.url, "--switch-source", "--limit", 9)
        self.assertEqual(self.keys(), [n for n in range(60) if n not in (45, 50)])

    def test_rewinds_further_when_the_first_host_lagged(self):
        events = [commit(n) for n in range(2000)]
        self.record(self.host(events[:1000], start_us=NOW_US - 3000 * 10**6).url, "--from", 1,
                    "--limit", 1000)
        self.record(self.host(events).url, "--switch-source", "--limit", 1000)
        self.assertEqual(self.keys(), list(range(2000)))

    def fail_over_without_revisions(self, events, recorded, lag_us=0):
        """Checks that the archive then has the state of all the events."""
        events = [event | {"rev": ""} for event in events]
        first = self.host(events[:recorded], start_us=NOW_US - 3600 * 10**6 + lag_us)
        self.record(first.url, "--from", 1, "--limit", recorded)
        varve("compact", self.copy)
        other = self.host([*events, commit(9999, "did:plc:bob")], first=5000)
        recorder = self.start("record", other.url, self.copy, "--switch-source")
        self.wait_for_key(recorder, 9999)
        expected = {event["rkey"]: event.get("record") for event in other.events}
        state = map(json.loads, varve("state", self.copy).stdout.splitlines())
        self.assertEqual({row["rkey"]: row["record"] for row in state},
                         {key: record for key, record in expected.items() if record})

    def test_a_rewind_without_revisions_ends_in_the_state_of_the_stream(self):
        on, off = (commit(1, operation="update", record={"text": text}) for text in ("on", "off"))
        recorded = [commit(0), commit(1), commit(2), commit(2, operation="delete"), commit(3),
                    commit(3, operation="delete"), off, on]
        later = [off, on, commit(3), commit(2), commit(2, operation="delete")]
        self.fail_over_without_revisions(recorded + later, len(recorded))

    def test_an_update_without_a_revision_does_not_show_that_a_rewind_was_long_enough(self):
        events = [commit(n) for n in range(1000)]
        events[1::10] = [commit(0, operation="update")] * 100
        self.fail_over_without_revisions(events, 300, lag_us=300_500_000)

    def test_a_host_that_begins_later_leaves_a_recorded_gap(self):
        self.record(self.host([commit(n) for n in range(10)]).url, "--from", 1, "--limit", 10)
        late = self.host([commit(n) for n in range(90, 99)], start_us=NOW_US - 600 * 10**6)
        self.record(late.url, "--switch-source", code=66)
        self.assertEqual(self.detail("gaps"), [])
        self.record(late.url, "--switch-source", "--allow-gap", "--limit", 9)
        self.assertEqual(len(self.detail("gaps")), 1)
        self.assertEqual(self.keys(), [*range(10), *range(90, 99)])

    def test_servers_with_an_archive_and_higher_seqs(self):
        def server(name, events, first, late_us):
            lines = Host(events, first, NOW_US - 3600 * 10**6 + late_us, 1000)
            self.addCleanup(lines.close)
            varve("init", "--format", "jss", self.directory / name)
            varve("append", self.directory / name,
                  text="\n".join(map(lines.message, range(len(events)))) + "\n")
            varve("seal", self.directory / name)
            return self.serve(self.directory / name).url

        events = [commit(n) for n in range(60)]
        self.record(server("a", events, 1, 0), "--from", 1, "--limit", 30)
        self.record(server("b", events, 1001, 10**6), "--allow-gap", code=73)
        late = server("c", events[50:], 9001, 200 * 10**6)
        self.record(late, "--switch-source", code=66)
        self.record(late, "--switch-source", "--allow-gap", "--limit", 10)
        self.assertEqual(self.keys(), [*range(30), *range(50, 60)])


class OneHost(Unattended):
    def test_continues_after_a_crash_that_reused_seqs_but_not_after_a_rebuild(self):
        host = self.host([commit(n) for n in range(120)])
        self.record(host.url, "--from", 1, "--limit", 120)
        recorded = host.events
        host.events = recorded[::-1]
        self.record(host.url, code=73)
        host.events = recorded[:100] + [commit(120)] + recorded[:99:-1] + [commit(121)]
        self.record(host.url, "--limit", 2)
        self.assertEqual(self.keys(), list(range(122)))

    def test_a_crash_that_reorders_accounts_resurrects_nothing(self):
        ada = [commit(1), commit(1, operation="delete", rev=2)]
        bob = [commit(n, "did:plc:bob") for n in range(3, 300)]
        host = self.host([commit(0), *ada, *bob])
        self.record(host.url, "--from", 1, "--limit", 300)
        varve("compact", self.copy)
        host.events = [commit(0), *bob, *ada, commit(300)]
        host.start_us += 1000 * 10**6
        self.record(host.url, "--limit", 1)
        self.assertEqual(self.keys(), [0, *range(3, 301)])

    def test_a_timestamp_import_changes_nothing(self):
        host = self.host([commit(n) for n in range(20)])
        self.record(host.url, "--from", 1, "--limit", 10)
        host.events[9] |= {"time": "2022-01-02T03:04:05.000000Z"}
        self.record(host.url, "--limit", 10)
        self.assertEqual([row["seq"] for row in self.log()], list(range(1, 21)))

    def test_retries_any_answer_of_a_host_that_has_worked_in_an_earlier_run(self):
        host = self.host([commit(n) for n in range(2)])
        self.record(host.url, "--from", 1, "--limit", 1)
        host.answers = [401, 200, 404, 404, 302]
        recorder = self.start("record", host.url, self.copy)
        self.wait_for_key(recorder, 1)
        self.assertRegex(recorder.output(), "warning: .*401.*check the key")

    def test_fetches_what_a_legacy_stream_jumped_over(self):
        log = [{"did": "did:plc:ada", "time_us": NOW_US - (3000 - 10 * n) * 10**6, "kind": "commit",
                "commit": commit(n)} for n in range(300)]

        def script(peer, number):
            due = [event for event in log if event["time_us"] >= peer.cursor]
            peer.accept(map(json.dumps, due if number else due[:100] + log[250:260]))
            peer.stay()

        url = self.listen(Mock(script, paths=["/subscribe"])).url
        self.record(url, "--from", log[0]["time_us"], "--limit", 110)
        self.record(url, "--limit", 190)
        self.assertEqual(sorted(self.keys()), list(range(300)))

    def test_small_jumps_of_a_flapping_legacy_stream_do_not_add_up(self):
        log = [{"did": "did:plc:ada", "time_us": NOW_US - (3000 - n) * 10**6, "kind": "commit",
                "commit": commit(n)} for n in range(300)]

        def script(peer, number):
            due = [event for event in log if event["time_us"] >= peer.cursor]
            live = [log[99 + 20 * number]] if number < 6 else []
            peer.accept(map(json.dumps, due[: 100 if number == 0 else 5] + live if live else due))
            if not live:
                peer.stay()

        url = self.listen(Mock(script, paths=["/subscribe"])).url
        self.record(url, "--from", log[0]["time_us"], "--limit", 300)
        self.assertEqual(sorted(self.keys()), list(range(300)))

    def test_a_quiet_filter_outlives_its_cursor_across_a_restart(self):
        host = self.host([commit(0)], start_us=NOW_US - 3 * 86400 * 10**6)
        options = ("--did", "did:plc:ada", "--timeout", "1s")
        self.record(host.url, "--from", 1, "--idle-exit", "3s", *options)
        host.step_us = time.time_ns() // 1000 - host.start_us
        host.events.append(commit(1))
        host.script = lambda peer, n: (peer.refuse(400, "CursorTooOld") if peer.cursor < 10**15
                                       else host.replay(peer, n))
        self.assertEqual(self.record(host.url, "--limit", 1, *options)["gaps"], 0)
        self.assertEqual(self.keys(), [0, 1])

    def test_a_server_that_ignores_the_cursor_leaves_no_silent_gap(self):
        host = self.host([commit(n) for n in range(30)])
        self.record(host.url, "--from", 1, "--limit", 10)
        host.script = lambda peer, _: (peer.accept(map(host.message, range(20, 30))), peer.stay())
        self.assertIn("seq 11 to 20", self.record(host.url, code=66)["log"])
        self.record(host.url, "--allow-gap", "--limit", 10)
        self.assertIn("11 to 20", varve("verify", self.copy).stdout)

    def test_warns_when_the_source_begins_after_from(self):
        url = self.host([commit(0)], first=500).url
        self.assertIn("later than --from", self.record(url, "--from", 7, "--limit", 1)["log"])

    def test_stores_odd_records_and_sets_the_rest_aside_once(self):
        link = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"
        literal = b"\xa1\x61a\xa1\x65$link\x78\x3b" + link.encode()
        cid = "b" + base64.b32encode(b"\1\x71\x12\x20" + hashlib.sha256(literal).digest()
                                     ).decode().lower().rstrip("=")
        host = self.host([commit(0, record={"a": 1.5}), commit(1, record={"a": {"$link": "?"}}),
                          commit(2, record={"a": {"$link": link}}, cid=cid),
                          *[commit(n, cid=link) for n in range(3, 153)]])
        for rejected in (150, 0):
            report = self.record(host.url, "--from", 1, "--idle-exit", "2s",
                                 code=2 if rejected else 0)
            self.assertEqual(report["rejected"], rejected)
        stored = varve("cat", "--payload", "hex", self.copy).stdout
        for payload in ("a16161fb3ff8000000000000", "a16161a165246c696e6b613f", literal.hex()):
            self.assertIn(payload, stored)
        saved = self.copy / "varve-record-rejected.jsonl"
        host.events.append(commit(5, operation="delete", rev=200))
        self.record(host.url, "--limit", 1)
        varve("compact", self.copy)
        self.assertEqual(len(saved.read_text().splitlines()), 149)
        self.assertNotIn('"post 5"', saved.read_text())
        host.events.append(commit(201) | {"time": stamp(time.time_ns() // 1000)})
        self.record(host.url, "--limit", 1, "--keep", "10m")
        self.assertEqual(saved.read_text(), "")

    def test_compacts_while_it_records(self):
        host = self.host([commit(0), commit(1, "did:plc:bob"), commit(2, "did:plc:bob", cid="b")])
        recorder = self.start("record", host.url, self.copy, "--from", 1, "--compact-every", "1s")
        self.wait_for_key(recorder, 1)
        host.events += [account("did:plc:bob", "deleted"), commit(4)]
        saved = self.copy / "varve-record-rejected.jsonl"
        wait_until(lambda: saved.read_text() == "" and self.keys() == [0, 4], "the compaction")
        self.assertEqual(recorder.stop(), 0)

    def test_warns_of_a_filter_that_drops_account_deletions(self):
        url = self.host([]).url
        for kinds, warns in ((["commit"], True), (["commit", "account"], False)):
            log = self.record(url, "--limit", 0, *(f"--kind={kind}" for kind in kinds))["log"]
            self.assertEqual("account deletions" in log, warns)

    def test_state_hides_inactive_accounts(self):
        statuses = {"a": ["deactivated"], "b": ["suspended"], "c": ["takendown"],
                    "d": ["deactivated", None], "e": ["throttled"], "f": []}
        events = [commit(1, f"did:plc:{name}") for name in statuses] + [
            account(f"did:plc:{name}", status) for name in statuses for status in statuses[name]]
        self.record(self.host(events).url, "--from", 1, "--limit", len(events))
        for options, names in ((["--include-hidden"], "abcdef"), ([], "def"),
                               (["--unordered", "--collection", POST], "def")):
            lines = varve("state", self.copy, *options).stdout.splitlines()
            self.assertEqual(sorted(json.loads(line)["did"][-1] for line in lines), list(names))

    def test_follows_a_changing_file_of_accounts(self):
        host = self.host([commit(0)])
        file = self.directory / "dids.txt"
        file.write_text("")
        varve("record", host.url, self.copy, "--did-file", file, code=64)
        file.write_text("\ufeff# ours\r\ndid:plc:ada \r\n", encoding="utf-8")
        recorder = self.start("record", host.url, self.copy, "--from", 1, "--did-file", file)
        self.wait_for_key(recorder, 0)
        file.write_text("did:plc:ada\ndid:plc:bob\n")
        host.events += [commit(1, "did:plc:bob"), commit(2), commit(3, "did:plc:eve")]
        self.wait_for_key(recorder, 2)
        recorder.child.send_signal(signal.SIGHUP)
        recorder.wait_for(r"(?s)again.*again")
        file.write_text("bob\n")
        recorder.wait_for("line 1 is not a DID")
        host.events.append(commit(4, "did:plc:bob"))
        self.wait_for_key(recorder, 4)
        self.assertEqual(self.keys(), [0, 1, 2, 4])

    def test_reports_its_health_to_probes_and_to_systemd(self):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(self.directory / "notify"))
        manager.settimeout(120)
        host = self.host([commit(0)])
        settings = {"NOTIFY_SOCKET": str(self.directory / "notify"), "WATCHDOG_USEC": "400000"}
        with unittest.mock.patch.dict(os.environ, settings):
            recorder = self.start("record", host.url, self.copy, "--metrics", "127.0.0.1:0")
        self.assertEqual([manager.recv(99) for _ in range(3)],
                         [b"READY=1", b"WATCHDOG=1", b"WATCHDOG=1"])
        port = int(recorder.wait_for(r"metrics at http://127.0.0.1:(\d+)")[1])

        def ask(method, path):
            connection = http.client.HTTPConnection("127.0.0.1", port)
            with contextlib.closing(connection):
                connection.request(method, path)
                answer = connection.getresponse()
                return answer.status, answer.read()

        wait_until(lambda: ask("GET", "/healthz") == (200, b"ok\n"), "health")
        self.assertEqual([ask("HEAD", path) for path in ("/healthz", "/metrics")], [(200, b"")] * 2)
        page = (pathlib.Path(__file__).parents[2] / "docs/guide/archive.md").read_text("utf-8")
        alerts = set(re.findall(r"varve_record_\w+", page.split("```yaml")[1]))
        self.assertEqual(len(alerts), 3)
        self.assertLessEqual(alerts, set(ask("GET", "/metrics")[1].decode().split()))
        host.down = True
        wait_until(lambda: ask("GET", "/healthz") == (503, b"not connected\n"), "the outage")


class FullDisk(Unattended):
    def test_frees_space_and_continues_ten_times(self):
        if "VARVE_SMALL_DISK" not in os.environ:
            script = pathlib.Path(__file__).parents[1] / "on-small-disk"
            run = subprocess.run([script, str(1 << 20), sys.executable, "-B", __file__, "FullDisk"],
                                 capture_output=True, text=True, check=False)
            if run.returncode == 77:
                self.skipTest(run.stderr)
            self.assertEqual(run.returncode, 0, run.stderr)
            return
        self.copy = pathlib.Path(os.environ["VARVE_SMALL_DISK"]) / "copy"
        host = self.host([])

        def produce():
            host.events += [commit(n, record={"noise": random.Random(n).randbytes(6000).hex()})
                            for n in range(len(host.events), len(host.events) + 10)]

        # Nothing has expired, so nothing is removed.
        for _ in range(20):
            produce()
        varve("record", host.url, self.copy, "--from", 1, "--limit", 10, "--keep", "7d")
        for _ in range(19):
            varve("seal", self.copy)
            full = subprocess.run([VARVE, "record", host.url, self.copy, "--limit", "10", "--keep",
                                   "7d"], capture_output=True, text=True, check=False)
            if full.returncode != 0:
                break
        self.assertEqual((full.returncode, self.keys()[0]), (74, 0), full.stderr)
        self.assertIn("free at least", full.stderr)

        # The limit is the disk's size, so only a full disk ever makes it remove a segment.
        recorder = self.start("record", host.url, self.copy, "--keep", "1M", "--timeout", "5s")
        while True:
            recorder.wait_for_seq(self.copy, len(host.events))
            if recorder.output().count("the disk was full") >= (10 if FULL else 3):
                break
            for _ in range(4):
                produce()
        self.assertEqual(recorder.stop(), 0)
        kept = self.keys()
        self.assertEqual(kept, list(range(len(host.events)))[-len(kept):])
        varve("verify", self.copy)


if __name__ == "__main__":
    unittest.main()
