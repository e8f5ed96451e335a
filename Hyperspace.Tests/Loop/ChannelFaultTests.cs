using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Common;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// Crashes each side once at each step of a channel's lifecycle, as <c>kill -9</c> would. After a restart, the session, both sides of the channel and the tool
/// must agree without manual intervention.
/// </summary>
public class ChannelFaultTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    /// <summary>The crash points: all of them in a thorough run, otherwise one for each side.</summary>
    public static TheoryData<string> Points => [.. Thorough.Of(ChannelFaults.All, ["payer.resolved", "payee.voucher-taken"])];

    [Theory]
    [MemberData(nameof(Points))]
    public async Task Session_and_channel_balances_agree_after_a_crash(string point)
    {
        await using var pair = await PaidPair.StartAsync();
        var isPayer = point.StartsWith("payer.", StringComparison.Ordinal);
        var victim = isPayer ? pair.Payer : pair.Payee;
        victim.CrashAt(point);
        string? session = null;
        using var timeout = new CancellationTokenSource(Timeout);
        var died = victim.WaitForExitAsync(timeout.Token);
        var life = RunLifecycleAsync(pair, id => session = id);

        // Exit code 137 (128 + SIGKILL) shows that the process died at the crash point and not from another cause.
        await Task.WhenAny(died);
        var exit = died.IsCompletedSuccessfully ? await died : -1;
        await RestartAsync(pair, isPayer);
        output.WriteLine(string.Join('\n', await life));
        Assert.Equal(137, exit);

        await pair.UntilAsync("no payment, top-up, close or reservation is pending, and the payer has received all refunds", async () =>
            await PaidPair.RefundsAsync(pair.Payer, "payer") == await PaidPair.RefundsAsync(pair.Payee, "payee")
            && Deposits((await PayingAsync(pair)).Where(c => c["vouchers"]!.GetValue<long>() > 0)).IsSubsetOf(Deposits(await ReceivingAsync(pair.Payee)))
            && (await PayingAsync(pair)).All(c => !c["inFlight"]!.GetValue<bool>() && c["toppingUpTo"] is null && c["phase"]!.GetValue<string>() != "closing")
            && (session is null || (await pair.SessionAsync(session))["budget"]!["reserved"]!.GetValue<decimal>() == 0)
        );
        var (paying, receiving) = (await PayingAsync(pair), await ReceivingAsync(pair.Payee));
        foreach (var paid in paying.Where(c => c["vouchers"]!.GetValue<long>() > 0))
        {
            var got = receiving.Single(c => c["channelId"]!.GetValue<string>() == paid["channelId"]!.GetValue<string>());
            Assert.Equal(Money(got["spent"]), Money(paid["accepted"]));
            Assert.Equal(Money(got["deposit"]), Money(paid["deposit"]));
            Assert.Equal((Money(got["settled"]), Money(got["refunded"])), (Money(paid["settled"]), Money(paid["refunded"])));
            if (paid["phase"]!.GetValue<string>() == "closed")
            {
                Assert.Equal((Money(got["spent"]), Money(got["deposit"])), (Money(got["settled"]), Money(got["settled"]) + Money(got["refunded"])));
            }
        }

        var (spent, bySession) = (0m, 0m);
        await pair.UntilAsync("the session has spent what the payee received, excluding the two manual payments", async () =>
        {
            spent = await SpentAsync(pair.Payee);
            bySession = session is null ? 0 : (await pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>();
            return spent - bySession is 0 or 0.002m or 0.003m or 0.005m;
        });
        output.WriteLine($"{point}: {spent} spent, {bySession} of it by the session, the tool ran {pair.Tool.Served} times");

        // A call whose outcome was lost in the payee's crash is refunded.
        Assert.InRange(pair.Tool.Served * PaidPair.Price, 0, bySession + await PaidPair.RefundsAsync(pair.Payee, "payee"));
    }

    /// <summary>Runs a channel's full lifecycle and returns the error messages. Failures caused by the crash are expected.</summary>
    private static async Task<IReadOnlyList<string>> RunLifecycleAsync(PaidPair pair, Action<string> begun)
    {
        var payer = pair.Payer.Api;
        string? channel = null;
        List<Func<Task>> steps =
        [
            async () => begun(await pair.BeginAsync(1)),
            async () =>
                channel = (await payer.CallAsync("micropayments.channel.open", new JsonObject { ["payee"] = pair.Payee.PeerId, ["budget"] = 0.01m }))![
                    "channelId"
                ]!.GetValue<string>(),
            async () =>
                await payer.CallAsync(
                    "micropayments.channel.pay",
                    new JsonObject
                    {
                        ["channelId"] = channel,
                        ["amount"] = 0.002m,
                        ["memo"] = "before",
                    }
                ),
            async () => await payer.CallAsync("micropayments.channel.topUp", new JsonObject { ["channelId"] = channel, ["amount"] = 0.005m }),
            async () =>
                await payer.CallAsync(
                    "micropayments.channel.pay",
                    new JsonObject
                    {
                        ["channelId"] = channel,
                        ["amount"] = 0.003m,
                        ["memo"] = "after",
                    }
                ),
            async () => await payer.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = channel }),
        ];
        string? session = null;
        steps[0] = async () => begun(session = await pair.BeginAsync(1));
        steps.Insert(2, async () => await pair.InvokeAsync(session!, 1, timeoutMs: 5_000));
        steps.Insert(3, async () => await pair.InvokeAsync(session!, 2, timeoutMs: 5_000, fail: "status"));
        var failures = new List<string>();
        foreach (var step in steps)
        {
            try
            {
                await step();
            }
            catch (Exception e) when (e is CommandException or HttpRequestException or TaskCanceledException or ObjectDisposedException)
            {
                failures.Add(e.Message);
            }
        }

        return failures;
    }

    private static async Task RestartAsync(PaidPair pair, bool payer)
    {
        if (payer)
        {
            await pair.Payer.DisposeAsync();
            await pair.StartPayerAsync();
        }
        else
        {
            await pair.Payee.DisposeAsync();
            await pair.StartPayeeAsync();
        }

        await pair.UntilAsync("the peers are connected", async () =>
        {
            await pair.Payer.Api.CallAsync("node.connect", new JsonObject { ["multiaddr"] = pair.Payee.Listen });
            return true;
        });
    }

    private static async Task<List<JsonNode>> PayingAsync(PaidPair pair) =>
        [.. (await pair.Payer.Api.CallAsync("micropayments.channel.list"))!.AsArray().Where(c => c!["side"]!.GetValue<string>() == "payer").Select(c => c!)];

    private static async Task<List<JsonNode>> ReceivingAsync(ChildPeer payee) =>
        [.. (await payee.Api.CallAsync("micropayments.channel.list"))!.AsArray().Where(c => c!["side"]!.GetValue<string>() == "payee").Select(c => c!)];

    /// <summary>
    /// Returns the ID and deposit of each channel. The payer retries a top-up that only the payee has recorded until both sides have the same deposit.
    /// </summary>
    private static HashSet<(string, decimal?)> Deposits(IEnumerable<JsonNode> channels) =>
        [.. channels.Where(c => c["channelId"] is not null).Select(c => (c["channelId"]!.GetValue<string>(), Money(c["deposit"])))];

    private static async Task<decimal> SpentAsync(ChildPeer payee) => (await ReceivingAsync(payee)).Sum(c => Money(c["spent"]) ?? 0);

    private static decimal? Money(JsonNode? amount) => amount?.GetValue<decimal>();
}
