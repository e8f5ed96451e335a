using System.Diagnostics;
using Hyperspace.Benchmarks.Libp2p;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>
/// Compares gossip between two full peers with gossip between bare libp2p processes. For the bare processes, latency is measured from the publisher's standard
/// input to the subscriber's standard output.
/// </summary>
internal static class BareGossipFigures
{
    private const int JsMajorVersion = 3;
    private const int Messages = 1_000;
    private const string Topic = "bench/gossip";

    /// <exception cref="InvalidOperationException">js-libp2p cannot be installed on this machine.</exception>
    public static async Task<IReadOnlyList<Figure>> MeasureAsync(CancellationToken cancellationToken)
    {
        if (await NpmFolder.InstallAsync($"libp2p-{JsMajorVersion}") is { } missing)
        {
            throw new InvalidOperationException($"The gossip benchmark requires js-libp2p: {missing}");
        }

        // Libp2pImplementation.Js is not used, because its peers consume their messages themselves.
        var start = new ProcessStartInfo("node", ["peer.mjs", "{}"]) { WorkingDirectory = NpmFolder.PathOf($"libp2p-{JsMajorVersion}") };
        var other = new Libp2pImplementation($"js-libp2p {JsMajorVersion}", () => JsonLinesPeer.StartAsync("js-libp2p", start));
        await using var pair = await PeerPair.StartAsync(cancellationToken);
        using var peers = await GossipFigures.SubscribeAsync(pair.Provider, pair.Caller, cancellationToken);

        // Use separate peers for the HTTP requests, which would otherwise keep the gossiping peers awake.
        await using var others = await PeerPair.StartAsync(cancellationToken);
        await using var js = await other.StartAsync(2);
        await using var bare = await Libp2pImplementation.Hyperspace.StartAsync(2);
        await Task.WhenAll(JoinAsync(js), JoinAsync(bare));
        var latencies = await GossipFigures.MeasureInterleavedAsync(
            [
                number => SendAsync(js, "data", number, cancellationToken),
                number => peers.SendAsync(number, cancellationToken),
                number => SendAsync(bare, "dataBase64", number, cancellationToken),
                _ => others.CheckReadyAsync(cancellationToken),
            ],
            cancellationToken,
            Messages
        );
        Figure CreateFigure(string name, int sender, double quantile, double? target = null) =>
            new(name, latencies[sender].Percentile(quantile), "ms", latencies[0].Percentile(quantile), other.Name, RatioAtMost: target);
        return
        [
            CreateFigure("gossip between two peers, 256 B at 20/s, p50", 1, 0.5, 0.25),
            CreateFigure("gossip between two peers, 256 B at 20/s, p99", 1, 0.99, 0.5),
            CreateFigure("breakdown: gossip without API and actors, p50", 2, 0.5),
            CreateFigure("breakdown: gossip without API and actors, p99", 2, 0.99),
            CreateFigure("HTTP only (/readyz) at the same rate, p50", 3, 0.5),
        ];
    }

    private static async Task JoinAsync(PeerGroup pair)
    {
        await Task.WhenAll(pair.Peers.Select(peer => peer.CallAsync("subscribe", new { topic = Topic })));
        await pair.DialAllAsync();
    }

    private static async Task SendAsync(PeerGroup pair, string dataField, int number, CancellationToken cancellationToken)
    {
        // The payload is invalid UTF-8, so both implementations print it as base64.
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
