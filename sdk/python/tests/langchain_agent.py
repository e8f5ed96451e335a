"""The LangChain agent of AgentMiddlewareTests. FrameworkAgent.cs describes its argument and its output."""

import asyncio
import atexit
import json
import logging.handlers
import sys
from contextlib import aclosing

from langchain.agents import create_agent
from langchain_core.tools import StructuredTool, ToolException
from langchain_openai import ChatOpenAI

from hap_sdk import HAPError
from hap_sdk.langchain import HyperspaceMiddleware


def handle_order(order: str, reason: str) -> str:
    """Handle an order."""
    if not reason.startswith("RC-"):
        raise ToolException("Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE.")
    return "x" * 5_000_000 if order == "0" else f"Order {order} belongs to Ann Quillfeather."


job = json.loads(sys.argv[1])
log = logging.handlers.BufferingHandler(1000)
logging.getLogger("hap_sdk").addHandler(log)
hyperspace = HyperspaceMiddleware(
    task_type=job["taskType"],
    reflect=job["reflect"],
    budget=job.get("budget"),
    max_tokens=job.get("maxTokens"),
    session_id=job.get("sessionId"),
    price={"input": 10, "output": 10},
    max_wait=job["maxWaitMs"] / 1000,
)
own_tools = [StructuredTool.from_function(handle_order, name=name, handle_tool_error=True) for name in ("refund", "credit", "reship")]
agent = create_agent(
    ChatOpenAI(model="support", base_url=job["url"], api_key="none", streaming=job["streams"]),
    hyperspace.get_tools() if job["usesCircleTools"] else own_tools,
    system_prompt="You are a support agent.",
    middleware=[hyperspace],
)


async def answer(task: str) -> str:
    request = {"messages": [("user", task)]}
    if task.endswith("abort"):
        async with aclosing(agent.astream(request, stream_mode="messages")) as stream:
            async for message, _ in stream:
                if message.text.startswith("Done"):
                    return "aborted"
    try:
        result = await (agent.ainvoke(request) if job["streams"] else asyncio.to_thread(agent.invoke, request))
    except HAPError as error:
        return error.code
    if "reward" in job:
        await hyperspace.afeedback(result, reward=job["reward"])
    return result["messages"][-1].text


async def answer_all() -> list[str]:
    return await asyncio.gather(*map(answer, job["tasks"]))


answers = asyncio.run(answer_all())
# No flush: the middleware must finish its work when the program ends.
atexit.register(lambda: print(json.dumps({"answers": answers, "warnings": [record.getMessage() for record in log.buffer]})))
