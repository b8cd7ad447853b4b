#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve job serve --http` with hand-written requests."""
import concurrent.futures
import http.client
import json
import os
import re
import resource
import shutil
import socket
import stat
import subprocess
import unittest

from served import PATIENCE_S, VARVE, Peer, Served, until

JSON = {"Content-Type": "application/json"}


class HttpServed(Served):
    def serve(self, *options, **streams):
        self.http = str(self.directory / "http.sock")
        return super().serve(*(options or ("--http", self.http)), **streams)

    def stop(self):
        self.server.terminate()
        self.assertEqual(self.server.wait(PATIENCE_S), 0)

    def connect(self):
        connection = http.client.HTTPConnection("localhost")
        connection.sock = socket.socket(socket.AF_UNIX)
        self.addCleanup(connection.sock.close)
        connection.sock.settimeout(PATIENCE_S)
        connection.sock.connect(self.http)
        return connection

    def request(self, method, path, body=None, headers=JSON):
        """The status and the decoded answer."""
        connection = self.connect()
        try:
            text = json.dumps(body) if isinstance(body, (dict, list)) else body
            connection.request(method, path, text, headers)
            answer = connection.getresponse()
            self.assertFalse([name for name in answer.headers if name.startswith("Access-")])
            return answer.status, json.loads(answer.read() or "null")
        finally:
            connection.close()

    def assert_refused(self, outcome, status, code):
        self.assertEqual((outcome[0], outcome[1].get("error", {}).get("code")), (status, code),
                         outcome)

    def add(self, task="add", **options):
        status, answer = self.request("POST", "/jobs", {"task": task, "options": options})
        self.assertEqual(status, 201, answer)
        return answer["job_id"]

    def job(self, job):
        return self.request("GET", f"/jobs/{job}")[1]["job"]


class Worker:
    def __init__(self, test, capacity=1, queue="default"):
        self.test, self.queue = test, queue
        status, answer = test.request("POST", "/workers", {
            "runtime_id": "test", "tasks": ["add"], "capacity": capacity, "queue": queue})
        test.assertEqual(status, 201, answer)
        self.headers = {**JSON, "Authorization": f"Bearer {answer['worker_token']}"}

    def request(self, method, path, body=None):
        return self.test.request(method, path, body, self.headers)

    def claim_once(self):
        return self.request("POST", f"/queues/{self.queue}/claim")

    def claim(self):
        return until(lambda: self.claim_once()[1])

    def report(self, kind, run, **fields):
        ids = {name: run[name] for name in ("execution_id", "reservation_id")}
        return self.request("POST", f"/workers/{kind}", {**ids, **fields})

    def begin(self):
        run = self.claim()
        self.test.assertEqual(self.report("started", run)[0], 200)
        return run


class Requests(HttpServed):
    def test_schedules_and_health(self):
        daily = {"task": "add", "args": {}, "options": {}, "cron": "0 8 * * *", "timezone": "+00",
                 "catch_up": "latest", "declaration_id": "a/b %41"}
        status, made = self.request("POST", "/schedules", daily)
        self.assertEqual((status, made["schedule_id"]), (201, "a/b %41"))
        path = "/schedules/a%2Fb%20%2541"
        self.assertEqual(self.request("GET", path)[1]["schedule"], made["schedule"])
        self.assertEqual(self.request("GET", "/schedules")[1]["schedules"], [made["schedule"]])
        self.assertTrue(self.request("DELETE", path)[1]["schedule"]["cancelled"])
        self.assert_refused(self.request("GET", "/schedules/other"), 404, "not_found")
        for wrong in {"cron": "often"}, {"priority": 1}:
            self.assert_refused(self.request("POST", "/schedules", {**daily, **wrong}), 400,
                                "invalid_schedule")
        self.assertEqual(self.request("GET", "/health"),
                         (200, {"type": "health", "state": "ready"}))

    def test_a_job_is_added_run_and_read(self):
        arguments = {"a": 1.0, "b": ["é", None, 2**64 - 1]}
        body = {"task": "add", "args": arguments, "options": {"submission_id": "s", "queue": "a/b"}}
        first, again = (self.request("POST", "/jobs", body)[1] for _ in range(2))
        job = first["job_id"]
        self.assertEqual(first["type"], "enqueued")
        self.assertEqual((again["job_id"], again["existed"]), (job, True))
        self.assert_refused(self.request("POST", "/jobs", {**body, "args": {}}), 409, "conflict")
        self.assert_refused(self.request("GET", f"/jobs/{job}/result"), 409, "result_not_ready")
        of_another_queue = self.add()
        worker = Worker(self, capacity=2, queue="a/b")
        run = worker.begin()
        self.assertEqual(json.dumps(run["args"]), json.dumps(arguments))
        result = list(range(20_000))
        replies = [worker.report("complete", run, outcome="success", result=value)[1]
                   for value in (result, "late")]
        self.assertEqual([reply["stale"] for reply in replies], [False, True])
        self.assertEqual(self.request("GET", f"/jobs/{job}/result")[1]["result"], result)
        self.assert_refused(self.request("DELETE", f"/jobs/{job}"), 409, "invalid_transition")
        self.assertEqual(self.job(of_another_queue)["state"], "available")
        self.assertEqual(self.request("DELETE", f"/jobs/{of_another_queue}")[1]["status"],
                         "cancelled")
        self.assert_refused(self.request("GET", f"/jobs/{of_another_queue}/result"), 409,
                            "task_cancelled")

    def test_a_failed_run_uses_its_attempt(self):
        worker = Worker(self)
        error = {"type": "KeyError", "message": "name"}
        for report, text in (({"outcome": "failure", "error": error}, "KeyError: name"),
                             ({"outcome": "success", "result": 2**70}, "64 bits"),
                             ({"outcome": "success", "result": "x" * 600_000}, "too large")):
            job = self.add()
            self.assertEqual(worker.report("complete", worker.begin(), **report)[0], 200)
            outcome = self.request("GET", f"/jobs/{job}/result")
            self.assert_refused(outcome, 409, "task_failed")
            self.assertIn(text, outcome[1]["error"]["message"])

    def test_wrong_requests_are_refused_and_store_nothing(self):
        registration = {"runtime_id": "test", "tasks": ["add"], "capacity": 1}
        for method, path, body, status, code in (
                ("POST", "/jobs", "{", 400, "invalid_json"),
                ("POST", "/jobs", [], 400, "invalid_json"),
                ("POST", "/jobs", None, 400, "invalid_json"),
                ("POST", "/jobs", {}, 400, "invalid_definition"),
                ("POST", "/jobs", {"task": "a", "delay": 5}, 400, "invalid_definition"),
                ("POST", "/jobs", {"task": "a", "args": {"n": 2**70}}, 400, "invalid_definition"),
                ("POST", "/jobs", {"task": "a", "options": {"x": 1}}, 400, "invalid_options"),
                ("POST", "/jobs", {"task": "a", "args": {"t": "x" * 600_000}}, 413, "capacity"),
                ("POST", "/jobs", {"task": "a", "args": {"t": "x" * 2**20}}, 413, "capacity"),
                ("GET", "/jobs", None, 405, "method_not_allowed"),
                ("DELETE", f"/jobs/{'1' * 32}/result", None, 405, "method_not_allowed"),
                ("GET", f"/jobs/{'1' * 32}", None, 404, "not_found"),
                ("GET", "/jobs/%ff", None, 400, "job_id"),
                ("GET", "/jobs/result", None, 400, "job_id"),
                ("GET", "/", None, 404, "not_found"),
                ("POST", "/workers", {**registration, "capacity": 257}, 400, "invalid_worker"),
                ("POST", "/workers", {**registration, "tasks": []}, 400, "invalid_worker"),
                ("POST", "/workers", {**registration, "tasks": [""]}, 400, "invalid_tasks"),
                ("POST", "/queues/default/claim", None, 401, "unknown_worker"),
                ("DELETE", "/workers", None, 401, "unknown_worker")):
            with self.subTest(method=method, path=path, body=str(body)[:80]):
                self.assert_refused(self.request(method, path, body), status, code)
        self.assertEqual(self.lines("state"), [])
        worker = Worker(self)
        self.assert_refused(worker.request("POST", "/queues/other/claim"), 400, "wrong_queue")
        self.assert_refused(worker.request("POST", "/workers/started", {}), 400,
                            "invalid_execution")
        run = {"execution_id": "e", "reservation_id": "r"}
        self.assert_refused(worker.report("complete", run, outcome="ok"), 400, "invalid_outcome")

    def test_a_web_page_reaches_nothing(self):
        job = self.add()
        worker = Worker(self, queue="idle")
        body = {"task": "add"}
        routes = (("POST", "/jobs", body), ("OPTIONS", "/jobs", None),
                  ("GET", f"/jobs/{job}", None), ("DELETE", f"/jobs/{job}", None),
                  ("GET", f"/jobs/{job}/result", None),
                  ("POST", "/workers", {"runtime_id": "page", "tasks": ["add"], "capacity": 1}),
                  ("POST", "/queues/idle/claim", None), ("DELETE", "/workers", None))
        for name, value, status, code in (
                ("Origin", "https://site.example", 403, "browser_request"),
                ("origin", "null", 403, "browser_request"),
                ("Origin", "http://localhost", 403, "browser_request"),
                ("Sec-Fetch-Site", "cross-site", 403, "browser_request"),
                ("Referer", "https://site.example/", 403, "browser_request"),
                ("Host", "site.example:8080", 421, "invalid_host"),
                ("Host", "127.0.0.1.site.example", 421, "invalid_host"),
                ("Host", "0.0.0.0:8080", 421, "invalid_host")):
            for route in routes:
                self.assert_refused(self.request(*route, {**worker.headers, name: value}), status,
                                    code)
        for headers in ({}, {"Content-Type": "text/plain"},
                        {"Content-Type": "text/plain; application/json"},
                        {"Content-Type": "application/x-www-form-urlencoded"}):
            for text in json.dumps(body), iter([json.dumps(body).encode()]):
                connection = self.connect()
                connection.request("POST", "/jobs", text, headers)
                self.assertEqual(connection.getresponse().status, 415)
        self.assertEqual([one["state"] for one in self.lines("state")], ["available"])
        of_node = {"Content-Type": "Application/JSON; charset=utf-8", "Sec-Fetch-Mode": "cors",
                   "Host": "[::1]:8080"}
        self.assertEqual(self.request("POST", "/jobs", body, of_node)[0], 201)


class Losses(HttpServed):
    def test_a_run_is_offered_until_it_starts(self):
        job = self.add(timeout=2)
        worker = Worker(self)
        lost = worker.claim()
        self.assertEqual(worker.claim(), lost)
        self.assertEqual(self.job(job)["state"], "executing")
        worker.report("complete", lost, outcome="success", result=None)
        self.assert_refused(worker.report("started", lost), 409, "stale_execution")
        self.assertEqual(self.request("GET", f"/jobs/{job}/result")[1]["result"], None)

    def test_a_lost_report_waits_for_the_timeout(self):
        job = self.add(timeout=1, retries=1)
        worker = Worker(self)
        first = worker.begin()
        self.assertEqual(worker.claim()["type"], "cancel_execution")
        second = worker.claim()
        self.assertEqual((second["attempt"], second["execution_id"]), (2, first["execution_id"]))
        self.assertTrue(worker.report("complete", first, outcome="success", result=1)[1]["stale"])
        worker.report("complete", second, outcome="success", result=2)
        self.assertEqual(self.request("GET", f"/jobs/{job}/result")[1]["result"], 2)

    def test_a_cancelled_run_does_not_start_or_keep_its_slot(self):
        cancelled, other = self.add(), self.add()
        worker = Worker(self)
        run = worker.claim()
        self.request("DELETE", f"/jobs/{cancelled}")
        self.assert_refused(worker.report("started", run), 409, "stale_execution")
        self.assertEqual(self.job(other)["state"], "executing")

    def test_closing_a_session_ends_its_claim_and_returns_its_jobs(self):
        job = self.add()
        worker = Worker(self)
        worker.begin()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            claims = concurrent.futures.as_completed(
                [pool.submit(worker.claim_once) for _ in range(2)])
            self.assert_refused(next(claims).result(), 409, "claim_in_progress")
            self.assertEqual(worker.request("DELETE", "/workers")[0], 204)
            self.assertEqual(next(claims).result()[0], 204)
        self.assert_refused(worker.claim_once(), 401, "unknown_worker")
        run = Worker(self).claim()
        self.assertEqual((run["job_id"], run["attempt"]), (job, 1))

    def test_a_stopping_server_takes_reports_and_then_hands_over(self):
        job = self.add()
        worker = Worker(self)
        run = worker.begin()
        old = self.server
        old.terminate()
        self.await_log("waiting for 1 running job")
        new = self.start(VARVE, "job", "serve", self.store, "--socket", self.socket, "--http",
                         self.http, stdout=subprocess.PIPE)
        self.assertEqual(worker.report("complete", run, outcome="success", result=1)[0], 200)
        self.assertEqual(old.wait(PATIENCE_S), 0)
        self.assertIn(b"serving", new.stdout.readline())
        self.assertEqual(self.job(job)["state"], "completed")
        self.assert_refused(worker.claim_once(), 401, "unknown_worker")

    def test_no_request_goes_to_the_server_of_another_store(self):
        with socket.socket(socket.AF_UNIX) as other:
            other.bind(str(self.directory / "other.sock"))
            other.listen()
            os.replace(self.directory / "other.sock", self.socket)
            for path, body in ("/jobs", {"task": "add"}), ("/queues/default/claim", None):
                self.assertRaises(http.client.RemoteDisconnected, self.request, "POST", path, body)
            with other.accept()[0] as accepted:
                self.assertEqual(accepted.recv(1), b"")


class Places(HttpServed):
    def test_the_socket_is_private_and_is_kept_in_place(self):
        self.assertEqual(stat.S_IMODE(os.stat(self.http).st_mode), 0o600)
        self.assertNotIn("warning", self.log.read_text())
        os.unlink(self.http)
        self.await_log(f"the socket {self.http} was removed")
        self.add()
        self.server.kill()
        self.server.wait()
        self.server = self.serve("--http", self.http, "--socket-mode", "660")
        self.assertEqual(stat.S_IMODE(os.stat(self.http).st_mode), 0o660)
        self.assertEqual(Peer(self).ask("counts")["type"], "counts")
        self.stop()
        self.assertFalse(os.path.exists(self.http))

    def test_both_health_routes_fail_once_the_directory_is_deleted_or_replaced(self):
        def healthz():
            connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=PATIENCE_S)
            try:
                connection.request("GET", "/healthz")
                return connection.getresponse().status
            finally:
                connection.close()

        def replace():
            os.rename(self.store, self.directory / "old")
            shutil.copytree(self.directory / "old", self.store)

        for change in replace, lambda: shutil.rmtree(self.store, ignore_errors=True):
            self.stop()
            self.server = self.serve("--http", self.http, "--metrics", "127.0.0.1:0")
            port = re.findall(r"metrics at http://127.0.0.1:(\d+)", self.log.read_text())[-1]
            until(lambda: healthz() == 200)
            self.assertEqual(self.request("GET", "/health")[0], 200)
            change()
            self.assert_refused(self.request("GET", "/health"), 503, "unavailable")
            until(lambda: healthz() == 503)

    def test_only_loopback_is_served(self):
        self.stop()
        command = ("job", "serve", self.store, "--socket", self.socket, "--http")
        for address in "0.0.0.0:0", "[::]:0":
            self.assertIn("only on loopback", self.varve(*command, address, code=64))
        self.assertIn("path of a socket", self.varve(*command, "http://127.0.0.1:0", code=64))
        self.assertIn("inside a store", self.varve(*command, f"{self.store}/http", code=64))
        self.assertIn("(--http)", self.varve(*command, str(self.log), code=74))
        server = self.start(VARVE, *command, "localhost:0", "--json", stdout=subprocess.PIPE)
        url = json.loads(server.stdout.readline())["detail"]["http"]
        self.assertRegex(url, r"^http://127\.0\.0\.1:\d+/$")

    def test_connections_and_sessions_leave_descriptors_for_the_store(self):
        self.stop()
        self.server = self.serve(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE,
                                                                       (144, 144)))
        for _ in range(8):
            Worker(self)
        self.assert_refused(self.request("POST", "/workers", {
            "runtime_id": "ninth", "tasks": ["add"], "capacity": 1}), 429, "capacity")
        self.assertRaises(http.client.RemoteDisconnected, self.request, "DELETE", "/workers")
        connections = [self.connect() for _ in range(17)]
        self.assertEqual(connections[-1].sock.recv(1), b"")


if __name__ == "__main__":
    unittest.main()
