# SPDX-License-Identifier: MIT OR Apache-2.0
"""The reference of commands, from the program's help."""
import collections
import re
from collections.abc import Iterator
from typing import Any

import pages

ENTRY = re.compile(r" {2,6}((?:-\w, )?--[\w-]+(?: \S+)?|[A-Z\[]\S*)(?: +(.*))?")
PAGE_NAME = re.compile(r"\bdocs/([\w/-]+\.md)")
OF_FORMAT = re.compile(r"(arena|jss|kladde|tay): (.*)")
SUMMARY = re.compile(r"^  ([a-z]+)  +(.*(?:\n   .*)*)", re.M)
BUDGET = re.compile(r"tay: (maximum|time limit)")
BUDGETS = "Budgets of tay"
EVERYDAY = "Options of most commands"
SOME = "Options of some commands"
REMOTE_OPTIONS = ("--api-key-file", "--ca-file")
PLAIN_STORE = ("file or directory", "store to serve", "a tay store", "an existing store")
# These mean the same in every command, although the wording of the help differs.
ALIKE = (*REMOTE_OPTIONS, "--bom", "--json", "--partial", "--spreadsheet", "--verbatim")
HEAD = """This page lists every command and option. `varve COMMAND --help-all` and the man pages
also describe each command at length, with examples. `STORE` is the file or directory of a store.
An option that several commands share is [described once](#shared-options), after the commands,
and a command's help says which of a format's options it takes. See also
[exit codes](options.md#exit-codes), and the forms of [durations, sizes and times](options.md)."""

Entry = tuple[str, str]  # an argument or option, and its meaning


class Help:
    """`prose` has the summary, the guide's name, and the paragraphs that describe an action."""

    def __init__(self, verb: str, summary: str, text: str) -> None:
        _, start, rest = f"\n{text}".partition(f"\nvarve {verb}")
        usage, *paragraphs = (start + rest).split("\n\n")
        self.usage = " ".join(usage.split())
        self.prose = [f"{summary[0].upper()}{summary[1:]}."]
        self.entries: list[Entry] = []
        for paragraph in paragraphs:
            lines = paragraph.splitlines()
            if any(ENTRY.fullmatch(line) for line in lines):
                self._add_entries(lines)
            elif paragraph.startswith("See docs/"):
                self.prose[0] += f" {paragraph}"
            elif "ACTION STORE" in self.usage and paragraph.startswith("`"):
                text = " ".join(line.strip() for line in lines)
                # The reference of tay has the rest of the server's paragraph.
                self.prose.append(re.sub(r"(^`serve` .*?\.) .*", r"\1", text))

    def _add_entries(self, lines: list[str]) -> None:
        for line in lines:
            if entry := ENTRY.fullmatch(line):
                self.entries.append((entry[1], entry[2] or ""))
            elif line.startswith(" "):
                name, meaning = self.entries.pop()
                self.entries.append((name, f"{meaning} {line.strip()}".strip()))


def long_name(entry: Entry) -> str:
    return entry[0].split(", ")[-1].split()[0]


def shared_entries(helps: dict[str, Help]) -> dict[str, list[Entry]]:
    """By section, the most frequent meaning of each argument, if several commands have it."""
    counts = collections.Counter(entry for one in helps.values() for entry in one.entries)
    by_name = {long_name(entry): entry for entry in sorted(counts, key=counts.__getitem__)
               if counts[entry] > 1 or long_name(entry) in ALIKE}
    sections: dict[str, list[Entry]] = collections.defaultdict(list)
    for _, entry in sorted(by_name.items()):
        if BUDGET.match(entry[1]):
            title = BUDGETS
        elif entry[0].startswith(REMOTE_OPTIONS):
            title = "Options for remote stores"
        elif of_format := OF_FORMAT.fullmatch(entry[1]):
            title = f"Options for {of_format[1]}"
        else:
            title = EVERYDAY if counts[entry] > len(helps) / 2 else SOME
        sections[title].append(entry)
    return {title: sections[title] for title in sorted(
        sections, key=lambda title: (not title.startswith("Options of"), title == BUDGETS, title))}


def is_plain(entry: Entry) -> bool:
    """Whether the entry says no more about a store than the head of the page does."""
    return entry[0] == "STORE" and entry[1] in PLAIN_STORE


def link(title: str) -> str:
    """A link to a section of shared options, under the name of its subject."""
    name = "budgets" if title == BUDGETS else title.removeprefix("Options for ")
    return f"[{name}](#{title.lower().replace(' ', '-')})"


def entry_table(entries: list[Entry]) -> str:
    return pages.table(["argument", "meaning"], [(f"`{name}`", text) for name, text in entries])


def page(program: Any) -> Iterator[str]:
    summaries = {verb: " ".join(text.split()) for verb, text in SUMMARY.findall(program.help())}
    helps = {verb: Help(verb, summaries[verb], program.help(verb)) for verb in program.verbs}
    sections = shared_entries(helps)
    section_of = {entry: title for title, entries in sections.items() for entry in entries}
    alike = {long_name(entry): entry for entry in section_of if long_name(entry) in ALIKE}
    yield from ("# Commands", HEAD, ", ".join(f"[{verb}](#{verb})" for verb in helps))
    for verb, one in helps.items():
        yield from (f"## {verb}", f"`{one.usage}`")
        yield from (PAGE_NAME.sub(r"[\1](../\1)", pages.escaped(text)) for text in one.prose)
        entries = [alike.get(long_name(entry), entry) for entry in one.entries]
        if own := [entry for entry in entries if entry not in section_of and not is_plain(entry)]:
            yield entry_table(own)
        names = [f"`{long_name(entry)}`" for entry in entries
                 if entry[0].startswith("-") and section_of.get(entry) == SOME]
        used = {section_of.get(entry) for entry in entries} - {EVERYDAY, SOME}
        names += [link(title) for title in sections if title in used]
        if names:
            yield f"Shared options: {', '.join(names)}."
    yield "## Shared options"
    for title, entries in sections.items():
        yield f"### {title}"
        yield entry_table([(name, OF_FORMAT.sub(r"\2", text)) for name, text in entries
                           if name.startswith("-")])
