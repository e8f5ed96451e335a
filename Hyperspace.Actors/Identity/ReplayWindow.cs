using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Identity;

/// <summary>The result of checking an envelope against a <see cref="ReplayWindow"/>.</summary>
public enum ReplayVerdict
{
    /// <summary>The envelope is new and is the author's newest of its type.</summary>
    Newest,

    /// <summary>
    /// The envelope is new, but the author has signed a newer envelope of the same type. The envelope is stale if records of this type replace each other, and
    /// valid if they are independent.
    /// </summary>
    Late,

    /// <summary>The envelope is a duplicate and should be dropped.</summary>
    Replayed,
}

/// <summary>
/// Detects replayed envelopes. The window tracks the last <paramref name="capacity"/> envelope IDs, and the latest timestamp for up to
/// <paramref name="capacity"/> author and type pairs with LRU eviction. If the record type allows it, an evicted envelope can still be detected by its
/// timestamp (<see cref="ReplayVerdict.Late"/>). This type is immutable and does no I/O.
/// </summary>
public sealed class ReplayWindow(int capacity)
{
    private readonly int _capacity = capacity > 0 ? capacity : throw new ArgumentOutOfRangeException(nameof(capacity), "The capacity must be at least 1.");

    private ImmutableHashSet<string> Ids { get; init; } = [];

    private ImmutableQueue<string> Order { get; init; } = [];

    private ImmutableDictionary<(PeerId Author, string Type), (HybridTime Time, long Received)> Latest { get; init; } =
        ImmutableDictionary<(PeerId, string), (HybridTime, long)>.Empty;

    private ImmutableSortedDictionary<long, (PeerId Author, string Type)> Received { get; init; } = ImmutableSortedDictionary<long, (PeerId, string)>.Empty;

    private long Clock { get; init; }

    /// <summary>The number of tracked envelope IDs.</summary>
    public int Count => Ids.Count;

    /// <summary>Checks an envelope and returns the updated window and the verdict.</summary>
    public (ReplayWindow Next, ReplayVerdict Verdict) Admit(SignedEnvelope envelope)
    {
        if (Ids.Contains(envelope.Id))
        {
            return (this, ReplayVerdict.Replayed);
        }

        var (ids, order) = (Ids.Add(envelope.Id), Order.Enqueue(envelope.Id));
        if (ids.Count > _capacity)
        {
            order = order.Dequeue(out var oldest);
            ids = ids.Remove(oldest);
        }

        var key = (envelope.Author, envelope.Type);
        var known = Latest.TryGetValue(key, out var before);
        var newest = !known || envelope.Time.CompareTo(before.Time) > 0;
        var received = known ? Received.Remove(before.Received) : Received;
        var latest = Latest.SetItem(key, (newest ? envelope.Time : before.Time, Clock));
        received = received.Add(Clock, key);
        if (latest.Count > _capacity)
        {
            var (leastRecentAt, leastRecent) = received.First();
            received = received.Remove(leastRecentAt);
            latest = latest.Remove(leastRecent);
        }

        var next = new ReplayWindow(_capacity)
        {
            Ids = ids,
            Order = order,
            Latest = latest,
            Received = received,
            Clock = Clock + 1,
        };
        return (next, newest ? ReplayVerdict.Newest : ReplayVerdict.Late);
    }
}
