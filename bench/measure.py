# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the benchmarks of whole commands share: their options and their report."""
import argparse
import json
import os
import pathlib
import tempfile

VARVE = os.environ.get("VARVE", "varve")


def options(description: str | None) -> argparse.ArgumentParser:
    """The options that scripts/bench may pass to any benchmark."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--json", type=pathlib.Path, help="write the results to this file")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--quick", action="store_const", const=1, dest="rounds")
    parser.add_argument("--only", default="", help="measurements whose name contains this")
    return parser


def scratch_directory() -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory(prefix="varve-bench-")


class Report:
    """Prints figures as they come, and keeps them as the notes of varve.bench/1."""

    def __init__(self, bench: str) -> None:
        self.bench = bench
        self.notes: list[dict[str, object]] = []

    def note(self, name: str, value: float, unit: str) -> None:
        print(f"{name}: {value:.3g} {unit}", flush=True)
        self.notes.append({"name": name, "value": value, "unit": unit})

    def write(self, path: pathlib.Path | None) -> None:
        if path:
            document = {"schema": "varve.bench/1", "bench": self.bench, "measurements": [],
                        "notes": self.notes}
            path.write_text(json.dumps(document, indent=2) + "\n", encoding="utf-8")
