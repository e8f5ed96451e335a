"""Tests the adapters with their real frameworks and OpenAI's Responses API. Each class needs its framework's environment."""

import asyncio
import contextvars
import itertools
import json
import logging
import threading
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from types import SimpleNamespace
from unittest.mock import patch

import httpx

from hap_sdk import SyncHAPClient
from hap_sdk.records import Record

ANSWER = {"type": "message", "id": "msg_1", "role": "assistant", "content": [{"type": "output_text", "text": "Done.", "annotations": []}]}
FAILURE = {"type": "mcp_call", "id": "mcp_1", "server_label": "db", "name": "query", "arguments": "{}", "error": "No such column."}
SERVER = {"type": "mcp", "server_label": "db", "server_url": "http://127.0.0.1/", "allowed_tools": ["query"], "require_approval": "never"}
USAGE = {"input_tokens": 7, "output_tokens": 1, "total_tokens": 90, "input_tokens_details": {"cached_tokens": 0}}
DELTA = {"type": "response.output_text.delta", "delta": "word" * 100, "output_index": 0, "content_index": 0}
BROKEN_STREAM = "".join(f"data: {json.dumps(event)}\n\n" for event in [*[DELTA] * 9, {"error": {"message": "Broken."}}]).encode()


@dataclass
class Route:
    queue: str


def route(queue: str):
    """Route a ticket."""


def call_of(name, arguments):
    return {"type": "function_call", "call_id": uuid.uuid4().hex, "name": name, "arguments": arguments}


class FeatureTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        logging.disable(logging.WARNING)
        self.calls, self.requests, self.outputs, self.prompts = [], [], [], []
        self.client = SyncHAPClient()
        self.client._caller = SimpleNamespace(call=self.call)
        self.transport = httpx.MockTransport(self.serve)

    def call(self, method, params, **_):
        self.calls.append(params)
        if method == "learning.beginReflection" and self.prompts:
            return Record({"id": "reflection", "prompt": self.prompts.pop(), "maxTokens": 100})
        if method == "agent.tools":
            return [Record({"id": "peer/find", "name": "find", "description": "Find.", "price": 0, "trust": "member", "inputSchema": {}})]
        exposure = {"lessons": [], "share": 0.1}
        return Record({"instructions": "A lesson.", "warnings": [], "runId": params.get("run", {}).get("id"), "exposure": exposure, "sessionId": "session"})

    def serve(self, request):
        self.requests.append(json.loads(request.content))
        output = self.outputs.pop(0) if self.outputs else [ANSWER]
        output = output() if callable(output) else output
        if isinstance(output, bytes):
            return httpx.Response(200, content=output)
        if isinstance(output, str):
            return httpx.Response(400, json={"error": {"message": output}})
        return httpx.Response(200, json={"id": f"resp_{uuid.uuid4().hex}", "model": "m", "output": output, "usage": USAGE})

    def sent(self, name):
        return [params[name] for params in self.calls if name in params]

    def assert_hosted_failure(self):
        self.assertIn("query", self.sent("tools")[0])
        self.assertEqual(self.sent("run")[0]["calls"], [{"name": "query", "input": "{}", "output": "No such column.", "ok": False}])


class LangChainTests(FeatureTest):
    def create(self, tools=(), later=(), response_format=None, **fields):
        from langchain.agents import create_agent
        from langchain_openai import ChatOpenAI

        from hap_sdk.langchain import HyperspaceMiddleware

        self.hyperspace = HyperspaceMiddleware(client=self.client, task_type="triage", max_wait=30, max_tokens=9000)
        self.addCleanup(self.hyperspace.close)
        model = ChatOpenAI(model="m", api_key="none", use_responses_api=True, http_client=httpx.Client(transport=self.transport), **fields)
        later = later(model) if callable(later) else later
        tools = tools() if callable(tools) else tools
        agent = create_agent(model, list(tools), system_prompt="Route it.", middleware=[self.hyperspace, *later], response_format=response_format)
        return lambda *messages: agent.invoke({"messages": list(messages)})["messages"]

    def test_continued_response_receives_lessons_and_keeps_its_turns(self):
        run = self.create(use_previous_response_id=True)
        run(*run("Hi."), ("user", [{"type": "image_url", "image_url": {"url": "data:image/png;base64,AA=="}}]))
        self.hyperspace.flush()
        self.assertIn("previous_response_id", self.requests[1])
        self.assertEqual(self.requests[1]["instructions"], "A lesson.")
        self.assertEqual([turn["text"] for run in self.sent("run") for turn in run["turns"] or []], ["Hi.", "Done.", "[image]"])
        self.assertEqual((set(self.sent("systemPrompt")), len(set(self.sent("conversation")))), ({"Route it."}, 1))

    def test_run_lists_the_keys_of_only_its_own_calls(self):
        run = self.create(lambda: self.hyperspace.get_tools())
        self.outputs = [[call_of("find", "{}")], "Failed.", [call_of("find", "{}")]]
        with patch.object(self.client.tool, "invoke", return_value=Record({"ok": True, "content": "Found.", "blocks": []})) as invoke:
            self.assertRaisesRegex(Exception, "Failed", run, "Hi.")
            run("Hello.")
        self.hyperspace.flush()
        first, second = (call.kwargs["idempotency_key"] for call in invoke.call_args_list)
        self.assertEqual({run["crashed"]: run["callKeys"] for run in self.sent("run")}, {True: [first], False: [second]})

    def test_overlapping_identical_calls_with_a_repeated_id_never_lose_their_keys(self):
        run = self.create(lambda: self.hyperspace.get_tools(), max_tokens=100)
        call = {**call_of("find", "{}"), "call_id": "call_0"}
        self.outputs = [[call], lambda: contextvars.Context().run(run, "Second.") and [ANSWER], [call]]
        with patch.object(self.client.tool, "invoke", return_value=Record({"ok": True, "content": "Found.", "blocks": []})) as invoke:
            run("First.")
        self.hyperspace.flush()
        first, second = (call.kwargs["idempotency_key"] for call in invoke.call_args_list)
        keys = {step["task"]: set(step["run"]["callKeys"]) for step in self.calls if "run" in step}
        self.assertEqual(keys, {"First.": {first, second}, "Second.": {second}})

    def test_budget_lowers_the_providers_own_limit(self):
        self.create(max_tokens=10, extra_body={"max_output_tokens": 50_000})("Hi.")
        self.assertLess(self.requests[0]["max_output_tokens"], 9000)

    def test_choices_share_the_budget(self):
        self.create(max_tokens=4000, extra_body={"n": 3})("Hi.")
        self.assertLess(self.requests[0]["max_output_tokens"], 3000)

    def test_rejected_answer_is_a_crash_that_spends_the_budget(self):
        from langchain.agents.structured_output import ToolStrategy

        self.outputs = [[call_of("Route", "{}")]]
        self.assertRaisesRegex(Exception, "Failed to parse", self.create(response_format=ToolStrategy(Route, handle_errors=False)), "Hi.")
        self.hyperspace.flush()
        self.assertEqual((self.sent("run")[0]["crashed"], self.sent("usage")[-1]["tokens"]), (True, 90))

    def test_error_in_a_command_is_a_failed_call_and_invalid_json_is_a_crash(self):
        from langchain_core.messages import ToolMessage
        from langchain_core.tools import tool
        from langgraph.types import Command

        self.outputs = [[call_of("move", "{}")], [call_of("move", "{x")]]
        command = Command(update={"messages": [ToolMessage("No.", status="error", tool_call_id=self.outputs[0][0]["call_id"])]})
        self.create([tool("move", description="Move.")(lambda: command)])("Hi.")
        self.hyperspace.flush()
        [run] = self.sent("run")
        self.assertEqual(([call["ok"] for call in run["calls"]], run["crashed"]), ([False], True))

    def test_later_middleware_that_drops_the_lessons_causes_a_warning(self):
        from langchain.agents.middleware import dynamic_prompt

        logging.disable(logging.NOTSET)
        with self.assertLogs("hap_sdk") as logs:
            self.create(later=[dynamic_prompt(lambda _: "Replaced.")])("Hi.")
        self.assertIn("lacks the lessons", logs.output[-1])

    def test_later_fallback_without_the_limit_is_not_called(self):
        from langchain.agents.middleware import ModelFallbackMiddleware

        self.outputs = ["Down."]
        self.assertRaisesRegex(Exception, "BUDGET_EXCEEDED", self.create(later=lambda model: [ModelFallbackMiddleware(model)]), "Hi.")
        self.assertEqual(len(self.requests), 1)

    def create_model(self, max_tokens=None):
        from langchain_openai import ChatOpenAI

        clients = {"http_client": httpx.Client(transport=self.transport), "http_async_client": httpx.AsyncClient(transport=self.transport)}
        return ChatOpenAI(model="m", api_key="none", use_responses_api=True, max_tokens=max_tokens, **clients)

    async def test_wrapped_model_of_another_middleware_is_counted_once_or_rejected_unpaid(self):
        from langchain.agents import create_agent
        from langchain.agents.middleware import LLMToolSelectorMiddleware, SummarizationMiddleware, before_agent
        from langgraph.checkpoint.memory import InMemorySaver

        others = {
            "summary": lambda model: SummarizationMiddleware(model, trigger=("messages", 2), keep=("messages", 1)),
            "selector": lambda model: LLMToolSelectorMiddleware(model=model),
            "guard": lambda model: before_agent(lambda state, runtime: model.invoke("Is it safe?") and None, name="guard"),
        }
        thread = {"configurable": {"thread_id": "thread"}}
        texts = ["One.", "Two.", "Three."]

        def build(model):
            return create_agent(self.create_model(100), [route], middleware=[others[name](model), self.hyperspace][::order], checkpointer=InMemorySaver())

        async def run(agent):
            self.outputs = [[{**ANSWER, "content": [{**ANSWER["content"][0], "text": '{"tools": ["route"]}'}]}]]
            return await agent.ainvoke({"messages": texts}, thread) if is_async else agent.invoke({"messages": texts}, thread)

        for name, order, is_async in itertools.product(others, (1, -1), (False, True)):
            with self.subTest(name=name, order=order, is_async=is_async):
                self.create()
                self.requests.clear()
                unaffordable = build(self.hyperspace.wrap(self.create_model(10_000)))
                with self.assertRaisesRegex(Exception, "BUDGET_EXCEEDED"):
                    await run(unaffordable)
                self.assertEqual((self.requests, [message.text for message in unaffordable.get_state(thread).values["messages"]]), ([], texts))
                await run(build(self.hyperspace.wrap(self.create_model())))
                self.hyperspace.flush()
                self.assertEqual((len(self.requests), max(usage["tokens"] for usage in self.sent("usage"))), (2, 180))
                self.calls.clear()

    def test_configurable_model_and_fallbacks_receive_the_limit(self):
        from langchain.agents import create_agent
        from langchain.chat_models import init_chat_model

        self.create()
        fields = {"api_key": "none", "use_responses_api": True, "http_client": httpx.Client(transport=self.transport)}
        configurable = init_chat_model("m", model_provider="openai", configurable_fields=["model"], **fields)
        self.outputs = [[ANSWER], "Unavailable."]
        for model in (configurable, self.create_model().with_fallbacks([self.create_model(100)])):
            create_agent(model, [route], middleware=[self.hyperspace]).invoke({"messages": ["Hi."]}, {"configurable": {"model": "small"}})
        self.assertEqual([(sent["model"], sent["max_output_tokens"]) for sent in self.requests], [("small", 4096), ("m", 4096), ("m", 100)])

    def test_bound_fallback_keeps_its_lower_limit(self):
        from langchain.agents import create_agent

        self.create()
        self.outputs = ["Unavailable."]
        model = self.create_model().with_fallbacks([self.create_model(100).bind(truncation="auto")])
        create_agent(model, middleware=[self.hyperspace]).invoke({"messages": ["Hi."]})
        self.assertEqual([sent["max_output_tokens"] for sent in self.requests], [4096, 100])

    def test_cache_hits_are_free_and_a_wrapped_model_counts_in_any_thread(self):
        from langchain_core.caches import InMemoryCache

        run = self.create(cache=InMemoryCache(), max_tokens=100)
        model = self.hyperspace.wrap(self.create_model().model_copy(update={"cache": InMemoryCache()}))
        with ThreadPoolExecutor(1) as pool:
            list(pool.map(model.invoke, ["Same."] * 3))
        run("Hi.")
        run("Hi.")
        self.hyperspace.flush()
        self.assertEqual((len(self.requests), max(usage["tokens"] for usage in self.sent("usage"))), (2, 180))

    async def test_calls_of_a_wrapped_model_take_turns_without_blocking_threads(self):
        self.create()
        model = self.hyperspace.wrap(self.create_model(5000))
        await asyncio.gather(*(model.ainvoke("Summarize.") for _ in range(40)))
        self.assertRaisesRegex(Exception, "BUDGET_EXCEEDED", self.hyperspace.wrap(self.create_model(6000)).invoke, "Summarize.")

    def count_tokens(self):
        self.hyperspace.flush()
        return max(usage["tokens"] for usage in self.sent("usage"))

    def test_model_that_is_not_wrapped_is_not_counted_and_one_warning_says_so(self):
        from langchain.agents.middleware import before_agent

        logging.disable(logging.NOTSET)
        run = self.create(later=[before_agent(lambda state, runtime: self.create_model().invoke("Is it safe?") and None, name="guard")])
        with self.assertLogs("hap_sdk") as logs:
            run("Hi.")
            run("Hello.")
        self.assertEqual((len(self.requests), self.count_tokens(), ["covers only" in line for line in logs.output]), (4, 180, [True]))

    def test_reflection_stays_out_of_the_stream_and_a_wrapped_agent_model_counts_once(self):
        from langchain.agents import create_agent
        from langchain.agents.middleware import after_agent

        self.create()
        self.prompts = ["Reflect."]
        model = self.hyperspace.wrap(self.create_model(100).model_copy(update={"disable_streaming": True}))
        agent = create_agent(model, middleware=[after_agent(lambda state, runtime: self.hyperspace.flush(), name="flushing"), self.hyperspace])
        streamed = list(agent.stream({"messages": ["Hi."]}, stream_mode="messages"))
        self.assertEqual((len(self.requests), len(streamed), self.count_tokens()), (2, 1, 180))

    async def test_unfinished_stream_counts_its_whole_limit_and_a_rejected_request_nothing(self):
        for kind in ("dropped", "broken", "closed"):
            with self.subTest(kind):
                run = self.create()
                self.calls.clear()
                model = self.hyperspace.wrap(self.create_model(5000))
                self.outputs = ["Rejected.", BROKEN_STREAM]
                self.assertRaisesRegex(Exception, "Rejected", list, model.stream("Hi."))
                if kind == "dropped":
                    next(model.stream("Hi."))
                elif kind == "broken":
                    self.assertRaisesRegex(Exception, "Broken", list, model.stream("Hi."))
                else:
                    stream = model.astream("Hi.")
                    await anext(stream)
                    await stream.aclose()
                run("Hi.")
                self.assertAlmostEqual(self.count_tokens(), 5090, delta=50)

    def test_unfinished_stream_of_the_agent_is_estimated(self):
        self.outputs = [BROKEN_STREAM]
        self.assertRaisesRegex(Exception, "Broken", self.create(streaming=True), "Hi.")
        self.assertAlmostEqual(self.count_tokens(), 900, delta=50)

    def test_repetition_of_a_broken_stream_is_reserved_again(self):
        from langchain.agents.middleware import ModelRetryMiddleware

        self.outputs = [BROKEN_STREAM]
        retry = ModelRetryMiddleware(max_retries=1, initial_delay=0, on_failure="error")
        self.assertRaisesRegex(Exception, "BUDGET_EXCEEDED", self.create(later=[retry], streaming=True), "Hi.")
        self.assertAlmostEqual(self.count_tokens(), 900, delta=50)

    def test_hosted_failure_is_recorded(self):
        self.outputs = [[FAILURE, ANSWER]]
        self.create([SERVER])("Count.")
        self.hyperspace.flush()
        self.assert_hosted_failure()

    def test_failed_call_is_a_crash_unless_it_is_repeated(self):
        self.outputs = ["Down.", "Down."]
        run = self.create()
        for task in ("Lost.", "Repeated."):
            self.assertRaisesRegex(Exception, "Down", run, task)
        run("Repeated.")
        self.hyperspace.flush()
        self.assertEqual(sorted(run["crashed"] for run in self.sent("run")), [False, True])

    def test_reflection_copies_known_options_and_goes_on_after_an_error(self):
        self.prompts, self.outputs = ["Small.", "Large."], [[ANSWER], "Too long."]
        self.create(extra_body={"novel": 1, "zdr": True})("Hi.")
        self.hyperspace.flush()
        self.assertEqual(self.requests[1].keys() & {"novel", "zdr"}, {"zdr"})
        self.assertIn("Too long.", self.sent("error")[0])
        self.assertEqual((self.sent("inputTokens"), self.sent("tokens"), self.sent("background")[-2:]), ([7], [90], [True, False]))

    @patch("hap_sdk._reflection._POLL_INTERVAL", 0.01)
    def test_call_that_fails_beside_an_idle_reflection_is_repeated(self):
        started, failed = threading.Event(), threading.Event()
        run = self.create()
        run("Hi.")
        self.hyperspace.flush()
        self.outputs = [lambda: started.set() or (failed.wait(30) and [ANSWER]), lambda: failed.set() or "Context size has been exceeded."]
        self.prompts = ["Reflect."]
        self.assertTrue(started.wait(30))
        self.assertEqual(run("More.")[-1].text, "Done.")


class OpenAIAgentsTests(FeatureTest):
    def create(self, name, **fields):
        from agents import Agent, OpenAIResponsesModel, Runner, set_tracing_disabled
        from openai import AsyncOpenAI

        from hap_sdk.openai_agents import HyperspaceMiddleware

        set_tracing_disabled(True)
        self.runner = Runner
        hyperspace = HyperspaceMiddleware(client=self.client, task_type=name, max_wait=30, max_tokens=9000)
        model = OpenAIResponsesModel("m", AsyncOpenAI(api_key="none", http_client=httpx.AsyncClient(transport=self.transport)))
        return hyperspace, Agent(name=name, model=hyperspace.wrap(model), **fields)

    async def test_budget_lowers_the_providers_own_limit(self):
        from agents import ModelSettings

        _, agent = self.create("triage", model_settings=ModelSettings(max_tokens=10, extra_body={"max_output_tokens": 50_000}))
        await self.runner.run(agent, "Hi.")
        self.assertLess(self.requests[0]["max_output_tokens"], 9000)

    async def test_choices_share_the_budget(self):
        from agents import ModelSettings

        _, agent = self.create("triage", model_settings=ModelSettings(max_tokens=4000, extra_body={"n": 3}))
        await self.runner.run(agent, "Hi.")
        self.assertLess(self.requests[0]["max_output_tokens"], 3000)

    async def test_invalid_answer_has_its_schema_and_an_unknown_tool_is_a_crash(self):
        from agents import ModelBehaviorError, function_tool

        hyperspace, agent = self.create("triage", tools=[function_tool(route, failure_error_function=None)])
        for name in ("route", "missing"):
            self.outputs = [[call_of(name, "{}")]]
            with self.assertRaises(ModelBehaviorError):
                await self.runner.run(agent, "Hi.")
            await hyperspace.aflush()
        invalid, unknown = self.sent("run")
        self.assertEqual((invalid["structured"]["json"], invalid["structured"]["schema"]["required"], unknown["crashed"]), ("{}", ["queue"], True))

    async def test_built_in_tools_approvals_and_commentary_make_one_run(self):
        from agents import HostedMCPTool, ShellTool, function_tool

        shell = {"type": "shell_call", "id": "sh_1", "call_id": "call_1", "status": "completed", "action": {"commands": ["ls"]}}
        approval = {**FAILURE, "type": "mcp_approval_request"}
        self.outputs = [[shell], [approval], [call_of("route", "{x")], [{**ANSWER, "phase": "commentary"}, ANSWER]]
        tools = [ShellTool(executor=lambda _: self.fail("No.")), HostedMCPTool(SERVER, lambda _: {"approve": True}), function_tool(route)]
        hyperspace, agent = self.create("triage", tools=tools)
        logging.disable(logging.ERROR)
        await self.runner.run(agent, "Hi.")
        await hyperspace.aflush()
        [run] = self.sent("run")
        self.assertEqual(([(call["name"], call["ok"]) for call in run["calls"]], run["answer"]), ([("shell", False), ("route", False)], "Done."))

    async def test_turn_limit_is_a_crash_if_it_is_watched_and_otherwise_warns(self):
        from agents import MaxTurnsExceeded, function_tool

        hyperspace, agent = self.create("triage", tools=[function_tool(route)])
        self.outputs = [[call_of("route", '{"queue": "fraud"}')] for _ in range(2)]
        with self.assertRaises(MaxTurnsExceeded), hyperspace.watch():
            await self.runner.run(agent, "Hi.", max_turns=1)
        await hyperspace.aflush()
        self.assertEqual([run["crashed"] for run in self.sent("run")], [True])
        with self.assertRaises(MaxTurnsExceeded):
            await self.runner.run(agent, "Hi.", max_turns=1)
        logging.disable(logging.NOTSET)
        with self.assertLogs("hap_sdk") as logs:
            await hyperspace.aflush()
        self.assertIn("hyperspace.watch()", logs.output[0])

    async def test_filtered_and_nested_handoffs_continue_a_watched_run(self):
        from agents import handoff
        from agents.extensions.handoff_filters import remove_all_tools

        hyperspace, agent = self.create("triage")
        for options in ({"input_filter": remove_all_tools}, {"nest_handoff_history": True}):
            self.outputs = [[call_of("transfer_to_billing", "{}")]]
            with hyperspace.watch():
                await self.runner.run(agent.clone(handoffs=[handoff(agent.clone(name="billing"), **options)]), "Hi.")
        await hyperspace.aflush()
        self.assertEqual([run["answer"] for run in self.sent("run")], ["Done.", "Done."])

    async def test_filtered_handoff_beside_a_wrapped_tool_continues_its_run(self):
        from agents import function_tool, handoff
        from agents.extensions.handoff_filters import remove_all_tools

        hyperspace, agent = self.create("triage")
        handoffs = [handoff(agent.clone(name="billing"), input_filter=remove_all_tools)]
        self.outputs = [[call_of("route", '{"queue": "fraud"}'), call_of("transfer_to_billing", "{}")]]
        with hyperspace.watch():
            await self.runner.run(agent.clone(tools=hyperspace.wrap_tools([function_tool(route)]), handoffs=handoffs), "Hi.")
        await hyperspace.aflush()
        self.assertEqual([(len(run["calls"]), run["answer"]) for run in self.sent("run")], [(1, "Done.")])

    async def test_guardrail_fails_the_call_of_a_wrapped_tool_and_hidden_guardrails_cause_warnings(self):
        from agents import ToolGuardrailFunctionOutput, ToolInputGuardrail, ToolOutputGuardrail, function_tool

        logging.disable(logging.NOTSET)
        for name, kind in {"tool_input_guardrails": ToolInputGuardrail, "tool_output_guardrails": ToolOutputGuardrail}.items():
            guardrail = kind(lambda _: ToolGuardrailFunctionOutput.reject_content("No."))
            hyperspace, agent = self.create("triage", tools=[function_tool(route, **{name: [guardrail]})])
            self.outputs = [[call_of("route", '{"queue": "fraud"}')]]
            with hyperspace.watch():
                await self.runner.run(agent.clone(tools=hyperspace.wrap_tools(agent.tools)), "Hi.")
            with self.assertLogs("hap_sdk") as logs:
                await self.runner.run(agent, "Hi.")
            await hyperspace.aflush()
            self.assertRegex(" ".join(logs.output), "wrap_tools.*watch")
        self.assertEqual([(call["output"], call["ok"]) for run in self.sent("run") for call in run["calls"]], [("No.", False)] * 2)

    async def test_failed_web_search_is_recorded(self):
        from agents import WebSearchTool

        self.outputs = [[{"type": "web_search_call", "id": "ws_1", "status": "failed", "action": {"type": "search", "query": "fees"}}, ANSWER]]
        hyperspace, agent = self.create("triage", tools=[WebSearchTool()])
        await self.runner.run(agent, "Hi.")
        await hyperspace.aflush()
        self.assertEqual([(call["name"], call["ok"]) for call in self.sent("run")[0]["calls"]], [("web_search", False)])

    async def test_feedback_after_a_handoff_rates_the_agent_of_its_middleware(self):
        self.outputs = [[{"type": "function_call", "call_id": "call_1", "name": "transfer_to_billing", "arguments": "{}"}]]
        hyperspace, agent = self.create("triage", handoffs=[self.create("billing")[1]])
        await hyperspace.afeedback(await self.runner.run(agent, "Hi."), reward=False, correction={"queue": "fraud"})
        self.assertEqual([run["answer"] for run in self.sent("run") if run["id"] in self.sent("runId")], ["transfer_to_billing({})"])

    async def test_hosted_failure_is_recorded_and_a_continued_response_keeps_its_conversation(self):
        from agents import HostedMCPTool

        self.outputs = [[FAILURE, ANSWER]]
        hyperspace, agent = self.create("triage", tools=[HostedMCPTool(SERVER)])
        first = await self.runner.run(agent, "Count.")
        await hyperspace.aflush()
        await self.runner.run(agent, "More.", previous_response_id=first.last_response_id)
        self.assert_hosted_failure()
        self.assertEqual(len(set(self.sent("conversation"))), 1)
