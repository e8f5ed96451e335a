namespace Hyperspace.Benchmarks.Distance;

/// <summary>Measures tool searches by a peer that has joined a network of three sellers.</summary>
internal sealed class SearchPart : IDistancePart
{
    private static readonly string[] Periods = ["today", "yesterday", "overnight"];
    private static readonly DistanceRow Known = new("`tool.discover`, known tool") { MaxRoundTrips = 0, MaxRatio = 0.02 };
    private static readonly DistanceRow KnownWithMcp = new("`find_tools`, known tool") { MaxRoundTrips = 0, MaxRatio = 0.02 };
    private static readonly DistanceRow Unmatched = new("search for something nobody offers") { MaxRoundTrips = 2.5 };

    public string Name => "search";

    public IReadOnlyList<DistanceRow> Rows => [Known, KnownWithMcp, Unmatched];

    public async Task RunAsync(Trial trial)
    {
        await trial.StartPeerAsync("hub", 0);
        await trial.StartPeerAsync("other", 1);
        var known = (await trial.StartPeerAsync("seller", 2))[CatalogToolKind.Paid];
        var caller = await trial.StartPeerAsync("caller");
        await caller.WaitForToolAsync(known);
        await caller.FindWithMcpAsync(known, known.Tool.Query);
        await caller.FindNothingAsync(ToolCatalog.UnmatchedQueries[^1]);
        await trial.BeginMeasuringAsync();

        // Each sample has a new word, so a cache of whole queries cannot answer it.
        await trial.TimeAfterPausesAsync(Known, i => caller.FindAsync(known, $"{known.Tool.Query} {Periods[i]}"));
        await trial.TimeAfterPausesAsync(KnownWithMcp, i =>
            caller.FindWithMcpAsync(known, $"{known.Tool.Query} from {Periods[i]} by keywords in their titles and show me the best entries")
        );
        await trial.TimeAfterPausesAsync(Unmatched, i => caller.FindNothingAsync(ToolCatalog.UnmatchedQueries[i]));
    }
}
