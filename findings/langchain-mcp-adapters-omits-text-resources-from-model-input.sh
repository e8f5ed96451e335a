#!/usr/bin/env bash
# @langchain/mcp-adapters 2.0.3 (npm) does not pass text to the model when an MCP server returns it as an embedded
#   resource.
# Expected: The model receives the content of a text file that a tool returns as a resource.
# Actual: The message has empty content and the status "success". The text is in `artifact`, which is not sent to the
#   model.
# Source: The default outputHandling of MultiServerMCPClient routes all resources to the artifact, including plain text.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/mcp-adapters@2.0.3 @langchain/core@1.5.1 @modelcontextprotocol/sdk@1.32.2
cat > server.mjs <<'JS'
import { Server } from '@modelcontextprotocol/sdk/server/index.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { CallToolRequestSchema, ListToolsRequestSchema } from '@modelcontextprotocol/sdk/types.js';
const server = new Server({ name: 'files', version: '1.0.0' }, { capabilities: { tools: {} } });
server.setRequestHandler(ListToolsRequestSchema, () => ({ tools: [{ name: 'read', inputSchema: { type: 'object' } }] }));
server.setRequestHandler(CallToolRequestSchema, () => ({ content: [{ type: 'resource', resource: { uri: 'file:///notes.txt', mimeType: 'text/plain', text: 'Buy tea.' } }] }));
await server.connect(new StdioServerTransport());
JS
cat > try.mjs <<'JS'
import { MultiServerMCPClient } from '@langchain/mcp-adapters';
const client = new MultiServerMCPClient({ mcpServers: { files: { transport: 'stdio', command: 'node', args: ['server.mjs'] } } });
const [read] = await client.getTools();
const { status, content, artifact } = await read.invoke({ type: 'tool_call', id: '1', name: read.name, args: {} });
console.log(JSON.stringify({ status, content, artifact }));
await client.close();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"status":"success","content":[],"artifact":[{"type":"resource","resource":{"uri":"file:///notes.txt","mimeType":"text/plain","text":"Buy tea."}}]}
SEEN
