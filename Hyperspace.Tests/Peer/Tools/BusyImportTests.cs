using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using ModelContextProtocol.Authentication;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests imports and calls of MCP servers, A2A agents and web pages that return status 429.</summary>
public sealed class BusyImportTests : RealTimeTest
{
    private const decimal Price = 0.001m;
    private const int HourSeconds = 3600;

    private readonly ServerLimit _limit = new(TimeProvider.System);
    private readonly ConcurrentQueue<string> _methods = [];
    private WebApplication _site = null!;
    private TestPeer _seller = null!;
    private Action _onTaskStarted = () => { };
    private bool _neverFinishes;

    private string Url => _site.Urls.First();

    private int Runs => _methods.Count(method => method is "tools/call" or "SendMessage");

    public override async Task InitializeAsync()
    {
        _site = await LoopbackSite.StartAsync(app =>
        {
            _limit.Protect(app);
            app.MapPost("/rpc", AnswerAsync);
            app.MapGet("/.well-known/agent-card.json", GetCard);
            app.MapGet("/page", () => "A page.");
        });
        _seller = await Network.StartNeighborAsync("seller");
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _site.DisposeAsync();
    }

    [ThoroughTheory]
    [InlineData("mcp", false)]
    [InlineData("mcp", true)]
    [InlineData("a2a", true)]
    public async Task Twenty_calls_of_a_server_that_admits_three_a_second_succeed_and_pay_once(string protocol, bool isBought)
    {
        var tool = await ImportAsync(protocol);
        var caller = isBought ? await Network.StartNeighborAsync("buyer") : _seller;
        var session = (await caller.CallAsync(new StateBegin(1))).Id;
        _limit.PerWindow = 3;

        var calls = Enumerable.Range(0, 20).Select(number => caller.CallAsync(new ToolInvoke(tool, session, new { message = $"{number}" }, Price)));

        Assert.All(await Task.WhenAll(calls), result => Assert.True(result.Ok, result.Error));
        Assert.Equal(20, Runs);
        Assert.InRange(_limit.Refused, 1, 50);
        Assert.Equal(new(isBought ? 20 * Price : 0, isBought ? 20 * Price : 0, 0, false), await _seller.SumChannelsAsync());
    }

    [Fact]
    public async Task Import_of_an_MCP_server_that_admits_one_request_a_second_waits()
    {
        _limit.PerWindow = 1;

        Assert.True((await InvokeAsync(await ImportAsync("mcp"))).Ok);

        Assert.Equal(["initialize", "notifications/initialized", "tools/list", "tools/call"], _methods);
    }

    [Fact]
    public async Task Login_waits_for_the_handshake()
    {
        _limit.CloseFor(1);
        var options = new ClientOAuthOptions { RedirectUri = new(Url), AuthorizationCallbackHandler = (_, _) => throw new IOException("Unexpected prompt.") };

        var error = await Assert.ThrowsAsync<IOException>(() => McpAuthorization.LogInAsync(new($"{Url}/rpc"), new([], null), options, default));

        Assert.StartsWith("The server did not request a login", error.Message, StringComparison.Ordinal);
        Assert.Equal(1, _limit.Refused);
    }

    [Fact]
    public async Task Import_of_an_agent_card_waits()
    {
        _limit.CloseFor(1);

        Assert.EndsWith("/busy", await ImportAsync("a2a"), StringComparison.Ordinal);

        Assert.Equal(1, _limit.Refused);
    }

    [Theory]
    [InlineData("mcp", 120, "Retry in 120 s")]
    [InlineData("mcp", HourSeconds, "Retry in 3600 s")]
    [InlineData("a2a", HourSeconds, "Retry in 3600 s")]
    [InlineData("mcp", 1, "account is empty")]
    [InlineData("a2a", 1, "account is empty")]
    public async Task Import_that_waiting_cannot_help_fails_after_one_request(string protocol, int seconds, string message)
    {
        Close(seconds, isEmpty: seconds == 1);

        AssertLimited(await Assert.ThrowsAsync<CommandException>(() => ImportAsync(protocol)), message);
    }

    [Theory]
    [InlineData("mcp", false)]
    [InlineData("mcp", true)]
    [InlineData("a2a", false)]
    [InlineData("a2a", true)]
    public async Task Call_that_waiting_cannot_help_fails_after_one_request(string protocol, bool isEmpty)
    {
        var tool = await ImportAsync(protocol);
        Close(HourSeconds, isEmpty);

        AssertLimited(await Assert.ThrowsAsync<CommandException>(() => InvokeAsync(tool)), isEmpty ? "account is empty" : "Retry in 3600 s");

        _limit.PerWindow = int.MaxValue;
        Assert.True((await InvokeAsync(tool)).Ok);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Call_waits_for_a_reconnection_within_its_own_deadline()
    {
        var tool = await ImportAsync("mcp");
        await _seller.StopAsync();

        // Longer than a call waits for a server to start.
        _limit.CloseFor(15);
        await _seller.StartAsync();

        Assert.Equal("BACKEND_LIMITED", await InvokeAsync(tool, timeoutMs: 3000).ErrorCodeAsync());
        Assert.True((await InvokeAsync(tool)).Ok);
        Assert.Equal((1, 1), (Runs, _limit.Refused));
    }

    [Fact]
    public async Task Busy_MCP_server_is_healthy_and_keeps_its_connection()
    {
        await ImportAsync("mcp");
        var pool = _seller.Get<McpServerPool>();
        var server = pool.Find(Assert.Single(pool.Keys))!;
        Close(1, isEmpty: false);

        await server.DropIfBrokenAsync();

        Assert.True(server.IsConnected);
        Assert.Equal(new("busy"), await server.CheckAsync("busy"));
    }

    [Fact]
    public async Task Running_agent_task_outlasts_a_limit_on_its_polls()
    {
        var tool = await ImportAsync("a2a");
        _onTaskStarted = () => _limit.CloseFor(3);

        Assert.True((await InvokeAsync(tool)).Ok);

        Assert.Equal((1, 1), (Runs, _limit.Refused));
    }

    [Fact]
    public async Task Task_whose_only_agent_has_an_empty_account_fails_after_one_request()
    {
        await ImportAsync("a2a");
        Close(1, isEmpty: true);

        var task = await _seller.CallAsync(
            "recursive.run",
            new
            {
                task = "Work.",
                taskType = "chores",
                budget = 1,
            }
        );

        Assert.Contains("account is empty", $"{task["error"]}", StringComparison.Ordinal);
        Assert.Equal(1, _limit.Refused);
    }

    [Fact]
    public async Task Web_page_waits()
    {
        using var pages = new FetchPageTool();
        _limit.CloseFor(1);

        var (page, refusal) = await pages.ReadAsync(new($"{Url}/page"), allowPrivate: true, CancellationToken.None);

        Assert.Equal(("A page.", null, 1), (page?.Page.Text, refusal, _limit.Refused));
    }

    [Theory]
    [InlineData("mcp", "notifications/cancelled")]
    [InlineData("a2a", "CancelTask")]
    public async Task Cancellation_waits_in_the_background(string protocol, string method)
    {
        var tool = await ImportAsync(protocol);
        var session = (await _seller.CallAsync(new StateBegin(1))).Id;
        _neverFinishes = true;
        var call = _seller.CallAsync(new ToolInvoke(tool, session, new { message = "Work." }, IdempotencyKey: "key"));
        await Network.UntilAsync(() => _methods.Any(sent => sent is "tools/call" or "GetTask"));
        _limit.CloseFor(4);

        await _seller.CallAsync(new ToolCancel(session, "key"));

        Assert.False((await call).Ok);
        Assert.DoesNotContain(method, _methods);
        await Network.UntilAsync(() => _methods.Contains(method));
    }

    [Theory]
    [InlineData("mcp", false)]
    [InlineData("mcp", true)]
    [InlineData("a2a", false)]
    public async Task Waiting_step_continues_after_a_graceful_stop(string protocol, bool waitsForHandshake)
    {
        var tool = await ImportAsync(protocol);
        _limit.CloseFor(120);
        if (waitsForHandshake)
        {
            await _seller.RestartAsync();
        }

        var step = new TaskStep("work", Tool: tool, Input: new { message = "Work." }, Tries: 1);
        var taskId = (await _seller.CallAsync(new RecursiveRun("Work.", Plan: new([step]), Budget: 1, Wait: false))).TaskId;
        await Network.PollAsync(() => _seller.CallAsync("recursive.get", new { taskId }), task => $"{task}".Contains("busy server", StringComparison.Ordinal));

        await _seller.CallAsync(new NodeStop());
        await Network.UntilAsync(() => _seller.Get<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        _limit.ClosedUntil = default;
        await _seller.RestartAsync();

        Assert.Equal((null, 1), ((await _seller.CallAsync(new RecursiveGet(taskId, Wait: true))).Error, Runs));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Changed_tool_list_is_fetched_when_the_limit_ends()
    {
        using var http = new HttpClient(McpServerHandshake.CreateHttpHandler(new(Url)));
        var cache = new McpToolCache(FetchAsync, TimeProvider.System);
        using var closing = new CancellationTokenSource();
        await cache.RelistAsync(closing.Token);
        var watching = cache.WatchAsync(_ => { }, closing.Token);
        _limit.CloseFor(7);

        cache.Invalidate();

        await Network.UntilAsync(() => _methods.Count == 2);
        Assert.Equal(1, _limit.Refused);
        await closing.CancelAsync();
        await watching;

        async Task<McpToolList> FetchAsync(CancellationToken cancellationToken)
        {
            await http.GetStringAsync(new Uri($"{Url}/page"), cancellationToken);
            _methods.Enqueue("tools/list");
            return new(new Dictionary<string, McpTool>());
        }
    }

    private void Close(int seconds, bool isEmpty) =>
        (_limit.PerWindow, _limit.RetryAfter, _limit.Body) = (0, $"{seconds}", isEmpty ? ServerLimit.EmptyAccount : _limit.Body);

    private void AssertLimited(CommandException error, string message)
    {
        Assert.Equal(("BACKEND_LIMITED", 1), (error.Code, _limit.Refused));
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    private async Task<string> ImportAsync(string protocol)
    {
        if (protocol == "a2a")
        {
            return (
                await _seller.CallAsync(
                    new BridgeAnnounceA2AAgent(
                        JsonSerializer.SerializeToElement(Url),
                        Price,
                        Capabilities: [$"{Contracts.Tasks.WorkerTags.TypePrefix}chores"],
                        Audience: "public"
                    )
                )
            ).ToolId;
        }

        await _seller.CallAsync(new BridgeRegisterMcpServer($"{Url}/rpc", Tools: ["work"], Price: Price, Audience: "public"));
        return $"{_seller.Id}/busy.work";
    }

    private async Task<ToolResult> InvokeAsync(string tool, int? timeoutMs = null)
    {
        var session = (await _seller.CallAsync(new StateBegin(1))).Id;
        return await _seller.CallAsync(new ToolInvoke(tool, session, new { message = "Work." }, TimeoutMs: timeoutMs));
    }

    private object GetCard() =>
        new
        {
            name = "busy",
            description = "Works.",
            supportedInterfaces = new[]
            {
                new
                {
                    url = $"{Url}/rpc",
                    protocolBinding = "JSONRPC",
                    protocolVersion = "1.0",
                },
            },
        };

    private async Task<IResult> AnswerAsync(JsonObject request, CancellationToken aborted)
    {
        var method = (string)request["method"]!;
        _methods.Enqueue(method);
        if (method == "SendMessage")
        {
            _onTaskStarted();
        }

        if (_neverFinishes && method is "tools/call" or "GetTask")
        {
            await Task.Delay(Timeout.Infinite, aborted);
        }

        var task = $"\"id\":\"{request["params"]?["id"] ?? $"{Guid.NewGuid()}"}\",\"contextId\":\"c\"";
        var result = method switch
        {
            "initialize" => """{"protocolVersion":"2025-06-18","capabilities":{"tools":{}},"serverInfo":{"name":"busy","version":"1"}}""",
            "tools/list" => """{"tools":[{"name":"work","description":"Works.","inputSchema":{"type":"object"}}]}""",
            "tools/call" => """{"content":[{"type":"text","text":"done"}]}""",
            "SendMessage" => $$"""{"task":{ {{task}},"status":{"state":"TASK_STATE_WORKING"} } }""",
            "GetTask" => $$"""{ {{task}},"status":{"state":"TASK_STATE_COMPLETED"},"artifacts":[{"artifactId":"a","parts":[{"text":"done"}]}]}""",
            _ => null,
        };
        return result is null
            ? Results.Accepted()
            : Results.Text($$"""{"jsonrpc":"2.0","id":{{request["id"]!.ToJsonString()}},"result":{{result}} }""", "application/json");
    }
}
