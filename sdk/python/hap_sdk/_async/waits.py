"""Warnings about tasks that wait for more than their turn."""

from __future__ import annotations

import itertools
import logging
import re
import threading
from contextlib import contextmanager
from typing import Any, Awaitable, Callable, Dict, FrozenSet, Generator, Set, Tuple

from .. import _rpc as rpc
from .._http import NoResponse
from ..errors import HAPError
from .io import repeat

_INTERVAL = 3.0
_MAX_REMEMBERED_REASONS = 256
_log = logging.getLogger("hap_sdk")

# The parameters of the waiting requests, oldest first.
_Waits = Dict[object, Dict[str, Any]]


class WaitMonitor:
    """Logs why the tasks for which a client waits are blocked. For each kind of work, it polls one task: the newest, which waits the longest."""

    def __init__(self, send: Callable[[str, Dict[str, Any]], Awaitable[Any]]) -> None:
        self._send = send
        self._lock = threading.Lock()
        self._kinds: Dict[FrozenSet[bytes], Tuple[_Waits, Callable[[], None]]] = {}
        self._logged: Set[str] = set()

    @contextmanager
    def watch(self, params: Dict[str, Any]) -> Generator[None, None, None]:
        """Watch the task of a recursive.get request, or of a recursive.run request that has its idempotency key."""
        needs = rpc.request("recursive.run", {name: params[name] for name in ("taskType", "worker", "plan") if name in params})[1]
        kind = frozenset(re.findall(rb'"(?:taskType|task_type|tool|worker)": ?"[^"]*"', needs))
        key = object()
        with self._lock:
            if kind not in self._kinds:
                created: _Waits = {}
                self._kinds[kind] = created, repeat(lambda: self._check(created), itertools.repeat(_INTERVAL))
            waits, stop = self._kinds[kind]
            waits[key] = dict(params)
        try:
            yield
        finally:
            with self._lock:
                del waits[key]
                if not waits:
                    del self._kinds[kind]
                    stop()

    async def _check(self, waits: _Waits) -> None:
        with self._lock:
            newest = next(reversed(waits.values()), None)
        if newest is None:
            return
        try:
            if "taskId" not in newest:
                # The task's ID is unknown at first, but its idempotency key returns the same task.
                newest["taskId"] = (await self._send("recursive.run", {**newest, "wait": False}))["taskId"]
            task = await self._send("recursive.get", {"taskId": newest["taskId"], "progressOnly": True})
        except (NoResponse, HAPError) as error:
            _log.debug("Failed to read the progress of a task: %s", error)
            return
        reason = task.get("progress", {}).get("waitReason")
        if reason and reason not in self._logged and len(self._logged) < _MAX_REMEMBERED_REASONS:
            self._logged.add(reason)
            _log.warning("Task %s is blocked: %s", newest["taskId"], reason)
