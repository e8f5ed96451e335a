using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

public class UnreachableProviderTests
{
    [ThoroughFact]
    public async Task Paid_call_to_an_unreachable_provider_is_refused_and_reserves_nothing()
    {
        await using var network = TestNetwork.OnRealTime();
        var (payer, payee, _) = await network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        await session.BuyAsync();
        await payee.KillAsync();
        await network.UntilAsync(async () => (await payer.CallAsync(new NodePeers())).Count == 0);
        for (var i = 2; i < 5; i++)
        {
            var failure = await Assert.ThrowsAsync<CommandException>(() => session.InvokeAsync(i));
            Assert.Equal("PEER_UNREACHABLE", failure.Code);
            Assert.Matches("Nothing was (signed or )?paid", failure.Message);
        }

        Assert.Equal((Trading.Price, 0m), await session.GetBudgetAsync());

        var channel = (await payer.ListChannelsAsync())[0].ChannelId!;
        string[] pay = ["channel", "pay", channel, "0.001", "--data", payer.DataDirectory];
        string[] named = [.. pay, "--request-id", "by hand"];
        Assert.Equal(1, (await Cli.RunAsync(null, named)).ExitCode);

        await payee.StartAsync();
        await network.UntilAsync(async () => (await payer.CallAsync(new NodePeers())).Count > 0);

        // The retry now succeeds, unless an earlier status query caused the payee to void the request.
        var hasArrived = false;
        await network.UntilAsync(async () =>
        {
            var again = await Cli.RunAsync(null, named);
            hasArrived = again.ExitCode == 0;
            return hasArrived || again.Errors.StartsWith("CONFLICT", StringComparison.Ordinal);
        });
        Assert.Equal(0, (await Cli.RunAsync(null, pay)).ExitCode);
        await session.InvokeAsync(5);
        var sums = await payee.SumChannelsAsync();
        Assert.Equal((2 * Trading.Price) + (hasArrived ? 0.002m : 0.001m), sums.Spent + sums.Refunds);
    }
}
