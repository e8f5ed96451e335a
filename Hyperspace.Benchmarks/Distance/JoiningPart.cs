namespace Hyperspace.Benchmarks.Distance;

/// <summary>Measures the time from a new peer's readiness until it finds a tool that its bootstrap peer does not sell.</summary>
internal sealed class JoiningPart : IDistancePart
{
    private static readonly DistanceRow FirstSearch = new("ready to first useful search") { MaxRoundTrips = 6 };

    // A new process cannot be warmed up, so only one trial at a time starts a process.
    private static readonly SemaphoreSlim Turn = new(1);

    public string Name => "join";

    public IReadOnlyList<DistanceRow> Rows => [FirstSearch];

    public async Task RunAsync(Trial trial)
    {
        await trial.StartPeerAsync("hub", 0);
        var other = await trial.StartPeerAsync("other", 1);
        var wanted = (await trial.StartPeerAsync("seller", 2))[CatalogToolKind.Paid];
        await other.WaitForToolAsync(wanted);
        await trial.BeginMeasuringAsync();
        await trial.SampleAfterPausesAsync(FirstSearch, async i =>
        {
            await Turn.WaitAsync(trial.CancellationToken);
            try
            {
                var joiner = await trial.StartPeerAsync($"joiner{i + 1}");
                return await Trial.TimeAsync(() => joiner.WaitForToolAsync(wanted));
            }
            finally
            {
                Turn.Release();
            }
        });
    }
}
