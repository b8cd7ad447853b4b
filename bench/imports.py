#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The processor time and memory of `varve append` on a collector's files without seqs.

Each figure is compared with one clean import by the same program or, with --peer, with another
build on the same files.
"""
import json
import os
import pathlib
import random
import shutil
import statistics
import subprocess

from measure import VARVE, Report, options, scratch_directory

FILES = 10
OVERLAP = 2000  # five seconds of the network
STEP_US = 2500


def tid(time_us: int) -> str:
    return "".join("234567abcdefghijklmnopqrstuvwxyz"[time_us << 10 >> shift & 31]
                   for shift in range(60, -1, -5))


def like(number: int, dice: random.Random) -> str:
    time_us = 1_783_000_000_000_000 + number * STEP_US
    subject = {"cid": f"bafyrei{dice.getrandbits(208):052x}",
               "uri": f"at://did:plc:{dice.getrandbits(96):024x}/app.bsky.feed.post/{tid(number)}"}
    record = {"$type": "app.bsky.feed.like", "createdAt": "2026-07-02T13:46:40.000Z",
              "subject": subject}
    key = tid(time_us)
    return json.dumps({"did": f"did:plc:{dice.randrange(10**5):024}", "time_us": time_us,
                       "kind": "commit",
                       "commit": {"rev": key, "operation": "create", "collection": record["$type"],
                                  "rkey": key, "record": record}}) + "\n"


def write_files(scratch: pathlib.Path, events: int) -> dict[str, list[pathlib.Path]]:
    dice, size = random.Random(1), events // FILES
    files = [scratch / f"{number}.jsonl" for number in range(2 * FILES)]
    for part in range(FILES):
        with files[2 * part].open("w") as whole, files[2 * part + 1].open("w") as overlap:
            for number in range(size):
                line = like(part * size + number, dice)
                whole.write(line)
                if number >= size - OVERLAP:
                    overlap.write(line)
    return {"clean": files[::2], "overlapping": files,
            "overlapping, two files twice": [*files[:7], *files[6:15], *files[14:]],
            "the first file again at the end": [*files, files[0]]}


def run(program: str, store: pathlib.Path, files: list[pathlib.Path]) -> tuple[float, float]:
    """Processor seconds, and the peak memory in MiB."""
    shutil.rmtree(store, ignore_errors=True)
    subprocess.run([program, "init", "--format", "jss", store], check=True, capture_output=True)
    with subprocess.Popen([program, "append", store, *files], stderr=subprocess.DEVNULL) as child:
        _, status, usage = os.wait4(child.pid, 0)
    if status != 0:
        raise SystemExit("append failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--peer", help="another build of the program")
    arguments = parser.parse_args()
    report = Report("imports")
    with scratch_directory() as scratch:
        store = pathlib.Path(scratch, "store")
        inputs = write_files(store.parent, arguments.events)
        for name in (name for name in inputs if arguments.only in name):
            compared = inputs[name if arguments.peer else "clean"]
            rounds = [(run(str(VARVE), store, inputs[name]),
                       run(arguments.peer or str(VARVE), store, compared))
                      for _ in range(arguments.rounds)]
            report.note(name, statistics.median(ours[0] / peer[0] for ours, peer in rounds),
                        "times the processor time")
            report.note(f"{name}, peak memory", max(ours[1] for ours, _ in rounds), "MiB")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
