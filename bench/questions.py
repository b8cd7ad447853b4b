#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""What small questions read of 2 million events, and how long the manual's SQL examples take.

An example that an engine refuses is in the other engine's dialect, or needs another store or file.
"""

import pathlib
import re
import subprocess
import time

from commands import DATA, bare_zstd
from measure import VARVE, Report, options

ROOT = pathlib.Path(__file__).resolve().parents[1]
ARCHIVE = DATA / "2m"
EXAMPLE = re.compile(r"""varve sql [^"'\n]*(["'])((?:select|with) .*?)\1""")
USAGE_ERROR = 64


def ask(engine: str, statement: str) -> tuple[list[str], int, float]:
    """The lines of the answer, none if it was refused; the bytes read; the seconds."""
    counters = pathlib.Path("/proc/self/io")  # they include the children that have ended
    before, began = int(counters.read_text().split()[1]), time.monotonic()
    command = [VARVE, "sql", "--csv", "--engine", engine, str(ARCHIVE), statement]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode not in (0, USAGE_ERROR):
        raise SystemExit(done.stderr)
    read = int(counters.read_text().split()[1]) - before
    return done.stdout.splitlines(), read, time.monotonic() - began


def main() -> None:
    arguments, report = options(__doc__).parse_args(), Report("questions")
    size = sum(file.stat().st_size for file in ARCHIVE.iterdir())
    recent = "select seq, witnessed_at, uri from posts where seq > 1980000 limit 1"
    seq, witnessed, uri = ask("sqlite", recent)[0][1].split(",")
    pages = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
    examples = [found[2] for page in pages for found in EXAMPLE.finditer(page.read_text())]
    for engine in ("sqlite", "duckdb"):
        since = witnessed if engine == "sqlite" else f"make_timestamp({witnessed})::timestamptz"
        for title, statement in {
            "newest 1 % by seq": f"count(text) from posts where seq >= {seq}",
            "newest 1 % by time": f"count(text) from posts where witnessed_at >= {since}",
            "newest 50": "text from posts order by seq desc limit 50",
            "max(seq)": "max(seq) from posts",
            "one URI": f"text from posts where uri = '{uri}'",
            "limit 3": "text from posts limit 3",
            "join": "count(*) from likes join posts on subject_uri = posts.uri",
        }.items():
            lines, read, _ = ask(engine, "select " + statement)
            if not lines:
                raise SystemExit(f"{engine} refused: {statement}")
            report.note(f"{engine}: {title}", read / size, "archives")
        for statement in examples:
            unit = bare_zstd(ARCHIVE).wall
            lines, _, seconds = ask(engine, statement)
            if lines:
                report.note(f"{engine}: {statement[:70]}", seconds / unit, "times libzstd")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
