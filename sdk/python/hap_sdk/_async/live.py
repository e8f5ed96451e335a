"""Session and payment channel records that have methods."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any, Dict, List, Optional, cast

from .. import api
from .._trace import Trace
from ..errors import HAPError
from ..records import Record, read
from .io import CancelledError

if TYPE_CHECKING:
    from .calls import Caller

# An unresponsive peer must not keep an interrupted program from exiting.
_INTERRUPT_TIMEOUT = 3.0
_log = logging.getLogger("hap_sdk")


class Live(Record):
    """A record bound to the client that returned it."""

    if TYPE_CHECKING:
        _caller: Caller

    def belong_to(self, caller: Caller) -> None:
        self._caller = caller


class LiveSession(api.Session, Live):
    """A session whose trace and budget are updated after each call. ``async with`` ends the session.

    A session with an idempotency key stays active if KeyboardInterrupt or CancelledError leaves the block that began it, so that the
    program can continue it.
    """

    _records = api.Session._records
    _version = -1

    def __init__(self, *args: Any, **fields: Any) -> None:
        super().__init__(*args, **fields)
        self._local = Trace()
        self._has_key = self._awaits_block = False
        # For each open block, whether it began the session.
        self._blocks: List[bool] = []

    def mark_begun(self, has_key: bool) -> None:
        """Record that state.begin returned the session, so that the next block owns it."""
        self._has_key, self._awaits_block = has_key, True

    def take(self, snapshot: api.Session, version: int) -> None:
        """Apply a snapshot of the session. ``version`` orders the requests, because responses can arrive out of order."""
        self._local.take(self, snapshot, version > self._version)
        self._version = max(version, self._version)

    def add(self, response: Any) -> bool:
        """Add the step from a call's result to the trace. Returns False if the result has none."""
        fields = cast(Dict[str, Any], response) if isinstance(response, dict) else {}
        step, budget = fields.get("step"), fields.get("budget")
        if step and budget:
            self._local.add(self, read(step, api.TraceStep), read(budget, api.Budget))
        return bool(step and budget)

    async def end(self, result: Any = None) -> LiveSession:
        """End the session. Its tasks and running calls continue. This method is idempotent."""
        return await self._caller.call("state.end", {"sessionId": self.id, "result": result}, LiveSession)

    async def cancel(self) -> LiveSession:
        """End the session, and stop its tasks and calls. This method is idempotent."""
        return await self._caller.call("state.cancel", {"sessionId": self.id}, LiveSession)

    async def resume(self, budget: Optional[api.Amount] = None, *, tasks: bool = True) -> LiveSession:
        """Reopen the session, set its total budget, and resume its failed and canceled tasks. Returns before they finish."""
        return await self._caller.call("state.resume", {"sessionId": self.id, "budget": budget, "tasks": tasks}, LiveSession)

    async def __aenter__(self) -> LiveSession:
        self._blocks.append(self._awaits_block)
        self._awaits_block = False
        return self

    async def __aexit__(self, _kind: object, error: object, _traceback: object) -> None:
        is_kept = self._blocks.pop() and self._has_key
        if isinstance(error, (KeyboardInterrupt, CancelledError)):
            await self._interrupt(is_kept)
        elif self.status != "ended":
            try:
                await self.end()
            except (KeyboardInterrupt, CancelledError):
                # If the block has not yielded since Ctrl-C, asyncio delivers the cancellation here.
                await self._interrupt(is_kept)
                raise

    async def _interrupt(self, is_kept: bool) -> None:
        advice = f"To stop its work, run: hyperspace session cancel {self.id}"
        if is_kept:
            _log.warning("Session %s continues and pays for its work, because it has an idempotency key. %s", self.id, advice)
            return
        try:
            await self._caller.end_after_aborts(self.id, _INTERRUPT_TIMEOUT)
        except HAPError as failure:
            # The error must not replace the interruption.
            _log.warning("The peer did not confirm the end of session %s: %s %s", self.id, failure, advice)


class PayChannel(api.Channel, Live):
    """A snapshot of a payment channel. ``async with`` closes the channel."""

    async def pay(self, amount: api.Amount, memo: Optional[str] = None, *, request_id: Optional[str] = None) -> api.ChannelPayment:
        """Pay the payee. The amount is accepted and spent in one step. A repeated request_id is not charged again."""
        params = {"channelId": self.channel_id, "amount": amount, "memo": memo, "requestId": request_id}
        return await self._caller.call("micropayments.channel.pay", params, api.ChannelPayment)

    async def top_up(self, amount: api.Amount) -> PayChannel:
        """Add funds to the channel's deposit."""
        return self._apply(await self._caller.call("micropayments.channel.topUp", {"channelId": self.channel_id, "amount": amount}, PayChannel))

    async def close(self) -> PayChannel:
        """Close the channel. An escrow pays the amount spent and refunds the rest. On credit, the debt remains."""
        return self._apply(await self._caller.call("micropayments.channel.close", {"channelId": self.channel_id}, PayChannel))

    def _apply(self, response: PayChannel) -> PayChannel:
        self.update(response)
        return self

    async def __aenter__(self) -> PayChannel:
        return self

    async def __aexit__(self, *_: object) -> None:
        if self.phase != "closed":
            await self.close()
