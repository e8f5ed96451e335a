using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>The records that this peer published, and the schedule of their writes. This type does no I/O and is not thread-safe.</summary>
internal sealed class Publications(IndexNode node)
{
    private const int MaxCountedFailures = 8;

    private readonly Dictionary<(string, PeerId, IndexKey, string), Publication> _records = [];

    /// <summary>Adds a record, which is due immediately. Returns false if the same or a newer version was already published.</summary>
    public bool Add(IndexEntry entry)
    {
        if (_records.TryGetValue(entry.Identity, out var published) && published.Entry.Envelope.Time.CompareTo(entry.Envelope.Time) >= 0)
        {
            return false;
        }

        _records[entry.Identity] = new Publication(entry);
        if (_records.Count > IndexLimits.MaxPublications)
        {
            // The most numerous kind gives way, so that many ratings cannot displace the capability record.
            var numerous = _records.Values.GroupBy(record => record.Entry.Envelope.Type).MaxBy(group => group.Count())!;
            _records.Remove(numerous.MinBy(record => record.Entry.Envelope.Time)!.Entry.Identity);
        }

        node.Store.Add(entry, node.Routing.Self, _ => false);
        return true;
    }

    /// <summary>
    /// Removes the published version of a record if a wrong clock gave it a future timestamp. That version would otherwise outrank every new version.
    /// </summary>
    public void RemoveIfInFuture(IndexEntry entry, DateTimeOffset now)
    {
        if (_records.GetValueOrDefault(entry.Identity)?.Entry is { } published && published.Envelope.Time.IsInFuture(now))
        {
            _records.Remove(entry.Identity);
            node.Store.Remove(published.Id);
        }
    }

    /// <summary>Returns the next write, or null if none is due. Report its end with <see cref="OnWritten"/>.</summary>
    /// <param name="termLists">
    /// True to write a term list; false to write other records. The two are scheduled separately, because writing a term list can take minutes in a large
    /// network.
    /// </param>
    /// <param name="now">The current time.</param>
    public PutOperation? TakeDue(bool termLists, DateTimeOffset now)
    {
        foreach (var (identity, _) in _records.Where(pair => pair.Value.Entry.ExpiresAt <= now).ToList())
        {
            _records.Remove(identity);
        }

        var wanted = Math.Min(node.GetClosest(default, IndexLimits.MinServers).Count, IndexLimits.MinServers);
        if (wanted == 0)
        {
            return null;
        }

        var due = _records.Values.Where(record => record.Entry.IsTermList == termLists && record.IsDue(wanted, now));
        var batch = new List<IndexEntry>();
        var bytes = 0;
        foreach (var record in due.OrderBy(record => record.RepublishAt).Take(termLists ? 1 : IndexLimits.MaxPutRecords))
        {
            bytes += record.Entry.Envelope.Bytes.Length;
            if (bytes > IndexLimits.MaxPutBytes && batch.Count > 0)
            {
                break;
            }

            batch.Add(record.Entry);
        }

        return batch.Count > 0 ? new PutOperation(node, batch) : null;
    }

    /// <summary>
    /// Schedules the next write of each record. A record with too few replicas is retried with backoff, as long as more index peers are available to store
    /// it.
    /// </summary>
    public void OnWritten(PutOperation write, DateTimeOffset now)
    {
        var peers = node.GetClosest(default, IndexLimits.Replicas);
        var isSmall = peers.Count(peer => peer.IsServer) < IndexLimits.Replicas;
        var interval = isSmall ? IndexLimits.SmallNetworkRepublishInterval : IndexLimits.RepublishInterval;
        var counts = _records.Values.CountBy(record => record.Entry.Envelope.Type).ToDictionary();
        foreach (var entry in write.Entries)
        {
            if (_records.GetValueOrDefault(entry.Identity) is { } record && record.Entry == entry)
            {
                record.Replicas = write.CountReplicas(entry);

                // Repeating a whole term list for one weak shard is expensive, and index peers copy records among themselves.
                if (entry.IsTermList && !isSmall && record.Replicas > 0)
                {
                    record.Replicas = Math.Max(record.Replicas, IndexLimits.MinServers);
                }

                var hasFailed = record.Replicas < Math.Min(peers.Count, IndexLimits.MinServers);
                record.Failures = hasFailed ? Math.Min(record.Failures + 1, MaxCountedFailures) : 0;
                record.RetryAt = record.Failures == 0 ? now : now + TimeSpan.FromSeconds(Math.Pow(4, record.Failures - 1));
                record.RepublishAt = now + (interval * Math.Max(1, counts[entry.Envelope.Type] / (double)IndexLimits.MaxRepublishedPerType));
            }
        }
    }

    /// <summary>Returns the time of the next retry or republication after <paramref name="now"/>, or null if there is none.</summary>
    public DateTimeOffset? GetNextDue(DateTimeOffset now)
    {
        var times = _records.Values.Select(record => record.RetryAt > now ? record.RetryAt : record.RepublishAt);
        return times.Where(at => at > now).Min(at => (DateTimeOffset?)at);
    }

    private sealed class Publication(IndexEntry entry)
    {
        public IndexEntry Entry => entry;

        public int Replicas { get; set; }

        public int Failures { get; set; }

        public DateTimeOffset RetryAt { get; set; }

        public DateTimeOffset RepublishAt { get; set; }

        public bool IsDue(int wantedReplicas, DateTimeOffset now) => now >= RepublishAt || (Replicas < wantedReplicas && now >= RetryAt);
    }
}
