#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""In C++20, each public header either compiles or gives one error that names C++23.

    old_standard.py COMPILER INCLUDE-DIRECTORY

Without VARVE_TEST_FULL=1, a header that the preprocessor refuses is not also parsed."""
import os
import pathlib
import subprocess
import sys

FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"


def main():
    compiler, include = sys.argv[1:]
    headers = sorted(pathlib.Path(include).glob("varve/*.hpp"))
    unclear = []
    for header in headers:
        for stage in ("-fsyntax-only",) if FULL else ("-M", "-fsyntax-only"):
            done = subprocess.run(
                [compiler, "-std=c++20", stage, "-I", include, "-x", "c++", "-"], check=False,
                input=f"#include <varve/{header.name}>\n", capture_output=True, text=True)
            if done.returncode:
                break
        errors = [line for line in done.stderr.splitlines() if "error:" in line]
        if done.returncode and (len(errors) != 1 or "C++23" not in errors[0]):
            unclear.append(header.name)
    print(f"{len(headers)} headers; without a clear error: {unclear}")
    return 0 if headers and not unclear else 1


if __name__ == "__main__":
    sys.exit(main())
