"""The budget of an agent's middleware."""

from __future__ import annotations

import threading
from decimal import ROUND_CEILING, Decimal
from typing import Any, Dict, Mapping, Optional

from ._rpc import new_id
from .api import Amount
from .errors import HAPError


class Meter:
    """Counts a model's usage, and enforces the last limits that the peer returned. This class is thread-safe."""

    def __init__(self, budget: Optional[Amount], max_tokens: Optional[int], price: Optional[Mapping[str, Amount]], session_id: Optional[str]) -> None:
        if session_id and (budget is not None or max_tokens is not None):
            raise TypeError("A session has its own limits. Pass session_id, or budget and max_tokens.")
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
        self._tokens = 0
        self._micro_units = Decimal(0)
        self._lock = threading.Lock()

    @property
    def usage(self) -> Optional[Dict[str, Any]]:
        """The totals to report, or None if there is no limit."""
        if all(limit is None for limit in self._limits.values()):
            return None
        return {"meterId": self.id, "tokens": self._tokens, "cost": self._cost if self._price else None, **self._limits}

    @property
    def is_spent(self) -> bool:
        if self._max_tokens is not None and self._tokens >= self._max_tokens:
            return True
        return bool(self._price) and self._max_cost is not None and self._cost >= self._max_cost

    @property
    def _cost(self) -> Decimal:
        return self._micro_units.to_integral_value(ROUND_CEILING).scaleb(-6)

    def add(self, input_tokens: int, output_tokens: int) -> None:
        with self._lock:
            self._tokens += input_tokens + output_tokens
            self._micro_units += input_tokens * self._price.get("input", 0) + output_tokens * self._price.get("output", 0)

    def update(self, reply: Mapping[str, Any]) -> None:
        if reply.get("maxCost") is not None:
            self._max_cost = _to_amount(reply["maxCost"])
        if reply.get("maxTokens") is not None:
            self._max_tokens = reply["maxTokens"]

    def create_error(self) -> HAPError:
        return HAPError("BUDGET_EXCEEDED", f"The budget is spent: this model used {self._tokens} tokens and {self._cost} USDC. Set a larger budget.")


def _to_amount(value: Amount) -> Decimal:
    amount = Decimal(str(value))
    if not amount.is_finite() or amount < 0:
        raise ValueError(f"A budget or price must be 0 or more, but is {value}.")
    return round(amount, 6)
