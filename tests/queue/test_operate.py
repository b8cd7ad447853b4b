# SPDX-License-Identifier: MIT OR Apache-2.0
"""Policies, filters and stuck workers, from the command line and on the socket."""
import http.client
import json
import os
import pathlib
import re
import subprocess
import unittest

from served import PATIENCE_S, VARVE, Peer, Served, until


class Operate(Served):
    def job(self, action, *arguments, code=0):
        return self.varve("job", action, self.store, *arguments, code=code)

    def stop(self):
        self.server.terminate()
        self.assertEqual(self.server.wait(PATIENCE_S), 0)

    def test_a_listing_outlasts_its_server(self):
        client = Peer(self)
        for _ in range(60):
            client.ask("enqueue", task="w", args={"padding": "x" * 100_000})
        for options in ["--json"], ["--json", "--newest", "--limit=50"]:
            expected = self.job("list", *options)
            listing = self.start(VARVE, "job", "list", self.store, *options,
                                 stdout=subprocess.PIPE, text=True)
            first = listing.stdout.readline()  # the full pipe now holds it within its first page
            self.stop()
            self.assertTrue(first + listing.stdout.read() == expected, self.log.read_text())
            self.assertEqual(listing.wait(PATIENCE_S), 0)
            self.server = self.serve()

    def test_priority_and_pause_decide_the_order(self):
        client = Peer(self)
        for queue in "low", "default", "paused", "high", "default":
            client.ask("enqueue", task="w", options={"queue": queue})
        for queue, priority in ("low", "-1"), ("high", "1"), ("paused", "9"):
            self.job("policy", queue, "--priority", priority)
        self.job("pause", "paused")
        worker = Peer(self, 9, ["w"])
        self.assertEqual([worker.receive()["queue"] for _ in range(4)],
                         ["high", "default", "default", "low"])
        self.assertRegex(self.job("resume", "paused"), r"paused +no +- +- +9")
        self.assertEqual(worker.receive()["queue"], "paused")
        self.job("pause", "default")
        self.assertIn("not paused", self.job("resume", "default"))

    def test_a_run_counts_against_the_concurrency_after_its_timeout(self):
        self.job("policy", "default", "--concurrency", "1")
        client, worker = Peer(self), Peer(self, 2, ["w"])
        client.ask("enqueue", task="w", options={"timeout_ms": 1})
        run = worker.receive()
        self.await_log("exceeded its timeout")
        waiting = client.ask("enqueue", task="w")["job_id"]
        self.assertEqual(client.ask("status", job_id=waiting)["status"], "available")
        worker.report("succeeded", run)
        self.assertEqual(worker.receive()["job_id"], waiting)

    def test_every_copy_of_a_store_has_its_policies(self):
        self.stop()
        self.store, converted, backup, restored, salvaged = (
            str(self.directory / name) for name in "abcde")
        self.varve("init", "--format", "tay", self.store)
        self.job("add", "--worker", "w")
        shown = self.job("policy", "q", "--rate", "100/15m", "--backoff", "2d")
        self.assertRegex(shown, r"q +no +- +100/15m +0 +2d..2d")
        for bad in "--rate=5/0s", "--rate=x", "--priority=1.5", "--concurrency=4294967296":
            self.job("policy", "q", bad, code=64)
        self.varve("salvage", self.store, "-o", salvaged)
        self.varve("convert", salvaged, "-o", converted)
        self.varve("compact", converted)
        self.varve("salvage", converted, "-o", salvaged + "2")
        self.varve("backup", salvaged + "2", "-o", backup)
        self.varve("restore", backup, "-o", restored)
        self.store = restored
        self.assertEqual(self.job("policy"), shown)
        self.assertNotIn("policies", self.varve("verify", self.store))
        self.assertIn("no policy", self.job("policy", "q", "--reset"))
        os.truncate(pathlib.Path(self.store, ".varve-policies"), 30)
        self.varve("verify", self.store, code=2)
        self.assertIn("varve repair", self.job("serve", "--socket", self.socket, code=2))

    def test_a_salvage_holds_jobs_until_they_are_released_through_the_server(self):
        ids = [self.job("add", "--worker", "w").strip() for _ in range(4)]
        self.stop()
        with next(pathlib.Path(self.store).glob("epochs/*/segments/*")).open("r+b") as segment:
            segment.seek(-8, os.SEEK_END)
            segment.write(b"damaged!")
        self.varve("salvage", "--replace", "--hold", self.store, code=2)
        listed = self.job("list", "--held", "--json")
        self.assertEqual({json.loads(line)["job_id"] for line in listed.splitlines()}, set(ids[:3]))
        self.server = self.serve()
        self.await_log(f"a salvage has held 3 jobs; see `varve job list {self.store} --held`")
        self.assertEqual(self.job("list", "--held", "--json"), listed)
        self.assertIn("by a salvage", self.job("show", ids[0]))
        worker, later = Peer(self, 4, ["w"]), self.job("add", "--worker", "w").strip()
        self.assertEqual(worker.receive()["job_id"], later)
        self.assertIn("no held job", self.job("release", later, code=64))
        self.assertEqual(self.job("release", "--held", "--dry-run"), "would release 3 jobs\n")
        self.assertEqual(self.job("release", ids[1]), "released 1 job\n")
        self.assertEqual(worker.receive()["job_id"], ids[1])
        self.assertEqual(self.job("cancel", "--held"), "cancelled 2 jobs\n")

    def test_list_and_cancel_share_the_filters_with_and_without_a_server(self):
        client, worker = Peer(self), Peer(self, 1, ["w"])
        for number in range(600):  # more than a page
            client.send("enqueue", task=f"t{number % 2}")
        self.assertEqual({client.receive()["type"] for _ in range(600)}, {"enqueued"})
        for text in "Full", "full", "x", "":
            kind = "failed" if text else "succeeded"
            job = client.ask("enqueue", task="w")["job_id"]
            worker.report(kind, worker.receive(), error={"message": text}, result="the answer")
        forms = {("--newest",): 604, ("--worker", "w"): 4, ("--error", "FULL"): 2,
                 ("--error", "full", "--limit", "1", "--newest"): 1}
        answers = []
        for _ in range(2):
            answers.append([self.job("list", "--json", *form).splitlines() for form in forms])
            self.assertIn('"the answer"', self.job("show", job))
            self.stop()
        self.assertEqual(*answers)
        self.assertEqual(list(map(len, answers[0])), list(forms.values()))
        times = [json.loads(line)["inserted_at"] for line in answers[0][0]]
        self.assertEqual(times, sorted(times, reverse=True))
        self.assertEqual(self.job("cancel", "--worker", "t0"), "cancelled 300 jobs\n")
        self.serve()
        self.assertEqual(self.job("cancel", "--queue", "default", "--dry-run"),
                         "would cancel 300 jobs\n")
        self.assertEqual(self.job("cancel", "--queue", "default"), "cancelled 300 jobs\n")
        for words in (), ("--worker", ""), ("--state", "completed"):
            self.job("cancel", *words, code=64)

    def test_a_long_table_has_one_head_and_every_job(self):
        arguments = self.directory / "arguments"
        arguments.write_text(json.dumps({"text": "x" * 250_000}))
        ids = [self.job("add", "--worker", "w", "--args", f"@{arguments}") for _ in range(18)]
        self.assertEqual([line.split()[0] + "\n" for line in self.job("list").splitlines()],
                         ["id\n", *sorted(ids)])

    def test_a_job_that_never_started_keeps_its_attempt(self):
        self.stop()
        self.serve("--crash-counts-as-attempt")
        client, stuck = Peer(self), Peer(self, 3, ["w"])
        client.ask("enqueue", task="w")
        stuck.report("started", stuck.receive())
        job = client.ask("enqueue", task="w", options={"timeout_ms": 1})["job_id"]
        self.await_log("has not started it")
        stuck.socket.close()
        run = Peer(self, 1, ["w"]).receive()
        self.assertEqual((run["job_id"], run["attempt"]), (job, 1))

    def test_refusals_are_counted_and_schedules_get_the_longer_timeout(self):
        self.stop()
        self.serve("--metrics", "127.0.0.1:0", "--backlog-bytes", "1", "--schedule-timeout", "10m")
        client = Peer(self)
        for options, timeout in ({}, 600_000), ({"timeout": 5}, 5000):
            made = client.ask("schedule", task="t", cron="0 0 29 2 *", options=options)
            self.assertEqual(made["schedule"]["options"]["timeout_ms"], timeout)
            self.assertIn("error", client.ask("enqueue", task="w"))
        self.await_log("refused a job (1 since the start): the jobs that have not ended")
        monitor = http.client.HTTPConnection(re.search(r"127.0.0.1:\d+", self.log.read_text())[0])
        self.addCleanup(monitor.close)
        until(lambda: monitor.request("GET", "/metrics")
              or b"varve_jobs_refused_total 2\n" in monitor.getresponse().read())

    def test_a_cut_write_names_its_remedy(self):
        self.job("add", "--worker", "w")
        self.stop()
        (segment,) = self.directory.glob("jobs/epochs/*/segments/*.tay")
        os.truncate(segment, segment.stat().st_size - 9)
        (segment.parents[3] / ".varve-end").unlink()  # as if the record was never synced
        self.assertIn("varve repair", self.job("add", "--worker", "w", code=1))
        self.assertIn("leave out --no-salvage",
                      self.job("serve", "--socket", self.socket, "--no-salvage", code=1))

    def test_each_action_has_its_own_help(self):
        text = self.varve("job", "cancel", "--help")
        self.assertIn("varve job cancel [OPTIONS] STORE [ID]", text)
        self.assertRegex(text, "--queue KEY +only this queue")
        self.assertNotIn("--socket", text)


if __name__ == "__main__":
    unittest.main()
