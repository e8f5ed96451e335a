#!/usr/bin/env bash
# @mastra/server 1.68.0 (npm) cancels an A2A task when the client's stream disconnects.
# Expected: The task keeps running, so that the client can poll it or subscribe again.
# Actual: Its state becomes "canceled". A task from a non-blocking message/send does keep running.
# Source: The handler of message/stream passes the request's abort signal to the agent. A2A's tasks/resubscribe exists for
#   a client whose stream broke while the task is active.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @mastra/core@1.71.0 @mastra/server@1.68.0 @mastra/express@1.5.12 express@5.2.1 zod@4.6.7
cat > try.mjs <<'JS'
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { Mastra } from '@mastra/core';
import { Agent } from '@mastra/core/agent';
import { MastraServer } from '@mastra/express';
import { InMemoryTaskStore } from '@mastra/server/a2a/store';
import express from 'express';
const end = { finishReason: 'stop', usage: { inputTokens: 1, outputTokens: 1, totalTokens: 2 } };
const chunks = [{ type: 'text-start', id: '1' }, { type: 'text-delta', id: '1', delta: 'Done.' }, { type: 'text-end', id: '1' }, { type: 'finish', ...end }];
const model = {
  specificationVersion: 'v2', provider: 'script', modelId: 'slow', supportedUrls: {},
  doGenerate: () => delay(3000, { content: [{ type: 'text', text: 'Done.' }], warnings: [], ...end }),
  doStream: () => delay(3000, { stream: ReadableStream.from(chunks) }),
};
const mastra = new Mastra({ logger: false, agents: { slow: new Agent({ id: 'slow', name: 'slow', instructions: 'Wait.', model }) } });
const app = express().use(express.json());
await new MastraServer({ app, mastra, taskStore: new InMemoryTaskStore() }).init();
const server = app.listen(0, '127.0.0.1');
await once(server, 'listening');
const call = (method, params) => fetch(`http://127.0.0.1:${server.address().port}/api/a2a/slow`, {
  method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
});
for (const method of ['message/send', 'message/stream']) {
  const message = { kind: 'message', messageId: crypto.randomUUID(), role: 'user', parts: [{ kind: 'text', text: 'Go.' }] };
  const reader = (await call(method, { message, configuration: { blocking: false } })).body.getReader();
  const { id } = JSON.parse(/\{.*\}/.exec(new TextDecoder().decode((await reader.read()).value))[0]).result;
  await reader.cancel();
  let state;
  for (let polls = 0; polls < 60 && !['completed', 'canceled'].includes(state); polls++) {
    await delay(500);
    state = (await (await call('tasks/get', { id })).json()).result.status.state;
  }
  console.log(`${method}, then a disconnect: ${state}`);
}
process.exit();
JS
diff - <(MASTRA_TELEMETRY_DISABLED=1 node try.mjs) <<'SEEN' && echo 'Seen again.'
message/send, then a disconnect: completed
message/stream, then a disconnect: canceled
SEEN
