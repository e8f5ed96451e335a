#!/usr/bin/env bash
# An mcp 1.28.1 (Python, conda-forge) tool that returns a datetime or a UUID has no structured result, and its text has
#   quotes. A tool of the same server rejects that text for a parameter of the same type.
# Expected: The value is wrapped in {"result": ...} like a str, or its text is the bare value.
# Actual: These classes are neither primitives nor have type hints, so the tool gets no output schema. Their text is JSON.
# Source: _try_create_model_and_schema and _convert_to_content in mcp/server/fastmcp/utilities/func_metadata.py.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 mcp=1.28.1 > install.log || { cat install.log; exit 1; }
cat > try.py <<'PY'
import asyncio
from datetime import datetime
from uuid import UUID
from mcp.server.fastmcp import FastMCP
from mcp.shared.memory import create_connected_server_and_client_session as connect

async def round_trip(value):
    server = FastMCP("calendar")

    @server.tool()
    def give() -> type(value):
        return value

    @server.tool()
    def take(value: type(value)) -> str:
        return "accepted"

    async with connect(server._mcp_server) as client:
        given = await client.call_tool("give", {})
        taken = await client.call_tool("take", {"value": given.content[0].text})
        print(given.content[0].text, given.structuredContent, "refused" if taken.isError else "accepted")

for value in ("Oslo", datetime(2027, 3, 1, 10), UUID(int=1)):
    asyncio.run(round_trip(value))
PY
diff - <(python/bin/python try.py 2> errors.log) <<'SEEN' && echo 'Seen again.'
Oslo {'result': 'Oslo'} accepted
"2027-03-01T10:00:00" None refused
"00000000-0000-0000-0000-000000000001" None refused
SEEN
