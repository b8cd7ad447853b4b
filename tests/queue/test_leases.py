# SPDX-License-Identifier: MIT OR Apache-2.0
"""The server's side of leases, with hand-written frames."""
import json
import os
import unittest

from served import Peer, Served, until

LONG_MS, SHORT_MS = 600_000, 1500
CLAIM, REPORT = ("execution_id", "job_id", "attempted_at"), ("execution_id", "reservation_id")


class Leases(Served):
    def holder(self, lease=1, lease_ms=LONG_MS, slots=1, registers=True):
        peer = Peer(self, hello=False)
        greeting = peer.ask("hello", mode="worker", runtime_id="test", max_concurrency=slots,
                            store="any", process=f"{lease}:test", lease=lease, lease_ms=lease_ms)
        self.assertTrue(greeting["grants_leases"])
        if registers:
            peer.ask("register_tasks", tasks=["work"])
        return peer

    def resume(self, peer, received=0):
        """Returns the orders that the server sends again."""
        peer.send("resume", received=received)
        orders = []
        while (message := peer.receive())["type"] != "resumed":
            orders.append(message)
        return orders

    def running(self, lease_ms=LONG_MS, **terms):
        """A worker, and the order that it has started."""
        peer = self.holder(lease_ms=lease_ms)
        self.resume(peer)
        self.add()
        peer.report("started", order := peer.receive(), **terms)
        return peer, order

    def claim(self, peer, order):
        return peer.ask("claim_run", **{name: order[name] for name in CLAIM})["kept"]

    def add(self, task="work"):
        return Peer(self).ask("enqueue", task=task, args={}, options={"retries": 3})["job_id"]

    def job(self, order):
        return Peer(self).ask("status", job_id=order["job_id"], full=True)["job"]

    def result(self, order):
        return Peer(self).ask("result", job_id=order["job_id"])["result"]

    def crash(self, meanwhile=lambda: None):
        self.server.kill()
        self.server.wait()
        meanwhile()
        self.server = self.serve()

    def check_that_the_run_is_kept(self, order):
        self.assertEqual(self.job(order)["state"], "executing")
        again = self.holder()
        self.assertTrue(self.claim(again, order))
        self.assertEqual(self.resume(again, order["number"]), [])
        self.assertFalse(again.report("succeeded", order, result=7)["stale"])
        self.assertEqual(self.result(order), 7)

    def test_the_lock_of_a_cancelled_run_outlasts_a_restart(self):
        peer, client = self.holder(), Peer(self)
        self.resume(peer)
        _, second = (client.ask("enqueue", task="work", options={"lock": "k"})["job_id"]
                     for _ in range(2))
        peer.report("started", order := peer.receive())
        client.ask("cancel", job_id=order["job_id"])
        self.crash()
        other = self.holder(lease=2)
        self.assertEqual(self.resume(other), [])
        self.assertEqual(self.job({"job_id": second})["lock_holder"], order["job_id"])
        again = self.holder(registers=False)
        self.assertTrue(self.claim(again, order))
        self.resume(again, order["number"])
        self.assertEqual(self.job({"job_id": second})["state"], "available")
        again.report("succeeded", order)
        self.assertEqual(other.receive()["job_id"], second)

    def test_a_run_outlasts_its_connection(self):
        peer, order = self.running()
        peer.socket.close()
        self.check_that_the_run_is_kept(order)

    def test_a_new_connection_takes_the_lease_from_one_that_is_still_open(self):
        peer, order = self.running()
        self.check_that_the_run_is_kept(order)
        self.assertIsNone(peer.receive())

    def test_a_run_outlasts_restarts_and_a_compaction(self):
        _, order = self.running()
        self.crash()
        self.crash(lambda: self.varve("compact", self.store))
        self.check_that_the_run_is_kept(order)

    def test_a_run_outlasts_a_power_failure_that_loses_its_note(self):
        self.holder()
        synced = (notes := self.directory / "jobs/.varve-errors").stat().st_size
        _, order = self.running()
        self.assertGreater(notes.stat().st_size, synced)
        self.crash(lambda: os.truncate(notes, synced))
        self.check_that_the_run_is_kept(order)

    def test_a_restart_interrupts_a_run_without_a_lease_at_once(self):
        self.holder()
        local = Peer(self, 1, ["local"])
        self.add("local")
        order = local.receive()
        self.crash()
        self.assertIn(self.job(order)["state"], ("retryable", "available"))

    def test_only_the_runs_that_never_arrived_are_sent_again(self):
        for lease, fault in enumerate([lambda: None, self.crash], 1):
            self.resume(peer := self.holder(lease, slots=2))
            self.add(), self.add()
            arrived, lost = peer.receive(), peer.receive()
            fault()
            again = self.holder(lease, slots=2)
            self.assertTrue(self.claim(again, arrived))
            (order,) = self.resume(again, arrived["number"])
            self.assertEqual((order["job_id"], order["attempt"], order["interrupted"]),
                             (lost["job_id"], 1, False))

    def test_a_run_that_arrived_and_is_not_claimed_counts_as_interrupted(self):
        _, order = self.running()
        self.crash()
        self.assertEqual(self.resume(again := self.holder(), order["number"]), [])
        self.assertTrue(again.receive()["interrupted"])

    def test_the_end_of_a_lease_interrupts_its_runs_and_a_late_result_is_ignored(self):
        for fault in lambda: None, self.crash:
            _, first = self.running(SHORT_MS, timeout_ms=1, last=True)
            fault()
            until(lambda first=first: self.job(first)["state"] != "executing")
            self.resume(other := self.holder(2))
            second = other.receive()
            self.assertEqual((second["job_id"], second["attempt"], second["interrupted"]),
                             (first["job_id"], 1, True))
            self.assertFalse(self.claim(late := self.holder(), first))
            self.assertTrue(late.report("succeeded", first, result="late")["stale"])
            other.report("succeeded", second, result="new")
            self.assertEqual(self.result(first), "new")
            late.ask("end_lease"), other.ask("end_lease")

    def test_a_worker_that_ends_its_lease_gives_its_runs_back_at_once(self):
        peer, order = self.running()
        peer.ask("end_lease")
        self.assertIn(self.job(order)["state"], ("retryable", "available"))

    def test_only_the_worker_times_a_run_out(self):
        peer, order = self.running(timeout_ms=1, last=True)
        self.assertEqual(self.job(order)["state"], "executing")
        peer.ask("timed_out", execution_id=order["execution_id"])
        self.assertEqual(peer.receive()["type"], "cancel_execution")
        self.assertEqual(self.job(order)["last_error"]["message"], "the run exceeded its timeout")

    def test_a_cancellation_reaches_a_worker_that_was_away(self):
        for fault in lambda: None, self.crash:
            peer, order = self.running()
            peer.socket.close()
            fault()
            self.varve("job", "cancel", self.store, order["job_id"])
            again = self.holder(registers=False)
            again.send("claim_run", **{name: order[name] for name in CLAIM})
            again.send("started", **{name: order[name] for name in REPORT})
            self.assertEqual({again.receive()["type"] for _ in range(3)},
                             {"run_claimed", "accepted", "cancel_execution"})
            again.ask("end_lease")

    def test_bad_requests_are_refused(self):
        hello = {"mode": "worker", "runtime_id": "test", "max_concurrency": 1, "store": "any",
                 "lease": 1, "lease_ms": 1000}
        replies = [Peer(self, hello=False).ask("hello", **{**hello, **change}) for change in (
            {"lease": 0}, {"lease": "x"}, {"lease_ms": 3_600_001}, {"store": None},
            {"mode": "client", "max_concurrency": 0})]
        replies += [Peer(self, 1).ask(kind, received=0, execution_id="x")
                    for kind in ("hold_lease", "renew", "resume", "claim_run", "timed_out",
                                 "end_lease")]
        unlocked = Peer(self, hello=False)
        unlocked.ask("hello", mode="worker", runtime_id="test", max_concurrency=1, store="any")
        replies += [unlocked.ask("hold_lease", lease=lease) for lease in (1, 0, 2**63, "x")]
        replies.append(self.holder().ask("claim_run", execution_id="x", job_id="y", attempted_at=1))
        for reply in replies:
            self.assertEqual(reply["error"]["reason"], "invalid_lease", json.dumps(reply))


if __name__ == "__main__":
    unittest.main()
