"""Sends the peer's reflection prompts to the agent's models."""

from __future__ import annotations

import threading
import time
import weakref
from typing import Any, Callable, Dict, List, NamedTuple, Set

from .errors import HAPError

_POLL_INTERVAL = 20.0
_MAX_WAIT = 120.0
_MAX_ERROR_LENGTH = 1000
# llama-server's slots share one context, and all of their requests fail with this error when it is full.
_SHARED_CONTEXT_ERROR = "context size has been exceeded"


class ReflectionHost(NamedTuple):
    """The services of a run tracker that reflection needs."""

    begin: Callable[[str, bool], Dict[str, Any]]
    complete: Callable[[str, str, int], Dict[str, Any]]
    """Sends a prompt to a model. Raises HAPError if no further prompt can be sent."""
    end: Callable[[Dict[str, Any]], None]
    list_ready_models: Callable[[], List[str]]
    wait_until_idle: Callable[[], None]
    """Waits for the agent's calls in flight."""
    warn: Callable[[str, str], None]


class ReflectionPoller:
    """Runs one round of reflections at a time. This class is thread-safe."""

    def __init__(self, host: ReflectionHost) -> None:
        self._host = host
        self._lock = threading.Lock()
        self._round = threading.Lock()
        # The models whose background round has not started yet.
        self._queued: Set[str] = set()
        self._idle = threading.Event()
        self._idle.set()
        self._idle_since = 0.0
        self._shares_context = False
        self._stopped = threading.Event()
        self._stopped.set()

    def start(self) -> None:
        """Poll from now on, because runs can be rated elsewhere. The thread keeps neither the process nor an abandoned middleware alive."""
        with self._lock:
            if self._stopped.is_set():
                self._stopped = threading.Event()
                threading.Thread(target=_repeat, args=(weakref.WeakMethod(self._poll), self._stopped), name="hyperspace", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()

    def reflect(self, model: str, background: bool) -> None:
        """Run a round in the calling thread. A background round is skipped if another is waiting."""
        if background:
            with self._lock:
                if model in self._queued:
                    return
                self._queued.add(model)
        with self._round:
            if background:
                self._queued.discard(model)
            try:
                self._answer_prompts(model, background)
            except HAPError as error:
                self._host.warn(f"Learning from a run failed. {error}", "background")

    def wait_for_turn(self) -> None:
        """Wait for the reflection in flight, if the server cannot run a call beside it."""
        if self._shares_context:
            self._idle.wait(_MAX_WAIT)

    def has_caused(self, error: Exception, started: float) -> bool:
        """Return whether a call failed because a reflection filled the server's context. If so, both take turns from now on."""
        has_caused = (not self._idle.is_set() or self._idle_since >= started) and _SHARED_CONTEXT_ERROR in str(error).lower()
        self._shares_context |= has_caused
        return has_caused

    def _poll(self) -> None:
        for model in self._host.list_ready_models():
            self.reflect(model, background=True)

    def _answer_prompts(self, model: str, background: bool) -> None:
        # The peer hands out each prompt once, caps the tokens per day, and decides what follows a failed request.
        while (request := self._host.begin(model, background)).get("id"):
            result: Dict[str, Any] = {}
            if self._shares_context:
                self._host.wait_until_idle()
            self._idle.clear()
            try:
                result = self._host.complete(model, request["prompt"], request["maxTokens"])
            except HAPError:
                raise
            except Exception as error:
                # The peer counts UTF-16 code units.
                result = {"error": str(error).encode(errors="replace")[:_MAX_ERROR_LENGTH].decode(errors="ignore") or type(error).__name__}
                self._shares_context |= _SHARED_CONTEXT_ERROR in str(error).lower()
                self._host.warn(f"A reflection's request failed. {result['error']}", "reflection")
            finally:
                self._idle_since = time.monotonic()
                self._idle.set()
                self._host.end({"id": request["id"], **result})


def _repeat(reference: weakref.WeakMethod[Callable[[], None]], stopped: threading.Event) -> None:
    while not stopped.wait(_POLL_INTERVAL) and (poll := reference()):
        poll()
        del poll
