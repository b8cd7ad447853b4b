# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jetstream clients from npm read, through `varve serve`, an archive that `varve record` writes."""

import json
import os
import subprocess
import threading
import time
import unittest

from recording import PATIENCE_S, RecordTest, append, segments, varve, wait_until


class Clients(RecordTest):
    def test_each_client_gets_each_event_once(self):
        start_us = time.time_ns() // 1000 - 60_000_000
        append(self.source, 1, 400, "--rotation-bytes", 3000, "--block-rows", 50, start_us=start_us)
        recorder = self.start("record", self.serve(self.source).url, self.copy, "--from", 1,
                              "--seal-age", "1s")
        recorder.wait_for_seq(self.copy, 400)
        node = self.enterContext(subprocess.Popen(
            ["node", os.environ["SUBSCRIBE"], f"ws://127.0.0.1:{self.serve(self.copy).port}",
             str(start_us + 100_000)], stdout=subprocess.PIPE, encoding="utf-8"))
        self.addCleanup(node.kill)
        deadline = threading.Timer(PATIENCE_S, node.kill)
        self.addCleanup(deadline.cancel)
        deadline.start()
        got = {}

        def expect_all():
            lines = varve("cat", "--as", "v1", "--seq", "100..", self.source).stdout.splitlines()
            events = [json.loads(line) for line in lines]
            feed = [event for event in events if event["kind"] != "commit"
                    or event["commit"]["collection"].startswith("app.bsky.feed.")]
            wanted = {"skyware": events, "atcute": events,
                      "skyware-feed": feed, "atcute-feed": feed}
            while any(len(got.get(name, [])) < len(wanted[name]) for name in wanted):
                name, event = json.loads(node.stdout.readline() or '["error", "node ended"]')
                self.assertNotEqual(name, "error", event)
                got.setdefault(name, []).append(event)
            self.assertEqual(got, wanted)

        expect_all()
        for first in (401, 601):
            append(self.source, first, first + 199, start_us=start_us)
            expect_all()
            wait_until(lambda: segments(self.copy)[-1].stat().st_size == 256, "a seal")
            varve("compact", self.copy)
        self.assertEqual(recorder.stop(), 0)
        print(", ".join(f"{name}: {len(events)} events" for name, events in sorted(got.items())))


if __name__ == "__main__":
    unittest.main()
