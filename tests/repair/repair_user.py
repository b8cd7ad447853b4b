# SPDX-License-Identifier: MIT OR Apache-2.0
"""The steps with which tests use `varve repair` as an operator does."""

import json
import os
import re
import shlex
import subprocess

from stores import RECORDS, Extent, StoreTest

LOGS = ("arena", "jss", "tay1", "tay2")
ALL = set(range(RECORDS))


def contents(path):
    """Of a log, whose segment is mostly a hole, only the start."""
    found = {}
    for one in [path, *path.rglob("*")]:
        if one.is_file():
            with one.open("rb") as file:
                found[one] = file.read(1 << 16)
    return found


def remove(*paths):
    subprocess.run(["rm", "-r", *paths], check=True)


class RepairTest(StoreTest):
    def backed_up(self, kind):
        store = self.work / kind
        extents = self.make(kind, store)
        self.varve("backup", store, "--into", "backups")
        return store, extents

    def damage(self, store, extent):
        with open(store / extent.file if store.is_dir() else store, "r+b") as file:
            os.pwrite(file.fileno(), b"damaged!", extent.begin + 100)

    def segment_of(self, kind, store):
        """In a store with one segment."""
        return max(store.rglob({"arena": "seg_0.bin", "jss": "*.jss"}.get(kind, "*.tay")))

    def damage_record(self, kind, store, number):
        segment = self.segment_of(kind, store)
        start = b"\x28\xb5\x2f\xfd" if kind == "jss" else b"record-"  # of a zstd frame
        at = list(re.finditer(re.escape(start), contents(segment)[segment]))[number].start()
        self.damage(store, Extent(segment, at, at))

    def repair(self, store, *words, expect):
        lines = self.varve("repair", store, *words, expect=expect).stdout.splitlines()
        self.assertLessEqual(len(lines), 15, lines)
        return lines

    def plan(self, store, *words):
        return json.loads(self.varve("repair", store, "--json", "--dry-run", *words,
                                     expect=None).stdout)

    def consent(self, lines):
        """Runs the command of the last line."""
        return self.repair(*shlex.split(lines[-1].split("run: varve repair ")[1]), expect=1)

    def assert_left_alone(self, store, *words):
        before = contents(self.work)
        self.assertIn("is healthy", self.repair(store, *words, expect=0)[-1])
        self.assertEqual(contents(self.work), before)

    def held(self, store):
        return self.varve("job", "list", store, "--held").stdout.count("available")
