# SPDX-License-Identifier: MIT OR Apache-2.0
"""Copies the shared libraries that the installed package needs into it, with their licences.

    bundle_libraries.py PATCHELF PACKAGE_DIRECTORY

Each copy gets a new soname. Under its own, it would be confused with another version of the library
that the same process loads, as happens in conda environments.
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

# Every manylinux system provides these. Varve links its C++ runtime statically; the shared one is
# for DuckDB and the bundled libraries, which need only the version of a distribution.
SYSTEM = re.compile(r"(lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|z)\.so|ld-linux)")
# DuckDB reads this much from the end of an extension (../duckdb/add_footer.py).
FOOTER_BYTES = 534


def output(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def dependencies(binary: Path) -> dict[str, Path]:
    """Maps each soname that `binary` needs, directly or not, to its file."""
    found = re.findall(r"^\s*([^/\s]+) => (/.*) \(0x", output("ldd", binary), re.M)
    return {name: Path(path) for name, path in found if not SYSTEM.match(name)}


def copy_licence(library: Path, target: Path) -> None:
    """Copies the copyright file of the Debian package that owns `library`, if there is one."""
    if shutil.which("dpkg-query"):
        query = ["dpkg-query", "--search", f"*/{library.resolve().name}"]
        owner = subprocess.run(query, capture_output=True, text=True, check=False).stdout
        package = owner.partition(":")[0]
        notice = Path("/usr/share/doc", package, "copyright")
        if package and notice.exists():
            target.mkdir(exist_ok=True)
            shutil.copyfile(notice, target / package)


def main() -> None:
    patchelf, package = sys.argv[1], Path(sys.argv[2])
    directory = package / "lib/varve"
    directory.mkdir(parents=True, exist_ok=True)
    duckdb_extension = directory / "varve.duckdb_extension"
    # Only the product feed has the extensions.
    footer = duckdb_extension.read_bytes()[-FOOTER_BYTES:] if duckdb_extension.exists() else b""
    binaries = [*package.glob("_varve*.so"), package / "bin/varve"]
    binaries += [duckdb_extension, directory / "varve_sqlite.so"] if footer else []
    needed = {name: path for binary in binaries for name, path in dependencies(binary).items()}
    renames: list[str] = []
    for name, path in sorted(needed.items()):
        digest = hashlib.sha256(path.read_bytes()).hexdigest()[:8]
        copy = directory / name.replace(".so", f"-{digest}.so", 1)
        shutil.copyfile(path, copy)
        output(patchelf, "--set-soname", copy.name, copy)
        copy_licence(path, directory / "licenses")
        renames += ["--replace-needed", name, copy.name]
        binaries.append(copy)
    for binary in binaries:
        if renames:
            output(patchelf, *renames, binary)
        relative = os.path.relpath(directory, binary.parent)
        # Unlike RUNPATH, RPATH keeps the interpreter's path, where conda has a newer libstdc++.
        output(patchelf, "--force-rpath", "--set-rpath", f"$ORIGIN/{relative}", binary)
    if footer:
        with duckdb_extension.open("ab") as file:  # patchelf has added sections after the footer
            file.write(footer)


if __name__ == "__main__":
    main()
