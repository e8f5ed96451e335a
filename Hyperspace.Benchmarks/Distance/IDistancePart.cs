namespace Hyperspace.Benchmarks.Distance;

/// <summary>A group of rows that are measured on one network of peers.</summary>
internal interface IDistancePart
{
    /// <summary>The name of the part in the <c>--only</c> option.</summary>
    string Name { get; }

    /// <summary>The rows that the part records, in display order.</summary>
    IReadOnlyList<DistanceRow> Rows { get; }

    /// <summary>Starts the peers and records the rows for one build at one round-trip time. Called concurrently for several trials.</summary>
    Task RunAsync(Trial trial);
}
