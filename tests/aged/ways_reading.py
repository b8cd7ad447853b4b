# SPDX-License-Identifier: MIT OR Apache-2.0
"""The commands that only read a store."""

import collections
import csv
import json
import pathlib
import urllib.request

from contents import (
    COLUMNS,
    as_bytes,
    check,
    check_document,
    expected_lines,
    faces,
    same,
    same_lines,
    same_rows,
)
from lives import TODAY
from programs import VARVE, Refused, Service, lines, report, serving, varve
from ways import (
    a_number,
    by_number,
    check_info,
    check_stats,
    check_verdict,
    lookup,
    need_duckdb,
    posts,
    some_numbers,
    way,
)

csv.field_size_limit(1 << 20)


@way("cat")
def cat(at):
    same_lines(at.model, "log", lines("cat", at.path))


@way("cat.reverse")
def newest(at):
    same_lines(at.model, "log", lines("cat", at.path, "--reverse", "--limit", 77),
               part=slice(None, -78, -1))


@way("cat.seq")
def range_of_seqs(at):
    rows = expected_lines(at.model, "log")
    first, last = (rows[3].get("seq", 1), rows[-4].get("seq", 2)) if rows else (1, 2)
    same_lines(at.model, "log", lines("cat", at.path, "--seq", f"{first}..{last}"),
               part=slice(3, -3))


@way("cat.numbers")
def from_number(at):
    start = getattr(at.model, "end", 0) - 501
    printed = lines("cat", at.path, "--numbers", "--from", max(start, 0))
    same(by_number(printed),
         {number: data for number, data in at.model.records.items() if number >= start})


@way("cat.text")
def text(at):
    """A log's text appears as text, and other bytes as before."""
    numbers, records = some_numbers(at.model)
    printed = lines("cat", at.path, "--number", numbers, "--payload", "text")
    payloads = [line["payload"] for line in printed]
    same([one.encode() if isinstance(one, str) else as_bytes(one) for one in payloads],
         list(records.values()))
    assert any(isinstance(one, str) and "緑茶" in one for one in payloads)


@way("get.number")
def get_number(at):
    number = a_number(at.model)
    varve("get", at.path, "--number", number, "-o", "record", says="wrote")
    same(pathlib.Path("record").read_bytes(), at.model.records[number])


@way("sql.number", "sqlite", "duckdb")
def sql_numbers(at, engine):
    if engine == "duckdb":
        need_duckdb()
    numbers, records = some_numbers(at.model)
    statement = f"select number, payload from log where number between {numbers}"
    rows = lines("sql", at.path, "--json", "--engine", engine, statement.replace("..", " and "))
    same(by_number(rows), records)


@way("export.number")
def export_numbers(at):
    numbers, records = some_numbers(at.model)
    printed = varve("export", at.path, "--to", "csv", "--numbers", "--number", numbers)
    same(by_number(csv.DictReader(printed.splitlines())), records)


@way("state")
def state(at):
    same_lines(at.model, "state", lines("state", at.path))


@way("follow")
def follow(at):
    """In two runs, the second of which continues the first."""
    words = ("follow", at.path, "--cursor-file", "cursor", "--idle-exit", "1ms")
    same_lines(at.model, "log", lines(*words, "--limit", 71) + lines(*words))


@way("get")
def get(at):
    key, check_item = lookup(at.model)
    check_item(report("get", at.path, key, says="number"))


@way("get.root")
def root(at):
    same(report("get", "--root", at.path)["resolved"], at.model.value)


@way("get.uri")
def post(at):
    uri, text = posts(at.model)[3] if at.kind == "recording" else ("at://did:web:a/b.c.d/e", "")
    same(report("get", at.path, uri)["current"]["record"]["text"], text)


@way("info")
def info(at):
    check_info(at.model, report("info", at.path))
    assert at.model.format in varve("info", at.path)


@way("verify")
def verify(at):
    check_verdict(at.model, report("verify", at.path))
    same(varve("verify", "--quick", "--quiet", at.path), "", "a quiet check")


@way("verify.receipt")
def receipt(at):
    check_verdict(at.model, report("verify", at.path, "--receipt", "receipt", says="wrote"))
    again = report("verify", at.path, "--since-receipt", "receipt")
    check_verdict(at.model, again)
    notes = [one["message"] for one in again["findings"] if one["code"] == "receipt-mismatch"]
    same(["always read" in note for note in notes], [True] * (at.kind == "queue"), notes)


@way("stats")
def stats(at):
    check_stats(at.model, report("stats", at.path))


@way("map")
def map_(at):
    picture = report("map", at.path)
    same(picture["verdict"], "clean")
    for file in picture["files"]:
        same(sum(unit["length"] for unit in file["units"]), file["bytes"], file["name"])
    assert "<html" in varve("map", at.path, "--html", "-")


@way("explain")
def explain(at):
    """Explains the last record, or a document's first header."""
    last = lines("cat", at.path, "--reverse", "--limit", 1) if at.kind != "document" else []
    segments = lines("sql", at.path, "--json", "select name from segments")
    offset = last[0]["at"].get("offset", 256) if last else 0
    rows = report("explain", at.path, f"{segments[-1]['name']}@{offset}")["rows"]
    same(rows[0]["offset"], offset, "the offset")
    same({row["check"] for row in rows} - {None}, {"holds"}, "the checks")


@way("diff")
def diff(at):
    """Compares with the night before last."""
    name, older = list(at.store.nights.items())[-2]
    try:
        varve("diff", "--json", "--brief", at.path, at.store.backups / name)
        raise AssertionError("no difference was found")
    except Refused as refused:
        if refused.code != 4:
            raise
        counts = json.loads(refused.message)
    face = faces(at.model)[-1]
    ours, theirs = (len(expected_lines(model, face, include_hidden=True))
                    for model in (at.model, older))
    same((counts[face]["same"] + counts[face]["only_a"],
          counts[face]["same"] + counts[face]["only_b"]), (ours, theirs), "the counts")
    if at.kind == "log":
        same(counts["log"]["same"], len(at.model.records.keys() & older.records.keys()),
             "the number of common records")


def select(model, face, engine="sqlite", source=None):
    names = ", ".join(f'"{name}"' for name in COLUMNS[model.kind, face])
    if engine == "duckdb":
        names = names.replace('"witnessed_at"', "epoch_us(witnessed_at) as witnessed_at")
    return f"select {names} from {source or face}"


@way("sql", "sqlite", "duckdb")
def sql(at, engine):
    if engine == "duckdb":
        need_duckdb()
    words = ("sql", at.path, "--json", "--engine", engine)
    for face in faces(at.model):
        same_rows(at.model, face, lines(*words, select(at.model, face, engine)), ordered=False)
    count = "select (select count(*) from log) as n, count(*) as bad from findings"
    same(lines(*words, f"{count} where severity <> 'note'"),
         [{"n": len(expected_lines(at.model, "log")), "bad": 0}])


@way("sql.posts", "sqlite", "duckdb")
def thread(at, engine):
    """A lookup, which uses a recording's index."""
    if engine == "duckdb":
        need_duckdb()
    wanted = posts(at.model)[5::7] if at.kind == "recording" else [("none", "")]
    uris = ", ".join(f"'{uri}'" for uri, _ in wanted[:9])
    found = lines("sql", at.path, "--json", "--engine", engine,
                  f"select uri, text from posts where uri in ({uris}) order by seq")
    same([tuple(row.values()) for row in found], wanted[:9])


@way("plan")
def plan(at):
    segments = report("plan", at.path)["segments"]
    days = collections.defaultdict(list)
    for seq, day in at.model.day_of.items():
        days[day].append(seq)
    kept = sorted({at.model.day_of[event["seq"]] for event in at.model.events
                   if event["seq"] < at.model.sealed_end})
    same([(one["minSeq"], one["maxSeq"]) for one in segments],
         [(days[day][0], days[day][-1]) for day in kept], "the segments")


@way("gaps")
def gaps(at):
    same(report("gaps", at.path)["gaps"], [], "the gaps")


@way("serve")
def serve(at):
    with serving(at.path) as url:
        with urllib.request.urlopen(f"{url}/api/stores") as reply:
            same([one["format"] for one in json.load(reply)["stores"]], [at.model.format])
        if at.kind == "recording" and "://" not in at.path:  # it does not relay an address
            sealed = sum(event["seq"] < at.model.sealed_end for event in at.model.events)
            same_lines(at.model, "log", lines("cat", f"{url}/"), part=slice(sealed))


@way("mirror.from")
def mirror(at):
    varve("mirror", at.path, "mirror")
    check("mirror", at.model)


@way("record.from")
def record(at):
    """Backfills yesterday's events, and then follows the live stream."""
    whole = at.store.model
    first = min((seq for seq, day in getattr(whole, "day_of", {}).items() if day == TODAY - 1),
                default=1)
    count = sum(event.get("seq", 0) >= first for event in getattr(whole, "events", []))
    with Service(VARVE, "record", at.path, "copy", "--from", first, "--limit", count or 1) as one:
        if one.child.wait(60) != 0:
            raise Refused(one.child.returncode, one.output())
    same_lines(whole, "log", lines("cat", "copy"), part=slice(-count, None))


@way("backup")
def backup(at):
    varve("backup", at.path, "-o", "copy")
    check("copy", at.model)
    varve("restore", "copy", "-o", "restored")
    check("restored", at.model)


@way("backup.into")
def nightly(at):
    for _ in range(2):
        night = report("backup", at.path, "--into", "nights", "--keep-last", 1)["detail"]["target"]
    same([path.name for path in pathlib.Path("nights").glob("[!.]*")], [pathlib.Path(night).name])
    varve("restore", "nights", "--latest", "-o", "restored")
    check("restored", at.model)


@way("restore")
def restore(at):
    varve("restore", at.path, "-o", "restored")
    check("restored", at.model)


@way("salvage")
def salvage(at):
    varve("salvage", at.path, "-o", "salvaged")
    check("salvaged", at.model)


@way("convert")
def convert(at):
    varve("convert", at.path, "-o", "converted")
    check_document("converted", at.model)
