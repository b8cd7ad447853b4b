# SPDX-License-Identifier: MIT OR Apache-2.0
"""Puts the temporary files of a test and of its programs in memory, where a sync costs nothing.

A test runs this file with `runpy.run_path` before it makes any. They stay on the disk with
VARVE_TEST_FULL=1, if TMPDIR is set, and if /dev/shm is small or cannot hold programs."""

import os
import tempfile

MEMORY = "/dev/shm"
MIN_FREE_BYTES = 4 << 30


def is_usable() -> bool:
    if not os.access(MEMORY, os.W_OK):
        return False
    status = os.statvfs(MEMORY)
    return not status.f_flag & os.ST_NOEXEC and status.f_bavail * status.f_frsize >= MIN_FREE_BYTES


if os.environ.get("VARVE_TEST_FULL", "0") == "0" and "TMPDIR" not in os.environ and is_usable():
    os.environ["TMPDIR"] = tempfile.tempdir = MEMORY
