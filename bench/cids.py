#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The commands that print CIDs, with each path of SHA-256 that this processor has.

Figures are processor times on one thread, as the median of each round's ratio. Only the path "sha"
may use SHA instructions, so the others show a processor without them. The archive is that of
commands.py.
"""
import os
import pathlib
import statistics
import time
from unittest import mock

from commands import DATA, bare_zstd, varve
from measure import Report, options

COMMANDS = {"cat": ["cat"], "CSV": ["export", "--to", "csv"]}
PROCESSOR_FLAGS = {"sha": "sha_ni", "avx512": "avx512f", "avx2": "avx2"}
SINGLY = "openssl"
# Clears the bit of the SHA instructions. Both words are given, since an omitted one may read as 0.
WITHOUT_SHA = {"OPENSSL_ia32cap": "~0x0:~0x20000000"}


def processor_seconds(words: list[str], archive: pathlib.Path, path: str) -> float:
    with mock.patch.dict(os.environ, {} if path == "sha" else WITHOUT_SHA, VARVE_SHA256=path):
        return varve(*words, "--threads", "1", archive).cpu


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--events", choices=("200k", "2m"), default="2m")
    arguments = parser.parse_args()
    archive = DATA / arguments.events
    flags = pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8").split()
    paths = [path for path, flag in PROCESSOR_FLAGS.items() if flag in flags] + [SINGLY]
    report = Report("cids")
    for name, words in COMMANDS.items():
        if arguments.only not in name:
            continue
        rounds = [{"libzstd": bare_zstd(archive, time.process_time).wall,
                   **{path: processor_seconds(words, archive, path) for path in paths}}
                  for _ in range(arguments.rounds)]
        for path in paths:
            for peer, label in (("libzstd", "libzstd"), (SINGLY, "one CID at a time")):
                if peer != path:
                    report.note(f"{name}, {path}, over {label}",
                                statistics.median(one[path] / one[peer] for one in rounds), "times")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
