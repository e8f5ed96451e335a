"""Keeps idle connections for later calls. A connection enters the pool only after its other end has proved itself and has completed a response."""

from __future__ import annotations

import os
import select
import time
from collections.abc import Hashable
from typing import Any, Generic, Protocol, TypeVar

# The peer and proxies close an idle connection much later, so a request does not cross that close.
_MAX_IDLE_SECONDS = 4.0
_MAX_IDLE_CONNECTIONS = 32


class Poolable(Protocol):
    def is_quiet(self) -> bool:
        """Return whether the connection is open and has received nothing since its last response."""
        ...

    def close(self) -> None: ...


C = TypeVar("C", bound=Poolable)


class Pool(Generic[C]):
    """The idle connections of one process. It has no lock, which a fork or a signal handler could find held: removing an entry claims it."""

    def __init__(self) -> None:
        self._idle: dict[C, tuple[Hashable, float]] = {}
        self._process = os.getpid()
        self._is_closed = False

    def take(self, key: Hashable) -> C | None:
        """Remove and return the newest usable connection with a key. Closes the expired and broken ones that it passes."""
        oldest = time.monotonic() - _MAX_IDLE_SECONDS
        for connection, (known, since) in reversed(self._get_idle().copy().items()):
            if (known != key and since >= oldest) or self._idle.pop(connection, None) is None:
                continue
            if since >= oldest and connection.is_quiet():
                return connection
            connection.close()
        return None

    def keep(self, key: Hashable, connection: C) -> None:
        """Add a connection, and close the oldest one if the pool is full."""
        self._get_idle()[connection] = key, time.monotonic()
        self._trim(0 if self._is_closed else _MAX_IDLE_CONNECTIONS)

    def clear(self) -> None:
        """Close the idle connections."""
        self._trim(0)

    def close(self) -> None:
        """Close the idle connections, and keep no later ones."""
        self._is_closed = True
        self.clear()

    def _trim(self, size: int) -> None:
        idle = list(self._get_idle())
        for connection in idle[: max(0, len(idle) - size)]:
            if self._idle.pop(connection, None) is not None:
                connection.close()

    def _get_idle(self) -> dict[C, tuple[Hashable, float]]:
        # A forked child shares its parent's sockets, so it must neither use them nor shut them down.
        if self._process != os.getpid():
            self._idle = {}
            self._process = os.getpid()
        return self._idle


def is_readable(connection: Any) -> bool:
    """Return whether a socket has unread bytes, or was closed by its other end."""
    if not hasattr(select, "poll"):
        return bool(select.select([connection], [], [], 0)[0])
    # Unlike select, poll accepts descriptors above 1023.
    poller = select.poll()
    poller.register(connection, select.POLLIN)
    return bool(poller.poll(0))
