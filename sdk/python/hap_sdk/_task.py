"""The types that workers and plans use with both clients."""

from __future__ import annotations

from typing import Any, Awaitable, Callable, Dict, List, Protocol, Sequence, Union

from . import api
from ._arguments import to_wire
from .errors import AnswerMismatch
from .records import Record

_INVALID_ANSWER = "\n\nThe last answer was invalid: "


class Question(Dict[str, Any]):
    """A question from ``Task.ask``, which a handler returns instead of a result."""


class Task(api.AssignedTask):
    """A task assigned to this worker. Tool calls and subtasks that use its ``session_id`` are paid from the task's earnings."""

    is_cancelled: bool
    """Whether the task was cancelled, or has outlasted the closing of its worker."""

    def progress(self, sentence: str) -> Awaitable[None]:
        """Send a progress update to the caller. In a plain function, this call blocks. Never fails: an update that cannot be delivered is dropped."""
        return self._report(sentence)

    def ask(self, question: str, data: Any = None) -> Question:
        """Create a question for the handler to return. The handler then receives the task again, with the question and its answer in ``answers``."""
        return Question({"state": "input-required", "taskId": self.task_id, "question": question, **({} if data is None else {"data": data})})

    def _report(self, sentence: str) -> Any:
        raise TypeError("Only a task that a worker received can report progress.")


def repeat_question(task: Task, error: AnswerMismatch) -> Question:
    """Ask a question again, with the reason. Rejecting the task instead would lose its other answers, and a resumption would repeat the invalid one."""
    return task.ask(f"{error.answered['question']}{_INVALID_ANSWER}{error.mismatch}", error.answered.get("data"))


def replace_invalid_answers(task: Task) -> None:
    """Put the answer to each repeated question in the place of the invalid one, so that the handler sees one answer for each of its questions."""
    answers: List[Any] = []
    for answered in task.get("answers") or ():
        question, is_repeated, _ = answered["question"].partition(_INVALID_ANSWER)
        places = [index for index, earlier in enumerate(answers) if is_repeated and earlier["question"] == question]
        if places:
            answered["question"] = question
            answers[places[-1]] = answered
        else:
            answers.append(answered)
    if answers:
        task["answers"] = answers


class Plan(Record):
    """A plan whose steps are written in snake_case. Unlike a plain dict, it can also be part of a worker's result."""

    def __init__(self, steps: Sequence[Union[api.TaskStepInput, Record]]) -> None:
        super().__init__(to_wire({"steps": list(steps)}, "TaskPlanInput"))


class _HandlerWithNamedTask(Protocol):
    def __call__(self, input: Any, /, *, task: Task) -> object: ...


Handler = Union[Callable[[], object], Callable[[Any], object], Callable[[Any, Task], object], Callable[[Task, Any], object], _HandlerWithNamedTask]
"""A worker's function, which takes the input, the task, both or neither."""
