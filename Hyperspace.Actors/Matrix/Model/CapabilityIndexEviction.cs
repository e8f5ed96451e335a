namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Counts the capabilities of each provider, so that eviction is fair. When the search index is full, a capability is evicted from the provider that has the
/// most. This peer's own capabilities are never evicted.
/// </summary>
/// <param name="self">The id of this peer.</param>
internal sealed class CapabilityIndexEviction(string self)
{
    private readonly Dictionary<string, SortedSet<string>> _ids = new(StringComparer.Ordinal);
    private readonly SortedSet<(int Count, string Provider)> _others = new(Comparer<(int Count, string Provider)>.Create(Compare));

    /// <summary>Returns the ids of a provider's capabilities, in ordinal order.</summary>
    public IReadOnlyCollection<string> GetCapabilityIds(string provider) => _ids.TryGetValue(provider, out var ids) ? ids : [];

    /// <summary>Records that a capability was added.</summary>
    public void Add(string id)
    {
        var provider = GetProvider(id);
        if (!_ids.TryGetValue(provider, out var ids))
        {
            ids = new SortedSet<string>(StringComparer.Ordinal);
            _ids.Add(provider, ids);
        }

        var before = ids.Count;
        ids.Add(id);
        UpdateCount(provider, before, ids.Count);
    }

    /// <summary>Records that a capability was removed.</summary>
    public void Remove(string id)
    {
        var provider = GetProvider(id);
        if (!_ids.TryGetValue(provider, out var ids))
        {
            return;
        }

        var before = ids.Count;
        ids.Remove(id);
        UpdateCount(provider, before, ids.Count);
        if (ids.Count == 0)
        {
            _ids.Remove(provider);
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
        if (_others.Count == 0)
        {
            return null;
        }

        var provider = GetProvider(id);
        var largest = _others.Max;
        var mayEvict = provider == self || GetCapabilityIds(provider).Count + 1 < largest.Count;
        return mayEvict ? _ids[largest.Provider].Max : null;
    }

    /// <summary>Returns the peer ID in a capability ID.</summary>
    public static string GetProvider(string id)
    {
        var end = id.IndexOf('/', StringComparison.Ordinal);
        return end < 0 ? id : id[..end];
    }

    private static int Compare((int Count, string Provider) a, (int Count, string Provider) b) =>
        a.Count != b.Count ? a.Count.CompareTo(b.Count) : string.CompareOrdinal(a.Provider, b.Provider);

    private void UpdateCount(string provider, int before, int after)
    {
        if (provider == self)
        {
            return;
        }

        _others.Remove((before, provider));
        if (after > 0)
        {
            _others.Add((after, provider));
        }
    }
}
