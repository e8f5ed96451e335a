"""Derives a JSON Schema and a conversion from a type hint.

The standard library's types follow one set of rules, so that installing pydantic changes no handler. pydantic converts all other types.
"""

from __future__ import annotations

import base64
import dataclasses
import datetime
import functools
import inspect
import json
import re
import types
import uuid
from collections import abc
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any, Callable, Dict, List, Mapping, Optional, Sequence, Set, Tuple, Union, cast, get_args, get_origin, get_type_hints

from . import _json, _pydantic
from ._json import LongDecimal
from ._names import fold, match_names
from .errors import Mismatch
from .files import File, StoredFile

Schema = Dict[str, Any]

_UNIONS = (Union, getattr(types, "UnionType", Union))
_COLLECTIONS: Mapping[Any, Any] = {
    **dict.fromkeys((list, abc.Sequence, abc.MutableSequence, abc.Collection, abc.Iterable), list),
    **dict.fromkeys((set, abc.Set, abc.MutableSet), set),
    frozenset: frozenset,
    tuple: tuple,
}


@dataclasses.dataclass
class Converter:
    """The schema of a type, and the function that converts the JSON data at a path to the type, or raises Mismatch."""

    schema: Schema
    convert: Callable[[Any, str], Any]

    def read(self, value: Any, path: str = "$") -> Any:
        """Convert a whole value. A str accepts any value, and data may arrive as JSON text, which is all that a model or a command line can send."""
        if self.schema == {"type": "string"} and not isinstance(value, (str, type(None))):
            return _json.dumps(value)
        try:
            return self.convert(value, path)
        except Mismatch as mismatch:
            try:
                parsed = _json.loads(cast(str, value))
            except (TypeError, ValueError, RecursionError):
                raise mismatch from None
        return self.convert(parsed, path)


@dataclasses.dataclass(frozen=True)
class Member:
    """A member of a record, or a parameter of a tool."""

    hint: Any
    has_default: bool

    @property
    def is_required(self) -> bool:
        """A nullable member is optional, so that a type can gain one while input of its earlier version is waiting."""
        return not self.has_default and type(None) not in list_alternatives(self.hint)


class Converters:
    """Creates the converters of one function. Raises TypeError for a type that JSON cannot supply."""

    def __init__(self, local_names: Optional[Mapping[str, Any]] = None) -> None:
        self._local_names = local_names or {}
        self._definitions: Dict[str, Schema] = {}
        # The named types that are being built, and those of them that contain themselves.
        self._open: Dict[Any, Converter] = {}
        self._recursive: Set[Any] = set()

    def describe(self, converter: Converter) -> Schema:
        """Return a converter's schema with the definitions that it can refer to."""
        return {**converter.schema, **({"$defs": self._definitions} if self._definitions else {})}

    def create(self, hint: Any) -> Converter:
        kind, inner = get_origin(hint) or hint, get_args(hint)
        if kind is Annotated:
            return self._create_annotated(hint)
        if kind is Any or kind is object:
            return Converter({}, lambda value, _: value)
        if kind in _UNIONS:
            return _create_union([self.create(part) for part in inner])
        if _name_of_form(kind) == "Literal":
            return _create_choice(inner)
        if _name_of_form(kind) in ("Required", "NotRequired", "ReadOnly", "Final"):
            return self.create(inner[0])
        if isinstance(hint, dataclasses.InitVar):
            return self.create(cast(Any, hint).type)
        if hasattr(kind, "__supertype__"):
            return self.create(kind.__supertype__)
        if type(hint).__name__ == "TypeAliasType":
            return self._create_named(hint, lambda: self.create(hint.__value__))
        return self._create_class(hint, type(None) if kind is None else kind, inner)

    def create_object(self, members: Mapping[str, Member], build: Callable[..., Any] = dict) -> Converter:
        """Return the converter of an object. It matches names in any style, and drops unknown members, which can be those of a later version."""
        converters = {name: self._create_member(name, member.hint) for name, member in members.items()}
        required = [name for name, member in members.items() if member.is_required]
        omitted = {name: None for name, member in members.items() if not member.has_default}

        def convert(value: Any, path: str) -> Any:
            given = match_names(_require(value, dict, path, "an object"), members, path)
            for name in required:
                if name not in given:
                    raise Mismatch(f"{path}.{name}", "is missing")
            arguments = {name: converter.convert(given[name], f"{path}.{name}") for name, converter in converters.items() if name in given}
            try:
                return build(**{**omitted, **arguments})
            except ValueError as error:
                raise Mismatch(path, "is invalid", str(error)) from error

        return Converter({"type": "object", "properties": {name: converter.schema for name, converter in converters.items()}, "required": required}, convert)

    def _create_member(self, name: str, hint: Any) -> Converter:
        try:
            return self.create(hint)
        except TypeError as error:
            raise TypeError(f"'{name}': {error}") from error

    def _create_annotated(self, hint: Any) -> Converter:
        plain, *notes = get_args(hint)
        if any(_pydantic.is_constraint(note) for note in notes):
            return self._create_with_pydantic(hint)
        converter = self.create(plain)
        return Converter({**converter.schema, **{"description": note for note in notes if isinstance(note, str)}}, converter.convert)

    def _create_class(self, hint: Any, kind: Any, inner: Tuple[Any, ...]) -> Converter:
        if not _is_class(kind):
            return self._create_with_pydantic(hint)
        if kind in _SCALARS:
            return _SCALARS[kind]
        if kind is tuple and inner and inner[-1] is not ...:
            return _create_tuple([self.create(part) for part in inner])
        if kind in _COLLECTIONS:
            return _create_collection(_COLLECTIONS[kind], self.create(inner[0] if inner else Any))
        if kind in (dict, abc.Mapping, abc.MutableMapping):
            return _create_mapping(*(self.create(part) for part in inner or (Any, Any)))
        if issubclass(kind, Enum):
            return _create_choice(list(kind))
        return self._create_record(hint)

    def _create_record(self, kind: Any) -> Converter:
        if kind is File:
            raise TypeError("A File can only be sent. Use StoredFile to receive one.")
        is_record = _is_class(kind) and (hasattr(kind, "__dataclass_fields__") or hasattr(kind, "__required_keys__"))
        if is_record and not _pydantic.is_model(kind):
            return self._create_named(kind, lambda: self.create_object(self._list_members(kind), kind))
        return self._create_with_pydantic(kind)

    def _create_named(self, kind: Any, create: Callable[[], Converter]) -> Converter:
        """A type that contains itself refers to its own definition."""
        name = re.sub(r"[^\w.]", "", f"{kind.__module__}.{getattr(kind, '__qualname__', kind.__name__)}", flags=re.ASCII)
        if kind in self._open:
            self._recursive.add(kind)
            return self._open[kind]
        self._open[kind] = Converter({"$ref": f"#/$defs/{name}"}, lambda value, path: converter.convert(value, path))
        converter: Converter = create()
        del self._open[kind]
        if kind in self._recursive:
            self._definitions[name] = converter.schema
        return converter

    def _list_members(self, kind: Any) -> Dict[str, Member]:
        nested = {name: value for name, value in cast(Dict[str, Any], vars(kind)).items() if _is_class(value)}
        hints = resolve_hints(kind, None, {**self._local_names, **nested, kind.__name__: kind})
        if dataclasses.is_dataclass(kind):
            parameters = inspect.signature(cast(Any, kind)).parameters
            return {name: Member(hints.get(name, Any), parameter.default is not parameter.empty) for name, parameter in parameters.items()}
        # With postponed annotations, a TypedDict does not see its own Required and NotRequired.
        marks = {name: _name_of_form(get_origin(hint)) for name, hint in hints.items()}
        optional = {name for name, mark in marks.items() if mark == "NotRequired" or (mark != "Required" and name not in kind.__required_keys__)}
        return {name: Member(hint, name in optional) for name, hint in hints.items()}

    def _create_with_pydantic(self, hint: Any) -> Converter:
        return Converter(*_pydantic.adapt(hint, self._definitions))


def read_as(hint: Any, value: Any) -> Any:
    """Convert a whole value to a type. Raises Mismatch."""
    create = _create_cached if _is_class(hint) else Converters().create
    return create(hint).read(value)


def resolve_hints(owner: Any, global_names: Optional[Dict[str, Any]], local_names: Mapping[str, Any]) -> Dict[str, Any]:
    """Evaluate the annotations of a class or another object. Raises TypeError."""
    try:
        return get_type_hints(owner, global_names, dict(local_names), include_extras=True)
    except (NameError, AttributeError) as error:
        raise TypeError(f"A type hint cannot be resolved: {error}. Define or import the type at module level, outside 'if TYPE_CHECKING'.") from error
    except (TypeError, SyntaxError) as error:
        raise TypeError(f"A type hint cannot be evaluated: {error}. In Python 3.9, use Optional or Union instead of '|'.") from error


def list_alternatives(hint: Any) -> List[Any]:
    """Return the members of a union, or else the type itself, without annotations."""
    if get_origin(hint) is Annotated:
        return list_alternatives(get_args(hint)[0])
    return [kind for part in get_args(hint) for kind in list_alternatives(part)] if get_origin(hint) in _UNIONS else [hint]


@functools.lru_cache(maxsize=256)
def _create_cached(kind: Any) -> Converter:
    return Converters().create(kind)


def _is_class(hint: object) -> bool:
    return isinstance(hint, type) and get_origin(hint) is None


def _name_of_form(kind: Any) -> Optional[str]:
    """Identify a special form by name, because it can come from typing or typing_extensions."""
    return getattr(kind, "_name", None) if type(kind).__module__ in ("typing", "typing_extensions") else None


def _require(value: Any, kind: type, path: str, expected: str) -> Any:
    if not isinstance(value, kind):
        raise Mismatch(path, f"must be {expected}")
    return value


def _create_union(parts: List[Converter]) -> Converter:
    def convert(value: Any, path: str) -> Any:
        # A record that knows more of the value's members loses less of it, and an int stays an int.
        def rank(part: Converter) -> int:
            if isinstance(value, dict):
                return len({*map(fold, part.schema.get("properties", ()))} & {*map(fold, cast(Dict[str, Any], value))})
            return int(part is _SCALARS[int])

        failures: List[Mismatch] = []
        for part in sorted(parts, key=rank, reverse=True):
            try:
                return part.convert(value, path)
            except Mismatch as mismatch:
                failures.append(mismatch)
        specific = [failure for failure in failures if failure.path != path or failure.detail]
        raise specific[0] if specific else Mismatch(path, " or ".join(dict.fromkeys(failure.problem for failure in failures)))

    return Converter({"anyOf": [part.schema for part in parts]}, convert)


def _create_choice(choices: Sequence[Any]) -> Converter:
    values = [choice.value if isinstance(choice, Enum) else choice for choice in choices]
    if not all(isinstance(value, (str, int, float, type(None))) for value in values):
        raise TypeError("The values of an enum or a literal must be strings, numbers, booleans or None.")

    def convert(value: Any, path: str) -> Any:
        for choice, known in zip(choices, values):
            if known == value and isinstance(known, bool) == isinstance(value, bool):
                return choice
        raise Mismatch(path, f"must be one of {json.dumps(values, ensure_ascii=False)}")

    return Converter({"enum": values}, convert)


def _create_collection(build: Callable[[List[Any]], Any], item: Converter) -> Converter:
    def convert(value: Any, path: str) -> Any:
        items = [item.convert(part, f"{path}[{index}]") for index, part in enumerate(_require(value, list, path, "an array"))]
        try:
            return build(items)
        except TypeError:
            raise Mismatch(path, "has an item that a set cannot hold") from None

    return Converter({"type": "array", **({"items": item.schema} if item.schema else {})}, convert)


def _create_tuple(items: List[Converter]) -> Converter:
    def convert(value: Any, path: str) -> Any:
        if len(_require(value, list, path, "an array")) != len(items):
            raise Mismatch(path, f"must have {len(items)} items")
        return tuple(item.convert(value[index], f"{path}[{index}]") for index, item in enumerate(items))

    return Converter({"type": "array", "prefixItems": [item.schema for item in items], "minItems": len(items), "maxItems": len(items)}, convert)


def _create_mapping(key: Converter, item: Converter) -> Converter:
    def convert(value: Any, path: str) -> Any:
        # Keys are data, so a path omits them.
        return {key.read(name, f"{path}.(key)"): item.convert(part, f"{path}.*") for name, part in _require(value, dict, path, "an object").items()}

    return Converter({"type": "object", **({"additionalProperties": item.schema} if item.schema else {})}, convert)


def _create_scalar(schema: Schema, expected: str, accepted: Tuple[type, ...], parse: Callable[[Any], Any] = lambda value: value) -> Converter:
    def convert(value: Any, path: str) -> Any:
        if type(value) not in accepted:
            raise Mismatch(path, f"must be {expected}")
        try:
            return parse(value)
        except (ValueError, ArithmeticError):
            raise Mismatch(path, f"must be {expected}") from None

    return Converter(schema, convert)


def _parse_integer(number: Union[int, float, Decimal]) -> int:
    exact = _parse_decimal(number)
    if exact.adjusted() > _json.MAX_INTEGER_DIGITS or int(exact) != exact:
        raise ValueError
    return int(exact)


def _convert_float(value: Any, path: str) -> float:
    if type(value) not in (int, float, LongDecimal):
        raise Mismatch(path, "must be a number")
    if not _json.fits_float(value):
        raise Mismatch(path, "has more digits than a float holds", "Round it, or declare a Decimal")
    return float(value)


def _parse_decimal(number: Any) -> Decimal:
    parsed = Decimal(str(number))
    if not parsed.is_finite():
        raise ValueError
    return parsed


def _create_time(kind: Any, name: str) -> Converter:
    def parse(text: str) -> Any:
        # Before 3.11, Python reads neither "Z" nor every number of decimal places.
        return kind.fromisoformat(re.sub(r"\.(\d+)", lambda match: f".{match[1]:0<6.6}", re.sub("[Zz]$", "+00:00", text)))

    return _create_scalar({"type": "string", "format": name}, f"a {name} in ISO 8601", (str,), parse)


_SCALARS: Mapping[Any, Converter] = {
    str: _create_scalar({"type": "string"}, "a string", (str,)),
    int: _create_scalar({"type": "integer"}, "an integer", (int, float, LongDecimal), _parse_integer),
    float: Converter({"type": "number"}, _convert_float),
    bool: _create_scalar({"type": "boolean"}, "true or false", (bool,)),
    type(None): _create_scalar({"type": "null"}, "null", (type(None),)),
    Decimal: _create_scalar({"type": ["number", "string"]}, "a decimal number", (int, float, LongDecimal, str), _parse_decimal),
    bytes: _create_scalar({"type": "string", "contentEncoding": "base64"}, "base64", (str,), lambda text: base64.b64decode(text, validate=True)),
    uuid.UUID: _create_scalar({"type": "string", "format": "uuid"}, "a UUID", (str,), uuid.UUID),
    datetime.datetime: _create_time(datetime.datetime, "date-time"),
    datetime.date: _create_time(datetime.date, "date"),
    datetime.time: _create_time(datetime.time, "time"),
    # Only a reference that the peer has checked is a StoredFile, so text cannot name a file.
    StoredFile: _create_scalar(_pydantic.FILE_SCHEMA, "a file", (StoredFile,)),
}
