#!/usr/bin/env bash
# jayson 5.0.0 (npm) does not respond to a JSON-RPC 2.0 request whose id is null.
# Expected: Only a request without an "id" member is a notification. A request with "id": null receives a response with
#   "id": null.
# Actual: The method runs but no response is sent, because null is treated as a missing id.
# Source: Utils.Request.isNotification in lib/utils.js. JSON-RPC 2.0, section 4.1, defines a notification as a request
#   without an "id" member.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts jayson@5.0.0
cat > try.mjs <<'JS'
import jayson from 'jayson/index.js';
const server = new jayson.Server({ echo: (args, done) => done(null, args[0]) });
for (const id of [1, null]) server.call({ jsonrpc: '2.0', id, method: 'echo', params: ['hi'] }, (error, reply) => console.log(id, JSON.stringify(error ?? reply)));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
1 {"jsonrpc":"2.0","id":1,"result":"hi"}
null undefined
SEEN
