"""The size of each session's batch."""

from __future__ import annotations

import threading
from typing import Any, Dict

_MAX_SESSIONS = 1024
# The client holds back no task of a smaller burst.
_MIN_BURST = 96


class BurstCounter:
    """Counts the tasks of each session, so that the peer also knows of those that the client holds back."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._tasks: Dict[str, int] = {}

    def add(self, method: str, params: Dict[str, Any]) -> None:
        """Count a request if it waits for a task in a session. A caller may first start the same task without waiting."""
        if method != "recursive.run" or "sessionId" not in params or params.get("wait") is False:
            return
        session = str(params["sessionId"])
        with self._lock:
            if len(self._tasks) == _MAX_SESSIONS and session not in self._tasks:
                del self._tasks[min(self._tasks, key=self._tasks.__getitem__)]
            self._tasks[session] = self._tasks.get(session, 0) + 1

    def annotate(self, method: str, params: Dict[str, Any]) -> Dict[str, Any]:
        """Return a request's parameters with the current count of its session, if it is part of a burst."""
        count = self._tasks.get(str(params.get("sessionId")), 0) if method == "recursive.run" else 0
        return {**params, "expectedTasks": count} if count > _MIN_BURST else params
