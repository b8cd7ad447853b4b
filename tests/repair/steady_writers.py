# SPDX-License-Identifier: MIT OR Apache-2.0
"""Programs that keep a store at about one size while they write numbered entries to it."""

import base64
import json
import random
import re
import subprocess
from pathlib import Path

import varve

EDIT_BYTES = 1000
RECORD_BYTES = 5000
BULK_BYTES = 50_000  # of each entry that gives a new store its size
MARK = re.compile(r"mark(\d{12})")


class SteadyWriter:
    """Creates the store with `megabytes` if it is missing."""

    def __init__(self, program: Path | str, store: Path, megabytes: int) -> None:
        self.program, self.store = program, store
        self.bulk_count = megabytes * 1_000_000 // BULK_BYTES
        self.chance = random.Random(store.name)
        is_new = not store.exists()
        self.open()
        if is_new:
            self.fill()

    def open(self) -> None:
        raise NotImplementedError

    def fill(self) -> None:
        raise NotImplementedError

    def write(self, number: int) -> None:
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError

    def newest(self) -> int:
        """The highest number that the closed store has."""
        state = subprocess.run([self.program, "state", self.store], capture_output=True, text=True,
                               check=True).stdout
        return max(map(int, MARK.findall(state)), default=0)


def mark(number: int) -> str:
    return f"mark{number:012}"


class LogWriter(SteadyWriter):
    """Drops old records with every twentieth write."""

    def open(self) -> None:
        self.log = varve.open_log(self.store)
        self.kept = self.bulk_count * BULK_BYTES // RECORD_BYTES

    def fill(self) -> None:
        for _ in range(self.kept // 1000):
            self.log.append_batch([self.chance.randbytes(RECORD_BYTES) for _ in range(1000)])

    def write(self, number: int) -> None:
        last = self.log.append(mark(number).encode() + self.chance.randbytes(RECORD_BYTES))
        if number % 20 == 0:
            self.log.drop_before(max(last - self.kept, 0))

    def close(self) -> None:
        self.log.close()

    def newest(self) -> int:
        with varve.open_log(self.store) as log:
            found = MARK.match(log.read(log.numbers()[-1])[:16].decode("latin-1"))
        return int(found[1]) if found else 0


class QueueWriter(SteadyWriter):
    """Runs small jobs next to a backlog, and compacts with every thousandth."""

    def open(self) -> None:
        self.queue = varve.JobStore.open_or_create(self.store)

    def fill(self) -> None:
        for _ in range(self.bulk_count):
            text = self.chance.randbytes(BULK_BYTES // 2).hex()
            self.queue.insert("w", {"text": text}, queue="backlog")

    def write(self, number: int) -> None:
        self.queue.insert("w", {"text": mark(number)})
        if run := self.queue.start_next("default"):
            self.queue.finish(run)
        if number % 1000 == 0:
            self.queue.compact()

    def close(self) -> None:
        self.queue.close()


class DocumentWriter(SteadyWriter):
    """Changes random entries in place. The first entry has the number, as its text in base64."""

    def open(self) -> None:
        if not self.store.exists():
            subprocess.run([self.program, "init", "--format", "kladde", self.store], check=True,
                           stdout=subprocess.DEVNULL)
        self.append = subprocess.Popen([self.program, "append", self.store, "--batch", "2"],
                                       stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                       stderr=subprocess.PIPE, text=True)

    def put(self, entry: int, text: str) -> None:
        line = {"op": "write", "id": entry, "offset": 0, "bytes": {"$bytes": text}}
        print(json.dumps(line), file=self.append.stdin, flush=True)

    def put_noise(self, entry: int, length: int) -> None:
        self.put(entry, base64.b64encode(self.chance.randbytes(length)).decode())

    def fill(self) -> None:
        for entry in range(self.bulk_count):
            self.put_noise(entry + 2, BULK_BYTES)
        self.close()  # waits until they are written
        self.open()

    def write(self, number: int) -> None:
        self.put_noise(self.chance.randrange(self.bulk_count) + 2, EDIT_BYTES)
        self.put(1, mark(number))

    def close(self) -> None:
        said = self.append.communicate()[1]
        assert self.append.returncode == 0, said


WRITERS = {"log": LogWriter, "queue": QueueWriter, "document": DocumentWriter}
