# SPDX-License-Identifier: MIT OR Apache-2.0
"""The unit in which checks are chosen and run."""

import dataclasses
import os
import pathlib
import sys
import textwrap

from baseline import ROOT

SHARED = pathlib.Path(os.environ.get("VARVE_SHARED_DIR") or ROOT.parent / "shared").absolute()


@dataclasses.dataclass(frozen=True)
class Need:
    """A build or an installation that several parts share. A run makes it once."""

    command: str
    minutes: float = 0


@dataclasses.dataclass(frozen=True)
class Part:
    """A shell command, run in the repository's root, that passes if it exits with 0."""

    name: str  # CHECK or CHECK:PART
    command: str
    needs: tuple[Need, ...] = ()
    # Processor minutes on a slow machine, without the needs. The release run's own have no budget.
    minutes: float = 0
    needs_shared: bool = False  # it has nothing to check without the optional fixtures

    @property
    def check(self) -> str:
        return self.name.partition(":")[0]


def minutes_of(parts: list[Part]) -> float:
    """A need that several parts have counts once."""
    needs = {need for part in parts for need in part.needs}
    return sum(part.minutes for part in parts) + sum(need.minutes for need in needs)


def named(parts: list[Part], names: list[str]) -> list[Part]:
    """The parts with these names, or of these checks. Exits with 64 if a name is unknown."""
    for name in names:
        if not any(name in (part.name, part.check) for part in parts):
            similar = [part.name for part in parts if part.check == name.partition(":")[0]]
            choices = ", ".join(similar or dict.fromkeys(part.check for part in parts))
            print(f"This command has no check {name}. Choose among: {choices}.", file=sys.stderr)
            sys.exit(64)
    return [part for part in parts if part.name in names or part.check in names]


def runnable(parts: list[Part]) -> list[Part]:
    """Leaves out, with a message, the parts that need the optional fixtures if those are absent."""
    skipped = [part for part in parts if part.needs_shared and not SHARED.is_dir()]
    for part in skipped:
        print(f"{part.name} is skipped: the shared fixtures are absent")
    return [part for part in parts if part not in skipped]


def print_names(title: str, parts: list[Part]) -> None:
    names = " ".join(part.name for part in parts) or "none"
    print(textwrap.fill(f"{title}: {names}", 100, subsequent_indent="  ", break_on_hyphens=False))
