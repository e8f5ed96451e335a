"""JSON without rounding."""

from __future__ import annotations

import json
import re
import uuid
from collections.abc import Callable
from decimal import Decimal, InvalidOperation
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from typing_extensions import Self

MAX_INTEGER_DIGITS = 4000
"""Python refuses to convert much longer text to an int."""

_reject = json.JSONEncoder().default


class LongDecimal(Decimal):
    """A JSON number with more digits than a float holds. It is sent as that number again, whereas any other Decimal is sent as a string."""

    text: str

    def __new__(cls, text: str) -> Self:
        try:
            number = super().__new__(cls, text)
        except InvalidOperation:
            # The exponent is beyond any Decimal.
            number = super().__new__(cls, "NaN")
        number.text = text
        return number


def loads(text: str | bytes) -> Any:
    """Parse JSON. A number that a float would round becomes a LongDecimal."""
    return json.loads(text, parse_float=_parse_float, parse_int=lambda digits: int(digits) if len(digits) <= MAX_INTEGER_DIGITS else LongDecimal(digits))


def dumps(value: Any, default: Callable[[Any], Any] = _reject) -> str:
    """Return a value as JSON, with all digits of each LongDecimal. Raises ValueError for NaN and infinity."""
    mark = ""

    # The encoder cannot write raw text, so a number passes it as a marked string.
    def convert(part: Any) -> Any:
        nonlocal mark
        if not isinstance(part, LongDecimal):
            return default(part)
        mark = mark or uuid.uuid4().hex
        return mark + part.text

    text = json.dumps(value, allow_nan=False, ensure_ascii=False, default=convert)
    return re.sub(f'"{mark}([^"]+)"', r"\1", text) if mark else text


def fits_float(number: float | Decimal) -> bool:
    """Return whether a float holds a number. A program can print a float with its shortest digits, or with all 17."""
    exact = Decimal(str(number))
    return exact.is_finite() and exact in (Decimal(repr(float(exact))), Decimal(f"{float(exact):.17g}"))


def _parse_float(text: str) -> float | LongDecimal:
    number = float(text)
    if repr(number) == text:
        return number
    exact = LongDecimal(text)
    return number if exact == Decimal(repr(number)) else exact
