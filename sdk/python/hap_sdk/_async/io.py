"""I/O operations that differ between the async and sync clients: connections, sleeping, background tasks and the user's handlers."""

from __future__ import annotations

import asyncio
import inspect
import logging
import socket
import ssl
import weakref
from concurrent.futures import Future
from contextlib import nullcontext, suppress
from contextvars import ContextVar, copy_context
from threading import Thread, current_thread
from typing import Any, AsyncGenerator, Awaitable, Callable, Coroutine, Dict, Generator, Iterable, Optional, Tuple, TypeVar

from .._http import Silence, Silent
from .._pool import Pool, is_readable

sleep = asyncio.sleep
CancelledError = asyncio.CancelledError
Semaphore = asyncio.Semaphore
# asyncio turns Ctrl-C into a cancellation of each task.
watch_interrupts = nullcontext

_READ_BYTES = 1 << 18
_START_TIMEOUT = 2.0
_DIAL_TIMEOUT = 15.0
_MAX_CLEANUPS = 3
_log = logging.getLogger("hap_sdk")

S = TypeVar("S", bound="Startable")
T = TypeVar("T")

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


async def finish(cleanup: Callable[[], Awaitable[None]]) -> None:
    """Run a repeatable cleanup after a cancellation. asyncio.run cancels every task again when its main task has ended."""
    for _ in range(_MAX_CLEANUPS):
        with suppress(CancelledError):
            return await asyncio.shield(cleanup())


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


class _Writer(asyncio.StreamWriter):
    def __del__(self) -> None:
        """Leave the socket to its transport. The base class would use an event loop that may be closed, or belong to the parent of a fork."""


async def _open_streams(*address: Any, **options: Any) -> Tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
    transport, protocol = await loop.create_connection(lambda: asyncio.StreamReaderProtocol(reader), *address, **options)
    return reader, _Writer(transport, protocol, reader, loop)


class Connection:
    """A connection with one deadline for all operations. Raises TimeoutError after the deadline, and Silent if a peer behind TLS is silent."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, timeout: float, has_heartbeats: bool) -> None:
        self._reader, self._writer, self._has_heartbeats = reader, writer, has_heartbeats
        self._failure: Optional[OSError] = None
        self.pending_bytes = 0
        """The number of bytes that the peer must receive or load before it sends more."""
        self._deadline: Optional[asyncio.TimerHandle] = None
        self.set_timeout(timeout)

    @classmethod
    async def open(cls, connected: Optional[socket.socket], host: str, port: int, tls: Optional[ssl.SSLContext], timeout: float) -> Connection:
        """Use a connected socket, or else connect to the port."""
        if connected:
            return cls(*await _open_streams(sock=connected), timeout, has_heartbeats=False)
        opening = asyncio.ensure_future(_open_streams(host, port, ssl=tls))
        try:
            if not (await asyncio.wait([opening], timeout=_DIAL_TIMEOUT))[0]:
                raise TimeoutError
            return cls(*opening.result(), timeout, has_heartbeats=tls is not None)
        finally:
            opening.cancel()

    def set_timeout(self, timeout: Optional[float]) -> None:
        """Replace the deadline with one after a time in seconds, or with none."""
        if self._deadline:
            self._deadline.cancel()
        # Avoid asyncio.wait_for: before Python 3.12, it loses a cancellation that arrives just as the awaited operation completes.
        self._deadline = None if timeout is None else asyncio.get_running_loop().call_later(timeout, self._abort, TimeoutError())

    def is_quiet(self) -> bool:
        """Return whether the connection is open and its other end has not closed it, even while the event loop was blocked."""
        connected = None if self._writer.is_closing() else self._writer.get_extra_info("socket")
        return connected is not None and not is_readable(connected)

    def raw_socket(self) -> Any:
        connected = self._writer.get_extra_info("socket")
        # A TLS transport forgets its socket when the connection ends, which can happen right after the handshake.
        if connected is None:
            raise ConnectionResetError("the connection was closed")
        return connected

    def remote(self) -> Any:
        return self._writer.get_extra_info("peername")

    async def write(self, data: bytes) -> None:
        self.pending_bytes += len(data)
        self._writer.write(data)
        await self._wait_for_peer(self._writer.drain())

    async def read(self) -> bytes:
        """Return the next received bytes, or empty bytes at the end of the stream."""
        data = await self._wait_for_peer(self._reader.read(_READ_BYTES))
        self.pending_bytes = 0
        if not data and self._failure:
            raise self._failure
        return data

    def close(self) -> None:
        self.set_timeout(None)
        # A forked child may hold the socket too, which would hide a plain close from the peer. The sockets of uvloop raise TypeError.
        with suppress(OSError, TypeError):
            self.raw_socket().shutdown(socket.SHUT_RDWR)
        self._writer.transport.abort()

    async def _wait_for_peer(self, operation: Awaitable[T]) -> T:
        loop, silence = asyncio.get_running_loop(), Silence(self.pending_bytes)

        def tick() -> None:
            nonlocal timer
            try:
                silence.count_interval()
                timer = loop.call_later(Silence.INTERVAL, tick)
            except Silent as error:
                self._abort(error)

        timer = loop.call_later(Silence.INTERVAL, tick) if self._has_heartbeats else None
        try:
            return await operation
        except OSError as error:
            raise self._failure or error from None
        finally:
            if timer:
                timer.cancel()

    def _abort(self, failure: OSError) -> None:
        self._failure = failure
        self._writer.transport.abort()


_pools: Dict[asyncio.AbstractEventLoop, Tuple[Pool[Connection], AsyncGenerator[None, None]]] = {}


async def get_pool() -> Pool[Connection]:
    """Return the idle connections of the running event loop."""
    loop = asyncio.get_running_loop()
    if known := _pools.get(loop):
        return known[0]
    for ended in [other for other in list(_pools) if other.is_closed()]:
        _pools.pop(ended, None)
    pool: Pool[Connection] = Pool()
    closer = _close_with_loop(pool)
    _pools[loop] = pool, closer
    await closer.asend(None)
    return pool


async def _close_with_loop(pool: Pool[Connection]) -> AsyncGenerator[None, None]:
    """asyncio.run closes each suspended generator before its loop, and offers no other notice of the end."""
    try:
        yield
    finally:
        pool.close()
