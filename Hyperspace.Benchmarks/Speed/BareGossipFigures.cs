using System.Diagnostics;
using Hyperspace.Benchmarks.Libp2p;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>
/// Gossip between two peers, beside gossip between processes that are libp2p and nothing else: there from the publisher's standard input to the subscriber's
/// output.
/// </summary>
internal static class BareGossipFigures
{
    private const int Line = 3;
    private const int Messages = 1_000;
    private const string Topic = "bench/gossip";

    /// <exception cref="InvalidOperationException">js-libp2p can't be installed.</exception>
    public static async Task<IReadOnlyList<Figure>> MeasureAsync(CancellationToken cancellationToken)
    {
        if (await NpmFolder.InstallAsync($"libp2p-{Line}") is { } missing)
        {
            throw new InvalidOperationException($"Gossip is measured beside js-libp2p: {missing}");
        }

        // Not Contestant.Js, whose peers read their messages themselves.
        var start = new ProcessStartInfo("node", ["peer.mjs", "{}"]) { WorkingDirectory = NpmFolder.PathOf($"libp2p-{Line}") };
        var other = new Contestant($"js-libp2p {Line}", () => JsonLinesPeer.StartAsync("js-libp2p", start));
        await using var pair = await PeerPair.StartAsync(cancellationToken);
        using var peers = await GossipFigures.SubscribeAsync(pair.Provider, pair.Caller, cancellationToken);

        // Peers of their own: requests would keep those awake that gossip.
        await using var others = await PeerPair.StartAsync(cancellationToken);
        await using var js = await other.StartAsync(2);
        await using var bare = await Contestant.Hyperspace.StartAsync(2);
        await Task.WhenAll(JoinAsync(js), JoinAsync(bare));
        var latencies = await GossipFigures.InTurnsAsync(
            [
                number => SendAsync(js, "data", number, cancellationToken),
                number => peers.SendAsync(number, cancellationToken),
                number => SendAsync(bare, "dataBase64", number, cancellationToken),
                _ => others.AskIfReadyAsync(cancellationToken),
            ],
            cancellationToken,
            Messages
        );
        Figure Of(string name, int way, double share, double? bar = null) =>
            new(name, latencies[way].Percentile(share), "ms", latencies[0].Percentile(share), other.Name, RatioAtMost: bar);
        return
        [
            Of("gossip between two peers, 256 B at 20/s, p50", 1, 0.5, 0.25),
            Of("the same, p99", 1, 0.99, 0.5),
            Of("part of it: gossip without API and actors (hyperspace net), p50", 2, 0.5),
            Of("the same, p99", 2, 0.99),
            Of("HTTP alone (/readyz) at that pace, p50", 3, 0.5),
        ];
    }

    private static async Task JoinAsync(PeerGroup pair)
    {
        await Task.WhenAll(pair.Peers.Select(peer => peer.CallAsync("subscribe", new { topic = Topic })));
        await pair.DialAllAsync();
    }

    private static async Task SendAsync(PeerGroup pair, string dataField, int number, CancellationToken cancellationToken)
    {
        // No UTF-8, so that both tell it in base64.
        var data = new byte[256];
        BitConverter.TryWriteBytes(data, ~number);
        await pair[1].CallAsync("publish", new Dictionary<string, object> { ["topic"] = Topic, [dataField] = data });
        var next = pair[0].Events.ReadAllAsync(cancellationToken).FirstAsync(line => line.TryGetProperty(dataField, out _), cancellationToken);
        var received = await next.AsTask().WaitAsync(TimeSpan.FromSeconds(10), cancellationToken);
        if (!received.GetProperty(dataField).GetBytesFromBase64().AsSpan().SequenceEqual(data))
        {
            throw new InvalidOperationException("A gossip message was lost.");
        }
    }
}
