using System.Text.Json.Nodes;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests a tool that runs past its caller's deadline.</summary>
[ThoroughClass]
public class DeadlineTests : VirtualTimeTest
{
    private const int DeadlineMs = 5_000;
    private const decimal Price = Trading.Price;

    [Fact]
    public async Task Call_to_a_tool_that_never_answers_is_refunded_on_both_peers()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync(areStrangers: true);
        var session = await payer.BeginAsync(payee);
        using var gate = tool.Close();
        var call = session.InvokeAsync();
        await gate.Reached;

        // The next call is paid while the tool is still running, because the channel does not wait for slow tools.
        var next = session.InvokeAsync();
        await Network.PollAsync(payee.SumChannelsAsync, sums => sums.Accepted == 0.002m);
        Assert.Equal(("TIMEOUT", "TIMEOUT"), (await call.ErrorCodeAsync(), await next.ErrorCodeAsync()));

        // The tool never answers, so only the cancellation can cause the refunds.
        await session.UntilSpentAsync(0);
        var paid = await payer.SumChannelsAsync();
        Assert.Equal((0m, false, 0.002m), (paid.Accepted, paid.InFlight, (await payee.SumChannelsAsync()).Refunds));
    }

    [Fact]
    public async Task Call_that_fails_after_the_caller_times_out_is_refunded_when_the_payee_reports_it()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync(areStrangers: true);
        var session = await payer.BeginAsync(payee);
        using var gate = tool.Close();
        var late = await session.InvokeAsync(key: "keeps the tool running", fail: "status", timeoutMs: DeadlineMs);
        Assert.Equal((false, Price, Price), (late.Ok, late.Cost, (await payee.SumChannelsAsync()).Spent));

        gate.Open();
        await session.UntilSpentAsync(0);
        Assert.Equal((Price, Price), ((await payer.SumChannelsAsync()).Refunds, (await payee.SumChannelsAsync()).Refunds));
    }

    [Theory]
    [AmountData(false, 0.01)]
    [AmountData(false, 0)]
    [AmountData(true, 0)]
    public async Task Concurrent_calls_with_the_same_key_share_one_run_even_after_the_first_times_out(bool isOwn, decimal price)
    {
        var (payer, payee, tool) = await Network.StartTradeAsync(areStrangers: true);
        var provider = isOwn ? payer : payee;
        var toolId = await provider.OfferAsync(tool.Url, "slow", price);
        await payer.DiscoverAsync(toolId);
        var session = await payer.BeginAsync(provider);
        using var gate = tool.Close();
        var first = session.InvokeAsync(1, "a", timeoutMs: DeadlineMs, tool: "slow");
        await Network.UntilAsync(() => gate.IsReached);
        var calls = Enumerable.Range(0, 8).Select(_ => session.InvokeAsync(1, "a", tool: "slow")).ToList();
        Assert.Equal("TIMEOUT", await first.ErrorCodeAsync());
        Assert.Contains("idempotencyKey", first.Exception?.Message ?? (await first).Error, StringComparison.Ordinal);

        gate.Open();
        Assert.All(await Task.WhenAll(calls), result => Assert.Equal("served 1", result.Content));
        Assert.Equal((price, 1), (Assert.Single((await session.GetAsync()).Trace).Cost, tool.Served));
    }

    [Fact]
    public async Task Hung_step_is_refunded_so_that_a_budget_of_one_price_pays_for_the_next_attempt()
    {
        var (payer, payee, _) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        var agent = await TaskAgent.ServeAsync(payee, "work", (self, _) => Task.FromResult(self.Tasks.Count == 1 ? null : (JsonNode)"done"), (double)Price);

        var task = await RunStepAsync(payer, session);

        Assert.Equal("done", (string?)task["output"]);
        Assert.NotEmpty(agent.Cancelled);
        await AssertSpentAsync(payer, payee, session, task, Price);
    }

    [Fact]
    public async Task Idle_worker_takes_over_from_a_hung_worker_that_is_not_paid()
    {
        var (payer, payee, _) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        var hung = await TaskAgent.ServeAsync(payee, "work", (_, _) => Task.FromResult<JsonNode?>(null), (double)Price);
        var run = RunStepAsync(payer, session);
        await Network.UntilAsync(() => !hung.Tasks.IsEmpty);
        await TaskAgent.ServeAsync(payer, "work", (_, _) => Task.FromResult<JsonNode?>("idle"));

        Assert.Equal("idle", (string?)(await run)["output"]);
        await Network.UntilAsync(() => !hung.Cancelled.IsEmpty);
        await AssertSpentAsync(payer, payee, session, await run, 0);
    }

    [Fact]
    public async Task Task_that_times_out_is_refunded()
    {
        var (payer, payee, _) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        await TaskAgent.ServeAsync(payee, "work", (_, _) => Task.FromResult<JsonNode?>(null), (double)Price);

        var task = await payer.CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                taskType = "work",
                sessionId = session.Id,
                timeoutMs = DeadlineMs,
            }
        );

        Assert.StartsWith("TIMEOUT", (string?)task["error"], StringComparison.Ordinal);
        await AssertSpentAsync(payer, payee, session, task, 0);
    }

    private static Task<JsonNode> RunStepAsync(TestPeer payer, BuyerSession session)
    {
        var plan = JsonNode.Parse($$"""{"steps":[{"id":"a","taskType":"work","timeoutMs":{{DeadlineMs}} }]}""");
        return payer.CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                sessionId = session.Id,
                budget = Price,
                plan,
            }
        );
    }

    private async Task AssertSpentAsync(TestPeer payer, TestPeer payee, BuyerSession session, JsonNode task, decimal amount)
    {
        await session.UntilSpentAsync(amount);
        await Network.PollAsync(payee.SumChannelsAsync, sums => sums.Spent == amount && sums.Refunds >= Price);
        await Network.PollAsync(() => payer.GetBalanceAsync("peer:"), balance => balance == -amount);
        await Network.PollAsync(() => payer.CallAsync("recursive.get", new { taskId = (string)task["taskId"]! }), view => (decimal)view["spent"]! == amount);
    }
}
