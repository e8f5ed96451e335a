"""LangChain middleware. It requires the optional dependency: pip install "hap-sdk[langchain]"."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import Any, Awaitable, Callable, Iterator, Mapping, Sequence

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, BaseMessage, HumanMessage, SystemMessage, ToolMessage
from langchain_core.messages.utils import count_tokens_approximately
from langchain_core.tools import BaseTool, StructuredTool, ToolException
from langgraph.errors import GraphBubbleUp
from langgraph.prebuilt.tool_node import ToolCallRequest

from . import api
from ._meter import Meter
from ._rpc import to_recordable
from ._runs import Run, RunTracker, ToolCall, Turn
from ._sync.client import SyncHAPClient
from .errors import HAPError

__all__ = ["HyperspaceMiddleware"]

_RUN_ID = "hyperspace_run_id"
# LangChain has no common name for a model's limit of output tokens.
_OUTPUT_LIMITS = ("max_tokens", "max_output_tokens", "max_completion_tokens", "num_predict")


class HyperspaceMiddleware(AgentMiddleware):
    """Records an agent's runs, adds the lessons about its tools to its instructions, and enforces a budget.

    One instance serves any number of concurrent runs, synchronous or asynchronous. The only error that it adds to a model call is a
    HAPError with the code BUDGET_EXCEEDED. Warnings go to the logger "hap_sdk".
    """

    def __init__(
        self,
        *,
        client: SyncHAPClient | None = None,
        task_type: str = "general",
        budget: api.Amount | None = None,
        max_tokens: int | None = None,
        price: Mapping[str, api.Amount] | None = None,
        session_id: str | None = None,
        reflect: bool = True,
        max_wait: float = 0.8,
    ) -> None:
        """Create the middleware. Its limits apply to all of its runs together. By default, there are none.

        client: The client of the peer. Default: a new client of the local peer.
        task_type: The kind of task that the agent does, such as "support". By default, the agent receives only the lessons about its tools.
        budget: The maximum cost of model calls and paid tools, in USDC.
        max_tokens: The maximum number of input and output tokens.
        price: The model's prices in USDC per million tokens, such as {"input": 3, "output": 15}.
        session_id: A session whose limits apply instead of budget and max_tokens. Several processes can share it.
        reflect: Whether the agent's model derives lessons from its runs, in the background.
        max_wait: The maximum time that a model call waits for the peer, in seconds.
        """
        if client is not None and not isinstance(client, SyncHAPClient):
            raise TypeError("client must be a SyncHAPClient, also for an asynchronous agent. The middleware calls it from its own threads.")
        self._meter = Meter(budget, max_tokens, price, session_id)
        self._runs = RunTracker(client or SyncHAPClient(), self._meter, task_type, reflect, max_wait)

    def get_tools(self, *include: str) -> list[BaseTool]:
        """Return the circle's tools. Paid tools are included only with a budget.

        include: The IDs (PEER/NAME) of further tools, such as a stranger's.
        """
        return [self._to_native(tool) for tool in self._runs.list_tools(include)]

    def reward(self, run: str | Mapping[str, Any], reward: float) -> None:
        """Rate one of the last 1,000 runs, from 0 (failed) to 1 (succeeded).

        run: The agent's result, or the "hyperspace_run_id" in the response_metadata of its answer.
        """
        if not isinstance(run, str):
            run = next((message.response_metadata.get(_RUN_ID, "") for message in reversed(run["messages"]) if isinstance(message, AIMessage)), "")
        self._runs.reward(run, reward)

    def flush(self) -> None:
        """Wait until the ended runs are recorded and reflected on."""
        self._runs.flush()

    def close(self) -> None:
        """Record unfinished runs as aborted, and flush. A program that ends normally does not need to call this method."""
        self._runs.close()

    def wrap_model_call(self, request: ModelRequest, handler: Callable[[ModelRequest], ModelResponse]) -> ModelResponse:
        run = self._begin(request)
        request = _with_instructions(request, run.instructions)
        input_tokens = self._estimate_input(request)
        with self._ending_on_error(run), self._meter.reserve(self._meter.estimate(input_tokens, _read_limit(request))):
            limit = self._meter.limit_output(input_tokens, _read_limit(request))
            response = handler(_with_limit(request, limit))
            self._finish(run, response, input_tokens, limit)
        return response

    async def awrap_model_call(self, request: ModelRequest, handler: Callable[[ModelRequest], Awaitable[ModelResponse]]) -> ModelResponse:
        run = await asyncio.to_thread(self._begin, request)
        request = _with_instructions(request, run.instructions)
        input_tokens = self._estimate_input(request)
        with self._ending_on_error(run):
            async with self._meter.areserve(self._meter.estimate(input_tokens, _read_limit(request))):
                limit = self._meter.limit_output(input_tokens, _read_limit(request))
                try:
                    response = await handler(_with_limit(request, limit))
                except asyncio.CancelledError:
                    # A provider charges for the prompt of a canceled call.
                    self._meter.add(input_tokens, 0)
                    raise
                self._finish(run, response, input_tokens, limit)
        return response

    def wrap_tool_call(self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Any]) -> Any:
        with self._recording_error(request):
            return handler(request)

    async def awrap_tool_call(self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Awaitable[Any]]) -> Any:
        with self._recording_error(request):
            return await handler(request)

    @contextmanager
    def _ending_on_error(self, run: Run) -> Iterator[None]:
        try:
            yield
        except BaseException:
            self._runs.end(run)
            raise

    @contextmanager
    def _recording_error(self, request: ToolCallRequest) -> Iterator[None]:
        try:
            yield
        except GraphBubbleUp:
            raise  # An interrupt is not a failure.
        except Exception as error:
            call = request.tool_call
            self._runs.add_failure(_read_task(request.state["messages"]), ToolCall(call["id"], call["name"], call["args"], str(error), ok=False))
            raise

    def _begin(self, request: ModelRequest) -> Run:
        model = request.model
        turn = Turn(
            model=str(getattr(model, "model_name", None) or getattr(model, "model", None) or type(model).__name__),
            task=_read_task(request.messages),
            tools=[tool.name for tool in request.tools if isinstance(tool, BaseTool)],
            calls=_read_calls(request.messages),
            complete=lambda prompt, max_tokens: self._complete(model, prompt, max_tokens),
        )
        return self._runs.begin(turn)

    def _estimate_input(self, request: ModelRequest) -> int:
        if not self._meter.usage:
            return 0
        tools = [(tool.name, tool.description, tool.args) if isinstance(tool, BaseTool) else tool for tool in request.tools]
        return count_tokens_approximately([request.system_message or "", *request.messages, str(tools)])

    def _finish(self, run: Run, response: ModelResponse, input_tokens: int, limit: int | None) -> None:
        answer = next((message for message in response.result if isinstance(message, AIMessage)), AIMessage(""))
        answer.response_metadata[_RUN_ID] = run.id
        self._count(input_tokens, answer)
        if limit and answer.usage_metadata and answer.usage_metadata["output_tokens"] >= limit:
            self._runs.warn("An answer reached the budget's limit of output tokens. Set the model's own limit, or a larger budget.")
        if answer.tool_calls and response.structured_response is None:
            self._runs.suspend(run, [call["id"] for call in answer.tool_calls])
        else:
            self._runs.end(run, str(answer.text))

    def _complete(self, model: BaseChatModel, prompt: str, max_tokens: int) -> tuple[str, int]:
        input_tokens = count_tokens_approximately([prompt])
        # The agent's own calls must not have to wait for a reflection.
        if not self._meter.can_afford(2 * input_tokens, 2 * max_tokens):
            raise HAPError("BUDGET_EXCEEDED", "The rest of the budget is too small for a reflection. Set a larger budget.")
        with self._meter.reserve(self._meter.estimate(input_tokens, max_tokens)):
            answer = _limit_model(model, max_tokens).invoke(prompt)
            return str(answer.text), self._count(input_tokens, answer)

    def _count(self, estimated_input: int, answer: AIMessage) -> int:
        usage = answer.usage_metadata or {}
        if not usage.get("input_tokens") and self._meter.usage:
            self._runs.warn("The model reports no usage, so its tokens are estimated. Set the model's stream_usage option.")
        input_tokens = usage.get("input_tokens") or estimated_input
        output_tokens = usage.get("output_tokens") or count_tokens_approximately([answer])
        self._meter.add(input_tokens, output_tokens)
        return input_tokens + output_tokens

    def _to_native(self, tool: api.Tool) -> BaseTool:
        def call(**params: Any) -> str:
            try:
                return self._runs.call_tool(tool, params)
            except HAPError as error:
                raise ToolException(error.advice) from error

        schema = {"properties": {}, **to_recordable(tool.input_schema)}
        return StructuredTool(name=tool.name, description=tool.description, args_schema=schema, func=call, handle_tool_error=True)


def _read_task(messages: Sequence[BaseMessage]) -> str:
    return "\n".join(message.text for message in messages if isinstance(message, HumanMessage))


def _read_calls(messages: Sequence[BaseMessage]) -> list[ToolCall]:
    requested: dict[str, Any] = {}
    calls: list[ToolCall] = []
    for message in messages:
        if isinstance(message, HumanMessage):
            calls.clear()
        elif isinstance(message, AIMessage):
            requested.update({call["id"]: call for call in message.tool_calls})
        elif isinstance(message, ToolMessage) and (call := requested.get(message.tool_call_id)):
            calls.append(ToolCall(call["id"], call["name"], call["args"], message.content, ok=message.status != "error"))
    return calls


def _read_limit(request: ModelRequest) -> int | None:
    limits = [request.model_settings.get(name) for name in _OUTPUT_LIMITS] + [getattr(request.model, name, None) for name in _OUTPUT_LIMITS]
    return next((limit for limit in limits if isinstance(limit, int) and limit > 0), None)


def _limit_model(model: BaseChatModel, limit: int) -> BaseChatModel:
    update = {name: limit for name in _OUTPUT_LIMITS if name in getattr(type(model), "model_fields", ())}
    return model.model_copy(update=update) if update else model


def _with_limit(request: ModelRequest, limit: int | None) -> ModelRequest:
    if limit is None:
        return request
    settings = {name: limit if name in _OUTPUT_LIMITS else value for name, value in request.model_settings.items()}
    return request.override(model=_limit_model(request.model, limit), model_settings=settings)


def _with_instructions(request: ModelRequest, instructions: str | None) -> ModelRequest:
    if not instructions:
        return request
    system = request.system_message
    if system is None:
        return request.override(system_message=SystemMessage(instructions))
    content = f"{system.content}\n\n{instructions}" if isinstance(system.content, str) else [*system.content, {"type": "text", "text": instructions}]
    return request.override(system_message=system.model_copy(update={"content": content}))
