# SPDX-License-Identifier: MIT OR Apache-2.0
"""The blocking calls that async jobs move into threads, and the event loops that track them.

asyncio gives a loop a few threads, forgets a call once nobody awaits it, and joins every thread at
exit. Here each run has a Calls of its own, found through a context variable. It gets threads as it
needs them, and knows which of its calls outlive it. The threads are daemons."""
import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import functools
import os
import queue
import threading
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, NamedTuple

_MAX_THREADS_PER_JOB = 32  # the most that asyncio gives a whole program
_IDLE_THREAD_SECONDS = 60


class JobThread(threading.Thread):
    """A daemon that runs jobs. The threads that these start do not inherit that, or the worker's
    exit would end them without a wait or a word."""

    @property
    def daemon(self) -> bool:  # type: ignore[override]
        return self is not threading.current_thread()


class Call(NamedTuple):
    function: Callable[[], Any]
    future: concurrent.futures.Future[Any]
    waiter: asyncio.Future[Any]

    def name(self) -> str:
        function: Any = self.function
        while isinstance(function, functools.partial):
            # asyncio.to_thread passes the function to Context.run.
            is_wrapper = isinstance(getattr(function.func, "__self__", None), contextvars.Context)
            function = function.args[0] if is_wrapper and function.args else function.func
        return str(getattr(function, "__qualname__", type(function).__qualname__))

    def run(self) -> None:
        if self.future.set_running_or_notify_cancel():
            try:
                result = self.function()
            except BaseException as error:
                self.future.set_exception(error)
            else:
                self.future.set_result(result)


class _Threads:
    """Starts each call at once, in an idle thread or a new one."""

    def __init__(self) -> None:
        self._idle: list[queue.SimpleQueue[Call]] = []  # append, pop and remove are atomic

    def start(self, call: Call) -> None:
        try:
            self._idle.pop().put(call)
        except IndexError:
            inbox: queue.SimpleQueue[Call] = queue.SimpleQueue()
            inbox.put(call)
            threading.Thread(target=self._serve, args=[inbox], daemon=True).start()

    def _serve(self, inbox: queue.SimpleQueue[Call]) -> None:
        while True:
            try:
                inbox.get(timeout=_IDLE_THREAD_SECONDS).run()
            except queue.Empty:
                with contextlib.suppress(ValueError):  # then a call is on its way
                    self._idle.remove(inbox)
                    return
            else:
                self._idle.append(inbox)


class Calls:
    """Those of one run. A call that nobody awaits any more does not count towards the limit, so
    calls that hang cannot keep later ones from starting. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._unfinished: dict[concurrent.futures.Future[Any], Call] = {}
        self._counted: set[concurrent.futures.Future[Any]] = set()
        self._queued: collections.deque[Call] | None = None  # few runs make a call

    def track(self, call: Call) -> None:
        self._unfinished[call.future] = call
        call.future.add_done_callback(self._unfinished.pop)

    def start(self, call: Call, threads: _Threads) -> None:
        with self._lock:
            self._queued = self._queued or collections.deque()
            self._queued.append(call)
        call.future.add_done_callback(lambda _: self._start_next(threads, call))
        call.waiter.add_done_callback(lambda _: self._start_next(threads, call))
        self._start_next(threads)

    def _start_next(self, threads: _Threads, ended: Call | None = None) -> None:
        starting = []
        with self._lock:
            if ended is not None:
                self._counted.discard(ended.future)
            while self._queued and len(self._counted) < _MAX_THREADS_PER_JOB:
                if not (call := self._queued.popleft()).waiter.cancelled():
                    self._counted.add(call.future)
                    starting.append(call)
        for call in starting:
            try:
                threads.start(call)
            except RuntimeError as error:  # the system's limit on threads
                if call.future.set_running_or_notify_cancel():
                    call.future.set_exception(error)

    def unfinished(self) -> list[Call]:
        """Without the calls that were cancelled before they began, which now never will. A
        call's waiter can wake before the callback in `track` has run."""
        return [call for call in list(self._unfinished.values())
                if not call.future.done()
                and not (call.waiter.cancelled() and call.future.cancel())]


current_calls: contextvars.ContextVar[Calls] = contextvars.ContextVar("calls")


class _Executors:
    """Stands in for two methods of a loop. A subclass would replace the application's choice of
    loop, and a default executor would miss the calls that go to the application's own pools."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop, self._threads, self._other_calls = loop, _Threads(), Calls()
        self._default: concurrent.futures.Executor | None = None

    def set_default_executor(self, executor: concurrent.futures.Executor) -> None:
        self._default = executor

    def run_in_executor(self, executor: concurrent.futures.Executor | None,
                        func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        executor, calls = executor or self._default, current_calls.get(self._other_calls)
        future = executor.submit(func, *args) if executor else concurrent.futures.Future()
        call = Call(functools.partial(func, *args), future,
                    asyncio.wrap_future(future, loop=self._loop))
        calls.track(call)
        if executor is None:
            calls.start(call, self._threads)
        return call.waiter


def _install(loop: asyncio.AbstractEventLoop) -> dict[str, Any]:
    executors = _Executors(loop)
    methods = {name: getattr(executors, name)
               for name in ("run_in_executor", "set_default_executor")}
    vars(loop).update(methods)
    return methods


def new_loop() -> asyncio.AbstractEventLoop:
    _install(loop := asyncio.new_event_loop())
    return loop


@contextlib.contextmanager
def tracking(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Makes somebody else's loop behave like a new_loop() for a while."""
    methods = {} if "run_in_executor" in vars(loop) else _install(loop)
    try:
        yield
    finally:
        for name in methods:
            delattr(loop, name)


class SharedLoop:
    """The one event loop of a process, which has a thread of its own and is never closed."""

    def __init__(self, thread_class: type[threading.Thread] = threading.Thread) -> None:
        self._thread_class = thread_class
        self._loops: dict[int, asyncio.AbstractEventLoop] = {}  # by process
        self._lock = threading.Lock()

    def exists(self) -> bool:
        return os.getpid() in self._loops

    def get(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if not self.exists():
                self._loops[os.getpid()] = loop = new_loop()
                self._thread_class(target=self._spin, args=[loop], daemon=True).start()
            return self._loops[os.getpid()]

    def complete(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """From any other thread. The coroutine sees the caller's context variables."""
        return asyncio.run_coroutine_threadsafe(coroutine, self.get()).result()

    @staticmethod
    def _spin(loop: asyncio.AbstractEventLoop) -> None:
        asyncio.set_event_loop(loop)
        while True:
            # asyncio passes these on to the loop, besides storing them in the job that raised them.
            with contextlib.suppress(SystemExit, KeyboardInterrupt):
                loop.run_forever()
