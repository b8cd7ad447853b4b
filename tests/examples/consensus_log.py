#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Builds examples/consensus_log.c against an installation, as C99 and as C++11, and lets the two
programs take turns on one log. It also links a C++11 program that uses the standard library.

    consensus_log.py PREFIX"""
import itertools
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "examples/consensus_log.c"
STRICT = ["-Wall", "-Wextra", "-Wconversion", "-pedantic-errors", "-Werror"]
# Before C++20, these members of std::string are undefined symbols of the program. The linker must
# not take them from an object of Varve that needs further libraries.
WITH_STRINGS = """#include <string>
#include <varve/log.h>
int main(int, char** words) {
  std::string path = words[1];
  path.append(std::string("-log"));
  varve_wal* log;
  return path.compare("") == 0 || varve_wal_open(path.c_str(), &log, nullptr) ||
         varve_wal_close(log, nullptr);
}
"""
COUNTING_SYNCS = """#include <stdio.h>
int fsync(int file) { return fprintf(stderr, "sync of %d\\n", file) < 0; }
int fdatasync(int file) { return fsync(file); }
"""
# The arguments, the exit code and the output.
STEPS = [
    ("append 0 0 '1 set x' '1 set y' '1 set z'", 0, "matched 3\n"),
    ("append 0 0 '1 set x'", 0, "matched 1\n"),
    ("append 4 1 '1 too far'", 2, ""),
    ("append 3 2 '2 other term'", 2, ""),
    ("show", 0, "1: 1 set x\n2: 1 set y\n3: 1 set z\n"),
    ("vote 2 7", 0, ""),
    ("vote 2 8", 2, ""),
    ("append 1 1 '1 set y' '2 set w' '2 set v'", 0, "matched 4\n"),
    ("compact 2", 0, ""),
    ("compact 5", 2, ""),
    ("append 2 2 '2 other term'", 2, ""),
    ("append 1 1 '1 set y' '2 set w' '3 set u'", 0, "matched 4\n"),
    ("show", 0, "3: 2 set w\n4: 3 set u\n"),
    ("vote 2 8", 2, ""),
    ("vote 2 7", 0, ""),
    ("vote 3 8", 0, ""),
    ("vote 2 7", 2, ""),
    ("install 3 4", 0, ""),
    ("show", 0, ""),
    ("install 90 4", 0, ""),
    ("append 90 4 '4 set t'", 0, "matched 91\n"),
    ("show", 0, "91: 4 set t\n"),
]


def package_flags(prefix):
    packages = [str(path.parent) for path in prefix.glob("lib*/**/varve-log.pc")]
    assert packages, f"{prefix} has no varve-log.pc"
    search = os.pathsep.join([*packages, os.environ.get("PKG_CONFIG_PATH", "")])
    flags = subprocess.check_output(["pkg-config", "--cflags", "--libs", "varve-log"], text=True,
                                    env=os.environ | {"PKG_CONFIG_PATH": search})
    return shlex.split(flags)


def link_with_strings(flags, directory):
    program = directory / "strings"
    subprocess.run([*shlex.split(os.environ.get("CXX", "c++")), "-std=c++11", "-x", "c++", "-",
                    "-x", "none", "-o", program, *flags], input=WITH_STRINGS, text=True, check=True)
    subprocess.run([program, program], check=True)


def build(flags, directory):
    for variable, default, language, standard in (("CC", "cc", "c", "c99"),
                                                  ("CXX", "c++", "c++", "c++11")):
        program = directory / standard
        subprocess.run([*shlex.split(os.environ.get(variable, default)), f"-std={standard}",
                        *STRICT, "-x", language, SOURCE, "-x", "none", "-o", program, *flags],
                       check=True)
        yield program


def expect_one_truncation_for_many_pops(flags, directory):
    program = directory / "counting"
    subprocess.run([*shlex.split(os.environ.get("CC", "cc")), SOURCE, "-x", "c", "-", "-x", "none",
                    "-o", program, *flags], input=COUNTING_SYNCS, text=True, check=True)

    def syncs_to_replace(count):
        append = [program, directory / f"pops-{count}", "append"]
        entries = ["1 old"] * (count + 1)
        subprocess.run([*append, "0", "0", *entries], capture_output=True, check=True)
        done = subprocess.run([*append, "1", "1", "2 new"], capture_output=True, check=True)
        return done.stderr.count(b"sync of")

    assert 0 < syncs_to_replace(1) == syncs_to_replace(200)


def main(prefix):
    with tempfile.TemporaryDirectory() as scratch:
        directory = pathlib.Path(scratch)
        flags = package_flags(prefix)
        link_with_strings(flags, directory)
        expect_one_truncation_for_many_pops(flags, directory)
        programs = list(build(flags, directory))
        for name, order in ("first", programs), ("second", programs[::-1]):
            for program, (words, code, output) in zip(itertools.cycle(order), STEPS):
                done = subprocess.run([program, directory / name, *shlex.split(words)],
                                      capture_output=True, text=True, check=False)
                assert (done.returncode, done.stdout) == (code, output), done
                assert not done.stderr, done
    print("the consensus log works as C99 and as C++11")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve())
