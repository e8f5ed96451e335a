#!/usr/bin/env bash
# @genkit-ai/mcp 1.42.0 (npm) reads the list [12, 34] from a tool written with mcp 1.28.1 (Python, conda-forge) as
#   "1234".
# Expected: A list returned by a Python tool reaches the Genkit agent as a list, or at least as two strings.
# Actual: Without a return annotation, the Python SDK sends one text block per item. Genkit concatenates the blocks
#   without a separator, and does the same for error text. The annotation "-> list[int]" avoids the problem.
# Source: MCP 2025-11-25, "Tools", Tool Result: content may contain several items. toText in src/util/tools.ts joins
#   them with ''.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'Skipped: this needs micromamba.'; exit 0; }
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 mcp=1.28.1 > install.log || { cat install.log; exit 1; }
npm install --silent --no-audit --no-fund --ignore-scripts @genkit-ai/mcp@1.42.0 genkit@1.42.0
cat > server.py <<'PY'
from mcp.server.fastmcp import FastMCP

server = FastMCP("shop")

@server.tool()
def prices():
    return [12, 34]

@server.tool()
def typed_prices() -> list[int]:
    return [12, 34]

server.run()
PY
cat > client.mjs <<'JS'
import { createMcpClient } from '@genkit-ai/mcp';
import { genkit } from 'genkit';
const client = createMcpClient({ name: 'shop', mcpServer: { command: 'python/bin/python', args: ['server.py'] } });
await client.ready();
for (const tool of await client.getActiveTools(genkit({}))) console.log(`${tool.__action.name}: ${JSON.stringify(await tool({}))}`);
await client.disable();
JS
diff - <(timeout 100 node client.mjs 2> log) <<'SEEN' && echo 'Seen again.'
shop/prices: "1234"
shop/typed_prices: {"result":[12,34]}
SEEN
