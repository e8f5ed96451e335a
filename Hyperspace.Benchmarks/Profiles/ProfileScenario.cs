using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Payments;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Benchmarks.Profiles;

/// <summary>
/// Profiles new peers under each workload that has a performance target. Both peers are sampled if both take part. A warm-up runs first if the target assumes
/// one.
/// </summary>
internal static class ProfileScenario
{
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SampleDuration = TimeSpan.FromSeconds(6);

    private static readonly (string Name, Func<CancellationToken, Task<string>> SampleAsync)[] Loads =
    [
        ("local", WithPair((pair, stop) => EchoAsync(pair, pair.Caller, stop))),
        ("remote", WithPair((pair, stop) => EchoAsync(pair, pair.Provider, stop))),
        ("paid", WithPair(PaidAsync)),
        ("paid-64", WithPair(ConcurrentPaidAsync)),
        ("sessions-1", WithPair((pair, stop) => SessionsAsync(pair, 1, stop))),
        ("sessions-16", WithPair((pair, stop) => SessionsAsync(pair, 16, stop))),
        ("pay-8", SalesAsync),
        ("gossip", WithPair(GossipAsync)),
        ("idle", WithPair(IdleAsync)),
        ("idle-1000", WithPair(IdleWithManyPeersAsync)),
    ];

    /// <summary>The names of the workloads, in execution order.</summary>
    public static IEnumerable<string> LoadNames => Loads.Select(load => load.Name);

    /// <param name="only">The workloads to sample, or an empty collection for all workloads.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels profiling and stops all of its processes.</param>
    public static async Task<IReadOnlyList<Profile>> RunAsync(IReadOnlyCollection<string> only, Action<string> progress, CancellationToken cancellationToken)
    {
        var profiles = new List<Profile>();
        foreach (var (name, sampleAsync) in Loads.Where(load => only.Count == 0 || only.Contains(load.Name)))
        {
            progress(name);
            profiles.Add(Profile.Parse(name, await sampleAsync(cancellationToken)));
        }

        return profiles;
    }

    private static Func<CancellationToken, Task<string>> WithPair(Func<PeerPair, CancellationToken, Task<string>> sampleAsync) =>
        async stop =>
        {
            await using var pair = await PeerPair.StartAsync(stop, Perf.Environment);
            try
            {
                return await sampleAsync(pair, stop);
            }
            finally
            {
                Perf.DeleteMap(pair.Caller);
                Perf.DeleteMap(pair.Provider);
            }
        };

    private static async Task<string> EchoAsync(PeerPair pair, ChildPeer host, CancellationToken stop)
    {
        var tool = await pair.RegisterEchoAsync(host, stop);
        return await SampleRepeatedlyAsync(
            [.. new[] { pair.Caller, host }.Distinct()],
            () => pair.CallAsync(tool, new JsonObject { ["text"] = EchoServer.GetText(0) }, stop),
            stop
        );
    }

    private static async Task<string> PaidAsync(PeerPair pair, CancellationToken stop)
    {
        var tool = await pair.RegisterSearchAsync(pair.Provider, stop, 0.000001m);
        return await SampleRepeatedlyAsync([pair.Caller, pair.Provider], () => pair.CallAsync(tool, new JsonObject { ["query"] = "fox" }, stop), stop);
    }

    private static async Task<string> ConcurrentPaidAsync(PeerPair pair, CancellationToken stop)
    {
        var tool = await pair.RegisterSearchAsync(pair.Provider, stop, 0.000001m);
        return await SampleRepeatedlyAsync([pair.Caller, pair.Provider], () => LoopScenario.MeasurePaidThroughputAsync(pair.Caller, tool, 50, stop), stop);
    }

    private static Task<string> SessionsAsync(PeerPair pair, int concurrency, CancellationToken stop) =>
        SampleRepeatedlyAsync([pair.Caller], () => LoopScenario.MeasureSessionsAsync(pair.Caller, concurrency, SampleDuration, stop), stop);

    private static async Task<string> SalesAsync(CancellationToken stop)
    {
        await using var shop = await ShopFigures.StartAsync(stop, Perf.Environment);
        try
        {
            await shop.SellAsync(1, SampleDuration, stop);
            return await Perf.SampleAsync([shop.Peer], () => shop.SellAsync(8, SampleDuration, stop), stop);
        }
        finally
        {
            Perf.DeleteMap(shop.Peer);
        }
    }

    private static async Task<string> GossipAsync(PeerPair pair, CancellationToken stop)
    {
        using var gossip = await GossipFigures.SubscribeAsync(pair.Provider, pair.Caller, stop);
        await GossipFigures.MeasureAsync([gossip], stop);
        return await SampleRepeatedlyAsync([pair.Caller, pair.Provider], OneAsync, stop);

        async Task OneAsync()
        {
            await gossip.SendAsync(0, stop);
            await Task.Delay(GossipFigures.MessageInterval, stop);
        }
    }

    private static async Task<string> IdleAsync(PeerPair pair, CancellationToken stop)
    {
        await Task.Delay(TimeSpan.FromSeconds(3), stop);
        return await Perf.SampleAsync([pair.Caller], () => Task.Delay(TimeSpan.FromMinutes(1), stop), stop);
    }

    private static async Task<string> IdleWithManyPeersAsync(PeerPair pair, CancellationToken stop)
    {
        await using var neighbours = await GossipingPeers.ConnectAsync(pair.Caller.Listen, id => TestCircles.TrustAsync(pair.Caller.Api, id), 999, stop);
        await Task.Delay(SampleDuration, stop);
        return await Perf.SampleAsync([pair.Caller], () => Task.Delay(SampleDuration, stop), stop);
    }

    private static async Task<string> SampleRepeatedlyAsync(IReadOnlyList<ChildPeer> peers, Func<Task> onceAsync, CancellationToken stop)
    {
        await RunForAsync(WarmUp);
        return await Perf.SampleAsync(peers, () => RunForAsync(SampleDuration), stop);

        async Task RunForAsync(TimeSpan duration)
        {
            for (var clock = Stopwatch.StartNew(); clock.Elapsed < duration; )
            {
                await onceAsync();
            }
        }
    }
}
