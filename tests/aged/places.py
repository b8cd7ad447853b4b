# SPDX-License-Identifier: MIT OR Apache-2.0
"""The places in which a store can be. Each turns a copy of an aged store into a `Spot`."""

import contextlib
import copy
import dataclasses
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest.mock

import aged_stores
from lives import TODAY
from programs import HERE, Absent, Service, serving
from recording import self_signed

MOUNTS = "VARVE_AGED_MOUNTS"


@dataclasses.dataclass
class Spot:
    """`path` is what a user names, a path or an address, and `model` what it must contain.
    `store` is the copy that it came from. `stack` ends what was started for it."""

    place: str
    store: aged_stores.Aged
    stack: contextlib.ExitStack
    path: str
    model: object
    explorer: str = ""

    @property
    def kind(self):
        return self.model.kind

    def files(self):
        """Differs if anything has changed the store or its backups."""
        return {str(path): (status.st_size, status.st_mtime_ns, status.st_mode)
                for path in self.store.home.rglob("*")
                if (status := path.lstat()) and not path.is_dir()}


def closed(spot):
    pass


def running(spot):
    spot.stack.enter_context(spot.store.running())
    spot.model.observe(spot.path)


def read_only(spot):
    if MOUNTS not in os.environ:
        raise Absent("read-only mounts need root and a mount namespace")
    subprocess.run(["mount", "--bind", "-o", "ro", spot.store.home, spot.store.home], check=True)
    spot.stack.callback(subprocess.run, ["umount", "-l", spot.store.home], check=True)


def backup(spot):
    path, spot.model = spot.store.last_night()
    spot.path = str(path)


def keep_events(spot, wanted):
    if spot.kind == "recording":
        spot.model = copy.copy(spot.model)
        spot.model.events = [event for event in spot.model.events
                             if wanted(spot.model.day_of[event["seq"]])]


def served(spot):
    """Behind `varve serve`, which offers an archive's sealed segments."""
    spot.path = spot.stack.enter_context(serving(spot.path)) + "/"
    keep_events(spot, lambda day: day < TODAY)


def rclone(spot, protocol, *options):
    if not shutil.which("rclone"):
        raise Absent("rclone is not installed")
    server = spot.stack.enter_context(Service(
        "rclone", "serve", protocol, spot.store.home.parent, "--addr", "127.0.0.1:0", "--config",
        os.devnull, *options))
    return server.wait_for(r"https?://127\.0\.0\.1:\d+")[0]


def set_variables(spot, **variables):
    spot.stack.enter_context(unittest.mock.patch.dict(os.environ, variables))


def web(spot):
    """On a plain web server, over TLS. Of a recording, that can be one segment."""
    keys = pathlib.Path(spot.stack.enter_context(tempfile.TemporaryDirectory()))
    certificate = self_signed(keys)[1]
    url = rclone(spot, "http", "--cert", certificate, "--key", keys / "key.pem")
    set_variables(spot, SSL_CERT_FILE=str(certificate), CURL_CA_BUNDLE=str(certificate))
    spot.path = f"{url}/{spot.store.home.name}/{spot.model.name}"
    if spot.kind == "recording":
        spot.path += f"/seg_{TODAY - 1:010}.jss"
        keep_events(spot, lambda day: day == TODAY - 1)


def has_s3_server():
    # Debian 12's rclone answers this with the help of `serve`, and exits with 0.
    return "--auth-key" in subprocess.getoutput("rclone serve s3 --help")


def bucket(spot):
    if not has_s3_server():
        raise Absent("there is no rclone with `serve s3`")
    # rclone hashes the whole file for the ETag of each request, and a log's files are large.
    url = rclone(spot, "s3", "--auth-key", "reader,secret-key", "--etag-hash",
                 "" if spot.kind == "log" else "MD5")
    set_variables(spot, AWS_ENDPOINT_URL=url, AWS_ACCESS_KEY_ID="reader",
                  AWS_SECRET_ACCESS_KEY="secret-key", AWS_CONFIG_FILE=os.devnull,
                  AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    spot.path = f"s3://{pathlib.Path(spot.path).relative_to(spot.store.home.parent)}"


def offsite(spot):
    """Last night's backup in a bucket."""
    backup(spot)
    bucket(spot)


PLACES = {place.__name__.replace("_", "-"): place
          for place in (closed, running, read_only, backup, served, web, bucket, offsite)}


@contextlib.contextmanager
def put(kind, place):
    """Yields a new copy of the store in that place."""
    with contextlib.ExitStack() as stack:
        home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()), "home")
        home.mkdir()
        store = aged_stores.copy(kind, home)
        spot = Spot(place, store, stack, str(store.path), store.model)
        PLACES[place](spot)
        yield spot


def enter_mount_namespace():
    """Runs this program again in a mount namespace of its own, if the system allows that."""
    if MOUNTS in os.environ or not shutil.which("unshare"):
        return
    probe = ["unshare", "-m", "mount", "--bind", "-o", "ro", HERE, HERE]
    if subprocess.run(probe, capture_output=True, check=False).returncode == 0:
        os.execvpe("unshare", ["unshare", "-m", sys.executable, *sys.orig_argv[1:]],
                   os.environ | {MOUNTS: "1"})
