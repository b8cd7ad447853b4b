# SPDX-License-Identifier: MIT OR Apache-2.0
"""The shell in which the commands of one page run. It reaches no host but loopback."""
import re
import shutil
import socket
import subprocess
import time

from stream import Stream
from terminal import Failure, Session, Terminal, process_state

TIMEOUT_S = 120
DEFAULT_ADDRESS = "127.0.0.1:8480"
ADDRESS = re.compile(r"127\.0\.0\.1:848\d\b")
EXAMPLE_HOST = re.compile(r"\b(http|ws)s://[\w-]+\.example\.org")
OTHER_HOST = re.compile(r"\b(?:https?|wss?)://(?!127\.0\.0\.1\b|localhost\b|\$|\{)[^\s/'\"]+")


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
        self.environment, self.stream = environment, None
        self.session = Session(self.directory, environment)
        self.job_terminals = []

    def close(self):
        """Ends the shell, with whatever the page left running."""
        self.session.close()
        for terminal in self.job_terminals:
            terminal.close()
        if self.stream:
            self.stream.close()

    def localized(self, text):
        """The text with the page's addresses replaced by those of this run."""
        text = EXAMPLE_HOST.sub(self._example_server, text)
        if other := OTHER_HOST.search(text):
            raise Failure(f"{other[0]} is not on loopback")
        return ADDRESS.sub(lambda address: self._local(address[0]), text)

    def run(self, command, ready=lambda lines: True, answers=()):
        """The exit code and the printed lines; in the background, those printed once `ready`."""
        if "--listen" not in command:
            command = re.sub(r"\bvarve serve\b", rf"\g<0> --listen {DEFAULT_ADDRESS}", command)
        command = self.localized(command)
        if in_background(command):
            return self._start_job(command, ready)
        code, text = self.session.run(command, TIMEOUT_S, answers)
        return code, self._printed(text)

    def _start_job(self, command, ready):
        # On the page's terminal, the job's later lines would land in the output of any command.
        terminal = Terminal()
        self.job_terminals.append(terminal)
        code, _ = self.session.run(f"{{ {command}\n}} >{terminal.path} 2>&1", TIMEOUT_S)
        job = int(self.session.run("echo $!", TIMEOUT_S)[1])
        listen = re.search(r"--listen[ =](127\.0\.0\.1:\d+)", command)

        def started():
            return (not listen or accepts(listen[1])) and ready(self._printed(terminal.text()))

        wait_until(lambda: started() or process_state(job) in (None, "T"))
        if process_state(job) == "T":
            raise Failure("the job was stopped, because it waits for input in the background")
        if process_state(job) is None:
            code, _ = self.session.run(f"wait {job}", TIMEOUT_S)
        return code, self._printed(terminal.text())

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
            self.session.run(f"(varve serve --listen {address} '{archive}' &>/dev/null &)",
                             TIMEOUT_S)
            if not wait_until(lambda: accepts(address)):
                raise Failure(f"the server for {host} did not start")
        return f"{match[1]}://{self.addresses[host]}"

    def _printed(self, text):
        for shown, local in self.addresses.items():
            if not ADDRESS.fullmatch(shown):
                text = re.sub(rf"\b(http|ws)://{re.escape(local)}", rf"\1s://{shown}", text)
            text = text.replace(local, shown)
        text = text.replace(f"{self.directory}/", "")
        return text.removesuffix("\n").split("\n") if text else []
