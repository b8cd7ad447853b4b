# SPDX-License-Identifier: MIT OR Apache-2.0
"""Counts what a repaired aged store lacks, repeats or invents, by the models of tests/aged."""

import collections
import copy
import dataclasses
import json
import shutil
import subprocess
import tempfile

from contents import as_bytes, as_json
from programs import BUILD, PATIENCE_S, VARVE, json_lines

ENDED = ("completed", "discarded", "cancelled")


class Unusable(Exception):
    """The store still needs a repair."""


@dataclasses.dataclass
class Harm:
    wrong: list = dataclasses.field(default_factory=list)  # values that the store never had
    counts: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    in_backup: int = 0  # how many of the lost things a backup has

    def add(self, kind, count=1):
        if count:
            self.counts[kind] += count

    def lose(self, lost, saved):
        self.add("lost", len(lost))
        self.in_backup += sum(one in saved for one in lost)

    @property
    def total(self):
        return sum(self.counts.values())

    def __str__(self):
        parts = [f"{count} {kind}" for kind, count in sorted(self.counts.items())]
        parts += [f"{self.in_backup} of them in a backup"] if self.in_backup else []
        return ", ".join(parts + [f"WRONG: {one}" for one in self.wrong[:3]]) or "no harm"


def call(*words):
    return subprocess.run([VARVE, *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True,
                          encoding="utf-8", errors="replace", timeout=PATIENCE_S, check=False)


def read(*words):
    done = call(*words)
    if done.returncode != 0:
        raise Unusable(f"{words[0]}: {(done.stderr or done.stdout)[:300]}")
    return json_lines(done.stdout)


class LogJudge:
    """A repair may give records new numbers, so they are recognised by their payloads."""

    def __init__(self, model, nights):
        self.model = model
        self.saved = {n: data for night in nights for n, data in night.records.items()}
        self.numbers = collections.defaultdict(list)
        for number, data in sorted((self.saved | model.records).items()):
            self.numbers[data].append(number)

    def originals(self, rows, harm):
        """Maps the present numbers to those that the records were given."""
        found, last = {}, -1
        for number, data in rows.items():
            later = [one for one in self.numbers.get(data, ()) if one > last]
            if not later:
                harm.wrong.append(f"record {number}")
                continue
            found[number] = last = number if number in later else later[0]
        return found

    def __call__(self, path):
        harm = Harm()
        rows = {row["number"]: as_bytes(row["payload"]) for row in read("cat", "--numbers", path)}
        was = self.originals(rows, harm)
        harm.lose(self.model.records.keys() - was.values(), self.saved)
        harm.add("revived", len(was.values() - self.model.records.keys()))
        harm.add("reused", sum(new != old and new < self.model.end for new, old in was.items()))
        detail = read("info", path, "--json")[0]["detail"]
        harm.add("reused", max(0, self.model.end - self.next_number(path, rows)))
        for name, committed in self.model.places.items():
            place = detail["consumers"].get(name, {}).get("place")
            if place is None:
                raise Unusable(f"the consumer {name} has no place")
            harm.add("repeated", sum(new >= place and old < committed for new, old in was.items()))
            harm.add("skipped", sum(new < place and old >= committed for new, old in was.items()))
        return harm

    @staticmethod
    def next_number(path, rows):
        """As the application gets it, so this changes the log."""
        done = subprocess.run([BUILD / "tests/aged_embedder", "log", path], input=b"append 1 1 x\n",
                              capture_output=True, timeout=PATIENCE_S, check=False)
        if done.returncode != 0:
            raise Unusable(f"the writer: {done.stderr.decode()}")
        number = read("cat", "--numbers", "--reverse", "--limit", 1, path)[0]["number"]
        assert number > max(rows, default=-1)
        return number


class QueueJudge:
    def __init__(self, model, nights):
        self.model = model
        self.saved = {id_: job for night in nights for id_, job in night.jobs.items()}

    def __call__(self, path):
        harm = Harm()
        jobs = {job["job_id"]: job for job in read("job", "list", path, "--json", "--long")}
        held = {job["job_id"] for job in read("job", "list", path, "--json", "--held")}
        harm.lose(self.model.jobs.keys() - jobs.keys(), self.saved)
        for id_, job in jobs.items():
            order = self.model.jobs.get(id_) or self.saved.get(id_)
            if not order or (order["task"], order["args"]) != (job["worker_key"], job["args"]) or (
                    job.get("result") not in (None, order.get("result"))):
                harm.wrong.append(f"job {id_}")
            elif id_ not in self.model.jobs:
                harm.add("revived")
            elif job["state"] != order["state"] and id_ not in held:
                harm.add("reverted" if job["state"] in ENDED else "repeated")
            elif job["state"] == "completed" and job.get("result") != order["result"]:
                harm.lose([id_], self.saved)
        paused = {one["queue"] for one in read("job", "policy", path, "--json") if one["paused"]}
        harm.lose(self.model.paused.keys() - paused, self.model.paused)
        tasks = {one["task"] for one in read("job", "schedules", path, "--json")}
        harm.lose({"shop.tidy"} - tasks, {"shop.tidy"})
        return harm


class RecordingJudge:
    KEYS = ("witnessed_at", "kind", "did", "collection", "rkey")

    def __init__(self, model, nights):
        self.model = model
        self.saved = {event["seq"]: event for night in nights for event in night.events}
        self.events = self.saved | {event["seq"]: event for event in model.events}
        self.live = {uri: event["seq"] for uri, event in model.live().items()}
        self.texts = {seq: self.text(event) for seq, event in self.events.items()}

    def text(self, event):
        return [event.get(key) or None for key in self.KEYS], as_json(event.get("record"))

    def __call__(self, path):
        harm = Harm()
        rows = read("cat", path)
        harm.wrong = [f"row {row['seq']}" for row in rows
                      if self.text(row) != self.texts.get(row["seq"])]
        seqs = [row["seq"] for row in rows if row["seq"] in self.events]
        harm.add("repeated", len(seqs) - len(set(seqs)))
        harm.lose({event["seq"] for event in self.model.events} - set(seqs), self.saved)
        # A superseded row that returns does no harm, unless its record is live again.
        repaired = copy.copy(self.model)
        repaired.events = [self.events[seq] for seq in seqs]
        for uri, event in repaired.live().items():
            if self.live.get(uri) != event["seq"]:
                harm.add("reverted" if uri in self.live else "revived")
        return harm


class DocumentJudge:
    def __init__(self, model, nights):
        self.model = model
        self.entries = self.entries_of(model.value)
        self.saved = set().union(*(self.entries_of(night.value) for night in nights))

    @staticmethod
    def entries_of(value):
        return {("shopping", name) for name in value["shopping"]} | {
            ("stock", name) for name in value["stock"]}

    def __call__(self, path):
        harm = Harm()
        value = read("get", "--root", path, "--json")[0]["resolved"]
        harm.wrong += [f"the item {name!r}" for name in value["shopping"]
                       if name not in self.model.ever_wanted]
        harm.wrong += [f"{count} of {name!r}" for name, count in value["stock"].items()
                       if self.model.ever_stocked.get(name) != count]
        if value.get("year", 2026) != 2026 or not self.opens(path):
            harm.wrong.append(f"the root {json.dumps(value)[:60]}")
        entries = self.entries_of(value)
        harm.lose(self.entries - entries, self.saved)
        harm.add("revived", len(entries - self.entries))
        harm.add("repeated", len(value["shopping"]) - len(set(value["shopping"])))
        harm.add("reverted", value["season"] != self.model.value["season"])
        return harm

    @staticmethod
    def opens(path):
        with tempfile.TemporaryDirectory() as scratch:
            program = [BUILD / "tests/aged_embedder", "dated-pantry", shutil.copy(path, scratch)]
            return subprocess.run(program, stdin=subprocess.DEVNULL, capture_output=True,
                                  timeout=PATIENCE_S, check=False).returncode == 0


def judge_of(store):
    """Returns a function from the path of a repaired copy of `store` to its Harm. That raises
    Unusable unless the copy verifies and its application can go on, and may change the copy."""
    judges = {"log": LogJudge, "queue": QueueJudge, "recording": RecordingJudge,
              "document": DocumentJudge}
    count = judges[store.model.kind](store.model, store.nights.values())

    def judge(path):
        read("verify", path, "--json")
        return count(path)

    return judge
