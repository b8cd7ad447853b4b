# SPDX-License-Identifier: MIT OR Apache-2.0
"""Sending what logging, Sentry and OpenTelemetry have buffered.

They do that in exit handlers, but a forked process must not run those that it has inherited: others
among them remove files that the rest of the worker still uses. Nothing here imports a library that
the application has not."""
import contextlib
import gc
import logging
import queue
import sys
from collections.abc import Iterator
from typing import Any

from ._log import log

_FLUSH_SECONDS = 10  # for each library, if its collector does not answer
_PROVIDERS = (("opentelemetry.sdk.trace", "TracerProvider"),
              ("opentelemetry.sdk._logs", "LoggerProvider"),
              ("opentelemetry.sdk.metrics", "MeterProvider"))


def _instances(*names: tuple[str, str]) -> list[Any]:
    """An application need not register these objects anywhere, so they are searched for."""
    classes = [getattr(sys.modules[module], name) for module, name in names
               if hasattr(sys.modules.get(module), name)]
    for one in classes:  # which grows meanwhile
        classes += one.__subclasses__()
    # isinstance is far slower, and would make lazy proxies load what they stand for.
    wanted = set(map(id, classes))
    return [one for one in gc.get_objects() if id(type(one)) in wanted] if wanted else []


@contextlib.contextmanager
def _attempt(what: str) -> Iterator[None]:
    try:
        yield
    except Exception:
        log.exception("%s could not be flushed", what)


def _take(records: Any) -> Any:
    record = records.get_nowait()
    if hasattr(records, "task_done"):  # or the application's join() would never return
        records.task_done()
    return record


def _drain(listener: Any) -> None:
    """A listener's thread does not survive a fork. A queue between processes needs no help."""
    if isinstance(listener.queue, (queue.Queue, queue.SimpleQueue)):
        with contextlib.suppress(queue.Empty):
            while (record := _take(listener.queue)) is not None:
                listener.handle(record)
            listener.enqueue_sentinel()  # which was meant for its thread


def flush_logging() -> None:
    loggers = [logging.root, *logging.root.manager.loggerDict.values()]
    handlers = [handler for logger in loggers for handler in getattr(logger, "handlers", ())]
    with _attempt("a log queue"):
        if any(hasattr(handler, "queue") for handler in handlers):
            for listener in _instances(("logging.handlers", "QueueListener")):
                _drain(listener)
                handlers += listener.handlers
    for handler in handlers:
        with _attempt("a log handler"):
            handler.flush()


def flush_reports() -> None:
    flush_logging()  # first, because handlers feed the other two
    for provider in _instances(*_PROVIDERS):
        with _attempt("OpenTelemetry"):
            provider.force_flush(_FLUSH_SECONDS * 1000)
    if sentry := sys.modules.get("sentry_sdk"):
        with _attempt("Sentry"):
            sentry.flush(timeout=_FLUSH_SECONDS)
