#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""TayHTTP and TayHTTPWorker of tay-client, on loopback and through nginx. See `run`."""
import asyncio
import collections
import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import threading
import unittest

from served import PATIENCE_S, Served, until

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))
import pages

try:
    import tay
except ImportError:
    print("skipped: tay-client is not installed")
    sys.exit(77)

GUIDE = "docs/reference/engines.md"
NGINX = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
NGINX_FRAME = """daemon off; master_process off; error_log {home}/errors; pid {home}/pid;
events {{}}
http {{
  access_log off; client_body_temp_path {home}/t1; proxy_temp_path {home}/t2;
  fastcgi_temp_path {home}/t3; uwsgi_temp_path {home}/t4; scgi_temp_path {home}/t5;
{server}
}}
"""


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


async def outcome(job):
    while await job.status() not in ("completed", "discarded", "cancelled"):
        await asyncio.sleep(0.02)
    return await job.result()


@contextlib.asynccontextmanager
async def serving(worker):
    """Fails if the worker ends by itself."""
    async with asyncio.TaskGroup() as group:
        loop = group.create_task(worker.serve_forever())
        yield
        loop.cancel()


def play(scenario):
    asyncio.run(asyncio.wait_for(scenario(), PATIENCE_S))


class Scenarios:
    """For a test that has `url`, and `credentials` as the SDK's keywords."""

    def test_the_sdk_works_as_producer_and_worker(self):
        async def scenario():
            client = tay.TayHTTP(self.url, **self.credentials)
            worker = tay.TayHTTPWorker(self.url, capacity=2, queue="mail", **self.credentials)
            add = worker.task(lambda a, b: {"sum": a + b}, name="add")
            worker.task(lambda: 1 / 0, name="divide")
            worker.task(lambda: 2**70, name="huge")
            hangs, stopped = asyncio.Event(), asyncio.Event()

            @worker.task(name="hang")
            async def hang():
                hangs.set()
                try:
                    await asyncio.Event().wait()
                finally:
                    stopped.set()

            async with serving(worker):
                jobs = [await add.enqueue(n, 0.5, options={"queue": "mail"}) for n in range(20)]
                self.assertEqual([await outcome(job) for job in jobs],
                                 [{"sum": n + 0.5} for n in range(20)])
                self.assertEqual(jobs[0].durability, "persistent")
                running = await client.enqueue("hang", queue="mail")
                await hangs.wait()
                self.assertEqual(await running.cancel(), "cancelled")
                await stopped.wait()
                for task, text in (("divide", "ZeroDivisionError"), ("huge", "64 bits"),
                                   *[("hang", "timeout")] * 3):  # more than there are slots
                    timeout = 0.2 if task == "hang" else 30
                    with self.assertRaisesRegex(tay.RemoteTaskError, text):
                        await outcome(await client.enqueue(task, queue="mail", timeout=timeout))
                later, again = [await client.enqueue("add", delay=3600, submission_id="once")
                                for _ in range(2)]
                self.assertEqual(again.id, later.id)
                for code, refused in (
                        ("result_not_ready", later.result),
                        ("invalid_options", lambda: client.enqueue("add", priority=1)),
                        ("capacity", lambda: client.enqueue("add", {"text": "x" * 2**19}))):
                    with self.assertRaises(tay.ServerError) as raised:
                        await refused()
                    self.assertEqual(raised.exception.code, code)

        play(scenario)

    def test_a_worker_outlives_restarts_and_kills_of_the_server(self):
        def nap(number):
            runs[number] += 1
            released.wait(PATIENCE_S)
            return number

        def stop_in_order():
            self.server.terminate()
            until(lambda: self.log.read_text().count("waiting for") > waits)
            released.set()
            self.assertEqual(self.server.wait(PATIENCE_S), 0)

        def kill():
            self.server.kill()
            self.server.wait()
            released.set()

        async def scenario():
            nonlocal waits
            asyncio.get_running_loop().set_exception_handler(lambda *_: None)  # lost reports
            worker = tay.TayHTTPWorker(self.url, **self.credentials)
            task = worker.task(nap, name="nap")
            async with serving(worker):
                for number, stop in enumerate([stop_in_order, kill] * 3):
                    released.clear()
                    waits = self.log.read_text().count("waiting for")
                    job = await task.enqueue(number)
                    await asyncio.to_thread(until, lambda number=number: runs[number])
                    await asyncio.to_thread(stop)
                    with self.assertRaises(tay.ConnectionLost):
                        await job.status()
                    self.server = await asyncio.to_thread(self.serve)
                    self.assertEqual(await outcome(job), number)

        runs, released, waits = collections.Counter(), threading.Event(), 0
        play(scenario)
        self.assertEqual([runs[number] for number in range(6)], [1, 2] * 3)


class OnLoopback(Scenarios, Served):
    def setUp(self):
        self.address = f"127.0.0.1:{free_port()}"
        self.url, self.credentials = f"http://{self.address}", {}
        super().setUp()

    def serve(self):
        return super().serve("--http", self.address)

    def test_the_example_of_the_manual(self):
        program = pages.block(GUIDE, "Use HTTP", "python").replace("127.0.0.1:8080", self.address)
        output = subprocess.check_output([sys.executable, "-c", program], timeout=PATIENCE_S)
        self.assertEqual(output, b"42\n")

    def test_only_a_silent_worker_loses_its_session(self):
        async def scenario():
            silent, idle = (tay.TayHTTPWorker(self.url, runtime_id=name)
                            for name in ("silent", "idle"))
            silent.task(lambda: "silent", name="name")
            idle.task(lambda: "idle", name="name")
            await silent.register()
            job = await idle.enqueue("name", timeout=5)  # with one attempt
            async with serving(idle):
                await asyncio.sleep(55)
                self.assertEqual(await job.status(), "executing")
                self.assertEqual(await outcome(job), "idle")

        play(scenario)
        self.await_log("the HTTP worker silent")
        self.assertNotIn("the HTTP worker idle", self.log.read_text())


@unittest.skipUnless(NGINX, "nginx is not installed")
class ThroughNginx(Scenarios, Served):
    def setUp(self):
        super().setUp()
        for name, authority in (("ca", None), ("server", "ca"), ("worker", "ca"), ("other", None),
                                ("stranger", "other")):
            self.certify(name, authority)
        port = free_port()
        server = (pages.block(GUIDE, "Reach it from other machines", "nginx")
                  .replace("8443", f"127.0.0.1:{port}")
                  .replace("/etc/varve/tls", str(self.directory))
                  .replace("/run/app", str(self.directory)))
        configuration = self.directory / "nginx.conf"
        configuration.write_text(NGINX_FRAME.format(home=self.directory, server=server))
        self.start(NGINX, "-p", self.directory, "-c", configuration, "-e", "stderr")
        until(lambda: accepts(port))
        self.url, self.credentials = f"https://127.0.0.1:{port}", self.credentials_of("worker")

    def serve(self):
        return super().serve("--http", self.directory / "http.sock")

    def certify(self, name, authority):
        issued = ["-CA", f"{authority}.pem", "-CAkey", f"{authority}.key", "-addext",
                  "basicConstraints=CA:false", "-addext", "subjectAltName=IP:127.0.0.1"]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-keyout",
                        f"{name}.key", "-out", f"{name}.pem",
                        *(issued if authority else ["-addext", "keyUsage=keyCertSign"])],
                       cwd=self.directory, check=True, capture_output=True)

    def credentials_of(self, name):
        return {"tls_ca_file": self.directory / "ca.pem",
                "tls_cert_file": self.directory / f"{name}.pem",
                "tls_key_file": self.directory / f"{name}.key"}

    def test_strangers_and_web_pages_can_do_nothing(self):
        def post(*options):
            return subprocess.run(
                ["curl", "--silent", "--noproxy", "*", "--cacert", "ca.pem", "--output", os.devnull,
                 "--write-out", "%{http_code}", "--json", '{"task":"add"}', *options,
                 f"{self.url}/jobs"],
                cwd=self.directory, capture_output=True, text=True, check=False).stdout

        worker = ("--cert", "worker.pem", "--key", "worker.key")
        self.assertEqual(post(), "400")
        self.assertEqual(post("--cert", "stranger.pem", "--key", "stranger.key"), "400")
        self.assertEqual(post(*worker, "--header", "Origin: https://site.example"), "403")
        self.assertEqual(self.lines("state"), [])
        self.assertEqual(post(*worker), "201")


if __name__ == "__main__":
    unittest.main()
