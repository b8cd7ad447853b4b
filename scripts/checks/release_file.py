# SPDX-License-Identifier: MIT OR Apache-2.0
"""The tracked file with the state of the release run."""

import dataclasses
import sys

from baseline import ROOT, changed_since

NAME = ".ci/release-run.txt"
HEADER = "# Written by `scripts/slow-checks release`. clang-tidy has passed at this commit.\n"
# A change to one of these makes clang-tidy read all files again.
TIDY_SETTINGS = {".clang-tidy", "scripts/tidy", "scripts/baseline.py"}


@dataclasses.dataclass
class ReleaseRun:
    commit: str
    passed: set[str] = dataclasses.field(default_factory=set)
    # What a change has added to the run, or makes it repeat.
    due: set[str] = dataclasses.field(default_factory=set)


def read() -> ReleaseRun:
    """Exits at a line that cannot be read, such as one of a merge conflict."""
    run = ReleaseRun("")
    for line in (ROOT / NAME).read_text(encoding="utf-8").splitlines():
        match line.split():
            case ["commit", commit]:
                run.commit = commit
            case ["passed", name]:
                run.passed.add(name)
            case ["due", name]:
                run.due.add(name)
            case _ if not line.startswith("#"):
                sys.exit(f"{NAME} has an unknown line: {line}")
    return run


def write(run: ReleaseRun) -> None:
    lines = [f"commit {run.commit}"]
    lines += [f"due {name}" for name in sorted(run.due)]
    lines += [f"passed {name}" for name in sorted(run.passed)]
    draft = ROOT / "build/release-run.txt"
    draft.write_text(HEADER + "\n".join(lines) + "\n", encoding="utf-8")
    draft.replace(ROOT / NAME)


def left_to_tidy(names: list[str]) -> list[str]:
    """Those that differ from the run's commit, or all if that is in doubt."""
    changed = changed_since(read().commit)
    if changed is None or changed & TIDY_SETTINGS:
        return names
    return [name for name in names if name in changed]
