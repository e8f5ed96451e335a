"""Checks and converts the arguments that a program passes to the SDK. Each error shows the correct call."""

from __future__ import annotations

import functools
import inspect
from typing import Any, Callable, Dict, Mapping, Sequence, Tuple, cast

from .api import INPUT_FIELDS


class Namespace:
    """A group of API methods that reject misplaced positional arguments before anything is sent."""

    def __init_subclass__(cls) -> None:
        for name, method in list(vars(cls).items()):
            if inspect.isfunction(method) and not name.startswith("_"):
                setattr(cls, name, _checked(method))


def to_wire(value: Any, record: str) -> Any:
    """Give an input record, or each in a list, the API's field names. The user's own data inside it keeps its keys."""
    if isinstance(value, (list, tuple)):
        return [to_wire(item, record) for item in cast(Sequence[Any], value)]
    if not isinstance(value, Mapping):
        return value
    fields = INPUT_FIELDS[record]
    sent: Dict[Any, Any] = {}
    for name, member in cast(Mapping[Any, Any], value).items():
        wire_name, inner = fields.get(name, (name, None))
        if wire_name in sent:
            raise TypeError(f"The field '{wire_name}' is given in both snake_case and camelCase. Remove one.")
        sent[wire_name] = member if inner is None else to_wire(member, inner)
    return sent


def _checked(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(*args: Any, **kwargs: Any) -> Any:
        _check(method, args, kwargs)
        return method(*args, **kwargs)

    @functools.wraps(method)
    async def call_async(*args: Any, **kwargs: Any) -> Any:
        return await call(*args, **kwargs)

    return call_async if inspect.iscoroutinefunction(method) else call


@functools.lru_cache(maxsize=None)
def _signature(method: Callable[..., Any]) -> inspect.Signature:
    return inspect.signature(method)


def _check(method: Callable[..., Any], args: Tuple[Any, ...], kwargs: Dict[str, Any]) -> None:
    signature = _signature(method)
    try:
        for parameter, value in zip(signature.parameters.values(), args):
            if parameter.kind is not parameter.KEYWORD_ONLY and parameter.annotation in ("str", "Optional[str]") and not isinstance(value, (str, type(None))):
                raise TypeError(f"'{parameter.name}' must be a str, not {type(value).__name__}")
        signature.bind(*args, **kwargs)
    except TypeError as error:
        usage = ", ".join(p.name + ("=..." if p.kind is p.KEYWORD_ONLY else "") for p in list(signature.parameters.values())[1:])
        raise TypeError(f"{method.__name__}(): {error}. Call it as {method.__name__}({usage}).") from None
