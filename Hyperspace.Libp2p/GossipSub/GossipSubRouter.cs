using System.Net;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The GossipSub router. It is a state machine that receives events and returns effects, which are actions for the caller to perform. It uses no socket, clock
/// or thread. The caller supplies the time in monotonic milliseconds and a <see cref="Random"/> instance, so its behavior is reproducible. This type is not
/// thread-safe. This file handles peers and subscriptions. The other files handle local messages (<c>.Publish</c>), inbound RPCs (<c>.Receive</c> and
/// <c>.Control</c>), the mesh (<c>.Mesh</c>), and maintenance and gossip (<c>.Heartbeat</c>).
/// </summary>
internal sealed partial class GossipSubRouter
{
    private readonly PeerId _local;
    private readonly GossipSubParameters _parameters;
    private readonly Random _random;
    private readonly AuthorCache _authors;
    private readonly Func<string, bool> _needsValidation;
    private readonly Func<PeerId, byte[]?> _getSignedRecord;
    private readonly PeerScore _score;
    private readonly SeenCache _seen;
    private readonly SeenCache _rejected;
    private readonly MessageCache _cache;
    private readonly GossipPromises _promises = new();
    private readonly Dictionary<PeerId, PeerState> _peers = [];
    private readonly Dictionary<string, TopicState> _topics = [];
    private readonly List<TopicState> _joined = [];
    private readonly List<PeerState> _pending = [];
    private readonly List<PeerState> _scratch = [];
    private long _ticks;
    private int _pxConnects;

    /// <summary>
    /// Creates a router for the peer <paramref name="local"/>. If <paramref name="needsValidation"/> returns true for a topic, the router emits a
    /// <see cref="GossipEffectKind.Validate"/> effect for each message of that topic. The <paramref name="getSignedRecord"/> function looks up a peer's signed
    /// record, which is attached when that peer is suggested in a PRUNE message (peer exchange).
    /// </summary>
    public GossipSubRouter(
        PeerId local,
        GossipSubParameters parameters,
        Random random,
        AuthorCache? authors = null,
        Func<string, bool>? needsValidation = null,
        Func<PeerId, byte[]?>? getSignedRecord = null
    )
    {
        _local = local;
        _parameters = parameters;
        _random = random;
        _authors = authors ?? new AuthorCache();
        _needsValidation = needsValidation ?? (static _ => false);
        _getSignedRecord = getSignedRecord ?? (static _ => null);
        _score = new PeerScore(parameters.Score);
        _seen = new SeenCache((long)parameters.SeenTtl.TotalMilliseconds);
        _rejected = new SeenCache((long)parameters.SeenTtl.TotalMilliseconds);
        _cache = new MessageCache(parameters.HistoryLength, parameters.HistoryGossip, parameters.MaxHistoryBytes);
    }

    /// <summary>Whether messages are only delivered locally. Local messages are still published, but nothing is forwarded or offered with IHAVE.</summary>
    public bool IsForwardingPaused { get; set; }

    public long Published { get; private set; }

    public long Delivered { get; private set; }

    public long Duplicates { get; private set; }

    public long Rejected { get; private set; }

    /// <summary>The number of times that a message was not sent to a peer because that peer had declined it with IDONTWANT.</summary>
    public long Suppressed { get; private set; }

    /// <summary>The topics that this peer subscribes to.</summary>
    public IReadOnlyCollection<string> Topics => _joined.ConvertAll(t => t.Name);

    /// <summary>The number of topics for which the router holds any state.</summary>
    internal int KnownTopics => _topics.Count;

    public IReadOnlyCollection<PeerId> GetSubscribers(string topic) =>
        _topics.TryGetValue(topic, out var state) ? [.. state.Subscribers.Select(p => p.Peer)] : [];

    /// <summary>Returns the topics with the given prefix that connected peers subscribe to, with the subscriber count of each.</summary>
    public IReadOnlyDictionary<string, int> GetRemoteTopics(string prefix) =>
        _topics
            .Where(t => t.Value.Subscribers.Count > 0 && t.Key.StartsWith(prefix, StringComparison.Ordinal))
            .ToDictionary(t => t.Key, t => t.Value.Subscribers.Count, StringComparer.Ordinal);

    public IReadOnlyCollection<PeerId> GetMesh(string topic) => _topics.TryGetValue(topic, out var state) ? state.Mesh.ConvertAll(p => p.Peer) : [];

    /// <summary>Returns the peers that are in at least one mesh.</summary>
    public IReadOnlySet<PeerId> GetAllMeshPeers() => _topics.Values.SelectMany(t => t.Mesh).Select(p => p.Peer).ToHashSet();

    internal IReadOnlyCollection<PeerId> GetFanout(string topic) =>
        _topics.TryGetValue(topic, out var state) && state.Fanout is { } fanout ? fanout.ConvertAll(p => p.Peer) : [];

    /// <summary>Returns a peer's score, or 0 if the peer is not connected.</summary>
    public double GetScore(PeerId peer) => _peers.TryGetValue(peer, out var state) ? state.Score : 0;

    /// <summary>Returns the score breakdown of each connected peer.</summary>
    public IReadOnlyList<PeerScoreBreakdown> GetScores() => _score.Inspect();

    /// <summary>
    /// Adds a connected peer and sends it the local subscriptions. If <paramref name="address"/> is known, it is used to penalize peers that share an IP
    /// address (score component P6). Has no effect if the peer was already added.
    /// </summary>
    public void AddPeer(PeerId peer, GossipSubVersion version, bool outbound, List<GossipEffect> effects, IPAddress? address = null)
    {
        if (_peers.ContainsKey(peer) || peer == _local)
        {
            return;
        }

        var state = new PeerState(peer, version, outbound, _parameters.DirectPeers.Contains(peer), _score.Connect(peer, address));
        _peers[peer] = state;
        Announce(state, effects);
    }

    /// <summary>Replaces the remote IP addresses recorded for a peer's connections.</summary>
    public void SetAddresses(PeerId peer, IEnumerable<IPAddress> addresses)
    {
        if (_peers.TryGetValue(peer, out var state))
        {
            _score.SetAddresses(state.ScoreRecord, addresses);
        }
    }

    /// <summary>
    /// Resends the subscriptions, GRAFTs and cached message ids after the stream to a peer is reopened. Data sent on the previous stream may have been lost.
    /// </summary>
    public void OnStreamReopened(PeerId peer, List<GossipEffect> effects)
    {
        if (!_peers.TryGetValue(peer, out var state))
        {
            return;
        }

        if (state.Version != GossipSubVersion.Floodsub && state.Score >= _parameters.Score.GossipThreshold)
        {
            QueueCachedIds(state);
        }

        Announce(state, effects);
    }

    private void QueueCachedIds(PeerState state)
    {
        foreach (var topic in state.Topics)
        {
            var ids = new List<ReadOnlyMemory<byte>>();
            _cache.CollectIds(topic.Name, ids, _parameters.HistoryLength);
            if (ids.Count > 0)
            {
                KeepRandomSubset(ids, GossipSubLimits.MaxIHaveLength);
                var rpc = GetPendingRpc(state);
                rpc.IHave ??= [];
                rpc.IHave.Add(new IHave(topic.Name, ids));
            }
        }
    }

    private void QueueSubscription(PeerState peer, string topic, bool subscribe)
    {
        var rpc = GetPendingRpc(peer);
        rpc.Subscriptions ??= [];
        rpc.Subscriptions.Add(new TopicSubscription(topic, subscribe));
    }

    private void Announce(PeerState state, List<GossipEffect> effects)
    {
        foreach (var topic in _joined)
        {
            QueueSubscription(state, topic.Name, subscribe: true);
            if (topic.Mesh.Contains(state))
            {
                var rpc = GetPendingRpc(state);
                rpc.Graft ??= [];
                rpc.Graft.Add(topic.Name);
            }
        }

        Flush(effects);
    }

    /// <summary>Removes a peer after its last connection closes.</summary>
    public void RemovePeer(PeerId peer, long now)
    {
        if (!_peers.Remove(peer, out var state))
        {
            return;
        }

        foreach (var topic in state.Topics)
        {
            topic.Subscribers.Remove(state);
            topic.FloodPeers?.Remove(state);
            topic.Fanout?.Remove(state);
            topic.Gossiped.Remove(state);
            DropIfUnused(topic);
        }

        // Check all joined topics, because a peer can graft without subscribing. Disconnect below applies any mesh failure penalty.
        foreach (var topic in _joined)
        {
            topic.Mesh.Remove(state);
        }

        _promises.RemovePeer(peer);
        _score.Disconnect(state.ScoreRecord, now);
    }

    /// <summary>Joins a topic. Announces the subscription, and builds a mesh from the topic's fanout peers and other known subscribers.</summary>
    public void Subscribe(string topic, long now, List<GossipEffect> effects)
    {
        var state = GetOrAddTopic(topic);
        if (state.Joined)
        {
            return;
        }

        state.Joined = true;
        _joined.Add(state);
        foreach (var peer in _peers.Values)
        {
            QueueSubscription(peer, topic, subscribe: true);
        }

        foreach (var peer in state.Fanout ?? [])
        {
            if (state.Mesh.Count < _parameters.D && CanGraft(state, peer, now))
            {
                Graft(state, peer, now);
            }
        }

        state.Fanout = null;
        GraftUpTo(state, _parameters.D, now);
        Flush(effects);
    }

    /// <summary>Leaves a topic. Sends each mesh peer a PRUNE with the backoff that is configured for unsubscribing, and announces the change.</summary>
    public void Unsubscribe(string topic, long now, List<GossipEffect> effects)
    {
        if (!_topics.TryGetValue(topic, out var state) || !state.Joined)
        {
            return;
        }

        state.Joined = false;
        _joined.Remove(state);
        foreach (var peer in _peers.Values)
        {
            QueueSubscription(peer, topic, subscribe: false);
        }

        foreach (var peer in state.Mesh)
        {
            _score.OnPrune(peer.ScoreRecord, topic);
            SendPrune(state, peer, _parameters.UnsubscribeBackoff, now, _parameters.PxOnUnsubscribe);
        }

        state.Mesh.Clear();
        DropIfUnused(state);
        Flush(effects);
    }

    private TopicState GetOrAddTopic(string name)
    {
        if (!_topics.TryGetValue(name, out var topic))
        {
            topic = new TopicState(name);
            _topics[name] = topic;
        }

        return topic;
    }

    private void DropIfUnused(TopicState topic)
    {
        if (topic.IsUnused)
        {
            _topics.Remove(topic.Name);
        }
    }

    /// <summary>Returns the pending control RPC for a peer, creating it if needed. The RPC is sent after the current event has been processed.</summary>
    private GossipRpc GetPendingRpc(PeerState peer)
    {
        if (peer.Pending is null)
        {
            peer.Pending = new GossipRpc();
            _pending.Add(peer);
        }

        return peer.Pending;
    }

    private void Flush(List<GossipEffect> effects)
    {
        foreach (var peer in _pending)
        {
            effects.Add(new GossipEffect(GossipEffectKind.SendControl, peer.Peer, null, peer.Pending));
            peer.Pending = null;
        }

        _pending.Clear();
    }

    /// <summary>Reduces the list to <paramref name="count"/> random candidates, in random order.</summary>
    private void KeepRandomSubset<T>(List<T> candidates, int count)
    {
        var keep = Math.Clamp(count, 0, candidates.Count);
        for (var i = 0; i < keep; i++)
        {
            var j = _random.Next(i, candidates.Count);
            (candidates[i], candidates[j]) = (candidates[j], candidates[i]);
        }

        candidates.RemoveRange(keep, candidates.Count - keep);
    }
}
