namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The keys of recently seen messages. Keys are stored in three sets, called generations. Each generation collects keys for half of the TTL. The oldest
/// generation is dropped as a whole, which avoids scanning the entries. A key is therefore retained for 1 to 1.5 times the TTL.
/// </summary>
internal sealed class SeenCache(long ttlMilliseconds)
{
    private readonly long _generationLength = Math.Max(1, ttlMilliseconds / 2);
    private HashSet<MessageKey> _current = [];
    private HashSet<MessageKey> _previous = [];
    private HashSet<MessageKey> _oldest = [];
    private long? _generationStart;

    /// <summary>The number of cached keys. The cache groups keys by age, and a key that appears in two groups is counted twice.</summary>
    public int Count => _current.Count + _previous.Count + _oldest.Count;

    public bool Contains(MessageKey key) => _current.Contains(key) || _previous.Contains(key) || _oldest.Contains(key);

    public void Add(MessageKey key) => _current.Add(key);

    /// <summary>Drops the oldest groups of cached keys once they have expired. Call this about once per second.</summary>
    public void Advance(long now)
    {
        _generationStart ??= now;
        while (now - _generationStart >= _generationLength)
        {
            _generationStart += _generationLength;
            _oldest = _previous;
            _previous = _current;
            _current = [];
            if (Count == 0)
            {
                _generationStart = now;
            }
        }
    }
}
