#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve` through deploys, and what its operator sees."""
import contextlib
import datetime
import http.client
import json
import os
import re
import socket
import struct
import subprocess
import unittest
import zoneinfo
from typing import Any
from unittest import mock

from served import PATIENCE_S, VARVE, Peer, Served, until

ZIC, TZDATA = "/usr/sbin/zic", "/usr/share/zoneinfo/tzdata.zi"
ZONES = ["Europe/Berlin", "Europe/Lisbon", "Europe/Dublin", "America/Ojinaga", "America/Nuuk",
         "America/St_Johns", "Australia/Lord_Howe", "Asia/Tokyo"]


class Deploy(Served):
    def stop(self) -> None:
        self.server.terminate()
        self.assertEqual(self.server.wait(PATIENCE_S), 0)

    def restart(self, *options: str, **more: Any) -> Peer:
        self.stop()
        self.server = self.serve(*options, **more)
        return Peer(self)

    def job(self, action: str, *arguments: str, code: int = 0) -> str:
        return str(self.varve("job", action, self.store, *arguments, code=code))

    def test_an_sdk_gets_the_defaults_of_tay_and_an_upgrade_repeats_nothing(self) -> None:
        def attempts(**options: Any) -> Any:
            reply = client.ask("enqueue", task="w", options=options, full=True)
            return reply["job"]["max_attempts"]

        def daily(task: str) -> Any:
            made = client.ask("schedule", task=task, every={"days": 1})["schedule_id"]
            return client.ask("schedule_status", schedule_id=made)["schedule"]

        client = Peer(self, hello=False)  # one of Varve's own, which get its defaults
        client.ask("hello", mode="client", runtime_id="test", max_concurrency=0, store="any")
        self.assertEqual(attempts(submission_id="first"), 10)
        old = daily("old")
        self.assertEqual((old["last_at"], old["options"]["retries"]), (None, 9))
        client = self.restart()
        self.assertEqual((attempts(), attempts(submission_id="first")), (1, 10))
        again = daily("old")
        self.assertEqual((again["id"], again["next_at"], again["options"]["retries"]),
                         (old["id"], old["next_at"], 0))
        self.assertIsNotNone(daily("new")["last_at"])
        self.assertIn("of 10", self.job("show", self.job("add", "--worker", "w").strip()))

    def test_a_schedule_is_stored_as_tay_would_store_it(self) -> None:
        def declare(name: str, **more: Any) -> Any:
            client.ask("schedule", task="w", every={"days": 1}, declaration_id=name, delay=60,
                       **more)
            return {one["schedule_id"]: one
                    for one in self.lines("state", "--schedules")}[name]

        client = Peer(self)
        bare = declare("bare")
        self.assertEqual((bare["definition"]["options"], bare["membership_complete"]), ({}, True))
        options = {"timeout": 1.5, "retries": 2, "backoff": "exponential"}
        self.assertEqual(declare("sent", options=options)["definition"]["options"], options)
        # Release 0.9 stored every default. Neither form is an edit of the other.
        defaults = {"queue": "default", "retries": 0, "timeout_ms": 30_000}
        old = declare("old", options=defaults)
        self.assertEqual((declare("old"), declare("bare", options=defaults)), (old, bare))
        client = self.restart("--schedule-timeout", "10m")
        self.assertEqual(declare("slow")["definition"]["options"]["timeout_ms"], 600_000)

    def test_create_makes_a_store_once_and_serves_it_as_a_worker_would(self) -> None:
        self.stop()
        self.store += "-new"
        self.job("serve", "--socket", self.socket, code=66)
        self.server = self.serve("--create")
        client = Peer(self)
        for queue in "aab":
            client.ask("enqueue", task="w", options={"queue": queue})
        self.restart("--create", "--drain", "0")
        worker = Peer(self, 3, ["w"])
        self.assertEqual([worker.receive()["queue"] for _ in range(3)], list("aba"))
        self.assertRegex(self.varve("info", "--json", self.store), r"retention[^,]*\b168\b")

    def test_a_stopping_server_awaits_its_runs_and_its_successor_awaits_it(self) -> None:
        client, worker = self.restart("--metrics", "127.0.0.1:0"), Peer(self, 2, ["w"])
        address = until(lambda: re.search(r"127.0.0.1:\d+", self.log.read_text()))[0]
        client.ask("enqueue", task="w")
        run = worker.receive()
        self.server.terminate()
        self.await_log("waiting for 1 running job")
        successor = self.start(VARVE, "job", "serve", self.store, "--socket", self.socket,
                               "--metrics", address, stdout=subprocess.PIPE)
        self.assertRaises(subprocess.TimeoutExpired, successor.wait, 0.3)
        later = client.ask("enqueue", task="w")["job_id"]
        self.assertFalse(worker.report("succeeded", run)["stale"])
        self.assertEqual(self.server.wait(PATIENCE_S), 0)
        self.assertTrue(successor.stdout.readline())
        self.assertEqual(Peer(self, 1, ["w"]).receive()["job_id"], later)
        successor.terminate()
        until(lambda: self.log.read_text().count("waiting for") == 2)
        successor.terminate()
        self.assertEqual(successor.wait(PATIENCE_S), 143)

    def test_a_job_that_timed_out_waits_for_the_end_of_its_run(self) -> None:
        client, first = Peer(self), Peer(self, 2, ["w"])
        job = client.ask("enqueue", task="w", options={"timeout_ms": 1, "retries": 1})["job_id"]
        run = first.receive()
        self.await_log("exceeded its timeout")
        second = Peer(self, 1, ["w"])
        until(lambda: client.ask("status", job_id=job)["status"] == "available")
        first.ask("unregister_tasks", tasks=["w"])
        self.assertTrue(first.report("succeeded", run)["stale"])
        self.assertEqual(second.receive()["job_id"], job)

    def test_a_schedule_skips_while_its_discarded_job_still_runs(self) -> None:
        client, worker = Peer(self), Peer(self, 2, ["w"])
        made = client.ask("schedule", task="w", every={"seconds": 0.02}, options={"timeout_ms": 1})
        run = worker.receive()
        until(lambda: client.ask("schedules")["schedules"][0]["revision"]
              > made["schedule"]["revision"] + 5)
        self.assertEqual(sum(client.ask("counts")["counts"].values()), 1)
        worker.report("succeeded", run)
        self.assertNotEqual(worker.receive()["job_id"], run["job_id"])

    def test_a_job_that_kills_workers_costs_its_neighbours_nothing(self) -> None:
        client = Peer(self)
        jobs = [client.ask("enqueue", task="w")["job_id"] for _ in range(3)]
        worker = Peer(self, 3, ["w"])
        self.assertEqual([worker.receive()["job_id"] for _ in jobs], jobs)
        worker.socket.close()
        until(lambda: client.ask("counts")["counts"]["executing"] == 0)
        self.job("retry", "--state", "retryable")
        worker = Peer(self, 3, ["w"])
        for _ in jobs:
            run = worker.receive()
            self.assertEqual(client.ask("counts")["counts"]["executing"], 1)
            if run["job_id"] == jobs[0]:
                worker.socket.close()
                worker = Peer(self, 3, ["w"])
            else:
                worker.report("succeeded", run)
        self.assertEqual([client.ask("status", job_id=job)["status"] for job in jobs],
                         ["discarded", "completed", "completed"])

    def test_queues_take_turns(self) -> None:
        client = Peer(self)
        for queue, task in zip("aaabbc", "wwwwxx", strict=True):
            client.ask("enqueue", task=task, options={"queue": queue})
        worker, order = Peer(self, 1, ["w", "x"]), ""
        for _ in range(6):
            run = worker.receive()
            order += run["queue"]
            worker.report("succeeded", run)
        self.assertEqual(order, "abcaba")

    def test_only_a_schedule_that_was_replaced_is_cancelled(self) -> None:
        def declare(peer: Peer, hour: int, **more: Any) -> Any:
            return peer.ask("schedule", task="t", cron=f"0 {hour} * * *", **more)["schedule_id"]

        before = Peer(self)
        old = declare(before, 8, declaration_id="python:t:" + "a" * 24)
        kept = [declare(before, 1), declare(before, 2, args={"customer": 1}),
                declare(before, 3, declaration_id="named", timezone="Europe/Berlin")]
        self.await_log("would skip the schedule 'named'")
        after = self.restart("--cancel-replaced-schedules")
        kept.append(declare(after, 9))
        declare(after, 1)
        canary = Peer(self)
        for peer, hour in (after, 4), (canary, 5):
            peer.ask("schedule", task="u", cron=f"0 {hour} * * *",
                     declaration_id="python:u:" + str(hour) * 24)
        kept.append("python:u:" + "4" * 24)
        canary.socket.shutdown(socket.SHUT_RDWR)
        self.await_log("55' was not declared again and is now cancelled")
        self.await_log(f"'{old}' was not declared again and is now cancelled")
        self.assertIn("schedule_not_portable", self.varve("verify", "--json", self.store))
        for _ in range(2):  # with and without the server
            listed = map(json.loads, self.job("schedules", "--json").splitlines())
            self.assertEqual([one["id"] for one in listed if not one["cancelled"]], sorted(kept))
            self.job("unschedule", kept.pop())
            self.job("unschedule", "unknown", code=64)
            self.stop()
        self.assertEqual(self.job("schedules").count("cancelled"), 4)

    def test_a_schedule_that_is_declared_again_after_unschedule_is_reported(self) -> None:
        client = Peer(self)
        made = client.ask("schedule", task="t", every={"days": 1})["schedule"]
        self.assertIn("a connected program", self.job("unschedule", made["id"], "--json"))
        again = client.ask("schedule", task="t", every={"days": 1})["schedule"]
        self.assertEqual(again["next_at"], made["next_at"] + 86_400_000)
        self.await_log("was declared again")

    def test_a_delay_moves_a_schedule_only_when_it_changes(self) -> None:
        first, same, later = (
            self.restart().ask("schedule", task="t", every={"days": 1}, delay=delay)["schedule"]
            for delay in (3600, 3600, 7200))
        self.assertEqual(same, first)
        self.assertGreaterEqual(later["next_at"], first["next_at"] + 3_600_000)

    @unittest.skipUnless(os.path.exists(ZIC) and os.path.exists(TZDATA), "needs zic and tzdata")
    def test_a_slim_time_zone_is_right_or_refused(self) -> None:
        for form in "fat", "slim":
            subprocess.run([ZIC, "-b", form, "-d", self.directory / form, TZDATA], check=True)
            client = self.restart(env={**os.environ, "TZDIR": str(self.directory / form)})
            for zone, month in ((zone, month) for zone in ZONES for month in (1, 7)):
                noon = datetime.datetime(2036, month, 15, 12, tzinfo=zoneinfo.ZoneInfo(zone))
                due = round(noon.timestamp() * 1000)
                reply = client.ask("schedule", task=f"{form} {zone} {month}", cron="0 12 * * *",
                                   timezone=zone, start_at=due - 6 * 3_600_000)
                if "error" in reply and form == "slim" and zone != "Europe/Berlin":
                    self.assertIn("zic -b fat", reply["error"]["message"])
                else:
                    self.assertEqual(reply.get("schedule", {}).get("next_at"), due, (zone, reply))

    @unittest.skipUnless(os.path.exists(TZDATA), "needs tzdata")
    def test_a_closed_store_lists_a_schedule_whose_zone_is_unusable(self) -> None:
        Peer(self).ask("schedule", task="t", cron="0 12 * * *", timezone="Europe/Berlin")
        self.stop()
        self.assertIn('"problem":null', self.job("schedules", "--json"))
        with mock.patch.dict(os.environ, TZDIR=str(self.directory)):
            self.assertRegex(self.job("schedules", "--json"), '"problem":"[^"]*Europe/Berlin')

    def test_errors_survive_a_restart_and_select_the_jobs_to_retry(self) -> None:
        client, worker = Peer(self), Peer(self, 1, ["w"])
        for kind in "KeyError", "OSError", "OSError":
            job = client.ask("enqueue", task="w")["job_id"]
            worker.report("failed", worker.receive(),
                          error={"type": kind, "message": "oops", "traceback": "\u20ac" * 3000})
        self.restart()
        for kind, count in ("KeyError", "1 job"), ("OSError", "2 jobs"):
            self.assertRegex(self.job("list"), job + r"  discarded .*T.*Z .*OSError: oops")
            self.assertIn("\u20ac" * 2730, self.job("show", job))
            shown = json.loads(self.job("show", job, "--json"))
            self.assertEqual(shown["last_error"]["message"], "OSError: oops")
            self.assertEqual(self.job("retry", "--worker", "other"), "retried 0 jobs\n")
            self.assertEqual(self.job("retry", "--error", kind.lower(), "--dry-run"),
                             f"would retry {count}\n")
            self.assertEqual(self.job("retry", "--error", kind), f"retried {count}\n")
            self.stop()
        self.job("retry", "--worker", "", code=64)
        self.job("show", "1" * 32, code=64)

    def test_the_server_lists_what_a_replay_would(self) -> None:
        client = Peer(self)
        for number in range(600):  # more than a page
            client.send("enqueue", task="w", args={"n": number},
                        options={"queue": f"q{number % 3}"})
        self.assertEqual({client.receive()["type"] for _ in range(600)}, {"enqueued"})
        forms = [("--json",), ("--long", "--limit", "550"), ("--queue", "q1"), ("--limit", "0")]
        asked = [self.job("list", *form) for form in forms]
        # With this budget, a replay could decode no job.
        self.assertEqual(self.job("list", "--json", "--event-nodes", "1"), asked[0])
        self.stop()
        self.assertEqual([self.job("list", *form) for form in forms], asked)

    def test_metrics_and_messages_for_systemd(self) -> None:
        def get(path: str) -> str:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
                connection.request("GET", path)
                return connection.getresponse().read().decode()

        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(self.directory / "notify"))
            manager.settimeout(PATIENCE_S)
            client = self.restart("--metrics", "127.0.0.1:0", env={
                **os.environ, "NOTIFY_SOCKET": manager.getsockname(), "WATCHDOG_USEC": "40000000"})
            self.assertEqual([manager.recv(99) for _ in range(2)], [b"READY=1", b"WATCHDOG=1"])
            port = int(until(lambda: re.search(r":(\d+)/metrics", self.log.read_text()))[1])
            client.ask("enqueue", task="w")
            until(lambda: "varve_jobs_available 1\n" in get("/metrics"))
            self.assertEqual(get("/healthz"), "ok\n")
            self.stop()
            until(lambda: manager.recv(99) == b"STOPPING=1")

    def test_unfinished_frames_share_one_budget(self) -> None:
        idle, *stalled = (Peer(self) for _ in range(40))
        for peer in stalled:
            peer.socket.sendall(struct.pack(">I", 2**20) + bytes(1_000_000))
        self.assertIsNone(stalled[0].receive())
        self.assertIn("job_id", idle.ask("enqueue", task="w", args={"text": "x" * 200_000}))


if __name__ == "__main__":
    unittest.main()
