using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests that a step's timeout decides how long its tool runs, and that every other run stays bounded.</summary>
[ThoroughClass]
public sealed class LongStepTests(McpServersFixture servers) : VirtualTimeTest, IClassFixture<McpServersFixture>
{
    private const decimal Price = 0.001m;
    private const int HourMs = 3_600_000;
    private const int WorkMinutes = 35;
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource<TimeSpan> _stoppedAfter = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TestPeer _caller = null!;
    private TestPeer _seller = null!;
    private string _session = "";
    private int _runs;

    public enum Seller
    {
        Self,
        Member,
        Stranger,
    }

    [Theory]
    [AmountData(Seller.Self, 0)]
    [AmountData(Seller.Member, 0)]
    [AmountData(Seller.Stranger, 0.001)]
    public async Task Silent_http_tool_runs_once_within_the_steps_timeout(Seller seller, decimal price)
    {
        await StartAsync(seller);
        var id = await RunAsync(await OfferHttpToolAsync(price), HourMs);

        await Network.PassAsync(WorkMinutes * Minute);

        Assert.Equal(("done", 1), (await GetOutcomeAsync(id), _runs));
        await UntilSpentAsync(price);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Member)]
    [Nightly]
    public async Task Programs_tool_that_reports_progress_needs_no_timeout(Seller seller)
    {
        await StartAsync(seller);
        await using var program = await TaskAgent.OfferAsync(_seller, "slow", WorkAsync, Price, maxConcurrency: 1);
        await _caller.DiscoverAsync($"{_seller.Id}/slow");
        var id = await RunAsync($"{_seller.Id}/slow", timeoutMs: null);

        await Network.PassAsync(WorkMinutes * Minute);

        Assert.Equal(("done", 1), (await GetOutcomeAsync(id), program.Tasks.Count));

        async Task<JsonNode?> WorkAsync(TaskAgent self, JsonNode call)
        {
            for (var minute = 0; minute < WorkMinutes; minute++)
            {
                await self.CallAsync("recursive.progress", new() { ["taskId"] = call["callId"]!.DeepClone(), ["progress"] = $"minute {minute}" });
                await Task.Delay(Minute, Network.Time);
            }

            return "done";
        }
    }

    [ThoroughTheory]
    [InlineData(Seller.Self, "stdio")]
    [InlineData(Seller.Self, "http")]
    [InlineData(Seller.Member, "stdio")]
    [InlineData(Seller.Member, "http")]
    [Nightly]
    public async Task Mcp_tool_that_reports_progress_runs_within_the_steps_timeout(Seller seller, string transport)
    {
        await StartAsync(seller);
        var spec = servers.Node("modern-server.mjs", "stdio", "serve");
        await using var http = transport == "http" ? await servers.StartModernAsync("serve") : null;
        var registration = http is null ? new BridgeRegisterMcpServer(spec.Url, spec.Args, NoSandbox: true, Audience: "public") : new(http.Spec.Url);

        var registering = _seller.Api.CallAsync(registration with { Tools = ["wait"], Price = Price, Stateless = true });
        await PollServerAsync(() => Task.FromResult(registering.IsCompleted), isCompleted => isCompleted);
        await registering;
        await _caller.DiscoverAsync($"{_seller.Id}/modern.wait");
        var file = Path.Combine(_seller.DataDirectory, "finished");
        var id = await RunAsync($"{_seller.Id}/modern.wait", HourMs, new { file });
        await PollServerAsync(() => GetAsync(id), task => task["steps"]![0]!["progress"]?.ToString() == "waiting");

        await Network.PassAsync(WorkMinutes * Minute);
        await File.WriteAllTextAsync(file, "");

        var ended = await PollServerAsync(() => GetAsync(id), task => (task["error"] ?? task["output"]) is not null);
        Assert.Equal("waited", $"{ended["error"] ?? ended["output"]}");
    }

    [Theory]
    [InlineData(Seller.Self, 25)]
    [InlineData(Seller.Stranger, 25)]
    [InlineData(Seller.Stranger, null)]
    public async Task Tool_is_stopped_and_refunded_at_the_steps_timeout(Seller seller, int? minutes)
    {
        await StartAsync(seller);
        var id = await RunAsync(await OfferHttpToolAsync(Price), minutes * 60_000);

        await AssertStoppedAfterAsync((minutes ?? 10) * Minute);

        Assert.StartsWith("TIMEOUT", await GetOutcomeAsync(id), StringComparison.Ordinal);
        await UntilSpentAsync(0);
    }

    [Fact]
    public async Task Tool_is_stopped_and_refunded_after_its_caller_has_vanished()
    {
        await StartAsync(Seller.Stranger);
        await RunAsync(await OfferHttpToolAsync(Price), HourMs);
        await Network.PassAsync(11 * Minute);

        await _caller.KillAsync();

        await AssertStoppedAfterAsync(StepExecutor.MaxCallDuration + ToolLimits.RenewalTimeout);
        await Network.PollAsync(_seller.SumChannelsAsync, sums => sums is { Spent: 0, Refunds: Price });
    }

    [Fact]
    public async Task Strangers_free_step_is_stopped_after_ten_minutes()
    {
        await StartAsync(Seller.Stranger);
        await RunAsync(await OfferHttpToolAsync(price: 0), HourMs);

        await AssertStoppedAfterAsync(10 * Minute);
    }

    [Theory]
    [InlineData(Seller.Self)]
    [InlineData(Seller.Member)]
    public async Task Repeated_direct_call_is_stopped_after_ten_minutes(Seller seller)
    {
        await StartAsync(seller);
        var call = new ToolInvoke(await OfferHttpToolAsync(Price), _session, MaxPrice: Price, IdempotencyKey: "key", TimeoutMs: 240_000);

        for (var repeat = 0; repeat < 4; repeat++)
        {
            await _caller.CallAsync(call).ErrorCodeAsync();
        }

        await AssertStoppedAfterAsync(10 * Minute);
    }

    private async Task StartAsync(Seller seller)
    {
        var peers = await Network.StartStrangersAsync(seller == Seller.Self ? 1 : 2);
        (_caller, _seller) = (peers[0], peers[^1]);
        if (seller == Seller.Member)
        {
            await Network.CreateCircleAsync(peers);
        }

        _session = (await _caller.CallAsync(new StateBegin(1))).Id;
    }

    private async Task<string> OfferHttpToolAsync(decimal price)
    {
        var site = await Network.StartSiteAsync(app => app.MapPost("/", WorkAsync));
        var tool = await _seller.OfferAsync(new Uri(site.Urls.First()), "slow", price);
        await _caller.DiscoverAsync(tool);
        return tool;

        async Task<IResult> WorkAsync(CancellationToken aborted)
        {
            Interlocked.Increment(ref _runs);
            var started = Network.Time.GetTimestamp();
            await Task.Delay(WorkMinutes * Minute, Network.Time, aborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _stoppedAfter.TrySetResult(Network.Time.GetElapsedTime(started));
            return Results.Text("done");
        }
    }

    private async Task<string> RunAsync(string tool, int? timeoutMs, object? input = null)
    {
        var step = new TaskStep("slow", Tool: tool, Input: input ?? new { }, Tries: 1, TimeoutMs: timeoutMs);
        return (await _caller.CallAsync(new RecursiveRun("Work.", Plan: new([step]), SessionId: _session, Wait: false))).TaskId;
    }

    private Task<JsonNode> GetAsync(string taskId) => _caller.CallAsync("recursive.get", new { taskId });

    // An MCP server runs on real time, so virtual time must not race ahead while the test waits for the server.
    private Task<T> PollServerAsync<T>(Func<Task<T>> read, Func<T, bool> wanted)
    {
        return Eventually.PollAsync(ReadLaterAsync, wanted);

        async Task<T> ReadLaterAsync()
        {
            await Network.PassAsync(TimeSpan.FromMilliseconds(50));
            return await read();
        }
    }

    private async Task<string> GetOutcomeAsync(string taskId)
    {
        var ended = await Network.PollAsync(() => GetAsync(taskId), task => (task["error"] ?? task["output"]) is not null, 5 * Minute);
        return $"{ended["error"] ?? ended["output"]}";
    }

    private async Task AssertStoppedAfterAsync(TimeSpan time)
    {
        await Network.UntilAsync(() => _stoppedAfter.Task.IsCompleted, WorkMinutes * Minute);
        Assert.Equal(time.TotalMinutes, Math.Round((await _stoppedAfter.Task).TotalMinutes));
    }

    private Task UntilSpentAsync(decimal amount) =>
        Network.PollAsync(() => _caller.CallAsync(new StateGet(_session)), session => (session.Budget.Spent, session.Budget.Reserved) == (amount, 0));
}
