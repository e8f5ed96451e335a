#!/usr/bin/env bash
# @google/adk 2.0.0 (npm) declares an object parameter to Gemini without its properties when the tool is written with
#   mcp 1.28.1 (Python, conda-forge).
# Expected: The model receives as much of the tool's input schema as Gemini's schema format supports, which includes
#   properties and descriptions.
# Actual: A Pydantic model is a $ref, which is converted to an object without properties, so the address has no street
#   or city. An optional argument loses its description.
# Source: toGeminiSchema in dist/esm/utils/gemini_schema_util.js does not resolve $defs, and replaces a schema that has
#   Pydantic's "anyOf" with one of its branches.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'Skipped: this needs micromamba.'; exit 0; }
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 mcp=1.28.1 > install.log || { cat install.log; exit 1; }
npm install --silent --no-audit --no-fund --ignore-scripts @google/adk@2.0.0 @modelcontextprotocol/sdk@1.32.2
cat > server.py <<'PY'
from typing import Annotated

from mcp.server.fastmcp import FastMCP
from pydantic import BaseModel, Field


class Address(BaseModel):
    street: str
    city: str


server = FastMCP("shop")


@server.tool()
def send(
    address: Address,
    parcel: Annotated[str, Field(description="Number of the parcel")],
    note: Annotated[str | None, Field(description="Printed on the label")] = None,
) -> str:
    return "sent"


server.run()
PY
cat > try.mjs <<'JS'
import { MCPToolset } from '@google/adk';
const tools = new MCPToolset({ type: 'StdioConnectionParams', serverParams: { command: 'python/bin/python', args: ['server.py'] } });
const [tool] = await tools.getTools();
for (const [name, schema] of Object.entries(tool._getDeclaration().parameters.properties)) console.log(name, JSON.stringify(schema));
process.exit();
JS
diff - <(node try.mjs 2> errors.log || cat errors.log) <<'SEEN' && echo 'Seen again.'
address {"type":"OBJECT","properties":{}}
parcel {"type":"STRING","description":"Number of the parcel"}
note {"type":"STRING","nullable":true}
SEEN
