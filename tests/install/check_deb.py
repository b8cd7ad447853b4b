#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Makes the Debian packages twice, compares the bytes, and uses what is in them: the program, a
manual page, the completion.

    check_deb.py BUILD SCRATCH"""
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import tomllib

EXPECTED = {
    "varve": ["usr/bin/varve", "usr/lib*/libvarve.so.*", "usr/share/man/man1/varve.1.gz",
              "usr/share/man/man1/varve-verify.1.gz",
              "usr/share/bash-completion/completions/varve",
              "usr/share/zsh/vendor-completions/_varve",
              "usr/share/fish/vendor_completions.d/varve.fish", "usr/share/doc/varve/LICENSE-MIT"],
    "libvarve-dev": ["usr/include/varve.h", "usr/include/varve/store.hpp", "usr/lib*/libvarve.a",
                     "usr/lib*/libvarve-log.a",
                     "usr/lib*/libvarve.so", "usr/lib*/pkgconfig/varve.pc",
                     "usr/lib*/cmake/varve/varve-config.cmake"],
}
COMPLETE = """
source "$1"
COMP_WORDS=(varve verify --exit-codes '') COMP_CWORD=3
_varve
echo "${COMPREPLY[*]}"
COMP_WORDS=(varve ver) COMP_CWORD=1
_varve
echo "${COMPREPLY[*]}"
"""


def run(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, text=True, **options).stdout


def pack(build, target):
    environment = {**os.environ, "SOURCE_DATE_EPOCH": "1700000000"}
    run("cpack", "-G", "DEB", "-B", str(target), cwd=build, env=environment)
    return {path.name: path for path in target.glob("*.deb")}


def wrong_versions(packages, root):
    """The program, the packages and the SONAME must have the version of the Python package."""
    project = pathlib.Path(__file__).parents[2] / "pyproject.toml"
    version = tomllib.loads(project.read_text(encoding="utf-8"))["project"]["version"]
    version = version.partition("+")[0]  # only the wheels have a local label
    if run(root / "usr/bin/varve", "--version").split()[:2] != ["varve", version]:
        yield f"the program's version is not {version}"
    for name, path in packages.items():
        if run("dpkg-deb", "-f", path, "Version").strip() != version:
            yield f"{name}: the version is not {version}"
    soname = f"libvarve.so.{version.rpartition('.')[0]}"
    if f"[{soname}]" not in run("readelf", "--dynamic", next(root.glob("usr/lib*/libvarve.so"))):
        yield f"the SONAME is not {soname}"


def wrong(packages, root, with_duckdb):
    """What is not as it should be in the packages, which are unpacked into `root`."""
    for name, wanted in EXPECTED.items():
        found = [path for file, path in packages.items() if file.startswith(f"{name}_")]
        if len(found) != 1:
            yield f"no package {name} in {sorted(packages)}"
            return
        run("dpkg-deb", "-x", str(found[0]), str(root))
        listed = run("dpkg-deb", "--contents", str(found[0]))
        if any("root/root" not in line for line in listed.splitlines()):
            yield f"{name}: not all files are root's"
        for pattern in wanted:
            if not list(root.glob(pattern)):
                yield f"{name}: no {pattern}"
        depends = run("dpkg-deb", "-f", str(found[0]), "Depends")
        if ("libc6" if name == "varve" else "varve (= ") not in depends:
            yield f"{name}: depends on '{depends.strip()}'"
    yield from wrong_versions(packages, root)
    if (root / "usr/lib/varve/libduckdb.so").exists() != with_duckdb:
        yield "the package lacks DuckDB's library"
    elif with_duckdb:
        store, rows = root / "a.jss", root / "a.parquet"
        run(root / "usr/bin/varve", "init", "--format", "jss", store)
        run(root / "usr/bin/varve", "export", store, "-o", rows, env={})
    page = run("man", "-l", str(root / "usr/share/man/man1/varve-verify.1.gz"))
    if "varve verify" not in page:
        yield "the manual page is not one"
    script = root / "usr/share/bash-completion/completions/varve"
    if run("bash", "-c", COMPLETE, "bash", str(script)) != "hms\nverify\n":
        yield "the completion does not complete"


def main():
    build, scratch = map(pathlib.Path, sys.argv[1:])
    wanted = "dpkg-deb", "dpkg-shlibdeps", "file", "man"
    missing = [tool for tool in wanted if not shutil.which(tool)]
    if missing:
        print(f"debian packages: no {', '.join(missing)} here; run scripts/packages check")
        return 69
    packages, again = (pack(build, scratch / name) for name in ("deb", "deb2"))
    with_duckdb = (build / "tools/lib/varve/libduckdb.so").exists()
    faults = list(wrong(packages, scratch / "root", with_duckdb))
    for name, path in packages.items():
        one, two = (hashlib.sha256(file.read_bytes()).digest() for file in (path, again[name]))
        if one != two:
            faults.append(f"{name}: packed twice, the bytes differ")
    for fault in faults:
        print(fault, file=sys.stderr)
    if not faults:
        print(f"debian packages: {', '.join(sorted(packages))}")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
