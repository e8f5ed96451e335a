"""The Python agents of GatewayConformanceTests. They know only a base URL and a key, and print the ID of each task's last response."""

import json
import sys

from anthropic import Anthropic, beta_tool
from anthropic.lib.tools import ToolError
from openai import OpenAI

job = json.loads(sys.argv[1])
openai = OpenAI(base_url=job["url"] + "/v1", api_key=job["key"], max_retries=0)
anthropic = Anthropic(base_url=job["url"], api_key=job["key"], max_retries=0)
SCHEMA = {"type": "object", "properties": {"order": {"type": "string"}, "reason": {"type": "string"}}}


def refund(order: str, reason: str) -> str:
    if not reason.startswith("RC-"):
        raise ToolError(job["error"])
    return "Done."


def total(order: str, reason: str) -> str:
    return "Done." if reason.startswith("RC-") else json.dumps({"success": False, "error": job["error"]})


def route(order: str, reason: str) -> str:
    return "Done."


FUNCTIONS = {function.__name__: function for function in (refund, total, route)}
DECLARATIONS = [{"name": name, "parameters": SCHEMA, "strict": True} for name in FUNCTIONS]


def execute(call):
    try:
        return FUNCTIONS[call.name](**json.loads(call.arguments))
    except ToolError as error:
        return f"Error: {error}"


def send(api, finish, **request):
    request.update(model="support", user=job["user"], store=False)
    if not job["streams"]:
        return api.create(**request)
    with api.stream(**request) as stream:
        return finish(stream)


def chat(task, rounds):
    history = [{"role": "system", "content": job["instructions"]}, {"role": "user", "content": task}]
    tools = [{"type": "function", "function": declaration} for declaration in DECLARATIONS]
    for _ in range(rounds):
        response = send(openai.chat.completions, lambda stream: stream.get_final_completion(), messages=history, tools=tools)
        message = response.choices[0].message
        if not message.tool_calls:
            break
        history += [message.model_dump(), *({"role": "tool", "tool_call_id": call.id, "content": execute(call.function)} for call in message.tool_calls)]
    return response


def responses(task, rounds):
    history = [{"role": "user", "content": task}]
    tools = [{"type": "function", **declaration} for declaration in DECLARATIONS]
    for _ in range(rounds):
        response = send(openai.responses, lambda stream: stream.get_final_response(), instructions=job["instructions"], input=history, tools=tools)
        calls = [item for item in response.output if item.type == "function_call"]
        if not calls:
            break
        history += [*response.output, *({"type": "function_call_output", "call_id": call.call_id, "output": execute(call)} for call in calls)]
    return response


def messages(task, rounds):
    return anthropic.beta.messages.tool_runner(
        model="support",
        max_tokens=1000,
        system=job["instructions"],
        messages=[{"role": "user", "content": task}],
        tools=[beta_tool(function) for function in FUNCTIONS.values()],
        metadata={"user_id": job["user"]},
        stream=job["streams"],
        max_iterations=rounds,
    ).until_done()


def rate(**body):
    if job["api"] == "messages":
        anthropic.post("/v1/feedback", body=body, cast_to=object)
    else:
        openai.post("/feedback", body=body, cast_to=object)


agent = {"chat": chat, "responses": responses, "messages": messages}[job["api"]]
for task in job["tasks"]:
    last = agent(task, 1 if task.startswith("route") else 9)
    if task == "hello":
        rate(id=last.id, by="reviewer", reward=False, correction="Greet by name.")
    if task.startswith("route"):
        rate(id=last.id, reward=True)
    print(last.id)
