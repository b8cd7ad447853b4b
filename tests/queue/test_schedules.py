# SPDX-License-Identifier: MIT OR Apache-2.0
"""The schedules of workers of several versions, as during a deploy."""
import os
import time
import unittest

from application import Application
from served import PATIENCE_S, until

SHOP = """
import os
from varve.tasks import App
app = App("jobs", start_server=False)

@app.task(every=int(os.environ.get("EVERY", 0)) or None)
def bill():
    pass

@app.task
def pid():
    return os.getpid()
"""
ID = "varve.tasks:shop.bill"
PAST_PATIENCE_S = 4


class Deploys(Application):
    def setUp(self):
        super().setUp()
        self.server = self.serve("--create")
        self.shop = self.load(SHOP)

    def version(self, every, *options):
        before = self.log.read_text().count("running the jobs")
        worker = self.worker(*options, env={**os.environ, "EVERY": str(every)})
        until(lambda: self.log.read_text().count("running the jobs") > before)
        return worker

    def schedule(self):
        (one,) = self.listed("schedules")
        return None if one["cancelled"] else one["every_ms"] // 1000

    def restart_server(self):
        self.server.kill()
        self.server.wait()
        self.server = self.serve()

    def test_the_last_start_decides_and_the_others_count_again(self):
        first, second = self.version(1000), self.version(2000)
        self.assertEqual(self.schedule(), 2000)
        without = self.version(0)
        self.assertEqual(self.schedule(), 2000)
        self.stop(second)
        self.assertEqual(self.schedule(), 1000)
        first.kill()
        until(lambda: self.schedule() is None)
        self.stop(without)
        for change in "is new, and runs every 1000 s", "has changed, and runs every 2000 s", (
                "has changed, and runs every 1000 s"), "is cancelled":
            self.await_log(f"the schedule '{ID}' {change}")

    def test_restarts_and_replaced_processes_change_nothing(self):
        workers = [self.version(1000, "--queue", "default"), self.version(0, "--queue", "default"),
                   self.version(2000, "--max-jobs", "1")]
        before = self.listed("schedules")
        self.restart_server()
        for _ in range(2):
            self.shop.pid.using(queue="own").enqueue().result(PATIENCE_S)
        time.sleep(PAST_PATIENCE_S)
        self.assertEqual(self.listed("schedules"), before)
        for worker in workers:
            self.stop(worker)
        self.assertEqual(self.listed("schedules"), before)
        self.version(2000)
        self.assertEqual(self.listed("schedules"), before)

    def test_unschedule_wins_until_a_worker_starts(self):
        self.version(1000, "--max-jobs", "1")
        due = self.listed("schedules")[0]["next_at"]
        self.job("unschedule", ID)
        self.restart_server()
        for _ in range(2):
            self.shop.pid.enqueue().result(PATIENCE_S)
        time.sleep(PAST_PATIENCE_S)
        self.assertIsNone(self.schedule())
        self.version(1000)
        self.assertEqual(until(self.schedule), 1000)
        self.assertEqual(self.listed("schedules")[0]["next_at"], due)


if __name__ == "__main__":
    unittest.main()
