"""Serves a Python function to the peer as an HTTP tool, and derives the tool's schema from the function's signature."""

from __future__ import annotations

import hmac
import inspect
import json
import logging
import secrets
import selectors
import types
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any, Callable, Dict, Literal, Mapping, Tuple, Union, get_args, get_origin, get_type_hints

from .errors import TaskError
from .files import blocks_of

_JSON_TYPES: Mapping[Any, str] = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array", dict: "object", type(None): "null"}
_POLL_INTERVAL = 0.1
_log = logging.getLogger("hap_sdk")


def schema_of(function: Callable[..., Any]) -> Dict[str, Any]:
    """Return the JSON Schema of a function's parameters. Raises TypeError for a parameter that JSON cannot supply."""
    hints = get_type_hints(function) if inspect.isroutine(function) else {}
    parameters = list(inspect.signature(function).parameters.values())
    named = [p for p in parameters if p.kind is not p.VAR_KEYWORD]
    for parameter in named:
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
            raise TypeError(f"A tool receives its arguments by name, but '{parameter.name}' is positional-only. Give the function named parameters.")
    return {
        "type": "object",
        "properties": {p.name: _schema_of_type(hints.get(p.name, Any), p.name) for p in named},
        "required": [p.name for p in named if p.default is p.empty],
        "additionalProperties": len(named) < len(parameters),
    }


def _schema_of_type(hint: Any, name: str) -> Dict[str, Any]:
    kind: Any = get_origin(hint) or hint
    inner = get_args(hint)
    if kind is Any:
        return {}
    if kind is Literal:
        return {"enum": list(inner)}
    if kind is Union or kind is getattr(types, "UnionType", Union):
        return {"anyOf": [_schema_of_type(part, name) for part in inner]}
    if kind not in _JSON_TYPES:
        raise TypeError(f"Parameter '{name}' has the type {hint}, which is not a JSON type. Use str, int, float, bool, list or dict, or pass input_schema.")
    contents = {"items" if kind is list else "additionalProperties": _schema_of_type(inner[-1], name)} if inner else {}
    return {"type": _JSON_TYPES[kind], **contents}


class FunctionServer:
    """Serves a function on a loopback port that only the peer can call. Each call has its own thread."""

    def __init__(self, name: str, run: Callable[[Dict[str, Any], Callable[[], bool]], Any]) -> None:
        authorization = f"Bearer {secrets.token_hex(16)}"

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), authorization.encode()):
                    return self.send_error(401)
                request = self.rfile.read(int(self.headers["Content-Length"]))
                status, media_type, text = _respond(name, lambda arguments: run(arguments, self.is_abandoned), request)
                if self.is_abandoned():
                    return None
                body = text.encode(errors="replace")
                self.send_response(status)
                self.send_header("Content-Type", f"{media_type}; charset=utf-8")
                self.send_header("Content-Length", str(len(body)))
                self.send_header("Hyperspace-Function", "true")
                self.end_headers()
                self.wfile.write(body)

            def is_abandoned(self) -> bool:
                """Return whether the peer has closed the connection. It sends nothing else after its request."""
                with selectors.DefaultSelector() as selector:
                    selector.register(self.connection, selectors.EVENT_READ)
                    return bool(selector.select(0))

            def log_message(self, format: str, *args: Any) -> None:
                _log.debug(format, *args)

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

        self._server = Server(("127.0.0.1", 0), Handler)
        self.provider = {"type": "http", "url": f"http://127.0.0.1:{self._server.server_port}/", "headers": {"Authorization": authorization}}
        """The tool's provider, for tool.register."""
        Thread(target=self._server.serve_forever, args=(_POLL_INTERVAL,), daemon=True).start()

    def close(self) -> None:
        """Stop accepting calls."""
        self._server.shutdown()
        self._server.server_close()


def _respond(name: str, run: Callable[[Dict[str, Any]], Any], request: bytes) -> Tuple[int, str, str]:
    try:
        return (200, *_serialize(run(json.loads(request))))
    except TaskError as error:
        return 422, "text/plain", str(error)
    except Exception:
        # An unexpected exception can contain secrets, so it stays on this machine.
        _log.exception("Tool %s failed.", name)
        return 500, "text/plain", "The function failed with an unexpected error."


def _serialize(result: Any) -> Tuple[str, str]:
    if result is None or isinstance(result, str):
        return "text/plain", result or ""
    blocks = blocks_of(result)
    if blocks:
        return "application/vnd.hyperspace.blocks+json", json.dumps(blocks)
    return "application/json", json.dumps(result, allow_nan=False, ensure_ascii=False)
