#!/usr/bin/env bash
# @ai-sdk/mcp 2.0.108 (npm) gives the model a schema that allows no arguments when an MCP tool defines them through
#   additionalProperties or anyOf.
# Expected: The model receives the input schema that the MCP server sent.
# Actual: "additionalProperties" is always set to false. This forbids every name not listed in "properties", including
#   the arguments that the server expects.
# Source: toolsFromDefinitions in src/tool/mcp-client.ts. JSON Schema 2020-12, section 10.3.2.3: additionalProperties
#   considers only the sibling "properties" and "patternProperties", not those inside anyOf.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @ai-sdk/mcp@2.0.108 ai@7.1.5 @modelcontextprotocol/sdk@1.32.2 ajv@8.17.1
cat > tools.mjs <<'JS'
const text = { type: 'string' };
export const tools = [
  { name: 'greet', inputSchema: { type: 'object', properties: { name: text } } },
  { name: 'set_labels', inputSchema: { type: 'object', additionalProperties: text } },
  { name: 'find_user', inputSchema: { type: 'object', anyOf: [{ properties: { mail: text }, required: ['mail'] }, { properties: { phone: text }, required: ['phone'] }] } },
];
export const examples = { greet: { name: 'Ada' }, set_labels: { colour: 'red' }, find_user: { phone: '555 0100' } };
JS
cat > server.mjs <<'JS'
import { Server } from '@modelcontextprotocol/sdk/server/index.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { ListToolsRequestSchema } from '@modelcontextprotocol/sdk/types.js';
import { tools } from './tools.mjs';
const server = new Server({ name: 'server', version: '1' }, { capabilities: { tools: {} } });
server.setRequestHandler(ListToolsRequestSchema, () => ({ tools }));
await server.connect(new StdioServerTransport());
JS
cat > client.mjs <<'JS'
import { createMCPClient } from '@ai-sdk/mcp';
import { Experimental_StdioMCPTransport } from '@ai-sdk/mcp/mcp-stdio';
import { generateText } from 'ai';
import { MockLanguageModelV4 } from 'ai/test';
import { Ajv } from 'ajv';
import { examples, tools } from './tools.mjs';
const isValid = (schema, example) => new Ajv({ strict: false }).validate(schema, example);
const model = new MockLanguageModelV4({
  doGenerate: async ({ tools: shown }) => {
    for (const { name, inputSchema } of tools) {
      const example = examples[name];
      const told = shown.find((tool) => tool.name === name).inputSchema;
      console.log(`${name}(${JSON.stringify(example)}) by the server's schema: ${isValid(inputSchema, example)}, by the model's: ${isValid(told, example)}`);
    }
    return { content: [{ type: 'text', text: 'Done.' }], finishReason: { unified: 'stop' }, usage: { inputTokens: {}, outputTokens: {} }, warnings: [] };
  },
});
const client = await createMCPClient({ transport: new Experimental_StdioMCPTransport({ command: 'node', args: ['server.mjs'] }) });
await generateText({ model, tools: await client.tools(), prompt: 'Hello' });
await client.close();
JS
diff - <(node client.mjs) <<'SEEN' && echo 'Seen again.'
greet({"name":"Ada"}) by the server's schema: true, by the model's: true
set_labels({"colour":"red"}) by the server's schema: true, by the model's: false
find_user({"phone":"555 0100"}) by the server's schema: true, by the model's: false
SEEN
