# SPDX-License-Identifier: MIT OR Apache-2.0
"""Damages an aged store once, runs `varve repair` with its backups, and judges it by the model.

    single_damage_test.py [--damages N] [--first SEED] [--missed-nights N] [--verbose] [STORE]...

The store `running-document` was backed up while its program ran, which was then killed.

1. The repaired store verifies, its application can use it, and it has no wrong value.
2. Nothing is lost that a backup has.
3. No other command that risks no wrong value does less harm. A held job is no harm.
4. The exit code is 0 only if no harm was done.
5. A repair that lost nothing does not claim that a backup has more.

Only the limits in tests/life/limits.txt excuse a breach. Each that this test uses has a kept
damage, which must need it."""

import argparse
import collections
import copy
import dataclasses
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "aged"))

import aged_stores
from harm import Harm, Unusable, call, judge_of

TESTS = pathlib.Path(__file__).resolve().parents[1]
IS_FULL = os.environ.get("VARVE_TEST_FULL", "0") not in ("", "0")
SECTOR_BYTES = 512
SEGMENT_HEADER_BYTES = 44  # of a queue
KINDS = ("flipped bit", "zeroed sector", "overwritten sector", "cut", "emptied", "missing")
KIND_WEIGHTS = (3, 3, 3, 2, 1, 1)
DATA_FILE = re.compile(r"seg_\d+\.(bin|jss)|\d+\.tay|.*\.kladde")
CONSENT = ("--yes", "--discard-newer", "--accept-unproven")
RUNNING = "running-document"
RISK = "values_may_be_wrong"
RECOVERIES = {"log": [[], ["--keep-valid-prefix"], ["--discard-frames-behind-end"]]}
SALVAGES = {"log": [[], ["--keep-frames-behind-end"]], "queue": [[]], "recording": [[]],
            "document": [[], ["--world", "older"], ["--world", "newer"]]}


def record_starts(segment):
    """Of a queue's segment. Each record begins with the magic of the first one."""
    data = segment.read_bytes()
    magic = data[SEGMENT_HEADER_BYTES:][:4]
    return [found.start() for found in re.finditer(re.escape(magic), data)] if magic else []


@dataclasses.dataclass
class Damage:
    file: pathlib.Path  # relative to the store's parent
    kind: str
    offset: int
    noise: bytes

    def __str__(self):
        place = "" if self.kind in ("emptied", "missing") else f" at {self.offset}"
        return f"{self.file}: {self.kind}{place}"

    def apply(self, home):
        """As a disk does it, without changing the file's times."""
        path = home / self.file
        before = path.stat()
        if self.kind == "missing":
            path.unlink()
            return
        with path.open("r+b") as file:
            if self.kind in ("cut", "emptied"):
                file.truncate(self.offset if self.kind == "cut" else 0)
            elif self.kind == "flipped bit":
                byte = os.pread(file.fileno(), 1, self.offset)[0] ^ 1 << self.noise[0] % 8
                os.pwrite(file.fileno(), bytes([byte]), self.offset)
            else:
                sector = self.offset - self.offset % SECTOR_BYTES
                data = self.noise if self.kind == "overwritten sector" else bytes(SECTOR_BYTES)
                os.pwrite(file.fileno(), data[: before.st_size - sector], sector)
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


@dataclasses.dataclass
class KeptDamage:
    limit: str
    store: str
    pattern: str  # the last file whose name matches is damaged
    kind: str
    offset: int = 0  # -N: the start of a queue's Nth record from the end


KEPT_DAMAGES = [
    KeptDamage("first or last segment of an archive", "recording", "seg_*.jss", "missing"),
    KeptDamage("lost slot of a consumer", "log", "*.place", "zeroed sector"),
]


@dataclasses.dataclass
class Rival:
    command: str
    harm: Harm


def kill_after_backup(store):
    """Backs up the store while its changes are in its journal, and returns it as it was then."""
    killed = dataclasses.replace(store, home=store.home / "killed")
    killed.home.mkdir()
    with store.running():
        done = call("backup", store.path, "--into", store.backups, "--json")
        shutil.copy2(store.path, killed.path)
    name = pathlib.Path(json.loads(done.stdout)["detail"]["target"]).name
    store.nights[name] = copy.deepcopy(store.model)
    assert json.loads(call("info", killed.path, "--json").stdout)["detail"]["journal_pages"]
    return killed


class Trials:
    """Copies of one aged store, which all take the same place beside its backups."""

    def __init__(self, kind, directory, missed_nights):
        if kind == RUNNING:
            self.store = aged_stores.copy("document", directory)
            self.original = kill_after_backup(self.store)
        else:
            self.original = aged_stores.original(kind)
            self.store = aged_stores.copy(kind, directory)
        for _ in range(missed_nights):
            shutil.rmtree(self.store.backups / self.store.nights.popitem()[0])
        self.judge = judge_of(self.store)
        self.staying = set(directory.iterdir()) - {self.store.path}
        root = self.original.path
        files = [root] if root.is_file() else sorted(filter(pathlib.Path.is_file, root.rglob("*")))
        # The zeros after a log's end are most of its file.
        self.used_bytes = {file: len(file.read_bytes().rstrip(b"\0")) for file in files}
        self.data_files = [file for file in files if DATA_FILE.fullmatch(file.name)]
        self.side_files = [file for file in files if file not in self.data_files]

    def damage(self, seed):
        chance = random.Random(f"{self.store.model.kind} {seed}")
        is_side = self.side_files and chance.random() < 0.3
        file = chance.choice(self.side_files if is_side else self.data_files)
        used = self.used_bytes[file]
        kind = chance.choices(KINDS, KIND_WEIGHTS)[0] if used else "missing"
        offset, noise = chance.randrange(used or 1), chance.randbytes(SECTOR_BYTES)
        if kind == "cut" and file.suffix == ".tay" and chance.random() < 0.5:
            offset = chance.choice(record_starts(file) or [offset])  # which leaves no torn record
        return Damage(file.relative_to(self.original.home), kind, offset, noise)

    def kept_damage(self, kept):
        file = [file for file in self.used_bytes if file.match(kept.pattern)][-1]
        offset = kept.offset
        return Damage(file.relative_to(self.original.home), kept.kind, offset, b"")

    def run(self, damage, *words):
        """Runs a command on a newly damaged copy."""
        for path in set(self.store.home.iterdir()) - self.staying:
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        subprocess.run(["cp", "-a", "--sparse=always", self.original.path, self.store.home],
                       check=True)
        self.adopt_backups()
        damage.apply(self.store.home)
        return call(*words)

    def adopt_backups(self):
        """Makes the backups those of the new copy, which they would take for another store."""
        born = subprocess.run(["stat", "-c", "%.6W", self.store.path], capture_output=True,
                              text=True, check=True).stdout
        for path in self.store.backups.glob("*/backup.json"):
            catalogue = json.loads(path.read_text()) | {"origin": str(self.store.path)}
            if catalogue.get("origin_birth"):
                catalogue["origin_birth"] = int(re.sub(r"\D", "", born))
            path.write_text(json.dumps(catalogue))

    def rivals(self):
        kind, path, backups = self.store.model.kind, self.store.path, self.store.backups
        for options in RECOVERIES.get(kind, [[]]):
            yield ["recover", path, *options]
        fills = [], ["--fill-from", backups], ["--fill-from", backups, "--fill-unproven"]
        for options, fill in itertools.product(SALVAGES[kind], fills):
            yield ["salvage", "--replace", path, *options, *fill]
        yield ["repair", path, "--restore", self.store.last_night()[0], "--yes"]

    def try_rivals(self, damage):
        """The other commands that leave a usable store, and neither give nor risk a wrong value."""
        found = []
        for words in self.rivals():
            done = self.run(damage, *words, "--json")
            if done.returncode > 2:
                continue
            try:
                harm = self.judge(self.store.path)
            except Unusable:
                continue
            said = (report := json.loads(done.stdout)).get("detail", report).get("consequences", [])
            if not harm.wrong and all(one["code"] != RISK for one in said):
                command = " ".join(word for word in words if isinstance(word, str))
                found.append(Rival(command, harm))
        return found

    def try_damage(self, damage):
        """Returns what happened, and which of the rules it breaks."""
        done = self.run(damage, "repair", self.store.path, "--backups", self.store.backups,
                        "--json", *CONSENT)
        if done.returncode > 1:
            return f"exit code {done.returncode}: {done.stderr or done.stdout:.400}", ["unrepaired"]
        report = json.loads(done.stdout)
        method, said = report["method"], report["consequences"]
        try:
            harm = self.judge(self.store.path)
        except Unusable as error:
            return f"{method}, but {error}", ["unrepaired"]
        story, notes = f"{method}, exit code {done.returncode}, {harm}", []
        notes += ["wrong value"] if harm.wrong else []
        notes += ["a backup had it"] if harm.in_backup else []
        if not harm.total and any(one["code"] == "backup_has_more" for one in said):
            notes.append("false alarm")
        if harm.total:
            notes += ["harm"] if done.returncode else ["harm", "unannounced"]
            better = [one for one in self.try_rivals(damage) if one.harm.total < harm.total]
            if better:
                best = min(better, key=lambda one: one.harm.total)
                story += f"; `{best.command}`: {best.harm}"
                notes.append("a rival did less")
        return story, notes


def read_limits():
    """The names in the table of limits."""
    lines = (TESTS / "life/limits.txt").read_text().splitlines()
    return {line.split(" | ")[0] for line in lines if line and not line.startswith("#")}


def limit_for(trials, damage, note):
    """The limit because of which a damage may break a rule, or None."""
    kind = trials.store.model.kind
    is_newest = damage.file.name == trials.data_files[-1].name
    if (kind, damage.kind, note) == ("recording", "missing", "unannounced") and is_newest:
        return "first or last segment of an archive"
    if damage.file.suffix == ".place" and "sector" in damage.kind and note == "unannounced":
        return "lost slot of a consumer"
    return None


class Tally:
    """Judges the damages of one store, and counts the breaches of each rule and limit."""

    NOTES = ("harm", "unrepaired", "wrong value", "a backup had it", "a rival did less",
             "unannounced", "false alarm")

    def __init__(self, trials, verbose):
        self.trials, self.verbose = trials, verbose
        self.notes, self.limits = collections.Counter(), collections.Counter()
        self.outcomes = {}  # a file is emptied or missing in only one way
        self.damages = self.failures = 0

    def excuse(self, damage, note):
        """The only way to excuse a breach. Counts and returns its limit, if it has one."""
        limit = limit_for(self.trials, damage, note)
        if limit:
            assert limit in read_limits(), f"limits.txt does not list {limit}"
            self.limits[limit] += 1
        return limit

    def judge(self, label, damage):
        """Tries a damage, and returns the limits that it needs."""
        if str(damage) not in self.outcomes:
            self.outcomes[str(damage)] = self.trials.try_damage(damage)
        story, notes = self.outcomes[str(damage)]
        self.damages += 1
        self.notes.update(notes)
        broken = {note: self.excuse(damage, note) for note in notes if note != "harm"}
        self.failures += None in broken.values()
        if broken or self.verbose:
            print(f"{label}: {damage}: {story}", flush=True)
        for note, limit in broken.items():
            print(f"  {note}: {f'limit: {limit}' if limit else 'FAILED'}")
        return broken.values()

    def __str__(self):
        counts = "; ".join(f"{note} {self.notes[note]}" for note in self.NOTES)
        limits = "".join(f"\nlimit: {limit}: {count}" for limit, count in self.limits.items())
        return f"{self.damages} damages; {counts}{limits}"


def try_store(kind, options):
    """Prints the counts, and returns the number of damages that fail."""
    with tempfile.TemporaryDirectory() as scratch:
        trials = Trials(kind, pathlib.Path(scratch).resolve(), options.missed_nights)
        tally = Tally(trials, options.verbose)
        for seed in range(options.first, options.first + options.damages):
            tally.judge(f"{kind} {seed}", trials.damage(seed))
        # What they need depends on the backups.
        for kept in [] if options.missed_nights else KEPT_DAMAGES:
            if kept.store == kind and kept.limit not in tally.judge(kind, trials.kept_damage(kept)):
                print(f"FAILED: {kept} does not need its limit")
                tally.failures += 1
    print(f"{kind}: {tally}")
    return tally.failures


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("stores", nargs="*", default=[*SALVAGES, RUNNING])
    parser.add_argument("--damages", type=int, default=6 if IS_FULL else 2)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--missed-nights", type=int, default=0,
                        help="remove the newest backups; the queue has compacted since the others")
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_args()
    return 1 if sum(try_store(kind, options) for kind in options.stores) else 0


if __name__ == "__main__":
    sys.exit(main())
