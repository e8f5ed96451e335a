using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Host;

/// <summary>Tests the .NET client against a real peer.</summary>
public sealed class HyperspaceClientTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Fact]
    public async Task Documented_discover_and_invoke_example_runs()
    {
        await using var tool = await CountingTool.StartAsync();
        using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory });
        await hyperspace.CallAsync(
            new ToolRegister("count-it", "Counts.", JsonElement.Parse("""{"type":"object"}"""), new ToolProvider("http", tool.Url.ToString()))
        );
        var tools = await hyperspace.CallAsync(new ToolDiscover("count-it"));
        var session = await hyperspace.CallAsync(new StateBegin(new BudgetTerms(5)));
        var parameters = JsonSerializer.SerializeToElement(new { query = "AI market trends 2026" });
        var result = await hyperspace.CallAsync(new ToolInvoke(tools.List![0].Id, session.Id, parameters));
        Assert.Equal("served 1", result.Content);

        // The result includes the same step and budget as the session.
        var now = await hyperspace.CallAsync(new StateGet(session.Id));
        Assert.Equal((0, tools.List[0].Id, "served 1"), (result.Step!.Index, result.Step.Name, result.Step.Output?.GetString()));
        Assert.Equal(JsonSerializer.Serialize(now.Trace), JsonSerializer.Serialize(new[] { result.Step }));
        Assert.Equal(now.Budget, result.Budget);
        Assert.Equal("ended", (await hyperspace.CallAsync(new StateEnd(session.Id))).Status);
    }

    [Fact]
    public async Task SDK_guide_example_matches_the_tested_code()
    {
        var folder = Path.Combine(Path.GetDirectoryName(ThisFile())!, "..", "..");
        var page = await File.ReadAllTextAsync(Path.Combine(folder, "docs", "sdk.md"));
        var tested = await File.ReadAllTextAsync(ThisFile());
        var lines = page.Split("```csharp\n")[1].Split("```")[0].Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.All(lines.Skip(2), line => Assert.Contains(line, tested, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Refusal_throws_with_the_peers_error_code_and_message()
    {
        using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory });
        var refused = await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new StateGet("ses_none")));
        Assert.Equal("SESSION_NOT_FOUND", refused.Code);
        Assert.True(refused.Message.Length > 10);
    }

    [Fact]
    public async Task Error_includes_a_remedy_when_no_peer_is_running()
    {
        var nowhere = Path.Combine(peer.DataDirectory, "nowhere");
        using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = nowhere });
        var refused = await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new NodeInfo()));
        Assert.Contains("hyperspace start --detach", refused.Message, StringComparison.Ordinal);
        using var starting = new HyperspaceClient(
            new HyperspaceClientOptions
            {
                DataDirectory = nowhere,
                Autostart = true,
                Command = "no-such-program",
            }
        );
        refused = await Assert.ThrowsAsync<HyperspaceException>(() => starting.CallAsync(new NodeInfo()));
        Assert.Contains("Install the program", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Aborted_call_is_retried_only_with_an_idempotency_key()
    {
        var (arrived, last) = (new List<string?>(), "");
        await using var breaking = await LoopbackSite.StartAsync(app => app.MapPost("/rpc", (HttpContext context, JsonObject request) =>
            {
                lock (arrived)
                {
                    arrived.Add(request["params"]?["idempotencyKey"]?.ToString());
                    last = request.ToJsonString();
                }

                context.Abort();
            }));
        var data = Directory.CreateTempSubdirectory("hyperspace-client-");
        await File.WriteAllTextAsync(Path.Combine(data.FullName, PeerLocation.UrlFileName), breaking.Urls.First() + "/");
        await File.WriteAllTextAsync(Path.Combine(data.FullName, PeerLocation.TokenFileName), "token");
        using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = data.FullName });
        await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new ToolInvoke("a/b", "ses_1")));
        Assert.Equal((3, 1), (arrived.Count, arrived.Distinct().Count()));
        Assert.NotNull(arrived[0]);
        arrived.Clear();

        // The folder that tools read from defaults to the caller's working directory. A call can override it.
        Assert.Equal(Environment.CurrentDirectory, JsonNode.Parse(last)!["params"]!["folder"]!.GetValue<string>());
        await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new ToolInvoke("a/b", "ses_1", Folder: "/srv")));
        Assert.Equal("/srv", JsonNode.Parse(last)!["params"]!["folder"]!.GetValue<string>());
        arrived.Clear();

        // Here the request id identifies the paid call. It is not an idempotency key, so the client must not generate one.
        await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new ReputationRate(1, "peer")));
        Assert.Equal([null], arrived.Distinct());
        Assert.DoesNotContain("requestId", last, StringComparison.Ordinal);
        arrived.Clear();
        await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new SelfImprovingRecordTrajectory("a", [], 1)));
        Assert.Single(arrived);
        data.Delete(recursive: true);
    }

    private static string ThisFile([CallerFilePath] string path = "") => path;
}
