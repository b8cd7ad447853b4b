#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Follows the manual's deploy pages as root, under systemd, in a root without a network.

    deploy.py ROOT

`tests/install/platforms deploy` prepares ROOT. A loopback `varve serve` stands in for the public
servers, and the build that start.md begins with was done outside."""
import json
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "docs"))
import pages  # noqa: E402

ROOT = pathlib.Path(sys.argv[1])
PATIENCE_SECONDS = 180
ENVIRONMENT = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", "LANG=C.UTF-8", "HOME=/root",
               "DEBIAN_FRONTEND=noninteractive", "PIP_NO_INDEX=1", "PIP_FIND_LINKS=/var/wheels"]
FEED = ("curl -s 'http://127.0.0.1:8481/xrpc/app.bsky.feed.getFeedSkeleton"
        "?feed=at://did:web:example.org/app.bsky.feed.generator/rivers'")


class Machine:
    """The booted root."""

    def __enter__(self) -> Machine:
        self.nspawn = subprocess.Popen(
            ["systemd-nspawn", "--quiet", "--boot", "--private-network", "--register=no",
             "--keep-unit", "--console=passive", "--directory", ROOT])
        return self

    def __exit__(self, *_: object) -> None:
        self.nspawn.terminate()
        self.nspawn.wait()

    def init(self) -> str:
        """Waits for the root's systemd, and returns its pid."""
        while self.nspawn.poll() is None:
            if pid := subprocess.run(["pgrep", "-x", "-P", str(self.nspawn.pid), "systemd"],
                                     capture_output=True, text=True, check=False).stdout:
                return pid.strip()
            time.sleep(0.2)
        raise SystemExit("the root did not boot")

    def run(self, script: str) -> str:
        print(f"$ {script.strip()}", flush=True)
        done = subprocess.run(
            ["nsenter", "--all", "--target", self.init(), "env", "-i", *ENVIRONMENT, "timeout",
             str(PATIENCE_SECONDS), "bash", "-ec", f"cd '{pages.ROOT}'\n{script}"],
            stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            raise SystemExit(f"{done.stdout}\nexit code {done.returncode}")
        return done.stdout

    def wait_for(self, condition: str) -> None:
        self.run(f"until {condition}; do sleep 0.5; done")

    def follow(self, name: str, *results: str) -> None:
        """Saves the page's files and runs its commands, whose last blocks must print `results`."""
        last_lines: list[str] = []
        for block in pages.Page(name).blocks:
            if block.language == "ini":
                unit = re.sub(r"https://\S+west\S+", "http://localhost:8480", block.text)
                unit = re.sub(r"https://\S+", "http://127.0.0.1:8480", unit)
                (ROOT / block.lines[0].removeprefix("# /")).write_text(unit)
            elif block.language == "python" and block.tested_by == "tests/install/deploy.py":
                shop = pages.block("docs/guide/web.md", "Flask", "python")
                (ROOT / "opt/app/shop.py").write_text(re.sub(r"app = .*", block.text, shop))
            elif block.tested_by == "tests/install/deploy.py":
                last_lines += self.run(block.text).splitlines()[-1:]
        for result, line in zip(results, last_lines[-len(results):], strict=True):
            if result not in line:
                raise SystemExit(f"{name} printed {line!r}, not {result!r}")

    def start_source(self) -> None:
        self.wait_for("systemctl is-active multi-user.target 2>/dev/null")
        self.run("systemd-run varve serve /srv/source")

    def publish(self, kind: str, rkey: str) -> None:
        record = {"record": {"text": "a river"}} if kind == "create" else {}
        event = {"kind": kind, "did": "did:plc:ada", "collection": "app.bsky.feed.post",
                 "rkey": rkey, "rev": "r", **record}
        self.run(f"echo '{json.dumps(event)}' | varve append /srv/source")


def main() -> None:
    installation = pages.block("docs/guide/start.md", "The program and the library", "sh")
    with Machine() as machine:
        machine.run(installation.splitlines()[-1].removeprefix("sudo "))
        machine.run("varve init --format jss /srv/source")
        machine.publish("create", "earlier")
        machine.start_source()
        machine.follow("docs/guide/archive.md", "ok")
        machine.follow("docs/guide/feed.md", "ok", "generator/rivers")
        machine.publish("create", "first")
        machine.wait_for(f"{FEED} | grep first")
        machine.follow("docs/guide/queue.md", "Hello, Ada")
        machine.run("systemctl restart app-worker app-web; systemctl restart varve-jobs")
        machine.run("systemctl stop app-worker varve-record varve-feed")
        job = machine.run("curl -fs -X POST http://127.0.0.1:8000/greetings/Bob")
        machine.publish("delete", "first")
        machine.publish("create", "second")
    # After a reboot, the services catch up on what they missed.
    with Machine() as machine:
        machine.start_source()
        machine.wait_for(f"{FEED} | grep second | grep -v first")
        machine.wait_for(f"curl -s http://127.0.0.1:8000/greetings/{job} | grep 'Hello, Bob'")
        for store in ("/var/lib/varve/feed", "/var/lib/app/jobs"):
            machine.run(f"varve backup {store} --into /srv/backups --keep-last 7")
        machine.run("xargs rm < build/release/install_manifest.txt; ! command -v varve")


if __name__ == "__main__":
    main()
