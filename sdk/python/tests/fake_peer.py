"""A fake peer API on a real port, with scripted responses and failures."""

from __future__ import annotations

import hashlib
import hmac
import json
import socket
import ssl
import tempfile
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Callable, Dict, List, Optional
from urllib.parse import parse_qs

TOKEN = "secret"


class FakePeer:
    """A fake peer with a data directory. Each method maps to a result, or to a function of the call and its HTTP handler."""

    def __init__(self, directory: Optional[Path] = None) -> None:
        self._temporary = None if directory else tempfile.TemporaryDirectory(prefix="hap-sdk-")
        self.directory = directory or Path(self._temporary.name if self._temporary else "")
        self.responses: Dict[str, Any] = {}
        self.calls: List[Dict[str, Any]] = []
        self.connections: List[socket.socket] = []
        self.proofs = 0
        self.start()

    def start(self) -> None:
        peer = self

        class Handler(_Handler):
            owner = peer

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.daemon_threads = True
        self.url = f"http://127.0.0.1:{self._server.server_port}/"
        (self.directory / "api-url").write_text(self.url)
        (self.directory / "api-token").write_text(TOKEN)
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.01,))
        self._thread.start()

    def use_tls(self, pem: str) -> None:
        """Serve later connections over TLS, with a file that holds the certificate and its key."""
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(pem)
        self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)

    def stop(self) -> None:
        """Stop the server but leave its files, as kill -9 would."""
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()
        self.disconnect()

    def disconnect(self) -> None:
        """Close every connection."""
        for connection in self.connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.stop()
        if self._temporary:
            self._temporary.cleanup()

    def respond(self, call: Dict[str, Any], handler: _Handler) -> None:
        self.calls.append(call)
        known = self.responses[call["method"]]
        if callable(known):
            known(call, handler)
        else:
            handler.reply(call, result=known)

    def params(self, method: str) -> List[Dict[str, Any]]:
        """Return the parameters of each recorded call of a method."""
        return [call["params"] for call in self.calls if call["method"] == method]


class _Handler(BaseHTTPRequestHandler):
    owner: FakePeer
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self) -> None:
        super().setup()
        self.owner.connections.append(self.connection)

    def do_GET(self) -> None:
        self.owner.proofs += 1
        message = f"127.0.0.1:{self.connection.getsockname()[1]} {parse_qs(self.path)['nonce'][0]}"
        self.send_response(204)
        self.send_header("Hyperspace-Proof", hmac.new(hashlib.sha256(TOKEN.encode()).digest(), message.encode(), "sha256").hexdigest())
        self.end_headers()

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            self.send(401, b"")
        else:
            self.owner.respond(json.loads(body), self)

    def reply(self, call: Dict[str, Any], **content: Any) -> None:
        self.send(200, json.dumps({"jsonrpc": "2.0", "id": call["id"], **content}).encode())

    def send(self, status: int, body: bytes, length: Optional[int] = None) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) if length is None else length))
        self.end_headers()
        self.wfile.write(body)

    def hang_up(self) -> None:
        self.close_connection = True

    def begin_lines(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "application/x-ndjson")
        self.end_headers()
        self.close_connection = True

    def send_line(self, message: Dict[str, Any]) -> None:
        """Write one line of a streamed response."""
        self.wfile.write(json.dumps({"jsonrpc": "2.0", **message}).encode() + b"\n")

    def log_message(self, format: str, *args: Any) -> None:
        pass


Responder = Callable[[Dict[str, Any], _Handler], None]


def in_sequence(*responses: Responder) -> Responder:
    """Return each response in sequence, then repeat the last."""
    remaining = list(responses)
    return lambda call, handler: (remaining.pop(0) if len(remaining) > 1 else remaining[0])(call, handler)


def result(value: Any) -> Responder:
    return lambda call, handler: handler.reply(call, result=value)


def error(number: int, message: str, **data: Any) -> Responder:
    return lambda call, handler: handler.reply(call, error={"code": number, "message": message, "data": data})


def status(code: int) -> Responder:
    return lambda call, handler: handler.send(code, b'{"error":"no"}')


def lost(call: Dict[str, Any], handler: _Handler) -> None:
    """Accept the call and disconnect without a response."""
    handler.hang_up()


def half(call: Dict[str, Any], handler: _Handler) -> None:
    """Disconnect in the middle of the response."""
    handler.send(200, b'{"jsonrpc":"2.0","result":{"ok":', length=1000)
    handler.hang_up()
