"""The task whose handler is running. All clients and middleware of the process share its context variable."""

from __future__ import annotations

from collections import deque
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, Deque, Dict, Generator, Optional

_MAX_RUNS = 16


@dataclass(eq=False)
class RunningTask:
    """A worker's task while its handler runs."""

    caller: object
    """The Caller of the client that serves the task."""
    assigned: Any
    """The Task that the handler received."""
    runs: Deque[Dict[str, str]] = field(default_factory=lambda: deque(maxlen=_MAX_RUNS))
    """The latest runs that middleware began for the task, oldest first."""
    has_ended: bool = False
    """Whether the handler has returned. Its background work can outlive it."""


_current: ContextVar[Optional[RunningTask]] = ContextVar("hyperspace_task", default=None)


def find_running_task() -> Optional[RunningTask]:
    """Return the task of the calling handler, if there is one."""
    task = _current.get()
    return None if task is None or task.has_ended else task


@contextmanager
def handling(task: Optional[RunningTask]) -> Generator[None, None, None]:
    """Run a handler with its task. A tool's function has none, even if a task's handler offered the tool."""
    _current.set(task)
    try:
        yield
    finally:
        if task:
            task.has_ended = True
