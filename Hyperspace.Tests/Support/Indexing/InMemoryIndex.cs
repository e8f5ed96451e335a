using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests.Indexing;

/// <summary>An index without a network, for tests of its users. Share one instance among the peers of a test.</summary>
internal sealed class InMemoryIndex(TimeProvider time, params IndexKind[] kinds) : IIndex
{
    private readonly Lock _gate = new();
    private readonly IndexStore _store = new();
    private readonly List<Subscription> _subscriptions = [];

    public ConcurrentQueue<SignedEnvelope> Published { get; } = new();

    public ConcurrentQueue<IndexQuery> Queries { get; } = new();

    public ConcurrentQueue<IReadOnlyList<IndexKey>> Searches { get; } = new();

    /// <summary>The peers among which <see cref="FindPeersAsync"/> chooses.</summary>
    public IReadOnlyList<PeerId> Peers { get; set; } = [];

    /// <summary>Reads wait for this task, to simulate a slow network.</summary>
    public Task Available { get; set; } = Task.CompletedTask;

    /// <summary>Reads report their progress and then wait for this task, to simulate slow replicas beside a fast one.</summary>
    public Task Quorum { get; set; } = Task.CompletedTask;

    /// <summary>Whether observers receive every new record, as on an index peer. If false, peers have to fetch the records.</summary>
    public bool NotifiesObservers { get; init; } = true;

    /// <summary>Whether requests for records never complete. Searches are not affected.</summary>
    public bool StallsReads { get; set; }

    public void Publish(SignedEnvelope record)
    {
        var entry = (kinds.FirstOrDefault(kind => kind.EnvelopeType == record.Type) is { } found ? IndexEntry.Create(record, found, time.GetUtcNow()) : null)
            ?? throw new ArgumentException($"The index does not accept this {record.Type} record.", nameof(record));
        lock (_gate)
        {
            if (_store.Add(entry, record.Author, _ => true) && NotifiesObservers)
            {
                _subscriptions.FindAll(s => s.Type == record.Type).ForEach(s => s.Handler(record));
            }
        }

        Published.Enqueue(record);
    }

    public async Task<IndexResult<SignedEnvelope>> GetAsync(IndexQuery query, CancellationToken cancellationToken)
    {
        Queries.Enqueue(query);
        await (StallsReads ? new TaskCompletionSource().Task : Available).WaitAsync(cancellationToken);
        return await CompleteAsync(query.Keys.SelectMany(Read), query.OnProgress, cancellationToken);

        IEnumerable<SignedEnvelope> Read(IndexKey key)
        {
            var budget = query.MaxBytes / query.Keys.Count;
            var unknown = _store.Get(key, time.GetUtcNow()).Select(entry => entry.Envelope).Where(envelope => !query.KnownIds.Contains(envelope.Id));
            return unknown.TakeWhile(envelope => (budget -= envelope.Bytes.Length) >= 0);
        }
    }

    public async Task<IndexResult<TermPosting>> SearchAsync(
        IReadOnlyList<IndexKey> terms,
        Action<IReadOnlyCollection<TermPosting>>? onProgress,
        CancellationToken cancellationToken
    )
    {
        Searches.Enqueue(terms);
        await Available.WaitAsync(cancellationToken);
        var postings = terms.SelectMany(term => _store.Search(term.Prefix, time.GetUtcNow())).Where(p => terms.Contains(p.Term)).Distinct();
        return await CompleteAsync(postings, onProgress, cancellationToken);
    }

    public Task<IReadOnlyList<PeerId>> FindPeersAsync(IndexKey key, int count, CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<PeerId>>([.. Peers.OrderBy(peer => peer.DhtPosition ^ key.Value).Take(count)]);

    public IDisposable Observe(string envelopeType, Action<SignedEnvelope> handler)
    {
        lock (_gate)
        {
            _subscriptions.Add(new Subscription(this, envelopeType, handler));
            return _subscriptions[^1];
        }
    }

    private async Task<IndexResult<T>> CompleteAsync<T>(IEnumerable<T> read, Action<IReadOnlyList<T>>? onProgress, CancellationToken cancellationToken)
    {
        List<T> items;
        lock (_gate)
        {
            items = [.. read];
        }

        onProgress?.Invoke(items);
        await Quorum.WaitAsync(cancellationToken);
        return new(items, true);
    }

    private sealed record Subscription(InMemoryIndex Owner, string Type, Action<SignedEnvelope> Handler) : IDisposable
    {
        public void Dispose()
        {
            lock (Owner._gate)
            {
                Owner._subscriptions.Remove(this);
            }
        }
    }
}
