using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests the ledgers of two peers that exchange payments for calls.</summary>
public class LedgerTests : VirtualTimeTest
{
    [Fact]
    public async Task Two_ledgers_mirror_each_other_agree_on_a_round_and_survive_a_kill()
    {
        var (payer, payee, _) = await Network.StartTradeAsync();
        var session = await payer.BeginAsync(payee);
        await session.BuyAsync(5);
        Assert.Equal(-5 * Trading.Price, await payer.GetBalanceAsync("peer:" + payee.Id));
        Assert.Equal(5 * Trading.Price, await payee.GetBalanceAsync("peer:" + payer.Id));
        Assert.Equal(-5 * Trading.Price, await payee.GetBalanceAsync("income"));

        // The session's account is updated by the channel's next event, which is written asynchronously.
        await Network.UntilAsync(async () => await payer.GetBalanceAsync("session:" + session.Id) == 5 * Trading.Price);
        await AuditAsync(payer);
        await AuditAsync(payee);

        // Both peers close the round for the same period and receive each other's settlement.
        var round = (await payer.CallAsync(new LedgerCloseRound())).Round;
        Assert.Equal(round, (await payee.CallAsync(new LedgerCloseRound())).Round);
        foreach (var peer in Network.Peers)
        {
            await Network.UntilAsync(async () =>
                (await peer.CallAsync("ledger.settlements", new JsonObject { ["round"] = round }))!["pairs"]!.AsArray() is [{ } only]
                && only["agree"]!.GetValue<bool>()
                && only["positionsAgree"]!.GetValue<bool>()
            );
        }

        var paid = -await payer.GetBalanceAsync("peer:" + payee.Id);
        await Task.WhenAll(payer.KillAsync(), payee.KillAsync());
        await payee.StartAsync();
        await payer.StartAsync();
        await payer.DiscoverAsync($"{payee.Id}/count");
        await session.BuyAsync(2);
        paid += 2 * Trading.Price;
        Assert.Equal(-paid, await payer.GetBalanceAsync("peer:" + payee.Id));
        Assert.Equal(paid, await payee.GetBalanceAsync("peer:" + payer.Id));
        await AuditAsync(payer);
        await AuditAsync(payee);

        // The lines of a paged statement add up to the balance.
        var (sum, after) = (0m, (string?)null);
        do
        {
            var page = (
                await payee.CallAsync(
                    "ledger.statement",
                    new JsonObject
                    {
                        ["account"] = "income",
                        ["after"] = after,
                        ["limit"] = 3,
                    }
                )
            )!;
            sum += page["lines"]!.AsArray().Sum(line => line!["amount"]!.GetValue<decimal>());
            after = page["next"]?.GetValue<string>();
        } while (after is not null);
        Assert.Equal(-paid, sum);
        var credit = (await payee.CallAsync("ledger.credit", new JsonObject { ["peer"] = payer.Id }))![0]!;
        Assert.Equal((paid, 10 - paid), (credit["used"]!.GetValue<decimal>(), credit["left"]!.GetValue<decimal>()));
    }

    private async Task AuditAsync(TestPeer peer)
    {
        // An audit skips a channel that is still writing.
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(1, (await peer.AuditAsync()).Channels);
    }
}
