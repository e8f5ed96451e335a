"""LangChain middleware. It requires the optional dependency: pip install "hap-sdk[langchain]"."""

from __future__ import annotations

import weakref
from base64 import b64encode
from contextlib import ExitStack, contextmanager
from contextvars import Context, ContextVar
from dataclasses import asdict, replace
from typing import Any, Awaitable, Callable, Iterator, NamedTuple

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse
from langchain.agents.structured_output import StructuredOutputError
from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, HumanMessage, SystemMessage, ToolMessage
from langchain_core.messages.utils import count_tokens_approximately
from langchain_core.runnables import RunnableBinding, RunnableWithFallbacks
from langchain_core.tools import BaseTool, StructuredTool, ToolException
from langchain_core.tracers.context import register_configure_hook
from langgraph.config import get_config
from langgraph.errors import GraphBubbleUp
from langgraph.prebuilt.tool_node import ToolCallRequest

from . import api
from ._calls import ToolCall, read_hosted_calls, read_hosted_tools
from ._conversations import Message, Transcript, describe_content
from ._meter import MAX_MODEL_OUTPUT, SAFE_MAX_OUTPUT
from ._middleware import Middleware, for_reflection, lower_limits, read_choices, read_limit
from ._rpc import to_recordable
from ._runs import ModelCall, Reply, RunInfo, RunTracker, Turn, estimate_tokens, read_run_options, with_matches
from .errors import HAPError
from .files import File

__all__ = ["HyperspaceMiddleware", "RunInfo"]

_RUN = "hyperspace"
_BUDGET_BOUNDARY = (
    "The budget covers only the agent's own model calls and paid tools. Pass the models of summaries, subagents and tools through hyperspace.wrap(), "
    "or send all requests through the gateway with a limited token."
)
_ROLES = {"human": "user", "ai": "assistant", "AIMessageChunk": "assistant"}
_EXECUTED = "hyperspace_executed"
_UNFINISHED = Reply("", is_unfinished=True)
# LangChain has no common name for a model's limit of output tokens.
_OUTPUT_LIMITS = ("max_tokens", "max_output_tokens", "max_completion_tokens", "num_predict")
# The fields in which models hold further parts of a request.
_REQUEST_FIELDS = ("model_kwargs", "extra_body")
# The fields of a model that belong to the agent's task.
_RUN_FIELDS = "stop stop_sequences format response_schema response_mime_type cached_content mcp_servers context_management".split()


class HyperspaceMiddleware(Middleware, AgentMiddleware):
    """Records an agent's runs, adds its lessons to its instructions, and enforces a budget.

    A call names its end user and its conversation with {"configurable": {"hyperspace": {"user": ..., "conversation": ...}}}. The default
    conversation is the thread. The only error that the middleware adds to a model call is a HAPError with the code BUDGET_EXCEEDED.

    The budget covers the agent's own model calls, the models passed to wrap(), and paid tools. To limit every call, use the gateway with a limited token.
    """

    _side_calls: _SideCalls | None = None

    def wrap(self, model: BaseChatModel) -> BaseChatModel:
        """Return a copy of another model, such as that of summaries, that the budget covers.

        Its default limit is 4,096 output tokens. That whole limit counts if a call is left unfinished.
        """
        if not isinstance(model, BaseChatModel):
            raise TypeError("Expected a provider's chat model, such as ChatOpenAI().")
        if not self._runs.has_limit:
            return model
        self._side_calls = self._side_calls or _SideCalls(self._runs)
        limit = read_limit(vars(model)) or SAFE_MAX_OUTPUT
        handlers = getattr(model.callbacks, "handlers", model.callbacks) or []
        return _limit_model(model, limit).model_copy(update={"callbacks": [*handlers, self._side_calls.async_start, self._side_calls]})

    def get_tools(self, *include: str) -> list[BaseTool]:
        """Return the circle's tools. Paid tools are included only with a budget.

        include: The IDs (PEER/NAME) of further tools, such as a stranger's.
        """
        return [self._to_native(tool) for tool in self._runs.list_tools(include)]

    def wrap_model_call(self, request: ModelRequest, handler: Callable[[ModelRequest], ModelResponse]) -> ModelResponse:
        call = self._runs.begin_call(_read_turn(request), self._estimate_input(request), _read_limit(request))
        with self._watch(call, request) as check:
            response = self._runs.send(lambda: handler(_prepare(request, call)))
        return self._finish(check, response)

    async def awrap_model_call(self, request: ModelRequest, handler: Callable[[ModelRequest], Awaitable[ModelResponse]]) -> ModelResponse:
        call = await self._runs.abegin_call(_read_turn(request), self._estimate_input(request), _read_limit(request))
        with self._watch(call, request) as check:
            response = await self._runs.asend(lambda: handler(_prepare(request, call)))
        return self._finish(check, response)

    def wrap_tool_call(self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Any]) -> Any:
        with self._observe(request) as call:
            return _set_result(call, handler(request))

    async def awrap_tool_call(self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Awaitable[Any]]) -> Any:
        with self._observe(request) as call:
            return _set_result(call, await handler(request))

    def _read_runs(self, result: Any) -> list[RunInfo]:
        runs: list[RunInfo] = []
        for message in reversed(result.get("messages", []) if hasattr(result, "get") else []):
            # A thread also holds the runs of earlier questions.
            if runs and isinstance(message, HumanMessage):
                break
            if _RUN in message.response_metadata:
                runs.insert(0, RunInfo(**message.response_metadata[_RUN]))
        return runs

    @contextmanager
    def _watch(self, call: ModelCall, request: ModelRequest) -> Iterator[_RequestCheck]:
        if self._runs.has_limit and self._side_calls is None:
            self._runs.warn(_BUDGET_BOUNDARY)
        check = _RequestCheck(self._runs, call, call.reservation.max_output or _read_limit(request) or MAX_MODEL_OUTPUT)
        token = _request_check.set(check)
        try:
            yield check
        except StructuredOutputError as error:
            # An answer that violates its schema was paid for.
            check.finish(replace(_read_reply(error.ai_message), requested=(), has_failed=True))
            raise
        except BaseException as error:
            check.fail(error)
            raise
        finally:
            _request_check.reset(token)

    @contextmanager
    def _observe(self, request: ToolCallRequest) -> Iterator[ToolCall]:
        with self._runs.log.observe(ToolCall(request.tool_call["id"], request.tool_call["name"], request.tool_call["args"])) as call:
            try:
                yield call
                return
            except GraphBubbleUp as error:
                interrupt = error
        raise interrupt  # An interrupt is not a failure.

    def _estimate_input(self, request: ModelRequest) -> int:
        if not self._runs.has_limit:
            return 0
        tools = [(tool.name, tool.description, tool.args) if isinstance(tool, BaseTool) else tool for tool in request.tools]
        return count_tokens_approximately([request.system_message or "", *request.messages, str(tools)])

    def _finish(self, check: _RequestCheck, response: ModelResponse) -> ModelResponse:
        message = next((message for message in response.result if isinstance(message, AIMessage)), AIMessage(""))
        reply = _read_reply(message)
        # A structured answer can be the call of a tool that is never run.
        if response.structured_response is not None:
            reply.text, reply.requested = reply.text or str(reply.requested[0].input), ()
        message.response_metadata[_RUN] = asdict(check.finish(reply))
        return response

    def _to_native(self, tool: api.Tool) -> BaseTool:
        def call(**params: Any) -> str | list[dict[str, Any]]:
            try:
                text, files = self._runs.call_tool(tool, params)
            except HAPError as error:
                raise ToolException(error.advice) from error
            return [{"type": "text", "text": text}, *map(_to_block, files)] if files else text

        schema = {"properties": {}, **to_recordable(tool.input_schema)}
        return StructuredTool(name=tool.name, description=tool.description, args_schema=schema, func=call, handle_tool_error=True)


class _Handler(BaseCallbackHandler):
    run_inline = True
    raise_error = True
    ignore_chain = True


class _SideCalls(_Handler):
    """Reserves and counts the calls of wrapped models."""

    def __init__(self, runs: RunTracker) -> None:
        self._runs = runs
        self._calls: dict[str, Callable[[Reply | None], None] | None] = {}
        self._streaming: set[str] = set()
        # An asynchronous call awaits this handler first, and so blocks no thread. A synchronous call runs it last, and ignores its errors.
        self.async_start = _Handler()
        self.async_start.on_chat_model_start = self._astart

    def on_chat_model_start(self, serialized: Any, messages: Any, *, run_id: Any, **details: Any) -> None:
        if self._claim(run_id):
            with _protect_conversation(**details):
                self._calls[str(run_id)] = self._runs.begin_side_call(*_read_size(serialized, messages, **details))

    async def _astart(self, serialized: Any, messages: Any, *, run_id: Any, **details: Any) -> None:
        if self._claim(run_id):
            with _protect_conversation(**details):
                self._calls[str(run_id)] = await self._runs.abegin_side_call(*_read_size(serialized, messages, **details))

    def on_llm_end(self, response: Any, *, run_id: Any, **_: Any) -> None:
        self._end(str(run_id), _read_result(response))

    def on_llm_new_token(self, token: Any, *, run_id: Any, **_: Any) -> None:
        if str(run_id) in self._calls:
            self._streaming.add(str(run_id))

    def on_llm_error(self, error: BaseException, *, run_id: Any, **_: Any) -> None:
        is_paid = str(run_id) in self._streaming or not isinstance(error, Exception) or "Timeout" in type(error).__name__
        self._end(str(run_id), _UNFINISHED if is_paid else None)

    def _claim(self, run_id: Any) -> bool:
        if str(run_id) in self._calls:
            return False
        self._calls[str(run_id)] = None
        # LangChain reports no end of a canceled call.
        weakref.finalize(run_id, self._end, str(run_id), _UNFINISHED)
        return not _is_reserved()

    def _end(self, run_id: str, reply: Reply | None) -> None:
        self._streaming.discard(run_id)
        if end := self._calls.pop(run_id, None):
            end(reply)


class _RequestCheck(_Handler):
    """Warns if a later middleware replaces the prompt that has the lessons, and reserves the calls that the agent's reservation does not cover."""

    def __init__(self, runs: RunTracker, call: ModelCall, reserved: int) -> None:
        self._runs = runs
        self._call = call
        self.has_limit = runs.has_limit
        self._reserved = reserved
        self._paid: Reply | None = None
        self._streamed_tokens = 0
        self._nested = ExitStack()

    def finish(self, reply: Reply) -> RunInfo:
        # Only the last call is not counted yet, and it need not be the one that gave the answer.
        usage = {name: getattr(self._paid or reply, name) for name in ("input_tokens", "output_tokens", "cache_write", "total_tokens", "is_cached")}
        with self._nested:
            return self._runs.finish(self._call, replace(reply, **usage))

    def fail(self, error: BaseException) -> None:
        with self._nested:
            self._count_paid()
            self._runs.fail(self._call, error, self._streamed_tokens)

    def on_llm_new_token(self, token: Any, *, chunk: Any = None, **_: Any) -> None:
        # A chunk of reasoning or of a tool call has no text, but at least one token.
        self._streamed_tokens += max(1, estimate_tokens(getattr(chunk, "text", token)))
        self._reserved = 0

    def on_llm_end(self, response: Any, **_: Any) -> None:
        self._streamed_tokens = 0
        self._count_paid()
        self._paid = _read_result(response)
        self._reserved = 0

    def on_chat_model_start(self, serialized: Any, messages: Any, **details: Any) -> None:
        texts = [(details.get("invocation_params") or {}).get("instructions") or "", *(message.text for message in messages[0])]
        if not any((self._call.run.instructions or "") in text for text in texts):
            self._runs.warn("A model call lacks the lessons. List HyperspaceMiddleware last, after any middleware that replaces the prompt.")
        self._count_paid()
        if self._streamed_tokens:
            self._runs.count(self._call.input_tokens, Reply("", output_tokens=self._streamed_tokens))
            self._streamed_tokens = 0
        if self._runs.has_limit and (size := _read_size(serialized, messages, **details)).max_output > self._reserved:
            self._nested.callback(self._runs.begin_nested_call(*size), None)

    def _count_paid(self) -> None:
        if self._paid:
            self._runs.count(self._call.input_tokens, self._paid)
        self._paid = None


class _CallSize(NamedTuple):
    input_tokens: int
    max_output: int
    choices: int


def _read_size(serialized: Any, messages: Any, invocation_params: Any = None, metadata: Any = None, **_: Any) -> _CallSize:
    options = invocation_params or {}
    limit = read_limit(options) or (metadata or {}).get("ls_max_tokens") or read_limit(serialized.get("kwargs", {}))
    input_tokens = count_tokens_approximately([*messages[0], str(options.get("tools", ""))])
    return _CallSize(input_tokens, limit if limit > 0 else MAX_MODEL_OUTPUT, read_choices(options))


def _read_result(response: Any) -> Reply | None:
    return next((_read_reply(choice.message) for choice in response.generations[0] if hasattr(choice, "message")), None)


def _is_reserved() -> bool:
    """Return whether an agent's own call is in flight in this context, within that agent's budget."""
    check = _request_check.get()
    return check is not None and check.has_limit


class _SummaryError(Exception):
    """LangChain replaces the conversation with the text of a summary's error. This error has no text, so the step fails and changes nothing."""

    def __str__(self) -> str:
        raise self.args[0] from None


@contextmanager
def _protect_conversation(metadata: Any = None, **_: Any) -> Iterator[None]:
    try:
        yield
    except HAPError as error:
        if (metadata or {}).get("lc_source") == "summarization":
            raise _SummaryError(error) from None
        raise


# LangChain's public way to add a handler within a context. The variable is set only during the agent's own call.
_request_check: ContextVar[_RequestCheck | None] = ContextVar("hyperspace", default=None)
register_configure_hook(_request_check, inheritable=False)


def _to_block(file: File) -> dict[str, Any]:
    block = {"type": "image", "base64": b64encode(file.data or b"").decode(), "mime_type": file.mime_type}
    return block if str(file.mime_type).startswith("image/") else {**block, "type": "file", "extras": {"filename": file.name or "result.pdf"}}


def _set_result(call: ToolCall, result: Any) -> Any:
    # A Command holds the result in its update.
    update = getattr(result, "update", None)
    for message in update.get("messages", []) if isinstance(update, dict) else [result]:
        if isinstance(message, ToolMessage) and message.tool_call_id == call.id:
            call.output, call.status = message.text, "failed" if message.status == "error" else "ok"
            # The mark is stored with the message, because another process can resume the run.
            if message.status == "error":
                message.response_metadata[_EXECUTED] = True
    return result


def _read_turn(request: ModelRequest) -> Turn:
    model = request.model
    configurable = get_config().get("configurable", {})
    system = [str(message.text) for message in (request.system_message, *request.messages) if isinstance(message, SystemMessage)]
    messages = [Message(_ROLES[message.type], describe_content(message.content)) for message in request.messages if message.type in _ROLES]
    transcript = Transcript("\n\n".join(system), messages, **read_run_options(configurable.get("hyperspace", {})))
    transcript.conversation = transcript.conversation or configurable.get("thread_id")
    transcript.previous_response = request.model_settings.get("previous_response_id")
    hosted = {name: None for tool in request.tools if isinstance(tool, dict) for name in read_hosted_tools(tool)}
    return Turn(
        model=str(getattr(model, "model_name", None) or getattr(model, "model", None) or type(model).__name__),
        transcript=transcript,
        # The hook for tool calls sees invalid arguments, so the names suffice.
        tools={tool.name: {"properties": {name: {} for name in tool.args}} for tool in request.tools if isinstance(tool, BaseTool)} | hosted,
        calls=_read_calls(request),
        choices=max(map(read_choices, (vars(getattr(model, "bound", model)), getattr(model, "kwargs", {}), request.model_settings))),
        # A reflection belongs to no step.
        complete=lambda prompt, max_tokens: Context().run(_complete, model, request.model_settings, prompt, max_tokens),
    )


def _read_calls(request: ModelRequest) -> list[ToolCall]:
    offered = {tool.name for tool in request.tools if isinstance(tool, BaseTool)}
    requested: dict[str, Any] = {}
    calls: list[ToolCall] = []
    for message in request.messages:
        if isinstance(message, HumanMessage):
            calls.clear()
        elif isinstance(message, AIMessage):
            requested.update({call["id"]: call for call in message.tool_calls})
        elif isinstance(message, ToolMessage) and (call := requested.get(message.tool_call_id)):
            status = "failed" if message.status == "error" or message.text.startswith("Error: Failed to parse structured output") else "ok"
            # A reviewer's rejection looks like an error, but no tool ran.
            if status == "failed" and call["name"] in offered and _EXECUTED not in message.response_metadata:
                status = "failed" if message.text.startswith("Tool call limit exceeded") else "denied"
            calls.append(ToolCall(call["id"], call["name"], call["args"], str(message.text), status))
    return calls


def _read_reply(message: AIMessage) -> Reply:
    usage = message.usage_metadata or {}
    requested = [ToolCall(call["id"], call["name"], call["args"]) for call in message.tool_calls or message.invalid_tool_calls]
    cache_write = usage.get("input_token_details", {}).get("cache_creation")
    items = [*message.additional_kwargs.get("tool_outputs", []), *(block for block in message.content if isinstance(block, dict))]
    tokens = usage.get("input_tokens"), usage.get("output_tokens"), cache_write, usage.get("total_tokens")
    commentary = [block for block in items if block.get("phase") == "commentary"]
    answer = AIMessage([block for block in message.content if block not in commentary]) if commentary else message
    # An agent stops at arguments that are not JSON.
    has_failed = bool(requested) and not message.tool_calls
    reply = Reply(str(answer.text), requested, *tokens, id=message.response_metadata.get("id"), completed=read_hosted_calls(items), has_failed=has_failed)
    # A cache hit repeats the first call's tokens, and LangChain marks it with this cost.
    return replace(reply, is_cached=usage.get("total_cost") == 0)


def _complete(model: BaseChatModel, settings: dict[str, Any], prompt: str, max_tokens: int) -> Reply:
    fields = {name: for_reflection(value) for name in _REQUEST_FIELDS if (value := getattr(model, name, None))}
    fields |= {name: None for name in _RUN_FIELDS if getattr(model, name, None)}
    fields |= {"n": 1} if getattr(model, "n", None) else {}
    # The tracker counts a reflection itself, even if the model is wrapped.
    if isinstance(handlers := getattr(model, "callbacks", None), list):
        fields["callbacks"] = [handler for handler in handlers if not isinstance(handler, _Handler)]
    options = for_reflection(settings)
    # Anthropic rejects a limit below the thinking budget.
    thinking = options.get("thinking") or getattr(model, "thinking", None) or {}
    return _read_reply(_limit_model(model.model_copy(update=fields), max_tokens + thinking.get("budget_tokens", 0)).invoke(prompt, **options))


def _read_limit(request: ModelRequest) -> int | None:
    fields = {name: getattr(request.model, name, None) for name in (*_OUTPUT_LIMITS, *_REQUEST_FIELDS)}
    limit = read_limit(fields | request.model_settings)
    # Binding tools can drop the options that were bound before, so their limit can only raise the reservation.
    return max(limit, read_limit(getattr(request.model, "kwargs", {}))) if limit else None


def _limit_model(model: Any, limit: int) -> Any:
    # A configurable model creates the provider's model from the current run's configuration.
    if hasattr(type(model), "_model_params"):
        return _limit_model(model._model(), limit)
    if isinstance(model, RunnableWithFallbacks):
        first, *fallbacks = (_limit_model(each, min(limit, read_limit(vars(getattr(each, "bound", each))) or limit)) for each in model.runnables)
        return model.model_copy(update={"runnable": first, "fallbacks": fallbacks})
    if isinstance(model, RunnableBinding):
        return model.model_copy(update={"bound": _limit_model(model.bound, limit), "kwargs": lower_limits(model.kwargs, limit)})
    update: dict[str, Any] = {name: limit for name in _OUTPUT_LIMITS if name in getattr(type(model), "model_fields", ())}
    update |= {name: lower_limits(value, limit) for name in _REQUEST_FIELDS if (value := getattr(model, name, None))}
    return model.model_copy(update=update) if update else model


def _prepare(request: ModelRequest, call: ModelCall) -> ModelRequest:
    messages = [
        message.model_copy(update={"content": with_matches(call.run, message.content)}) if isinstance(message, HumanMessage) else message
        for message in request.messages
    ]
    return _with_limit(_with_instructions(request.override(messages=messages), call.run.instructions), call.reservation.max_output)


def _with_limit(request: ModelRequest, limit: int | None) -> ModelRequest:
    if limit is None:
        return request
    return request.override(model=_limit_model(request.model, limit), model_settings=lower_limits(request.model_settings, limit))


def _with_instructions(request: ModelRequest, instructions: str | None) -> ModelRequest:
    if not instructions:
        return request
    # Such a model sends its system message only once. The instructions of the Responses API apply to one request.
    if getattr(request.model, "use_previous_response_id", False):
        own = {**request.model.model_kwargs, **request.model_settings}.get("instructions")
        return request.override(model_settings={**request.model_settings, "instructions": "\n\n".join(filter(None, [own, instructions]))})
    system = request.system_message
    if system is None:
        return request.override(system_message=SystemMessage(instructions))
    content = f"{system.content}\n\n{instructions}" if isinstance(system.content, str) else [*system.content, {"type": "text", "text": instructions}]
    return request.override(system_message=system.model_copy(update={"content": content}))
