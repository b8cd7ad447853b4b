# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve record` against `varve serve` and scripted stream servers."""

import fcntl
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time
import unittest
import unittest.mock
import urllib.request

from recording import (
    PATIENCE_S,
    START_US,
    V2_PATH,
    VARVE,
    Mock,
    Proxy,
    RecordTest,
    Tunnel,
    append,
    dictionary,
    frame,
    last_seq,
    rows,
    segments,
    self_signed,
    varve,
    wait_until,
)

SAMPLES = pathlib.Path(os.environ.get("VARVE_SHARED_DIR", "")) / "samples/jss"
SMALL = ("--block-rows", "50", "--rotation-bytes", "3000")


def stream_url(server, path):
    return f"ws://127.0.0.1:{server.port}{path}"


class FromServer(RecordTest):
    def add_segments(self, *ranges):
        for first, last in ranges:
            append(self.source, first, last)
            varve("seal", self.source)

    def test_rewinds_if_its_cursor_lies_between_the_segments_of_a_restored_server(self):
        self.add_segments((1, 5), (20, 22))
        server = self.serve(self.source)
        self.record(server.url, "--from", 1, "--limit", 8)
        server.stop()
        shutil.rmtree(self.source)
        self.add_segments((1, 5), (10, 12), (30, 32))
        self.start("serve", "--listen", f"127.0.0.1:{server.port}", self.source).wait_for("http://")
        self.record(server.url, "--limit", 6, "--idle-exit", "30s")
        self.assertEqual([json.loads(row + "}")["rkey"] for row in rows(self.copy)[8:]],
                         ["k10", "k11", "k12", "k30", "k31", "k32"])

    def test_a_mirror_does_not_prune_a_segment_that_the_server_lost(self):
        self.add_segments((1, 5), (6, 10), (11, 15))
        server = self.serve(self.source)
        varve("mirror", server.url, self.copy)
        server.stop()
        segments(self.source)[1].unlink()
        salvaged = self.directory / "salvaged"
        varve("salvage", self.source, "-o", salvaged, code=2)
        self.start("serve", "--listen", f"127.0.0.1:{server.port}", salvaged).wait_for("http://")
        varve("mirror", "--prune", server.url, self.copy)
        self.assertEqual(len(rows(self.copy)), 15)

    def test_a_full_stderr_stops_neither_the_work_nor_the_exit(self):
        def start(*words):
            child = self.enterContext(subprocess.Popen([VARVE, *map(str, words)], stderr=full,
                                                       stdout=subprocess.PIPE))
            self.addCleanup(child.kill)
            return child

        unread, full = os.pipe()
        self.addCleanup(os.close, unread)
        self.addCleanup(os.close, full)
        os.write(full, bytes(fcntl.fcntl(full, fcntl.F_GETPIPE_SZ)))
        append(self.source, 1, 100)
        recorder = start("record", self.serve(self.source).url, self.copy, "--from", 1,
                         "--metrics", "127.0.0.1:0")
        wait_until(lambda: last_seq(self.copy) == 100)
        follower = start("follow", self.copy)
        follower.stdout.readline()
        recorder.terminate()
        follower.terminate()
        self.assertEqual((recorder.wait(PATIENCE_S), follower.wait(PATIENCE_S)), (0, 143))

    def test_backfills_then_follows_and_stops_on_sigterm(self):
        append(self.source, 1, 1000, *SMALL)
        recorder = self.start("record", self.serve(self.source).url, self.copy, "--from", 1)
        recorder.wait_for_seq(self.copy, 1000)
        append(self.source, 1001, 1200, *SMALL)
        recorder.wait_for_seq(self.copy, 1200)
        self.assertEqual(recorder.stop(), 0)
        self.assertIn("recorded 1,200 events, all durable", recorder.output())
        self.assertEqual(rows(self.copy), rows(self.source))
        varve("verify", self.copy)

    def test_starts_at_the_live_end_and_misses_nothing_before_its_first_row(self):
        append(self.source, 1, 10)
        url = self.serve(self.source).url
        recorder = self.start("record", url, self.copy)
        recorder.wait_for("live end")
        recorder.stop(signal.SIGKILL)
        append(self.source, 11, 20, start_us=time.time_ns() // 1000 - 11_000)
        self.record(url, "--limit", 10)
        self.assertEqual(rows(self.copy), rows(self.source)[10:])

    def test_starts_at_a_seq_or_time_in_a_sealed_or_the_active_segment(self):
        append(self.source, 1, 900, *SMALL)
        varve("seal", self.source)
        append(self.source, 901, 1000)
        server = self.serve(self.source)
        for url in (server.url, stream_url(server, "/subscribe")):
            for first in (333, 960):
                for start in (first, f"{START_US + 1000 * first}us"):
                    with self.subTest(url=url, start=start):
                        shutil.rmtree(self.copy, ignore_errors=True)
                        wanted = rows(self.source, "--seq", f"{first}..950" if first < 950
                                      else f"{first}..")
                        self.record(url, "--from", start, "--limit", len(wanted))
                        self.assertEqual(rows(self.copy), wanted)

    def test_fills_from_the_archive_when_the_cursor_is_too_old(self):
        for path in (V2_PATH, "/subscribe"):
            with self.subTest(path):
                source = self.directory / f"source{len(path)}"
                shutil.rmtree(self.copy, ignore_errors=True)
                append(source, 1, 50)
                url = stream_url(self.serve(source), path)
                self.record(url, "--from", 1, "--limit", 50)
                append(source, 51, 1000, *SMALL)
                varve("seal", source)
                append(source, 1001, 1050)
                report = self.record(url, "--limit", 1000)
                self.assertEqual((report["backfilled"], report["gaps"]), (950, 0))
                self.assertEqual(rows(self.copy), rows(source))

    def test_keeps_a_filtered_copy_current(self):
        append(self.source, 1, 1000, *SMALL)
        server = self.serve(self.source)
        filters = ["--did", "did:plc:u2", "--did", "did:plc:u7", "--collection", "app.bsky.feed.*",
                   "--kind", "delete", "--kind", "identity"]
        for last in (1000, 2000):
            recorder = self.start("record", server.url, self.copy, "--from", 1, *filters)
            recorder.wait_for("connected")
            append(self.source, last + 1, last + 300)
            wanted = rows(self.source, *filters)
            recorder.wait_for_seq(self.copy, json.loads(wanted[-1] + "}")["seq"])
            self.assertEqual(recorder.stop(), 0)
            self.assertEqual(rows(self.copy), wanted)
            append(self.source, last + 301, last + 1000, *SMALL)
        self.assertIn("filters differ", self.record(server.url, "--limit", 1)["log"])

    def test_takes_filters_and_cursor_from_the_url(self):
        append(self.source, 1, 50)
        url = stream_url(self.serve(self.source), "/subscribe?wantedDids=did%3Aplc%3Au3&cursor=20")
        self.record(url, "--limit", 3)
        self.assertEqual(rows(self.copy), rows(self.source, "--did", "did:plc:u3", "--seq", "20.."))

    def test_resumes_although_compaction_dropped_its_last_row(self):
        append(self.source, 1, 12)
        url = self.serve(self.source).url
        self.record(url, "--from", 1, "--limit", 10)
        self.record(url, "--limit", 1)
        append(self.source, 13, 50)
        varve("compact", self.source)  # drops seqs 11 and 12
        self.record(url, "--limit", 38)
        self.assertEqual(rows(self.copy, "--seq", "12.."), rows(self.source, "--seq", "12.."))

    def test_refuses_a_different_or_rebuilt_source(self):
        append(self.source, 1, 500)
        self.record(self.serve(self.source).url, "--from", 1, "--limit", 500)
        before = {path.name: path.read_bytes() for path in self.copy.rglob("*.*")}
        others = {"same seqs": (1, 600, ()), "too old": (1, 2000, SMALL), "shorter": (1, 100, ()),
                  "shorter, sealed": (1, 300, SMALL), "older, higher seqs": (900, 1000, ())}
        for name, (first, last, options) in others.items():
            start_us = START_US - (100_000_000 if first > 1 else 0)
            append(self.directory / name, first, last, *options, text="other", start_us=start_us)
            url = self.serve(self.directory / name).url
            with self.subTest(name):
                report = self.record(url, "--idle-exit", "1s", code=73)
                self.assertIn("different or rebuilt", report["log"])
                self.assertEqual({p.name: p.read_bytes() for p in self.copy.rglob("*.*")}, before)

    def test_stops_at_missing_or_damaged_segments_unless_allowed(self):
        append(self.source, 1, 50)
        self.record(self.serve(self.source).url, "--from", 1, "--limit", 50)
        append(self.source, 51, 1500, *SMALL)
        files = segments(self.source)
        files[0].unlink()
        files[2].unlink()
        data = bytearray(files[3].read_bytes())
        data[400] ^= 1
        files[3].write_bytes(data)
        url = self.serve(self.source).url
        self.assertIn("seq 51 to", self.record(url, code=66)["log"])
        self.assertEqual(last_seq(self.copy), 50)
        readable = varve("cat", self.source, code=2).stdout.splitlines()
        self.assertEqual(self.record(url, "--allow-gap", "--limit", len(readable))["gaps"], 3)
        self.assertEqual(last_seq(self.copy), 1500)
        shutil.rmtree(self.copy)
        self.record(url, "--from", json.loads(rows(files[1])[0] + "}")["seq"], code=66)
        shutil.rmtree(self.copy)
        first = int.from_bytes(data[26:34], "little")
        self.assertIn("--allow-gap", self.record(url, "--from", first, code=2)["log"])

    def test_compresses_with_the_dictionary_of_each_stream(self):
        append(self.source, 1, 50)
        files = [self.directory / name for name in ("v2.dict", "v1.dict", "next.dict")]
        for file, number in zip(files, (7, 1612007021, 8), strict=True):
            file.write_bytes(dictionary(number))
        server = self.serve(self.source, *(f"--zstd-dictionary={file}" for file in files[:2]))
        for url, *options in ((server.url,), (server.url, "--compress"),
                              (stream_url(server, "/subscribe"),),
                              (server.url, f"--zstd-dictionary={files[0]}")):
            with self.subTest(url=url, options=options):
                sizes = []
                for address, *more in ((url + "?compress=false",), (url, *options)):
                    shutil.rmtree(self.copy, ignore_errors=True)
                    sizes.append(self.record(address, "--from", 1, "--limit", 50, *more))
                    self.assertEqual(rows(self.copy), rows(self.source))
                self.assertLess(sizes[1]["stream_bytes"], 0.7 * sizes[0]["stream_bytes"])
        proxy = self.listen(Proxy(server.port))
        recorder = self.start("record", proxy.url, self.copy)
        recorder.wait_for("connected")
        proxy.target = self.serve(self.source, "--zstd-dictionary", files[2]).port
        server.stop()
        append(self.source, 51, 60)
        recorder.wait_for_seq(self.copy, 60)
        self.assertNotIn("uncompressed", recorder.output())

    def test_continues_uncompressed_without_a_dictionary(self):
        append(self.source, 1, 10)
        report = self.record(self.serve(self.source).url, "--from", 1, "--limit", 10)
        self.assertEqual(rows(self.copy), rows(self.source))
        self.assertNotIn("warning", report["log"])

    def test_sends_the_key_and_never_prints_it(self):
        append(self.source, 1, 500, *SMALL)
        key = self.directory / "key"
        key.write_text("sesame\n")
        url = self.serve(self.source, "--bearer-key-file", key).url
        self.record(url, code=77)
        report = self.record(url, "--from", 1, "--limit", 500, "--api-key-file", key)
        self.assertNotIn("sesame", json.dumps(report))
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_retains_by_size_and_by_age(self):
        append(self.source, 1, 30_000)
        url = self.serve(self.source).url
        report = self.record(url, "--from", 1, "--limit", 30_000, "--keep", "100K")
        self.assertGreater(report["segments_removed"], 0)
        kept = rows(self.copy)
        self.assertEqual(kept, rows(self.source)[-len(kept):])
        self.assertLess(sum(path.stat().st_size for path in segments(self.copy)[:-1]), 100 << 10)
        recorder = self.start("record", url, self.copy, "--keep", "1d")
        wait_until(lambda: sum(path.stat().st_size > 256 for path in segments(self.copy)) == 1)
        append(self.source, 30_001, 30_010)
        recorder.wait_for_seq(self.copy, 30_010)

    def test_other_verbs_work_while_it_seals_a_slow_feed(self):
        append(self.source, 1, 1)
        url = self.serve(self.source).url
        self.record(url, "--from", 1, "--limit", 1)
        # Rows of the present, one block each, as a slow feed leaves them.
        now_us = time.time_ns() // 1000
        for archive in (self.source, self.copy):
            varve("seal", archive)
            append(archive, 2, 40, "--sync", "each", start_us=now_us)
        follower = self.start("follow", self.copy)
        second = self.directory / "second"
        chained = self.start("record", self.serve(self.copy).url, second, "--from", 1)
        chained.wait_for_seq(second, 40)
        recorder = self.start("record", url, self.copy, "--seal-age", "1s", "--metrics",
                              "127.0.0.1:0", "--progress", "json")
        wait_until(lambda: len(segments(self.copy)) == 3)
        self.assertEqual(int.from_bytes(segments(self.copy)[1].read_bytes()[14:18], "little"), 1)
        append(self.source, 41, 50, start_us=now_us)
        chained.wait_for_seq(second, 50)
        follower.wait_for('"seq":50,')
        self.assertEqual(re.findall(r'^{"seq":(\d+)', follower.output(), re.M),
                         [str(seq) for seq in range(1, 51)])
        self.assertEqual(rows(second), rows(self.source))
        self.assertNotIn("retrying", chained.output())
        self.assertIn("50", varve("sql", self.copy, "select count(*) from log").stdout)
        wait_until(lambda: len(segments(self.copy)) == 4)
        varve("compact", self.copy)
        self.assertEqual(len(rows(self.copy)), 48)
        self.assertIn("another process is recording", self.record(url, code=75)["log"])
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(recorder.wait_for(r"metrics at (\S+)")[1]) as reply:
            metrics = reply.read().decode()
        for line in ("events_total 10", "durable_total 10", "last_seq 50", "live 1"):
            self.assertIn(f"\nvarve_record_{line}\n", metrics)
        progress = recorder.wait_for(r'{.*"done_rows":10.*"lag_s":\d.*}\n')[0]
        self.assertEqual(recorder.stop(), 0)
        report = varve("record", "--json", "--limit", 0, url, self.copy).stdout
        checker = pathlib.Path(__file__).parents[1] / "cli/check_json.py"
        checked = subprocess.run([sys.executable, checker, "--pairs"], capture_output=True,
                                 input=f"progress\t{progress}record\t{report}".encode())
        self.assertIn(checked.returncode, (0, 77), checked.stderr)

    def test_refuses_bad_arguments_before_it_creates_anything(self):
        url = "http://127.0.0.1:1"
        for words in (["feed"], [url + "/subscribe?requireHello=true"], [url, "--did", "x"],
                      [url, "--keep", "100"], [url, "--keep", "1d", "--keep", "2d"],
                      [url, "--seal-age", "0s"], [url, "--from", "soon"],
                      [url, "--zstd-dictionary", __file__]):
            with self.subTest(words):
                varve("record", words[0], self.copy, *words[1:], code=64)
                self.assertFalse(self.copy.exists())
        varve("record", url, self.directory / "one.jss", code=64)
        varve("init", "--format", "tay", self.copy)
        varve("record", url, self.copy, code=73)


class FromMock(RecordTest):
    def setUp(self):
        super().setUp()
        append(self.source, 1, 50)
        self.v2 = varve("cat", "--as", "v2", self.source).stdout.splitlines()
        self.v1 = varve("cat", "--as", "v1", self.source).stdout.splitlines()
        self.unnumbered = [re.sub(r'"cursor":\d+,', "", line) for line in self.v1]

    def mock(self, *connections, **how):
        """Each connection is a function of the peer, or lines. The last one stays open."""

        def script(peer, number):
            step = connections[min(number, len(connections) - 1)]
            step(peer) if callable(step) else peer.accept(step)
            if number >= len(connections) - 1:
                peer.stay()

        return self.listen(Mock(script, **how))

    @unittest.skipUnless(SAMPLES.is_dir(), "the shared samples are absent")
    def test_relay_window_gives_the_rows_of_its_segment(self):
        for version, path in (("v1", "/subscribe"), ("v2", V2_PATH)):
            with self.subTest(version):
                shutil.rmtree(self.copy, ignore_errors=True)
                text = (SAMPLES / f"relay_window.{version}.jsonl").read_text(encoding="utf-8")
                lines = text.rstrip("\n").split("\n")
                self.assertEqual(len(lines), 152)
                # The second connection repeats everything, and the times do not ascend.
                self.record(stream_url(self.mock(lines[:66], lines), path), "--limit", 152)
                self.assertEqual(rows(self.copy), rows(SAMPLES / "relay_window.jss"))

    def test_drops_repeats_and_resumes_at_its_last_seq(self):
        mock = self.mock(self.v2[:20] + self.v2[18:30], self.v2[25:])
        self.assertEqual(self.record(mock.url, "--limit", 50)["repeated"], 7)
        self.assertEqual([peer.cursor for peer in mock.peers], [None, 30])
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_falls_back_to_a_legacy_server_and_resumes_by_time(self):
        mock = self.mock(self.unnumbered[:30], self.unnumbered[20:], paths=["/subscribe"])
        self.record(mock.url, "--limit", 30)
        self.assertEqual(self.record(mock.url, "--limit", 20)["gaps"], 0)
        self.assertEqual(mock.peers[-1].cursor, START_US + 30_000 - 60_000_000)
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_refuses_another_legacy_server(self):
        self.record(stream_url(self.mock(self.unnumbered[:30]), "/subscribe"), "--limit", 30)
        self.record(stream_url(self.mock(self.unnumbered[31:]), "/subscribe"), code=73)

    def test_stops_when_a_legacy_stream_skips_events_unless_allowed(self):
        url = stream_url(self.mock(self.v1[:10], self.v1[30:]), "/subscribe")
        self.assertIn("seq 11 to 30 are missing", self.record(url, code=66)["log"])
        self.assertEqual(self.record(url, "--allow-gap", "--limit", 20)["gaps"], 1)

    def test_stops_at_an_old_cursor_without_an_archive_unless_allowed(self):
        def later(peer):
            if peer.cursor < 10**15:
                peer.refuse(400, "CursorTooOld")
            else:
                peer.accept(self.v2[40:])

        url = self.mock(self.v2[:10], later).url
        self.assertIn("--allow-gap", self.record(url, code=66)["log"])
        self.assertEqual(self.record(url, "--allow-gap", "--limit", 10)["gaps"], 1)
        self.assertEqual(rows(self.copy), rows(self.source)[:10] + rows(self.source)[40:])

    def test_sets_invalid_events_aside_and_ignores_unknown_keys(self):
        invalid = [self.v2[1].replace("event 2", "forged"), '{"cut":', self.v2[2][:-2],
                   self.v2[3].replace('"k4"', json.dumps("k" * 300))]
        extended = self.v2[4].replace('"seq"', '"novel":[1],"seq"')
        report = self.record(self.mock([self.v2[0], *invalid, extended]).url, "--limit", 2, code=2)
        self.assertEqual(rows(self.copy), rows(self.source)[0:5:4])
        saved = (self.copy / "varve-record-rejected.jsonl").read_text(encoding="utf-8")
        self.assertEqual(saved.splitlines(), invalid)
        self.assertIn('"cid": does not match', report["log"])
        self.assertIn('unknown key "novel"', report["log"])

    def test_continues_after_any_number_of_messages_that_are_no_events(self):
        lines = [f'{{"n":{n % 150}}}' for n in range(200)] + self.v2
        self.assertEqual(self.record(self.mock(lines).url, "--limit", 50, code=2)["rejected"], 150)

    def test_joins_fragments_and_answers_pings(self):
        pongs = []

        def fragments(peer):
            peer.accept()
            text = self.v2[0]
            for byte in frame(text[:9], final=False) + frame("hello", 9):
                peer.client.sendall(bytes([byte]))
            pongs.append(peer.receive())
            peer.client.sendall(frame("", 0, False) + frame(text[9:], 0)
                                + frame(self.v2[1] + " " * 300_000))

        self.record(self.mock(fragments).url, "--limit", 2)
        self.assertEqual(pongs, [(10, b"hello")])
        self.assertEqual(rows(self.copy), rows(self.source)[:2])

    def test_reconnects_after_each_kind_of_fault(self):
        def after(seq, data):
            return lambda peer: (peer.accept(self.v2[:seq]), peer.client.sendall(data))

        def silent(peer):
            peer.accept(self.v2[:6])
            while peer.receive():
                pass

        error = '{"$type":"error","error":"ConsumerTooSlow","message":"behind"}'
        faults = {"ConsumerTooSlow: behind": after(1, frame(error)),
                  "code 1001: bye": after(2, frame(b"\x03\xe9bye", 8)),
                  "invalid WebSocket frame": after(3, frame("stray", 0)),
                  "retrying": after(4, frame(self.v2[4])[:40]),
                  "503": lambda peer: peer.refuse(503, "ServiceUnavailable"),
                  "silent": silent}
        log = self.record(self.mock(*faults.values(), self.v2).url, "--limit", 50, "--timeout",
                          "2s")["log"]
        for message in faults:
            self.assertIn(message, log)
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_backs_off_while_the_server_fails(self):
        mock = self.mock(lambda peer: peer.refuse(502, "BadGateway"))
        recorder = self.start("record", mock.url, self.copy)
        pauses = recorder.wait_for(r"(?s)in (\S+) s.*in \S+ s.*in (\S+) s").groups()
        self.assertGreater(float(pauses[1]), float(pauses[0]))
        self.assertEqual(recorder.stop(), 0)

    def test_waits_as_long_as_a_429_asks(self):
        times = []

        def script(peer):
            times.append(time.monotonic())
            if len(times) == 1:
                peer.refuse(429, "RateLimitExceeded", "Retry-After: 2\r\n")
            else:
                peer.accept(self.v2)

        self.record(self.mock(script, script).url, "--limit", 50)
        self.assertGreaterEqual(times[1] - times[0], 2)
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_checks_the_certificate_and_resumes_over_tls(self):
        context, certificate = self_signed(self.directory)
        mock = self.mock(self.v2[:20], self.v2[19:], tls=context)
        url = f"wss://127.0.0.1:{mock.port}{V2_PATH}"
        self.assertIn("certificate", varve("record", url, self.copy, code=74).stderr)
        self.assertEqual(mock.peers, [])
        self.record(url, "--limit", 50, "--ca-file", certificate)
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_tunnels_through_a_proxy(self):
        context, certificate = self_signed(self.directory)
        mock = self.mock(self.v2, tls=context)
        tunnel = self.listen(Tunnel(mock.port))
        settings = {"https_proxy": tunnel.url, "no_proxy": "", "NO_PROXY": ""}
        with unittest.mock.patch.dict(os.environ, settings):
            self.record(f"wss://127.0.0.1:{mock.port}{V2_PATH}", "--limit", 50, "--ca-file",
                        certificate)
        self.assertEqual(set(tunnel.requests), {f"CONNECT 127.0.0.1:{mock.port} HTTP/1.1"})
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_sets_the_start_of_an_oversized_message_aside(self):
        lines = [self.v2[0], self.v2[1] + " " * (33 << 20), self.v2[2]]
        self.assertIn("32 MiB", self.record(self.mock(lines).url, "--limit", 2, code=2)["log"])
        self.assertEqual((self.copy / "varve-record-rejected.jsonl").stat().st_size, 4097)
        self.assertEqual(last_seq(self.copy), 3)

    def test_filters_locally_when_the_request_is_too_long(self):
        mock = self.mock(lambda peer: peer.refuse(414, "TooLong"), self.v2)
        filters = ["--did", "did:plc:u1", "--did", "did:plc:u2"]
        self.record(mock.url, "--limit", 10, *filters)
        self.assertEqual([len(peer.query.get("dids", [])) for peer in mock.peers], [2, 0])
        self.assertEqual(rows(self.copy), rows(self.source, *filters))


if __name__ == "__main__":
    unittest.main()
