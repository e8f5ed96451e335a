"""Tests how tools and workers bind to their functions. The gate runs these tests with and without pydantic."""

from __future__ import annotations

import dataclasses
import functools
import json
import socket
import unittest
from dataclasses import dataclass
from datetime import date, datetime, timezone
from decimal import Decimal
from enum import Enum
from typing import TYPE_CHECKING, Annotated, Any, Dict, List, Literal, NewType, Optional, Sequence, TypedDict, Union
from uuid import UUID

from hap_sdk import File, HAPError, Plan, StoredFile, Task, TaskError, api
from hap_sdk._arguments import to_wire
from hap_sdk._functions import Function
from hap_sdk._rpc import encode
from hap_sdk.records import read

if TYPE_CHECKING:
    from sqlite3 import Connection

Sku = NewType("Sku", str)


class Color(Enum):
    RED = "red"


class Address(TypedDict, total=False):
    city: str


@dataclass
class Line:
    sku: Sku
    count: int = 1

    def __post_init__(self):
        if self.count < 0:
            raise ValueError(f"{self.count} is negative")


@dataclass
class Order:
    lines: List[Line]
    note: Optional[str]
    address: Address = dataclasses.field(default_factory=Address)


@dataclass
class Tree:
    children: list[Tree]


@dataclass
class Gift(Line):
    message: str = ""


def create_task(value: Any = "text", **fields: Any) -> Task:
    is_text = isinstance(value, str)
    return read({"task": value if is_text else json.dumps(value), "data": None if is_text else value, "files": [], **fields}, Task)


def work(function, value: Any = "text", **fields: Any):
    return Function(function).bind_worker()(create_task(value, **fields))()


def call(function, params, schema=None):
    return Function(function).bind_tool(schema)[1](params)()


def schema_of(function):
    return Function(function).bind_tool(None)[0]


def identity(hint):
    def function(value):
        return value

    function.__annotations__["value"] = hint
    return function


def decorate(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function(*args, **kwargs)

    return wrapper


def read_page(text: str, language: Optional[str], size: Optional[int] = 4):
    """Reads a page."""
    return text, language, size


class ConversionTests(unittest.TestCase):
    def test_value_of_each_type_survives_json_in_a_worker_and_a_tool(self) -> None:
        for hint, value in (
            (Order, Order([Line(Sku("a"), 2)], None, {"city": "Oslo"})),
            (Tree, Tree([Tree([])])),
            (Color, Color.RED),
            (Literal["a", 1], 1),
            (Union[float, int], 3),
            (Union[Line, Gift], Gift(Sku("a"), 1, "Hello")),
            (Optional[Line], Line(Sku("a"))),
            (Sequence[Color], [Color.RED]),
            (tuple[int, str], (1, "a")),
            (tuple[int, ...], (1, 2)),
            (frozenset[int], frozenset({1})),
            (Dict[int, Line], {1: Line(Sku("a"))}),
            (Annotated[float, "A weight."], 1.5),
            (datetime, datetime(2027, 3, 1, 10)),
            (date, date(2027, 3, 1)),
            (Decimal, Decimal("0.10")),
            (UUID, UUID(int=1)),
            (bytes, b"\xff"),
        ):
            with self.subTest(hint):
                sent = json.loads(encode(value))
                self.assertEqual(repr(value), repr(work(identity(hint), sent)))
                self.assertEqual(repr([value]), repr(call(identity(List[hint]), {"value": [sent]})))

    def test_time_of_another_language_is_read(self) -> None:
        self.assertEqual(datetime(2027, 3, 1, 10, 0, 0, 123456, timezone.utc), work(identity(datetime), "2027-03-01T10:00:00.1234567Z"))

    def test_bad_input_is_rejected_by_its_member_and_its_summary_quotes_no_data(self) -> None:
        for hint, value, expected in (
            (Order, {"lines": [{"sku": "a"}, {"secret": 1}]}, "$.lines[1].sku is missing"),
            (Order, {"lines": [{"sku": None}]}, "$.lines[0].sku must be a string"),
            (Order, {"lines": [{"sku": "a", "count": True}]}, "$.lines[0].count must be an integer"),
            (Order, {"lines": [{"sku": "a", "count": 1.5}]}, "$.lines[0].count must be an integer"),
            (Order, {"lines": [], "note": ["secret"]}, "$.note must be a string or must be null"),
            (Order, {"lines": [{"sku": "a", "count": -1}]}, "$.lines[0] is invalid"),
            (Order, "secret", "$ must be an object"),
            (Optional[Line], {"count": 1}, "$.sku is missing"),
            (Dict[str, Color], {"secret": "secret"}, '$.* must be one of ["red"]'),
            (Literal[1], True, "$ must be one of [1]"),
            (tuple[int, int], [1], "$ must have 2 items"),
            (List[date], ["secret"], "$[0] must be a date in ISO 8601"),
            (StoredFile, json.dumps({"$file": "0" * 64, "size": 1}), "$ must be a file"),
        ):
            with self.subTest(expected), self.assertRaises(TaskError) as caught:
                work(identity(hint), value)
            self.assertIn(expected, str(caught.exception))
            self.assertEqual(f"{expected}.", caught.exception.summary)

    def test_type_that_json_cannot_supply_is_refused_with_a_remedy(self) -> None:
        @dataclass
        class Job:
            link: socket.socket

        for hint, message in ((Job, "'link': socket cannot be read from JSON.*Use a JSON type"), (File, "Use StoredFile"), ("Connection", "module level")):
            for bind in (Function.bind_worker, lambda function: function.bind_tool(None)):
                with self.subTest(hint), self.assertRaisesRegex(TypeError, rf"Cannot bind function\(\).*{message}"):
                    bind(Function(identity(hint)))


class WorkerTests(unittest.TestCase):
    def test_untyped_handler_receives_the_task(self) -> None:
        def with_default(task, database: Connection = None) -> Connection:
            return task

        for handler in (lambda task: task, lambda task, name="a": task, lambda *args, **kwargs: args[0], identity(Any), with_default):
            self.assertIsInstance(work(handler), Task)

    def test_task_and_input_arrive_in_any_order(self) -> None:
        def first(task: Task, line: Line):
            return line.sku, task.task_id

        def named(line: Line, /, retries: int = 3, *, task: Task):
            return line.sku, task.task_id

        def untyped(line, task: Task):
            return line["sku"], task.task_id

        for handler in (first, named, untyped):
            self.assertEqual(("a", "t"), work(handler, {"sku": "a"}, taskId="t"))
        self.assertEqual(1, work(lambda: 1))

    def test_input_can_be_text_json_text_or_one_file(self) -> None:
        file = StoredFile({"$file": "0" * 64, "size": 1})
        self.assertEqual("42", work(identity(str), "42"))
        self.assertEqual(Line(Sku("a")), work(identity(Line), '{"sku": "a", "later": 1}'))
        self.assertIs(file, work(identity(StoredFile), "Read it.", files=[file]))

    def test_methods_partials_and_decorated_functions_bind(self) -> None:
        @dataclass
        class Item:
            line: Line

        class Shop:
            def __call__(self, order: Order):
                return order.lines[0]

            @decorate
            def sell(self, order: Order):
                return order.lines[0]

        def store(database: Connection, order: Order, *, table: Connection):
            return order.lines[0]

        def local(lines: List[Item]):
            return lines[0].line

        for handler in (Shop(), Shop().sell, functools.partial(decorate(store), None, table=None), decorate(functools.partial(store, None, table=None))):
            self.assertEqual(Line(Sku("a")), work(handler, {"lines": [{"sku": "a"}]}))
            self.assertEqual(Line(Sku("a")), call(handler, {"lines": [{"sku": "a"}]}))
        self.assertEqual(Line(Sku("a")), work(local, [{"line": {"sku": "a"}}]))

    def test_two_inputs_or_a_generator_are_refused(self) -> None:
        for handler, message in ((read_page, "one input, but the handler has: text, language"), (lambda task: (yield), "generator")):
            with self.assertRaisesRegex(TypeError, message):
                Function(handler).bind_worker()


class ToolTests(unittest.TestCase):
    def test_optional_parameter_may_be_omitted(self) -> None:
        self.assertEqual(["text"], schema_of(read_page)["required"])
        self.assertEqual(("a", None, 4), call(read_page, {"text": "a"}))

    def test_parameter_of_a_later_version_is_dropped_unless_the_function_takes_any(self) -> None:
        given = {"text": "a", "language": "en", "color": "red"}
        self.assertEqual(("a", "en", 4), call(read_page, given))
        self.assertEqual(given, call(lambda **rest: rest, given))

    def test_missing_parameter_is_rejected_by_name(self) -> None:
        with self.assertRaisesRegex(TaskError, r"\$\.text is missing"):
            call(read_page, {"language": "en"})

    def test_single_record_receives_all_parameters_unless_a_given_schema_names_it(self) -> None:
        properties = {"sku": {"type": "string"}, "count": {"type": "integer"}}
        self.assertEqual({"type": "object", "properties": properties, "required": ["sku"], "additionalProperties": False}, schema_of(identity(Line)))
        self.assertEqual(Line(Sku("a")), call(identity(Line), {"sku": "a"}))
        self.assertEqual(Line(Sku("a")), call(identity(Line), {"value": {"sku": "a"}}, {"properties": {"value": {}}}))

    def test_partial_has_the_name_of_its_function_and_a_caller_cannot_replace_its_arguments(self) -> None:
        function = Function(functools.partial(read_page, language="en"))
        self.assertEqual(("read_page", "Reads a page.", ["text", "size"]), (function.name, function.description, [*function.bind_tool(None)[0]["properties"]]))
        self.assertEqual({"key": "own"}, call(functools.partial(lambda **rest: rest, key="own"), {"key": "other"}))

    def test_task_is_refused_unless_it_is_optional(self) -> None:
        def both(line: Line, task: Optional[Task] = None):
            return task

        self.assertIsNone(call(both, {"sku": "a", "task": {}}))
        self.assertIsInstance(work(both, {"sku": "a"}), Task)
        with self.assertRaisesRegex(TypeError, "A tool call has no Task"):
            schema_of(identity(Task))


class CallerTests(unittest.TestCase):
    def test_output_is_read_only_from_completed_work(self) -> None:
        steps = [{"id": "a", "status": "completed", "output": {"sku": "a"}}]
        task = read({"taskId": "t", "status": "failed", "error": "TOOL_FAILED: No.", "steps": steps}, api.TaskResult)
        self.assertEqual((Line(Sku("a")), '{"sku": "a"}'), (task.get_output(Line, "a"), task.get_output(str, "a")))
        self.assertRaisesRegex(HAPError, "status 'failed'. TOOL_FAILED: No", task.get_output, Line)
        self.assertRaisesRegex(ValueError, r"^\$\.lines is missing", task.get_output, Order, "a")
        self.assertRaisesRegex(ValueError, "no step 'b'", task.get_output, Line, "b")

    def test_plan_is_renamed_but_its_data_is_not(self) -> None:
        data = {"task_type": "own", "steps": [{"timeout_ms": 1}]}
        plan = Plan([{"id": "a", "share_lessons": True, "plan": {"steps": [{"id": "b", "task_type": "x", "timeoutMs": 5, "input": data, "output": data}]}}])
        inner = {"id": "b", "taskType": "x", "timeoutMs": 5, "input": data, "output": data}
        self.assertEqual({"steps": [{"id": "a", "shareLessons": True, "plan": {"steps": [inner]}}]}, plan)
        self.assertEqual(plan, to_wire(plan, "TaskPlanInput"))
        self.assertRaisesRegex(TypeError, "both", Plan, [{"id": "a", "task_type": "x", "taskType": "y"}])
