# SPDX-License-Identifier: MIT OR Apache-2.0
"""The application of the FastAPI guide, with mock collectors. See `web`."""
import contextlib
import gzip
import http.server
import json
import os
import re
import shlex
import signal
import socket
import sqlite3
import sys
import threading
import time
import unittest
from unittest import mock

from application import NOTE, needs
from endurance import RESTARTS, Web
from served import PATIENCE_S, until

# isort: split
import pages

GUIDE = "docs/guide/web.md"
# No span would be sent before a restart.
TELEMETRY = """
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
trace.set_tracer_provider(provider := TracerProvider())
provider.add_span_processor(BatchSpanProcessor(
    OTLPSpanExporter(os.environ["PRICES_URL"] + "/spans"), schedule_delay_millis=600_000))
"""
WORK = """
@app.task
async def work(order: Order) -> Invoice:
    if "sentry_sdk" in globals():
        sentry_sdk.set_tag("item", order.item)
    invoice = await bill(order)
    await asyncio.to_thread(note, order.item)
    if order.item.endswith("0"):
        raise ValueError(f"declined {order.item}.")
    return invoice
@web.post("/work/{name}")
async def order_work(name: str):
    await work.aenqueue(Order(item=name))
"""
THREAD_POOL = """
import os, pathlib, time
from fastapi.concurrency import run_in_threadpool
from varve.tasks import App, current_job
app = App("jobs", timeout=120)

def upload():
    note("began")
    while not os.path.exists("gate"):
        time.sleep(0.05)
    note("ended")

@app.task(timeout=3, retries=1, backoff=0)
async def publish():
    if current_job().attempt == 1:
        await run_in_threadpool(upload)
    return pathlib.Path("notes").read_text().split()
"""


class Service(http.server.BaseHTTPRequestHandler):
    """Has the prices, and collects spans and errors."""

    protocol_version = "HTTP/1.1"  # so that the client keeps its connections

    def reply(self, body):
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.reply(b"2.50")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.headers["Content-Encoding"] == "gzip":
            body = gzip.decompress(body)
        self.server.posts.append((self.path, body))
        self.reply(b"")


@needs("fastapi", "uvicorn", "httpx", "sqlalchemy", "aiosqlite", "greenlet", "pytest", "watchfiles",
       "sentry_sdk", "opentelemetry")
class FastAPI(Web):
    def setUp(self):
        super().setUp()
        self.service = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Service))
        self.service.posts = []
        self.service.socket.listen(1024)  # with a short backlog, requests wait minutes for retries
        self.service.handle_error = lambda *_: None  # a worker is killed during a request
        threading.Thread(target=self.service.serve_forever, args=[0.05], daemon=True).start()
        self.addCleanup(self.service.shutdown)
        address = f"127.0.0.1:{self.service.server_port}"
        self.enterContext(mock.patch.dict(os.environ, no_proxy="127.0.0.1",
                                          PRICES_URL=f"http://{address}",
                                          SENTRY_DSN=f"http://key@{address}/1"))
        self.shop = pages.block(GUIDE, "FastAPI", "python")
        for before, after in (("timeout=10", "timeout=120"), ("timeout=30", "timeout=120"),
                              ('shop.db"', 'shop.db?timeout=120", pool_timeout=120'),
                              ("retries=3, ", ""), ("AsyncClient(", "AsyncClient(timeout=120, ")):
            self.assertIn(before, self.shop)
            self.shop = self.shop.replace(before, after)
        self.shop += NOTE + WORK
        self.write("shop.py", self.shop)

    def uvicorn(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.port = listener.getsockname()[1]
            self.python("-m", "uvicorn", "--fd", str(listener.fileno()), "--no-access-log",
                        "shop:web", pass_fds=[listener.fileno()])

    def test_the_commands_of_the_guide_and_a_reload(self):
        self.uvicorn()
        command = pages.block(GUIDE, "FastAPI", "sh").splitlines()[1]
        # A shell's background job ignores SIGINT, and the watcher would inherit that.
        self.addCleanup(signal.signal, signal.SIGINT,
                        signal.signal(signal.SIGINT, signal.default_int_handler))
        watcher = self.python("-m", *shlex.split(command.replace("python3", sys.executable)),
                              start_new_session=True)
        self.follow(GUIDE, "FastAPI")
        self.assertEqual(self.log.read_text().count("running the jobs"), 1)
        self.write("shop.py", self.shop.replace("* order.count", "* order.count + 1"))
        until(lambda: self.log.read_text().count("running the jobs") == 2)
        self.submit("edited")
        until(self.notes)
        self.assertEqual((self.directory / "invoice.txt").read_text(), "Please pay 3.50\n")
        watcher.send_signal(signal.SIGINT)
        watcher.wait(PATIENCE_S)

    def test_the_test_suite_of_the_application(self):
        self.write("test_shop.py", pages.block(GUIDE, "Test the application", "python") + """
from unittest import mock
import fastapi.testclient
@pytest.mark.parametrize("eager", [False, True])
def test_with_a_plain_client(eager):
    with shop.app.testing(eager=eager), fastapi.testclient.TestClient(shop.web) as web:
        for item in "tea", "rice":
            job_id = web.post("/orders", json={"item": item}).json()
            assert web.get(f"/jobs/{job_id}").json() == {"total": "2.50"}
        assert web.get("/jobs/mistyped").status_code == 404

def test_a_job_without_a_result(monkeypatch):
    with shop.app.testing(), fastapi.testclient.TestClient(shop.web) as web:
        declined = shop.work.enqueue(shop.Order(item="0"))
        assert web.get(f"/jobs/{declined.id}").status_code == 409
        monkeypatch.setattr(type(declined), "aresult", mock.Mock(side_effect=TimeoutError))
        assert web.get(f"/jobs/{declined.id}").status_code == 202
""")
        self.assertIn("4 passed", self.script("-m", "pytest", "-p", "no:cacheprovider"))
        self.assertFalse(os.path.exists("jobs"))

    def test_each_job_runs_once_and_is_reported_through_restarts_of_the_unit(self):
        from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import (
            ExportTraceServiceRequest,
        )

        self.serve("--create")
        self.uvicorn()
        self.request("GET", "/openapi.json")
        self.write("shop.py",
                   self.shop + pages.block(GUIDE, "Errors and traces", "python") + TELEMETRY)
        (options,) = re.findall(r"ExecStart=.* -m varve.tasks shop (.*)",
                                pages.Page("docs/guide/queue.md").text)
        worker = self.worker(*options.split())
        with self.traffic("restarts", True):
            for _ in range(RESTARTS):
                self.progress()
                self.stop(worker)
                worker = self.worker(*options.split())
            self.progress()
        self.stop(worker)
        names = set(self.notes())
        declined = {name for name in names if name.endswith("0")}
        spans = [span.span_id for path, body in self.service.posts if path == "/spans"
                 for resource in ExportTraceServiceRequest.FromString(body).resource_spans
                 for scope in resource.scope_spans for span in scope.spans
                 if span.name == "shop.work"]
        self.assertEqual((len(spans), len(set(spans))), (len(names), len(names)))
        events = [json.loads(line) for path, body in self.service.posts if "envelope" in path
                  for line in body.splitlines() if line]
        self.assertCountEqual([(event["tags"]["item"], event["exception"]["values"][-1]["value"])
                               for event in events if "exception" in event],
                              [(name, f"declined {name}.") for name in declined])
        with contextlib.closing(sqlite3.connect("shop.db")) as database:
            self.assertCountEqual([item for item, in database.execute("select item from invoices")],
                                  names - declined)

    def test_a_retry_waits_for_a_call_in_the_frameworks_threads(self):
        shop = self.load(NOTE + THREAD_POOL)
        self.worker("--async-jobs", "5")
        handle = shop.publish.enqueue()
        until(lambda: handle.info().error)
        time.sleep(1)  # in which a retry would start
        self.assertEqual(self.notes(), {"began": 1})
        self.write("gate", "")
        self.assertEqual(handle.result(PATIENCE_S), ["began", "ended"])

    def test_restarts_and_kills(self):
        self.uvicorn()
        self.endure()


if __name__ == "__main__":
    unittest.main()
