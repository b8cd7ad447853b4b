# SPDX-License-Identifier: MIT OR Apache-2.0
"""Records through kills, cut connections, server restarts, seals and cursors that are too old.

VARVE_RECORD_EVENTS and VARVE_RECORD_KILLS set the size; `scripts/slow-checks scale:record` runs one
million events and 50 kills."""

import itertools
import os
import random
import signal
import subprocess
import time
import unittest

from recording import VARVE, Proxy, RecordTest, append, segments, varve, wait_until

EVENTS = int(os.environ.get("VARVE_RECORD_EVENTS", "6000"))
KILLS = int(os.environ.get("VARVE_RECORD_KILLS", "5"))


class Endurance(RecordTest):
    def test_the_copy_has_every_row_once(self):
        dice = random.Random(int(os.environ.get("VARVE_RECORD_SEED", "1")))
        step = max(EVENTS // KILLS // 4, 1)
        written = 0

        def produce(count, seal=False):
            nonlocal written
            append(self.source, written + 1, written + count)
            written += count
            if seal:
                varve("seal", self.source)

        def stored():
            return sum(path.stat().st_size for path in segments(self.copy))

        def record():
            return self.start("record", proxy.url, self.copy, "--from", 1, "--seal-size",
                              4 * step, "--seal-age", "2s" if dice.random() < 0.5 else "36500d")

        produce(0)
        server = self.serve(self.source)
        proxy = self.listen(Proxy(server.port))
        restarts = too_old = streamed = 0
        for kill in range(KILLS):
            # The server replays from its last sealed segment, so two seals expire the cursor.
            outage = kill % 5 == 3
            if outage:
                produce(step, seal=True)
                produce(step, seal=True)
            recorder = record()
            if outage:
                recorder.wait_for("backfilling")
                too_old += 1
            else:
                recorder.wait_for("connected")
                proxy.cut_after(dice.randrange(100 * step))
                produce(step, seal=kill % 5 == 1)
                if kill % 5 == 2:
                    server.stop(signal.SIGKILL)
                    server = self.serve(self.source)
                    proxy.target = server.port
                    restarts += 1
                produce(step)
            size = stored()
            produce(2 * step)
            wait_until(lambda size=size, recorder=recorder: (
                stored() != size or recorder.check_running()), "progress")
            time.sleep(dice.random() * 0.6 * (kill % 2))  # to vary where the kill lands
            recorder.check_running()
            recorder.stop(signal.SIGKILL)
            streamed += recorder.output().count("connected to")
        produce(EVENTS - written)
        recorder = record()
        recorder.wait_for_seq(self.copy, EVENTS)
        self.assertEqual(recorder.stop(), 0)

        varve("verify", self.copy)
        logs = [self.enterContext(subprocess.Popen([VARVE, "cat", "--payload", "base64", archive],
                                                   stdout=subprocess.PIPE)).stdout
                for archive in (self.source, self.copy)]
        count = 0
        for wanted, got in itertools.zip_longest(*logs, fillvalue=b""):
            self.assertEqual(got.rpartition(b',"at":')[0], wanted.rpartition(b',"at":')[0])
            count += 1
        self.assertEqual(count, EVENTS)
        self.assertTrue(proxy.cuts and restarts and too_old and len(segments(self.copy)) > 1)
        print(f"{count} rows equal after {KILLS} kills, {proxy.cuts} cuts, {restarts} restarts, "
              f"{too_old} old cursors, {streamed} connections; {len(segments(self.copy))} segments")


if __name__ == "__main__":
    unittest.main()
