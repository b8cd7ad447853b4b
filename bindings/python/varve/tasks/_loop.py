# SPDX-License-Identifier: MIT OR Apache-2.0
"""The slot that runs many async jobs at once, on the event loop of its process.

The slot's thread connects, and then waits while a _Session serves the connection on the loop. As
in a thread, a job outlives a lost connection to a local server, and keeps its seat until it
ends."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import json
import time

from ._client import RECONNECT_SECONDS, Connection, accepted
from ._leftovers import shared_numbers
from ._run import LoopRunner, arun
from ._slot import BEAT_SECONDS, CLEANUP_SECONDS, GRACE_SECONDS, Crew, Slot
from ._values import Message

BLOCKED_SECONDS = 5  # a loop that has not turned for so long is reported


class _Session:
    """One connection of a LoopSlot. Everything here runs on the loop."""

    def __init__(self, slot: LoopSlot, connection: Connection,
                 writer: asyncio.StreamWriter) -> None:
        self._slot, self._connection, self._writer = slot, connection, writer
        self._loop = asyncio.get_running_loop()
        # For each request that has no reply yet; None if nobody awaits it.
        self._replies: collections.deque[asyncio.Future[Message] | None] = collections.deque()
        self._revoked: dict[str, asyncio.Future[None]] = {}  # by execution id
        self._stopped: set[str] = set()  # those of them that are to be stopped
        self._jobs: set[asyncio.Task[None]] = set()
        self._stop: asyncio.Future[None] = self._loop.create_future()  # cancelled to end it
        self._leaving = False

    def _send(self, *frames: bytes) -> None:
        if self._writer.is_closing():
            raise ConnectionError("the server closed the connection")
        self._writer.write(b"".join(frames))
        self._replies.extend([None] * len(frames))

    async def _ask(self, *frames: bytes) -> Message:
        """Returns the last reply."""
        self._send(*frames)
        reply: asyncio.Future[Message] = self._loop.create_future()
        self._replies[-1] = reply
        return await reply

    def _leave_if_retired(self) -> None:
        """Withdraws at once, because the next report would bring another job."""
        if self._slot.retires[0] and not self._leaving:
            self._leaving = True
            self._stop.cancel()
            self._send(self._slot.withdrawal())

    async def _run(self, order: Message, seat: int, revoked: asyncio.Future[None]) -> None:
        slot = self._slot
        task, job = slot.job_of(order)
        job._is_revoked = revoked.done
        self._send(slot.start_report(seat, order, task))
        self._leave_if_retired()
        with slot.reporting(order) as reporter:
            outcome = await arun(task, job, order["args"], LoopRunner(
                revoked, slot.crew.deadlines[seat], slot.crew.watch_for_ctrl_c()), reporter)
        reports = slot.end_reports(seat, order, outcome)
        if order["execution_id"] in self._stopped:
            slot.leftovers.stop(order["execution_id"])
        reply = await self._ask(*reports)
        if reply["type"] == "jobs":
            while ask := slot.repeated_ask(seat, reply["jobs"]):
                await asyncio.sleep(GRACE_SECONDS)
                reply = await self._ask(ask)
            await asyncio.to_thread(slot.announce, seat, reply["jobs"], outcome.error)

    async def _execute(self, order: Message) -> None:
        slot = self._slot
        self._revoked[order["execution_id"]] = revoked = self._loop.create_future()
        seconds = slot.job_of(order)[0]._timeout_ms / 1000
        async with slot.starting:
            seat = await slot.free_seats.get()
            with contextlib.closing(slot.crew.turn(slot, seat, order["alone"], seconds)) as pauses:
                while not self._writer.is_closing() and (pause := next(pauses, None)):
                    await asyncio.sleep(pause)
        try:
            with contextlib.suppress(ConnectionError):
                await self._run(order, seat, revoked)
        finally:
            slot.crew.deadlines[seat] = 0
            slot.free_seats.put_nowait(seat)
            del self._revoked[order["execution_id"]]
            self._stopped.discard(order["execution_id"])

    async def _answer(self, offer: Message) -> None:
        answer = await asyncio.to_thread(self._slot.answer, offer)  # an import may block
        if not self._leaving and not self._writer.is_closing():
            self._send(answer)

    def _revoke(self, execution_id: str) -> None:
        if (revoked := self._revoked.get(execution_id)) and not revoked.done():
            revoked.set_result(None)

    def _take_cancellation(self, message: Message) -> None:
        self._revoke(execution_id := message["execution_id"])
        if message.get("stop"):
            self._slot.leftovers.stop(execution_id)
            if execution_id in self._revoked:
                self._stopped.add(execution_id)

    async def _read(self, reader: asyncio.StreamReader) -> None:
        try:
            while True:
                size = int.from_bytes(await reader.readexactly(4), "big")
                message = accepted(json.loads(await reader.readexactly(size)))
                if message["type"] in ("execute", "offer_tasks"):
                    handle = self._execute if message["type"] == "execute" else self._answer
                    job = self._loop.create_task(handle(message))
                    for jobs in self._jobs, self._slot.jobs:
                        jobs.add(job)
                        job.add_done_callback(jobs.discard)
                elif message["type"] == "cancel_execution":
                    self._take_cancellation(message)
                elif reply := self._replies.popleft():
                    reply.set_result(message)
        except (OSError, EOFError):
            pass
        finally:
            self._writer.transport.abort()
            if self._slot.is_leased:  # then the lease has ended
                for execution_id in self._revoked:
                    self._revoke(execution_id)
            for reply in filter(None, self._replies):
                reply.set_exception(ConnectionError("the server closed the connection"))

    async def _tend(self) -> None:
        """Sends the heartbeats from the loop, so that a blocked loop gets no jobs."""
        while not self._writer.is_closing():
            if self._connection.takes_heartbeats:
                self._writer.write(b"".join(self._slot.heartbeats()))
            if self._slot.leftovers and (releases := self._slot.leftovers.releases()):
                self._send(*releases)
            if self._slot.retires[0]:
                self._stop.cancel()
            await asyncio.sleep(BEAT_SECONDS)

    async def serve(self, reader: asyncio.StreamReader) -> None:
        reading = self._loop.create_task(self._read(reader))
        tending = self._loop.create_task(self._tend())
        self._loop.add_reader(self._slot.crew.stop_reader, self._stop.cancel)
        await asyncio.wait([reading, self._stop], return_when=asyncio.FIRST_COMPLETED)
        self._loop.remove_reader(self._slot.crew.stop_reader)
        self._leaving = True
        with contextlib.suppress(ConnectionError):
            await self._ask(self._slot.withdrawal())
            await asyncio.gather(*self._jobs)
            self._send(*self._slot.leftovers.releases())
            self._slot.leftovers.keep_open(self._connection.socket)
        tending.cancel()
        self._writer.close()
        await reading


class LoopSlot(Slot):
    is_async = True

    def __init__(self, crew: Crew, seats: range) -> None:
        super().__init__(crew, seats)
        self._turned_at = shared_numbers(1)  # by time.monotonic(); 0 before the loop runs
        self.jobs: set[asyncio.Task[None]] = set()  # of all sessions

    def is_blocked(self) -> bool:
        return bool(0 < self._turned_at[0] < time.monotonic() - BLOCKED_SECONDS)

    def is_overdue(self) -> bool:
        late = time.monotonic() - CLEANUP_SECONDS
        return 0 < max(self.deadlines) < late or (
            self.is_blocked() and any(0 < deadline < late for deadline in self.deadlines))

    def has_hung_work(self) -> bool:
        """Whether it runs something that is past its timeout, and that only its end can stop."""
        earliest = min(filter(None, self.deadlines), default=float("inf"))
        return earliest < time.monotonic() - CLEANUP_SECONDS or self.leftovers.are_overdue()

    def restart(self, retired: bool = False) -> None:
        super().restart(retired)
        self._turned_at[0] = 0

    def _note_turn(self) -> None:
        self._turned_at[0] = time.monotonic()
        asyncio.get_running_loop().call_later(BEAT_SECONDS, self._note_turn)

    async def _prepare(self) -> None:
        # Python 3.9 binds these to the loop on which they are made.
        self.starting = asyncio.Lock()  # keeps the jobs in order
        self.free_seats: asyncio.Queue[int] = asyncio.Queue()
        for seat in self.seats:
            self.free_seats.put_nowait(seat)
        self._note_turn()

    async def _run_session(self, connection: Connection) -> None:
        reader = asyncio.StreamReader()
        reader.feed_data(bytes(connection.unread))
        loop, protocol = asyncio.get_running_loop(), asyncio.StreamReaderProtocol(reader)
        transport, _ = await loop.create_unix_connection(lambda: protocol, sock=connection.socket)
        writer = asyncio.StreamWriter(transport, protocol, reader, loop)
        await _Session(self, connection, writer).serve(reader)

    def _serve(self, connection: Connection) -> None:
        self._complete(self._run_session(connection))

    def run(self) -> None:
        self._complete(self._prepare())
        try:
            super().run()
        finally:
            while self.jobs:
                time.sleep(RECONNECT_SECONDS)
