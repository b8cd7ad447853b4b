#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Checks that the release preset and pip find the library's objects of scripts/test in ccache."""

import os
import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]


def misses(commands, log):
    for command in commands:
        settings = os.environ | {"CCACHE_STATSLOG": str(log), "CCACHE_READONLY": "1"}
        subprocess.run(command, cwd=ROOT, env=settings, check=True, stdout=subprocess.DEVNULL)
    results = log.read_text().split()
    print(f"{log.name}: {results.count('direct_cache_hit')} objects came from the cache")
    return "cache_miss" in results or "direct_cache_hit" not in results


with tempfile.TemporaryDirectory() as directory:
    scratch = pathlib.Path(directory)
    python = subprocess.check_output([ROOT / "scripts/data-python"], text=True).strip()
    release = [
        ["cmake", "--preset=release", "-B", scratch / "build", "-DVARVE_FETCH_DUCKDB=OFF"],
        ["cmake", "--build", scratch / "build", "--target", "varve_tool"],
    ]
    pip = [python, "-m", "pip", "wheel", "--no-build-isolation", "--no-deps", "-w", scratch, "."]
    for setting in (
        "build.targets=varve_tool",
        "install.components=None",
        "cmake.define.VARVE_FETCH_DUCKDB=OFF",
    ):
        pip += ["--config-settings", setting]
    if misses(release, scratch / "release") or misses([pip], scratch / "pip"):
        sys.exit("that build compiled the product again; compare its flags with the dev preset's")
