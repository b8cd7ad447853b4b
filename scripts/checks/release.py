# SPDX-License-Identifier: MIT OR Apache-2.0
"""Decides what is left of the release run.

1. A run begins if the file has no passes, or only those of a published release. It then has every
   part of `catalogue.release()`.
2. If the code has changed since the file's commit, that is a fix. A few parts become due, and the
   other passes stay.
3. In both cases clang-tidy runs first, and only its pass moves the file's commit. CI relies on
   that, and leaves out the files that have not changed since.
"""

import subprocess

from baseline import ROOT, changed_since, head

from checks import catalogue, products, release_file
from checks.part import Part
from checks.release_file import ReleaseRun

# The run itself writes these.
RESULTS = {release_file.NAME, "docs/reference/reliability.md"}
# How the names of these files begin.
PLATFORM_CODE = ("src/base/", "src/io/")
PACKAGING = (
    ".dockerignore",
    ".python-version",
    "CMakeLists.txt",
    "CMakePresets.json",
    "bindings/python/bundle_libraries.py",
    "bindings/python/make_wheel.py",
    "bindings/python/tasks_",
    "cmake/",
    "scripts/activate",
    "scripts/dist",
    "scripts/packages",
    "scripts/quickstart",
    "scripts/require",
    "scripts/venv",
    "tests/install/",
)
# The same for how they end, in any folder.
PACKAGING_NAMES = ("/CMakeLists.txt", "pyproject.toml", "Dockerfile", ".yaml")


def last_release() -> str:
    return (ROOT / "tests/released/commit.txt").read_text(encoding="utf-8").strip()


def is_published(commit: str) -> bool:
    command = ["git", "merge-base", "--is-ancestor", commit, last_release()]
    return subprocess.run(command, cwd=ROOT, stderr=subprocess.DEVNULL).returncode == 0


def needs_aarch64(files: set[str]) -> bool:
    return any(file.startswith(PLATFORM_CODE) for file in files)


def due_after_fix(files: set[str]) -> set[str]:
    parts = [*catalogue.FIXED, *catalogue.GUARD]
    if any(file.startswith(PACKAGING) or file.endswith(PACKAGING_NAMES) for file in files):
        parts += catalogue.install()
    if needs_aarch64(files):
        parts.append(catalogue.AARCH64)
    tiers = (name for product in products.affected_by(files) for name in products.tier_of(product))
    return {*tiers, *(part.name for part in parts)}


def brought_up_to_date(run: ReleaseRun) -> ReleaseRun:
    """Returns `run` itself if no code has changed since its commit."""
    changed = changed_since(run.commit)
    if changed is None or not run.passed or is_published(run.commit):
        unreleased = changed_since(last_release())
        is_due = unreleased is None or needs_aarch64(unreleased)
        return ReleaseRun(head(), due={catalogue.AARCH64.name} if is_due else set())
    if changed <= RESULTS:
        return run
    due = due_after_fix(changed)
    return ReleaseRun(head(), run.passed - due, run.due | due)


def remaining(run: ReleaseRun) -> list[Part]:
    wanted = {part.name for part in catalogue.release()} - run.passed | run.due
    return [part for part in catalogue.all_parts() if part.name in wanted]


def uncommitted() -> list[str]:
    return sorted((changed_since("HEAD") or set()) - RESULTS)
