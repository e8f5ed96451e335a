#!/usr/bin/env bash
# The ModelContextProtocol 2.4.0 (NuGet) client delivers a tool's progress and log notifications out of order.
# Expected: Notifications sent over one pipe are delivered in order, so progress never decreases and log messages stay
#   in sequence.
# Actual: Each message is handled in a separate task, so notification 2 can arrive before 1, and some arrive after the
#   tool's result. @modelcontextprotocol/sdk 1.32.2 (npm) preserves the order.
# Source: MCP 2025-11-25, "Progress": the value MUST increase with each notification, and it does on the wire. The
#   client's message loop does not await handlers.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/sdk@1.32.2
cat > server.mjs <<'JS'
import { Server } from '@modelcontextprotocol/sdk/server/index.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { CallToolRequestSchema } from '@modelcontextprotocol/sdk/types.js';
const server = new Server({ name: 'worker', version: '1' }, { capabilities: { tools: {} } });
server.setRequestHandler(CallToolRequestSchema, async ({ params }, { sendNotification }) => {
  for (let progress = 1; progress <= 1000; progress++) await sendNotification({ method: 'notifications/progress', params: { progressToken: params._meta.progressToken, progress } });
  return { content: [] };
});
await server.connect(new StdioServerTransport());
JS
cat > client.mjs <<'JS'
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
const client = new Client({ name: 'client', version: '1' });
await client.connect(new StdioClientTransport({ command: 'node', args: ['server.mjs'] }));
const seen = [];
for (let call = 0; call < 5; call++) await client.callTool({ name: 'work' }, undefined, { onprogress: ({ progress }) => seen.push(progress) });
console.log('JavaScript:', seen.some((progress, i) => progress < seen[i - 1] && progress !== 1) ? 'runs backwards' : 'in order');
await client.close();
JS
cat > client.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using ModelContextProtocol;
using ModelContextProtocol.Client;
await using var client = await McpClient.CreateAsync(new StdioClientTransport(new() { Command = "node", Arguments = ["server.mjs"] }));
var seen = new Seen();
for (var call = 0; call < 5; call++) await client.CallToolAsync("work", progress: seen);
Console.WriteLine($".NET: {(seen.RanBackwards ? "runs backwards" : "in order")}");

internal sealed class Seen : IProgress<ProgressNotificationValue>
{
    private float _last;

    public bool RanBackwards { get; private set; }

    public void Report(ProgressNotificationValue value)
    {
        lock (this)
        {
            RanBackwards |= value.Progress < _last && value.Progress != 1;
            _last = value.Progress;
        }
    }
}
CS
diff - <(node client.mjs; dotnet run client.cs) <<'SEEN' && echo 'Seen again.'
JavaScript: in order
.NET: runs backwards
SEEN
