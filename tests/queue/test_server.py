#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve` with hand-written frames, and the commands that go through it."""
import os
import pathlib
import shutil
import stat
import struct
import subprocess
import sys
import unittest

from served import PATIENCE_S, VARVE, Peer, Served, until


class Server(Served):
    def add(self, *options):
        return self.varve("job", "add", self.store, "--worker", "w", *options).strip()

    def test_commands_reach_the_owner(self):
        job = self.add("--args", '{"n":1}', "--max-attempts", "1")
        self.assertEqual(self.add("--args", '{"n":1}', "--max-attempts", "1", "--id", job), job)
        self.assertIn("different definition",
                      self.varve("job", "add", self.store, "--worker", "x", "--id", job, code=64))
        worker = Peer(self, 1, ["w"])
        run = worker.receive()
        self.assertEqual((run["job_id"], run["args"]), (job, {"n": 1}))
        worker.report("failed", run, error={"type": "Oops", "message": "\x1b[2J"})
        self.assertEqual(self.varve("job", "retry", self.store, job), f"{job} available\n")
        run = worker.receive()
        worker.report("started", run)
        self.assertEqual(self.varve("job", "cancel", self.store, job), f"{job} cancelled\n")
        self.assertEqual(worker.receive()["type"], "cancel_execution")
        self.assertTrue(worker.report("succeeded", run, result=1)["stale"])
        self.assertIn("is cancelled", self.varve("job", "retry", self.store, job, code=64))
        self.await_log("Oops")
        self.assertNotIn("\x1b", self.log.read_text())
        self.assertNotIn(".varve", self.varve("verify", self.store))

    def test_a_lost_worker_gives_its_job_back_and_cannot_end_the_next_run(self):
        job = self.add("--max-attempts", "1")
        first = Peer(self, 1, ["w"])
        lost = first.receive()
        first.socket.close()
        second = Peer(self, 1, ["w"])
        run = second.receive()
        self.assertEqual((run["job_id"], run["attempt"]), (job, 1))
        self.assertTrue(second.report("succeeded", lost, result="late")["stale"])
        self.assertIn("error", second.report("succeeded", {**run, "reservation_id": "x"}))
        # The SDK's answer when runs of its previous connection still occupy it.
        second.report("failed", run, error={"message": "executor capacity exceeded"})
        self.assertFalse(second.report("succeeded", second.receive(), result=None)["stale"])
        self.assertEqual(second.ask("result", job_id=job)["result"], None)

    def test_a_bad_frame_closes_only_its_connection(self):
        good = Peer(self)
        bodies = [b"{", b"[]", b"\xff", b"[" * 5000, b'{"version":2,"type":"x","request_id":"r"}',
                  b'{"version":1,"type":"x"}']
        for data in [b"\0\0\0\0", struct.pack(">I", 2**20 + 1),
                     *(struct.pack(">I", len(body)) + body for body in bodies)]:
            bad = Peer(self)
            bad.socket.sendall(data)
            self.assertIsNone(bad.receive())
        self.assertEqual(Peer(self, hello=False).ask("counts")["error"]["code"], "handshake")
        for code, kind, fields in [
                ("unknown_type", "dance", {}), ("job_id", "status", {"job_id": 7}),
                ("not_found", "cancel", {"job_id": "1" * 32}),
                ("invalid_tasks", "register_tasks", {"tasks": ["w"]}),
                ("invalid_definition", "enqueue", {"task": "w", "args": [1]}),
                ("invalid_definition", "enqueue", {"task": "w", "args": {"n": 2**70}}),
                ("invalid_options", "enqueue", {"task": "w", "options": 5}),
                ("capacity", "enqueue", {"task": "w", "args": {"text": "x" * 900_000}}),
                ("invalid_schedule", "schedule", {"task": "w", "every": {"weeks": 1}}),
                ("invalid_schedule", "schedule", {"task": "w", "cron": "daily"})]:
            self.assertEqual(good.ask(kind, **fields)["error"]["code"], code, fields)
        self.assertEqual(self.lines("cat"), [])

    def test_a_peer_that_does_not_read_delays_nobody_and_loses_no_reply(self):
        slow = Peer(self)
        job = slow.ask("enqueue", task="w", args={"text": "x" * 200_000})["job_id"]
        for _ in range(20):
            slow.send("status", job_id=job, full=True)
        self.add()
        self.assertEqual([slow.receive()["job_id"] for _ in range(20)], [job] * 20)

    def test_the_socket_is_private_and_replaces_only_a_stale_one(self):
        self.assertEqual(stat.S_IMODE(os.stat(self.socket).st_mode), 0o600)
        copy = str(self.directory / "copy")
        shutil.copytree(self.store, copy)
        self.assertIn("listens", self.varve("job", "serve", copy, "--socket", self.socket, code=73))
        self.varve("job", "serve", copy, "--socket", str(self.log), code=73)
        self.varve("job", "serve", copy, "--socket", copy + "/epochs/s", code=64)
        # The copy names the original's socket, but its jobs must not go there.
        with subprocess.Popen([VARVE, "append", copy], stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            until(lambda: "lock" in self.varve("verify", copy))
            self.varve("job", "add", copy, "--worker", "w", code=75)
        self.server.kill()
        self.server.wait()
        self.add()
        self.server = self.serve("--socket-mode", "660", "--drain", "0")
        self.assertEqual(stat.S_IMODE(os.stat(self.socket).st_mode), 0o660)
        worker = Peer(self, 1, ["w"])
        worker.receive()
        self.server.terminate()
        self.assertEqual(self.server.wait(), 0)
        self.assertFalse(os.path.exists(self.socket))
        self.assertEqual([job["state"] for job in self.lines("state")], ["retryable"])

    def test_a_torn_tail_is_salvaged_unless_that_is_refused(self):
        job = self.add()
        self.add()
        self.server.kill()
        self.server.wait()
        (segment,) = self.directory.glob("jobs/epochs/*/segments/*")
        os.truncate(segment, segment.stat().st_size - 5)
        (segment.parents[3] / ".varve-end").unlink()  # as if the record was never synced
        self.varve("job", "serve", self.store, "--socket", self.socket, "--no-salvage", code=1)
        self.serve()
        self.await_log("the original is")
        self.await_log("jobs` with --backups DIR")
        self.assertEqual([one["job_id"] for one in self.lines("state")], [job])

    def stop(self):
        self.server.terminate()
        self.assertEqual(self.server.wait(PATIENCE_S), 0)

    def test_an_unread_stderr_stops_neither_the_server_nor_its_exit(self):
        def fail(jobs):
            for _ in range(jobs):
                client.ask("enqueue", task="w", options={"retries": 0})
                worker.report("failed", worker.receive(),
                              error={"message": "m" * 8000, "traceback": "t" * 8000})

        self.stop()
        self.server = self.serve(stderr=subprocess.PIPE)
        client, worker = Peer(self), Peer(self, 1, ["w"])
        fail(90)
        self.assertRegex(next(line for line in self.server.stderr if "dropped" in line),
                         r"dropped \d+ messages because stderr was not read")
        fail(10)
        self.assertEqual(client.ask("counts")["counts"]["discarded"], 100)
        self.stop()

    def test_a_removed_socket_or_note_is_created_again(self):
        note = pathlib.Path(self.store, ".varve-socket")
        os.remove(self.socket)
        self.await_log("created again")
        self.assertEqual(stat.S_IMODE(os.stat(self.socket).st_mode), 0o600)
        note.unlink()
        until(lambda: note.exists() and note.read_text() == self.socket)
        self.add()
        other = self.directory / "other"
        other.write_text("kept")
        other.replace(self.socket)
        self.await_log("new clients cannot connect")
        self.stop()
        self.assertEqual(pathlib.Path(self.socket).read_text(), "kept")

    def test_a_relative_time_can_be_repeated_with_and_without_the_server(self):
        job = self.add("--at", "+1h")
        self.assertIn("compacts by itself", self.varve("compact", self.store, code=75))
        for _ in range(2):
            self.assertEqual(self.add("--id", job, "--at", "+1h"), job)
            self.varve("job", "add", self.store, "--worker", "w", "--id", job, "--at",
                       "2100-01-01T00:00Z", code=64)
            self.assertEqual(self.add("--id", "2" * 32, "--at", "+1h"), "2" * 32)
            self.stop()
        self.assertEqual(len(self.lines("cat")), 2)

    def test_a_result_that_the_sdk_would_refuse_is_an_error(self):
        client, worker = Peer(self), Peer(self, 1, ["w"])
        for items in (10_000, 10_001):
            job = self.add()
            result = ["text", -1, 0.5, None, {"items": [0] * items}]
            worker.report("succeeded", worker.receive(), result=result)
            self.assertEqual(client.ask("result", job_id=job)["type"],
                             "result" if items == 10_000 else "error")
            self.assertEqual(client.ask("result", job_id=job, full=True)["result"], result)

    def test_a_full_disk_is_reported_and_outlasted(self):
        disk = os.environ.get("VARVE_SMALL_DISK")
        if disk is None:
            inner = subprocess.run([pathlib.Path(__file__).parents[1] / "on-small-disk",
                                    str(1 << 20), sys.executable, "-B", __file__,
                                    self.id().removeprefix("__main__.")],
                                   capture_output=True, text=True, check=False)
            if inner.returncode == 77:
                self.skipTest(inner.stderr)
            self.assertEqual(inner.returncode, 0, inner.stderr)
            return
        self.stop()
        self.store = disk + "/jobs"
        self.varve("init", "--format", "tay", "--format-version", "2", self.store)
        self.server = self.serve()
        job = self.add("--timeout-ms", "3600000")
        ballast = pathlib.Path(disk, "ballast")
        ballast.write_bytes(bytes(shutil.disk_usage(disk).free))
        client, worker = Peer(self), Peer(self, 1, ["w"])
        worker.report("succeeded", worker.receive(), result="x" * 100_000)
        self.await_log("the disk is full")
        self.assertIn("error", client.ask("enqueue", task="w", args={"text": "x" * 100_000}))
        ballast.unlink()
        self.await_log("jobs start and end again")
        self.assertEqual(client.ask("result", job_id=job)["result"], "x" * 100_000)

    def test_the_server_exits_when_it_cannot_write(self):
        client = Peer(self)
        os.rename(self.store, self.store + ".moved")
        self.assertIsNone(client.ask("enqueue", task="w"))
        self.assertNotEqual(self.server.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    unittest.main()
