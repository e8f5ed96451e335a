"""The SDK's exception types."""

from __future__ import annotations

from typing import Any, Mapping, Optional, Sequence

from .records import read


class HAPError(Exception):
    """Raised when a call is rejected or gets no response.

    The peer's error codes are listed in docs/reference/api.md. The client adds these codes:

    - NO_PEER: no peer is running.
    - CONNECTION_LOST: the outcome of the call is unknown.
    - UNAUTHORIZED: the API token is invalid.
    - REFUSED: the server is not a peer, or the request was not a valid call.
    """

    code: str
    """A stable error code, suitable for branching on."""
    advice: str
    """A description of the failure and its remedy."""
    method: Optional[str]
    """The API method that was called."""
    number: Optional[int]
    """The JSON-RPC error number, or None if the client raised the error."""
    request_id: Optional[str]
    """The JSON-RPC request ID."""
    idempotency_key: Optional[str]
    """The call's idempotency key. Retries with the same key are executed and paid at most once."""
    data: Any
    """A Record with additional details from the peer, such as the new price for PRICE_CHANGED."""

    def __init__(
        self,
        code: str,
        advice: str,
        *,
        method: Optional[str] = None,
        request_id: Optional[str] = None,
        idempotency_key: Optional[str] = None,
        number: Optional[int] = None,
        data: Optional[Mapping[str, Any]] = None,
    ) -> None:
        super().__init__(code, advice)
        self.code = code
        self.advice = advice
        self.method = method
        self.number = number
        self.request_id = request_id
        self.idempotency_key = idempotency_key
        self.data = read(dict(data or {}))

    def __str__(self) -> str:
        where = f" ({self.method}, request {self.request_id})" if self.method else ""
        return f"{self.code}: {self.advice}{where}"


def read_tool_error(result: Mapping[str, Any]) -> str:
    """Return a failed tool's error once. The result's content can repeat the error, which can be truncated."""
    message: str = (result["error"] or "").removeprefix("TOOL_FAILED: ")
    content: str = result["content"]
    if content in message:
        return message
    return content if content.startswith(message.split("\n")[0]) else f"{message} {content}"


class TaskError(Exception):
    """An error that a task handler or an offered function raises to send its message to the caller. Other exceptions are only logged."""


class Mismatch(ValueError):
    """JSON data does not match a type. The path and the problem quote no data, but a validator's detail can."""

    def __init__(self, path: str, problem: str, detail: str = "", others: Sequence[Mismatch] = ()) -> None:
        super().__init__(path, problem, detail, others)
        self.path, self.problem, self.detail, self.others = path, problem, detail, others

    def __str__(self) -> str:
        own = f"{self.path} {self.problem}" + (f": {self.detail.rstrip('.')}" if self.detail else "")
        return " ".join([f"{own}.", *map(str, self.others)])


class InputMismatch(TaskError):
    """An input does not match its handler's types."""

    def __init__(self, mismatch: Mismatch, remedy: str) -> None:
        super().__init__(f"Invalid input: {mismatch} {remedy}")
        self.summary = f"{mismatch.path} {mismatch.problem}."
        """The reason without any data, for the log."""


class AnswerMismatch(InputMismatch):
    """An answer does not match the type that its handler reads."""

    def __init__(self, mismatch: Mismatch, answered: Mapping[str, Any]) -> None:
        super().__init__(mismatch, "The worker cannot use this answer.")
        self.mismatch, self.answered = mismatch, answered
