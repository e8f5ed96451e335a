#!/usr/bin/env bash
# @ag-ui/a2a 0.0.6 (npm) shows "10" when an A2A agent streams 110 digit by digit in status messages, and shows no
#   message when the result is an artifact.
# Expected: The adapter concatenates all chunks, as for 2, 1, 0 (210), and the task's result appears in the chat.
# Actual: A chunk that equals the accumulated text is dropped, although it has its own message id. No run reports an
#   error.
# Source: convertA2AEventToAGUIEvents infers from a chunk's text whether it is a delta or the full text, and forwards
#   artifacts only as RAW events. The package is built on the A2A 0.2 SDK.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @ag-ui/{a2a@0.0.6,client@1.0.5,core@1.0.5} @a2a-js/sdk@0.2.5
cat > try.mjs <<'JS'
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { A2AClient } from '@a2a-js/sdk/client';
import { A2AAgent } from '@ag-ui/a2a';
const text = text => [{ kind: 'text', text }];
const working = piece => ({ kind: 'status-update', final: false, status: { state: 'working', message: { kind: 'message', role: 'agent', messageId: randomUUID(), parts: text(piece) } } });
const answers = {
  'pieces 2|1|0': ['2', '1', '0'].map(working),
  'pieces 1|1|0': ['1', '1', '0'].map(working),
  'pieces 1|0|0': ['1', '0', '0'].map(working),
  'artifact 110': [{ kind: 'artifact-update', lastChunk: true, artifact: { artifactId: 'a', parts: text('110') } }],
};
const server = createServer(async (request, response) => {
  if (request.method === 'GET') return response.end(JSON.stringify({
    name: 'Shop', description: 'Tells prices.', version: '1', protocolVersion: '0.2.5', url, capabilities: { streaming: true }, defaultInputModes: ['text/plain'], defaultOutputModes: ['text/plain'], skills: [] }));
  const { id, params: { message: { contextId, parts } } } = await json(request), taskId = randomUUID();
  const send = result => response.write(`data: ${JSON.stringify({ jsonrpc: '2.0', id, result })}\n\n`);
  response.setHeader('content-type', 'text/event-stream');
  send({ kind: 'task', id: taskId, contextId, status: { state: 'submitted' } });
  for (const event of [...answers[parts[0].text], { kind: 'status-update', final: true, status: { state: 'completed' } }]) send({ taskId, contextId, ...event });
  response.end();
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const url = `http://127.0.0.1:${server.address().port}`;
for (const content of Object.keys(answers)) {
  const { newMessages } = await new A2AAgent({ a2aClient: new A2AClient(url), initialMessages: [{ id: randomUUID(), role: 'user', content }] }).runAgent();
  console.log(`${content}: ${JSON.stringify(newMessages.map(message => message.content))}`);
}
server.close();
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
pieces 2|1|0: ["210"]
pieces 1|1|0: ["10"]
pieces 1|0|0: ["100"]
artifact 110: []
SEEN
