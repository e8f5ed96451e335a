#!/usr/bin/env bash
# openai-agents 0.10.5 (Python, conda-forge) makes optional MCP tool arguments required when it converts schemas to
#   strict mode.
# Expected: An optional argument becomes nullable in the strict schema. @openai/agents 0.20.0 (npm) does this and
#   removes the nulls before the call.
# Actual: The model must supply a value for every argument, so it has to invent values such as a pagination cursor or a
#   filter.
# Source: convert_schemas_to_strict calls ensure_strict_json_schema, which lists all properties under "required".
#   OpenAI's "Structured Outputs" guide emulates optional properties with null.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @openai/agents@0.20.0 zod@4.6.7
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 openai-agents=0.10.5 mcp=1.28.1 > install.log || { cat install.log; exit 1; }
cat > server.py <<'PY'
from mcp.server.fastmcp import FastMCP

server = FastMCP("shop", log_level="ERROR")

@server.tool()
def orders(customer: str, cursor: str = "") -> str:
    return "none"

server.run()
PY
cat > agent.py <<'PY'
import asyncio, json
from agents import Agent, RunContextWrapper
from agents.mcp import MCPServerStdio, MCPUtil

async def main():
    async with MCPServerStdio({"command": "python/bin/python", "args": ["server.py"]}) as server:
        for strict in (False, True):
            (tool,) = await MCPUtil.get_function_tools(server, strict, RunContextWrapper(None), Agent("a"))
            print("Python, strict" if strict else "as served", tool.params_json_schema["required"], tool.params_json_schema["properties"]["cursor"]["type"])

asyncio.run(main())
PY
cat > agent.mjs <<'JS'
import { MCPServerStdio, getAllMcpTools } from '@openai/agents';
const server = new MCPServerStdio({ command: 'python/bin/python', args: ['server.py'] });
await server.connect();
const [{ parameters }] = await getAllMcpTools({ mcpServers: [server], convertSchemasToStrict: true });
console.log('JavaScript, strict', parameters.required, parameters.properties.cursor.anyOf.map(choice => choice.type).join(' or '));
await server.close();
JS
diff - <(python/bin/python agent.py 2> errors.log; node agent.mjs 2> errors.log) <<'SEEN' && echo 'Seen again.'
as served ['customer'] string
Python, strict ['customer', 'cursor'] string
JavaScript, strict [ 'customer', 'cursor' ] string or null
SEEN
