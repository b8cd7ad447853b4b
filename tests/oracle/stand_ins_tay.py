# SPDX-License-Identifier: MIT OR Apache-2.0
"""The tay stores of stand_ins.py."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from checksums import crc32c
from hurt import hurt
from make_tay import Producer, produce
from read_tay import Inspection, compact
from selftest_tay import LIFE, STORE_ID
from tay_event import retry_interval
from tay_record import pack_footer, pack_header, pack_record, pack_store, segment_name
from tay_store import LOCK
from tay_value import encode

Events = list[tuple[int, dict[str, Any]]]
Store = dict[str, bytes]
FIRST, SECOND = (f"segments/{segment_name(number)}" for number in (1, 2))

# Eight jobs, which use every type of event and end in every state.
LIFECYCLE = """insert:1 schedule:2 schedule:3 start:1 insert:4 complete:1 insert:5 start:5 fail:5
    release:3 start:3 cancel:4 insert:6 start:6 fail:6 retry:6 start:6 fail:6 insert:7 start:7
    fail:7 release:7 start:7 fail:7 retry:7 insert:8 start:8 cancel:8"""


class PlainProducer(Producer):
    """Omits the key that makes arguments look like a byte string in JSON."""

    def args(self, depth: int = 0) -> dict[str, Any]:
        return {key: value for key, value in super().args(depth).items() if key != "$bytes"}


def next_event(step: str, job: Any, at: int) -> tuple[int, dict[str, Any]]:
    if step == "release":
        return 2, {"due_at": job.eligible_at}
    if step == "start":
        return 3, {"attempt": job.next_attempt, "cycle_token": job.cycle}
    if step == "retry":
        return 6, {"mode": int(job.state == "discarded"), "new_due_at": at}
    event = {"execution_token": job.execution}
    if step == "cancel":
        return 5, event
    event.update(outcome=0, disposition=0, diagnostic=None, next_attempt=None, next_due_at=None)
    if step == "fail":
        event.update(outcome=1, disposition=2, diagnostic={"code": 1, "version": 1})
        if job.attempt < job.definition["max_attempts"]:
            due, _ = retry_interval(job.attempt, at)
            event.update(disposition=1, next_attempt=job.attempt + 1, next_due_at=due)
    return 4, event


def lifecycle() -> Events:
    producer, events = PlainProducer(1, 40), []
    for index, word in enumerate(LIFECYCLE.split()):
        step, number = word.split(":")
        job_id, at = bytes.fromhex(number * 32), 1000 + 3450 * max(index - 1, 0) + index
        if job := producer.jobs.get(job_id):
            kind, event = next_event(step, job, at)
            event["expected_revision"] = job.revision
        else:
            kind, event = producer.insert()
            due, queue = (at + 500 if step == "schedule" else None), {"2": "slow"}.get(number, "q")
            event["definition"].update(scheduled_at=due, max_attempts=2, queue_key=queue)
            event["eligible_at"] = due or at
        event.update(at=at, job_id=job_id)
        producer.bind(kind, event)
        events.append((kind, event))
    return events


def store(*segments: Events, sealed: bool = False) -> Store:
    out, first = {LOCK: b"", "STORE": pack_store(STORE_ID)}, 1
    for number, events in enumerate(segments, 1):
        content = pack_header(number, first, STORE_ID)
        for sequence, (kind, event) in enumerate(events, first):
            content += pack_record(kind, sequence, encode(event))
        if sealed or number < len(segments):
            content += pack_footer(number, first, len(events), STORE_ID, crc32c(content))
        out[f"segments/{segment_name(number)}"] = content
        first += len(events)
    return out


def valid() -> dict[str, Store]:
    life, drawn = lifecycle(), list(produce(PlainProducer(2, 400), 12))
    leftovers = {
        f"segments/.tay-new-{3:020}-{1:032}.tmp": pack_header(3, 10, STORE_ID),
        f"segments/.tay-new-{3:020}-{2:032}.tmp": b"TAY",
        f".tay-store-{3:032}.tmp": b"TAYI",
        "notes.txt": b"unrelated",
        "segments/readme": b"unrelated",
    }
    return {
        "empty": store([]),
        "lifecycle": store(life[:9], life[9:21], life[21:]),
        "highest-sealed": store(life[:4], life[4:9], sealed=True) | leftovers,
        "boundaries": store(drawn[:4], drawn[4:36], []),
    }


def damaged() -> dict[str, Store]:
    life = [(kind, event) for kind, event, *_ in LIFE]
    good, split = store(life), store(life[:2], life[2:])
    log, one, two = good[FIRST], store(life[:1])[FIRST], store(life[:2])[FIRST]
    segments = {
        "tail-record-header": log + pack_record(1, 7, b"")[:10],
        "tail-record-payload": log[:-30],
        "tail-record-checksum": log[:-1],
        "tail-footer": store(life, sealed=True)[FIRST][:-28],
        "tail-ambiguous": log + b"TAY",
        "tail-zero-padding": log + bytes(16),
        "record-crc": hurt(log, [f"flip {len(two) + 40}.0"]),
        "record-length": hurt(log, [f"flip {len(two) + 19}.0"]),
        "semantics-type": two + pack_record(47, 3, b"new", schema=3),
        "payload-extra-key": one + pack_record(5, 2, encode(life[-1][1] | {"extra": 1})),
        "transition-duplicate-insert": store(life[:1] * 2)[FIRST],
        "precedence-physical": one + pack_record(47, 2, b"") + pack_record(1, 3, b"")[:10],
    }
    return {name: good | {FIRST: content} for name, content in segments.items()} | {
        "store-missing": {LOCK: b"", FIRST: log},
        "lock-missing": {"STORE": good["STORE"], FIRST: log},
        "name-malformed": good | {"segments/2.tay": log},
        "precedence-listing": good | {FIRST: segments["record-crc"], "segments/copy.tay": log},
        "earlier-torn": split | {FIRST: split[FIRST][:-9]},
        "segment-active-after-sealed-tail": split | {SECOND: split[SECOND][:80]},
    }


def files() -> Iterator[tuple[str, bytes]]:
    for folder, stores in (("valid", valid()), ("invalid", damaged())):
        for name, members in stores.items():
            yield from ((f"{folder}/{name}/{file}", content) for file, content in members.items())


def manifest(path: Path) -> bytes:
    """What the independent reader finds in a store."""
    found = Inspection(str(path))
    details = found.refused.more if found.refused else {}  # which an inspection does not report
    expected = {key: value for key, value in found.expected().items() if key not in details}
    lists = {"segments": found.segments(), "jobs": found.sorted_jobs()}
    return compact({"expected": expected, "records": [*found.records()], **lists}).encode()
