"""Derives a tool's schema from a function's signature, and binds a call's parameters to it."""

from __future__ import annotations

import inspect
import types
from typing import Any, Callable, Dict, Literal, Mapping, Union, get_args, get_origin, get_type_hints

from .errors import TaskError
from .files import StoredFile

_JSON_TYPES: Mapping[Any, str] = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array", dict: "object", type(None): "null"}
_UNIONS = (Union, getattr(types, "UnionType", Union))


class InputMismatch(TaskError):
    """A call does not match its function. The message quotes no data, so it can be logged."""


def binder_of(function: Callable[..., Any]) -> Callable[[Mapping[str, Any]], Dict[str, Any]]:
    """Return a function that converts a call's parameters to keyword arguments, or raises InputMismatch.

    The peer checks a call against the latest registration, which can be another version's. Unknown parameters are therefore dropped.
    """
    parameters = list(inspect.signature(function).parameters.values())
    takes_any = any(p.kind is p.VAR_KEYWORD for p in parameters)
    named = {p.name: p for p in parameters if p.kind in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)}

    def bind(given: Mapping[str, Any]) -> Dict[str, Any]:
        arguments = {name: value for name, value in given.items() if takes_any or name in named}
        for name in [p.name for p in named.values() if p.default is p.empty and p.name not in given]:
            if not _is_nullable(_hints_of(function).get(name)):
                raise InputMismatch(f"Invalid input: $.{name} is missing. Send this parameter.")
            arguments[name] = None
        return arguments

    return bind


def schema_of(function: Callable[..., Any]) -> Dict[str, Any]:
    """Return the JSON Schema of a function's parameters. Raises TypeError for a parameter that JSON cannot supply."""
    hints = _hints_of(function)
    parameters = list(inspect.signature(function).parameters.values())
    named = [p for p in parameters if p.kind is not p.VAR_KEYWORD]
    for parameter in named:
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
            raise TypeError(f"A tool receives its arguments by name, but '{parameter.name}' is positional-only. Give the function named parameters.")
    return {
        "type": "object",
        "properties": {p.name: _schema_of_type(hints.get(p.name, Any), p.name) for p in named},
        "required": [p.name for p in named if p.default is p.empty and not _is_nullable(hints.get(p.name))],
        "additionalProperties": len(named) < len(parameters),
    }


def _hints_of(function: Callable[..., Any]) -> Dict[str, Any]:
    return get_type_hints(function) if inspect.isroutine(function) else {}


def _is_nullable(hint: Any) -> bool:
    return get_origin(hint) in _UNIONS and type(None) in get_args(hint)


def _schema_of_type(hint: Any, name: str) -> Dict[str, Any]:
    kind: Any = get_origin(hint) or hint
    inner = get_args(hint)
    if kind is Any:
        return {}
    if kind is StoredFile:
        return {"type": "object", "required": ["$file", "size"]}
    if kind is Literal:
        return {"enum": list(inner)}
    if kind in _UNIONS:
        return {"anyOf": [_schema_of_type(part, name) for part in inner]}
    if kind not in _JSON_TYPES:
        raise TypeError(f"Parameter '{name}' has the type {hint}, which is not a JSON type. Use str, int, float, bool, list, dict or StoredFile, or pass input_schema.")
    contents = {"items" if kind is list else "additionalProperties": _schema_of_type(inner[-1], name)} if inner else {}
    return {"type": _JSON_TYPES[kind], **contents}
