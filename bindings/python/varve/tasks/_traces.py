# SPDX-License-Identifier: MIT OR Apache-2.0
"""Tracebacks and stacks as text of the size that the server stores."""
import itertools
import re
import traceback
from collections.abc import Iterable

MAX_ERROR_BYTES = 8192  # the server's limit for each text
_MIN_MESSAGE_BYTES = 400
_OMISSION = b" [...] "
# The bars are those of an exception group.
_FRAME = re.compile(r'[ |]*(File ".*", line \d+, in |\[Previous line repeated )')
_DUMPED_FRAME = re.compile(r'  File "(.*)", line (\d+) in (.*)')
_ESCAPE = re.compile(r"\\x[0-9a-f]{2}|\\u[0-9a-f]{4}|\\U[0-9a-f]{8}")


def _last_part(text: bytes) -> str:
    """The innermost frames say the most."""
    return text[-MAX_ERROR_BYTES:].decode(errors="ignore")


def _shortened(message: bytes, size: int) -> bytes:
    """Its end may introduce the next exception of a chain."""
    if len(message) <= size:
        return message
    kept = (size - len(_OMISSION)) // 2
    return message[:kept] + _OMISSION + message[-kept:]


def traceback_text(chunks: Iterable[str]) -> str:
    """From the result of format_exception. The messages get the space that the frames leave."""
    parts = [(is_frame, "".join(group).encode(errors="replace")) for is_frame, group
             in itertools.groupby(chunks, lambda chunk: bool(_FRAME.match(chunk)))]
    sizes = sorted(len(text) for is_frame, text in parts if not is_frame)
    space = MAX_ERROR_BYTES - sum(len(text) for is_frame, text in parts if is_frame)
    while len(sizes) > 1 and sizes[0] <= space // len(sizes):
        space -= sizes.pop(0)
    share = max(space // max(len(sizes), 1), _MIN_MESSAGE_BYTES)
    return _last_part(b"".join(text if is_frame else _shortened(text, share)
                               for is_frame, text in parts))


def stack_text(frames: Iterable[tuple[str, int, str]], occasion: str = "timeout") -> str:
    """`frames` are file, line and function, the outermost first."""
    lines = traceback.format_list([traceback.FrameSummary(*one) for one in frames])
    return _last_part("".join([f"Stack at the {occasion} (most recent call last):\n", *lines])
                      .encode(errors="replace"))


def dumped_frames(dump: str, thread: int) -> list[tuple[str, int, str]]:
    """Those of one thread in the last output of faulthandler, the outermost first."""
    def unescaped(text: str) -> str:
        return _ESCAPE.sub(lambda found: chr(int(found[0][2:], 16)), text)

    for part in reversed(re.split(r"(?m)^(?:Current t|T)hread 0x", dump)):
        if re.match(rf"0*{thread:x}\b", part):
            return [(unescaped(file), int(line), unescaped(name))
                    for file, line, name in reversed(_DUMPED_FRAME.findall(part))]
    return []
