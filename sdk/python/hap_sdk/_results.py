"""Base classes that read the data of API records as typed values."""

from __future__ import annotations

from typing import Any, Optional, Type, TypeVar, overload

from ._conversion import read_as
from .errors import AnswerMismatch, HAPError, Mismatch, read_tool_error
from .records import Record

T = TypeVar("T")


class TaskOutput(Record):
    @overload
    def get_output(self, kind: Type[T], step_id: Optional[str] = None) -> T: ...
    @overload
    def get_output(self, kind: object, step_id: Optional[str] = None) -> Any: ...
    def get_output(self, kind: Any, step_id: Optional[str] = None) -> Any:
        """Return the output of the task, or of one step of its plan, as a type.

        Raises HAPError with the code TOOL_FAILED if the task or step has not completed, and ValueError if the output does not match.
        """
        source: Any = self if step_id is None else next((step for step in self["steps"] if step["id"] == step_id), None)
        if source is None:
            raise ValueError(f"The task {self['taskId']} has no step '{step_id}'. Pass the ID of one of its steps.")
        if source["status"] != "completed":
            subject = f"task {self['taskId']}" if step_id is None else f"step '{step_id}'"
            raise HAPError("TOOL_FAILED", f"The {subject} has the status '{source['status']}'. {source.get('error') or ''}".rstrip())
        return read_as(kind, source.get("output"))


class ToolOutput(Record):
    @overload
    def get_output(self, kind: Type[T]) -> T: ...
    @overload
    def get_output(self, kind: object) -> Any: ...
    def get_output(self, kind: Any) -> Any:
        """Return the tool's output as a type. Raises HAPError with the code TOOL_FAILED if the tool failed, and ValueError if the output does not match."""
        if not self["ok"]:
            raise HAPError("TOOL_FAILED", read_tool_error(self), data=self)
        is_text = self.get("structured") is None and not self.get("isNull")
        return read_as(kind, self["content"] if is_text else self.get("structured"))


class QuestionData(Record):
    @overload
    def get_data(self, kind: Type[T]) -> T: ...
    @overload
    def get_data(self, kind: object) -> Any: ...
    def get_data(self, kind: Any) -> Any:
        """Return the data that came with the question, or the input to approve, as a type. Raises ValueError if it does not match."""
        return read_as(kind, self.get("data"))


class Answer(QuestionData):
    @overload
    def get_answer(self, kind: Type[T]) -> T: ...
    @overload
    def get_answer(self, kind: object) -> Any: ...
    def get_answer(self, kind: Any) -> Any:
        """Return the answer as a type. Raises TaskError if it does not match. Unless the handler catches that, the question is asked again."""
        try:
            return read_as(kind, self.get("answer"))
        except Mismatch as mismatch:
            raise AnswerMismatch(mismatch, self) from None
