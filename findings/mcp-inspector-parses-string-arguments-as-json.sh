#!/usr/bin/env bash
# @modelcontextprotocol/inspector 2.12.0 (npm) sends --tool-arg id=12345678901234567890 as the number
#   12345678901234567000, although the parameter is a string.
# Expected: The Inspector has the tool's schema, so it sends a parameter of type "string" unchanged.
# Actual: Any value that parses as JSON is sent as that JSON value. Identifiers lose their type and sometimes digits,
#   and "1.0" becomes 1.
# Source: The CLI's parser for key=value pairs. The tool's schema declares {"id": {"type": "string"}}.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/inspector@2.12.0 @modelcontextprotocol/sdk@1.32.2
cat > server.mjs <<'JS'
import { Server } from '@modelcontextprotocol/sdk/server/index.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { CallToolRequestSchema, ListToolsRequestSchema } from '@modelcontextprotocol/sdk/types.js';
const server = new Server({ name: 'echo', version: '1.0.0' }, { capabilities: { tools: {} } });
const inputSchema = { type: 'object', properties: { id: { type: 'string' } }, required: ['id'] };
server.setRequestHandler(ListToolsRequestSchema, () => ({ tools: [{ name: 'echo', description: 'Says what it got.', inputSchema }] }));
server.setRequestHandler(CallToolRequestSchema, ({ params }) => ({ content: [{ type: 'text', text: JSON.stringify(params.arguments) }] }));
await server.connect(new StdioServerTransport());
JS
for id in 00123 12345678901234567890 1.0; do
  npx --no-install mcp-inspector --cli node server.mjs --method tools/call --tool-name echo --tool-arg "id=$id" > answer.json
  echo "$id: $(node -p 'JSON.parse(fs.readFileSync("answer.json")).content[0].text')"
done > seen.txt
diff - seen.txt <<'SEEN' && echo 'Seen again.'
00123: {"id":"00123"}
12345678901234567890: {"id":12345678901234567000}
1.0: {"id":1}
SEEN
