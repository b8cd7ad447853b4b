# SPDX-License-Identifier: MIT OR Apache-2.0
"""Polls for all results that an event loop awaits, with one request.

That only says when a waiter is to ask about its own job. So after any failure, such as the refusal
of a server of 0.9, the waiters ask, and each gets its own answer or error.

Waiting in the server instead would need a connection for each loop, with its own rules for
outages."""
import asyncio
import contextlib
import contextvars
import dataclasses
import functools
import itertools
import math
import os
from collections.abc import Iterator

from ._client import Exchange, accepted, frame
from ._producer import thread_pool

_IDS_PER_REQUEST = 10_000  # a third of a frame


@dataclasses.dataclass(eq=False)
class _Waiter:
    job_id: str
    pauses: Iterator[float]
    woken: asyncio.Event = dataclasses.field(default_factory=asyncio.Event)
    poll_from: float = 0  # from then on it shares another waiter's poll
    poll_by: float = 0

    def pause(self, now: float) -> None:
        seconds = next(self.pauses)
        self.poll_from, self.poll_by = now + seconds / 2, now + seconds


class _Poller:
    """Works by callbacks, so that it leaves no task behind on a loop that stops."""

    def __init__(self, loop: asyncio.AbstractEventLoop, exchange: Exchange) -> None:
        self._loop, self._exchange = loop, exchange
        self.waiters: set[_Waiter] = set()
        self._timer: asyncio.TimerHandle | None = None
        self._is_polling = False

    def poll_by(self, time: float) -> None:
        if self._is_polling or (self._timer is not None and self._timer.when() <= time):
            return
        self.cancel_timer()
        self._timer = self._loop.call_at(time, self._poll, context=contextvars.Context())

    def cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None

    def _find_ended(self, job_ids: list[str]) -> set[str]:
        ended: set[str] = set()
        for part in itertools.batched(job_ids, _IDS_PER_REQUEST, strict=False):
            ended.update(accepted(*self._exchange([frame("ended_jobs", job_ids=part)]))["job_ids"])
        return ended

    def _poll(self) -> None:
        self._timer, self._is_polling, now = None, True, self._loop.time()
        due = [one for one in self.waiters if one.poll_from <= now]
        try:
            found = self._loop.run_in_executor(thread_pool(os.getpid()), self._find_ended,
                                               [one.job_id for one in due])
        except RuntimeError as error:  # no thread can be started
            (found := self._loop.create_future()).set_exception(error)
        found.add_done_callback(functools.partial(self._wake, due))

    def _wake(self, polled: list[_Waiter], found: asyncio.Future[set[str]]) -> None:
        self._is_polling, now = False, self._loop.time()
        has_failed = found.exception() is not None
        for one in polled:
            if has_failed or one.job_id.lower() in found.result():
                one.woken.set()
            one.pause(now)
        if self.waiters:
            self.poll_by(min(one.poll_by for one in self.waiters))


_pollers: dict[tuple[asyncio.AbstractEventLoop, Exchange], _Poller] = {}


async def wait_for_end(exchange: Exchange, job_id: str, pauses: Iterator[float],
                       seconds: float) -> None:
    """Returns when the job may have ended, and after `seconds` at the latest. `pauses` has the
    times between the polls."""
    key = (loop := asyncio.get_running_loop(), exchange)
    poller = _pollers.get(key) or _pollers.setdefault(key, _Poller(loop, exchange))
    waiter = _Waiter(job_id, pauses)
    waiter.pause(loop.time())
    poller.waiters.add(waiter)
    try:
        poller.poll_by(waiter.poll_by)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(None if seconds == math.inf else seconds):
                await waiter.woken.wait()
    finally:
        poller.waiters.remove(waiter)
        if not poller.waiters:
            _pollers.pop(key).cancel_timer()
