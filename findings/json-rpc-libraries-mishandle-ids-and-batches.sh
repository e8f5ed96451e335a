#!/usr/bin/env bash
# Three libraries for JSON-RPC 2.0, on which MCP and A2A are based, mishandle null ids or batches.
#
# jayson 5.0.0 (npm) does not respond to a JSON-RPC 2.0 request whose id is null.
# Expected: Only a request without an "id" member is a notification. A request with "id": null receives a response with
#   "id": null.
# Actual: The method runs but no response is sent, because null is treated as a missing id.
# Source: Utils.Request.isNotification in lib/utils.js. JSON-RPC 2.0, section 4.1, defines a notification as a request
#   without an "id" member.
#
# json-rpc-2.0 1.8.1 (npm) responds to a batch of one request with an object instead of an array.
# Expected: The response to a batch is an array. A client that builds batches in a loop will sometimes send a batch of
#   one.
# Actual: The server unwraps any array that contains exactly one response. This also affects a batch of one request and
#   one notification.
# Source: JSONRPCServer.receive in dist/server.js tests `if (responses.length === 1)`. JSON-RPC 2.0, section 6,
#   specifies an Array.
#
# @open-rpc/client-js 2.1.0 (npm) sends a separate HTTP request for each call between startBatch() and stopBatch().
# Expected: The calls are sent as one JSON-RPC batch, as in the documented example for both methods.
# Actual: request() first awaits the connection, even if it is already open. By the time it resumes, stopBatch() has
#   already closed the empty batch. Batching works only if the caller yields before stopBatch().
# Source: request() and stopBatch() in dist/index.js; startBatch() in dist/Client.d.ts.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts jayson@5.0.0 json-rpc-2.0@1.8.1 @open-rpc/client-js@2.1.0

cat > try.mjs <<'JS'
import jayson from 'jayson/index.js';
const server = new jayson.Server({ echo: (args, done) => done(null, args[0]) });
for (const id of [1, null]) server.call({ jsonrpc: '2.0', id, method: 'echo', params: ['hi'] }, (error, reply) => console.log(id, JSON.stringify(error ?? reply)));
JS
diff - <(node try.mjs) <<'SEEN'
1 {"jsonrpc":"2.0","id":1,"result":"hi"}
null undefined
SEEN

cat > try.mjs <<'JS'
import { JSONRPCServer } from 'json-rpc-2.0';
const server = new JSONRPCServer();
server.addMethod('echo', text => text);
const call = id => ({ jsonrpc: '2.0', id, method: 'echo', params: ['hi'] });
const notification = { jsonrpc: '2.0', method: 'echo', params: ['hi'] };
for (const [what, batch] of Object.entries({ 'two calls': [call(1), call(2)], 'one call': [call(1)], 'a call and a notification': [call(1), notification] }))
  console.log(what, Array.isArray(await server.receive(batch)) ? 'array' : 'object');
JS
diff - <(node try.mjs) <<'SEEN'
two calls array
one call object
a call and a notification object
SEEN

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
diff - <(node try.mjs) <<'SEEN'
As documented: 3 HTTP request(s), 0 batch(es)
After a moment: 1 HTTP request(s), 1 batch(es)
SEEN
echo 'Seen again.'
