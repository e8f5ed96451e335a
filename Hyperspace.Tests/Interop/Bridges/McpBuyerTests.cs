using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Client;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.CommandLine;
using ModelContextProtocol;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;
using static Hyperspace.Tests.Interop.McpAccountFixture;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests importing a stateful MCP server, and the isolation, progress and annotations that its buyers get.</summary>
[Collection(McpAccountCollection.Name)]
[Nightly]
public sealed class McpBuyerTests(McpAccountFixture fixture)
{
    [ThoroughFact]
    public async Task Each_buyer_has_its_own_process_and_sandboxed_home()
    {
        Skip.If(SandboxStatus.UnavailableReason is not null, SandboxStatus.UnavailableReason);
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(fixture.Partner.Node("account-server.mjs") with { Sandbox = SandboxSettings.Default });
        foreach (var tool in (string[])["account.count", "account.tally"])
        {
            Assert.Equal("1 1 2 1 2", await SellAsync(bridge, tool, null, "ann", "ann", "bob", null));
        }
    }

    [ThoroughTheory]
    [InlineData(false, "1 1 2 1 2")]
    [InlineData(true, "1 2 3 4 5")]
    public async Task Buyers_share_an_HTTP_session_only_if_the_server_is_declared_stateless(bool isStateless, string counts)
    {
        await using var bridge = new McpBridge { IsStateless = isStateless };
        await bridge.RegisterAsync(fixture.At("open"));
        Assert.Equal(counts, await SellAsync(bridge, "account.count", null, "ann", "ann", "bob", null));
    }

    [ThoroughTheory]
    [InlineData(401, "Unauthorized: Session not found", true)]
    [InlineData(400, "Bad Request: No valid session ID provided", true)]
    [InlineData(400, """{"jsonrpc":"2.0","id":null,"error":{"code":-32000,"message":"No valid session ID"}}""", true)]
    [InlineData(400, """{"jsonrpc":"2.0","id":"server-error","error":{"code":-32600,"message":"No valid session ID"}}""", true)]
    [InlineData(400, "Invalid arguments", false)]
    public async Task Rejected_call_is_resent_in_a_new_session_only_if_the_server_has_lost_the_session(int status, string body, bool forget)
    {
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(fixture.At("rejecting"));
        Assert.Equal("1", (await bridge.CallAsync("account.count", new { })).Content);
        var result = await bridge.CallAsync(
            "account.count",
            new
            {
                status,
                body,
                forget,
            }
        );
        Assert.Equal((forget, forget ? "1" : ""), (result.Ok, result.Content));
        Assert.Equal("2", (await bridge.CallAsync("account.count", new { })).Content);
    }

    [ThoroughFact]
    public async Task Buyer_without_a_free_instance_waits_unpaid_until_its_timeout_and_the_owner_is_served()
    {
        var (url, sessionId, results) = (fixture.At("open").Url, await BeginAsync(fixture.Buyer), new List<string>());
        var names = Enumerable.Range(0, ToolLimits.MaxMcpInstancesPerStranger + 1).Select(i => $"paid{i}").ToList();
        foreach (var name in names)
        {
            await CallAsync(
                fixture.Seller,
                "bridge.registerMCPServer",
                new
                {
                    url,
                    name,
                    tools = new[] { "count" },
                    price = 0.001m,
                    audience = "public",
                }
            );
        }

        foreach (var name in names)
        {
            results.Add((await fixture.InvokeAsync(fixture.Buyer, $"{name}.count", sessionId)).Split(':')[0]);
        }

        // Removing the servers frees the buyer's instances for other tests.
        foreach (var name in names)
        {
            results.Add(await fixture.InvokeAsync(fixture.Seller, $"{name}.count"));
            await CallAsync(fixture.Seller, "tool.unregister", new { name = $"{name}.count" });
        }

        Assert.Equal("1 1 1 1 TIMEOUT 1 1 1 1 1", string.Join(' ', results));
        var budget = (await CallAsync(fixture.Buyer, "state.get", new { sessionId }))["budget"]!;
        Assert.Equal(0.996m, budget["remaining"]!.GetValue<decimal>());
    }

    [ThoroughFact]
    public async Task Annotations_and_progress_of_a_paid_tool_reach_the_buyers_MCP_client()
    {
        await CallAsync(
            fixture.Seller,
            "bridge.registerMCPServer",
            new
            {
                url = fixture.At("open").Url,
                name = "shop",
                stateless = true,
                tools = new[] { "*" },
                price = 0.001m,
                audience = "public",
            }
        );
        await using var client = await McpClient.CreateAsync(
            new HttpClientTransport(
                new HttpClientTransportOptions
                {
                    Endpoint = new Uri(fixture.Buyer.Api, "mcp"),
                    AdditionalHeaders = new Dictionary<string, string>
                    {
                        ["Authorization"] = $"Bearer {fixture.Buyer.Token}",
                        [McpEndpoint.RunHeader] = AgentRunCache.NewId(),
                    },
                }
            )
        );
        Assert.Equal("1", await fixture.InvokeAsync(fixture.Buyer, "shop.count"));
        await Eventually.TrueAsync(async () => (await FindAsync("shop.where directory")).Contains("hints: read-only", StringComparison.Ordinal));
        await Eventually.TrueAsync(async () => (await FindAsync("shop.work progress")).Contains("shop.work", StringComparison.Ordinal));

        var progress = new FirstReport();
        var arguments = new Dictionary<string, object?> { ["tool"] = $"{fixture.Seller.PeerId}/shop.work", ["arguments"] = new JsonObject() };
        var call = client.CallToolAsync("call_tool", arguments, progress).AsTask();
        var report = await progress.Value.Task.WaitAsync(HangGuard.Timeout);
        Assert.Equal((2, 5, "Page 2"), (Math.Round(report.Progress, 3), report.Total, report.Message));
        await fixture.InvokeAsync(fixture.Buyer, "shop.finish");
        Assert.Equal("done", ((TextContentBlock)(await call).Content[0]).Text);

        async Task<string> FindAsync(string task) =>
            ((TextContentBlock)(await client.CallToolAsync("find_tools", new Dictionary<string, object?> { ["task"] = task })).Content[0]).Text;
    }

    [ThoroughFact]
    public async Task Own_tool_reports_progress_in_an_NDJSON_response_and_plain_HTTP_is_refused()
    {
        await CallAsync(
            fixture.Seller,
            "bridge.registerMCPServer",
            new
            {
                url = fixture.At("open").Url,
                name = "own",
                tools = new[] { "work", "finish" },
                audience = "public",
            }
        );
        var invoke = new
        {
            toolId = $"{fixture.Seller.PeerId}/own.work",
            sessionId = await BeginAsync(fixture.Seller),
            progressId = "p",
        };
        Assert.Equal("INVALID_PARAMS", $"{(await TryCallAsync(fixture.Seller, "tool.invoke", invoke))["error"]!["data"]!["code"]}");

        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(fixture.Seller.Api, "rpc"))
        {
            Headers = { { "Accept", "application/x-ndjson" }, { "Authorization", $"Bearer {fixture.Seller.Token}" } },
            Content = System.Net.Http.Json.JsonContent.Create(
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method = "tool.invoke",
                    @params = invoke,
                }
            ),
        };
        using var response = await fixture.Seller.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync());
        var notification = JsonNode.Parse((await lines.ReadLineAsync().WaitAsync(HangGuard.Timeout))!)!;
        Assert.Equal("""{"progressId":"p","progress":2,"total":5,"message":"Page 2"}""", notification["params"]!.ToJsonString());
        await fixture.InvokeAsync(fixture.Seller, "own.finish");
        Assert.Contains("\"done\"", await lines.ReadToEndAsync(), StringComparison.Ordinal);
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replaced_server_finishes_its_running_call(bool isStateless)
    {
        await using var bridge = new McpBridge { IsStateless = isStateless };
        var spec = fixture.Partner.Everything();
        var tool = Assert.Single(await bridge.RegisterAsync(spec, "trigger-long-running-operation"));
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var running = bridge.SellAsync(tool, "ann", """{"duration":3,"steps":30}""", _ => started.TrySetResult());
        await started.Task.WaitAsync(HangGuard.Timeout);

        bridge.Servers.Add(spec with { Env = new Dictionary<string, string> { ["RELEASE"] = "second" } });
        Assert.Null((await running).Error);
        Assert.Null((await bridge.SellAsync(tool, "ann", """{"duration":0,"steps":1}""")).Error);
    }

    [ThoroughFact]
    public async Task Public_tool_does_not_run_on_a_replacement_server_that_is_not_public()
    {
        await using var bridge = new McpBridge();
        await bridge.RegisterAsync(fixture.At("open") with { IsPublic = true });
        Assert.True((await bridge.SellAsync("account.count", "eve")).Ok);
        bridge.Servers.Add(fixture.At("open"));
        Assert.Contains("being replaced", (await bridge.SellAsync("account.count", "eve")).Error, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Imported_command_runs_in_the_callers_directory()
    {
        fixture.At("open");
        string[] import = ["tools", "import", "--tool", "where", "--data", fixture.Seller.DataDirectory, "--", "node", "account-server.mjs"];
        using var cli = Cli.StartIn(McpServersFixture.Folder, null, import);
        var result = await Cli.WaitForExitAsync(cli);
        Assert.True(result.ExitCode == 0, result.Errors);
        Assert.Equal(Path.GetFullPath(McpServersFixture.Folder), await fixture.InvokeAsync(fixture.Seller, "account.where"));
    }

    [ThoroughFact]
    public async Task Relative_command_from_an_SDK_runs_in_the_callers_directory()
    {
        fixture.At("open");
        using var client = new HyperspaceClient(
            new HyperspaceClientOptions { DataDirectory = fixture.Seller.DataDirectory, Folder = McpServersFixture.Folder }
        );
        await client.CallAsync(new Client.Api.BridgeRegisterMcpServer("stdio://node", ["account-server.mjs"], Tools: ["where"], Name: "sdk"));
        Assert.Equal(Path.GetFullPath(McpServersFixture.Folder), await fixture.InvokeAsync(fixture.Seller, "sdk.where"));
    }

    [ThoroughFact]
    public async Task Unreadable_directory_fails_a_relative_command_and_is_a_warning_for_others()
    {
        var (spec, cwd) = (fixture.Partner.Node("account-server.mjs"), Path.Combine(McpServersFixture.Folder, "absent"));
        var relative = await TryCallAsync(
            fixture.Seller,
            "bridge.registerMCPServer",
            new
            {
                url = spec.Url,
                args = new[] { "account-server.mjs" },
                cwd,
            }
        );
        Assert.Contains("cannot read the working directory", $"{relative["error"]!["message"]}", StringComparison.Ordinal);
        var absolute = await CallAsync(
            fixture.Seller,
            "bridge.registerMCPServer",
            new
            {
                url = spec.Url,
                args = spec.Args,
                cwd,
            }
        );
        Assert.EndsWith("The server runs in the peer's working directory instead.", $"{absolute["warning"]}", StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Import_from_a_client_is_private_and_continues_after_a_broken_server()
    {
        var home = Directory.CreateTempSubdirectory("hyperspace-import-");
        var configuration = $$"""
            {"mcpServers": {
              "broken": {"command": "/no/such/command"},
              "hyperspace": {"command": "hyperspace", "args": ["mcp"]},
              "notes": {"url": "${env:NOTES_URL}", "disabledTools": ["tally", "token", "work", "finish"]}
            } }
            """;
        await File.WriteAllTextAsync(Path.Combine(home.CreateSubdirectory(".cursor").FullName, "mcp.json"), configuration);
        var environment = new Dictionary<string, string> { ["HOME"] = home.FullName, ["NOTES_URL"] = fixture.At("open").Url };
        var result = await Cli.RunAsync(environment, "tools", "import", "--from", "cursor", "--data", fixture.Seller.DataDirectory);
        home.Delete(recursive: true);
        Assert.Equal(1, result.ExitCode);
        Assert.StartsWith("Failed broken: ", result.Errors, StringComparison.Ordinal);
        Assert.EndsWith("Servers: 1 imported, 1 failed, 1 skipped.", result.Output.Trim(), StringComparison.Ordinal);
        var tools = (await CallAsync(fixture.Seller, "tool.list", new { })).AsArray().Select(tool => $"{tool!["name"]} {tool["audience"]}");
        Assert.Equal(["notes.count private", "notes.where private"], tools.Where(tool => tool.StartsWith("notes", StringComparison.Ordinal)).Order());
    }

    private static async Task<string> SellAsync(McpBridge bridge, string tool, params string?[] buyers)
    {
        var results = new List<string>();
        foreach (var buyer in buyers)
        {
            var result = await bridge.SellAsync(tool, buyer);
            results.Add(result.Error ?? result.Content);
        }

        return string.Join(' ', results);
    }

    // Ignores heartbeats, which have no total.
    private sealed class FirstReport : IProgress<ProgressNotificationValue>
    {
        public TaskCompletionSource<ProgressNotificationValue> Value { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Report(ProgressNotificationValue value)
        {
            if (value.Total is not null)
            {
                Value.TrySetResult(value);
            }
        }
    }
}
