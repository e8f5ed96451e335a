namespace Hyperspace.Libp2p.Switch;

/// <summary>The properties of a connection that determine whether it is closed when there are too many connections.</summary>
/// <param name="Item">The connection.</param>
/// <param name="Value">The sum of the peer's tag values.</param>
/// <param name="Protected">Whether the peer has a protection tag, or a request is in flight.</param>
/// <param name="Limited">Whether the connection is limited by a relay.</param>
/// <param name="Streams">The number of open streams.</param>
/// <param name="Age">The time since the connection was established.</param>
/// <param name="Idle">The time since a stream was last opened on the connection.</param>
internal readonly record struct TrimCandidate<T>(T Item, int Value, bool Protected, bool Limited, int Streams, TimeSpan Age, TimeSpan Idle);

/// <summary>Selects the connections to close when there are too many.</summary>
internal static class ConnectionTrimmer
{
    /// <summary>
    /// Selects the connections to close in order to bring the connection count down to the low watermark. Selects nothing unless the count exceeds the high
    /// watermark. Protected connections and new connections in their grace period are never selected. Relayed connections with a data or time limit are
    /// selected first. Next come the connections whose peers have the lowest total tag value. Remaining ties are broken by the fewest streams, then by the
    /// longest idle time.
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

    /// <summary>
    /// Selects the connections to close under the client limits. Idle connections with no tag value are closed until
    /// <see cref="SwitchLimits.ClientLowWater"/> connections remain. Other unprotected connections are closed until
    /// <see cref="SwitchLimits.ClientHighWater"/> remain. Among connections of equal value, the newest is closed first. Connections in their grace period
    /// are not counted, so a lookup's short-lived connections never displace a long-lived neighbor.
    /// </summary>
    public static IReadOnlyList<T> SelectForClient<T>(IEnumerable<TrimCandidate<T>> connections, TimeSpan grace)
    {
        var settled = connections.Where(c => c.Age >= grace).ToList();
        var selected = new List<T>();
        foreach (var connection in settled.Where(c => !c.Protected).OrderBy(c => c.Value).ThenByDescending(c => c.Limited).ThenBy(c => c.Age))
        {
            var isUnused = connection.Value <= 0 && connection.Idle >= grace;
            if (settled.Count - selected.Count > (isUnused ? SwitchLimits.ClientLowWater : SwitchLimits.ClientHighWater))
            {
                selected.Add(connection.Item);
            }
        }

        return selected;
    }
}
