using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Memory;

/// <summary>The limits of the distributed memory. The record limits are part of the protocol, and every peer rejects records that exceed them.</summary>
internal static class MemoryLimits
{
    /// <summary>
    /// The number of virtual nodes (vnodes) in each author's ring. A new member takes over an equal share of the load from each existing member.
    /// </summary>
    public const int VnodeCount = 750;

    /// <summary>
    /// The maximum number of peers in an author's ring. The members usually also store the ring record, so a reader can reuse the connections that it
    /// opened to fetch that record.
    /// </summary>
    public const int RingSize = 8;

    /// <summary>The maximum length of a note, in characters, of which an emoji is at least two. Store longer texts as several notes.</summary>
    public const int MaxContentLength = 64 * 1024;

    /// <summary>The maximum length of a note's key, in characters.</summary>
    public const int MaxKeyLength = 512;

    /// <summary>The maximum number of notes that a peer searches by meaning. Further notes are found by their words, and doctor reports them.</summary>
    public const int MaxEmbeddedNotes = VectorStore.MaxNotes;

    /// <summary>The maximum number of tags on a note.</summary>
    public const int MaxTags = 16;

    /// <summary>The maximum length of a tag or session id, in characters.</summary>
    public const int MaxNameLength = 128;

    /// <summary>
    /// The maximum size of an envelope, in bytes. This is enough for an encrypted note of the maximum length, even at four bytes per character.
    /// </summary>
    public const int MaxEnvelopeBytes = 4 * MaxContentLength + 16 * 1024;

    /// <summary>The maximum number of notes that one deletion record can delete.</summary>
    public const int MaxIdsPerRecord = 1024;

    /// <summary>The maximum number of records that a peer can ask another peer to store in one request.</summary>
    public const int MaxRecordsPerPut = 256;

    /// <summary>The maximum number of query terms. Further terms are ignored.</summary>
    public const int MaxTerms = SearchTokenizer.MaxTerms;

    /// <summary>The number of leading bits of a term's hash that are sent to a stranger in a query. About a hundred common words share each prefix.</summary>
    public const int PrefixBits = 10;

    /// <summary>The maximum number of hash prefixes in a query to a stranger.</summary>
    public const int MaxPrefixes = 16;

    /// <summary>The time for which the ID of a removed note still continues a list.</summary>
    public static readonly TimeSpan CursorLifetime = TimeSpan.FromDays(7);

    /// <summary>The maximum number of notes in one search result.</summary>
    public const int MaxResults = 100;

    /// <summary>The maximum number of neighbors that a network search or a check of replicas contacts.</summary>
    public const int MaxQueriedNeighbors = 32;

    /// <summary>The maximum number of authors whose rings are queried in one network search. The authors are found through the index.</summary>
    public const int MaxQueriedAuthors = 8;

    /// <summary>The maximum number of terms under which the index lists an author. The terms that occur in the most notes are chosen.</summary>
    public const int MaxIndexedTerms = 256;

    /// <summary>The number of an author's newest public notes that are used to choose the terms for the index.</summary>
    public const int MaxIndexedNotes = 1024;

    /// <summary>The maximum number of other authors' rings that are cached.</summary>
    public const int MaxCachedRings = 512;

    /// <summary>The maximum number of absent authors whose notes a replica repairs in one check.</summary>
    public const int MaxAuthorsPerCheck = 4;

    /// <summary>The maximum number of ring topics that a replica subscribes to. Each subscription is sent on every new connection.</summary>
    public const int MaxRingTopics = 8;

    /// <summary>The time for which the index retains a ring record or a term list that its author does not renew.</summary>
    public static readonly TimeSpan RingRecordLifetime = TimeSpan.FromDays(30);
}
