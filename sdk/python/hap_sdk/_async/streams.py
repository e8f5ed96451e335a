"""Streaming calls: tool output and gossip subscriptions."""

from __future__ import annotations

from typing import Any, Dict, Mapping, Optional

from .. import _json, _rpc as rpc
from .. import api
from ..errors import HAPError
from .._http import Address, NoResponse
from ..records import read
from .calls import Caller
from .exchange import Lines


class Stream:
    """A streaming call. The call starts on the first iteration and ends on ``close`` or when its ``async with`` block exits."""

    _method = ""
    # The time in seconds after which a failed connection is not retried, or None for the client's retries.
    _retry_for: Optional[float] = None

    def __init__(self, caller: Caller, params: Mapping[str, Any]) -> None:
        self._caller = caller
        self._params = {name: value for name, value in params.items() if value is not None}
        caller.name_handler(self._method, self._params)
        self._request_id, self._request = rpc.request(self._method, self._params)
        self._lines: Optional[Lines] = None
        self._has_ended = False

    async def close(self) -> None:
        """End the call if it is running."""
        self._has_ended = True
        lines, self._lines = self._lines, None
        if lines is not None:
            lines.close()
            await self._caller.refresh(self._caller.session(self._params))

    async def _next(self) -> Optional[Dict[str, Any]]:
        """Return the next message, or None after the stream has ended."""
        if self._has_ended:
            return None
        try:
            if self._lines is not None:
                return await self._read(self._lines)
            return await self._caller.with_retries(self._open, self._method in api.REPEATABLE, self._retry_for)
        except (OSError, ValueError) as error:
            await self.close()
            lost = NoResponse(f"The connection to the peer was lost ({error}).", was_sent=True)
            raise rpc.failure(lost, self._method, self._request_id, None) from error
        except (NoResponse, HAPError) as error:
            await self.close()
            raise rpc.failure(error, self._method, self._request_id, None) from error.__cause__

    async def _open(self, address: Address) -> Optional[Dict[str, Any]]:
        """Connect, and return the first message, which can still report an unavailable peer."""
        if self._has_ended:
            return None
        lines = self._lines = await Lines.open(address, self._request)
        if self._has_ended:
            # The stream was closed while connecting.
            await self.close()
            return None
        try:
            return await self._read(lines)
        except (NoResponse, HAPError):
            lines.close()
            raise

    async def _read(self, lines: Lines) -> Dict[str, Any]:
        line = await lines.next()
        if line is None:
            raise NoResponse("The peer closed the connection.", was_sent=True)
        message: Dict[str, Any] = _json.loads(line)
        if "id" in message:
            rpc.result_of(message)
        return message


class TokenStream(Stream):
    """Yields the output of a streaming tool as it arrives."""

    _method = "tool.stream"
    total: int = 0
    """The number of tokens received so far."""
    cost: float = 0.0
    """The total cost of the tokens received so far."""
    result: Optional[api.StreamResult] = None
    """The final result, or None until the stream ends. Check ``ok``, because a tool can fail midway."""

    async def __aenter__(self) -> TokenStream:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __aiter__(self) -> TokenStream:
        return self

    async def __anext__(self) -> str:
        message = await self._next()
        if message is None:
            raise StopAsyncIteration
        if "id" in message:
            self.result = read(message["result"], api.StreamResult)
            await self.close()
            raise StopAsyncIteration
        tokens: api.ToolTokens = read(message["params"], api.ToolTokens)
        self.total, self.cost = tokens.total, tokens.cost
        return "".join(tokens.texts)


class Subscription(Stream):
    """Yields a topic's messages until closed. ``async with`` waits until the subscription is active."""

    _method = "gossip.subscribe"

    async def __aenter__(self) -> Subscription:
        await self._next()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __aiter__(self) -> Subscription:
        return self

    async def __anext__(self) -> api.GossipMessage:
        message = await self._next()
        while message is not None and "id" in message:
            message = await self._next()
        if message is None:
            raise StopAsyncIteration
        return read(message["params"], api.GossipMessage)
