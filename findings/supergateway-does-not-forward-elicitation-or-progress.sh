#!/usr/bin/env bash
# supergateway 4.0.0 (npm), bridging a stdio client to a Streamable HTTP server, advertises the client's elicitation
#   capability but rejects elicitation requests.
# Expected: A transport bridge forwards messages in both directions, or does not advertise capabilities that it cannot
#   forward.
# Actual: The server sees the elicitation capability, sends a request and receives "Method not found". Progress
#   notifications are also dropped, without an error.
# Source: dist/gateways/streamableHttpToStdio.js copies the capabilities to its own Client but registers no handlers.
#   The README mentions neither elicitation nor progress.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts supergateway@4.0.0 @modelcontextprotocol/sdk@1.32.3 zod@4.6.7
cat > try.mjs <<'JS'
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import { ElicitRequestSchema } from '@modelcontextprotocol/sdk/types.js';
const ways = {
  direct: url => new StreamableHTTPClientTransport(new URL(url)),
  supergateway: url => new StdioClientTransport({ command: 'node_modules/.bin/supergateway', args: ['--streamableHttp', url, '--logLevel', 'none'] }),
};
for (const [way, reach] of Object.entries(ways)) {
  const shop = new McpServer({ name: 'shop', version: '1' });
  shop.registerTool('order', {}, async ({ _meta, requestId, sendNotification }) => {
    await sendNotification({ method: 'notifications/progress', params: { progressToken: _meta.progressToken, progress: 1 } });
    const question = { message: 'Which colour?', requestedSchema: { type: 'object', properties: { colour: { type: 'string' } } } };
    const { content } = await shop.server.elicitInput(question, { relatedRequestId: requestId });
    return { content: [{ type: 'text', text: content.colour }] };
  });
  const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: randomUUID });
  await shop.connect(transport);
  const http = createServer((request, response) => transport.handleRequest(request, response)).listen(0, '127.0.0.1');
  await once(http, 'listening');
  const client = new Client({ name: 'buyer', version: '1' }, { capabilities: { elicitation: { form: {} } } });
  client.setRequestHandler(ElicitRequestSchema, () => ({ action: 'accept', content: { colour: 'blue' } }));
  await client.connect(reach(`http://127.0.0.1:${http.address().port}/`));
  let progress = 0;
  const { content } = await client.callTool({ name: 'order' }, undefined, { onprogress: () => progress++ });
  console.log(`${way}: promised ${Object.keys(shop.server.getClientCapabilities())}, progress ${progress}, ${content[0].text}`);
  await client.close();
  http.close().closeAllConnections();
}
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
direct: promised elicitation, progress 1, blue
supergateway: promised elicitation, progress 0, MCP error -32601: Method not found
SEEN
