"""Tests pydantic's types in tools and workers. Requires pydantic 2."""

from __future__ import annotations

import dataclasses
import unittest
from datetime import datetime, timedelta
from typing import Annotated, Dict, List, Literal, Optional, Union

import pydantic
from pydantic import AnyUrl, BaseModel, ConfigDict, Field, create_model, field_validator
from pydantic.alias_generators import to_camel
from typing_extensions import NotRequired, TypedDict

from hap_sdk import File, HAPError, StoredFile, TaskError
from hap_sdk._rpc import to_data

from . import test_typed
from .test_functions import call, identity, schema_of, work


class Card(BaseModel):
    kind: Literal["card"]
    last4: str = Field(pattern=r"^\d{4}$")


class Cash(BaseModel):
    kind: Literal["cash"]


class Payment(BaseModel):
    model_config = ConfigDict(strict=True, alias_generator=to_camel, populate_by_name=True)

    paid_at: datetime
    method: Annotated[Union[Card, Cash], Field(discriminator="kind")]
    shop: Optional[AnyUrl] = None
    tips: Dict[str, int] = {}
    refunds: List[Payment] = []

    @field_validator("tips")
    @classmethod
    def check_tips(cls, tips):
        if len(tips) > 1:
            raise ValueError(f"Only one of {list(tips)} can be tipped.")
        return tips


class Scan(BaseModel):
    page: StoredFile
    copy_of_page: Union[str, File, StoredFile, None] = None


class Document(BaseModel):
    pages: List[StoredFile]


@pydantic.dataclasses.dataclass
class Size:
    width: int = Field(gt=0)


@dataclasses.dataclass
class Parcel:
    size: Size
    card: Card


class Label(TypedDict):
    text: str
    color: NotRequired[str]


PAYMENT = {"paidAt": "2027-03-01T10:00:00Z", "method": {"kind": "card", "last4": "1234"}, "shop": "https://shop.example/"}


class PydanticTypes(test_typed.OnePeer):
    async def test_strict_model_with_aliases_passes_through_a_worker_and_a_tool(self) -> None:
        def refund(payment: Payment) -> Payment:
            """Refunds a payment."""
            return payment.model_copy(update={"refunds": [payment]})

        payment = work(identity(Payment), PAYMENT)
        await self.client.recursive.serve("refund", refund)
        tool = await self.client.tool.offer(refund)
        done = await self.client.recursive.run(payment, "refund")
        self.assertEqual((refund(payment), PAYMENT["paidAt"]), (done.get_output(Payment), done.output["paidAt"]))
        self.assertEqual(refund(payment), (await self.client.tool.call(tool, PAYMENT)).get_output(Payment))
        with self.assertRaisesRegex(HAPError, "INVALID_PARAMS.*method"):
            await self.client.tool.call(tool, {"paidAt": "2027-03-01T10:00:00Z"})

    async def test_files_pass_inside_models(self) -> None:
        def scan(document: Document) -> List[Scan]:
            page = document.pages[0]
            return [Scan(page=page, copy_of_page=copy) for copy in (File(page.read().upper()), page, "none")]

        await self.client.recursive.serve("scan", scan)
        done = await self.client.recursive.run(Document(pages=[await self.client.files.upload(b"abc")]), "scan")
        self.assertEqual(None, done.error)
        files = done.output[0].page, done.output[0].copy_of_page, done.output[1].copy_of_page
        self.assertEqual([b"abc", b"ABC", b"abc"], [await file.read() for file in files])
        self.assertEqual("none", done.output[2].copy_of_page)

    async def test_type_that_only_pydantic_knows_is_an_input_and_a_result(self) -> None:
        def double(delay: timedelta) -> timedelta:
            return 2 * delay

        await self.client.recursive.serve("double", double)
        self.assertEqual(timedelta(hours=2), (await self.client.recursive.run(timedelta(hours=1), "double")).get_output(timedelta))

    def test_bad_input_is_rejected_by_its_member_and_only_the_caller_reads_the_detail(self) -> None:
        for hint, value, summary, detail in (
            (Payment, {"method": {"kind": "cash"}}, "$.paidAt is missing.", ""),
            (Payment, {**PAYMENT, "method": {"kind": "card", "last4": "12"}}, "$.method.last4 is invalid.", "pattern"),
            (Payment, {**PAYMENT, "tips": {"secret": "x"}}, "$.tips.* is invalid.", "integer"),
            (Payment, {**PAYMENT, "tips": {"secret": 1, "b": 1}}, "$.tips is invalid.", "secret"),
            (List[Payment], [{**PAYMENT, "refunds": [{}]}], "$[0].refunds[0].paidAt is missing.", "$[0].refunds[0].method is missing"),
            (Parcel, {"size": {"width": 0}, "card": {}}, "$.size.width is invalid.", "greater than 0"),
            (Document, {"pages": [{"$file": "0" * 64, "size": 1}]}, "$.pages[0] is invalid.", "StoredFile"),
            (Label, {"color": "red"}, "$.text is missing.", ""),
        ):
            with self.subTest(summary), self.assertRaises(TaskError) as caught:
                work(identity(hint), value)
            self.assertEqual(summary, caught.exception.summary)
            self.assertIn(detail, str(caught.exception).split("Send input")[0])
        self.assertEqual({"text": "a"}, work(identity(Label), {"text": "a"}))

    def test_fields_describe_and_constrain_parameters(self) -> None:
        def search(query: Annotated[str, Field(min_length=2)], page: int = Field(description="The page."), limit: int = Field(10, le=50)):
            return query, page, limit

        schema = schema_of(search)
        self.assertEqual((["query", "page"], "The page."), (schema["required"], schema["properties"]["page"]["description"]))
        self.assertEqual(("ab", 1, 10), call(search, {"query": "ab", "page": 1}))
        self.assertRaisesRegex(TaskError, r"\$\.limit is invalid", call, search, {"query": "ab", "page": 1, "limit": 51})

    async def test_models_with_the_same_name_keep_their_schemas(self) -> None:
        First, Second = (create_model("Outer", inner=(create_model("Inner", value=(kind, ...)), ...)) for kind in (int, str))

        def join(first: First, second: Second) -> str:
            """Joins two values."""
            return f"{first.inner.value}{second.inner.value}"

        tool = await self.client.tool.offer(join)
        self.assertEqual("1a", (await self.client.tool.call(tool, {"first": {"inner": {"value": 1}}, "second": {"inner": {"value": "a"}}})).content)


class LostValues(unittest.TestCase):
    def test_field_that_would_not_arrive_intact_logs_one_warning(self) -> None:
        class Line(BaseModel):
            rate: int = Field(0, serialization_alias="vatRate")

        class Invoice(BaseModel):
            number: str = Field("none", validation_alias="InvoiceNo")
            code: str = Field("", validation_alias=pydantic.AliasChoices("Code", "code"))
            lines: List[Line]
            iban: pydantic.SecretStr

        invoice = Invoice(InvoiceNo="7", lines=[Line(rate=19)], iban="DE89")
        with self.assertLogs("hap_sdk") as logs:
            for value in (invoice, invoice, Payment(paid_at=datetime(2027, 3, 1), method=Cash(kind="cash"))):
                to_data(value)
        subjects = [record.getMessage().split(" is sent as")[0] for record in logs.records]
        self.assertEqual(["Invoice.number", "Line.rate", "A secret of Invoice"], subjects)
