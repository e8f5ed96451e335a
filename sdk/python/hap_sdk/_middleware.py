"""The methods that the middleware of every framework has."""

from __future__ import annotations

import asyncio
import re
from typing import Any, Dict, Literal, Mapping, Optional, Union, cast

from . import api
from ._meter import Meter
from ._runs import RunInfo, RunTracker
from ._sync.client import SyncHAPClient

# The options and headers that name a conversation, a response or a user, or that belong to the agent's task. Each name is in lower case, without punctuation.
_RUN_SPECIFIC_OPTION = re.compile(
    "conversation|^previous|(user|session|thread|response|request|trace)id$|^(end)?user$|safetyidentifier|cachekey|idempotency|^metadata$|^container$"
    "|cachedcontent|instructions|mcpservers|tool|prediction|contextmanagement|responseformat|^hyperspace$"
)


class Middleware:
    """One instance serves any number of concurrent runs. Warnings go to the logger "hap_sdk"."""

    def __init__(
        self,
        *,
        client: Optional[SyncHAPClient] = None,
        task_type: str = "general",
        budget: Optional[api.Amount] = None,
        max_tokens: Optional[int] = None,
        price: Optional[Mapping[str, api.Amount]] = None,
        session_id: Optional[str] = None,
        reflect: bool = True,
        max_wait: float = 0.8,
    ) -> None:
        """Create the middleware. Its limits apply to all of its runs together. By default, there are none.

        client: The client of the peer. Default: a new client of the local peer.
        task_type: The kind of task that the agent does, such as "support". Feedback needs it. By default, the agent receives only the
            lessons about its tools.
        budget: The maximum cost of model calls and paid tools, in USDC.
        max_tokens: The maximum number of input and output tokens.
        price: The model's prices in USDC per million tokens, such as {"input": 3, "output": 15}.
        session_id: A session whose limits apply instead of budget and max_tokens. Several processes can share it.
        reflect: Whether the agent's model derives lessons from its runs, in the background.
        max_wait: The maximum time that a model call waits for the peer, in seconds.
        """
        if not isinstance(cast(object, client), (SyncHAPClient, type(None))):
            raise TypeError("client must be a SyncHAPClient, also for an asynchronous agent. The middleware calls it from its own threads.")
        self._runs = RunTracker(client or SyncHAPClient(), Meter(budget, max_tokens, price, session_id), task_type, reflect, max_wait)

    def get_run(self, result: Any) -> RunInfo:
        """Return the ID and the lessons of the run that produced an agent's result."""
        if info := self._read_run(result):
            return info
        raise ValueError("The value names no run. Pass the result of an agent that has the middleware, or its run ID.")

    def feedback(
        self,
        run: Any,
        *,
        reward: Union[bool, float],
        correction: Optional[str] = None,
        by: Literal["user", "reviewer"] = "user",
        rater: Optional[str] = None,
    ) -> api.FeedbackReceipt:
        """Rate a run, also from another process or at another peer of the circle. Raises HAPError if the feedback was not stored.

        run: The agent's result, or the run_id from get_run.
        reward: Whether the run was right, or a number from 0 (failed) to 1 (succeeded).
        correction: A description of the right outcome.
        by: Pass "reviewer" only for your own staff or checks. Lessons that rest on end users' feedback wait for a person.
        rater: The rater's ID. A rater's later feedback on a run replaces their earlier one.
        """
        run_id = run if isinstance(run, str) else self.get_run(run).run_id
        return self._runs.feedback(run_id, reward, {"correction": correction, "by": by, "rater": rater})

    async def afeedback(
        self,
        run: Any,
        *,
        reward: Union[bool, float],
        correction: Optional[str] = None,
        by: Literal["user", "reviewer"] = "user",
        rater: Optional[str] = None,
    ) -> api.FeedbackReceipt:
        """Rate a run without blocking the event loop. See feedback."""
        return await asyncio.to_thread(self.feedback, run, reward=reward, correction=correction, by=by, rater=rater)

    def flush(self) -> None:
        """Wait until the ended runs are recorded, and the model has answered the peer's reflection prompts."""
        self._runs.flush()

    async def aflush(self) -> None:
        """Flush without blocking the event loop."""
        await asyncio.to_thread(self._runs.flush)

    def close(self) -> None:
        """Record unfinished runs, and flush. A program that ends normally does not need to call this method."""
        self._runs.end_suspended()
        self.flush()

    def _read_run(self, result: Any) -> Optional[RunInfo]:
        raise NotImplementedError


def for_reflection(options: Mapping[str, Any]) -> Dict[str, Any]:
    """Copy an agent's options or headers for a reflection. Unknown options are kept, because they can restrict the provider's use of the data."""
    return {
        name: for_reflection(cast("Mapping[str, Any]", value)) if isinstance(value, dict) else value
        for name, value in options.items()
        if not _RUN_SPECIFIC_OPTION.search(re.sub("[^a-z]", "", str(name).lower()))
    }
