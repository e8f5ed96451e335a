namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Counts the capabilities of each provider, so that eviction is fair. When the search index is full, a capability is evicted from the provider that has the
/// most. This peer's own capabilities are never evicted.
/// </summary>
/// <param name="self">The id of this peer.</param>
internal sealed class CapabilityIndexEviction(string self)
{
    private readonly Dictionary<string, SortedSet<string>> _ids = new(StringComparer.Ordinal);
    private readonly SortedSet<(int Count, string Provider)> _others = new(
        Comparer<(int Count, string Provider)>.Create((a, b) => a.Count != b.Count ? a.Count.CompareTo(b.Count) : string.CompareOrdinal(a.Provider, b.Provider))
    );

    /// <summary>Returns the ids of a provider's capabilities, in ordinal order.</summary>
    public IReadOnlyCollection<string> GetCapabilityIds(string provider) => _ids.TryGetValue(provider, out var ids) ? ids : [];

    /// <summary>Records that a capability was added.</summary>
    public void Add(string id)
    {
        var provider = GetProvider(id);
        if (!_ids.TryGetValue(provider, out var ids))
        {
            _ids.Add(provider, ids = new SortedSet<string>(StringComparer.Ordinal));
        }

        Count(provider, ids.Count, ids.Add(id) ? 1 : 0);
    }

    /// <summary>Records that a capability was removed.</summary>
    public void Remove(string id)
    {
        var provider = GetProvider(id);
        if (_ids.TryGetValue(provider, out var ids) && ids.Remove(id))
        {
            Count(provider, ids.Count + 1, -1);
            if (ids.Count == 0)
            {
                _ids.Remove(provider);
            }
        }
    }

    /// <summary>
    /// Returns the capability to evict to make room for a new one, or null if nothing can be evicted. An eviction must not leave the affected provider with
    /// fewer capabilities than the provider of the new one. Without this rule, two providers would evict each other's capabilities whenever they announce them
    /// again.
    /// </summary>
    /// <param name="id">The id of the new capability.</param>
    public string? FindEvictionCandidate(string id)
    {
        var provider = GetProvider(id);
        return _others.Count > 0 && _others.Max is var largest && (provider == self || GetCapabilityIds(provider).Count + 1 < largest.Count)
            ? _ids[largest.Provider].Max
            : null;
    }

    /// <summary>Returns the peer ID in a capability ID.</summary>
    public static string GetProvider(string id) => id.IndexOf('/', StringComparison.Ordinal) is >= 0 and var end ? id[..end] : id;

    private void Count(string provider, int before, int delta)
    {
        if (provider != self)
        {
            _others.Remove((before, provider));
            if (before + delta > 0)
            {
                _others.Add((before + delta, provider));
            }
        }
    }
}
