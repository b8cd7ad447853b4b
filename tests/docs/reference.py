#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Writes docs/reference/commands.md from the program's help.

    reference.py VARVE            writes the page
    reference.py VARVE --check    exits 1 if the page is not what the help says"""
import os
import re
import subprocess
import sys

import pages

PAGE = "docs/reference/commands.md"
OPTION = re.compile(r" +((?:-\w, )?--[\w-]+(?: \S+)?) +(.*)")
ARGUMENT = re.compile(r"  ([A-Z][A-Z.]*)  +(.*)")
HEAD = f"""# Commands

{pages.GENERATED}tests/docs/reference.py -->
This page is generated from `varve VERB --help`, which also has examples. `varve man` prints the
same text as a manual page. Every command uses the same [exit codes](exit-codes.md).
"""


class Program:
    def __init__(self, varve):
        self.varve, self.texts = varve, {}
        self.verbs = re.findall(r"^  ([a-z]+)  +\S", self.help().split("\nFormats")[0], re.M)

    def help(self, *verb):
        if verb not in self.texts:
            self.texts[verb] = subprocess.run(
                [self.varve, *verb, "--help"], check=True, capture_output=True, text=True,
                env=os.environ | {"COLUMNS": "100"}).stdout
        return self.texts[verb]

    def unknown_words(self, arguments):
        """Yields a message for the verb and for each long option that the help does not know."""
        verb = arguments.split()[0]
        if not re.fullmatch(r"[a-z]+", verb):
            return
        if verb not in self.verbs:
            yield f"varve has no command `{verb}`"
            return
        for option in re.findall(r"(?<!\S)--[a-z][\w-]*", re.split(r" [|;&>]", arguments)[0]):
            if not re.search(rf"{option}(?![\w-])", self.help(verb)):
                yield f"`varve {verb}` has no option {option}"


def escaped(text):
    """Plain text as Markdown; what is between backquotes stays as it is."""
    parts = re.split(r"(`[^`]*`)", text)
    return "".join(part if part.startswith("`") else re.sub(r"[*<\[]", r"\\\g<0>", part)
                   for part in parts).replace("|", r"\|")


def section(verb, text):
    """The usage line, the description and a table of arguments and options, without examples."""
    usage, *paragraphs = text[re.search(rf"^varve {verb}\b", text, re.M).start():].split("\n\n")
    prose, rows = [], []
    for paragraph in paragraphs:
        lines = paragraph.splitlines()
        if not any(OPTION.fullmatch(line) or ARGUMENT.fullmatch(line) for line in lines):
            prose += [escaped("\n".join(line.strip() for line in lines)), ""]
            continue
        for line in lines:
            entry = OPTION.fullmatch(line) or ARGUMENT.fullmatch(line)
            if entry and not line.startswith(" " * 7):
                rows.append([entry[1], entry[2]])
            elif line.startswith(" ") and rows:
                rows[-1][1] += " " + line.strip()
    table = [f"| {escaped(f'`{name}`')} | {escaped(meaning)} |" for name, meaning in rows
             if not name.endswith("--help")]
    head = ["| argument | meaning |", "|---|---|"] if table else []
    return "\n".join([f"## {verb}", "", f"`{' '.join(usage.split())}`", "", *prose, *head, *table])


def page(program):
    index = " · ".join(f"[{verb}](#{verb})" for verb in program.verbs)
    sections = (section(verb, program.help(verb)).rstrip() + "\n" for verb in program.verbs)
    return "\n".join([HEAD, index + "\n", *sections])


def main():
    path, text = pages.ROOT / PAGE, page(Program(sys.argv[1]))
    if "--check" not in sys.argv[2:]:
        path.write_text(text, encoding="utf-8")
    elif path.read_text(encoding="utf-8") != text:
        sys.exit(f"{PAGE} differs from the help; run tests/docs/reference.py {sys.argv[1]}")


if __name__ == "__main__":
    main()
