#!/usr/bin/env bash
# @langchain/langgraph-sdk 1.17.0 (npm) cannot use a server that implements only the paths of LangChain's Agent
#   Protocol.
# Expected: The SDK works with such a server, because the SDK's own server "implements a superset of this protocol".
# Actual: The SDK requests paths specific to its own server. The output shows them on the left and the protocol's paths
#   on the right.
# Source: README.md and openapi.json (0.1.6) of langchain-ai/agent-protocol.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/langgraph-sdk@1.17.0
cat > try.mjs <<'JS'
import { Client } from '@langchain/langgraph-sdk';
let asked;
const fetch = async (url, { method = 'GET' }) => ((asked = `${method} ${new URL(url).pathname}`), Response.json([]));
const client = new Client({ apiUrl: 'http://localhost', apiKey: null, callerOptions: { fetch } });
const calls = [
  [() => client.assistants.search(), 'POST /agents/search'],
  [() => client.threads.getHistory('t'), 'GET /threads/t/history'],
  [() => client.runs.create('t', 'agent', { input: {} }), 'POST /runs'],
  [() => client.runs.join('t', 'r'), 'GET /runs/r/wait'],
];
for (const [call, path] of calls) {
  await call();
  console.log(asked.padEnd(28), path);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
POST /assistants/search      POST /agents/search
POST /threads/t/history      GET /threads/t/history
POST /threads/t/runs         POST /runs
GET /threads/t/runs/r/join   GET /runs/r/wait
SEEN
