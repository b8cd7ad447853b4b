# SPDX-License-Identifier: MIT OR Apache-2.0
"""The slot that runs many async jobs at once, on the event loop of its process.

The slot's thread connects, and then waits while a _Session serves the connection on the loop. As
in a thread, a job outlives the end of its link to a local server, and keeps its seat until it
ends."""
import asyncio
import collections
import contextlib
import time

from ._client import RECONNECT_SECONDS, accepted
from ._crew import Crew
from ._leftovers import shared_numbers
from ._link import Link
from ._run import LoopRunner, arun
from ._slot import BEAT_SECONDS, CLEANUP_SECONDS, GRACE_SECONDS, Slot
from ._values import Message

BLOCKED_SECONDS = 5  # a loop that has not turned for so long is reported


class _Session:
    """One link of a LoopSlot. Everything here runs on the loop."""

    def __init__(self, slot: LoopSlot, link: Link) -> None:
        self._slot, self._link = slot, link
        self._loop = asyncio.get_running_loop()
        # For each request that has no reply yet; None if nobody awaits it.
        self._replies: collections.deque[asyncio.Future[Message] | None] = collections.deque()
        self._revoked: dict[str, asyncio.Future[None]] = {}  # by execution id
        self._stopped: set[str] = set()  # those of them that are to be stopped
        self._jobs: set[asyncio.Task[None]] = set()
        self._stop: asyncio.Future[None] = self._loop.create_future()  # cancelled to end it
        self._leaving = self._has_ended = False
        self._wakeup = asyncio.Event()  # for the reader

    def _send(self, *frames: bytes) -> None:
        if self._has_ended:
            raise ConnectionError("the server closed the connection")
        self._link.send(frames, waits=False)
        self._replies.extend([None] * len(frames))
        if self._link.has_unsent():
            self._wakeup.set()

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
        slot.crew.deadlines[seat] = 0  # the wait for a server is not the job's time
        reply = await self._ask(*reports)
        if reply["type"] == "jobs":
            while slot.must_ask_again(seat, reply["jobs"]):
                await asyncio.sleep(GRACE_SECONDS)
                reply = await self._ask(slot.crew.announcer.question(seat))
            await asyncio.to_thread(slot.announce, seat, reply["jobs"], outcome.error)

    async def _execute(self, order: Message) -> None:
        slot = self._slot
        self._revoked[order["execution_id"]] = revoked = self._loop.create_future()
        seconds = slot.job_of(order)[0]._timeout_ms / 1000
        async with slot.starting:
            seat = await slot.free_seats.get()
            with contextlib.closing(slot.crew.turn(slot, seat, order["alone"], seconds)) as pauses:
                while not self._has_ended and (pause := next(pauses, None)):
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
        if not self._leaving:
            with contextlib.suppress(ConnectionError):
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

    async def _await_socket(self) -> None:
        descriptor = self._link.connection.socket.fileno()
        self._wakeup.clear()
        self._loop.add_reader(descriptor, self._wakeup.set)
        if has_unsent := self._link.has_unsent():
            self._loop.add_writer(descriptor, self._wakeup.set)
        try:
            await self._wakeup.wait()
        finally:
            self._loop.remove_reader(descriptor)
            if has_unsent:
                self._loop.remove_writer(descriptor)

    async def _receive(self) -> Message:
        while (message := self._link.poll()) is None:
            if self._link.is_broken:
                await asyncio.to_thread(self._link.reconnect)
            self._link.tend()
            if not self._link.is_broken:
                await self._await_socket()
        return message

    async def _read(self) -> None:
        try:
            while True:
                message = accepted(await self._receive())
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
        except OSError:
            pass
        finally:
            self._has_ended = True
            if self._slot.is_remote:  # then the lease has ended
                for execution_id in self._revoked:
                    self._revoke(execution_id)
            for reply in filter(None, self._replies):
                reply.set_exception(ConnectionError("the server closed the connection"))

    async def _tend(self) -> None:
        """Sends the heartbeats from the loop, so that a blocked loop gets no jobs."""
        while not self._has_ended:
            self._link.beat(self._slot.heartbeats)
            self._wakeup.set()  # so that the link can give up on a frozen server
            if self._slot.leftovers and (releases := self._slot.leftovers.releases()):
                with contextlib.suppress(ConnectionError):
                    self._send(*releases)
            if self._slot.retires[0]:
                self._stop.cancel()
            await asyncio.sleep(BEAT_SECONDS)

    async def serve(self) -> None:
        reading = self._loop.create_task(self._read())
        tending = self._loop.create_task(self._tend())
        self._loop.add_reader(self._slot.crew.stop_reader, self._stop.cancel)
        await asyncio.wait([reading, self._stop], return_when=asyncio.FIRST_COMPLETED)
        self._loop.remove_reader(self._slot.crew.stop_reader)
        self._leaving = True
        with contextlib.suppress(ConnectionError):
            await self._ask(self._slot.withdrawal())
            await asyncio.gather(*self._jobs)
            self._send(*self._slot.leftovers.releases())
            self._slot.leftovers.keep_open(self._link)
        tending.cancel()
        reading.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await reading


class LoopSlot(Slot):
    is_async = True

    def __init__(self, crew: Crew, seats: range) -> None:
        super().__init__(crew, seats)
        self._turned_at = shared_numbers(1)  # by time.monotonic(); 0 before the loop runs
        self.jobs: set[asyncio.Task[None]] = set()  # of all sessions
        self._has_ended = False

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
        if self._has_ended:  # the loop may turn on, while another process has the slot
            return
        self._turned_at[0] = time.monotonic()
        asyncio.get_running_loop().call_later(BEAT_SECONDS, self._note_turn)

    async def _prepare(self) -> None:
        self.starting = asyncio.Lock()  # keeps the jobs in order
        self.free_seats: asyncio.Queue[int] = asyncio.Queue()
        for seat in self.seats:
            self.free_seats.put_nowait(seat)
        self._note_turn()

    async def _run_session(self, link: Link) -> None:
        await _Session(self, link).serve()

    def _serve(self, link: Link) -> None:
        self._complete(self._run_session(link))

    def run(self) -> None:
        self._has_ended = False
        self._complete(self._prepare())
        try:
            super().run()
        finally:
            while self.jobs:
                time.sleep(RECONNECT_SECONDS)
            self._has_ended, self._turned_at[0] = True, 0
