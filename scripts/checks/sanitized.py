# SPDX-License-Identifier: MIT OR Apache-2.0
"""The build with clang, ASan and UBSan that the tests, the fuzz corpora and the mutants share.

It is made from a copy of the sources that has every mutant, switched off. So one build serves all
three, and a mutant that no longer compiles is noticed at once.
"""

import json
import os
import re
import subprocess
import sys

from baseline import ROOT, present_files

from checks.mutations import CATALOGUE, mutants_of, mutated_sources
from checks.part import SHARED

TREE = ROOT / "build/sanitized"
BUILD = TREE / "build/asan"
# These tests run none of the code that is built, and some need a repository around them.
WITHOUT_PRODUCT = re.compile(
    r"(lint|oracle|compile_fail|released|checks)\.|kladde\.compile_"
    r"|docs\.(check_pages|reference|runner_test)$"
)
SUITE = re.compile(r"^(?:TYPED_)?TEST(?:_[FP])?\(\s*(\w+),", re.M)


def update_tree() -> None:
    """Unchanged files keep their times, so that rebuilds are short."""
    sources = mutated_sources(mutants_of(*CATALOGUE))
    names = present_files()
    listing = TREE / "copied-files"
    if listing.exists():
        for name in set(listing.read_text(encoding="utf-8").splitlines()) - set(names):
            (TREE / name).unlink(missing_ok=True)
    for name in names:
        content = sources[name].encode() if name in sources else (ROOT / name).read_bytes()
        copy = TREE / name
        if not copy.exists() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)
            if name == "CMakePresets.json":
                (BUILD / "build.ninja").unlink(missing_ok=True)
        copy.chmod((ROOT / name).stat().st_mode)
    listing.write_text("\n".join(names), encoding="utf-8")
    # The copy's presets and scripts look for the one Python in their own tree.
    venv = TREE / "build/venv"
    if not venv.is_symlink():
        venv.parent.mkdir(exist_ok=True)
        venv.symlink_to("../../venv")


def build(targets: list[str]) -> None:
    """Exits if the build fails."""
    update_tree()
    commands = [["ninja", "-C", str(BUILD), f"-j{len(os.sched_getaffinity(0))}", *targets]]
    if not (BUILD / "build.ninja").exists():
        commands.insert(0, ["cmake", "--preset", "asan", f"-DVARVE_SHARED_DIR={SHARED}"])
    for command in commands:
        if subprocess.run(command, cwd=TREE).returncode:
            sys.exit(
                "The sanitized build failed. If the error is in a line that has VARVE_MUTANT, "
                "correct that mutant in tests/mutants."
            )


def folders_by_suite() -> dict[str, set[str]]:
    """The folders of tests/ that define each GoogleTest suite."""
    folders: dict[str, set[str]] = {}
    for name in present_files():
        if name.startswith("tests/") and name.endswith(".cpp"):
            for suite in SUITE.findall((ROOT / name).read_text(encoding="utf-8")):
                folders.setdefault(suite, set()).add(name.split("/")[1])
    return folders


def folders_of(name: str, command: list[str], by_suite: dict[str, set[str]]) -> set[str]:
    """A script's name begins with its folder, and that of a GoogleTest case with its program."""
    if WITHOUT_PRODUCT.match(name):
        return set()
    case = re.search(r"--gtest_filter=(?:\w+/)?(\w+)(?:/\d+)?\.\w", " ".join(command))
    if case and case[1] in by_suite:
        return by_suite[case[1]]
    return {name.partition(".")[0]}


def test(folder: str, known: set[str], arguments: list[str]) -> int:
    """Runs the tests of one folder at their smallest size. Exits if a test has no known folder."""
    ctest = ["ctest", "--test-dir", str(BUILD)]
    listing = json.loads(subprocess.check_output([*ctest, "--show-only=json-v1"]))
    by_suite = folders_by_suite()
    names = []
    for entry in listing["tests"]:
        if entry["name"].endswith("_NOT_BUILT"):
            continue
        folders = folders_of(entry["name"], entry.get("command", []), by_suite)
        if folders and not folders & known:
            sys.exit(f"No part of scripts/checks/catalogue.py runs the test {entry['name']}.")
        if folder in folders:
            names.append(entry["name"])
    if not names:
        sys.exit(f"tests/{folder} has no tests in the sanitized build.")
    # By name, because with -R or -E, ctest would apply numbers to the tests that those leave.
    chosen = BUILD / f"tests-of-{folder}.txt"
    chosen.write_text("\n".join(names) + "\n", encoding="utf-8")
    # Many tests wait, hence two jobs for each core.
    ctest += ["-j", str(2 * len(os.sched_getaffinity(0))), "--output-on-failure"]
    ctest += ["--no-tests=error", "--tests-from-file", str(chosen), *arguments]
    return subprocess.run(ctest, env=os.environ | {"VARVE_TEST_SMALL": "1"}).returncode
