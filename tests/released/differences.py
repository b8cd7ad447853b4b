# SPDX-License-Identifier: MIT OR Apache-2.0
"""Reads the failures in the output of a released suite.

Many assertions are in shared helpers, so a line alone would stand for every test that reaches it.
A failure is named by its test and its line, and by its count if it occurs more than once.
"""

import collections
import functools
import re


def in_gtest(text):
    for run in text.split("[ RUN      ] ")[1:]:
        test = run.split("\n", 1)[0]
        _, *parts = re.split(r"(?m)(\w+\.[ch]pp:\d+|unknown file): Failure$", run)
        for line, message in zip(parts[::2], parts[1::2], strict=True):
            step = re.search(r"(\w+\.txt:\d+): \$", message)
            place = f"{step[1] if step else test} {line}"
            keys = re.findall(r"(?m)^schema \S+: .*", message)
            yield from [f"{place} {key}" for key in keys] or [place]


def in_unittest(text):
    for report in re.split(r"(?m)^(?:FAIL|ERROR): ", text)[1:]:
        lines = re.findall(r'/(test_\w+\.py)", line (\d+)', report)
        yield " ".join([report.split()[0], *(":".join(line) for line in lines[-1:])])


def lines_like(pattern):
    return functools.partial(re.findall, pattern, flags=re.M)


# How each kind of suite names a failure, and the line that shows that it ran to its end.
GTEST = (in_gtest, r" ran\.")
UNITTEST = (in_unittest, r"^Ran [1-9]")
MANUAL = (lines_like(r"^([\w/-]+\.md:\d+): (?!skipped)"), r"[1-9]\d* examples ran")
FIRST_MANUAL = (
    lines_like(r"^([\w/-]+\.md: (?:\$ .*|exit code \d+))"),
    r"^[1-9]\d* \w+, \d+ differ",
)
C_CHECKS = (lines_like(r"^(line \d+|\w[^:\n]*): "), "")


def differences(kind, text, code):
    failures, end = kind
    counts = collections.Counter(failures(text) if code else [])
    found = {place if count == 1 else f"{place} ({count} times)" for place, count in counts.items()}
    if code != bool(found) or not re.search(end, text, re.M):
        found.add(f"ended early with {code}")
    return found


def missing_keys(released, seen):
    """`released` has a line "PATH: KEY..." for each object. A schema lets most keys be absent."""
    objects = re.findall(r"(?m)^([^#\s]+): (.*)", released)
    keys = {f"{path}.{key}" for path, names in objects for key in names.split()}
    return {f"missing key {key}" for key in keys - set(seen.splitlines())}
