#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve export --to clickhouse` against servers of Debian's package clickhouse-server on loopback:
a load that is killed and repeated, a damaged store, and the cluster of docs/reference/export.md
with two servers. Skipped where the package is absent.

    clickhouse.py VARVE"""
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request

ORACLE = pathlib.Path(__file__).resolve().parent.parent / "oracle"
SEGMENTS, EVENTS, PER_BLOCK = 4, 120_000, 256

CONFIG = """<?xml version="1.0"?>
<yandex>
  <logger><level>warning</level><log>{home}/log</log><errorlog>{home}/errors</errorlog></logger>
  <http_port>{http}</http_port><tcp_port>{tcp}</tcp_port><listen_host>127.0.0.1</listen_host>
  <path>{home}/data/</path><tmp_path>{home}/tmp/</tmp_path>
  <users_config>users.xml</users_config>
  <default_profile>default</default_profile><default_database>default</default_database>
  <mark_cache_size>67108864</mark_cache_size>
  <remote_servers><archive>{shards}</archive></remote_servers>
</yandex>
"""
SHARD = """<shard><replica><host>127.0.0.1</host><port>{}</port></replica></shard>"""
USERS = """<?xml version="1.0"?>
<yandex><profiles><default/></profiles><quotas><default/></quotas>
  <users><default><password></password><networks><ip>127.0.0.1</ip></networks>
  <profile>default</profile><quota>default</quota></default></users></yandex>
"""


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def await_answer(url):
    for _ in range(600):
        try:
            with urllib.request.urlopen(url, timeout=60):
                return
        except OSError:
            time.sleep(0.1)
    raise SystemExit(f"failed: nobody answers at {url}")


class Server:
    def __init__(self, binary, home, ports, tcp_ports):
        home.mkdir()
        self.url = f"http://127.0.0.1:{ports[0]}"
        shards = "".join(SHARD.format(port) for port in tcp_ports)
        (home / "config.xml").write_text(CONFIG.format(home=home, http=ports[0], tcp=ports[1],
                                                       shards=shards))
        (home / "users.xml").write_text(USERS)
        with open(home / "out", "wb") as out:
            self.process = subprocess.Popen([binary, f"--config-file={home}/config.xml"], cwd=home,
                                            stdout=out, stderr=out)

    def ask(self, sql):
        request = urllib.request.Request(self.url, data=sql.encode())
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.read().decode().strip()


def sums_of_cat(varve, store):
    """What SUMS asks for, from the lines of `cat`."""
    out = subprocess.run([varve, "cat", "--payload", "none", str(store)], capture_output=True,
                         text=True, check=False).stdout
    count = seqs = times = letters = 0
    for line in out.splitlines():
        event = json.loads(line)
        count += 1
        seqs += event["seq"]
        times += event["witnessed_at"] % 1000003
        letters += sum(len(event[name]) for name in ("did", "collection", "rkey", "kind"))
    return f"{count}\t{seqs}\t{times}\t{letters}"


SUMS = """SELECT count(), sum(seq), sum(witnessed_at % 1000003), sum(length(did) +
          length(collection) + length(rkey) + length(kind)) FROM {} FINAL"""


def load(varve, server, store, *options):
    return subprocess.run([varve, "export", "--to", "clickhouse", "--url", server.url, *options,
                           str(store)], capture_output=True, text=True, check=False)


def expect(found, wanted, what):
    if found != wanted:
        raise SystemExit(f"failed: {what}: {found} instead of {wanted}")
    print(f"{what}: {found}".replace("\t", " "))


def check_killed(varve, server, store, wanted):
    words = [varve, "export", "--to", "clickhouse", "--url", server.url, "--table", "events",
             "--create", "--batch", "1", str(store)]
    with subprocess.Popen(words, stderr=subprocess.DEVNULL) as process:
        arrived = 0
        while arrived == 0 and process.poll() is None:
            if server.ask("EXISTS TABLE events") == "1":
                arrived = int(server.ask("SELECT count() FROM events"))
        process.send_signal(signal.SIGKILL)
    if not 0 < arrived < EVENTS:
        raise SystemExit(f"failed: {arrived} rows had arrived when the load was killed")
    for _ in range(2):
        run = load(varve, server, store, "--table", "events")
        expect(run.returncode, 0, "a repeated load " + run.stderr.strip())
    expect(server.ask(SUMS.format("events")), wanted, f"killed after {arrived} rows, then repeated")


def check_damaged(varve, server, store):
    hurt = store.parent / "hurt"
    shutil.copytree(store, hurt)
    segment = sorted(hurt.iterdir())[0]
    subprocess.run([sys.executable, str(ORACLE / "hurt.py"), str(segment), "flip 90000.1", "-o",
                    str(segment)], check=True, stdout=subprocess.DEVNULL)
    expect(load(varve, server, hurt, "--table", "hurt", "--create").returncode, 2, "a stopped load")
    run = load(varve, server, hurt, "--table", "hurt", "--create", "--allow-gap")
    expect(run.returncode, 2, "the exit code of a damaged store")
    expect(server.ask(SUMS.format("hurt")), sums_of_cat(varve, hurt), "what is left of it")


def check_types(varve, server, store):
    server.ask("CREATE TABLE narrow (seq UInt32, witnessed_at DateTime) ENGINE = Log")
    run = load(varve, server, store, "--table", "narrow", "--columns", "seq,witnessed_at")
    expect((run.returncode, server.ask("SELECT count() FROM narrow")), (64, "0"),
           "a load into columns of other types")


def check_continuity(varve, server, scratch):
    """A load names the rows that retention removed, and never replaces an earlier epoch."""
    def run(*words, text=""):
        subprocess.run([varve, *map(str, words)], input=text, text=True, check=True,
                       capture_output=True)

    def loaded(store, table, *options):
        return load(varve, server, store, "--table", table, *options).returncode

    feed, queue = scratch / "feed", scratch / "queue"
    feed.mkdir()
    run("init", "--format", "jss", feed)
    for _ in range(4):
        run("append", feed, text='{"kind":"sync","did":"did:plc:a"}\n' * 3)
        run("seal", feed)
    for table in ("behind", "bare", "current"):
        expect(loaded(feed, table, "--create", "--seq", "..6" if table == "current" else "..2"), 0,
               "the first load")
    server.ask("DROP TABLE bare_varve_loads")
    for segment in sorted(feed.glob("seg_*"))[:2]:
        segment.unlink()
    expect(loaded(feed, "current"), 0, "a load after loaded rows were removed")
    for table in ("behind", "bare"):
        codes = [loaded(feed, table), loaded(feed, table, "--allow-gap"), loaded(feed, table)]
        expect(codes, [66, 0, 0], "loads after other rows were removed")
        gaps = server.ask(f"SELECT gap FROM {table}_varve_loads WHERE gap != ''")
        expect(gaps.partition(":")[0], "records 3 to 6 are missing", "the recorded gap")

    run("init", "--format", "tay", "--format-version", "2", queue)
    run("job", "add", queue, "--worker", "old")
    expect([loaded(queue, "jobs", "--create") for _ in range(2)], [0, 0], "loads of one epoch")
    run("compact", queue)
    expect(loaded(queue, "jobs"), 64, "a load of the next epoch")
    server.ask("DROP TABLE jobs")
    expect([loaded(queue, "jobs", "--create") for _ in range(2)], [0, 0], "loads of a new table")


def check_cluster(varve, servers, store, wanted):
    """The cluster of docs/reference/export.md. This old server lacks CRC32, so the sharding key is
    checked by clickhouse_current.py."""
    for node, server in enumerate(servers):
        run = load(varve, server, store, "--table", "shard", "--create", "--partition",
                   f"{node}/{len(servers)}")
        expect(run.returncode, 0, f"node {node}")
    for server in servers:
        server.ask("CREATE TABLE everything AS shard ENGINE = Distributed(archive, default, shard)")
    parts = [int(server.ask("SELECT count() FROM shard")) for server in servers]
    expect(all(parts) and sum(parts) == EVENTS, True, f"the nodes have {parts} rows")
    for server in servers:
        expect(server.ask(SUMS.format("everything")), wanted, "all of them through either node")


def main():
    binary = shutil.which("clickhouse-server", path=os.environ["PATH"] + ":/usr/sbin")
    if binary is None:
        sys.exit("this test needs clickhouse-server; run scripts/packages clickhouse")
    varve = os.path.realpath(sys.argv[1])
    scratch = pathlib.Path(tempfile.mkdtemp())
    servers = []
    try:
        store = scratch / "jss"
        subprocess.run([sys.executable, str(ORACLE / "make_jss.py"), "--out", str(store),
                        "--segments", str(SEGMENTS), "--events", str(EVENTS), "--events-per-block",
                        str(PER_BLOCK), "--reuse", "8", "--seed", "3"],
                       check=True, stdout=subprocess.DEVNULL)
        ports = [(free_port(), free_port()) for _ in range(2)]
        tcp_ports = [tcp for _, tcp in ports]
        servers += [Server(binary, scratch / f"node{i}", pair, tcp_ports)
                    for i, pair in enumerate(ports)]
        for server in servers:
            await_answer(server.url + "/ping")
        wanted = sums_of_cat(varve, store)
        check_killed(varve, servers[0], store, wanted)
        check_damaged(varve, servers[0], store)
        check_types(varve, servers[0], store)
        check_continuity(varve, servers[0], scratch)
        check_cluster(varve, servers, store, wanted)
    finally:
        for server in servers:
            server.process.kill()
            server.process.wait()
        shutil.rmtree(scratch, ignore_errors=True)


if __name__ == "__main__":
    main()
