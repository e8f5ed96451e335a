"""I/O operations that differ between the async and sync clients: connections, sleeping, background tasks and the user's handlers."""

from __future__ import annotations

import atexit
import inspect
import math
import socket
import ssl
import threading
import time
from threading import Thread
from typing import Any, Callable, Iterable, Optional, TypeVar

from .. import _interrupts
from .._http import Silence
from .._pool import Pool, is_readable

Semaphore = threading.Semaphore
watch_interrupts = _interrupts.watch

_READ_BYTES = 1 << 18
_DIAL_TIMEOUT = 15.0

S = TypeVar("S", bound="Startable")
T = TypeVar("T")


def sleep(seconds: float) -> None:
    """Wait, as between two attempts of a request."""
    time.sleep(seconds)
    _interrupts.check(lambda: None)


def check_handler(function: Callable[..., Any]) -> None:
    """Raise TypeError unless this client can run the function. It can run only plain functions."""
    if not callable(function):
        raise TypeError(f"Expected a function, but got {type(function).__name__}. Pass the function without calling it.")
    if inspect.iscoroutinefunction(function):
        raise TypeError("SyncHAPClient cannot run an async function. Remove 'async' from the function, or use HAPClient.")


def run_handler(function: Callable[..., Any], *args: Any) -> Any:
    """Run a user's function in the current thread."""
    return function(*args)


def finish(cleanup: Callable[[], None]) -> None:
    """Run a cleanup after Ctrl-C. Mirrors the async client for the generated code."""
    cleanup()


def from_handler(call: None) -> None:
    """Do nothing, because the call has already completed. Mirrors the async client for the generated code."""


def result_for_handler(result: Any) -> Any:
    """Return the result of a completed call. Mirrors the async client for the generated code."""
    return result


class Startable:
    """An object that ``with`` starts unless it is running."""

    def __enter__(self: S) -> S:
        return self


def start(startable: S, _subject: str) -> S:
    """Start an object, and return it."""
    return startable.__enter__()


class CancelledError(BaseException):
    """Never raised, because threads cannot be cancelled. Mirrors asyncio.CancelledError for the generated code."""


class BackgroundTask:
    """Runs a function in a daemon thread, which does not prevent the process from exiting."""

    def __init__(self, function: Callable[[], None]) -> None:
        self._function = function
        self._error: Optional[Exception] = None
        self._thread = Thread(target=self._run, daemon=True)
        self._thread.start()

    def cancel(self) -> None:
        """Do nothing, because threads cannot be cancelled."""

    def wait(self) -> None:
        """Wait for the thread and re-raise its exception."""
        self._thread.join()
        if self._error is not None:
            raise self._error

    def _run(self) -> None:
        try:
            self._function()
        except Exception as error:
            self._error = error


def repeat(function: Callable[[], None], delays: Iterable[float]) -> Callable[[], None]:
    """Run a function in the background after each delay, until the returned function is called."""
    stopped = threading.Event()

    def run() -> None:
        for delay in delays:
            if stopped.wait(delay):
                return
            function()

    BackgroundTask(run)
    return stopped.set


class Connection:
    """A connection with one deadline for all operations. Raises TimeoutError after the deadline, and Silent if a peer behind TLS is silent."""

    def __init__(self, connected: socket.socket, deadline: float) -> None:
        self._socket, self._deadline = connected, deadline
        self.pending_bytes = 0
        """The number of bytes that the peer must receive or load before it sends more."""

    @classmethod
    def open(cls, connected: Optional[socket.socket], host: str, port: int, tls: Optional[ssl.SSLContext], timeout: float) -> Connection:
        """Use a connected socket, or else connect to the port."""
        deadline = time.monotonic() + timeout
        try:
            connected = connected or socket.create_connection((host, port), min(timeout, _DIAL_TIMEOUT))
            return cls(tls.wrap_socket(connected, server_hostname=host) if tls else connected, deadline)
        except socket.timeout:
            # socket.timeout is an alias of TimeoutError only from Python 3.10.
            raise TimeoutError from None

    def set_timeout(self, timeout: Optional[float]) -> None:
        """Replace the deadline with one after a time in seconds, or with none."""
        self._deadline = math.inf if timeout is None else time.monotonic() + timeout

    def is_quiet(self) -> bool:
        """Return whether the connection is open and has received nothing since its last response."""
        return not is_readable(self._socket)

    def raw_socket(self) -> Any:
        return self._socket

    def remote(self) -> Any:
        return self._socket.getpeername()

    def write(self, data: bytes) -> None:
        self.pending_bytes += len(data)
        rest = memoryview(data)
        while rest:
            rest = rest[self._wait_for_peer(self._socket.send, rest) :]

    def read(self) -> bytes:
        """Return the next received bytes, or empty bytes at the end of the stream."""
        data = self._wait_for_peer(self._socket.recv, _READ_BYTES)
        self.pending_bytes = 0
        return data

    def close(self) -> None:
        self._unblock()
        self._socket.close()

    def _unblock(self) -> None:
        try:
            # Unblock any thread that is reading from the socket.
            self._socket.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass  # Already closed by the remote side.

    def _wait_for_peer(self, operation: Callable[[Any], T], argument: Any) -> T:
        silence = Silence(self.pending_bytes)
        while (remaining := self._deadline - time.monotonic()) > 0:
            _interrupts.check(self._unblock)
            self._socket.settimeout(min(remaining, Silence.INTERVAL))
            try:
                return operation(argument)
            except socket.timeout as error:
                # The kernel's own timeout has an error number, and has ended the connection.
                if error.errno is not None:
                    raise ConnectionError(error.strerror) from error
            finally:
                _interrupts.check(lambda: None)
            if isinstance(self._socket, ssl.SSLSocket):
                silence.count_interval()
        raise TimeoutError


_pool: Pool[Connection] = Pool()
atexit.register(_pool.close)


def get_pool() -> Pool[Connection]:
    """Return the idle connections, which all threads share."""
    return _pool
