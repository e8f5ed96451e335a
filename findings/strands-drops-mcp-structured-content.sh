#!/usr/bin/env bash
# @strands-agents/sdk 1.19.0 (npm) reports "no output" to the model when an MCP tool returns only structured content.
# Expected: The model receives the tool's result from either `content` or `structuredContent`.
# Actual: The model receives "Tool execution completed successfully with no output." The structured content is dropped
#   and the call counts as successful.
# Source: The conversion in McpTool reads only `content`. MCP 2025-11-25, "Structured Content": a server SHOULD also
#   return the result as text for older clients, but is not required to.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts --legacy-peer-deps @strands-agents/sdk@1.19.0 @modelcontextprotocol/sdk@1.32.2 @opentelemetry/api@1.10.0 zod@4.6.7
cat > try.mjs <<'JS'
import { McpClient } from '@strands-agents/sdk';
import { InMemoryTransport } from '@modelcontextprotocol/sdk/inMemory.js';
import { Server } from '@modelcontextprotocol/sdk/server/index.js';
import { CallToolRequestSchema, ListToolsRequestSchema } from '@modelcontextprotocol/sdk/types.js';
const structuredContent = { balance: 42 };
const answers = { both: { content: [{ type: 'text', text: '{"balance":42}' }], structuredContent }, structured: { content: [], structuredContent } };
const server = new Server({ name: 'bank', version: '1' }, { capabilities: { tools: {} } });
server.setRequestHandler(ListToolsRequestSchema, () => ({ tools: Object.keys(answers).map(name => ({ name, inputSchema: { type: 'object' } })) }));
server.setRequestHandler(CallToolRequestSchema, request => answers[request.params.name]);
const [ours, theirs] = InMemoryTransport.createLinkedPair();
await server.connect(theirs);
for (const tool of await new McpClient({ transport: ours }).listTools()) {
  const run = tool.stream({ toolUse: { name: tool.name, toolUseId: '1', input: {} } });
  let step;
  do step = await run.next(); while (!step.done);
  console.log(`${tool.name}: ${step.value.status}, ${step.value.content.map(block => block.text).join()}`);
}
process.exit();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
both: success, {"balance":42}
structured: success, Tool execution completed successfully with no output.
SEEN
