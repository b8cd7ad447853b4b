# SPDX-License-Identifier: MIT OR Apache-2.0
"""Reflection gives the same file as the macros, and explains what it cannot store.

Usage: check.py COMPILER INCLUDE_DIRECTORY GAME_WITH_MACROS GAME_WITH_REFLECTION
"""

import itertools
import pathlib
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "docs"))
import pages

# Each type is refused with this text. They share one compilation, which is most of the time.
REFUSED = [
    ("struct T { union { int a; float b; }; };", "T: `unnamed` is an anonymous union"),
    ("struct T { int bits : 3; };", "T: `bits` is a bit-field"),
    ("struct T { const int fixed = 1; };", "T: `fixed` is a reference or a constant"),
    ("struct B { int twice; }; struct T : B { int twice; };", "`twice` has a name that another"),
    ('struct T { int old; [[=formerly("old")]] int fresh; };', "`fresh` has a name that another"),
    ('struct [[=removed("back")]] T { int back; };', "`back` has a name that another"),
    ('struct T { [[=name("a b")]] int spaced; };', "`spaced` needs one name"),
    ("class B { int secret; }; struct T : B {};", "`secret` is not public"),
    ("enum class T { first, red = first };", "`red` has the value of another enumerator"),
    ("enum class T : int {};", "it has no enumerators"),
    ("struct T { T() {} int a; };", "all_members stores a class that has constructors"),
    (
        "struct T { [[=skip]] int pin; VARVE_KLADDE_CHECKED_STRUCT(T, pin) };",
        "would ignore the annotation of `pin`",
    ),
    (
        'struct T { [[=formerly("x")]] int y; }; VARVE_KLADDE_DECLARE(T, y)',
        "would ignore the annotation of `y`",
    ),
    (
        "enum class T { on, off [[=skip]] }; VARVE_KLADDE_ENUM(T, on, off)",
        "would ignore the annotation of `off`",
    ),
]


def complaints(program: str) -> str:
    compiler, include = sys.argv[1:3]
    flags = ["-std=c++26", "-freflection", "-fsyntax-only", "-I", include, "-xc++", "-"]
    return subprocess.run(
        [compiler, *flags], input=program, capture_output=True, text=True, check=False
    ).stderr


def check_files(games: list[str], folder: pathlib.Path) -> None:
    for writer, reader in itertools.permutations(range(2)):
        for write, read in (("save", "load"), ("earlier", "upgrade")):
            path = folder / f"{write}{writer}"
            subprocess.run([games[writer], write, path], check=True)
            (folder / f"{path.name}.written").write_bytes(path.read_bytes())
            subprocess.run([games[reader], read, path], check=True)
    for name in ("save{}.written", "earlier{}.written", "earlier{}"):
        if (folder / name.format(0)).read_bytes() != (folder / name.format(1)).read_bytes():
            sys.exit(f"the macros and reflection give different files: {name}")


def check_refusals() -> None:
    program = pages.block("docs/guide/documents.md", "Without macros", "cpp")
    program += '\nauto saved = varve::kladde::Document<Site>::open_evolving("f")->root().set({});'
    for number, (types, _) in enumerate(REFUSED):
        program += f"""
namespace case{number} {{
using namespace varve::kladde;
{types}
auto types = Document<T>::types();
}}"""
    errors = [line for line in complaints(program).splitlines() if "error:" in line]
    missing = [text for _, text in REFUSED if not any(text in error for error in errors)]
    if missing or len(errors) != len(REFUSED):
        sys.exit(f"expected one error for each type; missing {missing} in:\n" + "\n".join(errors))


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        check_files(sys.argv[3:], pathlib.Path(folder))
    check_refusals()


if __name__ == "__main__":
    main()
