using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>The peer whose scalability is measured, and a provider whose tools it calls.</summary>
/// <param name="Pair">Both peers. The caller is the peer under test.</param>
/// <param name="Local">The ID of a local tool.</param>
/// <param name="Remote">The ID of a free tool on the provider.</param>
/// <param name="Paid">The ID of a paid tool on the provider.</param>
internal sealed record GrowingPeer(PeerPair Pair, string Local, string Remote, string Paid) : IAsyncDisposable
{
    private const int PaidCallsPerCaller = 30;
    private const int GossipMessages = 100;
    private static readonly TimeSpan IdleDuration = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan SessionsDuration = TimeSpan.FromSeconds(1);

    /// <summary>The measurements. Each finishes within ten seconds, because a peer closes connections beyond 768 once they are 20 seconds old.</summary>
    public IReadOnlyList<Func<CancellationToken, Task<IReadOnlyList<Figure>>>> Parts =>
        [MeasureIdleAsync, MeasureCallsAsync, MeasureLoadAsync, MeasureGossipAsync];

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
        await subject.MeasureCallsAsync(cancellationToken);
        await subject.MeasureLoadAsync(cancellationToken);
        await subject.MeasureGossipAsync(cancellationToken);

        // This query makes the ledger process the payments now. Otherwise it would process them during the idle measurement.
        await pair.Caller.Api.CallAsync("ledger.balances", cancellationToken: cancellationToken);
        await RemoteToolSeeder.WaitUntilIdleAsync(pair.Caller, cancellationToken);
        return subject;
    }

    public ValueTask DisposeAsync() => Pair.DisposeAsync();

    private async Task<IReadOnlyList<Figure>> MeasureIdleAsync(CancellationToken cancellationToken)
    {
        var before = LoopScenario.GetCpuMs(Pair.Caller);
        await Task.Delay(IdleDuration, cancellationToken);
        return
        [
            new Figure("idle CPU time per second", (LoopScenario.GetCpuMs(Pair.Caller) - before) / IdleDuration.TotalSeconds, "ms"),
            new Figure("working set", LoopScenario.GetWorkingSetMiB(Pair.Caller), "MiB"),
        ];
    }

    private async Task<IReadOnlyList<Figure>> MeasureCallsAsync(CancellationToken cancellationToken) =>
        [
            .. await LoopScenario.MeasureInvokeAsync(Pair.Caller, "tool.invoke, local, free", Local, cancellationToken),
            .. await LoopScenario.MeasureInvokeAsync(Pair.Caller, "tool.invoke, remote, free", Remote, cancellationToken),
            .. await LoopScenario.MeasureInvokeAsync(Pair.Caller, "tool.invoke, remote, paid", Paid, cancellationToken),
        ];

    private async Task<IReadOnlyList<Figure>> MeasureLoadAsync(CancellationToken cancellationToken)
    {
        var (alone, _) = await LoopScenario.MeasureSessionsAsync(Pair.Caller, 1, SessionsDuration, cancellationToken);
        var (_, cpuMs) = await LoopScenario.MeasureSessionsAsync(Pair.Caller, 16, SessionsDuration, cancellationToken);
        return
        [
            new Figure("session begin + end, sequential", alone, "/s"),
            new Figure("peer CPU time per session, 16 concurrent", cpuMs, "ms"),
            await LoopScenario.MeasurePaidThroughputAsync(Pair.Caller, Paid, PaidCallsPerCaller, cancellationToken),
        ];
    }

    private async Task<IReadOnlyList<Figure>> MeasureGossipAsync(CancellationToken cancellationToken)
    {
        using var gossip = await GossipFigures.SubscribeAsync(Pair.Provider, Pair.Caller, cancellationToken);
        var latencies = (
            await GossipFigures.MeasureInterleavedAsync([number => gossip.SendAsync(number, cancellationToken)], cancellationToken, GossipMessages)
        )[0];
        return [new Figure("inbound gossip, p50", latencies.Percentile(0.5), "ms"), new Figure("inbound gossip, p99", latencies.Percentile(0.99), "ms")];
    }
}
