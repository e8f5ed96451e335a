using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests that a peer that was offline fetches the ratings and settlements that it missed.</summary>
[ThoroughClass]
public sealed class OfflinePeerTests : VirtualTimeTest
{
    [Fact]
    public async Task Reconnected_peer_has_the_same_ratings_and_settlements_as_a_peer_that_stayed_online()
    {
        var (payer, payee, _) = await Network.StartTradeAsync();
        var (away, stayed) = (Network.Add("away").Set("--bootstrap", payee.Address), Network.Add("stayed").Set("--bootstrap", payee.Address));
        await away.StartAsync();
        await away.StopAsync();
        await stayed.StartAsync();
        var session = await payer.BeginAsync(payee);
        await session.BuyAsync(3);
        await payer.CallAsync(new ReputationRate(-1, SessionId: session.Id));
        await payer.CallAsync(new LedgerCloseRound());

        // After a minute, gossip no longer repeats the records.
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        var expected = await Network.PollAsync(() => FetchAsync(stayed), known => known.Settlements.Count > 0 && known.Reputation != 0.5);

        await away.StartAsync();
        await Network.PollAsync(
            () => FetchAsync(away),
            known => JsonNode.DeepEquals(expected.Settlements, known.Settlements) && Math.Abs(expected.Reputation - known.Reputation) < 0.001
        );

        async Task<(double Reputation, JsonArray Settlements)> FetchAsync(TestPeer peer) =>
            (
                (await peer.CallAsync(new ReputationGet(payee.Id))).Reputation,
                (await peer.CallAsync("ledger.settlements", new { peerId = payer.Id }))["heard"]!.AsArray()
            );
    }
}
