"""The caller of the running task or tool call, whose rights limit the lessons that its handler receives."""

from __future__ import annotations

import os
from collections.abc import Generator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

_METHODS_WITH_CALLER = frozenset(
    {
        "agent.step",
        "learning.context",
        "learning.recall",
        "lessons.add",
        "lessons.get",
        "lessons.list",
        "lessons.poll",
        "playbook.show",
        "recursive.run",
        "tool.invoke",
    }
)


@dataclass
class _Served:
    """A handler's caller. It is cleared when the handler returns, because the handler's background work can outlive it."""

    on_behalf_of: str | None


_current: ContextVar[_Served | None] = ContextVar("hyperspace_on_behalf_of", default=None)


def find_on_behalf_of() -> str | None:
    """Return the caller for which the calling code works: that of its handler, or of the `task serve` command that started the program."""
    served = _current.get()
    return (served.on_behalf_of if served else None) or os.environ.get("HYPERSPACE_ON_BEHALF_OF") or None


def add_on_behalf_of(method: str, params: dict[str, Any]) -> None:
    """Add the current caller to a request that returns lessons or starts further work."""
    if method in _METHODS_WITH_CALLER and (on_behalf_of := find_on_behalf_of()):
        params.setdefault("onBehalfOf", on_behalf_of)


@contextmanager
def working_for(on_behalf_of: str | None) -> Generator[None, None, None]:
    """Run a handler for the caller of its task or tool call."""
    served = _Served(on_behalf_of)
    _current.set(served)
    try:
        yield
    finally:
        served.on_behalf_of = None
