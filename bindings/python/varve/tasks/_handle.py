# SPDX-License-Identifier: MIT OR Apache-2.0
"""What a producer can learn about a job."""
import time
from collections.abc import Callable, Iterator
from typing import Any

from ._client import Exchange, QueueError, accepted, frame
from ._commit import DeferredJob, explain_absence
from ._info import ENDED, JobInfo, job_info
from ._producer import in_thread
from ._values import Duration, Message, milliseconds

lazy from ._awaiting import wait_for_end
lazy from ._log import log

_FIRST_POLL_SECONDS = 0.001
_LAST_POLL_SECONDS = 0.1


def _pauses() -> Iterator[float]:
    """The times between the polls for a job's end."""
    pause = _FIRST_POLL_SECONDS
    while True:
        yield pause
        pause = min(pause * 1.5, _LAST_POLL_SECONDS)


class JobFailed(Exception):
    """The job was discarded or cancelled. `error` and `traceback` describe its last failure, and
    are empty if it had none."""

    def __init__(self, message: str, error: str = "", traceback: str = "") -> None:
        super().__init__(message)
        self.error, self.traceback = error, traceback


def failure_of(job: Message) -> JobFailed:
    """`job` is discarded or cancelled, and is as the server describes it."""
    last = job.get("last_error", {"message": "", "traceback": ""})
    summary = f"job {job['id']} ({job['task']}) was {job['state']}: {last['message']}"
    return JobFailed(summary.removesuffix(": "), last["message"], last["traceback"])


class JobHandle[R]:
    """A job in the queue. `App.job(handle.id)` returns it again in any process. The methods raise
    a QueueError with the reason `unknown_job` once the job has expired."""

    id: str

    def __init__(self, exchange: Exchange, job_id: str,
                 decode: Callable[[str, Any], Any] = lambda _, stored: stored) -> None:
        self._exchange, self.id, self._decode = exchange, job_id, decode

    def __repr__(self) -> str:
        return f"<JobHandle {self.id}>"

    def _predecessor_id(self) -> str:
        return self.id

    def _ask(self, kind: str, **fields: object) -> Message:
        try:
            return accepted(self._exchange([frame(kind, job_id=self.id, **fields)])[0])
        except QueueError as error:
            if error.reason == "unknown_job" and (cause := explain_absence(self.id)):
                error.args = (cause,)
            raise

    def _polls(self, timeout: Duration | None) -> Iterator[float]:
        """Yields the rest of the timeout, for as long as the job has not ended."""
        seconds = float("inf") if timeout is None else milliseconds("timeout", timeout) / 1000
        deadline = time.monotonic() + seconds
        while (state := self._ask("status", awaited=True)["status"]) not in ENDED:
            if (left := deadline - time.monotonic()) <= 0:
                raise TimeoutError(f"job {self.id} is still {state} after {seconds:g} s"
                                   + self._awaited_text())
            yield left

    def _awaited_text(self) -> str:
        if not (after := self.info().after):
            return ""
        first, state = next(iter(after.items()))
        more = f", and for {len(after) - 1} more" if len(after) > 1 else ""
        return f"; it waits for job {first}, which is {state}{more}"

    def state(self) -> str:
        """One of the states of docs/guide/queue.md."""
        return str(self._ask("status")["status"])

    def info(self) -> JobInfo:
        """The job's state, arguments, times, attempts, errors and progress."""
        return job_info(self._ask("status", full=True)["job"])

    async def ainfo(self) -> JobInfo:
        """As `info`, without blocking the event loop."""
        return await in_thread(self.info)

    def result(self, timeout: Duration | None = None) -> R:
        """Waits until the job has ended, and returns what its function returned. Raises JobFailed,
        or TimeoutError after `timeout`; the job then continues."""
        for left, pause in zip(self._polls(timeout), _pauses(), strict=False):
            time.sleep(min(pause, left))
        job = self._ask("status", full=True)["job"]
        if job["state"] != "completed":
            raise failure_of(job)
        value: R = self._decode(job["task"], self._ask("result", full=True)["result"])
        return value

    async def aresult(self, timeout: Duration | None = None) -> R:
        """As `result`, without blocking the event loop."""
        polls, pauses = self._polls(timeout), _pauses()
        while left := await in_thread(lambda: next(polls, None)):
            await wait_for_end(self._exchange, self.id, pauses, left)
        return await in_thread(lambda: self.result(0))

    def _change(self, kind: str) -> Message | None:
        """Returns None if the job's state does not allow the change."""
        try:
            return self._ask(kind)
        except QueueError as error:
            if error.reason != "invalid_transition":
                raise
            if str(error).startswith("the job did not run"):  # which its state does not show
                log.warning("job %s is not retried: %s", self.id, error)
        return None

    def cancel(self, *, stop: bool = False) -> bool:
        """Returns False if the job has completed or was discarded. A job that a predecessor has
        discarded can be cancelled, and then does not resume. A function that is already running
        continues, but its result is ignored.

        With `stop`, the worker also ends that function, even if the job was cancelled before. If it
        cannot, as in a thread, the job is cancelled, but the call logs that and returns False."""
        if not stop:
            self._change("cancel")
            return self.state() == "cancelled"
        if (reply := self._change("stop")) and reply["function"] == "continues":
            log.warning("job %s is cancelled, but its function continues; only a worker with "
                        "--processes can stop a plain function, and a task in a thread must check "
                        "current_job().cancelled", self.id)
            return False
        return reply is not None

    def retry(self) -> bool:
        """Makes a discarded job available again, with all its attempts and without its expiry, or
        ends the wait of a retryable one. The jobs that only its failure had discarded are retried
        with it. Returns False if the job is in any other state, or if a predecessor would discard
        it again. Raises a QueueError with the reason `still_running` while its function continues
        after a timeout."""
        return self._change("retry") is not None


class DeferredKeyHandle(JobHandle[Any]):
    """Of a job with a unique key that waits for a commit, at which it may merge with another."""

    def __init__(self, exchange: Exchange, job: DeferredJob,
                 decode: Callable[[str, Any], Any]) -> None:
        self._exchange, self._job, self._decode = exchange, job, decode

    def __repr__(self) -> str:
        return super().__repr__() if self._job.is_stored else "<JobHandle, not stored yet>"

    def _predecessor_id(self) -> str:
        return self._job.id

    @property
    def id(self) -> str:  # type: ignore[override]
        if not self._job.is_stored:
            raise QueueError("a job with a unique key gets its id only when it is stored, after "
                             "its transaction's commit, since it may merge with another",
                             "unknown_job")
        return self._job.id
