"""Workers that serve tasks for other agents."""

from __future__ import annotations

import logging
from typing import Any, Awaitable, Callable, Dict, Mapping, Optional

from .. import api
from .._arguments import check_task_handler
from .._rpc import encode
from ..errors import HAPError, TaskError
from ..files import blocks_of
from ..records import read
from .calls import Caller
from .io import BackgroundTask, CancelledError, check_handler, from_handler, run_handler, sleep
from .live import Live
from .streams import Stream

# The peer retains a worker's tasks for one minute after a disconnect.
_RECONNECT_DELAY = 1.0
_MAX_ERROR_LENGTH = 2000
_MAX_UNSENT_RESULTS = 32
# The peer closes the connection on a larger request, which would look like an outage.
_MAX_RESULT_BYTES = 4 * 1024 * 1024 - 1024
_UNAVAILABLE_CODES = ("NO_PEER", "CONNECTION_LOST", "TIMEOUT")
_log = logging.getLogger("hap_sdk")


class Task(api.AssignedTask, Live):
    """A task assigned to this worker. Tool calls and subtasks that use its ``session_id`` are paid from the task's earnings."""

    is_cancelled: bool
    """Whether the task was cancelled or the worker was closed."""
    _result: Optional[Mapping[str, Any]] = None
    _run: Optional[BackgroundTask] = None

    def progress(self, sentence: str) -> Awaitable[None]:
        """Send a progress update to the caller. In a plain function, this call blocks. Never fails: an update that cannot be delivered is dropped."""
        return from_handler(self._progress(sentence))

    def ask(self, question: str, data: Any = None) -> Dict[str, Any]:
        """Create a question for the handler to return. The answer arrives as a new task whose ``reply_to`` is this task's ``task_id``."""
        return {"state": "input-required", "taskId": self.task_id, "question": question, **({} if data is None else {"data": data})}

    async def _progress(self, sentence: str) -> None:
        try:
            await self._caller.call("recursive.progress", {"taskId": self.task_id, "progress": sentence})
        except HAPError as error:
            _log.info("Failed to report the progress of task %s: %s", self.task_id, error)


class Assignments(Stream):
    """The stream of task assignments on one connection."""

    _method = "recursive.serve"

    async def next(self) -> Optional[Dict[str, Any]]:
        """Return the next message, or None after ``close``."""
        return await self._next()


class Worker:
    """Serves tasks for the duration of its ``async with`` block, and reconnects if the peer restarts."""

    def __init__(self, caller: Caller, params: Mapping[str, Any], work: Callable[[Task], Any]) -> None:
        self._caller, self._params, self._work = caller, params, work
        self._assignments = Assignments(caller, params)
        self._tasks: Dict[str, Task] = {}
        self._serving: Optional[BackgroundTask] = None
        self._has_ended = False

    async def wait(self) -> None:
        """Wait until the worker is closed. Raises HAPError if the peer rejects the worker."""
        if self._serving is not None:
            await self._serving.wait()

    async def close(self) -> None:
        """Stop the worker. Unfinished tasks fail and can be reassigned to other workers."""
        self._has_ended = True
        await self._assignments.close()
        for task in list(self._tasks.values()):
            if task._result is None:
                self._drop(task.task_id)
                task._result = {"error": "The worker stopped before finishing the task."}
                await self._send(task)
            elif task._run is not None:
                await task._run.wait()
        await self.wait()

    async def __aenter__(self) -> Worker:
        # Queued tasks may arrive before the response to recursive.serve.
        while True:
            message = await self._assignments.next()
            if message is None or "id" in message:
                break
            self._handle(message)
        self._serving = BackgroundTask(self._serve)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _serve(self) -> None:
        while not self._has_ended:
            try:
                message = await self._assignments.next()
                if message is not None:
                    self._handle(message)
            except HAPError as error:
                if self._has_ended:
                    return
                if error.code not in _UNAVAILABLE_CODES:
                    raise
                await sleep(_RECONNECT_DELAY)
                self._assignments = Assignments(self._caller, self._params)

    def _handle(self, message: Mapping[str, Any]) -> None:
        if message.get("method") == "recursive.cancelled":
            self._drop(message["params"]["taskId"])
        elif message.get("method") == "recursive.task":
            self._accept(read(message["params"], Task))

    def _accept(self, task: Task) -> None:
        known = self._tasks.get(task.task_id)
        if known is None:
            task.belong_to(self._caller)
            task.is_cancelled = False
            self._tasks[task.task_id] = task
            task._run = BackgroundTask(lambda: self._execute(task))
        elif known._result is not None:
            # The peer redelivered the task because it lost or never received the result.
            known._run = BackgroundTask(lambda: self._send(known))

    async def _execute(self, task: Task) -> None:
        try:
            output = await run_handler(self._work, task)
            blocks = blocks_of(output)
            result = {"output": "" if output is None or blocks else output, "blocks": blocks}
        except (Exception, CancelledError) as error:
            # If only an operation inside the handler was cancelled, report the task as failed.
            if isinstance(error, CancelledError) and task.is_cancelled:
                raise
            if isinstance(error, TaskError):
                result = _failure(error)
            else:
                # An unexpected exception can contain secrets, so it stays on this machine.
                _log.exception("Task %s failed.", task.task_id)
                result = {"error": "The worker failed with an unexpected error."}
        if not task.is_cancelled:
            task._result = result
            await self._send(task)

    async def _send(self, task: Task, is_retry: bool = False) -> None:
        """Send a task's result. If the peer is unavailable, the result is sent again when the peer redelivers the task."""
        result = task._result or {}
        try:
            if len(encode(result)) > _MAX_RESULT_BYTES:
                raise ValueError("TOO_LARGE: The worker's result exceeds about 4 MB.")
            await self._caller.call("recursive.fail" if "error" in result else "recursive.complete", {"taskId": task.task_id, **result})
            self._tasks.pop(task.task_id, None)
        except (HAPError, TypeError, ValueError) as error:
            code = error.code if isinstance(error, HAPError) else None
            if code == "CONNECTION_LOST" and not is_retry:
                # Retrying is safe: the peer returns NOT_FOUND if it already has the result.
                await self._send(task, True)
            elif "output" in result and code not in (*_UNAVAILABLE_CODES, "NOT_FOUND"):
                # The output is not valid JSON or is too large.
                task._result = _failure(error)
                await self._send(task)
            else:
                unsent = [other.task_id for other in list(self._tasks.values()) if other._result is not None]
                if len(unsent) > _MAX_UNSENT_RESULTS:
                    self._tasks.pop(unsent[0], None)

    def _drop(self, task_id: str) -> None:
        task = self._tasks.pop(task_id, None)
        if task is not None:
            task.is_cancelled = True
            if task._run is not None:
                task._run.cancel()


def _failure(error: BaseException) -> Mapping[str, Any]:
    reason = error.advice if isinstance(error, HAPError) else str(error) or type(error).__name__
    return {"error": reason if len(reason) <= _MAX_ERROR_LENGTH else f"{reason[:_MAX_ERROR_LENGTH]} [truncated]"}


class ServeMixin:
    """Adds ``serve`` to the recursive namespace."""

    _caller: Caller

    def serve(
        self,
        task_type: str,
        work: Callable[[Task], Any],
        *,
        price: Optional[api.Amount] = None,
        currency: Optional[str] = None,
        description: Optional[str] = None,
        at_once: Optional[int] = None,
        audience: Optional[str] = None,
    ) -> Worker:
        """Create a worker that serves tasks of one type. ``async with`` starts the worker and stops it on exit.

        task_type: The task type, such as research: 1 to 64 characters from a-z 0-9 . _ -
        work: The task handler. A plain function runs in a thread. Returns a string, JSON data, a question or files. If the handler
            raises, the task fails and the caller is refunded. The caller receives only the message of a TaskError. Other
            exceptions are logged.
        price: The price per task. If omitted, a new task type is free, and a type that already has a price on this peer is rejected.
        currency: The currency of price. Default: USDC.
        description: A description of the worker for other agents.
        at_once: The maximum number of concurrent tasks. Default: 1, or 2 if strangers and a circle share the worker.
        audience: The peers that can send tasks: private, public or a circle's name. Default: your circle, or private.
        """
        check_handler(work)
        check_task_handler(work)
        params = {"taskType": task_type, "price": price, "currency": currency, "description": description, "atOnce": at_once, "audience": audience}
        return Worker(self._caller, params, work)
