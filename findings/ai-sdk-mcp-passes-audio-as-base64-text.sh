#!/usr/bin/env bash
# @ai-sdk/mcp 2.0.108 (npm) passes audio from an MCP tool to the model as base64 text.
# Expected: Audio is passed as audio, just as images are passed as images, or is omitted.
# Actual: Only text and image blocks are converted. Any other block is serialized as JSON text, so a minute of speech
#   costs hundreds of thousands of tokens.
# Source: toModelOutput on the tools returned by createMCPClient().tools(). MCP has supported audio content since
#   revision 2025-03-26.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @ai-sdk/mcp@2.0.108 @modelcontextprotocol/sdk@1.32.2
cat > server.mjs <<'JS'
import { Server } from '@modelcontextprotocol/sdk/server/index.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { CallToolRequestSchema, ListToolsRequestSchema } from '@modelcontextprotocol/sdk/types.js';
const server = new Server({ name: 'media', version: '1.0.0' }, { capabilities: { tools: {} } });
const blocks = { draw: { type: 'image', data: 'iVBORw0KGgo=', mimeType: 'image/png' }, speak: { type: 'audio', data: 'UklGRg==', mimeType: 'audio/wav' } };
server.setRequestHandler(ListToolsRequestSchema, () => ({ tools: Object.keys(blocks).map(name => ({ name, inputSchema: { type: 'object' } })) }));
server.setRequestHandler(CallToolRequestSchema, ({ params }) => ({ content: [blocks[params.name]] }));
await server.connect(new StdioServerTransport());
JS
cat > try.mjs <<'JS'
import { createMCPClient } from '@ai-sdk/mcp';
import { Experimental_StdioMCPTransport } from '@ai-sdk/mcp/mcp-stdio';
const client = await createMCPClient({ transport: new Experimental_StdioMCPTransport({ command: 'node', args: ['server.mjs'] }) });
for (const [name, tool] of Object.entries(await client.tools())) {
  const output = await tool.execute({}, { toolCallId: '1', messages: [] });
  console.log(name, JSON.stringify((await tool.toModelOutput({ toolCallId: '1', input: {}, output })).value));
}
await client.close();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
draw [{"type":"file","mediaType":"image/png","data":{"type":"data","data":"iVBORw0KGgo="}}]
speak [{"type":"text","text":"{\"type\":\"audio\",\"data\":\"UklGRg==\",\"mimeType\":\"audio/wav\"}"}]
SEEN
