#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Builds the README's C++ programs with the README's commands, and counts the log's libraries.

    readme_program.py BUILD-DIRECTORY    that of an optimised build"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

README = pathlib.Path(__file__).resolve().parents[2] / "README.md"
RUNTIMES = re.compile(r"lib(c|m|dl|pthread|rt|gcc_s|stdc\+\+)\.so|ld-linux|linux-vdso")
MAX_LINES, MAX_LIBRARIES = 15, 4


def main() -> int:
    page = README.read_text(encoding="utf-8")
    source, command, expected = re.findall(
        r"```cpp main\n(.*?)```\s*`(g\+\+ [^`]*)` prints:\s*```text\n(.*?)```", page, re.S)[0]
    document, session = re.findall(
        r"```cpp main\n([^`]*kladde_document[^`]*)```.*?```console\n(.*?)```", page, re.S)[0]
    steps = re.findall(r"^\$ (.*)\n", session, re.M)
    value = re.sub(r"^\$ .*\n", "", session, flags=re.M)
    build = os.path.abspath(sys.argv[1])
    environment = os.environ | {"PKG_CONFIG_PATH": build,
                                "PATH": f"{build}/tools/varve:{os.environ['PATH']}"}
    with tempfile.TemporaryDirectory() as directory:
        def run(script: str) -> str:
            return subprocess.check_output(script, shell=True, cwd=directory, env=environment,
                                           text=True)

        pathlib.Path(directory, "pay.cpp").write_text(source, encoding="utf-8")
        printed = run(command)
        loaded = [line.split()[0] for line in run("ldd a.out").splitlines()]
        pathlib.Path(directory, "site.cpp").write_text(document, encoding="utf-8")
        stored = run(" && ".join(steps))
    libraries = [name for name in loaded if not RUNTIMES.search(name)]
    lines = len(source.splitlines())
    print(f"{printed}{lines} lines, loads {' '.join(libraries)}")
    print(f"the document has {stored}", end="")
    is_small = lines <= MAX_LINES and len(libraries) <= MAX_LIBRARIES
    return 0 if printed == expected and stored == value and is_small else 1


if __name__ == "__main__":
    sys.exit(main())
