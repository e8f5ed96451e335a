using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Loop;

public class UnreachableProviderTests
{
    [ThoroughFact]
    public async Task Paid_call_to_an_unreachable_provider_is_refused_and_reserves_nothing()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        await pair.InvokeAsync(session, 1);
        pair.Payee.Kill();
        await pair.UntilAsync("the payer has detected the disconnect", async () => (await pair.Payer.Api.CallAsync("node.peers"))!.AsArray().Count == 0);
        for (var i = 2; i < 5; i++)
        {
            var failure = await Assert.ThrowsAsync<CommandException>(() => pair.InvokeAsync(session, i));
            Assert.Equal("PEER_UNREACHABLE", failure.Code);
            Assert.Matches("Nothing was (signed or )?paid", failure.Message);
        }

        var budget = (await pair.SessionAsync(session))["budget"]!;
        Assert.Equal((PaidPair.Price, 0m), (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>()));

        var channel = (await pair.Payer.Api.CallAsync("micropayments.channel.list"))![0]!["channelId"]!.GetValue<string>();
        string[] pay = ["channel", "pay", channel, "0.001", "--data", pair.PayerData];
        string[] named = [.. pay, "--request-id", "by hand"];
        Assert.Equal(1, (await Cli.RunAsync(null, named)).ExitCode);

        await pair.StartPayeeAsync();
        await pair.UntilAsync("the payee has reconnected", async () => (await pair.Payer.Api.CallAsync("node.peers"))!.AsArray().Count > 0);

        // The retry now succeeds, unless an earlier status query caused the payee to void the request.
        var hasArrived = false;
        await pair.UntilAsync("the outcome of the manual payment is known", async () =>
        {
            var again = await Cli.RunAsync(null, named);
            hasArrived = again.ExitCode == 0;
            return hasArrived || again.Errors.StartsWith("CONFLICT", StringComparison.Ordinal);
        });
        Assert.Equal(0, (await Cli.RunAsync(null, pay)).ExitCode);
        await pair.InvokeAsync(session, 5);
        Assert.Equal((2 * PaidPair.Price) + (hasArrived ? 0.002m : 0.001m), await PaidPair.RefundsAsync(pair.Payee, "payee", and: "spent"));
    }
}
