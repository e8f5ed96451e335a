using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// Crashes each side once at each step of a channel's lifecycle, as <c>kill -9</c> would. After a restart, the session, both sides of the channel and the tool
/// must agree without manual intervention.
/// </summary>
[ThoroughClass]
public class ChannelFaultTests(ITestOutputHelper output)
{
    /// <summary>The crash points: all of them in a thorough run, otherwise one for each side.</summary>
    public static TheoryData<string> Points => [.. Thorough.Of(ChannelFaults.OffChain, ["payer.resolved", "payee.voucher-taken"])];

    [Theory]
    [MemberData(nameof(Points))]
    public async Task Session_and_channel_balances_agree_after_a_crash(string point)
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var (payer, payee, tool) = await network.StartTradeAsync(process: point.Split('.')[0]);
        var (victim, session) = (payer.Child is null ? payee : payer, await payer.BeginAsync(payee));
        victim.Child!.CrashAt(point);
        var life = RunLifecycleAsync(payer, payee, session);
        await victim.WaitForCrashAsync();

        // A payer's client ends with the crash, so that no later command repairs the channel.
        await (victim == payer ? life : Task.CompletedTask);
        await victim.StartAsync();
        await payer.ReconnectAsync(payee);
        await life;

        // The payer retries a top-up that only the payee has recorded until both sides have the same deposit.
        await network.UntilAsync(async () =>
            (await payer.SumChannelsAsync()).Refunds == (await payee.SumChannelsAsync()).Refunds
            && Deposits((await payer.ListChannelsAsync()).Where(c => c.Vouchers > 0)).IsSubsetOf(Deposits(await payee.ListChannelsAsync()))
            && (await payer.ListChannelsAsync()).All(c => c is { InFlight: false, ToppingUpTo: null, Phase: not "closing" })
            && (await session.GetBudgetAsync()).Reserved == 0
        );
        var (paying, receiving) = (await payer.ListChannelsAsync(), await payee.ListChannelsAsync());
        foreach (var paid in paying.Where(c => c.Vouchers > 0))
        {
            var got = receiving.Single(c => c.ChannelId == paid.ChannelId);
            Assert.Equal((got.Spent, got.Deposit, got.OnCredit, got.Refunded), (paid.Accepted, paid.Deposit, paid.OnCredit, paid.Refunded));
            if (paid.Phase == "closed")
            {
                Assert.Equal((got.Spent, got.Deposit), (got.OnCredit, got.OnCredit + got.Refunded));
            }
        }

        // The session has spent what the payee received, excluding the two manual payments.
        var (_, bySession) = await network.PollAsync(
            async () => (Total: (await payee.SumChannelsAsync()).Spent, BySession: (await session.GetBudgetAsync()).Spent),
            spent => spent.Total - spent.BySession is 0 or 0.002m or 0.003m or 0.005m
        );

        // A call whose outcome was lost in the payee's crash is refunded.
        Assert.InRange(tool.Served * Trading.Price, 0, bySession + (await payee.SumChannelsAsync()).Refunds);
    }

    private static HashSet<(string?, decimal)> Deposits(IEnumerable<Channel> channels) =>
        [.. channels.Where(c => c.ChannelId is not null).Select(c => (c.ChannelId, c.Deposit))];

    /// <summary>Runs a channel's full lifecycle. Failures caused by the crash are expected.</summary>
    private async Task RunLifecycleAsync(TestPeer payer, TestPeer payee, BuyerSession session)
    {
        var channel = "";
        Func<Task>[] steps =
        [
            async () => channel = await payer.OpenChannelAsync(payee, 0.01m),
            () => session.InvokeAsync(timeoutMs: 5_000),
            () => session.InvokeAsync(timeoutMs: 5_000, fail: "status"),
            () => payer.PayAsync(channel, 0.002m),
            () => payer.CallAsync(new MicropaymentsChannelTopUp(channel, 0.005m)),
            () => payer.PayAsync(channel, 0.003m),
            () => payer.CallAsync(new MicropaymentsChannelClose(channel)),
            () => payer.CallAsync(new MicropaymentsChannelClose(channel.Split('-')[0])),
        ];
        foreach (var step in steps)
        {
            output.WriteLine(await step().ErrorCodeAsync() ?? "ok");
        }
    }
}
