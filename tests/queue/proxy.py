# SPDX-License-Identifier: MIT OR Apache-2.0
"""The certificates, the nginx and the App of docs/guide/queue.md, with a test's addresses."""
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "docs"))
import pages

GUIDE, GUIDE_HOST, GUIDE_PORT = "docs/guide/queue.md", "jobs.example.org", "9483"
SYSTEM_PATH = os.environ["PATH"] + ":/usr/sbin"
NGINX = shutil.which("nginx", path=SYSTEM_PATH)
MODULE = pathlib.Path("/usr/lib/nginx/modules/ngx_stream_module.so")
# One process, which a signal can stop, and which needs no other user.
PREAMBLE = f"""load_module {MODULE};
daemon off; master_process off; pid nginx.pid; error_log nginx.log info;
events {{}}
"""


def loads_module() -> bool:
    """An nginx refuses the module of another build, and has the option -e only from 1.19.5 on."""
    with tempfile.TemporaryDirectory() as home:
        pathlib.Path(home, "nginx.conf").write_text(PREAMBLE + "stream {}\n")
        command = [str(NGINX), "-t", "-p", home, "-e", "nginx.log", "-c", f"{home}/nginx.conf"]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


MISSING = None if NGINX and loads_module() else "needs nginx with its libnginx-mod-stream"


def create_certificates(directory: pathlib.Path, host: str) -> None:
    directory.mkdir(exist_ok=True)
    script = pages.block(GUIDE, "Certificates", "sh").replace(f"DNS:{GUIDE_HOST}", f"IP:{host}")
    subprocess.run(["sh", "-ec", script], cwd=directory, check=True, capture_output=True)


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


class Proxy:
    """Keeps its files in `home`, and runs nginx behind the words `prefix`."""

    def __init__(self, home: pathlib.Path, server_socket: str, host: str = "127.0.0.1",
                 prefix: tuple[str, ...] = ()) -> None:
        self.home, self.host, self.port, self._prefix = home, host, free_port(), prefix
        self.url = f"tls://{host}:{self.port}"
        create_certificates(home, host)
        (home / "nginx.conf").write_text(PREAMBLE + (
            pages.block(GUIDE, "The server's machine", "nginx")
            .replace(GUIDE_PORT, f"{host}:{self.port}").replace("/etc/varve/tls", str(home))
            .replace("/run/app/jobs.sock", server_socket)))
        self.start()

    def app(self, *options: str) -> str:
        """The statement that makes the App, for a program that runs in `home`."""
        statement: str = pages.block(GUIDE, "The other machine", "python").strip()
        statement = statement.replace(f"tls://{GUIDE_HOST}:{GUIDE_PORT}", self.url)
        return ", ".join([statement.removesuffix(")"), *options]) + ")\n"

    def start(self) -> None:
        (written := self.home / "nginx.pid").unlink(missing_ok=True)
        self._process = subprocess.Popen([*self._prefix, str(NGINX), "-p", self.home, "-e",
                                          "nginx.log", "-c", self.home / "nginx.conf"])
        while not written.exists():  # it listens by then
            assert self._process.poll() is None, (self.home / "nginx.log").read_text()
            time.sleep(0.01)

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()

    def stall(self) -> None:
        """Every connection stays open, and carries nothing."""
        self._process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._process.send_signal(signal.SIGCONT)
