# SPDX-License-Identifier: MIT OR Apache-2.0
"""How far a running job has come.

A report only replaces the previous one in memory, so a task may make one for each item. The
worker's next heartbeat takes the latest to the server."""
import contextvars
import dataclasses
import numbers
from typing import Any

_MAX_MESSAGE_LENGTH = 200


@dataclasses.dataclass(frozen=True)
class Progress:
    """What a running job last passed to `report_progress`."""

    done: float
    total: float | None = None
    message: str = ""


class Reporter:
    """Of one run. Any thread may set `latest`, and one other takes the news."""

    def __init__(self) -> None:
        self.latest: Progress | None = None
        self._taken: Progress | None = None

    def take_news(self) -> Progress | None:
        previous, self._taken = self._taken, self.latest
        return None if self._taken is previous else self._taken


current_reporter: contextvars.ContextVar[Reporter | None] = contextvars.ContextVar(
    "reporter", default=None)


def _amount(name: str, value: Any) -> float:
    """Also takes a Decimal and the numbers of NumPy, which JSON does not."""
    is_number = isinstance(value, numbers.Number) and not isinstance(value, complex)
    if not is_number:
        raise TypeError(f"{name} must be a number, not {value!r}")
    if not 0 <= float(value) < 2**63:
        raise ValueError(f"{name} must be from 0 to 2**63, not {value!r}")
    return int(value) if isinstance(value, numbers.Integral) else float(value)


def report_progress(done: float, total: float | None = None, message: str = "") -> None:
    """Says how far the calling task has come, with up to 200 characters of `message`. It never
    blocks, and has no effect if the function was called directly."""
    if not isinstance(message, str):
        raise TypeError(f"message must be text, not {message!r}")
    progress = Progress(_amount("done", done), None if total is None else _amount("total", total),
                        message[:_MAX_MESSAGE_LENGTH].encode(errors="replace").decode())
    if reporter := current_reporter.get():
        reporter.latest = progress
