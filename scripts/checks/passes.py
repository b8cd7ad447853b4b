# SPDX-License-Identifier: MIT OR Apache-2.0
"""The tracked file that says at which commit each part last passed."""

import dataclasses
import fcntl
import pathlib

from baseline import ROOT

FILE = ROOT / ".ci/last-passed.tsv"
HEADER = "# Written by scripts/slow-checks: part, commit, date, seconds.\n"


@dataclasses.dataclass(frozen=True)
class Pass:
    commit: str
    date: str
    seconds: int


def parse(text: str) -> dict[str, Pass]:
    """A line that cannot be read, such as one of a merge conflict, is no pass."""
    passes = {}
    for line in text.splitlines():
        match line.split("\t"):
            case [name, commit, date, seconds] if commit.isalnum() and seconds.isdigit():
                passes[name] = Pass(commit, date, int(seconds))
    return passes


def read(file: pathlib.Path = FILE) -> dict[str, Pass]:
    return parse(file.read_text(encoding="utf-8")) if file.exists() else {}


def write(name: str, last: Pass | None, file: pathlib.Path = FILE) -> None:
    """Replaces the line of one part, or removes it. Concurrent runs keep each other's lines."""
    with file.open("a+", encoding="utf-8") as stream:
        fcntl.flock(stream, fcntl.LOCK_EX)
        stream.seek(0)
        passes = parse(stream.read()) | {name: last}
        stream.truncate(0)
        stream.write(HEADER)
        for part, one in sorted(passes.items()):
            if one:
                stream.write(f"{part}\t{one.commit}\t{one.date}\t{one.seconds}\n")
