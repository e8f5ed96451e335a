#!/usr/bin/env bash
# A ModelContextProtocol 2.4.0 (NuGet) tool can return an image to the mcp 1.28.1 client (Python, conda-forge), but not
#   a PDF.
# Expected: DataContent carries a file of any media type, so application/pdf works like image/png.
# Actual: A file other than an image or audio becomes an embedded resource with an empty URI, even if the DataContent
#   has a name. The Python client rejects the whole result, including its other content.
# Source: ResourceContents in schema.ts of MCP 2025-11-25 requires uri, with "@format uri". RFC 3986, section 3: a URI
#   begins with a scheme.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'Skipped: this needs micromamba.'; exit 0; }
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 mcp=1.28.1 > install.log || { cat install.log; exit 1; }
cat > server.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using Microsoft.Extensions.AI;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
var print = McpServerTool.Create(
    (string type) => new AIContent[] { new TextContent("Here it is."), new DataContent("%PDF-1.7"u8.ToArray(), type) { Name = "report" } },
    new() { Name = "print" });
await using var server = McpServer.Create(new StdioServerTransport("printer"), new McpServerOptions { ToolCollection = [print] });
await server.RunAsync();
CS
cat > client.py <<'PY'
import asyncio
from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client
from pydantic import ValidationError

async def main():
    async with stdio_client(StdioServerParameters(command="dotnet", args=["built/server.dll"])) as pipes, ClientSession(*pipes) as session:
        await session.initialize()
        for media_type in ("image/png", "application/pdf"):
            try:
                said = [block.type for block in (await session.call_tool("print", {"type": media_type})).content]
            except ValidationError as error:
                said = next(f"uri {e['input']!r}: {e['msg']}" for e in error.errors() if e["loc"][-2:] == ("BlobResourceContents", "uri"))
            print(f"{media_type}: {said}")

asyncio.run(main())
PY
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
diff - <(python/bin/python client.py) <<'SEEN' && echo 'Seen again.'
image/png: ['text', 'image']
application/pdf: uri '': Input should be a valid URL, input is empty
SEEN
