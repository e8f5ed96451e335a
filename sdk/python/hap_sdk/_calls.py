"""Tool calls, and the true results of wrapped tools."""

from __future__ import annotations

import json
import re
import threading
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import Any, Dict, Generator, Iterable, List, Literal, Mapping, Optional

from ._conversations import remember
from ._rpc import new_key

_MAX_ENTRIES = 1000
_MAX_KEYS = 10_000
_MIN_UNIQUE_ID_LENGTH = 16
_BUILT_IN_CALLS = ("web_search_call", "file_search_call", "code_interpreter_call", "image_generation_call")


@dataclass(eq=False)
class ToolCall:
    """A tool call. An MCP server does not receive its ID."""

    id: Optional[str]
    name: str
    input: Any
    output: Any = None
    """The result, the error of a failed call, or a person's reason for a denial."""
    status: Literal["pending", "ok", "failed", "denied", "approved"] = "pending"
    remedy: Optional[str] = None
    """How to reveal the true result, if the framework may have hidden it."""

    @property
    def has_unique_id(self) -> bool:
        """Whether the ID is random. Some servers number the calls of every conversation, as in `call_0` or `functions.find:0`."""
        return self.id is not None and len(self.id) >= _MIN_UNIQUE_ID_LENGTH and ":" not in self.id


# A tool's function does not receive its call's ID.
_running: ContextVar[Optional[ToolCall]] = ContextVar("running", default=None)


class CallLog:
    """Holds the true results of wrapped tools until their runs read them. This class is thread-safe."""

    def __init__(self) -> None:
        self._entries: List[ToolCall] = []
        self._lock = threading.Lock()

    @contextmanager
    def observe(self, call: ToolCall) -> Generator[ToolCall, None, None]:
        """Log a call while it runs. The block sets its output and status, and an exception is its error. A call that stays pending is dropped."""
        with self._lock:
            self._entries = [*self._entries[1 - _MAX_ENTRIES :], call]
        token = _running.set(call)
        try:
            yield call
        except Exception as error:
            call.output, call.status = str(error), "failed"
            raise
        finally:
            _running.reset(token)
            with self._lock:
                if call.status == "pending" and call in self._entries:
                    self._entries.remove(call)

    def reject(self, call: ToolCall, reason: str) -> None:
        """Mark a call as failed, and drop its result if it has one."""
        self.take(call)
        with self._lock:
            self._entries = [*self._entries[1 - _MAX_ENTRIES :], replace(call, output=reason, status="failed")]

    def is_completed(self, call: ToolCall) -> bool:
        with self._lock:
            return any(entry.status != "pending" and _matches(entry, call) for entry in self._entries)

    def is_running(self, call: ToolCall) -> bool:
        with self._lock:
            return any(entry.status == "pending" and _matches(entry, call) for entry in self._entries)

    def take(self, call: ToolCall) -> Optional[ToolCall]:
        """Remove and return the true result of a call, if a wrapped tool has completed it."""
        with self._lock:
            entry = next((entry for entry in self._entries if entry.status != "pending" and _matches(entry, call)), None)
            if entry is None:
                return None
            self._entries.remove(entry)
        return replace(call, output=entry.output, status=entry.status, remedy=None)


class CallKeys:
    """Links the idempotency keys of calls to their runs, so that an erasure finds the stored results. This class is thread-safe."""

    def __init__(self) -> None:
        self.count = 0
        self._unclaimed: Dict[str, tuple[int, ToolCall]] = {}
        # A server can repeat call IDs, so a claimed key can still belong to another run.
        self._claimed: Dict[str, tuple[int, ToolCall]] = {}
        self._lock = threading.Lock()

    def create(self, name: str, params: Mapping[str, Any]) -> str:
        key = new_key("tool.invoke")
        # A copy does not retain the call's result.
        call = replace(_running.get() or ToolCall(None, name, params))
        with self._lock:
            remember(self._unclaimed, key, (self.count, call), _MAX_KEYS)
            self.count += 1
        return key

    def claim(self, calls: List[ToolCall], first_index: int) -> List[str]:
        """Return every key from first_index on that may belong to a run's calls, or to their retries."""
        with self._lock:
            entries = {**self._claimed, **self._unclaimed}
            found = [key for key, (index, entry) in entries.items() if index >= first_index and any(_matches(entry, call) for call in calls)]
            for key in found:
                self._unclaimed.pop(key, None)
                remember(self._claimed, key, entries[key], _MAX_KEYS)
        return found


def parse_input(text: Optional[str]) -> Any:
    """Parse a call's arguments. Invalid JSON is returned as text."""
    try:
        return json.loads(text or "{}")
    except ValueError:
        return text


def read_hosted_calls(items: Iterable[Mapping[str, Any]]) -> List[ToolCall]:
    """Return the calls that the provider or a hosted MCP server ran, from the output items of OpenAI's Responses API."""
    calls: List[ToolCall] = []
    for item in items:
        if item.get("type") == "mcp_call":
            error = item.get("error")
            calls.append(ToolCall(item.get("id"), item["name"], parse_input(item.get("arguments")), error or item.get("output"), "failed" if error else "ok"))
        elif item.get("type") in _BUILT_IN_CALLS:
            arguments = item.get("action") or item.get("queries") or item.get("code")
            status = item.get("status")
            calls.append(ToolCall(item.get("id"), item["type"].removesuffix("_call"), arguments, status, "failed" if status == "failed" else "ok"))
    return calls


def read_hosted_tools(server: Mapping[str, Any]) -> List[str]:
    """Return the allowed tools in the settings of a hosted MCP server."""
    allowed: Any = server.get("allowed_tools") or []
    return allowed.get("tool_names", []) if hasattr(allowed, "get") else allowed


def _matches(entry: ToolCall, call: ToolCall) -> bool:
    if entry.id is not None and entry.id != call.id:
        return False
    # A framework can prefix the name of an MCP tool, and replace its punctuation.
    called, executed = (re.sub(r"[\W_]", "", name) for name in (call.name, entry.name))
    return entry.has_unique_id or (called.endswith(executed) and entry.input == call.input)
