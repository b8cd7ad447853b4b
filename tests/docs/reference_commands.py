# SPDX-License-Identifier: MIT OR Apache-2.0
"""The reference of commands, from the program's help."""
import re
from collections.abc import Iterator
from typing import Any

import pages

ENTRY = re.compile(r" {2,6}((?:-\w, )?--[\w-]+(?: \S+)?|[A-Z\[]\S*)(?: +(.*))?")
PAGE_NAME = re.compile(r"\bdocs/([\w/-]+\.md)")
MANUAL_PLACE = "The manual is in "  # this paragraph differs between installations
OF_FORMAT = re.compile(r"(arena|jss|kladde|tay): (.*)")
RARE_OPTIONS = "Less common options"
HEAD = """This page is generated from `varve COMMAND --help`; `varve man` prints the same text.
Rarely needed options that commands share are described under [common options](#common-options),
and those that apply to one format under that format, after the commands.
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


def format_options(helps: dict[str, Help]) -> dict[str, list[Entry]]:
    """By format, the options that several commands describe in the same words."""
    options = [entry for one in helps.values() for entry in one.entries]
    found: dict[str, dict[str, Entry]] = {}
    for entry in sorted(options, key=options.count):
        if (described := OF_FORMAT.fullmatch(entry[1])) and options.count(entry) > 1:
            found.setdefault(described[1], {})[long_name(entry)] = entry
    return {name: [entry for _, entry in sorted(found[name].items())] for name in sorted(found)}


def entry_table(entries: list[Entry]) -> str:
    return pages.table(["argument", "meaning"], [(f"`{name}`", text) for name, text in entries])


def page(program: Any) -> Iterator[str]:
    helps = {verb: Help(verb, program.help(verb)) for verb in program.verbs}
    by_format = format_options(helps)
    of_formats = [entry for entries in by_format.values() for entry in entries]
    common = [entry for entry in common_options(helps) if entry not in of_formats]
    sections = {"Common options": common}
    sections |= {f"Options for {name}": entries for name, entries in by_format.items()}
    yield from ("# Commands", HEAD, " · ".join(f"[{verb}](#{verb})" for verb in helps))
    for verb, one in helps.items():
        yield from (f"## {verb}", f"`{one.usage}`")
        yield from (PAGE_NAME.sub(r"[\1](../\1)", pages.escaped(text)) for text in one.prose)
        if one.examples:
            yield pages.table(["example", "purpose"],
                              [(f"`{command.strip()}`", text) for command, text in one.examples])
        if own := [entry for entry in one.entries if entry not in common + of_formats]:
            yield entry_table(own)
        for title, entries in sections.items():
            shared = [long_name(entry) for entry in entries if entry in one.entries]
            if names := ", ".join(f"`{name}`" for name in shared if name != "--help"):
                yield f"[{title}](#{title.lower().replace(' ', '-')}): {names}."
    for title, entries in sections.items():
        rows = [(name, OF_FORMAT.sub(r"\2", text, count=1) if entries is not common else text)
                for name, text in entries]
        yield from (f"## {title}", entry_table(rows))
