#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""What small questions read of 2 million events, and how long the manual's SQL examples take.

An example that an engine refuses is in the other engine's dialect, or needs another store.
"""

import os
import pathlib
import re
import statistics
import subprocess
import time

from commands import DATA, Usage, bare_zstd
from measure import VARVE, Report, options, scratch_directory

ROOT = pathlib.Path(__file__).resolve().parents[1]
ARCHIVE = DATA / "2m"
EXAMPLE = re.compile(r"""varve sql [^"'\n]*(["'])((?:select|with) .*?)\1""")
USAGE_ERROR = 64
TIMEOUT_SECONDS = 300


def ask(engine: str, *words: str) -> tuple[list[str], int, Usage]:
    """The lines of the answer, none if it was refused; the bytes read; the time."""
    counters = pathlib.Path("/proc/self/io")  # they include the children that have ended
    before, began = int(counters.read_text().split()[1]), os.times()
    command = [VARVE, "sql", "--csv", "--engine", engine, str(ARCHIVE), *words]
    done = subprocess.run(
        command, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS
    )
    if done.returncode not in (0, USAGE_ERROR):
        raise SystemExit(done.stderr)
    read = int(counters.read_text().split()[1]) - before
    *_, user, system, wall = (end - start for start, end in zip(began, os.times(), strict=True))
    return done.stdout.splitlines(), read, Usage(wall, user + system)


def measure_bytes(report: Report) -> None:
    size = sum(file.stat().st_size for file in ARCHIVE.iterdir())
    recent = "select seq, witnessed_at from posts where seq > 1980000 limit 1"
    seq, witnessed = ask("sqlite", recent)[0][1].split(",")
    uris = ask("sqlite", "select uri from posts where seq > 1000000 limit 21")[0][1:]
    for engine in ("sqlite", "duckdb"):
        since = witnessed if engine == "sqlite" else f"make_timestamp({witnessed})::timestamptz"
        for title, statement in {
            "newest 1 % by seq": f"count(text) from posts where seq >= {seq}",
            "newest 1 % by time": f"count(text) from posts where witnessed_at >= {since}",
            "newest 50": "text from posts order by seq desc limit 50",
            "max(seq)": "max(seq) from posts",
            "limit 3": "text from posts limit 3",
            "aggregate": "sum(length(text)) from posts",
            "join": "count(*) from likes join posts on subject_uri = posts.uri",
        }.items():
            lines, read, _ = ask(engine, "select " + statement)
            if not lines:
                raise SystemExit(f"{engine} refused: {statement}")
            report.note(f"{engine}: {title}", read / size, "archives")
        reads = [ask(engine, f"select text from posts where uri = '{uri}'")[1] for uri in uris]
        report.note(f"{engine}: one URI, median", statistics.median(reads) / size, "archives")
        report.note(f"{engine}: one URI, most", max(reads) / size, "archives")


def measure_examples(report: Report, members: pathlib.Path) -> None:
    members.write_text("\n".join(ask("sqlite", "select did from posts limit 3")[0]))
    pages = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
    examples = {found[2] for page in pages for found in EXAMPLE.finditer(page.read_text())}
    for statement in sorted(examples):
        unit = bare_zstd(ARCHIVE, time.process_time).wall
        for engine, *words in (["sqlite"], ["duckdb", f"--allow-read={members}"]):
            lines, _, used = ask(engine, *words, statement.replace(members.name, str(members)))
            if lines:
                name = f"{engine}: {statement[:70]}"
                report.note(name, used.wall / unit, "times libzstd")
                report.note(f"{name}, processor time", used.cpu / unit, "times libzstd")


def main() -> None:
    arguments, report = options(__doc__).parse_args(), Report("questions")
    measure_bytes(report)
    with scratch_directory() as scratch:
        measure_examples(report, pathlib.Path(scratch, "members.csv"))
    report.write(arguments.json)


if __name__ == "__main__":
    main()
