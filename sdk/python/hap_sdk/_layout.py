"""Describes where pydantic reads a type's members. Its public JSON Schema has one name for each field, and cannot tell a float from a Decimal."""

from __future__ import annotations

import importlib
from typing import Any

from ._names import fold

FLOAT = {"type": "number", "format": "double"}


def create_layout(adapter: Any) -> dict[str, Any]:
    """Return a JSON Schema that has every name by which a field is read, and FLOAT wherever the result can be a float."""
    base: Any = importlib.import_module("pydantic.json_schema").GenerateJsonSchema

    class Generator(base):
        ignored_warning_kinds = frozenset(("skipped-choice", "skipped-discriminator", "non-serializable-default"))

        def generate_inner(self, schema: Any) -> Any:
            # The metadata can hide a field, or replace its schema.
            described = base.generate_inner(self, {**schema, "metadata": {}})
            return dict(FLOAT) if schema["type"] in ("float", "function-plain") else described

        def handle_invalid_for_json_schema(self, *_: object) -> Any:
            return {}

        # These skip a class's json_schema_extra, which expects the public schema.
        def model_schema(self, schema: Any) -> Any:
            return _name_fields(schema, self.generate_inner(schema["schema"]))

        def dataclass_schema(self, schema: Any) -> Any:
            return _name_fields(schema, self.generate_inner(schema["schema"]))

        def typed_dict_schema(self, schema: Any) -> Any:
            return _name_fields(schema, base.typed_dict_schema(self, {**schema, "cls": None}))

    return adapter.json_schema(by_alias=False, schema_generator=Generator)


def _name_fields(owner: Any, described: dict[str, Any]) -> dict[str, Any]:
    """Move the schema of each field to the paths at which the field is read."""
    config = owner.get("config", {})
    while owner["type"] not in ("model-fields", "dataclass-args", "typed-dict") and "schema" in owner:
        owner = owner["schema"]
    fields: Any = owner.get("fields", {})
    fields = fields if hasattr(fields, "items") else {field["name"]: field for field in fields}
    properties: dict[str, Any] = described.pop("properties", {})
    places = [_nest(path, schema) for name, schema in properties.items() for path in _list_paths(name, fields.get(name, {}), config)]
    return {**described, "allOf": [*described.get("allOf", ()), *places]} if places else described


def _list_paths(name: str, field: Any, config: Any) -> list[list[Any]]:
    alias: Any = field.get("validation_alias")
    if not alias or config.get("validate_by_alias") is False:
        return [[name]]
    paths: list[Any] = [[alias]] if isinstance(alias, str) else alias
    paths = paths if isinstance(paths[0], list) else [paths]
    if config.get("validate_by_name") or config.get("populate_by_name"):
        paths = [*paths, [name]]
    # Two spellings of one name would make a third ambiguous. The first is kept.
    return list({(fold(path[0]), *path[1:]): path for path in reversed(paths)}.values())


def _nest(path: list[Any], schema: Any) -> Any:
    for step in reversed(path):
        schema = {"properties": {step: schema}} if isinstance(step, str) else {"items": schema}
    return schema
