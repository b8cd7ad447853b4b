#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Compiles some of a build's sources again, in a copy of the tree elsewhere and without a compiler
cache: each object must have the same bytes, whatever directory a package is built in.

    check_elsewhere.py SOURCE BUILD [EVERY]     every 12th object"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

source, build = (pathlib.Path(word).resolve() for word in sys.argv[1:3])
every = int(sys.argv[3]) if len(sys.argv) > 3 else 12
commands = json.loads(subprocess.run(["ninja", "-C", str(build), "-t", "compdb"], check=True,
                                     capture_output=True, text=True).stdout)
compiled = [entry for entry in commands if " -c " in entry["command"] and
            entry["output"].startswith("src/") and (build / entry["output"]).exists()]
differ = []
with tempfile.TemporaryDirectory() as scratch:
    elsewhere = pathlib.Path(scratch) / "another" / "place"
    for part in ("include", "src", "bindings"):
        shutil.copytree(source / part, elsewhere / part)
    # Precompiled headers come first. They hold addresses, so only their users are compared.
    headers = [entry for entry in compiled if not entry["output"].endswith(".o")]
    chosen = [entry for entry in compiled if entry not in headers][::every]
    for entry in headers + chosen:
        there = elsewhere / build.relative_to(source)
        (there / entry["output"]).parent.mkdir(parents=True, exist_ok=True)
        unit = build / entry["file"]
        for read in (unit, unit.with_suffix("")) if entry in headers else (unit,):
            if read.is_relative_to(build):  # generated, and names its sources by whole paths
                text = read.read_text(encoding="utf-8").replace(str(source), str(elsewhere))
                (there / read.relative_to(build)).parent.mkdir(parents=True, exist_ok=True)
                (there / read.relative_to(build)).write_text(text, encoding="utf-8")
        command = entry["command"].replace(str(source), str(elsewhere))
        subprocess.run(command, shell=True, cwd=there, check=True,
                       env=os.environ | {"CCACHE_DISABLE": "1"})
        made, kept = there / entry["output"], build / entry["output"]
        if entry in chosen and made.read_bytes() != kept.read_bytes():
            differ.append(entry["output"])
print(f"compiled elsewhere: {len(chosen)} of {len(compiled)} objects, {len(differ)} differ",
      *differ)
sys.exit(not chosen or bool(differ))
