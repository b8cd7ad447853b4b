# SPDX-License-Identifier: MIT OR Apache-2.0
"""The logger of varve.tasks, which shows the control characters of a job's text as escapes."""
import contextvars
import logging
import re
from typing import Any

# Controls other than tab and line feed, and the marks that reverse the direction of text.
_CONTROLS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
# The exception that is being logged, and its traceback.
_formatted = contextvars.ContextVar[tuple[BaseException | None, str]]("formatted",
                                                                      default=(None, ""))


def printable(text: str) -> str:
    return _CONTROLS.sub(lambda found: ascii(found[0])[1:-1], text)


def _traceback_of(exc_info: Any) -> str:
    error, text = _formatted.get()
    if error is not None and error is exc_info[1]:
        return text
    return logging.Formatter().formatException(exc_info)


def escape_record(record: logging.LogRecord) -> bool:
    """A filter, so that it also covers the application's handlers. Error trackers still get the
    exception itself, and a record without control characters is unchanged."""
    if _CONTROLS.search(message := record.getMessage()):
        record.msg, record.args = printable(message), ()
    if record.exc_info and _CONTROLS.search(trace := _traceback_of(record.exc_info)):
        record.exc_text = printable(trace)
    return True


class PrintableFormatter(logging.Formatter):
    """For the worker's own handler, which also gets what tasks and libraries log."""

    def formatException(self, ei: Any) -> str:
        return _traceback_of(ei)

    def format(self, record: logging.LogRecord) -> str:
        return printable(super().format(record))


log = logging.getLogger("varve.tasks")
log.addFilter(escape_record)


def log_exception(error: BaseException, trace: list[str], message: str, *values: object) -> None:
    """`trace` is from format_exception, which takes most of the time of a job that raises."""
    with _formatted.set((error, "".join(trace).removesuffix("\n"))):
        log.error(message, *values, exc_info=error, stacklevel=2)
