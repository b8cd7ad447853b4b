# SPDX-License-Identifier: MIT OR Apache-2.0
"""The reference of commands, from the program's help."""
import re
from collections.abc import Iterator
from typing import Any

import pages

ENTRY = re.compile(r" {2,6}((?:-\w, )?--[\w-]+(?: \S+)?|[A-Z\[]\S*)(?: +(.*))?")
PAGE_NAME = re.compile(r"\bdocs/([\w/-]+\.md)")
MANUAL_PLACE = "The manual is in "  # this paragraph differs between installations
RARE_OPTIONS = "Less common options"
HEAD = """This page is generated from `varve COMMAND --help`; `varve man` prints the same text.
Rarely needed options that commands share are described under [common options](#common-options).
All commands use the same [exit codes](exit-codes.md) and the same forms of
[durations, sizes and times](values.md)."""

Entry = tuple[str, str]  # an argument or option, and its meaning


class Help:
    def __init__(self, verb: str, text: str) -> None:
        examples, start, rest = f"\n{text}".partition(f"\nvarve {verb}")
        usage, *paragraphs = (start + rest).split("\n\n")
        self.usage = " ".join(usage.split())
        self.examples = [line.rpartition("  # ")[::2] for line in examples.strip().splitlines()]
        self.prose: list[str] = []
        self.entries: list[Entry] = []
        self.rare: list[Entry] = []
        for paragraph in paragraphs:
            lines = paragraph.splitlines()
            if any(ENTRY.fullmatch(line) for line in lines):
                known = len(self.entries)
                self._add_entries(lines)
                if lines[0] == RARE_OPTIONS:
                    self.rare += self.entries[known:]
            elif paragraph.startswith(MANUAL_PLACE):
                self.prose += [f"See docs/{name}." for name in PAGE_NAME.findall(paragraph)]
            else:
                self.prose.append("\n".join(line.strip() for line in lines))

    def _add_entries(self, lines: list[str]) -> None:
        for line in lines:
            if entry := ENTRY.fullmatch(line):
                self.entries.append((entry[1], entry[2] or ""))
            elif line.startswith(" "):
                name, meaning = self.entries.pop()
                self.entries.append((name, f"{meaning} {line.strip()}".strip()))


def long_name(entry: Entry) -> str:
    return entry[0].split(", ")[-1].split()[0]


def common_options(helps: dict[str, Help]) -> list[Entry]:
    """Of a rarely needed option's meanings, the one that most commands have, if at least two do."""
    options = [entry for one in helps.values() for entry in one.entries
               if entry in one.rare or long_name(entry) == "--help"]
    by_name = {long_name(entry): entry for entry in sorted(options, key=options.count)
               if options.count(entry) > 1}
    return [by_name[name] for name in sorted(by_name)]


def entry_table(entries: list[Entry]) -> str:
    return pages.table(["argument", "meaning"], [(f"`{name}`", text) for name, text in entries])


def page(program: Any) -> Iterator[str]:
    helps = {verb: Help(verb, program.help(verb)) for verb in program.verbs}
    common = common_options(helps)
    yield from ("# Commands", HEAD, " · ".join(f"[{verb}](#{verb})" for verb in helps))
    for verb, one in helps.items():
        yield from (f"## {verb}", f"`{one.usage}`")
        yield from (PAGE_NAME.sub(r"[\1](../\1)", pages.escaped(text)) for text in one.prose)
        if one.examples:
            yield pages.table(["example", "purpose"],
                              [(f"`{command.strip()}`", text) for command, text in one.examples])
        if own := [entry for entry in one.entries if entry not in common]:
            yield entry_table(own)
        shared = [long_name(entry) for entry in common if entry in one.entries]
        if names := ", ".join(f"`{name}`" for name in shared if name != "--help"):
            yield f"[Common options](#common-options): {names}."
    yield from ("## Common options", entry_table(common))
