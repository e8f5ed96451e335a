#!/usr/bin/env bash
# @langchain/langgraph-sdk 1.17.0 (npm) resumes an interrupted stream at the wrong URL when the base URL has a path.
# Expected: If the server at http://HOST/api responds with "Location: /api/threads/t/runs/r/stream", the client resumes
#   at that path.
# Actual: The header value is appended to the base URL, so /api appears twice. A server mounted under a path prefix must
#   omit the prefix from the header.
# Source: RFC 9110, section 10.2.2: Location is a URI reference, resolved against the request URI.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/langgraph-sdk@1.17.0
cat > try.mjs <<'JS'
import { createServer } from 'node:http';
import { Client } from '@langchain/langgraph-sdk';
const server = createServer((request, response) => {
  console.log(request.method, request.url);
  const isFirst = request.method === 'POST';
  response.writeHead(200, { 'content-type': 'text/event-stream', ...(isFirst && { location: '/api/threads/t/runs/r/stream' }) });
  response.write('event: values\ndata: {}\n\n', () => (isFirst ? response.destroy() : response.end()));
});
await new Promise((ready) => server.listen(0, '127.0.0.1', ready));
const client = new Client({ apiUrl: `http://127.0.0.1:${server.address().port}/api`, apiKey: null });
for await (const _ of client.runs.stream('t', 'agent', { input: {}, reconnectDelayMs: () => 1 }));
server.close();
JS
diff - <(node try.mjs | head -n 2) <<'SEEN' && echo 'Seen again.'
POST /api/threads/t/runs/stream
GET /api/api/threads/t/runs/r/stream
SEEN
