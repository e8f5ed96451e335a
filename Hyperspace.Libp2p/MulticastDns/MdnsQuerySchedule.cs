namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>
/// Schedules the queries on one interface. The first query is due immediately. The interval then doubles from one second up to a maximum (RFC 6762 section
/// 5.2). This type is not thread-safe.
/// </summary>
internal sealed class MdnsQuerySchedule(TimeSpan maxInterval)
{
    private const int MaxSendRetries = 16;
    private static readonly TimeSpan SendRetryDelay = TimeSpan.FromMilliseconds(250);

    private TimeSpan _interval;
    private int _sendRetries;

    /// <summary>The time of the next query.</summary>
    public DateTimeOffset DueAt { get; private set; } = DateTimeOffset.MinValue;

    /// <summary>Returns whether a query is due, and schedules the next query if so.</summary>
    public bool TryTake(DateTimeOffset now)
    {
        if (now < DueAt)
        {
            return false;
        }

        _interval = ExponentialBackoff.GetNext(_interval, maxInterval, initial: TimeSpan.FromSeconds(1));
        DueAt = now + _interval;
        return true;
    }

    /// <summary>
    /// Schedules an early retry after a failed send, up to a limited number of times. A send can fail because a new IPv6 address is unusable during
    /// duplicate address detection.
    /// </summary>
    public void OnSendFailed(DateTimeOffset now)
    {
        if (_sendRetries < MaxSendRetries)
        {
            _sendRetries++;
            _interval = TimeSpan.Zero;
            DueAt = now + SendRetryDelay;
        }
    }

    /// <summary>
    /// Postpones a periodic query because another host sent the same query (RFC 6762 section 7.3). Responses are multicast, so one query per interval serves
    /// the whole network.
    /// </summary>
    public void OnQueryReceived(DateTimeOffset now)
    {
        if (_interval == maxInterval)
        {
            DueAt = now + _interval;
        }
    }
}
