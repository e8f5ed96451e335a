using Hyperspace.Contracts;

namespace Hyperspace.Actors.Reputation;

/// <summary>
/// Decides which reputation topics to subscribe to. It selects the topics of the providers in use, within a daily byte budget. This type does no I/O and is
/// not thread-safe.
/// </summary>
/// <param name="self">
/// This peer's ID if it subscribes to its own topic, or null otherwise. That subscription connects the peer's customers to each other.
/// </param>
internal sealed class RatingSubscriptions(string? self)
{
    private readonly Dictionary<string, DateTimeOffset> _lastCalls = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _receivedBytes = new(StringComparer.Ordinal);
    private HashSet<string> _topics = new(StringComparer.Ordinal);
    private DateTimeOffset _dayStart;

    /// <summary>Records a call to a provider. Returns true if the provider was not in use before.</summary>
    public bool AddCall(string provider, DateTimeOffset now)
    {
        var isNew = !_lastCalls.ContainsKey(provider);
        if (isNew && _lastCalls.Count >= ReputationLimits.MaxFollowedProviders)
        {
            _lastCalls.Remove(_lastCalls.MinBy(call => call.Value).Key);
        }

        _lastCalls[provider] = now;
        return isNew;
    }

    /// <summary>Counts a received message. Returns false if its topic is not followed.</summary>
    public bool AddMessage(string topic, int bytes)
    {
        if (!_topics.Contains(topic))
        {
            return false;
        }

        _receivedBytes[topic] = _receivedBytes.GetValueOrDefault(topic) + bytes;
        return true;
    }

    /// <summary>Returns the topics to join and to leave since the last update.</summary>
    public (IReadOnlyList<string> Join, IReadOnlyList<string> Leave) Update(DateTimeOffset now)
    {
        if ((now - _dayStart).Duration() >= TimeSpan.FromDays(1))
        {
            _dayStart = now;
            _receivedBytes.Clear();
        }

        foreach (var (provider, _) in _lastCalls.Where(call => now - call.Value >= ReputationLimits.FollowDuration).ToList())
        {
            _lastCalls.Remove(provider);
        }

        var (before, hasBudget) = (_topics, _receivedBytes.Values.Sum() < ReputationLimits.MaxFollowBytesPerDay);
        _topics = _lastCalls
            .Keys.Concat(self is null ? [] : [self])
            .Select(Topics.ReputationFor)
            .Where(topic => hasBudget && _receivedBytes.GetValueOrDefault(topic) < ReputationLimits.MaxTopicBytesPerDay)
            .ToHashSet(StringComparer.Ordinal);
        return ([.. _topics.Except(before, StringComparer.Ordinal)], [.. before.Except(_topics, StringComparer.Ordinal)]);
    }
}
