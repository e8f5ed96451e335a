#!/usr/bin/env bash
# @open-rpc/client-js 2.1.0 (npm) sends a separate HTTP request for each call between startBatch() and stopBatch().
# Expected: The calls are sent as one JSON-RPC batch, as in the documented example for both methods.
# Actual: request() first awaits the connection, even if it is already open. By the time it resumes, stopBatch() has
#   already closed the empty batch. Batching works only if the caller yields before stopBatch().
# Source: request() and stopBatch() in dist/index.js; startBatch() in dist/Client.d.ts.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @open-rpc/client-js@2.1.0
cat > try.mjs <<'JS'
import { createServer } from 'node:http';
import { setImmediate as moment } from 'node:timers/promises';
import { Client, HTTPTransport, RequestManager } from '@open-rpc/client-js';
let bodies = [];
const answer = ({ id, params }) => ({ jsonrpc: '2.0', id, result: params[0] });
const server = createServer(async (request, response) => {
  const body = JSON.parse((await request.toArray()).join(''));
  bodies.push(body);
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify(Array.isArray(body) ? body.map(answer) : answer(body)));
});
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const client = new Client(new RequestManager([new HTTPTransport(`http://127.0.0.1:${server.address().port}`)]));
await client.request({ method: 'echo', params: ['connected'] });
for (const isPatient of [false, true]) {
  bodies = [];
  client.startBatch();
  const answers = ['a', 'b', 'c'].map((text) => client.request({ method: 'echo', params: [text] }));
  if (isPatient) await moment();
  client.stopBatch();
  await Promise.all(answers);
  console.log(`${isPatient ? 'After a moment' : 'As documented'}: ${bodies.length} HTTP request(s), ${bodies.filter(Array.isArray).length} batch(es)`);
}
server.close();
server.closeAllConnections();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
As documented: 3 HTTP request(s), 0 batch(es)
After a moment: 1 HTTP request(s), 1 batch(es)
SEEN
