#!/usr/bin/env bash
# Microsoft.Extensions.AI.OpenAI 11.0.1 (NuGet) sends MCP tool results to the model as serialized .NET objects, with
#   images as base64 text.
# Expected: A tool's text reaches the model unchanged, whichever OpenAI API the IChatClient uses.
# Actual: The Responses API client sends text as text and images as images. The Chat Completions client serializes every
#   result, so quotes are escaped twice and an image consumes a large number of tokens.
# Source: McpClientTool in ModelContextProtocol 2.4.0 (NuGet) returns TextContent and DataContent. OpenAIChatClient
#   serializes every result that is not a string.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > server.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:property PublishAot=false
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
var read = McpServerTool.Create(() => "say \"hi\"", new() { Name = "read" });
var look = McpServerTool.Create(() => ImageContentBlock.FromBytes(new byte[] { 1, 2, 3 }, "image/png"), new() { Name = "look" });
await using var server = McpServer.Create(new StdioServerTransport("notes"), new McpServerOptions { ToolCollection = [read, look] });
await server.RunAsync();
CS
cat > client.cs <<'CS'
#:package ModelContextProtocol@2.4.0
#:package Microsoft.Extensions.AI@11.0.1
#:package Microsoft.Extensions.AI.OpenAI@11.0.1
#:property PublishAot=false
#:property NoWarn=OPENAI001
using System.ClientModel;
using System.ClientModel.Primitives;
using System.Text.Encodings.Web;
using System.Text.Json.Nodes;
using Microsoft.Extensions.AI;
using ModelContextProtocol.Client;
using OpenAI;
await using var mcp = await McpClient.CreateAsync(new StdioClientTransport(new() { Command = "dotnet", Arguments = ["built/server.dll"] }));
foreach (var tool in (await mcp.ListToolsAsync()).OrderByDescending(tool => tool.Name))
{
    var result = new FunctionResultContent("1", await tool.InvokeAsync());
    ChatMessage[] messages = [new(ChatRole.User, "Go on."), new(ChatRole.Assistant, [new FunctionCallContent("1", tool.Name)]), new(ChatRole.Tool, [result])];
    var sent = new Sent();
    var openAi = new OpenAIClient(new ApiKeyCredential("none"), new() { Transport = new HttpClientPipelineTransport(new HttpClient(sent)) });
    foreach (var client in new[] { openAi.GetResponsesClient().AsIChatClient("model"), openAi.GetChatClient("model").AsIChatClient() })
    {
        await client.GetResponseAsync(messages).ContinueWith(_ => { });
        var body = JsonNode.Parse(sent.Body)!;
        var last = (body["input"] ?? body["messages"])!.AsArray().Last()!;
        Console.WriteLine($"{tool.Name}: {(last["output"] ?? last["content"])!.ToJsonString(new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping })}");
    }
}

internal sealed class Sent : HttpMessageHandler
{
    public string Body { get; private set; } = "";

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken stop)
    {
        Body = await request.Content!.ReadAsStringAsync(stop);
        return new HttpResponseMessage(System.Net.HttpStatusCode.BadRequest);
    }
}
CS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
diff - <(dotnet run client.cs) <<'SEEN' && echo 'Seen again.'
read: [{"type":"input_text","text":"say \"hi\""}]
read: "{\n  \"$type\": \"text\",\n  \"text\": \"say \\\"hi\\\"\"\n}"
look: [{"type":"input_image","image_url":"data:image/png;base64,AQID"}]
look: "{\n  \"$type\": \"data\",\n  \"uri\": \"data:image/png;base64,AQID\"\n}"
SEEN
