"""Cancels the tasks of requests that Ctrl-C or a cancellation interrupts."""

from __future__ import annotations

import logging
import threading
from collections.abc import Awaitable, Callable, Iterable
from contextlib import nullcontext
from typing import Any

from .. import _rpc as rpc
from .._http import Address, NoResponse
from .._interrupts import Wait, abort_at_exit, follows_ctrl_c, is_interruption
from .._sync.exchange import send_request as send_blocking
from ..errors import HAPError
from .io import Semaphore, finish, sleep, watch_interrupts

ABORT_TIMEOUT = 2.0
# The other requests of a batch are interrupted within this time, in seconds.
_BATCH_DELAY = 0.01
_MAX_REMEMBERED_IDS = 10_000
_UNCONFIRMED = "The peer did not confirm the cancellation, so work may continue. Check 'hyperspace task list'. %s"
_log = logging.getLogger("hap_sdk")


class AwaitedTasks:
    """The tasks for which a client waits. One request cancels all interrupted ones, so that none starts in a slot that another frees."""

    def __init__(self, abort: Callable[[dict[str, Any]], Awaitable[Any]], get_turn: Callable[[], Semaphore], find: Callable[[], Address]) -> None:
        self._abort, self._get_turn, self._find = abort, get_turn, find
        # The garbage collector can close a request's coroutine while the lock is held.
        self._lock = threading.RLock()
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
        wait = Wait(is_in_handler)
        with nullcontext() if is_in_handler else watch_interrupts(wait):
            if task is None:
                return await request()
            with self._lock:
                self._tasks[wait] = task
                abort_at_exit.add(self.abort_at_exit)
            try:
                result = await request()
            except BaseException as error:
                if is_interruption(error, wait.earlier_ctrl_cs):
                    wait.is_interrupted = wait.has_raised = True
                    await finish(self.abort_interrupted)
                # The request of a closed event loop ends with another exception, and cannot send anything. It is left for the exit.
                elif isinstance(error, HAPError) or not follows_ctrl_c(wait.earlier_ctrl_cs):
                    self._forget([wait])
                raise
            self._forget([wait])
        if result.get("status") == "input-required":
            self._asking_tasks.add(result["taskId"])
        return result

    async def abort_interrupted(self) -> None:
        """Cancel the tasks of the interrupted requests."""
        await sleep(_BATCH_DELAY)
        async with self._get_turn():
            waits, names = self._select(lambda wait: wait.is_interrupted)
            try:
                if names:
                    await self._abort(names)
            except HAPError as error:
                # The error must not replace the interruption.
                _log.warning(_UNCONFIRMED, error)
            self._forget(waits)

    def abort_at_exit(self) -> None:
        """Cancel the tasks that have been awaited since before Ctrl-C. This blocks, because no event loop runs at the exit."""
        _, names = self._select(lambda wait: not wait.is_in_handler and follows_ctrl_c(wait.earlier_ctrl_cs))
        try:
            if names:
                rpc.result(send_blocking(self._find(), rpc.request("recursive.abort", names)[1], ABORT_TIMEOUT))
        except (HAPError, NoResponse) as error:
            _log.warning(_UNCONFIRMED, error)

    def _select(self, matches: Callable[[Wait], bool]) -> tuple[list[Wait], dict[str, list[str]]]:
        """Return the matching requests, and the parameters of recursive.abort for their tasks."""
        with self._lock:
            tasks = self._tasks.copy()
        waits = [wait for wait in tasks if matches(wait)]
        names: dict[str, list[str]] = {}
        for wait in waits:
            parameter, name = tasks[wait]
            names.setdefault(parameter, []).append(name)
        return waits, names

    def _forget(self, waits: Iterable[Wait]) -> None:
        with self._lock:
            for wait in waits:
                self._tasks.pop(wait, None)
            if not self._tasks:
                abort_at_exit.discard(self.abort_at_exit)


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
