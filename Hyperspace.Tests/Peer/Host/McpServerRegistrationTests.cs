using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Tools.Invocation;

namespace Hyperspace.Tests.Host;

/// <summary>Tests MCP server registration through the API of a real peer.</summary>
[ThoroughClass]
[Nightly]
public class McpServerRegistrationTests(PeerProcessFixture peer, McpServersFixture partner)
    : IClassFixture<PeerProcessFixture>,
        IClassFixture<McpServersFixture>
{
    [SkippableFact]
    public async Task Registration_without_a_tool_list_offers_nothing_and_lists_the_available_tools()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-mcp-");
        var answer = await RegisterAsync(partner.Filesystem(folder.FullName), null);
        Assert.Empty(answer["toolIds"]!.AsArray());
        Assert.Contains("write_file", answer["available"]!.AsArray().Select(n => n!.GetValue<string>()));
        Assert.Contains("\"tools\":[\"*\"] to offer all", answer["note"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.DoesNotContain(await NamesAsync(), n => n.Contains("write_file", StringComparison.Ordinal));
        answer = await RegisterAsync(partner.Filesystem(folder.FullName), ["read_text_file"]);
        Assert.Single(answer["toolIds"]!.AsArray());
        folder.Delete(recursive: true);
    }

    [SkippableFact]
    public async Task Filesystem_server_that_serves_the_whole_disk_cannot_read_the_keys_of_the_peer()
    {
        Skip.If(SandboxNetwork.UnavailableReason is not null, SandboxNetwork.UnavailableReason);
        var answer = await RegisterAsync(partner.Filesystem("/") with { Sandbox = null }, ["read_text_file"]);
        Assert.Null(answer["warning"]);
        var tool = answer["toolIds"]![0]!.GetValue<string>();
        await InvokeAsync(tool, new JsonObject { ["path"] = "/etc/passwd" });
        foreach (var file in (string[])[Path.Combine(peer.DataDirectory, "wallet.key"), Path.Combine(peer.DataDirectory, "api-token")])
        {
            Assert.True(File.Exists(file));
            await InvokeAsync(tool, new JsonObject { ["path"] = file }, succeeds: false);
        }
    }

    [SkippableFact]
    public async Task Tool_that_requires_an_MCP_task_is_skipped_with_a_reason()
    {
        var answer = await RegisterAsync(partner.Everything(), ["*"]);
        Assert.DoesNotContain("simulate-research-query", answer["toolIds"]!.ToJsonString(), StringComparison.Ordinal);
        Assert.Contains(
            "'simulate-research-query' was not registered. The bridge cannot run this tool",
            answer["skipped"]!.ToJsonString(new() { Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping }),
            StringComparison.Ordinal
        );
    }

    [ThoroughFact]
    public async Task Offered_tools_follow_changes_to_the_servers_tool_list()
    {
        var ids = (await RegisterAsync(partner.Node("odd-server.mjs"), ["*"]))["toolIds"]!.AsArray().Select(id => id!.GetValue<string>());
        var relist = ids.Single(id => id.EndsWith(".relist", StringComparison.Ordinal));
        var prefix = relist[(relist.IndexOf('/', StringComparison.Ordinal) + 1)..^"relist".Length];
        await InvokeAsync(relist, new JsonObject { ["without"] = new JsonArray("silent"), ["with"] = new JsonArray("fresh") });
        await Eventually.TrueAsync(async () => (await NamesAsync()) is var names && names.Contains(prefix + "fresh") && !names.Contains(prefix + "silent"));
        await InvokeAsync(relist, new JsonObject { ["without"] = new JsonArray("fresh"), ["with"] = new JsonArray("silent") });
        await Eventually.TrueAsync(async () => (await NamesAsync()) is var names && !names.Contains(prefix + "fresh") && names.Contains(prefix + "silent"));
    }

    [SkippableFact]
    public async Task Tool_list_ends_with_a_warning_when_the_server_repeats_a_cursor()
    {
        var spec = partner.Node("odd-server.mjs", """{"type":"object"}""") with { Env = new Dictionary<string, string> { ["CURSOR"] = "last" } };
        var (listed, registered) = (await RegisterAsync(spec, null), await RegisterAsync(spec, ["twice"]));
        Assert.Single(registered["toolIds"]!.AsArray());
        Assert.All([listed, registered], answer => Assert.Contains("repeated a tools/list cursor", $"{answer["warning"]}", StringComparison.Ordinal));
    }

    [SkippableFact]
    public async Task Tool_whose_schema_changed_is_unlisted_and_callers_get_the_reason()
    {
        var spec = partner.Node("odd-server.mjs", """{"type":"object","required":["old"]}""");
        var ids = (await RegisterAsync(spec, ["change", "odd-schema"]))["toolIds"]!.AsArray().Select(id => id!.GetValue<string>()).ToList();
        var (name, arguments) = (ids[1].Split('/')[1], """{"new":1}""");
        Assert.Equal("INVALID_PARAMS", $"{(await InvokeAsync(ids[1], JsonNode.Parse(arguments)!.AsObject(), succeeds: null))["error"]!["data"]!["code"]}");
        await InvokeAsync(ids[0], new JsonObject { ["schema"] = JsonNode.Parse("""{"type":"object","required":["new"]}""") });
        await Eventually.TrueAsync(async () => !(await NamesAsync()).Contains(name));

        var error = (await InvokeAsync(ids[1], JsonNode.Parse(arguments)!.AsObject(), succeeds: null))["error"]!;
        Assert.Equal("BRIDGE_FAILED", $"{error["data"]!["code"]}");
        Assert.Matches("is blocked .* call bridge.registerMCPServer again", $"{error["message"]}");

        await using var buyer = await HostilePeer.StartAsync();
        await buyer.DialAsync(peer.Address.ToString());
        var request = new ToolInvocation
        {
            RequestId = "r",
            Tool = name,
            Params = arguments,
        };
        Assert.Matches("is blocked .* ask the provider", Assert.Single(await buyer.InvokeAsync(PeerId.Parse(peer.PeerId), request)).Refused.Message);

        await RegisterAsync(spec, ["change", "odd-schema"]);
        Assert.Contains(name, await NamesAsync());
    }

    [SkippableFact]
    public async Task Only_selected_tools_count_toward_the_tool_limit()
    {
        var spec = partner.Node("odd-server.mjs", "{}") with { Env = new Dictionary<string, string> { ["TOOLS"] = "604" } };
        Assert.Single((await RegisterAsync(spec, ["fine"]))["toolIds"]!.AsArray());
        Assert.Contains("Select fewer tools", (await CallAsync(spec, ["*"]))["error"]!["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Slow_server_start_is_reported_as_background_work()
    {
        var spec = partner.Node("odd-server.mjs", "{}") with { Args = ["-e", "console.error('fetching 12 packages'); process.stdin.resume()"] };

        // On a busy machine, a short timeout ends the start before the server has printed anything.
        var isReported = false;
        for (var timeoutMs = 1_000; !isReported; timeoutMs *= 2)
        {
            Assert.True(timeoutMs < 2 * HangGuard.Milliseconds, "The server's output was never reported.");
            var registration = CallAsync(spec, ["*"], timeoutMs);
            isReported = await Eventually.PollAsync(IsReportedAsync, seen => seen || registration.IsCompleted);
            Assert.Equal("BRIDGE_STARTING", (await registration)["error"]!["data"]!["code"]!.GetValue<string>());
        }

        async Task<bool> IsReportedAsync() =>
            (await peer.CallAsync("node.info"))["result"]!["underway"]!.AsArray().Any(work => $"{work!["said"]}" == "fetching 12 packages");
    }

    private async Task<JsonNode> RegisterAsync(McpServerSpec spec, string[]? tools)
    {
        var answer = await CallAsync(spec, tools);
        return answer["result"] ?? throw new InvalidOperationException(answer.ToJsonString());
    }

    private Task<JsonNode> CallAsync(McpServerSpec spec, string[]? tools, int? startTimeoutMs = null) =>
        peer.CallAsync(
            "bridge.registerMCPServer",
            new JsonObject
            {
                ["url"] = spec.Url,
                ["args"] = JsonSerializer.SerializeToNode(spec.Args),
                ["env"] = JsonSerializer.SerializeToNode(spec.Env),
                ["allowRead"] = JsonSerializer.SerializeToNode(spec.Sandbox?.AllowRead),
                ["tools"] = JsonSerializer.SerializeToNode(tools),
                ["startTimeoutMs"] = startTimeoutMs,
                ["audience"] = "public",
                ["noSandbox"] = SandboxNetwork.UnavailableReason is not null,
            }
        );

    private async Task<JsonNode> InvokeAsync(string toolId, JsonObject parameters, bool? succeeds = true)
    {
        var session = (await peer.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        var answer = await peer.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = toolId,
                ["params"] = parameters,
                ["sessionId"] = session,
            }
        );
        Assert.True(answer["result"]?["ok"]?.GetValue<bool>() == succeeds, answer.ToJsonString());
        return answer;
    }

    private async Task<IReadOnlyList<string>> NamesAsync() =>
        [.. (await peer.CallAsync("tool.list"))["result"]!.AsArray().Select(t => t!["name"]!.GetValue<string>())];
}
