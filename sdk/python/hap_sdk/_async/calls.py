"""API calls with safe retries. Each call returns records or raises HAPError."""

from __future__ import annotations

import itertools
import logging
import threading
import time
from typing import Any, Awaitable, Callable, Dict, List, Mapping, Optional, Type, TypeVar, Union, cast
from weakref import WeakValueDictionary

from .. import _rpc as rpc
from ..api import IDEMPOTENCY_KEYS, REPEATABLE, Amount, BudgetTermsInput
from .._bursts import BurstCounter
from ..errors import HAPError
from .._http import Address, NoResponse
from .._interrupts import is_interruption
from .._peer import PeerProcess
from .._on_behalf_of import add_on_behalf_of
from .._running_task import find_running_task
from ..records import Record, read
from .aborts import ABORT_TIMEOUT, AwaitedTasks
from .exchange import send_request
from .io import BackgroundTask, Semaphore, sleep
from .live import Live, LiveSession
from .transfers import Transfers
from .waits import WaitMonitor

T = TypeVar("T")
Budget = Union[Amount, BudgetTermsInput, Record]

_CONNECT_TIMEOUT = 60.0
_STALE_ADDRESS_TIMEOUT = 5.0
_BUSY_TIMEOUT = 600.0
_INITIAL_BACKOFF = 0.1
_MAX_BACKOFF = 1.0
# A restarted peer needs time to reach a seller and to resolve an interrupted payment.
_RECOVERY_CODES = ("PEER_UNREACHABLE", "PAYMENT_PENDING", "RATE_LIMITED", "JOURNAL_FAILED")
_CANCEL_TIMEOUT = 5.0
# These stay below the peer's limits of concurrent requests.
_MAX_SHORT_REQUESTS = 32
_MAX_LONG_REQUESTS = 512
_MAX_LONG_HTTPS_REQUESTS = 96
# The peer ends a task after seven days of work and one day of open questions.
_TASK_TIMEOUT = 9 * 24 * 3600.0
# A connection that lasted this long had reached the peer, so its loss begins a new outage.
_MIN_STABLE_CONNECTION = 5.0
_WAITS_BY_DEFAULT = {"recursive.run": True, "recursive.answer": True, "recursive.resume": True, "recursive.get": False}
_HANDLER_METHODS = ("recursive.run", "recursive.resume", "tool.invoke", "tool.stream")
_lines_lock = threading.Lock()

_log = logging.getLogger("hap_sdk")


class Caller:
    """Calls a peer's API methods, resolving the peer's address for each attempt."""

    def __init__(
        self,
        find: Callable[[], Address],
        program: Optional[PeerProcess],
        connect_timeout: Optional[float],
        timeout: float,
        folder: Callable[[], Optional[str]],
        budget: Budget,
    ) -> None:
        self._find, self._program, self._folder = find, program, folder
        self._connect_timeout = connect_timeout
        self._timeout = timeout
        self.expects_peer = False
        """Whether the client has a URL, has made an offer or has reached its peer. Otherwise, a missing peer is an error at once."""
        self._sessions: WeakValueDictionary[str, LiveSession] = WeakValueDictionary()
        self._versions = itertools.count()
        self._lines: WeakValueDictionary[str, Semaphore] = WeakValueDictionary()
        self._bursts = BurstCounter()
        self._waits = WaitMonitor(self._send_once)
        self._awaited = AwaitedTasks(lambda names: self._send("recursive.abort", names, ABORT_TIMEOUT), lambda: self._line("aborts", 1), find)
        self.is_remote = False
        self.transfers = Transfers(self)
        self._budget, self._session_key = budget, rpc.new_id()
        self._default_session: Optional[str] = None
        self.on_close: List[Callable[[], Awaitable[None]]] = []
        """The close methods of the client's open offers."""
        self.offers: Dict[str, Any] = {}
        """The client's latest offer of each tool ID."""

    async def call(self, method: str, params: Mapping[str, Any], kind: Type[Record] = Record, timeout: Optional[float] = None) -> Any:
        """Call a method and return its result as records of type ``kind``. Parameters that are None are omitted.

        timeout: The time in seconds after which an attempt fails and no retry begins. Default: the client's timeout.
        """
        sent = await self.transfers.send(method, {name: value for name, value in params.items() if value is not None})
        if method == "tool.invoke" and "folder" not in sent and (folder := self._folder()):
            sent["folder"] = folder
        self.name_handler(method, sent)
        add_on_behalf_of(method, sent)
        self._bursts.add(method, sent)
        # Retryable methods do not modify a session.
        session = None if method in REPEATABLE else self.session(sent)
        version = next(self._versions)
        result = read(await (self._send_in_turn(method, sent, timeout) if session is None else self._send_in(session, method, sent, timeout)), kind)
        result = self._bind(result, version, is_partial=bool(sent.get("from")))
        if method == "state.begin" and isinstance(result, LiveSession):
            result.mark_begun(has_key="idempotencyKey" in sent)
        if method == "state.begin" and "idempotencyKey" in sent:
            self._awaited.keyed_sessions.add(result["id"])
        if method == "state.end" and (result.get("runningTasks") or result.get("runningCalls")):
            _log.warning(
                "Session %s has ended, but its work continues and is paid (tasks: %s, calls: %s). To stop it, run: hyperspace session cancel %s",
                *(result[name] for name in ("id", "runningTasks", "runningCalls", "id")),
            )
        return result

    def name_handler(self, method: str, params: Dict[str, Any]) -> None:
        """Tie a handler's task or tool call to the handler's own task, so that both are cancelled together."""
        task = find_running_task()
        if method not in _HANDLER_METHODS or not task or task.caller is not self or "handlerSessionId" in params:
            return
        params["handlerSessionId"] = task.assigned.session_id
        # A task that the handler does not await can outlive it, so the handler's session does not pay for that task.
        if method == "recursive.run" and params.get("wait") is False and "sessionId" not in params:
            params.setdefault("budget", 0)

    async def _send_in(self, session: LiveSession, method: str, params: Dict[str, Any], timeout: Optional[float]) -> Any:
        """Send a call, then update its session, even if the call failed."""
        is_answered = has_step = False
        session._local.count_calls(1)
        try:
            result = await self._send_in_turn(method, params, timeout)
            is_answered, has_step = True, session.add(result)
            return result
        except HAPError as error:
            is_answered = error.number is not None
            raise
        finally:
            # A missing step may belong to a pending call. After the last one, it belongs to another client.
            has_gap = session._local.count_calls(-1) == 0 and session._local.first_missing < session.steps
            if is_answered and (has_gap or not has_step):
                await self.refresh(session)

    async def _send_in_turn(self, method: str, params: Dict[str, Any], timeout: Optional[float]) -> Any:
        """Each method, tool and task type has its own line, so none delays another."""
        waits = method in _WAITS_BY_DEFAULT and params.get("wait", _WAITS_BY_DEFAULT[method])
        is_in_handler = find_running_task() is not None
        if waits and method in ("recursive.answer", "recursive.resume"):
            return await self._awaited.run(lambda: self._continue_task(method, params, timeout), self._awaited.name_task(method, params), is_in_handler)
        if method == "recursive.answer" and "round" not in params:
            params = await self._name_question(params, timeout)
        if not waits and method not in ("tool.invoke", "tool.drain", "lessons.poll"):
            async with self._line(method, _MAX_SHORT_REQUESTS):
                return await self._send(method, params, timeout)
        limit = _MAX_LONG_HTTPS_REQUESTS if self.is_remote else _MAX_LONG_REQUESTS
        if not waits:
            async with self._line(f"{method} {params.get('toolId')}", limit):
                if method == "tool.invoke":
                    return await self._awaited.run(lambda: self._send(method, params, timeout), None, is_in_handler)
                return await self._send(method, params, timeout)
        task = None
        if method == "recursive.run" and "idempotencyKey" not in params:
            params = {**params, "idempotencyKey": rpc.new_key(method)}
            task = self._awaited.name_task(method, params)

        async def wait() -> Any:
            with self._waits.watch(params):
                return await self._send(method, params, timeout or _TASK_TIMEOUT)

        # A subtask must not wait behind the task whose handler awaits it.
        async with self._line(f"{method} {params.get('taskType')} {params.get('handlerSessionId') or params.get('sessionId')}", limit):
            return await self._awaited.run(wait, task, is_in_handler)

    async def _name_question(self, answer: Dict[str, Any], timeout: Optional[float]) -> Dict[str, Any]:
        """An answer that names its question is safe to repeat. If no single question matches, the peer rejects the answer with the reason."""
        task = await self._send_in_turn("recursive.get", {"taskId": answer.get("taskId"), "progressOnly": True}, timeout)
        found = [question for question in task["questions"] if answer.get("stepId") in (None, question["stepId"])]
        return {**answer, "stepId": found[0]["stepId"], "round": found[0]["round"]} if len(found) == 1 else answer

    async def _continue_task(self, method: str, params: Dict[str, Any], timeout: Optional[float]) -> Any:
        """The wait is a request of its own, which is safe to repeat even if the first one is not."""
        task_id = (await self._send_in_turn(method, {**params, "wait": False}, timeout))["taskId"]
        try:
            return await self._send_in_turn("recursive.get", {"taskId": task_id, "wait": True}, timeout)
        except HAPError as error:
            if error.code != "NO_PEER":
                raise
            raise HAPError("CONNECTION_LOST", f"{error.advice} Task {task_id} continues. Wait for it with recursive.get.", method=method) from error

    async def _send_once(self, method: str, params: Dict[str, Any]) -> Any:
        _, body = rpc.request(method, self._bursts.annotate(method, params))
        return rpc.result(await send_request(self._find(), body, self._timeout))

    def _line(self, name: str, limit: int) -> Semaphore:
        """Return a semaphore that lasts while it is in use, so that it belongs to the current event loop."""
        with _lines_lock:
            return self._lines.setdefault(name, Semaphore(limit))

    async def call_in_default_session(self, method: str, params: Mapping[str, Any], kind: Type[Record]) -> Any:
        """Call a method in the client's default session, and begin the session if needed."""
        session = self._default_session or await self._begin_default_session()
        sent = {**params, "sessionId": session, "idempotencyKey": params.get("idempotencyKey") or rpc.new_key(method)}
        try:
            return await self.call(method, sent, kind)
        except HAPError as error:
            if error.code != "SESSION_NOT_FOUND":
                raise
        # The peer deletes idle sessions. Both requests keep their keys, so a false error neither renews the budget nor pays twice.
        await self._begin_default_session()
        return await self.call(method, sent, kind)

    async def _begin_default_session(self) -> str:
        # The idempotency key determines the session's ID, so concurrent calls share one session.
        session: str = (await self.call("state.begin", {"budget": self._budget, "idempotencyKey": self._session_key})).id
        self._default_session = session
        return session

    async def close(self) -> None:
        """Close the offers and workers, and end the default session."""
        for closing in [BackgroundTask(close) for close in list(self.on_close)]:
            await closing.wait()
        session, self._default_session, self._session_key = self._default_session, None, rpc.new_id()
        if session is not None:
            try:
                await self.call("state.end", {"sessionId": session, "from": -1}, timeout=_CANCEL_TIMEOUT)
            except HAPError as error:
                # The peer deletes an idle session by itself.
                if error.code not in ("SESSION_NOT_FOUND", "NO_PEER", "CONNECTION_LOST"):
                    raise

    async def end_after_aborts(self, session_id: str, timeout: float) -> None:
        """End a session once the interrupted tasks are canceled, so that the warning counts only the work that continues."""
        await self._awaited.abort_interrupted()
        await self.call("state.end", {"sessionId": session_id}, LiveSession, timeout)

    def session(self, params: Mapping[str, Any]) -> Optional[LiveSession]:
        """Return the session that a call belongs to, if the application still references it."""
        return self._sessions.get(str(params.get("sessionId", "")))

    async def refresh(self, session: Optional[LiveSession]) -> None:
        """Fetch a session's state and its missing steps. All calls that end during one fetch share the next."""
        if session is None:
            return
        requested = next(self._versions)
        async with self._line(f"session {session.id}", 1):
            if session._version > requested:
                return
            version = next(self._versions)
            try:
                session.take(read(await self._send("state.get", {"sessionId": session.id, "from": session._local.first_missing, "taskText": False}), LiveSession), version)
            except HAPError as error:
                # A failed refresh must not hide the result of the original call.
                _log.warning("Failed to refresh the trace of session %s: %s", session.id, error)
                session._version = version

    async def with_retries(self, send: Callable[[Address], Awaitable[T]], is_retryable: bool, timeout: Optional[float] = None, is_transfer: bool = False) -> T:
        """Run ``send`` against the peer. Waits while the peer starts, and retries only if nothing can be executed or paid twice."""
        started, backoff = time.monotonic(), _INITIAL_BACKOFF
        failing_since: Optional[float] = None
        may_have_run = was_busy = is_patient = False
        while True:
            sent_at = time.monotonic()
            try:
                result = await send(self._find())
                self._mark_reached()
                return result
            except HAPError as refusal:
                if refusal.number is not None:
                    self._mark_reached()
                is_unavailable = bool(refusal.data.get("unavailable"))
                if not (is_unavailable or (may_have_run and refusal.code in _RECOVERY_CODES)):
                    raise
                error = NoResponse(refusal.advice, was_sent=is_unavailable and not refusal.data.get("unstarted"), was_running=True)
            except NoResponse as failure:
                error = failure
            now, is_busy = time.monotonic(), error.code == "RATE_LIMITED"
            may_have_run |= error.was_sent
            self.expects_peer |= error.was_sent
            # Each attempt that a balancer sends to a frozen process uses up half of the usual time.
            is_patient |= is_transfer and error.is_unanswered
            was_stable = error.was_sent and not error.is_unanswered and now - sent_at >= _MIN_STABLE_CONNECTION
            if failing_since is None or was_busy != is_busy or was_stable:
                failing_since, backoff, was_busy = now, _INITIAL_BACKOFF, is_busy
            is_late = timeout is not None and now - started > timeout
            if (may_have_run and not is_retryable) or now - failing_since >= self._prepare_retry(error, is_patient) or is_late:
                raise NoResponse(error.advice, was_sent=True) if may_have_run and not error.was_sent else error
            await sleep(backoff)
            backoff = min(2 * backoff, _MAX_BACKOFF)

    def _mark_reached(self) -> None:
        self.expects_peer = True
        if self._program is not None:
            self._program.mark_ready()

    def _prepare_retry(self, error: NoResponse, is_patient: bool) -> float:
        """Start the peer if the client may, and return the time in seconds for which a request waits after this failure."""
        if error.code == "RATE_LIMITED":
            return _BUSY_TIMEOUT
        if self._program is not None and not error.was_sent:
            if not error.is_starting:
                self._program.ensure()
            return _CONNECT_TIMEOUT
        if error.code not in ("NO_PEER", "CONNECTION_LOST"):
            return 0
        if self._connect_timeout is not None:
            return self._connect_timeout
        if is_patient:
            return _BUSY_TIMEOUT
        if self.expects_peer or error.is_starting:
            return _CONNECT_TIMEOUT
        return _STALE_ADDRESS_TIMEOUT if error.was_running else 0

    async def _send(self, method: str, params: Dict[str, Any], timeout: Optional[float] = None) -> Any:
        key = IDEMPOTENCY_KEYS.get(method)
        if key is not None:
            params = {key: rpc.new_key(method), **params}
        request_id, body = rpc.request(method, self._bursts.annotate(method, params))

        async def send(address: Address) -> Any:
            return rpc.result(await send_request(address, body, timeout or self._timeout))

        is_retryable = key is not None or method in REPEATABLE or (method == "recursive.answer" and "round" in params)
        try:
            return self.transfers.receive(method, await self.with_retries(send, is_retryable, timeout))
        except (NoResponse, HAPError) as error:
            raise rpc.failure(error, method, request_id, params.get(key or "")) from error.__cause__
        except BaseException as error:
            if method == "tool.invoke" and is_interruption(error):
                await self._cancel(params)
            raise

    async def _cancel(self, call: Mapping[str, Any]) -> None:
        """Stop a tool call. A closed connection alone would leave it running for a retry."""
        try:
            await self._send("tool.cancel", {"sessionId": call.get("sessionId"), "idempotencyKey": call["idempotencyKey"]}, _CANCEL_TIMEOUT)
        except HAPError as error:
            _log.warning("Failed to cancel the call to %s. The peer cancels it when no retry arrives: %s", call.get("toolId"), error)

    def _bind(self, result: Any, version: int, is_partial: bool) -> Any:
        """Bind the sessions and channels in a result to this caller. A session that is already tracked is updated and reused."""
        parts = cast(List[Any], result) if isinstance(result, list) else [result]
        for part in parts:
            if isinstance(part, Live):
                part.belong_to(self)
        if is_partial or not isinstance(result, LiveSession):
            return cast(Any, result)
        known = self._sessions.setdefault(result.id, result)
        known.take(result, version)
        return known
