#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Eight questions about a jss archive, in processor time on one core, by four engines.

The unit is the time that libzstd needs for the archive's blocks. The first five questions are
those that ClickHouse's JSONBench asks of Bluesky events. Runs in the Python of scripts/data-python
and needs VARVE_DUCKDB_EXTENSION. The engines must agree on every answer.

First come the sixteen questions of analyses.sql, on the archive and on exported tables. To run only
those, pass `--only analyses`.
"""

import csv
import io
import os
import pathlib
import resource
import statistics
import subprocess
import time
from collections.abc import Callable

import duckdb
from commands import DATA, bare_zstd
from measure import VARVE, Report, options, scratch_directory

Answer = list[list[str]]
Engine = Callable[[str], Answer]

CREATED = "from log where kind = 'create'"
POSTED = f"{CREATED} and collection = 'app.bsky.feed.post'"
QUESTIONS = {
    "events by collection": "select collection, count(*) from log group by 1 order by 2 desc, 1",
    "events and accounts by collection": "select collection, count(*), count(distinct did) "
    f"{CREATED} group by 1 order by 2 desc, 1",
    "posts, reposts and likes by hour": f"select collection, {{hour}}, count(*) {CREATED} and "
    "collection in ('app.bsky.feed.post', 'app.bsky.feed.repost', 'app.bsky.feed.like') "
    "group by 1, 2 order by 2, 1",
    "first three accounts to post": f"select did, min({{time}}) {POSTED} "
    "group by 1 order by 2, 1 limit 3",
    "longest time between posts": f"select did, max({{time}}) - min({{time}}) {POSTED} "
    "group by 1 order by 2 desc, 1 limit 3",
    "first languages of posts": "select {language}, count(*) from posts_log where kind = 'create' "
    "and {language} is not null group by 1 order by 2 desc, 1 limit 5",
    "most liked subjects": "select subject_uri, count(*) from likes_log where kind = 'create' "
    "group by 1 order by 2 desc, 1 limit 5",
    "posts with a phrase": "select count(*) from posts_log where kind = 'create' "
    "and instr(text, 'the ') > 0",
}
SQLITE = {"hour": "witnessed_at / 3600000000 % 24", "time": "witnessed_at", "language": "langs->>0"}
DUCKDB = {
    "hour": "epoch_us(witnessed_at) // 3600000000 % 24",
    "time": "epoch_us(witnessed_at)",
    "language": "langs[1]",
}
EXPORT_COLUMNS = "seq,witnessed_at,kind,did,collection,rkey,record"
# The typed tables, from the JSON in the exported file.
PARQUET_VIEWS = {
    "posts_log": "select kind, record ->> 'text' as text, "
    "json_extract_string(record, '$.langs[*]') as langs from log "
    "where collection = 'app.bsky.feed.post'",
    "likes_log": "select kind, record ->> '$.subject.uri' as subject_uri from log "
    "where collection = 'app.bsky.feed.like'",
}
# What the sixteen questions need, as the options of an export.
ANALYSED_TABLES: dict[str, list[str]] = {
    "log": ["--columns", EXPORT_COLUMNS],
    "state": ["--collection", "app.bsky.graph.listitem", "--columns", "collection,record"],
    "posts": ["--columns", "uri,did,seq,text,langs,tags,links,reply_parent_uri,image_alts"],
    **{name: [] for name in ("likes", "reposts", "follows", "blocks", "accounts")},
}
# What someone exports who does not know the questions yet.
WHOLE_TABLES = ANALYSED_TABLES | {
    "state": ["--columns", "did,collection,rkey,seq,record"],
    "posts": [
        "--columns",
        "uri,did,seq,witnessed_at,created_at,text,langs,tags,links,reply_parent_uri,"
        "reply_root_uri,image_alts",
    ],
}


def processor_seconds() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def timed(work: Callable[..., object], *arguments: object) -> tuple[float, object]:
    began = processor_seconds()
    result = work(*arguments)
    return processor_seconds() - began, result


def program(archive: pathlib.Path, name: str, dialect: dict[str, str]) -> Engine:
    def ask(question: str) -> Answer:
        command = [VARVE, "sql", "--csv", "--engine", name, "--threads", "1", str(archive)]
        text = subprocess.check_output([*command, question.format(**dialect)], text=True)
        return list(csv.reader(io.StringIO(text)))[1:]

    return ask


def database(views: dict[str, str], extension: str = "") -> Engine:
    settings = {"threads": 1, "allow_unsigned_extensions": True}
    connection = duckdb.connect(config=settings | {"autoinstall_known_extensions": False})
    connection.execute("set enable_progress_bar = false; set TimeZone = 'UTC'")
    if extension:
        connection.load_extension(extension)
    for name, view in views.items():
        connection.execute(f"create view {name} as {view}")

    def ask(question: str) -> Answer:
        rows = connection.execute(question.format(**DUCKDB)).fetchall()
        return [["" if value is None else str(value) for value in row] for row in rows]

    return ask


def ask_exported(
    archive: pathlib.Path, tables: dict[str, list[str]], questions: list[str]
) -> tuple[float, float, object]:
    """The time of the export, that of all questions, and their answers."""
    with scratch_directory() as scratch:
        files = {name: f"{scratch}/{name}.parquet" for name in tables}
        export = [VARVE, "export", str(archive), "--threads", "1", "--table"]
        commands = [[*export, name, *words, "-o", files[name]] for name, words in tables.items()]
        seconds = sum(timed(subprocess.check_call, command)[0] for command in commands)
        ask = database({name: f"from '{file}'" for name, file in files.items()})
        return (seconds, *timed(list, map(ask, questions)))


def measure_analyses(archive: pathlib.Path, rounds: int, report: Report) -> None:
    direct = program(archive, "duckdb", DUCKDB)
    [[follower]] = direct("select did from follows group by 1 order by count(*) desc, 1 limit 1")
    text = pathlib.Path(__file__).with_name("analyses.sql").read_text(encoding="utf-8")
    parts = text.replace("DID", follower).split("\n\n-- ")[1:]
    questions = [part.split("\n", 1)[1] for part in parts]
    exports = {"whole tables": WHOLE_TABLES, "trimmed tables": ANALYSED_TABLES}
    times: dict[str, list[tuple[float, float, float]]] = {name: [] for name in exports}
    for _round in range(rounds):
        ours, answers = timed(list, map(direct, questions))
        for name, tables in exports.items():
            export, theirs, wanted = ask_exported(archive, tables, questions)
            if answers != wanted:
                raise SystemExit(f"the archive answers {answers}, but its export {wanted}")
            times[name].append((ours, export, theirs))
    for name, runs in times.items():
        ours, export, theirs = (statistics.median(run[n] for run in runs) for n in range(3))
        report.note(f"export of {name}", export, "s")
        report.note(f"analyses on {name}", theirs, "s")
        report.note(f"analyses against {name}", ours / (export + theirs), "times")
        report.note(f"break-even of {name}", export * len(questions) / (ours - theirs), "questions")
    report.note("analyses on the archive", ours, "s")


def main() -> None:
    arguments = options(__doc__).parse_args()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    archive, report = DATA / "2m", Report("queries")
    if arguments.only in ("", "analyses"):
        measure_analyses(archive, arguments.rounds, report)
    if arguments.only == "analyses":
        report.write(arguments.json)
        return
    with scratch_directory() as scratch:
        parquet = pathlib.Path(scratch, "log.parquet")
        export = [VARVE, "export", str(archive), "--columns", EXPORT_COLUMNS, "--threads", "1"]
        export += ["--force", "-o", str(parquet)]
        subprocess.check_call(export)
        tables = {
            name: f"from varve_table('{archive}', '{name}')" for name in ("log", *PARQUET_VIEWS)
        }
        engines = {
            "sql": program(archive, "sqlite", SQLITE),
            "sql --engine duckdb": program(archive, "duckdb", DUCKDB),
            "the extension": database(tables, os.environ["VARVE_DUCKDB_EXTENSION"]),
            "DuckDB on Parquet": database({"log": f"from '{parquet}'"} | PARQUET_VIEWS),
        }
        asked = {title: text for title, text in QUESTIONS.items() if arguments.only in title}
        times: dict[tuple[str, str], list[float]] = {}
        units, exports = [], []
        for _round in range(arguments.rounds):
            for title, question in asked.items():
                units.append(bare_zstd(archive, time.process_time).wall)
                runs = {name: timed(ask, question) for name, ask in engines.items()}
                for name, (seconds, answer) in runs.items():
                    if answer != runs["sql"][1]:
                        raise SystemExit(f"{name} and SQLite disagree about {title}")
                    times.setdefault((title, name), []).append(seconds)
            units.append(bare_zstd(archive, time.process_time).wall)
            exports.append(timed(subprocess.check_call, export)[0])
    unit = statistics.median(units)

    def cell(seconds: float) -> str:
        return f"{seconds:.2f} s ({seconds / unit:.1f})"

    medians = {key: statistics.median(values) for key, values in times.items()}
    means = {name: statistics.mean(medians[t, name] for t in asked) for name in engines if asked}
    print("Processor time on one core, and in brackets its multiple of libzstd's.\n")
    print(f"| question | {' | '.join(engines)} |\n|---|{'---|' * len(engines)}")
    for title in asked:
        print(f"| {title} | {' | '.join(cell(medians[title, name]) for name in engines)} |")
    print(f"| mean | {' | '.join(map(cell, means.values()))} |\n")
    report.note("libzstd", unit, "s")
    for name, seconds in means.items():
        report.note(f"mean of {name}", seconds / unit, "times")
    report.note("export to Parquet", statistics.median(exports) / unit, "times")
    report.note("export to Parquet, processor time", statistics.median(exports), "s")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
