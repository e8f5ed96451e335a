#!/usr/bin/env bash
# A ModelContextProtocol 2.4.0 (NuGet) tool that returns null, or a record with a null member, fails validation in
#   @modelcontextprotocol/sdk 1.32.2 (npm).
# Expected: A `string? Note` member and an `Answer?` result may be null, because the schema is generated from these
#   nullable types.
# Actual: The schema requires every member of the record, but the result omits null members. A null result has no
#   structured content, which is also required.
# Source: The output schema of a tool with UseStructuredContent; McpJsonUtilities.DefaultOptions omits nulls. MCP
#   2025-11-25, "Output Schema": servers MUST conform to the schema.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/sdk@1.32.2
cat > server.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
var find = McpServerTool.Create(
    (string id) => id == "none" ? null : new Answer(id, id == "noted" ? "read it" : null),
    new() { Name = "find", UseStructuredContent = true }
);
await using var server = McpServer.Create(new StdioServerTransport("notes"), new McpServerOptions { ToolCollection = [find] });
await server.RunAsync();

internal sealed record Answer(string Id, string? Note);
CS
cat > client.mjs <<'JS'
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
const client = new Client({ name: 'client', version: '1' });
await client.connect(new StdioClientTransport({ command: 'dotnet', args: ['built/server.dll'] }));
await client.listTools();
for (const id of ['noted', 'bare', 'none']) {
  const said = await client.callTool({ name: 'find', arguments: { id } }).then(answer => JSON.stringify(answer.structuredContent), error => error.message);
  console.log(`${id}: ${said}`);
}
await client.close();
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
diff - <(node client.mjs) <<'SEEN' && echo 'Seen again.'
noted: {"id":"noted","note":"read it"}
bare: MCP error -32602: Structured content does not match the tool's output schema: data must have required property 'note'
none: MCP error -32600: Tool find has an output schema but did not return structured content
SEEN
