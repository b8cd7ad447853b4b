#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Reads stores of all four formats from a real S3 server, `rclone serve s3` on loopback.

    buckets.py VARVE [unittest arguments]

Exits 77 if rclone is not installed. VARVE_TEST_BUCKET_MIB is the size of the archive in which one
DID is looked up (default 48).
"""

import base64
import contextlib
import hashlib
import hmac
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.parse

ORACLE = pathlib.Path(__file__).resolve().parent.parent / "oracle"
KEY_ID, SECRET = "AKIATESTONLY", "secret/of+this+test"
WANTED_DID = "did:plc:" + "w" * 24


class Relay:
    """Forwards connections to a port of loopback and counts the bytes that come back."""

    def __init__(self, port):
        self.port, self.sizes = port, []
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            threading.Thread(target=self.connect, args=(client,), daemon=True).start()

    def connect(self, client):
        with client, socket.create_connection(("127.0.0.1", self.port)) as server:
            threading.Thread(target=self.copy, args=(client, server, []), daemon=True).start()
            self.copy(server, client, self.sizes)

    @staticmethod
    def copy(source, target, sizes):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 18):
                sizes.append(len(data))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def presigned(endpoint, path):
    """The address of an object with a Signature Version 4 in its query."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    query = (
        "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential="
        + urllib.parse.quote(f"{KEY_ID}/{scope}", safe="")
        + f"&X-Amz-Date={now}&X-Amz-Expires=3600&X-Amz-SignedHeaders=host"
    )
    request = f"GET\n{path}\n{query}\nhost:{endpoint.split('//')[1]}\n\nhost\nUNSIGNED-PAYLOAD"
    text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    key = ("AWS4" + SECRET).encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    return f"{endpoint}{path}?{query}&X-Amz-Signature={key.hex()}"


def event_lines(blocks, block_rows):
    """About 90 stored bytes per event and a new account in each, the worst case for the blooms."""
    generator = random.Random(1)
    for block in range(blocks):
        names = generator.randbytes(12 * block_rows).hex()
        noise = base64.b64encode(generator.randbytes(66 * block_rows)).decode()
        dids = ["did:plc:" + names[24 * n : 24 * n + 24] for n in range(block_rows)]
        if block % 150 == 75:
            dids[7] = WANTED_DID
        yield "".join(
            f'{{"kind":"create","did":"{did}","collection":"app.bsky.feed.post","rkey":"k{block}",'
            f'"rev":"3mptbypluud2a","record":{{"text":"{noise[88 * n : 88 * n + 88]}"}}}}\n'
            for n, did in enumerate(dids)
        )


class Buckets(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        work = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.bucket = work / "served" / "logs"
        (cls.bucket / "all kinds+é").mkdir(parents=True)
        cls.environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("AWS_", "RCLONE_")) and not name.lower().endswith("_proxy")
        }
        for name in ("arena", "kladde", "tay", "jss"):
            out = cls.bucket / "all kinds+é" / name
            make = [sys.executable, "-B", ORACLE / f"make_{name}.py", "--out", out]
            subprocess.run(make, check=True, stdout=subprocess.DEVNULL)
        log = work / "rclone.log"
        log.touch()
        server = subprocess.Popen(
            ["rclone", "serve", "s3", work / "served", "--addr", "127.0.0.1:0"]
            + ["--auth-key", f"{KEY_ID},{SECRET}", "--config", os.devnull]
            + ["--dir-cache-time", "0s", "--log-file", log]
            # rclone hashes the whole file for the ETag of each request.
            + ["--etag-hash", "" if "VARVE_TEST_BUCKET_MIB" in os.environ else "MD5"],
            env=cls.environment,
        )
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.kill)
        while not (found := re.search(r"http://127\.0\.0\.1:(\d+)", log.read_text())):
            if server.poll() is not None:
                raise RuntimeError("rclone did not start: " + log.read_text())
            time.sleep(0.05)
        cls.relay = Relay(int(found[1]))
        cls.environment |= {
            "AWS_ENDPOINT_URL": cls.relay.url,
            "AWS_ACCESS_KEY_ID": KEY_ID,
            "AWS_SECRET_ACCESS_KEY": SECRET,
        }

    def varve(self, *words, code=0, **variables):
        done = subprocess.run(
            [VARVE, *words],
            env=self.environment | variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(done.returncode, code, f"{words}: {done.stderr}")
        for secret in (KEY_ID, SECRET, *variables.values()):
            self.assertNotIn(secret or KEY_ID, done.stdout + done.stderr)
        return done.stdout

    def expect_as_on_disk(self, verb, key, *words, code=0):
        local = self.varve(verb, self.bucket / key, *words, code=code)
        self.assertNotEqual(local, "")
        self.assertEqual(self.varve(verb, f"s3://logs/{key}", *words, code=code), local)

    def test_all_formats_read_as_on_disk(self):
        for name in ("arena", "kladde", "tay", "jss"):
            key = f"all kinds+é/{name}"
            with self.subTest(name):
                self.expect_as_on_disk("cat", key)
                self.expect_as_on_disk("state", key)
                self.expect_as_on_disk("sql", key, "--csv", "select count(*) from log")
                info = self.varve("info", "--json", f"s3://logs/{key}")
                self.assertIn(f'"format":"{name}"', info)
                for verb in ("verify", "stats", "explain", "map"):
                    self.varve(verb, f"s3://logs/{key}")
                self.varve("diff", self.bucket / key, f"s3://logs/{key}")

    def test_damage_is_found(self):
        shutil.copytree(self.bucket / "all kinds+é/jss", self.bucket / "damaged")
        segment = self.bucket / "damaged/seg_0000000000.jss"
        data = bytearray(segment.read_bytes())
        data[900] ^= 4
        segment.write_bytes(data)
        self.varve("verify", "s3://logs/damaged/", code=2)
        self.varve("verify", "s3://logs/damaged/seg_0000000000.jss", code=2)

    def test_a_backup_is_checked_against_its_catalogue(self):
        self.varve("backup", self.bucket / "all kinds+é/jss", "-o", self.bucket / "backup")
        self.varve("verify", "s3://logs/backup")
        max((self.bucket / "backup").glob("**/seg_*.jss")).unlink()
        self.varve("verify", self.bucket / "backup", code=2)
        self.varve("verify", "s3://logs/backup", code=2)

    def test_a_listing_of_several_pages(self):
        shutil.copytree(self.bucket / "all kinds+é/jss", self.bucket / "crowded")
        for number in range(1100):
            (self.bucket / f"crowded/a{number}").mkdir()
            (self.bucket / f"crowded/a{number}/note").touch()
        self.expect_as_on_disk("cat", "crowded")

    def test_refusals(self):
        store = "s3://logs/all kinds+é/jss"
        self.varve("info", store, code=77, AWS_SECRET_ACCESS_KEY="another-secret")
        self.varve("info", "s3://logs/absent", code=66)
        self.varve("info", "s3://absent/store", code=66)
        self.varve("compact", store, code=64)
        self.varve("info", store, AWS_SESSION_TOKEN="signed-with-the-rest")

    def test_a_presigned_address(self):
        shutil.copy(self.bucket / "all kinds+é/kladde", self.bucket / "heap")
        url = presigned(self.relay.url, "/logs/heap")
        self.assertEqual(self.varve("state", url), self.varve("state", self.bucket / "heap"))
        self.varve("verify", url)
        self.varve("verify", url[:-1] + "01"[url.endswith("0")], code=77)

    def test_one_did_costs_under_five_percent(self):
        size = int(os.environ.get("VARVE_TEST_BUCKET_MIB", "48")) << 20
        block_rows = 4096
        archive = self.bucket / "large"
        self.varve("init", "--format", "jss", archive)
        options = ["--block-rows", str(block_rows), "--rotation-bytes", str(size // 4)]
        append = [VARVE, "append", archive, "--sync", "none", *options]
        with subprocess.Popen(
            append, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True
        ) as writer:
            writer.stdin.writelines(event_lines(size // 80 // block_rows, block_rows))
        self.assertEqual(writer.returncode, 0)
        self.varve("seal", archive)
        stored = sum(path.stat().st_size for path in archive.glob("*.jss"))
        self.assertGreaterEqual(stored, size)
        for verb, *words in (
            ("cat", "--did", WANTED_DID),
            ("state", "--did", WANTED_DID),
            ("get", f"at://{WANTED_DID}/app.bsky.feed.post/k75"),
        ):
            self.relay.sizes.clear()
            self.expect_as_on_disk(verb, "large", *words)
            fetched = sum(self.relay.sizes)
            print(f"{verb}: {fetched:,} of {stored:,} bytes, {fetched / stored:.2%}")
            self.assertLess(fetched, stored / 20, verb)


if __name__ == "__main__":
    VARVE = os.path.abspath(sys.argv.pop(1))
    # Debian 12's rclone answers this with the help of `serve`, and exits with 0.
    if "--auth-key" not in subprocess.getoutput("rclone serve s3 --help"):
        print("skipped: there is no rclone with `serve s3` (conda-forge has one)")
        sys.exit(77)
    unittest.main()
