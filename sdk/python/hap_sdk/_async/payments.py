"""An HTTP client that handles payment requests."""

from __future__ import annotations

from typing import Any, Mapping, Optional

from .. import _rpc as rpc
from .. import api
from ..errors import HAPError
from .calls import Budget, Caller
from .live import LiveSession


class PayingClient:
    """An HTTP client with its own budget that pays when a server requires payment (402). ``async with`` ends its session."""

    def __init__(self, caller: Caller, wallet: Optional[str], budget: Budget, max_price: api.Amount, currency: Optional[str]) -> None:
        self._caller, self._wallet = caller, wallet
        self._budget, self._max_price, self._currency = budget, max_price, currency
        self.session: Optional[LiveSession] = None
        """The client's session, or None before the first request."""
        self._key = rpc.new_id()

    async def fetch(
        self,
        url: str,
        *,
        method: Optional[str] = None,
        headers: Optional[Mapping[str, str]] = None,
        body: Any = None,
        max_price: Optional[api.Amount] = None,
        idempotency_key: Optional[str] = None,
        timeout_ms: Optional[int] = None,
    ) -> api.Fetched:
        """Send a request, and pay if required. If the result's ``payment`` is "pending", retry with its idempotency_key."""
        session = self.session or await self._begin()
        params = {
            "url": url,
            "sessionId": session.id,
            "maxPrice": self._max_price if max_price is None else max_price,
            "currency": self._currency,
            "method": method,
            "headers": headers,
            "body": body,
            "idempotencyKey": idempotency_key,
            "timeoutMs": timeout_ms,
        }
        return await self._caller.call("micropayments.fetch", params, api.Fetched)

    async def close(self) -> None:
        """End the client's session."""
        if self.session is not None:
            await self.session.end()

    async def _begin(self) -> LiveSession:
        if self._wallet is not None:
            peer: api.PeerInfo = await self._caller.call("node.info", {}, api.PeerInfo)
            if self._wallet.lower() != peer.wallet_address.lower():
                advice = f"The peer can pay only from its own wallet, {peer.wallet_address}. Omit 'wallet', or pass that address."
                raise HAPError("OPERATION_DENIED", advice)
        # The idempotency key makes concurrent first requests share one session.
        terms: Mapping[str, Any] = self._budget if isinstance(self._budget, dict) else {"max": self._budget}
        begin = {"budget": {"currency": self._currency or "USDC", **terms}, "idempotencyKey": self._key}
        session: LiveSession = await self._caller.call("state.begin", begin, LiveSession)
        self.session = session
        return session

    async def __aenter__(self) -> PayingClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class PayingClientMixin:
    """Adds ``Client`` to the micropayments namespace."""

    _caller: Caller

    def Client(
        self, wallet: Optional[str] = None, *, max_price: api.Amount = 0.1, budget: Budget = 1, currency: Optional[str] = None
    ) -> PayingClient:
        """Create an HTTP client that pays when a server requires payment.

        wallet: The address of the paying wallet. Must be the peer's own wallet.
        max_price: The maximum price of one request.
        budget: The maximum total cost of all requests.
        currency: The currency of max_price and budget. Default: USDC.
        """
        return PayingClient(self._caller, wallet, budget, max_price, currency)
