namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Decides when a routing table is refreshed. A server's first refresh comes after a short delay, because peers that joined together may have missed each
/// other. The delay then doubles with each refresh. A client uses no short delay, because its own lookups keep its table fresh. This type does no I/O and
/// is not thread-safe.
/// </summary>
/// <param name="firstDelay">The delay before a server's first refresh.</param>
/// <param name="now">The current time.</param>
internal sealed class RefreshSchedule(TimeSpan firstDelay, DateTimeOffset now)
{
    private readonly TimeSpan _firstDelay = firstDelay;
    private DateTimeOffset _refreshedAt = now;
    private TimeSpan _delay = firstDelay;

    /// <summary>Whether no refresh has run since the start or the last <see cref="Restart"/>.</summary>
    public bool IsFirst { get; private set; } = true;

    /// <summary>Returns whether a refresh is due.</summary>
    /// <param name="mode">The DHT mode.</param>
    /// <param name="isSettled">
    /// For a server, whether its closest peers are unchanged since the last refresh. For a client, whether it knows enough servers.
    /// </param>
    /// <param name="now">The current time.</param>
    public bool IsDue(KademliaMode mode, bool isSettled, DateTimeOffset now)
    {
        var max = isSettled ? KademliaLimits.SettledRefreshInterval : KademliaLimits.UnsettledRefreshInterval;
        return (now - _refreshedAt).Duration() >= (mode == KademliaMode.Server && _delay < max ? _delay : max);
    }

    /// <summary>Records a refresh.</summary>
    public void OnRefreshed(DateTimeOffset now)
    {
        _refreshedAt = now;
        _delay = ExponentialBackoff.GetNext(_delay, KademliaLimits.SettledRefreshInterval);
        IsFirst = false;
    }

    /// <summary>Resets the refresh delay to its initial value. Called when this peer rejoins the DHT.</summary>
    public void Restart(DateTimeOffset now)
    {
        _refreshedAt = now;
        _delay = _firstDelay;
        IsFirst = true;
    }
}
