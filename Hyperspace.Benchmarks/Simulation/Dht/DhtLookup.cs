using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks.Simulation.Dht;

/// <summary>
/// Drives one <see cref="KademliaQuery"/> in the simulated network. It turns the query's effects into packets, and turns packets and timers into query events.
/// </summary>
internal sealed class DhtLookup
{
    private readonly DhtNetwork _network;
    private readonly DhtNode _from;
    private readonly ReadOnlyMemory<byte> _key;
    private readonly KademliaQuery _query;
    private readonly long _startedAt;
    private int _values;

    public DhtLookup(DhtNetwork network, DhtNode from, ReadOnlyMemory<byte> key)
    {
        (_network, _from, _key, _startedAt) = (network, from, key, network.Time.Now);
        var o = network.Options;
        var limits = new QueryLimits
        {
            K = o.K,
            Alpha = o.Alpha,
            DisjointPaths = o.DisjointPaths,
            RpcTimeout = o.RpcTimeout,
            QueryTimeout = o.QueryTimeout,
        };
        _query = new KademliaQuery(DhtKey.From(key.Span), from.Id, limits, network.Time.GetUtcNow());
    }

    /// <summary>A callback that is invoked for every effect of the query.</summary>
    public Action<QueryEffect>? OnEffect { get; init; }

    /// <summary>A callback that is invoked once when the lookup completes.</summary>
    public Action<DhtLookup>? OnCompleted { get; init; }

    /// <summary>Whether the lookup searches for a value and ends when a quorum of peers has returned one.</summary>
    public bool IsValueLookup { get; init; }

    public bool IsCompleted { get; private set; }

    /// <summary>The duration of the lookup, in virtual milliseconds.</summary>
    public long Milliseconds { get; private set; }

    /// <summary>The virtual milliseconds until the first value arrived, or null if no value arrived.</summary>
    public long? FirstValueMs { get; private set; }

    public IReadOnlyList<PeerId> Closest => _query.Closest;

    public int Requests => _query.Requests;

    public int Hops => _query.Hops;

    /// <summary>Starts the lookup.</summary>
    public void Start()
    {
        _network.Time.Schedule((long)_network.Options.QueryTimeout.TotalMilliseconds, Tick);
        Execute(_query.Start(_from.Server.Table.GetClosest(DhtKey.From(_key.Span), _network.Options.K), _network.Time.GetUtcNow()));
    }

    private void Execute(IReadOnlyList<QueryEffect> effects)
    {
        foreach (var effect in effects)
        {
            OnEffect?.Invoke(effect);
            switch (effect)
            {
                case QueryEffect.SendRequest(var peer):
                    SendRequest(peer);
                    break;
                case QueryEffect.CancelRequest(var peer) when !_query.IsFinished:
                    // An offline peer cannot be dialed, so it is removed. A lost packet only counts as a failure, and several failures are needed for
                    // removal.
                    _from.Server.Table = _network.Find(peer) is { IsOnline: true } ? _from.Server.Table.MarkFailed(peer) : _from.Server.Table.Remove(peer);
                    break;
                case QueryEffect.Finished:
                    IsCompleted = true;
                    Milliseconds = _network.Time.Now - _startedAt;
                    OnCompleted?.Invoke(this);
                    return;
            }
        }
    }

    private void SendRequest(PeerId peer)
    {
        var target = DhtKey.From(_key.Span);
        _network.Time.Schedule((long)_network.Options.RpcTimeout.TotalMilliseconds, Tick);
        _network.Send(
            _from,
            peer,
            remote =>
                (
                    Closer: remote.FakeResponder?.Invoke(target) ?? [.. remote.Server.GetCloserPeers(target, _from.Id).Take(_network.Options.K)],
                    HasValue: IsValueLookup && remote.FakeResponder is null && remote.Server.GetStoredRecord(_key.Span, _network.Time.GetUtcNow()) is not null
                ),
            reply =>
            {
                _network.MarkSeen(_from, _network.Find(peer)!);
                if (IsCompleted)
                {
                    return;
                }

                if (reply.HasValue)
                {
                    FirstValueMs ??= _network.Time.Now - _startedAt;
                    if (_values++ == 0)
                    {
                        _network.Time.Schedule((long)_network.Options.ResultGracePeriod.TotalMilliseconds, () => Handle(new QueryEvent.Stop()));
                    }
                }

                Handle(new QueryEvent.Responded(peer, reply.Closer));
                if (_values >= _network.Options.Quorum)
                {
                    Handle(new QueryEvent.Stop());
                }
            }
        );
    }

    private void Tick()
    {
        if (!IsCompleted)
        {
            Handle(new QueryEvent.Tick());
        }
    }

    private void Handle(QueryEvent e) => Execute(_query.Handle(e, _network.Time.GetUtcNow()));
}
