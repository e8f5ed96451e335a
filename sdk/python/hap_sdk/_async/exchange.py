"""HTTP request and response exchanges. Calls share kept connections, and each stream or file has a connection of its own."""

from __future__ import annotations

import ssl
from typing import Any, Callable, Iterator, Optional

from .. import _http as http
from ..errors import HAPError
from .._http import Address, NoResponse
from .._peer import connect_unix
from .io import Connection, get_pool, run_handler

_MAX_RESPONSE_BYTES = 256 << 20
_MAX_PROOF_BYTES = 4096
_YEAR = 365 * 24 * 3600.0


async def send_request(address: Address, body: bytes, timeout: float) -> bytes:
    """Send a request and return the response body."""
    pool = await get_pool()
    if connection := pool.take(address.listener):
        connection.set_timeout(timeout)
    else:
        connection = await _connect(address, timeout)
    response, is_kept = http.CallResponse(), False
    try:
        # A request that fails on a kept connection may have run, so only the caller decides whether to repeat it.
        await connection.write(http.call(address, body))
        while (part := await connection.read()) and not response.add(part):
            if len(response.received) > _MAX_RESPONSE_BYTES:
                raise HAPError("REFUSED", f"The response exceeds {_MAX_RESPONSE_BYTES} bytes.")
        is_kept = response.keeps_connection
    except TimeoutError:
        raise HAPError("CONNECTION_LOST", f"The call timed out after {timeout:g} s. It may have been executed.") from None
    except OSError as error:
        raise _lost(error, is_answered=bool(response.received)) from error
    finally:
        if is_kept:
            connection.set_timeout(None)
            pool.keep(address.listener, connection)
        else:
            connection.close()
    return response.read(address)


async def send_file(address: Address, name: Optional[str], mime_type: Optional[str], size: Optional[int], pieces: Iterator[bytes]) -> bytes:
    """Upload a file and return the response body. The pieces are read only once the peer has consented."""
    response = Lines(await _connect(address, _YEAR))
    try:
        await response._write(http.upload(address, name, mime_type, size))
        head = await response._read_until(b"\r\n\r\n")
        if head.startswith(b"HTTP/1.1 100"):
            # A stream of unknown size can be a pipe, which would block an event loop.
            while piece := next(pieces, b"") if size is not None else await run_handler(next, pieces, b""):
                await response._write(piece if size is not None else b"%x\r\n%b\r\n" % (len(piece), piece))
            if size is None:
                await response._write(b"0\r\n\r\n")
            head = b""
        parsed, content = http.parse_response(head + await response._read_until(None))
    finally:
        response.close()
    http.check(address, parsed, content)
    return content


async def receive_file(address: Address, digest: str, size: int, offset: int, write: Callable[[bytes], Any]) -> None:
    """Pass a file's contents from an offset to a function. Raises NoResponse if they end early."""
    response = await Lines._send(address, http.download(address, digest, offset), size)
    try:
        # A proxy may ignore the range.
        known, missing = 0 if response._status == 206 else offset, response._length
        while piece := await response._read():
            write(piece[known:])
            known, missing = max(0, known - len(piece)), missing - len(piece)
    finally:
        response.close()
    if missing > 0:
        raise NoResponse("The connection to the peer was lost during a download.", was_sent=True)


class Lines:
    """Reads a streamed response line by line until the connection closes."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._received = bytearray()
        self._status = self._length = 0

    @classmethod
    async def open(cls, address: Address, body: bytes) -> Lines:
        """Send a request and return once the response headers have arrived."""
        return await cls._send(address, http.streamed_call(address, body))

    @classmethod
    async def _send(cls, address: Address, request: bytes, response_size: int = 0) -> Lines:
        lines = cls(await _connect(address, _YEAR))
        lines._connection.pending_bytes = response_size
        try:
            await lines._write(request)
            head = await lines._read_until(b"\r\n\r\n")
            response, _ = http.parse_response(head, has_body=False)
            if response.status not in (200, 206):
                http.check(address, *http.parse_response(head + await lines._read_until(None)))
            lines._status, lines._length = response.status, response.length or 0
            return lines
        except BaseException:
            lines.close()
            raise

    async def next(self) -> Optional[bytes]:
        """Return the next line, or None at the end of the stream."""
        return await self._read_until(b"\n") or None

    def close(self) -> None:
        self._connection.close()

    async def _write(self, data: bytes) -> None:
        try:
            await self._connection.write(data)
        except OSError as error:
            raise _lost(error, is_answered=self._status != 0) from error

    async def _read(self) -> bytes:
        """Return the next bytes, or empty bytes at the end of the stream."""
        buffered, self._received = self._received, bytearray()
        return bytes(buffered) or await self._receive()

    async def _receive(self) -> bytes:
        try:
            return await self._connection.read()
        except OSError as error:
            raise _lost(error, is_answered=self._status != 0) from error

    async def _read_until(self, end: Optional[bytes]) -> bytes:
        """Read up to and including ``end``. Returns b"" if the connection closes first. If ``end`` is None, reads until it closes."""
        searched = 0
        while True:
            at = -1 if end is None else self._received.find(end, searched)
            if end is not None and at >= 0:
                found = bytes(self._received[: at + len(end)])
                del self._received[: at + len(end)]
                return found
            searched = max(0, len(self._received) - 3)
            part = await self._receive()
            if not part:
                return bytes(self._received) if end is None else b""
            self._received += part
            if len(self._received) > _MAX_RESPONSE_BYTES:
                raise HAPError("REFUSED", f"A response line exceeds {_MAX_RESPONSE_BYTES} bytes.")


def _lost(error: OSError, is_answered: bool) -> NoResponse:
    return NoResponse(f"The connection to the peer was lost ({error}).", was_sent=True, is_unanswered=isinstance(error, http.Silent) and not is_answered)


async def _connect(address: Address, timeout: float) -> Connection:
    """Connect to the peer and verify its identity. Raises NoResponse on failure."""
    try:
        connection = await Connection.open(connect_unix(address.socket_path), address.host, address.port, address.tls, timeout)
        try:
            if address.is_remote:
                http.keep_alive(connection.raw_socket())
                return connection
            challenge = http.Challenge(address, connection.remote())
            await connection.write(challenge.request)
            head = part = await connection.read()
            while part and b"\r\n\r\n" not in head and len(head) < _MAX_PROOF_BYTES:
                part = await connection.read()
                head += part
            challenge.verify(head)
            return connection
        except BaseException:
            connection.close()
            raise
    except ssl.SSLCertVerificationError as error:
        raise HAPError("NO_PEER", f"The certificate of {address} is invalid ({error}). For a private one, set SSL_CERT_FILE.") from error
    except OSError as error:
        raise NoResponse(f"Cannot connect to the peer at {address} ({str(error) or 'timed out'}). Check that it is running.", was_running=True) from error
