# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the main thread does about the runs in the seats: it finds where they hang, says how their
processes died, and ends those that are to be stopped."""
import selectors
import sys
import time
import traceback
from typing import Any

from . import _run
from ._control import Control
from ._crew import Retirement
from ._log import log
from ._loop import LoopSlot
from ._process import EARLY_SECONDS, Child
from ._slot import CLEANUP_SECONDS, Seated, Slot
from ._traces import dumped_frames, stack_text

_Frames = list[tuple[str, int, str]]


def _thread_frames(thread: int) -> _Frames:
    frame = sys._current_frames().get(thread)
    return [(one.f_code.co_filename, line or 0, one.f_code.co_name)
            for one, line in (traceback.walk_stack(frame) if frame else ())][::-1]


def _stack(frames: _Frames, occasion: str = "timeout") -> str:
    """Without the worker's own frames. Empty for an idle event loop, which says nothing."""
    if not frames or frames[-1][0] == selectors.__file__:
        return ""
    own = [at for at, (file, _, _) in enumerate(frames[:-1]) if file == _run.__file__]
    return stack_text(frames[own[-1] + 1:] if own else frames, occasion)


class Watch:
    def __init__(self, control: Control) -> None:
        self._control = control
        # By seat: the run, and whether its latest stack is from after its timeout.
        self._sampled: dict[int, tuple[Seated, bool]] = {}
        self._stopping: dict[int, tuple[Seated, float]] = {}  # and since when

    def _sample(self, slot: Slot, runner: Any, seat: int, deadline: float) -> None:
        left = deadline - time.monotonic()
        # On a loop, the job is cancelled at its timeout, and its traceback then shows the place.
        is_late = left < (-EARLY_SECONDS if slot.is_async else 0)
        dump = runner.early_dump(deadline) if isinstance(runner, Child) else ""
        is_early = dump if isinstance(runner, Child) else left < EARLY_SECONDS and not slot.is_async
        if not (is_late or is_early) or (run := slot.seated(seat)) is None:
            return
        if self._sampled.get(seat) == (run, is_late):
            return
        stack = _stack(dumped_frames(runner.dump() if is_late else dump, run.thread)
                       if isinstance(runner, Child) else _thread_frames(run.thread))
        # A busy machine can delay a dump. Asking again for each seat of a loop would cost too much.
        if stack or slot.is_async:
            self._sampled[seat] = run, is_late
        if stack and slot.seated(seat) == run:
            self._control.explain(run.job_id, run.started_at, stack=stack)

    def _stop(self, slot: Slot, child: Child, seat: int, run: Seated) -> None:
        """As at a timeout, an async job can first handle its cancellation, and the other jobs of
        its loop can finish."""
        if isinstance(slot, LoopSlot):
            if self._stopping.get(seat, (None, 0))[0] != run:
                self._stopping[seat] = run, time.monotonic()
            if time.monotonic() < self._stopping[seat][1] + CLEANUP_SECONDS:
                return
            slot.retires[0] = slot.retires[0] or Retirement.HUNG_WORK
            others = (slot.seated(one) for one in slot.seats)
            if not slot.is_blocked() and any(
                    other and other.job_id not in self._control.stops for other in others):
                return
        stack = _stack(dumped_frames(child.dump(), run.thread), "stop")
        if stack and slot.seated(seat) == run:
            log.info("stopping job %s\n%s", run.job_id, stack.rstrip())
            self._control.explain(run.job_id, run.started_at, stack=stack)
        child.stop_job(lambda: slot.seated(seat) == run)

    def check(self, slot: Slot, runner: Any) -> None:
        """`runner` is the slot's thread or process, and is alive."""
        for seat, deadline in zip(slot.seats, slot.deadlines, strict=True):
            if not deadline:
                continue
            self._sample(slot, runner, seat, deadline)
            if self._control.stops and isinstance(runner, Child):
                if (run := slot.seated(seat)) and run.job_id in self._control.stops:
                    self._stop(slot, runner, seat, run)

    def kill_overdue(self, slot: Slot, child: Child) -> None:
        now = time.monotonic()
        self._control.report_timeouts(slot.local_lease[0], [
            run for seat, deadline in zip(slot.seats, slot.deadlines, strict=True)
            if deadline < now and (run := slot.seated(seat))])
        child.kill("a job exceeded its timeout")

    def note_end(self, slot: Slot, runner: Any) -> None:
        """Of a thread or process, before its slot restarts."""
        for seat in slot.seats if isinstance(runner, Child) else ():
            if (run := slot.seated(seat)) and (cause := runner.cause_of_death()):
                self._control.explain(run.job_id, run.started_at, cause=f"its process {cause}")
            slot.vacate(seat)
