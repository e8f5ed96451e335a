"""The Python agents of AdapterConformanceTests. ConformanceAgent.cs describes the argument, the tools and the output."""

import asyncio
import json
import logging.handlers
import os
import sys

from hap_sdk import HAPClient, HAPError

ERROR = "Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE."
INSTRUCTIONS = "You are a support agent."
RUN_OPTIONS = {"user": "end-user-7"}
job = json.loads(sys.argv[1])
options = {
    "task_type": job["taskType"],
    "reflect": job["reflect"],
    "budget": job.get("budget"),
    "max_tokens": job.get("maxTokens"),
    "price": {"input": 10, "output": 10},
    "max_wait": 30,
}
failure = RuntimeError


def refund(order: str, reason: str) -> str:
    """Refund an order."""
    if not reason.startswith("RC-"):
        raise failure(ERROR)
    return "Refunded."


def total(order: str, reason: str) -> dict:
    """Add up an order."""
    return {"success": True} if reason.startswith("RC-") else {"success": False, "error": ERROR}


def cancel(order: str, reason: str) -> str:
    """Cancel an order."""
    return "Canceled."


def route(order: str, reason: str) -> str:
    """Route an order."""
    return "Routed."


async def create_langchain_agent():
    from langchain.agents import create_agent
    from langchain.agents.middleware import HumanInTheLoopMiddleware
    from langchain_core.messages import SystemMessage
    from langchain_core.tools import StructuredTool, ToolException
    from langchain_openai import ChatOpenAI
    from langgraph.checkpoint.memory import InMemorySaver
    from langgraph.types import Command

    from hap_sdk.langchain import HyperspaceMiddleware

    global failure
    failure = ToolException

    def query(order: str, reason: str) -> str:
        """Fail as LangChain's MCP adapter does, with the text of the result."""
        if not reason.startswith("RC-"):
            raise ToolException(json.dumps({"success": False, "error": ERROR, "code": "EXECUTION_ERROR"}))
        return "Found."

    hyperspace = HyperspaceMiddleware(**options)
    agent = create_agent(
        ChatOpenAI(model="support", base_url=job["url"], api_key=job["apiKey"], streaming=job["streams"], store=False, model_kwargs={"user": "provider-user"}),
        [StructuredTool.from_function(f, handle_tool_error=True, return_direct=f is route) for f in (refund, query, total, cancel, route)],
        system_prompt=SystemMessage([{"type": "text", "text": INSTRUCTIONS, "cache_control": {"type": "ephemeral"}}]),
        middleware=[hyperspace, HumanInTheLoopMiddleware({"cancel": True})],
        checkpointer=InMemorySaver(),
    )

    async def run(task):
        config = {"configurable": {"thread_id": task, "hyperspace": RUN_OPTIONS}}
        result = await agent.ainvoke({"messages": [("user", task)]}, config)
        rejection = Command(resume={"decisions": [{"type": "reject", "message": "Use store credit."}]})
        return await agent.ainvoke(rejection, config) if "__interrupt__" in result else result

    return hyperspace, run


async def create_openai_agent():
    from agents import Agent, ModelSettings, OpenAIProvider, RunConfig, Runner, function_tool
    from agents.mcp import MCPServerStdio

    from hap_sdk.openai_agents import HyperspaceMiddleware

    hyperspace = HyperspaceMiddleware(**options)
    server = hyperspace.wrap_server(MCPServerStdio({"command": "node", "args": [job["server"]]}, client_session_timeout_seconds=60))
    await server.connect()
    agent = Agent(
        name="support",
        instructions=INSTRUCTIONS,
        model="support",
        model_settings=ModelSettings(store=False, extra_args={"user": "provider-user"}),
        tools=hyperspace.wrap_tools([function_tool(f, needs_approval=f is cancel) for f in (refund, total, cancel, route)]),
        mcp_servers=[server],
        tool_use_behavior={"stop_at_tool_names": ["route"]},
    )
    provider = hyperspace.wrap_provider(OpenAIProvider(base_url=job["url"], api_key=job["apiKey"], use_responses=False))
    config = RunConfig(model_provider=provider, tracing_disabled=True, model_settings=ModelSettings(extra_args={"hyperspace": RUN_OPTIONS}))

    async def run(task):
        with hyperspace.watch():
            if job["streams"]:
                result = Runner.run_streamed(agent, task, run_config=config)
                async for _ in result.stream_events():
                    pass
            else:
                result = await Runner.run(agent, task, run_config=config)
        if not result.interruptions:
            return result
        state = result.to_state()
        state.reject(result.interruptions[0])
        return await run(state)

    return hyperspace, run


async def serve(hyperspace, run):
    stopped = asyncio.Event()

    async def handle(task):
        if task.task == "stop":
            stopped.set()
        elif task.task == "flush":
            await hyperspace.aflush()
        else:
            await run("\n".join([task.task, *task.lessons]) if task.task.endswith("paste") else task.task)
        return "Done."

    async def ask(task: str):
        """Asks the agent."""
        await run(task)
        return "Done."

    async with HAPClient(data=job["servesAt"]) as client:
        await client.tool.offer(ask, audience="public")
        await client.recursive.serve(job["taskType"], handle, audience="public", at_once=8)
        await stopped.wait()


async def main():
    log = logging.handlers.BufferingHandler(1000)
    logging.getLogger("hap_sdk").addHandler(log)
    hyperspace, run = await {"langchain-python": create_langchain_agent, "openai-agents-python": create_openai_agent}[job["adapter"]]()
    runs, code = [], None
    try:
        for task in job["tasks"]:
            result = await run(task)
            info = hyperspace.get_run(result)
            runs.append({"runId": info.run_id, "lessons": info.lessons, "heldOut": info.held_out})
            if task == "hello":
                await hyperspace.afeedback(result, by="reviewer", reward=False, correction="Greet by name.")
        if "rates" in job:
            hyperspace.feedback(job["rates"], reward=0.75)
        if "servesAt" in job:
            await serve(hyperspace, run)
    except HAPError as error:
        code = error.code
    await hyperspace.aflush()
    print(json.dumps({"runs": runs, "code": code, "warnings": [record.getMessage() for record in log.buffer]}), flush=True)
    os._exit(0)  # As in a serverless function, nothing runs after the flush.


asyncio.run(main())
