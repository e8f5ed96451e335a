"""Binds a function as a tool or a worker, by the rules of the C# client. A function that cannot be bound raises TypeError."""

from __future__ import annotations

import importlib
import inspect
import json
import sys
from contextlib import contextmanager
from functools import partial
from types import SimpleNamespace
from typing import Annotated, Any, Callable, Dict, Generator, Iterator, List, Mapping, Optional, Tuple, cast, get_origin

from . import _pydantic, api
from ._conversion import Converter, Converters, Member, Schema, list_alternatives, resolve_hints
from ._names import match_names
from ._task import Task
from .errors import InputMismatch, Mismatch
from .files import StoredFile

Call = Callable[[], Any]


class Function:
    """A user's function, method, partial or callable object."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        layers = list(_unwrap(function))
        named = next(layer for layer in layers if hasattr(layer, "__name__") or not isinstance(layer, partial))
        self.name: Optional[str] = getattr(named, "__name__", None)
        self.description = inspect.getdoc(named)
        self._source: Any = layers[-1]
        # A caller must not replace the arguments of a partial.
        self._fixed = {name for layer in layers if isinstance(layer, partial) for name in layer.keywords}
        with self._explain():
            if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
                raise TypeError("It is a generator. Return a list instead.")
            self._signature = _read_signature(function)
        self._parameters = [parameter for parameter in self._signature.parameters.values() if parameter.name not in self._fixed]
        self._local_names = _find_local_names(self._source)
        self._converters = Converters(self._local_names)
        self._needs_result = self._declares_result()

    def check_result(self, result: Any) -> Any:
        """Return the function's result. Raises TypeError if its hint promises one and it has none, so that nobody pays for a forgotten 'return'."""
        if result is None and self._needs_result:
            raise TypeError(f"{self.name or 'The function'}() returned None, which its return type excludes. Add the missing 'return'.")
        return result

    def bind_worker(self) -> Callable[[Task], Call]:
        """Return a function that prepares the call for a task, or raises InputMismatch."""
        with self._explain():
            parameters = [p for p in self._parameters if p.kind is not p.VAR_KEYWORD]
            tasks = [p for p in parameters if self._takes_task(p)]
            # After the first parameter, a default belongs to the program, as in 'lambda task, name=name'.
            inputs = [p for p in parameters if p not in tasks and (p is parameters[0] or (p.default is p.empty and p.kind is not p.VAR_POSITIONAL))]
            if len(inputs) > 1:
                names = ", ".join(p.name for p in inputs)
                raise TypeError(f"A worker has one input, but the handler has: {names}. Use one dataclass or model, and annotate the task as Task.")
            if inputs and not tasks and self._resolve(inputs[0]) in (Any, object):
                tasks, inputs = inputs, []
            sources: List[Tuple[inspect.Parameter, Callable[[Task], Any]]] = [(p, lambda task: task) for p in tasks]
            sources += [(p, self._create_task_reader(self._resolve(p))) for p in inputs]

        def bind(task: Task) -> Call:
            arguments: Any = {p.name: (read(task),) if p.kind is p.VAR_POSITIONAL else read(task) for p, read in sources}
            bound = inspect.BoundArguments(self._signature, arguments)
            return partial(self._function, *bound.args, **bound.kwargs)

        return bind

    def bind_tool(self, given_schema: Optional[Mapping[str, Any]]) -> Tuple[Mapping[str, Any], Callable[[Dict[str, Any]], Call]]:
        """Return the tool's schema, and a function that prepares the call for its parameters, or raises InputMismatch.

        The peer checks a call against the latest registration, which can be another version's. The parameters are therefore checked again.
        """
        with self._explain():
            inputs = [p for p in self._parameters if p.kind is not p.VAR_KEYWORD and not self._omits_task(p)]
            for parameter in inputs:
                if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                    raise TypeError(f"A tool receives its arguments by name, but '{parameter.name}' is positional-only. Give the function named parameters.")
            rest = next((p for p in self._parameters if p.kind is p.VAR_KEYWORD), None)
            converter = self._create_named_reader(inputs, rest)

        schemas: List[Schema] = list(converter.schema["properties"].values())
        is_named = rest is not None or len(inputs) != 1 or inputs[0].name in (given_schema or {}).get("properties", ())
        if not is_named and "properties" in schemas[0]:
            record = self._converters.create(self._resolve(inputs[0]))
            converter = Converter({"additionalProperties": False, **record.schema}, lambda given, path: {inputs[0].name: record.convert(given, path)})
        return given_schema or self._converters.describe(converter), lambda given: partial(self._function, **self._read(converter, given))

    def _create_named_reader(self, inputs: List[inspect.Parameter], rest: Optional[inspect.Parameter]) -> Converter:
        fields = {p.name: p.default for p in inputs if _pydantic.is_field(p.default) and not p.default.is_required()}
        has_default = {p.name: p.name in fields or not (p.default is p.empty or _pydantic.is_field(p.default)) for p in inputs}
        named = self._converters.create_object({p.name: Member(self._resolve(p), has_default[p.name]) for p in inputs})
        other = self._converters.create(self._resolve(rest)) if rest else None
        declared = {*self._fixed, *(p.name for p in self._parameters if p is not rest)}

        def convert(given: Any, path: str) -> Dict[str, Any]:
            arguments = {name: field.get_default(call_default_factory=True) for name, field in fields.items()}
            given = match_names(given, named.schema["properties"], path)
            arguments.update(named.convert(given, path))
            if other:
                arguments.update({name: other.convert(value, f"{path}.*") for name, value in given.items() if name not in declared})
            return arguments

        return Converter({**named.schema, "additionalProperties": (other.schema or True) if other else False}, convert)

    def _create_task_reader(self, hint: Any) -> Callable[[Task], Any]:
        converter = self._converters.create(hint)
        kinds = [kind for kind in list_alternatives(hint) if kind is not type(None)]

        def read(task: Task) -> Any:
            if kinds == [StoredFile] and len(task.files) == 1:
                return task.files[0]
            if [part.get("content") for part in task.get("parts") or ()] == [None]:
                return self._read(converter, None)
            return self._read(converter, task.task if task.data is None or kinds == [str] else task.data)

        return read

    def _read(self, converter: Converter, value: Any) -> Any:
        try:
            return converter.read(value)
        except Mismatch as mismatch:
            schema = json.dumps(self._converters.describe(converter), ensure_ascii=False, separators=(",", ":"))
            raise InputMismatch(mismatch, f"Send input that matches this JSON Schema: {schema}") from None

    def _resolve(self, parameter: inspect.Parameter) -> Any:
        """Each hint is evaluated alone, because a hint that binding does not need may exist only for type checkers."""
        hint: Any = Any
        if parameter.annotation is not parameter.empty:
            global_names = {"Task": Task, **getattr(self._source, "__globals__", {})}
            hint = resolve_hints(SimpleNamespace(__annotations__={"hint": parameter.annotation}), global_names, self._local_names)["hint"]
        return Annotated[hint, parameter.default] if _pydantic.is_field(parameter.default) else hint

    def _declares_result(self) -> bool:
        try:
            hint = self._resolve(inspect.Parameter("result", inspect.Parameter.KEYWORD_ONLY, annotation=self._signature.return_annotation))
        except TypeError:
            # The hint exists only for type checkers.
            return False
        # A type variable, a protocol or an awaitable can stand for None.
        kinds = [get_origin(kind) or kind for kind in list_alternatives(hint)]
        return all(isinstance(kind, type) and kind not in (type(None), object, Any) and not _is_abstract(kind) for kind in kinds)

    def _takes_task(self, parameter: inspect.Parameter) -> bool:
        try:
            return any(kind is Task or kind is api.AssignedTask for kind in list_alternatives(self._resolve(parameter)))
        except TypeError:
            # The error is raised again if the parameter is an input.
            return False

    def _omits_task(self, parameter: inspect.Parameter) -> bool:
        takes_task = self._takes_task(parameter)
        if takes_task and parameter.default is parameter.empty:
            raise TypeError(f"A tool call has no Task for '{parameter.name}'. Use recursive.serve, or declare it as 'Optional[Task] = None'.")
        return takes_task

    @contextmanager
    def _explain(self) -> Generator[None, None, None]:
        try:
            yield
        except (TypeError, ValueError) as error:
            raise TypeError(f"Cannot bind {self.name or type(self._function).__name__}(). {error}") from error


def _is_abstract(kind: type) -> bool:
    return hasattr(kind, "__await__") or getattr(kind, "_is_protocol", False)


def _read_signature(function: Callable[..., Any]) -> inspect.Signature:
    # From 3.14, a signature evaluates its annotations unless it is asked not to.
    options: Dict[str, Any] = {"annotation_format": importlib.import_module("annotationlib").Format.FORWARDREF} if sys.version_info >= (3, 14) else {}
    return inspect.signature(function, **options)


def _unwrap(function: object) -> Iterator[Any]:
    """Yield a callable and its inner layers, down to the function that has the annotations."""
    yield function
    if isinstance(function, partial):
        yield from _unwrap(cast(Any, function).func)
    elif inspect.ismethod(function):
        yield from _unwrap(function.__func__)
    elif hasattr(function, "__wrapped__"):
        yield from _unwrap(getattr(function, "__wrapped__"))
    elif not inspect.isroutine(function):
        yield from _unwrap(getattr(function, "__init__" if inspect.isclass(function) else "__call__"))


def _find_local_names(function: Any) -> Dict[str, Any]:
    """Return the names around a nested function, to which its postponed annotations can refer."""
    code = getattr(function, "__code__", None)
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_locals is not frame.f_globals and any(constant is code for constant in frame.f_code.co_consts if code):
            return dict(frame.f_locals)
        frame = frame.f_back
    return {}
