# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs parts with their needs, and keeps their logs."""

import collections
import dataclasses
import math
import os
import pathlib
import subprocess
import threading
import time

from baseline import ROOT

from checks.part import SHARED, Need, Part

LOGS = ROOT / "build/check-logs"
# The end of a failed part's log is repeated, because often only the end of a long log is kept.
TAIL_LINES = 16
TAIL_COLUMNS = 300
# Of work that takes only the processor time that the tests leave.
BUILDING_NICENESS = 19


@dataclasses.dataclass
class Outcome:
    part: Part
    failure: str = ""  # empty if the part passed
    seconds: float = 0
    processor_seconds: float = 0


def log_of(part: Part) -> pathlib.Path:
    return LOGS / f"{part.name.replace(':', '-')}.log"


def aligned(rows: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ("  ".join(map(str.ljust, row, widths, strict=True)) for row in rows)
    return "\n".join(line.rstrip() for line in lines)


class Runner:
    """Several threads may run parts. One of them makes a need, and the others wait for it."""

    def __init__(self) -> None:
        self.outcomes: list[Outcome] = []
        self.made: dict[Need, bool] = {}
        self.making: dict[Need, threading.Lock] = collections.defaultdict(threading.Lock)
        self.environment = os.environ | {
            "PYTHONDONTWRITEBYTECODE": "1",
            "VARVE_ASSERTIONS": "1",
            "VARVE_SHARED_DIR": str(SHARED),
        }
        LOGS.mkdir(parents=True, exist_ok=True)

    def run(
        self, part: Part, shows: bool = True, niceness: int = 0, deadline: float = math.inf
    ) -> bool:
        """Returns whether the part passed. With `shows`, its output is printed as it comes.

        At `deadline`, a time of the monotonic clock, the part is stopped and fails.
        """
        if shows:
            print(f"\n=== {part.name}", flush=True)
        outcome = Outcome(part)
        log_of(part).write_bytes(b"")

        def execute(command: str) -> bool:
            shell = ["nice", "-n", str(niceness), "bash", "-euo", "pipefail", "-c", command]
            if deadline == math.inf:
                return self.execute(shell, outcome, shows)
            seconds = math.ceil(deadline - time.monotonic())
            limit = ["timeout", "--kill-after=30", str(seconds)]
            return seconds > 0 and self.execute(limit + shell, outcome, shows)

        for need in part.needs:
            with self.making[need]:
                if need not in self.made:
                    self.made[need] = execute(need.command)
            if not self.made[need]:
                outcome.failure = f"FAILED: it needs `{need.command}`, which failed"
                break
        if not outcome.failure and not execute(part.command):
            outcome.failure = "FAILED"
        self.outcomes.append(outcome)
        times = f"{outcome.seconds:.0f} s, {outcome.processor_seconds:.0f} s of processor time"
        print(f"--- {part.name}: {outcome.failure or 'passed'} ({times})", flush=True)
        return not outcome.failure

    def execute(self, command: list[str], outcome: Outcome, shows: bool) -> bool:
        """Writes to a file, because a pipe would wait for any server that a failed test leaves."""
        began = time.monotonic()
        with log_of(outcome.part).open("ab") as log:
            start = log.tell() + 1
            child = subprocess.Popen(
                command,
                cwd=ROOT,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        follow = ["tail", "-f", "-s0.1", f"-c+{start}", f"--pid={child.pid}", log.name]
        viewer = subprocess.Popen(follow) if shows else None
        try:
            _, status, usage = os.wait4(child.pid, 0)
        except KeyboardInterrupt:
            child.terminate()  # `timeout` leaves the terminal's process group
            raise
        child.returncode = os.waitstatus_to_exitcode(status)
        if viewer:
            viewer.wait()
        outcome.seconds += time.monotonic() - began
        outcome.processor_seconds += usage.ru_utime + usage.ru_stime
        return child.returncode == 0

    def report(self) -> None:
        """Prints each part's result and time, and then the end of each failed part's log."""
        rows = [["step", "seconds", "processor", "result"]]
        for outcome in self.outcomes:
            times = (f"{outcome.seconds:.0f}", f"{outcome.processor_seconds:.0f}")
            rows.append([outcome.part.name, *times, outcome.failure or "passed"])
        print(f"\n{aligned(rows)}")
        for outcome in self.outcomes:
            if outcome.failure:
                print(f"\n=== the end of {log_of(outcome.part).relative_to(ROOT)}")
                lines = log_of(outcome.part).read_text(errors="replace").splitlines()
                for line in lines[-TAIL_LINES:]:
                    print(line[:TAIL_COLUMNS])

    def failed(self, parts: list[Part]) -> list[str]:
        """The names of those of `parts` that have failed, or have not run."""
        passed = [outcome.part for outcome in self.outcomes if not outcome.failure]
        return [part.name for part in parts if part not in passed]
