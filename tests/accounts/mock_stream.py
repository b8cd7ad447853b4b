# SPDX-License-Identifier: MIT OR Apache-2.0
"""A Jetstream server for the events of a mock network. It has no archive, and never goes quiet."""

import bisect
import json
import pathlib
import sys
import threading
import time

sys.path.append(str(pathlib.Path(__file__).parents[1] / "record"))

from recording import V2_PATH, Mock  # noqa: E402
from unattended_test import stamp  # noqa: E402

NOISE = {"did": "did:plc:noise", "operation": "delete", "collection": "net.example.noise",
         "rkey": "k", "rev": "2222222222222"}
OUTDATED = {"$type": "message", "payload": {
    "$type": "network.bsky.jetstream.subscribeEvents#info", "name": "OutdatedCursor"}}


class Stream(Mock):
    """It begins with the network's next event, and leaves all filters to its clients."""

    def __init__(self, network, first_seq=1):
        self.first_seq = first_seq
        self.times, self.messages = [], []
        self.oldest = 0  # the index of the first message that it still replays
        self.closed = threading.Event()
        super().__init__(self.replay, paths=[V2_PATH])
        self.events, self.taken = network.events, len(network.events)
        threading.Thread(target=self.follow, daemon=True).start()

    def follow(self):
        while not self.closed.wait(0.02):
            fresh = self.events[self.taken:]
            self.taken += len(fresh)
            for event in fresh or [NOISE]:
                kind = next((key for key in ("account", "identity") if key in event), "commit")
                self.times.append(time.time_ns() // 1000)
                self.messages.append(json.dumps({"$type": "message", "payload": event | {
                    "$type": f"network.bsky.jetstream.subscribeEvents#{kind}",
                    "seq": self.first_seq + len(self.messages), "time": stamp(self.times[-1])}}))

    def replay(self, peer, _):
        if peer.cursor is None:
            at = len(self.messages)
        elif peer.cursor < 10**15:
            at = max(0, peer.cursor - self.first_seq)
        else:
            at = bisect.bisect_left(self.times, peer.cursor)
        if at < self.oldest and peer.cursor < 10**15:
            peer.refuse(400, "CursorTooOld")
            return
        peer.accept([json.dumps(OUTDATED)] if at < self.oldest else [])
        at = max(at, self.oldest)
        while not self.closed.wait(0.02):
            fresh = self.messages[at:]
            peer.send(fresh)
            at += len(fresh)

    def close(self):
        self.closed.set()
        super().close()
