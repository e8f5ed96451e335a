"""Passes Ctrl-C to the threads that wait for work. Python raises KeyboardInterrupt only in the main thread.

The signal's handler stays as it is: this module only reads the file descriptor to which Python reports each signal.
"""

from __future__ import annotations

import atexit
import os
import signal
import socket
import threading
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress

# A thread pool runs its queue even after Ctrl-C. Those requests follow the interrupted ones at once.
_REFUSAL_TIME = 1.0
_EXIT_TIMEOUT = 3.0


class Wait:
    """A request that waits for a task or a tool."""

    def __init__(self) -> None:
        self.is_interrupted = False
        self.has_raised = False
        self.unblock: Callable[[], None] = lambda: None


class _Watcher:
    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.waits: dict[int, Wait] = {}
        self.refuses_until = 0.0
        self.sockets: tuple[socket.socket, socket.socket] | None = None
        self._is_reading = False

    def start(self) -> None:
        if self.sockets and not self._is_reading:
            self._is_reading, reader = True, self.sockets[0]
            # Earlier signals interrupted no thread.
            reader.setblocking(False)
            with suppress(BlockingIOError):
                while reader.recv(4096):
                    pass
            reader.setblocking(True)
            threading.Thread(target=self._read, args=(reader,), daemon=True).start()

    def _read(self, reader: socket.socket) -> None:
        while signals := reader.recv(4096):
            if signal.SIGINT in signals and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
                with self.changed:
                    self.refuses_until = time.monotonic() + _REFUSAL_TIME
                    for wait in self.waits.values():
                        wait.is_interrupted = True
                    for wait in self.waits.values():
                        wait.unblock()


_watcher = _Watcher()


def listen() -> None:
    """Receive a copy of each signal, unless another library does. Only the main thread can arrange that."""
    if threading.current_thread() is threading.main_thread():
        _watcher.sockets = _watcher.sockets or socket.socketpair()
        writer = _watcher.sockets[1]
        writer.setblocking(False)
        earlier = signal.set_wakeup_fd(writer.fileno(), warn_on_full_buffer=False)
        if earlier not in (-1, writer.fileno()):
            signal.set_wakeup_fd(earlier)


@contextmanager
def watch(wait: Wait) -> Generator[None, None, None]:
    """Let Ctrl-C raise KeyboardInterrupt in the current thread's request."""
    if threading.current_thread() is threading.main_thread() or threading.get_ident() in _watcher.waits:
        yield
        return
    with _watcher.changed:
        if time.monotonic() < _watcher.refuses_until:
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
    """Let daemon threads cancel their work."""
    with _watcher.changed:
        _watcher.changed.wait_for(lambda: not any(wait.is_interrupted for wait in _watcher.waits.values()), _EXIT_TIMEOUT)
    # The operating system closes them. Python may still report a signal to the writer.
    for end in _watcher.sockets or ():
        end.detach()


def _reset() -> None:
    """A child's signals must not reach its parent."""
    global _watcher
    if _watcher.sockets and (earlier := signal.set_wakeup_fd(-1)) != _watcher.sockets[1].fileno():
        signal.set_wakeup_fd(earlier)
    for end in _watcher.sockets or ():
        end.close()
    _watcher = _Watcher()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset)
