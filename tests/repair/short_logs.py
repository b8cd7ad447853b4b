# SPDX-License-Identifier: MIT OR Apache-2.0
"""Logs with short segments, so that a test can afford many."""
import os
from pathlib import Path

import varve

END_MARKER_BYTES = 16


def open_short(path, segment_bytes=None, lazy_drop=False):
    """As `varve.open_log`, without its warnings. A standalone log always drops lazily."""
    return varve.NumberedLog(varve._varve.NumberedLog(os.fsencode(path), segment_bytes, lazy_drop))


def create_short(path, segment_bytes):
    """Opens a new standalone log whose first segment is as short as the later ones."""
    varve.open_log(path).close()
    os.truncate(Path(path, "seg_0.bin"), segment_bytes + END_MARKER_BYTES)
    return open_short(path, segment_bytes)


def create_not_standalone(path, segment_bytes=1 << 22, notes_durable_end=False):
    """Opens a new log that has no holes and drops lazily, as `arena::Journal` can write it."""
    create_short(path, segment_bytes).close()
    for name in ["varve-standalone"] + ([] if notes_durable_end else ["committed_end"]):
        Path(path, name).unlink()
    return open_short(path, segment_bytes, lazy_drop=True)
