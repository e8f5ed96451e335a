#!/usr/bin/env bash
# json-rpc-2.0 1.8.1 (npm) responds to a batch of one request with an object instead of an array.
# Expected: The response to a batch is an array. A client that builds batches in a loop will sometimes send a batch of
#   one.
# Actual: The server unwraps any array that contains exactly one response. This also affects a batch of one request and
#   one notification.
# Source: JSONRPCServer.receive in dist/server.js tests `if (responses.length === 1)`. JSON-RPC 2.0, section 6,
#   specifies an Array.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts json-rpc-2.0@1.8.1
cat > try.mjs <<'JS'
import { JSONRPCServer } from 'json-rpc-2.0';
const server = new JSONRPCServer();
server.addMethod('echo', text => text);
const call = id => ({ jsonrpc: '2.0', id, method: 'echo', params: ['hi'] });
const notification = { jsonrpc: '2.0', method: 'echo', params: ['hi'] };
for (const [what, batch] of Object.entries({ 'two calls': [call(1), call(2)], 'one call': [call(1)], 'a call and a notification': [call(1), notification] }))
  console.log(what, Array.isArray(await server.receive(batch)) ? 'array' : 'object');
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
two calls array
one call object
a call and a notification object
SEEN
