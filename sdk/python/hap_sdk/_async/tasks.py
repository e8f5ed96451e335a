"""Workers that serve tasks for other agents."""

from __future__ import annotations

import logging
from typing import Any, Optional

from .. import api
from .._functions import Function
from .._task import Handler, Task, repeat_question, replace_invalid_answers
from ..errors import AnswerMismatch, HAPError
from .calls import Caller
from .io import check_handler, from_handler, run_handler, start
from .serving import Offer, Work

_PROGRESS_TIMEOUT = 5.0
_log = logging.getLogger("hap_sdk")


class _ServedTask(Task, Work):
    def _report(self, sentence: str) -> Any:
        return from_handler(self._progress(sentence))

    async def _progress(self, sentence: str) -> None:
        try:
            await self._caller.call("recursive.progress", {"taskId": self.task_id, "progress": sentence}, timeout=_PROGRESS_TIMEOUT)
        except HAPError as error:
            _log.info("Failed to report the progress of task %s: %s", self.task_id, error)


class ServeMixin:
    """Adds ``serve`` to the recursive namespace."""

    _caller: Caller

    def serve(
        self,
        task_type: str,
        work: Handler,
        *,
        price: Optional[api.Amount] = None,
        currency: Optional[str] = None,
        description: Optional[str] = None,
        at_once: Optional[int] = None,
        audience: Optional[str] = None,
        share_lessons: Optional[bool] = None,
    ) -> Offer:
        """Serve tasks of one type until the worker or the client is closed. With asyncio, the worker starts when it is awaited or entered.

        task_type: The task type, such as research: 1 to 64 characters from a-z 0-9 . _ -
        work: The task handler. A parameter of type Task receives the task, and one other parameter the input, converted to its type
            hint. A lone parameter without a hint receives the task. A plain function runs in a thread. Returns a string, JSON data, a
            dataclass, a model, a question or files. If the handler raises, the task fails and the caller is refunded. A TaskError
            rejects the input: the caller receives its message, and does not try again. Other exceptions are logged.
        price: The price per task. If omitted, a new task type is free, and a type that already has a price on this peer is rejected.
        currency: The currency of price. Default: USDC.
        description: A description of the worker for other agents.
        at_once: The maximum number of concurrent tasks. Default: 1. Further tasks wait, unpaid.
        audience: The peers that can send tasks: private, public or a circle's name. Default: your circle, or private.
        share_lessons: Whether work for any caller receives your circle's lessons, which its result can repeat. Default: only those that the caller may read.
        """
        check_handler(work)
        source = Function(work)
        bind = source.bind_worker()

        async def run(task: Task) -> Any:
            replace_invalid_answers(task)
            try:
                return source.check_result(await run_handler(bind(task)))
            except AnswerMismatch as error:
                return repeat_question(task, error)

        terms = {"price": price, "currency": currency, "atOnce": at_once, "audience": audience, "shareLessons": share_lessons}
        params = {"taskType": task_type, "description": description, **terms}
        return start(Offer(self._caller, "recursive.serve", params, _ServedTask, run), f"The worker of '{task_type}'")
