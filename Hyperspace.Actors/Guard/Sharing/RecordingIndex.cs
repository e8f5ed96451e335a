using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>
/// A decorator that adds an entry to the <see cref="SharedLog"/> for each record that is published to the index. Index requests are counted by
/// <see cref="RecordingRpc"/>.
/// </summary>
internal sealed class RecordingIndex(IIndex inner, SharedLog log) : IIndex
{
    public void Publish(SignedEnvelope record)
    {
        inner.Publish(record);
        log.Record(new Route(Medium.Index, record.Type, Recipient.Public), record.Bytes);
    }

    public Task<IndexResult<SignedEnvelope>> GetAsync(IndexQuery query, CancellationToken cancellationToken) => inner.GetAsync(query, cancellationToken);

    public Task<IndexResult<TermPosting>> SearchAsync(
        IReadOnlyList<IndexKey> terms,
        Action<IReadOnlyCollection<TermPosting>>? onProgress,
        CancellationToken cancellationToken
    ) => inner.SearchAsync(terms, onProgress, cancellationToken);

    public Task<IReadOnlyList<PeerId>> FindPeersAsync(IndexKey key, int count, CancellationToken cancellationToken) =>
        inner.FindPeersAsync(key, count, cancellationToken);

    public IDisposable Observe(string envelopeType, Action<SignedEnvelope> handler) => inner.Observe(envelopeType, handler);
}
