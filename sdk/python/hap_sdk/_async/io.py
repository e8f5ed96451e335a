"""I/O operations that differ between the async and sync clients: connections, sleeping, background tasks and the user's handlers."""

from __future__ import annotations

import asyncio
import inspect
import logging
import socket
import ssl
import weakref
from concurrent.futures import Future
from contextlib import suppress
from contextvars import ContextVar, copy_context
from threading import Thread, current_thread
from typing import Any, Awaitable, Callable, Coroutine, Generator, Iterable, Optional, Tuple, TypeVar

sleep = asyncio.sleep
CancelledError = asyncio.CancelledError
Semaphore = asyncio.Semaphore

_READ_BYTES = 1 << 18
_START_TIMEOUT = 2.0
_log = logging.getLogger("hap_sdk")

S = TypeVar("S", bound="Startable")

# Set while a plain function runs in a thread: the client's event loop and that thread.
_handler: ContextVar[Optional[Tuple[asyncio.AbstractEventLoop, object]]] = ContextVar("handler", default=None)


def check_handler(function: Callable[..., Any]) -> None:
    """Raise TypeError unless this client can run the function. It can run both plain and coroutine functions."""
    if not callable(function):
        raise TypeError(f"Expected a function, but got {type(function).__name__}. Pass the function without calling it.")


async def run_handler(function: Callable[..., Any], *args: Any) -> Any:
    """Run a user's function. A plain function runs in a thread, so that it cannot block the event loop."""
    if inspect.iscoroutinefunction(function):
        return await function(*args)
    loop = asyncio.get_running_loop()
    done: Future[Any] = Future()
    done.set_running_or_notify_cancel()

    def run() -> None:
        _handler.set((loop, current_thread()))
        try:
            done.set_result(function(*args))
        except BaseException as error:
            # An asyncio future cannot hold StopIteration.
            done.set_exception(RuntimeError(repr(error)) if isinstance(error, StopIteration) else error)

    # The default executor has only a few threads. The peer limits the concurrent calls.
    Thread(target=copy_context().run, args=(run,), daemon=True).start()
    result = await asyncio.wrap_future(done)
    return await result if inspect.isawaitable(result) else result


def from_handler(call: Coroutine[Any, Any, None]) -> Awaitable[None]:
    """Return a call for the handler to await. A plain function cannot await, so its call is completed first."""
    return result_for_handler(call) or _Done()


def result_for_handler(call: Coroutine[Any, Any, Any]) -> Any:
    """Return a call to await, or its result if a plain function is calling."""
    handler = _handler.get()
    if handler is None or handler[1] is not current_thread():
        return call
    return asyncio.run_coroutine_threadsafe(call, handler[0]).result()


class Startable:
    """An object that both ``await`` and ``async with`` start."""

    _warn: Any = None

    async def __aenter__(self: S) -> S:
        if self._warn is not None:
            self._warn.detach()
        return self

    def __await__(self: S) -> Generator[Any, None, S]:
        return self.__aenter__().__await__()


def start(startable: S, subject: str) -> S:
    """Return an object for the caller to start. Logs one warning if it is dropped, or is not started soon."""
    startable._warn = weakref.finalize(startable, _log.warning, "%s has not started, because it was never awaited. Use 'await' or 'async with'.", subject)
    # Outside an event loop, the program starts the object later.
    with suppress(RuntimeError):
        asyncio.get_running_loop().call_later(_START_TIMEOUT, startable._warn)
    return startable


class _Done:
    """An awaitable that, unlike a coroutine, does not have to be awaited."""

    def __await__(self) -> Any:
        return iter(())


class BackgroundTask:
    """Runs a coroutine concurrently with its creator."""

    def __init__(self, function: Callable[[], Awaitable[None]]) -> None:
        self._task = asyncio.ensure_future(function())

    def cancel(self) -> None:
        """Cancel the task by raising CancelledError in it."""
        self._task.cancel()

    async def wait(self) -> None:
        """Wait for the task and re-raise its exception. Cancelling the wait does not cancel the task."""
        await asyncio.shield(self._task)


def repeat(function: Callable[[], Awaitable[None]], delays: Iterable[float]) -> Callable[[], None]:
    """Run a function in the background after each delay, until the returned function is called."""

    async def run() -> None:
        for delay in delays:
            await sleep(delay)
            await function()

    return BackgroundTask(run).cancel


class Connection:
    """A connection with one deadline for all operations. Raises TimeoutError after the deadline."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, timeout: float) -> None:
        self._reader, self._writer = reader, writer
        self._timed_out = False
        # Avoid asyncio.wait_for: before Python 3.12, it loses a cancellation that arrives just as the awaited operation completes.
        self._deadline = asyncio.get_running_loop().call_later(timeout, self._expire)

    @classmethod
    async def open(cls, connected: Optional[socket.socket], host: str, port: int, tls: Optional[ssl.SSLContext], timeout: float) -> Connection:
        """Use a connected socket, or else connect to the port."""
        return cls(*await (asyncio.open_connection(sock=connected) if connected else asyncio.open_connection(host, port, ssl=tls)), timeout)

    def raw_socket(self) -> Any:
        return self._writer.get_extra_info("socket")

    def remote(self) -> Any:
        return self._writer.get_extra_info("peername")

    async def write(self, data: bytes) -> None:
        self._writer.write(data)
        try:
            await self._writer.drain()
        except OSError:
            self._raise_if_timed_out()
            raise

    async def read(self) -> bytes:
        """Return the next received bytes, or empty bytes at the end of the stream."""
        try:
            data = await self._reader.read(_READ_BYTES)
        except OSError:
            self._raise_if_timed_out()
            raise
        if not data:
            self._raise_if_timed_out()
        return data

    def close(self) -> None:
        self._deadline.cancel()
        self._writer.close()

    def _expire(self) -> None:
        self._timed_out = True
        self._writer.transport.abort()

    def _raise_if_timed_out(self) -> None:
        if self._timed_out:
            raise TimeoutError
