#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve record --history-from accounts` against mock servers on loopback.

"small" lists 2,000 accounts on 20 hosts. Every answer takes 100 ms, also the directory's. The limit
is the time that the same requests need at the allowed number per host, if nothing else takes time.
"large" measures the peak memory for one account, at two sizes.
"""
import importlib
import json
import pathlib
import subprocess
import sys
import time
from typing import Any

from measure import VARVE, Report, options, scratch_directory

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests" / "accounts"))
mock_network = importlib.import_module("mock_network")
mock_stream = importlib.import_module("mock_stream")

NOTE = "org.example.note"
ACCOUNTS, HOSTS, RECORDS_PER_ACCOUNT = 2000, 20, 5
LATENCY_S = 0.1
REQUESTS_PER_HOST, REQUESTS_PER_DIRECTORY = 3, 12


def note(number: int) -> dict[str, str]:
    return {"$type": NOTE, "text": f"This is note {number}. " * 6}


def record(network: Any, expected_rows: int) -> tuple[float, float]:
    """The seconds and the peak MiB of one whole run."""
    stream = mock_stream.Stream(network)
    with scratch_directory() as directory:
        run = subprocess.run(
            ["/usr/bin/time", "-f", "%e %M", VARVE, "record", "--json", "--catch-up",
             "--collection", NOTE, "--history-from", "accounts", *network.options(), stream.url,
             f"{directory}/archive"], capture_output=True, text=True, check=True)
    stream.close()
    assert json.loads(run.stdout)["recorded"] == expected_rows, run.stderr
    seconds, peak_kib = run.stderr.split()[-2:]
    return float(seconds), int(peak_kib) / 1024


def small_accounts(report: Report) -> None:
    with mock_network.Network() as network:
        servers = [network.add_server() for _ in range(HOSTS)]
        for number in range(ACCOUNTS):
            account = network.add_account(servers[number % HOSTS])
            for key in range(RECORDS_PER_ACCOUNT):
                account.put(NOTE, f"k{key}", note(key))
        for service in (network.directory, network.relay, *servers):
            service.hook = lambda _: time.sleep(LATENCY_S)
        seconds, _ = record(network, ACCOUNTS * RECORDS_PER_ACCOUNT)
        assert max(server.most_active for server in servers) <= REQUESTS_PER_HOST
        limit_s = LATENCY_S * max(len(network.directory.requests) / REQUESTS_PER_DIRECTORY,
                                  len(servers[0].requests) / REQUESTS_PER_HOST)
    report.note(f"{ACCOUNTS:,} small accounts", seconds, "s")
    report.note(f"{ACCOUNTS:,} small accounts, against the limit", seconds / limit_s, "times")


def large_account(report: Report, records: int) -> None:
    def generate_page(request: Any) -> Any:
        if request.method != "repo.listRecords":
            return None
        first = int(request.query.get("cursor", 0))
        end = min(records, first + int(request.query["limit"]))
        page = [mock_network.listed_record(request.query["repo"], NOTE, f"{key:013}", note(key))
                for key in range(first, end)]
        return mock_network.Answer({"records": page, "cursor": str(end) if page else None})

    with mock_network.Network() as network:
        server = network.add_server()
        server.hook = generate_page
        network.add_account(server).put(NOTE, "known to the relay", {})
        _, peak_mib = record(network, records)
    report.note(f"large account of {records:,} records, peak memory", peak_mib, "MiB")


def main() -> None:
    parser = options(__doc__)
    parser.add_argument("--records", type=int, nargs="+", default=[100_000, 1_000_000])
    arguments = parser.parse_args()
    report = Report("accounts")
    if arguments.only in "small":
        small_accounts(report)
    if arguments.only in "large":
        for records in arguments.records:
            large_account(report, records)
    report.write(arguments.json)


if __name__ == "__main__":
    main()
