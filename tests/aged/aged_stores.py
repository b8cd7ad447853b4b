# SPDX-License-Identifier: MIT OR Apache-2.0
"""A log, a queue, a recording and a document, eight days old, with their nightly backups.

    store = aged_stores.copy("queue", directory)

As a program, it makes them afresh in VARVE_AGED."""

import copy as copying
import dataclasses
import fcntl
import hashlib
import inspect
import os
import pathlib
import pickle
import shutil
import subprocess
import sys
import tempfile
import time

from lives import HOURS_AGO, LIVES, TODAY
from programs import FULL, clock, report

# After six hours, a recorder that starts on the recording would compact it.
MAX_AGE_S = 3 * 3600
_scratch = tempfile.TemporaryDirectory()
ROOT = pathlib.Path(os.environ.get("VARVE_AGED", _scratch.name)).resolve()


@dataclasses.dataclass
class Aged:
    """A closed store in `home`. `model` is one of lives.py, and `nights` maps the name of each kept
    backup, oldest first, to the model of that night. Today's work is in no backup."""

    home: pathlib.Path
    model: object
    nights: dict

    @property
    def path(self):
        return self.home / self.model.name

    @property
    def backups(self):
        """The directory of `backup --into`."""
        return self.home / "backups"

    def last_night(self):
        """The newest backup and its model."""
        name = list(self.nights)[-1]
        return self.backups / name, self.nights[name]

    def running(self):
        """A context in which the store's writer runs, and has done another day's work."""
        return self.model.work(self.path, TODAY + 1, 0)


def _backdate(home, began_ns, hours_ago):
    """Gives the files that were written since `began_ns` the time that their writer believed."""
    for path in home.rglob("*"):
        written_ns = path.lstat().st_mtime_ns
        if written_ns >= began_ns and "backups" not in path.relative_to(home).parts:
            os.utime(path, ns=(written_ns - hours_ago * 3600 * 10**9,) * 2, follow_symlinks=False)


def _age(kind, home):
    store = Aged(home, LIVES[kind](), {})
    began_ns = time.time_ns() - 10**9  # file times are coarser than the clock
    store.model.create(store.path, clock(HOURS_AGO[0]))
    for day, hours_ago in enumerate(HOURS_AGO):
        with store.model.work(store.path, day, hours_ago):
            pass
        store.model.observe(store.path)
        if day < TODAY:
            _backdate(home, began_ns, hours_ago)
            night = report("backup", store.path, "--into", store.backups, "--keep-last", 7,
                           env=clock(hours_ago))
            name = pathlib.Path(night["detail"]["target"]).name
            store.nights[name] = copying.deepcopy(store.model)
    store.nights = dict(list(store.nights.items())[-7:])
    assert sorted(path.name for path in store.backups.glob("[!.]*")) == list(store.nights)
    return store


def original(kind, afresh=False):
    """The cached store, which the caller must not change. It is made if it is missing or stale."""
    ROOT.mkdir(parents=True, exist_ok=True)
    recipe = f"{FULL} {inspect.getsource(LIVES[kind])}".encode()
    note = ROOT / f"{kind}-{hashlib.sha256(recipe).hexdigest()[:12]}.pickle"
    with open(ROOT / f"{kind}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if afresh or not note.exists() or time.time() - note.stat().st_mtime > MAX_AGE_S:
            for stale in ROOT.glob(f"{kind}-*.pickle"):
                stale.unlink()
            shutil.rmtree(ROOT / kind, ignore_errors=True)
            (ROOT / kind).mkdir()
            store = _age(kind, ROOT / kind)
            note.write_bytes(pickle.dumps((store.model, store.nights)))
        return Aged(ROOT / kind, *pickle.loads(note.read_bytes()))


def copy(kind, directory, backups=True):
    """A copy in `directory` for the caller to change, with its own model."""
    store = original(kind)
    entries = [path for path in store.home.iterdir() if backups or path != store.backups]
    subprocess.run(["cp", "-a", "--sparse=always", *entries, directory], check=True)
    return dataclasses.replace(store, home=pathlib.Path(directory))


if __name__ == "__main__":
    for name in sys.argv[1:] or LIVES:
        print(original(name, afresh=True).path)
