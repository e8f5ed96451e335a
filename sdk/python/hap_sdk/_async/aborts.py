"""Cancels the tasks of requests that Ctrl-C or a cancellation interrupts."""

from __future__ import annotations

import logging
import threading
from collections.abc import Awaitable, Callable, Iterable
from contextlib import nullcontext
from typing import Any

from .._interrupts import Wait
from ..errors import HAPError
from .io import CancelledError, Semaphore, finish, sleep, watch_interrupts

# The other requests of a batch are interrupted within this time, in seconds.
_BATCH_DELAY = 0.01
_MAX_REMEMBERED_IDS = 10_000
_log = logging.getLogger("hap_sdk")


class AwaitedTasks:
    """The tasks for which a client waits. One request cancels all interrupted ones, so that none starts in a slot that another frees."""

    def __init__(self, abort: Callable[[dict[str, Any]], Awaitable[Any]], get_turn: Callable[[], Semaphore]) -> None:
        self._abort, self._get_turn = abort, get_turn
        self._lock = threading.Lock()
        self._tasks: dict[Wait, tuple[str, str]] = {}
        self.keyed_sessions = RecentIds()
        """The sessions that have an idempotency key, with which a later process can continue their tasks."""
        # The tasks that returned a question to an interruptible request. The wait after the answer continues that request.
        self._asking_tasks = RecentIds()

    def name_task(self, method: str, params: dict[str, Any]) -> tuple[str, str] | None:
        """Return the parameter of recursive.abort and its value for a request's task, or None if the task outlasts an interruption."""
        task_id = params.get("taskId", "")
        if method == "recursive.answer":
            return ("taskIds", task_id) if task_id in self._asking_tasks else None
        if params.get("sessionId") in self.keyed_sessions:
            return None
        return ("taskKeys", params["idempotencyKey"]) if method == "recursive.run" else ("resumedIds", task_id)

    async def run(self, request: Callable[[], Awaitable[Any]], task: tuple[str, str] | None, is_in_handler: bool) -> Any:
        """Run a request that waits.

        task: The result of ``name_task``, or None.
        is_in_handler: Whether a worker's handler waits. Ctrl-C lets a worker finish its tasks, or pass them to another.
        """
        wait = Wait()
        with nullcontext() if is_in_handler else watch_interrupts(wait):
            if task is None:
                return await request()
            with self._lock:
                self._tasks[wait] = task
            try:
                result = await request()
            except (CancelledError, KeyboardInterrupt):
                wait.is_interrupted = wait.has_raised = True
                await finish(self._abort_interrupted)
                raise
            finally:
                if not wait.has_raised:
                    self._forget([wait])
        if result.get("status") == "input-required":
            self._asking_tasks.add(result["taskId"])
        return result

    async def _abort_interrupted(self) -> None:
        await sleep(_BATCH_DELAY)
        async with self._get_turn():
            names: dict[str, list[str]] = {}
            with self._lock:
                interrupted = {wait: task for wait, task in self._tasks.items() if wait.is_interrupted}
            for parameter, name in interrupted.values():
                names.setdefault(parameter, []).append(name)
            try:
                if names:
                    await self._abort(names)
            except HAPError as error:
                # The error must not replace the interruption.
                _log.warning("The peer did not confirm the cancellation, so work may continue. Check 'hyperspace task list'. %s", error)
            self._forget(interrupted)

    def _forget(self, waits: Iterable[Wait]) -> None:
        with self._lock:
            for wait in waits:
                self._tasks.pop(wait, None)


class RecentIds:
    """A set of the latest IDs."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._ids: dict[object, None] = {}

    def add(self, name: str) -> None:
        with self._lock:
            self._ids[name] = None
            if len(self._ids) > _MAX_REMEMBERED_IDS:
                del self._ids[next(iter(self._ids))]

    def __contains__(self, name: object) -> bool:
        return name in self._ids
