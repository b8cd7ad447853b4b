# SPDX-License-Identifier: MIT OR Apache-2.0
"""Determines which files are new or changed since the commit at which linting began.

A moved file is not new. Moves are followed commit by commit, so a file stays old however much it
changes after its move.
"""

import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
BASELINE = "2908dcbc"


def git(*arguments: str) -> str:
    return subprocess.run(
        ["git", "-c", "core.quotePath=false", *arguments],
        cwd=ROOT,
        check=True,
        stdout=subprocess.PIPE,
        encoding="utf-8",
        errors="replace",
    ).stdout


def present_files() -> list[str]:
    """Tracked files, and untracked ones that are not ignored."""
    names = git("ls-files", "--cached", "--others", "--exclude-standard").splitlines()
    return sorted(name for name in set(names) if (ROOT / name).is_file())


def head() -> str:
    return git("rev-parse", "--short=12", "HEAD").strip()


def changed_since(commit: str) -> set[str] | None:
    """The files in which the working tree differs from a commit, or None if the clone lacks it."""
    exists = ["git", "cat-file", "-e", f"{commit}^{{commit}}"]
    if subprocess.run(exists, cwd=ROOT, stderr=subprocess.DEVNULL).returncode:
        return None
    tracked = git("diff", "--name-only", "--no-renames", commit, "--")
    return set((tracked + git("ls-files", "--others", "--exclude-standard")).splitlines())


def origins() -> dict[str, str]:
    """Maps the current path of each old file to its path in the baseline."""
    old = {name: name for name in git("ls-tree", "-r", "--name-only", BASELINE).splitlines()}
    moves = ("--name-status", "--find-renames", "-l0", "--diff-filter=RD")
    history = git("log", "--reverse", "--topo-order", "--format=", *moves, f"{BASELINE}..HEAD")
    for line in (history + git("diff", *moves, "HEAD")).splitlines():
        _, *paths = line.split("\t")
        origin = old.pop(paths[0], None) if paths else None
        if origin and len(paths) == 2:
            old[paths[1]] = origin
    return old


def new_files() -> list[str]:
    old = origins()
    return [name for name in present_files() if name not in old]


def changed_sources(suffixes: tuple[str, ...]) -> list[str]:
    """Old C++ files that differ from the baseline in more than their #include lines."""

    def code(text: str) -> list[str]:
        return [line for line in text.splitlines() if line and not line.startswith("#include")]

    old = origins()
    return [
        name
        for name in present_files()
        if name in old
        and name.endswith(suffixes)
        and code((ROOT / name).read_text(encoding="utf-8"))
        != code(git("show", f"{BASELINE}:{old[name]}"))
    ]
