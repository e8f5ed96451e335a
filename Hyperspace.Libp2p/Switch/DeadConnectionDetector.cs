namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Detects which connections to a peer are dead by repeatedly pinging all of them. A missing response does not prove that a connection is dead, because the
/// peer or this process may be busy. A connection therefore counts as dead if its pings go unanswered while pings on another connection are answered,
/// or after a timeout that does not advance while this process is paused.
/// </summary>
/// <typeparam name="T">The connection type.</typeparam>
/// <param name="checksUntilTimeout">The number of consecutive checks without a response on any connection after which all connections count as dead.</param>
/// <param name="grace">The extra time added to every limit to allow for a slow path.</param>
internal sealed class DeadConnectionDetector<T>(int checksUntilTimeout = int.MaxValue, TimeSpan grace = default)
    where T : notnull
{
    /// <summary>
    /// The interval between checks for dead connections. A ping that is sent during one check is expected to be answered before the next check.
    /// </summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The number of failed checks after which a connection is considered dead. A check counts as failed only if this connection was silent while another
    /// connection to the same peer responded.
    /// </summary>
    public const int ChecksUntilDead = 10;

    /// <summary>A peer is dialed again after this many consecutive checks in which none of its connections responded.</summary>
    public const int ChecksUntilRedial = 4;

    /// <summary>The number of checks between redials.</summary>
    public const int ChecksBetweenRedials = 8;

    private readonly Dictionary<T, int> _strikes = [];
    private readonly int _graceChecks = (int)(grace / CheckInterval);
    private int _allUnresponsiveChecks;

    /// <summary>The result of a check.</summary>
    /// <param name="Dead">The connections to abort.</param>
    /// <param name="Dial">Whether the peer should be redialed.</param>
    /// <param name="Done">Whether all remaining connections responded, so that probing can stop.</param>
    public readonly record struct Verdict(IReadOnlyList<T> Dead, bool Dial, bool Done);

    /// <summary>Checks the peer's connections.</summary>
    /// <param name="connections">All connections to the peer, each with a flag that is true if nothing was received since its probe.</param>
    /// <param name="sinceLast">The time since the previous check, or since the first probe.</param>
    public Verdict Check(IReadOnlyCollection<(T Connection, bool Silent)> connections, TimeSpan sinceLast)
    {
        var unresponsive = connections.Count(c => c.Silent);
        if (unresponsive == 0)
        {
            _strikes.Clear();
            return new Verdict([], Dial: false, Done: true);
        }

        if (sinceLast > 2 * CheckInterval)
        {
            // This process was paused, so responses may have arrived that it has not read yet.
            return new Verdict([], Dial: false, Done: false);
        }

        if (unresponsive == connections.Count)
        {
            if (++_allUnresponsiveChecks - _graceChecks >= checksUntilTimeout)
            {
                return new Verdict([.. connections.Select(c => c.Connection)], Dial: false, Done: true);
            }

            var waited = _allUnresponsiveChecks - _graceChecks - ChecksUntilRedial;
            return new Verdict([], Dial: waited >= 0 && waited % ChecksBetweenRedials == 0, Done: false);
        }

        _allUnresponsiveChecks = 0;
        List<T> dead = [];
        foreach (var (connection, isUnresponsive) in connections)
        {
            if (!isUnresponsive)
            {
                _strikes.Remove(connection);
            }
            else if ((_strikes[connection] = _strikes.GetValueOrDefault(connection) + 1) >= ChecksUntilDead + _graceChecks)
            {
                dead.Add(connection);
            }
        }

        return new Verdict(dead, Dial: false, Done: dead.Count == unresponsive);
    }
}
