# SPDX-License-Identifier: MIT OR Apache-2.0
"""Each ordinary mistake with a document gives one error that explains it, and its advice compiles.

Usage: compile_errors.py COMPILER INCLUDE_DIRECTORY
"""

import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "docs"))
import pages

PROGRAM = """
#include <varve/kladde_document.hpp>
struct Plain { int x; };
struct Base { int inherited; };
struct Shape { virtual ~Shape() = default; VARVE_KLADDE_STRUCT(Shape) };
struct State %s VARVE_KLADDE_CHECKED_STRUCT(State, a) };
int main() {
  auto file = varve::kladde::Document<State>::open_evolving(varve::io::posix_file_system(), "f");
  return file->root().field(&State::a).get().has_value();
}
"""
MISTAKES = [
    ("c++17", "{ int a;", "Varve needs C++23"),
    ("c++23", "{ std::vector<Plain> a;", "write VARVE_KLADDE_DECLARE(Name, members...)"),
    ("c++23", "{ enum Side { left } a;", "declare the enum with VARVE_KLADDE_ENUM"),
    ("c++23", "{ std::shared_ptr<int> a;", "use a std::unique_ptr<T> or an index"),
    ("c++23", "{ std::unique_ptr<Shape> a;", "would store only the base class"),
    ("c++23", "{ int a; int forgotten;", "2 elements"),
    ("c++23", ": Base { int a;", "including those that the struct inherits"),
    ("c++23", "{ int a; VARVE_KLADDE_RENAMED(a, old)", "and then the current name"),
    ("c++23", "{ int a; VARVE_KLADDE_REMOVED(old, a)", "names that the struct no longer lists"),
]


def complaints(standard: str, program: str) -> str:
    compiler, include = sys.argv[1:]
    command = [compiler, f"-std={standard}", "-fsyntax-only", "-I", include, "-xc++", "-"]
    return subprocess.run(
        command, input=program, capture_output=True, text=True, check=False
    ).stderr


def main() -> None:
    for standard, members, expected in MISTAKES:
        said = complaints(standard, PROGRAM % members)
        if said.count("error:") != 1 or expected not in said:
            sys.exit(f"expected one error with {expected!r}, but got:\n{said}")
    example = pages.block("docs/reference/kladde.md", "Types that you cannot edit", "cpp")
    use = '\nauto saved = Drawing::open_evolving("drawing")->root().set({});'
    if said := complaints("c++23", example + use):
        sys.exit(f"the manual's example does not compile:\n{said}")


if __name__ == "__main__":
    main()
