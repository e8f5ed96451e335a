using System.Diagnostics;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>Measures the first call to a seller that the caller has found, but has never been connected to.</summary>
internal sealed class FirstCallsPart : IDistancePart
{
    private const int MaxAttempts = 30;
    private static readonly DistanceRow Free = new("first free call to a new peer") { MaxRoundTrips = 3 };
    private static readonly DistanceRow Paid = new("first paid call to a new peer") { MaxRoundTrips = 3 };

    public string Name => "first";

    public IReadOnlyList<DistanceRow> Rows => [Free, Paid];

    public async Task RunAsync(Trial trial)
    {
        var hub = await trial.StartPeerAsync("hub", 0);
        var free = (await trial.StartPeerAsync("free", 1))[CatalogToolKind.Free];
        var paid = (await trial.StartPeerAsync("paid", 2))[CatalogToolKind.Paid];
        var host = await trial.Link.AddHostAsync("caller");

        // The hub's calls compile the sellers' code, and the calls to the hub compile the caller's.
        foreach (var offered in new[] { free, paid })
        {
            await host.SetUnreachableAsync(offered.Seller.Host, true);
            await hub.WaitForToolAsync(offered);
            await hub.InvokeAsync(offered);
        }

        var caller = await trial.StartPeerAsync(host);
        foreach (var offered in new[] { hub[CatalogToolKind.Free], hub[CatalogToolKind.Paid] })
        {
            await caller.WaitForToolAsync(offered);
            await caller.InvokeAsync(offered);
        }

        await caller.WaitForToolAsync(free);
        await caller.WaitForToolAsync(paid);
        await trial.BeginMeasuringAsync();
        await trial.RecordAsync(Free, () => MeasureAsync(trial, caller, free));
        await trial.RecordAsync(Paid, () => MeasureAsync(trial, caller, paid));
    }

    private static async Task<double> MeasureAsync(Trial trial, LinkPeer caller, OfferedTool offered)
    {
        LinkPeer.Require(!await caller.IsConnectedAsync(offered.Seller), "The caller is already connected to the seller.");
        for (var attempt = 1; ; attempt++)
        {
            await trial.PauseAsync();
            await caller.Host.SetUnreachableAsync(offered.Seller.Host, false);
            trial.Link.Trace($"# attempt {attempt}");
            var clock = Stopwatch.StartNew();
            try
            {
                await caller.InvokeAsync(offered);
                return clock.Elapsed.TotalMilliseconds;
            }
            catch (InvalidOperationException e) when (attempt < MaxAttempts && clock.Elapsed < trial.RoundTrip)
            {
                // A background dial failed while the seller was unreachable, and its backoff has not ended.
                trial.Link.Trace($"# {e.Message}");
                await caller.Host.SetUnreachableAsync(offered.Seller.Host, true);
                LinkPeer.Require(!await caller.IsConnectedAsync(offered.Seller), $"The call failed on an open connection: {e.Message}");
            }
        }
    }
}
