namespace Hyperspace.Benchmarks.Distance;

/// <summary>Measures calls and streams to a connected seller.</summary>
internal sealed class CallsPart : IDistancePart
{
    private static readonly DistanceRow Free = new("free call after a pause") { MaxRoundTrips = 1 };
    private static readonly DistanceRow Paid = new("paid call after a pause") { MaxRoundTrips = 1 };
    private static readonly DistanceRow FirstToken = new("first paid token after a pause") { MaxRoundTrips = 1 };

    public string Name => "calls";

    public IReadOnlyList<DistanceRow> Rows => [Free, Paid, FirstToken];

    public async Task RunAsync(Trial trial)
    {
        var seller = await trial.StartPeerAsync("seller", 0);
        var caller = await trial.StartPeerAsync("caller");
        var (free, paid, stream) = (seller[CatalogToolKind.Free], seller[CatalogToolKind.Paid], seller[CatalogToolKind.Streaming]);
        await caller.WaitForToolAsync(paid);
        await caller.InvokeAsync(free);
        await caller.InvokeAsync(paid);
        await caller.StreamAsync(stream);
        await trial.BeginMeasuringAsync();
        await trial.TimeAfterPausesAsync(Free, _ => caller.InvokeAsync(free));
        await trial.TimeAfterPausesAsync(Paid, _ => caller.InvokeAsync(paid));
        await trial.SampleAfterPausesAsync(FirstToken, _ => caller.StreamAsync(stream));
    }
}
