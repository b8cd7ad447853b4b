# SPDX-License-Identifier: MIT OR Apache-2.0
"""An archive that a test keeps changing, and a model of what its tables should then contain."""

import json
import os
import pathlib
import time
import unittest

from query_support import LIKE, POST, START, commit, did, marker, run, scratch

SEEDS = range(int(os.environ.get("VARVE_CHANGE_SEEDS", "1")))


def status(account, name=None):
    return marker(account, "account", active=not name, **({"status": name} if name else {}))


def recent_resync(account):
    """A server sends a sync only if it is well-formed."""
    rev = "3mptb2222222a"
    body = marker(account, "sync", seq=1, rev=rev, time="2026-07-04T00:00:00Z")
    return body | {"rev": rev, "witnessed_at": time.time_ns() // 1000}


def wait_for(condition):
    deadline = time.monotonic() + 180
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError("the condition was never met")
        time.sleep(0.05)


def bytes_read():
    return int(pathlib.Path("/proc/self/io").read_text().split()[1])


class ChangingArchive(unittest.TestCase):
    def setUp(self):
        self.home = scratch()
        self.feed = self.home / "feed"
        self.written = None  # another archive that gets the events for now
        self.records, self.hidden, self.seq = {}, set(), 0
        run("init", "--format", "jss", self.feed)

    def append(self, *events, seal=False):
        lines = []
        for event in events:
            self.seq += 1
            lines.append(json.dumps({"witnessed_at": START + self.seq * 10**9} | event) + "\n")
            state = event.get("record", {}).get("status")
            if "rkey" in event:
                self.records["at://{did}/{collection}/{rkey}".format(**event)] = event
            elif event["kind"] == "sync" or state == "deleted":
                self.records = {k: v for k, v in self.records.items() if v["did"] != event["did"]}
            if event["kind"] == "account":
                hides = state in ("takendown", "deactivated")
                (self.hidden.add if hides else self.hidden.discard)(event["did"])
        run("append", self.written or self.feed, "--block-rows", 16, text="".join(lines))
        if seal:
            run("seal", self.written or self.feed)

    def expire(self):
        min(self.feed.glob("*.jss")).unlink()

    def model(self, collection=POST, active_only=False):
        """URI and text of each live record, including those that retention has removed."""
        return sorted(
            (uri, event["record"].get("text"))
            for uri, event in self.records.items()
            if event["kind"] != "delete"
            and event["collection"] == collection
            and not (active_only and event["did"] in self.hidden)
        )

    def churn(self, chance, seal=False):
        events = []
        for _ in range(60):
            account, roll = chance.randrange(8), chance.random()
            if roll < 0.03:
                events.append(marker(account, "sync") | {"rev": "r"})
                kind = chance.choice(["create", "create_resync"])
                own = [e for e in self.records.values() if e["did"] == did(account)]
                events += [e | {"kind": kind} for e in own if "record" in e and chance.randrange(5)]
            elif roll < 0.15:
                names = [None] * 4 + ["takendown", "deactivated"] * 2 + ["throttled", "deleted"]
                events.append(status(account, chance.choice(names)))
            elif roll < 0.18:
                events.append(marker(account, "identity", handle=f"h{chance.randrange(9)}.test"))
            else:
                kind = chance.choice(["create", "create", "update", "delete"])
                place = chance.randrange(12), chance.choice([POST, POST, LIKE])
                events.append(commit(account, *place, kind, text=f"t{chance.randrange(9)}"))
        self.append(*events, seal=seal)
