# SPDX-License-Identifier: MIT OR Apache-2.0
"""Varve on two data directories that a Jetstream server (commit 9a30def) left."""

import fcntl
import json
import lzma
import os
import pathlib
import re
import socket
import struct
import subprocess
import sys
import threading
import time
import unittest

from engines import SKIPPED, VARVE, EngineTest, copy_store, flip, rows, run, varve

SAMPLES = pathlib.Path(os.environ.get("VARVE_SHARED_DIR", "../shared")) / "samples/jss"
LIVE = "backfill/live_segments"
FIRST = "seg_0000000000.jss"
MIDDLE, ACTIVE = "segments/seg_0000000005.jss", "segments/seg_000000000g.jss"
LAST_SEQ = 8128  # of the sample "clean-stop"
BOUNDS_OFFSET = 26


def replay(port, last_seq):
    """The frames of the v2 stream from its start to `last_seq`."""
    with socket.create_connection(("127.0.0.1", port), 120) as link, link.makefile("rb") as wire:
        link.sendall(b"GET /xrpc/network.bsky.jetstream.subscribeEvents?cursor=1 HTTP/1.1\r\n"
                     b"Host: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                     b"Sec-WebSocket-Version: 13\r\n"
                     b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
        while wire.readline().strip():
            pass
        frames = []
        while not frames or frames[-1]["payload"]["seq"] < last_seq:
            opcode, size = wire.read(2)
            if size >= 126:
                size = int.from_bytes(wire.read(2 if size == 126 else 8), "big")
            data = wire.read(size)
            if opcode & 15 == 1:
                frames.append(json.loads(data))
        return frames


def event_of_frame(frame):
    payload = frame["payload"]
    kind = payload["$type"].rsplit("#", 1)[1]
    return payload["seq"], payload["did"], kind, payload if kind == "commit" else payload[kind]


def event_of_row(row):
    if row["kind"] in ("identity", "account", "sync"):
        return row["seq"], row["did"], row["kind"], row["record"]
    return row["seq"], row["did"], "commit", {**row, "operation": row["kind"].split("_")[0]}


def replayable_until(data):
    """Where the server's replay stops. It passes a gap only within a sealed segment's bounds."""
    covered = None
    for path in sorted(data.glob("segments/*.jss")):
        head = path.read_bytes()[:256]
        if any(head[4:]):
            spans = [struct.unpack_from("<QQ", head, BOUNDS_OFFSET)]
        else:
            spans = [(row["seq"], row["seq"]) for row in rows("cat", path, "--payload", "none")]
        for first, last in spans:
            if covered is not None and (first > covered + 1 or last < covered):
                return covered
            covered = last
    return covered


def warnings(store):
    findings = rows("verify", store, "--json")[0]["findings"]
    return {finding["code"] for finding in findings if finding["severity"] == "warning"}


class DataDirectory(EngineTest):
    def unpack(self, name):
        run("tar", "-xf", SAMPLES / f"server-{name}.tar", "-C", self.work)
        return self.work / "data"

    def test_the_server_can_replay_a_salvaged_archive(self):
        original = self.unpack("clean-stop")
        self.assertEqual((replayable_until(original), warnings(original)), (LAST_SEQ, set()))
        damages = {"first active block": lambda data: flip(data / ACTIVE, 1000),
                   "last active block": lambda data: flip(data / ACTIVE, 17700),
                   "active segment removed": lambda data: os.unlink(data / ACTIVE),
                   "active segment emptied": lambda data: os.truncate(data / ACTIVE, 256),
                   "sealed segment removed": lambda data: os.unlink(data / MIDDLE),
                   "sealed segment cut": lambda data: os.truncate(data / MIDDLE, 3000),
                   "sealed segment emptied": lambda data: os.truncate(data / MIDDLE, 0)}
        for number, (name, damage) in enumerate(damages.items()):
            with self.subTest(name):
                data = self.work / str(number)
                copy_store(original, data)
                damage(data)
                intact = varve("cat", data, "--payload", "none", expect=None).stdout.count("\n")
                varve("salvage", data / "segments" if number % 2 else data, "--replace",
                      expect=(0, 1, 2))
                self.assertEqual(replayable_until(data), LAST_SEQ)
                self.assertEqual(warnings(data) - {"segment-gap"}, {"recorded-gap"})
                self.assertEqual(rows("verify", data, "--json")[0]["counts"]["records"], intact)

    def test_verify_warns_of_a_database_that_does_not_fit(self):
        data = self.unpack("clean-stop")
        os.truncate(data / ACTIVE, 17700)
        varve("recover", data)
        (data / "meta.pebble/CURRENT").unlink()
        for store in (data, data / "segments"):
            self.assertEqual(warnings(store), {"server-ahead", "server-database"})
        log = next(data.glob("meta.pebble/*.log"))
        flip(log, log.read_bytes().rindex(b"\x08seq/next") + 14)
        self.assertEqual(warnings(data), {"server-database"})

    def test_only_the_whole_data_directory_is_restored(self):
        data = self.unpack("clean-stop")
        whole, part = self.work / "whole", self.work / "part"
        self.assertNotIn("cannot resume", varve("backup", data, "-o", whole).stdout)
        self.assertIn("cannot resume", varve("backup", data / "segments", "-o", part).stdout)
        before = sorted(self.work.rglob("*"))
        for backup, target in ((whole, data / "segments"), (part, data / "segments"), (part, data)):
            varve("repair", target, "--restore", backup, "--yes", expect=(64,))
        self.assertEqual(sorted(self.work.rglob("*")), before)
        varve("restore", part, "-o", self.work / "segments")
        varve("repair", data, "--restore", whole, "--yes", expect=(1,))

    def run_server(self, data):
        """All that shows of a running server is its record lock."""
        lock = self.enterContext(open(data / "meta.pebble/LOCK", "r+"))
        fcntl.lockf(lock, fcntl.LOCK_EX)

    def serve(self, store):
        server = self.enterContext(subprocess.Popen(
            [VARVE, "serve", store, "--listen", "127.0.0.1:0", "--look-back", "876000"],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(server.kill)
        return next(int(found[1]) for line in server.stdout
                    if (found := re.search(r"127\.0\.0\.1:(\d+)", line)))

    def test_cat_and_a_replay_equal_what_upstreams_client_printed(self):
        data = self.unpack("clean-stop")
        with lzma.open(SAMPLES / "server-clean-stop.client.jsonl.xz") as file:
            printed = [json.loads(line) for line in file]
        logged = rows("cat", data)
        frames = replay(self.serve(data), logged[-1]["seq"])
        for events in (map(event_of_row, logged), map(event_of_frame, frames)):
            for line, (seq, did, kind, body) in zip(printed, events, strict=True):
                self.assertEqual((line["cursor"], line["did"], line["kind"]), (seq, did, kind))
                self.assertEqual(line[kind], {key: body.get(key) for key in line[kind]})
        times = {row["seq"]: row["indexed_at"] or row["witnessed_at"] for row in logged}
        self.assertEqual([line["time_us"] for line in printed],
                         [times[line["cursor"]] for line in printed])

    def test_verify_checks_both_logs_and_names_the_rest(self):
        data = self.unpack("killed-in-bootstrap")
        (data / "notes.txt").touch()
        report = rows("verify", data, "--json")[0]
        self.assertEqual(report["counts"]["records"], 8192)
        self.assertEqual(report["not_checked"],
                         ["import-rules", "imports", "meta.pebble", "notes.txt"])
        flip(data / LIVE / FIRST, 90000)
        self.assertIn(f"{LIVE}/{FIRST}", varve("verify", data, expect=(2,)).stdout)

    def test_salvage_keeps_the_layout(self):
        data = self.unpack("killed-in-bootstrap")
        before = {path.relative_to(data) for path in data.rglob("*")}
        flip(data / LIVE / FIRST, 90000)
        varve("salvage", data, "-o", self.work / "new", expect=(2,))
        varve("salvage", data, "--replace", expect=(0, 2))
        for store in (self.work / "new", data):
            self.assertLessEqual(before, {path.relative_to(store) for path in store.rglob("*")})
            self.assertEqual(rows("verify", store, "--json")[0]["counts"]["records"], 4096)

    def test_writers_refuse_in_every_folder_of_a_running_server(self):
        data = self.unpack("killed-in-bootstrap")
        address = f"http://127.0.0.1:{self.serve(data)}/"
        (self.work / "link").symlink_to(data / LIVE)
        # Segments beside segments/ would hide it, whether or not the server runs.
        varve("mirror", address, data, expect=(73,))
        varve("init", "--format", "jss", data, expect=(73,))
        self.run_server(data)
        before = sorted(data.rglob("*"))
        for folder in (data, data / "segments", data / LIVE, self.work / "link"):
            for verb in ("recover", "compact", "seal", "append"):
                varve(verb, folder, feed="", expect=(75,))
            varve("mirror", address, folder, expect=(75,))
            varve("record", address, folder, expect=(75,))
        varve("mirror", address, data / "backfill/new", expect=(75,))
        varve("salvage", data, "-o", self.work / "new", expect=(75,))
        self.assertEqual(sorted(data.rglob("*")), before)

    def test_a_live_backup_has_every_row_that_its_database_counts(self):
        data = self.unpack("killed-in-bootstrap")
        made = self.work / "made"
        varve("init", "--format", "jss", made)
        row = json.dumps({"kind": "identity", "did": "did:plc:" + "a" * 24}) + "\n"
        varve("append", made, "--block-rows", 1, "--sync", "none", feed=row * 4000)
        blocks = (made / FIRST).read_bytes()
        (data / "imports/slow-to-copy").write_bytes(b"x" * (32 << 20))
        (data / "segments" / FIRST).write_bytes(blocks[:256])
        counter = data / "meta.pebble/000002.log"
        counter.write_bytes(b"")
        stop = threading.Event()

        def ingest():  # as the server does: first the block, then its position
            at = 256
            with open(data / "segments" / FIRST, "ab", 0) as log, open(counter, "ab", 0) as count:
                while at < len(blocks) and not stop.is_set():
                    size = 8 + struct.unpack_from("<Q", blocks, at)[0]
                    at += log.write(blocks[at:at + size])
                    count.write(b".")
                    time.sleep(0.002)

        writer = threading.Thread(target=ingest)
        writer.start()
        try:
            varve("backup", data, "-o", self.work / "backup")
        finally:
            stop.set()
            writer.join()
        restored = self.work / "restored"
        varve("restore", self.work / "backup", "-o", restored)
        counted = (restored / counter.relative_to(data)).stat().st_size
        self.assertGreaterEqual(len(rows("cat", restored, "--payload", "none")), counted)
        self.assertEqual(len(rows("cat", restored / LIVE, "--payload", "none")), 4096)


if __name__ == "__main__":
    if not (SAMPLES / "server-clean-stop.tar").exists():
        print("skipped: the shared fixtures are absent")
        sys.exit(SKIPPED)
    unittest.main()
