# SPDX-License-Identifier: MIT OR Apache-2.0
"""Compares printed lines with those a page shows, and rewrites the page's when they differ."""
import difflib
import re

GAP = "..."
# What no two runs have in common. Any other text that varies, such as an id, is shown as a gap.
DURATION_OR_RATE = re.compile(r"\b\d[\d,.]*(e-\d+)? (s|[kMG]?B/s)\b")


def masked(line):
    """The line without durations, rates and the width of columns."""
    return re.sub(r"\s+", " ", DURATION_OR_RATE.sub("#", line.strip()))


def exact(line):
    return line


def matches(expected, printed, normal):
    """Whether the lines agree. A line "..." stands for any lines, "..." in a line for any text."""
    def trimmed(lines):
        return "\n".join(lines).rstrip("\n").splitlines()

    pattern = "".join(
        r"(?:.*\n)*?" if line.strip() == GAP
        else ".*".join(map(re.escape, normal(line).split(GAP))) + r"\n"
        for line in trimmed(expected))
    return bool(re.fullmatch(pattern, "".join(normal(line) + "\n" for line in trimmed(printed))))


def most_similar(line, printed, start, normal):
    def similarity(index):
        return difflib.SequenceMatcher(None, normal(line), normal(printed[index])).ratio()

    return max(range(start, len(printed)), key=similarity)


def rewritten(expected, printed, normal):
    """The printed lines, cut where `expected` has gaps. Lines that still match are kept."""
    runs = [[]]
    for line in expected:
        if line.strip() == GAP:
            runs.append([])
        else:
            runs[-1].append(line)
    result, at = [], 0
    for number, run in enumerate(runs):
        if number > 0:
            result.append(GAP)
        if (run or len(runs) == 1) and at < len(printed):
            first = at if number == 0 else most_similar(run[0], printed, at, normal)
            is_last = number == len(runs) - 1
            at = len(printed) if is_last else most_similar(run[-1], printed, first, normal) + 1
            for line in printed[first:at]:
                result.append(next((old for old in run if matches([old], [line], normal)), line))
    return [line.rstrip() for line in result]
