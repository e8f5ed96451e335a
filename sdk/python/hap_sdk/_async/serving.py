"""Serves the calls of a tool, or the tasks of a type, over a connection to the peer."""

from __future__ import annotations

import logging
import re
import time
import traceback
from typing import Any, Awaitable, Callable, Dict, Mapping, Optional, Type

from .._offers import add_offer, remove_offer
from .._rpc import encode
from .._on_behalf_of import working_for
from .._running_task import RunningTask, handling
from ..errors import HAPError, InputMismatch, TaskError
from ..records import read
from .calls import Caller
from .io import BackgroundTask, CancelledError, Semaphore, Startable, sleep
from .live import Live
from .streams import Stream

_RECONNECT_DELAY = 0.25
_STORAGE_RETRY_DELAY = 1.0
_MAX_DRAIN = 600.0
_DRAIN_MARGIN = 2.0
_MAX_ERROR_LENGTH = 2000
_MAX_STACK_LENGTH = 8000
_MAX_UNSENT_RESULTS = 100
# The peer closes the connection on a larger request, which would look like an outage.
_MAX_RESULT_BYTES = 4 * 1024 * 1024 - 1024
_FINAL_CODES = ("UNAUTHORIZED", "OPERATION_DENIED", "INVALID_PARAMS", "CONFLICT")
_CONTROL = re.compile(r"(?!\r\n)[\x00-\x08\x0b-\x1f\x7f-\x9f]")
_log = logging.getLogger("hap_sdk")


class Work(Live):
    """A running call or task. Its result is retained until the peer acknowledges it."""

    is_cancelled: bool
    """Whether the work was cancelled, or has outlasted the closing of its offer."""
    _id = ""
    # Whether the result waits for the peer to deliver its task again.
    _is_parked = False
    # Whether the task's connection was lost. The peer then delivers it again, possibly just after it has acknowledged the result.
    _expects_delivery = False
    _result: Optional[Mapping[str, Any]] = None
    _run: Optional[BackgroundTask] = None
    # A second delivery must not upload the streams that the first is closing.
    _uploading: Semaphore


class Assignments(Stream):
    """The stream of assignments on one connection."""

    def __init__(self, caller: Caller, method: str, params: Mapping[str, Any], retry_for: Optional[float] = None) -> None:
        self._method, self._retry_for = method, retry_for
        super().__init__(caller, params)

    async def next(self) -> Optional[Dict[str, Any]]:
        """Return the next message, or None after ``close``."""
        return await self._next()


class Offer(Startable):
    """An offered function or a worker. ``async with`` closes it on exit.

    It shares the work with other clients' offers of its name, and reconnects if the peer restarts.
    """

    def __init__(self, caller: Caller, method: str, params: Mapping[str, Any], kind: Type[Work], run: Callable[[Any], Awaitable[Any]]) -> None:
        self._caller, self._method, self._params, self._kind, self._handler = caller, method, params, kind, run
        self._serves_calls = method == "tool.serve"
        self._assignments = Assignments(caller, method, params)
        self._running: Dict[str, Work] = {}
        self._serving: Optional[BackgroundTask] = None
        self._connection_id: Optional[str] = None
        self._lost_connection_id: Optional[str] = None
        self._is_closing = self._is_closed = False
        caller.expects_peer = True
        self.id = ""
        """The tool ID, in the form PEER/NAME."""
        self.access = ""
        """A description of who can use the offer, and of how to publish it."""

    async def wait(self) -> None:
        """Start the offer if necessary, and wait until it is closed. Raises HAPError if the peer ends it, as after its token is revoked."""
        if self._serving is None and not self._is_closing:
            await self.__aenter__()
        if self._serving is not None:
            await self._serving.wait()

    async def close(self, timeout: float = 25.0) -> None:
        """Stop accepting work, and let running work finish. The peer withdraws the tool unless another offer serves it.

        timeout: The time in seconds, up to 600, after which calls are refunded, and tasks go to another worker.
        """
        self._is_closing = True
        remove_offer(self)
        try:
            await self._drain(min(max(timeout, 0), _MAX_DRAIN))
        finally:
            self._is_closed = True
            await self._assignments.close()
        await self.wait()

    async def _drain(self, timeout: float) -> None:
        """The connection can change during a drain, as when a cluster restarts at the same time."""
        deadline = time.monotonic() + timeout + _DRAIN_MARGIN
        while (remaining := deadline - time.monotonic()) > 0 and (self._connection_id or not all(work._is_parked for work in list(self._running.values()))):
            if connection := self._connection_id:
                try:
                    await self._caller.call("tool.drain", {"connectionId": connection, "timeoutMs": int(timeout * 1000)}, timeout=remaining)
                except HAPError as error:
                    _log.warning("Failed to let the running work of %s finish: %s", self.id, error)
                    return
                if connection == self._connection_id:
                    return
            await sleep(_RECONNECT_DELAY)

    async def __aenter__(self) -> Offer:
        await super().__aenter__()
        if self._serving is None:
            # Queued work may arrive before the response.
            while not self.id and await self._receive():
                pass
            self._caller.on_close.append(self.close)
            add_offer(self, self.id, self._caller)
            self._serving = BackgroundTask(self._serve)
            replaced, self._caller.offers[self.id] = self._caller.offers.get(self.id), self
            if replaced is not None and not replaced._is_closing:
                # Its running work finishes in the background.
                BackgroundTask(lambda: replaced.close(_MAX_DRAIN))
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _serve(self) -> None:
        try:
            await self._listen()
            while not self._is_closed:
                resumed = {"resumes": self._lost_connection_id, "running": list(self._running)} if self._serves_calls else {}
                self._assignments = Assignments(self._caller, self._method, {**self._params, **resumed}, retry_for=0)
                await sleep(_RECONNECT_DELAY)
                if not self._is_closed:
                    await self._listen()
        finally:
            remove_offer(self)
            self._caller.on_close.remove(self.close)
            self._drop_all()
            await self._assignments.close()

    async def _listen(self) -> None:
        try:
            while await self._receive():
                pass
        except HAPError as error:
            if error.code in _FINAL_CODES:
                _log.error("The peer ended the offer of %s: %s", self.id, error)
                raise
        finally:
            self._lost_connection_id, self._connection_id = self._connection_id or self._lost_connection_id, None
            for work in list(self._running.values()):
                work._expects_delivery = not self._serves_calls

    async def _receive(self) -> bool:
        """Handle the next message. Returns False after ``close``."""
        message = await self._assignments.next()
        if message is None:
            return False
        params = self._caller.transfers.receive(self._method, message.get("params", {}))
        work_id = params.get("callId") or params.get("taskId")
        if "id" in message:
            offer = message["result"]
            self.id, self.access, self._connection_id = offer["toolId"], offer["access"], offer["connectionId"]
        elif message["method"] in ("tool.cancelled", "recursive.cancelled"):
            self._drop(work_id)
        elif message["method"] in ("tool.request", "recursive.task"):
            self._accept(work_id, self._kind(params) if self._serves_calls else read(params, self._kind))
        return True

    def _accept(self, work_id: str, work: Work) -> None:
        known = self._running.get(work_id)
        if known is None:
            work.belong_to(self._caller)
            work._id, work.is_cancelled, work._uploading = work_id, False, Semaphore(1)
            self._running[work_id] = work
            work._run = BackgroundTask(lambda: self._execute(work))
            return
        known._expects_delivery = False
        if known._result is not None:
            # The peer redelivered the task because it lost or never received the result.
            known._run = BackgroundTask(lambda: self._send(known))

    async def _execute(self, work: Work) -> None:
        task = None if self._serves_calls else RunningTask(self._caller, work)
        try:
            with handling(task), working_for(work.get("onBehalfOf")):
                output = await self._handler(work)
            result = {"output": output, **({"runs": list(task.runs)} if task and task.runs else {})}
        except (Exception, CancelledError) as error:
            # If only an operation inside the handler was cancelled, report the work as failed.
            if isinstance(error, CancelledError) and work.is_cancelled:
                raise
            if isinstance(error, TaskError):
                # A handler's own message can quote the input.
                reason = error.summary if isinstance(error, InputMismatch) else "The caller has the reason."
                _log.warning("The handler of %s rejected the input of %s. %s", self.id, work._id, reason)
                result = {**_failure(error), "rejected": True}
            else:
                _log_exception(f"The handler of {self.id} failed in {work._id}.")
                result = {"error": f"The {'function' if self._serves_calls else 'worker'} failed with an unexpected error.", "exception": _fault(error)}
        if not work.is_cancelled:
            work._result = result
            await self._send(work)

    async def _send(self, work: Work) -> None:
        """Send a result. A restarted peer expects a task's result only after it has delivered the task again."""
        result = work._result or {}
        work._is_parked = False
        try:
            async with work._uploading:
                if "output" in (result := work._result or {}):
                    result = work._result = {**result, "output": await self._caller.transfers.send_result(result["output"])}
            if len(encode(result)) > _MAX_RESULT_BYTES:
                raise ValueError("TOO_LARGE: The result exceeds about 4 MB.")
            if self._serves_calls:
                await self._caller.call("tool.respond", {"callId": work._id, **result})
            else:
                await self._caller.call("recursive.fail" if "error" in result else "recursive.complete", {"taskId": work._id, **result})
            if work._expects_delivery:
                self._park(work)
            else:
                self._running.pop(work._id, None)
        except (HAPError, OSError, TypeError, ValueError) as error:
            code = error.code if isinstance(error, HAPError) else None
            # A task's file waits for a full disk, as its text does.
            is_disk_full = code == "JOURNAL_FAILED" and not self._serves_calls
            if is_disk_full or code in ("NO_PEER", "CONNECTION_LOST", "TIMEOUT"):
                await sleep(_STORAGE_RETRY_DELAY if is_disk_full else _RECONNECT_DELAY)
                if not work.is_cancelled:
                    work._run = BackgroundTask(lambda: self._send(work))
            elif "output" in result and code != "NOT_FOUND":
                # The output is not valid JSON or is too large.
                _log.warning("The result of %s in %s cannot be sent, so the work fails: %s", self.id, work._id, _escape(_failure(error)["error"]))
                work._result = {"error": f"{code}: {_failure(error)['error']}"} if code == "TOO_LARGE" else _failure(error)
                await self._send(work)
            elif self._serves_calls:
                self._running.pop(work._id, None)
            else:
                self._park(work)

    def _park(self, work: Work) -> None:
        work._is_parked = True
        unsent = [other._id for other in list(self._running.values()) if other._is_parked]
        if len(unsent) > _MAX_UNSENT_RESULTS:
            self._running.pop(unsent[0], None)

    def _drop(self, work_id: str) -> None:
        work = self._running.pop(work_id, None)
        if work is not None:
            work.is_cancelled = True
            if work._run is not None:
                work._run.cancel()

    def _drop_all(self) -> None:
        for work_id in list(self._running):
            self._drop(work_id)


def _log_exception(message: str) -> None:
    """Log the current exception. It can quote a caller's input, which must not control a terminal."""
    stack = traceback.format_exc()
    if _CONTROL.search(stack):
        _log.error("%s\n%s", message, _escape(stack).rstrip())
    else:
        _log.exception(message)


def _escape(text: str) -> str:
    return _CONTROL.sub(lambda control: f"\\x{ord(control[0]):02x}", text)


def _fault(error: BaseException) -> Mapping[str, Any]:
    """Describe the current exception for the peer, which decides who may read it. The peer's limits count UTF-16 units."""
    fault = {"type": type(error).__name__, "message": str(error)[: _MAX_ERROR_LENGTH // 2], "stack": traceback.format_exc()[-_MAX_STACK_LENGTH:]}
    return {name: text.encode(errors="replace").decode() for name, text in fault.items()}


def _failure(error: BaseException) -> Mapping[str, Any]:
    reason = error.advice if isinstance(error, HAPError) else str(error) or type(error).__name__
    return {"error": reason if len(reason) <= _MAX_ERROR_LENGTH else f"{reason[:_MAX_ERROR_LENGTH]} [truncated]"}
