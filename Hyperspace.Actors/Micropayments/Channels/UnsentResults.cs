using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The paid results that never left this process. A claim that such a result was lost is certainly true, so it needs no allowance that liars could use up.
/// A forgotten result counts as sent. This type is thread-safe.
/// </summary>
internal sealed class UnsentResults
{
    private readonly Lock _gate = new();
    private readonly OrderedDictionary<(ChannelId, string), bool> _isWithheld = [];

    /// <summary>Adds a result, before any request can read it.</summary>
    public void Add(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            if (_isWithheld.TryAdd((channel, requestId), false) && _isWithheld.Count > ChannelLimits.MaxUnsentResults)
            {
                _isWithheld.RemoveAt(0);
            }
        }
    }

    /// <summary>Records that a result is about to be sent. Returns false if it is withheld for a refund.</summary>
    public bool TrySend(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            return !_isWithheld.TryGetValue((channel, requestId), out var isWithheld) || (!isWithheld && _isWithheld.Remove((channel, requestId)));
        }
    }

    /// <summary>Withholds a result for its refund. Returns false if the result may have been sent.</summary>
    public bool TryWithhold(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            var isUnsent = _isWithheld.ContainsKey((channel, requestId));
            if (isUnsent)
            {
                _isWithheld[(channel, requestId)] = true;
            }

            return isUnsent;
        }
    }

    /// <summary>Allows a result to be sent, because its refund was denied.</summary>
    public void Release(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            _isWithheld.Remove((channel, requestId));
        }
    }
}
