namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Stores DHT records for other peers, with count and size limits in total and per source peer. When the store is full, the records farthest from this peer are
/// evicted first, because other peers are closer to them. Records put by this peer are pinned: they are never evicted and do not count toward the limits. The
/// caller supplies the time. This type is not thread-safe.
/// </summary>
internal sealed class ValueStore(DhtKey self, ValueStoreLimits limits)
{
    private readonly Dictionary<DhtKey, Entry> _entries = [];
    private readonly Share _all = new();
    private readonly Dictionary<PeerId, Share> _bySource = [];

    /// <summary>The number of stored records, including pinned records.</summary>
    public int Count => _entries.Count;

    /// <summary>The total size of the keys and values stored for other peers, in bytes.</summary>
    public long Bytes => _all.Bytes;

    /// <summary>Adds or replaces a record. Returns false if the record was evicted immediately because of its distance.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="source">The peer that put the record, or null for this peer, whose records are pinned.</param>
    /// <param name="now">The current time.</param>
    public bool Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, PeerId? source, DateTimeOffset now)
    {
        var distance = DhtKey.Of(key).DistanceTo(self);
        var stays = source is null || (_entries.TryGetValue(distance, out var old) && old.Source is null);
        var entry = new Entry(value.ToArray(), key.Length + value.Length, now, stays ? null : source);
        Remove(distance);
        _entries[distance] = entry;
        if (entry.Source is { } from)
        {
            if (!_bySource.TryGetValue(from, out var own))
            {
                _bySource[from] = own = new Share();
            }

            own.Add(distance, entry.Size);
            _all.Add(distance, entry.Size);
            Trim(own, limits.MaxRecordsPerPeer, limits.MaxBytesPerPeer);
            Trim(_all, limits.MaxRecords, limits.MaxBytes);
        }

        return _entries.ContainsKey(distance);
    }

    /// <summary>Returns a record's value and receive time, or null if the record is absent or expired.</summary>
    public (ReadOnlyMemory<byte> Value, DateTimeOffset ReceivedAt)? Get(ReadOnlySpan<byte> key, DateTimeOffset now) =>
        _entries.TryGetValue(DhtKey.Of(key).DistanceTo(self), out var entry) && entry.IsAlive(now, limits.TimeToLive) ? (entry.Value, entry.ReceivedAt) : null;

    /// <summary>Removes a record.</summary>
    public void Remove(ReadOnlySpan<byte> key) => Remove(DhtKey.Of(key).DistanceTo(self));

    /// <summary>Removes expired records.</summary>
    public void Expire(DateTimeOffset now) => _entries.Where(e => !e.Value.IsAlive(now, limits.TimeToLive)).Select(e => e.Key).ToList().ForEach(Remove);

    private void Trim(Share share, int maxRecords, long maxBytes)
    {
        while (share.Count > maxRecords || share.Bytes > maxBytes)
        {
            Remove(share.Farthest);
        }
    }

    private void Remove(DhtKey distance)
    {
        if (!_entries.Remove(distance, out var old) || old.Source is not { } source)
        {
            return;
        }

        _all.Remove(distance, old.Size);
        var own = _bySource[source];
        own.Remove(distance, old.Size);
        if (own.Count == 0)
        {
            _bySource.Remove(source);
        }
    }

    private sealed class Share
    {
        private readonly SortedSet<DhtKey> _records = [];

        public int Count => _records.Count;

        public long Bytes { get; private set; }

        public DhtKey Farthest => _records.Max;

        public void Add(DhtKey distance, int size)
        {
            _records.Add(distance);
            Bytes += size;
        }

        public void Remove(DhtKey distance, int size)
        {
            _records.Remove(distance);
            Bytes -= size;
        }
    }

    private sealed record Entry(byte[] Value, int Size, DateTimeOffset ReceivedAt, PeerId? Source)
    {
        public bool IsAlive(DateTimeOffset now, TimeSpan timeToLive) => Source is null || now - ReceivedAt < timeToLive;
    }
}

/// <summary>The limits of a <see cref="ValueStore"/>.</summary>
/// <param name="MaxRecords">The maximum number of records stored for other peers.</param>
/// <param name="MaxBytes">The maximum total size of the keys and values stored for other peers, in bytes.</param>
/// <param name="MaxRecordsPerPeer">The maximum number of records stored for one peer.</param>
/// <param name="MaxBytesPerPeer">The maximum total size of the keys and values stored for one peer, in bytes.</param>
/// <param name="TimeToLive">The time for which a record is stored after it was put.</param>
internal sealed record ValueStoreLimits(int MaxRecords, long MaxBytes, int MaxRecordsPerPeer, long MaxBytesPerPeer, TimeSpan TimeToLive);
