using System.Collections.Frozen;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>Connects the index's state machines to RPC and timers. Only the transport's DHT actor calls it. This type is thread-safe.</summary>
internal sealed class IndexService : ISwitchObserver
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly DhtIndexRouting _routing;
    private readonly IndexNode _node;
    private readonly Publications _publications;
    private readonly ShardSync _sync;
    private readonly IndexClient _client;
    private readonly ISwitch _network;
    private readonly TimeProvider _time;
    private readonly KeyedRateLimiter<object> _requests = new(IndexLimits.RequestsPerMinute, IndexLimits.MaxTrackedCallers);
    private readonly CallerAllowances _allowances = new();
    private readonly WakeSignal _recordsDue = new();
    private readonly WakeSignal _termListsDue = new();
    private readonly WakeSignal _syncDue = new();

    public IndexService(IEnumerable<IndexKind> kinds, DhtIndexRouting routing, IRpc rpc, ISwitch network, TimeProvider time, ILogger<IndexService> logger)
    {
        _routing = routing;
        _network = network;
        _time = time;
        var byType = kinds.ToFrozenDictionary(kind => kind.EnvelopeType, StringComparer.Ordinal);
        _node = new IndexNode(routing, IndexNode.CreateVerifier(byType), (ulong)Random.Shared.NextInt64(1, long.MaxValue));
        _node.Stored += entry => Stored?.Invoke(entry.Envelope);
        _publications = new Publications(_node);
        _sync = new ShardSync(_node);
        _client = new IndexClient(rpc, network, routing.Forget, time, logger);
        foreach (var method in new[] { RpcMethods.IndexFind, RpcMethods.IndexGet, RpcMethods.IndexSearch, RpcMethods.IndexPut, RpcMethods.IndexSync })
        {
            rpc.Handle(method, (call, _) => new[] { Serve(call) }.ToAsyncEnumerable());
        }
    }

    /// <summary>Raised for each record that this peer stores for another peer.</summary>
    public event Action<SignedEnvelope>? Stored;

    public void Publish(IndexEntry entry)
    {
        if (_routing.IsEnabled && Locked(Add))
        {
            var signal = entry.IsTermList ? _termListsDue : _recordsDue;
            signal.Set();
        }

        bool Add(DateTimeOffset now)
        {
            _publications.RemoveIfInFuture(entry, now);
            return _publications.Add(entry);
        }
    }

    public async Task<IndexResult<SignedEnvelope>> GetAsync(IndexQuery query, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(query.Keys.Count, IndexLimits.MaxKeys);
        var read = Locked(now => new GetOperation(_node, query, now));
        read.OnProgress = () => query.OnProgress?.Invoke([.. read.Entries.Select(entry => entry.Envelope)]);
        await _client.RunAsync(read, IndexLimits.ReadTimeout, cancellationToken).ConfigureAwait(false);
        return new([.. read.Entries.Select(entry => entry.Envelope)], read.Lookup.IsComplete);
    }

    public async Task<IndexResult<TermPosting>> SearchAsync(
        IReadOnlyList<IndexKey> terms,
        Action<IReadOnlyCollection<TermPosting>>? onProgress,
        CancellationToken cancellationToken
    )
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(terms.Count, IIndex.MaxSearchTerms);
        var search = Locked(now => new SearchOperation(_node, terms, now));
        search.OnProgress = () => onProgress?.Invoke(search.Postings);
        await _client.RunAsync(search, IndexLimits.ReadTimeout, cancellationToken).ConfigureAwait(false);
        return new([.. search.Postings], search.Lookup.IsComplete);
    }

    public async Task<IReadOnlyList<PeerId>> FindPeersAsync(IndexKey key, int count, CancellationToken cancellationToken)
    {
        var find = new FindOperation(_node, key, count);
        await _client.RunAsync(find, IndexLimits.ReadTimeout, cancellationToken).ConfigureAwait(false);
        return [.. find.Lookup.GetResponders(key).Take(count)];
    }

    void ISwitchObserver.PeerIdentified(PeerRecord peer) => WakeAll();

    void ISwitchObserver.PeerUpdated(PeerRecord peer) => WakeAll();

    void ISwitchObserver.LimitedPeerIdentified(PeerRecord peer) => WakeAll();

    void ISwitchObserver.PeerDisconnected(PeerId peer) { }

    /// <summary>Writes due records and copies this peer's shard until the token is canceled. A step that fails is reported and retried.</summary>
    public async Task MaintainAsync(Action<Exception> onFailure, CancellationToken stoppingToken)
    {
        using var observation = _network.Observe(this);
        await Task.WhenAll(
                RunLoopAsync(_recordsDue, () => WriteNextAsync(termLists: false, stoppingToken), onFailure, stoppingToken),
                RunLoopAsync(_termListsDue, () => WriteNextAsync(termLists: true, stoppingToken), onFailure, stoppingToken),
                RunLoopAsync(_syncDue, () => SyncNextAsync(stoppingToken), onFailure, stoppingToken)
            )
            .ConfigureAwait(false);
    }

    private async Task RunLoopAsync(WakeSignal wake, Func<Task<bool>> runNext, Action<Exception> onFailure, CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                if (await runNext().ConfigureAwait(false))
                {
                    continue;
                }
            }
            catch (Exception e) when (!stopping.IsCancellationRequested)
            {
                onFailure(e);
            }

            var delay = Locked(now => _publications.GetNextDue(now) - now is { } due && due < PollInterval ? due : PollInterval);
            await wake.WaitAsync(delay, _time, stopping).ConfigureAwait(false);
        }
    }

    private async Task<bool> WriteNextAsync(bool termLists, CancellationToken stopping)
    {
        if (Locked(now => _publications.TakeDue(termLists, now)) is not { } write)
        {
            return false;
        }

        await _client.RunAsync(write, IndexLimits.WriteTimeout, stopping).ConfigureAwait(false);
        lock (_gate)
        {
            _publications.OnWritten(write, _time.GetUtcNow());
        }

        return true;
    }

    private async Task<bool> SyncNextAsync(CancellationToken stopping)
    {
        if (Locked(_sync.Begin) is not { } peer)
        {
            return false;
        }

        while (
            Locked(_ => _sync.Next()) is { } request
            && await _client.CallAsync(peer, RpcMethods.IndexSync, request, IndexSyncReply.Parser, stopping).ConfigureAwait(false) is ({ } reply, _)
        )
        {
            lock (_gate)
            {
                _sync.OnReply(reply, _time.GetUtcNow());
            }
        }

        return true;
    }

    private ReadOnlyMemory<byte> Serve(RpcCall call)
    {
        var source = _routing.GetSource(call.Caller);
        var isMetered = _routing.IsPublicStranger(call.Caller);
        if (!Locked(now => _requests.TryTake(source, now) && (!isMetered || _allowances.Admits(source, now))))
        {
            throw new RpcException(
                RpcStatus.ResourceExhausted,
                $"Too many index requests; the maximum is {IndexLimits.RequestsPerMinute} per minute and {IndexLimits.CallerBytesPerDay} bytes per day."
            );
        }

        if (call.Method == RpcMethods.IndexSync)
        {
            var sync = IndexSyncRequest.Parser.ParsePayload(call.Payload.Span);
            return Respond(now => _node.ServeSync(sync, call.Caller, now));
        }

        var request = IndexRequest.Parser.ParsePayload(call.Payload.Span);
        if (!IndexNode.IsValid(request))
        {
            throw new RpcException(RpcStatus.InvalidArgument, "The index request has no keys, or too many keys, IDs or records.");
        }

        return Respond(now => _node.Serve(call.Method, request, call.Caller, source, now));

        byte[] Respond(Func<DateTimeOffset, IMessage> serve) =>
            Locked(now =>
                {
                    var startedAt = _time.GetTimestamp();
                    var reply = serve(now);
                    if (isMetered)
                    {
                        _allowances.Charge(source, call.Payload.Length + reply.CalculateSize(), _time.GetElapsedTime(startedAt), now);
                    }

                    return reply;
                })
                .ToByteArray();
    }

    private T Locked<T>(Func<DateTimeOffset, T> action)
    {
        lock (_gate)
        {
            return action(_time.GetUtcNow());
        }
    }

    private void WakeAll()
    {
        _recordsDue.Set();
        _termListsDue.Set();
        _syncDue.Set();
    }
}
