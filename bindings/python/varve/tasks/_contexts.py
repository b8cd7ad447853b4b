# SPDX-License-Identifier: MIT OR Apache-2.0
"""The application's context managers, plain or async: `App.around` and `App.lifespan`."""
import contextlib
import contextvars
import inspect
import os
from collections.abc import Callable, Mapping
from typing import Any

lazy import asyncio
lazy from ._app import App
lazy from ._log import log

Manager = contextlib.AbstractContextManager[Any] | contextlib.AbstractAsyncContextManager[Any]


def check_factory(name: str, factory: object) -> None:
    if (not callable(factory) or inspect.isgeneratorfunction(factory)
            or inspect.isasyncgenfunction(factory) or inspect.iscoroutinefunction(factory)):
        raise TypeError(f"{name} takes a function that returns a context manager; a generator "
                        "needs @contextlib.contextmanager or @contextlib.asynccontextmanager")


def is_async(manager: object) -> bool:
    return not hasattr(manager, "__enter__") and hasattr(manager, "__aenter__")


class Bridge:
    """Lets a plain `with` use an async context manager. `block` runs a coroutine on the loop.

    One asyncio task enters and leaves the manager, as task groups and context variables require.
    The `with` block sees the variables that the manager has set. If the manager ends by itself,
    `_interrupt` is called before it has closed anything, and `_report` afterwards."""

    def __init__(self, manager: Any, block: Callable[[Any], Any]) -> None:
        self._manager, self._block = manager, block
        self._was_interrupted = False

    def _interrupt(self) -> None:
        self._was_interrupted = True

    def _report(self, error: BaseException | None) -> None:
        log.error("an async context manager has ended while it is still in use", exc_info=error)

    async def _hold(self, entered: asyncio.Future[Any]) -> Any:
        entered.set_result((await self._manager.__aenter__(), contextvars.copy_context()))
        try:
            details = await asyncio.shield(self._leaving)
        except asyncio.CancelledError as error:  # by the manager itself, as when its task fails
            self._interrupt()
            details = type(error), error, error.__traceback__
        return await self._manager.__aexit__(*details)

    async def _enter(self) -> Any:
        loop = asyncio.get_running_loop()
        entered, self._leaving = loop.create_future(), loop.create_future()
        self._holder = loop.create_task(self._hold(entered))
        await asyncio.wait([entered, self._holder], return_when=asyncio.FIRST_COMPLETED)
        value = (entered if entered.done() else self._holder).result()
        self._holder.add_done_callback(self._report_early_end)
        return value

    def _report_early_end(self, holder: asyncio.Task[Any]) -> None:
        if self._was_interrupted:
            self._report(None if holder.cancelled() else holder.exception())

    async def _leave(self, details: tuple[Any, ...]) -> Any:
        self._leaving.set_result(details)
        return await self._holder

    def __enter__(self) -> Any:
        value, variables = self._block(self._enter())
        self._tokens = [variable.set(content) for variable, content in variables.items()
                        if variable.get(self) is not content]
        return value

    def __exit__(self, *details: Any) -> Any:
        for token in self._tokens:
            token.var.reset(token)
        return self._block(self._leave(details))


class _WorkerLifespan(Bridge):
    """Calls `on_loss` if it ends by itself, and then logs the reason instead of raising it."""

    def __init__(self, manager: Any, block: Callable[[Any], Any],
                 on_loss: Callable[[], None]) -> None:
        super().__init__(manager, block)
        self._on_loss = on_loss

    def _interrupt(self) -> None:
        super()._interrupt()
        self._on_loss()

    def _report(self, error: BaseException | None) -> None:
        log.error("the lifespan of process %d has ended by itself; the process takes no more jobs, "
                  "and is replaced", os.getpid(), exc_info=error)

    async def _leave(self, details: tuple[Any, ...]) -> Any:
        if not self._was_interrupted:
            return await super()._leave(details)
        await asyncio.wait([self._holder])
        return False


def _keep_state(app: App, value: object) -> None:
    if isinstance(value, Mapping):
        vars(app.state).update(value)


def enter_lifespans(app: App, block: Callable[[Any], Any],
                    on_loss: Callable[[], None] | None = None) -> contextlib.ExitStack:
    """Returns what leaves them. Plain ones run in the calling thread. A worker passes `on_loss`,
    which is called on the event loop as soon as one ends by itself."""
    with contextlib.ExitStack() as stack:
        for lifespan in app._lifespans:
            manager: Any = lifespan()
            if is_async(manager):
                app._has_async_lifespan = True
                manager = (_WorkerLifespan(manager, block, on_loss) if on_loss
                           else Bridge(manager, block))
            _keep_state(app, stack.enter_context(manager))
        entered = stack.pop_all()
    return entered


async def aenter_lifespans(app: App, stack: contextlib.AsyncExitStack) -> None:
    for lifespan in app._lifespans:
        manager: Any = lifespan()
        app._has_async_lifespan |= is_async(manager)
        _keep_state(app, await stack.enter_async_context(manager) if is_async(manager)
                    else stack.enter_context(manager))
