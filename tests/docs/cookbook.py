#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the nginx configurations of docs/guide/share.md and examples/nginx on loopback, and copies
an archive through them. Exits 77 where nginx is absent.

    cookbook.py VARVE ROOT"""
import filecmp
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request

import pages

VARVE, ROOT = os.path.realpath(sys.argv[1]), pathlib.Path(sys.argv[2]).resolve()
# Longer than --cache-age 1, which nginx counts in whole seconds: up to two.
EXPIRED = 2.2
# So many that numbers have letters, and on both sides of the border that shards.conf names.
SEGMENTS, BORDER = 40, 5184
NGINX = """daemon off; worker_processes 1; error_log {home}/errors; pid {home}/pid; {user}
events {{ worker_connections 256; }}
http {{
  access_log off; client_body_temp_path {home}/t1; proxy_temp_path {home}/t2;
  fastcgi_temp_path {home}/t3; uwsgi_temp_path {home}/t4; scgi_temp_path {home}/t5;
{block}
}}
"""


def recipe(name):
    return (ROOT / "examples" / "nginx" / name).read_text(encoding="utf-8")


def segment_name(number):
    digits = ""
    while number:
        number, digit = divmod(number, 36)
        digits = "0123456789abcdefghijklmnopqrstuvwxyz"[digit] + digits
    return f"seg_{digits:0>10}.jss"


def make_archive(path):
    subprocess.run([sys.executable, str(ROOT / "tests" / "oracle" / "make_jss.py"), "--out",
                    str(path), "--segments", str(SEGMENTS), "--events", "40000", "--seed", "5"],
                   check=True, stdout=subprocess.DEVNULL)
    for at, segment in enumerate(sorted(path.glob("seg_*.jss"))):
        segment.rename(path / segment_name(BORDER - SEGMENTS // 2 + at))


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def expect(holds, what):
    if not holds:
        raise SystemExit(f"failed: {what}")
    print(what)


def varve(*words):
    run = subprocess.run([VARVE, *map(str, words)], capture_output=True, text=True, check=False)
    expect(run.returncode == 0, " ".join(map(str, words[:1])) + " " + run.stderr)
    return run.stdout


class Process:
    """A server, until its port answers; killed at the end."""
    running = []

    def __init__(self, words, port, log):
        with open(log, "wb") as out:
            self.process = subprocess.Popen(words, stdout=out, stderr=out)
        Process.running.append(self.process)
        self.port = port
        for _ in range(300):
            with socket.socket() as s:
                if s.connect_ex(("127.0.0.1", port)) == 0:
                    return
            time.sleep(0.05)
        raise SystemExit(f"failed: {words[0]} does not start: {log.read_text()}")


class Served(Process):
    def __init__(self, directory, log):
        port = free_port()
        super().__init__([VARVE, "serve", "--listen", f"127.0.0.1:{port}", "--cache-age", "1",
                          *(f"--allow-host={name}" for name in ("origin", "old", "new")),
                          str(directory)], port, log)

    def sent(self):
        """The bytes of segments that it has sent."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics", timeout=30) as answer:
            found = re.findall(r'^varve_http_sent_bytes_total\{endpoint=".*getSegment"\} (\d+)',
                               answer.read().decode(), re.M)
        return sum(map(int, found))


def nginx(home, configuration, hosts):
    """Starts nginx with a configuration, its addresses exchanged for those of the test."""
    home.mkdir()
    port = free_port()
    for name, server in hosts.items():
        configuration = configuration.replace(f"{name}:8480", f"127.0.0.1:{server.port}")
    configuration = re.sub(r"listen \d+", f"listen 127.0.0.1:{port}", configuration)
    configuration = configuration.replace("/var/cache/nginx/archive", str(home / "cache"))
    user = "user root;" if os.geteuid() == 0 else ""
    (home / "conf").write_text(NGINX.format(home=home, user=user, block=configuration))
    binary = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
    return Process([binary, "-p", str(home), "-c", str(home / "conf")], port, home / "out")


def same(archive, copy):
    return all(filecmp.cmp(path, copy / path.name, shallow=False)
               for path in archive.glob("seg_*.jss"))


def about(sent, wanted):
    """Heads are counted, too."""
    return wanted <= sent < wanted + 20_000


def ask(url, name, headers):
    request = urllib.request.Request(f"{url}/xrpc/network.bsky.jetstream.getSegment?name={name}",
                                     headers=headers)
    with urllib.request.urlopen(request, timeout=30) as answer:
        return answer.status, answer.headers["ETag"], answer.headers["X-Cache"], answer.read()


def check_shards(scratch, archive, origin):
    names = sorted(path.name for path in archive.glob("seg_*.jss"))
    configuration = recipe("shards.conf")
    shares = re.findall(r"--segments (\S+)", configuration)
    for share, segments in zip(("old", "new"), shares):
        varve("mirror", "--segments", segments, f"http://127.0.0.1:{origin.port}", scratch / share)
    os.remove(scratch / "new" / names[-1])  # not fetched yet: the origin stands in
    old, new = (Served(scratch / share, scratch / f"{share}.log") for share in ("old", "new"))
    front = nginx(scratch / "shards", configuration, {"origin": origin, "old": old, "new": new})
    before = origin.sent()
    varve("mirror", f"http://127.0.0.1:{front.port}", scratch / "through-shards")
    expect(same(archive, scratch / "through-shards"), "the copy through the shards is the archive")
    sizes = [(archive / name).stat().st_size for name in names]
    expect(about(old.sent(), sum(sizes[:SEGMENTS // 2])), "one machine sent the old segments")
    expect(about(new.sent(), sum(sizes[SEGMENTS // 2:-1])),
           "the other one sent what it has of the new ones")
    expect(about(origin.sent() - before, sizes[-1]),
           "the origin sent the one that nobody has")
    varve("cat", f"http://127.0.0.1:{front.port}", "--kind", "identity")


def check_cache(scratch, archive, origin):
    front = nginx(scratch / "cached", recipe("cache.conf"), {"origin": origin})
    url = f"http://127.0.0.1:{front.port}"
    size = sum(path.stat().st_size for path in archive.glob("seg_*.jss"))
    before = origin.sent()
    varve("mirror", url, scratch / "first")
    expect(about(origin.sent() - before, size), "the first client's bytes come from the origin")
    between = origin.sent()
    varve("mirror", url, scratch / "second")
    time.sleep(EXPIRED)  # now the cache asks whether it is all still the same
    varve("mirror", url, scratch / "third")
    expect(about(origin.sent() - between, 0), "the next clients' bytes come from the cache")
    name = min(path.name for path in archive.glob("seg_*.jss"))
    old = (archive / name).read_bytes()
    _, etag, _, _ = ask(url, name, {"Range": "bytes=0-99"})
    part = {"Range": "bytes=100-199", "If-Range": etag}
    ask(url, name, part)
    expect(ask(url, name, part) == (206, etag, "HIT", old[100:200]), "a part comes from the cache")
    varve("compact", archive)
    time.sleep(EXPIRED)
    status, now, _, content = ask(url, name, part)
    expect((status, content) == (200, (archive / name).read_bytes()) and now != etag,
           "behind a compaction no part of the old generation is given")
    varve("mirror", url, scratch / "third")
    expect(same(archive, scratch / "third"), "after a compaction the copy has followed")
    varve("verify", scratch / "third")


def check_tls(scratch, archive, origin):
    certificate = scratch / "fullchain.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", scratch / "key.pem",
                    "-out", certificate], check=True, capture_output=True)
    configuration = pages.block("docs/guide/share.md", "TLS", "nginx")
    front = nginx(scratch / "tls", configuration.replace("/etc/ssl/varve", str(scratch)),
                  {"127.0.0.1": origin})
    source = ("--ca-file", certificate, f"https://127.0.0.1:{front.port}")
    varve("mirror", *source, scratch / "through-tls")
    expect(same(archive, scratch / "through-tls"), "the copy through TLS is the archive")
    varve("record", "--from", 39_999, "--idle-exit", "1s", *source, scratch / "streamed")
    expect(varve("cat", scratch / "streamed").count("\n") == 2, "a stream passes the proxy")


def main():
    if shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin") is None:
        print("skipped: the recipes need nginx")
        sys.exit(77)
    scratch = pathlib.Path(tempfile.mkdtemp())
    try:
        archive = scratch / "archive"
        make_archive(archive)
        origin = Served(archive, scratch / "origin.log")
        check_shards(scratch, archive, origin)
        check_tls(scratch, archive, origin)
        check_cache(scratch, archive, origin)
    finally:
        for process in reversed(Process.running):
            process.terminate()
            process.wait()
        shutil.rmtree(scratch)


main()
