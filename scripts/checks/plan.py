# SPDX-License-Identifier: MIT OR Apache-2.0
"""Chooses the parts that CI runs besides its fixed steps, before anything runs.

1. Parts whose files have changed since they last passed fill most of the budget. The newest change
   comes first, because earlier runs had their chance at the older ones. Among changes of one age,
   the order of the catalogue decides.
2. The other parts fill the rest in an order that the commit's hash decides, the changed ones first.
   So every part has its turn, although CI records nothing.
"""

import dataclasses
import hashlib

from checks.changes import Change
from checks.part import Need, Part

ROTATION_SHARE = 0.2


@dataclasses.dataclass
class Plan:
    changed: list[Part] = dataclasses.field(default_factory=list)
    rotated: list[Part] = dataclasses.field(default_factory=list)
    deferred: list[Part] = dataclasses.field(default_factory=list)

    @property
    def chosen(self) -> list[Part]:
        return self.changed + self.rotated


def minutes_of(parts: list[Part]) -> float:
    """A need that several parts have counts once."""
    needs: set[Need] = {need for part in parts for need in part.needs}
    return sum(part.minutes or 0 for part in parts) + sum(need.minutes for need in needs)


def choose(
    fixed: list[Part], parts: list[Part], changes: dict[str, Change], commit: str, budget: float
) -> Plan:
    """`budget` is in minutes, and includes the fixed steps."""
    plan = Plan()

    def fits(part: Part, limit: float) -> bool:
        return minutes_of([*fixed, *plan.chosen, part]) <= limit

    def turn(part: Part) -> tuple[bool, bytes]:
        lot = hashlib.sha256(f"{commit} {part.name}".encode()).digest()
        return not changes[part.name].lines, lot

    for_changes = budget - ROTATION_SHARE * (budget - minutes_of(fixed))
    for part in sorted(parts, key=lambda part: changes[part.name].age):
        if changes[part.name].lines and fits(part, for_changes):
            plan.changed.append(part)
    for part in sorted(parts, key=turn):
        if part not in plan.changed:
            (plan.rotated if fits(part, budget) else plan.deferred).append(part)
    return plan
