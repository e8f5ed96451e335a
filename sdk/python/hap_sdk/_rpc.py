"""JSON-RPC 2.0 encoding and parsing. This module does no I/O."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import inspect
import json
import logging
import math
import sys
import uuid
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any, Dict, Iterable, Mapping, Optional, Tuple, Union, cast

from . import _json, _pydantic
from .errors import HAPError
from ._http import NoResponse

# JSON-RPC protocol errors, which carry no code in their data.
_PROTOCOL_ERRORS = {-32700: "REFUSED", -32600: "REFUSED", -32601: "METHOD_NOT_FOUND"}

# These methods record an agent's own values, so they accept any value.
_RECORDING_METHODS = {"selfImproving.recordTrajectory", "agent.step"}
_TEXT_FIELDS = {"input", "output", "thought", "error"}
_MAX_RUN_BYTES = 4_000_000
_MAX_TEXT_LENGTH = 65_536
_MIN_TEXT_LENGTH = 32
_MAX_WORD_LENGTH = 1000
_MAX_DEPTH = 32
_log = logging.getLogger("hap_sdk")


def new_id() -> str:
    """Return a new request ID or idempotency key."""
    return uuid.uuid4().hex


def new_key(method: str) -> str:
    """Return a new idempotency key. The prefix tells the peer that the caller did not choose the key, so a lost result is refunded."""
    return f"sdk-auto-{new_id()}" if method == "tool.invoke" else new_id()


def request(method: str, params: Mapping[str, Any]) -> Tuple[str, bytes]:
    """Encode a request and return its ID and JSON body."""
    request_id = new_id()
    if method in _RECORDING_METHODS:
        params = _fit_run(to_recordable(params))
    call = {"jsonrpc": "2.0", "id": request_id, "method": method, "params": params}
    return request_id, encode(call)


def encode(value: Any) -> bytes:
    """Encode a value as JSON. Non-ASCII text is not escaped, because escapes would triple its size."""
    text = _json.dumps(value, _to_json)
    try:
        return text.encode()
    except UnicodeEncodeError:
        # The peer rejects unpaired surrogates, so replace them with U+FFFD.
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()


def to_data(value: Any) -> Any:
    """Convert one level of a typed input or result to JSON data, in the form in which a type hint reads it. Raises TypeError."""
    if inspect.isawaitable(value):
        raise TypeError(f"A {type(value).__name__} is not JSON serializable. Add the missing 'await'.")
    if _pydantic.is_model(value):
        return _pydantic.dump(value)
    try:
        return _to_json(value)
    except TypeError:
        if "pydantic_core" not in sys.modules:
            raise
    return _pydantic.dump(value)


def to_key(name: Any) -> Any:
    """Convert a dict's key, such as an enum or a date, to one that JSON accepts."""
    return _to_json(name) if isinstance(name, (Enum, datetime.date, datetime.time, uuid.UUID, Decimal)) else name


def to_recordable(value: Any, parents: Tuple[int, ...] = ()) -> Any:
    """Convert any value to JSON data. A value without a JSON form becomes text."""
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return value if math.isfinite(value) else str(value)
    if id(value) in parents or len(parents) > _MAX_DEPTH:
        return "[nested too deeply]"
    parents = (*parents, id(value))
    if isinstance(value, Mapping):
        return {str(name): to_recordable(member, parents) for name, member in cast(Mapping[Any, Any], value).items()}
    if isinstance(value, (list, tuple)):
        return [to_recordable(item, parents) for item in cast(Iterable[Any], value)]
    try:
        return to_recordable(_to_json(value), parents)
    except TypeError:
        _log.warning("A value of type %s was recorded as text, because it has no JSON form.", type(value).__name__)
        return str(value)


def result(response: Union[str, bytes]) -> Any:
    """Parse a response and return its result. Raises HAPError for an error response."""
    try:
        return result_of(_json.loads(response))
    except ValueError as error:
        raise NoResponse("The response is incomplete or is not valid JSON.", was_sent=True) from error


def result_of(response: Mapping[str, Any]) -> Any:
    """Return the result of a parsed response. Raises HAPError for an error response."""
    error = response.get("error")
    if error is None:
        return response.get("result")
    data: Dict[str, Any] = error.get("data") or {}
    number: int = error["code"]
    raise HAPError(data.get("code") or _PROTOCOL_ERRORS.get(number, "INTERNAL"), error["message"], number=number, data=data)


def failure(error: Union[NoResponse, HAPError], method: str, request_id: str, key: Optional[str]) -> HAPError:
    """Return a HAPError that includes the call's method, request ID and idempotency key."""
    if isinstance(error, HAPError):
        return HAPError(error.code, error.advice, method=method, request_id=request_id, idempotency_key=key, number=error.number, data=error.data)
    advice = error.advice
    if error.was_sent:
        remedy = "Retry with this error's idempotency_key" if key else "Check its outcome before you retry"
        advice += f" The call may have been executed. {remedy}."
    return HAPError(error.code, advice, method=method, request_id=request_id, idempotency_key=key)


def _fit_run(run: Dict[str, Any]) -> Dict[str, Any]:
    """Truncate a run's longest values until it fits into a request. The peer shortens it further, and returns the warning."""
    length = _MAX_TEXT_LENGTH
    while length >= _MIN_TEXT_LENGTH and len(encode(run)) > _MAX_RUN_BYTES:
        for part in (run, *run.get("steps", ())):
            for name in _TEXT_FIELDS.intersection(part):
                part[name] = _truncate(part[name], length)
        length //= 2
    return run


def _truncate(value: Any, length: int) -> Any:
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    if len(text) <= length:
        return value
    # The last word is dropped, because the peer would not recognize a part of a secret.
    end = max(length - _MAX_WORD_LENGTH, *(text.rfind(separator, 0, length) + 1 for separator in ' "\n'))
    return f"{text[:end]}[truncated]"


def _to_json(value: Any) -> Any:
    """Convert the common types that json does not support. A Decimal becomes a string, bytes become base64, and a date becomes ISO 8601."""
    if isinstance(value, Decimal):
        return format(value, "f")
    if isinstance(value, (bytes, bytearray)):
        return base64.b64encode(value).decode()
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, (uuid.UUID, PurePath)):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, (set, frozenset)):
        return list(cast(Iterable[Any], value))
    if hasattr(value, "model_dump"):  # Pydantic
        return value.model_dump()
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    raise TypeError(f"Type {type(value).__name__} is not JSON serializable. Use a dict, list, str, number, bool, None, dataclass or model.")
