#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve export --to clickhouse` against a server of this test's own, which fails as told: what is
tried again, what is not, where requests are cut, and that the bytes are the rows of `cat`.

    clickhouse_fake.py VARVE"""
import base64
import http.server
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import urllib.parse

ORACLE = pathlib.Path(__file__).resolve().parent.parent / "oracle"
EVENTS, PER_BLOCK = 3000, 256


class Server:
    """Accepts statements. `plan` has the replies to the next requests other than DESCRIBE:
    (status, text), optionally with headers, or None to close the connection. Later ones succeed."""

    def __init__(self, tls=None):
        self.columns = ""  # the reply to DESCRIBE
        self.login = None
        self.taken = []  # (statement, body) of the requests that were answered with 200
        self.seen = 0
        self.plan = []
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                query = urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query)["query"][0]
                outer.login = self.headers["X-ClickHouse-User"], self.headers["X-ClickHouse-Key"]
                describes = query.startswith("DESCRIBE")
                outer.seen += not describes
                if describes:
                    answer = (200, outer.columns)
                elif outer.plan:
                    answer = outer.plan.pop(0)
                else:
                    answer = (200, "0\n" if query.startswith("SELECT count()") else "")
                if answer is None:
                    self.close_connection = True
                    return
                if answer == (200, "") and not describes:
                    outer.taken.append((query, body))
                text = answer[1].encode()
                self.send_response(answer[0])
                self.send_header("Content-Length", str(len(text)))
                for name, value in answer[2:]:
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *arguments):
                pass

        self.http = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            self.http.socket = tls.wrap_socket(self.http.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.http.server_address[1]}"
        threading.Thread(target=self.http.serve_forever, daemon=True).start()

    def load(self, varve, store, *options, plan=(), env=None):
        self.taken, self.seen, self.plan = [], 0, list(plan)
        return subprocess.run([varve, "export", "--to", "clickhouse", "--url", self.url, "--table",
                               "db.events", *options, store], capture_output=True, text=True,
                              env=env, check=False)


class RowBinary:
    def __init__(self, data):
        self.data, self.at = data, 0

    def integer(self, size, signed=False):
        self.at += size
        return int.from_bytes(self.data[self.at - size:self.at], "little", signed=signed)

    def string(self):
        size = shift = 0
        while True:
            byte = self.integer(1)
            size |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                break
        self.at += size
        return self.data[self.at - size:self.at]


def header_of(reader):
    """The names and types that precede the rows."""
    count = reader.integer(1)
    texts = [reader.string().decode() for _ in range(2 * count)]
    return dict(zip(texts[:count], texts[count:]))


def rows_of(body):
    """The rows of a jss log in one request."""
    reader, rows = RowBinary(body), []
    expect(header_of(reader)["seq"] == "UInt64", "the header lacks the type of seq")
    while reader.at < len(body):
        row = [reader.integer(8), reader.integer(8, True), reader.integer(8, True)]
        row += [reader.string().decode() for _ in range(5)]
        row.append(base64.b64encode(reader.string()).decode().rstrip("="))
        row += [reader.string().decode(), reader.integer(4), reader.integer(4)]
        rows.append(row)
    return rows


def rows_of_cat(varve, store):
    out = subprocess.run([varve, "cat", "--payload", "base64", store], capture_output=True,
                         text=True, check=True).stdout
    rows = []
    for line in out.splitlines():
        event = json.loads(line)
        names = ("seq", "witnessed_at", "indexed_at", "kind", "did", "collection", "rkey", "rev")
        payload = event["payload"] if "payload" in event else event["record"]
        if isinstance(payload, dict):
            payload = payload["$bytes"]
        at = event["at"]
        rows.append([event[name] for name in names] +
                    [payload or "", at["segment"], at["block"], at["row"]])
    return rows


def expect(condition, *said):
    if not condition:
        raise SystemExit(f"failed: {said}")


def check(varve, store):
    server = Server()
    wanted = rows_of_cat(varve, store)
    expect(len(wanted) == EVENTS, len(wanted))

    # Every row once and in order; requests are cut where a block begins in another thousand.
    run = server.load(varve, store, "--create", "--batch", "1000")
    expect(run.returncode == 0, run.stderr)
    create, *inserts = server.taken
    expect(create[0].startswith("CREATE TABLE IF NOT EXISTS `db`.`events` (`seq` UInt64, "
                                "`witnessed_at` Int64, "), create)
    expect(create[0].endswith("ENGINE = ReplacingMergeTree() ORDER BY (`seq`)"), create)
    batches = [rows_of(body) for _, body in inserts]
    expect([row for batch in batches for row in batch] == wanted, "rows differ from cat's")
    firsts = [batch[0][0] for batch in batches]
    expect(firsts == [1, 4 * PER_BLOCK + 1, 8 * PER_BLOCK + 1], firsts)

    # A run from the middle cuts at the same places.
    begin = firsts[1]
    run = server.load(varve, store, "--batch", "1000", "--seq", f"{begin}..")
    expect(server.taken == inserts[1:], "a later run cuts elsewhere", run.stderr)

    # What may pass is tried again, with the same bytes.
    busy = (500, "Code: 202, e.displayText() = DB::Exception: Too many simultaneous queries")
    run = server.load(varve, store, "--batch", "1000",
                      plan=[(503, ""), None, busy, (200, ""), None])
    expect(run.returncode == 0 and server.taken == inserts and server.seen == len(inserts) + 4,
           server.seen, run.stderr)

    # What will not pass is not.
    gone = (404, "Code: 60, e.displayText() = DB::Exception: Table db.events doesn't exist.")
    run = server.load(varve, store, plan=[gone])
    expect(run.returncode == 74 and server.seen == 1 and "doesn't exist" in run.stderr, run)
    run = server.load(varve, store, "-o", "file")
    expect(run.returncode == 64 and server.seen == 0, run)
    run = server.load(varve, store, "--columns", "did")
    expect(run.returncode == 64 and "--key" in run.stderr, run)
    print(f"{EVENTS} rows in {len(inserts)} requests, faults and repeats as they should be")


def check_exceptions_with_status_200(varve, store):
    server = Server()
    for busy in ((200, "", ("X-ClickHouse-Exception-Code", "745")),
                 (200, "Code: 241. DB::Exception: out of memory"),
                 (200, '{"exception": "Code: 203. DB::Exception: no free connection"}')):
        run = server.load(varve, store, plan=[busy])
        expect(run.returncode == 0 and server.seen == 2 and len(server.taken) == 1, busy, run)
    run = server.load(varve, store, plan=[(200, "\nCode: 53. DB::Exception: type mismatch\n")])
    expect(run.returncode == 74 and server.seen == 1 and "type mismatch" in run.stderr, run)


def check_types(varve, store):
    server = Server()
    columns = ("--columns", "seq,witnessed_at,did")
    server.columns = "seq\tUInt64\t\nwitnessed_at\tDateTime\t\ndid\tString\t\n"
    run = server.load(varve, store, *columns)
    expect(run.returncode == 64 and server.seen == 0 and "is DateTime" in run.stderr, run)

    server.columns = ("seq\tUInt64\nwitnessed_at\tDateTime64(6, \\'UTC\\')\n"
                      "did\tLowCardinality(String)\n")
    run = server.load(varve, store, *columns)
    reader = RowBinary(server.taken[0][1])
    expect(header_of(reader) == {"seq": "UInt64", "witnessed_at": "DateTime64(6, 'UTC')",
                                 "did": "LowCardinality(String)"}, run)

    # An old server gets the bare rows, but only if it has described every column.
    old = (500, "Code: 73, e.displayText() = DB::Exception: Unknown format")
    run = server.load(varve, store, *columns, plan=[old])
    expect(server.taken[0][0].endswith("FORMAT RowBinary"), run)
    expect(server.taken[0][1] == reader.data[reader.at:], "the rows differ without a header")
    run = server.load(varve, store, plan=[old])
    expect(run.returncode == 74 and not server.taken, run)


def check_state(varve, store):
    """Rows that are no longer live would stay in a table that is loaded again."""
    server = Server()
    for source in (("--face", "state"), ("--source-table", "posts")):
        options = (*source, "--key", "seq")
        run = server.load(varve, store, *options, plan=[(200, "0\n")])
        expect(run.returncode == 0 and server.taken, run)
        run = server.load(varve, store, *options, plan=[(200, "7\n")])
        expect(run.returncode == 64 and "already has rows" in run.stderr and not server.taken, run)
        run = server.load(varve, store, *options, "--force")
        expect(run.returncode == 0 and server.taken[0][0].startswith("INSERT"), run)


def check_tenants(varve, store):
    """The records of two tenants would have the same keys."""
    server, data = Server(), pathlib.Path(store).with_name("data")
    (data / "tenants").mkdir(parents=True)
    subprocess.run([varve, "init", "--format", "arena", "--dimensions", "4096",
                    data / "tenants/61"], check=True, capture_output=True)
    run = server.load(varve, data)
    expect(run.returncode == 64 and "per tenant" in run.stderr and server.seen == 0, run)


def check_login(varve, store):
    server = Server()
    env = {name: value for name, value in os.environ.items() if name != "CLICKHOUSE_USER"}
    server.load(varve, store, env=env | {"CLICKHOUSE_PASSWORD": "word"})
    expect(server.login == ("default", "word"), server.login)
    if shutil.which("openssl") is None:
        print("skipped: --ca-file needs openssl to be tested")
        return
    key, certificate = store + ".key", store + ".pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key,
                    "-out", certificate, "-subj", "/CN=127.0.0.1", "-addext",
                    "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    server = Server(tls)
    run = server.load(varve, store)
    expect(run.returncode == 74 and "--ca-file" in run.stderr and server.seen == 0, run)
    run = server.load(varve, store, "--ca-file", certificate)
    expect(run.returncode == 0 and len(server.taken) == 1, run)


def main():
    with tempfile.TemporaryDirectory() as scratch:
        store = str(pathlib.Path(scratch) / "jss")
        subprocess.run([sys.executable, str(ORACLE / "make_jss.py"), "--out", store, "--segments",
                        "1", "--events", str(EVENTS), "--events-per-block", str(PER_BLOCK),
                        "--seed", "7"], check=True, stdout=subprocess.DEVNULL)
        for part in (check, check_exceptions_with_status_200, check_types, check_state,
                     check_tenants, check_login):
            part(sys.argv[1], store)


if __name__ == "__main__":
    main()
