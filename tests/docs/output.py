# SPDX-License-Identifier: MIT OR Apache-2.0
"""Compares printed lines with those a page shows, and rewrites the page's when they differ."""
import difflib
import re

GAP = "..."
# What no two runs have in common. Any other text that varies, such as an id, is shown as a gap.
DURATION_OR_RATE = re.compile(r"\b\d[\d,.]*(e-\d+)? (s|[kMG]?B/s)\b")
# A size or offset that depends on the compressor's version is shown as ~N.
WILDCARD = re.compile(r"(\.\.\.|~\d+(?:,\d{3})*)")
INTEGER = r"(?<![\d,])(\d+(?:,\d{3})*)(?!,?\d)"
TOLERANCE = 0.1


def masked(line):
    """The line without durations, rates and the width of columns."""
    return re.sub(r"\s+", " ", DURATION_OR_RATE.sub("#", line.strip()))


def exact(line):
    return line


def line_matches(shown, line):
    """In `shown`, "..." stands for any text, and ~N for an integer close to N."""
    def value(text):
        return int(text.lstrip("~").replace(",", ""))

    parts = WILDCARD.split(shown)
    pattern = "".join(re.escape(part) if index % 2 == 0 else ".*" if part == GAP else INTEGER
                      for index, part in enumerate(parts))
    found = re.fullmatch(pattern, line)
    sizes = [value(part) for part in parts[1::2] if part != GAP]
    return bool(found) and all(abs(value(text) - size) <= TOLERANCE * size
                               for text, size in zip(found.groups(), sizes, strict=True))


def matches(expected, printed, normal):
    """Whether the lines agree. A line "..." stands for any lines."""
    def trimmed(lines):
        return [normal(line) for line in "\n".join(lines).rstrip("\n").splitlines()]

    lines = trimmed(printed)
    places = [0]  # where the next shown line may be, ascending
    for shown in trimmed(expected):
        if places and shown.strip() == GAP:
            places = range(places[0], len(lines) + 1)
        else:
            places = [at + 1 for at in places if at < len(lines) and line_matches(shown, lines[at])]
    return len(lines) in places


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
