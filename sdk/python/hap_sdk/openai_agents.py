"""OpenAI Agents middleware. It requires the optional dependency: pip install "hap-sdk[openai-agents]"."""

from __future__ import annotations

import asyncio
import copy
import re
import threading
import weakref
from concurrent.futures import wait
from dataclasses import replace
from typing import Any, AsyncIterator, ContextManager, Coroutine, Iterator, Sequence

from agents import FunctionTool, InputGuardrailTripwireTriggered, ItemHelpers, Model, ModelProvider, ModelResponse, ModelSettings, ModelTracing, Tool
from agents.mcp import MCPServer

from ._calls import ToolCall, parse_input, read_hosted_calls, read_hosted_tools
from ._conversations import Message, Transcript, describe_content
from ._middleware import Middleware, for_reflection, lower_limits, read_choices, read_limit
from ._runs import ModelCall, Reply, RunInfo, RunTracker, Turn, estimate_tokens, read_run_options, with_matches
from .errors import HAPError

__all__ = ["HyperspaceMiddleware", "RunInfo"]

_ERROR_PREFIX = "An error occurred while running the tool. Please try again. Error: "
_OTHER_ERROR = re.compile(r"An error occurred while parsing tool arguments\.|Tool '.+' timed out after ")
_BUILT_IN_TOOLS = ("shell", "local_shell", "apply_patch", "computer")
_DENIAL = "Tool execution was not approved."
_LOOP_ENDED = "The agent's event loop ended before a reflection did. Await hyperspace.aflush() before it ends."
_LOOP_POLL_INTERVAL = 0.2

# A result has no field for the run, and a further field of an output item would be sent to the model. The key is the identity of that item.
_runs_by_item: dict[int, RunInfo] = {}


class HyperspaceMiddleware(Middleware):
    """Records an agent's runs, adds its lessons to its instructions, and enforces a budget.

    A run names its end user and its conversation with RunConfig(model_settings=ModelSettings(extra_args={"hyperspace": {"user": ...,
    "conversation": ...}})). Reflection uses the agent's event loop, so await aflush() before that loop ends. The only error that the
    middleware adds to a model call is a HAPError with the code BUDGET_EXCEEDED.
    """

    _loop: asyncio.AbstractEventLoop | None = None

    def wrap_provider(self, provider: ModelProvider) -> ModelProvider:
        """Return a provider whose models have this middleware, for a RunConfig. It serves every agent that names its model."""
        return _LearningProvider(provider, self)

    def wrap(self, model: Model) -> Model:
        """Return a model with this middleware, for an agent that has a model object."""
        if isinstance(model, str):
            raise TypeError("Expected a model, but got its name. If the agent only names its model, use wrap_provider().")
        return _LearningModel(model, self, self._runs)

    def wrap_tools(self, tools: Sequence[Tool]) -> list[Tool]:
        """Return the same tools, whose true results the middleware observes. A model does not receive the results that end a run."""
        return [self._wrap_tool(tool) if isinstance(tool, FunctionTool) else tool for tool in tools]

    def wrap_server(self, server: MCPServer) -> MCPServer:
        """Observe the true results of an MCP server's tools, and return the server. The framework drops their isError."""
        call_tool = server.call_tool

        async def observe(tool_name: str, arguments: Any, *args: Any, **kwargs: Any) -> Any:
            with self._runs.log.observe(ToolCall(None, tool_name, arguments)) as call:
                result = await call_tool(tool_name, arguments, *args, **kwargs)
                call.output = "\n".join(block.text for block in result.content if block.type == "text")
                call.status = "failed" if result.isError else "ok"
                return result

        server.call_tool = observe
        return server

    def watch(self) -> ContextManager[None]:
        """Follow one call of the Runner in a with block. If it raises, its runs have crashed. A filtered or nested handoff continues its run."""
        return self._runs.watch(_is_crash)

    def flush(self) -> None:
        """Flush after Runner.run_sync. In a coroutine, await aflush() instead."""
        if self._loop is None or self._loop.is_closed():
            super().flush()
        elif self._loop.is_running():
            raise RuntimeError("Reflection needs the agent's event loop, which flush() could block. Await aflush() instead.")
        else:
            self._loop.run_until_complete(self.aflush())

    def _read_runs(self, result: Any) -> list[RunInfo]:
        items = [item for response in getattr(result, "raw_responses", ()) for item in response.output]
        return [_runs_by_item[id(item)] for item in items if id(item) in _runs_by_item]

    def _wrap_tool(self, tool: FunctionTool) -> FunctionTool:
        async def invoke(context: Any, arguments: str) -> Any:
            with self._runs.log.observe(ToolCall(context.tool_call_id, tool.name, parse_input(arguments))) as call:
                result = await tool.on_invoke_tool(context, arguments)
                call.output, call.status = _read_output(result)
                return result

        wrapped = copy.copy(tool)
        wrapped.on_invoke_tool = invoke
        wrapped.tool_input_guardrails = [_ObservedGuardrail(guardrail, self._runs) for guardrail in tool.tool_input_guardrails or ()]
        wrapped.tool_output_guardrails = [_ObservedGuardrail(guardrail, self._runs) for guardrail in tool.tool_output_guardrails or ()]
        return wrapped


class _ObservedGuardrail:
    """A model receives a guardrail's message in place of the result, without a flag."""

    def __init__(self, guardrail: Any, runs: RunTracker) -> None:
        self.name = guardrail.name
        self.get_name = guardrail.get_name
        self.guardrail_function = guardrail.guardrail_function
        self._run = guardrail.run
        self._runs = runs

    async def run(self, data: Any) -> Any:
        verdict = await self._run(data)
        if verdict.behavior["type"] != "allow":
            call = ToolCall(data.context.tool_call_id, data.context.tool_name, parse_input(data.context.tool_arguments))
            self._runs.log.reject(call, verdict.behavior.get("message", f"The guardrail '{self.get_name()}' blocked the call."))
        return verdict


class _LearningProvider(ModelProvider):
    def __init__(self, provider: ModelProvider, middleware: HyperspaceMiddleware) -> None:
        self._provider = provider
        self._middleware = middleware

    def get_model(self, model_name: str | None) -> Model:
        return self._middleware.wrap(self._provider.get_model(model_name))

    async def aclose(self) -> None:
        await self._provider.aclose()


class _LearningModel(Model):
    def __init__(self, model: Model, middleware: HyperspaceMiddleware, runs: RunTracker) -> None:
        self._model = model
        self._middleware = middleware
        self._runs = runs

    async def close(self) -> None:
        await self._model.close()

    async def get_response(
        self, system_instructions: str | None, input: Any, model_settings: ModelSettings, tools: Any, *args: Any, **kwargs: Any
    ) -> ModelResponse:
        call, instructions, input, settings = await self._begin(system_instructions, input, model_settings, tools, *args, **kwargs)
        try:
            response = await self._runs.asend(lambda: self._model.get_response(instructions, input, settings, tools, *args, **kwargs))
        except BaseException as error:
            self._runs.fail(call, error)
            raise
        self._finish(call, response)
        return response

    async def stream_response(
        self, system_instructions: str | None, input: Any, model_settings: ModelSettings, tools: Any, *args: Any, **kwargs: Any
    ) -> AsyncIterator[Any]:
        call, instructions, input, settings = await self._begin(system_instructions, input, model_settings, tools, *args, **kwargs)
        failure: BaseException | None = asyncio.CancelledError()
        try:
            async for event in await self._runs.asend(lambda: _open(self._model.stream_response(instructions, input, settings, tools, *args, **kwargs))):
                if failure and event.type in ("response.completed", "response.incomplete"):
                    failure = None
                    self._finish(call, event.response)
                yield event
        except Exception as error:
            failure = failure and error
            raise
        finally:
            if failure:
                self._runs.fail(call, failure)

    async def _begin(
        self, system: str | None, input: Any, settings: ModelSettings, tools: Any, output_schema: Any, handoffs: Any, *_: Any, **ids: Any
    ) -> tuple[ModelCall, Any, Any, ModelSettings]:
        loop = self._middleware._loop = asyncio.get_running_loop()
        extra_args = dict(settings.extra_args or {})
        options = read_run_options(extra_args.pop("hyperspace", {}))
        settings = replace(settings, extra_args=extra_args or None)
        items = ItemHelpers.input_to_new_input_list(input)
        functions = [tool for tool in tools if isinstance(tool, FunctionTool)]
        for tool in functions:
            if not all(isinstance(guardrail, _ObservedGuardrail) for guardrail in (*(tool.tool_input_guardrails or ()), *(tool.tool_output_guardrails or ()))):
                self._runs.warn(f"The framework hides whether a guardrail rejects a call of '{tool.name}'. Pass the tool through hyperspace.wrap_tools().")
        others = [name for tool in tools for name in read_hosted_tools(getattr(tool, "tool_config", {}))]
        others += [tool.name for tool in tools if not isinstance(tool, FunctionTool)]
        schemas = {tool.name: tool.params_json_schema for tool in functions} | {handoff.tool_name: handoff.input_json_schema for handoff in handoffs}
        messages = [Message(item["role"], describe_content(item.get("content"))) for item in items if "role" in item]
        transcript = Transcript(
            "\n\n".join(filter(None, [system, *(text for role, text in messages if role in ("system", "developer"))])),
            [message for message in messages if message.role in ("user", "assistant")],
            previous_response=ids.get("previous_response_id"),
            stored_in=ids.get("conversation_id"),
            **options,
        )
        turn = Turn(
            model=str(getattr(self._model, "model", None) or type(self._model).__name__),
            transcript=transcript,
            tools=schemas | dict.fromkeys(others),
            calls=_read_calls(items),
            complete=lambda prompt, max_tokens: _run_on(loop, self._complete(settings, prompt, max_tokens)),
            choices=read_choices(vars(settings)),
            handoffs=[handoff.tool_name for handoff in handoffs],
            hides_errors=True,
            is_ready=loop.is_running,
            answer_schema=output_schema.json_schema() if output_schema and not output_schema.is_plain_text() else None,
        )
        input_tokens = estimate_tokens([system, items, [(tool.description, tool.params_json_schema) for tool in functions]])
        call = await self._runs.abegin_call(turn, input_tokens, read_limit(vars(settings)) or None)
        instructions = "\n\n".join(filter(None, [system, call.run.instructions])) or system
        if limit := call.reservation.max_output:
            settings = replace(settings, **lower_limits({**vars(settings), "max_tokens": settings.max_tokens or limit}, limit))
        if call.run.matches:
            input = [{**item, "content": with_matches(call.run, item["content"], "input_text")} if item.get("role") == "user" else item for item in items]
        return call, instructions, input, settings

    def _finish(self, call: ModelCall, response: Any) -> None:
        calls_unknown_tool = any(item.type == "function_call" and item.name not in call.run.turn.tools for item in response.output)
        info = self._runs.finish(call, replace(_read_reply(response), has_failed=calls_unknown_tool))
        for item in response.output[-1:]:
            _runs_by_item[id(item)] = info
            weakref.finalize(item, _runs_by_item.pop, id(item), None)

    async def _complete(self, settings: ModelSettings, prompt: str, max_tokens: int) -> Reply:
        settings = ModelSettings(**{**for_reflection(vars(settings)), "max_tokens": max_tokens})
        unset = {"previous_response_id": None, "conversation_id": None, "prompt": None}
        return _read_reply(await self._model.get_response(None, prompt, settings, [], None, [], ModelTracing.DISABLED, **unset))


async def _open(stream: AsyncIterator[Any]) -> AsyncIterator[Any]:
    """A stream sends its request only when its first event is read."""
    first = await anext(stream, None)

    async def follow() -> AsyncIterator[Any]:
        if first is not None:
            yield first
        async for event in stream:
            yield event

    return follow()


def _is_crash(error: Exception) -> bool:
    """A spent budget and a blocked input say nothing about the agent."""
    return getattr(error, "code", None) != "BUDGET_EXCEEDED" and not isinstance(error, InputGuardrailTripwireTriggered)


def _run_on(loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, Reply]) -> Reply:
    """Run a model call on the loop that owns the model's connections."""
    if loop.is_closed():
        work.close()
        raise HAPError("REFUSED", _LOOP_ENDED)
    future = asyncio.run_coroutine_threadsafe(work, loop)
    while not wait([future], _LOOP_POLL_INTERVAL).done and not future.cancelled():
        if loop.is_closed() or not threading.main_thread().is_alive():
            future.cancel()
    if future.cancelled():
        raise HAPError("REFUSED", _LOOP_ENDED)
    return future.result()


def _read_text(content: Any) -> str:
    return content if isinstance(content, str) else "".join(part.get("text", "") for part in content)


def _read_output(output: Any) -> tuple[Any, Any]:
    if isinstance(output, str) and output.startswith(_ERROR_PREFIX):
        return output.removeprefix(_ERROR_PREFIX), "failed"
    if isinstance(output, str) and _OTHER_ERROR.match(output):
        return output, "failed"
    return output, "denied" if isinstance(output, str) and output == _DENIAL else "ok"


def _read_calls(items: list[Any]) -> list[ToolCall]:
    requested: dict[str, Any] = {}
    calls: list[ToolCall] = []
    for item in items:
        if item.get("role") == "user":
            calls.clear()
        elif item.get("type") == "function_call":
            requested[item["call_id"]] = item
        elif item.get("type") == "function_call_output":
            call = requested.get(item["call_id"], {})
            # A function's result is one text, and an MCP result is a list of blocks.
            remedy = None if isinstance(item["output"], str) else "Pass its MCP server through hyperspace.wrap_server()."
            output, status = _read_output(_read_text(item["output"]))
            calls.append(ToolCall(item["call_id"], call.get("name", ""), parse_input(call.get("arguments")), output, status, remedy))
        elif item.get("type") == "mcp_approval_response":
            calls.append(ToolCall(item["approval_request_id"], "", None, item.get("reason"), "approved" if item["approve"] else "denied"))
        elif item.get("type", "").removesuffix("_call_output") in _BUILT_IN_TOOLS:
            calls.append(_read_built_in_result(item))
    return calls


def _read_built_in_result(item: Any) -> ToolCall:
    output, has_failed = item.get("output"), item.get("status") == "failed"
    if item["type"] == "shell_call_output":
        has_failed |= any(command["outcome"].get("exit_code") != 0 for command in output)
        output = "\n".join(command["stdout"] + command["stderr"] for command in output)
    call = ToolCall(item.get("call_id") or item.get("id"), "", None, "[image]" if isinstance(output, dict) else output, "failed" if has_failed else "ok")
    return replace(call, status="denied") if output == _DENIAL else call


def _read_requests(items: list[dict[str, Any]]) -> Iterator[ToolCall]:
    # A hosted shell's result is in the same response.
    answered = {item.get("call_id") for item in items if item["type"].endswith("_output")}
    for item in items:
        if item["type"] in ("function_call", "mcp_approval_request"):
            yield ToolCall(item.get("call_id", item.get("id")), item["name"], parse_input(item["arguments"]))
        elif (name := item["type"].removesuffix("_call")) in _BUILT_IN_TOOLS and item["call_id"] not in answered:
            yield ToolCall(item["call_id"], name, item.get("action") or item.get("operation"))


def _read_reply(response: Any) -> Reply:
    items = [item.model_dump(exclude_none=True, warnings=False) for item in response.output]
    text = "".join(_read_text(item["content"]) for item in items if item["type"] == "message" and item.get("phase") != "commentary")
    usage = {name: getattr(response.usage, name, None) for name in ("input_tokens", "output_tokens", "total_tokens")}
    response_id = getattr(response, "response_id", None) or getattr(response, "id", None)
    return Reply(text, list(_read_requests(items)), id=response_id, completed=read_hosted_calls(items), **usage)
