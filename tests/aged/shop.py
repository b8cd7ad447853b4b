# SPDX-License-Identifier: MIT OR Apache-2.0
"""The application of the aged queue. As a program, it enqueues the orders that stdin lists, waits
until each job is in the order's state, and prints their ids."""

import json
import os
import sys
import time

from varve.tasks import App, current_job

DAY_S = 86_400
app = App(os.environ["AGED_JOBS"], start_server=False, timeout=120)
app.queue("bulk", concurrency=2, priority=-1)


@app.task(name="shop.greet", retries=3, backoff=10)
def greet(name):
    return f"Hello, {name}"


@app.task(name="shop.charge", at_most_once=True)
def charge(order):
    raise ValueError(f"card {order} was declined")


@app.task(name="shop.notify", retries=3, backoff=30 * DAY_S, max_backoff=30 * DAY_S)
def notify(order):
    raise ConnectionError(f"hook {order} is down")


@app.task(name="shop.report", queue="bulk")
def report(order):
    return order


@app.task(name="shop.hold")
def hold(order):
    time.sleep(DAY_S)


@app.task(name="shop.tidy", every=DAY_S)
def tidy():
    print(current_job().id, flush=True)


def main():
    orders = json.load(sys.stdin)
    handles = []
    for order in orders:
        task = globals()[order["task"].removeprefix("shop.")]
        if order["state"] in ("scheduled", "cancelled"):
            task = task.using(delay=30 * DAY_S)
        handles.append(task.enqueue(**order["args"]))
        if order["state"] == "cancelled":
            handles[-1].cancel()
    for order, handle in zip(orders, handles, strict=True):
        while handle.state() != order["state"]:
            time.sleep(0.01)
    print(json.dumps([handle.id for handle in handles]))


if __name__ == "__main__":
    main()
