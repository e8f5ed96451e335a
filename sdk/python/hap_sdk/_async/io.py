"""I/O primitives that differ between the async and sync clients: TCP connections, sleeping and background tasks."""

from __future__ import annotations

import asyncio
from typing import Awaitable, Callable

sleep = asyncio.sleep
CancelledError = asyncio.CancelledError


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


class Connection:
    """A TCP connection with one deadline for all operations. Raises TimeoutError after the deadline."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, timeout: float) -> None:
        self._reader, self._writer = reader, writer
        self._timed_out = False
        # Avoid asyncio.wait_for: before Python 3.12, it loses a cancellation that arrives just as the awaited operation completes.
        self._deadline = asyncio.get_running_loop().call_later(timeout, self._expire)

    @classmethod
    async def open(cls, host: str, port: int, timeout: float) -> Connection:
        return cls(*await asyncio.open_connection(host, port), timeout)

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
            data = await self._reader.read(1 << 16)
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
