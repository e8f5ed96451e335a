"""Tells Ctrl-C from other exits, and passes it to the threads that wait for work. Python raises KeyboardInterrupt only in the main thread.

The signal's handler stays as it is: this module only reads the file descriptor to which Python reports each signal.
"""

from __future__ import annotations

import asyncio
import atexit
import os
import selectors
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Generator
from concurrent.futures import Executor
from contextlib import contextmanager, suppress

# A thread pool runs its queue even after Ctrl-C. Those requests follow the interrupted ones at once.
_REFUSAL_TIME = 1.0
_EXIT_TIMEOUT = 3.0

abort_at_exit: set[Callable[[], None]] = set()
"""The functions to call when the program exits without a crash."""


class Wait:
    """A request that waits for a task or a tool."""

    def __init__(self, is_in_handler: bool) -> None:
        _watcher.receive()
        self.earlier_ctrl_cs = _watcher.ctrl_cs
        self.is_in_handler = is_in_handler
        self.is_interrupted = False
        self.has_raised = False
        self.unblock: Callable[[], None] = lambda: None


class _Watcher:
    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.waits: dict[int, Wait] = {}
        self.refuses_until = 0.0
        self.sockets: tuple[socket.socket, socket.socket] | None = None
        self.ctrl_cs = 0
        self.is_terminated = False
        """Whether SIGTERM has followed the last Ctrl-C."""
        self._is_reading = False

    def start(self) -> None:
        if self.sockets and not self._is_reading:
            self._is_reading = True
            threading.Thread(target=self._read, args=(self.sockets[0],), daemon=True).start()

    def receive(self) -> None:
        """Record the signals that have arrived."""
        with self.changed, suppress(BlockingIOError):
            while self.sockets and (signals := self.sockets[0].recv(4096)):
                for number in signals:
                    self._record(number)

    def _record(self, number: int) -> None:
        if number == signal.SIGTERM:
            self.is_terminated = True
        if number != signal.SIGINT:
            return
        self.ctrl_cs, self.is_terminated = self.ctrl_cs + 1, False
        # Without the reading thread, the signal may be old.
        if self._is_reading and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
            self.refuses_until = time.monotonic() + _REFUSAL_TIME
            for wait in self.waits.values():
                wait.is_interrupted = True
            for wait in self.waits.values():
                wait.unblock()

    def _read(self, reader: socket.socket) -> None:
        with selectors.DefaultSelector() as selector:
            selector.register(reader, selectors.EVENT_READ)
            while self.sockets:
                selector.select()
                self.receive()


_watcher = _Watcher()


def listen_for_interrupts() -> None:
    """Receive a copy of each signal, unless another library does. Only the main thread can arrange that."""
    if threading.current_thread() is threading.main_thread():
        reader, writer = _watcher.sockets or socket.socketpair()
        reader.setblocking(False)
        writer.setblocking(False)
        _watcher.sockets = reader, writer
        earlier = signal.set_wakeup_fd(writer.fileno(), warn_on_full_buffer=False)
        if earlier not in (-1, writer.fileno()):
            signal.set_wakeup_fd(earlier)


def follows_ctrl_c(earlier_ctrl_cs: int = 0) -> bool:
    """Return whether another Ctrl-C has arrived, and no SIGTERM after it."""
    _watcher.receive()
    return _watcher.ctrl_cs > earlier_ctrl_cs and not _watcher.is_terminated


def is_interruption(error: BaseException, earlier_ctrl_cs: int = 0) -> bool:
    """Return whether an exception that ends a request comes from Ctrl-C or from the program's own cancellation."""
    if isinstance(error, asyncio.CancelledError):
        # asyncio.run cancels every task while SystemExit leaves it. The signals that an event loop handles are not reported here.
        cause = error.__context__
        while isinstance(cause, asyncio.CancelledError):
            cause = cause.__context__
        if not isinstance(cause, SystemExit) or getattr(signal.getsignal(signal.SIGINT), "__module__", None) == "asyncio.unix_events":
            return True
        error = cause
    return isinstance(error, KeyboardInterrupt) or (isinstance(error, SystemExit) and follows_ctrl_c(earlier_ctrl_cs))


def _is_draining_pool() -> bool:
    """Return whether Ctrl-C is leaving a pool's block or the program, and the main thread only waits for the remaining jobs."""
    if not follows_ctrl_c():
        return False
    main = sys._current_frames().get(threading.main_thread().ident or 0)  # pyright: ignore[reportPrivateUsage]
    for frame, _ in traceback.walk_stack(main) if main else ():
        if frame.f_code is Executor.__exit__.__code__:
            return isinstance(frame.f_locals.get("exc_val"), (KeyboardInterrupt, SystemExit))
        if (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("threading", "_shutdown"):
            return isinstance(_get_uncaught(), KeyboardInterrupt)
    return False


def _get_uncaught() -> BaseException | None:
    return getattr(sys, "last_value", None)


@contextmanager
def watch(wait: Wait) -> Generator[None, None, None]:
    """Let Ctrl-C raise KeyboardInterrupt in the current thread's request."""
    if threading.current_thread() is threading.main_thread() or threading.get_ident() in _watcher.waits:
        yield
        return
    with _watcher.changed:
        if time.monotonic() < _watcher.refuses_until or _is_draining_pool():
            raise KeyboardInterrupt
        _watcher.start()
        _watcher.waits[threading.get_ident()] = wait
    try:
        yield
    finally:
        with _watcher.changed:
            del _watcher.waits[threading.get_ident()]
            if wait.is_interrupted:
                _watcher.refuses_until = time.monotonic() + _REFUSAL_TIME
            _watcher.changed.notify_all()


def check(unblock: Callable[[], None]) -> None:
    """Raise KeyboardInterrupt once if the current thread's request is interrupted. A later interruption calls ``unblock``."""
    if wait := _watcher.waits.get(threading.get_ident()):
        wait.unblock = unblock
        if wait.is_interrupted and not wait.has_raised:
            wait.has_raised = True
            raise KeyboardInterrupt


@atexit.register
def _exit() -> None:
    """Let daemon threads cancel their work, and cancel the work of stopped event loops."""
    with _watcher.changed:
        _watcher.changed.wait_for(lambda: not any(wait.is_interrupted for wait in _watcher.waits.values()), _EXIT_TIMEOUT)
    if not isinstance(_get_uncaught(), Exception):
        for abort in list(abort_at_exit):
            abort()
    with _watcher.changed:
        sockets, _watcher.sockets = _watcher.sockets, None
    # The operating system closes them. Python may still report a signal to the writer.
    for end in sockets or ():
        end.detach()


def _reset() -> None:
    """A child's signals must not reach its parent."""
    global _watcher
    if _watcher.sockets and (earlier := signal.set_wakeup_fd(-1)) != _watcher.sockets[1].fileno():
        signal.set_wakeup_fd(earlier)
    for end in _watcher.sockets or ():
        end.close()
    abort_at_exit.clear()
    _watcher = _Watcher()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset)
