"""Workers that serve tasks for other agents."""

from __future__ import annotations

import logging
from typing import Any, Awaitable, Callable, Dict, Optional

from .. import api
from .._arguments import check_task_handler
from ..errors import HAPError
from .calls import Caller
from .io import check_handler, from_handler, run_handler, start
from .serving import Offer, Work

_PROGRESS_TIMEOUT = 5.0
_log = logging.getLogger("hap_sdk")


class Task(api.AssignedTask, Work):
    """A task assigned to this worker. Tool calls and subtasks that use its ``session_id`` are paid from the task's earnings."""

    def progress(self, sentence: str) -> Awaitable[None]:
        """Send a progress update to the caller. In a plain function, this call blocks. Never fails: an update that cannot be delivered is dropped."""
        return from_handler(self._progress(sentence))

    def ask(self, question: str, data: Any = None) -> Dict[str, Any]:
        """Create a question for the handler to return. The handler then receives the task again, with the question and its answer in ``answers``."""
        return {"state": "input-required", "taskId": self.task_id, "question": question, **({} if data is None else {"data": data})}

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
        work: Callable[[Task], Any],
        *,
        price: Optional[api.Amount] = None,
        currency: Optional[str] = None,
        description: Optional[str] = None,
        at_once: Optional[int] = None,
        audience: Optional[str] = None,
    ) -> Offer:
        """Serve tasks of one type until the worker or the client is closed. With asyncio, the worker starts when it is awaited or entered.

        task_type: The task type, such as research: 1 to 64 characters from a-z 0-9 . _ -
        work: The task handler. A plain function runs in a thread. Returns a string, JSON data, a question or files. If the handler
            raises, the task fails and the caller is refunded. A TaskError rejects the input: the caller receives its message, and
            does not try again. Other
            exceptions are logged.
        price: The price per task. If omitted, a new task type is free, and a type that already has a price on this peer is rejected.
        currency: The currency of price. Default: USDC.
        description: A description of the worker for other agents.
        at_once: The maximum number of concurrent tasks. Default: 1. Further tasks wait, unpaid.
        audience: The peers that can send tasks: private, public or a circle's name. Default: your circle, or private.
        """
        check_handler(work)
        check_task_handler(work)
        params = {"taskType": task_type, "price": price, "currency": currency, "description": description, "atOnce": at_once, "audience": audience}
        return start(Offer(self._caller, "recursive.serve", params, Task, lambda task: run_handler(work, task)))
