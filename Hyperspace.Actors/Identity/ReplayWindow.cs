using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Identity;

/// <summary>The result of checking whether a signed message (envelope) has been received before. See <see cref="ReplayWindow"/>.</summary>
public enum ReplayVerdict
{
    /// <summary>The signed message has not been seen before, and it is the latest message of its type from its author.</summary>
    Newest,

    /// <summary>
    /// The signed message is new, but a later message of the same type has already been seen from its author. The message is stale if only the latest message
    /// of its type matters. Otherwise, it is still valid.
    /// </summary>
    Late,

    /// <summary>The envelope is a duplicate and should be dropped.</summary>
    Replayed,
}

/// <summary>
/// Detects signed messages that are received more than once. The window remembers the IDs of up to <paramref name="capacity"/> recent messages. An LRU cache of
/// the same size also holds each author's latest timestamp for each message type. A duplicate that is too old for its ID to be remembered can thus still be
/// classified as <see cref="ReplayVerdict.Late"/>. This type is immutable and does no I/O.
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

    /// <summary>Checks whether a signed message has been seen before. Returns the updated window and the result of the check.</summary>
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
