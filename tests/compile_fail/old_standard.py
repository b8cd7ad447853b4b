#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""In C++20, each public header either compiles or gives one error that names C++23.

    old_standard.py COMPILER INCLUDE-DIRECTORY"""
import pathlib
import subprocess
import sys


def main():
    compiler, include = sys.argv[1:]
    headers = sorted(pathlib.Path(include).glob("varve/*.hpp"))
    unclear = []
    for header in headers:
        done = subprocess.run(
            [compiler, "-std=c++20", "-fsyntax-only", "-I", include, "-x", "c++", "-"],
            input=f"#include <varve/{header.name}>\n", capture_output=True, text=True, check=False)
        errors = [line for line in done.stderr.splitlines() if "error:" in line]
        if done.returncode and (len(errors) != 1 or "C++23" not in errors[0]):
            unclear.append(header.name)
    print(f"{len(headers)} headers; without a clear error: {unclear}")
    return 0 if headers and not unclear else 1


if __name__ == "__main__":
    sys.exit(main())
