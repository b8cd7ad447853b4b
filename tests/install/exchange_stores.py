#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Two builds of the program take turns writing a store of each format. After each step, both must
read it the same, and find it clean.

    exchange_stores.py PROGRAM OTHER_PROGRAM_WITH_ITS_EMULATOR...
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

ORACLE = Path(__file__).resolve().parents[1] / "oracle"
SAMPLES = {
    "arena": ["--frames", "400"],
    "kladde": ["--flushes", "0", "--journal", "200"],
    "tay": ["--jobs", "200"],
    "jss": ["--events", "6000"],
}
INIT_OPTIONS = {
    "arena": ["--embedding-dimensions=3", "--embedding-model=sample", "--embedding-revision=1"],
}
READINGS = (["cat"], ["state"], ["explain", "--json"], ["export", "--to", "csv"])


def run(*command: str | Path, given: bytes = b"") -> bytes:
    done = subprocess.run(command, input=given, capture_output=True, check=False)
    if done.returncode != 0:
        sys.exit(f"exit code {done.returncode} of {command}:\n{done.stderr.decode()}")
    return done.stdout


def compare(first: list[str], second: list[str], store: Path) -> None:
    for program in (first, second):
        run(*program, "verify", store)
    for words in READINGS:
        if run(*first, *words, store) != run(*second, *words, store):
            sys.exit(f"the programs disagree on {words} of {store.name}")


def content(lines: list[bytes]) -> list[object]:
    """The records without their places and compressed sizes."""
    return [json.loads(line) | {"at": None, "comp_len": None} for line in lines]


def exchange(first: list[str], second: list[str], name: str, scratch: Path) -> None:
    sample, store = scratch / "sample", scratch / name
    run(sys.executable, "-B", ORACLE / f"make_{name}.py", "--out", sample, *SAMPLES[name])
    lines = run(*first, "cat", sample).splitlines(keepends=True)
    transactions = [json.loads(line).get("txn", number) for number, line in enumerate(lines)]
    middle = transactions.index(transactions[len(lines) // 2])

    run(*first, "init", "--format", name, *INIT_OPTIONS.get(name, []), store)
    for program, part in ((first, lines[:middle]), (second, lines[middle:])):
        run(*program, "append", store, given=b"".join(part))
        compare(first, second, store)
    # A kladde writer folds its log into the state when it closes.
    words = ["state"] if name == "kladde" else ["cat"]
    wanted, found = (run(*first, *words, path).splitlines() for path in (sample, store))
    if not wanted or content(wanted) != content(found):
        sys.exit(f"{name}: the store differs from the sample that was appended")
    if name == "jss":
        run(*first, "seal", store)
    if name == "tay":
        run(*second, "convert", store, "-o", scratch / "tay-v2")
        store = scratch / "tay-v2"
    run(*first, "compact", store)
    compare(first, second, store)
    print(f"{name}: {len(lines)} records read the same, created by {first[-1]}")


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    one, other = sys.argv[1:2], sys.argv[2:]
    for name in SAMPLES:
        for first, second in ((one, other), (other, one)):
            with tempfile.TemporaryDirectory() as scratch:
                exchange(first, second, name, Path(scratch))


if __name__ == "__main__":
    main()
