using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>An item of the <see cref="VectorStore"/>, whose lock guards the mutable properties.</summary>
/// <param name="id">The item's ID within its kind.</param>
/// <param name="key">The key of the item's row, or null for a stranger's item, which is never written to disk.</param>
/// <param name="digest">A hash of the model's name and the texts.</param>
/// <param name="audience">The audience of the texts, which limits the models that may read them.</param>
internal sealed class VectorItem(string id, string? key, byte[] digest, Audience audience)
{
    public string Id => id;

    public string? Key => key;

    public byte[] Digest => digest;

    public Audience Audience => audience;

    /// <summary>Whether the item is a circle's note, whose author shares its vectors.</summary>
    public bool IsShared { get; init; }

    /// <summary>The peer ID of the member that wrote a shared note, or null if no other peer supplies the vectors.</summary>
    public string? Supplier { get; init; }

    /// <summary>The texts to embed, or null once the item has its result or was removed.</summary>
    public required IReadOnlyList<string>? Texts { get; set; }

    public QuantizedVectors Vectors { get; set; }

    /// <summary>The item's place in the <see cref="EmbeddingQueue"/>, or null.</summary>
    public LinkedListNode<VectorItem>? Node { get; set; }

    /// <summary>The time at which the item began to wait for its supplier.</summary>
    public DateTimeOffset WaitingSince { get; set; }
}

/// <summary>
/// Orders the items that lack vectors. Each item is first looked up, on disk and among the vectors that members supplied, which is cheap. The rest wait for
/// the model, newest first. A member's note waits for as long as that member keeps supplying vectors. This type is not thread-safe and does no I/O.
/// </summary>
internal sealed class EmbeddingQueue
{
    /// <summary>The time without vectors from a note's author, after which this peer embeds the note itself.</summary>
    public static readonly TimeSpan SupplyTimeout = TimeSpan.FromSeconds(30);

    private readonly LinkedList<VectorItem> _lookups = [];
    private readonly LinkedList<VectorItem> _forModel = [];
    private readonly Dictionary<string, Supplier> _suppliers = [];

    /// <summary>The number of items.</summary>
    public int Count => _lookups.Count + _forModel.Count + _suppliers.Values.Sum(supplier => supplier.Items.Count);

    /// <summary>Whether an item has not been looked up yet.</summary>
    public bool HasLookups => _lookups.Count > 0;

    /// <summary>The time at which the next item stops waiting for its supplier, or null if none waits.</summary>
    public DateTimeOffset? NextDueTime => _suppliers.Values.Min(supplier => supplier.DueTime);

    /// <summary>Queues an item for a lookup. An item that is already queued moves.</summary>
    public void AddLookup(VectorItem item)
    {
        Remove(item);
        item.Node = _lookups.AddLast(item);
    }

    /// <summary>Queues an item for the model, before or after all others.</summary>
    public void AddForModel(VectorItem item, bool isLast = false)
    {
        Remove(item);
        item.Node = isLast ? _forModel.AddLast(item) : _forModel.AddFirst(item);
    }

    /// <summary>Lets an item wait for its <see cref="VectorItem.Supplier"/>.</summary>
    public void AddForSupplier(VectorItem item, DateTimeOffset now)
    {
        Remove(item);
        item.WaitingSince = now;
        _suppliers.TryAdd(item.Supplier!, new Supplier());
        item.Node = _suppliers[item.Supplier!].Items.AddLast(item);
    }

    /// <summary>Notes that a member has supplied vectors, so that its other notes keep waiting.</summary>
    public void RecordSupply(string member, DateTimeOffset now) => _suppliers.GetValueOrDefault(member)?.LastSupply = now;

    /// <summary>Ends the wait for all suppliers, and returns the items that now wait for the model.</summary>
    public List<VectorItem> Expedite()
    {
        foreach (var item in _suppliers.Values.SelectMany(supplier => supplier.Items).ToList())
        {
            AddForModel(item);
        }

        return [.. _forModel];
    }

    /// <summary>Removes and returns the next item, or returns null if none is due. An item that was only due for a lookup may not use the model.</summary>
    public (VectorItem Item, bool MayUseModel)? Take(DateTimeOffset now)
    {
        var mayUseModel = !HasLookups;
        var next = _lookups.First ?? _forModel.First ?? _suppliers.Values.FirstOrDefault(supplier => supplier.DueTime <= now)?.Items.First;
        if (next is null)
        {
            return null;
        }

        Remove(next.Value);
        return (next.Value, mayUseModel);
    }

    /// <summary>Removes an item from its queue, if it is in one.</summary>
    public static void Remove(VectorItem item)
    {
        item.Node?.List!.Remove(item.Node);
        item.Node = null;
    }

    private sealed class Supplier
    {
        public LinkedList<VectorItem> Items { get; } = [];

        public DateTimeOffset LastSupply { get; set; }

        public DateTimeOffset? DueTime => (LastSupply > Items.First?.Value.WaitingSince ? LastSupply : Items.First?.Value.WaitingSince) + SupplyTimeout;
    }
}
