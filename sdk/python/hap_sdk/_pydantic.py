"""Conversions through pydantic 2, which is optional and is imported only for a type that needs it."""

from __future__ import annotations

import dataclasses
import functools
import importlib
import json
import logging
import math
import sys
import uuid
from collections import deque
from contextvars import ContextVar
from decimal import Decimal, InvalidOperation
from typing import Any, Callable, Dict, Iterator, List, Mapping, Optional, Set, Tuple, cast

from ._json import LongDecimal, dumps, fits_float
from ._layout import FLOAT, create_layout
from ._names import match_schema
from .errors import Mismatch
from .records import Record

FILE_SCHEMA: Dict[str, Any] = {"type": "object", "required": ["$file", "size"]}

_MAX_LISTED_ERRORS = 5
_SUPPORTED = "Use a JSON type, a dataclass, a TypedDict, an enum, a date or a StoredFile"
_MASK = "**********"
_log = logging.getLogger("hap_sdk")

# While a model is dumped: its files by their placeholders, because pydantic would turn a file into a plain dict.
_files: ContextVar[Optional[Dict[str, Any]]] = ContextVar("hyperspace_files", default=None)


def is_model(kind: object) -> bool:
    """Return whether a class or a value is a model or a dataclass of pydantic, or is configured for it."""
    return hasattr(kind, "__pydantic_serializer__") or hasattr(kind, "__pydantic_config__")


def is_constraint(note: object) -> bool:
    """Return whether a note of Annotated is meant for pydantic."""
    return hasattr(note, "__get_pydantic_core_schema__") or any(kind.__module__.split(".")[0] in ("pydantic", "annotated_types") for kind in type(note).__mro__)


def is_field(default: object) -> bool:
    """Return whether a parameter's default is a ``Field(...)``."""
    return isinstance(default, getattr(sys.modules.get("pydantic.fields"), "FieldInfo", ()))


def adapt(hint: Any, definitions: Dict[str, Any]) -> Tuple[Dict[str, Any], Callable[[Any, str], Any]]:
    """Return a type's schema and conversion, and add the schema's definitions. Raises TypeError if JSON cannot supply the type."""
    name = hint.__name__ if isinstance(hint, type) else hint
    try:
        pydantic: Any = importlib.import_module("pydantic")
        create_adapter = pydantic.TypeAdapter
    except (ImportError, AttributeError):
        raise TypeError(f"{name} cannot be read from JSON. {_SUPPORTED}. For further types, install pydantic 2.") from None
    try:
        adapter = create_adapter(hint)
        schema = _create_schema(adapter, definitions)
        layout = create_layout(adapter)
    except (pydantic.PydanticUserError, NameError) as error:
        reason = str(error).split(". ")[0].splitlines()[0].rstrip(".")
        raise TypeError(f"{name} cannot be read from JSON: {reason}. {_SUPPORTED}, or a pydantic model that has a JSON Schema.") from error
    members: Set[str] = {member for part in _walk([schema, definitions]) if isinstance(part, dict) for member in cast(Any, part).get("properties") or ()}

    def convert(value: Any, path: str) -> Any:
        rounded: Dict[str, str] = {}

        def note_rounding(part: Any, schemas: List[Any], place: str) -> None:
            if any(FLOAT.items() <= node.items() for node in schemas) and _is_too_long(part):
                rounded.setdefault(repr(float(Decimal(part))), place)

        value = match_schema(value, [layout], layout.get("$defs", {}), path, note_rounding)
        try:
            result = _validate(adapter, value)
        except pydantic.ValidationError as error:
            first, *others = [_describe(problem, value, path, members) for problem in error.errors()[:_MAX_LISTED_ERRORS]]
            raise Mismatch(first.path, first.problem, first.detail, others) from None
        # A union can have chosen another type than float.
        for part in _walk_objects(result, set()) if rounded else ():
            if type(part) is float and repr(part) in rounded:
                raise Mismatch(rounded[repr(part)], "has more digits than a float holds", "Round it, or declare a Decimal")
        return result

    return schema, convert


def dump(value: Any) -> Any:
    """Convert a model, or another value that pydantic knows, to JSON data and files. A model uses its aliases, by which it is also read."""
    files: Dict[str, Any] = {}
    token = _files.set(files)
    try:
        if hasattr(value, "model_dump"):
            data = value.model_dump(mode="json", by_alias=True)
        else:
            data = sys.modules["pydantic_core"].to_jsonable_python(value, by_alias=True)
        if any(isinstance(part, LongDecimal) or _is_not_finite(part) for part in _walk_objects(value, set())):
            data = _restore_numbers(data, sys.modules["pydantic"].TypeAdapter(Any).dump_python(value, by_alias=True))
    except Exception as error:
        # A serializer's own message can quote the value.
        raise TypeError(f"Type {type(value).__name__} is not JSON serializable. Use JSON data, or a dataclass or model whose members are.") from error
    finally:
        _files.reset(token)
    model = cast(Any, type(value))
    if hasattr(model, "__pydantic_core_schema__"):
        _check_aliases(model)
        if any(part == _MASK for part in _walk(data)):
            _warn_of_mask(model)
    return _restore(data, files) if files else data


def create_file_schema(kind: type) -> Any:
    """Return the core schema with which a file can be a member of a model."""
    core: Any = importlib.import_module("pydantic_core").core_schema

    def validate(value: Any) -> Any:
        if not isinstance(value, kind):
            raise ValueError(f"Input should be a {kind.__name__}")
        return value

    def serialize(value: Any, reject: Callable[[Any], Any]) -> Any:
        # A union offers each value to every member's serializer.
        if not isinstance(value, kind):
            return reject(value)
        files = _files.get()
        if files is None:
            return value
        placeholder = uuid.uuid4().hex
        files[placeholder] = value
        return placeholder

    return core.no_info_plain_validator_function(validate, serialization=core.wrap_serializer_function_ser_schema(serialize, schema=core.none_schema()))


@functools.lru_cache(maxsize=1024)
def _check_aliases(model: Any) -> None:
    """Warn once of each field that its own class would not read back. The receiver would silently use the field's default."""
    for owner in _walk(model.__pydantic_core_schema__):
        if not isinstance(owner, dict) or cast(Any, owner).get("type") != "model":
            continue
        kind: Any = cast(Any, owner)["cls"]
        reads_names = kind.model_config.get("populate_by_name") or kind.model_config.get("validate_by_name")
        for name, field in kind.model_fields.items():
            written, alias = field.serialization_alias or name, field.validation_alias or name
            is_read = written in getattr(alias, "choices", [alias]) or (reads_names and written == name)
            if not is_read and not field.exclude:
                message = "%s.%s is sent as '%s', but its class reads %r. A receiver with that class loses the value. Use 'alias' for both directions."
                _log.warning(message, kind.__name__, name, written, alias)


@functools.lru_cache(maxsize=1024)
def _warn_of_mask(model: Any) -> None:
    _log.warning("A secret of %s is sent as '%s'. If the receiver needs its value, declare the field as str.", model.__name__, _MASK)


def _validate(adapter: Any, value: Any) -> Any:
    """A strict model accepts a date or an enum only from JSON, but JSON cannot hold a file, and pydantic's parser rounds a long decimal."""
    parts = list(_walk(value))
    if any(isinstance(part, Record) and hasattr(type(part), "_transfers") for part in parts):
        return adapter.validate_python(value)
    if not any(isinstance(part, LongDecimal) for part in parts):
        return adapter.validate_json(json.dumps(value))
    try:
        return adapter.validate_python(value)
    except sys.modules["pydantic"].ValidationError:
        # The JSON decides whether the value is strictly valid, and the objects supply the digits.
        adapter.validate_json(dumps(value))
        return adapter.validate_python(value, strict=False)


def _is_too_long(part: Any) -> bool:
    """Return whether a value is a number, or the text of one, that a float would round."""
    try:
        return (type(part) in (int, LongDecimal) or (type(part) is str and Decimal(part).is_finite())) and not fits_float(Decimal(part))
    except InvalidOperation:
        return False


def _is_not_finite(part: Any) -> bool:
    return isinstance(part, float) and not math.isfinite(part)


def _restore_numbers(data: Any, original: Any) -> Any:
    """Undo two changes of pydantic's JSON: a LongDecimal to a string, and NaN or infinity to null. Encoding then rejects the latter."""
    if (data is None and _is_not_finite(original)) or (isinstance(original, LongDecimal) and data == str(original)):
        return original
    if isinstance(original, (set, frozenset)) and isinstance(data, list):
        # The order of a set's copy can differ.
        numbers = {None if _is_not_finite(item) else str(item): item for item in cast(Any, original) if _is_not_finite(item) or isinstance(item, LongDecimal)}
        return [numbers.get(item, item) if isinstance(item, (str, type(None))) else item for item in cast(List[Any], data)]
    parts = _list_parts(original)
    if isinstance(data, list) and len(parts) == len(cast(Any, data)):
        return list(map(_restore_numbers, cast(List[Any], data), parts))
    if isinstance(data, dict) and len(parts) == len(cast(Any, data)):
        return {name: _restore_numbers(member, part) for (name, member), part in zip(cast(Dict[str, Any], data).items(), parts)}
    return cast(Any, data)


def _create_schema(adapter: Any, definitions: Dict[str, Any]) -> Dict[str, Any]:
    schema, prefix = adapter.json_schema(), ""
    if any(definitions.get(name, part) != part for name, part in schema.get("$defs", {}).items()):
        # Two types of one function have the same name.
        prefix = f"{len(definitions)}."
        schema = adapter.json_schema(ref_template=f"#/$defs/{prefix}{{model}}")
    definitions.update({prefix + name: part for name, part in schema.pop("$defs", {}).items()})
    return definitions[schema["$ref"].rsplit("/", 1)[1]] if list(schema) == ["$ref"] else schema


def _describe(error: Mapping[str, Any], value: Any, path: str, members: Set[str]) -> Mismatch:
    """An error's location also names the variants of unions and the keys of maps. The path omits both, because keys are data."""
    location, detail = error["loc"], error["msg"]
    if error["type"] == "missing":
        location, last = location[:-1], location[-1]
    else:
        last = None
    for part in location:
        if isinstance(value, list) and isinstance(part, int):
            value, path = cast(List[Any], value)[part : part + 1], f"{path}[{part}]"
            value = value[0] if value else None
        elif isinstance(value, dict) and part in value:
            value, path = cast(Any, value[part]), f"{path}.{part if part in members else '*'}"
    if last is not None:
        return Mismatch(f"{path}[{last}]" if isinstance(last, int) else f"{path}.{last}", "is missing")
    return Mismatch(path, "is invalid", f"{detail}: {location[-1]}" if error["type"] == "extra_forbidden" else detail)


def _walk(value: Any) -> Iterator[Any]:
    yield value
    for part in _list_parts(value):
        yield from _walk(part)


def _walk_objects(value: Any, seen: Set[int]) -> Iterator[Any]:
    """Also enter models and dataclasses, whose excluded fields can form a cycle."""
    if id(value) in seen:
        return
    seen.add(id(value))
    yield value
    parts: List[Any] = _list_parts(value)
    if hasattr(type(cast(object, value)), "__pydantic_extra__"):
        parts = [value.__dict__, value.__pydantic_extra__]
    elif dataclasses.is_dataclass(value):
        parts = [getattr(value, field.name, None) for field in dataclasses.fields(value)]
    for part in parts:
        yield from _walk_objects(part, seen)


def _list_parts(value: Any) -> List[Any]:
    if isinstance(value, dict):
        return list(cast(Any, value).values())
    return list(cast(Any, value)) if isinstance(value, (list, tuple, set, frozenset, deque)) else []


def _restore(data: Any, files: Mapping[str, Any]) -> Any:
    if isinstance(data, list):
        return [_restore(item, files) for item in cast(List[Any], data)]
    if isinstance(data, dict):
        return {name: _restore(member, files) for name, member in cast(Dict[str, Any], data).items()}
    return files.get(data, data) if isinstance(data, str) else data
