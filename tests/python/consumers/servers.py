# SPDX-License-Identifier: MIT OR Apache-2.0
"""An S3 server on loopback, and meters for what is read of an archive."""

import contextlib
import os
import pathlib
import re
import socket
import socketserver
import subprocess
import tempfile
import threading
from unittest import mock


@contextlib.contextmanager
def s3_server(directory):
    """Serves `directory` as a bucket, sets the environment for it, and yields its address."""
    command = ["rclone", "serve", "s3", directory.parent, "--addr", "127.0.0.1:0", "--read-only"]
    with (
        tempfile.NamedTemporaryFile() as config,
        subprocess.Popen(
            [*command, "--auth-key", "reader,secret", "--config", config.name],
            stderr=subprocess.PIPE,
            text=True,
        ) as server,
    ):
        try:
            started = (re.search(r"http://127.0.0.1:\d+", line) for line in server.stderr)
            variables = {
                "AWS_ENDPOINT_URL": next(filter(None, started))[0],
                "AWS_ACCESS_KEY_ID": "reader",
                "AWS_SECRET_ACCESS_KEY": "secret",
                "AWS_REGION": "us-east-1",
            }
            threading.Thread(target=server.stderr.read, daemon=True).start()
            with mock.patch.dict(os.environ, variables):
                yield f"s3://{directory.name}/"
        finally:
            server.kill()


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        def forward(source, target, sizes):
            with contextlib.suppress(OSError):
                while data := source.recv(1 << 16):
                    sizes.append(len(data))
                    target.sendall(data)
                target.shutdown(socket.SHUT_WR)

        with socket.create_connection(("127.0.0.1", self.server.upstream)) as upstream:
            threading.Thread(target=forward, args=(self.request, upstream, []), daemon=True).start()
            forward(upstream, self.request, self.server.sizes)


@contextlib.contextmanager
def metered():
    """Yields a function that returns the bytes so far that the running S3 server has sent, and that
    processes started within this context have read from segment files."""
    with (
        tempfile.TemporaryDirectory() as scratch,
        socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay,
    ):
        log, library = pathlib.Path(scratch, "reads"), f"{scratch}/count_reads.so"
        log.touch()
        source = pathlib.Path(__file__).with_name("count_reads.c")
        build = ["cc", "-shared", "-fPIC", f'-DREADS_LOG="{log}"', source, "-o", library]
        subprocess.run(build, check=True)
        port = int(os.environ["AWS_ENDPOINT_URL"].rpartition(":")[2])
        vars(relay).update(upstream=port, sizes=[], daemon_threads=True)
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{relay.server_address[1]}"
        try:
            with mock.patch.dict(os.environ, AWS_ENDPOINT_URL=url, LD_PRELOAD=library):
                yield lambda: sum(relay.sizes) + sum(map(int, log.read_text().split()))
        finally:
            relay.shutdown()
