# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve --temporary stand-in`, and the server's defaults that depend on it."""
import fcntl
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import time
import unittest

from served import PATIENCE_S, VARVE, Peer, Served, until

SIGNALS_BEGIN = 2**62
FLOCK = struct.Struct("hhqqi4x")


class StandInServer(Served):
    def setUp(self):
        super().setUp()
        self.note = pathlib.Path(self.store, ".varve-server")

    def stop(self):
        self.server.terminate()
        self.assertEqual(self.server.wait(PATIENCE_S), 0)

    def restart(self, *options):
        self.stop()
        self.server = self.serve(*options)

    def stand_in(self):
        return self.serve("--temporary", "stand-in", stdin=subprocess.PIPE)

    def waiting_stand_in(self, store=None):
        return self.start(VARVE, "job", "serve", store or self.store, "--socket", self.socket,
                          "--temporary", "stand-in", stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def assert_never_listens(self, stand_in, code):
        self.assertEqual(stand_in.wait(PATIENCE_S), code, self.log.read_text())
        self.assertEqual(stand_in.stdout.read(), b"")

    def hello(self, peer, capacity=0, **members):
        peer.send("hello", mode="worker" if capacity else "client", runtime_id="varve.tasks",
                  max_concurrency=capacity, store="any", **{"lease_lock": False, **members})

    def add(self, *options):
        return self.varve("job", "add", self.store, "--worker", "w", *options).strip()

    def busy_worker(self, *options, **members):
        """Has a local lease, and has started a job."""
        worker = Peer(self, hello=False)
        self.hello(worker, 1, lease_lock=True, **members)
        _, (lock,), _, _ = socket.recv_fds(worker.socket, 65_536, 1)
        self.addCleanup(os.close, lock)
        fcntl.fcntl(lock, fcntl.F_OFD_SETLK, FLOCK.pack(fcntl.F_RDLCK, 0, SIGNALS_BEGIN + 7, 1, 0))
        worker.ask("hold_lease", lease=7)
        worker.ask("register_tasks", tasks=["w"])
        worker.ask("resume", received=0)
        self.add(*options)
        run = worker.receive()
        worker.report("started", run, job_id=run["job_id"])
        return worker, run

    def test_it_has_the_servers_limits_and_group_and_makes_way_for_it(self):
        self.directory.chmod(0o710)
        self.restart("--backlog-bytes", "1", "--socket-mode", "660", "--metrics", "127.0.0.1:0")
        self.stop()
        self.log.write_text("")
        began = time.monotonic()
        stand_in = self.stand_in()
        self.assertGreaterEqual(time.monotonic() - began, 1)
        admitted = json.loads(self.note.read_text())["socket_group"] is not None
        self.assertEqual(os.stat(self.socket).st_mode & 0o777, 0o660 if admitted else 0o600)
        self.assertNotIn("metrics", self.log.read_text())
        client = Peer(self, hello=False)
        self.hello(client)
        self.assertIs(client.receive()["stand_in"], True)
        replies = [client.ask("enqueue", task="w", args={}) for _ in range(2)]
        self.assertEqual(replies[1]["error"]["reason"], "backlog_bytes")
        self.assert_never_listens(self.waiting_stand_in(), 0)
        self.server = self.serve()
        self.assertEqual(stand_in.wait(PATIENCE_S), 0)
        self.assert_never_listens(self.waiting_stand_in(), 0)

    def test_without_a_note_of_this_store_there_is_none(self):
        self.stop()
        copy, missing = str(self.directory / "copy"), self.directory / "missing"
        shutil.copytree(self.store, copy)
        self.assert_never_listens(self.waiting_stand_in(copy), 66)
        self.assert_never_listens(self.waiting_stand_in(str(missing)), 66)
        self.assertFalse(missing.exists())
        stand_in = self.stand_in()
        self.note.unlink()
        self.assertEqual(stand_in.wait(PATIENCE_S), 0)
        temporary = self.serve("--temporary", "worker", stdin=subprocess.PIPE)
        temporary.terminate()
        temporary.wait(PATIENCE_S)
        self.assert_never_listens(self.waiting_stand_in(), 66)

    @unittest.skipUnless(os.geteuid() == 0, "only root can give the store to another user")
    def test_only_the_stores_owner_starts_one(self):
        self.stop()
        os.chown(pathlib.Path(self.store, ".tay-owner.lock"), 65534, 65534)
        self.assert_never_listens(self.waiting_stand_in(), 77)

    def test_it_salvages_nothing(self):
        self.add()
        self.stop()
        (segment,) = pathlib.Path(self.store).glob("epochs/*/segments/*")
        with segment.open("ab") as file:
            file.write(segment.read_bytes()[44:54])
        torn = segment.read_bytes()
        self.assert_never_listens(self.waiting_stand_in(), 1)
        self.assertIn("start the permanent server", self.log.read_text())
        self.assertEqual(segment.read_bytes(), torn)

    def test_a_command_that_needs_the_store_ends_it_and_the_others_do_not(self):
        self.stop()
        stand_in = self.stand_in()
        self.add()
        self.assertNotIn("varve-server", self.varve("verify", "--json", self.store))
        self.varve("backup", self.store, "-o", str(self.directory / "backup"))
        self.assertIsNone(stand_in.poll())
        self.assertEqual(list(self.directory.glob("backup/**/.varve-server")), [])
        for command in ("compact",), ("repair", "--yes"):
            stand_in = stand_in or self.stand_in()
            self.varve(*command, self.store)
            self.assertEqual(stand_in.wait(PATIENCE_S), 0)
            stand_in = None
        self.assertEqual([job["state"] for job in self.lines("state")], ["available"])

    def test_a_server_waits_only_for_the_jobs_whose_workers_cannot_start_one(self):
        worker, run = self.busy_worker()
        self.server.terminate()
        self.await_log("waiting for 1 running job")
        worker.report("succeeded", run)
        self.assertEqual(self.server.wait(PATIENCE_S), 0)
        self.server = self.serve()
        self.log.write_text("")
        self.busy_worker(starts_stand_in=True)
        self.stop()
        self.assertIn("the workers keep 1 running job", self.log.read_text())
        self.assertNotIn("waiting", self.log.read_text())

    def test_a_workers_server_obeys_the_note_and_hands_a_leased_run_to_the_permanent_one(self):
        self.directory.chmod(0o710)
        self.restart("--backlog-bytes", "800", "--socket-mode", "660")
        admitted = json.loads(self.note.read_text())["socket_group"] is not None
        self.stop()
        temporary = self.serve("--temporary", "worker", "--drain", "1h", stdin=subprocess.PIPE)
        self.assertEqual(os.stat(self.socket).st_mode & 0o777, 0o660 if admitted else 0o600)
        self.busy_worker()
        self.assertEqual(Peer(self).ask("enqueue", task="w")["error"]["reason"], "backlog_bytes")
        successor = self.start(VARVE, "job", "serve", self.store, "--socket", self.socket,
                               stdout=subprocess.PIPE)
        self.assertEqual(temporary.wait(PATIENCE_S), 0)
        self.assertTrue(successor.stdout.readline())
        self.assertEqual([job["state"] for job in self.lines("state")], ["executing"])

    def test_a_server_says_that_it_waits_for_a_paused_stand_in(self):
        self.stop()
        stand_in = self.stand_in()
        stand_in.send_signal(signal.SIGSTOP)
        server = self.start(VARVE, "job", "serve", self.store, "--socket", self.socket,
                            stdout=subprocess.PIPE)
        self.await_log("waits until a stand-in")
        stand_in.send_signal(signal.SIGCONT)
        self.assertTrue(server.stdout.readline())

    def test_no_command_retries_a_job_whose_function_outlasts_its_own_timeout(self):
        _, run = self.busy_worker("--timeout-ms", "1", "--max-attempts", "1", starts_stand_in=True)
        self.assertIs(run["own_timeout"], True)
        until(lambda: self.lines("state")[0]["state"] == "discarded")
        for _ in "with the server", "without it":
            self.assertIn("still running",
                          self.varve("job", "retry", self.store, run["job_id"], code=64))
            report = self.varve("job", "retry", self.store, "--worker", "w", "--json")
            self.assertRegex(report, '"retried": ?0,.*"still_running": ?1')
            self.stop()

    def test_a_store_v1_takes_a_timeout_and_the_options_of_0_9_are_accepted(self):
        self.stop()
        self.store += "-v1"
        self.varve("init", "--format", "tay", "--format-version", "1", self.store)
        self.add("--timeout-ms", "5", "--own-timeout")
        self.server = self.serve("--fair-queues", "--isolate-crashes")
        self.add("--timeout-ms", "5")
        self.assertEqual(len(self.lines("state")), 2)
        self.assertNotRegex(self.varve("job", "--help-all"), "fair-queues|isolate-cr|own-timeout")


if __name__ == "__main__":
    unittest.main()
