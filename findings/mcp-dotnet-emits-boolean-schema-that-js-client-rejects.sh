#!/usr/bin/env bash
# One ModelContextProtocol 2.4.0 (NuGet) tool that accepts any JSON value prevents @modelcontextprotocol/sdk 1.32.2
#   (npm) from listing any of the server's tools.
# Expected: An argument of type JsonElement or object is listed like any other. At worst, the client omits that one
#   tool.
# Actual: The server writes the argument's schema as `true`. The client rejects this and listTools() throws. Adding a
#   [Description] makes the schema an object, which works.
# Source: JSON Schema 2020-12, section 4.3.2, allows true as a schema. ToolSchema in the client's types.js requires an
#   object for each property.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/sdk@1.32.2
cat > server.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using System.ComponentModel;
using System.Text.Json;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
var echo = McpServerTool.Create((string text) => text, new() { Name = "echo" });
var save = args[0] == "plain"
    ? McpServerTool.Create((JsonElement value) => "saved", new() { Name = "save" })
    : McpServerTool.Create(([Description("What to save.")] JsonElement value) => "saved", new() { Name = "save" });
await using var server = McpServer.Create(new StdioServerTransport("notes"), new McpServerOptions { ToolCollection = [echo, save] });
await server.RunAsync();
CS
cat > client.mjs <<'JS'
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
for (const kind of ['described', 'plain']) {
  const client = new Client({ name: 'client', version: '1' });
  await client.connect(new StdioClientTransport({ command: 'dotnet', args: ['built/server.dll', kind] }));
  const said = await client.listTools().then(({ tools }) => tools.map(tool => tool.name).join(', '), ({ issues }) => `no tools: ${issues[0].path.join('.')}`);
  console.log(`${kind}: ${said}`);
  await client.close();
}
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
diff - <(node client.mjs) <<'SEEN' && echo 'Seen again.'
described: echo, save
plain: no tools: tools.1.inputSchema.properties.value
SEEN
