# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the fixed steps, and as many further ones as fit the budget.

    .ci/run             every step runs even if another fails
    .ci/run --plan      only prints which steps would run, and which would be deferred
    .ci/run --all       has no budget, and defers nothing
    .ci/run NAME...     only these steps
    .ci/run --record    also records the passes, as scripts/slow-checks does
"""

import argparse
import concurrent.futures
import dataclasses
import math
import subprocess
import sys
import textwrap
import time

from baseline import ROOT

from checks import catalogue, changes, passes, plan, status
from checks.part import Part
from checks.runner import Runner, log_of

# In processor minutes on a slow machine, which has two cores and must be done within 90 minutes.
BUDGET_MINUTES = 136
BUILDING_NICENESS = 19


def fixed_steps(changed: dict[str, changes.Change]) -> list[Part]:
    """clang-tidy reads only the files that have changed since its last pass, and costs as much."""
    change = changed[catalogue.TIDY.name]
    share = 1.0
    if not change.lines.keys() & catalogue.TIDY_SETTINGS:
        read_lines = sum(change.sizes.get(name, 0) for name in change.lines)
        # A few files cost more than their share, because each batch parses the system's headers.
        share = math.sqrt(read_lines / sum(change.sizes.values()))
    tidy = dataclasses.replace(catalogue.TIDY, minutes=share * (catalogue.TIDY.minutes or 0))
    return [*catalogue.FIXED, tidy]


def optional_steps(parts: list[Part]) -> list[Part]:
    return [part for part in parts if part.minutes is not None and part != catalogue.TIDY]


def print_names(title: str, parts: list[Part]) -> None:
    names = " ".join(sorted(part.name for part in parts)) or "none"
    print(textwrap.fill(f"{title}: {names}", 100, subsequent_indent="  ", break_on_hyphens=False))


def run_in_lanes(runner: Runner, steps: list[Part]) -> None:
    """Tests often wait and outside tools use one core, so three lanes run concurrently.

    clang-tidy and the sanitized build take what the others leave. The sanitized tests begin after
    the suite, because two suites at once would starve each other's servers.
    """
    tidy = [step for step in steps if step.name == catalogue.TIDY.name]
    building = [step for step in steps if step == catalogue.CLANG]
    sanitized = [step for step in steps if step.check in catalogue.SANITIZED_CHECKS]
    tools = [step for step in steps if step.check == "tools"]
    first = [step for step in steps if step not in (*tidy, *building, *sanitized, *tools)]

    def run_unseen(parts: list[Part], niceness: int) -> None:
        for part in parts:
            runner.run(part, shows=False, niceness=niceness)

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        built = pool.submit(run_unseen, building, BUILDING_NICENESS)
        lanes = [pool.submit(run_unseen, tidy, BUILDING_NICENESS)]

        def run_sanitized() -> None:
            built.result()
            run_unseen(sanitized, 0)

        for step in first:
            runner.run(step)
        lanes.append(pool.submit(run_sanitized))
        for step in tools:
            runner.run(step)
        for lane in lanes:
            lane.result()
    for step in (*tidy, *building, *sanitized):
        print(f"\n=== {step.name}\n{log_of(step).read_text(errors='replace')}", end="")


def main() -> int:
    parser = argparse.ArgumentParser(
        prog=".ci/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--plan", action="store_true")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--record", action="store_true")
    options = parser.parse_intermixed_args()
    began = time.monotonic()
    recorded = catalogue.recorded_parts()
    changed = changes.measure(recorded, passes.read())
    fixed = fixed_steps(changed)
    optional = optional_steps(recorded)
    if options.names:
        steps = catalogue.runnable(catalogue.named(fixed + optional, options.names))
        deferred = []
        print_names("Named", steps)
    else:
        budget = math.inf if options.all else BUDGET_MINUTES
        chosen = plan.choose(fixed, catalogue.runnable(optional), changed, changes.head(), budget)
        steps, deferred = fixed + chosen.chosen, chosen.deferred
        print_names("Always", fixed)
        print_names("Chosen for their changes", chosen.changed)
        print_names("Chosen by rotation", chosen.rotated)
        print_names("Deferred", deferred)
    print(f"Estimate: {plan.minutes_of(steps):.0f} processor minutes", flush=True)
    if options.plan:
        return 0

    for group in ("check", "npm", "promtool"):
        subprocess.run([ROOT / "scripts/packages", group], check=True)
    runner = Runner(records=options.record)
    run_in_lanes(runner, steps)

    print()
    print_names("Deferred", deferred)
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
    print(f"\n{status.table(recorded, changes.measure(recorded, passes.read()))}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
