using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// An immutable map of a channel's most recent requests, keyed by ID. It holds up to <see cref="Capacity"/> requests and evicts the oldest first. The voucher
/// of an evicted request still cannot be reused, because its cumulative amount is lower than the channel's current total.
/// </summary>
internal sealed record RecentRequests<T>
{
    /// <summary>The maximum number of tracked requests.</summary>
    public const int Capacity = 10_000;

    private ImmutableDictionary<string, T> ById { get; init; } = ImmutableDictionary.Create<string, T>(StringComparer.Ordinal);

    private ImmutableQueue<string> Order { get; init; } = [];

    /// <summary>
    /// The IDs of the requests that get a second chance before eviction. The first time that such a request is due to be evicted, it moves to the end of the
    /// queue instead.
    /// </summary>
    private ImmutableHashSet<string> SecondChance { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>Whether any request has been evicted.</summary>
    public bool HasEvicted { get; init; }

    /// <summary>The number of tracked requests.</summary>
    public int Count => ById.Count;

    /// <summary>All tracked requests, oldest first.</summary>
    public IEnumerable<KeyValuePair<string, T>> OldestFirst => Order.Select(id => KeyValuePair.Create(id, ById[id]));

    /// <summary>Gets the request with the specified ID, if it is tracked.</summary>
    public bool TryGet(string id, [MaybeNullWhen(false)] out T request) => ById.TryGetValue(id, out request);

    /// <summary>Returns a copy with the request added or updated. An updated request keeps its position.</summary>
    /// <param name="id">The request ID.</param>
    /// <param name="request">The request to store.</param>
    /// <param name="isActive">
    /// Whether the request can be updated again, like a metered stream. If true, an update exempts the request from its next eviction.
    /// </param>
    public RecentRequests<T> With(string id, T request, bool isActive = false)
    {
        if (ById.ContainsKey(id))
        {
            return this with { ById = ById.SetItem(id, request), SecondChance = isActive ? SecondChance.Add(id) : SecondChance };
        }

        var trimmed = ById.Count < Capacity ? this : WithoutOldest();
        return trimmed with { ById = trimmed.ById.Add(id, request), Order = trimmed.Order.Enqueue(id) };
    }

    /// <summary>Returns a copy without the IDs that <paramref name="select"/> picks. It receives the requests in eviction order.</summary>
    public RecentRequests<T> Evict(Func<IEnumerable<T>, IEnumerable<string>> select)
    {
        var order = Order.OrderBy(SecondChance.Contains).ToList();
        var kept = ById.RemoveRange(select(order.Select(id => ById[id])));
        return new()
        {
            ById = kept,
            Order = [.. order.Where(kept.ContainsKey)],
            HasEvicted = true,
        };
    }

    /// <summary>Returns a copy from which the oldest requests are evicted until at most <paramref name="count"/> remain.</summary>
    public RecentRequests<T> KeepNewest(int count) => Enumerable.Range(0, Math.Max(0, Count - count)).Aggregate(this, (kept, _) => kept.WithoutOldest());

    /// <summary>
    /// Evicts the oldest request. A request that is marked for a second chance is skipped once: its mark is cleared, and it moves to the end of the eviction
    /// queue.
    /// </summary>
    private RecentRequests<T> WithoutOldest()
    {
        var order = Order.Dequeue(out var oldest);
        var secondChance = SecondChance;
        while (secondChance.Contains(oldest))
        {
            secondChance = secondChance.Remove(oldest);
            order = order.Enqueue(oldest).Dequeue(out oldest);
        }

        return this with
        {
            ById = ById.Remove(oldest),
            Order = order,
            SecondChance = secondChance,
            HasEvicted = true,
        };
    }
}
