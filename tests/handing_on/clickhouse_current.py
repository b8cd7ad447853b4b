#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the manual's examples for ClickHouse on a current engine (the npm package chdb).

    clickhouse_current.py VARVE
"""

import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.request
import xml.etree.ElementTree
import zlib

from clickhouse import SUMS, expect, sums_of_cat

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/docs"))
import pages  # noqa: E402

VARVE = pathlib.Path(sys.argv[1]).resolve()


def block(heading, language):
    return pages.block("docs/reference/export.md", heading, language)


class Engine:
    def __init__(self, url):
        self.url = url

    def ask(self, sql):
        with urllib.request.urlopen(self.url, data=sql.encode(), timeout=60) as answer:
            return answer.read().decode().strip()

    def run(self, script):
        script = script.replace("http://127.0.0.1:8123", self.url)
        environment = os.environ | {"PATH": f"{VARVE.parent}:{os.environ['PATH']}"}
        return subprocess.check_output(["bash", "-ec", script], env=environment, text=True).strip()


def rows_of_node_0():
    lines = subprocess.check_output([VARVE, "cat", "--payload", "none", "archive"]).splitlines()
    rows = [row for row in map(json.loads, lines) if zlib.crc32(row["did"].encode()) % 2 == 0]
    return f"{len(rows)}\t{sum(row['seq'] for row in rows)}"


def check_types(engine):
    wanted = sums_of_cat(VARVE, "archive")
    script, shown = pages.session("docs/guide/export.md", "ClickHouse")
    for _ in range(2):
        expect(engine.run(script), shown, "the first example")
    expect(engine.ask(SUMS.format("events")), wanted, "loaded twice")
    engine.ask("""CREATE TABLE typed (seq UInt64, witnessed_at DateTime64(6, 'UTC'),
        collection LowCardinality(String), record Nullable(String))
        ENGINE = MergeTree ORDER BY seq""")
    engine.run(
        "varve export archive --to clickhouse --url http://127.0.0.1:8123 --table typed "
        "--columns seq,witnessed_at,collection,record"
    )
    same = """SELECT count() FROM typed JOIN (SELECT * FROM events FINAL) AS e USING seq
        WHERE typed.witnessed_at = fromUnixTimestamp64Micro(e.witnessed_at)
        AND typed.collection = e.collection AND (record IS NULL OR isValidJSON(record))"""
    expect(engine.ask(same), wanted.split()[0], "DateTime64, LowCardinality and JSON text")


def check_repeated_loads(engine):
    def load(store, table, *options):
        words = ["export", store, "--to", "clickhouse", "--url", engine.url, "--table", table]
        return subprocess.run([VARVE, *words, "--create", *options], check=False).returncode

    posts = "archive", "posts", "--source-table", "posts", "--key", "uri"
    expect([load(*posts), load(*posts), load(*posts, "--force")], [0, 64, 0], "loads of live rows")

    # Two histories that end in the same commit marker.
    for name, order in (("first", "BBBB"), ("other", "DDDD")):
        subprocess.run([VARVE, "init", "--format", "arena", "--bare", name], check=True)
        lines = (json.dumps({"payload": {"$bytes": one}}) for one in ("CCCC", order, "CCCC"))
        subprocess.run([VARVE, "append", name], input="\n".join(lines), text=True, check=True)
    codes = [load(store, "orders") for store in ("first", "first", "other")]
    expect(codes, [0, 0, 64], "loads of a log that repeats a record")


def check_cluster(engine):
    totals = "SELECT count(), sum(seq) FROM shard FINAL"
    engine.run(block("A cluster", "sh"))
    before = engine.ask(totals)
    expect(before, rows_of_node_0(), "the share of node 0")
    table = block("A cluster", "sql")
    engine.ask("EXPLAIN AST " + table)
    key = re.search(r"Distributed\(archive, default, shard, (.*)\)", table)[1]
    expect(engine.ask(f"SELECT DISTINCT {key} % 2 FROM shard"), "0", "the sharding key")
    shards = xml.etree.ElementTree.fromstring(block("A cluster", "xml")).findall("archive/shard")
    expect(len(shards), 2, "the configured shards")

    subprocess.run([VARVE, "compact", "archive"], check=True, stdout=subprocess.DEVNULL)
    expect(rows_of_node_0() != before, True, "compaction removed records")
    engine.run(block("Remove deleted records", "sh"))
    expect(engine.ask(totals), rows_of_node_0(), "after the reload")


def main():
    with tempfile.TemporaryDirectory() as scratch:
        os.chdir(scratch)
        make = [sys.executable, ROOT / "tests/oracle/make_jss.py", "--out", "archive"]
        subprocess.run(make, check=True, stdout=subprocess.DEVNULL)
        with subprocess.Popen(
            ["node", ROOT / "tests/handing_on/chdb/server.js", scratch],
            env=os.environ | {"NODE_PATH": str(ROOT / "build/chdb/node_modules")},
            stdout=subprocess.PIPE,
        ) as server:
            try:
                engine = Engine(f"http://127.0.0.1:{int(server.stdout.readline())}")
                print("ClickHouse", engine.ask("SELECT version()"))
                check_types(engine)
                check_repeated_loads(engine)
                check_cluster(engine)
            finally:
                server.kill()


if __name__ == "__main__":
    main()
