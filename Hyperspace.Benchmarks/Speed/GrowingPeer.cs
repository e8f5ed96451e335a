using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>The peer whose growth is measured, and one whose tools it calls.</summary>
/// <param name="Pair">Both; the caller is measured.</param>
/// <param name="Local">A tool of its own.</param>
/// <param name="Remote">A free one of the provider.</param>
/// <param name="Paid">A priced one of the provider.</param>
internal sealed record GrowingPeer(PeerPair Pair, string Local, string Remote, string Paid) : IAsyncDisposable
{
    private const int PaidOfEach = 30;
    private const int GossipMessages = 100;
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan Sessions = TimeSpan.FromSeconds(1);

    /// <summary>What is measured, each within ten seconds: connections beyond 768 are closed when they are twenty seconds old.</summary>
    public IReadOnlyList<Func<CancellationToken, Task<IReadOnlyList<Figure>>>> Parts => [IdleAsync, CallsAsync, LoadAsync, GossipAsync];

    /// <summary>Starts both, and has them compile what will be measured.</summary>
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

        // Asking has the ledger take over the payments, which it would do while the peer is to be idle.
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
            new Figure("processor time when idle, in a second", (LoopScenario.ProcessorMs(Pair.Caller) - before) / Idle.TotalSeconds, "ms"),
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
            new Figure("session begin + end, one at a time", alone, "/s"),
            new Figure("the peer's processor time for a session, 16 at once", processorMs, "ms"),
            await LoopScenario.PaidPerSecondAsync(Pair.Caller, Paid, PaidOfEach, cancellationToken),
        ];
    }

    private async Task<IReadOnlyList<Figure>> GossipAsync(CancellationToken cancellationToken)
    {
        using var gossip = await GossipFigures.SubscribeAsync(Pair.Provider, Pair.Caller, cancellationToken);
        var latencies = (await GossipFigures.InTurnsAsync([number => gossip.SendAsync(number, cancellationToken)], cancellationToken, GossipMessages))[0];
        return [new Figure("gossip to it, p50", latencies.Percentile(0.5), "ms"), new Figure("gossip to it, p99", latencies.Percentile(0.99), "ms")];
    }
}
