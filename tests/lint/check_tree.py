#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Checks the habits of the house on the source tree; prints each breach, exits 1 if there is any.

    check_tree.py [ROOT]

Rules: a file includes only what its module declares, and modules keep their layers; no format
named by the neutral parts; licence line; line length; nothing left open; every folder of code has a
README; private names are unique."""
import collections
import pathlib
import re
import subprocess
import sys

import modules
import private_names
from modules import CORE, FORMAT_USERS, FORMATS

CLIENTS = {"remote", "mirror", "record", "feed"}
FORMAT_FOLDERS = {"codec", "payload", "read", "state", "write", "commands", "admin"}
# The products that are built on a format's writer.
PRODUCT_FOLDERS = {"tay": {"queue"}, "kladde": {"document"}}
ABOVE_WRITE = {"commands", "admin"}.union(*PRODUCT_FOLDERS.values())
# The bare log's numbers are part of reading and of writing, so both may include its folder.
# The same is true of the side index, and of the lexicons.
OTHER_FOLDERS = {**PRODUCT_FOLDERS, "arena": {"log", "warm"}, "jss": {"index", "lexicon"}}
COMMANDS = {*(f"commands/{name}" for name in ("view", "verify", "scan", "get", "stats", "append")),
            *(f"admin/{name}" for name in ("explain", "salvage", "backup"))}
# The folders of a format that each of its folders may not include.
NOT_INCLUDED = {
    **{folder: {"write", *ABOVE_WRITE} for folder in ("codec", "payload", "read")},
    **{folder: ABOVE_WRITE for folder in ("state", "write")},
    **{folder: {"commands", "admin"}
       for folder in ("queue", "document", "log", "warm", "index", "lexicon")},
}
# The folders of src/database, from the bottom up. The files of that folder itself come last.
DATABASE_FOLDERS = ["interface", "drivers", "schema", "rows", "gaps", "."]
# Public headers that name a format, by their prefix: varve/tay.hpp, varve/tay_store.hpp...
PUBLIC_BASE = {"result.hpp"}
PUBLIC_IO = PUBLIC_BASE | {"file_system.hpp", "warning.hpp"}
MAX_COLUMNS = 100
INCLUDE = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]', re.M)


def public_format(header):
    """The format that a public header belongs to, or None."""
    for name in FORMATS:
        if re.fullmatch(rf"varve/{name}(_\w+)?\.hpp", header):
            return name
    return None


def database_rank(parts):
    """The position in DATABASE_FOLDERS of a path that begins with "database"."""
    return DATABASE_FOLDERS.index(parts[1] if len(parts) > 2 else ".")


def check_includes(path, text):
    parts = path.parts
    if parts[0] == "tools":
        for header in INCLUDE.findall(text):
            if public_format(header) or header.split("/")[0] in FORMATS:
                yield f"the program may not include a format: {header}"
    if parts[0] != "src":
        return
    room = parts[1]
    for header in INCLUDE.findall(text):
        target = header.split("/")[0]
        if target == "varve":
            owner = public_format(header)
            if owner and room not in {owner, "store", "query", "encoders", *FORMAT_USERS}:
                yield f"{room} may not include the public header of {owner}: {header}"
            if room == "base" and header[6:] not in PUBLIC_BASE:
                yield f"base may only include varve/result.hpp, not {header}"
            if room == "io" and header[6:] not in PUBLIC_IO:
                yield f"io may not include {header}"
        elif target == "tests":
            yield f"the product may not include {header}"
        elif room in CLIENTS and target == "http" and header != "http/http.hpp":
            yield f"the client may not include the server: {header}"
        elif target == room and room in FORMATS:
            if header.split("/")[1] in NOT_INCLUDED.get(parts[2], ()):
                yield f"{room}/{parts[2]} may not include {header}"
        elif target == room == "database":
            if database_rank(header.split("/")) > database_rank(parts[1:]):
                yield f"{path.parent} may not include a higher folder: {header}"
        elif target in FORMATS and room not in FORMAT_USERS and path.name != "registry.cpp":
            yield f"only the registration table may include a format: {header}"


def check_module(root, owners, path, text):
    """`owners` has the module of each folder."""
    module = owners.get(path.parent.as_posix())
    if module is None:
        if path.parts[0] in {"src", "tools"} or path.parts[1] in {"c", "python"}:
            yield "its folder is in no module; declare it in modules.cmake"
        return
    for header in INCLUDE.findall(text):
        places = [(root / base / header).resolve() for base in (path.parent, "src", "tools/varve")]
        found = next((place for place in places if place.is_file()), None)
        used = found and owners.get(found.parent.relative_to(root).as_posix())
        if used and used.name not in (module.name, *module.uses, *module.may_use):
            yield f"includes {header}, but the module {module.name} does not declare {used.name}"


def check_neutrality(path, text):
    """The core folders never name a format; the neutral ones above never compare with one."""
    code = re.sub(r"//[^\n]*", "", text)
    parts = path.parts
    if parts[0] == "src" and parts[1] in CORE:
        for name in FORMATS:
            if re.search(rf"\b{name}\b", code):
                yield f"names the format {name}"
    engines = {"store", "query", "encoders", "exports", "database"}
    neutral = parts[0] == "tools" or (parts[0] == "src" and parts[1] in engines)
    if neutral and path.name != "registry.cpp":
        for name in FORMATS:
            if re.search(rf'[=!]=\s*"{name}"', code):
                yield f"compares with the format name {name}"


def check_text(path, text):
    lines = text.splitlines()
    first = "\n".join(lines[:2])
    if "SPDX-License-Identifier: MIT OR Apache-2.0" not in first:
        yield "no licence line"
    for number, line in enumerate(lines, 1):
        if len(line) > MAX_COLUMNS:
            yield f"line {number} has {len(line)} columns"
    if re.search(r"\b(TODO|FIXME|XXX|HACK)\b", text) and path.name != "check_tree.py":
        yield "something left open"


def check_formats(root):
    """Every format has the same folders, and the same file name for each command."""
    for name in sorted(FORMATS):
        top = root / "src" / name
        found = {path.name for path in top.iterdir() if path.is_dir()}
        for folder in sorted(found ^ (FORMAT_FOLDERS | OTHER_FOLDERS.get(name, set()))):
            yield f"src/{name}: the folder {folder} is missing or unexpected"
        for command in sorted(COMMANDS):
            if not (top / f"{command}.cpp").exists():
                yield f"src/{name}: no {command}.cpp"


def tracked(root):
    out = subprocess.run(["git", "-C", str(root), "ls-files", "-co", "--exclude-standard"],
                         capture_output=True, text=True, check=False)
    if out.returncode == 0 and out.stdout:
        return [pathlib.PurePosixPath(p) for p in out.stdout.split("\n") if p]
    return [pathlib.PurePosixPath(p.relative_to(root).as_posix()) for p in root.rglob("*")
            if p.is_file() and "build" not in p.relative_to(root).parts]


def main():
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ".").resolve()
    breaches = 0
    folders = {}
    declared = modules.read(root)
    owners = {folder: module for module in declared.values() for folder in module.folders}
    for path in tracked(root):
        if path.suffix not in {".cpp", ".hpp", ".h", ".c", ".py"} or not (root / path).exists():
            continue
        text = (root / path).read_text(encoding="utf-8")
        checks = list(check_text(path, text))
        if path.suffix in {".cpp", ".hpp"}:
            folders.setdefault(path.parent, {})[path] = text
            checks += check_includes(path, text)
            checks += check_neutrality(path, text)
            if path.parts[0] in {"src", "tools", "bindings"}:
                checks += check_module(root, owners, path, text)
        for breach in checks:
            print(f"{path}: {breach}")
            breaches += 1
    shared = private_names.shared_names(collections.ChainMap(*folders.values()))
    components = {}
    for folder, texts in folders.items():
        if folder.parts[0] in {"src", "tools", "tests", "bindings"}:
            depth = 3 if folder.parts[0] == "tools" else 2
            components.setdefault(folder.parts[:depth], {}).update(texts)
    for _, texts in sorted(components.items()):
        for path, breach in (*private_names.clashes(texts), *private_names.hidden(texts, shared)):
            print(f"{path}: {breach}")
            breaches += 1
    for folder, texts in sorted(folders.items()):
        described = any((root / one / "README.md").exists()
                        for one in (folder, *folder.parents) if len(one.parts) >= 2)
        if folder.parts[0] in {"src", "tools"} and not described:
            print(f"{folder}: no README.md")
            breaches += 1
    for breach in (*check_formats(root), *modules.layer_breaches(declared)):
        print(breach)
        breaches += 1
    print(f"{breaches} breaches")
    return 1 if breaches else 0


if __name__ == "__main__":
    sys.exit(main())
