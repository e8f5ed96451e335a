"""The methods that the middleware of every framework has."""

from __future__ import annotations

import asyncio
import re
from typing import Any, Dict, List, Literal, Mapping, Optional, Union, cast

from . import api
from ._meter import Meter
from ._rpc import to_recordable
from ._runs import RunInfo, RunTracker
from ._sync.client import SyncHAPClient

# The request options that a reflection copies: retention, routing, credentials and the model's setup. Each is in lower case, without punctuation.
_KNOWN_OPTIONS = """
    store zerodataretention zdr disallowprompttraining hipaacompliant datacollection nolog promptcacheretention inferencegeo
    only order provider servicetier apikey apiversion apibase baseurl customllmprovider byok extraquery safetysettings guardrailconfig
    reasoning reasoningeffort reasoningconfig effort think thinking thinkingconfig enablethinking chattemplatekwargs numctx keepalive
""".split()
# LiteLLM takes a cloud's credentials and region as request options.
_CLOUD_PREFIXES = ("aws", "azure", "vertex")
_OPTION_GROUPS = ("extrabody", "extraargs", "modelkwargs", "options", "provideroptions", "gateway")
# A limit of output tokens among a provider's own options overrides the framework's.
_OUTPUT_LIMIT = re.compile("max(output|completion|new)?tokens|numpredict")
_CHOICE_COUNTS = ("n", "candidatecount", "bestof")
# Any header can be a credential, so a reflection drops only those that belong to a run.
_RUN_SPECIFIC_HEADER = re.compile("conversation|previous|continuation|thread|(user|session|resource|response|request|trace)id$|^(end)?user$|idempotency")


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
        budget: The maximum cost of the agent's own model, the models passed to wrap(), and paid tools, in USDC. Other models are not counted.
        max_tokens: The maximum number of input and output tokens.
        price: The model's prices in USDC per million tokens, such as {"input": 3, "output": 15}.
        session_id: A session whose limits apply instead of budget and max_tokens. Several processes can share it.
        reflect: Whether the agent's model derives lessons from its runs, in the background.
        max_wait: The maximum time that a model call waits for the peer, in seconds.
        """
        if not isinstance(cast(object, client), (SyncHAPClient, type(None))):
            raise TypeError("client must be a SyncHAPClient, also for an asynchronous agent. The middleware calls it from its own threads.")
        self._task_type = task_type
        self._runs = RunTracker(client or SyncHAPClient(), Meter(budget, max_tokens, price, session_id), task_type, reflect, max_wait)

    def get_run(self, result: Any) -> RunInfo:
        """Return the ID and the lessons of a result's run. After a handoff, that is the run of this middleware's task type."""
        runs = self._read_runs(result)
        own = [run for run in runs if run.task_type == self._task_type]
        if own or (runs and self._task_type == "general"):
            return (own or runs)[-1]
        if runs:
            raise ValueError(f"The result has no run of the task type '{self._task_type}'. Use the middleware of '{runs[-1].task_type}'.")
        raise ValueError("The value names no run. Pass the result of an agent that has the middleware, or its run ID.")

    def feedback(
        self,
        run: Any,
        *,
        reward: Union[bool, float],
        correction: Any = None,
        by: Literal["user", "reviewer"] = "user",
        rater: Optional[str] = None,
    ) -> api.FeedbackReceipt:
        """Rate a run, also from another process or at another peer of the circle. Raises HAPError unless the feedback was stored, or queued in an outage.

        run: The agent's result, or the run_id from get_run.
        reward: Whether the run was right, or a number from 0 (failed) to 1 (succeeded).
        correction: A remark, or the right answer itself, such as an edited draft or a JSON value.
        by: Pass "reviewer" only for your own staff or checks. Lessons that rest on end users' feedback wait for a person.
        rater: The rater's ID. A rater's later feedback on a run replaces their earlier one.
        """
        run_id = run if isinstance(run, str) else self.get_run(run).run_id
        return self._runs.feedback(run_id, reward, {"correction": to_recordable(correction), "by": by, "rater": rater})

    async def afeedback(
        self,
        run: Any,
        *,
        reward: Union[bool, float],
        correction: Any = None,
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
        self._runs.stop_polling()
        self.flush()
        self._runs.peer.outbox.discard()

    def _read_runs(self, result: Any) -> List[RunInfo]:
        raise NotImplementedError


def for_reflection(options: Mapping[str, Any]) -> Dict[str, Any]:
    """Return the request options that a reflection copies. An unknown option could continue the agent's conversation."""
    copied: Dict[str, Any] = {}
    for name, value in options.items():
        key = _simplify(name)
        if value and key.endswith("headers"):
            copied[name] = {header: text for header, text in value.items() if not _RUN_SPECIFIC_HEADER.search(_simplify(header))}
        elif value and key in _OPTION_GROUPS:
            copied[name] = for_reflection(value)
        elif key in _KNOWN_OPTIONS or key.startswith(_CLOUD_PREFIXES):
            copied[name] = value
    return copied


def read_limit(options: Mapping[str, Any]) -> int:
    """Return the highest limit of output tokens in a request's options, or 0 if they have none."""
    nested = [read_limit(value) for name, value in options.items() if _is_group(name, value)]
    return max([0, *nested, *(value for name, value in options.items() if _is_limit(name, value))])


def read_choices(options: Mapping[str, Any]) -> int:
    """Return the number of answers that a request's options ask for."""
    nested = [read_choices(value) for name, value in options.items() if _is_group(name, value)]
    return max([1, *nested, *(value for name, value in options.items() if isinstance(value, int) and _simplify(name) in _CHOICE_COUNTS)])


def lower_limits(options: Mapping[str, Any], limit: int) -> Dict[str, Any]:
    """Return request options in which no limit of output tokens exceeds the given one."""
    groups = {name: lower_limits(value, limit) for name, value in options.items() if _is_group(name, value)}
    return {**options, **groups, **{name: limit for name, value in options.items() if _is_limit(name, value) and not 0 < value < limit}}


def _is_group(name: str, value: object) -> bool:
    return isinstance(value, dict) and _simplify(name) in _OPTION_GROUPS


def _is_limit(name: str, value: object) -> bool:
    return isinstance(value, int) and bool(_OUTPUT_LIMIT.fullmatch(_simplify(name)))


def _simplify(name: str) -> str:
    return re.sub("[^a-z]", "", name.lower())
