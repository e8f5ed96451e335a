"""Calls the peer for a middleware, and bridges its outages."""

from __future__ import annotations

import logging
import math
import threading
import time
from concurrent.futures import FIRST_COMPLETED, Future, wait
from datetime import datetime, timezone
from typing import Any, Callable, Dict, List, Mapping, NamedTuple, Optional, Set

from ._conversations import remember
from ._meter import Meter
from ._outbox import Outbox, OutboxItem
from ._sync.client import SyncHAPClient
from .errors import HAPError
from .records import Record

_REQUEST_TIMEOUT = 10.0
_RECOVERY_TIME = 60.0
_MAX_SILENCE = 15.0
_LESSON_LIFETIME = 3600.0
_MAX_CACHED_LESSONS = 1000
_REVOKED_CODES = ("UNAUTHORIZED", "OPERATION_DENIED")
_FINAL_CODES = (*_REVOKED_CODES, "INVALID_PARAMS", "TOO_LARGE", "NOT_FOUND", "REFUSED")
_TASK_LESSONS_LABEL = "Lessons that came with this task. They have only the task's authority."
_QUEUED = {"status": "queued", "hint": "The peer is unavailable. The feedback is sent when it returns, unless this process ends first."}
_log = logging.getLogger("hap_sdk")


class Attempt(NamedTuple):
    """A request's result, or an error that a repetition would cause again. After a temporary failure, it has neither."""

    result: Any = None
    rejection: Optional[Exception] = None

    @property
    def is_final(self) -> bool:
        return not self.result.get("retry") if self.result else self.rejection is not None


class PeerReporter:
    """During an outage, returns the last lessons, and queues runs and ratings. This class is thread-safe."""

    def __init__(
        self, client: SyncHAPClient, meter: Meter, max_wait: float, warn: Callable[[str, str], None], start: Callable[[Callable[[], Any]], Future[Any]]
    ) -> None:
        self.is_peer_down = False
        self.outbox = Outbox(lambda message: self._warn_in_outage(message, message))
        self._client = client
        self._meter = meter
        self._max_wait = max_wait
        self._warn = warn
        self._start = start
        self._lock = threading.Lock()
        self._lessons: Dict[str, tuple[Dict[str, Any], float]] = {}
        self._overdue: Set[Future[Any]] = set()
        self._warned_in_outage: Set[str] = set()
        self._has_answered = False
        self._last_delay = -math.inf
        self._silent_since = math.inf

    def call(self, method: str, params: Mapping[str, Any]) -> Any:
        """Call a method with a short timeout. Raises HAPError."""
        return self._client._caller.call(method, params, timeout=_REQUEST_TIMEOUT)

    def step(self, params: Mapping[str, Any]) -> Attempt:
        """Send a step with the current usage."""
        attempt = self._try_call("agent.step", {**params, "usage": self._meter.usage})
        if guidance := attempt.result:
            self._meter.update(guidance)
            self._cache(params, guidance)
            for warning in guidance.warnings:
                self._warn(warning, warning)
        return attempt

    def step_briefly(self, params: Mapping[str, Any]) -> Dict[str, Any]:
        """Send a step for which a model call waits. If the peer does not answer in time, return the cached lessons and those of the run's task."""
        if self.is_peer_down and self._overdue:
            return self._find_fallback(params)
        # Without cached lessons, a second request can reach another process of a cluster.
        attempts = 2 if "tools" in params and params["lessons"] is not False and not self._find_cached(params) else 1
        pending: Set[Future[Any]] = set()
        for _ in range(attempts):
            done, pending = wait([*pending, self._start(lambda: self.step(params).result)], self._max_wait / attempts, FIRST_COMPLETED)
            for request in done:
                if guidance := request.result():
                    return guidance
        for request in pending:
            self._overdue.add(request)
            request.add_done_callback(self._overdue.discard)
            self._report_delay("The peer did not respond in time. Run 'hyperspace status'.")
        return self._find_fallback(params)

    def record(self, params: Mapping[str, Any], length: int) -> Future[bool]:
        """Record a run. The result is whether the first attempt reached the peer."""
        return self.outbox.add(params["run"]["id"], OutboxItem(length, False, lambda: self.step(params).is_final))

    def rate(self, feedback: Mapping[str, Any]) -> Callable[[], Any]:
        """Send a rating after its run. The returned function waits for the receipt, and raises if the peer rejected the rating or has never answered."""
        params = {**feedback, "ratedAt": format_now()}
        attempt = Attempt()

        def try_send() -> bool:
            nonlocal attempt
            attempt = self._try_call("learning.feedback", params)
            return attempt.is_final

        def wait_for_receipt() -> Any:
            sending.result()
            if attempt.rejection:
                raise attempt.rejection
            if not self._has_answered:
                raise HAPError("NO_PEER", "The feedback was not stored yet, because the peer has never answered. Run 'hyperspace status'.")
            return attempt.result or Record(_QUEUED)

        sending = self.outbox.add(feedback["runId"], OutboxItem(len(str(params)), True, try_send))
        return wait_for_receipt

    def _try_call(self, method: str, params: Mapping[str, Any]) -> Attempt:
        started = time.monotonic()
        try:
            result = self.call(method, params)
        except Exception as error:
            return self._report_failure(error, time.monotonic() - started)
        self.is_peer_down = False
        self._has_answered = True
        self._silent_since = math.inf
        # A slow peer is one outage.
        if not self._overdue and time.monotonic() - started <= self._max_wait:
            self._warned_in_outage.clear()
        return Attempt(result)

    def _report_failure(self, error: Exception, elapsed: float) -> Attempt:
        code = error.code if isinstance(error, HAPError) else "REFUSED"
        if code in _REVOKED_CODES:
            self.is_peer_down = True
            with self._lock:
                self._lessons.clear()
        if code in (*_FINAL_CODES, "RATE_LIMITED"):
            self._warn(f"The peer rejected a request, and the agent continues. {error}", code)
        elif elapsed > self._max_wait:
            self._report_delay(error)
        else:
            self._report_outage(error)
        return Attempt(rejection=error if code in _FINAL_CODES else None)

    def _cache(self, params: Mapping[str, Any], guidance: Mapping[str, Any]) -> None:
        # The lessons for a worker's task depend on its caller, so they must not serve another run.
        if (exposure := guidance.get("exposure")) and not params.get("assignment"):
            control, *shared = _get_cache_keys(params)
            with self._lock:
                self._lessons.pop(control, None)
                for key in [control] if exposure.get("heldOut") else shared:
                    remember(self._lessons, key, ({**guidance, "matches": [], "exposure": {**exposure, "share": 0}}, time.time()), _MAX_CACHED_LESSONS)

    def _find_fallback(self, params: Mapping[str, Any]) -> Dict[str, Any]:
        cached = self._find_cached(params)
        assignment: Mapping[str, Any] = params.get("assignment") or {}
        prompt = "\n".join(filter(None, [params.get("systemPrompt"), params.get("task"), cached.get("instructions")]))
        missing = [lesson for lesson in assignment.get("lessons", ()) if lesson not in prompt]
        if not missing or params["lessons"] is False:
            return cached
        return {**cached, "matches": [""] * (len(params["messages"]) - 1) + ["\n- ".join([_TASK_LESSONS_LABEL, *missing])]}

    def _find_cached(self, params: Mapping[str, Any]) -> Dict[str, Any]:
        assignment: Mapping[str, Any] = params.get("assignment") or {}
        if (caller := assignment.get("caller")) and caller.get("heldOut"):
            return {}
        with self._lock:
            entries = [self._lessons[key] for key in _get_cache_keys(params) if key in self._lessons]
        fresh = [guidance for guidance, stored_at in entries if time.time() - stored_at < _LESSON_LIFETIME]
        return fresh[0] if fresh and params.get("lessons") is not False else {}

    def _report_delay(self, cause: object) -> None:
        """A hanging process of a cluster delays some requests between successes. A delay is a new outage only after a recovery, or if nothing succeeds."""
        now = time.monotonic()
        self.is_peer_down = True
        self._silent_since = min(self._silent_since, now)
        if now - self._last_delay >= _RECOVERY_TIME or now - self._silent_since >= _MAX_SILENCE:
            self._report_outage(cause)
        self._last_delay = now

    def _report_outage(self, cause: object) -> None:
        self.is_peer_down = True
        self._warn_in_outage(f"The agent continues without the peer, with any lessons of the last hour. Its runs are sent later. {cause}", "outage")

    def _warn_in_outage(self, message: str, topic: str) -> None:
        with self._lock:
            if topic in self._warned_in_outage:
                return
            self._warned_in_outage.add(topic)
        _log.warning("Hyperspace: %s", message)


def format_now() -> str:
    return datetime.now(timezone.utc).isoformat()


def _get_cache_keys(params: Mapping[str, Any]) -> List[str]:
    """A conversation that is held out stays so, and no other receives its reduced lessons. No caller receives the lessons that were selected for another."""
    caller = params.get("onBehalfOf")
    return [f"control {caller} {[params.get(name) for name in ('user', 'conversation', 'lessons')]}", f"tools {caller} {params.get('tools')}", f"latest {caller}"]
