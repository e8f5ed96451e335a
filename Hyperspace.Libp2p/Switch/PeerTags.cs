namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Stores the tags that protocols set on peers. When there are too many connections, the tags influence which ones are closed. A tag either raises a peer's
/// priority or protects the peer from being disconnected. Each protocol must remove its own tags.
/// </summary>
internal sealed class PeerTags
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, Dictionary<string, int>> _values = [];
    private readonly Dictionary<PeerId, HashSet<string>> _protected = [];

    /// <summary>Sets a tag's value. A value of 0 removes the tag.</summary>
    public void Set(PeerId peer, string tag, int value)
    {
        lock (_gate)
        {
            var tags = _values.GetValueOrDefault(peer);
            if (value != 0)
            {
                tags ??= new(StringComparer.Ordinal);
                tags[tag] = value;
                _values[peer] = tags;
                return;
            }

            tags?.Remove(tag);
            if (tags is { Count: 0 })
            {
                _values.Remove(peer);
            }
        }
    }

    /// <summary>Adds or removes a protection tag.</summary>
    public void Protect(PeerId peer, string tag, bool isProtected)
    {
        lock (_gate)
        {
            var tags = _protected.GetValueOrDefault(peer);
            if (isProtected)
            {
                tags ??= new(StringComparer.Ordinal);
                tags.Add(tag);
                _protected[peer] = tags;
                return;
            }

            tags?.Remove(tag);
            if (tags is { Count: 0 })
            {
                _protected.Remove(peer);
            }
        }
    }

    /// <summary>Returns the sum of a peer's tag values and whether the peer is protected.</summary>
    public (int Value, bool Protected) Get(PeerId peer)
    {
        lock (_gate)
        {
            var value = _values.TryGetValue(peer, out var tags) ? tags.Values.Sum() : 0;
            return (value, _protected.ContainsKey(peer));
        }
    }
}
