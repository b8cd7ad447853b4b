#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""How a Dask scan scales from one single-threaded worker process to two, and their peak memory.

Runs in the Python of scripts/data-python, on the large archive of jss-find.data.
The clusters take turns.
"""

import contextlib
import json
import os
import pathlib
import re
import statistics
import time

import distributed
import varve
from measure import options


def peak_mebibytes() -> float:
    peak = re.findall(r"VmHWM:\s*(\d+)", pathlib.Path("/proc/self/status").read_text())
    return int(peak[0]) / 1024


def scan_seconds(client: distributed.Client, store: varve.Store, events: int) -> float:
    began = time.perf_counter()
    counts = client.compute(store.log().to_dask().groupby("collection").size()).result()
    seconds = time.perf_counter() - began
    if counts.sum() != events:
        raise SystemExit(f"counted {counts.sum()} of {events} events")
    return seconds


def main() -> None:
    arguments = options(__doc__).parse_args()
    rounds = arguments.rounds
    store = varve.open(pathlib.Path(os.environ["VARVE_BENCH_DATA"], "large"))
    info = store.info()
    with contextlib.ExitStack() as stack:
        clients = {}
        for name, workers in (("1 worker", 1), ("2 workers", 2)):
            cluster = distributed.LocalCluster(
                n_workers=workers,
                threads_per_worker=1,
                host="127.0.0.1",
                dashboard_address="127.0.0.1:0",
            )
            clients[name] = stack.enter_context(distributed.Client(stack.enter_context(cluster)))
        rates: dict[str, list[float]] = {name: [] for name in clients}
        for _turn in range(rounds + 1):
            for name, client in clients.items():
                rates[name].append(info["bytes"] / scan_seconds(client, store, info["records"]))
        peak = max(max(client.run(peak_mebibytes).values()) for client in clients.values())

    medians = {name: statistics.median(values[1:]) for name, values in rates.items()}
    contenders = [
        {
            "contender": name,
            "role": "peer" if name == "1 worker" else "ours",
            "median_per_s": medians[name],
            "least_per_s": min(values[1:]),  # the first round warms up
            "most_per_s": max(values[1:]),
        }
        for name, values in rates.items()
    ]
    work = f"Dask counts {info['records']:,} events ({info['bytes'] / 1e9:.2f} GB) by collection"
    measurement = {"name": work, "unit": "bytes", "work": info["bytes"], "contenders": contenders}
    result = {
        "schema": "varve.bench/1",
        "bench": "cluster",
        "rounds": rounds,
        "measurements": [measurement | {"timing": "wall"}],
        "notes": [{"name": "peak memory of a worker", "value": peak, "unit": "MiB"}],
    }
    if arguments.json:
        arguments.json.write_text(json.dumps(result) + "\n")
    speedup = medians["2 workers"] / medians["1 worker"]
    print(f"{work}.\n\none worker: {medians['1 worker'] / 1e6:.0f} MB/s")
    print(f"speedup with two workers: {speedup:.2f}\npeak memory of a worker: {peak:.0f} MiB")


if __name__ == "__main__":
    main()
