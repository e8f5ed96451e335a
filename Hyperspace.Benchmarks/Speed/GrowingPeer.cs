using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>The peer whose scalability is measured, and a provider whose tools it calls.</summary>
/// <param name="Pair">Both peers. The caller is the peer under test.</param>
/// <param name="Local">The ID of a local tool.</param>
/// <param name="Remote">The ID of a free tool on the provider.</param>
/// <param name="Paid">The ID of a paid tool on the provider.</param>
internal sealed record GrowingPeer(PeerPair Pair, string Local, string Remote, string Paid) : IAsyncDisposable
{
    private const int PaidOfEach = 30;
    private const int GossipMessages = 100;
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan Sessions = TimeSpan.FromSeconds(1);

    /// <summary>The measurements. Each finishes within ten seconds, because a peer closes connections beyond 768 once they are 20 seconds old.</summary>
    public IReadOnlyList<Func<CancellationToken, Task<IReadOnlyList<Figure>>>> Parts => [IdleAsync, CallsAsync, LoadAsync, GossipAsync];

    /// <summary>Starts both peers and warms up the code that will be measured.</summary>
    public static async Task<GrowingPeer> StartAsync(CancellationToken cancellationToken)
    {
        var pair = await PeerPair.StartAsync(cancellationToken);
        var subject = new GrowingPeer(
            pair,
            await pair.RegisterSearchAsync(pair.Caller, cancellationToken),
            await pair.RegisterSearchAsync(pair.Provider, cancellationToken),
            await pair.RegisterSearchAsync(pair.Provider, cancellationToken, 0.0001m)
        );
        await subject.CallsAsync(cancellationToken);
        await subject.LoadAsync(cancellationToken);
        await subject.GossipAsync(cancellationToken);

        // // This query makes the ledger process the payments now. Otherwise it would process them during the idle measurement.
        await pair.Caller.Api.CallAsync("ledger.balances", cancellationToken: cancellationToken);
        await CapabilityFigures.QuietAsync(pair.Caller, cancellationToken);
        return subject;
    }

    public ValueTask DisposeAsync() => Pair.DisposeAsync();

    private async Task<IReadOnlyList<Figure>> IdleAsync(CancellationToken cancellationToken)
    {
        var before = LoopScenario.ProcessorMs(Pair.Caller);
        await Task.Delay(Idle, cancellationToken);
        return
        [
            new Figure("idle CPU time per second", (LoopScenario.ProcessorMs(Pair.Caller) - before) / Idle.TotalSeconds, "ms"),
            new Figure("working set", LoopScenario.WorkingSetMiB(Pair.Caller), "MiB"),
        ];
    }

    private async Task<IReadOnlyList<Figure>> CallsAsync(CancellationToken cancellationToken) =>
        [
            .. await LoopScenario.InvokeAsync(Pair.Caller, "tool.invoke, local, free", Local, cancellationToken),
            .. await LoopScenario.InvokeAsync(Pair.Caller, "tool.invoke, remote, free", Remote, cancellationToken),
            .. await LoopScenario.InvokeAsync(Pair.Caller, "tool.invoke, remote, paid", Paid, cancellationToken),
        ];

    private async Task<IReadOnlyList<Figure>> LoadAsync(CancellationToken cancellationToken)
    {
        var (alone, _) = await LoopScenario.SessionsPerSecondAsync(Pair.Caller, 1, Sessions, cancellationToken);
        var (_, processorMs) = await LoopScenario.SessionsPerSecondAsync(Pair.Caller, 16, Sessions, cancellationToken);
        return
        [
            new Figure("session begin + end, sequential", alone, "/s"),
            new Figure("peer CPU time per session, 16 concurrent", processorMs, "ms"),
            await LoopScenario.PaidPerSecondAsync(Pair.Caller, Paid, PaidOfEach, cancellationToken),
        ];
    }

    private async Task<IReadOnlyList<Figure>> GossipAsync(CancellationToken cancellationToken)
    {
        using var gossip = await GossipFigures.SubscribeAsync(Pair.Provider, Pair.Caller, cancellationToken);
        var latencies = (await GossipFigures.InTurnsAsync([number => gossip.SendAsync(number, cancellationToken)], cancellationToken, GossipMessages))[0];
        return [new Figure("inbound gossip, p50", latencies.Percentile(0.5), "ms"), new Figure("inbound gossip, p99", latencies.Percentile(0.99), "ms")];
    }
}
