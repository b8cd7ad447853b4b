# SPDX-License-Identifier: MIT OR Apache-2.0
"""An S3 server on loopback."""

import contextlib
import os
import re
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
