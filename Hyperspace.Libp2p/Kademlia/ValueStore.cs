namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Stores DHT records for other peers. The number and size of the records are limited, both in total and per sending peer. When the store is full, the records
/// whose keys are farthest from the local key are evicted first, because other peers are better placed to store them. Records that were published locally are
/// never evicted and do not count toward the limits. The caller supplies the time. This type is not thread-safe.
/// </summary>
internal sealed class ValueStore(DhtKey self, ValueStoreLimits limits)
{
    private readonly Dictionary<DhtKey, Entry> _entries = [];
    private readonly Usage _total = new();
    private readonly Dictionary<PeerId, Usage> _bySource = [];

    /// <summary>The number of stored records, including this peer's own.</summary>
    public int Count => _entries.Count;

    /// <summary>The total size of the keys and values stored for other peers, in bytes.</summary>
    public long Bytes => _total.Bytes;

    /// <summary>
    /// Adds or replaces a record. If this exceeds a limit, the records whose keys are farthest from this peer's key are evicted. Returns false if the new
    /// record was among those evicted.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="source">The peer that put the record, or null for this peer, whose records are pinned.</param>
    /// <param name="now">The current time.</param>
    public bool Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, PeerId? source, DateTimeOffset now)
    {
        var distance = DhtKey.From(key).DistanceTo(self);
        var isPinned = source is null || (_entries.TryGetValue(distance, out var old) && old.Source is null);
        var entry = new Entry(value.ToArray(), key.Length + value.Length, now, isPinned ? null : source);
        Remove(distance);
        _entries[distance] = entry;
        if (entry.Source is { } from)
        {
            if (!_bySource.TryGetValue(from, out var sourceUsage))
            {
                _bySource[from] = sourceUsage = new Usage();
            }

            sourceUsage.Add(distance, entry.Size);
            _total.Add(distance, entry.Size);
            Trim(sourceUsage, limits.MaxRecordsPerPeer, limits.MaxBytesPerPeer);
            Trim(_total, limits.MaxRecords, limits.MaxBytes);
        }

        return _entries.ContainsKey(distance);
    }

    /// <summary>Returns a record's value and receive time, or null if the record is absent or expired.</summary>
    public (ReadOnlyMemory<byte> Value, DateTimeOffset ReceivedAt)? Get(ReadOnlySpan<byte> key, DateTimeOffset now) =>
        _entries.TryGetValue(DhtKey.From(key).DistanceTo(self), out var entry) && entry.IsAlive(now, limits.TimeToLive)
            ? (entry.Value, entry.ReceivedAt)
            : null;

    /// <summary>Removes a record.</summary>
    public void Remove(ReadOnlySpan<byte> key) => Remove(DhtKey.From(key).DistanceTo(self));

    /// <summary>Removes expired records.</summary>
    public void Expire(DateTimeOffset now) => _entries.Where(e => !e.Value.IsAlive(now, limits.TimeToLive)).Select(e => e.Key).ToList().ForEach(Remove);

    private void Trim(Usage usage, int maxRecords, long maxBytes)
    {
        while (usage.Count > maxRecords || usage.Bytes > maxBytes)
        {
            Remove(usage.Farthest);
        }
    }

    private void Remove(DhtKey distance)
    {
        if (!_entries.Remove(distance, out var old) || old.Source is not { } source)
        {
            return;
        }

        _total.Remove(distance, old.Size);
        var sourceUsage = _bySource[source];
        sourceUsage.Remove(distance, old.Size);
        if (sourceUsage.Count == 0)
        {
            _bySource.Remove(source);
        }
    }

    private sealed class Usage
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
