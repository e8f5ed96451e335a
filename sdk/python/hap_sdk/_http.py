"""Minimal HTTP encoding and parsing for the API. This module does no I/O."""

from __future__ import annotations

import hashlib
import hmac
import io
import json
import re
import secrets
import socket
import ssl
from dataclasses import dataclass, field
from functools import lru_cache
from http.client import HTTPException, HTTPResponse
from typing import Any, Dict, List, Optional, Tuple
from urllib.parse import quote, urlencode, urlsplit

from .errors import HAPError


@dataclass(frozen=True)
class Address:
    """The host, port and token of a peer's API, and its Unix domain socket if the data directory is known."""

    host: str
    port: int
    token: str = field(repr=False)
    socket_path: Optional[str] = None
    project: str = ""
    """The caller's project folder, which selects the circle of every call."""
    client: str = ""
    """The client's random ID, so that a stranger's text affects only the client that read it."""
    is_remote: bool = False
    """Whether the URL is https. The certificate then authenticates the peer, instead of a Challenge."""
    path: str = ""
    """The path below which a proxy serves the peer."""

    @classmethod
    @lru_cache(maxsize=16)
    def of(cls, url: str, token: str, socket_path: Optional[str] = None) -> Address:
        """Parse the http URL of a local API, or the https URL of a remote peer."""
        parts = urlsplit(url.strip())
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise HAPError("NO_PEER", f"Invalid API URL '{url}': expected a URL such as http://127.0.0.1:7420 or https://peer.example.")
        is_remote, path = parts.scheme == "https", parts.path.rstrip("/").removesuffix("/rpc")
        return cls(parts.hostname, parts.port or (443 if is_remote else 80), token.strip(), socket_path, is_remote=is_remote, path=path)

    @property
    def tls(self) -> Optional[ssl.SSLContext]:
        """The settings that verify a remote peer's certificate, or None for a local API."""
        return _default_tls() if self.is_remote else None

    @property
    def listener(self) -> Tuple[object, ...]:
        """The identity of what a connection has proved. Calls with the same value can use the same connection."""
        return self.host, self.port, self.socket_path, self.is_remote, self.token

    def __str__(self) -> str:
        return f"{'https' if self.is_remote else 'http'}://{self.host}:{self.port}{self.path}"


# Loading the system's certificates is slower than a call.
@lru_cache(maxsize=None)
def _default_tls() -> ssl.SSLContext:
    return ssl.create_default_context()


def keep_alive(connection: Any) -> None:
    """Send TCP probes. They find a vanished machine during a file's transfer, which may be silent for long."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (("TCP_KEEPIDLE", 10), ("TCP_KEEPALIVE", 10), ("TCP_KEEPINTVL", 10), ("TCP_KEEPCNT", 3)):
        if hasattr(socket, name):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class Silent(ConnectionError):
    """Raised when a remote peer has stopped sending heartbeats."""


class Silence:
    """Counts the intervals in which one operation waits for a remote peer. It reads no clock, so a pause of this process counts as one interval."""

    INTERVAL = 5.0
    """The time in seconds between a remote peer's heartbeats."""
    LIMIT = 40.0
    """The time in seconds after which a connection is lost. It exceeds a balancer's timeout, so that the balancer notices first."""
    # Buffers hide the progress of an upload, so it gets the time that the slowest link needs.
    _MIN_BYTES_PER_SECOND = 4096

    def __init__(self, pending_bytes: int) -> None:
        """pending_bytes: The number of bytes that the peer must receive or load before it can respond."""
        self._remaining = self.LIMIT + pending_bytes // self._MIN_BYTES_PER_SECOND

    def count_interval(self) -> None:
        """Raise Silent at the limit."""
        self._remaining -= self.INTERVAL
        if self._remaining <= 0:
            raise Silent(f"it sent nothing for {self.LIMIT:g} s")


class NoResponse(Exception):
    """Raised when a call gets no response, or a response from something other than the peer."""

    def __init__(
        self,
        advice: str,
        *,
        code: Optional[str] = None,
        was_sent: bool = False,
        is_starting: bool = False,
        was_running: bool = False,
        is_unanswered: bool = False,
    ) -> None:
        """Create the error.

        was_sent: Whether the peer may have executed the call.
        is_starting: Whether the peer is starting and will accept calls soon.
        was_running: Whether a peer wrote its address but is no longer reachable.
        is_unanswered: Whether the call timed out without any sign that the peer is alive.
        """
        super().__init__(advice)
        self.code = code or ("CONNECTION_LOST" if was_sent else "NO_PEER")
        self.advice, self.was_sent, self.is_starting, self.was_running = advice, was_sent, is_starting, was_running
        self.is_unanswered = is_unanswered


class Challenge:
    """Asks a listener to prove that it already knows the token, before the token is sent."""

    def __init__(self, address: Address, remote: Any) -> None:
        """Create a challenge. ``remote`` is the connection's peer name, which is a tuple for TCP."""
        key, nonce = hashlib.sha256(address.token.encode()).digest(), secrets.token_hex(16)
        query, listener = ("&tcp", f"{remote[0]}:{remote[1]}") if isinstance(remote, tuple) else ("", "")
        self.request = f"GET /proof?id={key[:8].hex()}&nonce={nonce}{query} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
        self._proof = hmac.new(key, f"{listener} {nonce}".encode(), "sha256").hexdigest()
        self._address = address

    def verify(self, head: bytes) -> None:
        """Raise NoResponse unless the head of the response contains the proof."""
        if f"Hyperspace-Proof: {self._proof}".encode() in head:
            return
        if head.startswith(b"HTTP/1.1 503"):
            raise NoResponse(f"The peer at {self._address} is still starting. Check its log.", is_starting=True)
        advice = f"The listener at {self._address} did not prove that it knows the token, so the token was not sent."
        if head and self._address.socket_path is None:
            raise NoResponse(f"{advice} Check the URL, and run 'hyperspace token list'. A remote peer's URL starts with https.", code="UNAUTHORIZED")
        raise NoResponse(f"{advice} Check that the peer is running.", was_running=True)


def call(address: Address, body: bytes) -> bytes:
    """Encode a request that expects a single JSON response, and leaves its connection open."""
    return _post(address, body, "1.1", "application/json")


def streamed_call(address: Address, body: bytes) -> bytes:
    """Encode a request that expects newline-delimited JSON. Uses HTTP/1.0 to avoid chunked encoding."""
    return _post(address, body, "1.0", "application/x-ndjson")


def upload(address: Address, name: Optional[str], mime_type: Optional[str], size: Optional[int]) -> bytes:
    """Encode the head of an upload. Its body waits for the peer's consent, and is chunked if its size is unknown."""
    query = urlencode({"name": name or "", "mimeType": mime_type or ""}, errors="replace")
    framing = "Transfer-Encoding: chunked" if size is None else f"Content-Length: {size}"
    return _head(address, "PUT", f"files?{query}", "1.1", ["Expect: 100-continue", framing, "Connection: close"])


def download(address: Address, digest: str, offset: int) -> bytes:
    """Encode a request for the rest of a file. Uses HTTP/1.0 to avoid chunked encoding."""
    return _head(address, "GET", f"files/{quote(digest, safe='')}", "1.0", [f"Range: bytes={offset}-"] if offset else [])


def _post(address: Address, body: bytes, version: str, accept: str) -> bytes:
    return _head(address, "POST", "rpc", version, [f"Accept: {accept}", "Content-Type: application/json", f"Content-Length: {len(body)}"]) + body


def _head(address: Address, method: str, path: str, version: str, headers: List[str]) -> bytes:
    host = f"[{address.host}]" if ":" in address.host else address.host
    lines = [
        f"{method} {address.path}/{path} HTTP/{version}",
        f"Host: {host}:{address.port}",
        f"Authorization: Bearer {address.token}",
        f"Hyperspace-Project: {quote(address.project, errors='replace')}",
        f"Hyperspace-Client: {address.client}",
        *headers,
    ]
    return "\r\n".join([*lines, "", ""]).encode("latin-1")


class CallResponse:
    """Collects the response to a call, and finds its end without waiting for the connection to close."""

    _HEAD = re.compile(rb"(?:HTTP/1\.1 100 .*?\r\n\r\n)*(HTTP/1\.\d (?!100).*?\r\n)\r\n", re.DOTALL)
    _LENGTH = re.compile(rb"\ncontent-length:[ \t]*(\d{1,18})[ \t]*\r")
    _CHUNKED = re.compile(rb"\ntransfer-encoding:[ \t]*chunked")
    _CLOSE = re.compile(rb"\nconnection:[^\r]*close")
    _CHUNK = re.compile(rb"([0-9a-fA-F]{1,15})[^\r]*\r\n")

    def __init__(self) -> None:
        self.received = bytearray()
        self._head = b""
        self._body_start = self._next_chunk = 0
        self._end: Optional[int] = None

    def add(self, part: bytes) -> bool:
        """Append received bytes, and return whether the response is complete."""
        self.received += part
        if not self._head and (found := self._HEAD.match(self.received)):
            self._head, self._body_start = bytes(found[1]).lower(), found.end()
            if self._CHUNKED.search(self._head):
                self._next_chunk = self._body_start
            elif length := self._LENGTH.search(self._head):
                self._end = self._body_start + int(length[1])
        if self._next_chunk:
            self._skip_chunks()
        return self._end is not None and len(self.received) >= self._end

    @property
    def keeps_connection(self) -> bool:
        """Whether the call has succeeded, and another one can follow it."""
        return self._is_whole_success() and not self._CLOSE.search(self._head)

    def read(self, address: Address) -> bytes:
        """Return the body. Raises an error unless the response is complete and has status 200."""
        # Parsing the headers with http.client takes longer than the peer needs for a simple call.
        if self._is_whole_success() and not self._next_chunk:
            return bytes(self.received[self._body_start :])
        response, content = parse_response(bytes(self.received))
        check(address, response, content)
        return content

    def _is_whole_success(self) -> bool:
        return self._end == len(self.received) and self._head.startswith(b"http/1.1 200")

    def _skip_chunks(self) -> None:
        while chunk := self._CHUNK.match(self.received, self._next_chunk):
            size = int(chunk[1], 16)
            if size == 0:
                trailer_end = self.received.find(b"\r\n\r\n", chunk.end() - 2)
                self._end = trailer_end + 4 if trailer_end >= 0 else None
                return
            self._next_chunk = chunk.end() + size + 2


class _Received:
    """An in-memory stand-in for a socket, for http.client to parse."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    def makefile(self, *_: Any) -> io.BytesIO:
        return io.BytesIO(self._data)


def parse_response(data: bytes, has_body: bool = True) -> Tuple[HTTPResponse, bytes]:
    """Parse received bytes into a response and its body. Raises NoResponse if the response is incomplete."""
    response = HTTPResponse(_Received(data))  # type: ignore[arg-type]
    try:
        response.begin()
        return response, response.read() if has_body else b""
    except (HTTPException, OSError, ValueError) as error:
        raise NoResponse(f"The connection closed before the response was complete ({type(error).__name__}).", was_sent=True) from error


def check(address: Address, response: HTTPResponse, body: bytes) -> None:
    """Raise an error unless the response has status 200."""
    if response.status == 200:
        return
    refusal: Dict[str, str] = json.loads(body) if body.startswith(b'{"error":"') else {}
    if response.status == 503:
        raise NoResponse(refusal.get("error", f"The peer at {address} is still starting. Check its log."), is_starting=not address.is_remote, was_running=True)
    if response.status in (500, 502, 504):
        advice = f"The proxy at {address} returned HTTP {response.status}. Check that the peer is running."
        raise NoResponse(advice, was_sent=True, is_unanswered=response.status == 504)
    if response.status == 401 or response.getheader("WWW-Authenticate"):
        remedy = "Set HYPERSPACE_TOKEN to a remote token" if address.is_remote else "Pass its data directory, or a token"
        advice = f"The peer at {address} rejected the token. {remedy} from 'hyperspace token create'."
        raise NoResponse(advice, code="UNAUTHORIZED")
    if "code" in refusal and response.status != 429:
        raise HAPError(refusal["code"], refusal["error"])
    text = body.decode("utf-8", "replace").strip()[:500]
    advice = f"{address} returned HTTP {response.status}: {text or response.reason}"
    if response.status == 404:
        raise NoResponse(f"{advice}. This is not a Hyperspace API.", code="REFUSED")
    raise NoResponse(advice, code="RATE_LIMITED") if response.status == 429 else HAPError("REFUSED", advice)
