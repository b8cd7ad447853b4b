# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the tests of `varve record` share: events, processes, a proxy and a scripted stream server.

Everything listens on loopback. The program under test is named by the variable VARVE."""

import base64
import contextlib
import ctypes
import hashlib
import json
import os
import pathlib
import re
import runpy
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse

runpy.run_path(str(pathlib.Path(__file__).resolve().parents[1] / "in_memory.py"))

VARVE = os.path.abspath(os.environ["VARVE"])
START_US = 1_783_000_000_000_000  # older than any server's look-back
PATIENCE_S = 120
PROGRAM_POLL_S = 0.15  # for a condition that starts the program each time
V2_PATH = "/xrpc/network.bsky.jetstream.subscribeEvents"
COLLECTIONS = ["app.bsky.feed.post", "app.bsky.feed.like", "app.bsky.graph.follow"]


def event(seq, text="event", start_us=START_US):
    """A line for `varve append`. Updates and deletes name the record of an earlier create."""
    row = {"seq": seq, "witnessed_at": start_us + 1000 * seq, "did": f"did:plc:u{seq % 10}"}
    kind = {17: "identity", 37: "account", 57: "sync", 41: "update", 42: "delete"}.get(seq % 100)
    body = {"did": row["did"], "seq": seq, "time": "2026-07-02T10:00:00Z"}
    rev = "3mptb" + f"{seq:08}".translate(str.maketrans("0189", "abcd"))  # a valid TID
    if kind == "sync":
        return row | {"kind": kind, "rev": rev, "record": body | {"rev": rev}}
    if kind in ("identity", "account"):
        extra = {"active": True} if kind == "account" else {"handle": "someone.example.org"}
        return row | {"kind": kind, "record": body | extra}
    created = seq - 30 if kind else seq
    row |= {"kind": kind or "create", "collection": COLLECTIONS[created % 3]}
    row |= {"rkey": f"k{created}", "rev": rev}
    if kind != "delete":
        row["record"] = {"$type": row["collection"], "text": f"{text} {seq}"}
    return row


def varve(*words, text=None, code=0):
    run = subprocess.run([VARVE, *map(str, words)], input=text, capture_output=True, text=True,
                         timeout=10 * PATIENCE_S, check=False)
    assert run.returncode == code, f"{words}: exit code {run.returncode}\n{run.stderr}"
    return run


def append(archive, first, last, *options, **how):
    if not archive.exists():
        varve("init", "--format", "jss", archive)
    lines = "".join(json.dumps(event(seq, **how)) + "\n" for seq in range(first, last + 1))
    varve("append", archive, *options, text=lines)


def rows(archive, *options):
    """The lines of the log without their places."""
    lines = varve("cat", archive, *options).stdout.splitlines()
    return [line[: line.rindex(',"at":')] for line in lines]


def last_seq(archive):
    run = subprocess.run([VARVE, "cat", "--reverse", "--limit", "1", "--payload", "none", archive],
                         capture_output=True, check=False)
    return json.loads(run.stdout)["seq"] if run.stdout else 0


def segments(archive):
    return sorted(archive.glob("seg_*.jss"))


def wait_until(condition, what="a condition", pause_s=0.05):
    deadline = time.monotonic() + PATIENCE_S
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(pause_s)
    return value


def dictionary(number):
    """A structured zstd dictionary with this id."""

    class Parameters(ctypes.Structure):
        _fields_ = [("level", ctypes.c_int), ("verbosity", ctypes.c_uint), ("id", ctypes.c_uint)]

    zstd = ctypes.CDLL("libzstd.so.1")
    zstd.ZDICT_finalizeDictionary.restype = ctypes.c_size_t
    sample = ('{"$type":"message","payload":{"$type":"network.bsky.jetstream.subscribeEvents#commit'
              '","commit":{"cid":"bafyrei","collection":"app.bsky.feed.post","did":"did:plc:u%d",'
              '"operation":"create","record":{"$type":"app.bsky.graph.follow","text":"event "},'
              '"rev":"r","rkey":"k","seq":1,"time":"2026-07-02T13:46:40.","witnessedAt":"')
    content = "".join(sample % (n % 10) for n in range(64)).encode()
    sizes = (ctypes.c_size_t * 64)(*[len(content) // 64] * 64)
    out = ctypes.create_string_buffer(len(content) + 4096)
    size = zstd.ZDICT_finalizeDictionary(
        out, ctypes.c_size_t(len(out)), content, ctypes.c_size_t(len(content)), content, sizes, 64,
        Parameters(0, 0, number))
    assert size <= len(out)
    return out.raw[:size]


class Process:
    """A run of the program in the background, with its output in a file."""

    def __init__(self, directory, *words):
        descriptor, name = tempfile.mkstemp(dir=directory, suffix=".log")
        self.log = pathlib.Path(name)
        self.child = subprocess.Popen([VARVE, *map(str, words)], stdout=descriptor,
                                      stderr=descriptor)
        os.close(descriptor)

    def output(self):
        return self.log.read_text(encoding="utf-8", errors="replace")

    def check_running(self):
        assert self.child.poll() is None, f"exit code {self.child.returncode}\n{self.output()}"

    def wait_for(self, pattern):
        return wait_until(lambda: re.search(pattern, self.output()) or self.check_running(),
                          pattern)

    def wait_for_seq(self, archive, seq):
        wait_until(lambda: last_seq(archive) >= seq or self.check_running(), f"seq {seq}",
                   PROGRAM_POLL_S)

    def stop(self, how=signal.SIGTERM):
        self.child.send_signal(how)
        return self.child.wait(PATIENCE_S)


class Listener:
    """Calls handle(socket) on a new thread for each connection."""

    def __init__(self):
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.socket.accept()[0]
                threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client):
        with client, contextlib.suppress(OSError):
            self.handle(client)

    def close(self):
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


class Proxy(Listener):
    """A fixed address for a server that restarts. `cut_after(n)` cuts the connection that carries
    the n-th byte from the server, counted from now."""

    def __init__(self, target):
        self.target = target
        self.budget = None
        self.cuts = 0
        super().__init__()

    def cut_after(self, size):
        self.budget = size

    def handle(self, client):
        with socket.create_connection(("127.0.0.1", self.target)) as server:
            threading.Thread(target=self.forward, args=(client, server), daemon=True).start()
            while data := server.recv(1 << 18):
                if (budget := self.budget) is not None:
                    self.budget = budget - len(data) if budget > len(data) else None
                    if budget <= len(data):
                        client.sendall(data[:budget])
                        self.cuts += 1
                        break
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def forward(client, server):
        with contextlib.suppress(OSError):
            while data := client.recv(1 << 16):
                server.sendall(data)
        with contextlib.suppress(OSError):
            server.shutdown(socket.SHUT_RDWR)


class Tunnel(Proxy):
    """An HTTP proxy that leads every CONNECT to one port. `requests` has their first lines."""

    def __init__(self, target):
        self.requests = []
        super().__init__(target)

    def handle(self, client):
        with client.makefile("rb") as reader:
            self.requests.append(reader.readline().decode().strip())
            while reader.readline().strip():
                pass
        client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        super().handle(client)


def self_signed(directory):
    """A TLS server context for 127.0.0.1, and the path of its certificate."""
    key, certificate = directory / "key.pem", directory / "certificate.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=mock",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                   check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context, certificate


def frame(payload, opcode=1, final=True):
    data = payload.encode() if isinstance(payload, str) else payload
    size = len(data)
    length = (bytes([size]) if size < 126 else struct.pack(">BH", 126, size) if size < 1 << 16
              else struct.pack(">BQ", 127, size))
    return bytes([opcode | (0x80 if final else 0)]) + length + data


class Peer:
    """One request to a Mock."""

    def __init__(self, client):
        self.client = client
        self.reader = client.makefile("rb")
        target = urllib.parse.urlsplit(self.reader.readline().decode().split(" ")[1])
        self.path, self.query = target.path, urllib.parse.parse_qs(target.query)
        self.headers = {}
        while line := self.reader.readline().decode().strip():
            name, value = line.split(": ", 1)
            self.headers[name.lower()] = value
        self.cursor = int(self.query["cursor"][0]) if "cursor" in self.query else None

    def refuse(self, status, error, headers=""):
        body = json.dumps({"error": error, "message": "refused by the mock"})
        self.client.sendall(
            f"HTTP/1.1 {status} No\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n"
            f"{headers}\r\n"
            f"{12:x}\r\n{body[:12]}\r\n{len(body) - 12:x}\r\n{body[12:]}\r\n0\r\n\r\n".encode())

    def accept(self, lines=()):
        key = self.headers["sec-websocket-key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        self.client.sendall(
            b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"sec-websocket-accept: " + base64.b64encode(hashlib.sha1(key.encode()).digest())
            + b"\r\n\r\n" + b"".join(map(frame, lines)))

    def send(self, lines):
        self.client.sendall(b"".join(map(frame, lines)))

    def receive(self):
        """The opcode and payload of the client's next frame, or None at the end."""
        head = self.reader.read(6)
        if len(head) < 6:
            return None
        assert head[1] & 0x80, "a client must mask its frames"
        data = self.reader.read(head[1] & 0x7F)
        return head[0] & 15, bytes(byte ^ head[2 + at % 4] for at, byte in enumerate(data))

    def stay(self):
        """Answers pings until the client leaves."""
        while message := self.receive():
            if message[0] == 9:
                self.client.sendall(frame(message[1], 10))


class Mock(Listener):
    """A stream server without an archive. `script(peer, n)` handles the n-th subscription."""

    def __init__(self, script, paths=(V2_PATH, "/subscribe"), tls=None):
        self.script, self.paths, self.peers, self.tls = script, paths, [], tls
        super().__init__()

    def handle(self, client):
        peer = Peer(self.tls.wrap_socket(client, server_side=True) if self.tls else client)
        with peer.client, peer.reader:
            if peer.path not in self.paths:
                peer.refuse(404, "NotFound")
                return
            self.peers.append(peer)
            self.script(peer, len(self.peers) - 1)


class RecordTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.source = self.directory / "source"
        self.copy = self.directory / "copy"

    def start(self, *words):
        process = Process(self.directory, *words)
        self.addCleanup(process.stop, signal.SIGKILL)
        return process

    def serve(self, archive, *options):
        server = self.start("serve", "--listen", "127.0.0.1:0", archive, *options)
        server.port = int(server.wait_for(r"http://127\.0\.0\.1:(\d+)/")[1])
        server.url = f"http://127.0.0.1:{server.port}"
        return server

    def listen(self, listener):
        self.addCleanup(listener.close)
        return listener

    def record(self, url, *options, code=0):
        """Runs `record` to its end, and returns its report with the messages under "log"."""
        run = varve("record", "--json", url, *options, self.copy, code=code)
        return json.loads(run.stdout) | {"log": run.stderr}
