#!/usr/bin/env bash
# @modelcontextprotocol/sdk 1.32.2 (npm) does not match a resource template when the optional query is omitted.
# Expected: notes://list{?tag} also matches notes://list, which is the URI that the package's own UriTemplate.expand({})
#   returns.
# Actual: The server returns "Resource notes://list not found". ModelContextProtocol 2.4.0 (NuGet) matches the same
#   template with and without the query.
# Source: RFC 6570, sections 2.3 and 3.2.8: an undefined variable expands to nothing, not even "?". partToRegExp in
#   shared/uriTemplate.js requires every variable.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @modelcontextprotocol/sdk@1.32.2
cat > server.mjs <<'JS'
import { McpServer, ResourceTemplate } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
const server = new McpServer({ name: 'notes', version: '1' });
server.registerResource('notes', new ResourceTemplate('notes://list{?tag}', {}), {}, (uri, { tag }) => ({ contents: [{ uri: uri.href, text: `tag: ${tag ?? 'any'}` }] }));
await server.connect(new StdioServerTransport());
JS
cat > server.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
var notes = McpServerResource.Create((string? tag = null) => $"tag: {tag ?? "any"}", new() { UriTemplate = "notes://list{?tag}", Name = "notes" });
await using var server = McpServer.Create(new StdioServerTransport("notes"), new McpServerOptions { ResourceCollection = [notes] });
await server.RunAsync();
CS
cat > client.mjs <<'JS'
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import { UriTemplate } from '@modelcontextprotocol/sdk/shared/uriTemplate.js';
for (const [command, file] of [['dotnet', 'built/server.dll'], ['node', 'server.mjs']]) {
  const client = new Client({ name: 'client', version: '1' });
  await client.connect(new StdioClientTransport({ command, args: [file] }));
  const [{ uriTemplate }] = (await client.listResourceTemplates()).resourceTemplates;
  for (const chosen of [{ tag: 'work' }, {}]) {
    const uri = new UriTemplate(uriTemplate).expand(chosen);
    const said = await client.readResource({ uri }).then(({ contents }) => contents[0].text, (error) => error.message.replace(/^.*: /, ''));
    console.log(`${command}, ${uri}: ${said}`);
  }
  await client.close();
}
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
diff - <(node client.mjs) <<'SEEN' && echo 'Seen again.'
dotnet, notes://list?tag=work: tag: work
dotnet, notes://list: tag: any
node, notes://list?tag=work: tag: work
node, notes://list: Resource notes://list not found
SEEN
