# SPDX-License-Identifier: MIT OR Apache-2.0
"""How week.py runs commands, measures them and checks their answers."""
import contextlib
import dataclasses
import errno
import hashlib
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import NamedTuple

from measure import VARVE

NOT_FOUND = 64  # the exit code of `get` if no row has the URI


@dataclasses.dataclass
class Cost:
    elapsed: float
    processor: float
    memory: int
    read: int
    written: int
    output: str


def run(*words: object, quiet: bool = False, also: int = 0) -> Cost:
    """Runs a command, which must exit with 0 or `also`."""
    command = list(map(str, words))
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as errors:
        began = time.monotonic()
        child = subprocess.Popen(command, stdout=subprocess.DEVNULL if quiet else out,
                                 stderr=errors)
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        elapsed = time.monotonic() - began
        counts = pathlib.Path(f"/proc/{child.pid}/io").read_text().split()
        _, status, usage = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        out.seek(0)
        errors.seek(0)
        if child.returncode not in (0, also):
            raise SystemExit(f"{' '.join(command)}: exit {child.returncode}\n{errors.read()}")
        return Cost(elapsed, usage.ru_utime + usage.ru_stime, usage.ru_maxrss << 10,
                    int(counts[1]), int(counts[3]), out.read())


@contextlib.contextmanager
def running(*words: object) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE) as child:
        try:
            yield child
        finally:
            child.terminate()


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


def link_archive(files: list[pathlib.Path], target: pathlib.Path) -> None:
    """Sealed segments are never changed in place, so copies can share them on one mount."""
    target.mkdir()
    for file in files:
        try:
            if file.suffix == ".jss" and file.stat().st_size > 256:
                os.link(file, target / file.name)
                continue
        except OSError as error:
            if error.errno != errno.EXDEV:
                raise
        shutil.copy(file, target)


def block_rows(archive: pathlib.Path) -> dict[pathlib.Path, list[int]]:
    """The rows of each block of the sealed segments (sections 2 and 6 of docs/spec/jss.md)."""
    entry, found = struct.Struct("<16xI32x"), {}
    for segment in archive.glob("*.jss"):
        with contextlib.suppress(FileNotFoundError), segment.open("rb") as file:
            header = file.read(256)
            file.seek(struct.unpack_from("<Q", header, 90)[0])
            index = file.read(struct.unpack_from("<I", header, 14)[0] * entry.size)
            found[segment] = [rows for (rows,) in entry.iter_unpack(index)]
    return found


def maintenance_cost(pid: int, elapsed: float) -> Cost:
    """Of the recorder's thread that has read most. The memory is that of the whole process."""
    costs = []
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            counts, status = ((thread / name).read_text().split() for name in ("io", "status"))
            ticks = (thread / "stat").read_text().rpartition(")")[2].split()[11:13]
            costs.append(Cost(elapsed, sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
                              int(status[status.index("VmHWM:") + 1]) << 10,
                              int(counts[1]), int(counts[3]), ""))
    return max(costs, key=lambda cost: cost.read)


class Lookup(NamedTuple):
    name: str
    goal: str
    query: str
    limit: int


POST = Lookup("a post", "any URI", "select uri from posts where uri = '{}'", 1)
LOOKUPS = {  # by the kind of a sample; all others are posts
    "account": Lookup("an account's newest 50 posts", "any account's newest 50 posts",
                      "select uri, text from posts where did = '{}' "
                      "order by seq desc limit 50", 50),
    "thread": Lookup("100 posts of a thread", "100 posts of any thread",
                     "select uri, text from posts where reply_root_uri = '{}' "
                     "order by seq desc limit 100", 100),
}


def look_up(archive: pathlib.Path, way: str, kind: str, key: str, live_posts: int) -> Cost:
    """`way` is "get" or an SQL engine. The answer must have the posts that the generator made."""
    lookup = LOOKUPS.get(kind, POST)
    if way == "get":
        cost = run(VARVE, "get", archive, key, also=NOT_FOUND)
        rows = cost.output.count('"current":{')
    else:
        cost = run(VARVE, "sql", "--engine", way, "--csv", archive, lookup.query.format(key))
        rows = cost.output.count("at://")
    if rows != min(live_posts, lookup.limit):
        raise SystemExit(f"{way} found {rows} of the {live_posts} posts of {key} in {archive}")
    return cost


def live_records(archive: pathlib.Path) -> tuple[int, bytes]:
    """Their number and a hash of them."""
    count, digest = 0, hashlib.sha256()
    with running(VARVE, "state", archive, "--payload", "none") as child:
        assert child.stdout
        for line in child.stdout:
            count += 1
            digest.update(line)
        if child.wait():
            raise SystemExit(f"the state of {archive} cannot be read")
    return count, digest.digest()
