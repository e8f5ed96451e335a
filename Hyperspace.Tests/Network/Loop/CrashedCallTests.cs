using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Crashes the payer, the payee or both during paid calls. One payment must yield exactly one outcome.</summary>
[ThoroughClass]
public class CrashedCallTests : VirtualTimeTest
{
    private const decimal Price = Trading.Price;
    private const int Burst = 12;

    /// <summary>The tool's progress is unknown, so the tool is not run again and the call is refunded.</summary>
    [Fact]
    public async Task Call_interrupted_by_a_seller_crash_is_refunded_and_the_retry_reports_the_refund()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        using var gate = tool.Close();
        var first = session.InvokeAsync(1, "once");
        await gate.Reached;
        await payee.KillAsync();
        Assert.NotNull(await first.ErrorCodeAsync());
        await payee.StartAsync();
        await payer.ReconnectAsync(payee);

        var answer = await session.RepeatAsync(1, "once");
        Assert.Contains("was refunded", answer.Error, StringComparison.Ordinal);
        Assert.Equal((false, 0m, Price), (answer.Ok, answer.Cost, answer.Refunded));
        await session.UntilSpentAsync(0);
        await Network.PollAsync(payee.SumChannelsAsync, sums => sums is { Spent: 0, Refunds: Price });
    }

    [Fact]
    public async Task Retry_after_both_peers_restart_returns_the_cached_result_or_a_refund_and_never_pays_twice()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        var known = await session.InvokeAsync(1, "known");
        using var gate = tool.Close();
        var call = session.InvokeAsync(2, "lost");
        await gate.Reached;
        await Task.WhenAll(payer.KillAsync(), payee.KillAsync());
        await Assert.ThrowsAsync<CommandException>(() => call);
        gate.Open();
        await payee.StartAsync();
        await payer.StartAsync();
        await payer.ReconnectAsync(payee);

        Assert.Equal(known.Content, (await session.InvokeAsync(1, "known")).Content);
        var lost = await session.RepeatAsync(2, "lost");
        Assert.Equal((false, Price), (lost.Ok, lost.Refunded));
        Assert.InRange(tool.Served, 1, 2);

        // The provider lost the run when it restarted, so it refunds the call.
        await session.UntilSpentAsync(Price);
    }

    [Fact]
    public async Task Call_that_fails_after_a_buyer_crash_is_refunded_without_reading_the_session()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        using var gate = tool.Close();
        var call = (await payer.BeginAsync(payee)).InvokeAsync(fail: "status");
        await gate.Reached;
        await payer.KillAsync();
        await Assert.ThrowsAsync<CommandException>(() => call);
        await payer.StartAsync();
        await payer.ReconnectAsync(payee);
        gate.Open();

        await Network.PollAsync(payee.SumChannelsAsync, sums => sums.Refunds == Price);
        await Network.PollAsync(payer.SumChannelsAsync, sums => sums.Refunds == Price);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(ToolCommands.GeneratedKeyPrefix + "1", false)]
    [InlineData(ToolCommands.GeneratedKeyPrefix + "1", true)]
    public async Task Result_lost_in_a_buyer_crash_is_refunded_unless_a_retry_fetches_it(string? key, bool isRetried)
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        await session.InvokeAsync(1);
        using var gate = tool.Close();
        var call = session.InvokeAsync(2, key);
        await gate.Reached;
        await payer.KillAsync();
        await Assert.ThrowsAsync<CommandException>(() => call);
        gate.Open();
        await payer.StartAsync();
        await payer.ReconnectAsync(payee);
        if (isRetried)
        {
            Assert.True((await session.RepeatAsync(2, key!)).Ok);
            await Network.PassAsync(2 * ToolCommands.RetryWindow);
        }

        // The session is read last, because reading loads it.
        var due = isRetried ? 2 * Price : Price;
        await Network.PollAsync(async () => ((await payer.SumChannelsAsync()).Accepted, (await payee.SumChannelsAsync()).Spent), paid => paid == (due, due));
        await session.UntilSpentAsync(due);

        // The refund reduces the income of its tool.
        var income = Assert.Single(await payee.CallAsync(new Client.Api.LedgerIncome()));
        Assert.Equal(("count", isRetried ? 2 : 1), (income.Name, income.Calls));
    }

    [Fact]
    public async Task Late_retry_ends_with_the_result_or_the_refund_but_not_both()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        await session.InvokeAsync(1);
        using var gate = tool.Close();
        var call = session.InvokeAsync(2, "late");
        await gate.Reached;
        Network.Partition(payee);
        gate.Open();
        await call.ErrorCodeAsync();

        // The peer claims the refund, but cannot deliver its claim yet.
        await Network.PassAsync(6 * ToolCommands.RetryWindow);
        await payee.RestartAsync();
        Network.Heal();
        await payer.ReconnectAsync(payee);
        var answer = await session.RepeatAsync(2, "late");

        await Network.PassAsync(TimeSpan.FromMinutes(5));
        Assert.Equal(answer.Ok ? 2 * Price : Price, (await payee.SumChannelsAsync()).Spent);
    }

    [ThoroughTheory]
    [InlineData("payer", false)]
    [InlineData("payee", false)]
    [InlineData("payer", true)]
    [InlineData("payee", true)]
    public async Task Balances_agree_after_a_kill_during_a_burst_of_paid_calls(string side, bool isProcess)
    {
        // A real process is expensive, so it is killed only once.
        await using var loopback = TestNetwork.OnRealTime(usesTcp: true);
        var (network, rounds) = isProcess ? (loopback, 1) : (Network, 10);
        var (payer, payee, tool) = await network.StartTradeAsync(isProcess ? side : null);
        var (victim, session) = (side == payer.Name ? payer : payee, await payer.BeginAsync(payee));
        var (random, succeeded) = (new Random(5), 0);
        for (var round = 1; round <= rounds; round++)
        {
            var calls = Enumerable.Range(0, Burst).Select(_ => session.InvokeAsync().ErrorCodeAsync()).ToList();
            await Task.WhenEach(calls).ElementAtAsync(random.Next(0, Burst - 1));
            await victim.KillAsync();
            await victim.StartAsync();
            await payer.ReconnectAsync(payee);
            succeeded += (await Task.WhenAll(calls)).Count(error => error is null);

            // Before the peers reconcile, their journals differ by at most the in-flight vouchers, ignoring refunds.
            var (signed, charged) = (await payer.SumChannelsAsync(), await payee.SumChannelsAsync());
            Assert.InRange(charged.Spent + charged.Refunds - signed.Accepted - signed.Refunds, 0, Burst * Price);

            // Refunds of failed calls can arrive between any two reads, so the checks use one reading in which all three accounts agree.
            (_, _, charged) = await network.PollAsync(
                async () => (Budget: await session.GetBudgetAsync(), Payer: await payer.SumChannelsAsync(), Payee: await payee.SumChannelsAsync()),
                state => !state.Payer.InFlight && state.Budget == (state.Payee.Spent, 0) && state.Payer.Accepted == state.Payee.Spent
            );
            Assert.True(charged.Spent >= succeeded * Price, "A call that succeeded was refunded.");

            // The payer polls for refunds with backoff, so the refunds of several rounds can arrive together.
            Assert.InRange(charged.Accepted - charged.Spent, 0, ((round * Burst) - succeeded) * Price);

            // A call that the killed payee served but never responded to is refunded.
            Assert.True(tool.Served * Price <= charged.Spent + charged.Refunds, "A call was served without payment.");
        }

        Assert.InRange(succeeded, rounds, rounds * Burst);
    }
}
