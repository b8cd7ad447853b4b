# SPDX-License-Identifier: MIT OR Apache-2.0
"""Crosses every way into a store with the four aged stores and with every place.

    table_test.py [--all] [--list] [WAY/STORE/PLACE...]      each part may have wildcards

Each cell must equal the model, or fail as refusals.py says and leave the store as it was."""

import argparse
import collections
import contextlib
import fnmatch
import importlib
import itertools
import re
import sys
import tempfile
import traceback
import zlib

import places
from contents import check, same
from lives import LIVES
from programs import FULL, TESTS, Absent, Refused, varve
from refusals import NO_STORE, refusal_of
from ways import WAYS

for _module in ("reading", "writing", "handing_on", "library", "explorer"):
    importlib.import_module(f"ways_{_module}")

# These run on every store in every place, which covers those pairs.
EVERYWHERE = ("cat", "info", "verify")
# These meet every closed store also without VARVE_TEST_FULL=1. A way belongs here if one of its
# assertions is for a certain store.
ON_EVERY_STORE = ("append", "compact", "diff", "explorer.record", "explorer.records",
                  "explorer.records.newest", "extension.duckdb", "extension.sqlite", "get",
                  "repair.restore", "serve", "state", "stats", "verify.receipt")


def missing_ways():
    """What the program, or the explorer's manual, lists and the table lacks."""
    verbs = re.findall(r"^  ([a-z]+)  +\S", varve("--help-all").split("\nFormats")[0], re.M)
    actions = re.search(r"ACTION +((?:\w+,\s+)+\w+)", varve("job", "--help-all"))[1]
    forms = re.search(r"--to FORM[^\[]*\[([\w|\s]+)]", varve("export", "--help-all"))[1]
    manual = (TESTS.parent / "docs/internals/explorer.md").read_text(encoding="utf-8")
    endpoints = re.findall(r"`STORE/(\w+)`", manual)
    assert "cat" in verbs and "records" in endpoints
    names = [verb for verb in verbs if verb not in NO_STORE]
    for prefix, words in (("job", actions), ("export", forms), ("explorer", " ".join(endpoints))):
        names += [f"{prefix}.{word}" for word in re.findall(r"\w+", words)]
    return [name for name in names if not any(f"{way}.".startswith(f"{name}.") for way in WAYS)]


def stores_for(way, place):
    """Every way meets every store where that is closed, and one in each other place: if possible
    one that it accepts there, or else one that it accepts elsewhere. Without VARVE_TEST_FULL=1,
    most ways meet only one of the closed stores that they accept."""
    if way in EVERYWHERE or place == "closed" and (FULL or way in ON_EVERY_STORE):
        return list(LIVES)
    fitting = ([kind for kind in LIVES if not refusal_of(way, kind, place)]
               or [kind for kind in LIVES if not refusal_of(way, kind, "closed")] or list(LIVES))
    turn = zlib.crc32(way.encode()) + list(places.PLACES).index(place)
    refusing = [kind for kind in LIVES if place == "closed" and refusal_of(way, kind, place)]
    return [fitting[turn % len(fitting)], *refusing]


def places_for(way):
    """Every place with VARVE_TEST_FULL=1. Otherwise the closed store and one other place, if
    possible one in which the way works."""
    if FULL or way in EVERYWHERE:
        return list(places.PLACES)
    others = [place for place in places.PLACES if place != "closed"]
    fitting = [place for place in others
               if any(not refusal_of(way, kind, place) for kind in LIVES)] or others
    return ["closed", fitting[zlib.crc32(way.encode()) % len(fitting)]]


def run_cell(way, spot):
    refusal = refusal_of(way.name, spot.kind, spot.place)
    before = spot.files()
    with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):
        try:
            way.run(spot)
            assert not refusal, f"it works, although {refusal.why}"
        except Refused as refused:
            if not refusal or not refusal.explains(refused):
                raise
    if spot.place != "running" and (refusal or not way.writes):
        same(spot.files(), before, "the list of files")


class Table:
    def __init__(self):
        self.passed, self.failed, self.skipped = 0, [], collections.Counter()

    def attempt(self, name, action):
        try:
            action()
            self.passed += 1
        except Absent as absent:
            self.skipped[str(absent)] += 1
        except Exception as error:
            self.failed.append(name)
            expected = isinstance(error, Refused | AssertionError)
            print(f"FAILED {name}: {error if expected else traceback.format_exc()}", flush=True)

    def run(self, kind, place, ways):
        """The ways that must not change the store share one copy."""
        changing = [way for way in ways if way.writes and not refusal_of(way.name, kind, place)]

        def run_alone(way):
            with places.put(kind, place) as spot:
                run_cell(way, spot)

        def run_together(shared):
            with places.put(kind, place) as spot:
                for way in shared:
                    self.attempt(f"{way.name}/{kind}/{place}", lambda way=way: run_cell(way, spot))
                if place == "running":
                    check(spot.path, spot.model)

        if shared := [way for way in ways if way not in changing]:
            self.attempt(f"*/{kind}/{place}", lambda: run_together(shared))
        for way in changing:
            self.attempt(f"{way.name}/{kind}/{place}", lambda way=way: run_alone(way))


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cells", nargs="*", default=["*"])
    parser.add_argument("--all", action="store_true", help="every triple, not only pairs")
    parser.add_argument("--list", action="store_true", help="print the cells instead")
    arguments = parser.parse_args()
    places.enter_mount_namespace()
    table = Table()
    table.attempt("the table", lambda: same(missing_ways(), [], "the list of missing ways"))
    chosen = 0
    for kind, place in itertools.product(LIVES, places.PLACES):
        ways = [way for name, way in WAYS.items()
                if (arguments.all or place in places_for(name) and kind in stores_for(name, place))
                and any(fnmatch.fnmatch(f"{name}/{kind}/{place}", one) for one in arguments.cells)]
        chosen += len(ways)
        if not arguments.list:
            table.run(kind, place, ways)
            continue
        for way in ways:
            refusal = refusal_of(way.name, kind, place)
            outcome = f"is refused: {refusal.why}" if refusal else "works"
            print(f"{way.name}/{kind}/{place} {outcome}")
    if not chosen:
        parser.error("no cell matches; --all --list prints them")
    for reason in table.skipped:
        print(f"skipped: {reason}")
    print(f"{table.passed} passed, {len(table.failed)} failed, {table.skipped.total()} skipped")
    return 1 if table.failed else 0


if __name__ == "__main__":
    sys.exit(main())
