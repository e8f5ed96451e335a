#!/usr/bin/env bash
# @portkey-ai/gateway 1.15.2 with @hono/node-server 1.19.20 (npm) on Node.js 20 fails a streamed chat completion from the openai provider.
# Expected: The gateway relays the stream. Its dependency range, ^1.3.3, includes this version of @hono/node-server.
# Actual: It logs "TypeError: immutable" and responds with HTTP 500. It keeps running, and completions that are not streamed succeed.
#   Restoring Node's own Response class after the gateway starts avoids the error.
# Source: The gateway wraps a stream in new Response(body, upstreamResponse), then appends headers in updateHeaders
#   (build/start-server.js). @hono/node-server replaces the global Response with a class (src/response.ts) that reuses the immutable
#   Headers of the fetch() response. The Fetch Standard's constructor copies them.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @portkey-ai/gateway@1.15.2 @hono/node-server@1.19.20 hono@4.13.28
cat > try.mjs <<'JS'
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Server } from 'node:net';
import { json } from 'node:stream/consumers';
import { format } from 'node:util';

const provider = createServer(async (request, response) => {
  const { stream } = await json(request);
  const choice = { index: 0, [stream ? 'delta' : 'message']: { role: 'assistant', content: 'It is sunny.' }, finish_reason: 'stop' };
  const body = JSON.stringify({ id: 'chat-1', object: stream ? 'chat.completion.chunk' : 'chat.completion', created: 1, model: 'tiny', choices: [choice] });
  response.writeHead(200, { 'content-type': stream ? 'text/event-stream' : 'application/json' });
  response.end(stream ? `data: ${body}\n\ndata: [DONE]\n\n` : body);
}).listen(0, '127.0.0.1');
await once(provider, 'listening');

// The gateway has no option for its address, so this binds it to a free loopback port.
let gateway;
const { listen } = Server.prototype;
Server.prototype.listen = function () { return gateway = listen.call(this, 0, '127.0.0.1'); };
const print = console.log, errors = new Set(), NodeResponse = Response;
console.log = console.clear = () => {};
console.error = (...values) => errors.add(format(...values).match(/TypeError: .*/)?.[0]);
process.argv.push('--headless');
await import('@portkey-ai/gateway/build/start-server.js');
print();

async function chat(label, stream) {
  errors.clear();
  const response = await fetch(`http://127.0.0.1:${gateway.address().port}/v1/chat/completions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'x-portkey-provider': 'openai', 'x-portkey-custom-host': `http://127.0.0.1:${provider.address().port}/v1` },
    body: JSON.stringify({ model: 'tiny', messages: [{ role: 'user', content: 'Weather?' }], stream }),
  });
  const text = await response.text();
  print(`${label}: ${response.status} ${text.match(/It is sunny\./)?.[0] ?? text}`);
  for (const error of errors) if (error) print(`  logged ${error}`);
}
await chat('streamed', true);
await chat('not streamed', false);
Object.defineProperty(globalThis, 'Response', { value: NodeResponse });
await chat("streamed, with Node's Response", true);
process.exit();
JS
# The first line is the gateway's start-up animation.
diff - <(timeout 60 node try.mjs | tail -n +2) <<'SEEN' && echo 'Seen again.'
streamed: 500 {"status":"failure","message":"Something went wrong"}
  logged TypeError: immutable
not streamed: 200 It is sunny.
streamed, with Node's Response: 200 It is sunny.
SEEN
