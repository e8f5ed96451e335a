"""Matches the members of JSON objects to declared names, regardless of case, underscores and hyphens."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any, cast

from .errors import Mismatch


def fold(name: str) -> str:
    """Return the form that all spellings of a name share."""
    return name.replace("_", "").replace("-", "").lower()


def match_names(given: dict[str, Any], declared: Collection[str], path: str) -> dict[str, Any]:
    """Return an object with the declared spelling of each name. Other members keep their names. Raises Mismatch if a member is ambiguous."""
    matched = {name: value for name, value in given.items() if name in declared}
    if len(matched) == len(given):
        return given
    spellings: dict[str, list[str]] = {}
    for name in declared:
        spellings.setdefault(fold(name), []).append(name)
    for spelling in (name for name in given if name not in declared):
        name, *others = spellings.get(fold(spelling), [spelling])
        if others:
            raise Mismatch(f"{path}.{name}", f"is ambiguous with {others[0]}", "Use its exact name")
        # A database's _id beside an id is a member of its own.
        name = spelling if spelling.startswith("_") and name in given else name
        if name in matched and matched[name] != given[spelling]:
            raise Mismatch(f"{path}.{name}", "is ambiguous, because it has two spellings with different values")
        matched[name] = given[spelling]
    return matched


def match_schema(value: Any, schemas: list[Any], definitions: Mapping[str, Any], path: str, visit: Callable[[Any, list[Any], str], None]) -> Any:
    """Apply ``match_names`` to every object in a value, by the JSON Schemas that describe the value. Visit each other part with its schemas and path."""
    nodes = [node for schema in schemas for node in _expand(schema, definitions, frozenset())]
    # A file is a subclass of dict.
    if not isinstance(value, (dict, list)) or hasattr(cast(object, value), "_transfers"):
        visit(value, nodes, path)
        return cast(Any, value)
    if isinstance(value, list):

        def match_item(index: int, item: Any) -> Any:
            rules = [rule for node in nodes for rule in node.get("prefixItems", [])[index : index + 1] or [node.get("items")]]
            return match_schema(item, rules, definitions, f"{path}[{index}]", visit)

        return [match_item(index, item) for index, item in enumerate(cast("list[Any]", value))]
    declared: dict[str, list[Any]] = {}
    for name, schema in (member for node in nodes for member in node.get("properties", {}).items()):
        declared.setdefault(name, []).append(schema)
    others = [rule for node in nodes for rule in (node.get("additionalProperties"), *node.get("patternProperties", {}).values())]
    return {
        name: match_schema(member, declared.get(name, others), definitions, f"{path}.{name if name in declared else '*'}", visit)
        for name, member in match_names(cast("dict[str, Any]", value), declared, path).items()
    }


def _expand(schema: Any, definitions: Mapping[str, Any], followed: frozenset[str]) -> Iterator[Mapping[str, Any]]:
    """Yield a schema, the target of its reference, and its alternatives."""
    if not isinstance(schema, dict):
        return
    node = cast("dict[str, Any]", schema)
    yield node
    if "$ref" in node and node["$ref"] not in followed:
        yield from _expand(definitions.get(node["$ref"].rsplit("/", 1)[-1]), definitions, followed | {node["$ref"]})
    for part in (part for keyword in ("allOf", "anyOf", "oneOf") for part in node.get(keyword, ())):
        yield from _expand(part, definitions, followed)
