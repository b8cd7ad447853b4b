# SPDX-License-Identifier: MIT OR Apache-2.0
"""Stores whose records' places are known, and the users and directories of a real server."""

import base64
import contextlib
import dataclasses
import hashlib
import json
import os
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path

runpy.run_path(str(Path(__file__).resolve().parents[1] / "in_memory.py"))

SERVICE = 4321
RECORDS = 9
PAGE = 4096
SMALL = os.environ.get("VARVE_TEST_SMALL", "0") != "0"
FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"
PRIVILEGED = "VARVE_REPAIR_MOUNTS" in os.environ  # root, in a mount namespace of its own
INIT = {
    "arena": ["arena"],
    "jss": ["jss"],
    "tay1": ["tay", "--format-version", "1"],
    "tay2": ["tay", "--format-version", "2"],
    "kladde": ["kladde"],
}


@dataclasses.dataclass
class Extent:
    file: str  # relative to the store; "." if the store is the file
    begin: int
    end: int

    def read(self, store: Path) -> bytes:
        if not (store / self.file).is_file():
            return b""
        with open(store / self.file, "rb") as file:
            return os.pread(file.fileno(), self.end - self.begin, self.begin)


def formats(*kinds: str) -> list[str]:
    """The formats of a case. An arena costs more than all the others together, so without
    VARVE_TEST_FULL=1 it meets only the cases that do not call this."""
    return [kind for kind in kinds if FULL or kind != "arena"]


def text_of(number: int, length: int = 400) -> str:
    return f"record-{number}-" + hashlib.shake_128(b"%d" % number).hexdigest(length // 2)


def copy(source: Path, target: Path) -> None:
    subprocess.run(["cp", "-aT", "--sparse=always", source, target], check=True)


def give(path: Path, user: int) -> None:
    for entry in [path, *path.rglob("*")]:
        os.chown(entry, user, user)


class StoreTest(unittest.TestCase):
    """Gives each test the directory `work`, in which commands run."""

    def setUp(self) -> None:
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.work.chmod(0o755)
        self.program = Path(os.environ["VARVE"]).resolve()
        if PRIVILEGED:  # the service user may not reach the build directory
            self.enterContext(self.mounted(self.work, "-t", "tmpfs", "-o", "mode=755", "tmpfs"))
            (self.work / "varve").touch()
            self.enterContext(self.mounted(self.work / "varve", "--bind", str(self.program)))
            self.program = self.work / "varve"

    @contextlib.contextmanager
    def mounted(self, place: Path, *source: str) -> Iterator[None]:
        subprocess.run(["mount", *source, place], check=True)
        try:
            yield
        finally:
            subprocess.run(["umount", "-l", place], check=True)

    def varve(self, *words: object, user: int | None = None, feed: str = "",
              expect: int | None = 0) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([self.program, *map(str, words)], input=feed, capture_output=True,
                              text=True, cwd=self.work, user=user, group=user, timeout=120,
                              extra_groups=None if user is None else [], check=False)
        if expect is not None:
            self.assertEqual(done.returncode, expect, (words, done.stdout, done.stderr))
        return done

    def add(self, kind: str, store: Path, number: int, user: int | None = None) -> None:
        text = text_of(number)
        if kind.startswith("tay"):
            self.varve("job", "add", store, "--worker", "w", "--args", json.dumps({"t": text}),
                       user=user)
            return
        atom = {"id": text, "vector": {"dim": 4096, "indices": [number]}}
        data = base64.b64encode(text_of(number, 3000).encode()).decode()
        line = {
            "arena": {"payload": {"mutations": [{"Atom": atom}]}},
            "jss": {"kind": "create", "did": "did:plc:a", "collection": "a.b.c",
                    "rkey": f"k{number}", "record": {"t": text}},
            "kladde": {"op": "write", "id": number + 1, "offset": 0, "bytes": {"$bytes": data}},
        }[kind]
        self.varve("append", store, feed=json.dumps(line), user=user)

    def make(self, kind: str, store: Path, records: int = RECORDS) -> list[Extent]:
        """Returns where each record is. tay and jss get a segment for every three records."""
        self.varve("init", "--format", *INIT[kind], store)
        extents: list[Extent] = []
        for number in range(records):
            segmented = kind not in ("arena", "kladde")
            if segmented and number in (3, 6):
                self.varve("seal", store)
            self.add(kind, store, number)
            if segmented:
                file = max(store.rglob("*." + kind[:3]))
                begin = extents[-1].end if number % 3 else 256 if kind == "jss" else 44
                extents.append(Extent(str(file.relative_to(store)), begin, file.stat().st_size))
        if kind == "arena":
            name = "vectors_data.bin/seg_0.bin"
            rows = self.varve("cat", store).stdout.splitlines()
            starts = [json.loads(row)["at"]["global"] for row in rows]
            ranges = json.loads(self.varve("salvage", "--json", store).stdout)["ranges"]
            ends = [*starts[1:], ranges[0]["length"]]
            extents = [Extent(name, *pair) for pair in zip(starts, ends, strict=True)]
        if kind == "kladde":
            for number in range(records):
                content = store.read_bytes()
                pages = [found.start() // PAGE * PAGE
                         for found in re.finditer(text_of(number).encode(), content)]
                extents.append(Extent(".", pages[0], pages[0] + PAGE))
        return extents

    def records_in(self, kind: str, store: Path) -> set[int]:
        hashed = ["--payload", "sha256"] if kind == "kladde" else []
        lacking = ["--allow-gap"] if kind == "jss" else []
        state = self.varve("state", store, *hashed, *lacking).stdout
        if hashed:
            return {number for number in range(100)
                    if hashlib.sha256(text_of(number, 3000).encode()).hexdigest() in state}
        return {number for number in range(100) if text_of(number) in state}

    @contextlib.contextmanager
    def deployed(self, source: Path, on_mount: bool) -> Iterator[Path]:
        """A copy that belongs to the service, in a directory whose parent does not."""
        with tempfile.TemporaryDirectory(dir=self.work) as parent, contextlib.ExitStack() as stack:
            home = Path(parent, "service")
            home.mkdir()
            os.chmod(parent, 0o555)
            if on_mount:
                stack.enter_context(self.mounted(home, "-t", "tmpfs", "-o", "mode=700", "tmpfs"))
            store = home if source.is_dir() else home / "app.kladde"
            copy(source, store)
            if PRIVILEGED:
                give(home, SERVICE)
            yield store


def main() -> None:
    probe = ["unshare", "-m", "setpriv", "--reuid", str(SERVICE), "true"]
    if (not PRIVILEGED and os.geteuid() == 0 and shutil.which("unshare")
            and subprocess.run(probe, capture_output=True, check=False).returncode == 0):
        os.execvpe("unshare", ["unshare", "-m", sys.executable, *sys.orig_argv[1:]],
                   {**os.environ, "VARVE_REPAIR_MOUNTS": "1"})
    if not PRIVILEGED:
        print("other users and mount points are skipped: they need root and a mount namespace")
    unittest.main()
