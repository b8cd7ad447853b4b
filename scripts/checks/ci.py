# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the fixed steps, and as many sanitized tests as fit the budget.

    .ci/run             every step runs even if another fails
    .ci/run --plan      only prints which steps would run
    .ci/run NAME...     only these steps
"""

import argparse
import dataclasses
import hashlib
import math
import subprocess
import sys
import time

from baseline import ROOT, head, present_files

from checks import catalogue, release_file
from checks.part import Part, minutes_of, named, print_names
from checks.runner import Runner, log_of

# In processor minutes on a slow machine, which has two cores and must be done within 90 minutes.
BUDGET_MINUTES = 134
# Some machines are half as fast as the estimates assume. So whatever needs the sanitized build
# comes last, and is stopped at this time.
STOP_MINUTES = 80


def share_left_to_tidy() -> float:
    """Of the C++, by size."""
    names = [name for name in present_files() if name.endswith((".cpp", ".hpp"))]
    sizes = {name: (ROOT / name).stat().st_size for name in names}
    return sum(sizes[name] for name in release_file.left_to_tidy(names)) / sum(sizes.values())


def fixed_steps(tidy_share: float) -> list[Part]:
    # A few files cost more than their share, because each batch parses the system's headers.
    minutes = math.sqrt(tidy_share) * catalogue.TIDY.minutes
    tidy = dataclasses.replace(catalogue.TIDY, minutes=minutes)
    return [*catalogue.FIXED, catalogue.FRESH_LIVES, tidy]


def choose(fixed: list[Part], commit: str) -> list[Part]:
    """The commit's hash decides the order, so every part has its turn without any record."""

    def lot(part: Part) -> bytes:
        return hashlib.sha256(f"{commit} {part.name}".encode()).digest()

    chosen: list[Part] = []
    for part in sorted(catalogue.sanitizers(), key=lot):
        if minutes_of([*fixed, *chosen, part]) <= BUDGET_MINUTES:
            chosen.append(part)
    return chosen


def run_until(runner: Runner, parts: list[Part], deadline: float) -> list[Part]:
    """Returns the parts that ended before `deadline`, which is a time of the monotonic clock."""
    for count, part in enumerate(parts):
        if not runner.run(part, deadline=deadline) and time.monotonic() >= deadline:
            runner.outcomes.pop()
            print_names("Left out for lack of time", parts[count:])
            return parts[:count]
    return parts


def main() -> int:
    parser = argparse.ArgumentParser(
        prog=".ci/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--plan", action="store_true")
    options = parser.parse_intermixed_args()
    began = time.monotonic()
    fixed = fixed_steps(share_left_to_tidy())
    sanitized: list[Part] = []
    if options.names:
        steps = named(fixed + catalogue.sanitizers(), options.names)
        print_names("Named", steps)
    else:
        steps = [step for step in fixed if step.check not in catalogue.SANITIZED_CHECKS]
        sanitized = [step for step in fixed if step not in steps] + choose(fixed, head())
        print_names("Always", steps)
        print_names("While there is time", sanitized)
    print(f"Estimate: {minutes_of(steps + sanitized):.0f} processor minutes", flush=True)
    if options.plan:
        return 0

    for group in ("check", "promtool"):
        subprocess.run([ROOT / "scripts/packages", group], check=True)
    runner = Runner()
    for step in steps:
        runner.run(step)
    steps += run_until(runner, sanitized, began + 60 * STOP_MINUTES)

    runner.report()
    print(f"All steps took {time.monotonic() - began:.0f} seconds.")
    if catalogue.SUITE in steps:
        lines = log_of(catalogue.SUITE).read_text(errors="replace").splitlines()
        print(*(line for line in lines if "% tests passed" in line))
    failed = runner.failed(steps)
    if catalogue.FRESH_LIVES.name in failed:
        failed.remove(catalogue.FRESH_LIVES.name)
        print("A life failed on a fresh seed. That does not block this change; keep its story.")
    if failed:
        print(f"FAILED: {' '.join(failed)}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
