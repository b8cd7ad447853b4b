# SPDX-License-Identifier: MIT OR Apache-2.0
"""A web application that leaves its slow work to a job queue."""

import flask
from varve.tasks import App

app = App("/data/jobs", start_server=False)
web = flask.Flask(__name__)


@app.task(retries=3, backoff=10)
def greet(name: str) -> str:
    return f"Hello, {name}"


@web.post("/greetings/<name>")
def order(name: str) -> tuple[str, int]:
    return greet.enqueue(name).id, 202


@web.get("/greetings/<job_id>")
def fetch(job_id: str) -> str:
    return str(app.job(job_id).result(timeout=10))


@web.get("/healthz")
def health() -> str:
    return "ok"
