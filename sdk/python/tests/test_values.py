"""Tests that typed code receives a value unchanged, or rejects it."""

# Python 3.9 evaluates these hints, and has no '|'.
# ruff: noqa: FA100

import unittest
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Optional, TypedDict, Union

from hap_sdk import Task, _json
from hap_sdk._conversion import read_as
from hap_sdk._functions import Function
from hap_sdk.errors import Mismatch
from hap_sdk.records import read

LONG = "0.12345678901234567890123456789012345"


@dataclass
class Refund:
    id: int = 0
    dry_run: bool = False


@dataclass
class Note:
    text: str = ""


class Batch(TypedDict):
    byName: dict[str, list[Union[Note, Refund]]]


def parse(kind: Any, text: str) -> Any:
    return read_as(kind, _json.loads(text))


class Values(unittest.TestCase):
    def test_numbers_keep_their_digits(self) -> None:
        text = f"[{LONG}, 1e400, 1e99999999999999999999, {'9' * 5000}, 1234567890123456789, 0.5]"
        self.assertEqual(text, _json.dumps(_json.loads(text)))
        self.assertEqual((Decimal(LONG), 10**23, 0.1), parse(tuple[Decimal, int, float], f"[{LONG}, 1e23, 0.10000000000000001]"))

    def test_type_that_would_round_a_number_rejects_it(self) -> None:
        for kind, text in ((float, LONG), (float, "1234567890123456789"), (float, "1e400"), (int, "1e999999999"), (int, "1.0000000000000000001")):
            with self.subTest(text), self.assertRaises(Mismatch):
                parse(kind, text)

    def test_members_match_in_any_style_but_keys_stay(self) -> None:
        text = '{"by_name": {"aB": [{"dryRun": true, "_id": "x", "id": 1, "new": 2}]}}'
        self.assertEqual({"byName": {"aB": [Refund(1, dry_run=True)]}}, parse(Batch, text))

    def test_ambiguous_member_is_rejected(self) -> None:
        twins = TypedDict("twins", {"user_id": int, "userId": int}, total=False)  # noqa: UP013
        for kind, text in ((Refund, '{"dryRun": true, "dry_run": false}'), (twins, '{"UserID": 1}')):
            with self.subTest(text), self.assertRaisesRegex(Mismatch, "ambiguous"):
                parse(kind, text)

    def test_matched_parameter_is_not_also_an_extra_one(self) -> None:
        def refund(dry_run: bool = False, **others: int) -> Any:
            return dry_run, others

        self.assertEqual((True, {"newOne": 1}), Function(refund).bind_tool(None)[1]({"dryRun": True, "newOne": 1})())

    def test_null_and_empty_text_differ(self) -> None:
        def work(text: Optional[str]) -> Any:
            return text

        self.assertIsNone(Function(work).bind_worker()(read({"task": "null", "parts": [{"content": None}]}, Task))())
        with self.assertRaises(Mismatch):
            read_as(Optional[int], "")
