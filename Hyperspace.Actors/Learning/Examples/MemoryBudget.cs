using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>
/// Tracks how much memory each of several owners uses. When the total exceeds a limit, selects the least recently used owners for eviction. This type is
/// immutable.
/// </summary>
/// <typeparam name="TOwner">The type that identifies an owner of memory.</typeparam>
internal sealed class MemoryBudget<TOwner>
    where TOwner : notnull
{
    private readonly long _limit;
    private readonly ImmutableDictionary<TOwner, Allocation> _allocations;

    // The owners that are not being evicted, least recently used first.
    private readonly ImmutableSortedDictionary<long, TOwner> _lruOrder;
    private readonly long _nextSequence;

    private MemoryBudget(
        long limit,
        ImmutableDictionary<TOwner, Allocation> allocations,
        ImmutableSortedDictionary<long, TOwner> lruOrder,
        long nextSequence,
        long bytes
    )
    {
        _limit = limit;
        _allocations = allocations;
        _lruOrder = lruOrder;
        _nextSequence = nextSequence;
        Bytes = bytes;
    }

    // Use is the owner's key in _lruOrder, or null while the owner is being evicted.
    private sealed record Allocation(long Bytes, long? Use);

    /// <summary>The total memory in use, in bytes. Memory whose owner has already been selected for eviction is not counted.</summary>
    public long Bytes { get; }

    /// <summary>The number of owners (such as actors) that hold memory, including those that are being evicted.</summary>
    public int Count => _allocations.Count;

    /// <summary>Creates an empty budget.</summary>
    /// <param name="limit">The maximum total size in bytes. A single owner may exceed the limit if it is the only owner.</param>
    public static MemoryBudget<TOwner> Empty(long limit) =>
        new(limit, ImmutableDictionary<TOwner, Allocation>.Empty, ImmutableSortedDictionary<long, TOwner>.Empty, 0, 0);

    /// <summary>
    /// Marks <paramref name="owner"/> as most recently used and updates its size. Returns the new state and the owners to evict to stay within the limit.
    /// </summary>
    public (MemoryBudget<TOwner> State, IReadOnlyList<TOwner> Evict) Use(TOwner owner, long bytes)
    {
        var without = Free(owner);
        var allocations = without._allocations.Add(owner, new Allocation(bytes, _nextSequence));
        var lruOrder = without._lruOrder.Add(_nextSequence, owner);
        var total = without.Bytes + bytes;
        var evicted = new List<TOwner>();
        while (total > _limit && lruOrder.Count > 1)
        {
            var (use, oldest) = lruOrder.First();
            lruOrder = lruOrder.Remove(use);
            total -= allocations[oldest].Bytes;
            allocations = allocations.SetItem(oldest, allocations[oldest] with { Use = null });
            evicted.Add(oldest);
        }

        return (new MemoryBudget<TOwner>(_limit, allocations, lruOrder, _nextSequence + 1, total), evicted);
    }

    /// <summary>Returns whether an owner was selected for eviction, and has not released its memory yet.</summary>
    public bool IsEvicting(TOwner owner) => _allocations.GetValueOrDefault(owner) is { Use: null };

    /// <summary>Returns the state after <paramref name="owner"/> has released all of its memory.</summary>
    public MemoryBudget<TOwner> Free(TOwner owner) =>
        !_allocations.TryGetValue(owner, out var known)
            ? this
            : new(
                _limit,
                _allocations.Remove(owner),
                known.Use is { } use ? _lruOrder.Remove(use) : _lruOrder,
                _nextSequence,
                Bytes - (known.Use is null ? 0 : known.Bytes)
            );
}
