# SPDX-License-Identifier: MIT OR Apache-2.0
"""Keeps an archive growing, so that its server's stream never goes quiet, like Bluesky's."""
import json
import subprocess
import threading
import time

PAUSE_S = 0.05
ACCOUNT = "did:plc:bdlk7wtrcrejnsg2dfslfuv4"  # of the sample; the manual's filters name it
TID_DIGITS = "234567abcdefghijklmnopqrstuvwxyz"


def new_tid():
    value = time.time_ns() // 1000 << 10
    return "".join(TID_DIGITS[value >> shift & 31] for shift in range(60, -1, -5))


class Stream:
    """Each round edits a post, adds a like, and sends an identity event, which passes every filter
    of collections. The number of posts stays the same, so that a page can show it."""

    def __init__(self, archive, environment):
        self.post = json.loads(subprocess.check_output(
            ["varve", "state", archive, "--did", ACCOUNT, "--collection", "app.bsky.feed.post",
             "--include-hidden", "--limit", "1"], env=environment))
        self.writer = subprocess.Popen(["varve", "append", archive, "--sync", "each"], text=True,
                                       env=environment, stdin=subprocess.PIPE,
                                       stderr=subprocess.PIPE)
        self.is_done = threading.Event()
        self.thread = threading.Thread(target=self._write, daemon=True)
        self.thread.start()

    def _write(self):
        post = {key: self.post[key] for key in ("collection", "rkey")}
        uri = f"at://{ACCOUNT}/{post['collection']}/{post['rkey']}"
        while not self.is_done.wait(PAUSE_S):
            tid = new_tid()
            like = {"collection": "app.bsky.feed.like", "rkey": tid,
                    "record": {"subject": {"uri": uri}}}
            for event in ({"kind": "update", "rev": tid, "record": {"text": tid}, **post},
                          {"kind": "create", "rev": tid, **like},
                          {"kind": "identity", "record": {"did": ACCOUNT}}):
                print(json.dumps(event | {"did": ACCOUNT}), file=self.writer.stdin, flush=True)

    def close(self):
        """Fails if the stream went quiet before."""
        was_writing = self.thread.is_alive()
        self.is_done.set()
        self.thread.join()
        _, errors = self.writer.communicate()
        assert was_writing and self.writer.returncode == 0, errors
