using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>A request for the records under some keys.</summary>
/// <param name="Keys">The keys, at most 256. Keys that have the same index peers share one request.</param>
/// <param name="MaxBytes">The maximum size of the records that each index peer returns, divided evenly among the keys.</param>
internal sealed record IndexQuery(IReadOnlyList<IndexKey> Keys, int MaxBytes)
{
    /// <summary>The IDs of envelopes that the caller already has, which are not returned. Each costs 8 bytes, and only the first 512 are sent.</summary>
    public IReadOnlyCollection<string> KnownIds { get; init; } = [];

    /// <summary>
    /// A callback that receives the records found so far after each response, for callers that need early results. A later response may contain a newer
    /// version of a record.
    /// </summary>
    public Action<IReadOnlyList<SignedEnvelope>>? OnProgress { get; init; }
}

/// <summary>An entry of the inverted index, which links a search term to a term list that contains it.</summary>
/// <param name="Term">The term's key.</param>
/// <param name="Key">
/// The <see cref="IndexPlacement.Key"/> of the term list. An index peer can forge postings, so fetch and verify the record under this key.
/// </param>
internal readonly record struct TermPosting(IndexKey Term, IndexKey Key);

/// <summary>The result of a read.</summary>
/// <param name="Items">The items, without duplicates.</param>
/// <param name="IsComplete">Whether an index peer responded for every key. If not, missing items may exist, and the result should not be cached.</param>
internal sealed record IndexResult<T>(IReadOnlyList<T> Items, bool IsComplete);

/// <summary>
/// The sharded store of signed public records. Publicly reachable peers host the index. If there are none, neighbors host it for each other. Reads take one
/// round trip in a small network, skip unresponsive peers, and do not throw for network failures. In <c>circles</c> mode, writes send nothing and reads
/// return nothing.
/// </summary>
internal interface IIndex
{
    /// <summary>The maximum number of terms in a search.</summary>
    const int MaxSearchTerms = 16;

    /// <summary>
    /// Stores a record on its index peers in the background. The write is retried until it succeeds. The record is then republished periodically until it
    /// expires or is replaced. Publications are held in memory, so publish again after a restart. Batch frequent changes, because each publication can open
    /// several connections.
    /// </summary>
    /// <exception cref="ArgumentException">No <see cref="IndexKind"/> accepts the record.</exception>
    void Publish(SignedEnvelope record);

    /// <summary>Returns the records under some keys, highest priority first. Each was verified and accepted by its <see cref="IndexKind"/>.</summary>
    Task<IndexResult<SignedEnvelope>> GetAsync(IndexQuery query, CancellationToken cancellationToken);

    /// <summary>Returns the postings of at most 16 terms. Index peers receive only each term's <see cref="IndexKey.Prefix"/>.</summary>
    /// <param name="terms">The terms' keys.</param>
    /// <param name="onProgress">Receives the postings so far after each response, one call at a time. May be null.</param>
    /// <param name="cancellationToken">Cancels the search.</param>
    Task<IndexResult<TermPosting>> SearchAsync(
        IReadOnlyList<IndexKey> terms,
        Action<IReadOnlyCollection<TermPosting>>? onProgress,
        CancellationToken cancellationToken
    );

    /// <summary>Returns up to 16 index peers that are closest to a key, closest first, and stores their addresses. The result excludes this peer.</summary>
    Task<IReadOnlyList<PeerId>> FindPeersAsync(IndexKey key, int count, CancellationToken cancellationToken);

    /// <summary>Calls a handler for each record of a type that this peer stores for other peers. The handler must return quickly.</summary>
    IDisposable Observe(string envelopeType, Action<SignedEnvelope> handler);
}
