"""The runs and ratings that wait for the peer."""

from __future__ import annotations

import atexit
import threading
import time
from concurrent.futures import Future, wait
from dataclasses import dataclass
from itertools import chain, islice
from typing import Callable, Dict, Iterator, List, Optional, Set

_MAX_LENGTH = 40_000_000
_ITEM_OVERHEAD = 4000
_MAX_IN_FLIGHT = 1000
_BATCH_SIZE = 8
_LIFETIME = 86_400.0
_INITIAL_BACKOFF = 1.0
_MAX_BACKOFF = 32.0


@dataclass(frozen=True)
class OutboxItem:
    """A run's record or rating."""

    length: int
    """The number of characters in its texts."""
    is_rating: bool
    try_send: Callable[[], bool]
    """Sends it, and returns False if it must be sent again."""


@dataclass
class _WaitingRun:
    items: List[OutboxItem]
    added_at: float
    attempt: Future[bool]


class Outbox:
    """Repeats each run's requests, in their order, until the peer answers them. The peer ignores a duplicate. This class is thread-safe."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._lock = threading.RLock()
        self._runs: Dict[str, _WaitingRun] = {}
        self._in_flight: Set[str] = set()
        self._length = 0
        self._backoff = _INITIAL_BACKOFF
        self._timer: Optional[threading.Timer] = None

    def add(self, run_id: str, item: OutboxItem) -> Future[bool]:
        """Add a request. The result is whether the first attempt sent all of its run's requests."""
        with self._lock:
            self._length += item.length + _ITEM_OVERHEAD
            while self._length > _MAX_LENGTH and (evicted := self._find_evictable(run_id)):
                self._drop(evicted, "too many were waiting for the peer")
            unsent: Future[bool] = Future()
            unsent.set_result(False)
            self._runs.setdefault(run_id, _WaitingRun([], time.monotonic(), unsent)).items.append(item)
            _unsent.add(self)
            return self._send(run_id)

    def flush(self) -> None:
        """Send the waiting runs, until a whole batch fails."""
        with self._lock:
            waiting = dict(self._runs)
        wait([run.attempt for run in waiting.values()])
        while True:
            with self._lock:
                batch = [self._send(run_id) for run_id in islice(filter(self._runs.get, waiting), _BATCH_SIZE)]
            if True not in [attempt.result() for attempt in batch]:
                return

    def discard(self) -> None:
        with self._lock:
            for run_id in list(self._runs):
                self._drop(run_id, "the middleware was closed before the peer returned")

    def send_at_exit(self) -> None:
        """Make a last attempt in the calling thread, because no thread can start while the interpreter exits."""
        self._work(self._claim_idle())
        self.discard()

    def _idle(self) -> Iterator[str]:
        return (run_id for run_id in self._runs if run_id not in self._in_flight)

    def _find_evictable(self, added: str) -> Optional[str]:
        unrated = (run_id for run_id in self._idle() if run_id != added and not any(item.is_rating for item in self._runs[run_id].items))
        return next(chain(unrated, self._idle()), None)

    def _send(self, run_id: str) -> Future[bool]:
        if run_id not in self._in_flight and len(self._in_flight) < _MAX_IN_FLIGHT:
            threading.Thread(target=self._work, args=(self._claim(run_id),), name="hyperspace", daemon=False).start()
        return self._runs[run_id].attempt

    def _claim(self, run_id: str) -> tuple[str, _WaitingRun]:
        self._in_flight.add(run_id)
        self._runs[run_id].attempt = Future()
        return run_id, self._runs[run_id]

    def _claim_idle(self) -> Optional[tuple[str, _WaitingRun]]:
        with self._lock:
            return next(map(self._claim, self._idle()), None)

    def _work(self, claimed: Optional[tuple[str, _WaitingRun]]) -> None:
        # Each success sends one more run, so that a backlog does not flood a peer that has just returned.
        while claimed and self._drain(*claimed):
            self._backoff = _INITIAL_BACKOFF
            claimed = self._claim_idle()

    def _drain(self, run_id: str, run: _WaitingRun) -> bool:
        while True:
            is_sent = all(item.try_send() for item in run.items[:1])
            with self._lock:
                if is_sent and run.items:
                    self._length -= run.items.pop(0).length + _ITEM_OVERHEAD
                if is_sent and run.items:
                    continue
                self._in_flight.remove(run_id)
                if run.items:
                    self._postpone(run_id)
                else:
                    self._remove(run_id)
                run.attempt.set_result(is_sent)
                return is_sent

    def _postpone(self, run_id: str) -> None:
        # A run that always fails goes last, so that it does not block the others.
        run = self._runs[run_id] = self._runs.pop(run_id)
        if time.monotonic() - run.added_at > _LIFETIME:
            self._drop(run_id, "they waited for the peer for a day")
        if self._timer is None and threading.main_thread().is_alive():
            self._timer = threading.Timer(self._backoff, self._retry)
            self._timer.daemon = True
            self._timer.start()

    def _retry(self) -> None:
        with self._lock:
            self._timer = None
            self._backoff = min(2 * self._backoff, _MAX_BACKOFF)
            if not self._in_flight and threading.main_thread().is_alive():
                for run_id in islice(self._idle(), _BATCH_SIZE):
                    self._send(run_id)

    def _drop(self, run_id: str, cause: str) -> None:
        items = self._runs[run_id].items
        self._length -= sum(item.length + _ITEM_OVERHEAD for item in items)
        items.clear()
        self._remove(run_id)
        self._warn(f"Runs or ratings were lost, because {cause}. Run 'hyperspace status'.")

    def _remove(self, run_id: str) -> None:
        self._runs.pop(run_id, None)
        if not self._runs:
            _unsent.discard(self)


_unsent: Set[Outbox] = set()
atexit.register(lambda: [outbox.send_at_exit() for outbox in list(_unsent)])
