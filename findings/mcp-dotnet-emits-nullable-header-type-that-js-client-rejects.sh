#!/usr/bin/env bash
# @modelcontextprotocol/client 2.6.0 (npm) drops a tool served by ModelContextProtocol.AspNetCore 2.4.0 (NuGet) if an
#   optional argument is mapped to a header.
# Expected: [McpHeader("Region")] on `string? region = null` produces a header only when a region is supplied.
# Actual: The server declares the argument's type as ["string","null"]. The JavaScript client does not consider this a
#   primitive type and drops the tool. The tool is listed under revision 2025-11-25, and by the .NET client.
# Source: MCP 2026-07-28, "Streamable HTTP", Schema Extension, allows only strings, integers and booleans, but its table
#   has a row for null arguments.
set -euo pipefail
dir=$(mktemp -d); server=; trap '[ -z "$server" ] || kill "$server"; rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/client@2.6.0
cat > server.cs <<'CS'
#:sdk Microsoft.NET.Sdk.Web
#:package ModelContextProtocol.AspNetCore@2.4.0
#:property PublishAot=false
using ModelContextProtocol.Client;
using ModelContextProtocol.Server;
var builder = WebApplication.CreateSlimBuilder();
builder.Logging.ClearProviders();
builder.WebHost.UseUrls("http://127.0.0.1:0");
builder.Services.AddMcpServer().WithHttpTransport().WithTools([
    McpServerTool.Create(([McpHeader("Region")] string region) => region, new() { Name = "region_required" }),
    McpServerTool.Create(([McpHeader("Region")] string? region = null) => region ?? "any", new() { Name = "region_optional" }),
]);
var app = builder.Build();
app.MapMcp();
await app.StartAsync();
await using var client = await McpClient.CreateAsync(new HttpClientTransport(new() { Endpoint = new(app.Urls.First()) }));
Console.WriteLine(app.Urls.First());
Console.WriteLine($".NET, {client.NegotiatedProtocolVersion}: {string.Join(", ", (await client.ListToolsAsync()).Select(tool => tool.Name).Order())}");
await app.WaitForShutdownAsync();
CS
cat > client.mjs <<'JS'
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
for (const mode of ['auto', 'legacy']) {
  const client = new Client({ name: 'client', version: '1' }, { versionNegotiation: { mode }, logger: {} });
  await client.connect(new StreamableHTTPClientTransport(new URL(process.argv[2])));
  const { tools } = await client.listTools();
  console.log(`JavaScript, ${client.getNegotiatedProtocolVersion()}: ${tools.map((tool) => tool.name).sort().join(', ')}`);
  await client.close();
}
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
mkfifo said; dotnet built/server.dll > said & server=$!
exec 3< said; read -r url <&3; read -r listed <&3
diff - <(echo "$listed"; node client.mjs "$url") <<'SEEN' && echo 'Seen again.'
.NET, 2026-07-28: region_optional, region_required
JavaScript, 2026-07-28: region_required
JavaScript, 2025-11-25: region_optional, region_required
SEEN
