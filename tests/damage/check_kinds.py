#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Checks that each case and test that kinds.tsv names exists. Exits 1 if one does not.

    check_kinds.py ROOT
"""
import pathlib
import re
import sys

FORMATS = ["arena", "kladde", "tay", "jss"]


def kinds(root):
    """The kinds of trouble: a name, and for each format a case, a test, or why there is none."""
    for line in (root / "tests/damage/kinds.tsv").read_text(encoding="utf-8").splitlines():
        if not line.startswith("#"):
            yield line.split("\t")


def untried(root):
    """What the list of kinds names and nobody tries."""
    tests = "".join(path.read_text(encoding="utf-8")
                    for path in (root / "tests").rglob("*_test.cpp"))
    for kind, *cells in kinds(root):
        if len(cells) != len(FORMATS):
            yield f"{kind}: a line has {len(FORMATS) + 1} columns"
        for name, cell in zip(FORMATS, cells, strict=False):
            cases = (root / f"tests/damage/cases/{name}.cases").read_text(encoding="utf-8")
            suite, _, test = cell.partition(".")
            if not (cell.startswith("- ") or f"\n{cell} -> " in cases
                    or re.search(rf"\bTEST\w*\({suite},\s*{test}\)", tests)):
                yield f"{kind}, {name}: neither a case nor a test: {cell}"


def main():
    missing = list(untried(pathlib.Path(sys.argv[1])))
    for one in missing:
        print(one)
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
