using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests.Memory;

/// <summary>One peer's view of a shared index. The peer is not an index peer, so it has to fetch every record.</summary>
internal sealed class MeshIndex(IIndex shared) : IIndex
{
    /// <summary>Whether requests for records never complete. Searches are not affected.</summary>
    public bool StallsReads { get; set; }

    public void Publish(SignedEnvelope record, Action? onWritten = null) => shared.Publish(record, onWritten);

    public Task<IndexResult<SignedEnvelope>> GetAsync(IndexQuery query, CancellationToken cancellationToken) =>
        StallsReads ? new TaskCompletionSource<IndexResult<SignedEnvelope>>().Task.WaitAsync(cancellationToken) : shared.GetAsync(query, cancellationToken);

    public Task<IndexResult<TermPosting>> SearchAsync(
        IReadOnlyList<IndexKey> terms,
        Action<IReadOnlyCollection<TermPosting>>? onProgress,
        CancellationToken cancellationToken
    ) => shared.SearchAsync(terms, onProgress, cancellationToken);

    public Task<IReadOnlyList<PeerId>> FindPeersAsync(IndexKey key, int count, CancellationToken cancellationToken) =>
        shared.FindPeersAsync(key, count, cancellationToken);

    public IDisposable Observe(string envelopeType, Action<SignedEnvelope> handler) => Stream.Null;
}
