"""The local copy of a session's trace."""

from __future__ import annotations

import threading
from collections import OrderedDict
from typing import Any, Dict, List, Mapping

# A local trace has the same bounds as the peer's.
_MAX_STEPS = 10_000
_MAX_TEXT_LENGTH = 4 * 1024 * 1024
_OMITTED = "[left out: the session's trace is full]"
_TEXTS = ("input", "output")
_lock = threading.Lock()


class Trace:
    """Updates a session from responses, which arrive in any order and on any thread."""

    def __init__(self) -> None:
        self.first_missing = 0
        self._calls = 0
        self._steps: List[Any] = []
        # The text length of each step that still has its text, by index, oldest first.
        self._lengths: OrderedDict[int, int] = OrderedDict()
        self._text_length = 0

    def count_calls(self, change: int) -> int:
        """Change the number of pending calls, and return it."""
        with _lock:
            self._calls += change
            return self._calls

    def add(self, session: Dict[str, Any], step: Any, budget: Any) -> None:
        """Apply a call's result."""
        with _lock:
            self._place(step)
            if step["index"] >= session["steps"]:
                session.update(budget=budget, steps=step["index"] + 1)

    def take(self, session: Dict[str, Any], snapshot: Mapping[str, Any], is_newest: bool) -> None:
        """Apply a snapshot that has all steps which are missing here."""
        with _lock:
            for step in snapshot["trace"]:
                self._place(step)
            self._skip_known(snapshot["steps"])
            newer = {name: session[name] for name in ("budget", "steps")} if session["steps"] > snapshot["steps"] else {}
            if is_newest or snapshot["steps"] > session["steps"]:
                session.update({**snapshot, **newer, "trace": self._steps})

    def _place(self, step: Any) -> None:
        index = step["index"]
        at = self._search(index)
        self._steps[at : at + self._has(at, index)] = [step]
        length = sum(len(str(step.get(name))) for name in _TEXTS)
        self._text_length += length - self._lengths.pop(index, 0)
        self._lengths[index] = length
        if len(self._steps) > _MAX_STEPS:
            self._text_length -= self._lengths.pop(self._steps.pop(0)["index"], 0)
        self._skip_known(0)
        while self._text_length > _MAX_TEXT_LENGTH:
            index, length = self._lengths.popitem(last=False)
            self._text_length -= length
            at = self._search(index)
            if self._has(at, index):
                self._steps[at].update({name: _OMITTED for name in _TEXTS if self._steps[at].get(name)})

    def _skip_known(self, start: int) -> None:
        self.first_missing = max(self.first_missing, start)
        while self._has(self._search(self.first_missing), self.first_missing):
            self.first_missing += 1

    def _has(self, position: int, index: int) -> bool:
        return position < len(self._steps) and self._steps[position]["index"] == index

    def _search(self, index: int) -> int:
        """Return the position of the first step whose index is at least the given one. bisect has no key before Python 3.10."""
        low, high = 0, len(self._steps)
        while low < high:
            middle = (low + high) // 2
            low, high = (middle + 1, high) if self._steps[middle]["index"] < index else (low, middle)
        return low
