# SPDX-License-Identifier: MIT OR Apache-2.0
"""The reference of metrics, from what the services answer on loopback."""
import contextlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Iterator

import pages

ANY_PORT = "127.0.0.1:0"
METRIC = re.compile(r"^# HELP (\S+) (.*)\n# TYPE \1 (\w+)$", re.M)
HISTOGRAM = "varve_http_handling_seconds"
HEAD = f"""Each service answers at `/metrics` in the text format of Prometheus. `serve` does so on
its own address; the others need `--metrics ADDR:PORT`. A name that ends in `_total` is a
counter, which starts at 0 with each process. `{HISTOGRAM}` is a histogram, and the
others are gauges. The guides have alerts for [a recorder](../guide/archive.md#monitoring) and for
[a job queue](../guide/queue.md#monitoring)."""


@contextlib.contextmanager
def service(command: list[str], directory: str, ready: str) -> Iterator[str]:
    """Runs a service, and yields its address once it has printed that and `ready`."""
    with subprocess.Popen(command, cwd=directory, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, env={}) as process:
        try:
            printed = ""
            for line in process.stdout or ():
                printed += line
                if ready in printed and (address := re.search(r"at (http://[\d.:]+)", printed)):
                    yield address[1]
                    return
            sys.exit(f"{command} did not start: {printed}")
        finally:
            process.kill()


def metrics(address: str) -> list[tuple[str, str, str]]:
    """A service adds metrics as it starts, so this waits until it is healthy and adds no more."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    before = None
    for _ in range(300):
        with (contextlib.suppress(urllib.error.HTTPError), direct.open(f"{address}/healthz"),
              direct.open(f"{address}/metrics") as answer):
            found = METRIC.findall(answer.read().decode())
            if found == before:
                return found
            before = found
        time.sleep(0.3)
    sys.exit(f"{address} did not become healthy")


def table(found: list[tuple[str, str, str]]) -> str:
    """Metrics with the same meaning, such as those of the two streams, share a row."""
    names: dict[str, list[str]] = {}
    for name, text, kind in found:
        if kind != ("counter" if name.endswith("_total") else
                    "histogram" if name == HISTOGRAM else "gauge"):
            sys.exit(f"{name} is a {kind}, which contradicts the head of the page")
        if re.fullmatch(rf"Jobs that are {name.removeprefix('varve_jobs_')}\.", text):
            text = "Jobs in that state."
        names.setdefault(text, []).append(f"`{name}`")
    return pages.table(["metric", "meaning"],
                       [(", ".join(same), text) for text, same in names.items()])


def page(varve: str) -> Iterator[str]:
    yield from ("# Metrics", HEAD)
    with tempfile.TemporaryDirectory() as scratch, contextlib.ExitStack() as stack:
        def start(words: str, ready: str) -> str:
            return stack.enter_context(service([varve, *words.split()], scratch, ready))

        for words in ("--format jss archive", "--format tay --format-version 2 jobs"):
            subprocess.run([varve, "init", *words.split()], cwd=scratch, check=True,
                           capture_output=True)
        server = start(f"serve archive --listen {ANY_PORT}", "serving")
        found = {title: metrics(address) for title, address in {
            "feed": start(f"feed {server} --table posts -o f.db --metrics {ANY_PORT}", "connected"),
            "record": start(f"record {server} feed --metrics {ANY_PORT}", "connected"),
            "serve": server,
            "job serve": start(f"job serve jobs --socket sock --metrics {ANY_PORT}", "serving"),
        }.items()}
    common = [one for one in found["serve"] if all(one in other for other in found.values())]
    yield from ("## Every service", table(common))
    parts = [*common, *found["record"]]
    yield from ("## feed", "It also has the metrics of `record`.",
                table([one for one in found.pop("feed") if one not in parts]))
    for title, own in found.items():
        yield from (f"## {title}", table([one for one in own if one not in common]))
