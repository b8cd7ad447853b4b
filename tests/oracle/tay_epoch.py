# SPDX-License-Identifier: MIT OR Apache-2.0
"""Store v2 without a RECOVERY index: markers, manifest, base and tail, and their replay.

Every fault is a `Refused`; its kind and reason need not be the words that Varve uses.
"""
import hashlib
import os
import struct

from checksums import crc32c
from tay_event import (EVENTS, STATES, InvalidEvent, InvalidTransition, Job, apply,
                       check_definition, check_event, is_name)
from tay_record import Bad, Incomplete, Refused, fixed_object, segment_name
from tay_store import LOCK, Listing, Segment, Store
from tay_value import ValueRefused, decode

MANIFEST_KEYS = {"base_segments", "captured_at", "epoch_id", "source_epoch_id", "source_frontier",
                 "source_segments", "store_id", "tail_first_sequence", "tail_segment_id",
                 "terminal_retention"}
SNAPSHOT_KEYS = {"attempt", "attempted_at", "availability_order", "completed_at", "definition",
                 "diagnostic", "eligible_at", "inserted_at", "next_attempt", "state",
                 "terminal_at"}
TERMINAL = ("completed", "discarded", "cancelled")
_ADVANCED = {"due_at", "next_at", "schedule_id"}
_STATE = {"active_job_id", "cancelled_at", "definition", "last_at", "next_at", "registered_at",
          "revision", "schedule_id"}
# Type: name, and the keys besides `at` and `expected_revision`.
SCHEMA2 = {7: ("schedule_registered", {"definition", "next_at", "schedule_id"}),
           8: ("schedule_advanced", _ADVANCED),
           9: ("schedule_cancelled", {"schedule_id"}),
           10: ("result", {"job_id", "result"}),
           11: ("schedule_delivered", _ADVANCED | {"active_job_id"}),
           12: ("schedule_state", _STATE),
           13: ("schedule_membership", _STATE | {"active_job_ids", "membership_complete"}),
           14: ("succeeded", {"execution_token", "job_id", "result"}),
           15: ("gate", {"availability_key", "retry_at", "status"})}


def _need(condition, reason, kind="physical_corruption"):
    if not condition:
        raise Refused(kind, None, reason)


def _allowed(condition, reason):
    _need(condition, reason, "consumer_rejected")


class Epoch(Store):
    """The physical pass over the epoch that CURRENT names."""

    def _object(self, name, magic, size):
        data = self._read(name)
        try:
            fixed_object(data, magic, size, size - 4)
        except (Bad, Incomplete):
            _need(False, name)
        _need(len(data) == size, name)
        return data

    def _inspect(self):
        names = set(os.listdir(self.path))
        _need({LOCK, "STORE-V2", "epochs"} <= names and not names & {"segments", "ADOPTION"},
              "root", "discovery")
        self.store_id = self._object("STORE-V2", b"TAY2", 28)[8:24]
        current = self._object("CURRENT", b"TAYC", 76)
        self.epoch = "epochs/e-" + current[24:40].hex()
        _need(set(os.listdir(os.path.join(self.path, self.epoch))) == {"MANIFEST", "segments"},
              "epoch_entries", "unsupported_physical")
        self._manifest(current)
        listing = Listing(os.path.join(self.path, self.epoch, "segments"), False)
        self.staging = listing.staging
        bases = self.manifest["base_segments"]
        _need(not listing.ignored and len(listing.ids) > len(bases)
              and listing.ids == list(range(1, len(listing.ids) + 1)), "segments", "discovery")
        for number in listing.ids:
            data = self._read(self.epoch, "segments", segment_name(number))
            segment = Segment(number, data, self.store_id, number == listing.ids[-1], self.budget)
            self.segments.append(segment)
            if segment.fault:
                raise segment.fault
        self._topology()
        _need(bases == [{"bytes": len(s.data), "digest": hashlib.sha256(s.data).digest(),
                         "first_sequence": s.first, "id": s.number, "last_sequence": s.last}
                        for s in self.segments[:len(bases)]], "base_segments")
        tail = self.segments[len(bases)]
        _need((tail.number, tail.first) == (self.manifest["tail_segment_id"],
                                            self.manifest["tail_first_sequence"]), "tail")

    def _manifest(self, current):
        data = self._read(self.epoch, "MANIFEST")
        _need(hashlib.sha256(data).digest() == current[40:72], "manifest_digest")
        _need(data[:12] == b"TAYM\1\0\0\0" + struct.pack(">I", len(data) - 16)
              and data[-4:] == struct.pack(">I", crc32c(data[:-4])), "manifest")
        self.manifest = manifest = decode(data[12:-4])
        _need(set(manifest) - {"availability_frontier"} == MANIFEST_KEYS, "manifest_keys")
        _need(manifest["store_id"] == current[8:24] == self.store_id
              and manifest["epoch_id"] == current[24:40], "ids")
        retention = manifest["terminal_retention"]
        _need(retention == "infinity" or (set(retention) in ({"hours"}, {"minutes"})
                                          and min(retention.values()) >= 0), "retention")


def fields_of(record):
    """The type's name and the fields of a record: those of its prefix, then those of its map."""
    payload = bytes(record.payload)
    if record.schema == 2 and record.kind in SCHEMA2:
        name, keys = SCHEMA2[record.kind]
        fields = decode(payload)
        _need(set(fields) == keys | {"at", "expected_revision"}, "keys", "invalid_payload")
        return name, fields
    _need(record.schema == 1 and record.kind in (7, 8), "type", "unsupported_semantics")
    if record.kind == 8:
        kind, expected, new, at = struct.unpack_from(">BQQQ", payload, 16)
        _need(1 <= kind <= 6, "kind", "invalid_payload")
        return "mutation", {"job_id": payload[:16], "kind": EVENTS[kind],
                            "expected_revision": expected, "new_revision": new, "at": at,
                            **decode(payload[41:])}
    revision, cycle, executing = struct.unpack_from(">QQB", payload, 16)
    body = decode(payload[33 + 8 * executing:])
    _need(set(body) == SNAPSHOT_KEYS, "keys", "invalid_payload")
    token = struct.unpack_from(">Q", payload, 33)[0] if executing else None
    return "snapshot", {"job_id": payload[:16], "revision": revision, "cycle_token": cycle,
                        "execution_token": token, **body}


def _restored(s):
    """The job of a snapshot, which must be a state that events could have produced."""
    check_definition(s["definition"], is_v2=True)
    job = Job({**s, "at": 0, "eligible_at": 0}, s["revision"])
    for name in ("state", "attempt", "next_attempt", "eligible_at", "inserted_at", "attempted_at",
                 "completed_at", "diagnostic"):
        setattr(job, name, s[name])
    job.cycle, job.execution = s["cycle_token"], s["execution_token"]
    job.available_sequence = s["availability_order"]
    _allowed(job.key is not None or job.diagnostic != {"code": 8, "version": 1}, "snapshot")
    tried = job.attempted_at is not None
    rules = {"scheduled": job.revision == 1 and not tried,
             "available": tried == (job.attempt > 0),
             "executing": job.execution == job.revision and job.next_attempt == job.attempt,
             "retryable": job.diagnostic is not None, "discarded": job.diagnostic is not None,
             "completed": job.completed_at == s["terminal_at"], "cancelled": True}
    _allowed(job.state in STATES and rules[job.state] and 1 <= job.cycle <= job.revision
             and (s["terminal_at"] is not None) == (job.state in TERMINAL)
             and (job.execution is not None) == (job.state == "executing")
             and (job.available_sequence is not None) == (job.state == "available"), "snapshot")
    return job


class Replay:
    """`jobs` and `results` by job id, revisions of `schedules` by id, and `gates` by key."""

    def __init__(self, epoch):
        self.jobs, self.results, self.schedules, self.gates = {}, {}, {}, {}
        bases = len(epoch.manifest["base_segments"])
        for segment in epoch.segments[:bases]:
            self._segment(segment, self._snapshot, "snapshot")
        orders = [job.available_sequence for job in self.jobs.values() if job.available_sequence]
        frontier = epoch.manifest.get("availability_frontier")
        self.order = max(orders, default=0) if frontier is None else frontier
        _allowed(len(set(orders)) == len(orders) and max(orders, default=0) <= self.order,
                 "availability_order")
        _allowed(list(self.jobs) == sorted(self.jobs), "snapshot_order")
        for segment in epoch.segments[bases:]:
            self._segment(segment, self._mutation, "mutation")

    def _segment(self, segment, step, step_name):
        for record in segment.records:
            try:
                name, fields = fields_of(record)
                if record.schema == 1:
                    _allowed(name == step_name, "misplaced_" + name)
                    step(fields)
                elif name == "gate":
                    self._gate(fields)
                elif "job_id" in fields:
                    self._result(fields)
                else:
                    self._schedule(record, fields)
            except (ValueRefused, InvalidEvent, struct.error):
                _need(False, "invalid_event", "invalid_payload")
            except InvalidTransition:
                _allowed(False, "invalid_transition")

    def _snapshot(self, fields):
        _allowed(fields["job_id"] not in self.jobs, "snapshot_order")
        self.jobs[fields["job_id"]] = _restored(fields)

    def _mutation(self, fields):
        event = dict(fields)
        kind, revision = EVENTS.index(event.pop("kind")), event.pop("new_revision")
        order = event.pop("availability_order") if kind in (1, 2, 6) else None
        check_event(kind, event, is_v2=True)
        _allowed(revision == event["expected_revision"] + 1, "revision")
        apply(self.jobs, kind, event, revision)
        job = self.jobs[event["job_id"]]
        _allowed(order == (self.order + 1 if job.state == "available" else None),
                 "availability_order")
        job.available_sequence, self.order = order, order or self.order
        if kind == 1 or event.get("outcome") in (0, 4):
            self._move_gate(job, event.get("next_due_at"))

    def _move_gate(self, job, closed_until):
        if job.key is not None:
            self.gates[job.key] = {"status": "available" if closed_until is None else "unavailable",
                                   "retry_at": closed_until or 0}

    def _gate(self, fields):
        key = fields["availability_key"]
        _need(is_name(key) and fields["expected_revision"] == 0
              and fields["status"] in ("available", "unavailable"), "gate", "invalid_payload")
        _allowed(key not in self.gates, "duplicate_availability_checkpoint")
        self.gates[key] = {"status": fields["status"], "retry_at": fields["retry_at"]}

    def _result(self, fields):
        revision = fields["expected_revision"]
        if "execution_token" in fields:
            revision += 1
            apply(self.jobs, 4, {**fields, "outcome": 0, "disposition": 0, "diagnostic": None,
                                 "next_attempt": None, "next_due_at": None}, revision)
            self._move_gate(self.jobs[fields["job_id"]], None)
        job = self.jobs.get(fields["job_id"])
        _allowed(job and (job.state, job.revision) == ("completed", revision), "result")
        self.results[job.id] = fields["result"]

    def _schedule(self, record, fields):
        expected = fields["expected_revision"]
        _allowed(expected == self.schedules.get(fields["schedule_id"], 0), "schedule")
        self.schedules[fields["schedule_id"]] = fields.get(
            "revision", expected + 1 if record.kind == 11 else record.sequence)
