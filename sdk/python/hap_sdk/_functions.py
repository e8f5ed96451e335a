"""Derives a tool's schema from a function's signature."""

from __future__ import annotations

import inspect
import types
from typing import Any, Callable, Dict, Literal, Mapping, Union, get_args, get_origin, get_type_hints

from .files import StoredFile

_JSON_TYPES: Mapping[Any, str] = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array", dict: "object", type(None): "null"}


def schema_of(function: Callable[..., Any]) -> Dict[str, Any]:
    """Return the JSON Schema of a function's parameters. Raises TypeError for a parameter that JSON cannot supply."""
    hints = get_type_hints(function) if inspect.isroutine(function) else {}
    parameters = list(inspect.signature(function).parameters.values())
    named = [p for p in parameters if p.kind is not p.VAR_KEYWORD]
    for parameter in named:
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
            raise TypeError(f"A tool receives its arguments by name, but '{parameter.name}' is positional-only. Give the function named parameters.")
    return {
        "type": "object",
        "properties": {p.name: _schema_of_type(hints.get(p.name, Any), p.name) for p in named},
        "required": [p.name for p in named if p.default is p.empty],
        "additionalProperties": len(named) < len(parameters),
    }


def _schema_of_type(hint: Any, name: str) -> Dict[str, Any]:
    kind: Any = get_origin(hint) or hint
    inner = get_args(hint)
    if kind is Any:
        return {}
    if kind is StoredFile:
        return {"type": "object", "required": ["$file", "size"]}
    if kind is Literal:
        return {"enum": list(inner)}
    if kind is Union or kind is getattr(types, "UnionType", Union):
        return {"anyOf": [_schema_of_type(part, name) for part in inner]}
    if kind not in _JSON_TYPES:
        raise TypeError(f"Parameter '{name}' has the type {hint}, which is not a JSON type. Use str, int, float, bool, list, dict or StoredFile, or pass input_schema.")
    contents = {"items" if kind is list else "additionalProperties": _schema_of_type(inner[-1], name)} if inner else {}
    return {"type": _JSON_TYPES[kind], **contents}
