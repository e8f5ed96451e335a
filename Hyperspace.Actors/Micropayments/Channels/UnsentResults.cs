using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The paid results that never left this process. A claim that such a result was lost is certainly true, so it needs no allowance that liars could use up.
/// A forgotten result counts as sent. This type is thread-safe.
/// </summary>
internal sealed class UnsentResults
{
    private readonly Lock _gate = new();
    private readonly OrderedDictionary<(ChannelId, string), Entry> _results = [];

    /// <summary>Raised with the payer and the tool when a result has been refunded.</summary>
    public event Action<PayerId, string>? Refunded;

    /// <summary>Adds a result, before any request can read it.</summary>
    public void Add(ChannelId channel, string requestId, string tool)
    {
        lock (_gate)
        {
            if (_results.TryAdd((channel, requestId), new() { Tool = tool }) && _results.Count > ChannelLimits.MaxUnsentResults)
            {
                _results.RemoveAt(0);
            }
        }
    }

    /// <summary>Records that a result is about to be sent. Returns false if it is withheld for a refund.</summary>
    public bool TrySend(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            return !_results.TryGetValue((channel, requestId), out var entry) || (!entry.IsWithheld && _results.Remove((channel, requestId)));
        }
    }

    /// <summary>Withholds a result for its refund. Returns false if the result may have been sent.</summary>
    public bool TryWithhold(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            var entry = _results.GetValueOrDefault((channel, requestId));
            entry?.IsWithheld = true;
            return entry is not null;
        }
    }

    /// <summary>Reports a result's refund. Concurrent claims count as one.</summary>
    public void OnRefunded(ChannelId channel, string requestId, PayerId payer)
    {
        lock (_gate)
        {
            if (_results.GetValueOrDefault((channel, requestId)) is { Tool: { } tool } entry)
            {
                entry.Tool = null;
                Refunded?.Invoke(payer, tool);
            }
        }
    }

    /// <summary>Allows a result to be sent, because its refund was denied.</summary>
    public void Release(ChannelId channel, string requestId)
    {
        lock (_gate)
        {
            _results.Remove((channel, requestId));
        }
    }

    private sealed class Entry
    {
        public string? Tool { get; set; }

        public bool IsWithheld { get; set; }
    }
}
