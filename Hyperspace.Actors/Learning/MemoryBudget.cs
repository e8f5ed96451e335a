using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning;

/// <summary>An immutable memory budget with least-recently-used (LRU) eviction.</summary>
/// <typeparam name="TOwner">The type that identifies an owner of memory.</typeparam>
internal sealed class MemoryBudget<TOwner>
    where TOwner : notnull
{
    private readonly long _limit;
    private readonly ImmutableDictionary<TOwner, Held> _held;

    // The owners that are not being evicted, least recently used first.
    private readonly ImmutableSortedDictionary<long, TOwner> _byUse;
    private readonly long _uses;

    private MemoryBudget(long limit, ImmutableDictionary<TOwner, Held> held, ImmutableSortedDictionary<long, TOwner> byUse, long uses, long bytes)
    {
        _limit = limit;
        _held = held;
        _byUse = byUse;
        _uses = uses;
        Bytes = bytes;
    }

    // Use is the owner's key in _lruOrder, or null while the owner is being evicted.
    private sealed record Held(long Bytes, long? Use);

    /// <summary>The total bytes held by owners that are not being evicted.</summary>
    public long Bytes { get; }

    /// <summary>The number of owners that hold memory, including owners that are being evicted.</summary>
    public int Count => _held.Count;

    /// <summary>Creates an empty budget.</summary>
    /// <param name="limit">The maximum total size in bytes. A single owner may exceed the limit if it is the only owner.</param>
    public static MemoryBudget<TOwner> Empty(long limit) =>
        new(limit, ImmutableDictionary<TOwner, Held>.Empty, ImmutableSortedDictionary<long, TOwner>.Empty, 0, 0);

    /// <summary>
    /// Marks <paramref name="owner"/> as most recently used and updates its size. Returns the new state and the owners to evict to stay within the limit.
    /// </summary>
    public (MemoryBudget<TOwner> State, IReadOnlyList<TOwner> Evict) Use(TOwner owner, long bytes)
    {
        var without = Free(owner);
        var (held, byUse, total) = (without._held.Add(owner, new Held(bytes, _uses)), without._byUse.Add(_uses, owner), without.Bytes + bytes);
        var evicted = new List<TOwner>();
        while (total > _limit && byUse.Count > 1)
        {
            var (use, oldest) = byUse.First();
            byUse = byUse.Remove(use);
            total -= held[oldest].Bytes;
            held = held.SetItem(oldest, held[oldest] with { Use = null });
            evicted.Add(oldest);
        }

        return (new MemoryBudget<TOwner>(_limit, held, byUse, _uses + 1, total), evicted);
    }

    /// <summary>Returns the state after <paramref name="owner"/> has released all of its memory.</summary>
    public MemoryBudget<TOwner> Free(TOwner owner) =>
        !_held.TryGetValue(owner, out var known)
            ? this
            : new(_limit, _held.Remove(owner), known.Use is { } use ? _byUse.Remove(use) : _byUse, _uses, Bytes - (known.Use is null ? 0 : known.Bytes));
}
