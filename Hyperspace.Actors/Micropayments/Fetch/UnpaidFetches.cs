using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Remembers, for each session, the last fetch that required payment but was not paid. The data is kept only in memory, because requests can contain the user's
/// credentials.
/// </summary>
internal sealed class UnpaidFetches
{
    private readonly BoundedDictionary<SessionId, FetchCommands.Fetch> _last = new(FetchLimits.MaxUnpaidSessions);
    private readonly BoundedDictionary<(SessionId, string), FetchCommands.Fetch> _settled = new(FetchLimits.MaxUnpaidSessions);

    /// <summary>Records the result of a fetch.</summary>
    /// <param name="fetch">The fetch command.</param>
    /// <param name="isPaymentRequested">Whether the server requested payment in this attempt.</param>
    /// <param name="reply">The reply that is returned to the caller.</param>
    public void Record(FetchCommands.Fetch fetch, bool isPaymentRequested, object reply)
    {
        var isOwed = reply is FetchResponse { Payment: FetchPayment.Refused } or Refusal { Code: not ErrorCodes.AlreadyServed };
        if (!isOwed && _last.GetValueOrDefault(fetch.SessionId)?.IdempotencyKey == fetch.IdempotencyKey)
        {
            _last.Remove(fetch.SessionId);
        }

        if (isOwed && isPaymentRequested)
        {
            _last.SetNewest(fetch.SessionId, fetch);
        }
    }

    /// <summary>Returns a session's last unpaid fetch, or a refusal if there is none.</summary>
    /// <param name="session">The session that made the fetch.</param>
    /// <param name="key">The caller's idempotency key. The same key always returns the same fetch, even after it is paid.</param>
    public object Find(SessionId session, string key)
    {
        if (_settled.TryGetValue((session, key), out var known))
        {
            return known;
        }

        if (!_last.TryGetValue(session, out var fetch))
        {
            return new Refusal(ErrorCodes.NotFound, $"Session '{session}' has no unpaid request.");
        }

        _settled[(session, key)] = fetch;
        return fetch;
    }
}
