# SPDX-License-Identifier: MIT OR Apache-2.0
"""Logs with short segments, so that a test can afford many."""
import os
from pathlib import Path

import varve


def open_short(path, segment_bytes=None, lazy_drop=False):
    """As `varve.open_log`, without its warnings. A standalone log always drops lazily."""
    return varve.NumberedLog(varve._varve.NumberedLog(os.fsencode(path), segment_bytes, lazy_drop))


def create_not_standalone(path, segment_bytes=None, notes_durable_end=False):
    """Opens a new log that has no holes and drops lazily, as `arena::Journal` can write it."""
    varve.open_log(path).close()
    if segment_bytes:  # like the later segments, with room for the end marker
        os.truncate(Path(path, "seg_0.bin"), segment_bytes + 16)
    for name in ["varve-standalone"] + ([] if notes_durable_end else ["committed_end"]):
        Path(path, name).unlink()
    return open_short(path, segment_bytes, lazy_drop=True)
