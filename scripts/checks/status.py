# SPDX-License-Identifier: MIT OR Apache-2.0
"""The table of `scripts/slow-checks --status`."""

from checks.changes import Change
from checks.part import Part


def aligned(rows: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ("  ".join(map(str.ljust, row, widths)) for row in rows)
    return "\n".join(line.rstrip() for line in lines)


def row_of(name: str, changes: list[Change]) -> list[str]:
    """A file that lies under several parts counts once, with its largest change."""
    sizes: dict[str, int] = {}
    lines: dict[str, int] = {}
    for change in changes:
        sizes |= change.sizes
        for file, count in change.lines.items():
            lines[file] = max(count, lines.get(file, 0))
    passed = [change for change in changes if change.last]
    oldest = max(passed, key=lambda change: sum(change.lines.values()), default=None)
    total = sum(sizes.values())
    return [
        name,
        f"{sum(not change.lines for change in changes)} of {len(changes)}",
        str(len(changes) - len(passed)),
        f"{oldest.last.commit[:9]} {oldest.last.date}" if oldest and oldest.last else "-",
        f"{min(total, sum(lines.values())):,} of {total:,}",
    ]


def table(parts: list[Part], changes: dict[str, Change], by_part: bool = False) -> str:
    """One row for each check, or for each part."""
    groups: dict[str, list[Change]] = {}
    for part in parts:
        groups.setdefault(part.name if by_part else part.check, []).append(changes[part.name])
    header = ["check", "parts current", "without a pass", "stalest pass", "lines changed since"]
    return aligned([header, *(row_of(name, group) for name, group in groups.items())])
