using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Identity;

/// <summary>The result of checking an envelope against a <see cref="ReplayWindow"/>.</summary>
public enum ReplayVerdict
{
    /// <summary>The envelope has not been seen before and is the latest of its type from its author.</summary>
    Newest,

    /// <summary>
    /// The envelope has not been seen before, but its author has signed a newer envelope of the same type. If newer records of this type replace older ones,
    /// the envelope is stale. Otherwise it is still valid.
    /// </summary>
    Late,

    /// <summary>The envelope is a duplicate and should be dropped.</summary>
    Replayed,
}

/// <summary>
/// Detects signed messages (envelopes) that are received more than once. The window tracks the IDs of the most recent envelopes, up to
/// <paramref name="capacity"/>. It also tracks the latest timestamp for each combination of author and record type, in an LRU cache of the same size. A
/// replayed envelope whose ID is no longer tracked can still be reported as <see cref="ReplayVerdict.Late"/> because of its timestamp. This type is immutable
/// and does no I/O.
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
