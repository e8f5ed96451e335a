#!/usr/bin/env bash
# @openai/agents 0.20.0 (npm) shows the model an MCP tool's image as base64 text if the result also has a resource link.
# Expected: The image stays an image, and only the link becomes text or is omitted.
# Actual: One block of an unknown type turns the whole result into a single JSON text, including the image's bytes.
# Source: normalizeStructuredToolOutputs in @openai/agents-core gives up on the first item that it cannot convert. MCP has
#   had resource links since revision 2025-06-18.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @openai/agents@0.20.0 zod@4.6.7 @modelcontextprotocol/sdk@1.32.3
cat > server.mjs <<'JS'
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
const server = new McpServer({ name: 'charts', version: '1.0.0' });
const image = { type: 'image', data: 'iVBORw0KGgo=', mimeType: 'image/png' };
server.registerTool('text', {}, () => ({ content: [image, { type: 'text', text: 'report' }] }));
server.registerTool('link', {}, () => ({ content: [image, { type: 'resource_link', uri: 'demo://report', name: 'report' }] }));
await server.connect(new StdioServerTransport());
JS
cat > try.mjs <<'JS'
import { Agent, MCPServerStdio, Runner, Usage } from '@openai/agents';
const server = new MCPServerStdio({ command: 'node', args: ['server.mjs'], clientSessionTimeoutSeconds: 60 });
await server.connect();
for (const name of ['text', 'link']) {
  const getResponse = async ({ input }) => {
    const result = input.find?.(item => item.type === 'function_call_result');
    if (!result) return { usage: new Usage(), output: [{ type: 'function_call', callId: '1', name, arguments: '{}' }] };
    const items = [result.output].flat();
    console.log(`beside a ${name}:`, items.map(item => item.type).join(), '- base64 in a text:', items.some(item => item.text?.includes('iVBOR') ?? false));
    return { usage: new Usage(), output: [{ type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'Done.' }] }] };
  };
  await new Runner({ tracingDisabled: true }).run(new Agent({ name: 'reader', model: { getResponse }, mcpServers: [server] }), 'Draw.');
}
await server.close();
JS
diff - <(OPENAI_AGENTS_DISABLE_TRACING=1 node try.mjs) <<'SEEN' && echo 'Seen again.'
beside a text: input_image,input_text - base64 in a text: false
beside a link: text - base64 in a text: true
SEEN
