# SPDX-License-Identifier: MIT OR Apache-2.0
"""Measures how the working tree differs from the commits at which the parts last passed."""

import dataclasses
import subprocess

from baseline import ROOT, git, present_files

from checks.part import Part
from checks.passes import Pass

# A change that is older than this many commits has the same age as all such changes.
MAX_AGE = 500


@dataclasses.dataclass(frozen=True)
class Change:
    """What has happened to the files of one part since it last passed."""

    lines: dict[str, int]  # added and deleted, by file; all lines if no known commit has passed
    sizes: dict[str, int]  # the lines of each of its files
    age: int  # of the newest change: 0 is uncommitted, 1 is the last commit
    last: Pass | None  # None if it never passed, or at a commit that this clone lacks


def head() -> str:
    return git("rev-parse", "--short=12", "HEAD").strip()


def is_known(commit: str) -> bool:
    command = ["git", "cat-file", "-e", f"{commit}^{{commit}}"]
    return subprocess.run(command, cwd=ROOT, stderr=subprocess.DEVNULL).returncode == 0


def size_of(name: str) -> int:
    """In lines. A binary file counts as one line."""
    content = (ROOT / name).read_bytes()
    return 1 if b"\0" in content else max(1, content.count(b"\n"))


def changed_since(commit: str) -> dict[str, int] | None:
    """The lines in which each file differs from a commit, or None if the commit is unknown."""
    if not is_known(commit):
        return None
    untracked = git("ls-files", "--others", "--exclude-standard").splitlines()
    lines = {name: size_of(name) for name in untracked if (ROOT / name).is_file()}
    for row in git("diff", "--numstat", "--no-renames", commit, "--").splitlines():
        added, deleted, name = row.split("\t")
        lines[name] = 1 if added == "-" else max(1, int(added) + int(deleted))
    return lines


def ages() -> dict[str, int]:
    """For each recently changed file, the age of its newest change."""
    found = dict.fromkeys(changed_since("HEAD") or {}, 0)
    log = git("log", f"--max-count={MAX_AGE}", "--name-only", "--no-renames", "--format=%x00")
    for age, names in enumerate(log.split("\0")):
        for name in names.splitlines():
            found.setdefault(name, age)
    return found


def measure(parts: list[Part], passes: dict[str, Pass]) -> dict[str, Change]:
    """By the name of each part."""
    sizes = {name: size_of(name) for name in present_files()}
    differences = {commit: changed_since(commit) for commit in {p.commit for p in passes.values()}}
    age_of = ages()
    changes = {}
    for part in parts:
        last = passes.get(part.name)
        changed = differences[last.commit] if last else None
        if changed is None:
            last, changed = None, sizes
        lines = {name: count for name, count in changed.items() if part.covers(name)}
        changes[part.name] = Change(
            lines=lines,
            sizes={name: size for name, size in sizes.items() if part.covers(name)},
            age=min((age_of.get(name, MAX_AGE) for name in lines), default=MAX_AGE),
            last=last,
        )
    return changes
