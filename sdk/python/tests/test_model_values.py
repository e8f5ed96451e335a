"""Tests that a pydantic model receives and sends a value unchanged, or rejects it. Requires pydantic 2."""

# Python 3.9 evaluates these hints, and has no '|'.
# ruff: noqa: FA100

import math
import unittest
from datetime import date
from decimal import Decimal
from typing import Annotated, Any, Optional, Union

from pydantic import AliasChoices, AliasPath, BaseModel, ConfigDict, Field, PlainValidator
from pydantic.dataclasses import dataclass

from hap_sdk import _json
from hap_sdk._rpc import encode, to_data
from hap_sdk.errors import Mismatch

from . import test_typed
from .test_values import LONG, parse


class Job(BaseModel):
    model_config = ConfigDict(populate_by_name=True, json_schema_extra=lambda schema: schema["properties"]["simulate"].pop("title"))

    dry_run: bool = Field(default=False, alias="simulate")
    max_cost: int = Field(default=0, validation_alias=AliasChoices("maxCost", "price_limit"))
    weight: float = Field(default=0, validation_alias=AliasPath("sizes", 0))


@dataclass(config=ConfigDict(populate_by_name=True))
class Step:
    dry_run: bool = Field(default=False, alias="simulate")


class Line(BaseModel):
    d: Optional[Decimal] = None
    f: Optional[float] = None
    either: Union[float, str] = ""
    extra: Any = None


class Strict(BaseModel):
    model_config = ConfigDict(strict=True)

    d: Decimal
    day: date
    count: int = 0


class ModelValues(unittest.TestCase):
    def test_every_name_of_a_field_matches_in_any_style(self) -> None:
        for kind in (Job, Step):
            for name in ("dryRun", "dry_run", "Simulate"):
                with self.subTest(name):
                    self.assertTrue(parse(list[kind], f'[{{"{name}": true}}]')[0].dry_run)
        self.assertEqual([1, 1, 1], [parse(Job, f'{{"{name}": 1}}').max_cost for name in ("priceLimit", "MaxCost", "max_cost")])

    def test_untyped_member_is_sent_with_its_digits(self) -> None:
        text = f'{{"d": null, "f": null, "either": "{LONG}", "extra": {{"a": [{LONG}, "{LONG}"]}}}}'
        self.assertEqual(text, encode(to_data(parse(Line, text))).decode())
        self.assertEqual(f"[{LONG}]", _json.dumps(to_data(Line(extra={_json.loads(LONG)}))["extra"]))

    def test_untyped_member_that_is_not_finite_is_rejected(self) -> None:
        for extra in (math.nan, {"v": [math.inf]}, {math.nan}, Line(extra=math.nan)):
            with self.subTest(extra), self.assertRaises(ValueError):
                encode(to_data(Line(extra=extra)))

    def test_strict_model_accepts_a_long_decimal_and_stays_strict(self) -> None:
        self.assertEqual(Strict(d=Decimal(LONG), day=date(2027, 1, 1)), parse(Strict, f'{{"d": {LONG}, "day": "2027-01-01"}}'))
        with self.assertRaisesRegex(Mismatch, r"^\$.count is invalid"):
            parse(Strict, f'{{"d": {LONG}, "day": "2027-01-01", "count": "1"}}')

    def test_float_may_equal_another_member_when_rounded(self) -> None:
        line = parse(Line, f'{{"d": {LONG}, "f": {float(LONG)}, "extra": [{LONG}]}}')
        self.assertEqual((Decimal(LONG), float(LONG), [Decimal(LONG)]), (line.d, line.f, line.extra))

    def test_float_rejects_a_long_decimal_as_number_or_text(self) -> None:
        for kind, text in ((Line, f'{{"f": "{LONG}"}}'), (Line, f'{{"d": {LONG}, "f": {LONG}}}'), (Job, f'{{"sizes": [{LONG}]}}')):
            with self.subTest(text), self.assertRaisesRegex(Mismatch, "more digits"):
                parse(kind, text)
        for kind, text in ((Annotated[float, PlainValidator(float)], LONG), (Line, '{"f": 1e99999999999999999999}')):
            with self.subTest(text), self.assertRaisesRegex(Mismatch, "more digits"):
                parse(kind, text)
        self.assertEqual(0.5, parse(Line, '{"f": "0.5"}').f)


class ModelWorker(test_typed.OnePeer):
    async def test_untyped_member_arrives_unchanged_or_fails(self) -> None:
        def echo(line: Line) -> Line:
            return line if line.extra else Line(extra=math.nan)

        await self.client.recursive.serve("echo", echo)
        self.assertEqual(Decimal(LONG), (await self.client.recursive.run({"extra": _json.loads(LONG)}, "echo")).output["extra"])
        with self.assertLogs("hap_sdk"):
            self.assertEqual("failed", (await self.client.recursive.run({"extra": 0}, "echo")).status)


class NestedModels(unittest.TestCase):
    def test_nested_model_matches_names_and_rejects_rounding(self) -> None:
        class Line(BaseModel):
            dry_run: bool = False
            unit_price: Decimal = Decimal(0)
            weight: float = 0

        class Order(BaseModel):
            order_lines: Optional[list[Line]] = None

        line = parse(Order, f'{{"orderLines": [{{"dryRun": true, "UnitPrice": {LONG}, "new": 1}}]}}').order_lines[0]
        self.assertEqual((True, Decimal(LONG)), (line.dry_run, line.unit_price))
        for text in (f'{{"weight": {LONG}}}', '{"weight": 1234567890123456789}', '{"dryRun": true, "dry_run": false}'):
            with self.subTest(text), self.assertRaises(Mismatch):
                parse(Line, text)
