using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests that a peer that was offline fetches the ratings and settlements that it missed.</summary>
public sealed class OfflinePeerTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-away-");
    private PaidPair _pair = null!;

    public async Task InitializeAsync() => _pair = await PaidPair.StartAsync();

    public async Task DisposeAsync()
    {
        await _pair.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Reconnected_peer_has_the_same_ratings_and_settlements_as_a_peer_that_stayed_online()
    {
        await (await StartAsync("away")).DisposeAsync();
        await using var stayed = await StartAsync("stayed");
        var session = await _pair.BeginAsync(1);
        for (var i = 0; i < 3; i++)
        {
            await _pair.InvokeAsync(session, i);
        }

        await _pair.Payer.Api.CallAsync("reputation.rate", new JsonObject { ["sessionId"] = session, ["value"] = -1 });
        await _pair.Payer.Api.CallAsync("ledger.closeRound");
        await _pair.UntilAsync("the online peer has received the rating and the settlement", async () =>
            (await FetchAsync(stayed)).Settlements.Count > 0 && (await FetchAsync(stayed)).Reputation != 0.5
        );
        var expected = await FetchAsync(stayed);

        await using var away = await StartAsync("away");
        await Eventually.TrueAsync(
            async () =>
            {
                var known = await FetchAsync(away);
                return JsonNode.DeepEquals(expected.Settlements, known.Settlements) && Math.Abs(expected.Reputation - known.Reputation) < 0.001;
            },
            what: "the reconnected peer has the same reputation and settlements"
        );
    }

    /// <summary>Returns the payee's reputation at a peer, and the payer's settlements.</summary>
    private async Task<(double Reputation, JsonArray Settlements)> FetchAsync(PeerProcess peer)
    {
        using var api = Hyperspace.Host.Api.ApiClient.ForDataDirectory(Path.GetDirectoryName(peer.TokenFile)!);
        var reputation = await api.CallAsync("reputation.get", new JsonObject { ["peerId"] = _pair.Payee.PeerId });
        var settlements = await api.CallAsync("ledger.settlements", new JsonObject { ["peerId"] = _pair.Payer.PeerId });
        return (reputation!["reputation"]!.GetValue<double>(), settlements!["heard"]!.AsArray());
    }

    private Task<PeerProcess> StartAsync(string name) =>
        PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = Path.Combine(_directory.FullName, name),
                Bootstrap = [Hyperspace.Libp2p.Multiformats.Multiaddr.Parse(_pair.Payee.Listen)],
            },
            apiPort: 0,
            CancellationToken.None
        );
}
