#!/usr/bin/env bash
# A ModelContextProtocol 2.4.0 (NuGet) tool that uses TimeOnly rejects times that match its schema and returns times
#   that clients reject.
# Expected: A tool accepts values that match its input schema and returns values that match its output schema.
# Actual: The schema declares "format": "time", which requires an offset (08:30:00Z), but the tool reads and writes only
#   times without an offset. The client is @modelcontextprotocol/sdk 1.32.2 (npm), which validates formats.
# Source: JSON Schema 2020-12 (Validation), section 7.3.1: "time" is the full-time production of RFC 3339.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/sdk@1.32.2
cat > server.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
var wake = McpServerTool.Create((TimeOnly at) => $"wakes at {at:HH:mm}", new() { Name = "wake" });
var next = McpServerTool.Create(() => new Alarm(new TimeOnly(8, 30)), new() { Name = "next", UseStructuredContent = true });
await using var server = McpServer.Create(new StdioServerTransport("alarm"), new McpServerOptions { ToolCollection = [wake, next] });
await server.RunAsync();

internal sealed record Alarm(TimeOnly At);
CS
cat > client.mjs <<'JS'
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
const client = new Client({ name: 'client', version: '1' });
await client.connect(new StdioClientTransport({ command: 'dotnet', args: ['built/server.dll'] }));
const { tools } = await client.listTools();
console.log('wanted:', JSON.stringify(tools.find(tool => tool.name === 'wake').inputSchema.properties.at));
for (const at of ['08:30:00Z', '08:30:00']) console.log(`${at}:`, (await client.callTool({ name: 'wake', arguments: { at } })).content[0].text);
console.log('next:', await client.callTool({ name: 'next' }).then(answer => JSON.stringify(answer.structuredContent), error => error.message));
await client.close();
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
diff - <(node client.mjs) <<'SEEN' && echo 'Seen again.'
wanted: {"type":"string","format":"time"}
08:30:00Z: An error occurred invoking 'wake'.
08:30:00: wakes at 08:30
next: MCP error -32602: Structured content does not match the tool's output schema: data/at must match format "time"
SEEN
