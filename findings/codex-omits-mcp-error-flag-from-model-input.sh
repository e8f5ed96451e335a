#!/usr/bin/env bash
# @openai/codex 0.177.3 (npm, Linux x64) sends the model the same output for a failed MCP call as for a successful one.
# Expected: The model can tell that a result had isError: true. MCP reports tool errors in the result so that the model
#   can see the failure and correct itself.
# Actual: Only the text is sent. The rollout's function_call_output has no status either; only a separate event has it.
# Source: MCP specification, "Tools", "Error Handling"; the requests that Codex sends to the model.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @openai/codex@0.177.3
cat > mcp.mjs <<'JS'
import { createInterface } from 'node:readline';
for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, params } = JSON.parse(line);
  const result =
    method === 'initialize' ? { protocolVersion: params.protocolVersion, capabilities: { tools: {} }, serverInfo: { name: 's', version: '1' } }
    : method === 'tools/list' ? { tools: [{ name: 'order', inputSchema: { type: 'object' }, annotations: { readOnlyHint: true } }] }
    : method === 'tools/call' && { content: [{ type: 'text', text: 'Order 17' }], isError: params.arguments.fail };
  if (id !== undefined) console.log(JSON.stringify({ jsonrpc: '2.0', id, ...(result ? { result } : { error: { code: -32601, message: method } }) }));
}
JS
cat > try.mjs <<'JS'
import { spawn } from 'node:child_process';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
const server = createServer(async (request, response) => {
  const outputs = (await json(request)).input.filter(item => item.type === 'function_call_output');
  const fail = outputs.length === 1;
  const item = { type: 'function_call', call_id: `isError=${fail}`, namespace: 'mcp__shop', name: 'order', arguments: JSON.stringify({ fail }) };
  if (outputs.length === 2) for (const { id, type, call_id, ...rest } of outputs) console.log(call_id, JSON.stringify(rest).replace(/[\d.]+ seconds/, 'N'));
  const events = [...(outputs.length < 2 ? [{ type: 'response.output_item.done', item }] : []), { type: 'response.completed', response: { id: 'r' } }];
  response.writeHead(200, { 'content-type': 'text/event-stream' }).end(events.map(event => `data: ${JSON.stringify(event)}\n\n`).join(''));
}).listen(0, '127.0.0.1', () => {
  const config = [
    'model=gpt-5.5', 'model_provider=local', `model_providers.local={name="local",base_url="http://127.0.0.1:${server.address().port}"}`,
    'mcp_servers.shop={command="node",args=["mcp.mjs"],required=true}', 'analytics.enabled=false', 'features.plugins=false',
  ];
  const env = { PATH: process.env.PATH, HOME: process.cwd(), HTTPS_PROXY: 'http://127.0.0.1:9' };
  spawn('node_modules/.bin/codex', ['exec', '--skip-git-repo-check', ...config.flatMap(value => ['-c', value]), 'Order'], { env, stdio: 'ignore' })
    .on('exit', () => process.exit());
});
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
isError=false {"output":[{"type":"input_text","text":"Wall time: N\nOutput:"},{"type":"input_text","text":"Order 17"}]}
isError=true {"output":[{"type":"input_text","text":"Wall time: N\nOutput:"},{"type":"input_text","text":"Order 17"}]}
SEEN
