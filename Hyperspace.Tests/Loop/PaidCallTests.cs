using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests payments between real processes under concurrency and <c>kill -9</c>.</summary>
public class PaidCallTests(ITestOutputHelper output)
{
    private const int Rounds = 10;
    private const int Burst = 12;

    [Fact]
    public async Task Thousand_concurrent_calls_never_spend_or_reserve_more_than_the_budget()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(100 * PaidPair.Price);
        using var done = new CancellationTokenSource();
        var watching = WatchBudgetAsync(pair, session, done.Token);

        var results = await Task.WhenAll(
            Enumerable
                .Range(0, 1000)
                .Select(async i =>
                {
                    try
                    {
                        return (await pair.InvokeAsync(session, i))!["ok"]!.GetValue<bool>() ? "ok" : "failed";
                    }
                    catch (CommandException e)
                    {
                        return e.Code == "BUDGET_EXCEEDED" ? e.Code : $"{e.Code}: {e.Message}";
                    }
                })
        );
        await done.CancelAsync();
        var polls = await watching;

        var outcomes = results.GroupBy(r => r).ToDictionary(g => g.Key, g => g.Count());
        output.WriteLine($"{string.Join(", ", outcomes.Select(o => $"{o.Value} {o.Key}"))}; the budget was polled {polls} times");
        Assert.Equal(new Dictionary<string, int> { ["ok"] = 100, ["BUDGET_EXCEEDED"] = 900 }, outcomes);
        Assert.Equal(100, pair.Tool.Served);
        var budget = (await pair.SessionAsync(session))["budget"]!;
        Assert.Equal(100 * PaidPair.Price, budget["spent"]!.GetValue<decimal>());
        Assert.Equal(0, budget["reserved"]!.GetValue<decimal>());
        Assert.Equal(100 * PaidPair.Price, (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent);
    }

    [Fact]
    public async Task Opening_a_channel_reuses_the_one_opened_by_a_paid_call_and_tops_it_up_to_the_budget()
    {
        await using var pair = await PaidPair.StartAsync();
        await pair.InvokeAsync(await pair.BeginAsync(1), 1);
        var before = (await pair.Payer.Api.CallAsync("micropayments.channel.list"))!
            .AsArray()
            .Single(c => c!["side"]!.GetValue<string>() == "payer" && c["phase"]!.GetValue<string>() == "open")!;
        var budget = RoomOf(before) + 0.1m;
        for (var i = 0; i < 2; i++)
        {
            var opened = (await pair.Payer.Api.CallAsync("micropayments.channel.open", new JsonObject { ["payee"] = pair.Payee.PeerId, ["budget"] = budget }))!;
            Assert.Equal(before["channelId"]!.GetValue<string>(), opened["channelId"]!.GetValue<string>());
            Assert.Equal(budget, RoomOf(opened));
        }

        static decimal RoomOf(JsonNode channel) => channel["deposit"]!.GetValue<decimal>() - channel["signed"]!.GetValue<decimal>();
    }

    [ThoroughTheory]
    [InlineData("payer")]
    [InlineData("payee")]
    public async Task Balances_agree_after_a_kill_during_a_burst_of_paid_calls(string victim)
    {
        await using var pair = await PaidPair.StartAsync();
        var random = new Random(victim.Length);
        var session = await pair.BeginAsync(2 * Rounds * Burst * PaidPair.Price);
        var (served, refunds) = (pair.Tool.Served, await PaidPair.RefundsAsync(pair.Payee, "payee"));
        var paid = (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent;
        var succeeded = 0;
        for (var round = 0; round < Rounds; round++)
        {
            var answered = 0;
            var killAfter = random.Next(0, Burst - 1);
            var reached = new TaskCompletionSource();
            var calls = Enumerable
                .Range(0, Burst)
                .Select(async i =>
                {
                    try
                    {
                        Interlocked.Add(ref succeeded, (await pair.InvokeAsync(session, i))!["ok"]!.GetValue<bool>() ? 1 : 0);
                    }
                    catch (Exception e) when (e is CommandException or HttpRequestException or TaskCanceledException)
                    {
                        // Calls that are in flight during the kill fail. This test checks their effect on the balances.
                    }

                    if (Interlocked.Increment(ref answered) > killAfter)
                    {
                        reached.TrySetResult();
                    }
                })
                .ToList();
            await reached.Task.WaitAsync(HangGuard.Timeout);
            await KillAndRestartAsync(pair, victim);
            await Task.WhenAll(calls);

            // Before the peers reconcile, their journals differ by at most the in-flight vouchers, ignoring refunds.
            var (signedSide, paidSide) = (
                await PaidPair.RefundsAsync(pair.Payer, "payer", and: "accepted"),
                await PaidPair.RefundsAsync(pair.Payee, "payee", and: "spent")
            );
            Assert.InRange(paidSide - signedSide, 0, Burst * PaidPair.Price);

            // Refunds of failed calls can arrive between any two reads, so the checks use one reading in which all three accounts agree.
            var (payer, payee, spent, _) = await Eventually.PollAsync(
                async () =>
                {
                    var budget = (await pair.SessionAsync(session))["budget"]!;
                    return (
                        Payer: await PaidPair.ChannelAsync(pair.Payer, "payer"),
                        Payee: await PaidPair.ChannelAsync(pair.Payee, "payee"),
                        Spent: budget["spent"]!.GetValue<decimal>(),
                        Reserved: budget["reserved"]!.GetValue<decimal>()
                    );
                },
                state => state is { Payer.InFlight: false, Reserved: 0 } && state.Spent == state.Payee.Spent - paid && state.Payer.Accepted == state.Payee.Spent
            );
            output.WriteLine(
                $"round {round}: killed the {victim} after {killAfter + 1} responses; session spent {spent}, payer's channel {payer.Accepted}, payee "
                    + $"accepted {payee.Accepted} and spent {payee.Spent}, served {pair.Tool.Served}, succeeded {succeeded}"
            );
            Assert.True(spent >= succeeded * PaidPair.Price, "A call that succeeded was refunded.");

            // The payer polls for refunds with backoff, so the refunds of several rounds can arrive together.
            Assert.InRange(payee.Accepted - payee.Spent, 0, (((round + 1) * Burst) - succeeded) * PaidPair.Price);

            // A call that the killed payee served but never responded to is refunded.
            var given = spent + await PaidPair.RefundsAsync(pair.Payee, "payee") - refunds;
            Assert.True((pair.Tool.Served - served) * PaidPair.Price <= given, "A call was served without payment.");
        }
    }

    private static async Task KillAndRestartAsync(PaidPair pair, string victim)
    {
        if (victim == "payer")
        {
            pair.Payer.Kill();
            await pair.Payer.DisposeAsync();
            await pair.StartPayerAsync();
        }
        else
        {
            pair.Payee.Kill();
            await pair.Payee.DisposeAsync();
            await pair.StartPayeeAsync();
        }
    }

    private static async Task<int> WatchBudgetAsync(PaidPair pair, string session, CancellationToken done)
    {
        var polls = 0;
        while (!done.IsCancellationRequested)
        {
            var budget = (await pair.SessionAsync(session))["budget"]!;
            decimal Field(string name) => budget[name]!.GetValue<decimal>();
            Assert.True(Field("spent") + Field("reserved") <= Field("max"), $"over budget: {budget.ToJsonString()}");
            Assert.Equal(Field("max"), Field("spent") + Field("reserved") + Field("remaining"));
            polls++;
        }

        return polls;
    }
}
