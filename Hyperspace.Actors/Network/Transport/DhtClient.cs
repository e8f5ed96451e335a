using System.Collections.Immutable;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Sends the primitives' requests to the <see cref="DhtActor"/>. A refused or unanswered query has an incomplete result.</summary>
internal sealed class DhtClient(IReadOnlyActorRegistry registry, IEnumerable<IndexKind> kinds, TimeProvider time) : IIndex
{
    private static readonly TimeSpan Timeout = 2 * IndexLimits.ReadTimeout;
    private ImmutableList<(string Type, Action<SignedEnvelope> Handler)> _observers = [];

    public void Publish(SignedEnvelope record)
    {
        var kind = kinds.FirstOrDefault(known => known.EnvelopeType == record.Type);
        var entry = (kind is null ? null : IndexEntry.Create(record, kind, time.GetUtcNow()))
            ?? throw new ArgumentException($"The index does not accept this {record.Type} record: it is invalid, expired or not public.", nameof(record));
        registry.Get<DhtActor>().Tell(new DhtCommands.Publish(entry), ActorRefs.NoSender);
    }

    public Task<IndexResult<SignedEnvelope>> GetAsync(IndexQuery query, CancellationToken cancellationToken) =>
        AskAsync(new DhtCommands.Get(query, cancellationToken), new IndexResult<SignedEnvelope>([], IsComplete: false), cancellationToken);

    public Task<IndexResult<TermPosting>> SearchAsync(
        IReadOnlyList<IndexKey> terms,
        Action<IReadOnlyCollection<TermPosting>>? onProgress,
        CancellationToken cancellationToken
    ) => AskAsync(new DhtCommands.Search(terms, onProgress, cancellationToken), new IndexResult<TermPosting>([], IsComplete: false), cancellationToken);

    public Task<IReadOnlyList<PeerId>> FindPeersAsync(IndexKey key, int count, CancellationToken cancellationToken) =>
        AskAsync<IReadOnlyList<PeerId>>(new DhtCommands.FindPeers(key, count, cancellationToken), [], cancellationToken);

    public IDisposable Observe(string envelopeType, Action<SignedEnvelope> handler)
    {
        ImmutableInterlocked.Update(ref _observers, list => list.Add((envelopeType, handler)));
        return new Releaser(() => ImmutableInterlocked.Update(ref _observers, list => list.Remove((envelopeType, handler))));
    }

    /// <summary>Passes a record that this peer stores for another to the observers of its type.</summary>
    public void OnStored(SignedEnvelope record) => _observers.FindAll(observer => observer.Type == record.Type).ForEach(observer => observer.Handler(record));

    private async Task<T> AskAsync<T>(IDhtRequest query, T nothing, CancellationToken cancellationToken)
        where T : class
    {
        try
        {
            return await registry.Get<DhtActor>().AskAsync<object>(query, Timeout, cancellationToken).ConfigureAwait(false) as T ?? nothing;
        }
        catch (AskTimeoutException)
        {
            // The transport's health shows an actor that does not respond.
            return nothing;
        }
    }
}
