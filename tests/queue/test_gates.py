#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Infinite retries, availability keys and the options of schedules, on the socket and by HTTP."""
import unittest

from served import Peer, until
from test_http import HttpServed, Worker

UNAVAILABLE = {"type": "DependencyUnavailable", "message": "no route"}


class Gates(HttpServed):
    def stored(self, job):
        return next(line for line in self.lines("state") if line["job_id"] == job)

    def test_a_closed_gate_tries_its_waiter_first_and_opens_when_it_succeeds(self):
        first = self.add(availability_key="smtp")
        second = self.add(availability_key="smtp", retries="infinity")
        worker = Peer(self, capacity=1, tasks=["add"])
        worker.report("failed", worker.receive(), error=UNAVAILABLE)
        probe = worker.receive()
        self.assertEqual((probe["job_id"], probe["attempt"]), (first, 1))
        shown = self.varve("job", "show", self.store, second)
        self.assertIn("available, attempt 0 of infinity", shown)
        self.assertIn("smtp, unavailable", shown)
        worker.report("succeeded", probe)
        self.assertEqual(worker.receive()["job_id"], second)
        self.assertEqual(self.stored(first)["diagnostic_code"], 8)
        self.assertNotIn("gate_retry_at", self.stored(second))

    def test_without_a_key_it_is_an_ordinary_failure(self):
        plain, keyed = self.add(), self.add(availability_key="smtp")
        worker = Worker(self)
        for job, code in ((plain, 1), (keyed, 8)):
            worker.report("complete", worker.begin(), outcome="failure", error=UNAVAILABLE)
            self.assertEqual(self.stored(job)["diagnostic_code"], code)
        self.assertEqual(self.stored(plain)["state"], "discarded")

    def test_bad_values_are_refused(self):
        for options in ({"retries": "many"}, {"availability_key": ""}, {"availability_key": 5},
                        {"availability_key": "k" * 129},
                        {"availability_key": "smtp", "durability": "volatile"}):
            job = {"task": "add", "options": options}
            self.assert_refused(self.request("POST", "/jobs", job), 400, "invalid_options")
            self.assert_refused(self.request("POST", "/schedules", {**job, "every": {"days": 1}}),
                                400, "invalid_options")

    def test_a_schedule_takes_any_options_of_a_job(self):
        options = {"retries": "infinity", "availability_key": "smtp", "delay": 3600,
                   "submission_id": "ignored"}
        made = Peer(self).ask("schedule", task="add", every={"days": 1}, options=options)
        job, = until(lambda: self.lines("state"))
        self.assertEqual(
            (job["state"], job["scheduled_at"], job["retries_forever"], job["availability_key"]),
            ("scheduled", made["schedule"]["next_at"] + 3_600_000, True, "smtp"))


if __name__ == "__main__":
    unittest.main()
