#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Writes the generated pages of docs/reference and docs/spec.

    reference.py VARVE            writes the pages
    reference.py VARVE --check    exits 1 if one of them is not current"""
import os
import re
import subprocess
import sys

import pages
import reference_columns
import reference_commands
import reference_metrics
import reference_python


class Program:
    def __init__(self, varve):
        self.varve, self.texts = varve, {}
        self.verbs = re.findall(r"^  ([a-z]+)  +\S", self.help().split("\nFormats")[0], re.M)

    def help(self, *verb):
        if verb not in self.texts:
            self.texts[verb] = subprocess.run(
                [self.varve, *verb, "--help-all"], check=True, capture_output=True, text=True,
                env=os.environ | {"COLUMNS": "100"}).stdout
        return self.texts[verb]

    def accepts(self, verb, option):
        """Without its operands, the command does nothing."""
        done = subprocess.run([self.varve, verb, option], capture_output=True, text=True)
        return done.returncode == 64 and "unknown option" not in done.stderr

    def unknown_words(self, arguments, allows_hidden=False):
        """Yields a message for the verb and for each long option that the help does not know."""
        verb = arguments.split()[0]
        if not re.fullmatch(r"[a-z]+", verb):
            return
        if verb not in self.verbs:
            yield f"varve has no command `{verb}`"
            return
        for option in re.findall(r"(?<!\S)--[a-z][\w-]*", re.split(r" [|;&>]", arguments)[0]):
            is_listed = re.search(rf"{option}(?![\w-])", self.help(verb))
            if not is_listed and not (allows_hidden and self.accepts(verb, option)):
                yield f"`varve {verb}` has no option {option}"


def main():
    varve, stale = os.path.abspath(sys.argv[1]), []
    columns, field_columns = reference_columns.both_pages(varve)
    for name, (title, *paragraphs) in {
        "reference/commands": reference_commands.page(Program(varve)),
        "reference/columns": columns,
        "spec/columns": field_columns,
        "reference/metrics": reference_metrics.page(varve),
        "reference/python": reference_python.page(),
    }.items():
        path = pages.ROOT / f"docs/{name}.md"
        mark = f"{pages.GENERATED}tests/docs/reference.py -->"
        text = "\n\n".join([title, mark, *paragraphs]) + "\n"
        if "--check" not in sys.argv[2:]:
            path.write_text(text, encoding="utf-8")
        elif path.read_text(encoding="utf-8") != text:
            stale.append(f"{name}.md")
    if stale:
        sys.exit(f"not current: {', '.join(stale)}; run tests/docs/reference.py {sys.argv[1]}")


if __name__ == "__main__":
    main()
