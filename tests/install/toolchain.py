#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Copies tools that Debian does not package from this machine into a root from debootstrap.

    toolchain.py ROOT [gcc] [cmake] [python] [node]

Their commands appear in /usr/local/bin, as in the official container images. GCC keeps its path and
its times, so that a build in the root shares the compiler cache with this machine."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

COMMANDS = Path("/usr/local/bin")
TOP = Path("/")


def output(*command: str | Path) -> str:
    done = subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    return done.stdout.strip()


def find(command: str) -> Path:
    return Path(shutil.which(command) or sys.exit(f"toolchain.py: there is no {command}")).resolve()


def within(root: Path, path: Path) -> Path:
    """Returns where the absolute `path` is in `root`, and makes its parent directory."""
    inner = root / path.relative_to(TOP)
    inner.parent.mkdir(parents=True, exist_ok=True)
    return inner


def copy(source: Path, target: Path) -> None:
    if COMMANDS.is_relative_to(source):
        sys.exit(f"toolchain.py: each tool needs a directory of its own, but one is in {source}")
    subprocess.run(["cp", "--archive", "--no-target-directory", source, target], check=True)


def link(root: Path, command: str, program: Path) -> None:
    entry = within(root, COMMANDS / command)
    entry.unlink(missing_ok=True)
    entry.symlink_to(program)


def copy_gcc(root: Path, below: Path = TOP) -> None:
    """Copies the compiler to its own path under `below`. Its commands may be links or scripts."""
    (driver,) = re.findall(r"^COLLECT_GCC=(.*)", output(find("g++"), "-v"), re.MULTILINE)
    prefix = find(driver).parents[1]
    moved = below / prefix.relative_to(TOP)
    copy(prefix, within(root, moved))
    for command in "cc", "gcc", "c++", "g++":
        program = find(command)
        if program.is_relative_to(prefix):
            link(root, command, moved / program.relative_to(prefix))
            continue
        script = within(root, COMMANDS / command)
        script.write_text(program.read_text().replace(str(prefix), str(moved)))
        shutil.copystat(program, script)
    runtime = Path(output("g++", "-print-file-name=libstdc++.so.6")).resolve().parent
    search_path = within(root, Path("/etc/ld.so.conf.d/00-gcc.conf"))
    search_path.write_text(f"{moved / runtime.relative_to(prefix)}\n")
    subprocess.run(["ldconfig", "-r", root], check=True)


def copy_cmake(root: Path) -> None:
    prefix = find("cmake").parents[1]
    copy(prefix, within(root, prefix))
    for command in "cmake", "cpack", "ctest":
        link(root, command, prefix / "bin" / command)


def copy_python(root: Path) -> None:
    """Copies the interpreter that runs this script, outside any user's home."""
    prefix, name = Path("/usr/local/python"), f"python3.{sys.version_info.minor}"
    copy(Path(sys.base_prefix).resolve(), within(root, prefix))
    for command in "python3", name:
        link(root, command, prefix / "bin" / name)


def copy_node(root: Path) -> None:
    npm, package = find("npm"), Path("/usr/local/lib/node_modules/npm")
    copy(Path(output("node", "--print", "process.execPath")), within(root, COMMANDS / "node"))
    copy(npm.parents[1], within(root, package))
    link(root, "npm", package / "bin" / npm.name)


TOOLS = {"gcc": copy_gcc, "cmake": copy_cmake, "python": copy_python, "node": copy_node}

if __name__ == "__main__":
    if len(sys.argv) < 3 or not set(sys.argv[2:]) <= TOOLS.keys() or os.geteuid() != 0:
        sys.exit(__doc__)
    for tool in sys.argv[2:]:
        TOOLS[tool](Path(sys.argv[1]))
