"""An agent on OpenAI Agents with default timeouts. Its scripted model repeats a failed call, and follows an ID to `status`.

Usage: impatient_agent.py URL TOKEN TOOL ARGUMENTS PAUSE_SECONDS. Prints the tool results that the model read, as a JSON array.
"""

import asyncio
import json
import re
import sys

from agents import Agent, Model, ModelResponse, Runner, Usage, set_tracing_disabled
from agents.mcp import MCPServerStreamableHttp
from openai.types.responses import ResponseFunctionToolCall, ResponseOutputMessage, ResponseOutputText

url, token, tool, arguments, pause = sys.argv[1:]


class ScriptedModel(Model):
    results: list[str] = []

    async def get_response(self, system_instructions, input, *args, **kwargs):
        outputs = [item["output"] for item in input if item.get("type") == "function_call_output"]
        self.results = [output if isinstance(output, str) else "\n".join(part["text"] for part in output) for output in outputs]
        if self.results and "done" in self.results[-1]:
            text = ResponseOutputText(type="output_text", text="Finished.", annotations=[])
            output = ResponseOutputMessage(id="m", type="message", role="assistant", status="completed", content=[text])
            return ModelResponse([output], Usage(), None)

        name, values = tool, arguments
        if self.results:
            await asyncio.sleep(float(pause))
            if running := re.search(r'call status with "task_id": "(\w+)"', self.results[-1]):
                name, values = "status", json.dumps({"task_id": running[1]})
        call = ResponseFunctionToolCall(type="function_call", call_id=f"c{len(outputs)}", name=name, arguments=values)
        return ModelResponse([call], Usage(), None)

    def stream_response(self, *args, **kwargs):
        raise NotImplementedError("The agent does not stream.")


async def main() -> None:
    set_tracing_disabled(True)
    model = ScriptedModel()
    async with MCPServerStreamableHttp({"url": url, "headers": {"Authorization": f"Bearer {token}"}}) as server:
        await Runner.run(Agent("buyer", model=model, mcp_servers=[server]), "Get it done.")
    print(json.dumps(model.results))


asyncio.run(main())
