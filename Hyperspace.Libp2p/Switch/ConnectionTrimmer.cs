namespace Hyperspace.Libp2p.Switch;

/// <summary>The properties of a connection that the trimmer uses to rank it.</summary>
/// <param name="Item">The connection.</param>
/// <param name="Value">The sum of the peer's tag values.</param>
/// <param name="Protected">Whether the peer has a protection tag.</param>
/// <param name="Limited">Whether the connection is limited by a relay.</param>
/// <param name="Streams">The number of open streams.</param>
/// <param name="Age">The time since the connection was established.</param>
/// <param name="Idle">The time since a stream was last opened on the connection.</param>
internal readonly record struct TrimCandidate<T>(T Item, int Value, bool Protected, bool Limited, int Streams, TimeSpan Age, TimeSpan Idle);

/// <summary>Selects the connections to close when there are too many.</summary>
internal static class ConnectionTrimmer
{
    /// <summary>
    /// Returns the connections to close to reach the low watermark, or none if the count does not exceed the high watermark. Skips protected connections and
    /// those in their grace period. Limited connections are closed first, then those with the lowest tag value, the fewest streams and the longest idle time.
    /// </summary>
    public static IReadOnlyList<T> SelectConnectionsToClose<T>(
        IReadOnlyCollection<TrimCandidate<T>> connections,
        int highWater,
        int lowWater,
        TimeSpan grace
    ) =>
        connections.Count <= highWater
            ? []
            :
            [
                .. connections
                    .Where(c => !c.Protected && c.Age >= grace)
                    .OrderByDescending(c => c.Limited)
                    .ThenBy(c => c.Value)
                    .ThenBy(c => c.Streams)
                    .ThenByDescending(c => c.Idle)
                    .Take(connections.Count - lowWater)
                    .Select(c => c.Item),
            ];
}
