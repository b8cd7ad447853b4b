# SPDX-License-Identifier: MIT OR Apache-2.0
"""The tasks of jobs.js. With JOBS_URL, the worker reaches its server as from another machine."""
import os
import pathlib
import time

from varve.tasks import App, GiveUp, RetryLater, current_job

if url := os.environ.get("JOBS_URL"):
    app = App(url, ca_file="ca.pem", cert_file="worker.pem", key_file="worker.key")
else:
    app = App("jobs")


def is_released():
    return pathlib.Path(current_job().id).exists()


@app.task(retries=2)
def echo(**values):
    return 2.0


@app.task(retries=2)
def give_up():
    raise GiveUp("card declined")


@app.task(retries=2, backoff=3600)
def fail():
    if not is_released():
        raise ValueError("the printer is empty")


@app.task(retries=2)
def postpone():
    if not is_released():
        raise RetryLater(600)


@app.task(retries=2)
def hang():
    while not is_released():
        time.sleep(0.05)
