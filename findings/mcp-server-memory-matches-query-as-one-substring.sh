#!/usr/bin/env bash
# @modelcontextprotocol/server-memory 2026.8.31 (npm), the reference memory server, finds nothing for a query of two
#   separate keywords.
# Expected: "Alice Berlin" finds the person Alice who lives in Berlin. Models query memory with several keywords, as
#   they query a search engine.
# Actual: The whole query must be a substring of a single name, type or observation. "lives in" matches; "lives Berlin"
#   does not.
# Source: searchNodes uses includes(). The tool's description reads "match against entity names, types, and observation
#   content".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/server-memory@2026.8.31 @modelcontextprotocol/sdk@1.32.2
cat > try.mjs <<'JS'
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
const client = new Client({ name: 'client', version: '1' });
const env = { ...process.env, MEMORY_FILE_PATH: `${process.cwd()}/memory.jsonl` };
await client.connect(new StdioClientTransport({ command: 'node_modules/.bin/mcp-server-memory', env, stderr: 'ignore' }));
const entities = [{ name: 'Alice', entityType: 'person', observations: ['lives in Berlin'] }];
await client.callTool({ name: 'create_entities', arguments: { entities } });
for (const query of ['berlin', 'lives in', 'lives Berlin', 'Alice Berlin']) {
  const { structuredContent } = await client.callTool({ name: 'search_nodes', arguments: { query } });
  console.log(`${query}: ${structuredContent.entities.map(entity => entity.name).join() || 'nothing'}`);
}
await client.close();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
berlin: Alice
lives in: Alice
lives Berlin: nothing
Alice Berlin: nothing
SEEN
