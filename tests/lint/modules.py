# SPDX-License-Identifier: MIT OR Apache-2.0
"""Reads the modules that the build declares (cmake/VarveModules.cmake), and checks their layers."""

import dataclasses
import pathlib
import posixpath
import re

FORMATS = {"arena", "kladde", "tay", "jss"}
CORE = ["base", "io", "model", "engine"]
# From the bottom up. A folder of src/ may use those of lower layers and of its own.
LAYERS = [
    *({name} for name in CORE),
    {*FORMATS, "detect"},
    {"http", "remote", "store"},
    {"encoders"},
    {"query"},
    {"exports"},
    {"database"},
    {"explorer", "gateway", "mirror", "record", "serve"},
    {"feed"},
    {"absent"},
]
# The folders that speak a format's protocol or recognise its stores; the others use the registry.
FORMAT_USERS = {"remote", "mirror", "record", "feed", "serve", "explorer", "gateway"}
FORMAT_USERS |= {"absent", "detect"}
DECLARATION = re.compile(r"^varve_module\((\w+) \w+\s(.*?)\)", re.M | re.S)


@dataclasses.dataclass
class Module:
    name: str
    root: str  # the folder of its modules.cmake, such as "src/arena"
    folders: list
    uses: list
    may_use: list

    @property
    def room(self):
        return posixpath.basename(self.root)


def read(root: pathlib.Path):
    """The modules by their names."""
    modules = {}
    for path in sorted(root.glob("*/*/modules.cmake")):
        top = path.parent.relative_to(root).as_posix()
        for name, text in DECLARATION.findall(path.read_text(encoding="utf-8")):
            lists = {
                key: words.split() for key, words in re.findall(r"\b([A-Z_]+)\s([^A-Z]*)", text)
            }
            folders = [posixpath.normpath(f"{top}/{folder}") for folder in lists["FOLDERS"]]
            uses, may_use = lists.get("USES", []), lists.get("MAY_USE", [])
            modules[name] = Module(name, top, folders, uses, may_use)
    return modules


def layer_of(room):
    return next((number for number, layer in enumerate(LAYERS) if room in layer), len(LAYERS))


def layer_breaches(modules):
    for module in modules.values():
        if not module.root.startswith("src/"):
            continue
        if layer_of(module.room) == len(LAYERS):
            yield f"{module.root} is in no layer"
        for used in (modules[name] for name in module.uses + module.may_use):
            if used.root == module.root:
                continue
            is_format = used.room in FORMATS
            if layer_of(used.room) > layer_of(module.room) or not used.root.startswith("src/"):
                yield f"{module.name} may not use {used.name}, which is in a higher layer"
            elif is_format and module.room in FORMATS:
                yield f"{module.name} may not use another format: {used.name}"
            elif is_format and module.room not in FORMAT_USERS and used.name in module.uses:
                yield f"{module.name} must reach {used.name} through the registry"
