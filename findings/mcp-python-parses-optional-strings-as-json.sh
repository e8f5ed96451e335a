#!/usr/bin/env bash
# An mcp 1.28.1 (Python, conda-forge) tool with an optional string parameter rejects a string that contains a JSON
#   object and converts "null" to None.
# Expected: `text: str | None = None` accepts every string that `text: str` accepts. Agents pass configuration files and
#   the output of other tools as strings.
# Actual: Every argument whose annotation is not exactly str is first parsed as JSON. An object then fails as "not a
#   valid string", and "null" becomes None.
# Source: pre_parse_json in mcp/server/fastmcp/utilities/func_metadata.py, intended for clients that send lists as
#   strings. The tool's schema declares string or null.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 mcp=1.28.1 > install.log || { cat install.log; exit 1; }
cat > try.py <<'PY'
import asyncio
from mcp.server.fastmcp import FastMCP
from mcp.shared.memory import create_connected_server_and_client_session as connect

server = FastMCP("notes")

@server.tool()
def required(text: str) -> str:
    return repr(text)

@server.tool()
def optional(text: str | None = None) -> str:
    return repr(text)

async def main():
    async with connect(server._mcp_server) as client:
        for text in ('a', 'null', '{"port": 80}'):
            for tool in ("required", "optional"):
                answer = await client.call_tool(tool, {"text": text})
                print(text, tool, "refused" if answer.isError else answer.content[0].text)

asyncio.run(main())
PY
diff - <(python/bin/python try.py 2> errors.log) <<'SEEN' && echo 'Seen again.'
a required 'a'
a optional 'a'
null required 'null'
null optional None
{"port": 80} required '{"port": 80}'
{"port": 80} optional refused
SEEN
