using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>How soon an author writes a record to the index.</summary>
internal enum Urgency
{
    /// <summary>The record waits for its subject's backoff and for the budget.</summary>
    Normal,

    /// <summary>Like <see cref="Normal"/>, but the record is skipped if the index has enough equally good records. Its priority is measured in days.</summary>
    Optional,

    /// <summary>The record never waits. Its feature limits the number of such records.</summary>
    Immediate,
}

/// <summary>The place of a public record in the index and in gossip.</summary>
/// <param name="Key">The key under which <see cref="IIndex.GetAsync"/> returns the record.</param>
/// <param name="Slot">Distinguishes an author's records under one key. A record replaces the older record with the same type, author, key and slot.</param>
internal sealed record IndexPlacement(IndexKey Key, string Slot = "")
{
    /// <summary>
    /// The search terms, if the record is a term list. A term list is stored at the prefixes of its terms instead of at <see cref="Key"/>. It can be read
    /// only through <see cref="IIndex.SearchAsync"/>, which returns <see cref="Key"/> for each match.
    /// </summary>
    public IReadOnlyList<IndexKey> Terms { get; init; } = [];

    /// <summary>The rank among the key's records. Higher values are returned first and evicted last. Ties favor earlier arrivals.</summary>
    public double Priority { get; init; }

    /// <summary>The name by which readers request the record, such as a task type or a peer ID. Keys can collide, but subjects cannot.</summary>
    public string Subject { get; init; } = "";

    /// <summary>The gossip topic that carries the record, or null if there is none.</summary>
    public string? Topic { get; init; }

    /// <inheritdoc cref="Indexing.Urgency"/>
    public Urgency Urgency { get; init; }
}

/// <summary>The rules for one type of public record that index peers store.</summary>
/// <param name="EnvelopeType">The envelope type.</param>
/// <param name="Place">Validates a verified envelope's payload and returns its placement, or null if the record is invalid. Must have no side effects.</param>
internal sealed record IndexKind(string EnvelopeType, Func<SignedEnvelope, DateTimeOffset, IndexPlacement?> Place)
{
    /// <summary>The time after signing at which index peers drop a record, unless its envelope expires earlier.</summary>
    public required TimeSpan MaxAge { get; init; }

    /// <summary>The maximum size of an envelope, in bytes.</summary>
    public required int MaxRecordBytes { get; init; }

    /// <summary>
    /// The maximum number of records under one key, or of term lists that contain one term. Eviction starts with the sender that has the largest share,
    /// and within that share with the author that has the most records.
    /// </summary>
    public required int MaxRecordsPerKey { get; init; }

    /// <summary>The maximum size of all records of this kind that an index peer stores for other peers, in bytes.</summary>
    public int MaxStoreBytes { get; init; } = 8 << 20;
}
