using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Remembers, for each session, the last fetch that required payment but was not paid. The data is kept only in memory, because requests can contain the user's
/// credentials.
/// </summary>
internal sealed class UnpaidFetches
{
    private readonly OrderedDictionary<SessionId, FetchCommands.Fetch> _last = [];
    private readonly OrderedDictionary<(SessionId, string), FetchCommands.Fetch> _settled = [];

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
            _last.Remove(fetch.SessionId);
            _last.Add(fetch.SessionId, fetch);
            if (_last.Count > FetchLimits.MaxUnpaidSessions)
            {
                _last.RemoveAt(0);
            }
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

        _settled.Add((session, key), fetch);
        if (_settled.Count > FetchLimits.MaxUnpaidSessions)
        {
            _settled.RemoveAt(0);
        }

        return fetch;
    }
}
