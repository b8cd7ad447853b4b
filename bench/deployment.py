#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The longest wait of an application while its feed starts with other lexicons.

The application reads a page from the view, edits one of the feed's rows and inserts into a table of
its own, every 20 ms and with a limit of two seconds. Meanwhile a table of a million rows gets an
edited description, a new field, a stricter rule and a rollback, and the lexicons get a new record
type. The peer is the same application without a feed. It exits with 1 if a statement has failed.
`--short` takes 100,000 rows.
"""

import contextlib
import json
import pathlib
import re
import runpy
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from measure import VARVE, Report, options, scratch_directory

DATABASES = runpy.run_path(str(pathlib.Path(__file__).parents[1] / "tests/exports/databases.py"))
NOTE, TEXT = "org.example.note", {"type": "string"}
LIMIT_S, INTERVAL_S, IDLE_S, ACCOUNTS = 2, 0.02, 5, 9973
VERSIONS: dict[str, dict[str, Any]] = {
    "an edited description": {"text": TEXT | {"description": "What it says."}},
    "a new field": {"text": TEXT, "mood": TEXT},
    "a stricter rule": {"text": TEXT | {"maxLength": 100}, "mood": TEXT},
    "a rollback": {"text": TEXT},
    "a new record type": {"text": TEXT},
}
Client = Callable[[str], bool]  # whether the statement has succeeded


def write_lexicon(folder: pathlib.Path, properties: dict[str, Any], nsid: str = NOTE) -> None:
    main = {"type": "record", "key": "any", "record": {"type": "object", "properties": properties}}
    folder.mkdir(exist_ok=True)
    text = json.dumps({"lexicon": 1, "id": nsid, "defs": {"main": main}})
    (folder / f"{nsid}.json").write_text(text)


def event(key: int) -> str:
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1_780_000_000 + key))
    record = {"$type": NOTE, "text": "varve " * (key % 20), "mood": "calm", "createdAt": created}
    return json.dumps({"kind": "create", "did": f"did:web:u{key % ACCOUNTS}.example.org",
                       "collection": NOTE, "rkey": str(key), "record": record}) + "\n"


@contextlib.contextmanager
def sqlite_client(database: Any) -> Iterator[Client]:
    def run(statement: str) -> bool:
        try:
            connection.execute(statement).fetchall()
        except sqlite3.OperationalError:
            return False
        return True

    connection = sqlite3.connect(database.path, timeout=LIMIT_S, isolation_level=None)
    with contextlib.closing(connection):
        connection.execute("pragma synchronous = normal")
        yield run


@contextlib.contextmanager
def postgres_client(database: Any) -> Iterator[Client]:
    def run(statement: str) -> bool:
        assert shell.stdin and shell.stdout
        print(f"{statement};\n\\echo :ERROR", file=shell.stdin, flush=True)
        return shell.stdout.readline() == "false\n"

    command = [*database.shell, "-vON_ERROR_STOP=0", "--output=/dev/null"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as shell:
        assert run(f"set statement_timeout = '{LIMIT_S}s'")
        yield run


def use(client: Client, rows: int, work: threading.Thread) -> tuple[float, int]:
    """The longest wait in seconds and the number of failures, for as long as `work` runs."""
    longest, failures, key = 0.0, 0, 0
    work.start()
    while work.is_alive():
        key = (key + 7919) % rows
        uri = f"at://did:web:u{key % ACCOUNTS}.example.org/{NOTE}/{key}"
        for statement in ("select uri, text from active_note order by created_at desc limit 20",
                          f"update note set visits = {key} where uri = '{uri}'",
                          "insert into sessions values (1)"):
            asked = time.monotonic()
            failures += not client(statement)
            longest = max(longest, time.monotonic() - asked)
        time.sleep(INTERVAL_S)
    return longest, failures


def deploy(report: Report, name: str, database: Any, url: str, rows: int) -> int:
    """Returns the number of failures."""
    def feed() -> None:
        command = [VARVE, "feed", url, "--app", str(work / "lexicons"), "--from=1", "--archive",
                   str(work / "archive"), "-o", database.target[-1], "--catch-up"]
        ends.append(subprocess.run(command, capture_output=True, text=True, check=False))

    ends: list[subprocess.CompletedProcess[str]] = []
    all_failures = 0
    with scratch_directory() as scratch:
        work = pathlib.Path(scratch)
        write_lexicon(work / "lexicons", {"text": TEXT})
        feed()
        database.run("create table sessions (id integer); alter table note add visits integer;"
                     "analyze")
        with (sqlite_client if name == "SQLite" else postgres_client)(database) as client:
            longest, _ = use(client, rows, threading.Thread(target=time.sleep, args=[IDLE_S]))
            report.note(f"{name}, no feed, longest wait", 1000 * longest, "ms")
            for change, properties in VERSIONS.items():
                is_new_type = change == "a new record type"
                write_lexicon(work / "lexicons", properties, f"{NOTE}Like" if is_new_type else NOTE)
                began = time.monotonic()
                longest, failures = use(client, rows, threading.Thread(target=feed))
                assert ends[-1].returncode == 0, ends[-1].stderr
                report.note(f"{name}, {change}, duration", time.monotonic() - began, "s")
                report.note(f"{name}, {change}, longest wait", 1000 * longest, "ms")
                report.note(f"{name}, {change}, failures", failures, "statements")
                all_failures += failures
    assert database.rows("select count(mood) from active_note") == [(rows,)]
    return all_failures


def main() -> int:
    parser = options(__doc__)
    parser.add_argument("--short", action="store_true")
    arguments = parser.parse_args()
    rows = 100_000 if arguments.short else 1_000_000
    report, failures = Report("deployment"), 0
    with scratch_directory() as scratch, contextlib.ExitStack() as stack:
        source = f"{scratch}/source"
        for words, text in ((["init", "--format=jss"], ""),
                            (["append"], "".join(map(event, range(rows)))), (["seal"], "")):
            subprocess.run([VARVE, *words, source], input=text, text=True, check=True,
                           capture_output=True)
        server = stack.enter_context(subprocess.Popen(
            [VARVE, "serve", "--listen=127.0.0.1:0", source], stdout=subprocess.PIPE, text=True))
        stack.callback(server.terminate)
        assert server.stdout
        (url,) = re.findall(r"http://[\d.:]+", server.stdout.readline())
        if arguments.only in "SQLite":
            database = DATABASES["Sqlite"](pathlib.Path(scratch, "app.db"))
            failures += deploy(report, "SQLite", database, url, rows)
        if arguments.only in "PostgreSQL" and DATABASES["INITDB"]:
            postgres = stack.enter_context(contextlib.closing(DATABASES["Server"]("")))
            failures += deploy(report, "PostgreSQL", postgres.database(), url, rows)
    report.write(arguments.json)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
