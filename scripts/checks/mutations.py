# SPDX-License-Identifier: MIT OR Apache-2.0
"""Reads the catalogue of mutants (tests/mutants/README.md), and applies it to the sources."""

import dataclasses
import pathlib
import re
import sys
import tomllib

from baseline import ROOT

CATALOGUE = sorted(ROOT.glob("tests/mutants/*.toml"))
# The last line keeps the line numbers of the original in messages and stack traces.
SELECTOR = """#ifndef VARVE_MUTANT
#include <cstdlib>
#include <string_view>
inline bool varve_mutant_selected(const char* name) {
  static const char* const k_chosen = std::getenv("VARVE_MUTANT");
  return k_chosen != nullptr && std::string_view(name) == k_chosen;
}
#define VARVE_MUTANT varve_mutant_selected
#endif
#line 1
"""


@dataclasses.dataclass(frozen=True)
class Mutant:
    name: str
    file: str
    fault: str
    code: str
    mutated: str
    killer: str
    survives: str = ""  # why no test kills it

    @property
    def program(self) -> str:
        return self.killer.partition(":")[0]


def mutants_of(*files: pathlib.Path) -> list[Mutant]:
    """Exits if a file is malformed, or if two entries have the same name."""
    mutants: dict[str, Mutant] = {}
    for path in files:
        try:
            entries = tomllib.loads(path.read_text(encoding="utf-8"))
            own = {name: Mutant(name, **entry) for name, entry in entries.items()}
        except (tomllib.TOMLDecodeError, TypeError) as error:
            sys.exit(f"{path}: {error}")
        if repeated := own.keys() & mutants.keys():
            sys.exit(f"{path}: an earlier file already has {', '.join(sorted(repeated))}")
        mutants |= own
    return list(mutants.values())


def tokens(text: str) -> list[re.Match[str]]:
    return list(re.finditer(r"\w+|[<>=!+-]=|&&|\|\||\+\+|->|::|\S", text))


def edit_of(mutant: Mutant, text: str) -> tuple[int, int, str]:
    """The smallest range of `text` that the mutant changes, and its replacement."""
    old, new = tokens(mutant.code), tokens(mutant.mutated)
    pattern = r"\s*".join(re.escape(token[0]) for token in old)
    found = list(re.finditer(pattern, text))
    if len(found) != 1:
        raise ValueError(f"{mutant.name}: its code occurs {len(found)} times in {mutant.file}")
    # Mutants may quote the same line, so what both versions share is left alone.
    head = tail = 0
    while head < len(old) - 1 and old[head][0] == new[head][0]:
        head += 1
    while head + tail < len(old) - 1 and old[-1 - tail][0] == new[-1 - tail][0]:
        tail += 1
    here, start = tokens(found[0][0]), found[0].start()
    replacement = mutant.mutated[new[head].start() : new[-1 - tail].end()]
    replacement = replacement.replace("MUTANT", f'VARVE_MUTANT("{mutant.name}")')
    return start + here[head].start(), start + here[-1 - tail].end(), f" {replacement} "


def mutated_sources(mutants: list[Mutant]) -> dict[str, str]:
    """The text of each affected file with all its mutants; exits if one does not apply."""
    sources, problems = {}, []
    for name in sorted({mutant.file for mutant in mutants}):
        text = (ROOT / name).read_text(encoding="utf-8")
        edits = []
        for mutant in (mutant for mutant in mutants if mutant.file == name):
            try:
                edits.append(edit_of(mutant, text))
            except ValueError as error:
                problems.append(str(error))
        limit = len(text)
        for start, end, replacement in sorted(edits, reverse=True):
            if end > limit:
                problems.append(f"{name}: two mutants overlap at {replacement}")
            line_breaks = "\n" * text.count("\n", start, end)
            text, limit = text[:start] + replacement + line_breaks + text[end:], start
        sources[name] = SELECTOR + text
    if problems:
        sys.exit("\n".join(problems))
    return sources
