#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The processor time of `varve follow` per new record, on a short and a long log of each format.

One writer stays open. Once the follower has caught up, the writer appends bursts of records, each
as soon as the follower has printed the previous one.
"""
import pathlib
import statistics
import subprocess
import time

from measure import VARVE, Report, options, scratch_directory

BURST = 100
BURSTS_PER_ROUND = 10
# For the record number, from 1.
LINES = {
    "arena": '{"payload":{"mutations":[{"Atom":{"id":"%d","vector":{"dim":4096,"indices":[1]}}}]}}',
    "kladde": '{"op":"write","id":%d,"offset":0,"bytes":{"$bytes":"dmFydmU"}}',
    "tay": '{"type":"inserted","schema":1,"event":{"at":1000,"definition":{"args":{},'
           '"definition_version":1,"max_attempts":1,"queue_key":"q","retry_policy":{"base_ms":1000,'
           '"cap_ms":60000,"jitter_divisor":4,"version":1},"scheduled_at":null,"timeout_ms":30000,'
           '"worker_key":"w"},"eligible_at":1000,"expected_revision":0,"job_id":"%032x"}}',
    "jss": '{"kind":"create","did":"did:plc:aaaaaaaaaaaaaaaaaaaaaaaa","collection":"a.b.c",'
           '"rkey":"%d","record":{"text":"varve"}}',
}
INIT = {"arena": ["--dimensions", "4096"]}
APPEND = {"tay": [f"--retained-{what}={2**32}" for what in ("jobs", "bytes", "nodes")]}


def processor_seconds(pid: int) -> float:
    """Of all threads of a process, by the clock that clock_getcpuclockid() would return."""
    return time.clock_gettime(~pid << 3 | 2)


def microseconds_per_record(name: str, records: int, rounds: int, store: pathlib.Path) -> float:
    subprocess.run([VARVE, "init", "--format", name, *INIT.get(name, []), store], check=True,
                   stdout=subprocess.DEVNULL)
    append = [VARVE, "append", "--ack", *APPEND.get(name, []), str(store)]
    lines = store.with_suffix(".jsonl")
    with lines.open("w", encoding="utf-8") as file:
        file.writelines(LINES[name] % number + "\n" for number in range(1, records + 1))
    subprocess.run([*append, "--batch", "10000", lines], check=True, capture_output=True)
    lines.unlink()
    with subprocess.Popen([*append, "--batch", str(BURST)], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          text=True) as writer, \
         subprocess.Popen([VARVE, "follow", "--idle-exit", "60", store], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as follower:
        assert writer.stdin and follower.stdout
        # Closing a kladde store folds its journal, so that its log starts empty.
        unread = 0 if name == "kladde" else records
        samples = []
        for burst in range(1 + rounds * BURSTS_PER_ROUND):
            before = processor_seconds(follower.pid)
            first = records + 1 + burst * BURST
            writer.stdin.writelines(LINES[name] % n + "\n" for n in range(first, first + BURST))
            writer.stdin.flush()
            for _ in range(unread + BURST):
                if not follower.stdout.readline():
                    raise SystemExit(f"{name}: the follower missed records")
            unread = 0
            time.sleep(0.01)  # lets the poll end
            samples.append((processor_seconds(follower.pid) - before) / BURST * 1e6)
        follower.terminate()
    return statistics.median(samples[1:])


def main() -> None:
    arguments = options(__doc__).parse_args()
    report = Report("follow")
    for name in (name for name in LINES if arguments.only in name):
        with scratch_directory() as scratch:
            short, long = (microseconds_per_record(name, records, arguments.rounds,
                                                   pathlib.Path(scratch, str(records)))
                           for records in (10_000, 1_000_000))
        report.note(f"{name}, after 10,000 records", short, "µs per record")
        report.note(f"{name}, after one million records", long, "µs per record")
        report.note(f"{name}, the long log's share", long / short, "times")
    report.write(arguments.json)


if __name__ == "__main__":
    main()
