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
    public async Task Offered_function_is_called_by_name_in_the_default_session()
    {
        await using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory, Budget = 0.5m });
        await using (await hyperspace.OfferAsync("add", "Adds two numbers.", (int a, int b = 1) => new { Sum = a + b }))
        {
            var (first, second) = (await hyperspace.CallToolAsync("add", new { a = 2, b = 3 }), await hyperspace.CallToolAsync("add", new { a = 2 }));
            Assert.Equal(("""{"sum":5}""", """{"sum":3}"""), (first.Structured?.GetRawText(), second.Content));
            Assert.Equal((1, 0.5m), (second.Step!.Index, second.Budget!.Max));
            Assert.Equal("INVALID_PARAMS", (await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallToolAsync("add", new { a = "x" }))).Code);
        }

        Assert.Equal("TOOL_NOT_FOUND", (await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallToolAsync("add"))).Code);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Disposed_offer_finishes_its_call_within_the_timeout_and_leaves_the_tool_to_its_successor(bool finishes)
    {
        await using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory });
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var result = new TaskCompletionSource<string>();
        var old = await hyperspace.OfferAsync("version", "Returns a version.", () => started.TrySetResult() ? result.Task : Task.FromResult("old"));
        var running = hyperspace.CallToolAsync(old.ToolId);
        await started.Task.WaitAsync(HangGuard.Timeout);
        await hyperspace.OfferAsync("version", "Returns a version.", () => "new");

        old.DrainTimeout = finishes ? HangGuard.Timeout : TimeSpan.Zero;
        var closing = old.DisposeAsync().AsTask();
        Assert.Equal("new", (await hyperspace.CallToolAsync(old.ToolId)).Content);
        if (finishes)
        {
            Assert.False(closing.IsCompleted);
            result.SetResult("finished");
            Assert.Equal("finished", (await running).Content);
        }
        else
        {
            Assert.Equal("TOOL_FAILED", (await Assert.ThrowsAsync<HyperspaceException>(() => running)).Code);
        }

        await closing.WaitAsync(HangGuard.Timeout);
        Assert.Equal("new", (await hyperspace.CallToolAsync(old.ToolId)).Content);
    }

    [ThoroughFact]
    public async Task Offered_function_serves_every_call_of_a_concurrent_burst()
    {
        await using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory });
        await using var offer = await hyperspace.OfferAsync("negate", "Negates a number.", (int n) => -n);
        await Parallel.ForAsync(1, 300, new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (n, cancellationToken) =>
            Assert.Equal($"-{n}", (await hyperspace.CallToolAsync(offer.ToolId, new { n }, cancellationToken: cancellationToken)).Content)
        );
    }

    [Fact]
    public async Task Offered_function_returns_a_file_and_distinguishes_deliberate_errors()
    {
        await using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory });
        await using var replaced = await hyperspace.OfferAsync("print", "Prints a report.", () => "outdated");
        await using var offer = await hyperspace.OfferAsync("print", "Prints a report.", PrintAsync);
        await replaced.Completion.WaitAsync(HangGuard.Timeout);
        var file = Assert.Single(ResultFile.FromBlocks((await hyperspace.CallToolAsync(offer.ToolId, new { name = "a b.pdf" })).Blocks));
        Assert.Equal(("a b.pdf", "application/pdf", "%PDF"), (file.Name, file.MimeType, System.Text.Encoding.UTF8.GetString(file.Data!)));
        var refused = await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallToolAsync(offer.ToolId, new { name = "" }));
        Assert.Equal(("TOOL_FAILED", "Name the file."), (refused.Code, refused.Message));
        var failed = await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallToolAsync(offer.ToolId, new { name = "crash" }));
        Assert.Matches(@"The function failed with an unexpected error\. \w+Exception: ", failed.Message);

        static async Task<ResultFile> PrintAsync(string name, CancellationToken cancellationToken)
        {
            await Task.Yield();
            cancellationToken.ThrowIfCancellationRequested();
            return name switch
            {
                "" => throw new HyperspaceException("Name the file."),
                "crash" => throw new InvalidOperationException("The password is 1234."),
                _ => new ResultFile("%PDF"u8.ToArray(), "application/pdf", name),
            };
        }
    }

    [Theory]
    [InlineData("0.25")]
    [InlineData("\"0.25\"")]
    [InlineData("""{"max":0.25}""")]
    [InlineData("""{"max":0.25,"currency":"USDC"}""")]
    public async Task Every_method_accepts_the_same_budget(string budget)
    {
        var session = await peer.CallAsync("state.begin", new JsonObject { ["budget"] = JsonNode.Parse(budget) });
        Assert.Equal(0.25m, session["result"]!["budget"]!["max"]!.GetValue<decimal>());
        var run = JsonNode.Parse($$$"""{"task":"a","plan":{"steps":[{"id":"a","tool":"a/b"}]},"wait":false,"budget":{{{budget}}} }""")!.AsObject();
        run["plan"]!["steps"]![0]!["budget"] = JsonNode.Parse(budget);
        Assert.Equal(0.25m, (await peer.CallAsync("recursive.run", run))["result"]!["budget"]!.GetValue<decimal>());

        run["wait"] = true;
        run["budget"] = 1;
        var failed = await peer.CallAsync("recursive.run", run.DeepClone().AsObject());
        var resume = new JsonObject
        {
            ["taskId"] = failed["result"]!["taskId"]!.DeepClone(),
            ["budget"] = JsonNode.Parse(budget),
            ["wait"] = false,
        };
        Assert.Equal(0.25m, (await peer.CallAsync("recursive.resume", resume))["result"]!["budget"]!.GetValue<decimal>());

        // The payee is validated after the budget has been read.
        var channel = await peer.CallAsync("micropayments.channel.open", new JsonObject { ["payee"] = "nobody", ["budget"] = JsonNode.Parse(budget) });
        Assert.Contains("payee", channel["error"]!["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Budget_in_another_currency_than_the_session_is_rejected()
    {
        using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = peer.DataDirectory });
        var session = await hyperspace.CallAsync(new StateBegin(1m));
        var run = new RecursiveRun(JsonElement.Parse("\"a\""), SessionId: session.Id, Budget: new BudgetTerms(1, "EURC"));
        Assert.Contains("budget.currency", (await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(run))).Message, StringComparison.Ordinal);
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
        await using var breaking = await FakePeerSite.StartAsync(app => app.MapPost("/rpc", (HttpContext context, JsonObject request) =>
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
        using var hyperspace = new HyperspaceClient(
            new HyperspaceClientOptions { DataDirectory = data.FullName, ConnectTimeout = TimeSpan.FromMilliseconds(200) }
        );
        await Assert.ThrowsAsync<HyperspaceException>(() => hyperspace.CallAsync(new ToolInvoke("a/b", "ses_1")));
        Assert.Equal((true, 1), (arrived.Count > 1, arrived.Distinct().Count()));
        Assert.StartsWith(Contracts.Tools.ToolCommands.GeneratedKeyPrefix, arrived[0], StringComparison.Ordinal);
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
}
