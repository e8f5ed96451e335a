using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Client;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ModelContextProtocol;
using ModelContextProtocol.Client;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Verifies that content from real MCP servers reaches a peer that buys the call from another peer.</summary>
[Nightly]
public sealed class PaidToolContentTests(McpServersFixture partner) : RealTimeTest, IClassFixture<McpServersFixture>
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-content-");
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;
    private string _session = "";

    public override async Task InitializeAsync()
    {
        (_payer, _payee, _) = await Network.StartTradeAsync();
        _session = (await _payer.BeginAsync(_payee)).Id;
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Content_blocks_of_a_paid_tool_arrive_unchanged()
    {
        var tools = await SellAsync(partner.Everything(), "get-tiny-image", "get-annotated-message", "get-resource-reference", "get-resource-links");
        var picture = await InvokeAsync(tools["get-tiny-image"]);
        Assert.Equal(["text", "image", "text"], Types(picture));
        var image = picture["blocks"]![1]!;
        Assert.Equal("image/png", image["mimeType"]!.GetValue<string>());
        var bytes = Convert.FromBase64String(image["data"]!.GetValue<string>());
        Assert.Equal([0x89, .. "PNG"u8], bytes[..4]);
        Assert.Contains($"[image image/png, {bytes.Length} bytes]", picture["content"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.False(picture["truncated"]!.GetValue<bool>());
        Assert.Equal(Trading.Price, picture["cost"]!.GetValue<decimal>());

        var annotated = await InvokeAsync(tools["get-annotated-message"], new JsonObject { ["messageType"] = "success", ["includeImage"] = true });
        Assert.Equal("user", annotated["blocks"]![0]!["annotations"]!["audience"]![0]!.GetValue<string>());
        Assert.Equal(0.7, annotated["blocks"]![0]!["annotations"]!["priority"]!.GetValue<double>());

        var embedded = await InvokeAsync(tools["get-resource-reference"], new JsonObject { ["resourceType"] = "Blob", ["resourceId"] = 1 });
        Assert.NotEmpty(Convert.FromBase64String(embedded["blocks"]![1]!["resource"]!["blob"]!.GetValue<string>()));
        Assert.Contains("resource_link", Types(await InvokeAsync(tools["get-resource-links"])));

        // The session trace, which is used for learning and display, contains only text.
        var trace = (await _payer.CallAsync("state.get", new { sessionId = _session }))["trace"]!.ToJsonString();
        Assert.Contains("[image image/png", trace, StringComparison.Ordinal);
        Assert.DoesNotContain(Convert.ToBase64String(bytes[..30]), trace, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Resource_link_is_readable_only_by_the_MCP_client_that_received_it()
    {
        var tool = (await SellAsync(partner.Everything(), "get-resource-links"))["get-resource-links"];
        var blocks = (await InvokeAsync(tool))["blocks"]!.AsArray();
        var links = blocks.Select(block => (string?)block!["uri"]).OfType<string>().ToList();
        Assert.Equal(links, blocks.Select(block => (string?)block!["resource"]?["uri"]).OfType<string>());

        await using var caller = await ConnectAsync();
        await using var other = await ConnectAsync();
        await caller.CallToolAsync("find_tools", new Dictionary<string, object?> { ["task"] = "get resource links" });
        var result = await caller.CallToolAsync("call_tool", new Dictionary<string, object?> { ["tool"] = tool, ["arguments"] = new JsonObject() });
        Assert.True(result.IsError != true, string.Concat(result.Content));
        Assert.DoesNotContain("created at", JsonSerializer.Serialize(result), StringComparison.Ordinal);
        var text = links.First(link => link.Contains("text", StringComparison.Ordinal));
        Assert.Contains("created at", JsonSerializer.Serialize(await caller.ReadResourceAsync(text)), StringComparison.Ordinal);
        await Assert.ThrowsAsync<McpProtocolException>(async () => await other.ReadResourceAsync(text));

        Task<McpClient> ConnectAsync()
        {
            var headers = new Dictionary<string, string>
            {
                ["Authorization"] = $"Bearer {PeerLocation.Read(_payer.DataDirectory)!.Token}",
                [McpEndpoint.RunHeader] = AgentRunCache.NewId(),
            };
            return McpClient.CreateAsync(new HttpClientTransport(new() { Endpoint = new Uri(_payer.Process.Api, "mcp"), AdditionalHeaders = headers }));
        }
    }

    [ThoroughFact]
    public async Task Large_image_arrives_intact_and_the_CLI_saves_it_without_overwriting_files()
    {
        var picture = RandomNumberGenerator.GetBytes(2 * 1024 * 1024);
        var original = Path.Combine(_folder.FullName, "photo.png");
        await File.WriteAllBytesAsync(original, picture);
        var tool = (await SellAsync(partner.Filesystem(_folder.FullName), "read_media_file"))["read_media_file"];
        var saved = _folder.CreateSubdirectory("saved").FullName;
        await File.WriteAllTextAsync(Path.Combine(saved, "result-1.png"), "mine");

        string[] invoke = ["invoke", tool, new JsonObject { ["path"] = original }.ToJsonString(), "--max-price", "0.001", "--data", _payer.DataDirectory];
        var result = await Cli.RunAsync(null, [.. invoke, "--out", saved]);
        Assert.True(result.ExitCode == 0, result.Errors);
        Assert.Contains($"saved {Path.Combine(saved, "result-2.png")} (image/png, {picture.Length} bytes)", result.Output, StringComparison.Ordinal);
        Assert.Equal(picture, await File.ReadAllBytesAsync(Path.Combine(saved, "result-2.png")));
        Assert.Equal("mine", await File.ReadAllTextAsync(Path.Combine(saved, "result-1.png")));

        var json = await Cli.RunAsync(null, [.. invoke, "--json"]);
        Assert.Equal(picture, Convert.FromBase64String(JsonNode.Parse(json.Output)!["blocks"]![0]!["data"]!.GetValue<string>()));
        Assert.Equal(2, (await Cli.RunAsync(null, [.. invoke, "--json", "--out", saved])).ExitCode);
        Assert.Equal(2, Directory.GetFiles(saved).Length);
    }

    private static IEnumerable<string> Types(JsonNode result) => result["blocks"]!.AsArray().Select(b => b!["type"]!.GetValue<string>());

    /// <summary>Offers a server's tools on the payee for <see cref="Trading.Price"/>. Returns the tool ids, keyed by the server's tool names.</summary>
    private async Task<Dictionary<string, string>> SellAsync(McpServerSpec spec, params string[] tools)
    {
        var registered = await _payee.CallAsync(
            "bridge.registerMCPServer",
            new JsonObject
            {
                ["url"] = spec.Url,
                ["args"] = new JsonArray([.. spec.Args.Select(a => (JsonNode?)a)]),
                ["allowRead"] = JsonSerializer.SerializeToNode(spec.Sandbox?.AllowRead),
                ["tools"] = new JsonArray([.. tools.Select(t => (JsonNode?)t)]),
                ["price"] = Trading.Price,
                ["audience"] = "public",
                ["noSandbox"] = SandboxNetwork.UnavailableReason is not null,
            }
        );
        return registered!["toolIds"]!.AsArray().Select(id => id!.GetValue<string>()).ToDictionary(id => id[(id.LastIndexOf('.') + 1)..]);
    }

    private async Task<JsonNode> InvokeAsync(string toolId, JsonObject? parameters = null)
    {
        var result = (
            await _payer.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = toolId,
                    ["params"] = parameters ?? [],
                    ["sessionId"] = _session,
                    ["maxPrice"] = Trading.Price,
                }
            )
        )!;
        Assert.True(result["ok"]!.GetValue<bool>(), result["error"]?.GetValue<string>());
        return result;
    }
}
