# SPDX-License-Identifier: MIT OR Apache-2.0
"""Checks that the manual lists every code of a finding, and no other.

Codes reach a finding in too many ways to follow them through the source. The check therefore takes
every text literal that is shaped like a code, in the files that can report a fault. Each must be
listed as a code, be an option of the program, or be named in other_words.txt."""
import pathlib
import re
from collections.abc import Iterator

import pages

PAGE = "docs/reference/findings.md"
OTHER_WORDS = "tests/docs/other_words.txt"
FOLDERS = ("arena", "jss", "kladde", "tay", "engine", "model", "store")
REPORTS_FAULTS = re.compile(r"[Ff]inding|(?<!de)[Ff]ault|Refusal|namespace (word|reason)"
                            r"|ErrorCode::(damaged|torn|unsupported)")
JSON_KEY = re.compile(r'(\.|->)(set|find|has|key|text|integer)\(\s*"[\w-]+"')
COMPOUND = re.compile(r'"([a-z][a-z0-9]*(?:[-_][a-z0-9]+)+|(?:[A-Z][a-z]+){2,})"')
# A single word counts only where it is plainly a code.
SINGLE = re.compile(r'(?:\b(?:code|word) = |\b(?:note|warn|damaged)\(|Fault\{)\s*"(\w+)"')


def listed(root: pathlib.Path) -> set[str]:
    """The first column of the tables of codes, and the page's list of notes."""
    page = pages.Page(PAGE, root).text
    tay = pages.Page("docs/spec/tay.md", root).text.partition("### 12.2")[2].partition("\n## ")[0]
    cells = re.findall(r"^\| (`.*?) \|", page + tay, re.M)
    cells += re.findall(r"need no action:(.*?)\n\n", page, re.S)
    return set(re.findall(r"`([^`]+)`", " ".join(cells)))


def problems(root: pathlib.Path) -> Iterator[str]:
    codes, used = listed(root), set()
    others = set(re.sub(r"#.*", "", (root / OTHER_WORDS).read_text(encoding="utf-8")).split())
    options = re.findall(r"--([\w-]+)", pages.Page("docs/reference/commands.md", root).text)
    known = {*codes, *others, *options}
    for path in sorted([*(root / "src").rglob("*.[ch]pp"), *(root / "tools").rglob("*.[ch]pp")]):
        name = path.relative_to(root)
        text = re.sub(r"(?m)^\s*//.*", "", path.read_text(encoding="utf-8"))
        used |= set(re.findall(r'"([\w-]+)"', text))
        words = re.findall(r'\bcode = "([a-z][\w-]+)"', text)
        # The job queue reports errors to its callers, but no findings.
        if name.parts[1] in FOLDERS and "queue" not in name.parts and REPORTS_FAULTS.search(text):
            words += COMPOUND.findall(JSON_KEY.sub("", text)) + SINGLE.findall(text)
        for word in sorted(set(words) - known):
            yield f"{name}: add `{word}` to {PAGE}, or to {OTHER_WORDS} if no finding has that code"
    for code in sorted(codes - used):
        yield f"{PAGE}: the program has no finding `{code}`"
