# SPDX-License-Identifier: MIT OR Apache-2.0
"""One run of a task's function, in a worker or in a test."""
import asyncio
import concurrent.futures
import contextlib
import contextvars
import inspect
import re
import time
import traceback
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

from ._calls import Call, Calls, current_calls
from ._contexts import Bridge, Manager, is_async
from ._handle import failure_of
from ._info import real_attempt
from ._job import CurrentJob, GiveUp, RetryLater, job_deadline, running_job
from ._log import log, log_exception
from ._progress import Reporter, current_reporter
from ._task import Task
from ._traces import MAX_ERROR_BYTES, traceback_text
from ._values import Message, check_json, encode

lazy from ._app import App

_MAX_RESULT_BYTES = 512 << 10  # the server's limit
# After a shorter run, looking for a cancellation would cost much and find little.
_BRIEF_RUN_SECONDS = 0.02
_INTERRUPTED_DELAY_MS = 3000  # by then the other slots of the stopping worker have withdrawn
_CLOCK_SLACK_SECONDS = 0.02  # by which the server's timeout may precede the worker's
_TIMED_OUT = "the run exceeded its timeout"  # as the server says it
# asyncio has no type for these errors. The text decides only whether advice is added.
_OTHER_LOOP = re.compile(r"(attached|bound) to a different (event )?loop|Event loop is closed")
_ONE_LOOP_ADVICE = ("to share connections between async jobs, run them on one event loop: start "
                    "the worker with --async-jobs N, or set async_jobs in the App")
_TEST_LOOP_ADVICE = ("to share connections with an async test, run the jobs on its event loop: "
                     "write `async with app.testing()`, and await `arun`, `aresult` or `aenqueue`")


class Cancelled(BaseException):
    """The job was cancelled, and its async function with it."""


def _trace_of(error: BaseException) -> list[str]:
    return traceback.format_exception(type(error), error, error.__traceback__)


def _describe(error: BaseException, trace: list[str]) -> Message:
    kind = type(error)
    is_own = kind.__module__ in (__name__, GiveUp.__module__)
    module = __package__ if is_own else kind.__module__
    try:
        message = str(error)
    except Exception:
        message = "(its __str__ failed)"
    return {"type": f"{module}.{kind.__qualname__}".removeprefix("builtins."),
            "message": message[:MAX_ERROR_BYTES].encode(errors="replace").decode(),
            "traceback": traceback_text(trace)}


class Outcome(NamedTuple):
    kind: str  # the type of the report
    report: Message
    error: BaseException | None = None
    calls: Sequence[Call] = ()  # that still run in threads


class Runner:
    """How a run waits. This one blocks its thread, so its coroutines never suspend. `block` runs a
    coroutine to its end; a runner on a loop has none. `is_interruption` recognises a failure that
    the worker's stop caused."""

    def __init__(self, block: Callable[[Any], Any] | None = None,
                 is_interruption: Callable[[BaseException], bool] = lambda _: False) -> None:
        self.block, self.is_interruption = block, is_interruption

    async def complete(self, awaitable: Awaitable[Any], seconds: float) -> Any:
        assert self.block is not None
        deadline = time.monotonic() + seconds
        try:
            return self.block(asyncio.wait_for(awaitable, seconds))
        except TimeoutError as error:
            if not error.args and time.monotonic() >= deadline - _CLOCK_SLACK_SECONDS:
                error.args = (_TIMED_OUT,)
            raise


class _InlineRunner(Runner):
    """Inside the `complete` of another runner, which enforces the timeout."""

    async def complete(self, awaitable: Awaitable[Any], seconds: float) -> Any:
        return await awaitable


class LoopRunner(Runner):
    """`revoked` is done once the server has cancelled the job or recorded its timeout."""

    def __init__(self, revoked: asyncio.Future[None], deadline: float,
                 is_interruption: Callable[[BaseException], bool] = lambda _: False) -> None:
        super().__init__(None, is_interruption)
        self._revoked, self._deadline = revoked, deadline

    async def complete(self, awaitable: Awaitable[Any], seconds: float) -> Any:
        work = asyncio.ensure_future(awaitable)
        await asyncio.wait([work, self._revoked], timeout=seconds,
                           return_when=asyncio.FIRST_COMPLETED)
        is_late = time.monotonic() >= self._deadline - _CLOCK_SLACK_SECONDS
        was_running = work.cancel()  # only once, so that the function can clean up
        try:
            return await work
        except asyncio.CancelledError as error:
            if not was_running:
                raise
            raise (TimeoutError(_TIMED_OUT) if is_late else Cancelled()) from error
        except KeyboardInterrupt as error:  # it ends a thread, but must not end the other jobs
            raise RuntimeError("the task raised KeyboardInterrupt") from error


class RevocableRunner(Runner):
    """Also cancels an async function once another thread has completed `revoked`."""

    def __init__(self, block: Callable[[Any], Any], revoked: concurrent.futures.Future[None],
                 is_interruption: Callable[[BaseException], bool]) -> None:
        super().__init__(block, is_interruption)
        self._revoked = revoked

    async def complete(self, awaitable: Awaitable[Any], seconds: float) -> Any:
        async def race() -> Any:
            on_loop = LoopRunner(asyncio.wrap_future(self._revoked), time.monotonic() + seconds)
            return await on_loop.complete(awaitable, seconds)

        assert self.block is not None
        return self.block(race())


def _fail(task: Task[Any, Any], job: CurrentJob, error: BaseException, last: bool,
          variables: contextvars.Context) -> Outcome:
    trace = _trace_of(error)
    described, advice = _describe(error, trace), ""
    in_test = task._app._test_queue() is not None
    if (in_test or not task._app._async_jobs) and _OTHER_LOOP.search(described["traceback"]):
        advice = f"; {_TEST_LOOP_ADVICE if in_test else _ONE_LOOP_ADVICE}"
    elif task._app._has_lost_lifespan:
        # The job still uses its attempt: it may be the cause, and would be repeated without limit.
        advice = "; the lifespan of its process had ended"
    described["message"] += advice
    # With the attempt's context variables, the record has its trace and its tracker's scope.
    variables.run(log_exception, error, trace, "job %s (%s) failed in attempt %d of %d, %s%s",
                  job.id, task.name, job.attempt, job.max_attempts,
                  "and will not be retried" if last else "and is retried", advice)
    return Outcome("failed", {"error": described, "last": last}, error)


def call_discard_hooks(app: App, job: Message, error: BaseException | None,
                       complete: Callable[[Any], Any], seconds: float) -> None:
    """`job` has ended, and is as the server describes it. `error` is what its last run raised.
    `complete` runs a coroutine, and an async hook may take `seconds`."""
    if job["state"] == "completed" or not app._discard_hooks:
        return
    current = CurrentJob(job["id"], job["queue"], real_attempt(job), job["inserted_at"], False,
                         job["task"], job["max_attempts"])
    job_token, deadline_token = running_job.set(current), job_deadline.set(
        time.monotonic() + seconds)
    for hook in app._discard_hooks:
        try:
            if inspect.isawaitable(called := hook(current, job["args"], error or failure_of(job))):
                complete(asyncio.wait_for(called, seconds))
        except (Exception, SystemExit, asyncio.CancelledError):
            log.exception("an on_discard hook failed for job %s (%s)", job["id"], job["task"])
    running_job.reset(job_token)
    job_deadline.reset(deadline_token)


def _postpone(delay_ms: int) -> Outcome:
    wait = max(delay_ms, 1)  # the server distinguishes runs by their start times
    return Outcome("failed", {"keep_attempt": True, "last": False, "retry_in_ms": wait})


def _skipped(outcome: Outcome) -> Outcome:
    """Says that the function was not called, so that this does not count among the job's runs."""
    return outcome._replace(report={**outcome.report, "skipped": True})


def run(task: Task[Any, Any], job: CurrentJob, arguments: Message, runner: Runner,
        reporter: Reporter) -> Outcome:
    """As `arun`, in the calling thread and without an event loop."""
    try:
        arun(task, job, arguments, runner, reporter).send(None)
    except StopIteration as end:
        outcome: Outcome = end.value
        return outcome
    raise AssertionError("a blocking Runner was suspended")


class _Attempt:
    """The application's contexts, and the function inside them."""

    def __init__(self, task: Task[Any, Any], arguments: Message) -> None:
        self._task, self._arguments, self._seconds = task, arguments, task._timeout_ms / 1000
        self.began = time.monotonic()
        self.result = None  # it stays so if a context suppresses an exception
        self.variables: contextvars.Context | None = None  # just before the contexts were left
        self.has_bad_result = False  # the work is done, so that must not repeat it

    def _keep_variables(self) -> None:
        self.variables = contextvars.copy_context()

    async def _run_within(self, manager: Any, rest: Sequence[Callable[[], Manager]]) -> None:
        async with manager:
            await self.run(rest, _InlineRunner())

    async def run(self, contexts: Sequence[Callable[[], Manager]], runner: Runner) -> None:
        task = self._task
        with contextlib.ExitStack() as entered:
            for count, context in enumerate(contexts, 1):
                manager: Any = context()
                if is_async(manager) and (task._is_async or runner.block is None):
                    # In one asyncio task with the function, so that the timeout covers both.
                    await runner.complete(self._run_within(manager, contexts[count:]),
                                          self._seconds)
                    return
                if runner.block and is_async(manager):
                    manager = Bridge(manager, runner.block)
                entered.enter_context(manager)
            if task._app._contexts:
                entered.callback(self._keep_variables)
            called = task._call(dict(self._arguments))
            if inspect.isawaitable(called):
                called = await runner.complete(called, self._seconds)
            # The contexts see these failures too, so that they can roll back.
            if time.monotonic() - self.began > self._seconds:
                raise TimeoutError("the function returned after its timeout")
            self.has_bad_result = True
            check_json("the result", called := task._storable(called))
            if len(encode(called)) > _MAX_RESULT_BYTES:
                raise ValueError("the result exceeds 512 KiB of JSON")
            self.result, self.has_bad_result = called, False


async def arun(task: Task[Any, Any], job: CurrentJob, arguments: Message, runner: Runner,
               reporter: Reporter) -> Outcome:
    job_token, calls_token = running_job.set(job), current_calls.set(calls := Calls())
    reporter_token = current_reporter.set(reporter)
    deadline_token = job_deadline.set(time.monotonic() + task._timeout_ms / 1000)
    try:
        outcome = await _outcome(task, job, arguments, runner)
    finally:
        running_job.reset(job_token)
        job_deadline.reset(deadline_token)
        current_calls.reset(calls_token)
        current_reporter.reset(reporter_token)
    return outcome._replace(calls=left) if (left := calls.unfinished()) else outcome


async def _outcome(task: Task[Any, Any], job: CurrentJob, arguments: Message,
                   runner: Runner) -> Outcome:
    attempt = _Attempt(task, arguments)
    is_refused = task._at_most_once and (job.interrupted or job.attempt > 1)
    try:
        if is_refused:
            raise GiveUp("an earlier run was cut off and may have done its work; make sure "
                         "that its process has ended, check the work, and retry the job if it is "
                         "not done")
        if task._app._has_lost_lifespan:  # the job was already on its way
            return _skipped(_postpone(_INTERRUPTED_DELAY_MS))
        await attempt.run(task._app._contexts, runner)
    except RetryLater as later:
        log.info("job %s (%s) runs again in %g s", job.id, task.name, later.delay_ms / 1000)
        return _postpone(later.delay_ms)
    except Cancelled as error:
        log.info("job %s (%s) was cancelled", job.id, task.name)
        return Outcome("failed", {"error": _describe(error, _trace_of(error))})
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        gives_up = attempt.has_bad_result or isinstance(error, GiveUp)
        if not gives_up and not task._at_most_once and runner.is_interruption(error):
            log.warning("job %s (%s) failed after Ctrl-C, which also reached the programs that it "
                        "ran; it runs again without using an attempt", job.id, task.name)
            return _postpone(_INTERRUPTED_DELAY_MS)
        failure = _fail(task, job, error, gives_up or job.attempt >= job.max_attempts,
                        attempt.variables or contextvars.copy_context())
        return _skipped(failure) if is_refused else failure
    if (seconds := time.monotonic() - attempt.began) > _BRIEF_RUN_SECONDS and job.cancelled:
        log.info("job %s (%s) was cancelled, and returned after %.3f s; its result is ignored",
                 job.id, task.name, seconds)
    else:
        log.info("job %s (%s) completed in %.3f s", job.id, task.name, seconds)
    return Outcome("succeeded", {"result": attempt.result})
