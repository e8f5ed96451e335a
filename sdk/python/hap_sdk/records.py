"""API objects whose fields are also accessible as attributes."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, ClassVar, Dict, List, Mapping, Optional, Type, cast


def to_snake(name: str) -> str:
    """Convert an API name such as ``toolId`` to ``tool_id``."""
    return re.sub(r"([a-z])([A-Z])|([A-Z])(?=[A-Z][a-z])", r"\1\3_\2", name).lower()


def to_camel(name: str) -> str:
    """Convert a Python name such as ``tool_id`` to ``toolId``. A trailing underscore, as in ``from_``, is ignored."""
    return re.sub(r"_([a-z0-9])", lambda match: match[1].upper(), name.rstrip("_"))


class Record(Dict[str, Any]):
    """A JSON object as a dict with the API's field names. Each field is also a snake_case attribute."""

    # The record types of specific fields, and the record type of all other fields.
    _records: ClassVar[Mapping[str, Type[Record]]] = {}
    _others: ClassVar[Optional[Type[Record]]] = None

    # Hidden from type checkers, so that they report misspelled field names.
    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            for key in (name, to_camel(name)):
                if key in self and not name.startswith("__"):
                    return self[key]
            if any(name in getattr(kind, "__annotations__", {}) for kind in type(self).__mro__):
                return None  # The peer omits fields that have no value.
            known = ", ".join(sorted({to_snake(key) for key in self}))
            raise AttributeError(f"{type(self).__name__} has no attribute '{name}'. Available fields: {known or 'none'}.")

        def __setattr__(self, name: str, value: Any) -> None:
            if name.startswith("_"):
                super().__setattr__(name, value)
            else:
                self[name if name in self else to_camel(name)] = value


def each(kind: Type[Record]) -> Type[Record]:
    """Return the type of an object with arbitrary keys whose values are records of type ``kind``."""
    return type(f"{kind.__name__}ByName", (Record,), {"_others": kind})


def read(value: Any, kind: Type[Record] = Record) -> Any:
    """Convert the dicts in parsed JSON to records. The outermost records have type ``kind``."""
    if isinstance(value, list):
        return [read(item, kind) for item in cast(List[Any], value)]
    if isinstance(value, Record) and "$file" in value:
        return value
    if isinstance(value, dict):
        others = kind._others or Record
        return kind({name: read(member, kind._records.get(name, others)) for name, member in cast(Dict[str, Any], value).items()})
    return value
