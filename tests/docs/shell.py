# SPDX-License-Identifier: MIT OR Apache-2.0
"""The shell in which the commands of one page run. It reaches no host but loopback."""
import contextlib
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import time

from stream import Stream

TIMEOUT_S = 120
DEFAULT_ADDRESS = "127.0.0.1:8480"
ADDRESS = re.compile(r"127\.0\.0\.1:848\d\b")
EXAMPLE_HOST = re.compile(r"\b(http|ws)s://[\w-]+\.example\.org")
OTHER_HOST = re.compile(r"\b(?:https?|wss?)://(?!127\.0\.0\.1\b|localhost\b|\$|\{)[^\s/'\"]+")


class Failure(Exception):
    pass


def is_complete(command):
    """Whether bash needs no further line: no open quote, loop or here-document."""
    if command.endswith("\\"):
        return False
    parsed = subprocess.run(["bash", "-n"], input=command, text=True, capture_output=True)
    return parsed.returncode == 0 and not parsed.stderr


def in_background(command):
    return bool(re.search(r"(?<!&)&\s*(#.*)?$", command))


def wait_until(condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def accepts(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


class Shell:
    def __init__(self, home, sample, environment):
        self.home, self.sample = home, sample
        self.directory = home / "work"
        shutil.copytree(sample, self.directory)
        self.addresses = {}  # as the page writes it: as it is here
        self.commands = 0
        self.environment, self.stream = environment, None
        self.process = subprocess.Popen(
            ["bash", "--norc"], cwd=self.directory, env=environment, text=True, bufsize=1,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            start_new_session=True)

    def close(self):
        """Ends the shell's own process group, with whatever the page left running."""
        with contextlib.suppress(Failure):
            self._execute("kill $(jobs -p); wait", 15)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        with contextlib.suppress(BrokenPipeError):
            self.process.communicate()
        if self.stream:
            self.stream.close()

    def localized(self, text):
        """The text with the page's addresses replaced by those of this run."""
        text = EXAMPLE_HOST.sub(self._example_server, text)
        if other := OTHER_HOST.search(text):
            raise Failure(f"{other[0]} is not on loopback")
        return ADDRESS.sub(lambda address: self._local(address[0]), text)

    def run(self, command, ready=lambda lines: True):
        """The exit code and the printed lines; in the background, those printed once `ready`."""
        if "--listen" not in command:
            command = re.sub(r"\bvarve serve\b", rf"\g<0> --listen {DEFAULT_ADDRESS}", command)
        command = self.localized(command)
        code, log = self._execute(command, TIMEOUT_S)
        if in_background(command):
            listen = re.search(r"--listen[ =](127\.0\.0\.1:\d+)", command)
            job = int(self._execute("echo $!", TIMEOUT_S)[1].read_text())

            def started():
                return (not listen or accepts(listen[1])) and ready(self._printed(log))

            wait_until(lambda: started() or not os.path.exists(f"/proc/{job}"))
            if not os.path.exists(f"/proc/{job}"):
                code = self._execute(f"wait {job}", TIMEOUT_S)[0]
        return code, self._printed(log)

    def _local(self, address):
        while address not in self.addresses:
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", 0))
                free = f"127.0.0.1:{probe.getsockname()[1]}"
            if free not in self.addresses.values():
                self.addresses[address] = free
        return self.addresses[address]

    def _example_server(self, match):
        host = match[0].partition("://")[2]
        if host not in self.addresses:
            archive = self.home / "network"
            if not self.stream:
                shutil.copytree(self.sample / "archive", archive)
                self.stream = Stream(archive, self.environment)
            address = self._local(host)
            # In a subshell, so that it takes no job number from the page's own jobs.
            self._execute(f"(varve serve --listen {address} '{archive}' &)", TIMEOUT_S)
            if not wait_until(lambda: accepts(address)):
                raise Failure(f"the server for {host} did not start")
        return f"{match[1]}://{self.addresses[host]}"

    def _printed(self, log):
        text = log.read_text(encoding="utf-8", errors="replace")
        for shown, local in self.addresses.items():
            if not ADDRESS.fullmatch(shown):
                text = re.sub(rf"\b(http|ws)://{re.escape(local)}", rf"\1s://{shown}", text)
            text = text.replace(local, shown)
        text = text.replace(f"{self.directory}/", "")
        return text.removesuffix("\n").split("\n") if text else []

    def _execute(self, command, timeout_s):
        self.commands += 1
        script, log = (self.home / f"{self.commands}.{ending}" for ending in ("sh", "log"))
        script.write_text(command + "\n", encoding="utf-8")
        try:
            self.process.stdin.write(f". '{script}' >'{log}' 2>&1 </dev/null; echo $?\n")
        except BrokenPipeError as error:
            raise Failure("the shell has ended") from error
        if not select.select([self.process.stdout], [], [], timeout_s)[0]:
            raise Failure(f"no result after {timeout_s} s")
        answer = self.process.stdout.readline()
        if not answer:
            raise Failure("the command ended the shell")
        return int(answer), log
