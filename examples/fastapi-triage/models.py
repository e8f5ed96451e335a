"""The types that the service and its callers share."""

from typing import Literal

from pydantic import BaseModel, Field

Queue = Literal["billing", "shipping", "repairs"]


class Report(BaseModel):
    customer: str
    text: str = Field(min_length=1)


class Verdict(BaseModel):
    queue: Queue


class Reply(BaseModel):
    queue: Queue
    text: str
