"""The budget of an agent's middleware."""

from __future__ import annotations

import asyncio
import math
import threading
import time
from concurrent.futures import Future, wait
from dataclasses import dataclass, replace
from decimal import ROUND_CEILING, Decimal
from typing import Any, Callable, Dict, Mapping, Optional, Set, Union

from ._rpc import new_id
from .api import Amount
from .errors import HAPError

# The most that a model writes in a call without a limit.
MAX_MODEL_OUTPUT = 128_000
# Providers reject a limit above the model's own, which is unknown.
SAFE_MAX_OUTPUT = 4096
# An estimate assumes four characters per token, but each character can be a token.
_INPUT_MARGIN = 4
_MAX_WAIT = 120.0
_ALL_RESERVED = "Calls in flight have reserved the rest of the budget"


@dataclass(eq=False)
class Reservation:
    """The highest cost of a call in flight."""

    tokens: int
    micro_units: Decimal
    max_output: Optional[int] = None
    """The limit of output tokens to set, or None to leave the request unchanged."""


class Meter:
    """Counts a model's usage, and enforces the last limits that the peer returned. This class is thread-safe.

    A call reserves its highest cost first. If that cost does not fit, the call runs alone, with the output that the remainder pays for.
    """

    def __init__(self, budget: Optional[Amount], max_tokens: Optional[int], price: Optional[Mapping[str, Amount]], session_id: Optional[str]) -> None:
        if session_id and (budget is not None or max_tokens is not None):
            raise TypeError("A session has its own limits. Pass session_id, or budget and max_tokens.")
        if budget is not None and price is None:
            raise TypeError('A budget needs the model\'s price. Pass price={"input": 3, "output": 15}, with 0 for a free model.')
        if price is not None and set(price) != {"input", "output"}:
            raise ValueError('price must have the form {"input": 3, "output": 15}, in USDC per million tokens.')
        if max_tokens is not None and max_tokens < 1:
            raise ValueError("max_tokens must be a positive integer.")
        self.id = new_id()
        self.can_pay = bool(budget or session_id)
        self._price = {name: _to_amount(amount) for name, amount in (price or {}).items()}
        self._max_cost = None if budget is None else _to_amount(budget)
        self._max_tokens = max_tokens
        self._limits = {"budget": self._max_cost, "maxTokens": max_tokens, "sessionId": session_id}
        self._session_error: Optional[str] = None
        self._tokens = 0
        self._micro_units = Decimal(0)
        self._reservations: Set[Reservation] = set()
        self._released: Future[None] = Future()
        self._lock = threading.RLock()

    @property
    def usage(self) -> Optional[Dict[str, Any]]:
        """The totals to report, or None if there is no limit."""
        if all(limit is None for limit in self._limits.values()):
            return None
        return {"meterId": self.id, "tokens": self._tokens, "cost": self._cost if self._price else None, **self._limits}

    @property
    def _cost(self) -> Decimal:
        return self._micro_units.to_integral_value(ROUND_CEILING).scaleb(-6)

    def add(self, input_tokens: int, output_tokens: int, cache_write: int = 0) -> None:
        """Count a call. The input tokens that were written to a cache cost up to twice their price."""
        with self._lock:
            self._tokens += input_tokens + output_tokens
            self._micro_units += self._get_micro_units(input_tokens + cache_write, output_tokens)

    def update(self, reply: Mapping[str, Any]) -> None:
        # Limits without a session mean that the peer rejected the session.
        if reply.get("maxTokens") is not None or reply.get("sessionId"):
            self._session_error = None if reply.get("sessionId") else next(iter(reply["warnings"]), None)
        if reply.get("maxCost") is not None:
            self._max_cost = _to_amount(reply["maxCost"])
        if reply.get("maxTokens") is not None:
            self._max_tokens = reply["maxTokens"]

    def plan(self, input_tokens: int, max_output: Optional[int], choices: int = 1) -> Reservation:
        """Return a model call's reservation. Its limit changes only if the remainder does not pay for it. Raises BUDGET_EXCEEDED."""
        requested = max_output or MAX_MODEL_OUTPUT
        affordable = self._get_affordable_output(input_tokens) / choices
        if affordable < 1:
            raise self._create_error(f"The budget is spent, and the next call needs about {input_tokens} tokens before its answer")
        if affordable >= requested:
            return self._estimate(input_tokens, choices * requested)
        limit = int(min(max_output or SAFE_MAX_OUTPUT, affordable))
        return replace(self._estimate(input_tokens, choices * limit), max_output=limit)

    def can_afford(self, input_tokens: int, max_output: int) -> bool:
        """Return whether a model call fits beside the calls in flight."""
        return self._fits(self._estimate(input_tokens, max_output))

    def wait_until_idle(self) -> None:
        """Wait a limited time until no call is in flight."""
        deadline = time.monotonic() + _MAX_WAIT
        while (released := self._released) and self._reservations and time.monotonic() < deadline:
            wait([released], deadline - time.monotonic())

    def reserve(self, plan: Callable[[], Reservation]) -> Reservation:
        """Wait until a call fits or is alone. The remainder shrinks meanwhile, so each attempt plans the call again."""
        while isinstance(admitted := self._admit(plan), Future):
            if not wait([admitted], _MAX_WAIT).done:
                raise self._create_error(_ALL_RESERVED)
        return admitted

    def try_reserve(self, input_tokens: int, max_output: int) -> Optional[Reservation]:
        """Reserve a model call if it fits beside the calls in flight."""
        with self._lock:
            return self.reserve(lambda: self._estimate(input_tokens, max_output)) if self.can_afford(input_tokens, max_output) else None

    async def areserve(self, plan: Callable[[], Reservation]) -> Reservation:
        """Reserve without blocking a thread."""
        while isinstance(admitted := self._admit(plan), Future):
            done, _ = await asyncio.wait([asyncio.wrap_future(admitted)], timeout=_MAX_WAIT)
            if not done:
                raise self._create_error(_ALL_RESERVED)
        return admitted

    def release(self, reservation: Reservation) -> None:
        """End a reservation, after its real cost is counted."""
        with self._lock:
            self._reservations.remove(reservation)
            self._released.set_result(None)
            self._released = Future()

    def _estimate(self, input_tokens: int, max_output: int) -> Reservation:
        max_input = _INPUT_MARGIN * input_tokens
        return Reservation(max_input + max_output, self._get_micro_units(max_input, max_output))

    @property
    def _tokens_left(self) -> float:
        return math.inf if self._max_tokens is None else self._max_tokens - self._tokens

    @property
    def _micro_units_left(self) -> Decimal:
        return Decimal("Infinity") if self._max_cost is None else self._max_cost.scaleb(6) - self._micro_units

    def _get_micro_units(self, input_tokens: int, output_tokens: int) -> Decimal:
        return Decimal(input_tokens * self._price.get("input", 0) + output_tokens * self._price.get("output", 0))

    def _get_affordable_output(self, input_tokens: int) -> float:
        micro_units = self._micro_units_left - self._get_micro_units(input_tokens, 0)
        if micro_units < 0:
            return 0
        price = self._price.get("output")
        return min(self._tokens_left - input_tokens, float(micro_units / price) if price else math.inf)

    def _fits(self, reservation: Reservation) -> bool:
        with self._lock:
            calls = [*self._reservations, reservation]
            cost_fits = not reservation.micro_units or sum(call.micro_units for call in calls) <= self._micro_units_left
            return cost_fits and sum(call.tokens for call in calls) <= self._tokens_left

    def _admit(self, plan: Callable[[], Reservation]) -> Union[Reservation, Future[None]]:
        """Add a reservation, or else return a future after which to retry."""
        with self._lock:
            reservation = plan()
            if self._reservations and not self._fits(reservation):
                return self._released
            self._reservations.add(reservation)
            return reservation

    def _create_error(self, cause: str) -> HAPError:
        return HAPError("BUDGET_EXCEEDED", self._session_error or f"{cause}. This model used {self._tokens} tokens and {self._cost} USDC. Set a larger budget.")


def _to_amount(value: Amount) -> Decimal:
    amount = Decimal(str(value))
    if not amount.is_finite() or amount < 0:
        raise ValueError(f"A budget or price must be 0 or more, but is {value}.")
    return round(amount, 6)
